/** Texts about Cloudflare's limits, for `status`, the dashboard, events and errors. */
import type { Usage } from '../schemas/api/usage.ts';
import { MEASURES, type Measure, PAID_A_MONTH } from '../schemas/cloudflare.ts';
import { count } from '../schemas/phrases.ts';
import { noteOf, type Style, TERMINAL, type Wording } from './note.ts';

const NAMES: Readonly<Record<Measure, string>> = {
  rowsWritten: 'rows written',
  requests: 'requests',
  durationGbS: 'GB-s of duration',
  rowsRead: 'rows read',
};

const REMEDIES: Readonly<Record<Measure, string>> = {
  rowsWritten: 'write `lease: wan` in the documents, or keep fewer clusters on this coordinator',
  requests: 'close dashboards, scrape metrics less often, and see that no proxy blocks the WebSockets of the nodes',
  durationGbS: 'close dashboards and `holdfast watch`, or do without a standby: each keeps a cluster awake',
  rowsRead: 'close dashboards and scrape metrics less often',
};

/** `86,400` */
export const amountText = (amount: number | null): string =>
  amount === null ? '-' : String(Math.round(amount)).replace(/\B(?=(\d{3})+$)/g, ',');

/** `Cloudflare, free plan, 2 clusters` */
export function usageTitle({ plan, clusters }: Usage): string {
  return `Cloudflare, ${plan} plan, ${count(clusters, 'cluster')}`;
}

/** Each measure with its name. */
export function usageRows({ measures }: Usage) {
  return MEASURES.map((measure) => ({ measure, name: NAMES[measure], ...measures[measure] }));
}

/** Caveats to show with the figures. */
export function usageRemarks({ plan, monthlyUsd, incomplete, unknownPlan, measures }: Usage): string[] {
  return [
    ...(measures.rowsWritten.forecast === null ? ['a forecast follows after some minutes of counting'] : []),
    ...(plan === 'paid' && monthlyUsd !== undefined ? [`a month at this pace costs $${monthlyUsd.toFixed(2)}`] : []),
    ...(incomplete === true ? ['the count of all clusters could not be read, so these figures may be too low'] : []),
    ...(unknownPlan === undefined
      ? []
      : [`CLOUDFLARE_PLAN is “${unknownPlan}”, neither free nor paid, so the free plan is assumed`]),
  ];
}

export function isExceededToday({ exceeds, resetsAt }: Usage): boolean {
  return exceeds !== undefined && exceeds.at < resetsAt;
}

/** @returns undefined unless a limit is forecast to be reached. */
export function exceedsText(usage: Usage): string | undefined {
  return usage.exceeds && noteOf(exceedsWording(usage, usage.exceeds, TERMINAL)).text;
}

export function exceedsWording(
  usage: Usage,
  { measure, at }: NonNullable<Usage['exceeds']>,
  { stress }: Pick<Style, 'stress'>,
): Wording {
  const { used, limit } = usage.measures[measure];
  const when = `${isExceededToday(usage) ? 'today' : 'tomorrow'} at about ${at.slice(11, 16)} UTC`;
  return {
    title: `Cloudflare’s free plan runs out ${when}`,
    cause: `it allows ${amountText(limit)} ${NAMES[measure]} a day, and ${amountText(used)} are used`,
    effect: `from then until 00:00 UTC groups keep running, but ${stress('nothing fails over')}`,
    fix: { advice: usageAdvice(usage) },
  };
}

export function usageAdvice({ exceeds, monthlyUsd = PAID_A_MONTH.baseUsd }: Usage): string {
  const pay = `take the Workers Paid plan (about $${Math.ceil(monthlyUsd)} a month) and set CLOUDFLARE_PLAN to paid (docs/coordinator.md#plans)`;
  return exceeds === undefined ? pay : `${REMEDIES[exceeds.measure]}; or ${pay}`;
}

/** The message for a caller if the error means that a limit of Cloudflare's free plan is exhausted. */
export function usedUpText(error: Error): string | undefined {
  if (!/Durable Objects free tier/.test(error.message)) return undefined;
  return 'a daily limit of Cloudflare’s free plan is used up: until 00:00 UTC groups keep running, but nothing fails over; the Workers Paid plan lifts the limit (docs/coordinator.md#plans)';
}
