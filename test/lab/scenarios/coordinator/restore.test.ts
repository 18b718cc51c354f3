/**
 * A coordinator returns with older data than the nodes have seen (protocol C7). Running groups continue. Nothing is
 * granted until every node has reported its epochs, and new grants are above those.
 * Covers: worker/decide/leases/history worker/cluster/storage
 */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { LEASE_PROFILES } from '../../../../schemas/lease-timing.ts';
import {
  assertNeverTwo,
  type Cluster,
  documentOf,
  everyEvent,
  monotonicMs,
  resources,
  until,
  VIP,
} from '../../index.ts';
import { safe } from '../outage-steps.ts';
import { clusterTest, lasting, names, runningOnAlice, webClient } from '../steps.ts';

const document = documentOf(names, [resources.vip, resources.nginx], { lease: 'fast' });
const snapshot = '/srv/copy';

/** Stops the coordinator for as long as `cp -a` takes, and starts it again. */
async function withStopped(cluster: Cluster, argv: readonly string[]): Promise<void> {
  await cluster.product.stopCoordinator();
  await cluster.lab.arbiter.mustExec(argv);
  await cluster.product.startCoordinator();
}

const takeSnapshot = (cluster: Cluster) => withStopped(cluster, ['cp', '-a', cluster.product.dataDir, snapshot]);
const restoreSnapshot = (cluster: Cluster) =>
  withStopped(cluster, [
    'sh',
    '-c',
    `rm -rf ${cluster.product.dataDir} && cp -a ${snapshot} ${cluster.product.dataDir}`,
  ]);

/** The owner loses power, another node takes the group, and the first one comes back. */
async function failOver(cluster: Cluster): Promise<void> {
  await cluster.healthy();
  const owner = await cluster.settled('running');
  await cluster.host(owner).powerCut();
  const moved = async () => {
    const { groups } = await cluster.status();
    return groups.web?.state === 'running' && groups.web.owner !== owner;
  };
  await until(moved, { deadlineMs: 20_000, what: `a takeover from ${owner}` });
  await cluster.host(owner).boot();
  await cluster.healthy();
}

async function epoch(cluster: Cluster): Promise<number> {
  return (await cluster.status()).groups.web?.epoch ?? 0;
}

/** Starts checking that the group keeps running on this owner, in the same epoch and without downtime. */
async function watchService(cluster: Cluster, owner: string) {
  const epochBefore = await epoch(cluster);
  const client = await webClient(cluster);
  const sinceMs = monotonicMs();
  return {
    /** Asserts that the group has kept running so far. */
    assert() {
      deepEqual(cluster.observer.holders(VIP), [owner]);
      deepEqual(client.failures.filter(({ sentMs }) => sentMs >= sinceMs).slice(0, 3), [], 'no client noticed');
    },
    async entered() {
      const event = await cluster.event('coordinator.restored', { group: 'web' });
      deepEqual([event.code, event.node, event.epoch], ['coordinator.restored/unknown-owner', owner, epochBefore]);
      equal(await cluster.settled('running'), owner);
      equal(await epoch(cluster), epochBefore);
    },
    stop: () => client.stop(),
  };
}

const isComplete = (cluster: Cluster) => async () => (await cluster.status()).restored === undefined;

clusterTest(
  'a snapshot from before two moves is restored: the service keeps running, and the next failover has a higher epoch than any node has seen',
  { document, timeoutMs: 180_000 },
  async (cluster, t) => {
    await runningOnAlice(cluster);
    const copied = await everyEvent(cluster);
    await takeSnapshot(cluster);
    await cluster.healthy();
    await cluster.product.mustCli(['move', 'web', '--to', 'bob']);
    await cluster.product.mustCli(['move', 'web', '--to', 'carol']);
    await cluster.healthy();
    await safe(cluster);
    const highest = await epoch(cluster);
    const service = await watchService(cluster, 'carol');
    await restoreSnapshot(cluster);
    const restoredMs = monotonicMs();
    await service.entered();
    deepEqual((await everyEvent(cluster)).slice(0, copied.length), copied, 'the snapshot’s events are present');
    await until(isComplete(cluster), { deadlineMs: 30_000, what: 'every node to report its epochs' });
    t.diagnostic(`complete ${Math.round(monotonicMs() - restoredMs)} ms after the restore`);
    await safe(cluster);
    service.assert();
    await service.stop();
    await failOver(cluster);
    ok((await epoch(cluster)) > highest, `epoch ${await epoch(cluster)} is above ${highest}`);
  },
);

clusterTest(
  'a snapshot with an older document is restored while a node is away: nothing is granted before that node has reported and the newest document is applied',
  { document, timeoutMs: 240_000 },
  async (cluster) => {
    await cluster.settled('running');
    await cluster.healthy();
    await takeSnapshot(cluster);
    await failOver(cluster);
    const newest = `${document}# the newest revision\n`;
    await cluster.product.apply(newest);
    await cluster.healthy();
    await safe(cluster);
    const highest = await epoch(cluster);
    const owner = (await cluster.status()).groups.web?.owner ?? '';
    const [absent = '', other = ''] = names.filter((name) => name !== owner);
    const service = await watchService(cluster, owner);
    await cluster.product.stopCoordinator();
    await restoreSnapshot(cluster);
    await cluster.host(absent).powerCut();
    await service.entered();
    service.assert();
    await service.stop();
    await until(async () => (await cluster.status()).restored?.waitingFor.join() === absent, {
      deadlineMs: 20_000,
      what: `all nodes but ${absent} to report`,
    });

    await cluster.host(owner).powerCut();
    await until(() => cluster.observer.holders(VIP).length === 0, { deadlineMs: 10_000, what: 'the group to be down' });
    // much longer than any lease: only the absent node's report or an operator's confirmation ends the wait
    await lasting(3 * LEASE_PROFILES.fast.takeoverMs, 'three times the wait for a lease');
    deepEqual(cluster.observer.holders(VIP), [], `nothing was granted to ${other}`);
    const { groups, revision } = await cluster.status();
    match(groups.web?.reason ?? '', new RegExp(`restored; waiting for ${absent}`));
    equal(revision, 1);

    await cluster.host(absent).boot();
    await cluster.host(owner).boot();
    await cluster.product.apply(newest);
    await cluster.settled('running', { deadlineMs: 30_000 });
    ok((await epoch(cluster)) > highest, `epoch ${await epoch(cluster)} is above ${highest}`);
    equal((await cluster.event('coordinator.history-confirmed')).code, 'coordinator.history-confirmed/nodes');
    await cluster.healthy();
  },
);

clusterTest(
  'a snapshot is restored while a node is gone for good: after confirm-history the others continue, with higher epochs than any node has seen',
  { document, timeoutMs: 120_000 },
  async (cluster) => {
    await runningOnAlice(cluster);
    const early = await cluster.product.cli(['cluster', 'confirm-history']);
    equal(early.code, 1, 'refused while nothing is in doubt');
    match(early.stderr, /not in doubt/);
    await takeSnapshot(cluster);
    await cluster.healthy();
    await cluster.product.mustCli(['move', 'web', '--to', 'bob']);
    await cluster.product.mustCli(['move', 'web', '--to', 'alice']);
    const highest = await epoch(cluster);
    await cluster.host('carol').powerCut();
    await cluster.host('alice').powerCut();
    await restoreSnapshot(cluster);
    await cluster.event('coordinator.restored');
    await cluster.host('alice').boot();
    const explained = async () => /restored; waiting for carol,/.test(await cluster.product.mustCli(['why', 'web']));
    await until(explained, { deadlineMs: 30_000, what: '`why` to name carol alone' });
    await cluster.product.mustCli(['cluster', 'confirm-history']);
    await cluster.settled('running', { deadlineMs: 20_000 });
    ok((await epoch(cluster)) > highest, `epoch ${await epoch(cluster)} is above ${highest}`);
    const { code, params } = await cluster.event('coordinator.history-confirmed');
    deepEqual([code, params], ['coordinator.history-confirmed/operator', { unreported: ['carol'] }]);
    await cluster.host('carol').boot();
    await cluster.healthy();
  },
);

clusterTest(
  'a snapshot from when the group was stopped is restored: the group is granted to nobody while its owner may still run it (requires: uplink)',
  { document: documentOf(names, [resources.vip, resources.nginx], { requires: 'uplink' }), timeoutMs: 120_000 },
  async (cluster) => {
    await runningOnAlice(cluster);
    await cluster.product.mustCli(['group', 'stop', 'web']);
    await cluster.product.mustCli(['group', 'start', 'web', '--wait', '0s']);
    await takeSnapshot(cluster);
    await cluster.settled('running');
    await cluster.healthy();
    await cluster.product.mustCli(['move', 'web', '--to', 'carol']);
    // carol runs the group and is unreachable after the restore: only elapsed time shows that its lease has expired
    await cluster.product.stopCoordinator();
    await cluster.host('carol').cut('uplink');
    await restoreSnapshot(cluster);
    // the others have seen a later start of the coordinator: only carol or an operator can fill the snapshot's gap
    await until(async () => (await cluster.status()).restored?.waitingFor.join() === 'carol', {
      deadlineMs: 30_000,
      what: 'the coordinator to wait for carol',
    });
    await lasting(8_000, 'two leases');
    equal((await cluster.status()).groups.web?.owner ?? null, null);
    await cluster.product.mustCli(['cluster', 'confirm-history']);
    await cluster.settled('running', { deadlineMs: 30_000 });
  },
);

clusterTest(
  'a snapshot is restored while the owner cannot reach the coordinator: the owner continues on promises that the snapshot does not know, until it reports',
  { document: documentOf(names, [resources.vip, resources.nginx]), timeoutMs: 150_000, check: assertNeverTwo },
  async (cluster, t) => {
    await runningOnAlice(cluster);
    await cluster.product.mustCli(['group', 'stop', 'web']);
    await cluster.product.mustCli(['group', 'start', 'web', '--wait', '0s']);
    await takeSnapshot(cluster);
    await cluster.settled('running');
    await cluster.healthy();
    await cluster.product.mustCli(['move', 'web', '--to', 'carol']);
    await cluster.healthy();
    await safe(cluster);
    const carol = cluster.host('carol');
    const service = await watchService(cluster, 'carol');
    await cluster.product.stopCoordinator();
    await carol.cut('uplink');
    await restoreSnapshot(cluster);
    await cluster.event('coordinator.restored');
    await lasting(2 * LEASE_PROFILES.default.takeoverMs, 'more than a takeover');
    service.assert();
    // an operator who skips the wait for carol knows no more than the data: the voters keep their promises
    await cluster.product.mustCli(['cluster', 'confirm-history']);
    await lasting(3 * LEASE_PROFILES.default.takeoverMs, 'more than a takeover');
    service.assert();
    t.diagnostic(`meanwhile: ${JSON.stringify((await cluster.status()).groups.web?.reason)}`);
    await carol.mend('uplink');
    await service.entered();
    await cluster.healthy('web', 30_000);
    service.assert();
    await service.stop();
  },
);
