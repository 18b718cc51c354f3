import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { ANY_START } from '../../../messages/refusals.ts';
import type { Outage } from '../../../schemas/api/api.ts';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import { VOTER_LOST_MS } from '../../../schemas/limits.ts';
import { statusOf, whyOf } from '../cluster-status.ts';
import { config, TestCluster } from '../testing/cluster.ts';
import { ruled } from '../testing/cluster-with-agents.ts';
import { withPlace } from './coordinator-place.ts';

const { leaseMs, takeoverMs } = LEASE_PROFILES.default;
const endpoint = { addresses: ['198.51.100.1'], port: 7480, key: 'A'.repeat(43) };

function outage(cluster: TestCluster): Outage {
  const found = statusOf(cluster.state, cluster.now).groups.db?.outage;
  if (found === undefined) throw new Error('the status has no outage');
  return found;
}

/** alice renews with the newest voters she has received, and reports whether they have promised. */
function renews(cluster: TestCluster, backed: boolean): void {
  const { epoch, voters, pendingVoters } = cluster.lease();
  const version = voters.version + (pendingVoters === null ? 0 : 1);
  cluster.report('alice', { endpoint, leases: [{ group: 'db', epoch, voters: version, backed }] });
}

/** db has been running on alice for some time, and the nodes in `alive` keep reporting. */
function running(
  cluster: TestCluster,
  backed: boolean,
  seconds = 6,
  alive: readonly string[] = ['bob', 'carol'],
): TestCluster {
  for (let second = 0; second < seconds; second++) {
    cluster.wait(1_000);
    for (const node of alive) cluster.report(node, { endpoint });
    renews(cluster, backed);
    cluster.handle({ type: 'tick' });
  }
  return cluster;
}

test('a group whose voters have all promised would survive, and any of them may take over', () => {
  const cluster = running(TestCluster.running('alice'), true);
  const voters = ['alice', 'bob', 'carol'];
  const windows = { voterTimeoutMs: 30_000, abstainAfterMs: null, failoverWithinMs: null, unable: voters };
  deepEqual(outage(cluster), { survives: true, takeover: true, voters, windows });
});

test('a lease with a superseded epoch gets no promises: the reason names the command that begins a new epoch', () => {
  const cluster = running(TestCluster.running('alice'), false);
  equal(outage(cluster).reasonCode, 'not-promised');
  cluster.report('bob', { endpoint, epochs: { db: 4 } });
  renews(cluster, false);
  equal(outage(cluster).survives, false);
  equal(outage(cluster).reasonCode, 'epoch-superseded');
  match(outage(cluster).reason ?? '', /\b1\b.*`holdfast move db`/);
});

test('without promises, the reason names the voters that are lost or do not listen for peers', () => {
  const cluster = TestCluster.running('alice');
  cluster.wait(leaseMs + 1_000, ['bob', 'carol']);
  renews(cluster, false);
  equal(outage(cluster).reasonCode, 'not-listening');
  match(outage(cluster).reason ?? '', /^bob and carol /);
  for (const node of ['bob', 'carol']) cluster.report(node, { endpoint });
  equal(outage(cluster).reasonCode, 'not-promised');
  match(outage(cluster).reason ?? '', /bob and carol .*alice/);
  running(cluster, false, 6, ['carol']);
  equal(outage(cluster).reasonCode, 'voter-lost');
  match(outage(cluster).reason ?? '', /^bob (?!.*carol).*\b30s/);
  deepEqual([outage(cluster).survives, outage(cluster).settling], [false, undefined]);
});

test('a voter with a full disk is named as the cause, even after a coordinator start', () => {
  const cluster = running(TestCluster.running('alice', config({ db: ['alice', 'bob'] })), true);
  const reason = 'nothing can be written in /var/lib/holdfast: no space left on the device';
  cluster.report('bob', { endpoint, refusals: [{ ...ANY_START, reason, ofNode: true }] });
  cluster.restart();
  running(cluster, false);
  deepEqual([outage(cluster).survives, outage(cluster).reasonCode], [false, 'voter-unavailable']);
  match(outage(cluster).reason ?? '', new RegExp(`^bob .*: ${reason}$`));
});

test('a lost voter that still promises does not endanger the group', () => {
  const cluster = running(running(TestCluster.running('alice'), true), true, 6, ['carol']);
  deepEqual([outage(cluster).survives, outage(cluster).reason], [true, undefined]);
});

test('when all others were lost for a minute the owner is its only voter: no automatic takeover, and why', () => {
  const cluster = running(TestCluster.running('alice', config({ db: ['alice', 'bob'] })), true);
  running(cluster, true, VOTER_LOST_MS / 1_000 + 3, ['carol']);
  const { reason: whileLost, ...fields } = outage(cluster);
  deepEqual(fields, { survives: true, takeover: false, voters: ['alice'], reasonCode: 'only-voter' });
  match(whileLost ?? '', /^alice .*bob is lost/);
  // The node is back, and votes once the owner has received the new voters.
  cluster.report('bob', { endpoint });
  const { takeover, settling, reason } = outage(cluster);
  deepEqual([takeover, settling], [false, true]);
  match(reason ?? '', /bob votes in a moment/);
  renews(cluster, true);
  deepEqual([outage(cluster).takeover, outage(cluster).settling], [true, undefined]);
});

test('a group with one node needs no voters, and has no takeover', () => {
  const cluster = running(TestCluster.running('alice', config({ db: ['alice'] })), true);
  const { reason, ...fields } = outage(cluster);
  deepEqual(fields, { survives: true, takeover: false, voters: ['alice'], reasonCode: 'single-node' });
  match(reason ?? '', /alice.*`on`/);
});

test('a group that requires the uplink is meant to stop', () => {
  const wanted = ruled({ db: { on: ['alice', 'bob'], requires: 'uplink' } });
  const cluster = running(TestCluster.running('alice', wanted), true);
  const { survives, takeover, requires, settling, reasonCode } = outage(cluster);
  deepEqual([survives, takeover, requires, settling], [false, true, 'uplink', undefined]);
  equal(reasonCode, 'requires-uplink');
});

test('the result is `settling` just after the coordinator or the group has started', () => {
  const cluster = TestCluster.running('alice');
  renews(cluster, false);
  deepEqual([outage(cluster).survives, outage(cluster).settling], [false, true]);
  running(cluster, true);
  cluster.restart();
  const { survives, settling, voters, reasonCode } = outage(cluster);
  deepEqual([survives, settling, voters], [false, true, ['alice', 'bob', 'carol']]);
  equal(reasonCode, 'not-renewed');
  renews(cluster, true);
  deepEqual([outage(cluster).survives, outage(cluster).settling], [true, undefined]);
});

test('a group without an owner, or with a silent one, would not survive', () => {
  const cluster = new TestCluster();
  const { reason: _, ...fields } = outage(cluster);
  deepEqual(fields, { survives: false, takeover: true, voters: [], reasonCode: 'no-owner' });
  cluster.runOn('alice');
  running(cluster, true);
  cluster.wait(leaseMs + 1, ['bob', 'carol']);
  equal(outage(cluster).reasonCode, 'owner-silent');
  match(outage(cluster).reason ?? '', /^alice /);
});

/** alice stops reporting, and bob reports his promise to her. */
function ownerWithoutContact(): TestCluster {
  const cluster = running(TestCluster.running('alice', config({ db: ['alice', 'bob'] })), true);
  cluster.wait(takeoverMs + 1_000, ['carol']);
  cluster.report('bob', { promised: [{ group: 'db', epoch: cluster.lease().epoch }] });
  cluster.handle({ type: 'tick' });
  return cluster;
}

test('an owner that runs on promises is shown with the promising voter and successor', () => {
  const cluster = ownerWithoutContact();
  const { state, owner, candidates, reason, reasonCode } = statusOf(cluster.state, cluster.now).groups.db ?? {};
  deepEqual([state, owner], ['degraded', 'alice']);
  equal(reasonCode, 'lives-on-promises');
  match(reason ?? '', /^alice .* bob$/);
  const bob = candidates?.find(({ node }) => node === 'bob');
  deepEqual(bob?.reasons[0], { rule: 'promised', owner: 'alice', epoch: 1 });
  equal(bob?.eligible, true);
  const why = whyOf(cluster.state, 'db', cluster.now, { lastGrant: null, refusals: [] });
  deepEqual([why?.owner, why?.reasonCode, why?.candidates], ['alice', reasonCode, candidates]);
  deepEqual([outage(cluster).survives, outage(cluster).takeover], [true, true]);
  cluster.report('bob');
  equal(statusOf(cluster.state, cluster.now).groups.db?.owner, null);
});

test('status warns that a stopped group may still run on a silent owner', () => {
  const cluster = running(TestCluster.running('alice', config({ db: ['alice', 'bob'] })), true);
  cluster.handle({ type: 'group-stop', group: 'db', operation: 'op' });
  cluster.wait(takeoverMs + 1_000, ['bob', 'carol']);
  const { state, reason, reasonCode } = statusOf(cluster.state, cluster.now).groups.db ?? {};
  equal(state, 'stopped');
  equal(reasonCode, 'stop-unconfirmed');
  match(reason ?? '', /alice has not reported/);
  cluster.report('alice', { incarnation: 'alice-2' });
  equal(statusOf(cluster.state, cluster.now).groups.db?.reasonCode, 'group-stopped');
});

test('status shows where each node listens for its peers', () => {
  const cluster = new TestCluster();
  cluster.report('bob', { endpoint });
  const { alice, bob } = statusOf(cluster.state, cluster.now).nodes;
  deepEqual([alice?.listens, bob?.listens], [null, { addresses: ['198.51.100.1'], port: 7480 }]);
});

test('unreported promises are inconclusive for one lease after a change of voters', () => {
  const cluster = running(TestCluster.running('alice'), true);
  const refuses = [{ group: 'db', resource: 'ip', reason: 'a package is missing' }];
  cluster.report('bob', { endpoint, refusals: refuses });
  running(cluster, true, VOTER_LOST_MS / 1_000 + 2);
  equal(cluster.lease().voters.names.includes('bob'), false);
  cluster.report('bob', { endpoint, refusals: [] });
  renews(cluster, true);
  renews(cluster, false);
  deepEqual([cluster.lease().voters.names.includes('bob'), outage(cluster).settling], [true, true]);
  running(cluster, false, 5);
  equal(outage(cluster).settling, undefined);
});

test('a briefly silent voter makes the result `settling`', () => {
  const cluster = running(TestCluster.running('alice'), true);
  cluster.wait(3_000, ['carol']);
  renews(cluster, false);
  deepEqual([outage(cluster).survives, outage(cluster).settling], [false, true]);
});

test('a voter that has just returned makes the result `settling`', () => {
  const cluster = running(TestCluster.running('alice'), true);
  running(cluster, false, takeoverMs / 1_000 + 2, []);
  equal(outage(cluster).reasonCode, 'voter-lost');
  match(outage(cluster).reason ?? '', /^bob and carol /);
  equal(outage(cluster).settling, undefined);
  for (const node of ['bob', 'carol']) cluster.report(node, { endpoint });
  deepEqual([outage(cluster).survives, outage(cluster).settling], [false, true]);
});

test('a group whose owner hosts the coordinator has no takeover', () => {
  const { state, now } = running(TestCluster.running('alice'), true);
  const { takeover, reasonCode } = withPlace(statusOf(state, now), { node: 'alice' }).groups.db?.outage ?? {};
  deepEqual([takeover, reasonCode], [false, 'hosts-coordinator']);
});

test('unreported promises are inconclusive for two leases after a grant, because a rival claimant refuses them for one', () => {
  const cluster = TestCluster.running('alice');
  const { grantedAt } = cluster.lease();
  while (cluster.now <= grantedAt + 2 * leaseMs) {
    equal(outage(cluster).settling, true, `${cluster.now - grantedAt} ms after the grant`);
    running(cluster, false, 1);
  }
  deepEqual([outage(cluster).reasonCode, outage(cluster).settling], ['not-promised', undefined]);
});
