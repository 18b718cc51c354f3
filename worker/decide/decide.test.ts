import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Operation } from '../../schemas/api/api.ts';
import { LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import { statusOf } from './cluster-status.ts';
import { nextTick } from './controllers.ts';
import { config, TAKEOVER_MS, TestCluster } from './testing/cluster.ts';
import { ruled } from './testing/cluster-with-agents.ts';

const { leaseMs } = LEASE_PROFILES.default;

/** The operation, running or just ended. */
function operation(cluster: TestCluster, id = 'op'): Pick<Operation, 'state' | 'progress'> | undefined {
  const ended = cluster.effects.flatMap((effect) => (effect.kind === 'operation' ? [effect.operation] : []));
  return cluster.state.durable.operations[id] ?? ended.find((one) => one.id === id);
}

/** Acts as an agent that is ordered to release. */
function releases(cluster: TestCluster, node: string, epoch: number): void {
  cluster.report(node, { releases: [{ group: 'db', epoch }] });
}

describe('a move', () => {
  test('lasts from the order to the report that the group runs on its target', () => {
    const cluster = TestCluster.running('alice');
    cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'op' });
    match(operation(cluster)?.progress ?? '', /alice to stop and release/);
    releases(cluster, 'alice', 1);
    match(operation(cluster)?.progress ?? '', /bob to take it/);
    cluster.claim('bob');
    match(operation(cluster)?.progress ?? '', /bob is starting it/);
    cluster.renew('bob', 2, { groups: [{ group: 'db', epoch: 2, state: 'running', forMs: 0, resources: [] }] });
    deepEqual([operation(cluster)?.state, operation(cluster)?.progress], ['succeeded', 'runs on bob']);
    deepEqual([cluster.group().target, cluster.state.durable.operations], [null, {}]);
    deepEqual(cluster.eventKinds.includes('operation.finished'), true);
  });

  test('without a target goes to the best other node', () => {
    const cluster = TestCluster.running('alice');
    cluster.handle({ type: 'move', group: 'db', to: null, operation: 'op' });
    equal(cluster.group().target?.node, 'bob');
  });

  test('fails when its target fails, and the group goes where placement says', () => {
    const cluster = TestCluster.running('alice');
    cluster.handle({ type: 'move', group: 'db', to: 'carol', operation: 'op' });
    releases(cluster, 'alice', 1);
    cluster.claim('carol');
    const failure = { resource: 'ip', severity: 'hard', reason: 'no' } as const;
    cluster.report('carol', { releases: [{ group: 'db', epoch: 2, failure }] });
    equal(operation(cluster)?.state, 'failed');
    equal(cluster.group().target, null);
    equal(cluster.claim('alice').grants[0]?.epoch, 3);
  });

  for (const [what, strike] of [
    ['goes to standby', (d: TestCluster) => d.handle({ type: 'node-standby', node: 'carol', operation: 'o2' })],
    ['leaves the `on` list', (d: TestCluster) => d.handle({ type: 'apply', config: config({ db: ['alice', 'bob'] }) })],
    [
      'is lost',
      (d: TestCluster) => {
        d.wait(leaseMs + 1, ['bob']);
        d.renew('alice', 1);
        d.handle({ type: 'tick' });
      },
    ],
  ] as const)
    test(`is over when its target ${what}`, () => {
      const cluster = TestCluster.running('alice');
      cluster.handle({ type: 'move', group: 'db', to: 'carol', operation: 'op' });
      strike(cluster);
      equal(cluster.group().target, null);
    });

  test('is over when the group was granted elsewhere meanwhile', () => {
    const cluster = TestCluster.running('alice');
    cluster.handle({ type: 'move', group: 'db', to: 'carol', operation: 'op' });
    releases(cluster, 'alice', 1);
    cluster.report('carol', { refusals: [{ group: 'db', resource: 'ip', reason: 'no' }] });
    cluster.claim('alice');
    equal(operation(cluster)?.state, 'failed');
  });
});

describe('stop and start', () => {
  test('a stop succeeds when the owner has released, and nobody may claim', () => {
    const cluster = TestCluster.running('alice');
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'op' });
    match(operation(cluster)?.progress ?? '', /alice is stopping it/);
    releases(cluster, 'alice', 1);
    equal(operation(cluster)?.state, 'succeeded');
    equal(cluster.group().shown, 'stopped');
    equal(cluster.report('alice').observed[0]?.claim, 'never');
  });

  test('a stop lists the colocated groups that stop with it', () => {
    const web = { on: ['alice', 'bob'], with: ['db'] };
    const cache = { on: ['alice', 'bob'], with: ['web'] };
    const cluster = new TestCluster(ruled({ db: { on: ['alice', 'bob'] }, web, cache }));
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'op' });
    equal(operation(cluster)?.progress, 'stopped; it never ran; down with it: web, cache');
  });

  test('a start succeeds when the group runs', () => {
    const cluster = new TestCluster();
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'o1' });
    cluster.handle({ type: 'group-start', group: 'db', operation: 'op' });
    match(operation(cluster)?.progress ?? '', /waiting for a node/);
    cluster.runOn('alice');
    equal(operation(cluster)?.state, 'succeeded');
  });

  test('a start fails when no node can run the group', () => {
    const cluster = new TestCluster(config({ db: ['alice'] }));
    const epoch = cluster.runOn('alice');
    const failure = { resource: 'ip', severity: 'fatal', reason: 'no' } as const;
    cluster.report('alice', { releases: [{ group: 'db', epoch, failure }] });
    cluster.handle({ type: 'group-start', group: 'db', operation: 'op' });
    const [grant] = cluster.claim('alice').grants;
    equal(operation(cluster)?.state, 'running', 'it is tried once more');
    cluster.report('alice', { releases: [{ group: 'db', epoch: grant?.epoch ?? 0, failure }] });
    equal(operation(cluster)?.state, 'failed');
  });

  test('a start ends a stop, and a stop ends a start', () => {
    const cluster = TestCluster.running('alice');
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'op' });
    cluster.handle({ type: 'group-start', group: 'db', operation: 'o2' });
    equal(operation(cluster)?.state, 'failed');
  });

  test('a stop ends a move', () => {
    const cluster = TestCluster.running('alice');
    cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'op' });
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'o2' });
    equal(operation(cluster)?.state, 'failed');
    equal(cluster.group().target, null);
  });

  test('a stop succeeds when the group leaves the configuration, a start fails', () => {
    const cluster = TestCluster.running('alice');
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'op' });
    cluster.handle({ type: 'apply', config: config({}) });
    equal(operation(cluster)?.state, 'succeeded');
    const other = new TestCluster();
    other.handle({ type: 'group-start', group: 'db', operation: 'op' });
    other.handle({ type: 'apply', config: config({}) });
    equal(operation(other)?.state, 'failed');
  });
});

describe('standby', () => {
  test('succeeds when the node runs nothing any more; ready again before that fails it', () => {
    const cluster = TestCluster.running('alice');
    cluster.handle({ type: 'node-standby', node: 'alice', operation: 'op' });
    match(operation(cluster)?.progress ?? '', /waiting for db/);
    releases(cluster, 'alice', 1);
    equal(operation(cluster)?.state, 'succeeded');
    cluster.handle({ type: 'node-standby', node: 'alice', operation: 'o2' });
    equal(operation(cluster, 'o2')?.state, 'succeeded');
    const other = TestCluster.running('alice');
    other.handle({ type: 'node-standby', node: 'alice', operation: 'op' });
    other.handle({ type: 'node-ready', node: 'alice' });
    equal(operation(other)?.state, 'failed');
  });
});

describe('an operation reports how it ended', () => {
  const stop = (cluster: TestCluster) => cluster.handle({ type: 'group-stop', group: 'db', operation: 'op' });
  const endings: [string, (cluster: TestCluster) => void, RegExp][] = [
    ['in order', (cluster) => releases(cluster, 'alice', 1), /^stopped and released$/],
    [
      'by force, when the lease ran out',
      (cluster) => cluster.tickAfter(TAKEOVER_MS, ['bob']),
      /^by force: the lease of alice expired$/,
    ],
    [
      'by force, when the owner lost its lease before it was down',
      (cluster) => cluster.report('alice', { releases: [{ group: 'db', epoch: 1, forced: true }] }),
      /^by force: alice lost its lease$/,
    ],
    [
      'by force, when the owner was declared dead',
      (cluster) => {
        cluster.wait(2_001, ['bob']);
        cluster.handle({ type: 'confirm-dead', node: 'alice' });
      },
      /^by force: alice was declared dead$/,
    ],
  ];
  for (const [how, ends, progress] of endings)
    test(`a stop, ${how}`, () => {
      const cluster = TestCluster.running('alice');
      cluster.wait(TAKEOVER_MS - 1_000);
      cluster.renew('alice', 1);
      stop(cluster);
      ends(cluster);
      equal(operation(cluster)?.state, 'succeeded');
      match(operation(cluster)?.progress ?? '', progress);
    });

  test('a move, by force, when its owner’s lease expired meanwhile', () => {
    const cluster = TestCluster.running('alice');
    cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'op' });
    cluster.wait(TAKEOVER_MS, ['bob']);
    cluster.runOn('bob');
    deepEqual(
      [operation(cluster)?.state, operation(cluster)?.progress],
      ['succeeded', 'runs on bob, taken over by force: the lease of alice expired'],
    );
  });

  test('a start that no node can fulfil gives the reason for each node', () => {
    const cluster = new TestCluster(config({ db: ['alice', 'bob'] }));
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'o' });
    for (const node of ['alice', 'bob']) cluster.handle({ type: 'node-standby', node, operation: node });
    cluster.handle({ type: 'group-start', group: 'db', operation: 'op' });
    deepEqual(
      [operation(cluster)?.state, operation(cluster)?.progress],
      ['running', 'no node can take it: alice is drained; bob is drained'],
    );
    cluster.handle({ type: 'node-ready', node: 'bob' });
    equal(operation(cluster)?.progress, 'waiting for a node to take it');
  });
});

describe('time', () => {
  test('a node that is silent for a lease is lost, once, and the others are woken', () => {
    const cluster = new TestCluster();
    cluster.wait(leaseMs, ['alice', 'bob']);
    cluster.tickAfter(1);
    deepEqual(cluster.eventKinds, ['node.lost']);
    deepEqual(cluster.wokenNodes, ['alice', 'bob', 'carol']);
    cluster.handle({ type: 'tick' });
    deepEqual(cluster.effects, []);
    cluster.report('carol');
    deepEqual(cluster.eventKinds, ['node.returned']);
  });

  test('a node that joined and never ran is not lost, and nobody waits for it', () => {
    const cluster = new TestCluster();
    cluster.handle({ type: 'enrol', node: 'dave', publicKey: 'k' });
    for (const node of ['alice', 'bob', 'carol']) cluster.report(node, { retiring: true });
    for (const node of ['alice', 'bob', 'carol']) cluster.handle({ type: 'node-remove', node, force: true });
    cluster.tickAfter(leaseMs + 1);
    deepEqual(cluster.eventKinds, []);
    equal(
      nextTick(cluster.state, cluster.now),
      null,
      'a wish that no tick can fulfil keeps the coordinator awake for nothing',
    );
  });

  test('the next tick is when a node would be lost or a lease would end, and it concludes just that', () => {
    const cluster = TestCluster.running('alice');
    equal(nextTick(cluster.state, cluster.now), cluster.now + leaseMs + 1);
    cluster.tickAfter(leaseMs + 1, ['bob', 'carol']);
    const renewed = cluster.state.volatile.renewals.db?.at ?? 0;
    equal(nextTick(cluster.state, cluster.now), renewed + TAKEOVER_MS);
    cluster.now = renewed + TAKEOVER_MS;
    cluster.handle({ type: 'tick' });
    deepEqual(cluster.eventKinds, ['group.lease-expired']);
    deepEqual(cluster.wokenNodes.includes('bob'), true);
    cluster.handle({ type: 'tick' });
    deepEqual(cluster.eventKinds, [], 'an expired lease is reported once');
  });

  test('a report that changes nothing concludes nothing', () => {
    const cluster = TestCluster.running('alice');
    cluster.wait(1_000);
    cluster.renew('alice', 1);
    deepEqual(cluster.effects, []);
  });
});

describe('a group that leaves the configuration', () => {
  test('stays on record until its owner has released it, then its epoch is remembered', () => {
    const cluster = TestCluster.running('alice');
    cluster.handle({ type: 'apply', config: config({}) });
    equal(cluster.group().lease?.epoch, 1);
    releases(cluster, 'alice', 1);
    ok(cluster.eventKinds.includes('group.stopped'), 'an incident of it, and an alarm, end here');
    deepEqual([cluster.state.durable.groups, cluster.state.durable.highestEpochs], [{}, { db: 1 }]);
    cluster.handle({ type: 'apply', config: config({ db: ['alice'] }) });
    equal(cluster.claim('alice').grants[0]?.epoch, 2, 'a group of the same name starts above it');
  });
});

describe('the state that is shown', () => {
  const shown = (cluster: TestCluster) => cluster.group().shown;

  test('follows a group from its first start over a failover to its stop', () => {
    const cluster = new TestCluster();
    equal(shown(cluster), 'starting');
    cluster.claim('alice');
    equal(shown(cluster), 'starting');
    cluster.renew('alice', 1, { groups: [{ group: 'db', epoch: 1, state: 'running', forMs: 0, resources: [] }] });
    equal(shown(cluster), 'running');
    cluster.tickAfter(leaseMs + 1, ['bob', 'carol']);
    equal(shown(cluster), 'waiting');
    cluster.wait(TAKEOVER_MS, ['bob', 'carol']);
    cluster.runOn('bob');
    equal(shown(cluster), 'running');
    cluster.handle({ type: 'move', group: 'db', to: 'carol', operation: 'o' });
    equal(shown(cluster), 'moving');
    releases(cluster, 'bob', 2);
    equal(shown(cluster), 'moving');
    cluster.runOn('carol');
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'o2' });
    equal(shown(cluster), 'stopping');
    releases(cluster, 'carol', 3);
    equal(shown(cluster), 'stopped');
  });

  test('is waiting when no node can run it, and says why', () => {
    const cluster = new TestCluster();
    for (const node of ['alice', 'bob', 'carol']) cluster.handle({ type: 'node-standby', node, operation: node });
    equal(shown(cluster), 'waiting');
    equal(statusOf(cluster.state, cluster.now).groups.db?.reasonCode, 'standby');
    equal(cluster.eventParams('group.waiting')?.reason, statusOf(cluster.state, cluster.now).groups.db?.reason);
  });

  test('is stopping, not stopped, while a lost owner may still run it', () => {
    const cluster = TestCluster.running('alice');
    cluster.wait(leaseMs + 1);
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'o' });
    equal(shown(cluster), 'stopping');
  });

  test('is not changed by a restart before the owner had time to report', () => {
    const cluster = TestCluster.running('alice');
    cluster.restart();
    cluster.handle({ type: 'tick' });
    equal(shown(cluster), 'running');
  });

  test('is not running because another incarnation of the dead owner’s node reports', () => {
    const cluster = new TestCluster();
    cluster.claim('alice');
    cluster.wait(2_100, ['bob']);
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    cluster.report('alice', { incarnation: 'alice-2' });
    equal(shown(cluster), 'waiting');
  });
});
