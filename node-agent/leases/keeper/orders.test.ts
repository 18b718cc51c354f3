import { deepEqual, equal } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import { free, grant, heldLease, Keeper, renewed } from '../testing/keeper.ts';
import { nextDue, reportDue } from './keeper.ts';
import { withCleanups } from './orders.ts';
import { ORDER_TIMEOUT_MS } from './shutdown.ts';

const T = LEASE_PROFILES.default;
const owner = () => {
  const keeper = new Keeper();
  keeper.acquires();
  keeper.now += 1_000;
  return keeper;
};
const stops = (keeper: Keeper) => keeper.effects.flatMap((effect) => (effect.kind === 'stop' ? [effect.how] : []));

test('only the report of a held group carries the cleanup count', () => {
  const keeper = owner();
  const base = { group: 'db', epoch: 1, forMs: 0, resources: [] };
  equal(withCleanups({ ...base, state: 'held' }, keeper.lease).cleanups, undefined, 'no count was received yet');
  keeper.renews(1, 'run', 20, 4);
  equal(withCleanups({ ...base, state: 'held' }, keeper.lease).cleanups, 4);
  equal(withCleanups({ ...base, state: 'running' }, keeper.lease).cleanups, undefined);
});

test('a removed group stops after the new document is applied, so that another group can take its resources', () => {
  const keeper = owner();
  const config = { revision: 2, timing: T, groups: [] };
  keeper.answered(keeper.sends(), { leases: [renewed(1, 'release')], config });
  deepEqual(
    keeper.kinds.filter((kind) => kind === 'configure' || kind === 'stop'),
    ['configure', 'stop'],
  );
});

test('a restart reaches the runner with every reply that names it, except an overtaken one', () => {
  const keeper = owner();
  const early = keeper.sends();
  const late = keeper.sends();
  const answer = { ...renewed(1), restart: { count: 2, resource: 'ip' } };
  keeper.answered(late, { leases: [answer] });
  deepEqual(keeper.effects.at(-1), { kind: 'restart', group: 'db', restart: { count: 2, resource: 'ip' } });
  deepEqual(keeper.answered(early, { leases: [answer] }), []);
});

describe('an order to pause', () => {
  test('reaches the runner once, and renewals continue', () => {
    const keeper = owner();
    const before = keeper.lease?.deadlineMs ?? 0;
    keeper.renews(1, 'pause');
    deepEqual(keeper.effects.at(-1), { kind: 'pause', group: 'db', paused: true });
    deepEqual(keeper.kinds, ['pet', 'pause'], 'the guard is still petted');
    keeper.now += 1_000;
    keeper.renews(1, 'pause');
    deepEqual(keeper.kinds, ['pet']);
    equal((keeper.lease?.deadlineMs ?? 0) > before, true);
    equal(keeper.lease?.phase, 'active');
  });

  test('ends with `run`', () => {
    const keeper = owner();
    keeper.renews(1, 'pause');
    keeper.now += 1_000;
    keeper.renews(1, 'run');
    deepEqual(keeper.effects.at(-1), { kind: 'pause', group: 'db', paused: false });
  });

  test('is not changed by an answer that a later one has overtaken', () => {
    const keeper = owner();
    const early = keeper.sends();
    const late = keeper.sends();
    keeper.answered(late, { leases: [renewed(1, 'pause')] });
    deepEqual(keeper.answered(early, { leases: [renewed(1, 'run')] }), []);
    equal(keeper.lease?.paused, true);
  });

  test('ends with an order to release, which stops the group gracefully', () => {
    const keeper = owner();
    keeper.renews(1, 'pause');
    keeper.renews(1, 'release');
    deepEqual(stops(keeper), ['graceful']);
    equal(keeper.lease?.phase, 'draining');
    keeper.renews(1, 'pause');
    deepEqual(stops(keeper), [], 'and a release is not taken back');
  });

  test('does not keep a lease: when it is lost everything is stopped by force', () => {
    const keeper = owner();
    keeper.renews(1, 'pause');
    keeper.now = (keeper.lease?.deadlineMs ?? 0) - T.stopMs;
    keeper.does({ type: 'tick' });
    deepEqual(keeper.kinds, ['pet', 'lost', 'stop']);
    deepEqual(stops(keeper), ['forced']);
  });

  test('a lease adopted from the guard is paused until the first reply orders otherwise', () => {
    for (const [order, effects] of [
      ['run', ['pet', 'pause']],
      ['pause', ['pet']],
    ] as const) {
      const keeper = new Keeper();
      const deadlineMs = keeper.now + 3_000;
      keeper.state = {
        ...keeper.state,
        leases: { db: heldLease({ epoch: 1, deadlineMs, paused: true }) },
      };
      keeper.renews(1, order);
      deepEqual(keeper.kinds, effects, order);
    }
  });
});

describe('cleanups', () => {
  const cleaned = (keeper: Keeper) => keeper.effects.filter(({ kind }) => kind === 'cleanup');

  test('the first reply of an epoch sets the count, and a higher count triggers a cleanup', () => {
    const keeper = owner();
    keeper.renews(1, 'run', 20, 4);
    deepEqual(cleaned(keeper), []);
    keeper.renews(1, 'run', 20, 4);
    deepEqual(cleaned(keeper), []);
    const askedMs = keeper.now;
    keeper.renews(1, 'run', 20, 5);
    deepEqual(cleaned(keeper), [{ kind: 'cleanup', group: 'db', askedMs }]);
    keeper.renews(1, 'run', 20, 5);
    deepEqual(cleaned(keeper), []);
  });

  test('come before the end of the pause that they end', () => {
    const keeper = owner();
    keeper.renews(1, 'pause', 20, 1);
    keeper.renews(1, 'run', 20, 2);
    deepEqual(keeper.kinds.slice(-2), ['cleanup', 'pause']);
  });

  test('a lower count is accepted, as the coordinator was restored', () => {
    const keeper = owner();
    keeper.renews(1, 'run', 20, 4);
    keeper.renews(1, 'run', 20, 1);
    deepEqual(cleaned(keeper), []);
    keeper.renews(1, 'run', 20, 2);
    equal(cleaned(keeper).length, 1);
  });

  test('in an overtaken reply are ignored', () => {
    const keeper = owner();
    keeper.renews(1, 'run', 20, 1);
    const early = keeper.sends();
    const late = keeper.sends();
    keeper.answered(late, { leases: [renewed(1, 'run', 2)] });
    keeper.answered(early, { leases: [renewed(1, 'run', 1)] });
    keeper.renews(1, 'run', 20, 2);
    deepEqual(cleaned(keeper), []);
  });
});

describe('the host is being shut down', () => {
  const leaving = () => {
    const keeper = owner();
    keeper.renews();
    keeper.does({ type: 'shutdown' });
    return keeper;
  };

  test('this is reported at once and in every report until no lease is left, and nothing is claimed', () => {
    const keeper = leaving();
    equal(reportDue(keeper.state, keeper.now), true);
    equal(keeper.sends().leaving, true);
    keeper.state = { ...keeper.state, claimable: new Set(['db', 'web']) };
    const report = keeper.sends();
    keeper.answered(report, { leases: [renewed(1)], observed: [{ ...free, group: 'web' }] });
    deepEqual(keeper.sends().claims, []);
    equal(keeper.sends().leaving, true);
    deepEqual(keeper.answered(keeper.sends(), { grants: [{ ...grant(1), group: 'web' }] }), []);
  });

  test('nothing is stopped while the coordinator answers: it orders the releases', () => {
    const keeper = leaving();
    for (let ms = 0; ms < ORDER_TIMEOUT_MS - 1_000; ms += 500) {
      keeper.now += 480;
      keeper.renews();
      deepEqual(stops(keeper), []);
      keeper.does({ type: 'tick' });
      deepEqual(stops(keeper), []);
    }
  });

  test('groups without a timely order are stopped gracefully, under their leases', () => {
    const keeper = leaving();
    const endMs = keeper.now + ORDER_TIMEOUT_MS;
    while (keeper.now < endMs) {
      keeper.renews();
      keeper.now = Math.min(endMs, keeper.now + 480);
    }
    keeper.does({ type: 'tick' });
    deepEqual(stops(keeper), ['graceful']);
    equal(keeper.lease?.phase, 'draining');
    keeper.does({ type: 'tick' });
    deepEqual(stops(keeper), []);
  });

  test('a coordinator that does not answer is not waited for: a lease lasts just long enough for a graceful stop', () => {
    const keeper = leaving();
    keeper.sends();
    equal(nextDue({ ...keeper.state, nextReportMs: keeper.now + 60_000 }, keeper.now), keeper.now + T.renewMs);
    keeper.now += T.renewMs;
    keeper.does({ type: 'tick' });
    deepEqual(stops(keeper), ['graceful']);
  });

  test('the timeout for the other groups does not run while one is stopping', () => {
    const keeper = leaving();
    const lease = heldLease({ epoch: 1, deadlineMs: keeper.now + 3_600_000, phase: 'active' });
    keeper.state = { ...keeper.state, leases: { ...keeper.state.leases, web: lease } };
    keeper.renews(1, 'release');
    deepEqual(stops(keeper), ['graceful']);
    for (let seconds = 0; seconds < 60; seconds++) {
      keeper.now += 1_000;
      keeper.renews(1, 'release', 0);
      keeper.does({ type: 'tick' });
      deepEqual(stops(keeper), []);
    }
    keeper.does({ type: 'stopped', group: 'db' });
    keeper.answered(keeper.sends());
    keeper.now += ORDER_TIMEOUT_MS;
    keeper.does({ type: 'tick' });
    deepEqual(
      keeper.effects.flatMap((effect) => (effect.kind === 'stop' ? [effect.group] : [])),
      ['web'],
    );
  });

  test('a paused group is also stopped when the coordinator orders it', () => {
    const keeper = leaving();
    keeper.renews(1, 'pause');
    deepEqual(stops(keeper), []);
    keeper.renews(1, 'release');
    deepEqual(stops(keeper), ['graceful']);
  });
});
