/** O6: a paused group keeps its lease while its owner is cut off. After the pause it expires as usual. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import { Keeper, renewed } from '../testing/keeper.ts';
import { stopInstant } from './expiry.ts';
import { nextDue } from './keeper.ts';
import { lastsUntil } from './paused.ts';

const { leaseMs, stopMs } = LEASE_PROFILES.default;
const HOUR = 3_600_000;

/** The pause extensions sent to the guard. */
const extensions = (keeper: Keeper) => keeper.effects.flatMap((effect) => (effect.kind === 'rest' ? [effect] : []));

const owner = () => {
  const keeper = new Keeper({ guardCanRest: true });
  keeper.acquires();
  return keeper;
};

/** @param pausedMs absent if the group is not paused. */
const receives = (keeper: Keeper, pausedMs?: number, report = keeper.sends(), delayMs = 20) => {
  keeper.now += delayMs;
  const answer = { ...renewed(1, pausedMs === undefined ? 'run' : 'pause'), ...(pausedMs ? { pausedMs } : {}) };
  keeper.answered(report, { leases: [answer] });
  return report;
};

const guardHas = (keeper: Keeper, untilMs: number) => keeper.does({ type: 'rested', group: 'db', epoch: 1, untilMs });

/** Pauses for an hour, confirmed by the guard. @returns the end of the extension. */
function paused(keeper: Keeper): number {
  receives(keeper, HOUR);
  receives(keeper, HOUR);
  const untilMs = extensions(keeper)[0]?.deadlineMs ?? 0;
  guardHas(keeper, untilMs);
  return untilMs;
}

const cutOffFor = (keeper: Keeper, ms: number) => {
  keeper.now += ms;
  keeper.does({ type: 'tick' });
};

describe('the lease of a paused group', () => {
  test('is extended only after a request has named the length, and no longer than the coordinator allows', () => {
    const keeper = owner();
    const first = receives(keeper, HOUR);
    deepEqual([first.leases[0]?.rest, extensions(keeper)], [undefined, []], 'nobody has this on record yet');
    equal(nextDue(keeper.state, keeper.now), keeper.now, 'so it is named at once');
    const sentMs = keeper.now;
    const second = receives(keeper, HOUR);
    equal(second.leases[0]?.rest?.isKept, false);
    const named = second.leases[0]?.rest?.forMs ?? 0;
    ok(named > HOUR - 100 && named <= HOUR, `${named}`);
    const [rest] = extensions(keeper);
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

  test('is extended in the guard until its forced stop, even if a new timing delays that', () => {
    const keeper = owner();
    const untilMs = paused(keeper);
    keeper.answered(keeper.sends(), { config: { revision: 2, timing: LEASE_PROFILES.fast, groups: [] } });
    const [rest] = extensions(keeper);
    equal(rest?.deadlineMs, untilMs);
    ok(keeper.lease !== undefined && (rest?.fireMs ?? 0) >= stopInstant(keeper.state, keeper.lease));
  });

  test('expires as usual until the guard has confirmed the extension', () => {
    const keeper = owner();
    receives(keeper, HOUR);
    receives(keeper, HOUR);
    cutOffFor(keeper, leaseMs);
    equal(keeper.lease?.phase, 'lost');
    deepEqual(extensions(keeper).at(-1), { kind: 'rest', group: 'db', epoch: 1, deadlineMs: 0, fireMs: 0 });
  });

  test('is lost in time before the pause ends, if no reply has arrived by then', () => {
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

  test('loses its extension when a stop fails, as it does in the guard', () => {
    const keeper = owner();
    paused(keeper);
    cutOffFor(keeper, HOUR / 2);
    keeper.does({ type: 'stuck', group: 'db' });
    deepEqual(extensions(keeper), [{ kind: 'rest', group: 'db', epoch: 1, deadlineMs: 0, fireMs: 0 }]);
    guardHas(keeper, 0);
    equal(keeper.lease?.phase, 'stuck');
    equal(lastsUntil(keeper.lease ?? fail()) - keeper.now, stopMs);
  });

  test('expires as usual after the pause, but reports its extension until the guard confirms the end', () => {
    const keeper = owner();
    paused(keeper);
    keeper.now += 1_000;
    receives(keeper);
    deepEqual(extensions(keeper), [{ kind: 'rest', group: 'db', epoch: 1, deadlineMs: 0, fireMs: 0 }]);
    ok(keeper.kinds.indexOf('pet') < keeper.kinds.indexOf('rest'), 'its lease is renewed first');
    ok((keeper.sends().leases[0]?.rest?.forMs ?? 0) > HOUR / 2);
    equal(stopInstant(keeper.state, keeper.lease ?? fail()) < keeper.now + leaseMs, true);
    guardHas(keeper, 0);
    equal(keeper.sends().leases[0]?.rest, undefined);
    cutOffFor(keeper, leaseMs);
    equal(keeper.lease?.phase, 'lost');
  });

  test('is not extended again by a reply that the end of the pause has overtaken', () => {
    const keeper = owner();
    receives(keeper, HOUR);
    const late = keeper.sends();
    receives(keeper);
    receives(keeper, HOUR, late);
    deepEqual(extensions(keeper), []);
    guardHas(keeper, 0);
    equal(keeper.lease?.rest, undefined);
  });

  test('is not extended again by an overtaken reply after the guard has ended the extension', () => {
    const keeper = owner();
    paused(keeper);
    const late = keeper.sends();
    receives(keeper);
    guardHas(keeper, 0);
    receives(keeper, HOUR, late);
    deepEqual([extensions(keeper), keeper.lease?.rest], [[], undefined]);
  });

  /** @param pausedMs of the answer to the first of two requests, which the coordinator handles last. */
  function assertNotExtendedFurther(pausedMs?: number): void {
    const keeper = owner();
    paused(keeper);
    const [first, second] = [keeper.sends(), keeper.sends()];
    receives(keeper, pausedMs, first);
    const untilMs = extensions(keeper)[0]?.deadlineMs ?? 0;
    guardHas(keeper, untilMs);
    keeper.sends();
    receives(keeper, HOUR, second);
    deepEqual([extensions(keeper), keeper.lease?.rest?.guardMs], [[], untilMs]);
  }

  test('is not extended by a late reply if a later request named no extension', () => assertNotExtendedFurther());

  test('is limited by a later request’s shorter extension, despite a late reply', () =>
    assertNotExtendedFurther(60_000));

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
    receives(keeper, HOUR);
    deepEqual(extensions(keeper), [], 'the same end');
    receives(keeper, 2 * HOUR);
    receives(keeper, 2 * HOUR);
    ok((extensions(keeper)[0]?.deadlineMs ?? 0) > untilMs + HOUR / 2);
  });

  test('continues when a recovered link delivers an old reply', () => {
    for (const pausedMs of [undefined, 2 * HOUR]) {
      const keeper = owner();
      paused(keeper);
      cutOffFor(keeper, HOUR / 2);
      receives(keeper, 2 * HOUR);
      cutOffFor(keeper, HOUR / 4);
      const late = keeper.sends();
      receives(keeper, pausedMs, late, leaseMs - stopMs + 10);
      cutOffFor(keeper, 10);
      deepEqual([keeper.lease?.phase, extensions(keeper)], ['active', []]);
      receives(keeper, pausedMs);
      equal(extensions(keeper).length, 1, 'the next answer counts');
      equal(stopInstant(keeper.state, keeper.lease ?? fail()) > keeper.now, true);
    }
  });

  test('is extended again if the next pause arrives before the guard has ended the previous one', () => {
    const keeper = owner();
    paused(keeper);
    receives(keeper);
    receives(keeper, HOUR / 2);
    const again = extensions(keeper)[0]?.deadlineMs ?? 0;
    ok(again > keeper.now);
    guardHas(keeper, 0);
    equal(keeper.sends().leases[0]?.rest?.isKept, false);
    guardHas(keeper, again);
    equal(keeper.sends().leases[0]?.rest?.isKept, true);
  });

  test('is shortened with the pause, which is reported once the guard has confirmed it', () => {
    const keeper = owner();
    paused(keeper);
    receives(keeper, HOUR / 4);
    const untilMs = extensions(keeper)[0]?.deadlineMs ?? 0;
    ok(untilMs < keeper.now + HOUR / 4);
    const named = () => keeper.sends().leases[0]?.rest?.forMs ?? 0;
    ok(named() > HOUR / 2);
    guardHas(keeper, untilMs);
    ok(named() <= HOUR / 4);
  });

  test('is never extended if the guard does not support that', () => {
    const keeper = new Keeper();
    keeper.acquires();
    for (let n = 0; n < 3; n++) equal(receives(keeper, HOUR).leases[0]?.rest, undefined);
    deepEqual([extensions(keeper), keeper.lease?.rest], [[], undefined]);
  });
});

function fail(): never {
  throw new Error('no lease');
}
