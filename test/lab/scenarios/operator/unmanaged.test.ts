/**
 * Paused groups and nodes in maintenance are unmanaged: their state is reported, but repaired only afterwards.
 * Covers: worker/decide/operations/actions worker/decide/leases/maintenance node-agent/groups/runner/unmanaged node-agent/groups/runner cli/commands/pause
 */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { paramsOf } from '../../../../messages/events/index.ts';
import { LEASE_PROFILES } from '../../../../schemas/lease-timing.ts';
import {
  Client,
  type Cluster,
  documentOf,
  type Host,
  monotonicMs,
  resources,
  signalAll,
  until,
  VIP,
} from '../../index.ts';
import { safe } from '../outage-steps.ts';
import {
  assertStatusOk,
  backAndReady,
  clusterTest,
  lasting,
  names,
  nothingLeft,
  pidsOf,
  restartAgent,
  runningOnAlice,
  statusCheck,
  step,
} from '../steps.ts';

const { leaseMs, renewMs } = LEASE_PROFILES.default;
/** A lease and two renewals: long enough for any automatic reaction to finish. */
const SETTLED_MS = leaseMs + 2 * renewMs;
const OTHER = '192.0.2.20';

const web = documentOf(names, [resources.vip, `${resources.nginx}\n        interval: 1s`]);
const requiringUplink = web.replace('    resources:', '    requires: uplink\n    resources:');
const withOther = `${web}  other:\n    on: [bob, alice]\n    resources:\n      - vip: ${OTHER}/24\n`;

const statesOf = async (cluster: Cluster, group = 'web') =>
  (await cluster.status()).groups[group]?.resources.map(({ state }) => state);

/** Kills nginx and deletes the address, as a careless hand would, and waits until the status says so. */
async function breakEverything(cluster: Cluster, alice: Host): Promise<void> {
  signalAll(pidsOf(alice, 'nginx'), 'SIGKILL');
  await alice.mustExec(['ip', 'address', 'delete', `${VIP}/32`, 'dev', 'eth0']);
  await until(async () => (await statesOf(cluster))?.every((state) => state === 'failed'), {
    deadlineMs: 15_000,
    what: 'the status to show the failed resources',
  });
}

/** Nothing of the group was touched, and nobody else has it. */
async function leftBroken(cluster: Cluster, alice: Host): Promise<void> {
  await lasting(SETTLED_MS, 'a lease and two renewals');
  deepEqual(pidsOf(alice, 'nginx'), [], 'nginx was not started');
  deepEqual(cluster.observer.holders(VIP), [], 'the address was not put back');
  const status = (await cluster.status()).groups.web;
  deepEqual([status?.owner, status?.epoch], ['alice', 1], 'the owner keeps its lease');
}

/** @returns how long it took until a client was answered, ms. */
async function repaired(cluster: Cluster, client: Client): Promise<number> {
  const fromMs = monotonicMs();
  const { answeredMs, text } = await client.nextAnswer(10_000, fromMs);
  equal(text, 'alice');
  await cluster.settled('running', { on: 'alice' });
  equal((await cluster.status()).groups.web?.epoch, 1, 'in place');
  return Math.round(answeredMs - fromMs);
}

clusterTest(
  'a paused group is neither repaired nor taken over, also after a restart of its agent; when the pause ends it is repaired at once',
  { document: withOther, timeoutMs: 180_000 },
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    await cluster.settled('running', { group: 'other', on: 'bob' });
    await cluster.healthy('other', 20_000, 2);
    const client = await Client.start(cluster.lab.client, { kind: 'http', address: VIP });
    await client.nextAnswer(10_000);
    const { product } = cluster;
    await assertStatusOk(cluster);

    const withoutReason = await product.cli(['group', 'pause', 'web']);
    equal(withoutReason.code, 64);
    match(withoutReason.stderr, /--reason is required/);
    await product.mustCli(['group', 'pause', 'web', '--reason', 'a new disk', '--for', '10m']);
    equal((await cluster.status()).groups.web?.paused?.reason, 'a new disk');
    const warned = await statusCheck(cluster);
    equal(warned.code, 1, warned.line);
    match(warned.line, /paused/);
    await cluster.settled('running', { on: 'alice' });

    // a restarted agent leaves the running resources alone too
    const nginx = pidsOf(alice, 'nginx');
    await restartAgent(cluster, alice);
    await until(async () => (await statesOf(cluster))?.every((state) => state === 'running'), {
      deadlineMs: 10_000,
      what: 'the next agent to probe the running resources',
    });
    deepEqual(pidsOf(alice, 'nginx'), nginx);

    await breakEverything(cluster, alice);
    await leftBroken(cluster, alice);
    await restartAgent(cluster, alice);
    await leftBroken(cluster, alice);
    match(await product.mustCli(['status']), /web is paused .*a new disk.*it does not fail over meanwhile/);
    match(await product.mustCli(['status', 'web']), /nginx +(failed|stopped)/);
    const refused = await product.cli(['move', 'web', '--to', 'bob']);
    equal(refused.code !== 0, true);
    match(refused.stderr, /holdfast group resume web/);
    await product.mustCli(['group', 'resume', 'web']);
    t.diagnostic(`answered ${await repaired(cluster, client)} ms after the resume`);

    // a pause expires
    const pausedMs = monotonicMs();
    await product.mustCli(['group', 'pause', 'web', '--reason', 'short', '--for', '9s']);
    await breakEverything(cluster, alice);
    const { answeredMs } = await client.nextAnswer(20_000);
    const afterMs = answeredMs - pausedMs;
    ok(afterMs >= 8_500, `repaired ${afterMs} ms after a pause of 9 s began`);
    deepEqual(paramsOf(await cluster.event('group.resumed', { group: 'web' }), 'group.resumed/expired'), {
      reason: 'short',
    });
    await repaired(cluster, client);

    // all groups at once
    await product.mustCli(['group', 'pause', '--all', '--reason', 'the switch']);
    const { groups } = await cluster.status();
    deepEqual(
      Object.values(groups).map(({ paused }) => paused?.reason),
      ['the switch', 'the switch'],
    );
    await cluster.host('bob').mustExec(['ip', 'address', 'delete', `${OTHER}/32`, 'dev', 'eth0']);
    await until(async () => (await statesOf(cluster, 'other'))?.[0] === 'failed', {
      deadlineMs: 15_000,
      what: 'the lost address to be shown',
    });
    deepEqual(cluster.observer.holders(OTHER), []);
    await product.mustCli(['group', 'resume', '--all']);
    await cluster.settled('running', { group: 'other', on: 'bob' });
    deepEqual(cluster.observer.holders(OTHER), ['bob']);
    await assertStatusOk(cluster);
    await client.stop();
  },
);

clusterTest(
  'a node in maintenance repairs nothing and gets no new group; `node ready` ends both',
  { document: web, timeoutMs: 120_000 },
  async (cluster) => {
    const alice = await runningOnAlice(cluster);
    const client = await Client.start(cluster.lab.client, { kind: 'http', address: VIP });
    await client.nextAnswer(10_000);
    const nginx = pidsOf(alice, 'nginx');
    await cluster.product.mustCli(['node', 'maintenance', 'alice', '--reason', 'new memory', '--for', '10m']);
    await cluster.product.apply(`${web}  other:\n    on: [alice, bob]\n    resources:\n      - vip: ${OTHER}/24\n`);
    await cluster.settled('running', { group: 'other', on: 'bob' });
    await cluster.settled('running', { group: 'web', on: 'alice' });
    deepEqual(pidsOf(alice, 'nginx'), nginx, 'nginx was left running');
    match(await cluster.product.mustCli(['status']), /alice is in maintenance .*new memory/);
    equal((await statusCheck(cluster)).code, 1);
    await breakEverything(cluster, alice);
    await leftBroken(cluster, alice);
    const refused = await cluster.product.cli(['move', 'other', '--to', 'alice']);
    ok(refused.code !== 0);
    match(refused.stderr, /maintenance/);
    await cluster.product.mustCli(['node', 'ready', 'alice']);
    await repaired(cluster, client);
    await cluster.product.mustCli(['move', 'other', '--to', 'alice', '--wait', '30s']);
    await cluster.settled('running', { group: 'other', on: 'alice' });
    await client.stop();
  },
);

clusterTest(
  'a pause ends while the coordinator is away: a group that requires the uplink stops then, and starts again when the coordinator is back',
  { document: requiringUplink, timeoutMs: 120_000 },
  async (cluster) => {
    const alice = await runningOnAlice(cluster);
    const client = await Client.start(cluster.lab.client, { kind: 'http', address: VIP });
    await client.nextAnswer(10_000);
    await cluster.product.mustCli(['group', 'pause', 'web', '--reason', 'short', '--for', '12s']);
    const pausedMs = monotonicMs();
    await cluster.product.stopCoordinator('SIGKILL');
    await until(() => monotonicMs() - pausedMs > SETTLED_MS, { deadlineMs: 15_000, what: 'the lease to be over' });
    deepEqual(cluster.observer.holders(VIP), ['alice']);
    await nothingLeft(cluster, alice, 15_000);
    const goneMs = monotonicMs() - pausedMs;
    ok(goneMs > 10_000, `it was stopped at the end of the pause, ${goneMs} ms after it began`);
    equal((await statusCheck(cluster)).code, 3, '`status --check` reports unknown');
    const backMs = monotonicMs();
    await cluster.product.startCoordinator();
    await client.nextAnswer(40_000, backMs);
    await cluster.settled('running', { deadlineMs: 30_000 });
    deepEqual(paramsOf(await cluster.event('group.resumed', { group: 'web' }), 'group.resumed/expired'), {
      reason: 'short',
    });
    equal((await cluster.status()).groups.web?.paused, undefined);
    equal(cluster.observer.holders(VIP).length, 1);
    await client.stop();
  },
);

clusterTest(
  'all groups are paused, then all networks and the owner’s agent go down: the same processes keep running',
  { document: requiringUplink, timeoutMs: 180_000 },
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    const { product } = cluster;
    const nginx = pidsOf(alice, 'nginx');
    const runsOn = (what: string) => {
      deepEqual([pidsOf(alice, 'nginx'), cluster.observer.holders(VIP)], [nginx, ['alice']], what);
    };
    const cutAll = () => Promise.all(names.map((name) => cluster.host(name).cut()));
    const repairAll = () => Promise.all(names.map((name) => cluster.host(name).mend()));

    await step(t, 'a new switch', async () => {
      await product.mustCli(['group', 'pause', '--all', '--reason', 'new switch']);
      equal((await cluster.status()).groups.web?.cutOff, 'runs-on');
      await cutAll();
      await lasting(SETTLED_MS, 'a lease and two renewals');
      runsOn('while every cable is out');
      await repairAll();
      await backAndReady(cluster, 'alice');
      await cluster.settled('running', { on: 'alice' });
    });

    await step(t, 'the pause ends while the owner is cut off', async () => {
      await alice.cut();
      await product.mustCli(['group', 'resume', '--all']);
      await lasting(SETTLED_MS, 'a lease and two renewals');
      runsOn('the owner has not learned that the pause is over');
      match(
        (await cluster.status()).groups.web?.reason ?? '',
        /alice is lost and may still run it, as it does not know that the pause is over/,
      );
      await alice.mend();
      await cluster.settled('running', { on: 'alice', deadlineMs: 20_000 });
      runsOn('no other node has taken the group');
      equal((await cluster.status()).groups.web?.epoch, 1);
    });

    await step(t, 'maintenance with the agent stopped and the coordinator away', async () => {
      await product.mustCli(['node', 'maintenance', 'alice', '--reason', 'new memory']);
      await product.agent(alice).stop('SIGKILL');
      await product.stopCoordinator('SIGKILL');
      await lasting(SETTLED_MS, 'a lease and two renewals');
      runsOn('only its guard is there');
      await product.startCoordinator();
      await product.agent(alice).start();
      await cluster.settled('running', { on: 'alice', deadlineMs: 30_000 });
      await product.mustCli(['node', 'ready', 'alice']);
      runsOn('the new agent adopts the group');
    });

    await step(t, 'afterwards the group fails over normally', async () => {
      equal(
        (await cluster.status()).groups.web?.cutOff,
        undefined,
        'the owner has learned that the maintenance is over',
      );
      await alice.cut();
      await cluster.settled('running', { on: 'bob', deadlineMs: 30_000 });
      await alice.mend();
    });
  },
);

clusterTest(
  'a paused group continues on promises through an outage: it is repaired when the coordinator is back, not when the pause ends',
  { document: web, timeoutMs: 120_000 },
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    const client = await Client.start(cluster.lab.client, { kind: 'http', address: VIP });
    await client.nextAnswer(10_000);
    await safe(cluster);
    await cluster.product.mustCli(['group', 'pause', 'web', '--reason', 'short', '--for', '12s']);
    const pausedMs = monotonicMs();
    await breakEverything(cluster, alice);
    await cluster.product.stopCoordinator('SIGKILL');
    await until(() => monotonicMs() - pausedMs > 12_000 + leaseMs, {
      deadlineMs: 30_000,
      what: 'the pause to be over, and a lease',
    });
    deepEqual([pidsOf(alice, 'nginx'), cluster.observer.holders(VIP)], [[], []], 'the resources are only monitored');
    await cluster.product.startCoordinator();
    t.diagnostic(`answered ${await repaired(cluster, client)} ms after the coordinator was back`);
    deepEqual(paramsOf(await cluster.event('group.resumed', { group: 'web' }), 'group.resumed/expired'), {
      reason: 'short',
    });
    await cluster.event('agent.lives-on-promises', { node: 'alice', group: 'web' });
    await client.stop();
  },
);

clusterTest(
  'the owner of a paused group loses power: nobody starts the group before the pause ends, also not the owner when it is back, and the status reports an error',
  { document: web, timeoutMs: 120_000 },
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    const client = await Client.start(cluster.lab.client, { kind: 'http', address: VIP });
    await client.nextAnswer(10_000);
    await cluster.product.mustCli(['group', 'pause', 'web', '--reason', 'careful', '--for', '16s']);
    const pausedMs = monotonicMs();
    await alice.powerCut();
    await cluster.settled('waiting', { deadlineMs: 15_000 });
    await alice.boot();
    await backAndReady(cluster, 'alice');
    await until(() => monotonicMs() - pausedMs > 12_000, { deadlineMs: 15_000, what: 'more than a takeover' });
    deepEqual(cluster.observer.holders(VIP), []);
    const critical = await statusCheck(cluster);
    equal(critical.code, 2, critical.line);
    match(critical.line, /CRITICAL.*not served/);
    const output = await cluster.product.mustCli(['status']);
    match(output, /web is waiting: .*paused until .*careful/);
    match(output, /it does not fail over meanwhile -> holdfast group resume web/);
    ok(monotonicMs() - pausedMs < 15_500, 'the pause still lasted');
    const { answeredMs, text } = await client.nextAnswer(20_000);
    const afterMs = answeredMs - pausedMs;
    ok(afterMs >= 15_500, `not before the end of the pause: ${afterMs} ms`);
    t.diagnostic(`${text} answered ${Math.round(afterMs)} ms after a pause of 16 s began`);
    await cluster.settled('running', { on: text });
    await client.stop();
  },
);
