/**
 * Splits long work into time slices. A self-hosted coordinator has one thread for all leases and API requests, and
 * handles pending events between slices.
 *
 * An isolate's requests share this state. It holds no promises: on Cloudflare a request may not await another's.
 */
import type { Incremental } from '../../schemas/document/incremental.ts';
import { delay, type Time } from './clock.ts';

/** The minimum idle time between two slices, even of different requests. */
const IDLE_MS = 1;
/** A request that is idle for this long was abandoned: the runtime stops it when its connection closes. */
const ABANDONED_MS = 1_000;
const POLL_MS = 5;

let sliceEndedAt = Number.NEGATIVE_INFINITY;

/** Ends a time slice. Resolves when the next one may begin. */
async function nextSlice(time: Time): Promise<void> {
  sliceEndedAt = time.elapsed();
  // waits twice as long as the others do, so that they come first
  await delay(time, 2 * IDLE_MS);
  while (Math.abs(time.elapsed() - sliceEndedAt) < IDLE_MS) await delay(time, IDLE_MS);
}

/** Does one piece of work at a time, first come, first served. */
export class Queue {
  /** When each request was last active, in order of arrival. */
  readonly #seenAt = new Map<symbol, number>();
  readonly #capacity: number;
  readonly #time: Time;

  /** @param capacity the maximum number of waiting and running requests. */
  constructor(capacity: number, time: Time) {
    this.#time = time;
    this.#capacity = capacity;
  }

  /** Runs the work after all earlier work. @returns undefined if the queue is full. */
  async do<T>(work: Incremental<T>): Promise<{ readonly result: T } | undefined> {
    const me = Symbol();
    if (this.#first() !== undefined && this.#seenAt.size >= this.#capacity) return undefined;
    try {
      this.#seenAt.set(me, this.#time.elapsed());
      while (this.#first() !== me) {
        await delay(this.#time, POLL_MS);
        this.#seenAt.set(me, this.#time.elapsed());
      }
      for (;;) {
        const { done, value } = work.next();
        if (done === true) return { result: value };
        this.#seenAt.set(me, this.#time.elapsed());
        await nextSlice(this.#time);
      }
    } finally {
      this.#seenAt.delete(me);
    }
  }

  #first(): symbol | undefined {
    const now = this.#time.elapsed();
    for (const [one, seenAt] of this.#seenAt) if (Math.abs(now - seenAt) > ABANDONED_MS) this.#seenAt.delete(one);
    const [first] = this.#seenAt.keys();
    return first;
  }
}
