import { deepEqual, equal, match } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { nextTick } from '../controllers.ts';
import { TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';

describe('a tick that comes long after its time', () => {
  const leapt = (byMs = 60_000) => {
    const cluster = new TestCluster();
    const epoch = cluster.runOn('alice');
    const { observed } = cluster.report('bob');
    const renewal = observed[0]?.renewal;
    const due = nextTick(cluster.state, cluster.now) ?? 0;
    cluster.now = due + byMs;
    cluster.handle({ type: 'late', byMs });
    const told = cluster.events;
    cluster.handle({ type: 'tick' });
    return { cluster, epoch, renewal, told };
  };

  test('is told, and concludes nothing from a silence in which nobody could be heard', () => {
    const { cluster, told } = leapt();
    deepEqual(
      told.map(({ kind, severity }) => [kind, severity]),
      [['coordinator.clock-stepped', 'warning']],
    );
    match(told[0]?.detail ?? '', /stood still, or its clock leapt forward, for 60000 ms or more/);
    deepEqual(cluster.eventKinds, [], 'nobody is lost, nothing has expired');
  });

  test('gives the owner its whole wait again, under the name that claimants know', () => {
    const { cluster, epoch, renewal } = leapt();
    equal(cluster.report('bob').observed[0]?.renewal, renewal);
    const claim = { claims: [{ group: 'db', renewal: renewal ?? null, seenForMs: TAKEOVER_MS }] };
    cluster.wait(TAKEOVER_MS - 1, ['bob']);
    match(cluster.report('bob', claim).refused[0]?.reason ?? '', /may run for another 1 ms by the coordinator’s clock/);
    equal(cluster.renew('alice', epoch).leases[0]?.verdict, 'renewed');
  });

  test('puts off what is really lost, and no longer than that', () => {
    const { cluster } = leapt();
    cluster.tickAfter(TAKEOVER_MS, ['bob', 'carol']);
    equal(cluster.state.durable.nodes.alice?.lost, true);
    equal(cluster.group().lease?.expired, true);
  });

  test('brings back nobody who was lost before, and no lease that had expired', () => {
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

  test('counts the doubt of a new instance anew', () => {
    const cluster = new TestCluster();
    cluster.restart();
    cluster.now += 60_000;
    cluster.handle({ type: 'late', byMs: 59_000 });
    equal(cluster.state.volatile.doubtUntil, cluster.now + TAKEOVER_MS);
  });
});

describe('the wait for leases that restored data does not know of', () => {
  const restored = () => {
    const cluster = TestCluster.running('alice');
    for (const node of ['bob', 'alice', 'carol']) cluster.report(node, { epochs: { db: 9 } });
    equal(holdsBack(cluster), true);
    return cluster;
  };
  /** Although every node tells what it has seen as soon as it is asked. */
  const holdsBack = (cluster: TestCluster) => {
    cluster.askForEpochs();
    return cluster.state.durable.restored !== null;
  };

  test('is not over because the clock leapt forward', () => {
    const cluster = restored();
    cluster.now += 60_000;
    cluster.handle({ type: 'late', byMs: 60_000 });
    equal(holdsBack(cluster), true);
    cluster.wait(TAKEOVER_MS - 1);
    equal(holdsBack(cluster), true);
    cluster.wait(1);
    equal(holdsBack(cluster), false);
  });

  test('is not counted anew once it is over', () => {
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
        // who had reported to the one before says nothing to this one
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

test('an expired lease is told of once, also when the coordinator starts anew, and again after a renewal', () => {
  const cluster = new TestCluster();
  const epoch = cluster.runOn('alice');
  const told = () => {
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
    equal(told(), 0);
  }
  cluster.renew('alice', epoch);
  equal(cluster.group().lease?.expired, false);
  cluster.tickAfter(2 * TAKEOVER_MS);
  equal(cluster.eventKinds.includes('group.lease-expired'), true);
});
