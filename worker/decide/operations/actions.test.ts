import { deepEqual, equal, match } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import { MAX_DETAIL_LENGTH } from '../../../schemas/limits.ts';
import { statusOf } from '../cluster-status.ts';
import type { CoordinatorEvent, Outcome } from '../model/events.ts';
import { config, TestCluster } from '../testing/cluster.ts';
import { ClusterWithAgents, ruled } from '../testing/cluster-with-agents.ts';

const { leaseMs } = LEASE_PROFILES.default;

describe('an impossible action is refused atomically, with the reason and the fix', () => {
  const move = (to: string | null): CoordinatorEvent => ({ type: 'move', group: 'db', to, operation: 'o' });
  const stop: CoordinatorEvent = { type: 'group-stop', group: 'db', operation: 'o' };
  const standby = (node: string): CoordinatorEvent => ({ type: 'node-standby', node, operation: 'o' });
  const dead = (node: string): CoordinatorEvent => ({ type: 'confirm-dead', node });
  const remove = (node: string, force: boolean): CoordinatorEvent => ({ type: 'node-remove', node, force });
  const enrol = (node: string): CoordinatorEvent => ({ type: 'enrol', node, publicKey: 'other' });
  const others = Array.from({ length: 13 }, (_, index) => enrol(`n${index + 4}`));
  /** db runs on alice; `before` is what happened since. */
  const cases: [what: string, action: CoordinatorEvent, code: string, detail: RegExp, ...before: CoordinatorEvent[]][] =
    [
      ['an unknown group', { type: 'cleanup', group: 'web' }, 'group-unknown', /there are: db/],
      ['an unknown node', { type: 'node-ready', node: 'dave' }, 'node-unknown', /no node dave/],
      ['standby of an unknown node', standby('x'), 'node-unknown', /no node x/],
      ['removing an unknown node', remove('x', true), 'node-unknown', /no node x/],
      ['the death of an unknown node', dead('x'), 'node-unknown', /no node x/],
      ['a move to where it is', move('alice'), 'not-possible', /already runs on alice/],
      ['a move to a node that there is not', move('dave'), 'node-unknown', /no node dave .*are: alice, bob, carol/],
      [
        'a move to a node that is not listed',
        move('carol'),
        'not-possible',
        /not in the group’s `on` list/,
        { type: 'apply', config: config({ db: ['alice', 'bob'] }) },
      ],
      ['a move to a node in standby', move('bob'), 'not-possible', /bob cannot take db: it is drained/, standby('bob')],
      ['a second move', move('carol'), 'not-possible', /already being moved to bob/, move('bob')],
      ['a move of a stopped group', move('bob'), 'not-possible', /group start db/, stop],
      ['removing a node that runs groups', remove('alice', false), 'node-owns-groups', /alice runs db.*--force/],
      ['the death of a node that evidently lives', dead('alice'), 'node-alive', /0 ms ago/],
      ['joining under the name of a living node', enrol('alice'), 'node-exists', /node remove alice/],
      [
        'joining beyond the node limit',
        enrol('n17'),
        'too-many-nodes',
        /16 nodes are joined, and 16 is the limit.*node remove/,
        ...others,
      ],
    ];
  const isRefused = (cluster: TestCluster, action: CoordinatorEvent, code: string, detail: RegExp) => {
    const { durable } = cluster.state;
    const { refused } = cluster.handle(action);
    equal(refused?.code, code);
    match(refused?.detail ?? '', detail);
    equal(cluster.state.durable, durable);
    deepEqual(cluster.effects, []);
  };
  for (const [what, action, code, detail, ...before] of cases)
    test(what, () => {
      const cluster = TestCluster.running('alice');
      for (const event of before) cluster.handle(event);
      isRefused(cluster, action, code, detail);
    });

  test('a move with nowhere to go', () => {
    const cluster = TestCluster.running('alice');
    cluster.wait(leaseMs + 1);
    cluster.renew('alice', 1);
    isRefused(cluster, move(null), 'not-possible', /no other node can take db: bob is lost/);
  });
});

test('a failed move names the resource that failed on the target', () => {
  const ended: string[] = [];
  class RecordingCluster extends ClusterWithAgents {
    override handle(event: CoordinatorEvent): Outcome {
      const outcome = super.handle(event);
      for (const one of outcome.effects) if (one.kind === 'operation') ended.push(one.operation.progress);
      return outcome;
    }
  }
  const cluster = new RecordingCluster(ruled({ db: { on: ['alice', 'bob'] } }));
  cluster.runFor(5_000);
  cluster.failingStarts.add('db/bob');
  cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'move' });
  cluster.runFor(5_000);
  deepEqual(ended, ['bob can no longer take it: ip failed there (it does not start)']);
});

describe('a node', () => {
  test('that is lost may rejoin with a new key, and has no contact until it reports', () => {
    const cluster = new TestCluster();
    cluster.wait(leaseMs + 1);
    equal(cluster.handle({ type: 'enrol', node: 'alice', publicKey: 'new' }).refused, undefined);
    equal(cluster.state.durable.nodes.alice?.publicKey, 'new');
    equal(cluster.state.volatile.nodes.alice, undefined);
    deepEqual(cluster.eventKinds.includes('node.rejoined'), true);
  });

  test('may repeat its enrolment with the same key', () => {
    equal(new TestCluster().handle({ type: 'enrol', node: 'alice', publicKey: 'key of alice' }).refused, undefined);
  });

  test('that is removed by force keeps its lease until it ends: its groups move then, not before', () => {
    const cluster = TestCluster.running('alice');
    cluster.handle({ type: 'node-remove', node: 'alice', force: true });
    deepEqual(cluster.claim('bob').grants, []);
    equal(cluster.renew('alice', 1).problem?.code, 'node-removed');
    cluster.wait(leaseMs + 1, ['bob']);
    match(statusOf(cluster.state, cluster.now).groups.db?.reason ?? '', /^alice was removed; .*bob takes over$/);
  });

  test('that is drained becomes ready when it rejoins with another key', () => {
    const cluster = new TestCluster();
    cluster.handle({ type: 'node-standby', node: 'alice', operation: 'o' });
    cluster.wait(leaseMs + 1);
    cluster.handle({ type: 'enrol', node: 'alice', publicKey: 'new' });
    equal(cluster.state.durable.nodes.alice?.mode, 'ready');
  });

  test('that is declared dead gets an event that lists the freed groups', () => {
    const cluster = TestCluster.running('alice');
    cluster.wait(2_001);
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    equal(cluster.eventKinds[0], 'node.declared-dead');
    deepEqual(cluster.events[0]?.params?.freed, ['db']);
    equal(cluster.state.durable.nodes.alice?.declaredDead?.incarnation, 'alice-1');
  });

  test('that is declared dead is shown as such with its last contact, even if it never reported', () => {
    const cluster = new TestCluster();
    cluster.claim('alice');
    cluster.wait(2_001, ['bob', 'carol']);
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    const status = statusOf(cluster.state, cluster.now);
    const { state, lastSeenMs, note } = status.nodes.alice ?? {};
    deepEqual([state, lastSeenMs, note], ['lost', 2_001, 'declared dead']);
    equal(status.groups.db?.candidates.find(({ node }) => node === 'alice')?.reasons[0]?.rule, 'declared-dead');
    match(status.groups.db?.reason ?? '', /^alice was declared dead; /);
    cluster.restart();
    equal(statusOf(cluster.state, cluster.now).nodes.alice?.note, 'declared dead');
    cluster.handle({ type: 'confirm-dead', node: 'carol' });
    equal(statusOf(cluster.state, cluster.now).nodes.carol?.note, 'declared dead');
    equal(cluster.report('carol').problem, undefined, 'which of its incarnations was meant is not known');
    equal(statusOf(cluster.state, cluster.now).nodes.carol?.note, undefined);
  });

  test('declared dead twice frees nothing a second time', () => {
    const cluster = TestCluster.running('alice');
    cluster.wait(2_001);
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    const proof = cluster.lease().provenDeadAt;
    cluster.wait(1_000);
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    equal(cluster.state.durable.nodes.alice?.declaredDead?.incarnation, 'alice-1');
    equal(cluster.lease().provenDeadAt, proof, 'the wait of an unconfirmed proof does not restart');
  });
});

test('stopping and starting a group each emit an event', () => {
  const cluster = TestCluster.running('alice');
  cluster.handle({ type: 'group-stop', group: 'db', operation: 'op1' });
  equal(cluster.eventKinds[0], 'group.stop-requested');
  cluster.handle({ type: 'group-start', group: 'db', operation: 'op2' });
  equal(cluster.eventKinds[0], 'group.start-requested');
});

test('a long event is truncated so that it stays readable', () => {
  const cluster = new TestCluster();
  const epoch = cluster.runOn('alice');
  const failure = { resource: 'db', severity: 'hard', reason: 'r'.repeat(1_900), output: 'o'.repeat(4_000) } as const;
  cluster.report('alice', { releases: [{ group: 'db', epoch, failure }] });
  const event = cluster.events.find(({ kind }) => kind === 'group.failed-on-node');
  equal(event?.detail.length, MAX_DETAIL_LENGTH);
  match(event?.detail ?? '', /o…$/);
});

describe('a new configuration', () => {
  test('increments the revision, keeps the state of groups and is sent to every node', () => {
    const cluster = TestCluster.running('alice');
    cluster.handle({ type: 'apply', config: config({ db: ['alice', 'bob'], web: ['bob'] }) });
    equal(cluster.state.durable.revision, 2);
    equal(cluster.lease().owner, 'alice');
    equal(cluster.group('web').desired, 'started');
    deepEqual(cluster.wokenNodes, ['alice', 'bob', 'carol']);
  });
});
