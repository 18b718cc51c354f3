/** The list of clusters, their published verdicts and the overview tokens, in one object of its own. */
import { DurableObject } from 'cloudflare:workers';
import type { AccessToken, CreateAccessToken } from '../../schemas/api/access.ts';
import { type Deletion, MAX_DELETIONS } from '../../schemas/api/backup.ts';
import type { Tombstone } from '../../schemas/wire/session.ts';
import {
  AccessTokens,
  done,
  insert,
  iso,
  keysOf,
  type Migration,
  migrate,
  newSecret,
  type Presented,
  type Publication,
  type Result,
  realTime,
  refuse,
  select,
  versionOf,
} from '../cluster/index.ts';

const migrations: readonly Migration[] = [
  {
    version: 1,
    statements: ['CREATE TABLE cluster (name TEXT PRIMARY KEY, created_at INTEGER NOT NULL) WITHOUT ROWID'],
  },
];

/** Not migrations, so that an older release can still open the database. */
const DELETIONS =
  'CREATE TABLE IF NOT EXISTS deletion (seq INTEGER PRIMARY KEY, name TEXT NOT NULL, at INTEGER NOT NULL, who TEXT NOT NULL)';
const TOMBSTONES =
  'CREATE TABLE IF NOT EXISTS tombstone (fingerprint TEXT PRIMARY KEY, signature TEXT NOT NULL) WITHOUT ROWID';
const PUBLICATIONS = `CREATE TABLE IF NOT EXISTS publication (name TEXT PRIMARY KEY, level TEXT NOT NULL,
  summary TEXT NOT NULL, at INTEGER NOT NULL, ttl_ms INTEGER, metrics BLOB NOT NULL) WITHOUT ROWID`;
const TOKENS = `CREATE TABLE IF NOT EXISTS access_token (id TEXT PRIMARY KEY, name TEXT NOT NULL UNIQUE, role TEXT NOT NULL,
  groups TEXT, secret_sha256 TEXT NOT NULL, created_at INTEGER NOT NULL, expires_at INTEGER NOT NULL) WITHOUT ROWID`;

type Published = (Omit<Publication, 'metrics'> & { metrics?: ArrayBuffer }) | { name: string; at: null };

export class Registry extends DurableObject<unknown> {
  constructor(ctx: DurableObjectState, env: unknown) {
    super(ctx, env);
    // An empty registry creates no tables.
    if (versionOf(ctx.storage.sql) > 0) ctx.storage.transactionSync(() => migrate(ctx.storage.sql, migrations));
  }

  /** Adds a cluster. Idempotent. */
  async add(name: string, createdAt: number): Promise<void> {
    this.ctx.storage.transactionSync(() => {
      migrate(this.ctx.storage.sql, migrations);
      insert(this.ctx.storage.sql, 'cluster', { name, created_at: createdAt }, 'ON CONFLICT DO NOTHING');
    });
  }

  /** Removes a cluster, and records who deleted it. */
  async remove(name: string, at: number, who: string, tombstone: Tombstone | null): Promise<Deletion> {
    const { sql } = this.ctx.storage;
    this.ctx.storage.transactionSync(() => {
      sql.exec('DELETE FROM cluster WHERE name = ?', name);
      sql.exec(PUBLICATIONS);
      sql.exec('DELETE FROM publication WHERE name = ?', name);
      sql.exec(DELETIONS);
      const { seq } = insert<{ seq: number }>(sql, 'deletion', { name, at, who }, 'RETURNING seq').one();
      sql.exec('DELETE FROM deletion WHERE seq <= ?', seq - MAX_DELETIONS);
      sql.exec(TOMBSTONES);
      if (tombstone) insert(sql, 'tombstone', { ...tombstone }, 'ON CONFLICT DO NOTHING');
    });
    return { name, deletedAt: iso(at), by: who };
  }

  /** Newest first. */
  async deletions(): Promise<Deletion[]> {
    const { sql } = this.ctx.storage;
    if (!keysOf(sql).has('deletion')) return [];
    const rows = select<{ name: string; at: number; who: string }>(sql, 'SELECT * FROM deletion ORDER BY seq DESC');
    return rows.map(({ name, at, who }) => ({ name, deletedAt: iso(at), by: who }));
  }

  /** @returns the signature, if a cluster with this key was deleted. Tombstones never expire: a node may be off for years. */
  async tombstone(fingerprint: string): Promise<string | undefined> {
    const { sql } = this.ctx.storage;
    if (!keysOf(sql).has('tombstone')) return undefined;
    const query = 'SELECT signature FROM tombstone WHERE fingerprint = ?';
    return select<{ signature: string }>(sql, query, fingerprint)[0]?.signature;
  }

  async has(name: string): Promise<boolean> {
    if (versionOf(this.ctx.storage.sql) === 0) return false;
    return this.ctx.storage.sql.exec('SELECT 1 FROM cluster WHERE name = ?', name).toArray().length > 0;
  }

  /** One call for both lists: a standby polls them all day, and each call is billed. */
  async list(): Promise<{ listed: { name: string; createdAt: number }[]; deleted: Deletion[] }> {
    if (versionOf(this.ctx.storage.sql) === 0) return { listed: [], deleted: [] };
    const query = 'SELECT name, created_at AS createdAt FROM cluster ORDER BY name';
    const listed = select<{ name: string; createdAt: number }>(this.ctx.storage.sql, query);
    return { listed, deleted: await this.deletions() };
  }

  /** Also accepts an unregistered name: a cluster is registered after its object has started. */
  async publish({ name, level, summary, at, ttlMs, metrics }: Publication): Promise<void> {
    const { sql } = this.ctx.storage;
    sql.exec(PUBLICATIONS);
    sql.exec('INSERT OR REPLACE INTO publication VALUES (?, ?, ?, ?, ?, ?)', name, level, summary, at, ttlMs, metrics);
  }

  /** Drops a verdict that was evaluated before this time. */
  async withdraw(name: string, before: number): Promise<void> {
    this.ctx.storage.sql.exec(PUBLICATIONS);
    this.ctx.storage.sql.exec('DELETE FROM publication WHERE name = ? AND at < ?', name, before);
  }

  /** A row for every cluster, sorted by name. */
  async publications(withMetrics: boolean): Promise<Published[]> {
    const { sql } = this.ctx.storage;
    if (versionOf(sql) === 0) return [];
    sql.exec(PUBLICATIONS);
    const columns = `name, level, summary, at, ttl_ms AS ttlMs${withMetrics ? ', metrics' : ''}`;
    return select<Published>(sql, `SELECT ${columns} FROM cluster LEFT JOIN publication USING (name) ORDER BY name`);
  }

  #tokens(): AccessTokens {
    this.ctx.storage.sql.exec(TOKENS);
    return new AccessTokens(this.ctx.storage.sql);
  }

  async tokens(): Promise<AccessToken[]> {
    return this.#tokens().list();
  }

  /** @returns null if the token is unknown, revoked or expired. */
  async holderOf(presented: Presented): Promise<AccessToken | null> {
    return this.#tokens().check(presented, realTime.now());
  }

  async createToken(
    wanted: Pick<CreateAccessToken, 'name' | 'ttlMs'>,
  ): Promise<Result<{ token: AccessToken; secret: string }>> {
    const secret = newSecret('hfa1');
    const added = this.#tokens().add({ ...wanted, role: 'viewer' }, secret, realTime.now());
    return added.ok ? done({ token: added.value, secret: secret.text }) : added;
  }

  async revokeToken(which: string): Promise<Result<null>> {
    if (this.#tokens().revoke(which) !== null) return done(null);
    return refuse('token-unknown', `no overview token ${which}; \`holdfast token list --overview\` shows them`);
  }
}
