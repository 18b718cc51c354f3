import { deepEqual, equal, match, partialDeepStrictEqual } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import { VOTER_LOST_MS } from '../../../schemas/limits.ts';
import { statusOf } from '../cluster-status.ts';
import { nextTick } from '../controllers.ts';
import { withGroup, withLease } from '../model/records.ts';
import { config, TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';
import { simulate } from '../testing/forecast.ts';
import { baseAfter, earlierOwnerNames, eligibleVoters } from './voters.ts';

const { renewMs, leaseMs } = LEASE_PROFILES.default;
const ALL = ['alice', 'bob', 'carol'];

/** Advances time, with ticks, while alice renews epoch 1 and these nodes report. */
function lasts(cluster: TestCluster, ms: number, others: readonly string[], voters?: number): void {
  for (let passed = 0; passed < ms; passed += renewMs) {
    cluster.wait(renewMs, others);
    cluster.renew('alice', 1, voters === undefined ? {} : { leases: [{ group: 'db', epoch: 1, voters }] });
    cluster.handle({ type: 'tick' });
  }
}

/** alice owns epoch 1, confirmed, and carol was lost long enough to be dropped: the change waits for alice. */
function dropping(): TestCluster {
  const cluster = TestCluster.running('alice');
  lasts(cluster, VOTER_LOST_MS + renewMs, ['bob'], 1);
  return cluster;
}

describe('C3: the voters of a lease', () => {
  test('are its owner and every node of `on` that is alive', () => {
    const cluster = new TestCluster(config({ db: ['bob', 'alice'] }));
    cluster.claim('bob');
    deepEqual(cluster.lease().voters, { version: 1, names: ['bob', 'alice'] });
  });

  test('keep one that is lost for the voter timeout, and no longer; nothing else has to happen for that', () => {
    const cluster = TestCluster.running('alice');
    lasts(cluster, VOTER_LOST_MS - renewMs, ['bob']);
    deepEqual([cluster.lease().pendingVoters, cluster.lease().voters.names], [null, ALL]);
    const due = nextTick(cluster.state, cluster.now) ?? 0;
    equal(due <= cluster.now + renewMs, true);
    lasts(cluster, 2 * renewMs, ['bob'], 1);
    deepEqual(cluster.lease().pendingVoters, ['alice', 'bob']);
  });

  test('change one step at a time, sent with the renewal, complete when the request carries it', () => {
    const cluster = dropping();
    const answer = cluster.renew('alice', 1, { leases: [{ group: 'db', epoch: 1, voters: 1 }] }).leases[0];
    deepEqual(answer?.verdict === 'renewed' ? answer.voters : undefined, { version: 2, names: ['alice', 'bob'] });
    equal(cluster.lease().voters.version, 1);
    cluster.report('carol');
    deepEqual(cluster.lease().pendingVoters, ['alice', 'bob'], 'no second change while one is under way');
    cluster.renew('alice', 1, { leases: [{ group: 'db', epoch: 1, voters: 2 }] });
    equal(cluster.lease().voters.version, 2);
    deepEqual(cluster.lease().pendingVoters, ALL, 'carol is back, that is the next one');
    const again = cluster.renew('alice', 1, { leases: [{ group: 'db', epoch: 1, voters: 1 }] }).leases[0];
    equal(again?.verdict === 'renewed' ? again.voters?.version : 0, 3, 'an older version completes nothing');
    equal(cluster.lease().voters.version, 2);
  });

  test('while a change is under way only nodes in both sets may take over', () => {
    const cluster = dropping();
    deepEqual(eligibleVoters(cluster.lease()), ['alice', 'bob']);
    cluster.renew('alice', 1, { leases: [{ group: 'db', epoch: 1, voters: 2 }] });
    cluster.report('carol');
    cluster.handle({ type: 'tick' });
    deepEqual([cluster.lease().voters.names, cluster.lease().pendingVoters], [['alice', 'bob'], ALL]);
    deepEqual(eligibleVoters(cluster.lease()), ['alice', 'bob'], 'alice may not know of carol yet');
  });

  test('keep one that refuses the group for the voter timeout: its cable may be in again when the owner dies', () => {
    const cluster = TestCluster.running('alice');
    const cable = [{ group: 'db', resource: 'ip', reason: 'the link of eth0 is down' }];
    cluster.report('carol', { refusals: cable });
    lasts(cluster, VOTER_LOST_MS - renewMs, ['bob', 'carol']);
    deepEqual([cluster.lease().pendingVoters, cluster.lease().voters.names], [null, ALL]);
    const due = nextTick(cluster.state, cluster.now) ?? 0;
    equal(due <= cluster.now + renewMs, true);
    lasts(cluster, 2 * renewMs, ['bob', 'carol'], 1);
    deepEqual(cluster.lease().pendingVoters, ['alice', 'bob']);
    lasts(cluster, renewMs, ['bob', 'carol'], 2);
    cluster.report('carol', { refusals: [{ group: 'db', resource: 'ip', reason: 'another one' }] });
    equal(cluster.lease().pendingVoters, null, 'it is none again before it refuses nothing');
    cluster.report('carol', { refusals: [] });
    deepEqual(cluster.lease().pendingVoters, ALL);
  });

  test('drop at once a node that shuts down, or that was removed', () => {
    for (const leaves of [
      (cluster: TestCluster) => cluster.report('carol', { leaving: true }),
      (cluster: TestCluster) => cluster.handle({ type: 'node-remove', node: 'carol', force: true }),
    ]) {
      const cluster = TestCluster.running('alice');
      leaves(cluster);
      deepEqual(cluster.lease().pendingVoters, ['alice', 'bob']);
    }
  });

  test('keep one in standby: it promises as well as any', () => {
    const cluster = TestCluster.running('alice');
    cluster.handle({ type: 'node-standby', node: 'carol', operation: 'o' });
    equal(cluster.lease().pendingVoters, null);
  });

  test('do not change while their owner is silent and could not apply a change', () => {
    const cluster = TestCluster.running('alice');
    for (let passed = 0; passed < 2 * VOTER_LOST_MS; passed += renewMs) {
      cluster.tickAfter(renewMs, ['bob']);
    }
    equal(cluster.lease().pendingVoters, null);
    deepEqual(eligibleVoters(cluster.lease()), ALL);
  });
});

describe('C2, C3: a takeover', () => {
  test('is refused to a node that does not vote, with the eligible nodes', () => {
    const cluster = dropping();
    cluster.renew('alice', 1, { leases: [{ group: 'db', epoch: 1, voters: 2 }] });
    cluster.wait(TAKEOVER_MS + leaseMs, ['carol']);
    deepEqual(cluster.claim('carol').grants, []);
    deepEqual(cluster.decision?.reasons, [{ rule: 'not-voter', voters: ['alice', 'bob'] }]);
    equal(statusOf(cluster.state, cluster.now).groups.db?.state, 'waiting');
    equal(statusOf(cluster.state, cluster.now).groups.db?.reasonCode, 'no-eligible-node');
    partialDeepStrictEqual(statusOf(cluster.state, cluster.now).groups.db?.candidates, [
      { node: 'carol', reasons: [{ rule: 'not-voter' }] },
    ]);
    cluster.report('bob');
    equal(cluster.claim('bob').grants.length, 1);
  });

  test('is open to everybody after a release, and the grant says which promises are void, also when it is repeated', () => {
    const cluster = dropping();
    cluster.renew('alice', 1, { leases: [{ group: 'db', epoch: 1, voters: 2 }] });
    cluster.handle({ type: 'move', group: 'db', to: null, operation: 'o' });
    cluster.report('carol');
    cluster.report('alice', { releases: [{ group: 'db', epoch: 1 }] });
    equal(eligibleVoters(cluster.lease()), null);
    equal(cluster.report('bob').observed[0]?.released, 1);
    equal(cluster.claim('bob').grants[0]?.released, 1);
    equal(cluster.claim('bob').grants[0]?.released, 1);
  });

  test('C6: until an epoch is confirmed only nodes that were eligible for it may take over', () => {
    const cluster = dropping();
    cluster.renew('alice', 1, { leases: [{ group: 'db', epoch: 1, voters: 2 }] });
    cluster.wait(TAKEOVER_MS + leaseMs, ['carol', 'bob']);
    equal(cluster.claim('bob').grants[0]?.epoch, 2);
    deepEqual(cluster.lease().voters.names, ['bob', 'alice', 'carol']);
    deepEqual(eligibleVoters(cluster.lease()), ['bob', 'alice'], 'alice may live on without carol');
    cluster.report('bob', { leases: [{ group: 'db', epoch: 2 }] });
    deepEqual(
      eligibleVoters(cluster.lease()),
      ['bob', 'alice'],
      'a renewal before the epoch is on disk confirms nothing',
    );
    cluster.report('bob', { leases: [{ group: 'db', epoch: 2, voters: 1 }] });
    deepEqual(eligibleVoters(cluster.lease()), ['bob', 'alice', 'carol']);
  });

  test('is open to everybody after confirm-dead of the owner, even long after its lease has expired', () => {
    const cluster = dropping();
    cluster.renew('alice', 1, { leases: [{ group: 'db', epoch: 1, voters: 2 }] });
    for (let passed = 0; passed < 60_000; passed += renewMs) cluster.wait(renewMs, ['carol']);
    deepEqual(cluster.claim('carol').grants, []);
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    deepEqual(cluster.eventParams('node.declared-dead')?.freed, ['db']);
    equal(cluster.claim('carol').grants.length, 1);
  });

  test('0015: a proof of death widens the eligible nodes only if the epoch was confirmed', () => {
    const cluster = dropping();
    cluster.renew('alice', 1, { leases: [{ group: 'db', epoch: 1, voters: 2 }] });
    cluster.wait(TAKEOVER_MS + leaseMs, ['carol', 'bob']);
    cluster.claim('bob');
    cluster.wait(2_100, ['carol']);
    cluster.handle({ type: 'confirm-dead', node: 'bob' });
    deepEqual(eligibleVoters(cluster.lease()), ['alice', 'bob']);
    const confirmed = dropping();
    confirmed.wait(leaseMs + 1, ['carol']);
    confirmed.handle({ type: 'confirm-dead', node: 'alice' });
    equal(eligibleVoters(confirmed.lease()), null);
    equal(confirmed.claim('carol', { renewal: null, seenForMs: 0 }).grants.length, 1);
  });
});

describe('confirm-dead of an earlier owner', () => {
  const waiting = (on: readonly string[] = ALL) => {
    const cluster = TestCluster.running('alice', config({ db: [...on] }));
    lasts(cluster, VOTER_LOST_MS + renewMs, [], 1);
    cluster.renew('alice', 1, { leases: [{ group: 'db', epoch: 1, voters: 2 }] });
    deepEqual(eligibleVoters(cluster.lease()), ['alice'], 'alone after the voter timeout');
    cluster.wait(TAKEOVER_MS + leaseMs, on.slice(1));
    return cluster;
  };

  test('also applies to a node that was already removed', () => {
    const cluster = waiting();
    cluster.handle({ type: 'node-remove', node: 'alice', force: false });
    deepEqual(cluster.claim('bob').grants, []);
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    deepEqual(cluster.eventParams('node.declared-dead')?.freed, ['db']);
    cluster.wait(TAKEOVER_MS, ['bob']);
    equal(cluster.claim('bob').grants[0]?.epoch, 2);
    equal(
      cluster.handle({ type: 'confirm-dead', node: 'alice' }).refused?.code,
      'node-unknown',
      'nothing is left to say',
    );
  });

  test('counts where the machine was replaced by one of the same name, and does that one no harm', () => {
    const cluster = waiting(['alice']);
    cluster.handle({ type: 'node-remove', node: 'alice', force: false });
    cluster.handle({ type: 'enrol', node: 'alice', publicKey: 'another key' });
    const answer = { incarnation: 'alice-2' };
    cluster.report('alice', answer);
    deepEqual(cluster.claim('alice', {}, answer).grants, []);
    match(JSON.stringify(statusOf(cluster.state, cluster.now).groups.db), /nor was any machine that is here now/);
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    equal(cluster.state.durable.nodes.alice?.declaredDead, null, 'the new machine lives');
    cluster.wait(TAKEOVER_MS);
    equal(cluster.claim('alice', {}, answer).grants[0]?.epoch, 2);
    equal(cluster.handle({ type: 'confirm-dead', node: 'alice' }).refused?.code, 'node-alive');
  });
});

describe('C6: a dead owner that had not confirmed its lease', () => {
  /** alice had dropped carol, and was cut off; bob was granted the group, and died. */
  const unconfirmed = () => {
    const cluster = dropping();
    cluster.renew('alice', 1, { leases: [{ group: 'db', epoch: 1, voters: 2 }] });
    cluster.wait(VOTER_LOST_MS + leaseMs, ['bob', 'carol']);
    cluster.claim('bob');
    deepEqual(cluster.lease().voters.names, ['bob', 'carol']);
    cluster.wait(TAKEOVER_MS + leaseMs, ['carol']);
    cluster.handle({ type: 'confirm-dead', node: 'bob' });
    return cluster;
  };
  const replace = (cluster: TestCluster, node: string) => {
    cluster.handle({ type: 'enrol', node, publicKey: 'another key' });
    cluster.report(node, { incarnation: `${node}-2` });
  };

  test('is followed only by a node that could have been granted that lease, even if it is no voter', () => {
    const cluster = unconfirmed();
    match(
      String(cluster.eventParams('node.declared-dead')?.blocked),
      /so alice may still run the group; only alice or bob may take over; `holdfast confirm-dead alice`/,
    );
    cluster.wait(TAKEOVER_MS, ['carol']);
    deepEqual(cluster.claim('carol').grants, []);
    cluster.report('alice');
    equal(cluster.handle({ type: 'confirm-dead', node: 'alice' }).refused?.code, 'node-alive');
    equal(cluster.claim('alice').grants[0]?.epoch, 3);
    deepEqual(earlierOwnerNames(cluster.lease()), ['alice']);
  });

  test('is followed by any node when the owner before it is proven dead as well', () => {
    const cluster = unconfirmed();
    cluster.wait(TAKEOVER_MS, ['carol']);
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    deepEqual(cluster.eventParams('node.declared-dead')?.freed, ['db']);
    equal(cluster.claim('carol').grants[0]?.epoch, 3);
  });

  test('is not followed by another machine under such a name, until the owner before it is proven dead', () => {
    const cluster = unconfirmed();
    replace(cluster, 'alice');
    deepEqual(eligibleVoters(cluster.lease()), ['bob']);
    match(statusOf(cluster.state, cluster.now).groups.db?.reason ?? '', /`holdfast confirm-dead alice`/);
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    equal(eligibleVoters(cluster.lease()), null);
    equal(cluster.state.durable.nodes.alice?.declaredDead, null, 'the new machine lives');
  });

  test('keeps its base where an older version has not recorded the earlier owners', () => {
    const cluster = unconfirmed();
    const { earlierOwners: _, ...lease } = cluster.lease();
    cluster.state = withGroup(cluster.state, { ...cluster.group(), lease });
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    deepEqual(baseAfter(cluster.lease()), { eligibleBase: ['alice', 'bob'] });
  });
});

describe('a group whose owner runs on promises', () => {
  test('is shown as degraded, by whose promise, and nobody is passed over for it', () => {
    const cluster = TestCluster.running('alice');
    for (let passed = 0; passed < 120_000; passed += renewMs) {
      cluster.wait(renewMs, ['carol']);
      cluster.report('bob', passed > TAKEOVER_MS ? { promised: [{ group: 'db', epoch: 1 }] } : {});
      cluster.handle({ type: 'tick' });
    }
    const shown = statusOf(cluster.state, cluster.now).groups.db;
    equal(shown?.state, 'degraded');
    equal(shown?.reasonCode, 'lives-on-promises');
    match(shown?.reason ?? '', /^alice .* bob/);
    deepEqual(cluster.state.volatile.awaited, {});
    equal(cluster.renew('alice', 1).leases[0]?.verdict, 'renewed', 'it goes on when its owner is heard of again');
    cluster.report('bob');
    equal(statusOf(cluster.state, cluster.now).groups.db?.state, 'running');
  });

  test('is not one whose owner is declared dead while a promise to it is unexpired', () => {
    const cluster = TestCluster.running('alice');
    cluster.wait(TAKEOVER_MS, ['bob', 'carol']);
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    cluster.report('bob', { promised: [{ group: 'db', epoch: 1 }] });
    const { state, reasonCode, reason, owner } = statusOf(cluster.state, cluster.now).groups.db;
    deepEqual([state, reasonCode, owner], ['waiting', 'promised', null]);
    match(reason, /^alice is declared dead; the promise of bob to it must expire/);
    equal(simulate(cluster, {}).groups.db.how, 'starts');
    deepEqual(cluster.claim('carol').grants, []);
    cluster.report('bob');
    equal(cluster.claim('bob').grants[0]?.epoch, 2);
  });

  test('is not one that has just begun, whose voter reports its first promise', () => {
    const cluster = TestCluster.running('alice');
    cluster.report('bob', { promised: [{ group: 'db', epoch: 1 }] });
    equal(statusOf(cluster.state, cluster.now).groups.db?.state, 'running');
  });

  test('is detected with the first report of a promise, and so is its end', () => {
    const cluster = TestCluster.running('alice');
    cluster.tickAfter(TAKEOVER_MS + 1, ['carol']);
    cluster.report('bob', { promised: [{ group: 'db', epoch: 1 }] });
    equal(cluster.eventKinds.includes('group.degraded'), true);
    cluster.report('bob', { promised: [{ group: 'db', epoch: 1 }] });
    deepEqual(cluster.eventKinds, []);
    cluster.report('bob');
    equal(cluster.group().shown === 'degraded', false);
  });

  test('is granted to nobody, not even to another incarnation of its owner or after confirm-dead', () => {
    for (const [claimant, answer] of [
      ['alice', { incarnation: 'alice-2' }],
      ['carol', {}],
    ] as const) {
      const cluster = TestCluster.running('alice');
      cluster.wait(TAKEOVER_MS + leaseMs, ['carol']);
      cluster.report(claimant, answer);
      cluster.report('bob', { promised: [{ group: 'db', epoch: 1 }] });
      if (claimant === 'carol') cluster.handle({ type: 'confirm-dead', node: 'alice' });
      deepEqual(cluster.claim(claimant, {}, answer).grants, []);
      cluster.report('bob', { leaving: true });
      equal(cluster.claim(claimant, {}, answer).grants.length, 1);
    }
  });

  test('keeps its voters when it is taken out of the configuration and put back', () => {
    const cluster = TestCluster.running('alice', config({ db: ['alice', 'bob'] }));
    cluster.handle({ type: 'apply', config: config({}) });
    for (let passed = 0; passed < 60_000; passed += renewMs) {
      cluster.tickAfter(renewMs, ['carol']);
    }
    equal(cluster.group().lease?.epoch, 1);
    equal(statusOf(cluster.state, cluster.now).groups.db?.reasonCode, 'group-removed');
    match(statusOf(cluster.state, cluster.now).groups.db?.reason ?? '', /alice is lost/);
    cluster.handle({ type: 'apply', config: config({ db: ['alice', 'bob', 'carol'] }) });
    cluster.report('carol');
    deepEqual(cluster.claim('carol').grants, []);
    deepEqual(cluster.decision?.reasons, [{ rule: 'not-voter', voters: ['alice', 'bob'] }]);
  });

  test('is forgotten when it was removed and its owner is proven dead, has released it, or reports as another incarnation', () => {
    for (const ends of [
      (cluster: TestCluster) => cluster.handle({ type: 'confirm-dead', node: 'alice' }),
      (cluster: TestCluster) => cluster.report('alice', { releases: [{ group: 'db', epoch: 1 }] }),
      (cluster: TestCluster) => cluster.report('alice', { incarnation: 'alice-2' }),
    ]) {
      const cluster = TestCluster.running('alice');
      cluster.handle({ type: 'apply', config: config({}) });
      cluster.wait(TAKEOVER_MS + 1, ['carol']);
      ends(cluster);
      cluster.handle({ type: 'tick' });
      equal(cluster.state.durable.groups.db, undefined);
    }
  });

  test('is not forgotten for a machine that rejoined under its owner’s name: that proves nothing of the one before', () => {
    const cluster = TestCluster.running('alice');
    cluster.wait(TAKEOVER_MS + 1, ['carol']);
    cluster.handle({ type: 'enrol', node: 'alice', publicKey: 'another key' });
    cluster.handle({ type: 'apply', config: config({}) });
    cluster.report('alice', { incarnation: 'alice-2' });
    cluster.handle({ type: 'tick' });
    equal(cluster.lease().epoch, 1);
  });

  test('is no longer so when the promise was to an earlier epoch', () => {
    const cluster = TestCluster.running('alice');
    cluster.wait(TAKEOVER_MS + 1, ['carol']);
    cluster.report('bob', { promised: [{ group: 'db', epoch: 0 }] });
    equal(statusOf(cluster.state, cluster.now).groups.db?.state === 'degraded', false);
  });
});

describe('a machine that rejoins under the name of a voter', () => {
  const rejoined = (name: string) => {
    const cluster = TestCluster.running('alice');
    cluster.handle({ type: 'node-remove', node: name, force: true });
    cluster.handle({ type: 'enrol', node: name, publicKey: 'another key' });
    cluster.report(name, { incarnation: `${name}-2` });
    return cluster;
  };

  test('does not take over on the strength of promises that it knows nothing of, also if it has the owner’s name', () => {
    deepEqual(eligibleVoters(rejoined('bob').lease()), ['alice', 'carol']);
    deepEqual(eligibleVoters(rejoined('alice').lease()), ['bob', 'carol']);
  });

  test('leaves an unconfirmed lease without other voters to any node, once the machine before is confirmed dead', () => {
    const cluster = rejoined('alice');
    const alone = { voters: { version: 1, names: ['alice'] }, pendingVoters: null, confirmedAt: null };
    cluster.state = withLease(cluster.state, cluster.group(), alone);
    deepEqual(eligibleVoters(cluster.lease()), []);
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    deepEqual(eligibleVoters({ ...cluster.lease(), eligibleBase: ['alice'] }), [], 'an earlier owner may live');
    cluster.handle({ type: 'node-standby', node: 'alice', operation: 'op-1' });
    cluster.wait(2 * TAKEOVER_MS, ['bob']);
    equal(cluster.claim('bob').grants.length, 1);
  });

  test('votes again when the owner has dropped its predecessor and added it', () => {
    const cluster = rejoined('bob');
    for (const [voters, eligible] of [
      [1, ['alice', 'carol']],
      [2, ['alice', 'carol']],
      [3, ALL],
    ] as const) {
      cluster.renew('alice', 1, { leases: [{ group: 'db', epoch: 1, voters }] });
      deepEqual([...(eligibleVoters(cluster.lease()) ?? [])].sort(), eligible);
    }
  });
});

describe('a group that is stopped while its owner is silent', () => {
  const stopping = (others: readonly string[]) => {
    const cluster = TestCluster.running('alice', config({ db: ['alice', 'bob'] }));
    cluster.renew('alice', 1, { leases: [{ group: 'db', epoch: 1, voters: 1, backed: true }] });
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'o' });
    for (let passed = 0; passed < TAKEOVER_MS + leaseMs; passed += renewMs) cluster.wait(renewMs, others);
    return cluster;
  };
  const ended = (cluster: TestCluster) =>
    cluster.effects.flatMap((effect) => (effect.kind === 'operation' ? [effect.operation] : []))[0];

  test('is certain to be stopped when a required voter has no promise to the owner', () => {
    const cluster = stopping(['bob', 'carol']);
    cluster.handle({ type: 'tick' });
    equal(ended(cluster)?.state, 'succeeded');
  });

  test('is not shown as stopped while a voter has a promise to the owner, or no voter reports', () => {
    const kept = stopping(['carol']);
    kept.report('bob', { promised: [{ group: 'db', epoch: 1 }] });
    match(
      kept.state.durable.operations.o?.progress ?? '',
      /alice has not received the order: .* on the promise of bob/,
    );
    const unknown = stopping(['carol']);
    unknown.handle({ type: 'tick' });
    equal(ended(unknown)?.state, 'failed');
    match(ended(unknown)?.progress ?? '', /nobody knows whether it is down: .*`holdfast confirm-dead alice`/);
  });
});

test('C3: an owner that the document drops keeps its voters until it releases the group', () => {
  const cluster = TestCluster.running('alice');
  cluster.handle({ type: 'apply', config: config({ db: ['bob', 'carol'] }) });
  for (let passed = 0; passed < VOTER_LOST_MS + renewMs; passed += renewMs) {
    cluster.wait(renewMs, ['bob']);
    cluster.renew('alice', 1);
  }
  equal(cluster.lease().pendingVoters, null);
});

test('C3: the owner is the only voter once the group runs everywhere, because no other node is sent the lease', () => {
  const wanted = config({ db: ['alice', 'bob', 'carol'] });
  const cluster = TestCluster.running('alice', wanted);
  const groups = Object.fromEntries(
    Object.entries(wanted.groups).map(([name, group]) => [name, { ...group, everywhere: true }]),
  );
  cluster.handle({ type: 'apply', config: { ...wanted, groups } });
  deepEqual(cluster.lease().pendingVoters, ['alice']);
});
