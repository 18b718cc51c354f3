import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import type { Order } from '../../../schemas/api/order.ts';
import { iso } from '../model/records.ts';
import { type ClusterWithAgents, SOON_MS, settled, TAKEOVERS_MS } from '../testing/cluster-with-agents.ts';
import { ordersInForce } from './operator-orders.ts';

const orderOf = (action: Order['action'], subject: string): Order => ({
  action,
  subject,
  by: { kind: 'token', name: 'ana' },
  reason: 'new kernel',
  at: iso(0),
});
const [move, drain, stop] = [orderOf('move', 'db'), orderOf('drain', 'alice'), orderOf('stop', 'db')];
const inForce = (cluster: ClusterWithAgents, group: string) => ordersInForce(cluster.state, group, cluster.now);

/** Lets time pass. @returns by group, the order of its last grant in that time. */
function grants(cluster: ClusterWithAgents, ms = SOON_MS) {
  const found: Record<string, Order | undefined> = {};
  const handle = cluster.handle.bind(cluster);
  cluster.handle = (event) => {
    const outcome = handle(event);
    for (const one of outcome.effects)
      if (one.kind === 'decision' && one.decision.kind === 'grant') found[one.decision.group] = one.decision.order;
    return outcome;
  };
  cluster.runFor(ms);
  return found;
}

for (const [action, order] of [
  [{ type: 'move', group: 'db', to: 'bob' }, move],
  [{ type: 'node-standby', node: 'alice' }, drain],
] as const) {
  test(`a ${order.action} explains the grants of the group, its follower and the group that gives way`, () => {
    const batch = { apart: ['db'], givesWayTo: ['db'] };
    const cluster = settled({ db: { on: ['alice', 'bob'] }, cache: { with: ['db'] }, batch });
    cluster.handle({ ...action, order, operation: 'op' });
    deepEqual(inForce(cluster, 'cache'), [order]);
    deepEqual(grants(cluster), { db: order, cache: order, batch: order });
  });

  test(`a scheduled ${order.action} keeps its order across a coordinator restart`, () => {
    const cluster = settled({ db: {} });
    const at = cluster.now + TAKEOVERS_MS;
    cluster.handle({ type: 'schedule', action: { ...action, order }, at, operation: 'op' });
    deepEqual(inForce(cluster, 'db'), []);
    cluster.restart();
    deepEqual(grants(cluster, 2 * TAKEOVERS_MS), { db: { ...order, dueAt: iso(at) } });
  });

  test(`a later failover is not attributed to a ${order.action}`, () => {
    const cluster = settled({ db: {} });
    cluster.handle({ ...action, order, operation: 'op' });
    cluster.runFor(SOON_MS);
    cluster.fail('db');
    deepEqual(grants(cluster), { db: undefined });
  });
}

test('a stop is in force for the group and its follower until the start', () => {
  const cluster = settled({ db: {}, cache: { with: ['db'] }, web: {} });
  cluster.handle({ type: 'group-stop', group: 'db', order: stop, operation: 'stop' });
  cluster.runFor(SOON_MS);
  deepEqual([inForce(cluster, 'db'), inForce(cluster, 'cache'), inForce(cluster, 'web')], [[stop], [stop], []]);
  cluster.handle({ type: 'group-start', group: 'db', operation: 'start' });
  deepEqual(inForce(cluster, 'db'), []);
  deepEqual(grants(cluster), { db: stop, cache: stop });
});

test('a cancelled order is not in force, and the next drain does not inherit it', () => {
  const cluster = settled({ db: {} });
  cluster.handle({ type: 'node-standby', node: 'alice', order: drain, operation: 'drain' });
  cluster.handle({ type: 'group-stop', group: 'db', order: stop, operation: 'stop' });
  for (const operation of ['drain', 'stop']) equal(cluster.handle({ type: 'cancel', operation }).refused, undefined);
  deepEqual(inForce(cluster, 'db'), []);
  cluster.standby('alice');
  deepEqual(grants(cluster), { db: undefined });
});
