/** Operator actions on a replicated database: planned changes of the primary, pauses, and documents. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { declare } from '../../../schemas/resources/index.ts';
import { roleChangeBlocker } from '../documents/role-changes.ts';
import { declaredKeys } from '../leases/exclusive-keys.ts';
import { isDatabase } from '../model/databases.ts';
import type { CoordinatorEvent } from '../model/events.ts';
import { withDurable } from '../model/records.ts';
import { successorProblem } from '../reconcile/handover.ts';
import { ClusterWithDatabase, type DatabaseOptions, databaseDocument } from '../testing/database.ts';
import { FAILOVER_SECONDS } from '../testing/failover.ts';
import { awaitsSuccessor } from './rolling.ts';

/** Both standbys replicate, three seconds behind the primary. */
function lagging(options: DatabaseOptions = {}): ClusterWithDatabase {
  const cluster = new ClusterWithDatabase(options);
  cluster.standbys({ delayMs: 3_000 });
  cluster.runSeconds(3);
  return cluster;
}

const apply = (...rules: Parameters<typeof databaseDocument>) =>
  ({ type: 'apply', config: databaseDocument(...rules) }) as const;

const WITHOUT_ALICE = { on: ['bob', 'carol'] };
const MOVE = { type: 'move', group: 'db', to: 'bob', operation: 'op' } as const;
const DRAIN = { type: 'node-standby', node: 'alice', operation: 'op' } as const;
const DRILL = { type: 'group-drill', group: 'db', to: 'bob', stayMs: 1_000, operation: 'op' } as const;
const RESTART = { type: 'group-restart', group: 'pg', operation: 'op' } as const;
const FAIL_BACK = apply({ prefer: ['bob'], failbackMs: 1_000 });

const PLANNED: Readonly<Record<string, CoordinatorEvent>> = {
  'a move': MOVE,
  'a drain': DRAIN,
  'a drill': DRILL,
  'a fail-back': FAIL_BACK,
  'a restart of the instances': RESTART,
  'a document that takes the primary off its node': apply(WITHOUT_ALICE),
  'a document that takes both groups off the node': apply(WITHOUT_ALICE, WITHOUT_ALICE),
};

for (const [name, change] of Object.entries(PLANNED))
  test(`${name} loses no write under asynchronous replication`, () => {
    const cluster = lagging({ persistence: 'none' });
    cluster.handle(change);
    cluster.untilPromotions(change === DRILL ? 3 : 2);
    deepEqual(cluster.history, [change === DRILL ? 'alice bob alice' : 'alice bob', 0]);
    if (change === RESTART) match(cluster.finish(), /^succeeded/);
  });

for (const [name, change] of Object.entries({ move: MOVE, drain: DRAIN, drill: DRILL })) {
  test(`a ${name} fails without a demote when the standby does not catch up`, () => {
    const cluster = new ClusterWithDatabase();
    cluster.standbys({ link: 'stalled' });
    cluster.handle(change);
    match(cluster.finish(), /^failed: .*bob did not catch up within/);
    deepEqual([cluster.primary, cluster.history, cluster.group().target], ['alice', ['alice', 0], null]);
  });

  test(`a ${name} promotes the old primary again when its last writes do not arrive`, () => {
    const cluster = lagging();
    cluster.handle(change);
    cluster.until(() => cluster.primary === '');
    cluster.standbys({ link: 'down' });
    match(cluster.finish(), /^failed: .* did not receive the last writes of alice/);
    cluster.untilPromotions(2);
    deepEqual(cluster.history, ['alice alice', 0]);
  });
}

test('a document waits for a standby that does not catch up, and status says so', () => {
  const cluster = new ClusterWithDatabase();
  cluster.standbys({ link: 'stalled' });
  cluster.handle(apply(WITHOUT_ALICE, WITHOUT_ALICE));
  cluster.runSeconds(35);
  match(cluster.summary(), /^degraded: .*keeps running here until a standby has caught up: bob did not catch up/);
  equal(cluster.status('db').reasonCode, 'awaits-standby');
  cluster.standbys({ link: 'up' });
  cluster.untilPromotions(2);
  deepEqual(cluster.history, ['alice bob', 0]);
});

test('status names the way back without loss when a document has dropped the only complete copy', () => {
  const cluster = lagging();
  cluster.handle(apply(WITHOUT_ALICE));
  cluster.until(() => cluster.primary === '');
  cluster.standbys({ link: 'down' });
  cluster.runSeconds(5);
  match(cluster.summary(), /^failed: .*to keep them, add alice to `on`/);
  cluster.handle(apply());
  cluster.untilPromotions(2);
  deepEqual(cluster.history, ['alice alice', 0]);
});

test('a drain waits for the standby that can take the group, not for one that refuses it', () => {
  const cluster = lagging();
  cluster.server('bob').delayMs = 0;
  cluster.refuse('bob', 'db');
  cluster.handle(DRAIN);
  cluster.untilPromotions(2);
  deepEqual(cluster.history, ['alice carol', 0]);
});

test('a drain waits for a standby with a probe rather than trust the score of a released agent', () => {
  const cluster = lagging({ released: ['bob'] });
  cluster.handle(DRAIN);
  cluster.untilPromotions(2);
  deepEqual(cluster.history, ['alice carol', 0]);
});

test('a drain is cancelled when the only standby dies after the demote', () => {
  const cluster = lagging();
  cluster.standby('carol');
  cluster.handle(DRAIN);
  cluster.until(() => cluster.primary === '');
  cluster.crash('bob');
  match(cluster.finish(), /^failed: no standby has received the last writes of alice/);
  cluster.untilPromotions(2);
  deepEqual(cluster.history, ['alice alice', 0]);
});

test('the last copy of data that is only in memory is not drained', () => {
  const cluster = new ClusterWithDatabase({ persistence: 'none' });
  for (const node of ['bob', 'carol']) cluster.standby(node);
  cluster.handle(DRAIN);
  match(cluster.finish(), /^failed: .*only in the memory of alice.*`holdfast group stop db`/);
  equal(cluster.primary, 'alice');
});

test('under manual failover a restart of the instances waits for a move of a primary that is only in memory', () => {
  const cluster = new ClusterWithDatabase({ persistence: 'none', db: { failover: 'manual' } });
  cluster.handle(RESTART);
  match(cluster.finish(), /^failed: a restart would empty the instance on alice: `holdfast move db` first/);
  equal(cluster.move('bob'), '');
  cluster.until(() => cluster.server('alice').run === 2 && cluster.primary !== '');
  deepEqual(cluster.history, ['alice bob', 0]);
});

for (const agent of ['heartbeat:redis', 'heartbeat:pgsql'])
  test(`after a restore and without a primary, a restart spares an instance of ${agent} whose probe fails only if it is Redis`, () => {
    const cluster = new ClusterWithDatabase({ persistence: 'none' });
    const resources = [declare({ type: 'ocf', agent, params: {}, promotable: true })];
    cluster.state = withDurable(cluster.state, { config: databaseDocument({}, { resources }) });
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'stop' });
    cluster.finish('stop');
    cluster.server('alice').error = 'too many connections';
    cluster.restore();
    cluster.runSeconds(FAILOVER_SECONDS);
    const database = cluster.group('pg');
    ok(isDatabase(database));
    equal(awaitsSuccessor(cluster.state, database, 'alice', cluster.now), agent === 'heartbeat:redis');
    const problem = successorProblem(cluster.state, database, 'alice', cluster.now) ?? '';
    equal(problem.startsWith('its probe fails (too many connections)'), agent === 'heartbeat:redis');
  });

test('without a primary a restart of the instances spares data that is only in memory', () => {
  const cluster = new ClusterWithDatabase({ persistence: 'none' });
  cluster.handle({ type: 'group-stop', group: 'db', operation: 'stop' });
  cluster.finish('stop');
  cluster.handle(RESTART);
  match(cluster.finish(), /^failed: its data is only in memory.*`holdfast group stop pg` gives it up/);
  cluster.handle({ type: 'group-start', group: 'db', operation: 'start' });
  cluster.untilPromotions(2);
  equal(cluster.history[1], 0);
});

for (const [name, change, history] of [
  ['drain', DRAIN, 'alice bob'],
  ['restart of the instances', RESTART, 'alice alice'],
] as const)
  test(`a ${name} ends although the agent scores no standby while there is a primary`, () => {
    const cluster = lagging({ persistence: 'crash' });
    cluster.unscored = 'STREAMING|ASYNC';
    cluster.runSeconds(2);
    match(cluster.move('bob'), /promotion score is -INFINITY/);
    cluster.handle(change);
    match(cluster.finish(), /^succeeded/);
    cluster.untilPromotions(2);
    deepEqual(cluster.history, [history, 0]);
  });

test('a drain is cancelled when the agent scores every standby as ineligible', () => {
  const cluster = new ClusterWithDatabase({ persistence: 'crash' });
  cluster.unscored = 'DISCONNECT';
  cluster.runSeconds(2);
  cluster.handle(DRAIN);
  match(cluster.finish(), /^failed: .*promotion score is -INFINITY/);
  deepEqual([cluster.primary, cluster.history], ['alice', ['alice', 0]]);
});

test('a stop during a restore holds, also for a node that reports after it', () => {
  const cluster = new ClusterWithDatabase();
  cluster.cutOff('carol');
  cluster.restart();
  cluster.restore();
  cluster.runSeconds(2);
  cluster.handle({ type: 'group-stop', group: 'pg', operation: 'op' });
  cluster.cutOff('carol', false);
  match(cluster.finish(), /^succeeded/);
});

test('restored data in which the instances are stopped does not stop them, but an operator still can', () => {
  const cluster = new ClusterWithDatabase({ persistence: 'none' });
  const order = (type: 'group-stop' | 'group-start') => cluster.handle({ type, group: 'pg', operation: type });
  order('group-stop');
  cluster.finish('group-stop');
  cluster.restoreAfter(() => {
    order('group-start');
    cluster.untilPromotions(2);
    cluster.runSeconds(2);
  });
  cluster.runSeconds(1);
  deepEqual([cluster.state.durable.restored !== null, cluster.group('pg').desired], [true, 'started']);
  order('group-stop');
  cluster.runSeconds(1);
  equal(cluster.group('pg').desired, 'stopped');
});

test('without a primary a drain spares the last copy that is only in memory', () => {
  const cluster = new ClusterWithDatabase({ persistence: 'none', db: { failover: 'manual' } });
  cluster.crash('alice');
  cluster.runSeconds(15);
  cluster.handle({ ...DRAIN, node: 'bob' });
  cluster.handle({ ...DRAIN, node: 'bob', operation: 'again' });
  for (const operation of ['op', 'again']) match(cluster.finish(operation), /^failed: .*only in the memory of bob/);
  equal(cluster.move('bob'), '');
  cluster.untilPromotions(2);
  deepEqual(cluster.history, ['alice bob', 0]);
});

for (const seconds of [0, 20])
  test(`a drain spares the last copy in memory ${seconds} s after the group that promotes was removed`, () => {
    const cluster = new ClusterWithDatabase({ persistence: 'none' });
    cluster.standbys({ link: 'down' });
    cluster.runSeconds(20);
    const config = databaseDocument();
    cluster.handle({ type: 'apply', config: { ...config, groups: { pg: config.groups.pg } } });
    cluster.runSeconds(seconds);
    cluster.handle(DRAIN);
    match(cluster.finish(), /^failed: .*only in the memory of alice; `holdfast group stop pg` gives it up/);
    cluster.runSeconds(20);
    equal(cluster.server('alice').role, 'unpromoted');
  });

for (const isLost of [false, true])
  test(`without a primary a document cannot drop ${isLost ? 'a lost' : 'the'} node with the last copy in memory`, () => {
    const cluster = new ClusterWithDatabase({ persistence: 'none', db: { failover: 'manual' } });
    cluster.crash('alice');
    cluster.runSeconds(15);
    if (isLost) cluster.kill('bob');
    cluster.runSeconds(15);
    const on = ['alice', 'carol'];
    const blocker = () => roleChangeBlocker(cluster.state, databaseDocument({ on }, { on }), cluster.now);
    match(blocker(), /^keep bob in `on`.*only in the memory of bob; `holdfast group stop db`/);
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'stop' });
    equal(blocker(), undefined);
  });

test('a handover outlasts a restart of the coordinator', () => {
  const cluster = lagging();
  cluster.handle(MOVE);
  cluster.until(() => cluster.primary === '');
  cluster.restart();
  deepEqual([cluster.finish(), cluster.history], ['succeeded: runs on bob', ['alice bob', 0]]);
});

const PAUSE = { type: 'pause', forMs: 600_000, reason: 'upgrade' } as const;

test('a pause or a resume of either group covers both', () => {
  const cluster = new ClusterWithDatabase();
  const paused = () => ['db', 'pg'].filter((name) => cluster.group(name).pause !== null);
  for (const pause of ['db', 'pg'])
    for (const resume of ['db', 'pg']) {
      cluster.handle({ ...PAUSE, group: pause });
      deepEqual(paused(), ['db', 'pg']);
      match(cluster.handle(RESTART).refused?.detail ?? '', /is paused/);
      cluster.handle({ type: 'resume', group: resume });
      deepEqual(paused(), []);
    }
});

test('a restart of the instances spares a primary that an older coordinator has paused alone', () => {
  const cluster = new ClusterWithDatabase();
  cluster.handle({ ...PAUSE, group: 'db' });
  const groups = { ...cluster.state.durable.groups, pg: { ...cluster.group('pg'), pause: null } };
  cluster.state = withDurable(cluster.state, { groups });
  cluster.handle(RESTART);
  cluster.runSeconds(30);
  const starts = () => ['alice', 'bob', 'carol'].map((node) => cluster.server(node).run);
  deepEqual([starts(), cluster.primary], [[1, 2, 2], 'alice']);
  cluster.handle({ type: 'resume', group: 'pg' });
  match(cluster.finish(), /^succeeded/);
  deepEqual(
    [starts(), cluster.history],
    [
      [2, 2, 2],
      ['alice bob', 0],
    ],
  );
});

/** `db` stops, and runs on bob by a document without `promote`. */
function runWithoutPromote(cluster: ClusterWithDatabase, more = {}): void {
  cluster.handle({ type: 'group-stop', group: 'db', operation: 'stop' });
  cluster.finish('stop');
  const pool = { on: ['bob'], with: [], resources: [declare({ type: 'service', unit: 'pool.service' })] };
  cluster.handle({ ...apply(pool), ...more });
  cluster.handle({ type: 'group-start', group: 'db', operation: 'start' });
  equal(cluster.finish('start'), 'succeeded: runs on bob');
  const bob = cluster.agent('bob');
  bob.reportFields = {
    ...bob.reportFields,
    things: [{ group: 'db', things: declaredKeys(cluster.state.durable.config?.groups.db) }],
  };
}

const WOULD_PROMOTE = /db would promote pg on bob.*`holdfast group stop db` first/;

test('neither the end of a trial nor a rollback gives `promote` to a group that runs on a standby', () => {
  const cluster = new ClusterWithDatabase({ links: { bob: 'down' } });
  runWithoutPromote(cluster, { trial: { forMs: 15_000, operation: 'op' } });
  const outcome = cluster.finish();
  match(outcome, WOULD_PROMOTE);
  match(outcome, /^failed: .*stays in force.*`holdfast config rollback 1`/);
  // a rollback reaches the decisions as an `apply` of the earlier document
  match(cluster.handle(apply()).refused?.detail ?? '', WOULD_PROMOTE);
  cluster.runSeconds(3);
  deepEqual(cluster.history, ['alice', 0]);
});

test('confirm-history does not put a restored document in force that would promote a standby', () => {
  const cluster = new ClusterWithDatabase({ links: { bob: 'down' } });
  cluster.restoreAfter(() => runWithoutPromote(cluster));
  cluster.runSeconds(15);
  match(cluster.handle({ type: 'confirm-history' }).refused?.detail ?? '', WOULD_PROMOTE);
});

test('a restore that was confirmed before the owner reported is held again', () => {
  const cluster = new ClusterWithDatabase({ links: { bob: 'down' } });
  cluster.restoreAfter(() => runWithoutPromote(cluster));
  cluster.cutOff('bob');
  cluster.round();
  equal(cluster.handle({ type: 'confirm-history' }).refused, undefined);
  cluster.cutOff('bob', false);
  cluster.runSeconds(15);
  deepEqual([cluster.state.durable.restored?.confirmed, cluster.history], [false, ['alice', 0]]);
});

test('a move to a standby that has fallen behind ends when the primary fails, and the command of status works', () => {
  const cluster = new ClusterWithDatabase();
  cluster.standbys({ link: 'stalled' });
  equal(cluster.move('bob'), '');
  cluster.runSeconds(15);
  cluster.crash('alice');
  match(cluster.finish(), /^failed: bob can no longer take it: it was not seen to replicate/);
  equal(cluster.move('carol', { acceptsLoss: true }), '');
  cluster.untilPromotions(2);
  equal(cluster.primary, 'carol');
});
