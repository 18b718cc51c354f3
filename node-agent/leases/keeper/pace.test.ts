import { deepEqual, equal, ok } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import { free, Keeper, renewed } from '../testing/keeper.ts';
import type { KeepEvent } from './keeper.ts';
import { reportDue } from './keeper.ts';
import { MAX_IN_FLIGHT } from './pace.ts';

const T = LEASE_PROFILES.default;

/** A keeper with the maximum of reports in flight, and those reports. */
function crowded(keeper = new Keeper()) {
  keeper.state = { ...keeper.state, nextReportMs: keeper.now + T.renewMs };
  const reports = Array.from({ length: MAX_IN_FLIGHT }, () => keeper.sends());
  return { keeper, reports };
}

const due = (keeper: Keeper) => reportDue(keeper.state, keeper.now);

describe('with the maximum of reports in flight', () => {
  for (const event of [{ type: 'report-now' }, { type: 'shutdown' }] as const satisfies readonly KeepEvent[])
    test(`${event.type} waits for an answer, and goes with the next report after it`, () => {
      const { keeper, reports } = crowded();
      keeper.does(event);
      ok(!due(keeper));
      keeper.now += 40;
      keeper.answered(reports[0] ?? { id: '' });
      ok(due(keeper));
      keeper.sends();
      keeper.now += 40;
      keeper.answered(reports[1] ?? { id: '' });
      ok(!due(keeper), 'the change was reported');
    });

  test('a pending change is sent by the timer if no reply arrives', () => {
    const { keeper } = crowded();
    keeper.does({ type: 'report-now' });
    keeper.now += T.retryMs;
    ok(due(keeper));
  });

  test('a release also waits for a reply', () => {
    const keeper = new Keeper();
    keeper.acquires();
    const { reports } = crowded(keeper);
    keeper.does({ type: 'stopped', group: 'db' });
    ok(!due(keeper));
    keeper.answered(reports[0] ?? { id: '' }, { leases: [renewed(1)] });
    ok(due(keeper));
    deepEqual(
      keeper.sends().releases.map(({ epoch }) => epoch),
      [1],
    );
  });

  test('a claim that becomes due causes no extra report', () => {
    const { keeper, reports } = crowded();
    const waits = { ...free, renewal: 'alice/9', claim: 'after' as const, waitMs: 100 };
    keeper.answered(reports[0] ?? { id: '' }, { observed: [waits] });
    keeper.sends();
    keeper.now += 200;
    ok(!due(keeper));
    keeper.answered(reports[1] ?? { id: '' }, { observed: [waits] });
    ok(due(keeper));
  });

  test('after a change of transport, reports on the old one are not awaited', () => {
    const { keeper } = crowded();
    keeper.does({ type: 'transport-changed' });
    ok(due(keeper));
    equal(keeper.state.lastAnswered, keeper.state.lastRequest);
  });

  test('a lost report is not awaited, and makes no report due', () => {
    const { keeper, reports } = crowded();
    keeper.does({ type: 'lost-report', id: reports[1]?.id ?? '' });
    ok(!due(keeper));
    keeper.does({ type: 'lost-report', id: 'of another process' });
    keeper.does({ type: 'report-now' });
    ok(due(keeper));
  });

  test('a due retry is not postponed by a simultaneous reply', () => {
    const { keeper, reports } = crowded();
    keeper.sends();
    keeper.now += T.retryMs + 3;
    ok(due(keeper));
    keeper.answered(reports[0] ?? { id: '' });
    ok(due(keeper));
  });

  test('an overtaken reply does not put later reports back in flight', () => {
    const { keeper, reports } = crowded();
    keeper.answered(reports[1] ?? { id: '' });
    keeper.answered(reports[0] ?? { id: '' });
    keeper.does({ type: 'report-now' });
    ok(due(keeper));
  });
});

test('a change with every reply causes one report at a time, however many retries were sent', () => {
  const keeper = new Keeper();
  const inFlight = [keeper.sends()];
  let most = 0;
  for (let round = 0; round < 200; round += 1) {
    // each reply takes longer than the retry interval: a retry is added, and the reply causes a change
    keeper.now += T.retryMs;
    if (due(keeper)) inFlight.push(keeper.sends());
    keeper.answered(inFlight.shift() ?? { id: '' });
    keeper.does({ type: 'report-now' });
    if (due(keeper)) inFlight.push(keeper.sends());
    most = Math.max(most, inFlight.length);
  }
  ok(most <= MAX_IN_FLIGHT + 1, `${most} at once`);
});

test('a coordinator that keeps replying late causes one event, and another only after a timely reply', () => {
  const keeper = new Keeper();
  keeper.acquires();
  const alone = () => keeper.does({ type: 'tick' }).filter(({ kind }) => kind === 'on-promises').length;
  // bob promises all the time, so that nothing is lost meanwhile
  const promised = () => {
    const lease = keeper.lease;
    if (lease === undefined) throw new Error('nothing is held');
    keeper.state = { ...keeper.state, leases: { db: { ...lease, deadlineMs: keeper.now + T.leaseMs } } };
  };
  let eventCount = 0;
  for (let round = 0; round < 5; round += 1) {
    const report = keeper.sends();
    keeper.now += T.leaseMs - T.stopMs;
    promised();
    eventCount += alone();
    keeper.answered(report, { leases: [renewed(1)] });
    keeper.now += 10;
    eventCount += alone();
  }
  equal(eventCount, 1);
  const inTime = keeper.sends();
  keeper.now += 20;
  keeper.answered(inTime, { leases: [renewed(1)] });
  equal(keeper.lease?.onPromises, false);
  keeper.now += T.leaseMs - T.stopMs;
  promised();
  equal(alone(), 1);
});

test('a report is due in the clock step that contains its time', () => {
  const { state, now } = new Keeper();
  const isDue = (inMs: number) => reportDue({ ...state, nextReportMs: now + inMs, quarantineEndMs: 0 }, now);
  deepEqual([0, 9, 10].map(isDue), [true, true, false]);
});
