import { deepEqual, equal, match, partialDeepStrictEqual } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { reasonText } from '../../../messages/reasons.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import { statusOf } from '../cluster-status.ts';
import { config, TAKEOVER_MS } from '../testing/cluster.ts';
import {
  ClusterWithAgents,
  reasonCodeOf,
  reasonOf,
  ruled,
  SOON_MS,
  settled,
  stateOf,
  TAKEOVERS_MS,
} from '../testing/cluster-with-agents.ts';

describe('after', () => {
  const chain = { web: { after: ['app'] }, app: { after: ['db'] }, db: {} };

  test('a cold start brings up dependencies first', () => {
    const cluster = settled(chain);
    deepEqual(cluster.log, ['+db alice', '+app alice', '+web alice']);
  });

  test('a claim is refused until the dependency is up', () => {
    const cluster = new ClusterWithAgents(ruled(chain));
    const { grants, refused } = cluster.report('alice', { claims: [{ group: 'web', renewal: null, seenForMs: 0 }] });
    deepEqual(grants, []);
    partialDeepStrictEqual(cluster.decision?.reasons, [{ rule: 'waits-for', group: 'app', state: 'waiting' }]);
    match(refused[0]?.reason ?? '', /app, .*waiting \(for db, /);
  });

  test('a starting dependency is not up, but a degraded one is', () => {
    const cluster = new ClusterWithAgents(ruled({ web: { after: ['db'] }, db: {} }));
    cluster.round();
    cluster.round(); // db is granted
    const db = cluster.agent('alice').groups.get('db');
    if (db !== undefined) db.state = 'starting';
    cluster.runFor(SOON_MS);
    equal(cluster.place('web'), '');
    if (db !== undefined) db.state = 'degraded';
    cluster.runFor(SOON_MS);
    equal(cluster.place('web'), 'alice');
  });

  test('only orders starts: a group keeps running when its dependency fails, moves or stops', () => {
    const cluster = settled({ web: { after: ['db'] }, db: {} });
    cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'm' });
    cluster.runFor(SOON_MS);
    cluster.fail('db');
    cluster.runFor(SOON_MS);
    cluster.handle({ type: 'group-stop', group: 'db', operation: 's' });
    cluster.runFor(SOON_MS);
    deepEqual(
      cluster.log.slice(2).filter((line) => line.includes('web')),
      [],
    );
    equal(cluster.place('web'), 'alice');
  });

  test('a group that leaves a drained node with its dependency stays in transition, without warnings', () => {
    const cluster = settled(chain);
    const before = cluster.events.length;
    cluster.handle({ type: 'node-standby', node: 'alice', operation: 'drain' });
    cluster.runFor(SOON_MS);
    deepEqual(cluster.log.slice(-3), ['+db bob', '+app bob', '+web bob']);
    deepEqual(
      cluster.events.slice(before).filter(({ severity }) => severity !== 'info'),
      [],
    );
  });

  test('a chain behind a group that has failed everywhere waits, and each reason names the root cause', () => {
    const cluster = new ClusterWithAgents(ruled(chain));
    for (const node of cluster.agents.keys()) cluster.failingStarts.add(`db/${node}`);
    cluster.runFor(SOON_MS);
    deepEqual(cluster.log, []);
    deepEqual(
      [stateOf(cluster, 'db'), stateOf(cluster, 'app'), stateOf(cluster, 'web')],
      ['failed', 'waiting', 'waiting'],
    );
    match(reasonOf(cluster, 'app'), /^waits for db, which has failed \(carol, alice and bob failed to run ip/);
    match(
      reasonOf(cluster, 'web'),
      /^waits for app, which is waiting \(for db, which has failed \(carol, alice and bob failed to run ip/,
    );
    cluster.failingStarts.clear();
    cluster.handle({ type: 'cleanup', group: 'db' });
    cluster.runFor(SOON_MS);
    deepEqual(cluster.log, ['+db carol', '+app alice', '+web alice']);
  });

  test('after a power cut everything comes up elsewhere in its order', () => {
    const cluster = settled(chain);
    cluster.kill('alice');
    cluster.runFor(TAKEOVERS_MS);
    deepEqual(cluster.log.slice(6), ['+db bob', '+app bob', '+web bob']);
  });

  test('a group that was up still counts as up after a restart of the coordinator', () => {
    const cluster = settled({ web: { after: ['db'] }, db: {} });
    cluster.handle({ type: 'group-stop', group: 'web', operation: 's' });
    cluster.runFor(SOON_MS);
    cluster.restart();
    cluster.handle({ type: 'group-start', group: 'web', operation: 's2' });
    equal(stateOf(cluster, 'db'), 'running');
    cluster.runFor(TAKEOVERS_MS);
    deepEqual(cluster.log.slice(2), ['-web alice', '+web alice']);
  });
});

describe('the order of leaving', () => {
  test('in a drain, a dependant leaves first and comes up last', () => {
    const cluster = settled({ db: {}, app: { after: ['db'] }, web: { after: ['app'], with: ['db'] } });
    cluster.standby('alice');
    const kept = statusOf(cluster.state, cluster.now).groups.db;
    deepEqual([kept?.state, kept?.reasonCode], ['stopping', 'releasing']);
    match(kept?.reason ?? '', /drained; app, web /);
    cluster.runFor(SOON_MS);
    deepEqual(cluster.log.slice(3), ['-web alice', '-app alice', '-db alice', '+db bob', '+app bob', '+web bob']);
  });

  test('of two nodes that go to standby at once, groups that wait for each other both leave', () => {
    const cluster = settled({ db: { on: ['alice', 'carol'] }, web: { on: ['bob', 'carol'], after: ['db'] } });
    deepEqual(cluster.places, { db: 'alice', web: 'bob' });
    cluster.standby('alice');
    cluster.standby('bob');
    cluster.runFor(SOON_MS);
    deepEqual(cluster.log.slice(2), ['-web bob', '-db alice', '+db carol', '+web carol']);
  });

  for (const paused of ['nothing', 'db', 'web', null])
    test(`a host that is shutting down is left in the same order, with ${paused ?? 'everything'} paused`, () => {
      const cluster = settled({ db: {}, web: { after: ['db'] } });
      if (paused !== 'nothing')
        cluster.handle({ type: 'pause', group: paused, forMs: 3_600_000, reason: 'new kernel' });
      const db = { group: 'db', epoch: 1 };
      const web = { group: 'web', epoch: 1 };
      const orders = (leases: readonly (typeof db)[], more: Partial<Report> = {}) =>
        cluster
          .report('alice', { leaving: true, leases: [...leases], epochs: {}, ...more })
          .leases.map((answer) => answer.verdict === 'renewed' && `${answer.group} ${answer.order}`);
      const dbStays = paused === null || paused === 'db' ? 'db pause' : 'db run';
      deepEqual(orders([db, web]), [dbStays, 'web release']);
      deepEqual(orders([db], { releases: [web] }), ['db release']);
    });

  test('a dependant on a lost node is awaited only until its lease expires', () => {
    const cluster = settled({ db: { on: ['alice', 'carol'] }, web: { on: ['bob'], after: ['db'] } });
    cluster.kill('bob');
    cluster.standby('bob');
    cluster.standby('alice');
    cluster.runFor(TAKEOVER_MS - SOON_MS);
    equal(cluster.place('db'), 'alice');
    cluster.runFor(TAKEOVERS_MS);
    equal(cluster.place('db'), 'carol');
  });

  test('a dependant that does not stop is awaited, and status names it', () => {
    const cluster = settled({ db: {}, web: { after: ['db'] } });
    cluster.hangingStops.add('web');
    cluster.standby('alice');
    cluster.runFor(TAKEOVERS_MS);
    equal(cluster.place('db'), 'alice');
    equal(reasonCodeOf(cluster, 'db'), 'releasing');
    match(reasonOf(cluster, 'db'), /drained; web /);
    cluster.hangingStops.clear();
    cluster.runFor(SOON_MS);
    deepEqual(cluster.log.slice(2), ['-web alice', '-db alice', '+db bob', '+web bob']);
  });

  for (const [what, touch] of [
    ['paused', { pause: { since: 0, until: 4_000_000_000_000, reason: 'x' } }],
    ['on hold', { halt: { kind: 'hold', node: 'alice', resource: 'ip', reason: 'x', at: 0 } }],
  ] as const)
    test(`a dependant that is ${what} is not waited for: nobody touches it`, () => {
      const cluster = settled({ db: {}, web: { after: ['db'] } });
      const groups = { ...cluster.state.durable.groups, web: { ...cluster.group('web'), ...touch } };
      cluster.state = { ...cluster.state, durable: { ...cluster.state.durable, groups } };
      cluster.hangingStops.add('web');
      cluster.standby('alice');
      cluster.runFor(SOON_MS);
      equal(cluster.place('db'), 'bob');
    });

  test('a dependant that keeps running does not delay a release', () => {
    const cluster = settled({ db: { on: ['alice', 'carol'] }, web: { on: ['bob'], after: ['db'] } });
    cluster.standby('alice');
    cluster.runFor(SOON_MS);
    deepEqual(cluster.places, { db: 'carol', web: 'bob' });
    deepEqual(cluster.log.slice(2), ['-db alice', '+db carol']);
  });
});

test('the reason for a chain of waiting groups stays short, however long the chain is', () => {
  const names = Array.from({ length: 60 }, (_, index) => `g${index}`);
  const chain = Object.fromEntries(names.map((name, index) => [name, index === 0 ? {} : { after: [`g${index - 1}`] }]));
  const cluster = new ClusterWithAgents(ruled(chain));
  for (const node of cluster.agents.keys()) cluster.failingStarts.add(`g0/${node}`);
  cluster.runFor(SOON_MS);
  match(
    reasonOf(cluster, 'g59'),
    /^waits for g58, which is waiting \(for g57, which waits for g56, which waits for 55 others and in the end g0, which has failed \(carol/,
  );
  equal(reasonOf(cluster, 'g59').length < 500, true);
  cluster.failingStarts.clear();
  cluster.handle({ type: 'cleanup', group: 'g0' });
  cluster.runFor(60 * 300);
  deepEqual(
    cluster.log,
    names.map((name) => `+${name} ${name === 'g0' ? 'carol' : 'alice'}`),
  );
});

test('groups without constraints are unaffected', () => {
  const cluster = new ClusterWithAgents(config({ db: ['alice', 'bob'], web: ['bob'] }));
  cluster.runFor(SOON_MS);
  deepEqual(cluster.places, { db: 'alice', web: 'bob' });
  equal(reasonText({ rule: 'not-with', group: 'db', owner: null }).includes('db'), true);
});
