/** Unmet `needs`, restarts, drills, schedules and trials. */
import type { Random } from '../../sim/random.ts';
import { accepted, attempt } from './commands.ts';
import type { Fault } from './faults.ts';
import { type Field, NEED } from './field.ts';

const TRIAL_FILE = '/srv/trial.yaml';

const anyGroup = ({ addresses }: Field, draw: Random) => draw.pick([...addresses.keys()]);
/** Mostly after the episode, among the faults of the next ones. */
const soon = (draw: Random) => `+${draw.pick([2, 4, 8])}s`;

async function beginTrial({ cluster }: Field, document: string, confirm: string): Promise<void> {
  await cluster.lab.arbiter.writeFile(TRIAL_FILE, document);
  accepted(await cluster.product.cli(['apply', TRIAL_FILE, '--yes', '--confirm', confirm]));
}

export const operations: readonly Fault[] = [
  {
    kind: 'need-unmet',
    on: 'host',
    weight: 3,
    lasts: [0.8, 3],
    target: ({ cluster, addresses }) => cluster.observer.holders(addresses.get(NEED.group) ?? '')[0],
    begin: async (_field, host) => {
      const route = (verb: string) => host.mustExec(['ip', 'route', verb, 'blackhole', `${NEED.address}/32`]);
      await route('add');
      return async () => {
        await route('delete');
      };
    },
  },
  {
    kind: 'group-restart',
    on: 'operator',
    weight: 2,
    begin: (field, draw) => attempt(field, 'group', 'restart', anyGroup(field, draw), '--wait', '0s'),
  },
  {
    kind: 'group-drill',
    on: 'operator',
    weight: 2,
    begin: (field, draw) => attempt(field, 'drill', 'group', anyGroup(field, draw), '--stay', '2s', '--wait', '0s'),
  },
  {
    kind: 'coordinator-drill',
    on: 'operator',
    weight: 2,
    begin: (field) => attempt(field, 'drill', 'coordinator', '--for', '10s', '--wait', '0s'),
  },
  {
    kind: 'scheduled-move',
    on: 'operator',
    weight: 2,
    begin: (field, draw) =>
      attempt(field, 'move', anyGroup(field, draw), '--to', draw.pick(field.names), '--at', soon(draw)),
  },
  {
    kind: 'scheduled-drain',
    on: 'operator',
    weight: 1,
    begin: (field, draw) => attempt(field, 'node', 'drain', draw.pick(field.names), '--at', soon(draw)),
  },
  {
    // gives a group another address until the rollback
    kind: 'trial-expired',
    on: 'operator',
    weight: 2,
    begin: async (field) => {
      await beginTrial(field, field.document.replace(`${field.addresses.get('g2')}/`, '192.0.2.30/'), '5s');
      return undefined;
    },
  },
  {
    kind: 'trial-confirmed',
    on: 'operator',
    weight: 1,
    lasts: [0.1, 1],
    begin: async (field, draw) => {
      await beginTrial(field, field.document.replaceAll('count: 20', `count: ${draw.pick([16, 17, 18, 19])}`), '10s');
      return async () => {
        await field.cluster.product.cli(['config', 'confirm']);
      };
    },
  },
];
