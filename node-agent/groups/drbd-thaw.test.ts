import { deepEqual } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { REPLICA_POLL_MS } from '../../schemas/limits.ts';
import type { FenceVerdict } from './drbd-fences.ts';
import { Thaw } from './drbd-thaw.ts';

/** One resource, initially frozen, with the coordinator's verdict and a log of actions. */
function setUp(t: TestContext) {
  t.mock.timers.enable({ apis: ['setInterval'] });
  const is: { frozen: boolean; verdict: FenceVerdict } = { frozen: true, verdict: { verdict: 'outdated' } };
  const done: string[] = [];
  const thaw = async () => {
    done.push('resumes');
    is.frozen = false;
    return true;
  };
  const thawing = new Thaw({
    frozen: () => (is.frozen ? [{ name: 'r0', thaw }] : []),
    ask: async (resource) => {
      done.push(`asks for ${resource}`);
      return is.verdict;
    },
    isLeaseHeld: () => true,
    log: { info: () => undefined, warn: () => undefined },
  });
  t.after(() => thawing.dispose());
  const later = async (polls = 1) => {
    for (let poll = 0; poll < polls; poll++) {
      t.mock.timers.tick(REPLICA_POLL_MS);
      await new Promise((resolve) => setImmediate(resolve));
    }
  };
  return { is, done, thawing, later };
}

test('frozen writes without a handler resume on the same verdict as with a handler', async (t) => {
  const { is, done, later } = setUp(t);
  await later();
  deepEqual(done, [], 'the handler may not have been called yet');
  is.verdict = { verdict: 'pending', frozen: true, why: 'no coordinator' };
  await later(2);
  deepEqual(done, ['asks for r0', 'asks for r0'], 'writes stay frozen without that verdict');
  is.verdict = { verdict: 'none', why: 'no lease' };
  await later();
  is.verdict = { verdict: 'outdated' };
  done.length = 0;
  await later(3);
  deepEqual(done, ['asks for r0', 'resumes']);
});

test('the agent does not ask while a handler does', async (t) => {
  const { done, thawing, later } = setUp(t);
  for (let poll = 0; poll < 3; poll++) {
    await thawing.handler('r0');
    await later();
  }
  deepEqual([...new Set(done)], ['asks for r0']);
  deepEqual(done.length, 3);
  await later();
  deepEqual(done.at(-1), 'resumes', 'it is gone');
});
