/**
 * Each action is first simulated, then performed, and the prediction is compared with the result for every group.
 * Covers: worker/decide/forecast worker/cluster/simulations cli/commands/simulate
 */
import { deepEqual, equal, ok } from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { Failures, Simulation } from '../../../../schemas/api/api.ts';
import { LEASE_PROFILES } from '../../../../schemas/lease-timing.ts';
import { Client, type Cluster, DeadlineError, monotonicMs, resources, until, VIP } from '../../index.ts';
import { goesOnWithout, safe } from '../outage-steps.ts';
import { backAndReady, clusterTest, lasting } from '../steps.ts';

const { leaseMs, renewMs } = LEASE_PROFILES.default;
const SECOND = '192.0.2.20';
const ALONE = '192.0.2.30';
const file = '/srv/simulated.yaml';

interface GroupText {
  readonly on: string;
  readonly lines: readonly string[];
  readonly requires?: 'uplink';
}

function documentOf(groups: Readonly<Record<string, GroupText>>): string {
  const each = Object.entries(groups).map(
    ([name, { on, lines, requires }]) =>
      `  ${name}:\n    on: [${on}]\n${requires === undefined ? '' : `    requires: ${requires}\n`}    resources:\n${lines.join('\n')}\n`,
  );
  return `cluster: lab\nnodes: [alice, bob, carol]\ngroups:\n${each.join('')}`;
}

const vip = (address: string) => `      - vip: ${address}/24`;
const web = { on: 'alice, bob, carol', lines: [resources.vip, resources.nginx] };
const first = documentOf({
  web,
  second: { on: 'bob, carol', lines: [vip(SECOND)] },
  alone: { on: 'alice', lines: [vip(ALONE)] },
});
/** Moves `web`, restarts `second`, removes `alone`, adds `more` and `strict`. */
const next = documentOf({
  web: { ...web, on: 'carol, bob' },
  second: { on: 'bob, carol', lines: [vip('192.0.2.21')] },
  more: { on: 'bob', lines: [vip('192.0.2.40')] },
  strict: { on: 'bob, carol', lines: [vip('192.0.2.41')], requires: 'uplink' },
});

type Place = { readonly state: string; readonly owner: string | null } | null;

/** Where every group is, or will be; null for one that is not there. */
function placesOf(
  groups: Readonly<Record<string, Exclude<Place, null>>>,
  names: readonly string[],
): Record<string, Place> {
  return Object.fromEntries(
    names.map((name) => {
      const group = groups[name];
      return [name, group === undefined ? null : { state: group.state, owner: group.owner }];
    }),
  );
}

async function simulate(cluster: Cluster, args: readonly string[]): Promise<Simulation> {
  const before = await cluster.status();
  const result = await cluster.product.cli(['simulate', ...args, '--json']);
  const simulation = JSON.parse(result.stdout) as Simulation;
  equal(result.code, simulation.down.length === 0 ? 0 : 3, result.stderr);
  ok(simulation.settled, simulation.warnings.join('; '));
  const after = await cluster.status();
  deepEqual(
    [after.revision, placesOf(after.groups, Object.keys(after.groups))],
    [before.revision, placesOf(before.groups, Object.keys(before.groups))],
    'a simulation changes nothing',
  );
  return simulation;
}

async function eachFailure(cluster: Cluster): Promise<Failures> {
  const result = await cluster.product.cli(['simulate', '--json']);
  equal(result.code, 3, 'nobody else can run one of them');
  return JSON.parse(result.stdout) as Failures;
}

/** Waits for the predicted placement, and checks again a lease later: the prediction is the final state. */
async function comesTrue(cluster: Cluster, simulation: Simulation, what: string): Promise<void> {
  const names = Object.keys(simulation.groups);
  const predicted = Object.fromEntries(
    names.map((name) => {
      const after = simulation.groups[name]?.after ?? null;
      return [name, after === null ? null : { state: after.state, owner: after.owner }];
    }),
  );
  let actual: Record<string, Place> = {};
  const asPredicted = async () => {
    actual = placesOf((await cluster.status()).groups, names);
    return names.every((name) => JSON.stringify(actual[name]) === JSON.stringify(predicted[name]));
  };
  try {
    await until(asPredicted, { deadlineMs: 30_000, everyMs: 100, what });
  } catch (error) {
    if (!(error instanceof DeadlineError)) throw error;
  }
  deepEqual(actual, predicted, `${what}: the result matches the prediction`);
  await lasting(leaseMs + 2 * renewMs, 'a lease and two renewals');
  await asPredicted();
  deepEqual(actual, predicted, `${what}: still so a lease later`);
}

/** Everything runs, on these nodes, and every node is ready. */
async function everythingRuns(cluster: Cluster, owners: Readonly<Record<string, string>>): Promise<void> {
  for (const [group, on] of Object.entries(owners)) await cluster.settled('running', { group, on, deadlineMs: 30_000 });
  for (const node of cluster.names) await backAndReady(cluster, node);
}

/** Only reports the times, because they vary on a machine that runs other tests. */
function reportFigures(t: TestContext, what: string, simulation: Simulation, measuredMs: number): void {
  const { interruptedMs, interruption } = simulation.groups.web ?? {};
  t.diagnostic(
    `${what}: web predicted ${interruptedMs} ms (${interruption}), a client saw ${Math.round(measuredMs)} ms`,
  );
}

clusterTest(
  'what simulate predicts comes true: a node dies or is drained, groups are moved and stopped, a document is applied, the coordinator goes away',
  { document: first, timeoutMs: 360_000 },
  async (cluster, t) => {
    await everythingRuns(cluster, { web: 'alice', second: 'bob', alone: 'alice' });
    await cluster.healthy();
    const client = await Client.start(cluster.lab.client, { kind: 'http', address: VIP });
    await client.nextAnswer(10_000);

    // a node dies: one group is taken over, one has nowhere to go
    let simulation = await simulate(cluster, ['--down', 'alice']);
    deepEqual(simulation.down, ['alone']);
    deepEqual([simulation.groups.web?.how, simulation.groups.second?.how], ['fails-over', 'stays']);
    const known = await eachFailure(cluster);
    const alone = known.failures.find(({ node }) => node === 'alice')?.groups;
    deepEqual(
      Object.entries(alone ?? {}).map(([name, { how, to }]) => [name, how, to]),
      [
        ['web', 'fails-over', simulation.groups.web?.after?.owner],
        ['alone', 'down', null],
      ],
    );
    await lasting(3 * renewMs, 'some renewals');
    equal((await eachFailure(cluster)).at, known.at, 'the result is cached while nothing changes');
    let sinceMs = monotonicMs();
    await cluster.host('alice').powerCut();
    await comesTrue(cluster, simulation, 'alice loses power');
    reportFigures(t, 'alice loses power', simulation, client.longestGap(sinceMs));
    await cluster.host('alice').boot();
    await everythingRuns(cluster, { web: 'bob', second: 'bob', alone: 'alice' });
    await cluster.healthy();

    // a move and a stop
    simulation = await simulate(cluster, ['--move', 'web=carol', '--stop', 'second']);
    deepEqual([simulation.groups.web?.how, simulation.groups.second?.how], ['moves', 'stops']);
    await cluster.product.mustCli(['move', 'web', '--to', 'carol']);
    await cluster.product.mustCli(['group', 'stop', 'second']);
    await comesTrue(cluster, simulation, 'web is moved, second stopped');
    await cluster.product.mustCli(['group', 'start', 'second']);
    await cluster.product.mustCli(['move', 'web', '--to', 'bob']);
    await everythingRuns(cluster, { web: 'bob', second: 'bob', alone: 'alice' });

    // a drain, including a group that the client does not use
    simulation = await simulate(cluster, ['--standby', 'bob']);
    deepEqual([simulation.groups.web?.how, simulation.groups.second?.how], ['moves', 'moves']);
    sinceMs = monotonicMs();
    await cluster.product.mustCli(['node', 'standby', 'bob', '--wait', '30s']);
    await comesTrue(cluster, simulation, 'bob is drained');
    reportFigures(t, 'bob is drained', simulation, client.longestGap(sinceMs));

    // while bob is drained: two nodes are unavailable for different reasons
    simulation = await simulate(cluster, ['--down', 'carol']);
    deepEqual(simulation.down, ['second'], 'bob is drained, carol dead');
    await cluster.host('carol').powerCut();
    await comesTrue(cluster, simulation, 'carol loses power while bob is drained');
    await cluster.host('carol').boot();
    await cluster.product.mustCli(['node', 'ready', 'bob']);
    await backAndReady(cluster, 'carol');
    await cluster.healthy();

    // a new document: one moves, one restarts, one goes, one comes
    await cluster.lab.arbiter.writeFile(file, next);
    simulation = await simulate(cluster, ['--document', file]);
    deepEqual(
      Object.entries(simulation.groups).map(([name, { how }]) => [name, how]),
      [
        ['web', 'moves'],
        ['second', 'restarts'],
        ['alone', 'stops'],
        ['more', 'starts'],
        ['strict', 'starts'],
      ],
    );
    sinceMs = monotonicMs();
    await cluster.product.mustCli(['apply', file, '--yes']);
    await comesTrue(cluster, simulation, 'a new document');
    reportFigures(t, 'a new document', simulation, client.longestGap(sinceMs));

    // without a coordinator there is no status, so the addresses are observed directly
    const addresses = { web: VIP, second: '192.0.2.21', more: '192.0.2.40', strict: '192.0.2.41' };
    const allRun = async () => {
      for (const group of Object.keys(addresses)) {
        await cluster.settled('running', { group, deadlineMs: 30_000 });
        if (group !== 'strict') await safe(cluster, group);
      }
      for (const node of cluster.names) await backAndReady(cluster, node);
    };
    const held = () =>
      Object.entries(addresses).flatMap(([group, address]) =>
        cluster.observer.holders(address).length > 0 ? [group] : [],
      );
    /** Asserts that the predicted groups stop within the predicted time, and that the others keep running. */
    const goesAway = async (what: string, away: Simulation, nowDown: () => Promise<void>) => {
      const owners = Object.entries(addresses).map(([, address]) => cluster.observer.holders(address));
      sinceMs = monotonicMs();
      await nowDown();
      const stay = Object.keys(addresses).filter((group) => !away.down.includes(group));
      deepEqual(away.absence?.goesOn?.toSorted(), stay.toSorted(), 'the groups predicted to survive the outage');
      await until(() => away.down.every((group) => !held().includes(group)), {
        deadlineMs: 20_000,
        what: `${away.down.join(', ')} to be given up`,
      });
      const gaveUpMs = monotonicMs() - sinceMs;
      await lasting(2 * leaseMs, 'two leases');
      deepEqual(held().toSorted(), stay.toSorted(), 'no group starts without a grant, and the others keep running');
      for (const [index, [group, address]] of Object.entries(addresses).entries())
        if (stay.includes(group)) deepEqual(cluster.observer.holders(address), owners[index]);
      const { unnoticedMs, stoppedMs } = away.absence ?? { unnoticedMs: 0, stoppedMs: 0 };
      ok(gaveUpMs < stoppedMs + 2_000, `only after ${gaveUpMs} ms`);
      t.diagnostic(
        `${what}: predicted between ${unnoticedMs} and ${stoppedMs} ms, all given up after ${Math.round(gaveUpMs)} ms`,
      );
    };
    await allRun();
    simulation = await simulate(cluster, ['--coordinator-down']);
    deepEqual(simulation.down, ['strict'], 'the others live on promises');
    equal(simulation.groups.web?.how, 'stays');
    await goesAway('coordinator away', simulation, () => cluster.product.stopCoordinator('SIGKILL'));
    deepEqual(client.failures.filter(({ sentMs }) => sentMs >= sinceMs).slice(0, 3), [], 'no client noticed');
    await cluster.product.startCoordinator();
    await allRun();

    // and then the voter of web, which owns the others
    const dead = 'bob';
    await everythingRuns(cluster, { web: 'carol', second: dead, more: dead });
    await cluster.healthy('web', 20_000, 2);
    simulation = await simulate(cluster, ['--coordinator-down', '--down', dead]);
    deepEqual(simulation.down, ['second', 'more', 'strict']);
    await goesAway(`coordinator and ${dead} away`, simulation, async () => {
      await cluster.product.stopCoordinator('SIGKILL');
      await goesOnWithout(cluster.host('carol'), [dead]);
      sinceMs = monotonicMs();
      await cluster.host(dead).powerCut();
    });
    await cluster.product.startCoordinator();
    await cluster.host(dead).boot();
    for (const group of Object.keys(addresses)) await cluster.settled('running', { group, deadlineMs: 30_000 });
    await client.stop();
  },
);
