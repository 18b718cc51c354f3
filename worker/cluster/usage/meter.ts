/** Counts what one object uses, the way Cloudflare bills it. It keeps the counts in memory until they are taken. */
import {
  type Amounts,
  ESTIMATES,
  MEASURES,
  MESSAGES_PER_REQUEST,
  NOTHING,
  OBJECT_GB,
} from '../../../schemas/cloudflare.ts';
import type { Time } from '../clock.ts';

export class Meter {
  readonly #time: Time;
  #counted = { ...NOTHING };
  /** Timers and requests that are pending. */
  #holds = 0;
  /** Duration is counted up to this time, so that overlapping work is billed once. */
  #billedUntil = Number.NEGATIVE_INFINITY;

  constructor(time: Time) {
    this.#time = time;
  }

  add(amounts: Partial<Amounts>): void {
    for (const measure of MEASURES) this.#counted[measure] += amounts[measure] ?? 0;
  }

  /** A call, an HTTP request or an alarm. */
  request(): void {
    this.#counted.requests += 1;
    this.#bill(ESTIMATES.handlingMs);
  }

  /** An incoming WebSocket message. */
  message(): void {
    this.#counted.requests += 1 / MESSAGES_PER_REQUEST;
    this.#bill(ESTIMATES.handlingMs);
  }

  wrote(rows: number): void {
    if (rows === 0) return;
    this.#counted.rowsWritten += rows;
    this.#bill(ESTIMATES.writeMs);
  }

  /** The object cannot hibernate until the returned function is called. Further calls of it do nothing. */
  hold(): () => void {
    this.#bill(0);
    this.#holds += 1;
    let isHeld = true;
    return () => {
      if (!isHeld) return;
      isHeld = false;
      this.#bill(0);
      this.#holds -= 1;
    };
  }

  /** The object cannot hibernate until this has settled. */
  async during<T>(pending: Promise<T>): Promise<T> {
    const release = this.hold();
    try {
      return await pending;
    } finally {
      release();
    }
  }

  /** The usage since the last `take`. */
  peek(): Amounts {
    this.#bill(0);
    return { ...this.#counted };
  }

  take(): Amounts {
    const taken = this.peek();
    this.#counted = { ...NOTHING };
    return taken;
  }

  /** Bills the time up to now if a hold is pending, and `aheadMs` from now. */
  #bill(aheadMs: number): void {
    const now = this.#time.elapsed();
    const from = this.#holds > 0 ? this.#billedUntil : Math.max(this.#billedUntil, now);
    this.#billedUntil = Math.max(from, now + aheadMs);
    this.#counted.durationGbS += ((this.#billedUntil - from) / 1_000) * OBJECT_GB;
  }
}
