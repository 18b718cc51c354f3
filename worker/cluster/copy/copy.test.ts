import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { CopyPage } from '../../../schemas/api/copy.ts';
import { DATA_VERSION } from '../../../schemas/api/versions.ts';
import { clusterMigrations, latestVersion, migrate } from '../migrations/index.ts';
import { type Database, keysOf, select } from '../sql.ts';
import { newDatabase } from '../testing/storage.ts';
import { CopySource } from './source.ts';
import { takePages } from './target.ts';

/** All rows of all tables. */
function contentOf({ sql }: Database): Record<string, unknown[]> {
  const tables = [...keysOf(sql)].filter(([table]) => table !== 'tick');
  return Object.fromEntries(
    tables.map(([table, key]) => [
      table,
      select(sql, `SELECT * FROM ${table} ORDER BY ${key}`).map((row) => ({ ...row })),
    ]),
  );
}

class Standby {
  readonly database: Database = newDatabase();
  after: string | null = null;

  /** @param meanwhile called between two pages. @returns the pages that it took. */
  follow(source: CopySource, meanwhile: () => void = () => {}): CopyPage[] {
    const pages: CopyPage[] = [];
    do {
      if (pages.length > 0) meanwhile();
      pages.push(source.page(this.after));
      this.after = pages.at(-1)?.next ?? null;
    } while (pages.at(-1)?.whole !== true);
    takePages(this.database.sql, clusterMigrations, pages);
    return pages;
  }
}

function clusterDatabase(): CopySource {
  const source = new CopySource(newDatabase());
  migrate(source.sql, clusterMigrations);
  return source;
}

const addEvent = ({ sql }: CopySource, detail: string) =>
  sql.exec('INSERT INTO event (at, kind, severity, detail) VALUES (?, ?, ?, ?)', 1, 'node.lost', 'info', detail);

const rowsIn = (pages: readonly CopyPage[]) =>
  pages.flatMap(({ changes }) => changes).reduce((sum, { rows, gone }) => sum + rows.length + gone.length, 0);

test('a copy equals the original, and later polls read only the changes', () => {
  const source = clusterDatabase();
  const standby = new Standby();
  for (let n = 0; n < 300; n++) addEvent(source, `event ${n}`);
  source.sql.exec("INSERT INTO node (name, record) VALUES ('alice', '{}')");
  standby.follow(source);
  assert.deepEqual(contentOf(standby.database), contentOf(source));
  assert.equal(source.isCurrent(standby.after), true);
  assert.equal(rowsIn(standby.follow(source)), 0);

  source.sql.exec('UPDATE tick SET n = n + 1');
  assert.equal(source.isCurrent(standby.after), true, 'renewals are no change');

  addEvent(source, 'one more');
  source.sql.exec("UPDATE event SET detail = 'other' WHERE seq <= 2");
  source.sql.exec('DELETE FROM event WHERE seq = 3');
  assert.equal(source.isCurrent(standby.after), false);
  assert.equal(rowsIn(standby.follow(source)), 4);
  assert.deepEqual(contentOf(standby.database), contentOf(source));
});

test('a poll without changes reads no row', () => {
  const database = newDatabase();
  let asked = 0;
  const source = new CopySource({
    ...database,
    sql: {
      exec: (query, ...bindings) => {
        asked += 1;
        return database.sql.exec(query, ...bindings);
      },
    },
  });
  migrate(source.sql, clusterMigrations);
  const standby = new Standby();
  standby.follow(source);
  asked = 0;
  standby.follow(source);
  assert.equal(asked, 0);
});

test('a page holds at most one huge revision, in a full copy and among changes', () => {
  const source = clusterDatabase();
  const current = new Standby();
  current.follow(source);
  for (let n = 1; n <= 12; n++)
    source.sql.exec(
      "INSERT INTO revision (revision, at, document, config) VALUES (?, 0, '', ?)",
      n,
      'x'.repeat(n <= 8 ? 1 : 1e6),
    );
  for (const standby of [current, new Standby()]) {
    for (const page of standby.follow(source)) assert.ok(JSON.stringify(page).length < 2e6);
    assert.deepEqual(contentOf(standby.database), contentOf(source));
  }
});

test('a change between two pages reaches the copy', () => {
  const source = clusterDatabase();
  const standby = new Standby();
  for (let n = 0; n < 40; n++) addEvent(source, 'x'.repeat(60_000));
  let turn = 0;
  const pages = standby.follow(source, () => {
    turn += 1;
    source.sql.exec("UPDATE event SET detail = 'short' WHERE seq = ?", turn);
    source.sql.exec('DELETE FROM event WHERE seq = ?', 40 - turn);
    addEvent(source, `in turn ${turn}`);
    // an index allows one open incident of a group: the next one begins when the last has ended
    source.sql.exec("UPDATE incident SET closing = 9 WHERE service_group = 'web'");
    source.sql.exec("INSERT INTO incident (opening, service_group) VALUES (?, 'web')", turn);
  });
  assert.ok(pages.length > 3, `${pages.length}`);
  assert.deepEqual(contentOf(standby.database), contentOf(source));
});

test('a cursor from another object, or one that is too old, starts a full copy', () => {
  const source = clusterDatabase();
  const standby = new Standby();
  addEvent(source, 'first');
  standby.follow(source);
  const restarted = new CopySource(source);
  addEvent(restarted, 'second');
  assert.equal(standby.follow(restarted)[0]?.anew, true);
  assert.deepEqual(contentOf(standby.database), contentOf(source));

  for (let n = 0; n < 10_001; n++) restarted.sql.exec("INSERT INTO node (name, record) VALUES (?, '')", `n${n}`);
  assert.equal(standby.follow(restarted)[0]?.anew, true);
  assert.deepEqual(contentOf(standby.database), contentOf(source));
});

test('a copy keeps the version of its coordinator', () => {
  const older = new CopySource(newDatabase());
  migrate(older.sql, clusterMigrations.slice(0, 5));
  const standby = new Standby();
  standby.follow(older);
  assert.deepEqual(contentOf(standby.database), contentOf(older));
});

test('an unknown column is refused', () => {
  const source = clusterDatabase();
  const [page] = new Standby().follow(source);
  assert.ok(page);
  const changes = [{ table: 'node', columns: ['name', 'x) --'], rows: [['a', 'b']], gone: [] }];
  assert.throws(() => takePages(newDatabase().sql, clusterMigrations, [{ ...page, changes }]), /no column x/);
});

test('DATA_VERSION, which standbys and commands report, is that of the newest migration', () => {
  assert.equal(DATA_VERSION, latestVersion(clusterMigrations));
});
