/** The list of clusters, in one object of its own. */
import { DurableObject } from 'cloudflare:workers';
import { type Deletion, MAX_DELETIONS } from '../../schemas/api/backup.ts';
import type { Tombstone } from '../../schemas/wire/session.ts';
import { insert, iso, keysOf, type Migration, migrate, select, versionOf } from '../cluster/index.ts';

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
}
