import { deepEqual, equal, partialDeepStrictEqual } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { successor } from '../../../messages/takeover.ts';
import { statusOf } from '../cluster-status.ts';
import { TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';
import { ruled, SOON_MS, settled, settledEverywhere, TAKEOVERS_MS } from '../testing/cluster-with-agents.ts';
import { rank } from './ranking.ts';

const near = (group: string) => ({ near: [{ group }] });
const away = (group: string) => ({ near: [{ group, not: true as const }] });
const claim = { claims: [{ group: 'app', renewal: null, seenForMs: TAKEOVER_MS }] };

describe('near', () => {
  test('outranks `prefer` and `on`, and uses the other group’s planned node even when claiming first', () => {
    const cluster = new TestCluster(ruled({ app: { ...near('db'), prefer: ['alice'] }, db: { on: ['carol', 'bob'] } }));
    deepEqual(cluster.report('alice', claim).grants, []);
    equal(cluster.report('carol', claim).grants.length, 1);
    partialDeepStrictEqual(cluster.decision?.reasons, [
      { rule: 'prefer', entry: 'near db', near: 'db', weight: 1000 },
      { rule: 'preference', position: 3 },
    ]);
  });

  test('a first start waits while a node probes the other group', () => {
    const cluster = new TestCluster(ruled({ app: { ...away('db'), on: ['alice', 'bob'] }, db: {} }));
    cluster.report('carol', { found: [] });
    deepEqual(cluster.report('bob', claim).grants, []);
    cluster.report('carol', { found: [{ group: 'db', resources: ['ip'] }] });
    equal(cluster.report('alice', claim).grants.length, 1);
  });

  test('two that lose their node together go to the node of the one without the rule', () => {
    const cluster = settled({ app: near('db'), db: { on: ['alice', 'carol', 'bob'] } });
    deepEqual(Object.values(statusOf(cluster.state, cluster.now).groups).map(successor), ['carol', 'carol']);
    cluster.kill('alice');
    cluster.runFor(TAKEOVERS_MS);
    deepEqual(cluster.places, { app: 'carol', db: 'carol' });
  });

  test('it follows a group that starts only after it, and one that runs with a third', () => {
    const places = { app: 'carol', db: 'carol' };
    deepEqual(settled({ app: near('db'), db: { on: ['carol', 'bob'], after: ['app'] } }).places, places);
    const led = settled({ app: near('db'), db: { with: ['disk'] }, disk: { on: ['carol'] } });
    deepEqual(led.places, { ...places, disk: 'carol' });
  });

  test('never blocks a start, and ignores a group that will not run', () => {
    deepEqual(settled({ app: { on: ['alice'], ...away('db') }, db: {} }).places, { app: 'alice', db: 'alice' });
    const cluster = settled({ app: near('db'), db: { on: ['carol'], after: ['disk'] }, disk: { on: [] } });
    equal(cluster.place('app'), 'alice');
  });

  test('an earlier entry outranks a later one, and the owner outranks them all', () => {
    const both = { near: [{ group: 'db' }, { group: 'cache' }] };
    const cluster = settled({ app: both, db: { on: ['carol', 'bob'] }, cache: { on: ['bob'] } });
    equal(cluster.place('app'), 'carol');
    cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'move' });
    cluster.runFor(SOON_MS);
    deepEqual(cluster.places, { app: 'carol', db: 'bob', cache: 'bob' });
    equal(rank(cluster.state, cluster.group('app'), cluster.now)[0]?.node, 'carol');
  });

  test('with `failback` it leaves the other group’s node only when that is up there', () => {
    const cluster = settled({ replica: { ...away('main'), failbackMs: 1_000 }, main: {} });
    deepEqual(cluster.places, { replica: 'bob', main: 'alice' });
    cluster.agent('bob').groupReports.set('main', { state: 'starting' });
    cluster.kill('alice');
    cluster.runFor(TAKEOVERS_MS);
    deepEqual(cluster.places, { replica: 'bob', main: 'bob' });
    cluster.agent('bob').groupReports.clear();
    cluster.runFor(SOON_MS);
    deepEqual(cluster.places, { replica: 'carol', main: 'bob' });
  });

  test('a primary goes to the node of its replica, which then leaves', () => {
    const cluster = settled({ main: near('replica'), replica: { ...away('main'), failbackMs: 1_000 } });
    deepEqual([cluster.place('main'), cluster.place('replica')], ['alice', 'bob']);
    cluster.kill('alice');
    cluster.runFor(TAKEOVERS_MS + 8_000);
    deepEqual([cluster.place('main'), cluster.place('replica')], ['bob', 'carol']);
  });

  test('groups whose constraints form a cycle converge', () => {
    const failbackMs = 1_000;
    const mutual = settled({ a: { prefer: ['alice'] }, b: { prefer: ['bob'] } });
    const config = ruled({ a: { ...near('b'), failbackMs }, b: { ...near('a'), failbackMs } });
    mutual.handle({ type: 'apply', config });
    mutual.runFor(8_000);
    deepEqual(mutual.log.slice(2), ['-a alice', '+a bob']);
    const chase = settled({
      a: { ...near('b'), failbackMs },
      b: { ...near('c'), failbackMs },
      c: { ...away('a'), failbackMs },
    });
    chase.runFor(8_000);
    chase.log.length = 0;
    chase.runFor(4_000);
    deepEqual(chase.log, []);
  });

  test('an everywhere group attracts the group to the nodes that serve it', () => {
    equal(
      settledEverywhere({ app: near('proxy'), proxy: { everywhere: true, on: ['bob', 'carol'] } }).place('app'),
      'bob',
    );
  });
});
