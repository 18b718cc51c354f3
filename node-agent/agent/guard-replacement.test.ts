/** O6: the state that a new guard gets, and when paused groups have to stop after all. */
import { deepEqual, equal, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { heldLease, Keeper, START } from '../leases/testing/keeper.ts';
import { groupsOutlivingGuard, replaceGuard } from './guard-replacement.ts';

const running = heldLease({ epoch: 1, deadlineMs: START + 4_000 });

function pausedFor(ms) {
  const endMs = START + ms;
  const rest = { pausedUntilMs: endMs, askedMs: endMs, guardMs: endMs, isConfirmed: true };
  return { ...running, paused: true, rest };
}

/** @param fails the request that the new guard refuses. */
function replacement({ othersDownMs = 0, fails, incarnation } = {}) {
  let nowMs = START;
  const requests = [];
  const request = (name) => async () => {
    if (name === fails) throw new Error(`${name} failed`);
    requests.push(name);
  };
  const guard = {
    ...Object.fromEntries(
      ['hello', 'note', 'promise', 'arm', 'hold', 'rest', 'setIncarnation'].map((name) => [name, request(name)]),
    ),
    state: async () => ({ incarnation }),
    close: request('close'),
  };
  const promises = { log: { owner: 'bob', epoch: 3, untilMs: START + 60_000 } };
  const keep = () => {
    const others = nowMs < START + othersDownMs ? { web: { ...running, phase: 'lost' } } : {};
    return new Keeper({ promises, leases: { db: pausedFor(3_600_000), ...others } }).state;
  };
  const sleep = async (ms) => {
    nowMs += ms;
  };
  const machine = { clock: { bootMs: () => nowMs, sleep }, connectGuard: async () => guard };
  const groups = new Map([['db', { holdings: async () => [{ kind: 'vip' }] }]]);
  return {
    requests,
    done: replaceGuard({ paused: ['db'], keep, machine, parts: { groups, journal: { pending: 0 } } }),
  };
}

test('only groups with enough of their pause left outlive the guard, and none where a watchdog resets the machine', () => {
  const { state } = new Keeper({ leases: { db: pausedFor(3_600_000), web: running, log: pausedFor(10_000) } });
  deepEqual(groupsOutlivingGuard(state, START), ['db']);
  deepEqual(groupsOutlivingGuard({ ...state, hostReset: { kind: 'watchdog', timeoutMs: 1_000 } }, START), []);
});

test('the new guard gets promises, leases and holdings, also after a slow stop of another group', async () => {
  const { requests, done } = replacement({ othersDownMs: 10_000 });
  await done;
  deepEqual(requests, ['hello', 'note', 'promise', 'arm', 'hold', 'rest', 'setIncarnation', 'close']);
});

test('no guard is started while another group is not down', async () => {
  const { requests, done } = replacement({ othersDownMs: 600_000 });
  await rejects(done, /other groups are not down/);
  deepEqual(requests, []);
});

test('a guard that still has the incarnation is given nothing', async () => {
  const { requests, done } = replacement({ incarnation: 'alice-1' });
  await rejects(done, /still runs/);
  deepEqual(requests, ['hello', 'close']);
});

for (const fails of ['promise', 'arm', 'hold', 'rest'])
  test(`the incarnation ends if the new guard refuses \`${fails}\``, async () => {
    const { requests, done } = replacement({ fails });
    await rejects(done, /failed/);
    equal(requests.includes('setIncarnation'), false);
  });
