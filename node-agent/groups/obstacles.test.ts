/** Blockers of idle groups are detected before a failover, and clear with their cause. */
import assert from 'node:assert/strict';
import { mock, type TestContext, test } from 'node:test';
import { MAX_GROUPS } from '../../schemas/limits.ts';
import { toList } from '../../schemas/wire/conditions.ts';
import { reportSchema } from '../../schemas/wire/report.ts';
import { systemClock } from '../system/index.ts';
import { type Missing, Obstacles } from './obstacles.ts';

const settled = () => new Promise((resolve) => setImmediate(resolve));

interface Seen {
  now: number;
  changes: number;
  obstacle?: string | undefined;
  lacks?: string | undefined;
  ofNode?: string | undefined;
  idle: readonly string[];
  missing?: () => readonly Missing[];
}

function around(t: TestContext) {
  mock.timers.enable({ apis: ['setTimeout'] });
  const seen: Seen = { now: 0, changes: 0, idle: ['web'] };
  let onHost = (): void => undefined;
  const obstacles = new Obstacles({
    idle: () =>
      seen.idle.map((name) => ({
        name,
        obstacle: async () => (seen.obstacle === undefined ? undefined : { resource: 'vip', reason: seen.obstacle }),
        lacks: async () => (seen.lacks === undefined ? [] : [{ resource: 'metrics', reason: seen.lacks }]),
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
    obstacles.end();
    mock.timers.reset();
  });
  const pass = async (ms: number) => {
    for (let left = ms; left > 0; left -= 100) {
      seen.now += 100;
      mock.timers.tick(100);
      await settled();
    }
  };
  return { obstacles, seen, pass, hostChanges: () => onHost() };
}

const lasting = ({ conditions }: Obstacles) => toList(conditions, 'refusals');
const transient = ({ conditions }: Obstacles) => toList(conditions, 'hindered');

const CABLE = { group: 'web', resource: 'vip', reason: 'the link of eth0 is down' };

test('a group is not claimed before its first probe, nor while it is blocked', async (t) => {
  const { obstacles, seen, pass, hostChanges } = around(t);
  assert.deepEqual([obstacles.allows('web'), obstacles.isComplete], [false, false]);
  await obstacles.look();
  assert.equal(obstacles.allows('web'), true);
  seen.obstacle = CABLE.reason;
  hostChanges();
  await pass(100);
  assert.equal(obstacles.allows('web'), false);
});

test('a blocker is transient at first, becomes a refusal if it lasts, and clears at once', async (t) => {
  const { obstacles, seen, pass, hostChanges } = around(t);
  seen.obstacle = CABLE.reason;
  await obstacles.look();
  assert.deepEqual([transient(obstacles), lasting(obstacles), obstacles.isComplete], [[CABLE], [], false]);
  await pass(4_000);
  assert.deepEqual([transient(obstacles), lasting(obstacles), obstacles.isComplete], [[], [CABLE], true]);
  const { changes } = seen;
  seen.obstacle = undefined;
  hostChanges();
  await pass(100);
  assert.deepEqual([transient(obstacles), lasting(obstacles), obstacles.allows('web')], [[], [], true]);
  assert.equal(seen.changes, changes + 1);
});

test('polling finds that a blocker has cleared without an event', async (t) => {
  const { obstacles, seen, pass } = around(t);
  seen.obstacle = 'the device /dev/sdb1 is not there';
  await obstacles.look();
  await pass(10_000);
  seen.obstacle = undefined;
  await pass(2_500);
  assert.equal(obstacles.allows('web'), true);
});

test('a missing optional resource does not block its group, and is reported after a delay', async (t) => {
  const { obstacles, seen, pass } = around(t);
  const missing = [{ group: 'web', parts: [{ resource: 'metrics', reason: 'there is no such unit' }] }];
  seen.lacks = 'there is no such unit';
  await obstacles.look();
  assert.deepEqual([obstacles.allows('web'), obstacles.lacks], [true, []]);
  await pass(3_200);
  assert.deepEqual([obstacles.allows('web'), lasting(obstacles), obstacles.lacks], [true, [], missing]);
  seen.lacks = undefined;
  await obstacles.look();
  assert.deepEqual(obstacles.lacks, [{ group: 'web', parts: [] }]);
  seen.idle = [];
  await obstacles.look();
  assert.deepEqual(obstacles.lacks, [], 'running groups are not listed');
});

test('missing optional resources fit into a report, however long their reasons are', async (t) => {
  const { obstacles, seen, pass } = around(t);
  seen.lacks = 'x'.repeat(10_000);
  for (const idle of [['web'], Array.from({ length: MAX_GROUPS }, (_, index) => `g${index}`)]) {
    seen.idle = idle;
    await obstacles.look();
    await pass(3_200);
    const told = reportSchema.shape.lacks.parse(obstacles.lacks);
    assert.equal(told?.length, idle.length);
    assert.ok(JSON.stringify(told).length < 32 * 1024);
  }
});

const FULL = 'nothing can be written in /var/lib/holdfast: no space left on the device';

test('a node with a full disk starts no group until there is space again', async (t) => {
  const { obstacles, seen, pass } = around(t);
  seen.idle = ['web', 'db'];
  seen.ofNode = FULL;
  await obstacles.look();
  const refused = seen.idle.map((group) => ({ group, resource: group, reason: FULL, ofNode: true }));
  assert.deepEqual([obstacles.ofNode, transient(obstacles), lasting(obstacles)], [undefined, refused, []]);
  await pass(4_000);
  assert.deepEqual([obstacles.ofNode, transient(obstacles), lasting(obstacles)], [FULL, [], refused]);
  seen.ofNode = undefined;
  await pass(2_500);
  assert.deepEqual([obstacles.ofNode, lasting(obstacles), obstacles.allows('web')], [undefined, [], true]);
});

test('a full disk is also detected on a node without idle groups', async (t) => {
  const { obstacles, seen, pass } = around(t);
  seen.idle = [];
  await obstacles.look();
  const { changes } = seen;
  seen.ofNode = FULL;
  await pass(20_000);
  assert.deepEqual([obstacles.ofNode, lasting(obstacles)], [FULL, []]);
  assert.equal(seen.changes, changes + 1);
  // the node gives up its group; the node's blocker is no longer transient by now
  seen.idle = ['web'];
  await obstacles.look();
  assert.deepEqual([transient(obstacles).length, lasting(obstacles).length], [0, 1]);
});

test('a blocker that causes a release is a refusal at once, and repeated releases count as a failure', async (t) => {
  const { obstacles, seen } = around(t);
  seen.obstacle = CABLE.reason;
  assert.equal(obstacles.met(CABLE), true);
  assert.deepEqual(lasting(obstacles), [CABLE]);
  for (let times = 1; times < 10; times++) assert.equal(obstacles.met(CABLE), true);
  assert.equal(obstacles.met(CABLE), false);
  seen.now += 3_600_000;
  assert.equal(obstacles.met(CABLE), true);
});

test('a missing resource of a running group is retried when its blocker clears, once per backoff', async (t) => {
  const { obstacles, seen, pass } = around(t);
  const again: string[] = [];
  let pause = 'web/log 1';
  seen.idle = [];
  seen.missing = () => [{ name: pause, obstacle: async () => seen.obstacle, again: () => void again.push(pause) }];
  obstacles.onRunning();
  await pass(5_000);
  assert.deepEqual(again, [], 'without a blocker the backoff applies');
  seen.obstacle = CABLE.reason;
  pause = 'web/log 2';
  obstacles.onRunning();
  await pass(5_000);
  assert.deepEqual(again, []);
  seen.obstacle = undefined;
  await pass(20_000);
  assert.deepEqual(again, ['web/log 2']);
});
