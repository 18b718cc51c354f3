/** C9: a replacement coordinator waits for members that its own data lacks. */

import { deepEqual, equal, match } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { restoredRemedy, restoredWaitsFor } from '../../../messages/restored.ts';
import { statusOf } from '../cluster-status.ts';
import { missingSinceRestore } from '../leases/history.ts';
import { withDurable } from '../model/records.ts';
import { ABLE, adoptionOf, DOCUMENT, NODES, owns, snapshotOf, switches } from '../testing/adoption.ts';
import { TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';
import { restoredFrom } from './backup.ts';

describe('a member of the snapshot that the replacement’s own copy of the data records as removed', () => {
  /** @param by how much later than the copy and the removal the snapshot is. */
  function adoptedAfterRemoval(
    by: { ms: number; generations?: number; revisions?: number },
    revision = 1,
  ): TestCluster {
    const cluster = TestCluster.running('alice');
    cluster.state = withDurable(cluster.state, { revision });
    cluster.now += 60_000;
    cluster.handle({ type: 'node-remove', node: 'carol', force: true });
    const { generation } = cluster.state.durable;
    const version = `${generation + (by.generations ?? 0)}.${cluster.now + by.ms}.0123456789abcdef`;
    const snapshot = snapshotOf({ revision: revision + (by.revisions ?? 0), version });
    cluster.handle({ type: 'adopt', adoption: adoptionOf({ spare: snapshot }), config: DOCUMENT });
    return cluster;
  }

  function awaited(cluster: TestCluster): readonly string[] {
    for (const node of ['alice', 'bob']) switches(cluster, node);
    const { restored } = statusOf(cluster.state, cluster.now);
    return restored?.gathers === undefined ? [] : restored.waitingFor;
  }

  test('awaits it if the snapshot is later than the removal, by its time or its generation', () => {
    deepEqual(awaited(adoptedAfterRemoval({ ms: 1_000 })), ['carol']);
    deepEqual(awaited(adoptedAfterRemoval({ ms: -1_000, generations: 1 })), ['carol']);
  });

  test('does not await it if the snapshot is earlier, or a standby has discarded its contents', () => {
    deepEqual(awaited(adoptedAfterRemoval({ ms: -1_000 })), []);
    deepEqual(awaited(adoptedAfterRemoval({ ms: 1_000, revisions: -1 })), []);
  });

  test('stops awaiting it when it is readmitted and then removed', () => {
    const cluster = adoptedAfterRemoval({ ms: 1_000 });
    cluster.handle({ type: 'recall', node: 'carol', publicKey: 'second', since: cluster.now + 500 });
    equal(cluster.handle({ type: 'node-remove', node: 'carol', force: true }).refused, undefined);
    deepEqual(awaited(cluster), []);
  });

  test('stops awaiting it when it is removed without having reported, like a member without any record', () => {
    const cluster = adoptedAfterRemoval({ ms: 1_000 });
    cluster.report('bob', { members: ['alice', 'dave'] });
    deepEqual(awaited(cluster), ['carol', 'dave']);
    for (const node of ['carol', 'dave'])
      equal(cluster.handle({ type: 'node-remove', node, force: false }).refused, undefined);
    cluster.report('bob', { members: ['alice', 'carol', 'dave'] });
    deepEqual(awaited(cluster), []);
  });

  test('awaits it although a later document has been applied to the copy', () => {
    const cluster = adoptedAfterRemoval({ ms: 1_000, revisions: -1 }, 3);
    deepEqual(awaited(cluster), ['carol']);
  });

  test('does not await it after a backup from that wait is restored over data in which the wait has ended', () => {
    const cluster = adoptedAfterRemoval({ ms: 1_000 });
    const durable = restoredFrom(cluster.state, { ...cluster.state.durable, restored: null }, cluster.now, cluster.now);
    equal(durable.restored?.unknown, undefined);
  });

  test('still awaits it after the adoption of a snapshot that lacks it', () => {
    const cluster = adoptedAfterRemoval({ ms: 1_000 });
    const version = `7.${cluster.now + 2_000}.0123456789abcdef`;
    const spare = snapshotOf({ revision: 0, version, nodes: snapshotOf().nodes.slice(0, 2) });
    cluster.handle({ type: 'adopt', adoption: adoptionOf({ spare }), config: DOCUMENT });
    deepEqual(awaited(cluster), ['carol']);
  });

  test('still awaits it after a backup from that wait replaces an older restored one', () => {
    const { state, now } = adoptedAfterRemoval({ ms: 1_000 });
    const older = restoredFrom(new TestCluster().state, null, now, now);
    deepEqual(restoredFrom(state, older, now, now).restored?.unknown, ['carol']);
  });

  test('still awaits it after a backup from that wait is restored', () => {
    const cluster = adoptedAfterRemoval({ ms: 1_000 });
    cluster.state = { ...cluster.state, durable: restoredFrom(cluster.state, null, cluster.now, cluster.now) };
    cluster.restart();
    deepEqual(awaited(cluster), ['carol']);
  });
});

test('a replacement waits for a first node if it starts from a backup without members, and then adopts its snapshot', () => {
  const cluster = new TestCluster();
  for (const node of NODES) cluster.handle({ type: 'node-remove', node, force: true });
  const { generation } = cluster.state.durable;
  cluster.state = { ...cluster.state, durable: restoredFrom(cluster.state, null, cluster.now, cluster.now) };
  cluster.restart();
  cluster.tickAfter(2 * TAKEOVER_MS);
  equal(restoredWaitsFor(missingSinceRestore(cluster.state)), 'a node to report');
  match(restoredRemedy(missingSinceRestore(cluster.state)).doctor, /coordinator adopt.*join one/);
  const spare = snapshotOf({ version: `${generation}.${cluster.now}.0123456789abcdef` });
  cluster.handle({ type: 'adopt', adoption: adoptionOf({ spare }), config: DOCUMENT });
  deepEqual(missingSinceRestore(cluster.state).waitingFor, NODES);
});

test('a replacement renews nothing for a node that joined after the backup, while the old coordinator may serve its peers', () => {
  const cluster = new TestCluster();
  const backup = withDurable(cluster.state, { nodes: {} });
  cluster.state = { ...backup, durable: restoredFrom(backup, null, cluster.now, cluster.now) };
  cluster.restart();
  for (let round = 0; round < 2; round++) cluster.tickAfter(60_000);
  cluster.handle({ type: 'recall', node: 'alice', publicKey: 'key of alice', since: cluster.now });
  cluster.report('alice', { ...ABLE, ...owns(1), newestOnly: false, members: ['bob', 'carol'] });
  equal(switches(cluster, 'alice', owns(1)).problem?.code, 'gathering');
});

test('the event of an adoption without members says that a node has to join', () => {
  const cluster = new TestCluster();
  for (const node of NODES) cluster.handle({ type: 'node-remove', node, force: true });
  const spare = snapshotOf({ nodes: [] });
  const { effects } = cluster.handle({ type: 'adopt', adoption: adoptionOf({ spare }), config: DOCUMENT });
  match(JSON.stringify(effects), /until a node has joined it/);
});

test('the event of a second adoption names no wait if every node has switched', () => {
  const cluster = new TestCluster();
  const adopt = (laterMs: number) => {
    const version = `${cluster.state.durable.generation}.${cluster.now + laterMs}.0123456789abcdef`;
    const adoption = adoptionOf({ spare: snapshotOf({ version }) });
    return JSON.stringify(cluster.handle({ type: 'adopt', adoption, config: DOCUMENT }).effects);
  };
  match(adopt(1_000), /until alice, bob, carol have switched to it/);
  for (const node of NODES) switches(cluster, node);
  match(adopt(2_000), /Running groups keep running"/);
});

test('the event of a second adoption names the node that has a newer snapshot', () => {
  const cluster = new TestCluster();
  const { now } = cluster;
  const { generation } = cluster.state.durable;
  const version = (laterMs: number) => `${generation}.${now + laterMs}.${laterMs}456789abcdef`;
  const adopt = (laterMs: number) => {
    const adoption = adoptionOf({ spare: snapshotOf({ version: version(laterMs) }) });
    return JSON.stringify(cluster.handle({ type: 'adopt', adoption, config: DOCUMENT }).effects);
  };
  adopt(1_000);
  for (const node of NODES) switches(cluster, node, { spare: version(node === 'bob' ? 3_000 : 2_000) });
  match(adopt(2_000), /granted until the newer recovery snapshot on bob is adopted"/);
});
