import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { health, type Observed } from './verdict.ts';

const web: Observed = { name: 'web', id: '1', life: '1', state: 'running', autostart: false, runs: true };

for (const [what, other, state] of [
  ['a job whose exit code is not reported yet', { isJob: true, runs: false }, 'running'],
  ['a job that has failed', { isJob: true, runs: false, state: 'stopped' }, 'failed'],
  ['a server whose exit is not reported yet', { runs: false }, 'failed'],
] as const)
  test(`a project with ${what} is ${state}`, () => {
    equal(health([web, { ...web, name: 'other', ...other }], new Set()).state, state);
  });
