/** A5: which leases an owner confirms as ended. */
import { deepEqual } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { heldLease, Keeper, START } from '../leases/testing/keeper.ts';
import { EndedLeases } from './ended-leases.ts';

const awaited = [{ group: 'db', epoch: 5 }];
const lease = (epoch: number, phase = 'active') => ({ db: { ...heldLease({ epoch, deadlineMs: START }), phase } });

async function asked(state = {}, { isDown = true, onDisk = async () => {} } = {}) {
  const keeper = new Keeper({ epochs: { db: 5 }, leases: {}, ...state });
  const endedLeases = new EndedLeases({
    keep: () => keeper.state,
    isDown: () => isDown,
    seen: { onDisk },
    decide: () => {},
  });
  await endedLeases.receive({ awaited });
  return endedLeases;
}

describe('an owner that is asked about a lease', () => {
  test('confirms its end once, even while it runs the group under a later lease', async () => {
    for (const endedLeases of [await asked(), await asked({ epochs: { db: 6 }, leases: lease(6) }, { isDown: false })])
      deepEqual([endedLeases.take(), endedLeases.take()], [{ letGo: awaited }, {}]);
  });

  test('confirms nothing while it holds the lease, even a lost one', async () => {
    for (const phase of ['active', 'draining', 'lost', 'stuck'])
      deepEqual((await asked({ leases: lease(5, phase) })).take(), {}, phase);
  });

  test('confirms nothing until the whole group is down', async () => {
    deepEqual((await asked({}, { isDown: false })).take(), {});
  });

  test('confirms nothing for an epoch that it could still be granted', async () => {
    deepEqual((await asked({ epochs: { db: 4 } })).take(), {});
    deepEqual((await asked({}, { onDisk: () => Promise.reject(new Error('the disk is full')) })).take(), {});
  });
});
