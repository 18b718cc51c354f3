/** O6: the report of `holdfast leave`, tested against the coordinator's decisions. */

import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { successor } from '../../messages/takeover.ts';
import { EXTENDS_PAUSED_LEASES } from '../../schemas/wire/capabilities.ts';
import { replySchema } from '../../schemas/wire/reply.ts';
import { reportSchema } from '../../schemas/wire/report.ts';
import { statusOf } from '../../worker/decide/cluster-status.ts';
import { TestCluster } from '../../worker/decide/testing/cluster.ts';
import { abandonmentProblem, abandonmentReport } from './abandonment.ts';

const DAY_MS = 86_400_000;
const sender = {
  id: 'r',
  node: 'alice',
  history: 'h1',
  agentVersion: '0.1.0',
  leaseMs: 4_000,
  abilities: [EXTENDS_PAUSED_LEASES],
};
const guard = (epoch = 1) => ({ incarnation: 'alice-1', groups: new Map([['db', { state: 'armed', epoch }]]) });

function leaves(cluster, state = guard()) {
  const report = reportSchema.parse(abandonmentReport(sender, state, 1));
  return abandonmentProblem(report, cluster.report('alice', { ...report, epochs: undefined }));
}

function paused() {
  const cluster = TestCluster.running('alice');
  cluster.handle({ type: 'pause', group: null, forMs: 2 * DAY_MS, reason: 'leave' });
  return cluster;
}

test('a group that was left running is granted to nobody after its pause, until its node is confirmed dead', () => {
  const cluster = paused();
  equal(leaves(cluster), undefined);
  cluster.tickAfter(60_000, ['bob']);
  match(statusOf(cluster.state, cluster.now).groups.db.reason, /confirm-dead alice`; .*paused/);
  equal(successor(statusOf(cluster.state, cluster.now).groups.db), undefined);
  cluster.tickAfter(400 * DAY_MS, ['bob']);
  const reply = replySchema.parse(cluster.claim('bob', { seenForMs: 400 * DAY_MS }));
  deepEqual(reply.grants, []);
  equal(statusOf(cluster.state, cluster.now).groups.db.reasonCode, 'owner-left');
  match(
    statusOf(cluster.state, cluster.now).groups.db.reason,
    /^alice has left the cluster and may still run it; when it is stopped there, `holdfast confirm-dead alice`; then bob/,
  );
  cluster.handle({ type: 'confirm-dead', node: 'alice' });
  equal(cluster.claim('bob').grants.length, 1);
});

test('an agent that starts again, because the node has not left after all, shortens the wait', () => {
  const cluster = paused();
  leaves(cluster);
  cluster.report('alice', { sentMs: 2, leases: [{ group: 'db', epoch: 1, rest: { forMs: DAY_MS, isKept: true } }] });
  equal(cluster.lease().rest.forMs, DAY_MS);
});

test('a reply that does not renew a paused lease proves nothing', () => {
  equal(leaves(TestCluster.running('alice')), 'db is not paused there');
  match(leaves(paused(), guard(0)), /not the current one/);
  match(leaves(paused(), { ...guard(), incarnation: 'alice-2' }), /another incarnation/);
});

test('a node without leases has nothing to report', () => {
  equal(abandonmentReport(sender, { ...guard(), groups: new Map() }, 1), undefined);
});
