/** A1 to A5: the owner and its voters during a coordinator outage. */
import { deepEqual, equal, notEqual } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LEASE_PROFILES, takeoverWaitMs } from '../../../schemas/lease-timing.ts';
import { heldLease, Keeper, renewed, START } from '../testing/keeper.ts';
import { shouldAbstain, waitingForOwner } from './abstentions.ts';
import { composeAsks } from './keeper.ts';

const T = LEASE_PROFILES.default;
const LEASES = [{ group: 'db', epoch: 1 }];

/** Alice owns the group, bob votes, and the coordinator has been silent long enough. */
function alone(names = ['alice', 'bob']) {
  const lease = heldLease({ epoch: 1, deadlineMs: START + T.leaseMs, voters: { version: 1, names } });
  const keeper = new Keeper({ epochs: { db: 1 }, frees: true, leases: { db: lease } });
  for (let report = 0; report < 2; report++) keeper.sends();
  keeper.now += T.renewMs + T.retryMs;
  return keeper;
}

let count = 0;
function asks(keeper) {
  const composed = composeAsks(keeper.state, () => `q${++count}`, keeper.now);
  keeper.state = composed.state;
  return composed.questions;
}

/** The guard confirms the pending change. */
function arms(keeper) {
  const effects = keeper.effects.filter(({ kind }) => kind === 'arm');
  for (const { group, epoch, voters } of effects) keeper.does({ type: 'armed', group, epoch, ...voters });
  return effects.length;
}

function answers(keeper, question, from, fields = {}) {
  keeper.does({ type: 'promised', answer: { id: question.id, from, promised: question.leases, ...fields } });
}

/** Bob abstains, and the guard knows. */
function without(keeper, node = 'bob') {
  const question = asks(keeper).find(({ to }) => to === node);
  answers(keeper, question, node, { abstained: question.abstain });
  equal(arms(keeper), 1);
  return question;
}

describe('an owner that the coordinator does not answer', () => {
  test('asks its voters to abstain only from then on, with a higher number each time', () => {
    const calm = new Keeper({
      leases: {
        db: heldLease({ epoch: 1, deadlineMs: START + T.leaseMs, voters: { version: 1, names: ['alice', 'bob'] } }),
      },
    });
    equal(asks(calm)[0].abstain, undefined);
    const keeper = alone();
    const [first] = asks(keeper);
    keeper.now += T.retryMs;
    const [second] = asks(keeper);
    equal(second.abstain > first.abstain, true);
  });

  test('keeps its lease indefinitely without a voter that has abstained', () => {
    const keeper = alone();
    without(keeper);
    for (let waited = 0; waited < 600_000; waited += 250) {
      keeper.now += 250;
      keeper.does({ type: 'tick' });
    }
    equal(keeper.lease?.phase, 'active');
  });

  test('leaves a full lease to the next agent here', () => {
    const keeper = alone();
    without(keeper);
    const left = () => keeper.lease.deadlineMs - keeper.now;
    keeper.does({ type: 'tick' });
    keeper.now += T.renewMs / 2;
    keeper.does({ type: 'tick' });
    equal(left() < T.leaseMs, true, 'not at every tick');
    keeper.does({ type: 'leaving' });
    keeper.does({ type: 'tick' });
    equal(left(), T.leaseMs);
  });

  test('counts an abstention only when its guard has the shorter list', () => {
    const keeper = alone();
    const [question] = asks(keeper);
    answers(keeper, question, 'bob', { abstained: question.abstain });
    equal(keeper.lease?.voters.abstaining, undefined);
    keeper.now += T.leaseMs;
    keeper.does({ type: 'tick' });
    equal(keeper.lease?.phase, 'lost');
  });

  test('needs the promises of the voters that do not abstain', () => {
    const keeper = alone(['alice', 'bob', 'carol']);
    without(keeper);
    keeper.now += T.leaseMs;
    keeper.does({ type: 'tick' });
    equal(keeper.lease?.phase, 'lost');
  });

  test('does not count an abstention from before its start, nor one of another epoch', () => {
    const keeper = alone();
    const [question] = asks(keeper);
    answers(keeper, question, 'bob', { abstained: START });
    equal(arms(keeper), 0);
    const [other] = asks(keeper);
    answers(keeper, other, 'bob', { promised: [{ group: 'db', epoch: 7 }], abstained: other.abstain });
    equal(arms(keeper), 0);
  });

  test('cancels an abstention after the outage, in the guard before the voter, and ignores old replies', () => {
    const keeper = alone();
    const first = without(keeper);
    const [late] = asks(keeper);
    keeper.answered(keeper.sends(), { frees: true, leases: [renewed(1)] });
    const [question] = asks(keeper);
    equal(question.free, undefined, 'the guard does without bob still');
    answers(keeper, question, 'bob', { abstained: first.abstain, hears: true });
    equal(keeper.lease?.voters.abstaining?.length, 1);
    equal(arms(keeper), 1);
    equal(keeper.lease?.voters.abstaining, undefined);
    equal(asks(keeper)[0].free >= first.abstain, true);
    keeper.sends();
    keeper.sends();
    keeper.now += T.renewMs;
    answers(keeper, late, 'bob', { abstained: first.abstain });
    equal(arms(keeper), 0);
  });

  test('cancels the abstention of a voter that reaches the coordinator, so that it could take over', () => {
    const keeper = alone();
    const { abstain } = without(keeper);
    const [question] = asks(keeper);
    answers(keeper, question, 'bob', { abstained: abstain, hears: true });
    equal(arms(keeper), 1);
    equal(keeper.lease?.voters.abstaining, undefined);
  });

  test('keeps the abstention of a voter with a replica until the coordinator has the replica states', () => {
    const keeper = alone();
    keeper.state = {
      ...keeper.state,
      groups: { db: { on: ['alice', 'bob'], requiresUplink: false, isReplicated: true } },
    };
    const { abstain } = without(keeper);
    const answerWithContact = () => answers(keeper, asks(keeper)[0], 'bob', { abstained: abstain, hears: true });
    answerWithContact();
    equal(arms(keeper), 0);
    // an earlier report may not reflect the writes since
    const stored = { frees: true, leases: [{ ...renewed(1), copies: 'stored' }] };
    keeper.answered(keeper.sends(), stored);
    answerWithContact();
    equal(arms(keeper), 0);
    keeper.now += T.renewMs;
    keeper.answered(keeper.sends(), stored);
    answerWithContact();
    equal(arms(keeper), 1);
  });

  test('does not rearm a paused lease past its deadline, which the guard would refuse', () => {
    const keeper = alone(['alice', 'bob', 'carol']);
    const { now } = keeper;
    const untilMs = now + 600_000;
    const rest = { pausedUntilMs: untilMs, askedMs: untilMs, guardMs: untilMs, isConfirmed: true };
    keeper.state = { ...keeper.state, leases: { db: { ...heldLease({ ...keeper.lease, rest }) } } };
    keeper.now += 2 * T.leaseMs;
    const question = asks(keeper).find(({ to }) => to === 'bob');
    answers(keeper, question, 'bob', { abstained: question.abstain });
    deepEqual([keeper.lease?.phase, keeper.kinds], ['active', []]);
  });

  test('still counts an abstention after an agent restart, until the coordinator replies', () => {
    const voters = { version: 1, names: ['alice', 'bob'], abstaining: ['bob'] };
    const lease = heldLease({ epoch: 1, deadlineMs: START + T.leaseMs, voters });
    const keeper = new Keeper({ epochs: { db: 1 }, frees: true, instance: null, leases: { db: lease } });
    answers(keeper, asks(keeper)[0], 'bob', { abstained: START - 1 });
    equal(arms(keeper), 0);
    keeper.answered(keeper.sends(), { frees: true, leases: [renewed(1)] });
    answers(keeper, asks(keeper)[0], 'bob', { abstained: START - 1 });
    equal(arms(keeper), 1);
  });

  test('does not count an abstention number that it cancelled at the same instant', () => {
    const keeper = alone();
    for (let times = 0; times < 2; times++) {
      const { abstain } = without(keeper);
      const [question] = asks(keeper);
      answers(keeper, question, 'bob', { abstained: abstain, hears: true });
      equal(arms(keeper), 1);
      equal(asks(keeper)[0].free >= abstain, true);
    }
  });

  test('asks for leases that count on an abstention in a message of their own', () => {
    const db = heldLease({
      epoch: 1,
      deadlineMs: START + T.leaseMs,
      voters: { version: 1, names: ['alice', 'bob'], abstaining: ['bob'] },
    });
    const web = heldLease({ epoch: 1, deadlineMs: START + T.leaseMs, voters: { version: 1, names: ['alice', 'bob'] } });
    const groups = {
      db: { on: ['alice', 'bob'], requiresUplink: false },
      web: { on: ['alice', 'bob'], requiresUplink: false },
    };
    const keeper = new Keeper({ groups, leases: { db, web } });
    deepEqual(
      asks(keeper).map(({ leases: [lease], free }) => [lease.group, free !== undefined]),
      [
        ['db', false],
        ['web', true],
      ],
    );
  });
});

describe('a voter', () => {
  const ask = (fields = {}) => ({
    id: 'q',
    from: 'bob',
    incarnation: 'bob-1',
    leaseMs: T.leaseMs,
    leases: LEASES,
    ...fields,
  });
  const answerTo = (keeper, fields) => {
    const effects = keeper.does({ type: 'ask', ask: ask(fields) });
    return effects.find(({ kind }) => kind === 'answer');
  };
  /** A voter that gets no reply from the coordinator. */
  const cutOff = () => {
    const keeper = new Keeper({ frees: true });
    keeper.sends();
    keeper.now += T.retryMs;
    keeper.sends();
    return keeper;
  };
  /** A grant counts only where the report has named the group. */
  const naming = (keeper, report) => {
    const requests = [...keeper.state.requests].map(([id, one]) => [id, { ...one, groups: ['db'] }]);
    keeper.state = { ...keeper.state, requests: new Map(requests) };
    return report;
  };
  const free = { group: 'db', renewal: 'r1', claim: 'now', released: null, waitMs: 0 };

  test('abstains only when the coordinator has been silent for `abstainAfterMs` without a break', () => {
    const keeper = new Keeper({ frees: true, abstainAfterMs: 30_000 });
    const silentFor = (ms) => {
      keeper.sends();
      keeper.now += ms;
      keeper.sends();
      return answerTo(keeper, { abstain: 5 }).abstained;
    };
    equal(silentFor(29_990), undefined);
    keeper.answered(keeper.sends(), { frees: true });
    equal(silentFor(29_990), undefined, 'one answer restarts the wait');
    equal(silentFor(10), 5);
  });

  test('does not take two reports in one moment for an outage, even with `abstainAfter: 0s`', () => {
    const keeper = new Keeper({ frees: true, abstainAfterMs: 0 });
    keeper.sends();
    keeper.sends();
    equal(answerTo(keeper, { abstain: 5 }).abstained, undefined);
  });

  test('abstains at once on a graceful exit during an outage, unless abstentions are disabled', () => {
    for (const frees of [true, false]) {
      const keeper = new Keeper({ frees, abstainAfterMs: 30_000 });
      keeper.does({ type: 'shutdown' });
      equal(answerTo(keeper, { abstain: 5 }).abstained, frees ? 5 : undefined);
    }
  });

  test('keeps abstaining when its agent has just started and has no unanswered report yet', () => {
    const abstentions = { db: { owner: 'bob', incarnation: 'bob-1', epoch: 1, number: 5 } };
    const keeper = new Keeper({ frees: true, abstentions, instance: null });
    equal(answerTo(keeper, { abstain: 9 }).hears, undefined);
    keeper.answered(keeper.sends(), { frees: true });
    equal(answerTo(keeper, { abstain: 9 }).hears, true);
  });

  test('takes the delay from the configuration; a coordinator that names none expects none', () => {
    const keeper = new Keeper();
    const configured = (revision, delay) => {
      keeper.answered(keeper.sends(), { config: { revision, timing: T, groups: [], ...delay } });
      return keeper.state.abstainAfterMs;
    };
    deepEqual([configured(2, { abstainAfterMs: 30_000 }), configured(3, {})], [30_000, 0]);
  });

  test('stores an abstention before it replies, and then never takes over the group', () => {
    const keeper = cutOff();
    const answer = answerTo(keeper, { abstain: 5 });
    deepEqual(keeper.kinds, ['persist', 'promise', 'answer']);
    deepEqual([answer.abstained, answer.hears], [5, undefined]);
    deepEqual(keeper.effects[0].abstentions, { db: { owner: 'bob', incarnation: 'bob-1', epoch: 1, number: 5 } });
    keeper.now += takeoverWaitMs(T.leaseMs, T.promiseMarginMs) + 60_000;
    keeper.answered(keeper.sends(), { frees: true, observed: [free] });
    const report = naming(keeper, keeper.sends());
    deepEqual([report.claims, report.abstained], [[], [{ group: 'db', owner: 'bob', incarnation: 'bob-1', epoch: 1 }]]);
    keeper.answered(report, {
      frees: true,
      grants: [
        { group: 'db', epoch: 2, incarnation: 'alice-1', voters: { version: 1, names: ['alice'] }, released: null },
      ],
    });
    equal(keeper.lease, undefined);
  });

  test('stores an abstention even if it has already promised for that lease', () => {
    const keeper = cutOff();
    answerTo(keeper, {});
    answerTo(keeper, { abstain: 5 });
    deepEqual(keeper.kinds, ['persist', 'promise', 'answer']);
  });

  test('abstains only in an outage or when exiting, and only if the coordinator can end abstentions', () => {
    const connected = new Keeper({ frees: true });
    equal(answerTo(connected, { abstain: 5 }).abstained, undefined);
    connected.does({ type: 'leaving' });
    equal(answerTo(connected, { abstain: 6 }).abstained, 6);
    const old = cutOff();
    old.state = { ...old.state, frees: false };
    equal(answerTo(old, { abstain: 5 }).abstained, undefined);
  });

  test('delays its exit to abstain for an owner that is about to notice the outage', () => {
    const keeper = new Keeper({ frees: true });
    const waits = () => shouldAbstain(keeper.state, keeper.now);
    answerTo(keeper, {});
    keeper.does({ type: 'leaving' });
    equal(waits(), false, 'the coordinator has answered all');
    keeper.sends();
    equal(waits(), true);
    answerTo(keeper, { abstain: 5 });
    equal(waits(), false, 'it has abstained');
    const calm = new Keeper({ frees: true });
    answerTo(calm, {});
    calm.answered(calm.sends(), { frees: true });
    equal(shouldAbstain(calm.state, calm.now), false);
  });

  test('keeps its abstention number, and is freed by an equal or higher one, with a new promise', () => {
    const keeper = cutOff();
    answerTo(keeper, { abstain: 5 });
    equal(answerTo(keeper, { abstain: 9 }).abstained, 5);
    equal(answerTo(keeper, { free: 4 }).abstained, 5);
    const freed = answerTo(keeper, { free: 5 });
    deepEqual([freed.abstained, freed.promised, keeper.state.abstentions], [undefined, LEASES, {}]);
    notEqual(keeper.state.promises.db, undefined);
  });

  test('is not freed by a request that it refuses, even with a higher number or a later epoch', () => {
    const keeper = cutOff();
    answerTo(keeper, { abstain: 5 });
    const { abstentions } = keeper.state;
    const claiming = [...keeper.state.requests].map(([id, request]) => [id, { ...request, claims: ['db'] }]);
    keeper.state = { ...keeper.state, requests: new Map(claiming) };
    for (const epoch of [1, 2]) {
      const refused = answerTo(keeper, { free: 9, leases: [{ group: 'db', epoch }] });
      deepEqual([refused.promised, keeper.state.abstentions], [[], abstentions]);
    }
  });

  test('replies with the lowest number among the leases of a message', () => {
    const groups = {
      db: { on: ['alice', 'bob'], requiresUplink: false },
      web: { on: ['alice', 'bob'], requiresUplink: false },
    };
    const keeper = cutOff();
    keeper.state = { ...keeper.state, groups };
    answerTo(keeper, { abstain: 5 });
    equal(answerTo(keeper, { abstain: 9, leases: [...LEASES, { group: 'web', epoch: 1 }] }).abstained, 5);
  });

  test('is freed when the coordinator confirms that the owner’s incarnation has ended', () => {
    const keeper = cutOff();
    answerTo(keeper, { abstain: 5 });
    keeper.answered(keeper.sends(), { frees: true, over: [{ group: 'db', incarnation: 'bob-0' }] });
    equal(Object.keys(keeper.state.abstentions).length, 1);
    const [persist] = keeper.answered(keeper.sends(), { frees: true, over: [{ group: 'db', incarnation: 'bob-1' }] });
    deepEqual([persist.kind, persist.abstentions], ['persist', {}]);
  });

  test('keeps abstaining from a later lease of that incarnation if the reply is late', () => {
    const keeper = cutOff();
    answerTo(keeper, { abstain: 5 });
    const report = keeper.sends();
    keeper.now += T.retryMs;
    answerTo(keeper, { abstain: 9, leases: [{ group: 'db', epoch: 2 }] });
    keeper.answered(report, { frees: true, over: [{ group: 'db', incarnation: 'bob-1' }] });
    equal(keeper.state.abstentions.db?.epoch, 2);
  });

  test('may accept a grant after a release', () => {
    const keeper = cutOff();
    answerTo(keeper, { abstain: 5 });
    keeper.answered(keeper.sends(), { frees: true, observed: [{ ...free, released: 1 }] });
    const claim = keeper.sends();
    equal(claim.claims.length, 1);
    keeper.answered(claim, {
      frees: true,
      grants: [
        { group: 'db', epoch: 2, incarnation: 'alice-1', voters: { version: 1, names: ['alice'] }, released: 1 },
      ],
    });
    deepEqual([keeper.lease?.epoch, keeper.state.abstentions], [2, {}]);
  });

  test('does not release a grant that it never accepted: the owner would count as gone', () => {
    const keeper = cutOff();
    answerTo(keeper, { abstain: 5 });
    keeper.now += 60_000;
    const report = naming(keeper, keeper.sends());
    keeper.answered(report, {
      frees: true,
      grants: [
        { group: 'db', epoch: 1, incarnation: 'alice-1', voters: { version: 1, names: ['alice'] }, released: null },
      ],
    });
    deepEqual(keeper.state.releases, {});
  });
});

test('in an outage a node waits for the silent owner of a group, unless that was removed', () => {
  const abstention = { owner: 'bob', incarnation: 'bob-1', epoch: 1, number: 1 };
  const { state } = new Keeper({
    groups: { db: {} },
    unanswered: 5,
    abstentions: { db: abstention, gone: abstention },
  });
  deepEqual(waitingForOwner(state, state.beganMs + 60_000), [{ group: 'db', epoch: 1, owner: 'bob' }]);
});
