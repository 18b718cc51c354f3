/**
 * Measures the round trip of each node. A reply schedules the node's next report, which arrives one round trip late
 * because both have to travel. So reports scheduled for the same moment arrive as far apart as the round trips differ.
 */
import { batchWindowMs, isShort, type LeaseTiming } from '../../schemas/lease-timing.ts';

const REMEMBERED = 32;
/** A round trip and the wait for others take at most this share of the time after which a node repeats its report. The rest is for the write. */
const SHARE_OF_RETRY = 0.6;
/** A node is waited for this much longer than its longest recent round trip. */
const MARGIN = 1.5;

export class RoundTrips {
  /** By node, when its next report is due. Removed when the report arrives. */
  readonly #dueAt = new Map<string, number>();
  readonly #trips = new Map<string, number[]>();

  /** Records when a reply has scheduled the node's next report. */
  asked(node: string, at: number): void {
    this.#dueAt.set(node, at);
  }

  /**
   * A report has arrived.
   * @returns how long its commit may wait for other nodes, ms. 0 for an unscheduled report, which carries a change, and
   * for a late report or a retry, whose lease has less time left.
   */
  arrived(node: string, timing: LeaseTiming, now: number): number {
    const dueAt = this.#dueAt.get(node);
    this.#dueAt.delete(node);
    // a short lease has no margin for waiting; a node's clock is coarse, so a scheduled report may be slightly early
    if (dueAt === undefined || isShort(timing) || now < dueAt - batchWindowMs(timing)) return 0;
    this.#trips.set(node, [...(this.#trips.get(node) ?? []), Math.max(0, now - dueAt)].slice(-REMEMBERED));
    const budgetMs = SHARE_OF_RETRY * timing.retryMs;
    let until = now;
    for (const [other, otherDueAt] of this.#dueAt) {
      const trips = (this.#trips.get(other) ?? []).toSorted((a, b) => a - b);
      const usualMs = trips[Math.floor(trips.length / 2)];
      // a node that usually comes too late, or is due in the next round, gets a write of its own
      if (usualMs === undefined || otherDueAt + usualMs > dueAt + budgetMs) continue;
      const longestMs = trips.findLast((ms) => ms <= budgetMs) ?? usualMs;
      until = Math.max(until, otherDueAt + MARGIN * longestMs);
    }
    return Math.max(0, Math.ceil(Math.min(until, Math.min(dueAt, now) + budgetMs) - now));
  }
}
