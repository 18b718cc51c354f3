/** What a node refuses to run: told once, and again only when it is news. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { reasonText } from '../../../messages/reasons.ts';
import { ANY_START } from '../../../messages/refusals.ts';
import { REFUSAL_FORGET_MS } from '../../../schemas/limits.ts';
import { declare } from '../../../schemas/resources/index.ts';
import { EXAMINES, KNOWS_PATIENCE, ROUTES, RUNS_SCRIPTS } from '../../../schemas/wire/abilities.ts';
import { statusOf } from '../cluster-status.ts';
import { config, TestCluster } from '../testing/cluster.ts';

describe('refusals of a node', () => {
  const refusal = { group: 'db', resource: 'ip', reason: 'policy.yaml:3' };

  test('are told once, stand against it, and their end is told', () => {
    const cluster = new TestCluster();
    cluster.report('alice', { refusals: [refusal] });
    deepEqual(cluster.eventKinds, ['node.refuses']);
    cluster.report('alice', { refusals: [refusal] });
    deepEqual(cluster.eventKinds, []);
    deepEqual(cluster.claim('alice').grants, []);
    match(
      cluster.report('alice', { claims: [{ group: 'db', renewal: null, seenForMs: 0 }] }).refused[0]?.reason ?? '',
      /policy/,
    );
    cluster.report('alice', { refusals: [] });
    deepEqual(cluster.eventKinds, ['node.accepts']);
    equal(cluster.claim('alice').grants.length, 1);
  });
});

test('what a node refuses as a whole is told and shown once, and stands against it in each group', () => {
  const cluster = new TestCluster(config({ db: ['alice', 'bob'], web: ['alice', 'bob'] }));
  const idle = ['db', 'web'].map((group) => ({ group, resource: group }));
  const refusals = [ANY_START, ...idle].map((of) => ({ ...of, reason: 'no space left', ofNode: true }));
  cluster.report('alice', { refusals });
  deepEqual(
    cluster.events.map(({ kind, group, detail }) => [kind, group, detail]),
    [['node.refuses', undefined, 'could start nothing: no space left']],
  );
  const { nodes, groups } = statusOf(cluster.state, cluster.now);
  deepEqual(nodes.alice?.refusals, refusals.slice(0, 1));
  for (const { candidates } of Object.values(groups)) {
    const reasons = candidates.find(({ node }) => node === 'alice')?.reasons.filter(({ rule }) => rule === 'refuses');
    deepEqual(
      reasons?.map((reason) => reasonText(reason, { group: 'db', node: 'alice' })),
      ['could start nothing: no space left'],
    );
  }
});

describe('parts that a node would run its groups without', () => {
  const reason = 'there is no such unit';
  const abilities = [EXAMINES];
  const lacks = (...ids: string[]) => ({
    lacks: [{ group: 'db', parts: ids.map((resource) => ({ resource, reason })) }],
  });
  const shown = ({ state, now }: TestCluster) =>
    statusOf(state, now).groups.db?.candidates.flatMap(({ node, eligible, lacks: of }) =>
      of ? [[node, eligible]] : [],
    );

  test('are told once, keep nothing away, and their end is told', () => {
    const cluster = new TestCluster();
    cluster.report('bob', lacks('ip'));
    deepEqual(
      cluster.events.map(({ kind, group, resource, detail }) => [kind, group, resource, detail]),
      [['node.refuses', 'db', 'ip', `db would run there without it: ${reason}`]],
    );
    deepEqual(shown(cluster), [['bob', true]]);
    cluster.report('bob', lacks('ip'));
    cluster.report('bob', { lacks: [] });
    deepEqual(
      [cluster.eventKinds, shown(cluster)],
      [[], [['bob', true]]],
      'of a group that is not named nothing is said',
    );
    cluster.report('bob', lacks());
    deepEqual([cluster.eventKinds, shown(cluster)], [['node.accepts'], []]);
  });

  test('end no alarm about what the node refuses', () => {
    const cluster = new TestCluster();
    cluster.report('bob', { ...lacks('ip'), refusals: [{ group: 'db', resource: 'ip', reason: 'policy.yaml:3' }] });
    cluster.report('bob', lacks());
    deepEqual(cluster.eventKinds, []);
  });

  test('are forgotten with the document that asked for them', () => {
    const cluster = new TestCluster();
    cluster.report('bob', lacks('gone'));
    deepEqual([cluster.eventKinds, shown(cluster)], [[], []]);
    cluster.report('bob', lacks('ip'));
    cluster.handle({ type: 'apply', config: config({ db: ['alice', 'carol'] }) });
    cluster.report('bob', { abilities });
    deepEqual(cluster.eventKinds, ['node.accepts']);
  });

  test('are over when the group runs there with them', () => {
    const cluster = new TestCluster();
    cluster.report('alice', lacks('ip'));
    const epoch = cluster.claim('alice', {}, { abilities }).grants[0]?.epoch ?? 0;
    const runs = (state: 'failed' | 'running') =>
      cluster.renew('alice', epoch, {
        abilities,
        groups: [{ group: 'db', epoch, state: 'degraded', forMs: 0, resources: [{ id: 'ip', state }] }],
      });
    runs('failed');
    deepEqual(cluster.state.durable.nodes.alice?.lacks?.length, 1);
    runs('running');
    deepEqual([cluster.state.durable.nodes.alice?.lacks, cluster.eventKinds.includes('node.accepts')], [[], true]);
  });

  test('are forgotten when the package there goes back to a version that tells of none', () => {
    const cluster = new TestCluster();
    cluster.report('bob', { ...lacks('ip'), abilities });
    cluster.report('bob', { abilities });
    deepEqual(shown(cluster), [['bob', true]]);
    cluster.report('bob');
    deepEqual([cluster.eventKinds, shown(cluster)], [['node.accepts'], []]);
  });
});

describe('refusals that take turns', () => {
  const by = (reason: string) => ({ refusals: [{ group: 'db', resource: 'ip', reason }] });
  const told = (cluster: TestCluster) =>
    cluster.events.filter(({ kind }) => kind === 'node.refuses').map(({ detail }) => detail);

  test('are told once each, however often they change', () => {
    const cluster = new TestCluster();
    const all: string[] = [];
    for (let turn = 0; turn < 200; turn++) {
      cluster.report('alice', by(turn % 2 === 0 ? 'busy' : 'timed out'));
      all.push(...told(cluster));
      cluster.wait(5_000);
    }
    deepEqual(all, ['busy', 'timed out']);
    deepEqual(cluster.state.durable.nodes.alice?.refusals, by('timed out').refusals, 'the present one stands');
    cluster.report('alice', by('no such device'));
    deepEqual(told(cluster), ['no such device']);
  });

  test('are told again after a while, or when nothing was refused meanwhile', () => {
    const cluster = new TestCluster();
    cluster.report('alice', by('busy'));
    cluster.wait(REFUSAL_FORGET_MS);
    cluster.report('alice', by('timed out'));
    cluster.report('alice', by('busy'));
    deepEqual(told(cluster), [], 'it stood until a moment ago');
    cluster.wait(REFUSAL_FORGET_MS);
    cluster.report('alice', by('timed out'));
    deepEqual(told(cluster), ['timed out']);
    cluster.report('alice', { refusals: [] });
    cluster.report('alice', by('timed out'));
    deepEqual(told(cluster), ['timed out']);
  });

  test('of one node are no news of another', () => {
    const cluster = new TestCluster();
    cluster.report('alice', by('busy'));
    cluster.report('bob', by('busy'));
    deepEqual(told(cluster), ['busy']);
  });
});

test('a node whose agent knows no routes gets no address with routes, and says why', () => {
  const plain = config({ db: ['alice', 'bob'] });
  const [db] = Object.values(plain.groups);
  ok(db !== undefined);
  const ip = declare({
    type: 'vip',
    address: '192.0.2.10/24',
    routes: [{ to: 'default', via: '192.0.2.1', table: 100 }],
  });
  const cluster = new TestCluster({ ...plain, groups: { db: { ...db, resources: [ip] } } });
  const told = cluster.report('alice', { revision: 0, abilities: [KNOWS_PATIENCE] }).config;
  deepEqual(told?.groups[0]?.resources, [declare({ type: 'vip', address: '192.0.2.10/24' })]);
  deepEqual(cluster.claim('alice').grants, []);
  const { candidates = [] } = statusOf(cluster.state, cluster.now).groups.db ?? {};
  const refusal = candidates.find(({ node }) => node === 'alice')?.reasons.find(({ rule }) => rule === 'refuses');
  deepEqual(refusal, {
    rule: 'refuses',
    code: 'agent-too-old',
    resource: 'vip-192.0.2.10',
    detail: 'its agent knows no routes and rules of an address; upgrade it',
  });
  const known = cluster.report('bob', { revision: 0, abilities: [ROUTES] }).config;
  deepEqual(known?.groups[0]?.resources, [ip]);
  equal(cluster.claim('bob', {}, { abilities: [ROUTES] }).grants.length, 1);
});

test('a node whose agent runs no scripts is not told of them, does not get their group, and says why', () => {
  const plain = config({ db: ['alice', 'bob'] });
  const [db] = Object.values(plain.groups);
  ok(db !== undefined);
  const [ip, scripts] = [
    declare({ type: 'vip', address: '192.0.2.10/24' }),
    declare({ type: 'script', onStart: 'tell' }),
  ];
  const cluster = new TestCluster({ ...plain, groups: { db: { ...db, resources: [ip, scripts] } } });
  deepEqual(cluster.report('alice', { revision: 0 }).config?.groups[0]?.resources, [ip]);
  deepEqual(cluster.claim('alice').grants, []);
  const { candidates = [] } = statusOf(cluster.state, cluster.now).groups.db ?? {};
  const refusal = candidates.find(({ node }) => node === 'alice')?.reasons.find(({ rule }) => rule === 'refuses');
  match(JSON.stringify(refusal), /"resource":"scripts".*neither `onStart` nor `onStop`.*upgrade it/);
  const told = { abilities: [RUNS_SCRIPTS] };
  deepEqual(cluster.report('bob', { revision: 0, ...told }).config?.groups[0]?.resources, [ip, scripts]);
  equal(cluster.claim('bob', {}, told).grants.length, 1);
});
