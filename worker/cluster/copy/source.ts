/**
 * Change tracking for standbys. Every write of the object passes through here. After a standby's first poll, the keys
 * of changed rows are kept in memory, so that later polls read only those rows.
 */
import type { CopiedChange, CopyPage } from '../../../schemas/api/copy.ts';
import { realTime, type Time } from '../clock.ts';
import { randomHex } from '../encoding.ts';
import { versionOf } from '../migrations/index.ts';
import { type Database, keysOf, type Rows, rowsOf, type Sql, type SqlValue, select } from '../sql.ts';
import { Waiters } from '../waiters.ts';

/** A page ends with the row that exceeds this size. */
const PAGE_CHARACTERS = 512 * 1024;
/** Standbys that may wait for changes at once. */
const MAX_WAITING = 8;
/** Rows per read, and the assumed row size before the first read. */
const BATCH = 64;
const LONG_ROW = 64 * 1024;
/** Read one row at a time: each has up to 2 MB, and Cloudflare limits the result of a call to 32 MiB. */
const HUGE_ROWS = 'revision';
/** The limit of tracked rows. A standby that lags further starts a full copy. */
const MAX_CHANGED = 10_000;

/** Not copied: the renewal tick, the schema version (a field of each page), and local standby and restore state. */
export const LOCAL_TABLES: readonly string[] = [
  'tick',
  'schema_version',
  'known_standby',
  'standby',
  'unfinished_restore',
];

const WRITE = /^\s*(?:INSERT INTO|UPDATE|DELETE FROM)\s+(\w+)/;
const MAKES_TABLE = /^\s*(?:CREATE|ALTER|DROP)\s/;

type Key = string | number;
type Row = Record<string, SqlValue>;

interface Changed {
  readonly table: string;
  readonly key: Key;
  readonly n: number;
}

/** A standby's position. During the full copy, it has `table` up to `key`. Changes after `n` follow. */
interface Cursor {
  readonly n: number;
  readonly table?: string;
  readonly key?: string;
}

type Batch = { readonly cursor: Cursor; readonly changes: CopiedChange[] };

/** A database that tracks its changes. */
export class CopySource implements Database {
  readonly sql: Sql = { exec: (query, ...bindings) => this.#exec(query, bindings) };
  readonly #storage: Database;
  readonly #waiting: Waiters;
  /** The key column of each table; null while tracking is off, before the first poll. */
  #keys: ReadonlyMap<string, string> | null = null;
  #version = 0;
  /** Identifies the series of change numbers, which restarts with each object. */
  #series = '';
  #newest = 0;
  /** Changes up to this one are forgotten. */
  #forgotten = 0;
  /** The newest change of each row, oldest first. */
  readonly #rows = new Map<string, Changed>();

  constructor(storage: Database, time: Time = realTime) {
    this.#waiting = new Waiters(MAX_WAITING, time);
    this.#storage = storage;
  }

  transactionSync<T>(body: () => T): T {
    return this.#storage.transactionSync(body);
  }

  #exec<T extends Row>(query: string, bindings: (SqlValue | undefined)[]): Rows<T> {
    const { sql } = this.#storage;
    if (this.#keys === null) return sql.exec<T>(query, ...bindings);
    if (MAKES_TABLE.test(query)) this.#forget();
    const table = WRITE.exec(query)?.[1] ?? '';
    const key = this.#keys?.get(table);
    if (key === undefined) return sql.exec<T>(query, ...bindings);
    const returning = /\sRETURNING\s/.test(query) ? query : `${query} RETURNING ${key}`;
    const rows = sql.exec<T>(returning, ...bindings).toArray();
    for (const row of rows) this.#note(table, row[key]);
    // the waiters resume only after the transaction has ended
    if (rows.length > 0) this.#waiting.wake('changed');
    return rowsOf(rows, query);
  }

  /** Forces a full copy after a schema change. */
  #forget(): void {
    this.#keys = null;
    this.#rows.clear();
    this.#newest += 1;
    this.#forgotten = this.#newest;
  }

  #note(table: string, key: SqlValue | undefined): void {
    if (typeof key !== 'string' && typeof key !== 'number')
      throw new Error(`a write to ${table} does not return its key`);
    const id = `${table} ${key}`;
    this.#newest += 1;
    this.#rows.delete(id);
    this.#rows.set(id, { table, key, n: this.#newest });
    if (this.#rows.size <= MAX_CHANGED) return;
    const [oldest] = this.#rows;
    if (oldest === undefined) return;
    this.#rows.delete(oldest[0]);
    this.#forgotten = oldest[1].n;
  }

  /** True if this cursor is at the newest change. */
  isCurrent(after: string | null): boolean {
    const cursor = this.#parseCursor(after);
    return cursor !== null && cursor.table === undefined && cursor.n === this.#newest;
  }

  /** Waits for a change. @returns false on timeout. */
  async changed(withinMs: number): Promise<boolean> {
    return await this.#waiting.wait('changed', withinMs);
  }

  /** @param after the `next` cursor of the previous page; null for the first. */
  page(after: string | null): CopyPage {
    const known = this.#parseCursor(after);
    if (known === null) this.#begin();
    const keys = this.#keys ?? new Map<string, string>();
    const [first] = keys.keys();
    let cursor: Cursor = known ?? { n: this.#newest, ...(first === undefined ? {} : { table: first }) };
    const changes: CopiedChange[] = [];
    let size = 0;
    let longest = { table: '', size: LONG_ROW };
    while (size < PAGE_CHARACTERS && (cursor.table !== undefined || cursor.n < this.#newest)) {
      const { table } = cursor;
      if (table !== undefined && table !== longest.table) longest = { table, size: LONG_ROW };
      const limit = Math.min(table === HUGE_ROWS ? 1 : BATCH, Math.ceil((PAGE_CHARACTERS - size) / longest.size));
      const read = table === undefined ? this.#changesAfter(cursor.n, keys) : this.#rowsAfter(cursor, keys, limit);
      cursor = read.cursor;
      changes.push(...read.changes);
      const sizes = read.changes.flatMap(({ rows }) => rows.map(sizeOf));
      size += sizes.reduce((sum, one) => sum + one, 0);
      if (table !== undefined) longest = { table, size: Math.max(1, ...sizes) };
    }
    return {
      schema: 'holdfast/copy/v1',
      version: this.#version,
      anew: known === null,
      whole: cursor.table === undefined && cursor.n === this.#newest,
      next: [this.#series, cursor.n, ...(cursor.table === undefined ? [] : [cursor.table, cursor.key ?? ''])].join(' '),
      changes,
    };
  }

  #begin(): void {
    this.#keys = new Map([...keysOf(this.#storage.sql)].filter(([table]) => !LOCAL_TABLES.includes(table)));
    this.#version = versionOf(this.#storage.sql);
    if (this.#series === '') this.#series = randomHex(8);
  }

  /** @returns null if a full copy is needed. */
  #parseCursor(after: string | null): Cursor | null {
    const [, series, n = '', table, key] = /^(\w+) (\d+)(?: (\w+) (.*))?$/.exec(after ?? '') ?? [];
    if (this.#keys === null || series !== this.#series) return null;
    if (Number(n) < this.#forgotten || Number(n) > this.#newest) return null;
    if (table === undefined) return { n: Number(n) };
    return this.#keys.has(table) ? { n: Number(n), table, key: key ?? '' } : null;
  }

  /** Rows of a table beyond a key. */
  #rowsAfter({ n, table = '', key = '' }: Cursor, keys: ReadonlyMap<string, string>, limit: number): Batch {
    const column = keys.get(table) ?? '';
    const beyond = key === '' ? '' : `WHERE ${column} > ?`;
    const rows = select<Row>(
      this.#storage.sql,
      `SELECT * FROM ${table} ${beyond} ORDER BY ${column} LIMIT ?`,
      ...(key === '' ? [] : [key]),
      limit,
    );
    const names = [...keys.keys()];
    const next = names[names.indexOf(table) + 1];
    const changes = rows.length === 0 ? [] : [changeOf(table, rows, [])];
    if (rows.length === limit) return { cursor: { n, table, key: String(rows.at(-1)?.[column]) }, changes };
    return { cursor: { n, ...(next === undefined ? {} : { table: next }) }, changes };
  }

  /** The next rows that have changed, as they are now. */
  #changesAfter(after: number, keys: ReadonlyMap<string, string>): Batch {
    const batch: Changed[] = [];
    const isFull = () => batch.length === BATCH || batch.at(-1)?.table === HUGE_ROWS;
    for (const changed of this.#rows.values()) {
      if (changed.n > after) batch.push(changed);
      if (isFull()) break;
    }
    const changes = [...Map.groupBy(batch, ({ table }) => table)].map(([table, ones]) => {
      const column = keys.get(table) ?? '';
      const wanted = ones.map(({ key }) => key);
      const query = `SELECT * FROM ${table} WHERE ${column} IN (SELECT value FROM json_each(?))`;
      const rows = select<Row>(this.#storage.sql, query, JSON.stringify(wanted));
      const found = new Set(rows.map((row) => row[column]));
      const gone = wanted.filter((key) => !found.has(key));
      return changeOf(table, rows, gone);
    });
    return { cursor: { n: isFull() ? (batch.at(-1)?.n ?? this.#newest) : this.#newest }, changes };
  }
}

export function changeOf(table: string, rows: readonly Row[], gone: Key[]): CopiedChange {
  // no table has a BLOB column
  const values = rows.map((row) => Object.values(row) as (string | number | null)[]);
  return { table, columns: Object.keys(rows[0] ?? {}), rows: values, gone };
}

function sizeOf(row: readonly (string | number | null)[]): number {
  return row.reduce<number>((sum, value) => sum + (typeof value === 'string' ? value.length : 8), 0);
}
