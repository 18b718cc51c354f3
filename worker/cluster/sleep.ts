/**
 * Decides when the engine does without its timer, on a platform that bills for every moment in which a timer is pending (decision 0031).
 *
 * Nodes report more often than leases expire. So while a report is expected before the next tick, that report can set the timer. The object keeps
 * its memory meanwhile, because reports come more often than the platform hibernates it. If no report comes, the stored alarm wakes it.
 */
import { HIBERNATES_AFTER_MS } from '../../schemas/cloudflare.ts';
import type { LeaseTiming } from '../../schemas/lease-timing.ts';
import { BACKSTOP_ALARM_MS } from '../../schemas/limits.ts';

/** The longest pause between two events that does not risk the object's memory. */
export const KEEPS_MEMORY_MS = 0.8 * HIBERNATES_AFTER_MS;
/** A reply puts the next report off by at most so many renewal intervals (decide/reply.ts). */
const LONGEST_PAUSE = 1.25;

/** The alarm for a far tick comes this much earlier, because alarms may be late. The timer does the rest. */
export const ALARM_AHEAD_MS = 60_000;

/** Whether a tick is so far off that it is worth an alarm and a restart. */
export const isFar = (tickInMs: number): boolean => tickInMs > 2 * ALARM_AHEAD_MS;

/** All times are those of `Time.elapsed`. */
export class Sleep {
  #reportedAt = Number.NEGATIVE_INFINITY;
  #awakeUntil = Number.NEGATIVE_INFINITY;

  reported(now: number): void {
    this.#reportedAt = now;
  }

  /**
   * Call it when all waits have restarted, after a start or a missed tick. The engine stays awake until they end.
   * Otherwise an intermittent node would restart them each time, and a dead node would never be declared lost.
   */
  disturbed(timing: LeaseTiming, now: number): void {
    this.#awakeUntil = now + 2 * timing.takeoverMs;
  }

  /**
   * True if a report and its retries are expected before the tick. With a long renewal interval the retries may come
   * too late; two alarms before the tick are then enough.
   */
  allows(timing: LeaseTiming, tickInMs: number, now: number): boolean {
    const reportInMs = this.#reportedAt + LONGEST_PAUSE * timing.renewMs - now;
    const retriesInMs = reportInMs + timing.retries * timing.retryMs;
    const isBacked = Math.min(retriesInMs, 2 * sleepAlarmMs(timing)) < tickInMs;
    return now >= this.#awakeUntil && retriesInMs > 0 && reportInMs < tickInMs && isBacked;
  }
}

/** The pause between the alarms of a sleeping object. Where reports are too rare to keep it in memory, alarms do that. */
export function sleepAlarmMs({ renewMs }: LeaseTiming): number {
  return LONGEST_PAUSE * renewMs > KEEPS_MEMORY_MS ? KEEPS_MEMORY_MS : BACKSTOP_ALARM_MS;
}
