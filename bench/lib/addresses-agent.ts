/**
 * For bench/addresses.ts: runs one group of addresses with its guard, as the agent does, and prints the duration of
 * each step, ms. In the last step the lease expires: the guard removes the addresses and kills this process.
 */
import { join } from 'node:path';
import { Group } from '../../node-agent/groups/group.ts';
import { GuardClient } from '../../node-agent/guard/index.ts';
import { createResource, type ResourceContext } from '../../node-agent/resources/index.ts';
import { Addresses, bootMs, Cgroups, silent, systemClock } from '../../node-agent/system/index.ts';
import { DEFAULT_POLICY, declare } from '../../schemas/resources/index.ts';
import { until } from '../../test/lab/tools/until.ts';

const [dir = '', program = '', count = '32'] = process.argv.slice(2);
const guard = await GuardClient.connect(dir, { spawn: program });
await guard.hello();
const now = bootMs();
const lease = { group: 'g', epoch: 1, deadlineMs: now + 60_000, fireAtMs: now + 59_000 };
await guard.arm(lease, { version: 1, names: [] });

const located = Cgroups.locate();
if ('problem' in located) throw new Error(located.problem);
const context: ResourceContext = {
  group: 'g',
  announcer: guard,
  addresses: new Addresses(),
  cgroups: new Cgroups(join(located.root, `bench-${process.pid}`)),
  keeper: program,
  isSource: () => false,
  lifetimeSeconds: () => 30,
  log: silent,
};
const planned = await Promise.all(
  Array.from({ length: Number(count) }, async (_, n) => {
    const declaration = declare({ type: 'vip', address: `192.0.2.${n + 10}/24` });
    const resource = await createResource(declaration, context);
    if ('problem' in resource) throw new Error(resource.problem);
    const { id, times } = resource;
    const vip = { repairable: true, splitBrainRisk: 'traffic', dependence: 'independent' } as const;
    return { resource, declaration, declared: { key: id, id, times, policy: DEFAULT_POLICY, ...vip } };
  }),
);
let downs = 0;
const group = new Group(
  {
    name: 'g',
    guard,
    clock: systemClock,
    log: silent,
    onEvent: ({ kind, detail }) => process.stderr.write(`${kind}: ${detail}\n`),
    onDown: () => {
      downs += 1;
    },
    onStuck: (reason) => process.stderr.write(`${reason}\n`),
    onChange: () => undefined,
    onBroken: ({ invariant }) => {
      throw new Error(invariant);
    },
  },
  planned,
);
group.begin();
await until(() => downs === 1, { deadlineMs: 10_000, what: 'the group to be found stopped' });

/** How long it takes until this is so, ms. */
async function timed(what: string, begin: () => void, done: () => boolean): Promise<number> {
  const before = performance.now();
  begin();
  await until(done, { deadlineMs: 60_000, what, everyMs: 1 });
  return performance.now() - before;
}
let epoch = 1;
const up = () =>
  timed(
    'all addresses to be up',
    () => group.up(epoch++, false),
    () => group.report().state === 'running',
  );
const down = (how: 'graceful' | 'forced') => {
  const before = downs;
  return timed(
    'all addresses to be down',
    () => group.down(how),
    () => downs > before,
  );
};

const start = await up();
const stop = await down('graceful');
await up();
const force = await down('forced');
await up();
process.stdout.write(`${JSON.stringify({ start, stop, force })}\n`, () => void guard.fire('g', 1));
