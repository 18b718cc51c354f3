import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { clock, localTimesIn } from './format.ts';

test('only Holdfast’s timestamps are converted, not those in an operator’s reason', () => {
  const [at, reason] = ['2026-01-02T03:04:05.000Z', 'until 2026-03-04T05:06:07.000Z'];
  const status = { at, groups: { db: { candidates: [] }, web: { paused: { reason }, candidates: [] } } };
  equal(localTimesIn(status, `paused at ${at} (${reason})`), `paused at ${clock(at)} (${reason})`);
});
