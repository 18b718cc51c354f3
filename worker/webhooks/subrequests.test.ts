import { deepEqual, equal, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { MAX_WEBHOOKS } from '../../schemas/api/webhook.ts';
import { PER_INVOCATION } from '../../schemas/cloudflare.ts';
import { type Priority, Subrequests } from './subrequests.ts';

function limited() {
  const counts = { first: 0, backlog: 0, retry: 0, alarms: 0 };
  const subrequests = new Subrequests(PER_INVOCATION, () => counts.alarms++);
  const send = async (requests: number, priority: Priority, response: Promise<unknown> = Promise.resolve()) => {
    for (let n = 0; n < requests; n++)
      void subrequests.run(priority, () => {
        counts[priority] += 1;
        return response;
      });
    await setImmediate();
  };
  return { counts, subrequests, send };
}

const NEVER = new Promise(() => {});

test('a backlog waits for the next invocation, and leaves a subrequest for a new notice to each webhook', async () => {
  const { counts, subrequests, send } = limited();
  await send(45, 'backlog');
  await send(MAX_WEBHOOKS + 1, 'first');
  deepEqual(counts, { first: 20, backlog: 30, retry: 0, alarms: 1 });
  subrequests.reset();
  await setImmediate();
  deepEqual(counts, { first: 21, backlog: 45, retry: 0, alarms: 1 });
  equal(subrequests.exhausted, false);
});

test('retries to unresponsive receivers do not block healthy receivers', async () => {
  const { counts, send } = limited();
  await send(MAX_WEBHOOKS - 1, 'retry', NEVER);
  await send(1, 'first');
  await send(5, 'backlog');
  deepEqual(counts, { first: 1, backlog: 5, retry: 3, alarms: 0 });
});

test('a new notice gets the next free connection, also after an error', async () => {
  const { counts, subrequests, send } = limited();
  const response = Promise.withResolvers();
  const failing = subrequests.run('backlog', () => response.promise);
  await send(10, 'backlog', NEVER);
  await send(1, 'first', NEVER);
  equal(counts.first, 0);
  response.reject(new Error('reset'));
  await rejects(failing);
  await setImmediate();
  deepEqual(counts, { first: 1, backlog: 5, retry: 0, alarms: 0 });
});
