/** Times as people type them after `--wait`, `--for` and `--since`. */
import { equal, throws } from 'node:assert/strict';
import { test } from 'node:test';
import { durationOption } from '../options.ts';
import { sinceMs } from './events.ts';

const MINUTE = 60_000;
const now = Date.parse('2026-11-22T09:00:00Z');

for (const [typed, ms] of [
  ['5 s', 5_000],
  ['5min', 5 * MINUTE],
  ['1h30m', 90 * MINUTE],
  ['90 s', 90_000],
  ['5sec', 5_000],
  ['2\u00a0hours', 120 * MINUTE],
] as const)
  test(`${typed} is a duration everywhere`, () => {
    equal(durationOption(typed, '--wait'), ms);
    equal(sinceMs(typed, now), now - ms);
    equal(sinceMs(`-${typed}`, now), now - ms);
    equal(sinceMs(`${typed} ago`, now), now - ms);
  });

test('days as journalctl names them', () => {
  const today = sinceMs('today', now);
  equal(new Date(today).getHours(), 0);
  equal(new Date(sinceMs('yesterday', now)).getDate(), new Date(today - 1).getDate());
});

for (const [typed, meant] of [
  ['5', '5s'],
  ['5M', '5m'],
  ['1,5h', '90m'],
  ['PT10M', '10m'],
] as const)
  test(`${typed} is refused, and the suggestion ${meant} is valid`, () => {
    throws(() => durationOption(typed, '--for'), { next: `did you mean ${meant}?` });
    throws(() => sinceMs(typed, now), { next: `did you mean ${meant}?` });
    durationOption(meant, '--for');
  });
