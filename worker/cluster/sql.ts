/** What a cluster needs of a database: that of its Durable Object, or Node's SQLite (testing/storage.ts). */

export type SqlValue = ArrayBuffer | string | number | null;

/** Not iterable: in workerd, a cursor that is not read to its end blocks every DROP TABLE until it is collected. */
export interface Rows<T> {
  toArray(): T[];
  /** Throws unless there is exactly one. */
  one(): T;
}

export interface Sql {
  exec<T extends Record<string, SqlValue>>(query: string, ...bindings: (SqlValue | undefined)[]): Rows<T>;
}

/** Rows that have been read already. */
export function rowsOf<T>(rows: T[], query: string): Rows<T> {
  const one = () => {
    const [row] = rows;
    if (row === undefined || rows.length > 1) throw new Error(`${rows.length} rows, not one: ${query}`);
    return row;
  };
  return { toArray: () => rows, one };
}

/** @returns all rows at once. */
export function select<T extends Record<string, SqlValue>>(sql: Sql, query: string, ...bindings: SqlValue[]): T[] {
  return sql.exec<T>(query, ...bindings).toArray();
}

/** Inserts a row. @param ending appended to the statement, such as `RETURNING seq`. */
export function insert<T extends Record<string, SqlValue>>(
  sql: Sql,
  table: string,
  row: Readonly<Record<string, SqlValue>>,
  ending = '',
): Rows<T> {
  const columns = Object.keys(row);
  const places = columns.map(() => '?').join(', ');
  return sql.exec<T>(
    `INSERT INTO ${table} (${columns.join(', ')}) VALUES (${places}) ${ending}`,
    ...Object.values(row),
  );
}

export interface Database {
  readonly sql: Sql;
  /** Runs `body` atomically, and rolls back if it throws. Calls may nest. */
  transactionSync<T>(body: () => T): T;
}

/** The tables of an object, each with the column that is its key. Those of the platform begin with `_`. */
export function keysOf(sql: Sql): Map<string, string> {
  const tables = select<{ name: string; key: string }>(
    sql,
    `SELECT t.name, c.name AS key FROM sqlite_master t, pragma_table_info(t.name) c
     WHERE t.type = 'table' AND c.pk = 1 AND t.name NOT LIKE '\\_%' ESCAPE '\\' ORDER BY t.name`,
  );
  return new Map(tables.map(({ name, key }) => [name, key]));
}
