/**
 * A small part of `npm run model` (docs/internals/model.md): the protocol within small bounds, and some guards without which it
 * fails. Also runs the product's decision code in lockstep with the model.
 */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { boundsOf, boundsText } from './model/bounds.ts';
import { Explorer } from './model/explore.ts';
import { GUARD_NAMES, type GuardName, guardsWithout } from './model/guards.ts';
import { FENCING_MUTANTS, MUTANTS } from './model/mutants.ts';
import { SITUATIONS as MODEL_SITUATIONS, type Situation, VIOLATIONS } from './model/properties.ts';
import { replayCounterexample } from './model/replay/counterexamples.ts';
import { SITUATIONS } from './model/replay/lockstep.ts';
import { walkTogether } from './model/replay/walks.ts';
import { check, counterexample, verdict } from './model/report.ts';
import { SMOKE } from './model/suite.ts';

describe('the lease protocol, exhaustively within small bounds', () => {
  for (const bounds of SMOKE)
    test(`no two nodes run the group at once: ${boundsText(bounds)}`, () => {
      const result = check(bounds);
      ok(result.complete, [verdict(result), ...counterexample(result)].join('\n'));
    });

  const SAMPLE: readonly GuardName[] = [
    'send-time',
    'wait-claimant',
    'promise-check',
    'confirm',
    'proof-clean',
    'proof-base',
  ];
  for (const guard of SAMPLE)
    test(`without ${guard}, two nodes run the group`, () => {
      const mutant = MUTANTS.find(({ drop }) => drop.length === 1 && drop[0] === guard);
      ok(mutant, `no mutant without ${guard}`);
      equal(check(mutant.bounds, mutant.drop).violation, 'two');
    });

  test('every guard has a mutant of its own', () => {
    const dropped = new Set(MUTANTS.flatMap(({ drop }) => (drop.length === 1 ? drop : [])));
    deepEqual(
      GUARD_NAMES.filter((name) => !dropped.has(name)),
      [],
    );
  });

  test('the reductions change no verdict: neither of the protocol nor of a mutant', () => {
    for (const [faults, dropped] of [
      [{ pause: 1 }, []],
      [{ release: 1 }, ['repeat-renews']],
      [{ pause: 1 }, ['arm-first']],
      [{ drift: 2 }, []],
      [{ fence: 1 }, ['executor-contact']],
      [{ 'node-fence': 2 }, ['order-gap']],
    ] as const) {
      const run = (reduced: boolean) =>
        new Explorer(boundsOf(2, faults), guardsWithout(dropped), { reduced }).run({ states: 1e6, seconds: 60 });
      equal(run(true).violation, run(false).violation);
    }
  });
});

describe('power fencing, exhaustively within small bounds', () => {
  test('a hung or isolated owner is switched off and replaced, and no property is violated', () => {
    const result = check(boundsOf(2, { fence: 1, hang: 1, abstain: 1 }));
    ok(result.complete, [verdict(result), ...counterexample(result)].join('\n'));
    const expected: readonly Situation[] = [
      'starts after a proof by fencing',
      'switched off while hung past its lease',
      'switched off while a voter abstains',
      'switched off in the last tick after its return',
      'boots before the proof by fencing',
    ];
    deepEqual(
      expected.filter((situation) => result.reached.counts[MODEL_SITUATIONS.indexOf(situation)] === 0),
      [],
    );
  });

  /** These take seconds each, and are left to `npm run model`. */
  const SLOW: readonly GuardName[] = ['hold-after-proof', 'status-after-order', 'result-id', 'proof-covered'];
  for (const { drop, bounds, violation } of FENCING_MUTANTS) {
    if (violation === undefined || drop.some((guard) => SLOW.includes(guard))) continue;
    test(`without ${drop.join(' and ')}, ${VIOLATIONS[violation]}`, () => {
      equal(check(bounds, drop).violation, violation);
    });
  }
});

describe('the decision code in lockstep with the model', () => {
  test('follows each step of the model, and does nothing that the model forbids', (t) => {
    const done = new Map<string, number>();
    for (const [nodes, voters, seeds] of [
      [2, 2, 35],
      [3, 2, 35],
      [3, 3, 28],
    ] as const)
      for (let seed = 1; seed <= seeds; seed++)
        for (const [move, times] of walkTogether(seed, nodes, voters, 100).done)
          done.set(move, (done.get(move) ?? 0) + times);
    t.diagnostic([...done].map(([move, times]) => `${times} × ${move}`).join(', '));
    const moves = [
      'grants',
      'adopts',
      'starts',
      'learns',
      'receives the release',
      'is proven dead',
      'gives back',
    ] as const;
    for (const wanted of [...moves, ...SITUATIONS]) ok((done.get(wanted) ?? 0) > 0, `no walk reaches “${wanted}”`);
  });

  /** The step that the code refuses, or after which its state differs from the mutant's, and why. */
  const REFUSED: readonly (readonly [readonly GuardName[], RegExp])[] = [
    [['send-time'], /extends epoch 1: remaining lease on alice: 2 in the model, 1 in the code/],
    [['request-ids'], /receives the promise of bob, .*: nothing-sent/],
    [['all-voters'], /time passes: the group on alice: 2 in the model, 0 in the code/],
    [['lost-is-lost', 'refuse-lower', 'refuse-holder'], /bob promises alice .*: held/],
    [['stop-at-deadline', 'fuse'], /time passes: the group on alice: 2 in the model, 0 in the code/],
    [['fuse'], /time passes: the group on alice: 2 in the model, 0 in the code/],
    [['fuse-margin'], /time passes: the group on alice: 2 in the model, 0 in the code/],
    [['arm-first'], /time passes: the group on bob: 1 in the model, 0 in the code/],
    [['release-stopped'], /sends its release .*: the group on alice: 2 in the model, 0 in the code/],
    [['release-final'], /alice receives the grant of epoch 1 .*: not-adopted/],
    [['promise-length'], /bob receives the grant of epoch 2 .*: not-adopted/],
    [['start-valid'], /bob receives the grant of epoch 2 .*: not-adopted/],
    [['promise-check'], /bob receives the grant of epoch 2 .*: not-adopted/],
    [['void-by-release'], /bob receives the grant of epoch 2 .*: not-adopted/],
    // a new incarnation is refused if the previous one has reported within a lease
    [['quarantine'], /GRANTS epoch 2 to bob .*: nothing-sent/],
    [['quarantine-length'], /GRANTS epoch 2 to bob .*: nothing-sent/],
    [['restart-stops'], /guard on alice dies.*: the group on alice: 2 in the model, 0 in the code/],
    [['guard-keeps-promise'], /starts again .*: remaining promise of bob: 0 in the model, 2 in the code/],
    [['guard-keeps-lease'], /starts again .*: epoch of the lease on alice: undefined in the model, 1 in the code/],
    [['guard-keeps-voters'], /starts again .*: version of the voters on alice: 1 in the model, 2 in the code/],
    [['incarnation', 'highest-durable'], /alice boots .*: highest epoch that alice has seen: 0 in the model, 1 in the/],
    [['renew-match'], /renews epoch 1 of alice, which is over: not-renewed/],
    [['doubt-cleared'], /GRANTS epoch 2 to bob after the wait, .*: lease-runs, coordinator/],
    [['wait-coordinator', 'wait-claimant'], /GRANTS epoch 2 to bob after the wait, .*: lease-runs, coordinator/],
    [['wait-claimant'], /GRANTS epoch 2 to bob after the wait, .*: lease-runs, claimant/],
    [['takeover-length'], /GRANTS epoch 2 to bob after the wait, .*: lease-runs, coordinator/],
    [['repeat-renews'], /alice receives a reply .*: nothing-sent/],
    [['restart-doubt'], /GRANTS epoch 2 to bob after the wait, .*: lease-runs, coordinator/],
    [['eligible'], /GRANTS epoch 2 to carol .*: not-voter/],
    [['current-voters'], /GRANTS epoch 3 to carol .*: not-voter/],
    [['pending-voters'], /GRANTS epoch 2 to bob .*: not-voter/],
    [['confirm'], /GRANTS epoch 3 to carol .*: not-voter/],
    [['proof-true'], /told that alice is off.*: node-alive/],
    [['proof-base'], /GRANTS epoch 3 to carol after the proof of death, .*: not-voter/],
    [['abstention-durable'], /GRANTS epoch 2 to bob .*: lease-runs, claimant/],
    [['abstainer-starts-nothing'], /bob receives the grant of epoch 2 .*: not-adopted/],
    [['count-newer'], /alice learns that bob abstains .*: not-counted/],
    // the new process does not know the request
    [['count-from-start'], /alice learns that bob abstains .*: nothing-sent/],
    [['free-when-guarded'], /voters that alice does without: bob in the model, {2}in the code/],
    [['free-by-number'], /bob learns that it is free, .*: not-free/],
    [['free-promises'], /bob learns that it is free, .*: remaining promise of bob: 1 in the model, 2 in/],
    [['over-known'], /silence for the end of epoch 1.*: not-over/],
    [['followed-confirmed'], /an epoch above 1 has begun.*: not-over/],
  ];
  for (const [dropped, expected] of REFUSED)
    test(`refuses a step of the counterexample without ${dropped.join(' and ')}`, () => {
      match(refusal(dropped, true), expected);
    });

  /** The code accepts only a grant that it can start at once, so it never reaches a state that needs these guards. */
  const UNREACHED: readonly GuardName[] = [
    'release-clean',
    'refuse-lower',
    'highest-durable',
    'proof-waits',
    'proof-clean',
  ];
  for (const guard of UNREACHED)
    test(`never needs ${guard}, because it ignores the preceding grant`, () => {
      match(refusal([guard], false), /bob receives the grant of epoch 2 .*: not-adopted/);
    });

  test('is replayed against every mutant except those of the shells', () => {
    const shells: readonly GuardName[] = ['output-gate', 'one-instance'];
    // too slow to find here; the code would not reach it either, for the reason above
    const rare: readonly GuardName[] = ['higher-promises'];
    // the replay has no restores: worker/decide/leases/history.test.ts and the product's mutants cover these
    const restored = MUTANTS.flatMap(({ drop, bounds }) =>
      bounds.faults.restore + bounds.faults.replace > 0 ? drop : [],
    );
    const replayed = new Set([
      ...REFUSED.map(([dropped]) => dropped.join()),
      ...UNREACHED,
      ...shells,
      ...rare,
      ...restored,
      // the replay has no devices: the simulator runs the product's fencing
      ...FENCING_MUTANTS.map(({ drop }) => drop.join()),
    ]);
    const killed = MUTANTS.filter(({ redundant }) => redundant !== true).map(({ drop }) => drop.join());
    deepEqual(
      killed.filter((dropped) => !replayed.has(dropped)),
      [],
    );
  });

  function refusal(dropped: readonly GuardName[], strict: boolean): string {
    const mutant = MUTANTS.find(({ drop }) => drop.join() === dropped.join());
    ok(mutant, `no mutant without ${dropped.join(', ')}`);
    const { refused, steps } = replayCounterexample({ ...mutant.bounds, strict }, dropped);
    ok(refused, `the code followed all ${steps} steps`);
    return `${refused.step}: ${refused.why}`;
  }
});
