/** The last drill is kept, however many operations follow it. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import type { Operation } from '../../schemas/api/api.ts';
import { MAX_STORED_OPERATIONS } from '../../schemas/limits.ts';
import { emptyState } from '../decide/index.ts';
import { Records } from './records.ts';
import { newDatabase, store } from './testing/storage.ts';

const at = '2026-11-22T09:00:00.000Z';
const ended = (id: string, more: Partial<Operation> = {}): Operation => ({
  id,
  kind: 'start',
  group: null,
  node: null,
  state: 'succeeded',
  progress: 'done',
  startedAt: at,
  finishedAt: at,
  ...more,
});

test('the last completed drill is in the status, and is not trimmed', () => {
  const database = newDatabase();
  const { durable } = emptyState('shop', 'h1', 'i1', 0);
  const storage = store(durable, 0, database);
  const records = new Records(database.sql);
  deepEqual(records.drilled({}), {});
  const drill = { forMs: 60_000, done: [], groups: {} };
  const keep = (operation: Operation) =>
    storage.save({ before: durable, after: durable, effects: [{ kind: 'operation', operation }], tick: false });
  keep(ended('first', { drill }));
  keep(ended('second', { drill, state: 'failed', progress: 'web would have stopped' }));
  keep(ended('third', { drill, state: 'cancelled' }));
  const last = { operation: 'second', at, passed: false, detail: 'web would have stopped' };
  deepEqual(records.drilled({}), { lastDrill: last });
  for (let count = 0; count < 2 * MAX_STORED_OPERATIONS; count++) keep(ended(`move ${count}`));
  equal(records.operation('first'), null);
  deepEqual(records.drilled({}), { lastDrill: last });
});
