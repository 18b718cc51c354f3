import { deepEqual, equal, partialDeepStrictEqual } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { CLAIM_TIMEOUT_MS } from '../../../schemas/limits.ts';
import { nextTick } from '../controllers.ts';
import { config, TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';
import { clusterRunning, documentOf, renewals } from '../testing/exclusive-keys.ts';

/** Every node reports, and claims only if the test says so. */
function waits(cluster: TestCluster, ms: number, nodes: readonly string[] = ['alice', 'bob', 'carol']): void {
  for (const until = cluster.now + ms; cluster.now < until;) {
    cluster.tickAfter(Math.min(1_000, until - cluster.now), nodes);
  }
}

const moving = () => {
  const cluster = new TestCluster();
  const epoch = cluster.runOn('alice');
  cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'm' });
  cluster.report('alice', { releases: [{ group: 'db', epoch }] });
  return cluster;
};
const mayClaim = (cluster: TestCluster, node: string) => cluster.report(node).observed[0]?.claim;

describe('a chosen node that does not claim its group', () => {
  test('fails the move after the timeout, and the next node may take the group', () => {
    const cluster = moving();
    waits(cluster, CLAIM_TIMEOUT_MS - 1);
    deepEqual([mayClaim(cluster, 'bob'), mayClaim(cluster, 'alice')], ['now', 'never']);
    equal((nextTick(cluster.state, cluster.now) ?? 0) <= cluster.now + 1, true);
    waits(cluster, 1);
    const emitted = cluster.events.find(({ kind }) => kind === 'group.failed-on-node');
    partialDeepStrictEqual(emitted, { code: 'group.failed-on-node/unclaimed', params: { forMs: 30_000 } });
    equal(cluster.state.durable.operations.m, undefined);
    deepEqual([mayClaim(cluster, 'bob'), mayClaim(cluster, 'alice')], ['never', 'now']);
    equal(cluster.claim('alice').grants.length, 1);
  });

  test('does not time out if no other node is eligible, or while the group must not start', () => {
    const alone = new TestCluster(config({ db: ['alice'] }));
    waits(alone, 2 * CLAIM_TIMEOUT_MS);
    equal(alone.claim('alice').grants.length, 1);
    const paused = moving();
    paused.handle({ type: 'pause', group: 'db', forMs: 3_600_000, reason: 'r' });
    waits(paused, 2 * CLAIM_TIMEOUT_MS);
    deepEqual(paused.group().failures, {});
  });

  test('does not time out while another node still holds a resource of the group (C8)', () => {
    const cluster = clusterRunning({ db: 'alice: disk mysql' }, { alice: ['db'] });
    cluster.handle({ type: 'apply', config: documentOf({ db: 'alice: disk', sql: 'bob carol: mysql' }) });
    for (let seconds = 0; seconds < 60; seconds++) {
      waits(cluster, 1_000, ['bob', 'carol']);
      cluster.report('alice', { leases: renewals(['db']) });
    }
    deepEqual(cluster.group('sql').failures, {});
  });

  test('also gets the full takeover wait, as it may have seen the last renewal late', () => {
    const cluster = TestCluster.running('alice');
    waits(cluster, TAKEOVER_MS, ['bob', 'carol']);
    equal(cluster.lease().expired, true);
    waits(cluster, CLAIM_TIMEOUT_MS + TAKEOVER_MS - 1, ['bob', 'carol']);
    equal(mayClaim(cluster, 'bob'), 'after');
    waits(cluster, 1_000, ['bob', 'carol']);
    deepEqual([mayClaim(cluster, 'bob'), mayClaim(cluster, 'carol')], ['never', 'after']);
  });

  test('gets one more lease when the coordinator stalls or its clock steps', () => {
    const cluster = moving();
    waits(cluster, CLAIM_TIMEOUT_MS - 2);
    cluster.now += 60_000;
    cluster.handle({ type: 'late', byMs: 60_000 });
    deepEqual(cluster.group().failures, {});
    waits(cluster, TAKEOVER_MS);
    deepEqual(Object.keys(cluster.group().failures), ['bob']);
  });
});
