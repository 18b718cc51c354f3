/** Transient blockers of a start, and the grace period for the link of an address. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { declare } from '../../../schemas/resources/index.ts';
import { SUPPORTS_LINK_GRACE } from '../../../schemas/wire/capabilities.ts';
import { TestCluster } from '../testing/cluster.ts';
import { ruled } from '../testing/cluster-with-agents.ts';
import { rank } from './ranking.ts';

const noLink = [{ group: 'db', resource: 'ip', reason: 'the link of eth0 is down' }];
const ranked = (cluster: TestCluster) =>
  rank(cluster.state, cluster.group(), cluster.now)
    .filter(({ eligible }) => eligible)
    .map(({ node }) => node);

test('a node is ineligible while it has a transient blocker; a brief one emits no event', () => {
  const cluster = new TestCluster();
  equal(ranked(cluster).includes('alice'), true);
  cluster.report('alice', { hindered: noLink });
  equal(ranked(cluster).includes('alice'), false);
  deepEqual(
    cluster.effects.filter(({ kind }) => kind === 'event'),
    [],
  );
  cluster.report('alice');
  equal(ranked(cluster).includes('alice'), true);
});

test('a group released over a transient blocker may return as soon as that clears', () => {
  const cluster = new TestCluster();
  const epoch = cluster.runOn('alice');
  const failure = { resource: 'ip', severity: 'soft', reason: 'the link of eth0 is down', obstacle: true } as const;
  cluster.report('alice', { releases: [{ group: 'db', epoch, failure }], refusals: noLink });
  equal(ranked(cluster).includes('alice'), false);
  cluster.report('alice', { refusals: [] });
  equal(ranked(cluster).includes('alice'), true);
});

test('the grace period of an address is sent only to agents that support it', () => {
  const resources = [declare({ type: 'vip', id: 'ip', address: '192.0.2.10/24', patienceMs: 5_000 })];
  const cluster = new TestCluster(ruled({ db: { resources } }));
  const sent = (capabilities?: string[]) =>
    cluster
      .report('bob', { revision: 0, abilities: capabilities })
      .config?.groups[0]?.resources.map((one) => 'patienceMs' in one);
  deepEqual(sent(), [false]);
  deepEqual(sent([SUPPORTS_LINK_GRACE]), [true]);
});
