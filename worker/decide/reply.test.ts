import { deepEqual, equal } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import { newestRenewals } from './reply.ts';
import { config, TAKEOVER_MS, TestCluster } from './testing/cluster.ts';

const claimOf = (cluster: TestCluster, node: string, fields = {}) => cluster.report(node, fields).observed[0]?.claim;

describe('the observation of a group that a node does not renew', () => {
  test('the best candidate may claim a free group, the others may not', () => {
    const cluster = new TestCluster();
    deepEqual(
      ['alice', 'bob'].map((node) => claimOf(cluster, node)),
      ['now', 'never'],
    );
  });

  test('the next best waits for the lease that runs, T_C of that lease', () => {
    const cluster = TestCluster.running('alice');
    const [seen] = cluster.report('bob').observed;
    deepEqual(seen, {
      group: 'db',
      renewal: cluster.state.volatile.renewals.db?.id,
      claim: 'after',
      released: null,
      waitMs: TAKEOVER_MS,
    });
    equal(claimOf(cluster, 'carol'), 'never');
  });

  test('an owner that never received its grant may claim it again at once', () => {
    const cluster = new TestCluster();
    cluster.claim('alice');
    equal(claimOf(cluster, 'alice'), 'now');
  });

  test('another incarnation of the owner may not', () => {
    const cluster = new TestCluster();
    cluster.claim('alice');
    cluster.wait(TAKEOVER_MS + 1);
    equal(claimOf(cluster, 'alice', { incarnation: 'alice-2' }), 'after');
  });

  test('an owner in standby may not claim again a grant that it did not apply', () => {
    const cluster = new TestCluster();
    cluster.claim('alice');
    cluster.handle({ type: 'node-standby', node: 'alice', operation: 'o' });
    equal(claimOf(cluster, 'alice'), 'never');
  });

  test('nothing may be claimed while a group is stopped or the data was restored', () => {
    const cluster = new TestCluster();
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'o' });
    equal(claimOf(cluster, 'alice'), 'never');
    const restored = new TestCluster();
    restored.report('bob', { epochs: { db: 4 } });
    equal(claimOf(restored, 'bob'), 'never');
  });

  test('is omitted for groups that the node renews or may not run', () => {
    const cluster = TestCluster.running('alice', config({ db: ['alice', 'bob'], web: ['carol'] }));
    deepEqual(cluster.renew('alice', 1).observed, []);
    deepEqual(
      cluster.report('carol').observed.map(({ group }) => group),
      ['web'],
    );
  });

  test('candidates that had no part in a commit are sent the newest renewals, the owner is not', () => {
    const cluster = TestCluster.running('alice');
    deepEqual(newestRenewals(cluster.state, ['db'], 'alice'), []);
    deepEqual(newestRenewals(cluster.state, ['db'], 'bob'), [
      { group: 'db', renewal: cluster.state.volatile.renewals.db?.id },
    ]);
  });
});

describe('a reply', () => {
  test('asks all nodes to report at the same multiple of the interval, and never hurries one that just did', () => {
    const { renewMs } = LEASE_PROFILES.default;
    const cluster = new TestCluster();
    for (const [past, wait] of [
      [0, renewMs],
      [400, 600],
      [700, 300],
      [800, 1_200],
      [999, 1_001],
    ] as const) {
      cluster.now = 1_700_000_100_000 + past;
      equal(cluster.report('alice').renewInMs, wait);
    }
  });

  test('carries the configuration to nodes with another revision, and with the first report to an instance', () => {
    const cluster = new TestCluster(config({ db: ['alice'], web: ['bob'] }));
    equal(cluster.reportWithoutEpochs('alice').config, undefined);
    equal(cluster.report('alice').config?.revision, 1, 'after a restore the numbers repeat');
    const sent = cluster.report('alice', { revision: 0 }).config;
    deepEqual([sent?.revision, sent?.groups.map(({ name }) => name)], [1, ['db']]);
  });

  test('names the report, the history and the instance', () => {
    const reply = new TestCluster().report('alice', { id: 'mine' });
    deepEqual([reply.id, reply.history, reply.instance], ['mine', 'h1', 'i1']);
  });
});

test('C7: an incarnation whose epochs are not known is asked for them; a late report of an earlier one does not count', () => {
  const cluster = new TestCluster();
  equal(cluster.reportWithoutEpochs('alice').tellEpochs, undefined, 'sent with its first report');
  cluster.wait(2 * TAKEOVER_MS);
  cluster.report('alice', { incarnation: 'alice-0' });
  cluster.wait(2 * TAKEOVER_MS);
  equal(cluster.reportWithoutEpochs('alice').tellEpochs, true);
  equal(cluster.report('alice').tellEpochs, undefined);
});
