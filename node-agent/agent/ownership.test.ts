import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { nodeGroupSchema } from '../../schemas/wire/reply.ts';
import type { OwnedLease } from '../leases/keeper/state.ts';
import { heldLease, Keeper } from '../leases/testing/keeper.ts';
import { type OwnershipFacts, ownershipOf } from './ownership.ts';

const { state } = new Keeper();
const FORCED_STOP_MS = 3_000;
const resources = [{ type: 'promote', id: 'primary', group: 'postgres', times: {} }];
const db = nodeGroupSchema.parse({ name: 'db', on: ['alice'], requiresUplink: false, fence: 'guard', resources });

function facts(more: Partial<OwnershipFacts> = {}, phase: OwnedLease['phase'] = 'active'): OwnershipFacts {
  const lease = heldLease({ epoch: 7, deadlineMs: FORCED_STOP_MS + state.timing.stopMs, phase });
  return {
    keep: { ...state, leases: { db: lease } },
    configured: [db, { ...db, name: 'postgres', everywhere: true, resources: [] }],
    clusterGroups: ['db', 'postgres', 'remote'],
    readiness: () => 'running',
    isGuardLost: () => false,
    ...more,
  };
}

test('the yes ends at the time of the forced stop, even before the timer runs', () => {
  deepEqual(ownershipOf(facts(), 'db', FORCED_STOP_MS - 1), {
    owns: true,
    reason: 'running',
    epoch: 7,
    expiresInMs: 1,
  });
  equal(ownershipOf(facts(), 'db', FORCED_STOP_MS).owns, false);
});

test('the yes ends with the order to release, before the runner acts', () => {
  for (const phase of ['draining', 'lost', 'stuck'] as const) equal(ownershipOf(facts({}, phase), 'db', 0).owns, false);
});

test('ownership is unknown without a guard, and before the first probe', () => {
  equal(ownershipOf(facts({ isGuardLost: () => true }), 'db', 0).owns, null);
  equal(ownershipOf(facts({ readiness: () => 'probing' }), 'db', 0).owns, null);
});

test('a renamed group answers to its new name only', () => {
  const renamed = facts({ configured: [{ ...db, label: 'orders', resources: [] }], clusterGroups: ['orders'] });
  equal(ownershipOf(renamed, 'orders', 0).owns, true);
  equal(ownershipOf(renamed, 'db', 0).reason, 'unknown-group');
});

test('a group of other nodes is a no; a misspelled group and an everywhere group are not', () => {
  deepEqual(ownershipOf(facts(), 'remote', 0), { owns: false, reason: 'no-lease' });
  deepEqual(ownershipOf(facts(), 'bd', 0), { owns: null, reason: 'unknown-group' });
  deepEqual(ownershipOf(facts(), 'postgres', 0), { owns: null, reason: 'everywhere', promotedBy: 'db' });
});

test('the yes of a primary ends when its instance begins to restart', () => {
  const restarting = facts({ readiness: (name) => (name === 'postgres' ? 'not-started' : 'running') });
  deepEqual(ownershipOf(restarting, 'db', 0), { owns: false, reason: 'not-started' });
});
