import { deepEqual, equal, match } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';
import { ruled, SOON_MS, settled, TAKEOVERS_MS } from '../testing/cluster-with-agents.ts';
import { rank } from './ranking.ts';
import { violationsOf } from './testing/reasons.ts';

describe('apart', () => {
  test('two groups that start at the same instant take different nodes', () => {
    const cluster = settled({ web: { apart: ['batch'] }, batch: {} });
    deepEqual(cluster.places, { web: 'alice', batch: 'bob' });
    equal(
      rank(cluster.state, cluster.group('batch'), cluster.now).find(({ node }) => node === 'alice')?.reasons[0]?.rule,
      'not-apart',
    );
  });

  test('is symmetric: no node is granted one group while it has the other, so the later group waits', () => {
    for (const groups of [
      { web: { on: ['alice', 'bob'], apart: ['batch'] }, batch: { on: ['alice', 'bob'] } },
      { web: { on: ['alice', 'bob'] }, batch: { on: ['alice', 'bob'], apart: ['web'] } },
    ]) {
      const cluster = settled(groups);
      cluster.kill('bob');
      cluster.runFor(TAKEOVERS_MS);
      deepEqual(cluster.places, { web: 'alice', batch: '' });
      deepEqual(violationsOf(cluster, 'batch').alice, { rule: 'not-apart', group: 'web' });
      cluster.reboot('bob');
      cluster.runFor(TAKEOVERS_MS);
      deepEqual(cluster.places, { web: 'alice', batch: 'bob' });
    }
  });

  test('the lease of a lost owner counts while it may still be valid', () => {
    const cluster = settled({ web: { on: ['alice'] }, batch: { on: ['bob', 'alice'], apart: ['web'] } });
    cluster.kill('alice');
    cluster.reboot('alice');
    cluster.fail('batch');
    cluster.runFor(1_000);
    equal(cluster.place('batch'), '');
  });

  test('a new constraint separates two groups on one node: the declaring group leaves', () => {
    const cluster = settled({ web: {}, batch: {} });
    deepEqual(cluster.places, { web: 'alice', batch: 'alice' });
    cluster.handle({ type: 'apply', config: ruled({ web: {}, batch: { apart: ['web'] } }) });
    cluster.runFor(SOON_MS);
    deepEqual(cluster.log.slice(2), ['-batch alice', '+batch bob']);
  });

  test('two groups do not leave at once for the same node', () => {
    const on = ['alice', 'bob'];
    const cluster = settled({ a: { on }, b: { on }, c: { on } });
    const all = { a: { on, apart: ['b', 'c'] }, b: { on, apart: ['a', 'c'] }, c: { on, apart: ['a', 'b'] } };
    cluster.handle({ type: 'apply', config: ruled(all) });
    cluster.runFor(60_000);
    deepEqual(cluster.log.slice(3), ['-b alice', '+b bob']);
    deepEqual(cluster.places, { a: 'alice', b: 'bob', c: 'alice' });
    cluster.handle({ type: 'apply', config: ruled({ ...all, c: { apart: ['a', 'b'] } }) });
    cluster.runFor(SOON_MS);
    deepEqual(cluster.places, { a: 'alice', b: 'bob', c: 'carol' });
  });

  test('if both groups declare it, only one leaves', () => {
    const cluster = settled({ web: {}, batch: {} });
    cluster.handle({ type: 'apply', config: ruled({ web: { apart: ['batch'] }, batch: { apart: ['web'] } }) });
    cluster.runFor(SOON_MS);
    deepEqual(cluster.log.slice(2), ['-web alice', '+web bob']);
  });

  test('the groups stay together while the declaring group has no other node', () => {
    const cluster = settled({ web: {}, batch: {} });
    cluster.standby('bob');
    cluster.standby('carol');
    cluster.handle({ type: 'apply', config: ruled({ web: {}, batch: { apart: ['web'] } }) });
    cluster.runFor(SOON_MS);
    deepEqual(cluster.places, { web: 'alice', batch: 'alice' });
    cluster.handle({ type: 'node-ready', node: 'carol' });
    cluster.runFor(SOON_MS);
    deepEqual(cluster.places, { web: 'alice', batch: 'carol' });
  });

  test('a new constraint also moves a group with `failover: manual`, by a clean release', () => {
    const cluster = settled({ web: {}, batch: { failover: 'manual' } });
    cluster.handle({ type: 'apply', config: ruled({ web: {}, batch: { failover: 'manual', apart: ['web'] } }) });
    cluster.runFor(SOON_MS);
    deepEqual(cluster.places, { web: 'alice', batch: 'bob' });
  });

  test('a move to the other one’s node is refused with what to do first', () => {
    const cluster = settled({ web: { apart: ['batch'] }, batch: { on: ['bob', 'carol'] } });
    const { refused } = cluster.handle({ type: 'move', group: 'web', to: 'bob', operation: 'm' });
    equal(refused?.code, 'not-possible');
    match(refused?.detail ?? '', /^bob .*batch.*move batch away first: `holdfast move batch`/);
  });
});

test('a move ends when a rule comes to forbid its target', () => {
  const cluster = settled({ web: { after: ['db'] }, db: { on: ['carol'] }, batch: { on: ['bob', 'carol'] } });
  cluster.standby('bob');
  cluster.runFor(SOON_MS);
  cluster.handle({ type: 'node-ready', node: 'bob' });
  cluster.hangingStops.add('web');
  equal(cluster.handle({ type: 'move', group: 'web', to: 'bob', operation: 'm' }).refused, undefined);
  cluster.runFor(500);
  cluster.handle({ type: 'move', group: 'batch', to: 'bob', operation: 'm2' });
  cluster.runFor(SOON_MS);
  equal(cluster.place('batch'), 'bob');
  const apart = { web: { after: ['db'], apart: ['batch'] }, db: { on: ['carol'] }, batch: { on: ['bob', 'carol'] } };
  cluster.handle({ type: 'apply', config: ruled(apart) });
  equal(cluster.group('web').target, null);
  equal(cluster.state.durable.operations.m, undefined);
  const { id, state, progress } = cluster.eventParams('operation.finished') ?? {};
  deepEqual([id, state], ['m', 'failed']);
  match(String(progress), /^bob .*; alice /);
});

test('a lost grant is not repeated once it has expired and an `apart` group has taken the node', () => {
  const cluster = new TestCluster(ruled({ log: { apart: ['db'] }, db: {} }));
  const log = { claims: [{ group: 'log', renewal: null, seenForMs: TAKEOVER_MS }] };
  equal(cluster.report('alice', log).grants[0]?.epoch, 1);
  equal(cluster.report('alice', log).grants[0]?.epoch, 1, 'it was lost');
  cluster.tickAfter(TAKEOVER_MS + 1, ['bob', 'carol']);
  equal(cluster.claim('alice').grants[0]?.group, 'db');
  deepEqual(cluster.report('alice', log).grants, []);
});
