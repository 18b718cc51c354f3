import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { config, TestCluster } from '../testing/cluster.ts';

const emitted = ({ eventKinds }: TestCluster) => eventKinds.filter((kind) => kind.startsWith('resource.'));

function reportWarning(cluster: TestCluster, warning: string | undefined): string[] {
  const resources = [{ id: 'ip', state: 'running', warning } as const];
  cluster.renew('alice', 1, { groups: [{ group: 'db', epoch: 1, state: 'running', forMs: 0, resources }] });
  return emitted(cluster);
}

test('a resource warning is emitted once for each cause, also across a restart, and then cleared', () => {
  const cluster = TestCluster.running('alice');
  deepEqual(reportWarning(cluster, 'job failed'), ['resource.warning']);
  cluster.restart();
  cluster.renew('alice', 1);
  deepEqual(emitted(cluster), []);
  deepEqual(reportWarning(cluster, 'job failed'), []);
  deepEqual(reportWarning(cluster, 'enabled at boot'), ['resource.warning']);
  deepEqual(reportWarning(cluster, undefined), ['resource.warning-cleared']);
});

test('a resource warning ends with the lease', () => {
  const cluster = TestCluster.running('alice');
  reportWarning(cluster, 'job failed');
  cluster.report('alice');
  deepEqual(emitted(cluster), ['resource.warning-cleared']);
});

test('a resource warning ends when the document drops its group', () => {
  const cluster = TestCluster.running('alice');
  reportWarning(cluster, 'job failed');
  cluster.handle({ type: 'apply', config: config({}) });
  deepEqual(reportWarning(cluster, 'job failed'), ['resource.warning-cleared']);
});
