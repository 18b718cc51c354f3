/** The first owner of a group whose resources may already run on a node. */
import { deepEqual, equal, match, partialDeepStrictEqual } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { INITIAL_PROBE_TIMEOUT_MS } from '../../../schemas/limits.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import { statusOf } from '../cluster-status.ts';
import { config, TestCluster } from '../testing/cluster.ts';
import { eventOf } from './testing/reasons.ts';

const runs = (...resources: string[]): Partial<Report> => ({ found: [{ group: 'db', resources }] });
const noProbeResults: Partial<Report> = { found: [] };
const reasonOf = (cluster: TestCluster) => statusOf(cluster.state, cluster.now).groups.db?.reason ?? '';

/** Agents that support the initial probe but have not run it yet. */
function probing(): TestCluster {
  const cluster = new TestCluster();
  for (const node of ['alice', 'bob', 'carol']) cluster.report(node, noProbeResults);
  return cluster;
}

describe('the first grant', () => {
  test('waits until every live node has probed, and then follows the `on` list', () => {
    const cluster = probing();
    cluster.claim('alice', {}, runs());
    partialDeepStrictEqual(cluster.decision, {
      kind: 'refusal',
      reasons: [{ rule: 'instance-new', waitingFor: ['bob', 'carol'], looking: true }],
    });
    cluster.report('bob', runs());
    deepEqual(cluster.claim('alice').grants, []);
    cluster.report('carol', runs());
    deepEqual(cluster.wokenNodes, ['alice', 'bob', 'carol'], 'the waiting nodes are woken');
    equal(cluster.claim('alice').grants.length, 1);
  });

  test('does not wait for a silent node, for an agent that never probes, or indefinitely', () => {
    const silent = probing();
    silent.report('bob', runs());
    silent.wait(5_000, ['alice', 'bob']);
    equal(silent.claim('alice', {}, runs()).grants.length, 1);

    const old = new TestCluster();
    old.report('bob', runs());
    equal(old.claim('alice', {}, runs()).grants.length, 1);

    const slow = probing();
    slow.wait(INITIAL_PROBE_TIMEOUT_MS, ['alice', 'bob', 'carol']);
    equal(slow.claim('alice', {}, runs()).grants.length, 1);
  });

  test('goes to the node where the group runs already', () => {
    const cluster = probing();
    cluster.report('bob', runs());
    cluster.report('alice', runs());
    const seen = cluster.report('carol', runs('mysql')).observed[0];
    deepEqual([seen?.claim, seen?.renewal], ['now', null]);
    cluster.claim('alice');
    partialDeepStrictEqual(cluster.decision, {
      kind: 'refusal',
      reasons: [{ rule: 'better-candidate', node: 'carol' }],
    });
    equal(cluster.claim('carol').grants.length, 1);
    partialDeepStrictEqual(eventOf(cluster, 'group.granted'), { params: { adopted: ['mysql'] } });
  });

  test('goes to the first of the `on` list where it runs on several', () => {
    const cluster = new TestCluster(config({ db: ['alice', 'carol', 'bob'] }));
    for (const node of ['bob', 'carol']) cluster.report(node, runs('mysql'));
    cluster.report('alice', runs());
    equal(cluster.claim('bob').grants.length, 0);
    equal(cluster.claim('carol').grants.length, 1);
  });

  test('is marked as the first until confirmed, so that the owner does not mistake its lease for another’s', () => {
    const cluster = probing();
    for (const node of ['bob', 'carol']) cluster.report(node, runs());
    const granted = cluster.claim('alice', {}, runs('mysql')).grants[0];
    equal(cluster.report('alice').observed[0]?.first, true);
    equal(cluster.report('bob').observed[0]?.first, undefined);
    cluster.renew('alice', granted?.epoch ?? 0);
    equal(cluster.report('alice').observed[0]?.first, undefined);
  });
});

describe('a group that runs only on an ineligible node', () => {
  const refused = () => {
    const cluster = probing();
    for (const node of ['alice', 'carol']) cluster.report(node, runs());
    const refusals = [{ group: 'db', resource: 'mysql', reason: 'mysql.service is enabled at boot' }];
    cluster.report('bob', { ...runs('mysql'), refusals });
    return cluster;
  };

  test('is granted to nobody, and the reason says what to do', () => {
    const cluster = refused();
    equal(cluster.claim('alice').grants.length, 0);
    partialDeepStrictEqual(cluster.decision, {
      kind: 'refusal',
      reasons: [{ rule: 'better-candidate', node: 'bob', runs: ['mysql'] }],
    });
    match(reasonOf(cluster), /bob.*mysql.service is enabled at boot; \w+/);
    cluster.wait(10 * INITIAL_PROBE_TIMEOUT_MS, ['alice', 'bob', 'carol']);
    equal(cluster.claim('alice').grants.length, 0, 'however long that takes');
  });

  test('is adopted there after a repair, and goes elsewhere after a stop, the loss of the node, or a move', () => {
    const repaired = refused();
    repaired.report('bob', { refusals: [] });
    equal(repaired.claim('bob').grants.length, 1);

    const stopped = refused();
    stopped.report('bob', runs());
    equal(stopped.claim('alice').grants.length, 1);

    const lost = refused();
    lost.wait(5_000, ['alice', 'carol']);
    equal(lost.claim('alice').grants.length, 1);

    const moved = refused();
    moved.handle({ type: 'move', group: 'db', to: 'carol', operation: 'o' });
    equal(moved.claim('carol').grants.length, 1);
  });
});

test('is left untouched while the group is paused or the node is in maintenance', () => {
  const cluster = TestCluster.running('alice');
  const isLeft = (node: string) => cluster.report(node).observed[0]?.handsOff;
  equal(isLeft('bob'), undefined);
  cluster.handle({ type: 'node-standby', node: 'bob', operation: 'o' });
  equal(isLeft('bob'), true);
  equal(isLeft('carol'), undefined);
  cluster.handle({ type: 'node-maintenance', node: 'carol', forMs: 60_000, reason: 'disk' });
  equal(isLeft('carol'), true);
  cluster.handle({ type: 'node-ready', node: 'carol' });
  equal(isLeft('carol'), undefined);
  cluster.handle({ type: 'pause', group: 'db', forMs: 60_000, reason: 'test' });
  equal(isLeft('carol'), true);
});
