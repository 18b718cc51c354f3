import { deepEqual, equal, match } from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Order } from '../../../schemas/document/config.ts';
import { servingNodes } from '../instances/instances.ts';
import { orderFor } from '../reconcile/instance-orders.ts';
import {
  ClusterWithAgents,
  reasonOf,
  ruled,
  SOON_MS,
  settled,
  settledEverywhere,
  stateOf,
  TAKEOVERS_MS,
} from '../testing/cluster-with-agents.ts';

const after = (group: string, how: Omit<Order, 'group'>) => ({ looselyAfter: [{ group, ...how }] });
const optional = after('db', { optional: true });
const stop = (cluster: ClusterWithAgents, group: string) =>
  cluster.handle({ type: 'group-stop', group, operation: `stop-${group}` });
const start = (cluster: ClusterWithAgents, group: string) =>
  cluster.handle({ type: 'group-start', group, operation: `start-${group}` });

describe('an optional `after`', () => {
  test('waits on a cold start until the other group is up', () => {
    const cluster = new ClusterWithAgents(ruled({ app: optional, db: { on: ['carol'] } }));
    cluster.agent('carol').groupReports.set('db', { state: 'starting' });
    cluster.runFor(SOON_MS);
    equal(reasonOf(cluster, 'app'), 'waits for db, which is starting');
    cluster.agent('carol').groupReports.clear();
    cluster.runFor(SOON_MS);
    deepEqual(cluster.log, ['+db carol', '+app alice']);
  });

  test('orders two groups that the same failure or drain displaces', () => {
    const groups = { app: optional, db: { on: ['alice', 'carol'] } };
    const [failed, drained] = [settled(groups), settled(groups)];
    failed.kill('alice');
    failed.runFor(TAKEOVERS_MS);
    deepEqual(failed.log.slice(4), ['+db carol', '+app bob']);
    drained.standby('alice');
    drained.runFor(SOON_MS);
    deepEqual(drained.log.slice(2), ['-app alice', '-db alice', '+db carol', '+app bob']);
  });

  test('never waits for a group that is stopped, has failed, has no node, or waits for such a one', () => {
    const troubles: readonly ((cluster: ClusterWithAgents) => unknown)[] = [
      (cluster) => stop(cluster, 'db'),
      (cluster) => cluster.failingStarts.add('db/carol'),
      (cluster) => cluster.standby('carol'),
      (cluster) => stop(cluster, 'disk'),
      (cluster) => cluster.handle({ type: 'pause', group: 'db', forMs: 600_000, reason: 'a repair' }),
    ];
    for (const trouble of troubles) {
      const cluster = new ClusterWithAgents(ruled({ app: optional, db: { on: ['carol'], after: ['disk'] }, disk: {} }));
      trouble(cluster);
      cluster.runFor(SOON_MS);
      deepEqual([cluster.place('app'), cluster.place('db')], ['alice', ''], String(trouble));
    }
  });

  test('waits for a group whose only node is in its quarantine', () => {
    const cluster = new ClusterWithAgents(ruled({ app: optional, db: { on: ['carol'] } }));
    cluster.tickAfter(TAKEOVERS_MS, ['alice', 'bob']);
    cluster.reboot('carol');
    cluster.report('carol', { incarnation: 'carol-2', quarantineMs: 1_000 });
    cluster.runFor(SOON_MS);
    deepEqual(cluster.log, ['+db carol', '+app alice']);
  });
});

test('`only: start` lets the two stop in any order, `only: stop` lets them start in any', () => {
  const logOf = (only: 'start' | 'stop') => {
    const cluster = settled({ app: after('db', { only }), db: { on: ['carol'] } });
    cluster.hangingStops.add('app');
    for (const group of ['app', 'db']) stop(cluster, group);
    cluster.runFor(SOON_MS);
    return cluster.log;
  };
  deepEqual(logOf('start'), ['+db carol', '+app alice', '-db carol']);
  deepEqual(logOf('stop'), ['+app alice', '+db carol']);
});

describe('`after` of a group that runs everywhere', () => {
  const proxy = { everywhere: true, after: ['db'] } as const;
  const serving = (cluster: ClusterWithAgents, group = 'proxy') => servingNodes(cluster.state, group, cluster.now);
  const all = ['alice', 'bob', 'carol'];

  test('delays the start of an instance, and never stops a running one', () => {
    const cluster = settledEverywhere({ proxy, db: {} });
    stop(cluster, 'db');
    cluster.kill('bob');
    cluster.runFor(TAKEOVERS_MS);
    cluster.reboot('bob');
    cluster.runFor(SOON_MS);
    deepEqual(serving(cluster), ['alice', 'carol']);
    deepEqual(
      [stateOf(cluster, 'proxy'), reasonOf(cluster, 'proxy')],
      ['degraded', 'bob waits for db, which is stopped'],
    );
    cluster.restart();
    equal(
      orderFor(cluster.state, cluster.group('proxy'), 'alice', cluster.now),
      'pause',
      'the node has not reported its instances',
    );
    cluster.runFor(TAKEOVERS_MS);
    deepEqual(serving(cluster), ['alice', 'carol']);
    start(cluster, 'db');
    cluster.runFor(SOON_MS);
    deepEqual(serving(cluster), all);
  });

  test('an instance that waits serves nothing, although its agent calls it degraded', () => {
    const cluster = settledEverywhere({ proxy, db: { on: [] }, entry: { with: ['proxy'] } });
    cluster
      .agent('alice')
      .groupReports.set('proxy', { state: 'degraded', resources: [{ id: 'ip', state: 'stopped' }] });
    cluster.runFor(SOON_MS);
    deepEqual([stateOf(cluster, 'proxy'), cluster.place('entry')], ['waiting', '']);
    equal(orderFor(cluster.state, cluster.group('proxy'), 'alice', cluster.now), 'pause');
  });

  test('another such group counts on the same node, or anywhere if it does not run there', () => {
    const groups = (rule: object) => ({
      proxy: { everywhere: true as const, ...rule },
      db: { everywhere: true as const, on: ['alice', 'bob'] },
    });
    for (const [rule, expected] of [
      [{ after: ['db'] }, ['alice', 'carol']],
      [optional, all],
    ] as const) {
      const cluster = settledEverywhere(groups(rule));
      cluster.agent('bob').instances.failing.set('db', 'vip');
      cluster.agent('bob').instances.running.delete('proxy');
      cluster.agent('bob').groupReports.set('proxy', { state: 'stopped' });
      cluster.runFor(500);
      cluster.agent('bob').instances.running.delete('proxy');
      cluster.agent('bob').groupReports.clear();
      cluster.runFor(SOON_MS);
      deepEqual(serving(cluster), expected);
      if (expected.length === 2)
        match(reasonOf(cluster, 'proxy'), /^bob waits for db, which is degraded \(not on bob\)$/);
    }
  });

  test('an address with a proxy that is optionally after the address: both come up, and both leave a drained node', () => {
    const cluster = settledEverywhere({
      proxy: { everywhere: true, ...after('entry', { optional: true }) },
      entry: { with: ['proxy'] },
    });
    deepEqual([serving(cluster), cluster.place('entry')], [all, 'alice']);
    cluster.standby('alice');
    cluster.runFor(SOON_MS);
    deepEqual([serving(cluster), cluster.place('entry')], [['bob', 'carol'], 'bob']);
  });

  test('when they stop together its instances stop first', () => {
    for (const db of [{}, { everywhere: true }] as const) {
      const cluster = settledEverywhere({ proxy, db });
      const isUp = () => cluster.place('db') === 'alice' || serving(cluster, 'db').includes('alice');
      cluster.agent('alice').groupReports.set('proxy', { state: 'stopping' });
      cluster.standby('alice');
      cluster.runFor(SOON_MS);
      equal(isUp(), true);
      cluster.agent('alice').groupReports.clear();
      cluster.runFor(SOON_MS);
      equal(isUp(), false);
    }
  });
});
