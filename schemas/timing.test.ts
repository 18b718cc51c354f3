/** Recomputes the lease protocol's inequalities (I1–I6) from numbers, independently of the functions under test. */
import { equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import {
  activationReserveMs,
  customTiming,
  fireInstant,
  LEASE_PROFILES,
  type LeaseTiming,
  takeoverWaitMs,
  timingProblem,
} from './lease-timing.ts';

const timings: Record<string, LeaseTiming> = {
  ...LEASE_PROFILES,
  'ttl 6 s': customTiming(6_000, 1_000),
  'the longest': customTiming(120_000, 10_000),
};

test('the profiles are those of the protocol', () => {
  const shown = Object.fromEntries(
    Object.entries(LEASE_PROFILES).map(([name, t]) => [
      name,
      [t.leaseMs, t.stopMs, t.takeoverMs, t.promiseMs].join(' '),
    ]),
  );
  equal(
    JSON.stringify(shown),
    '{"default":"4000 1500 4159 4059","fast":"1800 600 1904 1854","wan":"15000 5000 16031 15131","lan":"700 300 762 752"}',
  );
});

test('I3: no other node starts before the lease has ended, however much the clocks differ', () => {
  for (const [name, t] of Object.entries(timings)) {
    // the owner’s clock runs slow by one part in a thousand, the waiting side’s fast by as much
    const leaseAtMost = t.leaseMs / (1 - 1e-3);
    const waitAtLeast = t.takeoverMs / (1 + 1e-3);
    ok(waitAtLeast - leaseAtMost >= 0.99 * t.coordinatorMarginMs, name);
    ok(t.promiseMs / (1 + 1e-3) - leaseAtMost >= 0.99 * t.promiseMarginMs, `I4, ${name}`);
    ok(t.coordinatorMarginMs >= 60 && t.promiseMarginMs >= 50, `margins of ${name}`);
    equal(takeoverWaitMs(t.leaseMs, t.coordinatorMarginMs), t.takeoverMs, name);
  }
});

test('I2: fencing completes by the deadline, and begins only after the agent’s time to stop', () => {
  for (const [name, t] of Object.entries(timings)) {
    const fires = fireInstant(100_000, t);
    equal(100_000 - fires, t.fuseMs + t.resetMs, name);
    ok(t.fuseMs >= 70 && t.resetMs >= 50, `what the guard needs, ${name}`);
    ok(fires >= 100_000 - t.stopMs, `the agent begins before, ${name}`);
  }
});

test('I6: a started resource can still be stopped in time', () => {
  for (const t of Object.values(timings)) equal(activationReserveMs(t), t.stopMs + t.fuseMs + t.resetMs);
});

test('I1: a lease too short for lost renewals is refused, with the sum', () => {
  for (const t of Object.values(timings)) {
    equal(timingProblem(t), undefined);
    ok(t.renewMs + t.retries * t.retryMs + t.stopMs <= t.leaseMs);
  }
  const tight = { ...LEASE_PROFILES.default, retryMs: 800 };
  match(
    timingProblem(tight) ?? '',
    /1000 \+ 2 retries × 800 \+ stop 1500 = 4100 ms does not fit into ttl 4000 ms \(I1\)/,
  );
});

test('I2: a stop budget too short for fencing is refused, with the sum', () => {
  const late = { ...LEASE_PROFILES.default, fuseMs: 1_400 };
  match(timingProblem(late) ?? '', /fuse 1400 \+ reset 200 ms exceeds the stop budget 1500 ms \(I2\)/);
});
