/** O6: the lease of a paused group is not lost while its owner is cut off, and ends as any other when the pause is over. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LEASE_PROFILES } from '../../../schemas/limits.ts';
import { Keeper, renewed } from '../testing/keeper.ts';
import { stopInstant } from './expiry.ts';
import { nextDue } from './keeper.ts';

const { leaseMs, stopMs } = LEASE_PROFILES.default;
const HOUR = 3_600_000;

/** What the guard is told of a pause. */
const told = (keeper: Keeper) => keeper.effects.flatMap((effect) => (effect.kind === 'rest' ? [effect] : []));

const owner = () => {
  const keeper = new Keeper({ guardCanRest: true });
  keeper.acquires();
  return keeper;
};

/** @param pausedMs left out: the group is not paused. */
const hears = (keeper: Keeper, pausedMs?: number, report = keeper.sends(), delayMs = 20) => {
  keeper.now += delayMs;
  const answer = { ...renewed(1, pausedMs === undefined ? 'run' : 'pause'), ...(pausedMs ? { pausedMs } : {}) };
  keeper.answered(report, { leases: [answer] });
  return report;
};

const guardHas = (keeper: Keeper, untilMs: number) => keeper.does({ type: 'rested', group: 'db', epoch: 1, untilMs });

/** Paused for an hour, and the guard knows. @returns until when it is left alone. */
function paused(keeper: Keeper): number {
  hears(keeper, HOUR);
  hears(keeper, HOUR);
  const untilMs = told(keeper)[0]?.deadlineMs ?? 0;
  guardHas(keeper, untilMs);
  return untilMs;
}

const cutOffFor = (keeper: Keeper, ms: number) => {
  keeper.now += ms;
  keeper.does({ type: 'tick' });
};

describe('the lease of a paused group', () => {
  test('rests by an answer to a request that has named how long, and no longer than the coordinator says', () => {
    const keeper = owner();
    const first = hears(keeper, HOUR);
    deepEqual([first.leases[0]?.rest, told(keeper)], [undefined, []], 'nobody has this on record yet');
    equal(nextDue(keeper.state, keeper.now), keeper.now, 'so it is named at once');
    const sentMs = keeper.now;
    const second = hears(keeper, HOUR);
    equal(second.leases[0]?.rest?.isKept, false);
    const named = second.leases[0]?.rest?.forMs ?? 0;
    ok(named > HOUR - 100 && named <= HOUR, `${named}`);
    const [rest] = told(keeper);
    equal(rest?.deadlineMs, sentMs + named, 'counted from the sending');
    ok((rest?.fireMs ?? 0) < (rest?.deadlineMs ?? 0));
  });

  test('is not lost while the coordinator is silent, once the guard knows', () => {
    const keeper = owner();
    const untilMs = paused(keeper);
    deepEqual([keeper.sends().leases[0]?.rest?.isKept, keeper.lease?.deadlineMs !== untilMs], [true, true]);
    cutOffFor(keeper, HOUR / 2);
    deepEqual([keeper.lease?.phase, keeper.kinds], ['active', []]);
    equal(keeper.sends().leases.length, 1, 'it is renewed on');
  });

  test('rests in the guard until its forced stop, also when a new timing makes that later', () => {
    const keeper = owner();
    const untilMs = paused(keeper);
    keeper.answered(keeper.sends(), { config: { revision: 2, timing: LEASE_PROFILES.fast, groups: [] } });
    const [rest] = told(keeper);
    equal(rest?.deadlineMs, untilMs);
    ok(keeper.lease !== undefined && (rest?.fireMs ?? 0) >= stopInstant(keeper.state, keeper.lease));
  });

  test('is lost as ever while the guard does not know', () => {
    const keeper = owner();
    hears(keeper, HOUR);
    hears(keeper, HOUR);
    cutOffFor(keeper, leaseMs);
    equal(keeper.lease?.phase, 'lost');
    deepEqual(told(keeper).at(-1), { kind: 'rest', group: 'db', epoch: 1, deadlineMs: 0, fireMs: 0 });
  });

  test('is lost in time before the pause ends, if nothing was heard by then', () => {
    const keeper = owner();
    const untilMs = paused(keeper);
    cutOffFor(keeper, untilMs - stopMs - keeper.now - 1);
    equal(keeper.lease?.phase, 'active');
    cutOffFor(keeper, 1);
    equal(keeper.lease?.phase, 'lost');
    deepEqual(
      keeper.kinds,
      ['pet', 'rest', 'lost', 'stop'],
      'the guard gets the time of the stop before it hears that the pause is over',
    );
  });

  test('ends as any other when the pause is over, but is named until the guard knows that', () => {
    const keeper = owner();
    paused(keeper);
    keeper.now += 1_000;
    hears(keeper);
    deepEqual(told(keeper), [{ kind: 'rest', group: 'db', epoch: 1, deadlineMs: 0, fireMs: 0 }]);
    ok(keeper.kinds.indexOf('pet') < keeper.kinds.indexOf('rest'), 'its lease is renewed first');
    ok((keeper.sends().leases[0]?.rest?.forMs ?? 0) > HOUR / 2);
    equal(stopInstant(keeper.state, keeper.lease ?? fail()) < keeper.now + leaseMs, true);
    guardHas(keeper, 0);
    equal(keeper.sends().leases[0]?.rest, undefined);
    cutOffFor(keeper, leaseMs);
    equal(keeper.lease?.phase, 'lost');
  });

  test('does not rest again by an answer that was overtaken by the end of the pause', () => {
    const keeper = owner();
    hears(keeper, HOUR);
    const late = keeper.sends();
    hears(keeper);
    hears(keeper, HOUR, late);
    deepEqual(told(keeper), []);
    guardHas(keeper, 0);
    equal(keeper.lease?.rest, undefined);
  });

  test('does not rest again by such an answer after the guard has ended the rest', () => {
    const keeper = owner();
    paused(keeper);
    const late = keeper.sends();
    hears(keeper);
    guardHas(keeper, 0);
    hears(keeper, HOUR, late);
    deepEqual([told(keeper), keeper.lease?.rest], [[], undefined]);
  });

  /** @param pausedMs of the answer to the first of two requests, which the coordinator handles last. */
  function assertNoLongerRest(pausedMs?: number): void {
    const keeper = owner();
    paused(keeper);
    const [first, second] = [keeper.sends(), keeper.sends()];
    hears(keeper, pausedMs, first);
    const untilMs = told(keeper)[0]?.deadlineMs ?? 0;
    guardHas(keeper, untilMs);
    keeper.sends();
    hears(keeper, HOUR, second);
    deepEqual([told(keeper), keeper.lease?.rest?.guardMs], [[], untilMs]);
  }

  test('does not rest by a late answer when a later request has named no rest', () => assertNoLongerRest());

  test('rests for no longer by a late answer when a later request has named a shorter rest', () =>
    assertNoLongerRest(60_000));

  test('is lost at once when the coordinator refuses it', () => {
    const keeper = owner();
    paused(keeper);
    cutOffFor(keeper, HOUR / 2);
    const report = keeper.sends();
    keeper.answered(report, { leases: [{ verdict: 'refused', group: 'db', epoch: 1, reason: 'declared dead' }] });
    deepEqual([keeper.lease?.phase, keeper.kinds], ['lost', ['pet', 'rest', 'lost', 'stop']]);
    const [pet] = keeper.effects;
    ok(pet?.kind === 'pet' && pet.fireMs > keeper.now && pet.deadlineMs <= keeper.now + stopMs);
  });

  test('lasts longer when the pause does', () => {
    const keeper = owner();
    const untilMs = paused(keeper);
    hears(keeper, HOUR);
    deepEqual(told(keeper), [], 'the same end');
    hears(keeper, 2 * HOUR);
    hears(keeper, 2 * HOUR);
    ok((told(keeper)[0]?.deadlineMs ?? 0) > untilMs + HOUR / 2);
  });

  test('goes on when the link comes back with an old answer', () => {
    for (const pausedMs of [undefined, 2 * HOUR]) {
      const keeper = owner();
      paused(keeper);
      cutOffFor(keeper, HOUR / 2);
      hears(keeper, 2 * HOUR);
      cutOffFor(keeper, HOUR / 4);
      const late = keeper.sends();
      hears(keeper, pausedMs, late, leaseMs - stopMs + 10);
      cutOffFor(keeper, 10);
      deepEqual([keeper.lease?.phase, told(keeper)], ['active', []]);
      hears(keeper, pausedMs);
      equal(told(keeper).length, 1, 'the next answer counts');
      equal(stopInstant(keeper.state, keeper.lease ?? fail()) > keeper.now, true);
    }
  });

  test('rests again when the next pause is heard of before the guard has ended the one before', () => {
    const keeper = owner();
    paused(keeper);
    hears(keeper);
    hears(keeper, HOUR / 2);
    const again = told(keeper)[0]?.deadlineMs ?? 0;
    ok(again > keeper.now);
    guardHas(keeper, 0);
    equal(keeper.sends().leases[0]?.rest?.isKept, false);
    guardHas(keeper, again);
    equal(keeper.sends().leases[0]?.rest?.isKept, true);
  });

  test('rests for less when the pause is made shorter, and says so when the guard knows', () => {
    const keeper = owner();
    paused(keeper);
    hears(keeper, HOUR / 4);
    const untilMs = told(keeper)[0]?.deadlineMs ?? 0;
    ok(untilMs < keeper.now + HOUR / 4);
    const named = () => keeper.sends().leases[0]?.rest?.forMs ?? 0;
    ok(named() > HOUR / 2);
    guardHas(keeper, untilMs);
    ok(named() <= HOUR / 4);
  });

  test('never rests where the guard cannot leave it alone', () => {
    const keeper = new Keeper();
    keeper.acquires();
    for (let n = 0; n < 3; n++) equal(hears(keeper, HOUR).leases[0]?.rest, undefined);
    deepEqual([told(keeper), keeper.lease?.rest], [[], undefined]);
  });
});

function fail(): never {
  throw new Error('no lease');
}
