/** Blockers of idle groups are detected before a failover, and clear with their cause. */
import assert from 'node:assert/strict';
import { mock, type TestContext, test } from 'node:test';
import { MAX_GROUPS } from '../../schemas/limits.ts';
import { toList } from '../../schemas/wire/conditions.ts';
import { reportSchema } from '../../schemas/wire/report.ts';
import { systemClock } from '../system/index.ts';
import { Blockers, type Missing } from './blockers.ts';

const settled = () => new Promise((resolve) => setImmediate(resolve));

interface Seen {
  now: number;
  changes: number;
  blocker?: string | undefined;
  lacks?: string | undefined;
  ofNode?: string | undefined;
  idle: readonly string[];
  missing?: () => readonly Missing[];
}

function setUp(t: TestContext) {
  mock.timers.enable({ apis: ['setTimeout'] });
  const seen: Seen = { now: 0, changes: 0, idle: ['web'] };
  let onHost = (): void => undefined;
  const blockers = new Blockers({
    idle: () =>
      seen.idle.map((name) => ({
        name,
        blocker: async () => (seen.blocker === undefined ? undefined : { resource: 'vip', reason: seen.blocker }),
        blockedOptional: async () => (seen.lacks === undefined ? [] : [{ resource: 'metrics', reason: seen.lacks }]),
      })),
    missing: () => seen.missing?.() ?? [],
    ofNode: async () => seen.ofNode,
    watchHost: (changed) => {
      onHost = changed;
      return () => undefined;
    },
    onChange: () => {
      seen.changes += 1;
    },
    clock: { ...systemClock, now: () => seen.now },
  });
  t.after(() => {
    blockers.end();
    mock.timers.reset();
  });
  const pass = async (ms: number) => {
    for (let left = ms; left > 0; left -= 100) {
      seen.now += 100;
      mock.timers.tick(100);
      await settled();
    }
  };
  return { blockers, seen, pass, hostChanges: () => onHost() };
}

const lasting = ({ conditions }: Blockers) => toList(conditions, 'refusals');
const transient = ({ conditions }: Blockers) => toList(conditions, 'hindered');

const CABLE = { group: 'web', resource: 'vip', reason: 'the link of eth0 is down' };

test('a group is not claimed before its first probe, nor while it is blocked', async (t) => {
  const { blockers, seen, pass, hostChanges } = setUp(t);
  assert.deepEqual([blockers.allows('web'), blockers.isComplete], [false, false]);
  await blockers.poll();
  assert.equal(blockers.allows('web'), true);
  seen.blocker = CABLE.reason;
  hostChanges();
  await pass(100);
  assert.equal(blockers.allows('web'), false);
});

test('a blocker is transient at first, becomes a refusal if it lasts, and clears at once', async (t) => {
  const { blockers, seen, pass, hostChanges } = setUp(t);
  seen.blocker = CABLE.reason;
  await blockers.poll();
  assert.deepEqual([transient(blockers), lasting(blockers), blockers.isComplete], [[CABLE], [], false]);
  await pass(4_000);
  assert.deepEqual([transient(blockers), lasting(blockers), blockers.isComplete], [[], [CABLE], true]);
  const { changes } = seen;
  seen.blocker = undefined;
  hostChanges();
  await pass(100);
  assert.deepEqual([transient(blockers), lasting(blockers), blockers.allows('web')], [[], [], true]);
  assert.equal(seen.changes, changes + 1);
});

test('polling finds that a blocker has cleared without an event', async (t) => {
  const { blockers, seen, pass } = setUp(t);
  seen.blocker = 'the device /dev/sdb1 is not there';
  await blockers.poll();
  await pass(10_000);
  seen.blocker = undefined;
  await pass(2_500);
  assert.equal(blockers.allows('web'), true);
});

test('a missing optional resource does not block its group, and is reported after a delay', async (t) => {
  const { blockers, seen, pass } = setUp(t);
  const missing = [{ group: 'web', parts: [{ resource: 'metrics', reason: 'there is no such unit' }] }];
  seen.lacks = 'there is no such unit';
  await blockers.poll();
  assert.deepEqual([blockers.allows('web'), blockers.blockedOptional], [true, []]);
  await pass(3_200);
  assert.deepEqual([blockers.allows('web'), lasting(blockers), blockers.blockedOptional], [true, [], missing]);
  seen.lacks = undefined;
  await blockers.poll();
  assert.deepEqual(blockers.blockedOptional, [{ group: 'web', parts: [] }]);
  seen.idle = [];
  await blockers.poll();
  assert.deepEqual(blockers.blockedOptional, [], 'running groups are not listed');
});

test('missing optional resources fit into a report, however long their reasons are', async (t) => {
  const { blockers, seen, pass } = setUp(t);
  seen.lacks = 'x'.repeat(10_000);
  for (const idle of [['web'], Array.from({ length: MAX_GROUPS }, (_, index) => `g${index}`)]) {
    seen.idle = idle;
    await blockers.poll();
    await pass(3_200);
    const reported = reportSchema.shape.lacks.parse(blockers.blockedOptional);
    assert.equal(reported?.length, idle.length);
    assert.ok(JSON.stringify(reported).length < 32 * 1024);
  }
});

const FULL = 'nothing can be written in /var/lib/holdfast: no space left on the device';

test('a node with a full disk starts no group until there is space again', async (t) => {
  const { blockers, seen, pass } = setUp(t);
  seen.idle = ['web', 'db'];
  seen.ofNode = FULL;
  await blockers.poll();
  const refused = seen.idle.map((group) => ({ group, resource: group, reason: FULL, ofNode: true }));
  assert.deepEqual([blockers.ofNode, transient(blockers), lasting(blockers)], [undefined, refused, []]);
  await pass(4_000);
  assert.deepEqual([blockers.ofNode, transient(blockers), lasting(blockers)], [FULL, [], refused]);
  seen.ofNode = undefined;
  await pass(2_500);
  assert.deepEqual([blockers.ofNode, lasting(blockers), blockers.allows('web')], [undefined, [], true]);
});

test('a full disk is also detected on a node without idle groups', async (t) => {
  const { blockers, seen, pass } = setUp(t);
  seen.idle = [];
  await blockers.poll();
  const { changes } = seen;
  seen.ofNode = FULL;
  await pass(20_000);
  assert.deepEqual([blockers.ofNode, lasting(blockers)], [FULL, []]);
  assert.equal(seen.changes, changes + 1);
  // the node gives up its group; the node's blocker is no longer transient by now
  seen.idle = ['web'];
  await blockers.poll();
  assert.deepEqual([transient(blockers).length, lasting(blockers).length], [0, 1]);
});

test('a blocker that causes a release is a refusal at once, and repeated releases count as a failure', async (t) => {
  const { blockers, seen } = setUp(t);
  seen.blocker = CABLE.reason;
  assert.equal(blockers.met(CABLE), true);
  assert.deepEqual(lasting(blockers), [CABLE]);
  for (let times = 1; times < 10; times++) assert.equal(blockers.met(CABLE), true);
  assert.equal(blockers.met(CABLE), false);
  seen.now += 3_600_000;
  assert.equal(blockers.met(CABLE), true);
});

test('a blocker that has cost a lease and clears before the next poll is reported as a change', async (t) => {
  const { blockers, seen, pass } = setUp(t);
  await blockers.poll();
  blockers.met(CABLE);
  assert.equal(blockers.allows('web'), false);
  seen.changes = 0;
  await pass(100);
  assert.deepEqual([blockers.allows('web'), seen.changes], [true, 1]);
});

test('a missing resource of a running group is retried when its blocker clears, once per backoff', async (t) => {
  const { blockers, seen, pass } = setUp(t);
  const again: string[] = [];
  let pause = 'web/log 1';
  seen.idle = [];
  seen.missing = () => [{ name: pause, blocker: async () => seen.blocker, retry: () => void again.push(pause) }];
  blockers.onRunning();
  await pass(5_000);
  assert.deepEqual(again, [], 'without a blocker the backoff applies');
  seen.blocker = CABLE.reason;
  pause = 'web/log 2';
  blockers.onRunning();
  await pass(5_000);
  assert.deepEqual(again, []);
  seen.blocker = undefined;
  await pass(20_000);
  assert.deepEqual(again, ['web/log 2']);
});
