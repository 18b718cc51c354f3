/**
 * Cloudflare's limits and prices, from its documentation of December 2026; none was measured. Sources are paths below
 * https://developers.cloudflare.com/. All limits apply per account.
 */

/** The metered quantities of Durable Objects. */
export const MEASURES = ['rowsWritten', 'requests', 'durationGbS', 'rowsRead'] as const;
export type Measure = (typeof MEASURES)[number];
export type Amounts = Readonly<Record<Measure, number>>;

export const PLANS = ['free', 'paid'] as const;
/** @param setting the variable CLOUDFLARE_PLAN. */
export const planNamed = (setting: string) => PLANS.find((plan) => plan === setting.trim().toLowerCase());

export const DAY_MS = 86_400_000;

/** durable-objects/platform/pricing/. Past one of these, operations of that kind fail until 00:00 UTC. Setting an alarm writes a row. */
export const FREE_A_DAY: Amounts = { rowsWritten: 100_000, requests: 100_000, durationGbS: 13_000, rowsRead: 5e6 };

/** workers/platform/limits/: the CPU time of one request in the front Worker. A Durable Object has 30 s on either plan. */
export const FREE_CPU_MS = 10;

/** durable-objects/platform/pricing/ and workers/platform/pricing/. */
export const PAID_A_MONTH = {
  baseUsd: 5,
  days: 30,
  included: { rowsWritten: 50e6, requests: 1e6, durationGbS: 400_000, rowsRead: 25e9 },
  usdPerMillion: { rowsWritten: 1, requests: 0.15, durationGbS: 12.5, rowsRead: 0.001 },
} as const satisfies { baseUsd: number; days: number; included: Amounts; usdPerMillion: Amounts };

/** workers/platform/limits/: fetches on the free plan, and how many may await a response at once on any plan. */
export const PER_INVOCATION = { subrequests: 50, connections: 6 } as const;

/** durable-objects/platform/pricing/: so many incoming WebSocket messages are billed as one request. Outgoing ones are free. */
export const MESSAGES_PER_REQUEST = 20;

/** durable-objects/platform/pricing/: an object is billed for this memory while it runs, or while a timer or a request is pending. */
export const OBJECT_GB = 0.128;

/** durable-objects/concepts/durable-object-lifecycle/: an object with nothing pending loses its memory after this time without an event. */
export const HIBERNATES_AFTER_MS = 10_000;

/**
 * workers/observability/logs/workers-logs/: each invocation is a log event, also that for a WebSocket message. The page announces prices by volume
 * from December 2026 (observability/pricing/); `freeBytesADay` is what others quote from that second page.
 */
export const LOGS = { freeEventsADay: 200_000, freeBytesADay: 0.5e9 } as const;

/** Conservative guesses. A Worker's clock stands still while it computes, and Cloudflare publishes no write latency. */
export const ESTIMATES = {
  /** Handling of one request or message. */
  handlingMs: 5,
  /** From a write to its confirmation. */
  writeMs: 40,
  /** The usage of the webhooks' object for one wake-up with its deliveries. */
  webhooksWoken: { rowsWritten: 15, requests: 2, durationGbS: OBJECT_GB, rowsRead: 50 },
  logEventBytes: 4_000,
} as const;

/** @returns an amount for each measure. */
export function amountsOf(amount: (measure: Measure) => number): Amounts {
  return {
    rowsWritten: amount('rowsWritten'),
    requests: amount('requests'),
    durationGbS: amount('durationGbS'),
    rowsRead: amount('rowsRead'),
  };
}

export const NOTHING: Amounts = amountsOf(() => 0);

/** The paid plan's monthly bill at this daily usage. Cloudflare may round overage up to whole millions. */
export function monthlyUsd(perDay: Amounts): number {
  const { baseUsd, days, included, usdPerMillion } = PAID_A_MONTH;
  const beyond = (measure: Measure) => Math.max(0, days * perDay[measure] - included[measure]);
  return MEASURES.reduce<number>((usd, measure) => usd + (beyond(measure) / 1e6) * usdPerMillion[measure], baseUsd);
}

/** The last 00:00 UTC, when the daily limits were reset. */
export const midnightBefore = (at: number): number => at - (at % DAY_MS);
