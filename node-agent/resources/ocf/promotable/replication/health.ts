/** The latest unbroken run of successful probes or monitors of a primary. Times are of the node's clock. */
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
  /** Undefined: no probe has succeeded in it. */
  readonly timeline: string | undefined;
  readonly since: number;
  readonly until: number;
  /** Oldest first. Only the first may be older than the lag that a standby is allowed. */
  readonly marks: readonly Mark[];
}

export function withProbe(before: HealthyRun | undefined, timeline: string, position: number, at: number): HealthyRun {
  const mark = { position, at };
  if (before?.timeline !== timeline || at - before.until > LONGEST_GAP_MS)
    return { timeline, since: at, until: at, marks: [mark] };
  const oldest = before.marks.findLastIndex((one) => at - one.at >= STANDBY_LAG_MS);
  return { ...before, until: at, marks: [...before.marks.slice(Math.max(oldest, 0)), mark] };
}

/** For a monitor that has succeeded while the probe fails. */
export function withMonitor(before: HealthyRun | undefined, at: number): HealthyRun {
  if (before === undefined) return { timeline: undefined, since: at, until: at, marks: [] };
  return { ...before, until: Math.max(before.until, at) };
}

export const spanMs = (from: number, to: number): number => Math.min(Math.max(to - from, 0), MAX_SPAN_MS);

export function healthBy({ since, until, marks: [mark] }: HealthyRun, now: number): Health {
  return {
    agoMs: spanMs(until, now),
    forMs: spanMs(since, until),
    ...(mark && { mark: { position: mark.position, ageMs: spanMs(mark.at, until) } }),
  };
}
