import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { CHANGE_STEADY_MS } from '../../../schemas/limits.ts';
import { declare } from '../../../schemas/resources/index.ts';
import { PROMOTES, RESTARTS, RUNS_EVERYWHERE, TRANSFERS_RESOURCES } from '../../../schemas/wire/capabilities.ts';
import type { AttributeWrite, Role, Stamp } from '../../../schemas/wire/roles.ts';
import { statusOf } from '../cluster-status.ts';
import { planChange } from '../documents/plan.ts';
import { withDurable, withNode } from '../model/records.ts';
import { ClusterWithAgents, reasonOf, ruled, SOON_MS, TAKEOVERS_MS } from '../testing/cluster-with-agents.ts';
import { simulate } from '../testing/forecast.ts';
import { scoreOn } from './scores.ts';

const NODES = ['alice', 'bob', 'carol'];
const document = () =>
  ruled({
    pg: {
      everywhere: true,
      resources: [declare({ type: 'ocf', agent: 'heartbeat:pgsql', params: {}, promotable: true })],
    },
    db: { with: ['pg'], resources: [declare({ type: 'promote', group: 'pg' })] },
  });

/** Agents whose instance reports the test controls. */
class Replicated extends ClusterWithAgents {
  #writes = 0;

  /** @param roles of alice, bob and carol; left out: they report none, as in a forecast. */
  constructor(roles: readonly Role[] = []) {
    super(document());
    for (const agent of this.agents.values()) agent.reportFields = { abilities: [RUNS_EVERYWHERE, RESTARTS, PROMOTES] };
    for (const [index, role] of roles.entries()) this.reportRole(NODES[index] ?? '', role);
    this.runFor(SOON_MS);
  }

  reportRole(
    node: string,
    role: Role,
    writes: AttributeWrite[] = [],
    more: { session?: string; monitored?: string } = {},
  ): void {
    const agent = this.agents.get(node);
    const roles = [{ group: 'pg', session: 's1', role, prepared: 0, writes, ...more }];
    if (agent !== undefined) agent.reportFields = { ...agent.reportFields, roles };
  }

  get stamp(): Stamp {
    const { life = '', version = 0 } = this.group('pg').roles ?? {};
    return { life, version };
  }

  scores(by: string, node: string, value: string, seen = this.stamp): void {
    this.#writes += 1;
    const write = { number: this.#writes, node, name: 'master-pgsql', value, forever: false, seen };
    this.reportRole(by, this.owner === by ? 'promoted' : 'unpromoted', [write]);
    this.runFor(SOON_MS);
  }

  get owner(): string | null | undefined {
    return statusOf(this.state, this.now).groups.db?.owner;
  }

  loses(node: string): void {
    const agent = this.agents.get(node);
    if (agent !== undefined) agent.alive = false;
    this.runFor(TAKEOVERS_MS);
  }
}

/** alice is promoted, and has given the others these scores. */
function running(bob: string, carol: string): Replicated {
  const cluster = new Replicated(['unpromoted', 'unpromoted', 'unpromoted']);
  cluster.scores('alice', 'alice', '1000');
  cluster.scores('alice', 'bob', bob);
  cluster.scores('alice', 'carol', carol);
  equal(cluster.owner, 'alice');
  return cluster;
}

test('nobody is granted the group before an agent gives a score, and status says so', () => {
  const cluster = new Replicated(['unpromoted', 'unpromoted', 'unpromoted']);
  equal(cluster.owner, null);
  match(reasonOf(cluster, 'db'), /no promotion score yet/);
  cluster.scores('carol', 'carol', '0');
  equal(cluster.owner, 'carol');
  const { role, score } = statusOf(cluster.state, cluster.now).groups.pg?.everywhere?.nodes.carol ?? {};
  deepEqual([role, score], ['unpromoted', '0']);
});

test('the highest score takes over, as the forecast says, also after a restart of the coordinator', () => {
  const cluster = running('990', '1000');
  equal(simulate(cluster, { down: ['alice'] }).groups.db?.after?.owner, 'carol');
  cluster.restart();
  cluster.runFor(SOON_MS);
  cluster.loses('alice');
  equal(cluster.owner, 'carol');
});

test('a move may go to a lower score, but not to a negative one', () => {
  const cluster = running('-INFINITY', '1');
  match(cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'm1' }).refused?.detail ?? '', /-INFINITY/);
  cluster.handle({ type: 'move', group: 'db', to: 'carol', operation: 'm2' });
  cluster.runFor(SOON_MS);
  equal(cluster.owner, 'carol');
});

test('standbys that are behind take over only when an operator accepts the loss', () => {
  const cluster = running('-INFINITY', '-1000');
  cluster.loses('alice');
  equal(cluster.owner, null);
  cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'm', acceptsLoss: true });
  cluster.runFor(SOON_MS);
  equal(cluster.owner, 'bob');
});

test('a standby cannot raise its score by a view from before the primary marked it', () => {
  const cluster = running('100', '-INFINITY');
  const old = cluster.stamp;
  cluster.scores('alice', 'bob', '-INFINITY');
  cluster.scores('bob', 'bob', '1000', old);
  equal(scoreOn(cluster.state, 'pg', 'bob'), '-INFINITY');
  cluster.scores('bob', 'bob', '1000');
  equal(scoreOn(cluster.state, 'pg', 'bob'), '1000');
});

test('a node without the lease cannot write about another', () => {
  const cluster = running('100', '-INFINITY');
  cluster.scores('bob', 'carol', '100');
  equal(scoreOn(cluster.state, 'pg', 'carol'), '-INFINITY');
});

test('a boot takes the score of a node away', () => {
  const cluster = running('100', '-INFINITY');
  cluster.reportRole('bob', 'unpromoted', [], { session: 's2' });
  cluster.runFor(SOON_MS);
  equal(scoreOn(cluster.state, 'pg', 'bob'), undefined);
});

test('an instance that is promoted already gets the first lease; of two neither does', () => {
  equal(new Replicated(['unpromoted', 'promoted', 'unpromoted']).owner, 'bob');
  equal(new Replicated(['unpromoted', 'promoted', 'promoted']).owner, null);
});

test('after a restore no score counts before the primary has scored the others again', () => {
  const cluster = running('100', '-INFINITY');
  const restored = { since: cluster.now, reported: [], longestLeaseMs: 0, confirmed: false };
  cluster.state = withDurable(cluster.state, { restored });
  cluster.runFor(200);
  cluster.state = withDurable(cluster.state, { restored: null });
  cluster.scores('bob', 'bob', '1000');
  const isAble = () =>
    statusOf(cluster.state, cluster.now).groups.db?.candidates.find(({ node }) => node === 'bob')?.eligible;
  equal(isAble(), false);
  cluster.reportRole('alice', 'promoted', [], { monitored: cluster.stamp.life });
  cluster.runFor(SOON_MS);
  equal(isAble(), true);
});

test('without any reported role, as in a forecast, the group is placed by the other rules', () => {
  equal(new Replicated().owner, 'alice');
});

test('an agent that cannot promote is sent neither the instances nor the promotion, and is not granted the group', () => {
  const cluster = new ClusterWithAgents(document());
  for (const agent of cluster.agents.values()) agent.reportFields = { abilities: [RUNS_EVERYWHERE] };
  cluster.runFor(SOON_MS);
  const { config, roles } = cluster.report('alice', { abilities: [RUNS_EVERYWHERE], revision: 0 });
  deepEqual([config?.groups.flatMap(({ resources }) => resources), roles], [[], undefined]);
  equal(cluster.group('db').lease, null);
  match(reasonOf(cluster, 'pg'), /no promotable agents; upgrade it/);
});

test('a restart of the instances spares the primary until a standby can take over', () => {
  const cluster = running('-INFINITY', '-INFINITY');
  const restarted = () => NODES.filter((node) => cluster.agents.get(node)?.instances.takenDown.length === 1);
  cluster.handle({ type: 'group-restart', group: 'pg', operation: 'r' });
  cluster.runFor(4 * CHANGE_STEADY_MS);
  deepEqual([restarted(), cluster.owner], [['bob', 'carol'], 'alice']);
  cluster.scores('alice', 'carol', '100');
  cluster.runFor(SOON_MS);
  deepEqual([restarted(), cluster.owner], [NODES, 'carol']);
});

const instances = (more: { id?: string; params?: Record<string, string> } = {}) => ({
  everywhere: true as const,
  resources: [declare({ type: 'ocf', agent: 'heartbeat:pgsql', params: {}, promotable: true, ...more })],
});
const promotes = (group: string) => ({ with: [group], resources: [declare({ type: 'promote', group })] });
const refusal = (cluster: Replicated, groups: Parameters<typeof ruled>[0], more = {}) =>
  cluster.handle({ type: 'apply', config: ruled(groups), ...more }).refused?.detail ?? 'applied';

test('a group that runs is not given `promote`, neither by a document nor by a rollback', () => {
  const cluster = running('100', '-INFINITY');
  const without = { pg: instances(), db: { resources: [declare({ type: 'service', unit: 'pool.service' })] } };
  match(refusal(cluster, without, { trial: { forMs: 60_000, operation: 't' } }), /could not be rolled back/);
  equal(refusal(cluster, without), 'applied');
  cluster.runFor(SOON_MS);
  match(refusal(cluster, { pg: instances(), db: promotes('pg') }), /on alice.*`holdfast group stop db` first/);
  cluster.handle({ type: 'group-stop', group: 'db', operation: 's' });
  cluster.runFor(SOON_MS);
  equal(refusal(cluster, { pg: instances(), db: promotes('pg') }), 'applied');
});

test('the promotion of renamed instances does not pass to another group at the same time', () => {
  const cluster = running('100', '-INFINITY');
  match(refusal(cluster, { sql: instances(), leader: promotes('sql') }), /one change at a time/);
  equal(refusal(cluster, { pg: instances(), leader: promotes('pg') }), 'applied');
});

test('running instances keep their id', () => {
  const other = { pg: instances({ id: 'other' }), db: promotes('pg') };
  match(refusal(running('100', '-INFINITY'), other), /keep it \(`id: pgsql`\)/);
  equal(refusal(new Replicated(['stopped', 'stopped', 'stopped']), other), 'applied');
});

test('a plan says that a rename of the instances interrupts the primary, and that a change reaches it last', () => {
  const { state } = running('100', '-INFINITY');
  const planned = (groups: Parameters<typeof ruled>[0]) => planChange(state, '', '', ruled(groups)).effects[0];
  const { effect, detail } = planned({ sql: instances(), db: promotes('sql') }) ?? {};
  deepEqual([effect, detail], ['restarts', 'alice restarts promote-sql']);
  match(planned({ pg: instances({ params: { pgport: '1' } }), db: promotes('pg') })?.detail ?? '', /bob, carol, alice/);
});

test('a plan says that a `promote` that moves to another group is interrupted', () => {
  const { state } = running('100', '-INFINITY');
  const record = {
    ...state.durable.nodes.alice,
    abilities: [...state.durable.nodes.alice.abilities, TRANSFERS_RESOURCES],
  };
  const other = { resources: [declare({ type: 'vip', address: '192.0.2.99/24' })] };
  const before = {
    ...state,
    durable: {
      ...state.durable,
      config: ruled({
        pg: instances(),
        db: { ...promotes('pg'), resources: [...promotes('pg').resources, ...other.resources] },
      }),
    },
  };
  const next = ruled({ pg: instances(), db: other, leader: promotes('pg') });
  const { effects } = planChange(withNode(before, record), '', '', next);
  equal(effects.find(({ group }) => group === 'db')?.interrupts, true);
});

test('restored scores do not count either when the restore is confirmed before any instance has reported', () => {
  const cluster = running('100', '-INFINITY');
  for (const agent of cluster.agents.values()) agent.alive = false;
  const restored = { since: cluster.now, reported: [], longestLeaseMs: 0, confirmed: true };
  cluster.state = withDurable(cluster.state, { restored });
  cluster.runFor(TAKEOVERS_MS);
  equal(cluster.state.durable.restored, null);
  const bob = cluster.agents.get('bob');
  if (bob !== undefined) bob.alive = true;
  cluster.runFor(TAKEOVERS_MS);
  equal(cluster.owner, null);
  match(reasonOf(cluster, 'db'), /nobody knows whether it has every write/);
});

test('a group that promotes comes back only when its removal has ended', () => {
  const cluster = running('100', '-INFINITY');
  equal(refusal(cluster, { pg: instances() }), 'applied');
  match(refusal(cluster, { pg: instances(), db: promotes('pg') }), /db was removed, and alice has not stopped it yet/);
  cluster.runFor(SOON_MS);
  equal(refusal(cluster, { pg: instances(), db: promotes('pg') }), 'applied');
});
