import { deepEqual, equal, partialDeepStrictEqual } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { nextTick } from '../controllers.ts';
import { eventOf } from '../placement/testing/reasons.ts';
import { ClusterWithAgents, ruled } from '../testing/cluster-with-agents.ts';

const SOON_MS = 2_000;
const MINUTE_MS = 60_000;
const wanted = ruled({ db: { prefer: ['alice'], failbackMs: MINUTE_MS } });

/** db runs on bob, alice is back and better. */
function displaced(config = wanted): ClusterWithAgents {
  const cluster = new ClusterWithAgents(config);
  cluster.runFor(SOON_MS);
  cluster.standby('alice');
  cluster.runFor(SOON_MS);
  cluster.handle({ type: 'node-ready', node: 'alice' });
  return cluster;
}

describe('failback', () => {
  test('does not count a forward step of the clock towards the delay', () => {
    const cluster = displaced();
    cluster.runFor(SOON_MS);
    cluster.now += MINUTE_MS;
    cluster.handle({ type: 'late', byMs: MINUTE_MS });
    cluster.runFor(MINUTE_MS - 1_000);
    equal(cluster.place('db'), 'bob');
    cluster.runFor(SOON_MS);
    equal(cluster.place('db'), 'alice');
  });

  test('moves a group back although the coordinator stalls every 25 s', () => {
    const cluster = displaced();
    for (let stall = 0; stall < 3; stall++) {
      cluster.runFor(25_000);
      cluster.now += 1_500;
      cluster.handle({ type: 'late', byMs: 1_500 });
    }
    equal(cluster.place('db'), 'alice');
  });

  test('does not move a group to a node that died during a stall at the end of the delay', () => {
    const cluster = displaced();
    cluster.runFor(MINUTE_MS - 200);
    const { epoch } = cluster.state.durable.groups.db.lease;
    cluster.kill('alice');
    cluster.now += MINUTE_MS;
    cluster.handle({ type: 'late', byMs: MINUTE_MS });
    cluster.runFor(MINUTE_MS);
    deepEqual([cluster.place('db'), cluster.state.durable.groups.db.lease.epoch], ['bob', epoch]);
  });

  test('moves a group back once the better node has been eligible for the delay, as a planned move with a reason', () => {
    const cluster = displaced();
    equal(cluster.place('db'), 'bob');
    cluster.runFor(MINUTE_MS - 200);
    equal(cluster.place('db'), 'bob');
    const due = cluster.state.volatile.better.db?.since ?? 0;
    equal(due + MINUTE_MS - cluster.now <= 200, true);
    cluster.now = due + MINUTE_MS;
    cluster.handle({ type: 'tick' });
    partialDeepStrictEqual(eventOf(cluster, 'group.move-requested/failback'), {
      node: 'alice',
      params: { from: 'bob', afterMs: 60_000 },
    });
    const [operation] = Object.values(cluster.state.durable.operations);
    deepEqual([operation?.id, operation?.kind, operation?.node], ['failback-db-2', 'move', 'alice']);
    cluster.runFor(SOON_MS);
    equal(cluster.place('db'), 'alice');
    deepEqual(cluster.log.slice(3), ['-db bob', '+db alice']);
    deepEqual(cluster.state.durable.operations, {});
    deepEqual(cluster.state.volatile.better, {});
  });

  test('sets a timer for the end of the delay', () => {
    const cluster = displaced();
    cluster.round();
    const due = (cluster.state.volatile.better.db?.since ?? 0) + MINUTE_MS;
    cluster.now = due - 1;
    for (const node of ['alice', 'bob', 'carol']) cluster.report(node);
    equal(nextTick(cluster.state, due - 1), due);
  });

  test('restarts the delay when the node was lost meanwhile, and when the coordinator restarts', () => {
    for (const away of [
      (cluster: ClusterWithAgents) => {
        cluster.kill('alice');
        cluster.runFor(10_000);
        cluster.reboot('alice');
      },
      (cluster: ClusterWithAgents) => cluster.restart(),
    ]) {
      const cluster = displaced();
      cluster.runFor(MINUTE_MS - SOON_MS);
      away(cluster);
      cluster.runFor(MINUTE_MS - SOON_MS);
      equal(cluster.place('db'), 'bob');
      cluster.runFor(10_000);
      equal(cluster.place('db'), 'alice');
    }
  });

  test('does not move a group without `failback`, to a node where it failed, or while it is paused or away', () => {
    const cases: [string, () => ClusterWithAgents][] = [
      ['stay put', () => displaced(ruled({ db: { prefer: ['alice'] } }))],
      [
        'it failed there',
        () => {
          const cluster = new ClusterWithAgents(wanted);
          cluster.runFor(SOON_MS);
          cluster.fail('db');
          cluster.runFor(SOON_MS);
          return cluster;
        },
      ],
      [
        'paused',
        () => {
          const cluster = displaced();
          const pause = { since: 0, until: 4_000_000_000_000, reason: 'x' };
          const groups = { db: { ...cluster.group(), pause } };
          cluster.state = { ...cluster.state, durable: { ...cluster.state.durable, groups } };
          return cluster;
        },
      ],
    ];
    for (const [what, made] of cases) {
      const cluster = made();
      cluster.runFor(2 * MINUTE_MS);
      equal(cluster.place('db'), 'bob', what);
    }
  });

  test('the order of `on` alone makes a node better; an equal one does not', () => {
    const cluster = displaced(ruled({ db: { failbackMs: MINUTE_MS } }));
    cluster.runFor(MINUTE_MS + SOON_MS);
    equal(cluster.place('db'), 'alice');
    cluster.runFor(2 * MINUTE_MS);
    equal(cluster.place('db'), 'alice');
  });

  test('takes followers along, in order', () => {
    const cluster = displaced(ruled({ db: { prefer: ['alice'], failbackMs: MINUTE_MS }, web: { with: ['db'] } }));
    cluster.runFor(MINUTE_MS + SOON_MS);
    deepEqual(cluster.log.slice(-4), ['-web bob', '-db bob', '+db alice', '+web alice']);
  });

  test('avoids the node of an `apart` group', () => {
    const cluster = displaced(
      ruled({ db: { prefer: ['alice'], failbackMs: MINUTE_MS, apart: ['batch'] }, batch: { on: ['alice'] } }),
    );
    cluster.runFor(2 * MINUTE_MS);
    deepEqual(cluster.places, { db: 'bob', batch: 'alice' });
  });
});
