/** Writes the pages of a complete copy, for a standby or a restore. */
import type { CopiedChange, CopyPage } from '../../../schemas/api/copy.ts';
import { type Migration, migrate } from '../migrations/index.ts';
import { keysOf, type Sql, select } from '../sql.ts';
import { changeOf } from './source.ts';

/** This table is local to the coordinator, and survives a full copy (known-standbys.ts). */
const STANDBYS = 'known_standby';

/** Writes pages, idempotently. Call it in a transaction. @param more creates the unversioned tables. */
export function takePages(
  sql: Sql,
  migrations: readonly Migration[],
  pages: readonly CopyPage[],
  more: () => void = () => {},
): void {
  const from = pages.findLastIndex(({ anew }) => anew);
  const first = pages[from];
  if (first !== undefined) {
    for (const table of keysOf(sql).keys()) if (table !== STANDBYS) sql.exec(`DROP TABLE ${table}`);
    // use the source's schema version, which may be older than this release's
    if (first.version > 0) {
      const known = migrations.filter(({ version }) => version <= first.version);
      migrate(sql, known);
      more();
    }
  }
  const changes = pages.slice(Math.max(0, from)).flatMap((page) => page.changes);
  writeChanges(sql, changes);
}

/** All rows of a table, to be written again after {@link takePages}. */
export function readRows(sql: Sql, table: string): CopiedChange {
  return changeOf(table, select(sql, `SELECT * FROM ${table}`), []);
}

/** Writes rows into the existing tables. */
export function writeChanges(sql: Sql, changes: readonly CopiedChange[]): void {
  const tables = new Map([...keysOf(sql)].map(([table, key]) => [table, { key, columns: columnsOf(sql, table) }]));
  for (const { table, columns, rows, gone } of changes) {
    const known = tables.get(table);
    // a newer release may add an optional table without raising the schema version
    if (known === undefined) continue;
    const strange = columns.find((column) => !known.columns.has(column));
    if (strange !== undefined) throw new Error(`${table} has no column ${strange}`);
    if (gone.length > 0)
      sql.exec(`DELETE FROM ${table} WHERE ${known.key} IN (SELECT value FROM json_each(?))`, JSON.stringify(gone));
    const query = `INSERT OR REPLACE INTO ${table} (${columns.join(', ')}) VALUES (${columns.map(() => '?').join(', ')})`;
    for (const row of rows) sql.exec(query, ...row);
  }
}

function columnsOf(sql: Sql, table: string): ReadonlySet<string> {
  const columns = select<{ name: string }>(sql, 'SELECT name FROM pragma_table_info(?)', table);
  return new Set(columns.map(({ name }) => name));
}
