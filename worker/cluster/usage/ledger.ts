/** Adds up what the clusters of a coordinator have used today, and works out their pace. Pure. */
import {
  type Amounts,
  amountsOf,
  DAY_MS,
  ESTIMATES,
  type Measure,
  midnightBefore,
  NOTHING,
  OBJECT_GB,
} from '../../../schemas/cloudflare.ts';

/** A span ends with the first report after this time. Reports come every five minutes (reporter.ts), with jitter. */
const SPAN_MS = 4.5 * 60_000;
/** The pace is that of the last hour. */
const SPANS = 12;
/** The busiest spans are excluded from the pace: a failover or restore does not repeat all day, and may cover two. */
const BURST_SPANS = 2;
/** A cluster in use reports every few minutes (reporter.ts). After this time without a report it counts as idle. */
const IDLE_MS = 15 * 60_000;

interface Span {
  readonly ms: number;
  readonly used: Amounts;
}

/** What one cluster has used. */
export interface Entry {
  /** The time of the cluster's last report. */
  readonly at: number;
  /** The usage on the day of `at`. */
  readonly used: Amounts;
  /** Recent usage, oldest first. Only the last span may be shorter than SPAN_MS. */
  readonly spans: readonly Span[];
}

/** What all clusters have used. */
export interface Account {
  readonly at: number;
  /** The number of clusters with usage today. */
  readonly clusters: number;
  readonly used: Amounts;
  /** The usage of a whole day at the current pace; null with too little data. */
  readonly perDay: Amounts | null;
}

/** Adds what the ledger's own object uses for one report, with so many entries to read. */
export function withCostOfEntering(amounts: Amounts, entries: number): Amounts {
  const own = { rowsWritten: 1, requests: 1, durationGbS: (ESTIMATES.writeMs / 1_000) * OBJECT_GB, rowsRead: entries };
  return amountsOf((measure) => amounts[measure] + own[measure]);
}

/** Enters what a cluster has used in the last `countedMs`. */
export function entered(before: Entry | undefined, amounts: Amounts, countedMs: number, now: number): Entry {
  const today = midnightBefore(now);
  const kept = before !== undefined && midnightBefore(before.at) === today ? before.used : NOTHING;
  const shareOfToday = Math.min(1, (now - today) / Math.max(1, countedMs));
  const used = amountsOf((measure) => kept[measure] + shareOfToday * amounts[measure]);
  if (before === undefined || now - before.at >= IDLE_MS)
    return { at: now, used, spans: [{ ms: Math.max(0, countedMs), used: amounts }] };
  // the time since the last report includes that in which the object did not run
  const open = before.spans.find((span) => !isWhole(span)) ?? { ms: 0, used: NOTHING };
  const newest = {
    ms: open.ms + Math.max(0, now - before.at),
    used: amountsOf((measure) => open.used[measure] + amounts[measure]),
  };
  return { at: now, used, spans: [...before.spans.filter(isWhole).slice(1 - SPANS), newest] };
}

const isWhole = ({ ms }: Span): boolean => ms >= SPAN_MS;

/** What a whole day of these spans uses, without the busiest. */
function paceOf(spans: readonly Span[], measure: Measure): number {
  const rate = ({ ms, used }: Span) => used[measure] / ms;
  const steady = spans.toSorted((a, b) => rate(b) - rate(a)).slice(BURST_SPANS);
  return (DAY_MS * sum(steady, ({ used }) => used[measure])) / sum(steady, ({ ms }) => ms);
}

export function accountOf(entries: readonly Entry[], now: number): Account {
  const today = midnightBefore(now);
  const active = entries.filter(({ at }) => now - at < IDLE_MS);
  const ofToday = entries.filter(({ at }) => at >= today);
  const paced = active.map(({ spans }) => spans.filter(isWhole)).filter(({ length }) => length > BURST_SPANS);
  return {
    at: now,
    clusters: ofToday.length,
    used: amountsOf((measure) => sum(ofToday, ({ used }) => used[measure])),
    perDay: paced.length === 0 ? null : amountsOf((measure) => sum(paced, (spans) => paceOf(spans, measure))),
  };
}

/** True if an entry no longer affects today's usage or the pace. */
export const isOutdated = ({ at }: Entry, now: number): boolean => at < midnightBefore(now) && now - at >= IDLE_MS;

function sum<T>(items: readonly T[], of: (item: T) => number): number {
  return items.reduce((total, item) => total + of(item), 0);
}
