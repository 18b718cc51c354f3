/**
 * Splits long work into time slices. A self-hosted coordinator has one thread for all leases and API requests, and
 * handles pending events between slices.
 *
 * An isolate's requests share this state. It holds no promises: on Cloudflare a request may not await another's.
 */
import type { Incremental } from '../schemas/document/incremental.ts';

/** The minimum idle time between two slices, even of different requests. */
const IDLE_MS = 1;
/** A request that is idle for this long was abandoned: the runtime stops it when its connection closes. */
const ABANDONED_MS = 1_000;
const POLL_MS = 5;

let sliceEndedAt = Number.NEGATIVE_INFINITY;

const pause = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));

/** Ends a time slice. Resolves when the next one may begin. */
export async function nextSlice(): Promise<void> {
  sliceEndedAt = performance.now();
  // waits twice as long as the others do, so that they come first
  await pause(2 * IDLE_MS);
  while (Math.abs(performance.now() - sliceEndedAt) < IDLE_MS) await pause(IDLE_MS);
}

/** Does one piece of work at a time, first come, first served. */
export class Queue {
  /** When each request was last active, in order of arrival. */
  readonly #seenAt = new Map<symbol, number>();
  readonly #capacity: number;

  /** @param capacity the maximum number of waiting and running requests. */
  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  /** Runs the work after all earlier work. @returns undefined if the queue is full. */
  async do<T>(work: Incremental<T>): Promise<{ readonly result: T } | undefined> {
    const me = Symbol();
    if (this.#first() !== undefined && this.#seenAt.size >= this.#capacity) return undefined;
    try {
      this.#seenAt.set(me, performance.now());
      while (this.#first() !== me) {
        await pause(POLL_MS);
        this.#seenAt.set(me, performance.now());
      }
      for (;;) {
        const { done, value } = work.next();
        if (done === true) return { result: value };
        this.#seenAt.set(me, performance.now());
        await nextSlice();
      }
    } finally {
      this.#seenAt.delete(me);
    }
  }

  #first(): symbol | undefined {
    const now = performance.now();
    for (const [one, seenAt] of this.#seenAt) if (Math.abs(now - seenAt) > ABANDONED_MS) this.#seenAt.delete(one);
    const [first] = this.#seenAt.keys();
    return first;
  }
}
