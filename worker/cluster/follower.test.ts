import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { realTime } from './clock.ts';
import { Follower } from './follower.ts';

/** @param answer of the webhooks' object. */
async function woken(answer: unknown): Promise<Follower> {
  const work: Promise<unknown>[] = [];
  const ctx = { waitUntil: (promise: Promise<unknown>) => work.push(promise) };
  const webhooks = { getByName: () => ({ wake: async () => answer }) };
  const follower = new Follower(ctx, { WEBHOOKS: webhooks }, realTime);
  follower.set('shop');
  follower.wake();
  await Promise.all(work);
  return follower;
}

test('status works while the webhooks’ object runs an older release, which returns nothing', async () => {
  const disabled = [{ id: 'wh_1', host: 'hooks.example.org', reason: 'it answered 410' }];
  deepEqual((await woken(disabled)).disabled, disabled);
  deepEqual((await woken(undefined)).disabled, []);
});
