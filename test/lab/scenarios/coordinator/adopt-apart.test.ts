/**
 * Two coordinators of one cluster are alive at once, each with nodes of its own.
 * Covers: worker/decide/operations/adoption worker/decide/leases/history node-agent/agent/coordinator-switch node-agent/leases/keeper
 */
import { deepEqual, equal, match } from 'node:assert/strict';
import { until } from '../../index.ts';
import {
  adopt,
  freshCoordinator,
  replaced,
  unnoticed,
  urlOf,
  useCoordinator,
  waitForRecoverySnapshots,
} from '../adopt-steps.ts';
import { SETTLED_MS, safe } from '../outage-steps.ts';
import { clusterTest, lasting, runningOnAlice } from '../steps.ts';

/** An agent queries its peers for 10 s after its start, and follows them even if it reaches the first coordinator. */
const PEER_QUERY_MS = 12_000;

clusterTest(
  'two nodes adopt a new coordinator while the third stays with the old one: neither grants a running group, and all reunite when the old one stops',
  replaced,
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    await cluster.settled('running', { group: 'mail', on: 'bob' });
    await safe(cluster);
    await waitForRecoverySnapshots(cluster);
    await lasting(PEER_QUERY_MS, 'bob to stop querying its peers for a newer coordinator');
    const first = cluster.lab.arbiter.address('uplink');
    await unnoticed(cluster, t, async () => {
      for (const name of ['alice', 'carol'])
        await cluster.host(name).mustExec(['ip', 'route', 'add', 'blackhole', `${first}/32`]);
      const url = await freshCoordinator(cluster);
      const done = await adopt(cluster, alice, url, '25s');
      equal(done.code, 75, done.stderr);
      match(done.stderr, /bob does not follow yet/);
      await until(async () => (await urlOf(cluster.host('carol'))) === url, {
        deadlineMs: 30_000,
        what: 'carol to follow alice',
      });
      // the old coordinator considers both groups available to bob
      await lasting(2 * SETTLED_MS, 'four takeovers');
      deepEqual(cluster.observer.holders('192.0.2.99'), ['bob']);
      await cluster.product.stopCoordinator();
      await useCoordinator(cluster, url);
      await until(async () => (await cluster.status()).restored === undefined, {
        deadlineMs: 60_000,
        what: 'bob to follow, and the new coordinator to grant again',
      });
      await cluster.healthy();
      const { web, mail } = (await cluster.status()).groups;
      deepEqual([web?.owner, mail?.owner], ['alice', 'bob']);
    });
  },
);
