/** Refusals by a node emit one event, and another only when they change. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { ANY_START } from '../../../messages/refusals.ts';
import { REFUSAL_FORGET_MS } from '../../../schemas/limits.ts';
import { declare } from '../../../schemas/resources/index.ts';
import { ROUTES, RUNS_PREFLIGHT, RUNS_SCRIPTS, SUPPORTS_LINK_GRACE } from '../../../schemas/wire/capabilities.ts';
import { statusOf } from '../cluster-status.ts';
import { config, TestCluster } from '../testing/cluster.ts';

describe('refusals of a node', () => {
  const refusal = { group: 'db', resource: 'ip', reason: 'policy.yaml:3' };

  test('emit one event, make the node ineligible, and emit an event when they end', () => {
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

test('a node-wide refusal is emitted and shown once, and applies to every group', () => {
  const cluster = new TestCluster(config({ db: ['alice', 'bob'], web: ['alice', 'bob'] }));
  const idle = ['db', 'web'].map((group) => ({ group, resource: group }));
  const refusals = [ANY_START, ...idle].map((of) => ({ ...of, reason: 'no space left', ofNode: true }));
  cluster.report('alice', { refusals });
  deepEqual(
    cluster.events.map(({ code, group, params }) => [code, group, params?.reason]),
    [['node.refuses/all', undefined, 'no space left']],
  );
  const { nodes, groups } = statusOf(cluster.state, cluster.now);
  deepEqual(nodes.alice?.refusals, refusals.slice(0, 1));
  for (const { candidates } of Object.values(groups)) {
    const reasons = candidates.find(({ node }) => node === 'alice')?.reasons.filter(({ rule }) => rule === 'refuses');
    deepEqual(
      reasons?.map((reason) => reason.rule === 'refuses' && [reason.code, reason.detail]),
      [['node-unavailable', 'no space left']],
    );
  }
});

describe('non-critical resources that are missing on a node', () => {
  const reason = 'there is no such unit';
  const capabilities = [RUNS_PREFLIGHT];
  const lacks = (...ids: string[]) => ({
    lacks: [{ group: 'db', parts: ids.map((resource) => ({ resource, reason })) }],
  });
  const shown = ({ state, now }: TestCluster) =>
    statusOf(state, now).groups.db?.candidates.flatMap(({ node, eligible, lacks: of }) =>
      of ? [[node, eligible]] : [],
    );

  test('emit one event, leave the node eligible, and emit an event when they return', () => {
    const cluster = new TestCluster();
    cluster.report('bob', lacks('ip'));
    deepEqual(
      cluster.events.map(({ code, group, resource, params }) => [code, group, resource, params]),
      [['node.refuses/non-critical', 'db', 'ip', { reason }]],
    );
    deepEqual(shown(cluster), [['bob', true]]);
    cluster.report('bob', lacks('ip'));
    cluster.report('bob', { lacks: [] });
    deepEqual([cluster.eventKinds, shown(cluster)], [[], [['bob', true]]], 'an omitted group keeps its entries');
    cluster.report('bob', lacks());
    deepEqual([cluster.eventKinds, shown(cluster)], [['node.accepts'], []]);
  });

  test('do not resolve an alert about a refusal', () => {
    const cluster = new TestCluster();
    cluster.report('bob', { ...lacks('ip'), refusals: [{ group: 'db', resource: 'ip', reason: 'policy.yaml:3' }] });
    cluster.report('bob', lacks());
    deepEqual(cluster.eventKinds, []);
  });

  test('are cleared when the document drops them', () => {
    const cluster = new TestCluster();
    cluster.report('bob', lacks('gone'));
    deepEqual([cluster.eventKinds, shown(cluster)], [[], []]);
    cluster.report('bob', lacks('ip'));
    cluster.handle({ type: 'apply', config: config({ db: ['alice', 'carol'] }) });
    cluster.report('bob', { abilities: capabilities });
    deepEqual(cluster.eventKinds, ['node.accepts']);
  });

  test('are cleared when they run on the node', () => {
    const cluster = new TestCluster();
    cluster.report('alice', lacks('ip'));
    const epoch = cluster.claim('alice', {}, { abilities: capabilities }).grants[0]?.epoch ?? 0;
    const runs = (state: 'failed' | 'running') =>
      cluster.renew('alice', epoch, {
        abilities: capabilities,
        groups: [{ group: 'db', epoch, state: 'degraded', forMs: 0, resources: [{ id: 'ip', state }] }],
      });
    runs('failed');
    deepEqual(cluster.state.durable.nodes.alice?.lacks?.length, 1);
    runs('running');
    deepEqual([cluster.state.durable.nodes.alice?.lacks, cluster.eventKinds.includes('node.accepts')], [[], true]);
  });

  test('are cleared when the agent is downgraded to a version that does not report them', () => {
    const cluster = new TestCluster();
    cluster.report('bob', { ...lacks('ip'), abilities: capabilities });
    cluster.report('bob', { abilities: capabilities });
    deepEqual(shown(cluster), [['bob', true]]);
    cluster.report('bob');
    deepEqual([cluster.eventKinds, shown(cluster)], [['node.accepts'], []]);
  });
});

describe('alternating refusals', () => {
  const by = (reason: string) => ({ refusals: [{ group: 'db', resource: 'ip', reason }] });
  const emitted = (cluster: TestCluster) =>
    cluster.events.filter(({ kind }) => kind === 'node.refuses').map(({ params }) => params?.reason);

  test('emit one event each, however often they alternate', () => {
    const cluster = new TestCluster();
    const all: string[] = [];
    for (let turn = 0; turn < 200; turn++) {
      cluster.report('alice', by(turn % 2 === 0 ? 'busy' : 'timed out'));
      all.push(...emitted(cluster));
      cluster.wait(5_000);
    }
    deepEqual(all, ['busy', 'timed out']);
    deepEqual(cluster.state.durable.nodes.alice?.refusals, by('timed out').refusals, 'the latest refusal is stored');
    cluster.report('alice', by('no such device'));
    deepEqual(emitted(cluster), ['no such device']);
  });

  test('emit another event after a while, or after a report without refusals', () => {
    const cluster = new TestCluster();
    cluster.report('alice', by('busy'));
    cluster.wait(REFUSAL_FORGET_MS);
    cluster.report('alice', by('timed out'));
    cluster.report('alice', by('busy'));
    deepEqual(emitted(cluster), [], 'the refusal was active until just now');
    cluster.wait(REFUSAL_FORGET_MS);
    cluster.report('alice', by('timed out'));
    deepEqual(emitted(cluster), ['timed out']);
    cluster.report('alice', { refusals: [] });
    cluster.report('alice', by('timed out'));
    deepEqual(emitted(cluster), ['timed out']);
  });

  test('are deduplicated for each node separately', () => {
    const cluster = new TestCluster();
    cluster.report('alice', by('busy'));
    cluster.report('bob', by('busy'));
    deepEqual(emitted(cluster), ['busy']);
  });
});

test('a node whose agent does not support routes is ineligible for an address with routes, with a reason', () => {
  const plain = config({ db: ['alice', 'bob'] });
  const [db] = Object.values(plain.groups);
  ok(db !== undefined);
  const ip = declare({
    type: 'vip',
    address: '192.0.2.10/24',
    routes: [{ to: 'default', via: '192.0.2.1', table: 100 }],
  });
  const cluster = new TestCluster({ ...plain, groups: { db: { ...db, resources: [ip] } } });
  const emitted = cluster.report('alice', { revision: 0, abilities: [SUPPORTS_LINK_GRACE] }).config;
  deepEqual(emitted?.groups[0]?.resources, [declare({ type: 'vip', address: '192.0.2.10/24' })]);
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

test('a node whose agent does not support scripts is not sent them, and is ineligible for their group, with a reason', () => {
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
  const emitted = { abilities: [RUNS_SCRIPTS] };
  deepEqual(cluster.report('bob', { revision: 0, ...emitted }).config?.groups[0]?.resources, [ip, scripts]);
  equal(cluster.claim('bob', {}, emitted).grants.length, 1);
});
