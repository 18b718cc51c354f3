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
