import { deepEqual, equal, ok } from 'node:assert/strict';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import type { DrillFindings } from '../../../schemas/wire/drill.ts';
import { heldLease, Keeper, renewed, START } from '../testing/keeper.ts';
import { advanceDrill, beginDrill, type Drill, findingsOf } from './drill.ts';
import { composeAsks, type KeepState, type OwnedLease } from './keeper.ts';

const T = LEASE_PROFILES.default;
const STEP = 50;

interface Story {
  readonly voters?: readonly string[];
  readonly forMs?: number;
  readonly abstainers?: readonly string[];
  /** By voter, the interval after the start in which it is silent. */
  readonly deaf?: Readonly<Record<string, readonly [from: number, to: number]>>;
  readonly lease?: Partial<OwnedLease>;
  readonly groups?: KeepState['groups'];
  /** Changes the keeper's state at a time after the beginning. */
  readonly at?: Readonly<Record<number, (state: KeepState) => KeepState>>;
}

interface Played {
  readonly findings: DrillFindings | undefined;
  /** When the group was really stopped, after the beginning. */
  readonly lostMs: number | undefined;
  /** All effects of the keeper, and its final state. */
  readonly effects: readonly unknown[];
}

/**
 * alice runs db with these voters. The coordinator always replies (`calm`), also orders a drill (`drill`), or is silent
 * from the start (`outage`).
 */
function played(story: Story, how: 'calm' | 'drill' | 'outage'): Played {
  const isDrill = how === 'drill';
  const { voters = ['alice', 'bob'], forMs = 20_000, abstainers = [], deaf = {}, lease = {}, at = {} } = story;
  const db = heldLease({
    epoch: 1,
    deadlineMs: START + T.leaseMs,
    voters: { version: 1, names: [...voters] },
    ...lease,
  });
  const keeper = new Keeper({
    leases: { db },
    frees: true,
    ...(story.groups === undefined ? {} : { groups: story.groups }),
  });
  const since = keeper.now + 2_000;
  const order = { id: 'op', leftMs: forMs, abstainers: [...abstainers] };
  const effects: unknown[] = [];
  let drill: Drill | undefined;
  let reportMs = 0;
  let askMs = 0;
  let count = 0;
  let lostMs: number | undefined;
  const evaluate = () => {
    effects.push(...keeper.effects);
    if (keeper.lease?.phase === 'lost') lostMs ??= keeper.now - since;
    if (drill !== undefined) drill = advanceDrill(drill, keeper.state, keeper.now);
  };
  for (; keeper.now <= since + forMs; keeper.now += STEP) {
    const elapsed = keeper.now - since;
    keeper.state = at[elapsed]?.(keeper.state) ?? keeper.state;
    if (keeper.now >= reportMs) {
      const report = keeper.sends();
      reportMs = keeper.state.nextReportMs;
      if (how !== 'outage' || elapsed <= 0) {
        const leases = report.leases.map(({ epoch }) => renewed(epoch));
        keeper.answered(report, { leases, ...(isDrill && elapsed >= 0 ? { drill: order } : {}) });
        if (isDrill && elapsed >= 0) drill ??= beginDrill(order, keeper.state, since);
        evaluate();
      }
    }
    if (keeper.now >= askMs) {
      askMs = keeper.now + 750;
      const { state, questions } = composeAsks(keeper.state, () => `q${++count}`, keeper.now);
      keeper.state = state;
      for (const { to, id, leases, abstain } of questions) {
        const [from, until] = deaf[to] ?? [0, 0];
        if (elapsed >= from && elapsed < until) continue;
        const abstained = abstain === undefined || !abstainers.includes(to) ? {} : { abstained: abstain };
        for (const effect of keeper.does({
          type: 'promised',
          answer: { id, from: to, promised: [...leases], ...abstained },
        }))
          if (effect.kind === 'arm') keeper.does({ type: 'armed', group: 'db', epoch: 1, ...effect.voters });
        evaluate();
      }
    }
    keeper.does({ type: 'tick' });
    evaluate();
  }
  const findings = drill === undefined ? undefined : findingsOf(drill, keeper.now);
  return { findings, lostMs, effects: [...effects, keeper.state] };
}

/** @returns alice's findings after the drill. The keeper must behave as it does without a drill. */
function drilled(story: Story): DrillFindings {
  const { findings, effects } = played(story, 'drill');
  if (findings === undefined) throw new Error('it never began');
  deepEqual(effects, played(story, 'calm').effects, 'the same story without a drill');
  return findings;
}

const FOR_EVER = Number.POSITIVE_INFINITY;

describe('a drill of 20 s, as if the coordinator were away', () => {
  test('all voters promise: nothing would stop', () => {
    deepEqual(drilled({ voters: ['alice', 'bob', 'carol'] }), {
      id: 'op',
      forMs: 20_000,
      isOver: true,
      stops: [],
    });
  });

  test('a sole voter needs nobody', () => deepEqual(drilled({ voters: ['alice'] }).stops, []));

  test('a voter that never promises: the group would stop when its last renewal ends, less the time for the stop', () => {
    const [stop] = drilled({ deaf: { bob: [-FOR_EVER, FOR_EVER] } }).stops;
    deepEqual(stop, { group: 'db', afterMs: T.leaseMs - T.stopMs, silent: ['bob'] });
  });

  test('a voter that is lost later: the group would stop when its last promise ends', () => {
    const [stop] = drilled({ voters: ['alice', 'bob', 'carol'], deaf: { bob: [10_000, FOR_EVER] } }).stops;
    deepEqual(stop, { group: 'db', afterMs: 9_250 + T.leaseMs - T.stopMs, silent: ['bob'] });
  });

  test('a gap counts although the voter promises again, unless the promises outlast it', () => {
    equal(drilled({ deaf: { bob: [5_000, 9_000] } }).stops.length, 1);
    equal(drilled({ deaf: { bob: [5_000, 6_500] } }).stops.length, 0);
  });

  test('a stop that would come after the drill’s end is not a finding', () => {
    deepEqual(drilled({ forMs: 5_000, deaf: { bob: [4_000, FOR_EVER] } }).stops, []);
  });

  test('a voter that could have abstained before it is lost costs nothing; one lost at once does', () => {
    const abstainers = ['bob'];
    deepEqual(drilled({ abstainers, deaf: { bob: [3_000, FOR_EVER] } }).stops, []);
    equal(drilled({ abstainers, deaf: { bob: [500, FOR_EVER] } }).stops.length, 1);
    const three = {
      voters: ['alice', 'bob', 'carol'],
      deaf: { bob: [3_000, FOR_EVER], carol: [8_000, FOR_EVER] },
    } as const;
    deepEqual(drilled({ ...three, abstainers }).stops[0]?.silent, ['carol'], 'whose agent cannot abstain');
  });

  test('a paused group needs nobody while the pause lasts', () => {
    const rest = { pausedUntilMs: 1e9, askedMs: 1e9, guardMs: 1e9, isConfirmed: true };
    deepEqual(drilled({ lease: { rest }, deaf: { bob: [-FOR_EVER, FOR_EVER] } }).stops, []);
  });

  test('a group with `requires: uplink` is skipped: its document defines the outcome', () => {
    const groups = { db: { on: ['alice', 'bob'], requiresUplink: true } };
    deepEqual(drilled({ groups, deaf: { bob: [-FOR_EVER, FOR_EVER] } }).stops, []);
  });

  test('a voter that joins meanwhile is not needed: nobody could add it in an outage', () => {
    const joined = (state: KeepState): KeepState => {
      const { db } = state.leases;
      if (db === undefined) throw new Error('db is gone');
      return { ...state, leases: { db: { ...db, voters: { version: 2, names: ['alice', 'bob', 'carol'] } } } };
    };
    deepEqual(drilled({ at: { 5000: joined }, deaf: { carol: [-FOR_EVER, FOR_EVER] } }).stops, []);
  });
});

test('a lease that begins during the drill is evaluated from then on', () => {
  const keeper = new Keeper();
  const drill = beginDrill({ id: 'op', leftMs: 10_000, abstainers: [] }, keeper.state, keeper.now);
  const db = heldLease({
    epoch: 2,
    deadlineMs: keeper.now + 5_000 + T.leaseMs,
    voters: { version: 1, names: ['alice', 'bob'] },
  });
  const state = { ...keeper.state, leases: { db } };
  const later = [5_000, 6_000, 8_000].reduce((known, ms) => advanceDrill(known, state, keeper.now + ms), drill);
  deepEqual(findingsOf(later, keeper.now + 8_000), {
    id: 'op',
    forMs: 8_000,
    isOver: false,
    stops: [{ group: 'db', afterMs: 5_000 + T.leaseMs - T.stopMs, silent: ['bob'] }],
  });
});

test('a late evaluation gives the same result', () => {
  const keeper = new Keeper();
  const db = heldLease({
    epoch: 1,
    deadlineMs: keeper.now + T.leaseMs,
    voters: { version: 1, names: ['alice', 'bob'] },
  });
  const state = { ...keeper.state, leases: { db } };
  const begun = beginDrill({ id: 'op', leftMs: 10_000, abstainers: [] }, state, keeper.now);
  // the promise arrives too late, together with the evaluation
  const late = { ...state, leases: { db: { ...db, promised: { bob: keeper.now + 8_000 } } } };
  const [stop] = advanceDrill(begun, late, keeper.now + 60_000).stops;
  equal(stop?.afterMs, T.leaseMs - T.stopMs);
});

test('a real outage matches the drill’s prediction', async () => {
  const voters = ['alice', 'bob', 'carol'];
  const seconds = (min: number, max: number) => fc.integer({ min, max }).map((count) => count * 1_000);
  const silence = fc.tuple(seconds(-2, 12), seconds(0, 4)).map(([from, forMs]) => [from, from + forMs] as const);
  const stories = fc.record({
    voters: fc.constant(voters),
    deaf: fc.record({ bob: silence, carol: silence }),
    abstainers: fc.subarray(voters),
  });
  const counts = { stops: 0, goesOn: 0 };
  await fc.assert(
    fc.property(stories, (story) => {
      const [stop] = drilled(story).stops;
      const { lostMs } = played(story, 'outage');
      counts[stop === undefined ? 'goesOn' : 'stops'] += 1;
      if (stop === undefined) equal(lostMs, undefined);
      // a voter may abstain slightly earlier than the drill assumes
      else if (story.abstainers.length === 0) ok(Math.abs((lostMs ?? 0) - stop.afterMs) <= STEP, `${lostMs} ms`);
    }),
    { seed: 7, numRuns: 60 },
  );
  ok(Math.min(counts.stops, counts.goesOn) > 10, JSON.stringify(counts));
});
