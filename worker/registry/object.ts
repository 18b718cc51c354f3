/** The list of clusters, in one object of its own. */
import { DurableObject } from 'cloudflare:workers';
import { type Deletion, MAX_DELETIONS } from '../../schemas/api/backup.ts';
import { insert, iso, keysOf, type Migration, migrate, select, versionOf } from '../cluster/index.ts';

const migrations: readonly Migration[] = [
  {
    version: 1,
    statements: ['CREATE TABLE cluster (name TEXT PRIMARY KEY, created_at INTEGER NOT NULL) WITHOUT ROWID'],
  },
];

/** Not a migration, so that an older release can still open the database. */
const DELETIONS =
  'CREATE TABLE IF NOT EXISTS deletion (seq INTEGER PRIMARY KEY, name TEXT NOT NULL, at INTEGER NOT NULL, who TEXT NOT NULL)';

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
  async remove(name: string, at: number, who: string): Promise<Deletion> {
    const { sql } = this.ctx.storage;
    this.ctx.storage.transactionSync(() => {
      sql.exec('DELETE FROM cluster WHERE name = ?', name);
      sql.exec(DELETIONS);
      const { seq } = insert<{ seq: number }>(sql, 'deletion', { name, at, who }, 'RETURNING seq').one();
      sql.exec('DELETE FROM deletion WHERE seq <= ?', seq - MAX_DELETIONS);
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
