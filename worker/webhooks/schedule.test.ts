import { equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { MAX_RETRY_AFTER_MS, WEBHOOK_RETRY_MS } from '../../schemas/api/webhook.ts';
import { isPermanentError, pauseAfter, refusals, retryAfterMs } from './schedule.ts';

test('every failed attempt but the last is followed by another, later each time, within a fifth of the plan', () => {
  for (const [index, planned] of WEBHOOK_RETRY_MS.entries())
    for (const random of [0, 0.5, 1]) {
      const pause = pauseAfter(index + 1, null, random) ?? 0;
      ok(Math.abs(pause - planned) <= planned / 5, `${pause} for ${planned}`);
    }
  equal(pauseAfter(WEBHOOK_RETRY_MS.length + 1, null, 0.5), null);
});

test('the receiver’s Retry-After lengthens the pause, up to an hour', () => {
  equal(pauseAfter(1, 60_000, 0.5), 60_000);
  equal(pauseAfter(1, 0, 0.5), WEBHOOK_RETRY_MS[0]);
  equal(pauseAfter(1, 86_400_000, 0.5), MAX_RETRY_AFTER_MS);
});

test('Retry-After is seconds or a date; anything else is ignored', () => {
  const now = Date.parse('2026-01-01T00:00:00Z');
  equal(retryAfterMs('120', now), 120_000);
  equal(retryAfterMs('Thu, 01 Jan 2026 00:01:00 GMT', now), 60_000);
  equal(retryAfterMs('Wed, 31 Dec 2025 00:00:00 GMT', now), 0);
  for (const nonsense of [null, 'soon', '-1', '1e9', '9'.repeat(30)])
    equal(retryAfterMs(nonsense, now) ?? 0, 0, String(nonsense));
});

test('permanent errors are distinguished from transient ones', () => {
  for (const status of [400, 401, 403, 404, 410, 422, 301]) equal(isPermanentError(status), true, String(status));
  for (const status of [408, 425, 429, 500, 502, 503, 302, null])
    equal(isPermanentError(status), false, String(status));
});

test('refusals count in a row, and only since the notice was queued or the webhook enabled', () => {
  const answers = (...statuses: (number | null)[]) => statuses.map((status) => ({ status }));
  equal(refusals(answers(404, 404, 503, 404), 4), 2);
  equal(refusals(answers(404, 404, 404), 1), 1);
  equal(refusals(answers(404, 404), 0), 0);
  equal(refusals(answers(null, 404), 2), 0);
});
