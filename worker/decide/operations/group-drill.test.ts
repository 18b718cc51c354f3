import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { DRILL_TIMEOUT_MS } from '../../../schemas/limits.ts';
import { SOON_MS, TAKEOVERS_MS } from '../testing/cluster-with-agents.ts';
import { ClusterWithOperations as Cluster } from '../testing/operations.ts';

const STAY_MS = 10_000;
const order = { type: 'group-drill', group: 'db', to: null, stayMs: STAY_MS } as const;
const THERE_AND_BACK = ['-db alice', '+db bob', '-db bob', '+db alice'];

/** db is on bob, and has most of its stay ahead. */
function away(): Cluster {
  const cluster = Cluster.settled({ db: {} });
  cluster.handle({ ...order, operation: 'op' });
  cluster.runFor(SOON_MS);
  equal(cluster.place('db'), 'bob');
  return cluster;
}

test('the group moves away, stays, moves back, and the report has both moves', () => {
  const cluster = away();
  match(cluster.handle({ ...order, operation: 'another' }).refused?.detail ?? '', /is under way/);
  cluster.runFor(STAY_MS - SOON_MS);
  equal(cluster.place('db'), 'bob');
  cluster.runFor(SOON_MS);
  deepEqual(cluster.log, THERE_AND_BACK);
  match(cluster.outcome(), /^succeeded: db moved to bob in 0\.\ds, back to alice in 0\.\ds$/);
  const { moves = [] } = cluster.operation().roundTrip ?? {};
  deepEqual(
    moves.map(({ from, to }) => `${from} ${to}`),
    ['alice bob', 'bob alice'],
  );
  ok(moves.every(({ outageMs }) => outageMs > 0));
});

test('groups that run with it come up on the other node before it moves back, even without a stay', () => {
  const cluster = Cluster.settled({ db: {}, web: { with: ['db'], after: ['db'] } });
  cluster.handle({ ...order, stayMs: 0, operation: 'op' });
  cluster.runFor(3 * SOON_MS);
  deepEqual(
    cluster.log.filter((line) => line.includes('web')),
    ['-web alice', '+web bob', '-web bob', '+web alice'],
  );
  deepEqual([cluster.operation().state, cluster.operation().roundTrip?.along], ['succeeded', ['web']]);
});

test('a group that follows it and does not start there is a finding, and both return', () => {
  const cluster = Cluster.settled({ db: { on: ['alice', 'bob'] }, web: { with: ['db'] } });
  cluster.failingStarts.add('web/bob');
  cluster.handle({ ...order, operation: 'op' });
  cluster.runLong(60_000);
  match(cluster.outcome(), /^failed: .*web/);
  deepEqual(cluster.places, { db: 'alice', web: 'alice' });
});

test('a failed start on the target is a finding, and the group returns', () => {
  const cluster = Cluster.settled({ db: { on: ['carol', 'bob', 'alice'] } });
  cluster.handle({ type: 'move', group: 'db', to: 'alice', operation: 'first' });
  cluster.runFor(SOON_MS);
  cluster.failingStarts.add('db/bob');
  cluster.handle({ ...order, to: 'bob', operation: 'op' });
  cluster.runFor(3 * SOON_MS);
  match(cluster.outcome(), /^failed: bob .* ip failed there \(it does not start\).* db is on alice$/);
  equal(cluster.place('db'), 'alice', 'not on carol, which took it over');
});

for (const fault of ['fail', 'kill'] as const)
  test(`a group that does not stay up on the target (${fault}) is a finding`, () => {
    const cluster = away();
    cluster[fault](fault === 'fail' ? 'db' : 'bob');
    cluster.runFor(STAY_MS + TAKEOVERS_MS);
    match(cluster.outcome(), /^failed: db did not stay up on bob.* db is on alice$/);
  });

test('the group stays on the target if its original node is lost', () => {
  const cluster = away();
  cluster.kill('alice');
  cluster.runLong(STAY_MS + DRILL_TIMEOUT_MS);
  match(cluster.outcome(), /^failed: it could not move back: alice cannot take db.* db is on bob$/);
  deepEqual(cluster.log, ['-db alice', '+db bob']);
});

test('the drill survives a restart of the coordinator', () => {
  const cluster = away();
  cluster.restart();
  cluster.runFor(STAY_MS + SOON_MS);
  deepEqual([cluster.operation().state, cluster.log], ['succeeded', THERE_AND_BACK]);
});

test('an operator’s command overrides the drill, which does not move the group back', () => {
  const orders = [
    [{ type: 'move', group: 'db', to: 'carol', operation: 'mine' }, 'carol'],
    [{ type: 'group-stop', group: 'db', operation: 'mine' }, ''],
    [{ type: 'cancel', operation: 'op' }, 'bob'],
    [{ type: 'node-standby', node: 'bob', operation: 'mine' }, 'alice'],
  ] as const;
  for (const [action, place] of orders) {
    const cluster = away();
    cluster.handle(action);
    cluster.runFor(STAY_MS + SOON_MS);
    deepEqual([cluster.operation().state, cluster.place('db')], ['cancelled', place], action.type);
  }
});

test('a group that does not run, or has no other node, is refused', () => {
  const cluster = Cluster.settled({ db: { on: ['alice'] } });
  match(cluster.handle({ ...order, operation: 'op' }).refused?.detail ?? '', /no other node can take db/);
  cluster.handle({ type: 'group-stop', group: 'db', operation: 'stop' });
  cluster.runFor(SOON_MS);
  match(cluster.handle({ ...order, operation: 'op' }).refused?.detail ?? '', /db is stopped.*a drill needs/);
});

test('a drill may be scheduled', () => {
  const cluster = Cluster.settled({ db: {} });
  cluster.handle({ type: 'schedule', action: order, at: cluster.now + STAY_MS, operation: 'op' });
  cluster.runFor(STAY_MS - 100);
  deepEqual(cluster.log, []);
  cluster.runFor(STAY_MS + SOON_MS);
  deepEqual([cluster.operation().state, cluster.log], ['succeeded', THERE_AND_BACK]);
});

test('a drill is refused if the document keeps a colocated group off the target', () => {
  const cluster = Cluster.settled({ db: {}, web: { with: ['db'], on: ['alice'] } });
  match(cluster.handle({ ...order, operation: 'op' }).refused?.detail ?? '', /web runs with db and could not follow/);
});

test('failback leaves a group to its drill', () => {
  const cluster = Cluster.settled({ db: { failbackMs: 1_000 } });
  cluster.handle({ ...order, operation: 'op' });
  cluster.runFor(STAY_MS + SOON_MS);
  deepEqual([cluster.operation().state, cluster.log], ['succeeded', THERE_AND_BACK]);
});

test('a stop that hangs ends the drill', () => {
  const cluster = Cluster.settled({ db: {} });
  cluster.hangingStops.add('db');
  cluster.handle({ ...order, operation: 'op' });
  cluster.runLong(DRILL_TIMEOUT_MS + 1_000);
  match(cluster.outcome(), /^failed: the move to bob has not arrived/);
});

test('a coordinator that was away for hours does not interrupt the group again', () => {
  const cluster = away();
  cluster.now += 6 * 3_600_000;
  cluster.restart();
  cluster.runFor(TAKEOVERS_MS);
  match(cluster.outcome(), /^failed: it could not move back: the coordinator missed the deadline/);
  equal(cluster.place('db'), 'bob');
});

test('a clock that steps back does not lengthen the stay', () => {
  const cluster = away();
  cluster.now -= 3_600_000;
  cluster.runFor(STAY_MS + SOON_MS);
  deepEqual([cluster.operation().state, cluster.log], ['succeeded', THERE_AND_BACK]);
});
