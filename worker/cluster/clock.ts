/**
 * The coordinator's wall clock. A Durable Object has no other, and it may step either way (protocol.md C2), which tests must be
 * able to provoke: with `TEST_HOOKS=1` (only `holdfast serve` passes it on, from HOLDFAST_TEST_HOOKS) an administrator may shift
 * it by `POST /v1/test/clock`. On a self-hosted coordinator all objects share one isolate, so one shift moves them all; it
 * is gone when the process ends. On Cloudflare the binding does not exist and the shift stays 0.
 */
let offsetMs = 0;

/** Milliseconds of the coordinator's wall clock. */
export function now(): number {
  return Date.now() + offsetMs;
}

/** An object's clock and timers, real or simulated. */
export interface Time {
  /** The wall clock, ms. It may step either way. */
  now(): number;
  /** Milliseconds for durations. The test hook does not shift it, but in workerd it steps with the host's clock. */
  elapsed(): number;
  /** Calls `act` after this delay. @returns a function that cancels the call. */
  after(ms: number, act: () => void): () => void;
}

export const realTime: Time = {
  now,
  elapsed: () => performance.now(),
  after: (ms, act) => {
    const timer = setTimeout(act, ms);
    return () => clearTimeout(timer);
  },
};

export const delay = (time: Time, ms: number) => new Promise<void>((resolve) => time.after(ms, resolve));

/** Test hook: shifts {@link now} by `milliseconds` against the host's clock. Not cumulative. */
export function shiftClock(milliseconds: number): void {
  offsetMs = milliseconds;
}
