/** A document moves a volume out of the running group `db` into `data`. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import type { Config, GroupConfig } from '../../../schemas/document/config.ts';
import { declare } from '../../../schemas/resources/index.ts';
import {
  DEFERS_STARTS,
  RESTARTS_FEWEST,
  RUNS_EVERYWHERE,
  TRANSFERS_RESOURCES,
} from '../../../schemas/wire/capabilities.ts';
import { isLaterRevision } from '../../../schemas/wire/revisions.ts';
import { statusOf } from '../cluster-status.ts';
import { planChange } from '../documents/plan.ts';
import { revisionFor } from '../leases/exclusive-keys.ts';
import { config, TestCluster } from '../testing/cluster.ts';
import { group, renewals, running, runs } from '../testing/exclusive-keys.ts';
import { simulate } from '../testing/forecast.ts';
import { awaitedGroups } from './prerequisites.ts';

const volume = declare({ type: 'ocf', id: 'volume', agent: 'heartbeat:Filesystem', params: {} });
const db = group('db', ['alice'], ['mysql']);
const data = group('data', ['bob'], ['backup']);
const CURRENT = [RESTARTS_FEWEST, DEFERS_STARTS];

const documentOf = (...groups: GroupConfig[]): Config => ({
  ...config({}),
  groups: Object.fromEntries(groups.map((one) => [one.name, one])),
});
const JOINED = documentOf({ ...db, resources: [volume, ...db.resources] }, data);
const moved = (rules: Partial<GroupConfig> = { after: ['data'] }, ...more: GroupConfig[]) =>
  documentOf({ ...db, ...rules }, { ...data, resources: [...data.resources, volume] }, ...more);

function clusterWith(capabilities = CURRENT): TestCluster {
  const cluster = new TestCluster(JOINED);
  running(cluster, 'alice', ['db']);
  running(cluster, 'bob', ['data']);
  cluster.report('alice', { abilities: capabilities, leases: renewals(['db']) });
  return cluster;
}

function isDeferred(cluster: TestCluster, capabilities = CURRENT): boolean {
  const reply = cluster.report('alice', { abilities: capabilities, revision: 0, leases: renewals(['db']) });
  return reply.config?.groups.find(({ name }) => name === 'db')?.startsDeferred === true;
}

function aliceStopsVolume(cluster: TestCluster, capabilities = CURRENT): void {
  const groups = [{ ...runs(cluster, 'alice', 'db'), state: 'starting' as const }];
  cluster.reportWithoutEpochs('alice', { abilities: capabilities, leases: renewals(['db']), groups });
}

const bobStartsVolume = (cluster: TestCluster) =>
  cluster.report('bob', { leases: renewals(['data']), groups: [runs(cluster, 'bob', 'data')] });
const shown = (cluster: TestCluster) => statusOf(cluster.state, cluster.now).groups.db;

test('the owner defers its starts until the other group runs the volume, and then gets a later configuration', () => {
  const cluster = clusterWith();
  cluster.handle({ type: 'apply', config: moved() });
  equal(isDeferred(cluster), true);
  aliceStopsVolume(cluster);
  equal(isDeferred(cluster), true);
  equal(shown(cluster)?.state, 'starting');
  equal(shown(cluster)?.reasonCode, 'waits-for');
  match(shown(cluster)?.reason ?? '', /data, .*starting .*from db/);
  const deferring = revisionFor(cluster.state, 'alice');
  bobStartsVolume(cluster);
  equal(isDeferred(cluster), false);
  equal(isLaterRevision(revisionFor(cluster.state, 'alice'), deferring), true);
});

test('a report of the volume does not count while its old group has it', () => {
  const cluster = clusterWith();
  cluster.handle({ type: 'apply', config: moved() });
  bobStartsVolume(cluster);
  equal(isDeferred(cluster), true);
});

test('a paused group without the volume keeps the other one waiting, and status says so', () => {
  const cluster = clusterWith();
  cluster.handle({ type: 'pause', group: 'data', forMs: 60_000, reason: 'work' });
  cluster.handle({ type: 'apply', config: moved() });
  aliceStopsVolume(cluster);
  equal(isDeferred(cluster), true);
  equal(shown(cluster)?.state, 'waiting');
  equal(shown(cluster)?.reasonCode, 'waits-for');
  match(shown(cluster)?.reason ?? '', /data.*paused/);
});

test('a group that is released meanwhile is not granted again', () => {
  const cluster = clusterWith();
  cluster.handle({ type: 'pause', group: 'data', forMs: 60_000, reason: 'work' });
  cluster.handle({ type: 'apply', config: moved() });
  cluster.report('alice', { abilities: CURRENT, releases: [{ group: 'db', epoch: 1 }] });
  deepEqual(cluster.claim('alice').grants, []);
  cluster.handle({ type: 'resume', group: 'data' });
  bobStartsVolume(cluster);
  equal(cluster.claim('alice').grants.length, 1);
});

test('an optional order does not keep the group from its next owner while the lease of a dead one covers the volume', () => {
  const cluster = clusterWith();
  cluster.handle({ type: 'apply', config: moved({ looselyAfter: [{ group: 'data', optional: true }] }) });
  deepEqual(awaitedGroups(cluster.state, cluster.group(), cluster.now), ['data']);
  cluster.wait(60_000, ['bob', 'carol']);
  deepEqual(awaitedGroups(cluster.state, cluster.group(), cluster.now), []);
});

test('for an everywhere group the instance on the owner counts, or any instance once the owner is dead', () => {
  const everywhere: GroupConfig = { ...group('all', ['alice', 'carol'], []), resources: [volume], everywhere: true };
  const capabilities = [...CURRENT, RUNS_EVERYWHERE];
  const cluster = clusterWith(capabilities);
  cluster.report('carol', { abilities: capabilities });
  cluster.handle({ type: 'apply', config: documentOf({ ...db, after: ['all'] }, data, everywhere) });
  aliceStopsVolume(cluster, capabilities);
  const carolRuns = () =>
    cluster.reportWithoutEpochs('carol', {
      abilities: capabilities,
      groups: [{ ...runs(cluster, 'carol', 'all'), epoch: 0 }],
    });
  carolRuns();
  deepEqual(awaitedGroups(cluster.state, cluster.group(), cluster.now), ['all']);
  cluster.tickAfter(60_000);
  carolRuns();
  equal(cluster.lease().pendingPrerequisites, undefined);
});

test('an earlier report of another resource with the id of the volume does not count', () => {
  const other = declare({ type: 'ocf', id: 'volume', agent: 'heartbeat:Filesystem', params: { directory: '/b' } });
  const cluster = clusterWith();
  const joined = { ...db, resources: [volume, ...db.resources] };
  cluster.handle({ type: 'apply', config: documentOf(joined, { ...data, resources: [other] }) });
  cluster.reportWithoutEpochs('bob', { leases: renewals(['data']), groups: [runs(cluster, 'bob', 'data')] });
  const resources = [volume, { ...other, id: 'volume-2' }];
  cluster.handle({ type: 'apply', config: documentOf({ ...db, after: ['data'] }, { ...data, resources }) });
  aliceStopsVolume(cluster);
  equal(isDeferred(cluster), true);
});

test('a forecast during the wait does not show the group as running', () => {
  const cluster = clusterWith();
  cluster.handle({ type: 'group-stop', group: 'data', operation: 'op_1' });
  cluster.handle({ type: 'apply', config: moved() });
  aliceStopsVolume(cluster);
  equal(simulate(cluster, { down: ['carol'] }).groups.db?.after?.state, 'waiting');
});

test('the wait outlasts a further document, and ends with one that drops the order or takes the volume back', () => {
  for (const [next, waits] of [
    [moved({ after: ['data'], prefer: ['alice'] }), true],
    [moved({}), false],
    [JOINED, false],
  ] as const) {
    const cluster = clusterWith();
    cluster.handle({ type: 'apply', config: moved() });
    cluster.handle({ type: 'apply', config: next });
    equal(isDeferred(cluster), waits);
  }
});

const fs = { ...group('fs', ['bob'], []), resources: [volume] };
const address = declare({ type: 'vip', address: '192.0.2.10/24' });
const between = { ...group('between', ['bob'], ['proxy']), after: ['data'] };
for (const [what, next, waits] of [
  ['an order through another group', moved({ after: ['between'] }, between), true],
  ['no order', moved({}), false],
  ['an order of stops', moved({ looselyAfter: [{ group: 'data', only: 'stop' }] }), false],
  ['an optional order', moved({ looselyAfter: [{ group: 'data', optional: true }] }), true],
  [
    'an optional order to a new group',
    documentOf({ ...db, looselyAfter: [{ group: 'fs', optional: true }] }, data, fs),
    true,
  ],
  ['a group that is kept apart', moved({ after: ['data'], apart: ['data'] }), false],
  [
    'a leader of the new group that is kept apart and has no owner',
    documentOf({ ...db, after: ['fs'], apart: ['between'] }, data, between, { ...fs, with: ['between'] }),
    false,
  ],
  [
    'such a leader that has an owner',
    documentOf({ ...db, after: ['fs'], apart: ['data'] }, data, { ...fs, with: ['data'] }),
    true,
  ],
  ['nothing behind the volume', moved({ after: ['data'], resources: [address] }), false],
  ['a volume that is deleted', documentOf({ ...db, after: ['data'] }, data), false],
] as const)
  test(`with ${what} starts are ${waits ? '' : 'not '}deferred`, () => {
    const cluster = clusterWith();
    cluster.handle({ type: 'apply', config: next });
    equal(isDeferred(cluster), waits);
  });

test('an agent without the capability is sent nothing new', () => {
  const cluster = clusterWith([RESTARTS_FEWEST]);
  cluster.handle({ type: 'apply', config: moved() });
  equal(isDeferred(cluster, [RESTARTS_FEWEST]), false);
  equal(revisionFor(cluster.state, 'alice'), cluster.state.durable.revision);
});

test('plan and forecast show the wait', () => {
  const { effects } = planChange(clusterWith().state, 'a', 'b', moved());
  match(effects.find((one) => one.group === 'db')?.detail ?? '', /restarts mysql; starts wait for data$/);
  const { groups, down } = simulate(clusterWith(), { config: moved() });
  deepEqual([groups.db?.how, groups.db?.after?.state, down], ['restarts', 'running', []]);
});

test('the forecast has no interruption where the volume is passed on', () => {
  const local = documentOf({ ...db, after: ['fs'] }, data, { ...fs, on: ['alice'] });
  equal(simulate(clusterWith([...CURRENT, TRANSFERS_RESOURCES]), { config: local }).groups.db?.how, 'stays');
});
