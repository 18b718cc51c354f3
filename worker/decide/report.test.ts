import { deepEqual, equal, match } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import type { Report } from '../../schemas/wire/report.ts';
import { statusOf } from './cluster-status.ts';
import type { CoordinatorEvent } from './model/events.ts';
import { config, TAKEOVER_MS, TestCluster } from './testing/cluster.ts';

const { leaseMs } = LEASE_PROFILES.default;

describe('the identity of a reporting node', () => {
  const removed: CoordinatorEvent = { type: 'node-remove', node: 'alice', force: true };
  const strangers: [who: string, node: string, fields: Partial<Report>, code: string, before?: CoordinatorEvent][] = [
    ['a version that is not served', 'alice', { version: [2, 0] }, 'version-unsupported'],
    ['a node that never joined', 'mallory', {}, 'node-unknown'],
    ['a removed node', 'alice', {}, 'node-removed', removed],
    ['a node of another history', 'alice', { history: 'h0' }, 'history-mismatch'],
    ['a second incarnation beside the living one', 'alice', { incarnation: 'x' }, 'identity-conflict'],
  ];
  for (const [who, node, fields, code, before] of strangers)
    test(`${who} is refused whole (${code}), and its renewal and claim are ignored`, () => {
      const cluster = new TestCluster();
      if (before !== undefined) cluster.handle(before);
      const reply = cluster.report(node, {
        ...fields,
        leases: [{ group: 'db', epoch: 1 }],
        claims: [{ group: 'db', renewal: null, seenForMs: 0 }],
      });
      equal(reply.problem?.code, code);
      deepEqual([reply.leases, reply.grants, reply.observed], [[], [], []]);
      equal(cluster.group().lease, null);
    });

  test('a version one minor apart is served', () => {
    equal(new TestCluster().report('alice', { version: [1, 1] }).problem, undefined);
  });

  test('a new incarnation is taken when the old one has been silent for a lease', () => {
    const cluster = new TestCluster();
    cluster.wait(leaseMs);
    equal(cluster.report('alice', { incarnation: 'alice-2' }).problem?.code, 'identity-conflict');
    cluster.wait(1);
    equal(cluster.report('alice', { incarnation: 'alice-2' }).problem, undefined);
    deepEqual(cluster.eventKinds.includes('node.new-incarnation'), true);
  });

  test('a new incarnation is refused for as long as the old one may hold a lease, also after a restart', () => {
    const cluster = TestCluster.running('alice');
    cluster.restart();
    cluster.wait(TAKEOVER_MS - 1);
    equal(cluster.report('alice', { incarnation: 'alice-2' }).problem?.code, 'identity-conflict');
    cluster.wait(1);
    equal(cluster.report('alice', { incarnation: 'alice-2' }).problem, undefined);
  });

  test('a new incarnation may follow at once one that retired with nothing running', () => {
    const cluster = new TestCluster();
    cluster.report('alice', { retiring: true });
    equal(cluster.report('alice', { incarnation: 'alice-2' }).problem, undefined);
  });

  test('a node that retired was seen just now: it is lost, with that reason, and not said to have been silent before', () => {
    const cluster = new TestCluster();
    cluster.wait(28_560, ['bob', 'carol']);
    cluster.report('alice');
    cluster.report('alice', { retiring: true });
    deepEqual(cluster.eventKinds, [], 'no event reports a false period of silence');
    equal(cluster.wokenNodes.includes('bob'), true, 'its successor is woken at once');
    const { nodes, groups } = statusOf(cluster.state, cluster.now);
    deepEqual([nodes.alice?.state, nodes.alice?.lastSeenMs, nodes.alice?.note], ['lost', 0, 'agent ended']);
    const alice = groups.db?.candidates.find(({ node }) => node === 'alice');
    deepEqual(alice?.reasons[0], { rule: 'agent-ended', since: new Date(cluster.now).toISOString() });
    cluster.tickAfter(leaseMs + 1, ['bob', 'carol']);
    deepEqual(cluster.eventParams('node.lost/agent-exited'), { forMs: 4001 });
    cluster.report('alice', { incarnation: 'alice-2' });
    deepEqual(cluster.eventKinds, ['node.new-incarnation', 'node.returned']);
    equal(statusOf(cluster.state, cluster.now).nodes.alice?.note, undefined);
  });

  test('a report that was overtaken by the last one does not bring a retired incarnation back', () => {
    const cluster = new TestCluster();
    cluster.report('alice', { sentMs: 20, retiring: true });
    cluster.report('alice', { sentMs: 10 });
    equal(cluster.state.volatile.nodes.alice?.ended, 'retired');
    equal(cluster.report('alice', { incarnation: 'alice-2' }).problem, undefined);
    equal(cluster.state.volatile.nodes.alice?.ended, null);
  });

  test('a retired incarnation whose lease still runs is followed when that has ended', () => {
    const cluster = TestCluster.running('alice');
    cluster.report('alice', { retiring: true });
    equal(cluster.report('alice', { incarnation: 'alice-2' }).problem?.code, 'identity-conflict');
    cluster.wait(TAKEOVER_MS);
    equal(cluster.report('alice', { incarnation: 'alice-2' }).problem, undefined);
  });

  test('two agents with one identity are reported once, and the second does not make the first look alive', () => {
    const cluster = new TestCluster();
    const seen = cluster.state.volatile.nodes.alice?.lastSeenAt;
    cluster.wait(100);
    cluster.report('alice', { incarnation: 'clone' });
    equal(cluster.state.volatile.nodes.alice?.lastSeenAt, seen);
    cluster.report('alice');
    deepEqual(cluster.eventKinds, ['node.identity-conflict']);
    cluster.report('alice', { incarnation: 'clone' });
    cluster.report('alice');
    deepEqual(cluster.eventKinds, []);
  });

  test('the incarnation that was declared dead stays refused; a new one clears the declaration', () => {
    const cluster = new TestCluster();
    cluster.wait(leaseMs);
    cluster.report('bob');
    cluster.report('alice');
    cluster.wait(leaseMs);
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    equal(cluster.report('alice').problem?.code, 'declared-dead');
    equal(cluster.report('alice', { incarnation: 'alice-2' }).problem, undefined);
    equal(cluster.state.durable.nodes.alice?.declaredDead, null);
  });
});

describe('C7: a coordinator whose data is older than what the nodes have seen', () => {
  const restored = () => {
    const cluster = new TestCluster();
    cluster.restart();
    cluster.report('bob', { epochs: { db: 5 } });
    return cluster;
  };

  test('grants nothing until every node has reported its epochs, then continues above the highest', () => {
    const cluster = restored();
    equal(cluster.eventKinds.includes('coordinator.restored'), true);
    deepEqual(cluster.claim('bob').grants, []);
    equal(cluster.decision?.reasons[0]?.rule, 'restored');
    cluster.report('carol', { epochs: { db: 6 } });
    deepEqual(cluster.claim('carol').grants, []);
    cluster.report('alice');
    deepEqual(cluster.claim('alice').grants, [], 'a grant of epoch 7 may still be on its way');
    cluster.wait(TAKEOVER_MS - 1, ['alice', 'bob', 'carol']);
    cluster.tickAfter(1);
    deepEqual(cluster.state.durable.restored?.reported, [], 'earlier reports do not count');
    cluster.askForEpochs();
    equal(cluster.state.durable.restored, null);
    equal(cluster.claim('alice').grants[0]?.epoch, 7);
  });

  test('waits for the longest lease that any node counts', () => {
    const cluster = restored();
    cluster.report('carol', { leaseMs: 15_000 });
    cluster.report('alice');
    cluster.wait(TAKEOVER_MS, ['alice', 'bob', 'carol']);
    cluster.askForEpochs();
    deepEqual(cluster.claim('alice').grants, []);
    cluster.wait(15_000, ['alice', 'bob', 'carol']);
    cluster.askForEpochs();
    equal(cluster.claim('alice').grants[0]?.epoch, 6);
  });

  test('takes a lease that a node holds for a proof as well', () => {
    const cluster = new TestCluster();
    cluster.report('bob', { leases: [{ group: 'db', epoch: 9 }] });
    equal(cluster.state.durable.highestEpochs.db, 9);
    equal(cluster.state.durable.restored === null, false);
  });

  test('continues when an operator confirms', () => {
    const cluster = restored();
    cluster.handle({ type: 'confirm-history' });
    cluster.report('alice');
    deepEqual(
      cluster.claim('alice').grants,
      [],
      'no word shortens the wait for leases that this data does not know of',
    );
    cluster.tickAfter(TAKEOVER_MS, ['alice', 'bob']);
    equal(cluster.claim('alice').grants[0]?.epoch, 6);
  });

  test('does not wait for a removed node', () => {
    const cluster = restored();
    cluster.handle({ type: 'node-remove', node: 'alice', force: false });
    cluster.report('carol');
    cluster.wait(TAKEOVER_MS, ['bob', 'carol']);
    cluster.askForEpochs(['bob', 'carol']);
    equal(cluster.state.durable.restored, null);
  });

  test('keeps renewing recorded leases', () => {
    const cluster = TestCluster.running('alice');
    cluster.report('bob', { epochs: { db: 5 } });
    equal(cluster.renew('alice', 1).leases[0]?.verdict, 'renewed');
  });

  test('holds back as well when a node knows another history', () => {
    const cluster = new TestCluster();
    cluster.report('alice', { history: 'h0' });
    equal(cluster.state.durable.restored?.since, cluster.now);
    const since = cluster.now;
    cluster.wait(1_000);
    cluster.report('alice', { history: 'h0' });
    equal(cluster.state.durable.restored?.since, since, 'once, or it would hold everything back for ever');
  });

  test('confirming a history that is not in doubt is refused', () => {
    equal(new TestCluster().handle({ type: 'confirm-history' }).refused?.code, 'not-possible');
  });

  test('an epoch that is known already proves nothing', () => {
    const cluster = TestCluster.running('alice');
    cluster.report('alice', { epochs: { db: 1 } });
    equal(cluster.state.durable.restored, null);
  });
});

describe('O5: a release', () => {
  test('frees the group for others, which may claim now', () => {
    const cluster = TestCluster.running('alice');
    cluster.report('alice', { releases: [{ group: 'db', epoch: 1 }] });
    deepEqual(cluster.eventKinds.includes('group.released'), true);
    deepEqual(cluster.wokenNodes.includes('bob'), true);
    equal(cluster.report('alice').observed[0]?.claim, 'now');
  });

  const stale: [string, string, string, number][] = [
    ['of another epoch', 'alice', 'alice-1', 2],
    ['by another node', 'bob', 'bob-1', 1],
  ];
  for (const [what, node, incarnation, epoch] of stale)
    test(`${what} frees nothing`, () => {
      const cluster = TestCluster.running('alice');
      cluster.report(node, { incarnation, releases: [{ group: 'db', epoch }] });
      equal(cluster.lease().released, false);
    });

  test('by another incarnation frees nothing', () => {
    const cluster = TestCluster.running('alice');
    cluster.wait(TAKEOVER_MS + 1);
    equal(
      cluster.report('alice', { incarnation: 'alice-2', releases: [{ group: 'db', epoch: 1 }] }).problem,
      undefined,
    );
    equal(cluster.lease().released, false);
  });

  test('emits no second event when repeated', () => {
    const cluster = TestCluster.running('alice');
    for (const times of [1, 0]) {
      cluster.report('alice', { releases: [{ group: 'db', epoch: 1 }] });
      equal(cluster.eventKinds.filter((kind) => kind === 'group.released').length, times);
    }
  });
});

describe('the failure policy', () => {
  const givesUp = (severity: 'soft' | 'hard' | 'fatal') => {
    const cluster = new TestCluster();
    const epoch = cluster.runOn('alice');
    cluster.report('alice', {
      releases: [
        { group: 'db', epoch, failure: { resource: 'ip', severity, reason: 'no such device', output: 'log' } },
      ],
    });
    return cluster;
  };

  // `fatal` blames the configuration, which may be wrong on this node alone
  for (const severity of ['soft', 'hard', 'fatal'] as const)
    test(`a group given up after ${severity} failures goes to the next node, and not back`, () => {
      const cluster = givesUp(severity);
      deepEqual(Object.keys(cluster.group().failures), ['alice']);
      deepEqual(cluster.claim('alice').grants, []);
      deepEqual(cluster.decision?.reasons[0]?.rule, 'failed-here');
      equal(cluster.claim('bob').grants[0]?.epoch, 2);
    });

  test('the failure event has the reason and the output', () => {
    const event = givesUp('hard').events.find(({ kind }) => kind === 'group.failed-on-node');
    equal(event?.detail, 'no such device\nlog');
  });

  test('a cleanup clears the failures, and is sent to the nodes', () => {
    const cluster = givesUp('fatal');
    cluster.handle({ type: 'cleanup', group: 'db' });
    deepEqual(cluster.wokenNodes, ['alice', 'bob', 'carol']);
    equal(cluster.claim('alice').grants.length, 1);
  });
});

describe('a group report', () => {
  const run = (state: 'starting' | 'running', epoch = 1) => ({
    groups: [{ group: 'db', epoch, state, forMs: 100, resources: [] }],
  });

  test('is accepted from the owner in its epoch only', () => {
    const cluster = TestCluster.running('alice');
    cluster.report('bob', run('starting'));
    cluster.report('alice', run('starting', 2));
    equal(cluster.group().run?.state, 'running');
  });

  test('sets when the group answered, by the node’s own measure of how long ago that was', () => {
    const cluster = new TestCluster();
    cluster.claim('alice');
    cluster.renew('alice', 1, run('running'));
    deepEqual(
      cluster.effects.filter((effect) => effect.kind === 'answering'),
      [{ kind: 'answering', group: 'db', epoch: 1, at: cluster.now - 100, starts: [] }],
    );
    cluster.renew('alice', 1, run('running'));
    deepEqual(cluster.effects, [], 'the same again is nothing new');
  });

  test('a report that was overtaken does not turn a running group back into a starting one', () => {
    const cluster = new TestCluster();
    cluster.claim('alice', {}, { sentMs: 10 });
    cluster.renew('alice', 1, { sentMs: 30, ...run('running') });
    cluster.renew('alice', 1, { sentMs: 20, ...run('starting'), revision: 0, quarantineMs: 900 });
    equal(cluster.group().run?.state, 'running');
    equal(cluster.state.volatile.nodes.alice?.revision, 1);
    equal(cluster.state.volatile.nodes.alice?.readyAt, cluster.now);
  });

  test('a report that was overtaken still renews and releases', () => {
    const cluster = new TestCluster();
    cluster.claim('alice', {}, { sentMs: 30 });
    equal(cluster.renew('alice', 1, { sentMs: 20 }).leases[0]?.verdict, 'renewed');
    cluster.report('alice', { sentMs: 10, releases: [{ group: 'db', epoch: 1 }] });
    equal(cluster.lease().released, true);
  });

  test('a new incarnation is not overtaken by the clock of the old boot', () => {
    const cluster = new TestCluster();
    cluster.report('alice', { sentMs: 9_000_000 });
    cluster.wait(leaseMs + 1);
    cluster.report('alice', { incarnation: 'alice-2', sentMs: 5, revision: 0 });
    equal(cluster.state.volatile.nodes.alice?.revision, 0);
  });
});

describe('the explanation of a grant', () => {
  test('does not call a lease valid that it calls expired: its owner let it lapse', () => {
    const cluster = TestCluster.running('alice');
    const renewal = cluster.report('bob').observed[0]?.renewal ?? null;
    cluster.wait(TAKEOVER_MS, ['alice', 'carol']);
    const granted = cluster.report('bob', { claims: [{ group: 'db', renewal, seenForMs: TAKEOVER_MS }] });
    equal(granted.grants[0]?.epoch, 2);
    equal(cluster.decision?.cause, 'lease-expired');
    const alice = cluster.decision?.candidates.find(({ node }) => node === 'alice');
    deepEqual(alice?.reasons[0], { rule: 'owner-let-lapse', owner: 'alice' });
  });
});

describe('a claim that cannot be granted', () => {
  test('is recorded once, until its reasons change', () => {
    const cluster = TestCluster.running('alice');
    const recorded = () => {
      cluster.claim('bob');
      return cluster.decision?.reasons.map(({ rule }) => rule);
    };
    deepEqual(recorded(), ['lease-runs']);
    deepEqual(recorded(), undefined);
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'op' });
    deepEqual(recorded(), ['group-stopped']);
  });

  const reasons: [string, (cluster: TestCluster) => void, string, string][] = [
    [
      'of a node that is not listed',
      (d) => d.handle({ type: 'apply', config: config({ db: ['alice'] }) }),
      'carol',
      'not-listed',
    ],
    ['of a node that is not the best', () => undefined, 'carol', 'better-candidate'],
    [
      'of a stopped group',
      (d) => d.handle({ type: 'group-stop', group: 'db', operation: 'o' }),
      'alice',
      'group-stopped',
    ],
    [
      'of a node in standby',
      (d) => d.handle({ type: 'node-standby', node: 'alice', operation: 'o' }),
      'alice',
      'standby',
    ],
  ];
  for (const [what, before, node, rule] of reasons)
    test(`${what} is refused with the reason ${rule}`, () => {
      const cluster = new TestCluster();
      before(cluster);
      deepEqual(cluster.claim(node).grants, []);
      equal(cluster.decision?.reasons[0]?.rule, rule);
      equal(cluster.decision?.kind, 'refusal');
    });

  test('of a group that left the configuration is refused', () => {
    const cluster = new TestCluster();
    cluster.handle({ type: 'apply', config: config({}) });
    match(cluster.claim('alice').refused[0]?.reason ?? '', /no longer in the configuration/);
  });
});

describe('events of a node', () => {
  test('are stored with the node’s name, at the time they happened, under an id that is stored once', () => {
    const cluster = new TestCluster();
    cluster.report('alice', {
      events: [{ id: 'p-1', kind: 'agent.started', severity: 'info', agoMs: 500, detail: 'new incarnation' }],
    });
    deepEqual(
      cluster.events.map(({ node, at, id }) => ({ node, at, id })),
      [{ node: 'alice', at: cluster.now - 500, id: 'alice/p-1' }],
    );
  });
});
