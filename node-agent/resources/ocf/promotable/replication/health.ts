/** The latest unbroken run of successful probes of a primary. Times are of the node's clock. */
import {
  MAX_SPAN_MS,
  REPLICATION_PROBE_MS,
  REPLICATION_PROBE_TIMEOUT_MS,
  STANDBY_LAG_MS,
} from '../../../../../schemas/limits.ts';
import type { Health } from '../../../../../schemas/wire/replication.ts';

/** A longer time without a successful probe breaks the run. */
export const LONGEST_GAP_MS = 2 * REPLICATION_PROBE_MS + REPLICATION_PROBE_TIMEOUT_MS;

interface Mark {
  readonly position: number;
  readonly at: number;
}

export interface HealthyRun {
  readonly timeline: string;
  readonly since: number;
  readonly until: number;
  /** Oldest first. Only the first may be older than the lag that a standby is allowed. */
  readonly marks: readonly [Mark, ...Mark[]];
}

export function withProbe(before: HealthyRun | undefined, timeline: string, position: number, at: number): HealthyRun {
  const mark = { position, at };
  if (before?.timeline !== timeline || at - before.until > LONGEST_GAP_MS)
    return { timeline, since: at, until: at, marks: [mark] };
  const oldest = before.marks.findLast((one) => at - one.at >= STANDBY_LAG_MS) ?? before.marks[0];
  return { ...before, until: at, marks: [oldest, ...before.marks.filter((one) => one.at > oldest.at), mark] };
}

export const spanMs = (from: number, to: number): number => Math.min(Math.max(to - from, 0), MAX_SPAN_MS);

export function healthBy({ since, until, marks: [{ position, at }] }: HealthyRun, now: number): Health {
  return { agoMs: spanMs(until, now), forMs: spanMs(since, until), mark: { position, ageMs: spanMs(at, until) } };
}
