import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { findingsOf } from '../../../messages/findings/index.ts';
import { NEEDS_STEADY_MS } from '../../../schemas/limits.ts';
import { statusOf } from '../cluster-status.ts';
import { type ClusterWithAgents, SOON_MS, settled, settledEverywhere } from '../testing/cluster-with-agents.ts';

const on = ['alice', 'bob'];
const givesWay = { apart: ['db'], givesWayTo: ['db'] };

/** The groups with a finding about their redundancy. */
function reported(cluster: ClusterWithAgents): string[] {
  cluster.runFor(SOON_MS);
  const status = statusOf(cluster.state, cluster.now);
  // these agents do not vote
  for (const group of Object.values(status.groups)) delete group.outage;
  return findingsOf(status).flatMap(({ code, subject }) => (code === 'no-takeover' || code === 'unmet' ? subject : []));
}

test('groups that are apart may fill all their nodes', () => {
  deepEqual(reported(settled({ db: { on }, batch: { on, ...givesWay }, feed: { on, with: ['batch'] } })), []);
  deepEqual(reported(settled({ db: { on }, batch: { on, apart: ['db'] } })), []);
});

test('the drain of the spare node is reported', () => {
  const cluster = settled({ db: {}, batch: givesWay });
  cluster.standby('carol');
  deepEqual(reported(cluster), ['batch']);
});

test('a paused group does not give way, which is reported for the group that needs its node', () => {
  const cluster = settled({ db: { on }, batch: { on, ...givesWay } });
  cluster.handle({ type: 'pause', group: 'batch', forMs: 60_000, reason: 'resize' });
  deepEqual(reported(cluster), ['db']);
});

test('a group that occupies the shared spare node after a drain is reported until it moves back', () => {
  const cluster = settled({ db: { on }, batch: { on: ['carol', 'bob'], apart: ['db'], prefer: ['carol'] } });
  cluster.standby('carol');
  cluster.runFor(SOON_MS);
  cluster.handle({ type: 'node-ready', node: 'carol' });
  deepEqual(reported(cluster), ['db']);
  cluster.handle({ type: 'move', group: 'batch', to: 'carol', operation: 'back' });
  deepEqual(reported(cluster), []);
});

test('a node outside of the everywhere group in `with` raises no finding and no alert', () => {
  const cluster = settledEverywhere({ proxy: { on, everywhere: true }, ip: { with: ['proxy'] } });
  cluster.runFor(NEEDS_STEADY_MS);
  deepEqual([reported(cluster), cluster.state.durable.nodes.carol?.unmet], [[], undefined]);
  cluster.standby('bob');
  deepEqual(reported(cluster), ['ip']);
});
