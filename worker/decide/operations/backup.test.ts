/** A backup is restored over the cluster that it was taken of. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { EXTENDS_PAUSED_LEASES, TRANSFERS_RESOURCES } from '../../../schemas/wire/capabilities.ts';
import type { ClusterState } from '../model/state.ts';
import { type ClusterWithAgents, ruled, SOON_MS, settled, TAKEOVERS_MS } from '../testing/cluster-with-agents.ts';
import { restoredFrom } from './backup.ts';
import { deletionProblem } from './deletion.ts';

const LATER = ruled({ db: { on: ['alice', 'carol'] }, web: { on: ['bob', 'carol'] } });

function backedUp(): { cluster: ClusterWithAgents; backup: ClusterState } {
  const cluster = settled({ db: {} });
  for (const agent of cluster.agents.values())
    agent.reportFields = { abilities: [EXTENDS_PAUSED_LEASES, TRANSFERS_RESOURCES] };
  cluster.runFor(TAKEOVERS_MS);
  return { cluster, backup: cluster.state };
}

function restore(cluster: ClusterWithAgents, backup: ClusterState): void {
  const durable = restoredFrom(backup, cluster.state.durable, cluster.now - 1, cluster.now);
  cluster.state = { ...cluster.state, durable };
  cluster.restart();
  cluster.log.length = 0;
  cluster.runFor(TAKEOVERS_MS);
}

/** The owner keeps running the group for an hour without contact. */
function pauseAndCutOff(cluster: ClusterWithAgents, group: string): void {
  cluster.handle({ type: 'pause', group, forMs: 3_600_000, reason: 'new switch' });
  cluster.runFor(SOON_MS);
  cluster.cutOff(cluster.place(group));
  cluster.runFor(TAKEOVERS_MS);
}

const holders = ({ agents }: ClusterWithAgents, group: string) =>
  [...agents].flatMap(([name, { groups }]) => (groups.has(group) ? [name] : []));

test('an owner that is cut off in a pause keeps its group, although the backup knows no pause', () => {
  const { cluster, backup } = backedUp();
  pauseAndCutOff(cluster, 'db');
  restore(cluster, backup);
  equal(cluster.handle({ type: 'node-remove', node: 'alice', force: false }).refused?.code, 'node-owns-groups');
  cluster.handle({ type: 'confirm-history' });
  cluster.runFor(3 * TAKEOVERS_MS);
  deepEqual([cluster.state.durable.restored, holders(cluster, 'db')], [null, ['alice']]);
});

test('a removed owner keeps a paused group that is newer than the backup', () => {
  const { cluster, backup } = backedUp();
  cluster.handle({ type: 'apply', config: LATER });
  cluster.runFor(TAKEOVERS_MS);
  pauseAndCutOff(cluster, 'web');
  cluster.handle({ type: 'node-remove', node: 'bob', force: true });
  restore(cluster, backup);
  cluster.handle({ type: 'apply', config: LATER });
  cluster.runFor(3 * TAKEOVERS_MS);
  deepEqual([cluster.state.durable.restored, holders(cluster, 'web')], [null, ['bob']]);
});

test('groups added, moved or started since the backup keep running, and fail over', () => {
  const { cluster } = backedUp();
  cluster.handle({ type: 'group-stop', group: 'db', operation: 'stop' });
  cluster.standby('bob');
  cluster.runFor(SOON_MS);
  const backup = cluster.state;
  cluster.handle({ type: 'node-ready', node: 'bob' });
  cluster.handle({ type: 'group-start', group: 'db', operation: 'start' });
  cluster.handle({ type: 'apply', config: LATER });
  cluster.runFor(TAKEOVERS_MS);
  restore(cluster, backup);
  cluster.handle({ type: 'apply', config: LATER });
  cluster.runFor(2 * TAKEOVERS_MS);
  deepEqual([cluster.log, cluster.places], [[], { db: 'alice', web: 'bob' }]);
  cluster.kill('bob');
  cluster.runFor(TAKEOVERS_MS);
  equal(cluster.place('web'), 'carol');
});

test('a move that was under way in the backup, and was cancelled, does not begin again', () => {
  const { cluster } = backedUp();
  cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'move' });
  const backup = cluster.state;
  cluster.handle({ type: 'cancel', operation: 'move' });
  restore(cluster, backup);
  cluster.runFor(TAKEOVERS_MS);
  deepEqual(cluster.log, []);
});

test('a cluster is not deleted while a node has an orphan, even of a removed group', () => {
  const cluster = settled({ db: {} });
  cluster.agent('bob').reportFields = {
    leftovers: [{ group: 'db', resources: ['ip'], reason: 'its stop fails', forMs: 9_000 }],
  };
  cluster.handle({ type: 'apply', config: ruled({}) });
  cluster.runFor(SOON_MS);
  match(deletionProblem(cluster.state, false, cluster.now) ?? '', /bob still has an orphan of db/);
});
