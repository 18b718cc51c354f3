import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { RUNS_PREFLIGHT } from './capabilities.ts';
import { dispatch } from './tasks.ts';

const preflight = { id: 'q', groups: [] };
const urlOrder = { number: 1, url: 'https://coordinator.example/' };

test('an agent receives only the tasks that it supports', () => {
  const sources = { examine: () => preflight, urlOrder: () => urlOrder };
  deepEqual(dispatch({}, sources), {});
  deepEqual(dispatch({ abilities: [RUNS_PREFLIGHT] }, sources), { examine: preflight });
  deepEqual(dispatch({ urlOrder: { done: 0 } }, sources), { urlOrder });
});

test('a source receives the result of each report, also its absence', () => {
  const results: unknown[] = [];
  for (const report of [{ urlOrder: { done: 3 } }, {}])
    deepEqual(dispatch(report, { urlOrder: (result) => void results.push(result) }), {});
  deepEqual(results, [{ done: 3 }, undefined]);
});
