import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { free, Keeper } from '../testing/keeper.ts';
import { isOwnedElsewhere, orphanTolerance } from './orphans.ts';

const owned = { ...free, renewal: 'i1-1', claim: 'after', waitMs: 4_000 } as const;

test('before the first reply an orphan is left running, unless it may stem from an earlier lease', () => {
  const beforeReply = { observed: {}, instance: null };
  equal(orphanTolerance({ ...beforeReply, epochs: {} }, 'db', false), 'no-reply', 'this node never had the group');
  equal(
    orphanTolerance({ ...beforeReply, epochs: { db: 3 } }, 'db', true),
    'no-reply',
    'the guard has cleaned up after earlier leases',
  );
  equal(orphanTolerance({ ...beforeReply, epochs: { db: 3 } }, 'db', false), undefined);
});

test('after a reply the group’s state decides whether an orphan is left running', () => {
  const keeper = new Keeper();
  const afterReply = (observed: Parameters<Keeper['answered']>[1]) => {
    keeper.answered(keeper.sends(), observed);
    return orphanTolerance(keeper.state, 'db', true);
  };
  equal(afterReply({ observed: [free] }), 'unowned');
  equal(afterReply({ observed: [owned] }), undefined);
  equal(afterReply({ observed: [{ ...owned, handsOff: true }] }), 'unmanaged');
  equal(afterReply({ observed: [{ ...owned, first: true }] }), 'unowned', 'its own grant, which is still to come');
  equal(afterReply({ observed: [] }), undefined);
});

test('the coordinator’s reply determines whether another node owns a group', () => {
  const keeper = new Keeper();
  const afterReply = (observed: Parameters<Keeper['answered']>[1]) => {
    keeper.answered(keeper.sends(), observed);
    return isOwnedElsewhere(keeper.state, 'db');
  };
  equal(afterReply({ observed: [free] }), false);
  equal(afterReply({ observed: [owned] }), true);
  equal(afterReply({ observed: [{ ...owned, first: true }] }), false, 'its own grant, which is still to come');
  equal(afterReply({ observed: [{ ...owned, released: 3 }] }), false);
});
