import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { MAX_SCHEDULED, SCHEDULE_GRACE_MS, SCHEDULE_MAX_MS } from '../../../schemas/limits.ts';
import { statusOf } from '../cluster-status.ts';
import { nextTick } from '../controllers.ts';
import { withoutTimedOperations } from '../forecast/assume.ts';
import type { Schedulable } from '../model/events.ts';
import { ruled, SOON_MS, settledEverywhere, TAKEOVERS_MS } from '../testing/cluster-with-agents.ts';
import { ClusterWithOperations as Cluster } from '../testing/operations.ts';
import { finish } from './operations.ts';

const LATER_MS = 20_000;
const toBob: Schedulable = { type: 'move', group: 'db', to: 'bob' };
const away: Schedulable = { type: 'move', group: 'db', to: null };
const drain: Schedulable = { type: 'node-standby', node: 'alice' };

function schedule(cluster: Cluster, action: Schedulable, afterMs = LATER_MS, operation = 'op') {
  return cluster.handle({ type: 'schedule', action, at: cluster.now + afterMs, operation });
}

for (const action of [toBob, away, drain])
  test(`${JSON.stringify(action)} changes nothing before its time, and then runs unattended`, () => {
    const cluster = Cluster.settled({ db: {}, web: { with: ['db'] } });
    schedule(cluster, action);
    match(cluster.outcome(), /^running: waiting until \S+$/);
    cluster.runFor(LATER_MS - 200);
    deepEqual(cluster.log, []);
    equal(statusOf(cluster.state, cluster.now).scheduled?.[0]?.operation, 'op');
    equal(nextTick(cluster.state, cluster.now), cluster.now + 200);
    cluster.runFor(SOON_MS);
    deepEqual(cluster.places, { db: 'bob', web: 'bob' });
    deepEqual([cluster.operation().state, cluster.operation().scheduled?.waits], ['succeeded', false]);
    equal(statusOf(cluster.state, cluster.now).scheduled, undefined);
  });

test('a scheduled operation survives a coordinator restart, and follows a renamed group', () => {
  const cluster = Cluster.settled({ db: {} });
  schedule(cluster, toBob);
  const config = ruled({ db: {} });
  const renamed = Object.values(config.groups).map((group) => ['sql', { ...group, name: 'sql' }] as const);
  cluster.handle({ type: 'apply', config: { ...config, groups: Object.fromEntries(renamed) } });
  cluster.restart();
  cluster.runFor(LATER_MS + SOON_MS);
  deepEqual([cluster.operation().state, cluster.lease('sql').owner], ['succeeded', 'bob']);
});

test('a failover has done the move meanwhile: the group does not move again', () => {
  const cluster = Cluster.settled({ db: {} });
  schedule(cluster, away);
  schedule(cluster, toBob, LATER_MS, 'named');
  cluster.kill('alice');
  cluster.runFor(TAKEOVERS_MS);
  cluster.reboot('alice');
  cluster.runFor(LATER_MS);
  deepEqual(cluster.log, ['-db alice', '+db bob']);
  equal(cluster.outcome(), 'succeeded: nothing to do: db has left alice already, and runs on bob');
  equal(cluster.outcome('named'), 'succeeded: nothing to do: db runs on bob already');
});

test('a target that comes back within the grace still gets the group', () => {
  const cluster = Cluster.settled({ db: {} });
  cluster.kill('bob');
  cluster.runFor(TAKEOVERS_MS);
  schedule(cluster, toBob);
  match(cluster.outcome(), /it could not begin now: bob cannot take db/);
  match(cluster.operation().scheduleWarning ?? '', /bob cannot take db/);
  cluster.runLong(LATER_MS + 5_000);
  match(cluster.outcome(), /^running: due since .* bob cannot take db/);
  cluster.reboot('bob');
  cluster.runFor(SOON_MS);
  equal(cluster.place('db'), 'bob');
});

test('a drain that would strand a group fails after the grace period, with a notification', () => {
  const cluster = Cluster.settled({ db: { on: ['alice', 'bob'] } });
  schedule(cluster, drain);
  cluster.kill('bob');
  cluster.runLong(LATER_MS + SCHEDULE_GRACE_MS + 1_000);
  match(cluster.outcome(), /^failed: the drain of alice did not begin within 5m .* no other node can take db/);
  equal(finish(cluster.state, cluster.operation(), cluster.now).effects.at(-1).event.params.scheduled, true);
  cluster.reboot('bob');
  cluster.runFor(SOON_MS);
  deepEqual([cluster.log, cluster.state.durable.nodes.alice?.mode], [[], 'ready']);
});

test('a drain stops a group that may run on that node alone', () => {
  const cluster = Cluster.settled({ db: { on: ['alice'] } });
  schedule(cluster, drain);
  cluster.runLong(LATER_MS + 3_000);
  deepEqual([cluster.log, cluster.operation().state], [['-db alice'], 'succeeded']);
});

test('a pause or maintenance does not postpone an operation beyond its grace period', () => {
  for (const rest of [
    { type: 'pause', group: 'db' },
    { type: 'node-maintenance', node: 'alice' },
  ] as const) {
    const cluster = Cluster.settled({ db: {} });
    schedule(cluster, drain);
    cluster.handle({ ...rest, forMs: LATER_MS + SCHEDULE_GRACE_MS + 5_000, reason: 'disk swap' });
    cluster.runLong(LATER_MS + SCHEDULE_GRACE_MS + 10_000);
    match(cluster.outcome(), /^failed: .*disk swap/);
    deepEqual(cluster.log, []);
  }
});

test('an operation missed during a coordinator outage does not start late', () => {
  const cluster = Cluster.settled({ db: {} });
  schedule(cluster, toBob);
  cluster.now += 6 * 3_600_000;
  cluster.restart();
  cluster.runFor(TAKEOVERS_MS);
  match(cluster.outcome(), /^failed: .* the coordinator was down/);
  deepEqual(cluster.log, []);
});

test('an operation never starts after it is cancelled or the data is restored', () => {
  const cluster = Cluster.settled({ db: {} });
  schedule(cluster, drain);
  schedule(cluster, toBob, LATER_MS, 'restored');
  cluster.handle({ type: 'cancel', operation: 'op' });
  cluster.restore();
  cluster.runLong(LATER_MS + 3_000);
  equal(cluster.outcome(), 'cancelled: it had not begun; nothing was changed');
  match(cluster.outcome('restored'), /^failed: .* restored, so nobody knows whether the move of db to bob/);
  deepEqual(cluster.log, []);
});

test('an impossible operation is refused when it is scheduled', () => {
  const cluster = Cluster.settled({ db: { on: ['alice', 'bob'] } });
  const refusal = (action: Schedulable, afterMs?: number) => schedule(cluster, action, afterMs).refused?.detail ?? '';
  match(refusal(toBob, 0), /is in the past: the coordinator’s clock says/);
  match(refusal(toBob, SCHEDULE_MAX_MS + 1), /more than a year ahead/);
  match(refusal({ ...toBob, group: 'dn' }), /no group dn/);
  match(refusal({ ...toBob, to: 'bbo' }), /no node bbo/);
  match(refusal({ ...toBob, to: 'carol' }), /carol cannot take db/);
  match(refusal({ ...drain, node: 'dave' }), /no node dave/);
  deepEqual(cluster.state.durable.operations, {});
  for (let n = 0; n < MAX_SCHEDULED; n++) equal(schedule(cluster, toBob, LATER_MS, `op${n}`).refused, undefined);
  match(refusal(toBob), /which is the limit/);
  deepEqual(withoutTimedOperations(cluster.state).durable.operations, {}, 'a forecast leaves them out');
});

const STRANDED: Record<string, [Parameters<typeof ruled>[0], Schedulable, RegExp, ((cluster: Cluster) => void)?]> = {
  'both nodes are drained at once': [
    { db: { on: ['alice', 'bob'] } },
    { ...drain, node: 'bob' },
    /no other node can take db/,
    (cluster) => schedule(cluster, drain, LATER_MS - 1, 'first'),
  ],
  'a follower may not run where a drain takes its leader': [
    { db: {}, web: { with: ['db'], on: ['alice', 'carol'] } },
    drain,
    /web runs with db and could not follow it: bob/,
  ],
  'a follower may not run where a move takes its leader': [
    { db: {}, web: { with: ['db'], on: ['alice'] } },
    toBob,
    /web runs with db and could not follow it: bob/,
  ],
  'a group could not start again, because what it waits for is down': [
    { db: { on: ['carol'] }, web: { after: ['db'] } },
    drain,
    /web could not start anywhere else/,
    (cluster) => cluster.kill('carol'),
  ],
};

for (const [name, [groups, action, why, meanwhile]] of Object.entries(STRANDED))
  test(`a scheduled operation does not start when ${name}`, () => {
    const cluster = Cluster.settled(groups);
    schedule(cluster, action);
    meanwhile?.(cluster);
    cluster.runLong(LATER_MS + 5_000);
    match(cluster.outcome(), /^running: due since/);
    match(cluster.outcome(), why);
    ok(cluster.place(Object.keys(groups).at(-1) ?? '') !== '');
  });

test('the successor is not drained just after the owner has died', () => {
  const cluster = Cluster.settled({ db: { on: ['alice', 'bob'] } });
  schedule(cluster, { ...drain, node: 'bob' }, 2_000);
  cluster.kill('alice');
  cluster.runFor(TAKEOVERS_MS);
  equal(cluster.place('db'), 'bob');
});

test('the last node that serves a group everywhere is not drained', () => {
  const cluster = settledEverywhere({ dns: { everywhere: true, on: ['alice', 'bob'] } });
  cluster.handle({ type: 'schedule', action: drain, at: cluster.now + LATER_MS, operation: 'op' });
  cluster.kill('bob');
  cluster.runFor(LATER_MS + SOON_MS);
  match(cluster.state.durable.operations.op?.progress ?? '', /no other node serves dns/);
});

test('a drain moves a group with `failover: manual`, as it does by hand', () => {
  const cluster = Cluster.settled({ db: { failover: 'manual' } });
  schedule(cluster, drain);
  cluster.runLong(LATER_MS + 5_000);
  deepEqual([cluster.operation().state, cluster.place('db')], ['succeeded', 'bob']);
});

test('a copy from before the cancel is known to be older, and drains nothing', () => {
  const cluster = Cluster.settled({ db: {} });
  schedule(cluster, drain);
  cluster.putBackAfter(() => cluster.handle({ type: 'cancel', operation: 'op' }));
  cluster.runLong(LATER_MS + 3_000);
  match(cluster.outcome(), /^failed: .*restored/);
  deepEqual(cluster.log, []);
});
