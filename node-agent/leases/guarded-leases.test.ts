import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { GuardError, type GuardLease } from '../guard/index.ts';
import { Addresses, silent } from '../system/index.ts';
import { endOfProcess, GuardedLeases } from './guarded-leases.ts';

const lease = { group: 'db', epoch: 7, deadlineMs: 1_000, fireMs: 900 };
const arm = { kind: 'arm', ...lease, voters: { version: 1, names: ['alice'] } } as const;
const pet = { kind: 'pet', ...lease } as const;

/** A guard that records its requests, and answers `disarm` with these results in order. */
function setUp(disarms: readonly (GuardError | 'ok')[], guardProcess = process.pid) {
  const asked: string[] = [];
  const leases: GuardLease[] = [];
  const answers = [...disarms];
  const times = { deadlineMs: lease.deadlineMs, fireAtMs: lease.fireMs };
  const guarded = new GuardedLeases({
    guard: {
      arm: async (sent) => {
        asked.push('arm');
        leases.push(sent);
        return times;
      },
      pet: async (sent) => {
        asked.push('pet');
        leases.push(sent);
        return times;
      },
      hold: async () => undefined,
      promise: async () => undefined,
      rest: async () => undefined,
      disarm: async () => {
        asked.push('disarm');
        const answer = answers.shift() ?? 'ok';
        if (answer !== 'ok') throw answer;
      },
      state: async () => ({ incarnation: undefined, notes: new Map(), promises: new Map(), groups: new Map() }),
    },
    guardIsDead: endOfProcess(guardProcess),
    cgroups: undefined,
    addresses: new Addresses(silent),
    log: silent,
  });
  return { guarded, asked, leases };
}

const gone = spawnSync('true').pid;
const refused = (code: 'held' | 'unknown' | 'lost' | 'timeout') => new GuardError(code, code);

test('a lease is closed when the guard has forgotten it, or never knew it', async () => {
  deepEqual(await setUp(['ok']).guarded.close('db', 7), { is: 'closed' });
  deepEqual(await setUp([refused('unknown')]).guarded.close('db', 7), { is: 'closed' });
});

test('remaining holdings are removed by force and checked again; one that stays blocks the release', async () => {
  const once = setUp([refused('held'), 'ok']);
  deepEqual(await once.guarded.close('db', 7), { is: 'closed' });
  deepEqual(once.asked, ['disarm', 'disarm']);
  const stubborn = await setUp([refused('held'), refused('held'), refused('held')]).guarded.close('db', 7);
  equal(stubborn.is, 'held');
});

test('a lease that the guard keeps for a reset is distinguished from one with a holding', async () => {
  const isResetDue = async (message: string) => {
    const error = new GuardError('held', message);
    return (await setUp([error, error, error]).guarded.close('db', 7)).isResetDue;
  };
  equal(await isResetDue('only a reset of the machine ends it'), true);
  equal(await isResetDue('an address is still there'), false);
});

test('a silent guard may still have the lease armed, so it is released only if that guard is dead', async () => {
  for (const code of ['lost', 'timeout'] as const) {
    const unsure = await setUp([refused(code)]).guarded.close('db', 7);
    match(JSON.stringify(unsure), /"unsure"/);
    deepEqual(await setUp([refused(code)], gone).guarded.close('db', 7), { is: 'closed' });
  }
});

test('a lease that was released while its epoch was being written is never armed or petted', async () => {
  const { guarded, asked } = setUp(['ok']);
  let lease = true;
  const disk = Promise.withResolvers<void>();
  guarded.arm(arm, disk.promise, () => lease);
  const petted = guarded.pet(pet, () => lease).catch(() => false);
  const closing = guarded.close('db', 7);
  lease = false;
  disk.resolve();
  deepEqual(await closing, { is: 'closed' });
  equal(await petted, false);
  deepEqual(asked, ['disarm'], 'closed after the activation was over, which armed nothing');
});

test('nothing starts before the guard is armed, or after a failed write', async () => {
  const { guarded, asked } = setUp([]);
  guarded.arm(arm, Promise.reject(new Error('no space')), () => true);
  await rejects(guarded.armed('db'), /no space/);
  deepEqual(asked, []);
});

test('a lease that was renewed while its epoch was being written reaches the guard only with its newest expiry', async () => {
  const { guarded, leases } = setUp([]);
  const disk = Promise.withResolvers<void>();
  guarded.arm(arm, disk.promise, () => true);
  const pets = [2_000, 3_000].map((ms) => guarded.pet({ ...pet, deadlineMs: ms, fireMs: ms - 100 }, () => true));
  disk.resolve();
  await Promise.all(pets);
  const newest = { group: 'db', epoch: 7, deadlineMs: 3_000, fireAtMs: 2_900 };
  deepEqual(leases, [newest, newest, newest]);
});

test('a renewal does not extend a lease of another epoch', async () => {
  const { guarded, leases } = setUp([]);
  await guarded.pet({ ...pet, epoch: 6, deadlineMs: 3_000, fireMs: 2_900 }, () => false);
  guarded.arm(arm, Promise.resolve(), () => true);
  await guarded.armed('db');
  deepEqual(leases, [{ group: 'db', epoch: 7, deadlineMs: 1_000, fireAtMs: 900 }]);
});
