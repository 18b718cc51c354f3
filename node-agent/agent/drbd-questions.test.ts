/** What DRBD's fence-peer handler is told while the coordinator is away. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../system/index.ts';
import { FakeClock } from '../system/testing/clock.ts';
import { DrbdQuestions } from './drbd-questions.ts';

/** Bob's machine is called hbob, and so on. @returns whether the coordinator had to answer before writes went on. */
async function asksCoordinator(abstaining, lost, unanswered = 2) {
  const peers = ['bob', 'carol'].map((node) => ({
    host: `h${node}`,
    connection: lost.includes(node) ? 'Connecting' : 'Connected',
  }));
  const copy = { group: 'db', name: 'r0', role: 'Primary', peers };
  const voters = { version: 1, names: ['alice', 'bob', 'carol'], abstaining };
  let asked = false;
  const questions = new DrbdQuestions({
    groups: {
      frozen: () => [{ name: 'r0' }],
      groupOfDrbd: () => 'db',
      get: () => ({ lookAtCopies: async () => true }),
      copies: () => [copy],
    },
    log: { info() {}, warn() {} },
    clock: systemClock,
    keep: () => ({ leases: { db: { phase: 'active', voters } }, lastRequest: 1, observed: {}, unanswered }),
    reportCopies: () => {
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

test('writes go on without peers that abstain; any other has to be known to the coordinator first', async () => {
  equal(await asksCoordinator(['bob'], ['bob']), false);
  equal(await asksCoordinator(['bob'], ['bob', 'carol']), true);
  equal(await asksCoordinator(undefined, ['bob']), true);
  equal(await asksCoordinator(['bob'], ['bob'], 0), true, 'it answers again, and bob is about to be needed');
});

test('a probe that hangs is answered as pending before the handler stops waiting', async () => {
  const clock = new FakeClock();
  const questions = new DrbdQuestions({
    groups: {
      frozen: () => [],
      groupOfDrbd: () => 'db',
      get: () => ({ lookAtCopies: () => new Promise(() => {}) }),
      copies: () => [{ group: 'db', name: 'r0', role: 'Primary', peers: [] }],
    },
    clock,
    keep: () => ({ leases: { db: { phase: 'active' } } }),
  });
  const answer = questions.fencePeer('r0');
  await clock.pass(7_500);
  const { verdict, frozen } = await Promise.race([answer, {}]);
  deepEqual({ verdict, frozen }, { verdict: 'pending', frozen: true });
});
