import { deepEqual, equal, match, partialDeepStrictEqual } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { NEEDS_CALM_MS, NEEDS_FORGET_MS, NEEDS_STEADY_MS } from '../../../schemas/limits.ts';
import { REPORTS_NEEDS } from '../../../schemas/wire/capabilities.ts';
import { nextTick } from '../controllers.ts';
import { TAKEOVER_MS } from '../testing/cluster.ts';
import { reasonCodeOf, reasonOf, SOON_MS, stateOf } from '../testing/cluster-with-agents.ts';
import { Conditions, unmet } from '../testing/conditions.ts';
import { random } from '../testing/random.ts';
import { violationsOf } from './testing/reasons.ts';

const MINUTE_MS = 60_000;

const UNMET = { code: 'need-unmet', resource: 'service haproxy', detail: 'it is inactive' };
const UNREPORTED = { code: 'needs-unknown', detail: 'has not reported yet whether it meets them' };

describe('needs of a group', () => {
  test('the group starts on the first node that meets them', () => {
    const { cluster } = new Conditions().set({ alice: false, bob: true, carol: true });
    cluster.runFor(SOON_MS);
    equal(cluster.place('db'), 'bob');
    partialDeepStrictEqual(violationsOf(cluster, 'db'), { alice: UNMET });
    match(JSON.stringify(violationsOf(cluster).alice), /"since":"20/);
  });

  test('the first node of `on` gets the group, even if another probed sooner', () => {
    const conditions = new Conditions();
    const { cluster } = conditions;
    const found = [{ group: 'db', resources: [] }];
    for (const node of ['alice', 'carol']) cluster.agent(node).reportFields = { abilities: [REPORTS_NEEDS], found };
    conditions.set({ bob: true });
    cluster.runFor(1_000);
    equal(cluster.place('db'), '');
    conditions.set({ alice: true, carol: true });
    cluster.runFor(SOON_MS);
    equal(cluster.place('db'), 'alice');
  });

  test('where no node meets them it stays down, with the reason of each, and starts at once when one does', () => {
    const conditions = new Conditions().set({ alice: false, bob: false, carol: false });
    const { cluster } = conditions;
    cluster.runFor(MINUTE_MS);
    equal(cluster.place('db'), '');
    partialDeepStrictEqual(violationsOf(cluster, 'db'), { alice: UNMET, bob: UNMET, carol: UNMET });
    match(reasonOf(cluster, 'db'), /alice .*bob .*carol /);
    conditions.set({ carol: true });
    cluster.runFor(300);
    equal(cluster.place('db'), 'carol');
  });

  test('a node that has not reported them, or cannot, is not granted the group', () => {
    const { cluster } = new Conditions();
    cluster.agent('alice').reportFields = { abilities: [] };
    cluster.agent('bob').reportFields = { abilities: [REPORTS_NEEDS] };
    cluster.runFor(SOON_MS);
    equal(cluster.place('db'), '');
    partialDeepStrictEqual(violationsOf(cluster, 'db'), {
      alice: { code: 'needs-unknown', detail: 'its agent does not support `needs`; upgrade it' },
    });
    partialDeepStrictEqual(violationsOf(cluster, 'db'), { bob: UNREPORTED });
  });

  test('an owner that reports unmet needs gets the release order in the reply', () => {
    const { cluster } = Conditions.steady();
    equal(cluster.place('db'), 'alice');
    const { epoch } = cluster.lease();
    const fields = {
      ...cluster.agent('alice').reportFields,
      sentMs: cluster.now,
      standings: [{ group: 'db', revision: 1, sinceMs: cluster.now, unmet }],
    };
    const answer = cluster.renew('alice', epoch, fields).leases[0];
    equal(answer?.verdict === 'renewed' && answer.order, 'release');
    equal(stateOf(cluster, 'db'), 'moving');
    equal(reasonCodeOf(cluster, 'db'), 'releasing');
    match(reasonOf(cluster, 'db'), /^alice .*`service haproxy`: it is inactive; bob /);
    cluster.runFor(SOON_MS);
    equal(cluster.place('db'), 'bob');
  });

  test('the owner keeps the group if no other node is eligible, with one event', () => {
    const conditions = Conditions.steady();
    const { cluster } = conditions;
    conditions.set({ bob: false, carol: false });
    cluster.round();
    conditions.set({ alice: false });
    cluster.log.length = 0;
    const kinds: string[] = [];
    for (let second = 0; second < 60; second++) {
      cluster.round(1_000);
      kinds.push(...cluster.eventKinds);
    }
    deepEqual(cluster.log, []);
    equal(stateOf(cluster, 'db'), 'degraded');
    equal(reasonCodeOf(cluster, 'db'), 'need-unmet');
    match(reasonOf(cluster, 'db'), /alice .*stays there/);
    equal(kinds.filter((kind) => kind === 'group.degraded').length, 1);
  });

  /** The group has moved from alice to bob, and now no node meets the needs. */
  function movedLately(): Conditions {
    const conditions = Conditions.steady();
    const { cluster } = conditions;
    conditions.set({ alice: false, carol: false });
    cluster.runFor(SOON_MS);
    equal(cluster.place('db'), 'bob');
    conditions.set({ bob: false });
    cluster.runFor(MINUTE_MS);
    equal(cluster.place('db'), 'bob');
    return conditions;
  }

  test('an owner with unmet needs releases the group as soon as another node meets them', () => {
    const conditions = Conditions.steady();
    const { cluster } = conditions;
    conditions.set({ bob: false, carol: false });
    cluster.round();
    conditions.set({ alice: false });
    cluster.runFor(MINUTE_MS);
    equal(cluster.place('db'), 'alice');
    conditions.set({ bob: true });
    cluster.runFor(1_000);
    equal(cluster.place('db'), 'bob');
  });

  test('a node that meets them again and gets the group runs it like any other', () => {
    const conditions = Conditions.steady({ db: { on: ['alice', 'bob'] } });
    const { cluster } = conditions;
    conditions.set({ alice: false });
    cluster.runFor(2 * NEEDS_STEADY_MS);
    equal(cluster.place('db'), 'bob');
    conditions.set({ alice: true });
    cluster.runFor(2 * NEEDS_STEADY_MS);
    conditions.set({ bob: false });
    cluster.runFor(SOON_MS);
    equal(cluster.place('db'), 'alice');
    equal(stateOf(cluster, 'db'), 'running');
  });

  test('a second move waits for the hold-down time', () => {
    const conditions = movedLately();
    const { cluster } = conditions;
    conditions.set({ carol: true });
    cluster.runFor(1_000);
    equal(reasonCodeOf(cluster, 'db'), 'need-unmet');
    match(reasonOf(cluster, 'db'), /carol .* 20\S+Z/);
    cluster.runFor(NEEDS_STEADY_MS - 1_500);
    equal(cluster.place('db'), 'bob');
    cluster.runFor(1_500);
    equal(cluster.place('db'), 'carol');
  });

  test('the hold-down time ends by a timer, without a report', () => {
    const conditions = movedLately();
    const { cluster } = conditions;
    conditions.set({ carol: true });
    const since = cluster.now;
    cluster.round(1);
    const due = nextTick(cluster.state, cluster.now) ?? 0;
    equal(due <= since + NEEDS_STEADY_MS, true);
    cluster.runFor(NEEDS_STEADY_MS - 500);
    cluster.now = since + NEEDS_STEADY_MS;
    cluster.handle({ type: 'tick' });
    deepEqual(cluster.wokenNodes, ['bob']);
  });

  test('a group with a leader-only need follows the leader at once, with no event about the other nodes', () => {
    const conditions = Conditions.steady();
    const { cluster } = conditions;
    conditions.lacks = [{ need: 'http://127.0.0.1:8008/primary', reason: 'answers 503', leader: true }];
    const kinds: string[] = [];
    for (const leader of ['bob', 'carol', 'alice', 'bob']) {
      const others = ['alice', 'bob', 'carol'].filter((node) => node !== leader);
      conditions.set({ [leader]: true, ...Object.fromEntries(others.map((node) => [node, false])) });
      cluster.runFor(SOON_MS);
      equal(cluster.place('db'), leader);
      for (const until = cluster.now + MINUTE_MS; cluster.now < until;) {
        cluster.round(1_000);
        kinds.push(...cluster.eventKinds);
      }
    }
    deepEqual(
      kinds.filter((kind) => kind === 'node.refuses' || kind === 'group.degraded'),
      [],
    );
  });

  test('needs that flap on all nodes do not bounce the group', () => {
    const conditions = Conditions.steady();
    const { cluster } = conditions;
    const slowly = (ms: number) => {
      for (const until = cluster.now + ms; cluster.now < until;) cluster.round(1_000);
    };
    cluster.log.length = 0;
    for (let turn = 0; turn < 30; turn++) {
      conditions.set({ alice: turn % 2 === 0, bob: turn % 2 === 1, carol: turn % 2 === 0 });
      slowly(20_000);
    }
    // at once, then after 5 s, 10 s and 20 s; the next hold-down exceeds the flapping period
    equal(cluster.log.filter((line) => line.startsWith('+')).length <= 4, true, cluster.log.join());
    conditions.set({ alice: true, bob: true, carol: true });
    slowly(NEEDS_FORGET_MS);
    const owner = cluster.place('db');
    conditions.set({ [owner]: false });
    cluster.runFor(SOON_MS);
    equal(cluster.place('db') === owner, false);
  });

  test('the last owner takes the group back if the successor fails during the move', () => {
    const conditions = Conditions.steady({ db: { on: ['alice', 'bob'] } });
    const { cluster } = conditions;
    conditions.set({ alice: false });
    cluster.round();
    conditions.set({ bob: false });
    cluster.runFor(SOON_MS);
    equal(cluster.place('db'), 'alice');
  });

  test('a node whose last probe failed does not replace the owner: both may have lost the same gateway', () => {
    const conditions = Conditions.steady({ db: { on: ['alice', 'bob'] } });
    const { cluster } = conditions;
    const bob = cluster.agent('bob');
    const healthy = bob.reportFields;
    bob.reportFields = { ...healthy, standings: (healthy.standings ?? []).map((one) => ({ ...one, wavers: true })) };
    cluster.round();
    conditions.set({ alice: false });
    cluster.runFor(SOON_MS);
    equal(cluster.place('db'), 'alice');
    bob.reportFields = healthy;
    cluster.runFor(SOON_MS);
    equal(cluster.place('db'), 'bob');
  });

  test('an owner whose last probe passed keeps the group, even if another node recovered sooner', () => {
    const conditions = Conditions.steady();
    const { cluster } = conditions;
    conditions.set({ bob: false, carol: false });
    cluster.round();
    conditions.set({ alice: false });
    cluster.runFor(MINUTE_MS);
    const alice = cluster.agent('alice');
    const unhealthy = alice.reportFields;
    alice.reportFields = {
      ...unhealthy,
      standings: (unhealthy.standings ?? []).map((one) => ({ ...one, wavers: true })),
    };
    cluster.round();
    conditions.set({ bob: true });
    cluster.runFor(1_000);
    equal(cluster.place('db'), 'alice');
    alice.reportFields = unhealthy;
    cluster.runFor(SOON_MS);
    equal(cluster.place('db'), 'bob', 'the next probe failed');
  });

  test('a status reported for an earlier document is ignored: the needs may have differed', () => {
    const conditions = Conditions.steady();
    const { cluster } = conditions;
    for (const { reportFields } of cluster.agents.values())
      Object.defineProperty(reportFields, 'standings', { value: reportFields.standings, enumerable: true });
    const { config } = cluster.state.durable;
    if (config === null) throw new Error('no document');
    cluster.handle({ type: 'apply', config });
    cluster.runFor(SOON_MS);
    partialDeepStrictEqual(violationsOf(cluster, 'db'), { bob: UNREPORTED });
    equal(cluster.place('db'), 'alice');
  });

  test('an operator cannot move it to a node that does not meet them', () => {
    const conditions = Conditions.steady();
    conditions.set({ bob: false });
    conditions.cluster.round();
    const { refused } = conditions.cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'm1' });
    equal(refused?.code, 'not-possible');
    match(refused?.detail ?? '', /bob .*`service haproxy`.*it is inactive/);
  });

  test('after the death of its owner only a node that meets them takes it over', () => {
    const conditions = Conditions.steady();
    conditions.set({ bob: false });
    conditions.cluster.round();
    conditions.cluster.kill('alice');
    conditions.cluster.runFor(MINUTE_MS);
    equal(conditions.cluster.place('db'), 'carol');
  });

  test('nothing moves during a pause or maintenance; the needs are re-evaluated afterwards', () => {
    for (const [begin, end] of [
      [
        { type: 'pause', group: 'db', forMs: 3_600_000, reason: 'x' },
        { type: 'resume', group: 'db' },
      ],
      [
        { type: 'node-maintenance', node: 'alice', forMs: 3_600_000, reason: 'x' },
        { type: 'node-ready', node: 'alice' },
      ],
    ] as const) {
      const conditions = Conditions.steady();
      const { cluster } = conditions;
      cluster.handle(begin);
      conditions.set({ alice: false });
      cluster.runFor(MINUTE_MS);
      equal(cluster.place('db'), 'alice');
      cluster.handle(end);
      cluster.runFor(SOON_MS);
      equal(cluster.place('db'), 'bob');
    }
  });

  test('with `failover: manual` only an operator moves the group', () => {
    const conditions = Conditions.steady({ db: { failover: 'manual' } });
    conditions.set({ alice: false });
    conditions.cluster.runFor(MINUTE_MS);
    equal(conditions.cluster.place('db'), 'alice');
    conditions.cluster.handle({ type: 'move', group: 'db', to: null, operation: 'm1' });
    conditions.cluster.runFor(SOON_MS);
    equal(conditions.cluster.place('db'), 'bob');
  });

  test('`failback` counts the time for which the better node has met them without a break', () => {
    const conditions = Conditions.steady({ db: { prefer: ['alice'], failbackMs: MINUTE_MS } });
    const { cluster } = conditions;
    conditions.set({ alice: false });
    cluster.runFor(SOON_MS);
    equal(cluster.place('db'), 'bob');
    conditions.set({ alice: true });
    cluster.runFor(MINUTE_MS - SOON_MS);
    conditions.set({ alice: false });
    cluster.runFor(SOON_MS);
    conditions.set({ alice: true });
    cluster.runFor(MINUTE_MS - SOON_MS);
    equal(cluster.place('db'), 'bob');
    cluster.runFor(2 * SOON_MS);
    equal(cluster.place('db'), 'alice');
  });

  test('`with` groups follow, and the node of an `apart` group is ineligible', () => {
    const conditions = Conditions.steady({ db: {}, web: { needs: [], with: ['db'] } });
    conditions.set({ alice: false });
    conditions.cluster.runFor(SOON_MS);
    deepEqual(conditions.cluster.places, { db: 'bob', web: 'bob' });
    const apart = Conditions.steady({ db: { on: ['alice', 'bob'], apart: ['web'] }, web: { needs: [], on: ['bob'] } });
    apart.set({ alice: false });
    apart.cluster.runFor(MINUTE_MS);
    deepEqual(apart.cluster.places, { db: 'alice', web: 'bob' });
  });

  test('it stays while a group that it starts `after` is down', () => {
    const conditions = Conditions.steady({ db: { after: ['web'] }, web: { needs: [] } });
    const { cluster } = conditions;
    cluster.handle({ type: 'group-stop', group: 'web', operation: 's1' });
    conditions.set({ alice: false });
    cluster.runFor(MINUTE_MS);
    equal(cluster.place('db'), 'alice');
  });

  test('a coordinator that has just started moves nothing, and knows since when a node meets them', () => {
    const conditions = Conditions.steady();
    const { cluster } = conditions;
    cluster.runFor(MINUTE_MS);
    cluster.restart();
    equal(violationsOf(cluster).alice?.rule, 'unheard');
    conditions.set({ alice: false });
    // no grant is possible yet
    cluster.runFor(1_000);
    equal(cluster.place('db'), 'alice');
    cluster.runFor(TAKEOVER_MS);
    equal(cluster.place('db'), 'bob');
  });

  test('the group does not move after a restore', () => {
    const conditions = Conditions.steady();
    const { cluster } = conditions;
    const { restored: _, ...durable } = cluster.state.durable;
    const restored = { since: cluster.now, reported: [], longestLeaseMs: 0, confirmed: false };
    cluster.state = { ...cluster.state, durable: { ...durable, restored } };
    conditions.set({ alice: false });
    cluster.round();
    equal(cluster.place('db'), 'alice');
  });

  test('a flapping need causes no writes', () => {
    const conditions = Conditions.steady();
    const { cluster } = conditions;
    cluster.runFor(MINUTE_MS);
    const { durable } = cluster.state;
    for (let turn = 0; turn < 40; turn++) {
      conditions.set({ bob: turn % 2 === 1 });
      cluster.runFor(1_000);
    }
    equal(cluster.state.durable, durable);
  });

  test('one event marks unmet needs, and another the recovery', () => {
    const conditions = Conditions.steady();
    const { cluster } = conditions;
    const events: unknown[] = [];
    const run = (ms: number) => {
      for (const until = cluster.now + ms; cluster.now < until;) {
        cluster.round(500);
        events.push(...cluster.events.map(({ code, node, params }) => [code, node, params]));
      }
    };
    conditions.set({ bob: false });
    run(MINUTE_MS);
    deepEqual(events, [['node.refuses/needs', 'bob', { unmet: '`service haproxy`: it is inactive' }]]);
    conditions.set({ bob: true });
    run(NEEDS_CALM_MS + 1_000);
    deepEqual(events.slice(1), [['node.accepts/needs', 'bob', {}]]);
  });
});

describe('needs that change at random', () => {
  for (const seed of [1, 2, 3, 4, 5, 6, 7, 8])
    test(`seed ${seed}: it starts only where they are met, moves rarely, and is up while a node meets them`, () => {
      const chance = random(seed);
      const conditions = Conditions.steady();
      const { cluster } = conditions;
      const healthy: Record<string, boolean> = { alice: true, bob: true, carol: true };
      /** When each node last became healthy or unhealthy. */
      const since: Record<string, number> = { alice: 0, bob: 0, carol: 0 };
      let moves = 0;
      let quietMs = 0;
      for (let step = 0; step < 600; step++) {
        for (const node of ['alice', 'bob', 'carol'])
          if (chance() < 0.02) {
            healthy[node] = !healthy[node];
            since[node] = cluster.now;
          }
        conditions.set(healthy);
        cluster.log.length = 0;
        cluster.round(500);
        for (const line of cluster.log.filter((one) => one.startsWith('+'))) {
          moves += 1;
          const node = line.split(' ')[1] ?? '';
          const takenBack = !Object.values(healthy).includes(true);
          equal(healthy[node] === true || takenBack, true, `${line} at step ${step}`);
        }
        quietMs = cluster.place('db') === '' ? quietMs + 500 : 0;
        equal(quietMs <= SOON_MS, true, `down for ${quietMs} ms at step ${step}`);
      }
      // five minutes: waits of 5, 10, 20, 40, 80, 160 s
      equal(moves <= 7, true, `${moves} moves`);
    });
});
