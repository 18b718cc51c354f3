import { deepEqual, equal, match, notEqual } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LEASE_PROFILES, takeoverWaitMs } from '../../../schemas/lease-timing.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import { TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';

const { leaseMs } = LEASE_PROFILES.default;

describe('C1: a renewal', () => {
  const refusals: [what: string, node: string, epoch: number, reason: RegExp, before?: Partial<Report>][] = [
    ['of another epoch', 'alice', 2, /epoch 2 is not the current one \(1, alice\)/],
    ['of another node', 'bob', 1, /alice owns epoch 1/],
    ['of what was released', 'alice', 1, /released/, { releases: [{ group: 'db', epoch: 1 }] }],
  ];
  for (const [what, node, epoch, reason, before] of refusals)
    test(`${what} is refused`, () => {
      const cluster = TestCluster.running('alice');
      if (before !== undefined) cluster.report('alice', before);
      const [answer] = cluster.renew(node, epoch).leases;
      equal(answer?.verdict, 'refused');
      match(answer?.verdict === 'refused' ? answer.reason : '', reason);
    });

  test('of another incarnation is refused, even when the coordinator has forgotten which one is alive', () => {
    const cluster = TestCluster.running('alice');
    cluster.wait(TAKEOVER_MS + 1);
    const [answer] = cluster.renew('alice', 1, { incarnation: 'alice-2' }).leases;
    equal(answer?.verdict, 'refused');
  });

  test('of an epoch below one that a node has seen is refused, even without a recorded owner', () => {
    const cluster = new TestCluster();
    cluster.report('bob', { epochs: { db: 2 } });
    equal(cluster.renew('alice', 1).leases[0]?.verdict, 'refused');
  });

  test('restarts the wait of other nodes', () => {
    const cluster = TestCluster.running('alice');
    cluster.wait(TAKEOVER_MS - 1);
    cluster.renew('alice', 1);
    cluster.wait(TAKEOVER_MS - 1, ['bob']);
    deepEqual(cluster.claim('bob').grants, []);
    cluster.wait(1);
    equal(cluster.claim('bob').grants[0]?.epoch, 2);
  });

  test('clears a suspicion durably', () => {
    const cluster = TestCluster.running('alice');
    cluster.restart();
    notEqual(cluster.lease().suspectSince, null);
    cluster.renew('alice', 1);
    equal(cluster.lease().suspectSince, null);
  });

  test('the first in an epoch confirms it, and later ones do not confirm it again (C6)', () => {
    const cluster = new TestCluster();
    cluster.claim('alice');
    equal(cluster.lease().confirmedAt, null);
    cluster.wait(10);
    cluster.renew('alice', 1);
    const { confirmedAt } = cluster.lease();
    equal(confirmedAt, cluster.now);
    cluster.wait(10);
    cluster.renew('alice', 1);
    equal(cluster.lease().confirmedAt, confirmedAt);
  });

  test('that changes nothing durable changes no durable record', () => {
    const cluster = TestCluster.running('alice');
    const { durable } = cluster.state;
    cluster.wait(1_000);
    cluster.renew('alice', 1);
    equal(cluster.state.durable, durable);
  });
});

describe('C2: a claim', () => {
  test('of a group that never ran is granted at once, to the best node, as epoch 1', () => {
    const cluster = new TestCluster();
    const reply = cluster.claim('alice', { seenForMs: 0 });
    deepEqual(reply.grants, [
      {
        group: 'db',
        epoch: 1,
        incarnation: 'alice-1',
        voters: { version: 1, names: ['alice', 'bob', 'carol'] },
        released: null,
      },
    ]);
    equal(cluster.decision?.cause, 'first-start');
  });

  test('is refused while the coordinator’s clock has not seen T_C since the last renewal', () => {
    const cluster = TestCluster.running('alice');
    cluster.wait(TAKEOVER_MS - 1, ['bob']);
    const reply = cluster.claim('bob');
    deepEqual(reply.grants, []);
    deepEqual(cluster.decision?.reasons, [
      { rule: 'lease-runs', owner: 'alice', remainingMs: 1, clock: 'coordinator' },
    ]);
    cluster.wait(1);
    equal(cluster.claim('bob').grants[0]?.epoch, 2);
    equal(cluster.decision?.cause, 'lease-expired');
    equal(cluster.decision?.from, 'alice');
  });

  test('is refused while the claimant’s clock has not, though the coordinator’s stepped forward', () => {
    const cluster = TestCluster.running('alice');
    cluster.wait(3_600_000, ['bob']);
    deepEqual(cluster.claim('bob', { seenForMs: TAKEOVER_MS - 1 }).grants, []);
    deepEqual(cluster.decision?.reasons, [{ rule: 'lease-runs', owner: 'alice', remainingMs: 1, clock: 'claimant' }]);
    equal(cluster.claim('bob', { seenForMs: TAKEOVER_MS }).grants.length, 1);
  });

  test('that names an older renewal is refused, however long it was watched', () => {
    const cluster = TestCluster.running('alice');
    const old = cluster.state.volatile.renewals.db?.id ?? null;
    cluster.renew('alice', 1);
    cluster.wait(3_600_000, ['bob']);
    deepEqual(cluster.claim('bob', { renewal: old, seenForMs: 3_600_000 }).grants, []);
    deepEqual(cluster.decision?.reasons, [{ rule: 'renewal-not-newest' }]);
  });

  test('after a release is granted at once and says which epoch was released', () => {
    const cluster = TestCluster.running('alice');
    cluster.report('alice', { releases: [{ group: 'db', epoch: 1 }] });
    const [grant] = cluster.claim('alice', { seenForMs: 0 }).grants;
    deepEqual([grant?.epoch, grant?.released], [2, 1]);
  });

  test('after the wait does not call older promises void', () => {
    const cluster = TestCluster.running('alice');
    cluster.wait(TAKEOVER_MS, ['bob']);
    equal(cluster.claim('bob').grants[0]?.released, null);
  });

  test('repeated by the same incarnation gets the same grant and counts as a renewal', () => {
    const cluster = new TestCluster();
    const first = cluster.claim('alice');
    cluster.wait(TAKEOVER_MS - 1);
    const again = cluster.claim('alice', { renewal: null, seenForMs: 0 });
    deepEqual(again.grants, first.grants);
    cluster.wait(TAKEOVER_MS - 1, ['bob']);
    deepEqual(cluster.claim('bob').grants, [], 'the wait restarted with the repetition');
  });

  test('repeated after a restart clears the suspicion, as a renewal does', () => {
    const cluster = new TestCluster();
    cluster.claim('alice');
    cluster.restart();
    for (const node of ['alice', 'bob', 'carol']) cluster.report(node);
    deepEqual(
      cluster.claim('alice').grants.map(({ epoch }) => epoch),
      [1],
    );
    equal(cluster.lease().suspectSince, null);
  });

  test('is not granted again from data that may be stale (C7): another node may hold the group by now', () => {
    const cluster = new TestCluster();
    cluster.claim('alice');
    cluster.restart();
    for (const node of ['alice', 'bob']) cluster.report(node);
    deepEqual(cluster.claim('alice').grants, [], 'carol has not reported its epochs');
    cluster.report('carol', { epochs: { db: 2 } });
    deepEqual(cluster.claim('alice').grants, []);
    cluster.wait(2 * TAKEOVER_MS, ['bob', 'carol']);
    cluster.askForEpochs();
    equal(cluster.state.durable.restored, null);
    equal(cluster.claim('bob').grants[0]?.epoch, 3, 'above all that was seen');
  });

  test('of a new incarnation is no repetition', () => {
    const cluster = new TestCluster();
    cluster.claim('alice');
    cluster.wait(TAKEOVER_MS + 1);
    equal(cluster.claim('alice', {}, { incarnation: 'alice-2' }).grants[0]?.epoch, 2);
  });

  test('only grows the epoch, also across what other nodes have seen', () => {
    const cluster = TestCluster.running('alice');
    cluster.report('alice', { releases: [{ group: 'db', epoch: 1 }] });
    for (const node of ['bob', 'alice', 'carol']) cluster.report(node, { epochs: { db: node === 'bob' ? 7 : 1 } });
    cluster.wait(TAKEOVER_MS, ['alice', 'bob', 'carol']);
    cluster.askForEpochs();
    equal(cluster.state.durable.restored, null);
    equal(cluster.claim('alice').grants[0]?.epoch, 8);
  });
});

describe('C4: after a restart', () => {
  test('every lease is suspect from now, and the wait counts from there on both clocks', () => {
    const cluster = TestCluster.running('alice');
    cluster.wait(60_000);
    cluster.restart();
    equal(cluster.lease().suspectSince, cluster.now);
    cluster.wait(TAKEOVER_MS - 1, ['bob']);
    deepEqual(cluster.claim('bob').grants, []);
    equal(cluster.decision?.reasons[0]?.rule, 'lease-runs');
    cluster.wait(1, ['bob']);
    equal(cluster.claim('bob').grants.length, 1);
  });

  test('an earlier suspicion is kept, so repeated restarts still end in a failover', () => {
    const cluster = TestCluster.running('alice');
    cluster.restart('i2');
    const { suspectSince } = cluster.lease();
    for (const instance of ['i3', 'i4', 'i5']) {
      cluster.wait(TAKEOVER_MS / 3);
      cluster.restart(instance);
      equal(cluster.lease().suspectSince, suspectSince);
    }
    cluster.wait(1);
    cluster.report('bob');
    equal(cluster.claim('bob').grants.length, 1);
  });

  test('a renewal watched before the restart is no longer the newest', () => {
    const cluster = TestCluster.running('alice');
    const old = cluster.state.volatile.renewals.db?.id ?? null;
    cluster.restart();
    cluster.wait(60_000, ['bob']);
    deepEqual(cluster.claim('bob', { renewal: old }).grants, []);
    equal(cluster.decision?.reasons[0]?.rule, 'renewal-not-newest');
  });

  test('a released lease stays free', () => {
    const cluster = TestCluster.running('alice');
    cluster.report('alice', { releases: [{ group: 'db', epoch: 1 }] });
    cluster.restart();
    equal(cluster.lease().suspectSince, null);
    cluster.wait(TAKEOVER_MS, ['bob', 'carol']);
    equal(cluster.claim('alice', { seenForMs: 0 }).grants.length, 1);
  });

  test('an apparently free lease is not granted before T_C, because a grant may be in flight', () => {
    const cluster = new TestCluster();
    cluster.restart();
    deepEqual(cluster.claim('bob').grants, []);
    deepEqual(cluster.decision?.reasons, [
      { rule: 'instance-new', waitingFor: ['alice', 'bob', 'carol'], remainingMs: TAKEOVER_MS },
    ]);
    for (const node of ['alice', 'carol']) cluster.report(node);
    cluster.wait(TAKEOVER_MS - 1, ['alice', 'bob', 'carol']);
    deepEqual(cluster.claim('alice').grants, []);
    cluster.wait(1);
    equal(cluster.claim('alice').grants.length, 1);
  });

  test('an apparently free lease is granted at once when every node has seen this instance and rejects earlier grants', () => {
    const cluster = new TestCluster();
    cluster.restart('i2');
    const acknowledging = (instance: string) => ({ newestOnly: true, coordinator: { generation: 2, instance } });
    for (const node of ['alice', 'bob']) cluster.report(node, acknowledging('i2'));
    const early = cluster.report('carol', { newestOnly: true, coordinator: { generation: 1, instance: 'i1' } });
    equal(early.tellEpochs, true, 'carol’s agent has just started, and says so again');
    deepEqual(cluster.claim('alice').grants, []);
    equal(cluster.report('carol', acknowledging('i2')).tellEpochs, undefined);
    equal(cluster.claim('alice').grants.length, 1);
  });

  test('a suspicion from before the clock was set back does not block the takeover until that time comes again', () => {
    const cluster = TestCluster.running('alice');
    cluster.restart('i2');
    cluster.now -= 3_600_000;
    cluster.restart('i3');
    equal(cluster.lease().suspectSince, cluster.now);
  });
});

describe('a step back of the coordinator’s clock', () => {
  test('makes every lease suspect from now on, durably, and emits an event', () => {
    const cluster = TestCluster.running('alice');
    cluster.now -= 60_000;
    cluster.handle({ type: 'tick' });
    equal(cluster.lease().suspectSince, cluster.now);
    deepEqual(cluster.eventKinds, ['coordinator.clock-stepped']);
    cluster.wait(TAKEOVER_MS, ['bob']);
    equal(cluster.claim('bob').grants.length, 1, 'a takeover does not wait until the old time comes again');
  });

  test('also restarts the wait of an earlier suspicion', () => {
    const cluster = TestCluster.running('alice');
    cluster.restart();
    cluster.now -= 60_000;
    cluster.handle({ type: 'tick' });
    equal(cluster.lease().suspectSince, cluster.now);
  });

  test('smaller than slewing changes nothing', () => {
    const cluster = TestCluster.running('alice');
    cluster.now -= 9;
    cluster.handle({ type: 'tick' });
    equal(cluster.lease().suspectSince, null);
  });

  test('does not affect quarantines or liveness', () => {
    const cluster = new TestCluster();
    cluster.report('bob', { quarantineMs: 500 });
    cluster.now -= 60_000;
    cluster.handle({ type: 'tick' });
    deepEqual(
      [cluster.state.volatile.nodes.bob?.readyAt, cluster.state.volatile.nodes.bob?.lastSeenAt],
      [cluster.now + 500, cluster.now],
    );
  });

  test('after confirm-dead does not make the group wait for the old time', () => {
    const cluster = new TestCluster();
    cluster.claim('alice');
    cluster.wait(leaseMs);
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    cluster.now -= 3_600_000;
    cluster.handle({ type: 'tick' });
    cluster.wait(TAKEOVER_MS, ['bob']);
    equal(cluster.claim('bob').grants.length, 1);
  });
});

describe('proof of death', () => {
  test('frees a confirmed lease at once, regardless of the time of the confirmation', () => {
    const cluster = TestCluster.running('alice');
    cluster.wait(2_100, ['bob']);
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    const reply = cluster.claim('bob', { renewal: null, seenForMs: 0 });
    equal(reply.grants[0]?.epoch, 2);
    equal(cluster.decision?.cause, 'declared-dead');
  });

  for (const renewed of [true, false])
    test(`of an owner that ${renewed ? 'renewed before its epoch was on disk' : 'never renewed'} frees T_C later, on both clocks`, () => {
      const cluster = new TestCluster();
      cluster.claim('alice');
      if (renewed) cluster.report('alice', { leases: [{ group: 'db', epoch: 1 }] });
      cluster.wait(2_100, ['bob']);
      cluster.handle({ type: 'confirm-dead', node: 'alice' });
      deepEqual(cluster.claim('bob').grants, []);
      cluster.wait(TAKEOVER_MS, ['bob']);
      deepEqual(cluster.claim('bob', { seenForMs: TAKEOVER_MS - 1 }).grants, []);
      equal(cluster.claim('bob').grants.length, 1);
    });

  test('refuses the renewals of the dead node from then on', () => {
    const cluster = TestCluster.running('alice');
    cluster.wait(2_100, ['bob']);
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    equal(cluster.renew('alice', 1).problem?.code, 'declared-dead');
  });

  test('refuses them also when a new incarnation has come and gone since', () => {
    const cluster = TestCluster.running('alice');
    cluster.wait(2_100, ['bob']);
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    cluster.report('alice', { incarnation: 'alice-2' });
    cluster.report('alice', { incarnation: 'alice-2', retiring: true });
    equal(cluster.renew('alice', 1).leases[0]?.verdict, 'refused');
  });
});

describe('the length of a lease', () => {
  const long = LEASE_PROFILES.wan.leaseMs;

  test('is what its owner counts: the wait follows the report, not the configuration', () => {
    const cluster = TestCluster.running('alice');
    cluster.renew('alice', 1, { leaseMs: long });
    cluster.wait(TAKEOVER_MS, ['bob']);
    deepEqual(cluster.claim('bob').grants, []);
    cluster.wait(takeoverWaitMs(long, LEASE_PROFILES.default.coordinatorMarginMs), ['bob']);
    deepEqual(cluster.claim('bob').grants, [], 'the claimant has to have seen the longer wait as well');
    equal(cluster.claim('bob', { seenForMs: 60_000 }).grants.length, 1);
  });

  test('is not shortened by a report of an older configuration that was overtaken on its way', () => {
    const cluster = TestCluster.running('alice');
    cluster.renew('alice', 1, { leaseMs: long });
    cluster.renew('alice', 1, { leaseMs, revision: 0 });
    equal(cluster.lease().leaseMs, long);
    cluster.claim('alice', {}, { leaseMs, revision: 0 });
    equal(cluster.lease().leaseMs, long);
  });

  test('is not shortened by an overtaken report or claim of the same configuration, as before an agent ends', () => {
    const cluster = TestCluster.running('alice');
    cluster.renew('alice', 1, { leaseMs: long, sentMs: 20 });
    cluster.renew('alice', 1, { leaseMs, sentMs: 10 });
    cluster.claim('alice', {}, { leaseMs, sentMs: 5 });
    equal(cluster.lease().leaseMs, long);
  });

  test('is shortened by a report of the present configuration', () => {
    const cluster = TestCluster.running('alice');
    cluster.renew('alice', 1, { leaseMs: long });
    cluster.renew('alice', 1, { leaseMs: 9_000 });
    equal(cluster.lease().leaseMs, 9_000);
  });
});
