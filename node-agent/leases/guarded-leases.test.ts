import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { GuardError, type GuardLease } from '../guard/index.ts';
import { Addresses, silent } from '../system/index.ts';
import { endOfProcess, GuardedLeases } from './guarded-leases.ts';

const lease = { group: 'db', epoch: 7, deadlineMs: 1_000, fireMs: 900 };
const arm = { kind: 'arm', ...lease, voters: { version: 1, names: ['alice'] } } as const;
const pet = { kind: 'pet', ...lease } as const;

/** A guard that writes down what it is asked, and answers `disarm` with these in turn. */
function fuseWith(disarms: readonly (GuardError | 'ok')[], guardProcess = process.pid) {
  const asked: string[] = [];
  const leases: GuardLease[] = [];
  const answers = [...disarms];
  const times = { deadlineMs: lease.deadlineMs, fireAtMs: lease.fireMs };
  const fuse = new GuardedLeases({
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
  return { fuse, asked, leases };
}

const gone = spawnSync('true').pid;
const refused = (code: 'held' | 'unknown' | 'lost' | 'timeout') => new GuardError(code, code);

test('a lease is closed when the guard has forgotten it, or never knew it', async () => {
  deepEqual(await fuseWith(['ok']).fuse.close('db', 7), { is: 'closed' });
  deepEqual(await fuseWith([refused('unknown')]).fuse.close('db', 7), { is: 'closed' });
});

test('what the guard still finds is ended by force and looked at again; what cannot be ended keeps the lease', async () => {
  const once = fuseWith([refused('held'), 'ok']);
  deepEqual(await once.fuse.close('db', 7), { is: 'closed' });
  deepEqual(once.asked, ['disarm', 'disarm']);
  const stubborn = await fuseWith([refused('held'), refused('held'), refused('held')]).fuse.close('db', 7);
  equal(stubborn.is, 'held');
});

test('a guard that does not answer may still have the lease armed: nothing is given back unless its process is gone', async () => {
  for (const code of ['lost', 'timeout'] as const) {
    const unsure = await fuseWith([refused(code)]).fuse.close('db', 7);
    match(JSON.stringify(unsure), /"unsure"/);
    deepEqual(await fuseWith([refused(code)], gone).fuse.close('db', 7), { is: 'closed' });
  }
});

test('a lease that was given back while its epoch was being written is never armed, nor petted', async () => {
  const { fuse, asked } = fuseWith(['ok']);
  let lease = true;
  const disk = Promise.withResolvers<void>();
  fuse.arm(arm, disk.promise, () => lease);
  const petted = fuse.pet(pet, () => lease).catch(() => false);
  const closing = fuse.close('db', 7);
  lease = false;
  disk.resolve();
  deepEqual(await closing, { is: 'closed' });
  equal(await petted, false);
  deepEqual(asked, ['disarm'], 'closed after the activation was over, which armed nothing');
});

test('nothing starts before the fuse is armed, and not at all when the disk failed', async () => {
  const { fuse, asked } = fuseWith([]);
  fuse.arm(arm, Promise.reject(new Error('no space')), () => true);
  await rejects(fuse.armed('db'), /no space/);
  deepEqual(asked, []);
});

test('a lease that was renewed while its epoch was being written reaches the guard only with its newest expiry', async () => {
  const { fuse, leases } = fuseWith([]);
  const disk = Promise.withResolvers<void>();
  fuse.arm(arm, disk.promise, () => true);
  const pets = [2_000, 3_000].map((ms) => fuse.pet({ ...pet, deadlineMs: ms, fireMs: ms - 100 }, () => true));
  disk.resolve();
  await Promise.all(pets);
  const newest = { group: 'db', epoch: 7, deadlineMs: 3_000, fireAtMs: 2_900 };
  deepEqual(leases, [newest, newest, newest]);
});

test('a renewal does not extend a lease of another epoch', async () => {
  const { fuse, leases } = fuseWith([]);
  await fuse.pet({ ...pet, epoch: 6, deadlineMs: 3_000, fireMs: 2_900 }, () => false);
  fuse.arm(arm, Promise.resolve(), () => true);
  await fuse.armed('db');
  deepEqual(leases, [{ group: 'db', epoch: 7, deadlineMs: 1_000, fireAtMs: 900 }]);
});
