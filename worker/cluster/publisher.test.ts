import { deepEqual, equal, ok } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setImmediate as settled } from 'node:timers/promises';
import { healthy } from '../../schemas/testing/status.ts';
import { HEARTBEAT_MS, type Publication, Publisher, VERDICT_TTL_MS } from './publisher.ts';
import { done } from './result.ts';

const withNodes = (change: object) => ({
  ...healthy,
  nodes: Object.fromEntries(Object.entries(healthy.nodes).map(([name, node]) => [name, { ...node, ...change }])),
});

function start(t: TestContext) {
  // zlib uses the thread pool, which a simulated clock cannot await
  t.mock.property(
    globalThis,
    'CompressionStream',
    class extends TransformStream {
      constructor() {
        super({});
      }
    },
  );
  t.mock.method(console, 'warn', () => {});
  const cluster = { status: healthy, registryFails: false, attempts: 0, awakeMs: 0, sent: [] as Publication[] };
  let now = Date.parse(healthy.at);
  const timers: (() => void)[] = [];
  const after = (ms: number, act: () => void) => {
    cluster.awakeMs += ms;
    timers.push(act);
    return () => {};
  };
  const publisher = new Publisher({
    time: { now: () => now, elapsed: () => now, after },
    status: async () => done({ ...cluster.status, at: new Date(now).toISOString() }),
    metrics: async (status) => ({ status, newestEvent: 1, past: [], webhooks: [] }),
    async send(publication) {
      cluster.attempts += 1;
      if (cluster.registryFails) throw new Error('overloaded');
      cluster.sent.push(publication);
    },
  });
  async function run(seconds: number, renews = true) {
    for (let second = 0; second < seconds; second++) {
      now += 1_000;
      if (renews) publisher.committed(true);
      for (const act of timers.splice(0)) act();
      await settled();
    }
  }
  return { cluster, publisher, run };
}

test('a healthy cluster writes 30 rows an hour, and no timer keeps it awake', async (t) => {
  const { cluster, run } = start(t);
  await run(3_600);
  deepEqual([cluster.sent.length, cluster.awakeMs], [30, 0]);
  ok(cluster.sent.every(({ level, ttlMs }) => level === 'OK' && ttlMs === VERDICT_TTL_MS));
});

test('a flapping node writes a bounded number of rows, and a worse verdict is never delayed', async (t) => {
  const { cluster, run } = start(t);
  for (let flap = 0; flap < 360; flap++) {
    cluster.status = healthy;
    await run(5);
    cluster.status = withNodes({ silent: true });
    await run(5);
    equal(cluster.sent.at(-1)?.level, 'DEGRADED');
  }
  ok(cluster.sent.length <= 120, `${cluster.sent.length} rows`);
  cluster.status = healthy;
  await run(HEARTBEAT_MS / 1_000);
  equal(cluster.sent.at(-1)?.level, 'OK');
});

test('a cluster whose nodes are all lost publishes once, without an expiry', async (t) => {
  const { cluster, publisher, run } = start(t);
  cluster.status = withNodes({ state: 'lost' });
  publisher.committed();
  await run(600, false);
  deepEqual(
    cluster.sent.map(({ level, ttlMs }) => [level === 'OK', ttlMs]),
    [[false, null]],
  );
});

test('a restarted object publishes no OK until a node has reported', async (t) => {
  const { cluster, publisher, run } = start(t);
  cluster.status = withNodes({ lastSeenMs: null });
  publisher.committed();
  await run(2, false);
  deepEqual(cluster.sent, []);
  cluster.status = healthy;
  await run(10);
  equal(cluster.sent.at(-1)?.level, 'OK');
});

test('a failed publication is retried three times, and then only with renewals', async (t) => {
  const { cluster, publisher, run } = start(t);
  cluster.registryFails = true;
  publisher.committed();
  await run(600, false);
  equal(cluster.attempts, 4);
  await run(600);
  equal(cluster.attempts, 14);
  cluster.registryFails = false;
  await run(60);
  equal(cluster.sent.length, 1);
});
