import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Operation } from '../../../schemas/api/api.ts';
import { TestCluster } from '../testing/cluster.ts';

function running(kind: 'move' | 'stop' | 'start' | 'standby'): TestCluster {
  const cluster = TestCluster.running('alice');
  const operation = 'op';
  if (kind === 'move') cluster.handle({ type: 'move', group: 'db', to: 'bob', operation });
  else if (kind === 'standby') cluster.handle({ type: 'node-standby', node: 'alice', operation });
  else cluster.handle({ type: kind === 'stop' ? 'group-stop' : 'group-start', group: 'db', operation });
  return cluster;
}

const ended = (cluster: TestCluster): Operation | undefined =>
  cluster.effects.flatMap((effect) => (effect.kind === 'operation' ? [effect.operation] : [])).at(-1);
const orderOf = (cluster: TestCluster) => {
  const [lease] = cluster.renew('alice', 1).leases;
  return lease?.verdict === 'renewed' ? lease.order : lease?.verdict;
};
const cancel = (cluster: TestCluster) => cluster.handle({ type: 'cancel', operation: 'op' });

describe('cancelling before the owner has released the group', () => {
  for (const kind of ['move', 'stop', 'standby'] as const)
    test(`${kind}: the release order is withdrawn`, () => {
      const cluster = running(kind);
      equal(orderOf(cluster), 'release');
      equal(cancel(cluster).refused, undefined);
      deepEqual([ended(cluster)?.state, ended(cluster)?.kind], ['cancelled', kind]);
      deepEqual(cluster.state.durable.operations, {});
      ok(cluster.eventKinds.includes('operation.finished'));
      equal(orderOf(cluster), 'run');
    });
});

describe('cancelling after the owner has released the group', () => {
  for (const kind of ['move', 'stop'] as const)
    test(`${kind}: normal placement applies`, () => {
      const cluster = running(kind);
      cluster.report('alice', { releases: [{ group: 'db', epoch: 1 }] });
      if (kind === 'stop') {
        equal(ended(cluster)?.state, 'succeeded');
        equal(cancel(cluster).refused?.code, 'operation-unknown');
        return;
      }
      equal(cancel(cluster).refused, undefined);
      match(ended(cluster)?.progress ?? '', /normal placement/);
      equal(cluster.claim('alice').grants[0]?.epoch, 2, 'the first of its list again');
    });
});

describe('cancelling is refused for', () => {
  test('a move that has arrived', () => {
    const cluster = running('move');
    cluster.report('alice', { releases: [{ group: 'db', epoch: 1 }] });
    cluster.claim('bob');
    match(cancel(cluster).refused?.detail ?? '', /has arrived on bob; `holdfast move db` moves it on/);
    equal(cluster.state.durable.operations.op?.state, 'running');
  });

  test('a start', () => {
    const cluster = new TestCluster();
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'o1' });
    cluster.handle({ type: 'group-start', group: 'db', operation: 'op' });
    match(cancel(cluster).refused?.detail ?? '', /`holdfast group stop db` stops it/);
    equal(cluster.state.durable.operations.op?.state, 'running');
  });

  test('an unknown operation', () => {
    equal(new TestCluster().handle({ type: 'cancel', operation: 'op' }).refused?.code, 'operation-unknown');
  });
});
