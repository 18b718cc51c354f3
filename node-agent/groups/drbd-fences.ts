/**
 * Requests from DRBD's fence-peer handler. A Primary may continue without a peer once the coordinator has stored a
 * report that was composed after the request and also renewed the lease: from then on that peer is not granted the
 * group. Neither a peer nor a timeout decides this.
 */

import { FENCE_REPLY_MS } from '../../schemas/limits.ts';
import type { Reply } from '../../schemas/wire/reply.ts';
import { type Clock, systemClock } from '../system/index.ts';

/**
 * outdated: the coordinator excludes the peer. pending: no reply yet; ask again. owned: another node has the lease.
 * none: no lease is known, or the resource is unknown.
 */
export type FenceVerdict =
  | { readonly verdict: 'outdated' | 'owned' }
  /** `frozen`: writes are blocked on the verdict, so it is worth waiting for; otherwise a promotion is. */
  | { readonly verdict: 'pending'; readonly frozen: boolean; readonly why: string }
  | { readonly verdict: 'none'; readonly why: string };

interface FenceRequest {
  readonly group: string;
  /** The number of the last report sent before the handler asked. Clocks are too coarse to order the two. */
  readonly after: number;
  readonly answered: () => void;
}

export class Fences {
  readonly #open = new Set<FenceRequest>();
  readonly #clock: Clock;

  constructor(clock = systemClock) {
    this.#clock = clock;
  }

  /**
   * Waits for the reply to a later report. The replica's state must be ready to report before the call.
   * @param after the number of the last request to the coordinator.
   * @returns whether the reply came within `FENCE_REPLY_MS`.
   */
  async wait(group: string, after: number): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const request: FenceRequest = { group, after, answered: () => resolve(true) };
    this.#open.add(request);
    using _timer = this.#clock.setTimeout(() => resolve(false), FENCE_REPLY_MS).unref();
    try {
      return await promise;
    } finally {
      this.#open.delete(request);
    }
  }

  /** @param number identifies the request that was replied to; undefined if it is no longer known. */
  answered({ leases, problem }: Pick<Reply, 'leases' | 'problem'>, number: number | undefined): void {
    if (number === undefined || problem !== undefined) return;
    for (const request of this.#open) {
      if (number <= request.after) continue;
      const lease = leases.find(({ group }) => group === request.group);
      if (lease?.verdict === 'renewed' && lease.copies === 'stored') request.answered();
    }
  }
}
