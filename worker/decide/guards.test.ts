/** Safety checks of the coordinator that no other test covers: `npm run mutants` removes each of them. */
import { deepEqual, equal } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import { eligibleVoters } from './leases/voters.ts';
import { TAKEOVER_MS, TestCluster } from './testing/cluster.ts';

const { leaseMs } = LEASE_PROFILES.default;

const renewalSeenBy = (cluster: TestCluster, node: string) => cluster.report(node).observed[0]?.renewal ?? null;

test('a candidate is sent no release before there was one', () => {
  const cluster = TestCluster.running('alice');
  equal(cluster.report('bob').observed[0]?.released, null);
  cluster.wait(TAKEOVER_MS, ['bob']);
  equal(cluster.report('bob').observed[0]?.released, null);
});

test('C2: a renewal is never named like one of an earlier instance', () => {
  const cluster = new TestCluster();
  const names = new Set<string | null>();
  cluster.claim('alice');
  for (const instance of ['i2', 'i3', 'i4']) {
    cluster.renew('alice', 1);
    cluster.renew('alice', 1);
    const name = renewalSeenBy(cluster, 'bob');
    equal(names.has(name), false, `${name}`);
    names.add(name);
    cluster.restart(instance);
  }
});

test('0002: a lease is as long as its claimant counts it, from the grant on', () => {
  const cluster = new TestCluster();
  const { leaseMs } = LEASE_PROFILES.wan;
  cluster.claim('alice', {}, { leaseMs });
  equal(cluster.lease().leaseMs, leaseMs);
  cluster.wait(TAKEOVER_MS, ['bob']);
  deepEqual(cluster.claim('bob', { seenForMs: 60_000 }).grants, []);
});

describe('C4: a suspicion', () => {
  test('a suspicion that a renewal has cleared differs from the next one', () => {
    const cluster = TestCluster.running('alice');
    cluster.restart('i2');
    const watched = renewalSeenBy(cluster, 'bob');
    cluster.renew('alice', 1);
    cluster.wait(10);
    cluster.restart('i3');
    cluster.wait(TAKEOVER_MS, ['bob']);
    deepEqual(cluster.claim('bob', { renewal: watched, seenForMs: 60_000 }).grants, []);
    deepEqual(cluster.decision?.reasons, [{ rule: 'renewal-not-newest' }]);
  });

  test('a backward clock step restarts the wait even if it does not reach the recorded suspicion', () => {
    const cluster = TestCluster.running('alice');
    cluster.restart();
    cluster.tickAfter(3_600_000);
    cluster.now -= 600_000;
    cluster.handle({ type: 'tick' });
    equal(cluster.lease().suspectSince, cluster.now);
  });
});

test('C3: a change of the voters that is under way is not replaced by another one', () => {
  const cluster = TestCluster.running('alice');
  cluster.report('carol', { leaving: true });
  deepEqual(cluster.lease().pendingVoters, ['alice', 'bob']);
  cluster.report('bob', { leaving: true });
  deepEqual(cluster.lease().pendingVoters, ['alice', 'bob'], 'alice may know of it already, by this version');
  cluster.renew('alice', 1, { leases: [{ group: 'db', epoch: 1, voters: 2 }] });
  deepEqual(cluster.lease().pendingVoters, ['alice']);
});

test('C7: a machine that rejoined during a change of the voters does not take over by it either', () => {
  const cluster = TestCluster.running('alice');
  cluster.report('carol', { leaving: true });
  deepEqual(cluster.lease().pendingVoters, ['alice', 'bob']);
  cluster.wait(leaseMs + 1);
  cluster.handle({ type: 'enrol', node: 'bob', publicKey: 'another key' });
  cluster.report('bob', { incarnation: 'bob-2' });
  cluster.renew('alice', 1, { leases: [{ group: 'db', epoch: 1, voters: 2 }] });
  equal(cluster.lease().voters.version, 2);
  equal(eligibleVoters(cluster.lease())?.includes('bob'), false);
});

test('C7: old data grants nothing before every node has reported its epochs, however long that takes', () => {
  const cluster = new TestCluster();
  cluster.restart();
  cluster.report('bob', { epochs: { db: 5 } });
  cluster.report('carol');
  cluster.wait(10 * TAKEOVER_MS, ['bob', 'carol']);
  cluster.askForEpochs(['bob', 'carol']);
  deepEqual(cluster.claim('bob').grants, []);
  deepEqual(cluster.decision?.reasons, [{ rule: 'restored', waitingFor: ['alice'] }]);
  cluster.askForEpochs(['alice']);
  equal(cluster.claim('alice').grants[0]?.epoch, 6);
});
