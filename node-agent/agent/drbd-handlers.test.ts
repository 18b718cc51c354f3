/** The verdicts for DRBD's fence-peer handler during a coordinator outage. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../system/index.ts';
import { FakeClock } from '../system/testing/clock.ts';
import { DrbdHandlers } from './drbd-handlers.ts';

/** Bob's host name is hbob, and so on. @returns true if writes had to wait for the coordinator's reply. */
async function asksCoordinator(abstaining, lost, unanswered = 2) {
  const peers = ['bob', 'carol'].map((node) => ({
    host: `h${node}`,
    connection: lost.includes(node) ? 'Connecting' : 'Connected',
  }));
  const copy = { group: 'db', name: 'r0', role: 'Primary', peers };
  const voters = { version: 1, names: ['alice', 'bob', 'carol'], abstaining };
  let asked = false;
  const questions = new DrbdHandlers({
    groups: {
      frozen: () => [{ name: 'r0' }],
      groupOfDrbd: () => 'db',
      get: () => ({ probeReplicas: async () => true }),
      replicas: () => [copy],
    },
    log: { info() {}, warn() {} },
    clock: systemClock,
    keep: () => ({ leases: { db: { phase: 'active', voters } }, lastRequest: 1, observed: {}, unanswered }),
    reportReplicas: () => {
      asked = true;
      questions.answered({ leases: [{ group: 'db', verdict: 'renewed', copies: 'stored' }] }, 2);
    },
    nodeOf: (host) => host.slice(1),
  });
  const { verdict } = await questions.fencePeer('r0');
  questions.dispose();
  equal(verdict, 'outdated');
  return asked;
}

test('writes continue without abstaining peers; any other lost peer must first be reported to the coordinator', async () => {
  equal(await asksCoordinator(['bob'], ['bob']), false);
  equal(await asksCoordinator(['bob'], ['bob', 'carol']), true);
  equal(await asksCoordinator(undefined, ['bob']), true);
  equal(await asksCoordinator(['bob'], ['bob'], 0), true, 'it answers again, and bob is about to be needed');
});

/** A frozen Primary whose probes take `probeMs`. The coordinator replies at once, or never. */
function slowPrimary(probeMs, { isAnswered, thawMs = 1 }) {
  const clock = new FakeClock();
  const writes = { isFrozen: true };
  const lease = { phase: 'active' };
  const thaw = async (isLeaseHeld) => {
    await clock.sleep(thawMs); // simulated time
    writes.isFrozen = !isLeaseHeld();
    return !writes.isFrozen;
  };
  const questions = new DrbdHandlers({
    groups: {
      frozen: () => [{ name: 'r0', thaw }],
      groupOfDrbd: () => 'db',
      get: () => ({ probeReplicas: () => clock.sleep(probeMs).then(() => true) }), // simulated time
      replicas: () => [{ group: 'db', name: 'r0', role: 'Primary', peers: [] }],
    },
    log: { info() {}, warn() {} },
    clock,
    keep: () => ({ leases: { db: lease }, lastRequest: 1, unanswered: 0 }),
    reportReplicas: () => {
      if (isAnswered) questions.answered({ leases: [{ group: 'db', verdict: 'renewed', copies: 'stored' }] }, 2);
    },
  });
  return { clock, questions, writes, lease };
}

for (const [cause, probeMs] of [
  ['a probe that hangs', 60_000],
  ['a slow probe and a silent coordinator', 6_000],
])
  test(`with ${cause} the handler is answered before it stops waiting`, async () => {
    const { clock, questions } = slowPrimary(probeMs, { isAnswered: false });
    const answer = questions.fencePeer('r0');
    await clock.pass(7_500);
    const { verdict, frozen } = await Promise.race([answer, {}]);
    deepEqual({ verdict, frozen }, { verdict: 'pending', frozen: true });
  });

test('without a handler, frozen writes resume after a probe that is too slow for one', async () => {
  const { clock, writes } = slowPrimary(9_000, { isAnswered: true });
  await clock.pass(30_000);
  equal(writes.isFrozen, false);
});

test('an answer that arrives after the lease has expired resumes no writes', async () => {
  const { clock, questions, lease } = slowPrimary(1_000, { isAnswered: true });
  const answer = questions.fencePeer('r0');
  lease.phase = 'lost';
  await clock.pass(7_500);
  equal((await answer).verdict, 'none');
});

test('without a handler, a lease that expires after the answer resumes no writes', async () => {
  const { clock, writes, lease } = slowPrimary(1, { isAnswered: true, thawMs: 5_000 });
  await clock.pass(22_000);
  lease.phase = 'lost';
  await clock.pass(8_000);
  equal(writes.isFrozen, true);
});

test('a lease that expires during the probe resumes no writes, although the lost peer abstains', async () => {
  const clock = new FakeClock();
  const lease = { phase: 'active', voters: { abstaining: ['bob'] } };
  const probeReplicas = async () => {
    lease.phase = 'lost';
    return true;
  };
  const questions = new DrbdHandlers({
    groups: {
      frozen: () => [],
      groupOfDrbd: () => 'db',
      get: () => ({ probeReplicas }),
      replicas: () => [
        { group: 'db', name: 'r0', role: 'Primary', peers: [{ host: 'bob', connection: 'Connecting' }] },
      ],
    },
    clock,
    keep: () => ({ leases: { db: lease }, lastRequest: 1, unanswered: 2 }),
    reportReplicas() {},
    nodeOf: (host) => host,
  });
  const answer = questions.fencePeer('r0');
  await clock.pass(7_500);
  equal((await answer).verdict, 'none');
});
