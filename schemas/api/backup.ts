/** A backup, which is a full snapshot of a cluster (copy.ts), and the responses to a restore and a deletion. */
import * as z from 'zod';
import { nameSchema } from '../names.ts';
import { copyPageSchema } from './copy.ts';

/** As JSON, before compression. Below the 100 MB that Cloudflare accepts as the body of a request. */
export const MAX_BACKUP_BYTES = 96_000_000;

/** Records of deleted clusters that a coordinator keeps. */
export const MAX_DELETIONS = 100;

const wholeCopySchema = z
  .array(copyPageSchema)
  .refine(
    (pages) => pages.findLastIndex(({ anew }) => anew) === 0 && pages.at(-1)?.whole === true,
    'must be the pages of one full snapshot: only the first has `anew`, the last has `whole`',
  )
  .meta({ minItems: 1, description: 'All pages that `readBackup` returned for this part, in order.' });

export const backupSchema = z.object({
  schema: z.literal('holdfast/backup/v1'),
  /** The pages of the cluster's database. */
  cluster: wholeCopySchema,
  /** The pages of the database of its webhooks. */
  webhooks: wholeCopySchema,
});
export type Backup = z.infer<typeof backupSchema>;

export const restoredSchema = z.object({
  schema: z.literal('holdfast/restored/v1'),
  cluster: nameSchema,
  dryRun: z.boolean(),
  /**
   * The coordinator's previous data under this name. `same`: the backup's cluster. `empty`: another cluster without
   * nodes or document. `unreadable`: data of a newer release.
   */
  replaces: z.enum(['nothing', 'same', 'empty', 'unreadable']),
  /** The revision in the backup. */
  revision: z.int(),
  /** The coordinator's previous revision. Null if it had no readable one. */
  replacedRevision: z.int().nullable(),
  /** True if the coordinator's events and audit log extend the backup's, and are kept. Otherwise they are replaced. */
  keepsLogs: z.boolean(),
  /** Names of tokens that become valid again. The coordinator cannot know whether they were revoked since. */
  restoredTokens: z.array(z.string()),
  /** Names of tokens in the backup that the coordinator no longer had. They stay revoked. */
  revokedTokens: z.array(z.string()),
  /** Ids of webhooks that the backup lacks, and that are removed. */
  removedWebhooks: z.array(z.string()),
  /**
   * In a dry run on Cloudflare's free plan, if the estimated row writes exceed today's remaining quota. `spare` is the
   * limit minus the forecast for 00:00 UTC.
   */
  exceedsFreePlan: z.object({ rows: z.int(), spare: z.int() }).optional(),
});
export type RestoreResult = z.infer<typeof restoredSchema>;

/** The audit of a cluster is deleted with it, so the coordinator keeps this record. */
export const deletionSchema = z.object({ name: nameSchema, deletedAt: z.iso.datetime(), by: z.string() });
export type Deletion = z.infer<typeof deletionSchema>;

export const clusterDeletedSchema = z.object({
  schema: z.literal('holdfast/cluster-deleted/v1'),
  ...deletionSchema.shape,
});

/** The response to `dryRun`: the cluster could be deleted now. */
export const deletableSchema = z.object({
  schema: z.literal('holdfast/cluster-deletable/v1'),
  name: nameSchema,
  /** `copy`: this coordinator is a standby. `nothing`: an earlier deletion has removed the data already. */
  has: z.enum(['cluster', 'copy', 'unreadable', 'nothing']),
  nodes: z.array(nameSchema),
  /** Hosts of standbys, which keep their copies. */
  standbys: z.array(z.string()),
});
export type Deletable = z.infer<typeof deletableSchema>;

export const deletionResponseSchema = z.union([clusterDeletedSchema, deletableSchema]);
