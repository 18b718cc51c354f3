import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { type Config, NO_RULES } from '../../../schemas/document/config.ts';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import { needDeclaration } from '../../../schemas/resources/conditions.ts';
import { DEFAULT_POLICY } from '../../../schemas/resources/index.ts';
import { REPORTS_NEEDS, RESTARTS_FEWEST, TRANSFERS_RESOURCES } from '../../../schemas/wire/capabilities.ts';
import { withDurable } from '../model/records.ts';
import { config, TestCluster } from '../testing/cluster.ts';
import { ruled, settled } from '../testing/cluster-with-agents.ts';
import { clusterRunning, documentOf, renewals, running } from '../testing/exclusive-keys.ts';
import { planChange } from './plan.ts';

const PACE = { everyMs: 1_000, timeoutMs: 1_000, fall: 1, rise: 2 };
const before = config({ db: ['alice', 'bob'] });
const db = before.groups.db ?? { name: 'db', on: [], resources: [], ...NO_RULES };
const with_ = (change: Partial<typeof db>): Config => ({ ...before, groups: { db: { ...db, ...change } } });
const mail = { type: 'vip', id: 'mail', address: '192.0.2.11/24', times: {}, policy: DEFAULT_POLICY } as const;

const changes: [what: string, next: Config, effect: string, detail: RegExp, group?: string][] = [
  ['a group that stays as it is', before, 'unchanged', /no change/],
  ['a group that leaves', config({}), 'removed', /alice stops it/],
  ['an owner that is not listed any more', config({ db: ['bob'] }), 'moves', /alice.*starts on bob/],
  ['another order of nodes', config({ db: ['bob', 'alice'] }), 'settings', /no restart/],
  ['an added resource', with_({ resources: [...db.resources, mail] }), 'settings', /^alice starts mail; no restart$/],
  ['a removed resource', with_({ resources: [] }), 'settings', /^alice stops ip; no restart$/],
  [
    'another id of a resource',
    with_({ resources: db.resources.map((one) => ({ ...one, id: 'address' })) }),
    'restarts',
    /^alice restarts address$/,
  ],
  ['another address', with_({ resources: [{ ...mail, id: 'ip' }] }), 'restarts', /^alice restarts ip$/],
  [
    'other times of a resource',
    with_({ resources: db.resources.map((one) => ({ ...one, times: { stopMs: 5_000 } })) }),
    'settings',
    /no restart/,
  ],
  [
    'another failure policy of a resource',
    with_({ resources: db.resources.map((one) => ({ ...one, policy: { ...DEFAULT_POLICY, onFail: 'hold' } })) }),
    'settings',
    /no restart/,
  ],
  [
    'another patience with the link of an address',
    with_({ resources: db.resources.map((one) => ({ ...one, patienceMs: 5_000 })) }),
    'settings',
    /no restart/,
  ],
  [
    'the interface of an address on another node',
    with_({ resources: db.resources.map((one) => ({ ...one, interfaces: { bob: 'eth0' } })) }),
    'settings',
    /no restart/,
  ],
  [
    'the same in another order of keys',
    with_({ resources: db.resources.map((one) => Object.fromEntries(Object.entries(one).toReversed()) as typeof one) }),
    'unchanged',
    /no change/,
  ],
  [
    'that it requires the uplink',
    with_({ requires: 'uplink' }),
    'settings',
    /^no restart; from now on it stops when its node loses the coordinator$/,
  ],
  [
    'that it demands a watchdog, which its owner lacks',
    with_({ fence: 'watchdog' }),
    'settings',
    /^no restart; from now on it starts only on nodes with a watchdog; alice, .* has none: it keeps running there$/,
  ],
  [
    'that its node is reset always',
    with_({ fence: 'watchdog', resetAlways: true }),
    'settings',
    /only on nodes with a watchdog; .*; from now on its node is reset whenever its lease ends without/,
  ],
  ['other lease timing', { ...before, timing: LEASE_PROFILES.wan }, 'settings', /next renewal; no restart/, '*'],
];
for (const [what, next, effect, detail, group = 'db'] of changes)
  test(`${what} is planned as ${effect}`, () => {
    const cluster = TestCluster.running('alice', before);
    const plan = planChange(cluster.state, 'old\n', 'new\n', next);
    const found = plan.effects.find((one) => one.group === group);
    equal(found?.effect, effect);
    match(found?.detail ?? '', detail);
  });

test('the plan recognises renamed groups, and resources that change their group', () => {
  const [ip] = db.resources;
  const other = { ...NO_RULES, on: ['alice', 'bob'] };
  const shop = {
    ...before,
    groups: { db: { ...db, resources: [ip, mail] }, web: { ...other, name: 'web', resources: [] } },
  } as Config;
  const cluster = TestCluster.running('alice', shop);
  const next = {
    ...before,
    groups: {
      database: { ...other, name: 'database', resources: [ip] },
      web: { ...other, name: 'web', resources: [mail] },
    },
  } as Config;
  deepEqual(
    planChange(cluster.state, 'old\n', 'new\n', next).effects.map(({ group, detail }) => [group, detail]),
    [
      ['database', 'renamed from db; mail moves from db to web; alice stops mail; no restart'],
      ['web', 'mail moves from db to web; mail changed; it does not run now'],
    ],
  );
  const renamed = planChange(cluster.state, '', 'x', {
    ...next,
    groups: { database: { ...db, name: 'database', resources: [ip, mail] } },
  } as Config);
  deepEqual(
    renamed.effects.map(({ group, effect, detail }) => [group, effect, detail]),
    [
      ['web', 'removed', 'does not run'],
      ['database', 'settings', 'renamed from db; no restart'],
    ],
  );
});

test('a group may move to a node where it failed if the document corrects the failed resource', () => {
  const cluster = clusterRunning({ web: 'alice bob: nginx mysql' }, { alice: ['web'] });
  const why = { resource: 'mysql', severity: 'hard', reason: 'no such file' } as const;
  const failure = { ...why, at: 0, count: 1, until: 1e15 };
  const { web } = cluster.state.durable.groups;
  if (web === undefined) throw new Error('no group');
  const state = withDurable(cluster.state, { groups: { web: { ...web, failures: { bob: failure } } } });
  const planned = (web: string) => planChange(state, '', 'x', documentOf({ web })).effects[0]?.detail ?? '';
  match(planned('bob: nginx'), /stops there, starts on bob$/);
  match(planned('bob: nginx mysql'), /cannot start elsewhere yet: bob .*no such file/);
});

test('a resource does not keep running if its new group leaves the node or is stopped', () => {
  const cluster = clusterRunning({ db: 'alice: mysql', web: 'alice bob: nginx' }, { alice: ['db', 'web'] });
  cluster.report('alice', { abilities: [TRANSFERS_RESOURCES], leases: renewals(['db', 'web']) });
  const planned = (on: string) =>
    planChange(cluster.state, '', 'x', documentOf({ web: `${on}: nginx mysql` })).effects.map(({ detail }) => detail);
  deepEqual(planned('alice bob'), [
    'mysql moves from db to web; nothing stops',
    'mysql moves from db to web; no restart',
  ]);
  deepEqual(planned('bob'), [
    'mysql moves from db to web; alice stops it',
    'mysql moves from db to web; alice is no longer in its `on` list: stops there, starts on bob',
  ]);
  match(planned('dave')[1] ?? '', /stops there, and cannot start elsewhere yet: dave .*has not joined$/);
  cluster.handle({ type: 'group-stop', group: 'web', operation: 'o' });
  deepEqual(planned('alice bob'), [
    'mysql moves from db to web; alice stops it',
    'mysql moves from db to web; mysql changed; an operator has stopped the group: it stays down',
  ]);
});

test('a new group is planned first-start on its first node', () => {
  const cluster = new TestCluster(before);
  const plan = planChange(cluster.state, '', 'x', config({ db: ['alice', 'bob'], web: ['bob'] }));
  match(plan.effects.find(({ group }) => group === 'web')?.detail ?? '', /starts on bob/);
});

test('a group that never had an owner is planned where it runs already, as its nodes report', () => {
  const shop = with_({ resources: [...db.resources, mail] });
  const cluster = new TestCluster(shop);
  const planned = () => planChange(cluster.state, '', 'x', before).effects[0]?.detail;
  equal(planned(), 'mail changed; it does not run now');
  cluster.report('bob', { found: [{ group: 'db', resources: ['mail'] }] });
  equal(planned(), 'mail changed; it does not run now', 'the group has it no more');
  cluster.report('bob', { found: [{ group: 'db', resources: ['ip', 'mail'] }] });
  equal(planned(), 'mail changed; ip of it runs on bob already, to be taken over there as it is');
});

test('disruptive effects come first, and an identical text changes nothing', () => {
  const cluster = new TestCluster(config({ db: ['alice'], web: ['alice'] }));
  const plan = planChange(cluster.state, 'a: 1\n', 'a: 1', config({ db: ['alice'] }));
  deepEqual(
    plan.effects.map(({ effect }) => effect),
    ['removed', 'unchanged'],
  );
  equal(plan.changed, false);
});

type Rules = Parameters<typeof ruled>[0];
const rules: [what: string, before: Rules, change: Rules, effect: string, detail: RegExp][] = [
  [
    'a group that is to run with another',
    { db: { on: ['bob'] }, web: {} },
    { web: { with: ['db'] } },
    'moves',
    /^it runs with db, which is on bob: stops on alice, starts on bob$/,
  ],
  [
    'a group that is to be apart from another',
    { db: {}, web: {} },
    { web: { apart: ['db'] } },
    'moves',
    /^it is kept apart from db, which runs here; bob can take it: stops on alice, starts on bob$/,
  ],
  [
    'a group that is to be apart and has nowhere to go',
    { db: { on: ['alice', 'bob'] }, web: { on: ['alice'] } },
    { web: { on: ['alice'], apart: ['db'] } },
    'settings',
    /^no restart$/,
  ],
  [
    'a group that is to come after another',
    { db: {}, web: {} },
    { web: { after: ['db'] } },
    'settings',
    /^no restart$/,
  ],
  [
    'a group that is to go back to a better node',
    { db: {} },
    { db: { prefer: ['carol'], failbackMs: 600_000 } },
    'settings',
    /^no restart; moves to carol when that has been able to run it for 10m \(failback\)$/,
  ],
  [
    'a new group that runs with another, after a third',
    { db: {}, log: {} },
    { web: { with: ['db'], after: ['log'] } },
    'created',
    /^starts where db runs, once log is up$/,
  ],
  [
    'a new group that prefers a node',
    { db: {} },
    { web: { prefer: ['carol'] } },
    'created',
    /^starts on carol, or on the next of its nodes that can$/,
  ],
  [
    'a new group that is to be apart from others',
    { db: {}, log: {} },
    { web: { apart: ['db', 'log'] } },
    'created',
    /nodes that can, never beside db or log$/,
  ],
];
for (const [what, before, change, effect, detail] of rules)
  test(`${what} is planned as ${effect}`, () => {
    const cluster = settled(before);
    const next = ruled({ ...before, ...change });
    const [group = ''] = Object.keys(change);
    const found = planChange(cluster.state, 'old\n', 'new\n', next).effects.find((one) => one.group === group);
    equal(found?.effect, effect);
    match(found?.detail ?? '', detail);
    const text = cluster.places[group];
    cluster.handle({ type: 'apply', config: next });
    cluster.runFor(2_000);
    equal(cluster.place(group) === text, effect === 'settings', 'and so it comes');
  });

test('a new group that no node can start is planned with the reasons', () => {
  const cluster = new TestCluster(config({}));
  for (const node of ['alice', 'bob']) cluster.report(node, { fuse: { kind: 'guard' } });
  const wanted = config({ db: ['alice', 'bob'] });
  const next = { ...wanted, groups: { db: { ...wanted.groups.db, fence: 'watchdog' } } } as Config;
  match(planChange(cluster.state, '', 'x', next).effects[0]?.detail ?? '', /^cannot start yet: alice has no watchdog/);
  cluster.handle({ type: 'node-standby', node: 'alice', operation: 'o' });
  match(planChange(cluster.state, '', 'x', wanted).effects[0]?.detail ?? '', /^starts on bob/);
});

test('a new group with needs is placed by the preflight results', () => {
  const cluster = new TestCluster(config({}));
  for (const node of ['alice', 'bob']) cluster.report(node, { abilities: [REPORTS_NEEDS] });
  const wanted = config({ db: ['alice', 'bob'] });
  const needs = [needDeclaration.parse({ kind: 'service', unit: 'haproxy.service', ...PACE })];
  const next = { ...wanted, groups: { db: { ...wanted.groups.db, needs } } } as Config;
  const unmet = [{ need: 'service haproxy', reason: 'haproxy.service is inactive' }];
  const planned = (...lacking: string[]) => {
    const judged = (node: string) => ({ refusals: [], lacks: [], unmet: lacking.includes(node) ? unmet : [] });
    const preflight = new Map(['alice', 'bob'].map((node) => [node, new Map([['db', judged(node)]])]));
    return planChange(cluster.state, '', 'x', next, preflight).effects[0]?.detail ?? '';
  };
  match(planned(), /^starts on alice/);
  match(planned('alice'), /^starts on bob/);
  match(planned('alice', 'bob'), /^cannot start yet: no node meets its needs$/);
});

test('splitting or merging groups interrupts no resource', () => {
  const one = documentOf({ db: 'alice bob: disk mysql' });
  const two = documentOf({ db: 'alice bob: disk', sql: 'alice bob: mysql' });
  const planned = (before: Config, next: Config) => {
    const cluster = new TestCluster(before);
    running(cluster, 'alice', Object.keys(before.groups));
    cluster.report('alice', { abilities: [TRANSFERS_RESOURCES] });
    return planChange(cluster.state, '', 'x', next).effects;
  };
  const split = planned(one, two).find(({ group }) => group === 'sql');
  equal(split?.detail, 'mysql moves from db to sql; keeps running on alice');
  const merged = planned(two, one).map(({ effect, interrupts }) => [effect, interrupts ?? false]);
  deepEqual(merged, [
    ['removed', false],
    ['settings', false],
  ]);
  const gone = planned(two, documentOf({ db: 'alice bob: disk' })).find(({ group }) => group === 'sql');
  deepEqual([gone?.effect, gone?.interrupts], ['removed', true]);
});

test('a paused group is stopped or restarted when the pause ends', () => {
  const cluster = TestCluster.running('alice', before);
  cluster.handle({ type: 'pause', group: 'db', forMs: 60_000, reason: 'a new disk' });
  const detailOf = (next: Config) => planChange(cluster.state, 'a', 'b', next).effects[0]?.detail ?? '';
  match(detailOf(config({})), /^alice stops it; not yet: the group is paused until .*a new disk/);
  match(detailOf(with_({ resources: [] })), /^alice stops ip; no restart; not yet: the group is paused until/);
  equal(detailOf(with_({ requires: 'uplink' })).includes('not yet'), false);
});

test('only dependent resources restart; an older agent restarts all from the first difference', () => {
  const all = ['ip', 'disk', 'web'] as const;
  const members = {
    ip: mail,
    old: { ...mail, id: 'old', address: '192.0.2.12/24' },
    disk: { ...mail, type: 'ocf', id: 'disk', agent: 'heartbeat:Filesystem', params: {} },
    web: { ...mail, type: 'service', id: 'web', unit: 'nginx.service' },
  };
  const of = (...names: (keyof typeof members)[]) =>
    with_({ resources: names.map((name) => members[name]) } as unknown as Partial<typeof db>);
  const planned = (before: Config, next: Config, capabilities: string[]) => {
    const cluster = new TestCluster(before);
    running(cluster, 'alice', ['db']);
    cluster.report('alice', { abilities: capabilities, leases: renewals(['db']) });
    return planChange(cluster.state, 'a', 'b', next).effects.map(({ effect, detail, interrupts }) => [
      effect,
      detail,
      interrupts,
    ]);
  };
  const fewest = [RESTARTS_FEWEST];
  deepEqual(planned(of('old', ...all), of(...all), fewest), [['settings', 'alice stops old; no restart', true]]);
  deepEqual(planned(of('old', ...all), of(...all), []), [
    ['restarts', 'alice stops old, restarts mail and disk and web', true],
  ]);
  deepEqual(planned(of(...all), of('ip', 'web'), fewest), [['restarts', 'alice stops disk, restarts web', true]]);
  deepEqual(planned(of('ip', 'web'), of('old', 'ip', 'web'), fewest), [
    ['settings', 'alice starts old; no restart', false],
  ]);
  deepEqual(planned(of('ip', 'web'), of('web', 'ip'), fewest), [['settings', 'no restart', undefined]]);
});
