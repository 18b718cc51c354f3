/** Replication to a standby: the rows of a cluster's databases, in pages (worker/cluster/copy/). */
import * as z from 'zod';

const valueSchema = z.union([z.string(), z.number(), z.null()]);
const keySchema = z.union([z.string(), z.number()]);

/** A cluster's databases, each in its own Durable Object. */
export const COPIED_PARTS = ['cluster', 'webhooks'] as const;
export type CopiedPart = (typeof COPIED_PARTS)[number];

export const copyPageSchema = z.object({
  schema: z.literal('holdfast/copy/v1'),
  /** The database's schema version. */
  version: z.int(),
  /** A full snapshot starts with this page, and replaces all earlier pages. */
  anew: z.boolean(),
  /** The replica is consistent after this page. */
  whole: z.boolean(),
  /** Pass as `after` for the next page. */
  next: z.string(),
  /** To be written in this order. */
  changes: z.array(
    z.object({
      table: z.string(),
      columns: z.array(z.string()),
      rows: z.array(z.array(valueSchema)),
      /** Keys of deleted rows. */
      gone: z.array(keySchema),
    }),
  ),
});
export type CopyPage = z.infer<typeof copyPageSchema>;
export type CopiedChange = CopyPage['changes'][number];

/** The pages that a standby writes at once, up to one that is `whole`. */
export const takenPagesSchema = z.array(copyPageSchema).min(1);

export type CopiedRow = Readonly<Record<string, z.infer<typeof valueSchema> | undefined>>;

/** The rows that a table has after these pages. @param key its key column. */
export function rowsIn(pages: readonly CopyPage[], table: string, key: string): CopiedRow[] {
  const found = new Map<unknown, CopiedRow>();
  for (const { columns, rows, gone } of pages.flatMap(({ changes }) => changes.filter((one) => one.table === table))) {
    for (const one of gone) found.delete(one);
    for (const values of rows) {
      const row = Object.fromEntries(columns.map((column, place) => [column, values[place]]));
      found.set(row[key], row);
    }
  }
  return [...found.values()];
}

/** A standby's poll interval for the list of clusters. */
export const STANDBY_LIST_MS = 5_000;
/** A standby's pause between two polls of a cluster, which batches its changes. */
export const STANDBY_PAUSE_MS = 1_000;
