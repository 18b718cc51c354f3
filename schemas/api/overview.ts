/** The verdicts of all clusters of a coordinator. */
import * as z from 'zod';
import { nameSchema } from '../names.ts';
import { createAccessTokenSchema } from './access.ts';
import { roles } from './roles.ts';

/** Worst first. An UNKNOWN cluster may be down. */
export const overviewLevels = ['DOWN', 'UNKNOWN', 'DEGRADED', 'OK'] as const;

const clusterVerdictSchema = z.object({
  name: nameSchema,
  level: z.enum(overviewLevels),
  summary: z.string(),
  /** When the cluster was evaluated; null if it never was. */
  at: z.iso.datetime().nullable(),
  /** Why the level is UNKNOWN: `unpublished`, `expired`, `starting`, `standby` or `unavailable`. */
  cause: z.string().optional(),
});
export type ClusterVerdict = z.infer<typeof clusterVerdictSchema>;

export const overviewSchema = z.object({
  schema: z.literal('holdfast/overview/v1'),
  at: z.iso.datetime(),
  /** The caller's role: `admin` for the administrator's token, `viewer` for an overview token. */
  role: z.enum(roles),
  /** Worst first, then by name. */
  clusters: z.array(clusterVerdictSchema),
});
export type Overview = z.infer<typeof overviewSchema>;

/** An overview token reads the verdicts and metrics of all clusters, and nothing else. */
export const createOverviewTokenSchema = createAccessTokenSchema.pick({ name: true, ttlMs: true });
