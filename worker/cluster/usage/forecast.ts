/** Computes the usage, projection and limit warning for `status`. Pure. */
import type { Usage } from '../../../schemas/api/usage.ts';
import {
  type Amounts,
  DAY_MS,
  FREE_A_DAY,
  MEASURES,
  type Measure,
  midnightBefore,
  monthlyUsd,
  planNamed,
} from '../../../schemas/cloudflare.ts';
import type { Account } from './ledger.ts';

/**
 * @param unreported what this cluster has used since the account was added up.
 * @param setting the variable CLOUDFLARE_PLAN. Anything but `paid` counts as the free plan, so that a typing error silences no warning.
 */
export function usageOf(account: Account, unreported: Amounts, setting: string, now: number): Usage {
  const named = planNamed(setting);
  const plan = named ?? 'free';
  const { perDay } = account;
  const resetsAt = midnightBefore(now) + DAY_MS;
  const isOfToday = account.at >= midnightBefore(now);
  const used = (measure: Measure) => (isOfToday ? account.used[measure] : 0) + unreported[measure];
  const shown = (measure: Measure) => ({
    used: Math.round(100 * used(measure)) / 100,
    forecast: perDay === null ? null : Math.round(used(measure) + (perDay[measure] * (resetsAt - now)) / DAY_MS),
    perDay: perDay === null ? null : Math.round(perDay[measure]),
    limit: plan === 'free' ? FREE_A_DAY[measure] : null,
  });
  const [first] = MEASURES.flatMap((measure) => {
    const at = reachedAt(used(measure), perDay?.[measure] ?? 0, FREE_A_DAY[measure], now);
    return at === null ? [] : [{ measure, at }];
  }).toSorted((a, b) => a.at - b.at);
  return {
    plan,
    ...(named === undefined ? { unknownPlan: setting } : {}),
    clusters: Math.max(1, isOfToday ? account.clusters : 0),
    resetsAt: new Date(resetsAt).toISOString(),
    measures: {
      rowsWritten: shown('rowsWritten'),
      requests: shown('requests'),
      durationGbS: shown('durationGbS'),
      rowsRead: shown('rowsRead'),
    },
    ...(perDay === null ? {} : { monthlyUsd: Math.round(100 * monthlyUsd(perDay)) / 100 }),
    ...(plan === 'free' && first !== undefined
      ? { exceeds: { measure: first.measure, at: new Date(first.at).toISOString() } }
      : {}),
  };
}

/** When the limit is reached at this pace: today, or else tomorrow. Null: on neither day. */
function reachedAt(used: number, perDay: number, limit: number, now: number): number | null {
  if (used >= limit) return now;
  const resetsAt = midnightBefore(now) + DAY_MS;
  const today = now + ((limit - used) / perDay) * DAY_MS;
  if (today < resetsAt) return today;
  return perDay > limit ? resetsAt + (limit / perDay) * DAY_MS : null;
}
