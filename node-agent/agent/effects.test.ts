import { deepEqual } from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { KeepEvent, KeepState } from '../leases/keeper/keeper.ts';
import { heldLease, Keeper } from '../leases/testing/keeper.ts';
import { bootMs, silent, systemClock } from '../system/index.ts';
import { Effects, type EffectsOptions } from './effects.ts';

/** Effects with this lease of `db`, and a guard that records each `forget` and returns `answers` in order. */
function setUp(
  lease: Parameters<typeof heldLease>[0],
  answers: boolean[] = [true],
  needsReset = false,
  overrides = {},
) {
  const asked: string[] = [];
  const events: KeepEvent['type'][] = [];
  const noted: string[] = [];
  const state: KeepState = { ...new Keeper().state, leases: { db: heldLease(lease) } };
  const guardedLeases = {
    forget: async (group: string, epoch: number) => {
      asked.push(`${group} ${epoch}`);
      return answers.shift();
    },
    needsReset: () => needsReset,
  };
  const options = {
    guardedLeases,
    stuck: { note: (group: string, epoch: number) => noted.push(`${group} ${epoch}`) },
    log: silent,
    clock: systemClock,
    keep: () => state,
    decide: (event: KeepEvent) => events.push(event.type),
    ...overrides,
  } as unknown as EffectsOptions; // these tests use none of the other dependencies
  return { effects: new Effects(options), asked, events, noted };
}

test('a stuck group is left to the guard, and noted for the next agent', () => {
  for (const phase of ['active', 'stuck', 'lost'] as const) {
    const { effects, asked, events, noted } = setUp({ epoch: 3, deadlineMs: bootMs() + 1_000, phase });
    effects.onStuck('db');
    deepEqual([asked, events, noted], [[], ['stuck', 'report-now'], ['db 3']]);
  }
});

test('a failure is reported with the release, also if the guard disarms the lease only at the second attempt', async () => {
  const closings = [{ is: 'held', what: 'an address' }, { is: 'closed' }];
  const stopped: KeepEvent[] = [];
  const { effects } = setUp({ epoch: 3, deadlineMs: bootMs() + 1_000 }, [], false, {
    guardedLeases: { close: async () => closings.shift() },
    groups: { configured: [], get: () => undefined, stuck: () => undefined, settled: () => undefined },
    decide: (event: KeepEvent) => event.type === 'stopped' && stopped.push(event),
    onSettled: () => undefined,
  });
  const failure = { resource: 'ip', severity: 'hard', reason: 'broken' } as const;
  await effects.onDown('db', failure);
  await effects.onDown('db');
  deepEqual(stopped, [{ type: 'stopped', group: 'db', stops: [], failure }]);
});

test('a lease that the guard keeps for a reset counts as a failed stop only once that reset is overdue', async () => {
  const stopFailed = async (leftMs: number, { needsReset = false, isResetDue = false }, rest?) => {
    const { effects } = setUp({ epoch: 3, deadlineMs: bootMs() + leftMs, phase: 'lost', rest }, [], needsReset, {
      guardedLeases: {
        close: async () => ({ is: 'held', what: 'a reason', isResetDue }),
        needsReset: () => needsReset,
      },
      groups: { configured: [{ name: 'db', powerFenced: true }], get: () => undefined, stuck: () => undefined },
    });
    await effects.onDown('db');
    return effects.withHoldings([])[0]?.stopFailed;
  };
  for (const reset of [{ needsReset: true }, { isResetDue: true }])
    deepEqual([await stopFailed(600_000, reset), await stopFailed(-1, reset)], [false, true]);
  deepEqual(await stopFailed(600_000, {}), true);
  const endMs = bootMs() + 600_000;
  const pause = { pausedUntilMs: endMs, askedMs: endMs, guardMs: endMs, isConfirmed: true };
  deepEqual(await stopFailed(-1, { isResetDue: true }, pause), false);
});

describe('a lease of which only stop commands remain', () => {
  test('is disarmed as soon as the guard finds no holding', async () => {
    for (const phase of ['stuck', 'lost'] as const) {
      const { effects, asked } = setUp({ epoch: 3, deadlineMs: bootMs() + 1_000, phase }, [false, false, true]);
      await Promise.all([effects.onOnlyStops('db'), effects.onOnlyStops('db')]);
      deepEqual(asked, ['db 3', 'db 3', 'db 3']);
    }
  });

  test('stays armed if the machine must be reset unless they finish in time', async () => {
    const { effects, asked } = setUp({ epoch: 3, deadlineMs: bootMs() + 1_000, phase: 'lost' }, [true], true);
    await effects.onOnlyStops('db');
    deepEqual(asked, []);
  });

  test('is not touched while it is held', async () => {
    const { effects, asked } = setUp({ epoch: 3, deadlineMs: bootMs() + 1_000, phase: 'draining' });
    await effects.onOnlyStops('db');
    deepEqual(asked, []);
  });
});
