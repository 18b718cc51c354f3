import { deepEqual, equal, ok } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LEASE_PROFILES, type LeaseTiming } from '../../../schemas/lease-timing.ts';
import { PREPARE_MS } from '../../../schemas/limits.ts';
import type { NodeConfig, Observation } from '../../../schemas/wire/reply.ts';
import { free, grant, heldLease, Keeper, renewed, START } from '../testing/keeper.ts';
import { attemptOf, nextDue, reportDue } from './keeper.ts';

const T = LEASE_PROFILES.default;
const configOf = (timing: LeaseTiming, revision = 2): NodeConfig => ({ revision, timing, groups: [] });

describe('P3: a new incarnation', () => {
  test('claims nothing during its quarantine, reports its length, and reports again when it ends', () => {
    const keeper = new Keeper({ quarantineEndMs: START + T.promiseMs });
    const report = keeper.sends();
    equal(report.quarantineMs, T.promiseMs);
    keeper.answered(report, { observed: [free] });
    deepEqual(keeper.sends().claims, []);
    equal(nextDue({ ...keeper.state, nextReportMs: START + 90_000 }, keeper.now), START + T.promiseMs);
    keeper.now = START + T.promiseMs;
    ok(reportDue({ ...keeper.state, nextReportMs: START + 90_000 }, keeper.now));
    equal(keeper.sends().claims.length, 1);
  });

  test('reports its epochs until this coordinator instance has acknowledged them (C7)', () => {
    const keeper = new Keeper({ epochsKnownBy: null, instance: null, epochs: { db: 4 } });
    const first = keeper.sends();
    deepEqual(first.epochs, { db: 4 });
    keeper.answered(first);
    equal(keeper.sends().epochs, undefined);
    const before = keeper.sends();
    keeper.answered(before, { instance: 'i2' });
    ok(reportDue(keeper.state, keeper.now), 'a new instance gets a report at once');
    deepEqual(keeper.sends().epochs, { db: 4 });
  });

  test('repeats its releases to another coordinator instance, whose restored data may lack them (C7)', () => {
    const keeper = new Keeper();
    const lease = heldLease({ epoch: 1, deadlineMs: keeper.now + T.leaseMs });
    keeper.state = { ...keeper.state, leases: { db: lease, web: lease } };
    for (const group of ['db', 'web']) keeper.does({ type: 'stopped', group });
    const release = keeper.sends();
    equal(release.releases.length, 2);
    keeper.answered(release, { grants: [] });
    deepEqual(keeper.sends().releases, [], 'not again to the same');
    const before = keeper.sends();
    keeper.answered(before, { instance: 'i2' });
    const again = keeper.sends();
    deepEqual(again.releases, release.releases);
    keeper.answered(again, { instance: 'i2' });
    deepEqual(keeper.sends().releases, []);
  });

  test('reports its epochs again on request, as after another incarnation has used its name', () => {
    const keeper = new Keeper({ epochs: { db: 4 } });
    keeper.answered(keeper.sends(), { tellEpochs: true });
    ok(reportDue(keeper.state, keeper.now), 'at once');
    const again = keeper.sends();
    deepEqual(again.epochs, { db: 4 });
    keeper.answered(again);
    equal(keeper.sends().epochs, undefined);
  });

  test('reports its epochs as long as it is refused: old data may mistake it for another (C7)', () => {
    const keeper = new Keeper({ epochs: { db: 4 } });
    for (let refused = 0; refused < 2; refused++) {
      const report = keeper.sends();
      deepEqual(report.epochs, refused === 0 ? undefined : { db: 4 });
      keeper.answered(report, { problem: { code: 'identity-conflict', detail: '' } });
    }
  });

  test('keeps the history of the first answer, on disk', () => {
    const keeper = new Keeper({ history: null });
    const [persist, ...others] = keeper.answered(keeper.sends());
    deepEqual([persist?.kind, persist?.history, others], ['persist', 'h1', []]);
    equal(keeper.state.history, 'h1');
  });
});

describe('C2: the claimant’s side of the wait', () => {
  const other = (renewal: string, claim: Observation['claim'] = 'after'): Observation => ({
    group: 'db',
    renewal,
    released: null,
    claim,
    waitMs: T.takeoverMs,
  });
  const watching = () => {
    const keeper = new Keeper();
    keeper.answered(keeper.sends(), { observed: [other('x1')] });
    return keeper;
  };

  test('counts from when it learned of the newest renewal, a step of its clock late rather than early', () => {
    const keeper = watching();
    keeper.now += T.takeoverMs + 9;
    deepEqual(keeper.sends().claims, []);
    keeper.now += 1;
    deepEqual(keeper.sends().claims, [{ group: 'db', renewal: 'x1', seenForMs: T.takeoverMs }]);
  });

  test('continues while the same renewal stays the newest', () => {
    const keeper = watching();
    keeper.now += 2_000;
    keeper.answered(keeper.sends(), { observed: [other('x1')] });
    keeper.now = START + T.takeoverMs + 10;
    equal(keeper.sends().claims[0]?.seenForMs, T.takeoverMs);
  });

  for (const how of ['an answer', 'a message of its own'])
    test(`restarts with a newer renewal, received by ${how}`, () => {
      const keeper = watching();
      keeper.now += T.takeoverMs;
      if (how === 'an answer') keeper.answered(keeper.sends(), { observed: [other('x2')] });
      else keeper.does({ type: 'renewals', renewals: [{ group: 'db', renewal: 'x2' }] });
      keeper.now += T.takeoverMs;
      deepEqual(keeper.sends().claims, []);
      keeper.now += 10;
      deepEqual(keeper.sends().claims, [{ group: 'db', renewal: 'x2', seenForMs: T.takeoverMs }]);
    });

  test('makes the node report exactly when its claim can be granted', () => {
    const keeper = watching();
    keeper.now += T.takeoverMs - 10;
    keeper.does({ type: 'tick' });
    const far = { ...keeper.state, nextReportMs: START + 60_000 };
    equal(nextDue(far, keeper.now), START + 10 + T.takeoverMs);
    ok(!reportDue(far, START + 9 + T.takeoverMs));
    ok(reportDue(far, START + 10 + T.takeoverMs));
  });

  test('prepares the group shortly before its end, once per wait', () => {
    const keeper = watching();
    const dueMs = START + 10 + T.takeoverMs - PREPARE_MS;
    keeper.now = dueMs - 1;
    deepEqual(keeper.does({ type: 'tick' }), []);
    equal(nextDue({ ...keeper.state, nextReportMs: START + 60_000 }, keeper.now), dueMs);
    keeper.now = dueMs;
    deepEqual(keeper.does({ type: 'tick' }), [{ kind: 'prepare', group: 'db' }]);
    keeper.answered(keeper.sends(), { observed: [other('x1')] });
    deepEqual(keeper.does({ type: 'tick' }), []);
    keeper.does({ type: 'renewals', renewals: [{ group: 'db', renewal: 'x2' }] });
    keeper.now += T.takeoverMs + 10;
    deepEqual(keeper.does({ type: 'tick' }), [{ kind: 'prepare', group: 'db' }]);
  });

  test('`never` is not claimed, however long it was watched', () => {
    const keeper = new Keeper();
    keeper.answered(keeper.sends(), { observed: [other('x1', 'never')] });
    keeper.now += 60_000;
    deepEqual(keeper.sends().claims, []);
  });

  test('a new permission to claim is used at once; a claim that was just refused waits for the next renewal', () => {
    const keeper = new Keeper();
    keeper.answered(keeper.sends(), { observed: [free] });
    ok(reportDue(keeper.state, keeper.now));
    keeper.answered(keeper.sends(), { observed: [free], refused: [{ group: 'db', reason: 'no' }] });
    ok(!reportDue(keeper.state, keeper.now));
  });

  test('a group that has just become claimable is claimed at once', () => {
    const keeper = new Keeper({ claimable: new Set() });
    keeper.answered(keeper.sends(), { observed: [free] });
    ok(!reportDue(keeper.state, keeper.now));
    keeper.does({ type: 'claimable', groups: new Set(['db']) });
    ok(reportDue(keeper.state, keeper.now));
  });
});

describe('the pace of reports', () => {
  test('repeats an unanswered report quickly for the retries that the lease has room for, then at its usual pace', () => {
    const keeper = new Keeper();
    const pauses: number[] = [];
    for (let n = 0; n < 4; n++) {
      keeper.sends();
      pauses.push(keeper.state.nextReportMs - keeper.now);
      keeper.now = keeper.state.nextReportMs;
    }
    deepEqual(pauses, [T.retryMs, T.retryMs, T.renewMs, T.renewMs]);
  });

  test('follows the interval in the coordinator’s reply', () => {
    const keeper = new Keeper();
    keeper.answered(keeper.sends(), { renewInMs: 730 });
    equal(keeper.state.nextReportMs, keeper.now + 730);
  });

  test('reports the length of an outage once the coordinator replies again', () => {
    const keeper = new Keeper();
    for (let n = 0; n <= T.retries; n++) keeper.sends();
    keeper.now += 5_000;
    deepEqual(keeper.answered(keeper.sends()), [{ kind: 'reconnected', awayMs: 5_000 }]);
    deepEqual(keeper.answered(keeper.sends()), []);
  });

  test('a burst of reports is neither an outage nor a reason to delay retries', () => {
    const keeper = new Keeper();
    for (let n = 0; n <= T.retries; n++) {
      keeper.sends();
      equal(keeper.state.nextReportMs, keeper.now + T.retryMs);
    }
    equal(attemptOf(keeper.state, keeper.now), 0, 'not yet worth sending by the other way as well');
    const awayMs = T.retries * T.retryMs + T.renewMs;
    for (const [silentMs, expected] of [
      [70, []],
      [awayMs - 1, []],
      [awayMs, [{ kind: 'reconnected', awayMs }]],
    ] as const) {
      const report = keeper.sends();
      for (let n = 0; n < T.retries; n++) keeper.sends();
      keeper.now += silentMs;
      deepEqual(keeper.answered(report), expected);
    }
  });

  test('a change makes a report due at once', () => {
    const keeper = new Keeper({ nextReportMs: START + 900 });
    keeper.does({ type: 'report-now' });
    ok(reportDue(keeper.state, keeper.now));
  });

  test('reports composed within one clock step carry distinct, increasing times', () => {
    const keeper = new Keeper();
    const times = [keeper.sends(), keeper.sends(), keeper.sends()].map(({ sentMs }) => sentMs);
    deepEqual(times, [START, START + 1, START + 2]);
  });
});

test('a configuration is applied before its stops, so that another group can take over resources', () => {
  const keeper = new Keeper();
  keeper.acquires();
  const leases = [renewed(1, 'release')];
  keeper.answered(keeper.sends(), { config: configOf(LEASE_PROFILES.default), leases });
  const order = keeper.kinds.filter((kind) => kind === 'configure' || kind === 'stop');
  deepEqual(order, ['configure', 'stop']);
});

describe('a change while a reply is in flight', () => {
  test('a release is reported at once, not with the next renewal', () => {
    const keeper = new Keeper();
    keeper.acquires();
    const before = keeper.sends();
    keeper.now += 5;
    keeper.does({ type: 'stopped', group: 'db' });
    keeper.answered(before, { leases: [renewed(1)] });
    ok(reportDue(keeper.state, keeper.now));
    deepEqual(
      keeper.sends().releases.map(({ epoch }) => epoch),
      [1],
    );
  });

  test('any other change is reported at once too; without one the next report keeps its schedule', () => {
    const keeper = new Keeper();
    const before = keeper.sends();
    keeper.now += 5;
    keeper.does({ type: 'report-now' });
    keeper.answered(before);
    ok(reportDue(keeper.state, keeper.now));
    keeper.answered(keeper.sends());
    ok(!reportDue(keeper.state, keeper.now));
    equal(nextDue(keeper.state, keeper.now), keeper.now + T.renewMs);
  });
});

test('no group is claimed or accepted while a lost one is being stopped, as they may exclude each other', () => {
  const keeper = new Keeper({ claimable: new Set(['db', 'log']) });
  keeper.acquires();
  const log: Observation = { ...free, group: 'log' };
  const before = keeper.sends();
  keeper.answered(before, { observed: [log] });
  const claim = keeper.sends();
  equal(claim.claims.length, 1);
  keeper.does({ type: 'unprotected', group: 'db' });
  const granted = { ...grant(1), group: 'log' };
  deepEqual(keeper.answered(claim, { observed: [log], grants: [granted] }), []);
  deepEqual(keeper.sends().claims, []);
  keeper.does({ type: 'stopped', group: 'db' });
  equal(keeper.sends().claims.length, 1);
});
