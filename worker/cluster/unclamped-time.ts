/**
 * The true time on Cloudflare. Its runtime clamps an object's clock to the earliest timer that has not returned
 * (`IoContext::now` in workerd). After a stall, every overdue timer would appear punctual, healthy nodes would appear
 * silent, and a wait that began before the clock had caught up would end too early.
 *
 * So no callback runs inside a runtime timer, and reading the clock first removes the timers that clamp it. This works
 * only if all timers of the object are set here.
 */
import type { Time } from './clock.ts';

interface Timer {
  readonly dueAt: number;
  readonly clear: () => void;
  readonly act: () => void;
}

export class UnclampedTime implements Time {
  readonly #clamped: Time;
  readonly #defer: (act: () => void) => void;
  /** Earliest first. */
  #timers: Timer[] = [];

  /** @param defer runs a function in a later event of the runtime, without a timer. */
  constructor(clamped: Time, defer: (act: () => void) => void) {
    this.#clamped = clamped;
    this.#defer = defer;
  }

  now(): number {
    this.#fireOverdue();
    return this.#clamped.now();
  }

  elapsed(): number {
    this.#fireOverdue();
    return this.#clamped.elapsed();
  }

  after(ms: number, act: () => void): () => void {
    // the runtime truncates a fraction, and would clamp the clock just short of `dueAt`
    const wholeMs = Math.ceil(ms);
    let isCancelled = false;
    const timer: Timer = {
      dueAt: this.elapsed() + wholeMs,
      clear: this.#clamped.after(wholeMs, () => this.#fire(timer)),
      act: () => {
        if (!isCancelled) act();
      },
    };
    this.#timers = [...this.#timers, timer].sort((a, b) => a.dueAt - b.dueAt);
    return () => {
      isCancelled = true;
      this.#remove(timer);
    };
  }

  #fireOverdue(): void {
    for (const timer of this.#timers) {
      if (timer.dueAt > this.#clamped.elapsed()) return; // mutant: clock-clamped/overdue
      this.#fire(timer);
    }
  }

  #fire(timer: Timer): void {
    this.#remove(timer);
    this.#defer(timer.act); // mutant: clock-clamped
  }

  #remove(timer: Timer): void {
    timer.clear();
    this.#timers = this.#timers.filter((other) => other !== timer);
  }
}
