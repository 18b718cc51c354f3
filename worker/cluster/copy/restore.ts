/** Replaces a cluster's database with a backup (decision 0032). */

import { newEvent } from '../../../messages/events/index.ts';
import type { RestoreResult } from '../../../schemas/api/backup.ts';
import { type CopiedRow, type CopyPage, rowsIn } from '../../../schemas/api/copy.ts';
import { MAX_STORED_EVENTS } from '../../../schemas/limits.ts';
import { type Durable, emptyState, iso, lostOperationEvents, restoredFrom, timedOf } from '../../decide/index.ts';
import { AccessTokens } from '../access-tokens.ts';
import { clusterMigrations, latestVersion, versionOf } from '../migrations/index.ts';
import { Records } from '../records.ts';
import { done, type Result, refuse } from '../result.ts';
import { type Database, keysOf, type Sql, select } from '../sql.ts';
import { ClusterStorage } from '../storage.ts';
import { historyIn } from './copy-on-disk.ts';
import { LOCAL_TABLES } from './source.ts';
import { readRows, takePages, writeChanges } from './target.ts';

/** Append-only tables. They are kept if they continue the backup's, so that a restore erases no history. */
const LOGS = ['event', 'incident', 'decision', 'audit'];

/** What a restore would do. */
export interface RestorePlan {
  readonly result: Omit<RestoreResult, 'schema' | 'cluster' | 'dryRun' | 'removedWebhooks'>;
  /** The current state, if the coordinator has the same cluster. */
  readonly present: Durable | null;
  /** Tables that keep their current rows. */
  readonly kept: readonly string[];
  /** The time of the backup by the coordinator's clock, from the audit line that the backup wrote. */
  readonly takenAt: number;
}

/** Changes nothing. The plan holds until the database is written again. */
export function planRestore(database: Database, name: string, pages: readonly CopyPage[]): Result<RestorePlan> {
  const { sql } = database;
  const version = pages[0]?.version ?? 0;
  const known = latestVersion(clusterMigrations);
  if (version > known)
    return refuse(
      'not-possible',
      `the backup is of a newer release (data of version ${version}, this coordinator reads up to ${known}): upgrade the coordinator first`,
    );
  const [cluster] = rowsIn(pages, 'cluster', 'id');
  if (cluster === undefined) return refuse('invalid-value', 'the backup has no cluster in it');
  if (cluster.name !== name)
    return refuse('invalid-value', `the backup is of the cluster ${cluster.name}, not ${name}`);
  const opened = new ClusterStorage(database).open();
  if (opened.kind === 'copy')
    return refuse(
      'not-possible',
      `this coordinator has a standby’s copy of ${name}: \`holdfast cluster delete\` it first`,
    );
  const existing = opened.kind === 'open' ? opened.durable : null;
  const isSame = opened.kind !== 'absent' && historyIn(sql) === cluster.history;
  const isEmpty = existing?.revision === 0 && Object.keys(existing.nodes).length === 0;
  if (opened.kind !== 'absent' && !isSame && !isEmpty)
    return refuse(
      'cluster-exists',
      `the backup is of another cluster with the name ${name}, and does not know this cluster’s nodes: \`holdfast cluster delete ${name}\` first, or restore onto another coordinator`,
    );
  const present = isSame ? existing : null;
  const newest = newestIn(pages, 'event');
  const keepsLogs = present !== null && continues(sql, newest);
  const tokens = rowsIn(pages, 'access_token', 'id');
  const valid = new Set(present === null ? [] : new AccessTokens(sql).list().map(({ id }) => id));
  const missing = tokens.filter(({ id }) => !valid.has(String(id))).map((token) => String(token.name));
  const replaced = present !== null ? 'same' : existing !== null ? 'empty' : 'unreadable';
  return done({
    present,
    takenAt: Math.max(...[newest, newestIn(pages, 'audit')].map(({ at }) => Number(at ?? 0))),
    kept: [
      ...(present === null ? [] : ['access_token', 'join_token']),
      ...(present === null || hasLaterKey(sql, pages) ? [] : ['cluster_key']),
      ...(keepsLogs ? LOGS : []),
    ],
    result: {
      replaces: opened.kind === 'absent' ? 'nothing' : replaced,
      revision: Number(cluster.revision),
      replacedRevision: existing?.revision ?? null,
      keepsLogs,
      restoredTokens: present === null ? missing : [],
      revokedTokens: present === null ? [] : missing,
    },
  });
}

/**
 * Writes and migrates the backup, and marks the data as restored. Call it in a transaction, then restart the object.
 * @returns the sequence number of the last event before the restore.
 */
export function writeBackup(database: Database, pages: readonly CopyPage[], plan: RestorePlan, now: number): number {
  const { sql } = database;
  const storage = new ClusterStorage(database);
  const taken = pages.map((page) => ({
    ...page,
    changes: page.changes.filter(({ table }) => isTaken(plan, table)),
  }));
  if (isInPlace(sql, pages, plan)) {
    for (const table of keysOf(sql).keys())
      if (!plan.kept.includes(table) && !LOCAL_TABLES.includes(table)) sql.exec(`DELETE FROM ${table}`);
    writeChanges(
      sql,
      taken.flatMap(({ changes }) => changes),
    );
  } else {
    const kept = plan.kept.map((table) => readRows(sql, table));
    takePages(sql, clusterMigrations, taken);
    // this migrates the tables to the version of the kept rows
    storage.open();
    writeChanges(sql, kept);
  }
  const opened = storage.open();
  if (opened.kind !== 'open') throw new Error('its tables hold no cluster');
  // the webhooks' object subscribes again after restoring its part
  storage.setFollowed(false);
  const newest = new Records(sql).newestEvent();
  const before = opened.durable;
  const backup = { ...emptyState(before.cluster, before.history, '', now), durable: before };
  const after = restoredFrom(backup, plan.present, plan.takenAt, now);
  const takenAt = iso(plan.takenAt);
  const event = newEvent(now, 'coordinator.restored/backup', { takenAt, revision: before.revision });
  const dropped = plan.present === null ? [] : lostOperationEvents(timedOf(plan.present), after, now);
  storage.save({ before, after, effects: [{ kind: 'event', event }, ...dropped], tick: false });
  return newest;
}

/** Whether the backup's rows of this table are written. Its join tokens never are: one may have been used since. */
export const isTaken = ({ kept }: RestorePlan, table: string): boolean =>
  table !== 'join_token' && !kept.includes(table);

/** Whether the tables stay, so that the logs are not written again: Cloudflare counts each row. */
export function isInPlace(sql: Sql, pages: readonly CopyPage[], { present }: RestorePlan): boolean {
  return present !== null && pages[0]?.version === versionOf(sql);
}

function newestIn(pages: readonly CopyPage[], log: string): CopiedRow {
  return rowsIn(pages, log, 'seq').reduce((a, b) => (Number(a.seq) > Number(b.seq) ? a : b), {});
}

/** True if the coordinator's log has this event, or has trimmed it. */
function continues(sql: Sql, { seq = 0, at }: CopiedRow): boolean {
  const [own] = select<{ at: number }>(sql, 'SELECT at FROM event WHERE seq = ?', seq);
  return own === undefined ? new Records(sql).newestEvent() - Number(seq) >= MAX_STORED_EVENTS : own.at === at;
}

/** True if the backup has a successor of the coordinator's key. Otherwise the nodes trust the coordinator's. */
function hasLaterKey(sql: Sql, pages: readonly CopyPage[]): boolean {
  const [own] = select<{ fingerprint: string }>(sql, 'SELECT fingerprint FROM cluster_key ORDER BY seq DESC LIMIT 1');
  const saved = rowsIn(pages, 'cluster_key', 'seq').find(({ fingerprint }) => fingerprint === own?.fingerprint);
  return saved?.pkcs8 === null;
}
