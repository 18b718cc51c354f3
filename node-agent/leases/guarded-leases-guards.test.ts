/** The cgroups that are registered with a lease, and the adoption of leases from the guard. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { GuardGroup } from '../guard/index.ts';
import type { Holding } from '../resources/index.ts';
import { Addresses, silent } from '../system/index.ts';
import { isAlive, noCgroups, testCgroups } from '../system/testing/system.ts';
import { GuardedLeases, leasesInGuard } from './guarded-leases.ts';

const voters = { version: 1, names: ['alice'] };
const lease = { group: 'db', epoch: 7, deadlineMs: 1_000, fireMs: 900 };
const times = { deadlineMs: lease.deadlineMs, fireAtMs: lease.fireMs };
const skip = noCgroups() ?? false;

function setUp(log: string[], disarmed = Promise.resolve()) {
  const cgroups = testCgroups();
  const guarded = new GuardedLeases({
    guard: {
      arm: async () => {
        log.push('arm');
        return times;
      },
      pet: async () => {
        log.push('pet');
        return times;
      },
      hold: async (_group: string, holding: Holding) => {
        log.push(`hold ${holding.kind === 'cgroup' ? holding.path : holding.kind}`);
      },
      promise: async () => undefined,
      rest: async () => undefined,
      disarm: () => disarmed,
      state: async () => ({ incarnation: undefined, notes: new Map(), promises: new Map(), groups: new Map() }),
    },
    guardIsDead: () => false,
    cgroups,
    addresses: new Addresses(silent),
    log: silent,
  });
  return { guarded, cgroup: cgroups.group('db') };
}

test('the cgroup of a group is known to the guard before the group may start', { skip }, async () => {
  const log: string[] = [];
  const { guarded, cgroup } = setUp(log);
  guarded.arm({ kind: 'arm', ...lease, voters }, Promise.resolve(), () => true);
  await guarded.armed('db');
  deepEqual(log, ['arm', `hold ${cgroup.path}`]);
});

test('adopting a lease kills the previous agent’s operations and registers the cgroup', {
  skip,
}, async (t) => {
  const log: string[] = [];
  const { guarded, cgroup } = setUp(log);
  const operation = cgroup.operation();
  const child = spawn('sleep', ['1000'], { stdio: 'ignore' });
  t.after(() => child.kill('SIGKILL'));
  ok(child.pid !== undefined);
  writeFileSync(join(operation.path, 'cgroup.procs'), String(child.pid));
  await guarded.adopt('db');
  ok(!isAlive(child.pid));
  deepEqual(log, [`hold ${cgroup.path}`]);
});

test('a lease that is being released, or is no longer held, is not petted', { skip }, async () => {
  const log: string[] = [];
  const { promise, resolve } = Promise.withResolvers<void>();
  const { guarded } = setUp(log, promise);
  const pet = { kind: 'pet', ...lease } as const;
  equal(await guarded.pet(pet, () => true), true);
  equal(await guarded.pet(pet, () => false), false);
  const closing = guarded.close('db', 7);
  equal(await guarded.pet(pet, () => true), false);
  resolve();
  deepEqual(await closing, { is: 'closed' });
  deepEqual(log, ['pet']);
});

test('only running leases are resumed from the guard, with their voters, and paused until an order arrives', () => {
  const found = { epoch: 7, deadlineMs: 10_000, fireAtMs: 9_650, voters, holdings: [] };
  const armed: GuardGroup = { ...found, state: 'armed' };
  const fired: GuardGroup = { ...found, state: 'fired', firedAtMs: 9_650, latenessUs: 100, clean: true };
  const taken = (group: GuardGroup, nowMs: number) => {
    const promises = new Map();
    const state = { incarnation: 'alice-1', notes: new Map(), promises, groups: new Map([['db', group]]) };
    return leasesInGuard(state, nowMs, 1_500).db;
  };
  const lease = taken(armed, 8_499);
  deepEqual([lease?.phase, lease?.epoch, lease?.deadlineMs], ['active', 7, 10_000]);
  deepEqual([lease?.voters, lease?.promised, lease?.paused], [voters, {}, true]);
  equal(taken(armed, 8_500)?.phase, 'lost', 'it would have to be stopped by now');
  equal(taken(fired, 8_499)?.phase, 'lost');
});
