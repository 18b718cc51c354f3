import { deepEqual, equal, match, ok, partialDeepStrictEqual } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { strandedByDrain } from '../operations/stranded.ts';
import { TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';
import { ClusterWithAgents, reasonOf, ruled, SOON_MS, settled, TAKEOVERS_MS } from '../testing/cluster-with-agents.ts';
import { simulate } from '../testing/forecast.ts';
import { rank } from './ranking.ts';
import { eventOf, violationsOf } from './testing/reasons.ts';

const on = ['alice', 'bob'];
const givesWay = { apart: ['db'], givesWayTo: ['db'] };
/** db on alice, batch on bob, and no third node. */
const pair = { batch: { on, ...givesWay }, db: { on } };
const claimOf = (group: string) => ({ claims: [{ group, renewal: null, seenForMs: TAKEOVER_MS }] });

/** @returns the starts and stops after the loss of alice. */
function withoutAlice(cluster: ClusterWithAgents): string[] {
  cluster.kill('alice');
  cluster.log.length = 0;
  cluster.runFor(TAKEOVERS_MS);
  return cluster.log;
}

describe('apart with givesWay', () => {
  test('on a cold start the named group chooses first, although the other one claims first', () => {
    const cluster = new TestCluster(ruled(pair));
    cluster.report('alice', claimOf('batch'));
    partialDeepStrictEqual(cluster.decision, {
      kind: 'refusal',
      reasons: [{ rule: 'not-apart', group: 'db', givesWay: 'comes' }],
    });
    equal(cluster.report('bob', claimOf('batch')).grants.length, 1);
    equal(cluster.report('alice', claimOf('db')).grants.length, 1);
  });

  test('the yielding group and its followers stop first, wait, and start when a node returns', () => {
    const cluster = settled({ ...pair, feed: { on, with: ['batch'] } });
    deepEqual(withoutAlice(cluster), ['-feed bob', '-batch bob', '+db bob']);
    deepEqual(violationsOf(cluster, 'batch').bob, { rule: 'not-apart', group: 'db', givesWay: 'runs' });
    cluster.reboot('alice');
    cluster.runFor(SOON_MS);
    deepEqual(cluster.places, { batch: 'alice', db: 'bob', feed: 'alice' });
  });

  test('the named group is not granted the node before the other has released it, and both say why', () => {
    const cluster = settled(pair);
    cluster.hangingStops.add('batch');
    deepEqual(withoutAlice(cluster), []);
    equal(reasonOf(cluster, 'db'), 'waits for batch, which is stopping (it gives way to db, which needs bob)');
    const [best] = rank(cluster.state, cluster.group('db'), cluster.now);
    partialDeepStrictEqual(best?.reasons, [
      { rule: 'prefer', displaces: ['batch'], weight: 0 },
      { rule: 'preference', position: 2 },
    ]);
    const { epoch } = cluster.lease('batch');
    deepEqual(cluster.claim('bob', {}, { leases: [{ group: 'batch', epoch }] }).grants, []);
    cluster.report('bob', { releases: [{ group: 'batch', epoch }] });
    partialDeepStrictEqual(eventOf(cluster, 'group.released'), { node: 'bob', params: { preemptedBy: 'db' } });
  });

  test('nothing is stopped while the lease of a silent owner runs: it may be back in time', () => {
    const cluster = settled(pair);
    cluster.cutOff('alice');
    cluster.runFor(TAKEOVER_MS - 300);
    equal(cluster.place('batch'), 'bob');
  });

  test('a free node is taken where `on` ranks nothing; `prefer`, or an order in `on`, outranks that', () => {
    deepEqual(withoutAlice(settled({ batch: givesWay, db: {} })), ['+db carol']);
    const preferring = settled({ batch: givesWay, db: { prefer: ['alice', 'bob'] } });
    deepEqual(withoutAlice(preferring).toSorted(), ['+batch carol', '+db bob', '-batch bob']);
    const ranking = settled({ batch: { on: ['carol', 'bob'], ...givesWay }, db: { on: ['alice', 'carol', 'bob'] } });
    withoutAlice(ranking);
    deepEqual(ranking.places, { batch: 'bob', db: 'carol' });
  });

  test('a restarting group does not preempt the other group just to regain its last node', () => {
    const cluster = settled({ batch: givesWay, db: {} });
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'stop' });
    cluster.runFor(500);
    cluster.handle({ type: 'move', group: 'batch', to: 'alice', operation: 'move' });
    cluster.runFor(500);
    cluster.handle({ type: 'group-start', group: 'db', operation: 'start' });
    cluster.runFor(SOON_MS);
    deepEqual(cluster.places, { batch: 'alice', db: 'bob' });
  });

  test('nothing is stopped for a group that waits for another, or that needs the one that would stop', () => {
    const waiting = settled({ ...pair, db: { on, after: ['disk'] }, disk: { on: ['alice'] } });
    deepEqual(withoutAlice(waiting), []);
    const needing = settled({ ...pair, db: { on, after: ['batch'] } });
    deepEqual(needing.places, { batch: 'bob', db: 'alice' });
    deepEqual(withoutAlice(needing), []);
    deepEqual(violationsOf(needing, 'db').bob, { rule: 'not-apart', group: 'batch' });
  });

  test('nothing is stopped until the `after` groups of the named group are up', () => {
    const cluster = settled({ ...pair, db: { on, after: ['disk'] }, disk: { on: ['alice', 'carol'] } });
    cluster.agent('carol').groupReports.set('disk', { state: 'starting' });
    deepEqual(withoutAlice(cluster), ['+disk carol']);
    cluster.agent('carol').groupReports.clear();
    cluster.runFor(SOON_MS);
    equal(cluster.place('db'), 'bob');
  });

  test('after a start that failed there the other group returns, and is not stopped for each further try', () => {
    const cluster = settled(pair);
    cluster.failingStarts.add('db/bob');
    withoutAlice(cluster);
    for (let second = 0; second < 90; second++) cluster.round(1_000);
    deepEqual(cluster.log, ['-batch bob', '+batch bob']);
  });

  test('a paused group keeps its node, and so does one with which a paused group runs', () => {
    for (const group of ['batch', 'feed']) {
      const cluster = settled({ ...pair, feed: { on, with: ['batch'] } });
      cluster.handle({ type: 'pause', group, forMs: 600_000, reason: 'a backup' });
      deepEqual(withoutAlice(cluster), []);
      deepEqual(violationsOf(cluster, 'db').bob, { rule: 'not-apart', group: 'batch' });
      cluster.handle({ type: 'resume', group });
      cluster.runFor(SOON_MS);
      equal(cluster.place('db'), 'bob');
    }
  });

  test('a move to the yielding group’s node works, and the named group keeps running until that node is free', () => {
    const cluster = settled(pair);
    match(
      cluster.handle({ type: 'move', group: 'batch', to: 'alice', operation: 'no' }).refused?.detail ?? '',
      /gives way/,
    );
    equal(cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'move' }).refused, undefined);
    cluster.runFor(SOON_MS);
    deepEqual(cluster.log.slice(2, 4), ['-batch bob', '-db alice']);
    deepEqual(cluster.places, { batch: 'alice', db: 'bob' });
  });

  test('such a move continues after a restart of the coordinator, whichever node reports first', () => {
    for (const late of on) {
      const cluster = settled(pair);
      cluster.hangingStops.add('batch');
      cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'move' });
      cluster.runFor(500);
      cluster.restart();
      cluster.cutOff(late);
      cluster.runFor(500);
      cluster.cutOff(late, false);
      cluster.hangingStops.clear();
      cluster.runFor(TAKEOVERS_MS);
      deepEqual(cluster.places, { batch: 'alice', db: 'bob' }, late);
    }
  });

  test('nothing is stopped for a new group while a free node has yet to receive or probe it', () => {
    const probed = (...resources: string[]) => ({ found: [{ group: 'db', resources }] });
    const cases = [
      { on: ['bob', 'alice'], first: { revision: 1 }, later: {} },
      { on: ['alice', 'bob'], first: { found: [] }, later: probed('ip') },
    ];
    for (const { on: nodes, first, later } of cases) {
      const cluster = settled({ batch: { on } });
      cluster.agent('alice').reportFields = probed();
      cluster.agent('bob').reportFields = first;
      cluster.report('bob', first);
      cluster.handle({ type: 'apply', config: ruled({ ...pair, db: { on: nodes } }) });
      cluster.runFor(300);
      cluster.agent('bob').reportFields = later;
      cluster.runFor(SOON_MS);
      deepEqual(cluster.log, ['+batch alice', '+db bob']);
    }
  });

  test('a new constraint separates the groups even if the yielding group has no other node', () => {
    const cluster = settled({ batch: { on: ['alice'] }, db: {} });
    const config = ruled({ batch: { on: ['alice'], ...givesWay }, db: { apart: ['batch'] } });
    cluster.handle({ type: 'apply', config });
    cluster.runFor(SOON_MS);
    deepEqual(cluster.log.slice(2), ['-batch alice']);
  });

  test('a group that runs on the node before its first lease is adopted, then stopped cleanly', () => {
    const cluster = new ClusterWithAgents(ruled({ db: { on: ['alice'] }, batch: { on, ...givesWay } }));
    const found = (resources: string[]) => [
      { group: 'batch', resources },
      { group: 'db', resources: [] },
    ];
    for (const [node, agent] of cluster.agents) agent.reportFields = { found: found(node === 'alice' ? ['ip'] : []) };
    cluster.runFor(SOON_MS);
    deepEqual(
      cluster.log.filter((one) => one.endsWith('alice')),
      ['+batch alice', '-batch alice', '+db alice'],
    );
  });

  test('the forecast and the drain check name the groups that would be left without a node', () => {
    const cluster = settled(pair);
    const { db, batch } = simulate(cluster, { down: ['alice'] }).groups;
    deepEqual([db?.after?.owner, batch?.how], ['bob', 'down']);
    equal(
      strandedByDrain(cluster.state, 'alice', cluster.now),
      'batch would give way to db on bob, and has no other node',
    );
    const roomy = settled({ batch: givesWay, db: { on } });
    ok(strandedByDrain(roomy.state, 'alice', roomy.now) === undefined);
  });
});
