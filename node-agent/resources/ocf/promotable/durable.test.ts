import { deepEqual, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { silent } from '../../../system/index.ts';
import { DurableState } from './durable.ts';

/** Saves a state on a full disk. @returns what the next boot finds. */
async function foundAfterFailedSave(stored, wasPromoted) {
  let text = JSON.stringify(stored);
  const file = {
    read: () => text,
    write: () => Promise.reject(new Error('no space left on the device')),
    remove: async () => {
      text = '';
    },
  };
  await rejects(new DurableState(file, 'bob', silent).save({ wasPromoted, view: { ...VIEW, life: 'new' } }));
  return new DurableState(file, 'bob', silent).found;
}

const VIEW = {
  group: 'store',
  life: 'old',
  version: 0,
  session: '-',
  stored: 0,
  refused: 0,
  instances: [],
  attributes: [],
};

test('a view that cannot be replaced is removed', async () => {
  deepEqual(await foundAfterFailedSave({ wasPromoted: false, view: VIEW }, false), { wasPromoted: false, view: null });
});

test('the record of a promotion survives a failed write', async () => {
  const stored = { view: null, wasPromoted: true };
  deepEqual(await foundAfterFailedSave(stored, true), stored);
});
