/** An earlier primary boots while the last one is lost, whose promotion is therefore still open. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { ClusterWithDatabase } from '../testing/database.ts';
import { assertNeedsOperator } from '../testing/failover.ts';

/** carol is cut off while she follows alice; bob succeeds alice; then both are down. */
function withBothPrimariesDown({ hasRejoined = true, released = [] } = {}) {
  const cluster = new ClusterWithDatabase({ released });
  cluster.runSeconds(10);
  cluster.kill('carol');
  cluster.runSeconds(20);
  cluster.crash('alice', 1);
  cluster.untilPromotions(2);
  if (hasRejoined) cluster.reboot('alice');
  cluster.runSeconds(20);
  if (hasRejoined) cluster.crash('alice', 1);
  cluster.crash('bob');
  cluster.runSeconds(120);
  return cluster;
}

function assertPromotedByCommand(cluster) {
  assertNeedsOperator(cluster, 'alice');
  equal(cluster.move('alice', { acceptsLoss: true }), '');
  match(cluster.finish(), /^succeeded: runs on alice/);
}

for (const hasRejoined of [true, false])
  test(`it is held for a cut-off node that still follows it, ${hasRejoined ? 'after' : 'without'} a time as a standby`, () => {
    const cluster = withBothPrimariesDown({ hasRejoined });
    cluster.reboot('alice');
    cluster.runSeconds(30);
    const { role, view } = cluster.server('alice');
    deepEqual([role, view?.replication?.followers], ['stopped', ['carol']]);
    assertPromotedByCommand(cluster);
  });

test('a restart of the coordinator does not end the hold', () => {
  const cluster = withBothPrimariesDown();
  cluster.reboot('alice');
  cluster.runSeconds(30);
  cluster.restart();
  cluster.runSeconds(30);
  equal(cluster.server('alice').role, 'stopped');
});

test('status fails when the follower is back, since nothing detaches it', () => {
  const cluster = withBothPrimariesDown();
  cluster.crash('carol', 1);
  cluster.reboot('carol');
  cluster.runSeconds(10);
  cluster.reboot('alice');
  assertPromotedByCommand(cluster);
});

test('without a follower it starts, and status gives the command that promotes it', () => {
  const cluster = new ClusterWithDatabase();
  cluster.runSeconds(10);
  cluster.crash('alice', 1);
  cluster.untilPromotions(2);
  cluster.runSeconds(20);
  for (const node of ['bob', 'carol']) cluster.crash(node);
  cluster.runSeconds(120);
  cluster.reboot('alice');
  assertPromotedByCommand(cluster);
});

test('a lost primary with a released agent holds none of its standbys', () => {
  const cluster = new ClusterWithDatabase({ released: ['alice', 'carol'] });
  cluster.runSeconds(10);
  cluster.crash('alice');
  for (const node of ['bob', 'carol']) cluster.crash(node, 1);
  cluster.runSeconds(120);
  cluster.reboot('bob');
  cluster.untilPromotions(2);
  deepEqual(cluster.history, ['alice bob', 0]);
});

test('it stays held when a follower with a released agent reports again', () => {
  const cluster = new ClusterWithDatabase({ released: ['carol'], db: { on: ['alice', 'bob'] } });
  cluster.runSeconds(10);
  cluster.kill('carol');
  cluster.runSeconds(20);
  cluster.crash('alice');
  cluster.untilPromotions(2);
  cluster.runSeconds(20);
  cluster.crash('bob');
  cluster.runSeconds(120);
  for (const node of ['alice', 'carol']) cluster.reboot(node);
  assertNeedsOperator(cluster, 'alice');
  equal(cluster.server('alice').role, 'stopped');
});

test('it is held for a follower on record when the lost primary has a released agent', () => {
  const cluster = withBothPrimariesDown({ released: ['bob'] });
  cluster.reboot('alice');
  assertNeedsOperator(cluster, 'alice');
  equal(cluster.server('alice').role, 'stopped');
});

test('as a standby it is sent the cut-off nodes that may still follow it', () => {
  const cluster = new ClusterWithDatabase();
  cluster.runSeconds(10);
  cluster.kill('carol');
  cluster.runSeconds(20);
  cluster.crash('alice');
  cluster.untilPromotions(2);
  cluster.reboot('alice');
  cluster.runSeconds(20);
  const followedBy = () => cluster.server('alice').view?.replication?.followedBy;
  deepEqual([cluster.server('alice').role, followedBy()], ['unpromoted', ['carol']]);
  cluster.crash('carol');
  cluster.standby('carol');
  cluster.reboot('carol');
  cluster.runSeconds(20);
  deepEqual([cluster.server('carol').role, followedBy()], ['stopped', undefined]);
});

for (const isPrimaryDown of [true, false])
  test(`with a follower it ${isPrimaryDown ? 'is held while the primary is down but not yet lost' : 'starts once the primary is probed'}`, () => {
    const cluster = new ClusterWithDatabase();
    cluster.runSeconds(10);
    cluster.kill('carol');
    cluster.runSeconds(20);
    cluster.crash('alice');
    cluster.untilPromotions(2);
    cluster.reboot('alice');
    cluster.runSeconds(20);
    if (isPrimaryDown) cluster.crash('bob');
    cluster.crashServer('alice');
    cluster.runSeconds(30);
    equal(cluster.server('alice').role, isPrimaryDown ? 'stopped' : 'unpromoted');
  });

test('permission to start does not take away the followers that its node stores', () => {
  const cluster = new ClusterWithDatabase();
  cluster.runSeconds(10);
  cluster.kill('carol');
  cluster.runSeconds(20);
  cluster.crash('alice');
  cluster.untilPromotions(2);
  cluster.server('alice').crashed = { kind: 'crashed' };
  cluster.reboot('alice');
  cluster.runSeconds(20);
  const { followers, followedBy } = cluster.server('alice').view.replication;
  deepEqual([followers, followedBy], [[], ['carol']]);
});

test('after a restore it is held for a cut-off standby whose link was down', () => {
  const cluster = new ClusterWithDatabase();
  cluster.runSeconds(10);
  cluster.crash('alice');
  cluster.restore();
  cluster.runSeconds(1);
  cluster.kill('carol');
  cluster.handle({ type: 'confirm-history' });
  cluster.runSeconds(20);
  cluster.reboot('alice');
  cluster.runSeconds(30);
  const { role, view } = cluster.server('alice');
  deepEqual([role, view?.replication?.followers], ['stopped', ['carol']]);
});

test('after a restore it is held for a standby that reported its link as down before the primary reported', () => {
  const cluster = new ClusterWithDatabase();
  cluster.runSeconds(10);
  cluster.server('carol').link = 'down';
  cluster.runSeconds(1);
  cluster.restore();
  cluster.cutOff('alice');
  cluster.round();
  cluster.cutOff('carol');
  cluster.cutOff('alice', false);
  cluster.round();
  cluster.handle({ type: 'confirm-history' });
  cluster.runSeconds(20);
  cluster.crash('bob');
  cluster.crash('alice');
  cluster.runSeconds(30);
  cluster.reboot('alice');
  cluster.runSeconds(30);
  const { role, view } = cluster.server('alice');
  deepEqual([role, view?.replication?.followers.includes('carol')], ['stopped', true]);
});

for (const reports of [0, 1, 2, 3])
  test(`it is held for a standby that was cut off ${reports} reports after a restore`, () => {
    const cluster = new ClusterWithDatabase({ persistence: 'none' });
    cluster.runSeconds(10);
    cluster.restore();
    for (let round = 0; round < reports; round += 1) cluster.round();
    cluster.cutOff('carol');
    cluster.server('carol').missesViews = true;
    cluster.handle({ type: 'confirm-history' });
    cluster.runSeconds(40);
    cluster.move('bob');
    cluster.untilPromotions(2);
    cluster.runSeconds(30);
    const kept = structuredClone(cluster.server('bob').data);
    cluster.crash('bob');
    cluster.crashServer('alice');
    cluster.runSeconds(30);
    deepEqual([cluster.server('alice').role, cluster.server('carol').data], ['stopped', kept]);
  });

test('a primary that crashes before it has reported to restored data is not permitted to start', () => {
  const cluster = new ClusterWithDatabase({ persistence: 'none' });
  cluster.runSeconds(10);
  cluster.server('bob').link = 'down';
  cluster.runSeconds(5);
  cluster.cutOff('alice');
  cluster.restore();
  cluster.round();
  cluster.cutOff('carol');
  cluster.handle({ type: 'confirm-history' });
  const kept = structuredClone(cluster.server('carol').data);
  cluster.crashServer('alice');
  cluster.server('alice').view = undefined;
  cluster.cutOff('alice', false);
  cluster.runFor(15_000);
  deepEqual([cluster.server('alice').role, cluster.server('carol').data], ['stopped', kept]);
});

test('a loss that was accepted in restored data is not accepted again', () => {
  const cluster = withBothPrimariesDown();
  cluster.reboot('alice');
  cluster.runSeconds(30);
  equal(cluster.move('alice', { acceptsLoss: true }), '');
  cluster.restore();
  match(cluster.finish(), /^failed: the coordinator’s data was restored.*repeat the command/);
  equal(cluster.group('db').target, null);
  cluster.handle({ type: 'confirm-history' });
  cluster.runSeconds(60);
  assertPromotedByCommand(cluster);
});
