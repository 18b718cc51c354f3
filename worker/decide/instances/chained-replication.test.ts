/** A standby that has missed a promotion keeps replicating through the earlier primary. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { ClusterWithDatabase, databaseDocument } from '../testing/database.ts';
import { assertNeedsOperator } from '../testing/failover.ts';
import { knownReplica, mayHaveCaughtUp } from './replicas.ts';

/** carol is cut off and follows alice, who follows the primary bob. */
function withChain(persistence = 'none') {
  const cluster = new ClusterWithDatabase({ persistence });
  cluster.runSeconds(10);
  cluster.cutOff('carol');
  cluster.server('carol').missesViews = true;
  cluster.runSeconds(40);
  equal(cluster.move('bob'), '');
  cluster.untilPromotions(2);
  cluster.runSeconds(10);
  deepEqual([cluster.server('carol').follows, cluster.server('alice').follows], ['alice', 'bob']);
  return cluster;
}

function withRemovedRelay() {
  const cluster = withChain();
  equal(cluster.handle({ type: 'node-remove', node: 'alice', force: true }).refused, undefined);
  cluster.runSeconds(30);
  return cluster;
}

test('a crashed primary is held for a cut-off node that follows it through a removed one', () => {
  const cluster = withRemovedRelay();
  cluster.crashAndReboot('bob');
  cluster.runSeconds(120);
  const { role, view } = cluster.server('bob');
  deepEqual([role, view?.replication?.followers], ['stopped', ['carol']]);
});

test('the hold ends when that node is back and detached, and its copy is kept', () => {
  const cluster = withRemovedRelay();
  const kept = structuredClone(cluster.server('bob').data);
  cluster.crashAndReboot('bob');
  cluster.runSeconds(120);
  cluster.server('carol').missesViews = false;
  cluster.cutOff('carol', false);
  cluster.runSeconds(30);
  deepEqual([cluster.server('bob').role, cluster.server('carol').data], ['unpromoted', kept]);
  match(cluster.summary(), /^failed: bob cannot be promoted: it lacks writes that the replica on carol has/);
});

test('a standby that has the timeline of the primary but no view of it still follows the earlier one', () => {
  const cluster = withChain();
  cluster.cutOff('carol', false);
  cluster.runSeconds(10);
  equal(cluster.server('carol').data.timeline, cluster.server('bob').data.timeline);
  deepEqual(cluster.server('alice').view?.replication?.followedBy, ['carol']);
});

test('a crashed primary is not shown to be newer than a cut-off node that followed it through a dropped one', () => {
  const cluster = withChain('stop');
  const on = ['bob', 'carol'];
  equal(cluster.handle({ type: 'apply', config: databaseDocument({ on }, { on }) }).refused, undefined);
  cluster.runSeconds(60);
  cluster.crashAndReboot('bob', 0.5);
  cluster.runSeconds(120);
  assertNeedsOperator(cluster, 'bob');
});

test('a lost node may have the newest copy although the earlier primary that it followed has restarted empty', () => {
  const cluster = withChain('stop');
  cluster.runSeconds(60);
  cluster.crash('carol', 1);
  cluster.server('alice').link = 'down';
  cluster.crashAndReboot('alice', 0);
  cluster.runSeconds(20);
  cluster.crashAndReboot('bob', 0.7);
  cluster.runSeconds(120);
  assertNeedsOperator(cluster, 'bob');
});

test('a lost node has an older copy if the primary that it followed was lost before the promotion', () => {
  const cluster = new ClusterWithDatabase();
  cluster.runSeconds(10);
  cluster.crash('carol', 1);
  cluster.runSeconds(40);
  cluster.crash('alice', 1);
  cluster.untilPromotions(2);
  cluster.runSeconds(60);
  cluster.crashAndReboot('bob', 1);
  cluster.runSeconds(120);
  equal(cluster.history[0], 'alice bob bob');
});

for (const [route, sources, expected] of [
  ['the primary, which has restarted empty', { carol: ['bob'] }, true],
  ['an unknown source', { carol: undefined }, true],
  ['a standby of unknown source', { carol: ['alice'], alice: undefined }, true],
  ['the primary through two standbys', { carol: ['alice'], alice: ['dave'], dave: ['bob'] }, true],
  ['standbys that follow only each other', { carol: ['alice'], alice: ['dave'], dave: ['alice'] }, false],
  ['no instance', { carol: [] }, false],
])
  test(`an old copy ${expected ? 'may have' : 'has not'} caught up if it follows ${route}`, () => {
    const probe = { persistence: 'stop', copy: knownReplica(1, 't1') };
    const members = { bob: { mayFollow: ['bob'], probe: { ...probe, copy: { is: 'empty' } } } };
    for (const [node, mayFollow] of Object.entries(sources)) members[node] = { mayFollow, probe };
    equal(mayHaveCaughtUp({ members, writer: 'bob', promotion: { count: 2 } }, members.carol), expected);
  });

test('after a power loss of all nodes, a file without a timeline may have writes that came through the earlier primary', () => {
  const cluster = withChain('stop');
  cluster.server('carol').isJournaled = true;
  cluster.runSeconds(60);
  for (const [node, keeps] of Object.entries({ carol: 1, bob: 0.8, alice: 0.7 })) cluster.crash(node, keeps);
  cluster.server('carol').missesViews = false;
  cluster.cutOff('carol', false);
  for (const node of ['alice', 'bob', 'carol']) cluster.reboot(node);
  cluster.runSeconds(120);
  assertNeedsOperator(cluster, 'carol');
});

test('a new node that is lost before it was seen to replicate may follow any instance, until it is removed', () => {
  const two = { on: ['alice', 'bob'] };
  const all = { on: ['alice', 'bob', 'carol'] };
  const cluster = new ClusterWithDatabase({ db: two, pg: two });
  const followedBy = (node) => cluster.server(node).view?.replication?.followedBy;
  cluster.server('carol').link = 'down';
  equal(cluster.handle({ type: 'apply', config: databaseDocument(all, all) }).refused, undefined);
  cluster.runSeconds(8);
  cluster.kill('carol');
  cluster.runSeconds(40);
  // its first report says `stopped` also of a running replica that was set up by hand
  deepEqual(followedBy('bob'), ['carol']);
  equal(cluster.handle({ type: 'node-remove', node: 'carol', force: true }).refused, undefined);
  cluster.runSeconds(10);
  equal(followedBy('bob'), undefined);
});

test('an earlier primary is held for a new node of unknown source that reports but is not detached', () => {
  const two = { on: ['alice', 'bob'] };
  const all = { on: ['alice', 'bob', 'carol'] };
  const cluster = new ClusterWithDatabase({ persistence: 'none', db: two, pg: two });
  const carol = cluster.server('carol');
  carol.error = 'NOAUTH';
  equal(cluster.handle({ type: 'apply', config: databaseDocument(all, all) }).refused, undefined);
  cluster.runSeconds(20);
  carol.missesViews = true;
  cluster.cutOff('carol');
  cluster.runSeconds(40);
  equal(cluster.move('bob'), '');
  cluster.untilPromotions(2);
  cluster.runSeconds(30);
  cluster.cutOff('carol', false);
  cluster.runSeconds(10);
  cluster.crash('alice');
  cluster.crashAndReboot('bob');
  cluster.runSeconds(30);
  const kept = structuredClone(carol.data);
  cluster.reboot('alice');
  cluster.runSeconds(30);
  deepEqual([cluster.server('alice').role, carol.data], ['stopped', kept]);
  carol.error = undefined;
  carol.missesViews = false;
  cluster.runSeconds(60);
  deepEqual([cluster.server('alice').role, carol.data], ['unpromoted', kept]);
});

test('after a power loss of both nodes, a standby is not held for a released agent, whose source never becomes known', () => {
  const on = ['alice', 'bob'];
  const cluster = new ClusterWithDatabase({ released: ['alice'], db: { on }, pg: { on } });
  cluster.runSeconds(5);
  for (const node of on) cluster.crash(node, 1);
  cluster.runSeconds(15);
  for (const node of on) {
    cluster.reboot(node);
    cluster.runSeconds(6);
  }
  cluster.runSeconds(60);
  deepEqual(cluster.history, ['alice bob', 0]);
});
