/** Leases below 1.5 s: which nodes get them, when they are refused, and the events when they become unsustainable. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import { SHORT_LEASES } from '../../../schemas/wire/capabilities.ts';
import { statusOf } from '../cluster-status.ts';
import { restart } from '../decide.ts';
import { config, TestCluster } from '../testing/cluster.ts';
import { shortLeaseErrors } from './short.ts';

const { lan, fast, default: usual } = LEASE_PROFILES;
const groups = { db: ['alice', 'bob', 'carol'] };
const wanted = config(groups, lan);
const able = { abilities: [SHORT_LEASES], leaseMs: lan.leaseMs };
const watchdog = { fuse: { kind: 'watchdog', timeoutMs: 1_000 } } as const;

test('a node is sent the shortest lease that it can sustain', () => {
  const cluster = new TestCluster(wanted);
  const sentLeaseMs = (more: object) => cluster.report('bob', { revision: 0, ...more }).config?.timing.leaseMs;
  equal(sentLeaseMs(able), lan.leaseMs);
  equal(sentLeaseMs({ abilities: ['other'] }), fast.leaseMs, 'an agent of the first release');
  equal(sentLeaseMs({ ...able, ...watchdog }), usual.leaseMs);
});

test('a short lease is refused where it could not be kept, with the sum', () => {
  const cluster = new TestCluster(config(groups, usual));
  for (const node of ['alice', 'bob', 'carol']) cluster.report(node, { abilities: [SHORT_LEASES], answersMs: 20 });
  const errors = (commitMs?: number) =>
    shortLeaseErrors(cluster.state, wanted, commitMs).map(({ path, detail }) => `${path}: ${detail}`);
  deepEqual(errors(5), []);
  match(errors(80).join(), /^lease: the coordinator’s disk usually takes 80 ms .* repeated after 60 ms/);
  cluster.report('bob', { abilities: [SHORT_LEASES], answersMs: 85 });
  match(
    errors().join(),
    /^lease: bob cannot keep a lease of 700 ms: the coordinator’s replies usually take 85 ms, .* after 60 ms$/,
  );
  cluster.report('bob', { abilities: [SHORT_LEASES], answersMs: 20, ...watchdog });
  match(
    errors().join(),
    /bob .*: watchdog 1000 \+ reset 50 = 1050 ms exceeds the stop budget 300 ms .*profile default/,
  );
  deepEqual(shortLeaseErrors(cluster.state, config(groups, fast), 80), [], 'no other lease is judged by this');
});

test('a node that becomes too slow keeps running, with one event', () => {
  const cluster = TestCluster.running('alice', wanted);
  const report = (answersMs: number) => {
    cluster.renew('alice', 1, { ...able, answersMs });
    return cluster.events.map(({ code, severity, params }) => [code, severity, params?.leaseMs]);
  };
  deepEqual(report(30), []);
  deepEqual(report(70), [['node.refuses/lease', 'warning', 700]]);
  match(String(cluster.eventParams('node.refuses/lease')?.reason), /replies usually take 70 ms/);
  match(statusOf(cluster.state, cluster.now).nodes.alice?.unkeptLease ?? '', /take 70 ms/);
  deepEqual(shortLeaseErrors(cluster.state, wanted, undefined), [], 'other changes are not refused for it');
  deepEqual(report(75), []);
  cluster.restart();
  cluster.renew('alice', 1, able);
  deepEqual(cluster.eventKinds.includes('node.accepts'), false, 'nor does a restart of the coordinator end it');
  deepEqual(report(50), [], 'at the limit it would come and go');
  deepEqual(report(40), [['node.accepts/lease', 'info', 700]]);
  equal(statusOf(cluster.state, cluster.now).nodes.alice?.unkeptLease, undefined);
});

test('the alert continues if a node sustains the lease again but has other refusals', () => {
  const cluster = TestCluster.running('alice', wanted);
  const refusals = [{ group: 'db', resource: 'ip', reason: 'no interface' }];
  const kinds = (sentLeaseMs: object) => {
    cluster.report('bob', { ...able, ...sentLeaseMs });
    return cluster.eventKinds;
  };
  deepEqual(kinds({ refusals, answersMs: 90 }), ['node.refuses', 'node.refuses']);
  deepEqual(kinds({ refusals, answersMs: 20 }), []);
  deepEqual(kinds({ answersMs: 90 }), ['node.refuses']);
  deepEqual(kinds({ refusals: [], answersMs: 90 }), []);
  deepEqual(kinds({ answersMs: 20 }), ['node.accepts']);
});

test('C7: a coordinator that starts waits for the longest leases that a node uses', () => {
  const cluster = new TestCluster(config({ db: ['bob', 'alice', 'carol'] }, lan));
  cluster.report('bob', { ...able, ...watchdog, leaseMs: usual.leaseMs });
  const old = cluster.state.durable;
  cluster.claim('bob');
  equal(cluster.lease().owner, 'bob');
  // the write of this grant is lost, and bob is cut off
  cluster.state = restart(old, 'i2', cluster.now).state;
  const granted = (afterMs: number) => {
    cluster.wait(afterMs, ['carol']);
    return cluster.claim('alice', {}, able).grants.length;
  };
  equal(granted(lan.takeoverMs + 1), 0);
  equal(granted(usual.takeoverMs), 1);
});

test('a node is lost when it is silent for longer than its own lease', () => {
  const cluster = new TestCluster(wanted);
  for (const node of ['bob', 'carol']) cluster.report(node, able);
  // its agent is being replaced
  cluster.report('alice', { ...able, leaseMs: 4_000 });
  cluster.tickAfter(lan.leaseMs + 1);
  deepEqual(
    cluster.events.filter(({ kind }) => kind === 'node.lost').map(({ node }) => node),
    ['bob', 'carol'],
  );
  cluster.tickAfter(4_000);
  deepEqual(
    cluster.events.filter(({ kind }) => kind === 'node.lost').map(({ node }) => node),
    ['alice'],
  );
});
