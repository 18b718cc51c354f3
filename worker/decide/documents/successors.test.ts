import { deepEqual, equal } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { type Config, NO_RULES } from '../../../schemas/document/config.ts';
import { declare } from '../../../schemas/resources/index.ts';
import { config, TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';
import { formerNames } from './successors.ts';

const ALL = ['alice', 'bob', 'carol'];

/** Groups by name, each with its units. */
function documentOf(groups: Record<string, string>, on: readonly string[] = ALL): Config {
  const of = (name: string, units: string) => ({
    name,
    on,
    ...NO_RULES,
    resources: units.split(' ').map((unit) => declare({ type: 'service', unit: `${unit}.service` })),
  });
  return {
    ...config({}),
    groups: Object.fromEntries(Object.entries(groups).map(([name, units]) => [name, of(name, units)])),
  };
}

const documents: [string, Record<string, string>, Record<string, string>, Record<string, string>][] = [
  ['a group called otherwise', { db: 'a b' }, { database: 'a b' }, { database: 'db' }],
  ['one that has changed as well', { db: 'a b' }, { database: 'b c' }, { database: 'db' }],
  ['two that have changed names', { x: 'a', y: 'b' }, { x: 'b', y: 'a' }, { x: 'y', y: 'x' }],
  ['a name that is kept and has other resources', { db: 'a' }, { db: 'b' }, { db: 'db' }],
  ['two that are put together', { x: 'a', y: 'b c' }, { x: 'a b c' }, { x: 'x' }],
  ['one that is divided', { db: 'a b c' }, { one: 'a', two: 'b c' }, { two: 'db' }],
  ['one that is divided and keeps its name', { db: 'a b c' }, { db: 'a', two: 'b c' }, { db: 'db' }],
  ['a name that goes to another group', { x: 'a', y: 'b' }, { y: 'a' }, { y: 'x' }],
  ['groups that have nothing to do with each other', { x: 'a' }, { y: 'b' }, {}],
];

describe('matching the groups of a new document', () => {
  for (const [what, before, after, former] of documents)
    test(what, () => {
      const cluster = new TestCluster(documentOf(before));
      deepEqual(Object.fromEntries(formerNames(cluster.state, documentOf(after))), former);
    });

  test('a resource that a group has yet to release counts for its new group', () => {
    const cluster = new TestCluster(documentOf({ db: 'a b', log: 'c' }));
    const claims = ['db', 'log'].map((group) => ({ group, renewal: null, seenForMs: TAKEOVER_MS }));
    equal(cluster.report('alice', { claims }).grants.length, 2);
    cluster.handle({ type: 'apply', config: documentOf({ db: 'b', log: 'c a' }) });
    const next = documentOf({ log: 'a', mail: 'b' });
    deepEqual(Object.fromEntries(formerNames(cluster.state, next)), { log: 'log', mail: 'db' });
  });

  test('200 groups with 32 resources each are matched quickly', () => {
    const many = (prefix: string) =>
      documentOf(
        Object.fromEntries(
          Array.from({ length: 200 }, (_, n) => [
            `${prefix}${n}`,
            Array.from({ length: 32 }, (_, m) => `u${n}-${m}`).join(' '),
          ]),
        ),
      );
    const cluster = new TestCluster(many('a'));
    equal(formerNames(cluster.state, many('b')).get('b7'), 'a7');
  });
});

describe('a renamed group', () => {
  test('keeps its lease name and the state that operators have set', () => {
    const cluster = new TestCluster(documentOf({ db: 'a' }));
    const epoch = cluster.runOn('alice');
    cluster.handle({ type: 'pause', group: 'db', forMs: 60_000, reason: 'work' });
    cluster.handle({ type: 'apply', config: documentOf({ database: 'a' }) });
    const { lease, pause, id } = cluster.group('database');
    deepEqual([lease?.owner, lease?.epoch, pause?.reason, id], ['alice', epoch, 'work', 'db']);

    const reply = cluster.report('alice', { revision: 0, leases: [{ group: 'db', epoch, voters: 1 }] });
    deepEqual(
      reply.leases.map(({ group, verdict }) => [group, verdict]),
      [['db', 'renewed']],
    );
    deepEqual(
      reply.config?.groups.map(({ name, label }) => [name, label]),
      [['db', 'database']],
    );
    deepEqual(
      cluster.report('bob').observed.map(({ group }) => group),
      ['db'],
    );
    cluster.report('alice', {
      leases: [{ group: 'db', epoch, voters: 1 }],
      events: [{ id: 'e1', kind: 'resource.failed', severity: 'error', agoMs: 0, group: 'db', detail: 'x' }],
    });
    equal(cluster.events.find(({ kind }) => kind === 'resource.failed')?.group, 'database');
  });

  test('leaves its old name to another group, whose lease has a name of its own', () => {
    const cluster = new TestCluster(documentOf({ db: 'a' }));
    const epoch = cluster.runOn('alice');
    cluster.handle({ type: 'apply', config: documentOf({ database: 'a', db: 'b' }) });
    equal(cluster.group('db').id, 'db-2');
    equal(cluster.group('db').lease, null);
    const claim = { group: 'db-2', renewal: null, seenForMs: TAKEOVER_MS };
    deepEqual(
      cluster.report('bob', { claims: [claim] }).grants.map(({ group, epoch: first }) => [group, first]),
      [['db-2', 1]],
    );
    deepEqual(
      cluster.report('alice', { leases: [{ group: 'db', epoch, voters: 1 }] }).leases.map(({ verdict }) => verdict),
      ['renewed'],
    );
    // Epochs are reported by lease name, so they do not suggest stale data.
    cluster.report('carol', { epochs: { db: epoch, 'db-2': 1 } });
    equal(cluster.state.durable.restored, null);
  });

  test('that was removed frees its name for a new group, and stays until it is released', () => {
    const cluster = new TestCluster(documentOf({ x: 'a', y: 'b' }));
    const { grants } = cluster.report('alice', {
      claims: ['x', 'y'].map((group) => ({ group, renewal: null, seenForMs: TAKEOVER_MS })),
    });
    equal(grants.length, 2);
    cluster.handle({ type: 'apply', config: documentOf({ y: 'a' }) });
    deepEqual([cluster.group('y').id, cluster.group('y-before').id], ['x', 'y']);
    const leases = ['x', 'y'].map((group) => ({ group, epoch: 1, voters: 1 }));
    const { leases: answers } = cluster.report('alice', { leases });
    deepEqual(
      answers.map((answer) => (answer.verdict === 'renewed' ? answer.order : answer.verdict)),
      ['run', 'release'],
    );
    cluster.report('alice', { leases: leases.slice(0, 1), releases: [{ group: 'y', epoch: 1 }] });
    equal(cluster.state.durable.groups['y-before'], undefined);
  });
});
