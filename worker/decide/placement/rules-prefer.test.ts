import { deepEqual, equal } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { ClusterWithAgents, ruled, SOON_MS, settled } from '../testing/cluster-with-agents.ts';
import { rank } from './ranking.ts';

describe('prefer', () => {
  const labels = { carol: ['disk=ssd'], bob: ['disk=hdd', 'room=b'] };

  test('labels and nodes rank before the order of `on`, and the score says by how much', () => {
    const cluster = new ClusterWithAgents(ruled({ db: { prefer: ['disk=ssd', 'bob'] } }, labels));
    const scores = rank(cluster.state, cluster.group(), cluster.now).map(({ node, score }) => [node, score]);
    deepEqual(scores, [
      ['carol', 200 + 14],
      ['bob', 100 + 15],
      ['alice', 16],
    ]);
    cluster.runFor(SOON_MS);
    equal(cluster.place('db'), 'carol');
  });

  test('of several entries that fit one node the best counts', () => {
    const cluster = new ClusterWithAgents(ruled({ db: { prefer: ['room=b', 'disk=hdd', 'bob'] } }, labels));
    const [best] = rank(cluster.state, cluster.group(), cluster.now);
    deepEqual(best?.reasons, [
      { rule: 'prefer', entry: 'room=b', weight: 300 },
      { rule: 'preference', position: 2, weight: 15 },
    ]);
  });

  test('does not move a running group, even across a stop and a start', () => {
    const cluster = settled({ db: {} }, labels);
    const nine = Array.from({ length: 8 }, (_, index) => `x=${index}`);
    const better = { ...labels, carol: ['disk=ssd', 'x=0'] };
    cluster.handle({ type: 'apply', config: ruled({ db: { prefer: ['x=0', ...nine.slice(1), 'bob'] } }, better) });
    cluster.runFor(SOON_MS);
    cluster.handle({ type: 'group-stop', group: 'db', operation: 's' });
    cluster.runFor(SOON_MS);
    cluster.handle({ type: 'group-start', group: 'db', operation: 's2' });
    cluster.runFor(SOON_MS);
    equal(cluster.place('db'), 'alice');
    equal(rank(cluster.state, cluster.group(), cluster.now)[0]?.score, 1_016);
  });
});
