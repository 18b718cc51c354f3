import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { groupsTakenDown } from '../../../messages/takeover.ts';
import { DEFAULT_POLICY } from '../../../schemas/resources/index.ts';
import { NO_ASSUMPTIONS, type WhatIf } from '../forecast/assume.ts';
import { beginForecast } from '../forecast/forecast.ts';
import { isSilent } from '../leases/liveness.ts';
import type { TestCluster } from '../testing/cluster.ts';
import { ClusterWithAgents, ruled, SOON_MS, settled } from '../testing/cluster-with-agents.ts';
import { ClusterWithDatabase } from '../testing/database.ts';
import { acquisitionBlockers, readinessBlockers } from './slot.ts';

const blockers = ({ state, now }: TestCluster, node: string) =>
  acquisitionBlockers(state, { node, task: 'patch', hostsCoordinator: false }, now).map(({ code }) => code);
const unready = ({ state, now }: TestCluster, node: string) =>
  readinessBlockers(state, node, now).map(({ code }) => code);

function forecast({ state, now }: TestCluster, whatIf: Partial<WhatIf>) {
  const begun = beginForecast(state, { ...NO_ASSUMPTIONS, ...whatIf }, now);
  if ('refused' in begun) throw new Error(begun.refused.detail);
  begun.forecast.advance(Number.POSITIVE_INFINITY);
  return begun.forecast.result();
}

const downAfterDrain = (cluster: TestCluster, node: string) => forecast(cluster, { standby: [node] }).down;

test('maintenance of an owner that has just died would keep its group down', () => {
  const cluster = settled({ web: {} });
  const takenDown = () => groupsTakenDown(forecast(cluster, { maintenance: ['alice'] }), 'alice');
  deepEqual(takenDown(), []);
  cluster.kill('alice');
  cluster.runFor(3_000);
  deepEqual([isSilent(cluster.state, 'alice', cluster.now), takenDown()], [true, ['web']]);
});

test('neither a synchronous primary nor its last standby may leave', () => {
  const cluster = new ClusterWithDatabase({ persistence: 'crash' });
  cluster.synchronous = ['bob', 'carol'];
  cluster.runSeconds(15);
  for (const node of ['alice', 'bob']) deepEqual([blockers(cluster, node), downAfterDrain(cluster, node)], [[], []]);
  cluster.crash('carol');
  cluster.synchronous = ['bob'];
  cluster.runSeconds(15);
  for (const node of ['alice', 'bob'])
    deepEqual([blockers(cluster, node), downAfterDrain(cluster, node)], [['needs-replica'], ['db']]);
});

test('a standby that runs but does not replicate is not ready', () => {
  const cluster = new ClusterWithDatabase();
  cluster.server('bob').link = 'stalled';
  cluster.runSeconds(60);
  deepEqual([unready(cluster, 'bob'), unready(cluster, 'carol')], [['not-in-sync'], []]);
});

/** Alice is Primary. @param disks by node, after all were in sync. */
function withDrbd(disks: Record<string, string>): ClusterWithAgents {
  const on = Object.keys(disks);
  const resources = [{ type: 'drbd', id: 'disk', resource: 'r0', times: {}, policy: DEFAULT_POLICY } as const];
  const cluster = new ClusterWithAgents(ruled({ db: { on, resources } }));
  for (const states of [{}, disks] as Record<string, string>[]) {
    const replica = (host: string) => ({
      host,
      disk: states[host] ?? 'UpToDate',
      role: cluster.place('db') === host ? 'Primary' : 'Secondary',
    });
    for (const node of on) {
      const peers = on.filter((one) => one !== node).map((one) => ({ ...replica(one), connection: 'Connected' }));
      cluster.agent(node).reportFields.copies = [
        { group: 'db', resource: 'disk', name: 'r0', guarded: true, ...replica(node), peers },
      ];
    }
    cluster.runFor(SOON_MS);
  }
  return cluster;
}

test('DRBD keeps its last complete replica and its majority, and a sync target is not ready', () => {
  const syncing = withDrbd({ alice: 'UpToDate', bob: 'Inconsistent' });
  deepEqual([blockers(syncing, 'alice'), unready(syncing, 'bob')], [['needs-replica'], ['ineligible']]);
  deepEqual(blockers(withDrbd({ alice: 'UpToDate', bob: 'UpToDate' }), 'bob'), []);
  deepEqual(blockers(withDrbd({ alice: 'Diskless', bob: 'UpToDate' }), 'bob'), ['needs-replica']);
  deepEqual(blockers(withDrbd({ alice: 'UpToDate', bob: 'UpToDate', carol: 'UpToDate' }), 'bob'), []);
  deepEqual(blockers(withDrbd({ alice: 'UpToDate', bob: 'UpToDate', carol: 'DUnknown' }), 'bob'), ['needs-replica']);
});
