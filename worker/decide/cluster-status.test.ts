import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import type { Decision } from '../../schemas/api/decisions.ts';
import { LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import { statusOf, whyOf } from './cluster-status.ts';
import { violationsText } from './status/group-state.ts';
import { config, TAKEOVER_MS, TestCluster } from './testing/cluster.ts';

const { leaseMs } = LEASE_PROFILES.default;

test('status shows the owner while it may hold the lease, and keeps showing the epoch', () => {
  const cluster = TestCluster.running('alice');
  cluster.wait(TAKEOVER_MS - 1, ['bob']);
  equal(statusOf(cluster.state, cluster.now).groups.db?.owner, 'alice');
  cluster.wait(1);
  const { owner, epoch } = statusOf(cluster.state, cluster.now).groups.db ?? {};
  deepEqual([owner, epoch], [null, 1]);
});

test('status lists configured nodes that never joined, are lost or were removed', () => {
  const cluster = new TestCluster();
  cluster.handle({ type: 'node-standby', node: 'bob', operation: 'o' });
  cluster.handle({ type: 'node-remove', node: 'carol', force: true });
  cluster.wait(leaseMs + 1, ['bob']);
  const { nodes } = statusOf(cluster.state, cluster.now);
  deepEqual(
    Object.entries(nodes).map(([name, { state, lastSeenMs }]) => [name, state, lastSeenMs]),
    [
      ['alice', 'lost', leaseMs + 1],
      ['bob', 'standby', 0],
      ['carol', 'removed', leaseMs + 1],
    ],
  );
});

test('a node whose agent never ran is shown as not started', () => {
  const cluster = new TestCluster();
  cluster.handle({ type: 'enrol', node: 'dave', publicKey: 'k' });
  const { dave } = statusOf(cluster.state, cluster.now).nodes;
  deepEqual(dave, {
    state: 'lost',
    lastSeenMs: null,
    joined: true,
    agentVersion: null,
    listens: null,
    refusals: [],
    note: 'joined, agent not started',
  });
});

test('a coordinator start neither marks a healthy node lost nor revives a lost one', () => {
  const cluster = TestCluster.running('alice');
  cluster.tickAfter(leaseMs + 1, ['alice', 'bob']);
  cluster.restart();
  const states = () => Object.values(statusOf(cluster.state, cluster.now).nodes).map(({ state }) => state);
  deepEqual(states(), ['ready', 'ready', 'lost']);
  const bob = statusOf(cluster.state, cluster.now).groups.db?.candidates.find(({ node }) => node === 'bob');
  deepEqual([bob?.eligible, bob?.reasons[0]?.rule], [false, 'unheard']);
  cluster.wait(leaseMs, ['alice']);
  cluster.tickAfter(1);
  deepEqual(states(), ['ready', 'lost', 'lost']);
  deepEqual([cluster.events[0]?.code, cluster.events[0]?.params], ['node.lost/never-reported', { forMs: 4001 }]);
});

test('a restart of the coordinator does not end a move to a node that had no time to report', () => {
  const cluster = TestCluster.running('alice');
  cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'op' });
  cluster.restart();
  cluster.handle({ type: 'tick' });
  equal(cluster.group().target?.node, 'bob');
  cluster.tickAfter(leaseMs + 1, ['alice']);
  equal(cluster.group().target, null);
});

test('a violation names its node only once', () => {
  const cluster = TestCluster.running('alice', config({ db: ['alice', 'bob'] }));
  for (const node of ['bob', 'alice']) cluster.handle({ type: 'node-standby', node, operation: node });
  cluster.report('alice', { releases: [{ group: 'db', epoch: 1 }] });
  equal(statusOf(cluster.state, cluster.now).groups.db?.reasonCode, 'standby');
  match(statusOf(cluster.state, cluster.now).groups.db?.reason ?? '', /^alice (?!.*alice).*; bob (?!.*bob)/);
  const valid = {
    node: 'bob',
    eligible: false,
    chosen: false,
    reasons: [{ rule: 'owner-has-it', owner: 'bob' }],
  } as const;
  equal(violationsText([{ ...valid, reasons: [...valid.reasons] }], 'db'), 'bob holds a valid lease on it');
});

test('status shows the nodes that a restored coordinator waits for', () => {
  const cluster = new TestCluster();
  cluster.restart();
  cluster.report('bob', { epochs: { db: 3 } });
  cluster.wait(TAKEOVER_MS);
  cluster.askForEpochs(['bob']);
  deepEqual(statusOf(cluster.state, cluster.now).restored?.waitingFor, ['alice', 'carol']);
  equal(statusOf(cluster.state, cluster.now).groups.db?.reasonCode, 'restored');
  match(statusOf(cluster.state, cluster.now).groups.db?.reason ?? '', /alice, carol/);
});

test('why names the successor of a lost owner, or the lack of one', () => {
  const stored = { lastGrant: null, refusals: [] };
  const cluster = TestCluster.running('alice');
  cluster.wait(leaseMs + 1, ['bob']);
  equal(whyOf(cluster.state, 'db', cluster.now, stored)?.reasonCode, 'owner-lost');
  match(whyOf(cluster.state, 'db', cluster.now, stored)?.reason ?? '', /^alice .*bob takes over/);
  cluster.handle({ type: 'node-standby', node: 'bob', operation: 'o' });
  match(whyOf(cluster.state, 'db', cluster.now, stored)?.reason ?? '', /no other node can take it/);
});

test('why returns null for an unknown group', () => {
  const cluster = new TestCluster();
  equal(whyOf(cluster.state, 'web', cluster.now, { lastGrant: null, refusals: [] }), null);
});

test('why omits the grant of an earlier group with the same name', () => {
  const cluster = new TestCluster();
  const lastGrant = { group: 'db', epoch: 4 } as Decision;
  equal(whyOf(cluster.state, 'db', cluster.now, { lastGrant, refusals: [] })?.lastGrant, null);
  cluster.runOn('alice');
  const { epoch } = cluster.state.durable.groups.db?.lease ?? {};
  equal(
    whyOf(cluster.state, 'db', cluster.now, { lastGrant: { ...lastGrant, epoch: epoch ?? 0 }, refusals: [] })?.lastGrant
      ?.epoch,
    epoch,
  );
});

test('a start of the coordinator changes neither the state of a group nor the order of groups', () => {
  const cluster = TestCluster.running('alice', config({ web: ['alice', 'bob'], db: ['alice', 'bob'] }));
  const seen = () =>
    Object.entries(statusOf(cluster.state, cluster.now).groups).map(([name, { state }]) => [name, state]);
  const before = seen();
  cluster.restart();
  const { durable } = cluster.state;
  const groups = Object.fromEntries(Object.entries(durable.groups).toReversed());
  cluster.state = { ...cluster.state, durable: { ...durable, groups } };
  const { epoch } = cluster.lease();
  cluster.report('bob', { promised: [{ group: 'db', epoch }] });
  deepEqual(seen(), before);
});

test('a reason that the owner reports takes precedence over a failing check', () => {
  const cluster = TestCluster.running('alice');
  const resources = [{ id: 'ip', state: 'running', check: 'failing', reason: 'timeout' }];
  const codeWith = (reason?: string) => {
    cluster.renew('alice', 1, { groups: [{ group: 'db', epoch: 1, state: 'running', forMs: 0, resources, reason }] });
    return statusOf(cluster.state, cluster.now).groups.db?.reasonCode;
  };
  equal(codeWith(), 'check-failing');
  equal(codeWith('ip was restarted'), 'owner-reported');
});
