import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { bootMs, parseUptimeMs } from './clock.ts';
import { until } from './testing/system.ts';

test('the boot clock follows /proc/uptime and is never ahead of it', () => {
  const uptimeMs = () => Number(readFileSync('/proc/uptime', 'utf8').split(' ')[0]) * 1_000;
  const [before, ours, after] = [uptimeMs(), bootMs(), uptimeMs()];
  assert.ok(ours > before - 1 && ours < after + 1, `${ours} between ${before} and ${after}`);
  assert.equal(ours % 10, 0);
});

test('the boot clock advances', async () => {
  const before = bootMs();
  await until('10 ms have passed', () => bootMs() > before);
});

test('hundredths of a second are parsed without floating-point rounding', () => {
  assert.equal(parseUptimeMs('1128.57'), 1_128_570); // 1128.57 * 1000 is 1128569.9999999998
  assert.equal(parseUptimeMs('0.29'), 290);
  assert.equal(parseUptimeMs('5'), 5_000);
  assert.equal(parseUptimeMs('1.2349'), 1_234);
  assert.equal(parseUptimeMs(''), undefined);
  assert.equal(parseUptimeMs('-1.0'), undefined);
});
