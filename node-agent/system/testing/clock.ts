/** A clock that stands still until a test lets time pass. */
import type { Clock, Timer } from '../timers.ts';

interface Due extends Timer {
  atMs: number;
  readonly everyMs: number | undefined;
  readonly act: () => void;
}

export class FakeClock implements Clock {
  #nowMs = 1_000_000;
  readonly #timers = new Set<Due>();
  /** The value that `random` returns. */
  chance = 0;

  bootMs = () => this.#nowMs;
  now = () => this.#nowMs;
  random = () => this.chance;
  setTimeout = (act: () => void, ms: number) => this.#add(act, ms, undefined);
  setInterval = (act: () => void, ms: number) => this.#add(act, ms, ms);
  clear = (timer: Timer | undefined) => timer?.[Symbol.dispose]();
  sleep = (ms: number) => new Promise<void>((resolve) => void this.setTimeout(resolve, ms));
  limit(ms: number): AbortSignal {
    const end = new AbortController();
    this.setTimeout(() => end.abort(), ms);
    return end.signal;
  }

  #add(act: () => void, ms: number, everyMs: number | undefined): Timer {
    const timer: Due = {
      act,
      everyMs,
      atMs: this.#nowMs + ms,
      unref: () => timer,
      [Symbol.dispose]: () => void this.#timers.delete(timer),
    };
    this.#timers.add(timer);
    return timer;
  }

  /** Fires the timers in order, and lets the work of each run before the next. */
  async pass(ms: number): Promise<void> {
    const endMs = this.#nowMs + ms;
    await turn();
    for (;;) {
      const [next] = [...this.#timers].filter(({ atMs }) => atMs <= endMs).sort((a, b) => a.atMs - b.atMs);
      if (next === undefined) break;
      this.#nowMs = Math.max(this.#nowMs, next.atMs);
      if (next.everyMs === undefined) this.#timers.delete(next);
      else next.atMs += next.everyMs;
      next.act();
      await turn();
    }
    this.#nowMs = endMs;
  }
}

const turn = () => new Promise<void>((resolve) => setImmediate(resolve));
