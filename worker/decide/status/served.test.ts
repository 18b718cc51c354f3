import { deepEqual, equal } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { serviceOf } from '../../../messages/takeover.ts';
import { EXTENDS_PAUSED_LEASES } from '../../../schemas/wire/capabilities.ts';
import { statusOf } from '../cluster-status.ts';
import { ClusterWithAgents, ruled, TAKEOVERS_MS } from '../testing/cluster-with-agents.ts';

/** alice runs db, and has received its pause if there is one. */
function onAlice(options: { paused?: boolean } = {}): ClusterWithAgents {
  const cluster = new ClusterWithAgents(ruled({ db: { on: ['alice', 'bob'] } }));
  for (const agent of cluster.agents.values()) agent.reportFields = { abilities: [EXTENDS_PAUSED_LEASES] };
  cluster.runFor(5_000);
  if (options.paused) cluster.handle({ type: 'pause', group: 'db', forMs: 3_600_000, reason: 'a new switch' });
  cluster.runFor(5_000);
  equal(cluster.place('db'), 'alice');
  return cluster;
}

function shown(cluster: ClusterWithAgents) {
  const status = statusOf(cluster.state, cluster.now);
  const { db } = status.groups;
  if (db === undefined) throw new Error('no group db');
  return { db, alice: status.nodes.alice, service: serviceOf(db) };
}

describe('a group whose owner', () => {
  test('reports is served', () => {
    const { db, alice, service } = shown(onAlice());
    deepEqual([service, db.unheardMs, db.down, alice?.silent], ['served', undefined, undefined, undefined]);
  });

  test('misses one report is served, and is unknown after all retries, before any takeover', () => {
    const cluster = onAlice();
    cluster.kill('alice');
    cluster.runFor(1_500);
    equal(shown(cluster).service, 'served');
    cluster.runFor(500);
    const { db, alice, service } = shown(cluster);
    deepEqual(
      [service, db.state, db.unheardMs, alice?.state, alice?.silent],
      ['unheard', 'running', 2_000, 'ready', true],
    );
  });

  test('is lost is down until another node takes over', () => {
    const cluster = onAlice();
    cluster.kill('alice');
    cluster.runFor(4_100);
    deepEqual([shown(cluster).service, shown(cluster).alice?.silent], ['down', undefined]);
    cluster.runFor(TAKEOVERS_MS);
    deepEqual([cluster.place('db'), shown(cluster).service], ['bob', 'served']);
  });

  test('was cut off in a pause may keep running until the pause ends', () => {
    const cluster = onAlice({ paused: true });
    cluster.cutOff('alice');
    cluster.runFor(60_000);
    const { db, service } = shown(cluster);
    deepEqual([service, db.owner, db.unheardMs], ['unheard', 'alice', 60_000]);
  });

  test('restarted in a pause is down, because nothing is started', () => {
    const cluster = onAlice({ paused: true });
    cluster.kill('alice');
    cluster.runFor(60_000);
    cluster.reboot('alice');
    cluster.runFor(10_000);
    equal(shown(cluster).service, 'down');
  });

  test('runs none of its resources in a pause is down, although its state is `degraded`', () => {
    const cluster = onAlice({ paused: true });
    cluster.agent('alice').groupReports.set('db', { state: 'degraded', resources: [{ id: 'ip', state: 'stopped' }] });
    cluster.runFor(1_000);
    const { db, service } = shown(cluster);
    deepEqual([service, db.state, db.down], ['down', 'degraded', ['ip']]);
  });
});

test('a group keeps its state and start time until a restarted agent has probed it', () => {
  const cluster = onAlice();
  const { since } = shown(cluster).db;
  const reports = (state: 'unknown' | 'running' | 'stopped') =>
    cluster.agent('alice').groupReports.set('db', {
      state: state === 'running' ? 'running' : 'starting',
      resources: [{ id: 'ip', state }],
    });
  for (const state of ['unknown', 'running'] as const) {
    reports(state);
    cluster.runFor(1_000);
    deepEqual([shown(cluster).db.state, shown(cluster).db.since], ['running', since]);
  }
  reports('stopped');
  cluster.runFor(1_000);
  equal(shown(cluster).db.state, 'starting', 'the probe has found the group down');
});
