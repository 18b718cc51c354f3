import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { until } from './testing/system.ts';
import { anySignal, systemClock } from './timers.ts';

setFlagsFromString('--expose-gc');
const gc = runInNewContext('gc');

/** A weak reference holds its target until the end of the task that made it. */
async function collectGarbage() {
  await setImmediate();
  gc();
}

test('a combined signal keeps the abort of a source that nothing else refers to', async () => {
  const abortedOnce = () => {
    const source = new AbortController();
    const combined = anySignal([anySignal([source.signal]), new AbortController().signal]);
    source.abort('called off');
    return combined;
  };
  const combined = abortedOnce();
  await collectGarbage();
  equal(combined.reason, 'called off');
});

test('a combined signal keeps a time-out that expired while it had no listener', async () => {
  const combined = anySignal([new AbortController().signal, systemClock.limit(1)]);
  const later = systemClock.limit(2);
  await until('a later time-out has expired', () => later.aborted);
  await collectGarbage();
  equal(combined.aborted, true);
});

test('a combined signal keeps its time-out when another that was combined from it has aborted', async () => {
  const inner = anySignal([new AbortController().signal, systemClock.limit(200)]);
  anySignal([inner, AbortSignal.abort()]);
  await collectGarbage();
  await until('the time-out has expired', () => inner.aborted);
});

test('a combined signal that was the source of another is collected', async () => {
  const nested = () => {
    const inner = anySignal([new AbortController().signal, systemClock.limit(1)]);
    anySignal([inner, new AbortController().signal]);
    return new WeakRef(inner);
  };
  const inner = nested();
  await collectGarbage();
  equal(inner.deref(), undefined);
});
