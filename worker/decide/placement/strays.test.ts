import { deepEqual, equal, match } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { statusOf, whyOf } from '../cluster-status.ts';
import { TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';

const left = { leftovers: [{ group: 'db', resource: 'pool', reason: 'its stop has not ended yet' }] };

/** alice has lost the lease of db, which runs out while alice goes on reporting that it still has the pool. */
function lostByAlice(): TestCluster {
  const cluster = TestCluster.running('alice');
  for (let passed = 0; passed <= TAKEOVER_MS; passed += 1_000) {
    cluster.now += 1_000;
    for (const node of ['bob', 'carol']) cluster.report(node);
    cluster.report('alice', left);
  }
  return cluster;
}

const shown = (cluster: TestCluster) => statusOf(cluster.state, cluster.now).groups.db;

describe('what a node still has without a lease', () => {
  test('keeps the group from others while the node answers, with the way out', () => {
    const cluster = lostByAlice();
    const { refused, grants } = cluster.claim('bob');
    equal(grants.length, 0);
    match(refused[0]?.reason ?? '', /^has to wait for alice, which still has pool of the group without a lease/);
    equal(shown(cluster)?.state, 'waiting');
    match(
      shown(cluster)?.reason ?? '',
      /^alice still has pool of db without a lease \(its stop has not ended yet\); stop it there; or .*confirm-dead alice/,
    );
    deepEqual(statusOf(cluster.state, cluster.now).nodes.alice?.leftovers, left.leftovers);
  });

  test('keeps it from its own node as well: nothing is started there while it is being stopped', () => {
    const cluster = lostByAlice();
    equal(cluster.report('alice', left).observed[0]?.claim, 'never');
  });

  test('is over when the node says nothing of it any more: others hear of that at once, and may have the group', () => {
    const cluster = lostByAlice();
    cluster.report('alice');
    deepEqual(cluster.eventKinds, ['node.accepts']);
    deepEqual(cluster.nudged, ['alice', 'bob', 'carol']);
    equal(cluster.claim('bob').grants.length, 1);
  });

  test('keeps it from nobody once the node is silent', () => {
    const cluster = lostByAlice();
    cluster.wait(TAKEOVER_MS, ['bob', 'carol']);
    equal(cluster.claim('bob').grants.length, 1);
  });

  test('is forgotten with the incarnation that told it', () => {
    const cluster = lostByAlice();
    cluster.wait(TAKEOVER_MS, ['bob', 'carol']);
    equal(cluster.claim('alice', {}, { incarnation: 'alice-2' }).grants.length, 1);
  });

  test('is told as an error when the lease is over, once; and not before', () => {
    const cluster = TestCluster.running('alice');
    cluster.report('alice', left);
    deepEqual(cluster.events, [], 'its own lease still runs: most are done by the end of that');
    cluster.wait(TAKEOVER_MS, ['bob', 'carol']);
    cluster.report('alice', left);
    const told = cluster.events.filter(({ kind }) => kind === 'resource.stop-failed');
    deepEqual(
      told.map(({ severity, node, resource }) => [severity, node, resource]),
      [['error', 'alice', 'pool']],
    );
    cluster.report('alice', { leftovers: [{ ...left.leftovers[0], group: 'db', resource: 'pool', reason: 'error' }] });
    deepEqual(cluster.eventKinds, []);
  });

  test('of a node that comes back to find the group elsewhere is told with who runs it', () => {
    const cluster = TestCluster.running('alice');
    cluster.wait(TAKEOVER_MS + 1, ['bob', 'carol']);
    cluster.runOn('bob');
    cluster.report('alice', left);
    match(cluster.events.find(({ kind }) => kind === 'resource.stop-failed')?.detail ?? '', /; bob RUNS IT AS WELL$/);
    equal(cluster.renew('bob', 2).leases[0]?.verdict, 'renewed', 'who has it keeps it');
  });

  test('is no refusal besides, which its agent also sends', () => {
    const cluster = lostByAlice();
    const refusals = [{ group: 'db', resource: 'db', reason: 'not stopped yet' }];
    cluster.report('alice', { ...left, refusals });
    deepEqual([cluster.eventKinds, cluster.state.durable.nodes.alice?.refusals], [[], []]);
  });

  test('is said by rules that every command line knows', () => {
    const cluster = lostByAlice();
    const why = whyOf(cluster.state, 'db', cluster.now, { lastGrant: null, refusals: [] });
    const rules = why?.candidates.map(({ reasons }) => reasons[0]?.rule);
    deepEqual(rules, ['refuses', 'refuses', 'refuses']);
  });
});
