/** A standby's copy of a cluster, and its promotion. */
import { type CopyPage, rowsIn } from '../../../schemas/api/copy.ts';
import { MAX_STORED_EVENTS } from '../../../schemas/limits.ts';
import { isLaterSnapshot, type RecoverySnapshot } from '../../../schemas/wire/recovery-snapshot.ts';
import { iso } from '../../decide/index.ts';
import { clusterMigrations, latestVersion } from '../migrations/index.ts';
import { done, type Result, refuse } from '../result.ts';
import { type Database, keysOf, type Sql, select } from '../sql.ts';
import { takePages } from './target.ts';

/** This table marks a copy. `version` is the real schema version, `at` the time when the copy was last complete. */
const MARK =
  'CREATE TABLE standby (id INTEGER PRIMARY KEY CHECK (id = 1), version INTEGER NOT NULL, at INTEGER NOT NULL)';
/** Replaces the schema version, so that a release without standbys does not open the copy as a cluster. */
const NO_VERSION = 1_000_000;
/** How often `at` is updated while the data does not change. */
const WRITE_AT_MS = 60_000;

type Copy = { readonly version: number; readonly at: number };

/** @returns null if the database is not a copy. */
export function copyIn(sql: Sql): Copy | null {
  if (!keysOf(sql).has('standby')) return null;
  return select<Copy>(sql, 'SELECT version, at FROM standby')[0] ?? null;
}

/** Why a standby refuses other requests. */
export function standbyText(at: number): string {
  return `this coordinator is a standby: it has a copy of the cluster, of ${iso(at)}, answers no node and changes nothing. If the other coordinator is lost for good: \`holdfast coordinator adopt\` with this URL, on a node`;
}

/** Writes pages. Refuses to replace the copy with older data, or with another cluster. */
export function writeCopy(database: Database, pages: readonly CopyPage[], at: number): Result<null> {
  const { sql } = database;
  const version = pages.at(-1)?.version ?? 0;
  const known = latestVersion(clusterMigrations);
  if (version > known)
    return refuse(
      'not-possible',
      `the coordinator is of a newer release than this standby (data of version ${version}, not ${known}), and the copy stays as it is: upgrade the standby`,
    );
  const copy = copyIn(sql);
  const isFullCopy = pages.some((page) => page.anew);
  if (copy === null && !isFullCopy) return refuse('not-possible', 'there is no copy yet to apply these changes to');
  const reason = copy === null || !isFullCopy ? undefined : divergence(sql, pages);
  if (reason !== undefined)
    return refuse(
      'not-possible',
      `${reason}. The copy stays as it is; to follow that coordinator nevertheless, delete the copy (\`holdfast cluster delete\` with the URL of the standby), or start the standby with an empty data directory`,
    );
  const isChanged = isFullCopy || pages.some(({ changes }) => changes.length > 0);
  if (copy !== null && !isChanged && at - copy.at < WRITE_AT_MS) return done(null);
  database.transactionSync(() => {
    takePages(sql, clusterMigrations, pages);
    if (isFullCopy) {
      sql.exec(MARK);
      sql.exec('UPDATE schema_version SET version = ?', NO_VERSION);
    }
    sql.exec('INSERT OR REPLACE INTO standby (id, version, at) VALUES (1, ?, ?)', version, at);
  });
  return done(null);
}

/** Promotes the copy. Call it in a transaction. The tables keep the primary's schema version. */
export function endCopy(sql: Sql): void {
  const copy = copyIn(sql);
  if (copy === null) return;
  sql.exec('UPDATE schema_version SET version = ?', copy.version);
  sql.exec('DROP TABLE standby');
}

/**
 * Compares a node's recovery snapshot with the copy. Every change of a snapshot also logs an event, so a copy with a
 * later event includes it.
 * @returns the snapshot if it is newer; otherwise one with the copy's version and no revision.
 */
export function newerThanCopy(sql: Sql, snapshot: RecoverySnapshot): Result<RecoverySnapshot> {
  if (snapshot.history !== historyIn(sql))
    return refuse(
      'cluster-exists',
      `this standby has a copy of another cluster ${snapshot.cluster}; nothing was changed. Start the new coordinator with an empty data directory`,
    );
  const query = 'SELECT generation, (SELECT coalesce(max(at), 0) FROM event) AS at FROM cluster';
  const { generation, at } = sql.exec<{ generation: number; at: number }>(query).one();
  const version = `${generation}.${at}.${'0'.repeat(16)}`;
  return done(isLaterSnapshot(snapshot.version, version) ? snapshot : { ...snapshot, version, revision: 0 });
}

/** Why the pages do not continue the copy, or undefined. They have to include the copy's newest event. */
function divergence(sql: Sql, pages: readonly CopyPage[]): string | undefined {
  const [cluster] = rowsIn(pages, 'cluster', 'id');
  if (cluster?.history !== historyIn(sql))
    return 'the coordinator has another cluster of this name, which was recreated';
  const [last] = select<{ seq: number; at: number }>(sql, 'SELECT seq, at FROM event ORDER BY seq DESC LIMIT 1');
  if (last === undefined) return undefined;
  const eventTimes = new Map(rowsIn(pages, 'event', 'seq').map(({ seq, at }) => [Number(seq), at]));
  const at = eventTimes.get(last.seq);
  const isForgotten = at === undefined && Math.max(0, ...eventTimes.keys()) - last.seq >= MAX_STORED_EVENTS;
  return at === last.at || isForgotten
    ? undefined
    : 'the coordinator’s data was rolled back to an older state, and the copy is newer';
}

export const historyIn = (sql: Sql) => select<{ history: string }>(sql, 'SELECT history FROM cluster')[0]?.history;
