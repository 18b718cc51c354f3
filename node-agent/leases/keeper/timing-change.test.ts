import { deepEqual, equal, ok } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LEASE_PROFILES, type LeaseTiming, SUCCESSOR_LEASE_MS } from '../../../schemas/lease-timing.ts';
import type { NodeConfig } from '../../../schemas/wire/reply.ts';
import { nodeRevision } from '../../../schemas/wire/revisions.ts';
import { free, heldLease, Keeper, renewed, START } from '../testing/keeper.ts';
import { guardFireInstant, onAdopted } from './expiry.ts';
import { reportDue } from './keeper.ts';
import { shutdownStopDue } from './shutdown.ts';

const T = LEASE_PROFILES.default;
const configOf = (timing: LeaseTiming, revision = 2): NodeConfig => ({ revision, timing, groups: [] });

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
