import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import type { GuardGroup } from '../guard/index.ts';
import { MIN_PAUSE_MS, notPaused } from './leave.ts';

test('a group may be left running only with a day of its pause ahead', () => {
  const until = (fireAtMs: number) =>
    ({ epoch: 1, fireAtMs, deadlineMs: fireAtMs, voters: { version: 1, names: [] }, holdings: [] }) as const;
  const fired = { ...until(0), state: 'fired', firedAtMs: 0, latenessUs: 0 } as const;
  const groups = new Map<string, GuardGroup>([
    ['running', { ...until(4_000), state: 'armed' }],
    ['paused briefly', { ...until(MIN_PAUSE_MS), state: 'armed', renewedMs: 4_000 }],
    ['paused', { ...until(2 * MIN_PAUSE_MS), state: 'armed', renewedMs: 4_000 }],
    ['being fenced', { ...fired, clean: false }],
    ['gone', { ...fired, clean: true }],
  ]);
  deepEqual(notPaused({ groups }, 1_000), ['running', 'paused briefly', 'being fenced']);
});
