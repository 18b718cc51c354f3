import { deepEqual, equal, partialDeepStrictEqual } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { nextTick } from '../controllers.ts';
import { lostSince } from '../leases/liveness.ts';
import { TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';
import { PowerCluster } from '../testing/power.ts';

describe('a very late tick', () => {
  const leapt = (byMs = 60_000) => {
    const cluster = new TestCluster();
    const epoch = cluster.runOn('alice');
    const { observed } = cluster.report('bob');
    const renewal = observed[0]?.renewal;
    const due = nextTick(cluster.state, cluster.now) ?? 0;
    cluster.now = due + byMs;
    cluster.handle({ type: 'late', byMs });
    const emitted = cluster.events;
    cluster.handle({ type: 'tick' });
    return { cluster, epoch, renewal, emitted };
  };

  test('emits an event, and infers nothing from silence during the stall', () => {
    const { cluster, emitted } = leapt();
    deepEqual(
      emitted.map(({ kind, severity }) => [kind, severity]),
      [['coordinator.clock-stepped', 'warning']],
    );
    partialDeepStrictEqual(emitted[0], { code: 'coordinator.clock-stepped/forward', params: { byMs: 60_000 } });
    deepEqual(cluster.eventKinds, [], 'nobody is lost, nothing has expired');
  });

  test('restarts the owner’s timeout, and keeps the renewal id that claimants know', () => {
    const { cluster, epoch, renewal } = leapt();
    equal(cluster.report('bob').observed[0]?.renewal, renewal);
    const claim = { claims: [{ group: 'db', renewal: renewal ?? null, seenForMs: TAKEOVER_MS }] };
    cluster.wait(TAKEOVER_MS - 1, ['bob']);
    cluster.report('bob', claim);
    partialDeepStrictEqual(cluster.decision, {
      kind: 'refusal',
      reasons: [{ rule: 'lease-runs', remainingMs: 1, clock: 'coordinator' }],
    });
    equal(cluster.renew('alice', epoch).leases[0]?.verdict, 'renewed');
  });

  test('delays the detection of a real loss by one timeout at most', () => {
    const { cluster } = leapt();
    cluster.tickAfter(TAKEOVER_MS, ['bob', 'carol']);
    equal(cluster.state.durable.nodes.alice?.lost, true);
    equal(cluster.group().lease?.expired, true);
  });

  test('revives neither a lost node nor an expired lease', () => {
    const cluster = TestCluster.running('alice');
    cluster.tickAfter(2 * TAKEOVER_MS, ['bob', 'carol']);
    cluster.now += 60_000;
    cluster.handle({ type: 'late', byMs: 60_000 });
    equal(cluster.report('bob').observed[0]?.claim, 'after');
    equal(cluster.state.durable.nodes.alice?.lost, true);
    const renewal = cluster.report('bob').observed[0]?.renewal ?? null;
    const reply = cluster.report('bob', { claims: [{ group: 'db', renewal, seenForMs: TAKEOVER_MS }] });
    equal(reply.grants.length, 1);
  });

  test('restarts the startup wait of a new instance', () => {
    const cluster = new TestCluster();
    cluster.restart();
    cluster.now += 60_000;
    cluster.handle({ type: 'late', byMs: 59_000 });
    equal(cluster.state.volatile.doubtUntil, cluster.now + TAKEOVER_MS);
  });

  test('restarts the startup wait that it was due to end', () => {
    const cluster = new TestCluster();
    cluster.restart();
    cluster.now += 60_000;
    cluster.handle({ type: 'late', byMs: cluster.now - cluster.state.volatile.doubtUntil });
    equal(cluster.state.volatile.doubtUntil, cluster.now + TAKEOVER_MS);
  });
});

test('a step back of the clock revives no lost node, and loses no reporting node', () => {
  const cluster = TestCluster.running('alice');
  cluster.tickAfter(2 * TAKEOVER_MS, ['bob', 'carol']);
  cluster.now -= 60_000;
  cluster.handle({ type: 'tick' });
  equal(cluster.group().shown, 'waiting');
  const lost = ['alice', 'bob', 'carol'].filter((node) => lostSince(cluster.state, node, cluster.now) !== undefined);
  deepEqual(lost, ['alice']);
});

test('a step back of the clock does not make a lost node a voter again', () => {
  const power = new PowerCluster();
  const { cluster } = power;
  power.lose('carol');
  power.run(900);
  cluster.now -= 3_600_000;
  power.run(2);
  const { voters, pendingVoters } = cluster.lease();
  deepEqual(pendingVoters ?? voters.names, ['alice', 'bob']);
});

test('a step back of the clock does not postpone the fencing after a failed stop', () => {
  const power = new PowerCluster({ onStopFailure: 'fence' });
  power.set('alice', { leases: [], claims: [], leftovers: [{ group: 'db', resources: ['ip'], stopFailed: true }] });
  power.report('alice', { releases: [{ group: 'db', epoch: 1, reason: 'failed' }] });
  power.cluster.now -= 3_600_000;
  power.run(15);
  equal(power.orders.length, 1);
});

describe('the wait for leases that are missing from restored data', () => {
  const restored = () => {
    const cluster = TestCluster.running('alice');
    for (const node of ['bob', 'alice', 'carol']) cluster.report(node, { epochs: { db: 9 } });
    equal(holdsBack(cluster), true);
    return cluster;
  };
  /** Every node reports its epochs as soon as it is asked, which must not shorten the wait. */
  const holdsBack = (cluster: TestCluster) => {
    cluster.askForEpochs();
    return cluster.state.durable.restored !== null;
  };

  test('does not end because the clock stepped forward', () => {
    const cluster = restored();
    cluster.now += 60_000;
    cluster.handle({ type: 'late', byMs: 60_000 });
    equal(holdsBack(cluster), true);
    cluster.wait(TAKEOVER_MS - 1);
    equal(holdsBack(cluster), true);
    cluster.wait(1);
    equal(holdsBack(cluster), false);
  });

  test('restarts if the clock steps forward while its end is the next tick', () => {
    const cluster = restored();
    cluster.now += 60_000;
    cluster.handle({ type: 'late', byMs: 60_000 - TAKEOVER_MS });
    equal(holdsBack(cluster), true);
  });

  test('does not restart once it has ended', () => {
    const cluster = TestCluster.running('alice');
    cluster.report('bob', { epochs: { db: 9 } });
    cluster.wait(TAKEOVER_MS + 60_000);
    cluster.handle({ type: 'late', byMs: 1_500 });
    for (const node of ['alice', 'carol']) cluster.report(node);
    equal(holdsBack(cluster), false);
  });

  for (const [what, then] of [
    ['the clock stepped back', (cluster: TestCluster) => cluster.handle({ type: 'tick' })],
    [
      'the clock stepped back while no instance ran',
      (cluster: TestCluster) => {
        cluster.restart();
        // reports to the previous instance do not count for this one
        for (const node of ['alice', 'bob', 'carol']) cluster.report(node);
      },
    ],
  ] as const)
    test(`is no longer than it was because ${what}`, () => {
      const cluster = restored();
      cluster.now -= 3_600_000;
      then(cluster);
      equal(holdsBack(cluster), true);
      cluster.wait(TAKEOVER_MS);
      equal(holdsBack(cluster), false);
    });
});

test('a lease expiry emits one event, even across a coordinator restart, and another after a renewal', () => {
  const cluster = new TestCluster();
  const epoch = cluster.runOn('alice');
  const emitted = () => {
    cluster.wait(2 * TAKEOVER_MS, ['bob', 'carol']);
    const kinds = [...cluster.eventKinds];
    cluster.handle({ type: 'tick' });
    return [...kinds, ...cluster.eventKinds].filter((kind) => kind === 'group.lease-expired').length;
  };
  // bob and carol may not take it, so that nobody ends the lease
  cluster.handle({ type: 'node-standby', node: 'bob', operation: 'o' });
  cluster.handle({ type: 'node-standby', node: 'carol', operation: 'p' });
  cluster.tickAfter(2 * TAKEOVER_MS, ['bob']);
  equal(cluster.group().lease?.expired, true);
  for (const instance of ['i2', 'i3']) {
    cluster.restart(instance);
    equal(emitted(), 0);
  }
  cluster.renew('alice', epoch);
  equal(cluster.group().lease?.expired, false);
  cluster.tickAfter(2 * TAKEOVER_MS);
  equal(cluster.eventKinds.includes('group.lease-expired'), true);
});
