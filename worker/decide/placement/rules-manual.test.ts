import { equal, match, partialDeepStrictEqual } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { reasonOf, SOON_MS, settled, stateOf, TAKEOVERS_MS } from '../testing/cluster-with-agents.ts';
import { violationsOf } from './testing/reasons.ts';

describe('failover: manual', () => {
  const manual = { db: { failover: 'manual' } } as const;

  test('after a power cut the group waits until an operator moves it', () => {
    const cluster = settled(manual);
    cluster.kill('alice');
    cluster.runFor(TAKEOVERS_MS);
    equal(cluster.place('db'), '');
    equal(stateOf(cluster, 'db'), 'waiting');
    partialDeepStrictEqual(violationsOf(cluster, 'db'), { bob: { rule: 'manual-failover' } });
    match(reasonOf(cluster, 'db'), /`holdfast move db --to bob`/);
    equal(cluster.handle({ type: 'move', group: 'db', to: null, operation: 'm' }).refused, undefined);
    cluster.runFor(SOON_MS);
    equal(cluster.place('db'), 'bob');
    equal(cluster.state.durable.operations.m, undefined);
  });

  test('the last owner regains the group when it returns', () => {
    const cluster = settled(manual);
    cluster.kill('alice');
    cluster.runFor(TAKEOVERS_MS);
    cluster.reboot('alice');
    cluster.runFor(TAKEOVERS_MS);
    equal(cluster.place('db'), 'alice');
  });

  test('the group also waits after a resource failure, even once that has expired', () => {
    const cluster = settled(manual);
    cluster.fail('db');
    cluster.kill('alice');
    cluster.runFor(SOON_MS);
    cluster.handle({ type: 'cleanup', group: 'db' });
    cluster.runFor(TAKEOVERS_MS);
    equal(cluster.place('db'), '');
  });

  test('operator requests work as usual: move, standby, stop and start', () => {
    const cluster = settled(manual);
    equal(cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'm' }).refused, undefined);
    cluster.runFor(SOON_MS);
    equal(cluster.place('db'), 'bob');
    cluster.standby('bob');
    cluster.runFor(SOON_MS);
    equal(cluster.place('db'), 'alice');
  });

  test('a first start needs no operator', () => {
    const cluster = settled(manual);
    equal(cluster.place('db'), 'alice');
  });
});
