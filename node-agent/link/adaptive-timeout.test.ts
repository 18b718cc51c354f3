import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import { AdaptiveTimeout } from './adaptive-timeout.ts';

test('the timeout grows during a long silence, and decays afterwards', () => {
  let now = 0;
  const timeout = new AdaptiveTimeout(() => now);
  const after = (ms: number) => {
    now += ms;
    return timeout.timeoutMs(2_000);
  };
  deepEqual([after(1_000), after(7_000), after(12_000.1), after(600_000)], [2_000, 2_000, 5_000, 15_000]);
  timeout.onReply();
  deepEqual([after(0), after(5_000)], [15_000, 10_000]);
  timeout.onReply();
  deepEqual([after(5_000), after(4_000)], [5_000, 2_250]);
  timeout.onReply();
  equal(after(1_000), 2_000);
});

test('the timeout doubles after a request has timed out', () => {
  let now = 0;
  const timeout = new AdaptiveTimeout(() => now);
  timeout.onTimeout(2_000);
  equal(timeout.timeoutMs(2_000), 4_000);
  timeout.onTimeout(4_000);
  equal(timeout.timeoutMs(2_000), 8_000);
  now += 1_000;
  timeout.onReply();
  equal(timeout.timeoutMs(2_000), 7_000);
  now += 5_000;
  equal(timeout.timeoutMs(2_000), 2_000);
  timeout.onTimeout(60_000);
  equal(timeout.timeoutMs(2_000), 15_000);
});

test('a node does not back off while a lease may still depend on the next reply', () => {
  for (const { leaseMs, renewMs } of Object.values(LEASE_PROFILES)) {
    let now = 0;
    const timeout = new AdaptiveTimeout(() => now);
    now += leaseMs;
    equal(timeout.isBackingOff(2 * renewMs), false);
  }
});
