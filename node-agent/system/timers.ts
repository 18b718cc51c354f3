/** Clocks and timers of the agent. In the simulator each host has its own (test/sim). */
import { setTimeout as sleep } from 'node:timers/promises';
import { bootMs } from './clock.ts';

/** Resolves when the signal aborts. */
export function aborted(signal: AbortSignal): Promise<undefined> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve(undefined);
    else signal.addEventListener('abort', () => resolve(undefined), { once: true });
  });
}

const sourcesOf = new WeakMap<AbortSignal, readonly AbortSignal[]>();

/**
 * As `AbortSignal.any`, which can lose a time-out to the garbage collector: a nested signal loses its own once another that
 * was combined from it has aborted. Here the sources live as long as the combined signal, so one with a listener has to abort in the end.
 */
export function anySignal(sources: readonly AbortSignal[]): AbortSignal {
  // Node would retain a nested signal until its time-out
  const leaves = sources.flatMap((source) => sourcesOf.get(source) ?? source);
  const combined = AbortSignal.any(leaves);
  sourcesOf.set(combined, leaves);
  return combined;
}

/** Sleeps for this long, or until the signal aborts. */
export async function pause(ms: number, signal: AbortSignal): Promise<void> {
  await sleep(ms, undefined, { signal }).catch(() => undefined);
}

export interface Timer extends Disposable {
  /** Lets the process exit while the timer is pending. */
  unref(): Timer;
}

export interface Clock {
  /** CLOCK_BOOTTIME, whole ms: what leases are measured by. */
  bootMs(): number;
  /** ms since the process began; stands still while the machine sleeps. */
  now(): number;
  setTimeout(act: () => void, ms: number): Timer;
  setInterval(act: () => void, ms: number): Timer;
  /** Ends a timer of either kind. */
  clear(timer: Timer | undefined): void;
  sleep(ms: number): Promise<void>;
  /** @returns a signal that aborts after this time. */
  limit(ms: number): AbortSignal;
  /** 0 ≤ n < 1, for jitter. */
  random(): number;
}

export const systemClock: Clock = {
  bootMs,
  now: () => performance.now(),
  setTimeout: (act, ms) => setTimeout(act, ms),
  setInterval: (act, ms) => setInterval(act, ms),
  clear: (timer) => timer?.[Symbol.dispose](),
  sleep: (ms) => sleep(ms),
  limit: (ms) => AbortSignal.timeout(ms),
  random: () => Math.random(),
};
