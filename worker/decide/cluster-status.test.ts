import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import type { Decision } from '../../schemas/api/decisions.ts';
import { LEASE_PROFILES } from '../../schemas/limits.ts';
import { statusOf, whyOf } from './cluster-status.ts';
import { objectionText } from './status/group-state.ts';
import { config, TAKEOVER_MS, TestCluster } from './testing/cluster.ts';

const { leaseMs } = LEASE_PROFILES.default;

test('status shows the owner for as long as it may hold the lease, and its epoch for ever', () => {
  const cluster = TestCluster.running('alice');
  cluster.wait(TAKEOVER_MS - 1, ['bob']);
  equal(statusOf(cluster.state, cluster.now).groups.db?.owner, 'alice');
  cluster.wait(1);
  const { owner, epoch } = statusOf(cluster.state, cluster.now).groups.db ?? {};
  deepEqual([owner, epoch], [null, 1]);
});

test('status shows every node: the configured that never joined, the lost, the removed that are still named', () => {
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

test('a node whose agent never ran is no lost node: it has yet to be started', () => {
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

test('a healthy node is not lost because the coordinator has just started, one that was lost stays so', () => {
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
  match(cluster.events[0]?.detail ?? '', /^no report since the coordinator started 4001 ms ago/);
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

test('what speaks against a node is told with its name once', () => {
  const cluster = TestCluster.running('alice', config({ db: ['alice', 'bob'] }));
  for (const node of ['bob', 'alice']) cluster.handle({ type: 'node-standby', node, operation: node });
  cluster.report('alice', { releases: [{ group: 'db', epoch: 1 }] });
  equal(statusOf(cluster.state, cluster.now).groups.db?.reason, 'alice is drained; bob is drained');
  const valid = {
    node: 'bob',
    eligible: false,
    chosen: false,
    reasons: [{ rule: 'owner-has-it', owner: 'bob' }],
  } as const;
  equal(objectionText([{ ...valid, reasons: [...valid.reasons] }], 'db'), 'bob holds a valid lease on it');
});

test('status says while a restored coordinator holds back, and for whom it waits', () => {
  const cluster = new TestCluster();
  cluster.restart();
  cluster.report('bob', { epochs: { db: 3 } });
  cluster.wait(TAKEOVER_MS);
  cluster.askForEpochs(['bob']);
  deepEqual(statusOf(cluster.state, cluster.now).restored?.waitingFor, ['alice', 'carol']);
  match(statusOf(cluster.state, cluster.now).groups.db?.reason ?? '', /waiting for alice, carol/);
});

test('why names who takes over from a lost owner, or that nobody can', () => {
  const stored = { lastGrant: null, refusals: [] };
  const cluster = TestCluster.running('alice');
  cluster.wait(leaseMs + 1, ['bob']);
  match(
    whyOf(cluster.state, 'db', cluster.now, stored)?.reason ?? '',
    /alice is lost; when its lease has run out, bob takes over/,
  );
  cluster.handle({ type: 'node-standby', node: 'bob', operation: 'o' });
  match(whyOf(cluster.state, 'db', cluster.now, stored)?.reason ?? '', /no other node can take it/);
});

test('why of an unknown group is nothing', () => {
  const cluster = new TestCluster();
  equal(whyOf(cluster.state, 'web', cluster.now, { lastGrant: null, refusals: [] }), null);
});

test('why of a group that has had no owner yet shows no grant of an earlier group of its name', () => {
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
