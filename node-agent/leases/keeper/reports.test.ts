import { deepEqual, equal, ok } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LEASE_PROFILES, type LeaseTiming, SUCCESSOR_LEASE_MS } from '../../../schemas/lease-timing.ts';
import { PREPARE_MS } from '../../../schemas/limits.ts';
import type { NodeConfig, Observation } from '../../../schemas/wire/reply.ts';
import { nodeRevision } from '../../../schemas/wire/revisions.ts';
import { free, grant, heldLease, Keeper, renewed, START } from '../testing/keeper.ts';
import { guardFireInstant, onAdopted } from './expiry.ts';
import { attemptOf, nextDue, reportDue } from './keeper.ts';
import { shutdownStopDue } from './shutdown.ts';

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

describe('a change of the lease’s length', () => {
  const changed = (timing: LeaseTiming) => {
    const keeper = new Keeper();
    keeper.acquires();
    keeper.answered(keeper.sends(), { config: configOf(timing) });
    return keeper;
  };

  test('is applied and reported at once', () => {
    const keeper = changed(LEASE_PROFILES.wan);
    deepEqual(keeper.kinds, ['configure']);
    equal(keeper.state.revision, 2);
    ok(reportDue(keeper.state, keeper.now));
    equal(keeper.sends().leaseMs, LEASE_PROFILES.wan.leaseMs);
  });

  test('a configuration from an outdated coordinator instance is not applied (C8)', () => {
    const keeper = new Keeper();
    const [first, second] = [keeper.sends(), keeper.sends()];
    keeper.answered(second, { generation: 2, instance: 'i2' });
    keeper.answered(first, { config: configOf(T, 2) });
    equal(keeper.kinds.includes('configure'), false);
  });

  test('reports the later generation to a coordinator whose reply is outdated, as its data may be restored (C7)', () => {
    const keeper = new Keeper();
    keeper.answered(keeper.sends(), { generation: 2, instance: 'restored' });
    const [late, second] = [keeper.sends(), keeper.sends()];
    keeper.answered(late, { generation: 3, instance: 'i3' });
    keeper.answered(second, { generation: 2, instance: 'restored' });
    deepEqual(keeper.sends().coordinator, { generation: 3, instance: 'i3' });
  });

  test('an older configuration in an overtaken reply is not applied again (C8)', () => {
    const keeper = new Keeper();
    const [first, second] = [keeper.sends(), keeper.sends()];
    keeper.answered(second, { config: configOf(T, 3) });
    keeper.answered(first, { config: configOf(T, 2) });
    equal(keeper.state.revision, 3);
    // the same document, with fewer resources withheld
    const part = nodeRevision(4, 1);
    keeper.answered(keeper.sends(), { config: configOf(T, part) });
    keeper.answered(keeper.sends(), { config: configOf(T, 4) });
    keeper.answered(keeper.sends(), { config: configOf(T, part) });
    equal(keeper.state.revision, 4);
    keeper.answered(keeper.sends(), { config: configOf(T, 2), generation: 2, instance: 'i2' });
    equal(keeper.state.revision, 2, 'restored data has its own revisions');
  });

  test('nothing is claimed before a new configuration is in force (C8)', () => {
    const keeper = new Keeper();
    keeper.answered(keeper.sends(), { config: configOf(T), observed: [free] });
    deepEqual(keeper.sends().claims, []);
    keeper.does({ type: 'claimable', groups: new Set(['db']) });
    equal(keeper.sends().claims.length, 1);
  });

  test('the current configuration is not applied again', () => {
    const keeper = changed(LEASE_PROFILES.wan);
    deepEqual(keeper.answered(keeper.sends(), { config: configOf(LEASE_PROFILES.wan) }), []);
  });

  test('a queue of late replies does not keep postponing the next report', () => {
    const keeper = new Keeper();
    const queued = [0, 1, 2].map(() => {
      keeper.now += T.retryMs;
      return keeper.sends();
    });
    const dueMs = keeper.now + T.renewMs;
    for (const report of queued.slice(0, 2)) {
      keeper.now += 400;
      keeper.answered(report);
    }
    equal(keeper.state.nextReportMs, dueMs);
  });

  test('a longer lease counts from requests that named it, not from those in flight', () => {
    const keeper = new Keeper();
    keeper.acquires();
    const under = keeper.sends();
    keeper.answered(keeper.sends(), { config: configOf(LEASE_PROFILES.wan) });
    keeper.answered(under, { leases: [renewed(1)] });
    equal(keeper.lease?.deadlineMs, keeper.now + T.leaseMs);
    keeper.renews();
    equal(keeper.lease?.deadlineMs, keeper.now - 20 + LEASE_PROFILES.wan.leaseMs);
  });

  test('the guard is petted for a request in flight, although the longer lease has a longer fencing time', () => {
    const keeper = new Keeper();
    keeper.acquires();
    keeper.now += 500;
    const under = keeper.sends();
    const deadlineMs = keeper.now + T.leaseMs;
    keeper.answered(keeper.sends(), { config: configOf({ ...LEASE_PROFILES.wan, fuseMs: T.leaseMs }) });
    keeper.answered(under, { leases: [renewed(1)] });
    const pet = keeper.effects.find(({ kind }) => kind === 'pet');
    deepEqual([pet?.deadlineMs, pet?.fireMs], [deadlineMs, deadlineMs - T.stopMs]);
  });

  test('a shorter lease also applies to requests in flight', () => {
    const keeper = new Keeper({ timing: LEASE_PROFILES.wan });
    keeper.acquires();
    keeper.now += 14_000;
    keeper.state = {
      ...keeper.state,
      leases: { db: heldLease({ epoch: 1, deadlineMs: keeper.now + 6_000, phase: 'active' }) },
    };
    const under = keeper.sends();
    keeper.answered(keeper.sends(), { config: configOf(T) });
    keeper.answered(under, { leases: [renewed(1)] });
    equal(keeper.lease?.deadlineMs, keeper.now + 6_000);
  });

  test('a request in flight stays limited by a shorter lease, although the timing is longer again', () => {
    const keeper = new Keeper();
    keeper.acquires();
    const deadlineMs = keeper.lease?.deadlineMs;
    keeper.now += 1_000;
    const under = keeper.sends();
    keeper.answered(keeper.sends(), { config: configOf(LEASE_PROFILES.fast) });
    keeper.answered(keeper.sends(), { retime: { revision: keeper.state.revision, timing: T } });
    keeper.answered(under, { leases: [renewed(1)] });
    equal(keeper.state.timing.leaseMs, T.leaseMs);
    equal(keeper.lease?.deadlineMs, deadlineMs);
  });

  test('another timing alone changes no group, and counts unless it is overtaken or of another revision', () => {
    const keeper = new Keeper();
    const retimed = (timing, revision = keeper.state.revision) => ({ retime: { revision, timing } });
    const overtaken = keeper.sends();
    deepEqual(keeper.answered(keeper.sends(), retimed(LEASE_PROFILES.wan)), []);
    keeper.answered(overtaken, retimed(LEASE_PROFILES.fast));
    keeper.answered(keeper.sends(), retimed(LEASE_PROFILES.fast, 7));
    equal(keeper.state.timing.leaseMs, LEASE_PROFILES.wan.leaseMs);
    deepEqual([...keeper.state.claimable], ['db']);
  });

  for (const [how, promisedAfterMs, dueMs] of [
    ['without promises', -350, 350],
    ['after one promise', 0, 700],
    ['while promises arrive', 900, 1_000],
  ] as const)
    test(`a host shutdown under a short lease waits for orders for ${dueMs} ms ${how}`, () => {
      const { fast } = LEASE_PROFILES;
      const leases = { db: heldLease({ epoch: 1, deadlineMs: START + promisedAfterMs + fast.leaseMs }) };
      const keeper = new Keeper({ timing: fast, leases });
      keeper.does({ type: 'shutdown' });
      keeper.sends();
      equal(shutdownStopDue(keeper.state), START + dueMs);
    });

  test('a reply that takes several short leases still brings a longer timing', () => {
    const keeper = new Keeper({ timing: LEASE_PROFILES.lan });
    const slow = keeper.sends();
    keeper.now += 5_000;
    keeper.sends();
    keeper.answered(slow, { config: configOf(LEASE_PROFILES.wan) });
    equal(keeper.state.timing.leaseMs, LEASE_PROFILES.wan.leaseMs);
  });

  test('a shorter timing leaves an exiting agent the lease for its successor', () => {
    const keeper = new Keeper({ isLeaving: true });
    keeper.answered(keeper.sends(), { config: configOf(LEASE_PROFILES.lan) });
    equal(keeper.sends().leaseMs, SUCCESSOR_LEASE_MS);
  });

  test('a shorter lease is not reported before the guard’s old deadline, which cannot be shortened', () => {
    const keeper = new Keeper({ timing: LEASE_PROFILES.wan });
    keeper.acquires();
    const deadline = keeper.lease?.deadlineMs ?? 0;
    keeper.answered(keeper.sends(), { config: configOf(LEASE_PROFILES.fast) });
    equal(keeper.sends().leaseMs, deadline - keeper.now);
    keeper.now += 6_000;
    equal(keeper.sends().leaseMs, deadline - keeper.now);
    keeper.renews();
    equal(keeper.lease?.deadlineMs, deadline, 'a renewal of the shorter lease adds nothing yet');
    keeper.now = deadline - LEASE_PROFILES.fast.leaseMs;
    equal(keeper.sends().leaseMs, LEASE_PROFILES.fast.leaseMs);
  });

  test('a shorter lease postpones the guard at once, so that it does not fence a renewed group', () => {
    const keeper = new Keeper({ timing: LEASE_PROFILES.wan });
    keeper.acquires();
    const deadlineMs = keeper.lease?.deadlineMs ?? 0;
    keeper.now += 1_000;
    const effects = keeper.answered(keeper.sends(), { config: configOf(T), leases: [renewed(1)] });
    const pets = effects.filter(({ kind }) => kind === 'pet');
    const last = pets.at(-1);
    ok(last?.kind === 'pet');
    ok(last.fireMs >= (keeper.lease?.deadlineMs ?? 0) - T.stopMs, 'not before the agent itself would stop by force');
    ok(last.deadlineMs >= deadlineMs);
  });

  test('an agent that adopts a lease postpones a guard that still fires by the longer timing, also at the end of a pause', () => {
    const keeper = new Keeper({ timing: LEASE_PROFILES.wan });
    keeper.acquires();
    const { lease } = keeper;
    ok(lease !== undefined);
    const guarded = (fireAtMs: number) => new Map([['db', { fireAtMs }]]);
    const pauseEndMs = START + 600_000;
    const rest = { pausedUntilMs: pauseEndMs, askedMs: pauseEndMs, guardMs: pauseEndMs };
    for (const [kind, db, deadlineMs] of [
      ['pet', lease, lease.deadlineMs],
      ['rest', { ...lease, rest: { ...rest, isConfirmed: true } }, pauseEndMs],
    ] as const) {
      const adopted = { ...keeper.state, timing: T, leases: { db } };
      const fireMs = guardFireInstant(adopted, db, deadlineMs);
      const early = guarded(guardFireInstant(keeper.state, db, deadlineMs));
      deepEqual(onAdopted(adopted, early, keeper.now), [{ kind, group: 'db', epoch: 1, deadlineMs, fireMs }]);
      deepEqual(onAdopted(adopted, guarded(fireMs), keeper.now), []);
      deepEqual(onAdopted(adopted, early, fireMs), []);
    }
  });

  test('a lease counted by a short timing is not lost because the new one has a larger stop budget', () => {
    const keeper = new Keeper({ timing: LEASE_PROFILES.fast });
    keeper.acquires();
    keeper.answered(keeper.sends(), { config: configOf(LEASE_PROFILES.wan) });
    deepEqual(keeper.does({ type: 'tick' }), []);
    keeper.now += 200;
    deepEqual(keeper.does({ type: 'tick' }), []);
    keeper.renews();
    deepEqual(keeper.kinds, ['pet']);
    keeper.now = (keeper.lease?.deadlineMs ?? 0) - LEASE_PROFILES.wan.stopMs;
    keeper.does({ type: 'tick' });
    deepEqual(keeper.kinds, ['pet', 'lost', 'stop']);
  });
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
