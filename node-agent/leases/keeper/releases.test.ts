/** O5: leases that the coordinator asks about. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { grant, heldLease, Keeper, START } from '../testing/keeper.ts';

const leases = [{ group: 'db', epoch: 5 }];
const BOUND = {
  'a promise': { promises: { db: { owner: 'bob', epoch: 4, untilMs: START + 1_000 } } },
  'an abstention': { abstentions: { db: { owner: 'bob', incarnation: 'bob-1', epoch: 4, number: 1 } } },
  'the quarantine': { quarantineEndMs: START + 1_000 },
  'a lease': { leases: { db: heldLease({ epoch: 4, deadlineMs: START + 4_000 }) } },
};

test('a lease that has ended is released, as one that may have been stopped by force', () => {
  const keeper = new Keeper({ epochs: { db: 5 } });
  keeper.does({ type: 'ended', leases });
  deepEqual(keeper.sends().releases, [{ group: 'db', epoch: 5, forced: true }]);
});

test('an earlier lease that restored data waits for is released too', () => {
  const keeper = new Keeper({ epochs: { db: 6 } });
  keeper.does({ type: 'ended', leases });
  deepEqual(keeper.sends().releases, [{ group: 'db', epoch: 5, forced: true }]);
});

test('an earlier lease is not released beside a later one, nor in place of its release', () => {
  const later = { group: 'db', epoch: 6 };
  const owner = new Keeper({ epochs: { db: 6 }, leases: { db: heldLease({ epoch: 6, deadlineMs: START + 4_000 }) } });
  const former = new Keeper({ epochs: { db: 6 }, releases: { db: later } });
  for (const keeper of [owner, former]) keeper.does({ type: 'ended', leases });
  deepEqual([owner.sends().releases, former.sends().releases], [[], [later]]);
});

test('a grant that never arrived is forfeited on disk, and not accepted if it arrives later', () => {
  const keeper = new Keeper({ epochs: { db: 4 } });
  keeper.answered(keeper.sends(), {
    observed: [{ group: 'db', renewal: null, claim: 'now', released: null, waitMs: 0 }],
  });
  const claim = keeper.sends();
  deepEqual(
    keeper.answered(keeper.sends(), { awaited: leases }).map(({ epochs }) => epochs),
    [{ db: 5 }],
  );
  keeper.answered(claim, { grants: [grant(5)] });
  equal(keeper.lease, undefined);
});

for (const [name, bound] of Object.entries(BOUND))
  test(`${name} holds back both release and forfeit`, () => {
    const ended = new Keeper({ epochs: { db: 5 }, ...bound });
    ended.does({ type: 'ended', leases });
    deepEqual(ended.sends().releases, []);
    const unseen = new Keeper({ epochs: { db: 4 }, ...bound });
    unseen.answered(unseen.sends(), { awaited: leases });
    deepEqual(unseen.state.epochs, { db: 4 });
  });
