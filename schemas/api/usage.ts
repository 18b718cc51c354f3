/** Today's usage of Cloudflare's quotas; messages/usage.ts has the texts. */
import * as z from 'zod';
import { MEASURES, PLANS } from '../cloudflare.ts';

const measuredSchema = z.object({
  /** Since 00:00 UTC, to two decimals. */
  used: z.number(),
  /** By the next 00:00 UTC, at the pace of the last half hour. Null in the first minutes of counting. */
  forecast: z.int().nullable(),
  /** In a whole day at that pace. */
  perDay: z.int().nullable(),
  /** For one day; null on the paid plan. */
  limit: z.int().nullable(),
});

/** The coordinator's own count over all its clusters. Other Workers of the account share the limits, uncounted. */
export const usageSchema = z.object({
  plan: z.enum(PLANS),
  /** An invalid value of CLOUDFLARE_PLAN. The free plan is assumed. */
  unknownPlan: z.string().optional(),
  clusters: z.int(),
  resetsAt: z.iso.datetime(),
  measures: z.object({
    rowsWritten: measuredSchema,
    requests: measuredSchema,
    durationGbS: measuredSchema,
    rowsRead: measuredSchema,
  }),
  /** The price of a month at this pace on the paid plan, in US dollars. Absent in the first minutes of counting. */
  monthlyUsd: z.number().optional(),
  /** The limit that is reached first at this pace, today or tomorrow. Absent if none is, or on the paid plan. */
  exceeds: z.object({ measure: z.enum(MEASURES), at: z.iso.datetime() }).optional(),
  /** The ledger of all clusters did not answer, so the figures may be too low. */
  incomplete: z.literal(true).optional(),
});
export type Usage = z.infer<typeof usageSchema>;
