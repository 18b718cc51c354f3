import { equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { declare } from '../../schemas/resources/index.ts';
import { CPU_TICK_MS, run, totalCpuMs } from '../system/index.ts';
import { PlanningCost } from './planning-cost.ts';

const unit = (name) => declare({ type: 'service', unit: name });
const ocf = (id) => declare({ type: 'ocf', id, agent: 'heartbeat:Dummy', params: {} });

function planner() {
  let [nowMs, cpuMs] = [0, 0];
  const cost = new PlanningCost({ clock: { now: () => nowMs }, totalCpuMs: () => cpuMs });
  /** @returns the estimate after a plan in which each resource takes these times. */
  return async (resources, each) => {
    for (const declared of resources)
      await cost.measure(declared, async () => {
        nowMs += each.elapsedMs;
        cpuMs += each.cpuMs;
      });
    return cost.totalMs([{ resources }]);
  };
}

test('the estimate sums the latest creation of each configured resource', async () => {
  const plan = planner();
  equal(await plan([unit('a'), unit('b')], { elapsedMs: 900, cpuMs: 20 }), 40);
  equal(await plan([unit('b')], { elapsedMs: 5, cpuMs: 5 }), 5);
});

test('an OCF agent counts once, with the cost of its uncached metadata', async () => {
  const plan = planner();
  equal(await plan([ocf('a'), ocf('b')], { elapsedMs: 300, cpuMs: 300 }), 300);
  equal(await plan([], { elapsedMs: 0, cpuMs: 0 }), 0);
  equal(await plan([ocf('b')], { elapsedMs: 0, cpuMs: 0 }), 300);
});

test('an unrelated child process adds no more than the elapsed time', async () => {
  equal(await planner()([unit('a')], { elapsedMs: 15, cpuMs: 2_000 }), 15 + CPU_TICK_MS);
});

test('the processor time includes that of an exited child', async () => {
  const beforeMs = totalCpuMs();
  await run([process.execPath, '-e', 'while (process.cpuUsage().user < 300_000);'], { env: {}, timeoutMs: 60_000 });
  ok(totalCpuMs() - beforeMs >= 300 - 2 * CPU_TICK_MS);
});
