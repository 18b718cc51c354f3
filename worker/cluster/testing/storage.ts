/** The product's cluster storage on Node's SQLite instead of workerd's, for tests. */
import { DatabaseSync, type SQLInputValue, type StatementSync } from 'node:sqlite';
import type { Durable, Effect } from '../../decide/index.ts';
import { Incidents } from '../incident-records.ts';
import { Records } from '../records.ts';
import { type Database, type Rows, rowsOf } from '../sql.ts';
import { type Change, ClusterStorage } from '../storage.ts';

/** An empty database in memory. */
export function newDatabase(): Database {
  const database = new DatabaseSync(':memory:');
  const statements = new Map<string, StatementSync>();
  return {
    sql: {
      exec<T>(query: string, ...bindings: unknown[]): Rows<T> {
        const statement = statements.get(query) ?? database.prepare(query);
        statements.set(query, statement);
        return rowsOf(statement.all(...(bindings as SQLInputValue[])) as T[], query);
      },
    },
    // an error ends the test, so there is nothing to undo
    transactionSync: (body) => body(),
  };
}

const CREATED = { kind: 'cluster.created', severity: 'info', detail: 'created' } as const;

/** Stores a whole cluster in an empty database. */
export function store(durable: Durable, now: number, database = newDatabase(), text = ''): ClusterStorage {
  const storage = new ClusterStorage(database);
  storage.create({ ...durable, revision: 0 }, now, { ...CREATED, at: now });
  const before = { ...durable, revision: 0, nodes: {}, groups: {}, operations: {}, highestEpochs: {} };
  storage.save(changeOf(before, durable, [], now, text));
  return storage;
}

function changeOf(before: Durable, after: Durable, effects: readonly Effect[], at: number, text = ''): Change {
  const document = before.revision === after.revision ? {} : { document: { text, at } };
  return { before, after, effects, tick: false, ...document };
}

/** Everything that happened to one cluster, from the state in which it was first seen. */
export class Ledger {
  readonly records: Records;
  readonly incidents: Incidents;
  readonly #storage: ClusterStorage;

  constructor(durable: Durable, now: number) {
    const database = newDatabase();
    this.#storage = store(durable, now, database);
    this.records = new Records(database.sql);
    this.incidents = new Incidents(database.sql, this.records);
  }

  /** What one event changed, as the coordinator stores it. */
  follows(before: Durable, after: Durable, effects: readonly Effect[], now: number): void {
    this.#storage.save(changeOf(before, after, effects, now));
  }
}
