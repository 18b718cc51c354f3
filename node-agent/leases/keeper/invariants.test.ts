/** Steps of the keeper that a bug could produce: each is refused, and no stop is. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { free, grant, heldLease, Keeper, START } from '../testing/keeper.ts';
import { checked as checkedStep } from './invariants.ts';
import { keep } from './keeper.ts';

const db = heldLease({ epoch: 1, deadlineMs: START + 4_000 });
const { state: idle } = new Keeper({ epochs: { db: 1 } });
const owner = (lease = db) => ({ ...idle, leases: { db: lease } });
const promises = { db: { owner: 'bob', epoch: 1, untilMs: START + 1_000 } };
const abstentions = { db: { owner: 'bob', incarnation: 'bob-1', epoch: 1, number: 1 } };
const reportNow = { type: 'report-now' };
const checked = (before, event, outcome, nowMs) => checkedStep(before, event, () => outcome, nowMs);
const brokenBy = ({ effects }) => effects.findLast(({ kind }) => kind === 'invariant-broken')?.invariant;

/** A correct step that accepts a grant. */
function granted() {
  const keeper = new Keeper();
  keeper.answered(keeper.sends(), { observed: [free] });
  const { id } = keeper.sends();
  const reply = { id, instance: 'i1', generation: 1, leases: [], grants: [grant(2)], refused: [], observed: [] };
  const event = { type: 'reply', reply };
  return { before: keeper.state, event, outcome: keep(keeper.state, event, START) };
}

for (const [invariant, before, change] of [
  ['epochs-rise', owner(), { epochs: {} }],
  ['stores-before-answering', owner(), { epochs: { db: 2 } }],
  ['stores-before-answering', owner(), { abstentions }],
  ['promises-not-its-own', owner(), { promises }],
  ['counts-from-sending', owner(), { leases: { db: { ...db, deadlineMs: START + 4_001 } } }],
  ['lost-is-final', owner({ ...db, phase: 'lost' }), { leases: { db } }],
  ['starts-a-new-epoch', new Keeper().state, { leases: { db } }],
  ['releases-when-down', owner(), { releases: { db: { group: 'db', epoch: 1 } } }],
  ['releases-when-down', new Keeper({ promises }).state, { releases: { db: { group: 'db', epoch: 1 } } }],
])
  test(`${invariant}: a step that changes ${Object.keys(change)} wrongly keeps the previous state`, () => {
    const outcome = checked(before, reportNow, { state: { ...before, ...change }, effects: [] }, START);
    deepEqual([brokenBy(outcome), outcome.effects.length], [invariant, 1]);
    equal(outcome.state, before);
  });

for (const [invariant, change] of [
  [undefined, {}],
  ['starts-a-new-epoch', { epochs: { db: 2 } }],
  ['waits-out-quarantine', { quarantineEndMs: START + 1 }],
  ['honours-promises', { promises }],
  ['honours-promises', { abstentions }],
])
  test(`a grant that is accepted with ${JSON.stringify(change)} breaks ${invariant ?? 'nothing'}`, () => {
    const { before, event, outcome } = granted();
    equal(brokenBy(checked({ ...before, ...change }, event, outcome, START)), invariant);
  });

test('a start before the disk or the guard is refused', () => {
  const { before, event, outcome } = granted();
  const refused = checked(before, event, { ...outcome, effects: outcome.effects.toReversed() }, START);
  deepEqual([brokenBy(refused), refused.state.leases], ['disk-then-guard', {}]);
});

test('the rest of a reply counts when only its grant is refused', () => {
  const { before, event, outcome } = granted();
  const react = (state, step, nowMs) =>
    step.reply.grants.length === 0 ? keep(state, step, nowMs) : { ...outcome, effects: [] };
  const { state, effects } = checkedStep(before, event, react, START);
  deepEqual([brokenBy({ effects }), state.leases], ['stores-before-answering', {}]);
  equal(state.lastAnswered, outcome.state.lastAnswered);
});

test('a promise that was counted under a longer timing may extend the lease', () => {
  const lease = { ...db, promised: { bob: START + 15_000 } };
  const state = owner({ ...lease, deadlineMs: START + 15_000 });
  equal(brokenBy(checked(owner(lease), reportNow, { state, effects: [] }, START)), undefined);
});

test('a refused tick still ends an expired lease', () => {
  const outcome = checked(owner(), { type: 'tick' }, { state: owner(), effects: [] }, START + 2_500);
  deepEqual([brokenBy(outcome), outcome.state.leases.db.phase], ['stops-in-time', 'lost']);
});

for (const [how, phase] of [
  ['graceful', 'draining'],
  ['forced', 'lost'],
])
  test(`a refused reply still has its ${how} stop`, () => {
    const stop = { kind: 'stop', group: 'db', how, why: 'ordered' };
    const { state, effects } = checked(
      owner(),
      granted().event,
      { state: { ...owner(), epochs: {} }, effects: [stop] },
      START,
    );
    deepEqual([state.epochs, state.leases.db.phase], [{ db: 1 }, phase]);
    equal(effects.filter(({ kind }) => kind === 'stop').length, 1);
  });

test('a release is reported, and not refused', () => {
  const state = { ...owner(), releases: { db: { group: 'db', epoch: 1 } } };
  const outcome = checked(owner(), { type: 'stopped', group: 'db' }, { state, effects: [] }, START);
  deepEqual([brokenBy(outcome), outcome.state], ['releases-when-down', state]);
});

test('a stop arrives with the answer to a report that the coordinator has refused', () => {
  const keeper = new Keeper();
  keeper.acquires();
  const leases = [{ verdict: 'refused', group: 'db', epoch: 1, reason: 'stopped by an operator' }];
  keeper.answered(keeper.sends(), { problem: { code: 'malformed', detail: 'a bug' }, leases });
  equal(keeper.lease.phase, 'lost');
});
