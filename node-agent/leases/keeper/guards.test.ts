/** Safety checks of the lease keeper that no other test covers. `npm run mutants` removes each of them. */
import { deepEqual, equal } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { fireInstant, LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import type { Observation } from '../../../schemas/wire/reply.ts';
import { free, grant, heldLease, Keeper, renewed, START } from '../testing/keeper.ts';
import { composeAsks } from './keeper.ts';

const T = LEASE_PROFILES.default;

/** alice's current requests for promises, by voter. */
function asks(keeper: Keeper): Map<string, string> {
  let count = 0;
  const { state, questions } = composeAsks(keeper.state, () => `q${keeper.now}.${++count}`, keeper.now);
  keeper.state = state;
  return new Map(questions.map(({ to, id }) => [to, id]));
}

function promises(keeper: Keeper, id: string | undefined, from: string, group = 'db', epoch = 1): void {
  keeper.does({ type: 'promised', answer: { id: id ?? '', from, promised: [{ group, epoch }] } });
}

/** alice holds these groups, each with these voters, for another second less than a lease. */
function holding(voters: readonly string[], ...groups: readonly string[]): Keeper {
  const lease = heldLease({ epoch: 1, deadlineMs: START + T.leaseMs, voters: { version: 1, names: [...voters] } });
  const keeper = new Keeper({
    leases: Object.fromEntries(groups.map((group) => [group, lease])),
    groups: Object.fromEntries(
      ['db', 'web'].map((group) => [group, { on: ['alice', 'bob', 'carol'], requiresUplink: false }]),
    ),
  });
  keeper.now += 1_000;
  return keeper;
}

test('a lease that was lost early is not petted by a reply in flight', () => {
  const keeper = new Keeper();
  keeper.acquires();
  const report = keeper.sends();
  keeper.does({ type: 'unprotected', group: 'db' });
  keeper.now += 100;
  deepEqual(keeper.answered(report, { leases: [renewed(1)] }), []);
  equal(keeper.lease?.deadlineMs, START + T.leaseMs);
});

test('I2: no pet is sent after its own firing time', () => {
  const keeper = new Keeper();
  keeper.acquires();
  keeper.state = { ...keeper.state, leases: { db: { ...keeper.lease, stopMs: 100 } } };
  const report = keeper.sends();
  const untilMs = keeper.now + T.leaseMs;
  keeper.now = fireInstant(untilMs, T) + 10;
  deepEqual(keeper.answered(report, { leases: [renewed(1)] }), []);
  equal(keeper.lease?.deadlineMs, untilMs, 'it is a renewal all the same');
});

test('C3: voters of an older version are not written to the guard again', () => {
  const keeper = holding(['alice', 'bob'], 'db');
  for (const [version, kinds] of [
    [3, ['pet', 'arm']],
    [2, ['pet']],
    [3, ['pet']],
  ] as const) {
    const report = keeper.sends();
    keeper.now += 20;
    keeper.answered(report, { leases: [{ ...renewed(1), voters: { version, names: ['alice', 'carol'] } }] });
    deepEqual(
      keeper.kinds.filter((kind) => kind !== 'pause'),
      kinds,
    );
  }
});

describe('a promise', () => {
  test('is refused while this node holds the group, and while it still stops it', () => {
    for (const phase of ['active', 'draining', 'lost', 'stuck'] as const) {
      const keeper = new Keeper({ leases: { db: heldLease({ epoch: 3, deadlineMs: START + 2_000, phase }) } });
      for (const epoch of [3, 4]) {
        keeper.does({
          type: 'ask',
          ask: { id: 'q', from: 'bob', leaseMs: T.leaseMs, leases: [{ group: 'db', epoch }] },
        });
        const [answer] = keeper.effects;
        deepEqual(answer?.kind === 'answer' ? answer.promised : answer?.kind, [], `${phase}, epoch ${epoch}`);
      }
    }
  });

  test('in reply to another voter’s request does not count', () => {
    const keeper = holding(['alice', 'bob', 'carol'], 'db');
    promises(keeper, asks(keeper).get('bob'), 'carol');
    promises(keeper, asks(keeper).get('bob'), 'bob');
    equal(keeper.lease?.deadlineMs, START + T.leaseMs);
  });

  test('for a lease that its request did not name extends nothing', () => {
    const keeper = holding(['alice', 'bob'], 'db');
    const id = asks(keeper).get('bob');
    const web = heldLease({ epoch: 1, deadlineMs: START + T.leaseMs, voters: { version: 1, names: ['alice', 'bob'] } });
    keeper.state = { ...keeper.state, leases: { ...keeper.state.leases, web } };
    promises(keeper, id, 'bob', 'web');
    equal(keeper.state.leases.web?.deadlineMs, START + T.leaseMs);
  });

  test('for an epoch that is over does not extend the one that followed', () => {
    const keeper = holding(['alice', 'bob'], 'db');
    const id = asks(keeper).get('bob');
    const { lease } = keeper;
    if (lease !== undefined) keeper.state = { ...keeper.state, leases: { db: { ...lease, epoch: 2 } } };
    promises(keeper, id, 'bob');
    equal(keeper.lease?.deadlineMs, START + T.leaseMs);
  });

  test('of a higher epoch is written to disk before it is given, each time', () => {
    const keeper = new Keeper();
    for (const epoch of [3, 4, 4, 5]) {
      const before = keeper.state.epochs.db;
      const effects = keeper.does({
        type: 'ask',
        ask: { id: 'q', from: 'bob', leaseMs: T.leaseMs, leases: [{ group: 'db', epoch }] },
      });
      const [first] = effects;
      equal(first?.kind, before === epoch ? 'promise' : 'persist');
      if (first?.kind === 'persist') equal(first.epochs.db, epoch);
    }
  });
});

test('a sole voter does not extend its lease before the guard is armed', () => {
  const keeper = new Keeper();
  keeper.answered(keeper.sends(), { observed: [free] });
  keeper.answered(keeper.sends(), { grants: [{ ...grant(1), voters: { version: 1, names: ['alice'] } }] });
  keeper.now += T.leaseMs - T.stopMs - 1;
  deepEqual(keeper.does({ type: 'tick' }), []);
  keeper.now += 1;
  keeper.does({ type: 'tick' });
  deepEqual(keeper.kinds, ['pet', 'lost', 'stop']);
});

test('C6: arming an earlier epoch does not confirm the next one', () => {
  const keeper = new Keeper({ epochs: { db: 1 } });
  keeper.answered(keeper.sends(), { observed: [free] });
  keeper.answered(keeper.sends(), { grants: [grant(2)] });
  keeper.does({ type: 'armed', group: 'db', epoch: 1, version: 1 });
  deepEqual(keeper.sends().leases, [{ group: 'db', epoch: 2 }]);
});

describe('C7: the newest coordinator instance', () => {
  test('is reported to every other instance', () => {
    const keeper = new Keeper();
    for (const [instance, generation] of [
      ['i7', 7],
      ['i7', 7],
      ['i2', 2],
    ] as const)
      keeper.answered(keeper.sends(), { instance, generation });
    deepEqual(keeper.sends().coordinator, { generation: 7, instance: 'i7' });
  });

  test('is stored with its first reply', () => {
    const keeper = new Keeper();
    const [effect] = keeper.answered(keeper.sends(), { instance: 'i7', generation: 7 });
    deepEqual(effect?.kind === 'persist' ? effect.coordinator : effect, { generation: 7, instance: 'i7' });
    deepEqual(keeper.answered(keeper.sends(), { instance: 'i7', generation: 7 }), []);
  });
});

test('C2: a claim does not leave before the renewal has been the newest for T_C', () => {
  const seen: Observation = { group: 'db', renewal: 'n1', claim: 'after', released: null, waitMs: T.takeoverMs };
  const keeper = new Keeper();
  keeper.answered(keeper.sends(), { observed: [seen] });
  const learnedMs = keeper.now;
  keeper.now = learnedMs + T.takeoverMs;
  deepEqual(keeper.sends().claims, [], 'a step of the clock may have passed before');
  keeper.now += 10;
  deepEqual(keeper.sends().claims, [{ group: 'db', renewal: 'n1', seenForMs: T.takeoverMs }]);
});

test('C7: a reply older than a lease changes no voters, since restored data may have others', () => {
  const keeper = holding(['alice', 'bob'], 'db');
  const voters = { version: 2, names: ['alice'] };
  const old = keeper.sends();
  for (let renewals = 0; renewals < 4; renewals++) {
    keeper.now += T.renewMs;
    keeper.answered(keeper.sends(), { leases: [renewed(1)] });
  }
  deepEqual(keeper.answered(old, { leases: [{ ...renewed(1), voters }] }), []);
  const [arm] = keeper.answered(keeper.sends(), { leases: [{ ...renewed(1), voters }] });
  equal(arm?.kind, 'arm');
});

test('C7: a grant from an outdated coordinator instance is not accepted', () => {
  const keeper = new Keeper();
  keeper.answered(keeper.sends(), { observed: [free] });
  const claim = keeper.sends();
  keeper.answered(keeper.sends(), { generation: 2, instance: 'i2', observed: [free] });
  equal(keeper.sends().newestOnly, true, 'and reports that with its epochs');
  keeper.answered(claim, { grants: [grant(1)], observed: [free] });
  deepEqual(keeper.state.leases, {});
  keeper.answered(keeper.sends(), { generation: 2, instance: 'i2', grants: [grant(1)] });
  equal(keeper.state.leases.db?.epoch, 1);
});
