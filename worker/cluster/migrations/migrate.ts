/** Numbered migrations of a SQLite-backed object. Version 0 is a database without tables. */
import { insert, type Sql, select } from '../sql.ts';

export interface Migration {
  /** Counts from 1 without gaps. Once released, a migration is never edited: write the next one. */
  readonly version: number;
  /** SQL only: called code could change later, and would then alter a released migration. */
  readonly statements: readonly string[];
}

/** The database was written by a newer release than this code. */
export const newerDatabaseText = (found: number, known: number): string =>
  `the stored data is of schema version ${found}, this coordinator knows versions up to ${known}: run the newer release again; nothing was changed`;

/** @returns the version of the database, 0 if it has no tables. Writes nothing. */
export function versionOf(sql: Sql): number {
  const table = sql.exec("SELECT name FROM sqlite_master WHERE type = 'table' AND name = 'schema_version'").toArray();
  if (table.length === 0) return 0;
  const [row] = select<{ version: number }>(sql, 'SELECT version FROM schema_version');
  return row?.version ?? 0;
}

/** The version that a list of migrations leads to. */
export function latestVersion(migrations: readonly Migration[]): number {
  return migrations.at(-1)?.version ?? 0;
}

/**
 * Brings the database to the newest version; call it inside a transaction.
 * @throws if the database is newer than the list.
 */
export function migrate(sql: Sql, migrations: readonly Migration[]): void {
  const found = versionOf(sql);
  const known = latestVersion(migrations);
  if (found > known) throw new Error(newerDatabaseText(found, known));
  if (found === known) return;
  for (const migration of migrations) {
    if (migration.version <= found) continue;
    for (const statement of migration.statements) sql.exec(statement);
  }
  sql.exec(
    'CREATE TABLE IF NOT EXISTS schema_version (id INTEGER PRIMARY KEY CHECK (id = 1), version INTEGER NOT NULL)',
  );
  insert(sql, 'schema_version', { id: 1, version: known }, 'ON CONFLICT (id) DO UPDATE SET version = excluded.version');
}
