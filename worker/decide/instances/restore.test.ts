/** C7: restored data has a group as stopped that was started since. An agent reports its instance only after its epochs. */
import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { INSTANCE_REPORT_TIMEOUT_MS } from '../../../schemas/limits.ts';
import { declare } from '../../../schemas/resources/index.ts';
import { RUNS_EVERYWHERE } from '../../../schemas/wire/capabilities.ts';
import { missingSinceRestore } from '../leases/history.ts';
import { withDurable } from '../model/records.ts';
import { SOON_MS, settledEverywhere, TAKEOVERS_MS } from '../testing/cluster-with-agents.ts';

const capabilities = [RUNS_EVERYWHERE];
const running = { group: 'web', epoch: 0, state: 'running', forMs: 0, resources: [] };

function afterEpochsOf(nodes) {
  const resources = [declare({ type: 'service', id: 'web', unit: 'nginx.service' })];
  const cluster = settledEverywhere({ web: { everywhere: true, resources } });
  cluster.handle({ type: 'group-stop', group: 'web', operation: 'op' });
  cluster.runFor(SOON_MS);
  const restored = { since: cluster.now, reported: [], longestLeaseMs: 4_000, confirmed: false };
  cluster.state = withDurable(cluster.state, { restored });
  cluster.restart();
  cluster.now += TAKEOVERS_MS;
  cluster.handle({ type: 'tick' });
  for (const node of nodes) cluster.report(node, { abilities: capabilities });
  return cluster;
}

const outcome = (cluster) => [cluster.state.durable.restored, cluster.group('web').desired];

const stopped = { ...running, state: 'stopped' };
const NODES = ['alice', 'bob', 'carol'];

for (const state of ['running', 'starting'])
  test(`the restore waits for a report of each instance, and enters one that is ${state}`, () => {
    const cluster = afterEpochsOf(NODES);
    for (const node of NODES) cluster.reportWithoutEpochs(node, { abilities: capabilities });
    deepEqual(missingSinceRestore(cluster.state).waitingFor, NODES);
    for (const node of NODES)
      cluster.reportWithoutEpochs(node, {
        abilities: capabilities,
        groups: [node === 'carol' ? { ...running, state } : stopped],
      });
    deepEqual(outcome(cluster), [null, 'started']);
  });

test('confirm-history vouches only for the nodes that do not report', () => {
  const cluster = afterEpochsOf(['alice']);
  cluster.handle({ type: 'confirm-history' });
  cluster.reportWithoutEpochs('alice', { abilities: capabilities, groups: [running] });
  deepEqual(outcome(cluster), [null, 'started']);
});

test('the wait for instances begins when the coordinator no longer awaits its nodes', () => {
  const cluster = afterEpochsOf([]);
  const restored = { ...cluster.state.durable.restored, gathers: { spare: '1.0.0000000000000000' } };
  cluster.state = withDurable(cluster.state, { restored });
  for (let ms = 0; ms <= INSTANCE_REPORT_TIMEOUT_MS; ms += 1_000) {
    cluster.now += 1_000;
    cluster.report('alice', { abilities: capabilities });
  }
  cluster.handle({ type: 'confirm-history' });
  cluster.reportWithoutEpochs('alice', { abilities: capabilities, groups: [running] });
  deepEqual(outcome(cluster), [null, 'started']);
});

const RELEASES = {
  'is lost': (cluster) => cluster.tickAfter(TAKEOVERS_MS),
  'is removed': (cluster) => cluster.handle({ type: 'node-remove', node: 'carol', force: true }),
  'never reports its instance': (cluster) => {
    for (let ms = 0; ms < INSTANCE_REPORT_TIMEOUT_MS; ms += 1_000) {
      cluster.now += 1_000;
      for (const node of NODES) cluster.reportWithoutEpochs(node, { abilities: capabilities });
    }
  },
};

for (const [what, happen] of Object.entries(RELEASES))
  test(`a node that ${what} after its epochs does not hold the restore`, () => {
    const cluster = afterEpochsOf(NODES);
    for (const node of ['alice', 'bob'])
      cluster.reportWithoutEpochs(node, { abilities: capabilities, groups: [stopped] });
    deepEqual(missingSinceRestore(cluster.state).waitingFor, ['carol']);
    happen(cluster);
    deepEqual(outcome(cluster), [null, 'stopped']);
  });
