/**
 * The tables of a cluster. Writes are synchronous, one transaction for each event. The runtime's output gate holds back every answer until
 * they are on disk.
 */
import type { Operation } from '../../schemas/api/api.ts';
import { type Config, NO_RULES } from '../../schemas/document/config.ts';
import { LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import {
  MAX_STORED_DECISIONS,
  MAX_STORED_EVENTS,
  MAX_STORED_OPERATIONS,
  MAX_STORED_REVISIONS,
} from '../../schemas/limits.ts';
import { DEFAULT_POLICY } from '../../schemas/resources/index.ts';
import type { RecoverySnapshot } from '../../schemas/wire/recovery-snapshot.ts';
import {
  type Durable,
  type Effect,
  type GroupRecord,
  type NewDecision,
  type NewEvent,
  type NodeRecord,
  onTrial,
  type Restored,
} from '../decide/index.ts';
import { AccessTokens } from './access-tokens.ts';
import { copyIn, endCopy, newerThanCopy } from './copy/copy-on-disk.ts';
import { rebuildIncidents, trackIncidents } from './incident-spans.ts';
import {
  clusterMigrations,
  INCIDENTS_SINCE,
  latestVersion,
  migrate,
  newerDatabaseText,
  versionOf,
} from './migrations/index.ts';
import { DRILL_REPORTS } from './records.ts';
import type { Result } from './result.ts';
import { type Database, insert, type Sql, select } from './sql.ts';

/** Old rows are deleted in batches of this size: a full table then needs no extra statement for each new row. */
const TRIM_BATCH = 128;

const CLUSTER_KEYS = ['history', 'generation', 'revision', 'restored'] as const;
type ClusterRow = { name: string; history: string; generation: number; revision: number; restored: string | null };

/** The opening events of open incidents, which are not trimmed unless their group was removed. */
const OPENINGS_TO_KEEP =
  'SELECT opening FROM incident WHERE closing IS NULL AND service_group IN (SELECT name FROM service_group)';

/** True if the cluster has webhooks, whose object has to be woken for new events. */
export const hasWebhooks = (sql: Sql): boolean =>
  sql.exec<{ followed: number }>('SELECT followed FROM cluster').one().followed === 1;

/** Adds the keys that an older version did not store. */
function complete(stored: Config): Config {
  const groups = Object.entries(stored.groups).map(([name, group]) => {
    const resources = group.resources.map((resource) => ({ ...resource, policy: resource.policy ?? DEFAULT_POLICY }));
    return [name, { ...NO_RULES, ...group, resources }] as const;
  });
  return { ...stored, labels: stored.labels ?? {}, groups: Object.fromEntries(groups) };
}

/** What one event changed, or several that share a write. */
export interface Change {
  readonly before: Durable;
  readonly after: Durable;
  readonly effects: readonly Effect[];
  /** Write at least one row, so that renewals which change nothing else depend on a write too (protocol.md C5). */
  readonly tick: boolean;
  /** The time to store in that row, which the next instance reads as `allHeldAt`. Absent if unknown. */
  readonly heldAt?: number;
  /** The document, if this change applies one. */
  readonly document?: { readonly text: string; readonly at: number };
}

export type NotOpen =
  | { readonly kind: 'absent' }
  /** A standby's copy of the cluster, as of the time `at`. */
  | { readonly kind: 'copy'; readonly at: number }
  | { readonly kind: 'unusable'; readonly detail: string };

export class ClusterStorage {
  readonly #storage: Database;
  readonly sql: Sql;

  constructor(storage: Database) {
    this.#storage = storage;
    this.sql = storage.sql;
  }

  /** Migrates the tables and reads the cluster. Makes no tables where there is no cluster, and leaves the copy of a standby as it is. */
  open(): NotOpen | { readonly kind: 'open'; readonly durable: Durable } {
    const copy = copyIn(this.sql);
    if (copy !== null) return { kind: 'copy', at: copy.at };
    const version = versionOf(this.sql);
    if (version === 0) return { kind: 'absent' };
    const known = latestVersion(clusterMigrations);
    if (version > known) return { kind: 'unusable', detail: newerDatabaseText(version, known) };
    if (version < known)
      this.#storage.transactionSync(() => {
        migrate(this.sql, clusterMigrations);
        // this code expects the newest tables, so it cannot be part of a migration
        if (version < INCIDENTS_SINCE) rebuildIncidents(this.sql);
      });
    const durable = this.#load();
    return durable === null ? { kind: 'absent' } : { kind: 'open', durable };
  }

  /**
   * Promotes a standby's copy. The cluster then waits for the nodes' reports, because the primary may still be alive.
   * @returns the node's recovery snapshot, without anything that is older than the copy.
   */
  endCopy(snapshot: RecoverySnapshot, now: number): Result<RecoverySnapshot> {
    const kept = newerThanCopy(this.sql, snapshot);
    if (!kept.ok) return kept;
    const ofLeases = "SELECT max(json_extract(record, '$.lease.leaseMs')) AS longest FROM service_group";
    const { longest } = this.sql.exec<{ longest: number | null }>(ofLeases).one();
    const longestLeaseMs = Math.max(longest ?? 0, LEASE_PROFILES.default.leaseMs);
    const restored: Restored = { since: now, reported: [], longestLeaseMs, confirmed: false, gathers: { spare: '' } };
    this.#storage.transactionSync(() => {
      endCopy(this.sql);
      this.sql.exec('UPDATE cluster SET restored = ?', JSON.stringify(restored));
    });
    return kept;
  }

  create(durable: Durable, createdAt: number, event: NewEvent): void {
    this.#storage.transactionSync(() => {
      migrate(this.sql, clusterMigrations);
      const { cluster: name, history, generation, revision } = durable;
      insert(this.sql, 'cluster', { id: 1, name, history, generation, revision, created_at: createdAt });
      this.addEvent(event);
    });
  }

  createdAt(): number {
    return this.sql.exec<{ created_at: number }>('SELECT created_at FROM cluster').one().created_at;
  }

  /** The last saved `heldAt`, if any. The first release stored a commit counter in that row, and copies omit it. */
  heldAt(): number | undefined {
    return select<{ n: number }>(this.sql, 'SELECT n FROM tick, cluster WHERE n > created_at')[0]?.n;
  }

  setFollowed(followed: boolean): void {
    this.sql.exec('UPDATE cluster SET followed = ?', followed ? 1 : 0);
  }

  /** One transaction around several writes; nests. */
  transaction<T>(body: () => T): T {
    return this.#storage.transactionSync(body);
  }

  /** Stores a change, whole or not at all. */
  save(change: Change): void {
    this.#storage.transactionSync(() => {
      const { before, after } = change;
      // the value must change: SQLite does not write a page that stays the same
      if (change.tick) this.sql.exec('UPDATE tick SET n = ?1 - (n = ?1)', change.heldAt ?? 0);
      for (const effect of change.effects) this.#record(effect, after);
      this.#saveCluster(before, after);
      this.#saveRecords('node', 'name', 'record', before.nodes, after.nodes);
      this.#saveRecords('service_group', 'name', 'record', before.groups, after.groups);
      this.#saveRecords('highest_epoch', 'service_group', 'epoch', before.highestEpochs, after.highestEpochs);
      // a finished operation is stored by its effect (#record)
      for (const [id, operation] of Object.entries(after.operations))
        if (before.operations[id] !== operation) this.#putOperation(operation, false);
      if (change.document !== undefined) this.#addRevision(after, change.document.text, change.document.at);
      else if (after.revision !== before.revision) this.#repeatRevision(before.revision, after.revision, null);
    });
  }

  #load(): Durable | null {
    const [cluster] = select<ClusterRow>(this.sql, 'SELECT * FROM cluster');
    if (cluster === undefined) return null;
    const { name, history, generation, revision, restored } = cluster;
    const operations = this.#loadRecords<Operation>('SELECT id AS name, record FROM operation WHERE finished = 0');
    const backTo = onTrial({ operations })?.trial.backTo;
    return {
      cluster: name,
      history,
      generation,
      revision,
      config: this.#loadConfig(revision) ?? null,
      ...(backTo === undefined ? {} : { fallback: this.#loadConfig(backTo) }),
      nodes: this.#loadRecords<NodeRecord>('SELECT name, record FROM node'),
      groups: this.#loadRecords<GroupRecord>('SELECT name, record FROM service_group'),
      operations,
      restored: JSON.parse(restored ?? 'null') as Restored | null,
      highestEpochs: this.#loadRecords<number>(
        'SELECT service_group AS name, CAST(epoch AS TEXT) AS record FROM highest_epoch',
      ),
    };
  }

  #loadConfig(revision: number): Config | undefined {
    const [stored] = select<{ config: string }>(this.sql, 'SELECT config FROM revision WHERE revision = ?', revision);
    return stored === undefined ? undefined : complete(JSON.parse(stored.config) as Config);
  }

  /** @param query selects a `name` and a JSON `record`. */
  #loadRecords<T>(query: string): Record<string, T> {
    const rows = select<{ name: string; record: string }>(this.sql, query);
    return Object.fromEntries(rows.map((row) => [row.name, JSON.parse(row.record) as T]));
  }

  #saveCluster(before: Durable, after: Durable): void {
    if (CLUSTER_KEYS.every((key) => before[key] === after[key])) return;
    const query = 'UPDATE cluster SET history = ?, generation = ?, revision = ?, restored = ?';
    const restored = after.restored === null ? null : JSON.stringify(after.restored);
    this.sql.exec(query, after.history, after.generation, after.revision, restored);
  }

  /** Writes the records whose reference changed and deletes those that are gone. */
  #saveRecords<T>(
    table: string,
    key: string,
    column: string,
    before: Readonly<Record<string, T>>,
    after: Readonly<Record<string, T>>,
  ): void {
    if (before === after) return;
    for (const [name, record] of Object.entries(after)) {
      if (before[name] === record) continue;
      const row = { [key]: name, [column]: typeof record === 'number' ? record : JSON.stringify(record) };
      insert(this.sql, table, row, `ON CONFLICT (${key}) DO UPDATE SET ${column} = excluded.${column}`);
    }
    for (const name of Object.keys(before))
      if (!(name in after)) this.sql.exec(`DELETE FROM ${table} WHERE ${key} = ?`, name);
  }

  #putOperation(operation: Operation, finished: boolean): void {
    const row = { id: operation.id, finished: finished ? 1 : 0, record: JSON.stringify(operation) };
    const ending =
      'ON CONFLICT (id) DO UPDATE SET finished = excluded.finished, record = excluded.record RETURNING seq';
    const { seq } = insert<{ seq: number }>(this.sql, 'operation', row, ending).one();
    this.#trim('operation', 'seq', seq, MAX_STORED_OPERATIONS, `AND finished = 1 AND seq NOT IN (${DRILL_REPORTS})`);
  }

  #record(effect: Effect, { groups }: Durable): void {
    switch (effect.kind) {
      case 'event':
        this.addEvent(effect.event, groups[effect.event.group ?? '']?.lastServedAt);
        return;
      case 'decision':
        this.#addDecision(effect.decision);
        return;
      case 'answering':
        this.sql.exec(
          `UPDATE decision SET running_at = ?, record = json_set(record, '$.starts', json(?))
           WHERE kind = 'grant' AND service_group = ? AND epoch = ? AND running_at IS NULL`,
          effect.at,
          JSON.stringify(effect.starts),
          effect.group,
          effect.epoch,
        );
        return;
      case 'operation':
        this.#putOperation(effect.operation, effect.operation.state !== 'running');
        return;
      case 'renamed':
        this.#rename(effect.groups);
        new AccessTokens(this.sql).renameGroups(
          new Map([...effect.groups].filter(([from]) => !effect.replaced.includes(from))),
        );
        return;
      case 'rolled-back':
        this.#repeatRevision(effect.backTo, effect.revision, effect.at);
        return;
      case 'nudge':
        return;
      default:
        effect satisfies never;
    }
  }

  /** Renames groups in open incidents and in decisions. Events keep the old name. */
  #rename(groups: ReadonlyMap<string, string>): void {
    const names = JSON.stringify(Object.fromEntries(groups));
    // if a group takes the name of a removed group, delete the removed group's open incident
    this.sql.exec(
      `DELETE FROM incident WHERE closing IS NULL AND service_group IN (SELECT value FROM json_each(?1))
       AND service_group NOT IN (SELECT key FROM json_each(?1))`,
      names,
    );
    // in two steps: groups may have swapped names, and a name may have only one open incident at any moment
    this.sql.exec(
      `UPDATE incident SET service_group = '>' || (SELECT value FROM json_each(?1) WHERE key = service_group)
       WHERE closing IS NULL AND service_group IN (SELECT key FROM json_each(?1))`,
      names,
    );
    this.sql.exec("UPDATE incident SET service_group = substr(service_group, 2) WHERE service_group LIKE '>%'");
    this.sql.exec(
      `UPDATE decision SET service_group = (SELECT value FROM json_each(?1) WHERE key = service_group)
       WHERE service_group IN (SELECT key FROM json_each(?1))`,
      names,
    );
  }

  /** Call it in a transaction. */
  addEvent(event: NewEvent, lastServedAt?: number): void {
    const { at, kind, severity, node = null, group = null, resource = null, epoch = null, detail, id = null } = event;
    const code = event.code ?? null;
    const params = event.params === undefined ? null : JSON.stringify(event.params);
    const row = { at, kind, severity, node, service_group: group, resource, epoch, code, params, detail, agent_id: id };
    const ending = 'ON CONFLICT DO NOTHING RETURNING seq';
    const [added] = insert<{ seq: number }>(this.sql, 'event', row, ending).toArray();
    if (added === undefined) return;
    const { seq } = added;
    trackIncidents(this.sql, { seq, ...row }, lastServedAt);
    this.#trim('event', 'seq', seq, MAX_STORED_EVENTS, `AND seq NOT IN (${OPENINGS_TO_KEEP})`);
    this.#trim('incident', 'opening', seq, MAX_STORED_EVENTS, `AND opening NOT IN (${OPENINGS_TO_KEEP})`);
  }

  #addDecision(decision: NewDecision): void {
    const { at, group: service_group, kind, node, epoch } = decision;
    const row = { at, service_group, kind, node, epoch, record: JSON.stringify(decision) };
    const { seq } = insert<{ seq: number }>(this.sql, 'decision', row, 'RETURNING seq').one();
    this.#trim('decision', 'seq', seq, MAX_STORED_DECISIONS);
  }

  #addRevision({ revision, config }: Durable, document: string, at: number): void {
    insert(this.sql, 'revision', { revision, at, document, config: JSON.stringify(config) });
    this.sql.exec('DELETE FROM revision WHERE revision <= ?', revision - MAX_STORED_REVISIONS);
  }

  /** Copies a revision to a new number, unless that exists. @param at null keeps the original time. */
  #repeatRevision(from: number, revision: number, at: number | null): void {
    this.sql.exec(
      `INSERT INTO revision (revision, at, document, config)
       SELECT ?, coalesce(?, at), document, config FROM revision WHERE revision = ? ON CONFLICT DO NOTHING`,
      revision,
      at,
      from,
    );
  }

  /** Deletes what exceeds the limit whenever the newest sequence number completes a batch. */
  #trim(table: string, key: string, newest: number, limit: number, condition = ''): void {
    if (newest % TRIM_BATCH !== 0) return;
    this.sql.exec(`DELETE FROM ${table} WHERE ${key} <= ? ${condition}`, newest - limit);
  }
}
