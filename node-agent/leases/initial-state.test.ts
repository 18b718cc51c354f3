import { deepEqual, equal } from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { MAX_NAME_LENGTH } from '../../schemas/limits.ts';
import { reportSchema } from '../../schemas/wire/report.ts';
import { initialState, newIncarnation } from './initial-state.ts';

test('the incarnation of a node with the longest name fits into a report', () => {
  equal(
    reportSchema.shape.incarnation.safeParse(newIncarnation('n'.repeat(MAX_NAME_LENGTH), randomUUID())).success,
    true,
  );
});

test('a machine reports the epochs that it has seen only under the name that it had then', async () => {
  const found = { incarnation: undefined, notes: new Map(), groups: new Map(), promises: new Map() };
  const epochsOf = async (node) => {
    const { state } = await initialState({
      guard: { state: async () => found, note: async () => {}, setIncarnation: async () => {} },
      identity: { node: 'alice', history: 'h1' },
      epochs: { history: 'h1', node, epochs: { db: 1 }, promiseMs: 0, coordinator: null, abstentions: {} },
      hostReset: { kind: 'none' },
      clock: { bootMs: () => 0 },
      newId: randomUUID,
    });
    return state.epochs;
  };
  deepEqual(await Promise.all(['alice', undefined, 'carol'].map(epochsOf)), [{ db: 1 }, { db: 1 }, {}]);
});
