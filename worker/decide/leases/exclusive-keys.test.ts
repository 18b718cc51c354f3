import { deepEqual, equal, match, ok, partialDeepStrictEqual } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { type Config, type GroupConfig, NO_RULES } from '../../../schemas/document/config.ts';
import { declare } from '../../../schemas/resources/index.ts';
import { TRANSFERS_RESOURCES } from '../../../schemas/wire/capabilities.ts';
import { groupState } from '../status/group-state.ts';
import { config, TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';
import {
  clusterRunning,
  documentOf,
  group,
  recordOf,
  renewals,
  running,
  runs,
  unitsOf,
} from '../testing/exclusive-keys.ts';
import { coveredElsewhere, revisionFor } from './exclusive-keys.ts';

describe('C8: a lease covers the exclusive keys of its group', () => {
  test('a resource that goes to another group starts there when its old owner has released it', () => {
    const cluster = clusterRunning({ db: 'alice: disk mysql', web: 'bob: nginx' }, { alice: ['db'], bob: ['web'] });
    const before = cluster.state.durable.revision;
    cluster.handle({ type: 'apply', config: documentOf({ db: 'alice: disk', web: 'bob: nginx mysql' }) });

    const reply = cluster.report('bob', { revision: before, leases: renewals(['web']) });
    deepEqual(unitsOf(reply, 'web'), ['nginx'], 'the owner of web is not sent the unit yet');
    const stopping = cluster.reportWithoutEpochs('alice', {
      revision: before,
      leases: renewals(['db']),
      groups: [runs(cluster, 'alice', 'db', before)],
    });
    deepEqual(unitsOf(stopping, 'db'), ['disk']);
    deepEqual(unitsOf(cluster.report('bob', { leases: renewals(['web']), revision: before }), 'web'), ['nginx']);

    cluster.reportWithoutEpochs('alice', { leases: renewals(['db']), groups: [runs(cluster, 'alice', 'db')] });
    ok(cluster.wokenNodes.includes('bob'));
    const free = cluster.report('bob', { leases: renewals(['web']), revision: before });
    deepEqual(unitsOf(free, 'web'), ['nginx', 'mysql']);
    equal(free.config?.revision, cluster.state.durable.revision, 'and nothing is left out any more');
    equal(cluster.lease('web').things, undefined);
  });

  test('a group that lacks a resource names the node that still holds it', () => {
    const cluster = clusterRunning({ db: 'alice: disk mysql', web: 'bob: nginx' }, { alice: ['db'], bob: ['web'] });
    const shown = () => groupState(cluster.state, recordOf(cluster, 'web'), cluster.state.volatile.lastEventAt);
    equal(shown().state, 'running');
    cluster.handle({ type: 'apply', config: documentOf({ db: 'alice: disk', web: 'bob: nginx mysql' }) });
    equal(shown().state, 'starting');
    equal(shown().reasonCode, 'waits-for');
    match(shown().reason ?? '', /db.*alice .*unit mysql\.service/);
    cluster.reportWithoutEpochs('alice', { leases: renewals(['db']), groups: [runs(cluster, 'alice', 'db')] });
    equal(shown().state, 'starting', 'bob has yet to start it');
    cluster.reportWithoutEpochs('bob', { leases: renewals(['web']), groups: [runs(cluster, 'bob', 'web')] });
    equal(shown().state, 'running');
  });

  test('a withheld resource changes the revision, so that the node learns when it may start', () => {
    const cluster = clusterRunning({ db: 'alice: a b', web: 'bob: nginx' }, { alice: ['db'], bob: ['web'] });
    cluster.handle({ type: 'apply', config: documentOf({ db: 'alice: a', web: 'bob: nginx b' }) });
    const partial = revisionFor(cluster.state, 'bob');
    ok(partial > cluster.state.durable.revision);
    equal(cluster.reportWithoutEpochs('bob', { leases: renewals(['web']), revision: partial }).config, undefined);
    cluster.reportWithoutEpochs('alice', { leases: renewals(['db']), groups: [runs(cluster, 'alice', 'db')] });
    deepEqual(unitsOf(cluster.report('bob', { leases: renewals(['web']), revision: partial }), 'web'), ['nginx', 'b']);
  });

  test('a new group with a resource of another one is not granted while that one has it', () => {
    const cluster = clusterRunning({ db: 'alice: disk mysql' }, { alice: ['db'] });
    cluster.handle({ type: 'apply', config: documentOf({ db: 'alice: disk', sql: 'bob: mysql' }) });
    const claim = { claims: [{ group: 'sql', renewal: null, seenForMs: TAKEOVER_MS }] };
    const refused = cluster.report('bob', claim);
    deepEqual(refused.grants, []);
    partialDeepStrictEqual(cluster.decision?.reasons, [{ rule: 'waits-for', group: 'db' }]);
    match(refused.refused[0]?.reason ?? '', /alice .*unit mysql\.service/);
    equal(refused.observed.find((seen) => seen.group === 'sql')?.claim, 'never');
    cluster.reportWithoutEpochs('alice', { leases: renewals(['db']), groups: [runs(cluster, 'alice', 'db')] });
    equal(cluster.report('bob', claim).grants.length, 1);
  });

  test('an agent that reports no group revision has released the resources that it no longer lists', () => {
    const cluster = clusterRunning({ db: 'alice: disk mysql' }, { alice: ['db'] });
    cluster.handle({ type: 'apply', config: documentOf({ db: 'alice: disk', sql: 'bob: mysql' }) });
    const { revision: _untold, ...reply } = runs(cluster, 'alice', 'db');
    const both = [...reply.resources, { id: 'mysql', state: 'stopping' as const }];
    cluster.reportWithoutEpochs('alice', { leases: renewals(['db']), groups: [{ ...reply, resources: both }] });
    const claim = { claims: [{ group: 'sql', renewal: null, seenForMs: TAKEOVER_MS }] };
    deepEqual(cluster.report('bob', claim).grants, []);
    cluster.reportWithoutEpochs('alice', { leases: renewals(['db']), groups: [reply] });
    equal(cluster.report('bob', claim).grants.length, 1);
  });

  test('the report of such an agent during a coordinator restart still applies without being repeated', () => {
    const cluster = clusterRunning({ db: 'alice: disk mysql' }, { alice: ['db'] });
    cluster.handle({ type: 'apply', config: documentOf({ db: 'alice: disk', sql: 'bob: mysql' }) });
    cluster.restart();
    const { revision: _untold, ...reply } = runs(cluster, 'alice', 'db');
    const isHeld = () => coveredElsewhere(cluster.state, cluster.group('sql'), cluster.now, 'bob').length > 0;
    for (const epochs of [undefined, {}])
      cluster.report('alice', { epochs, leases: renewals(['db']), groups: [reply] });
    equal(isHeld(), true, 'a document that was lost may have had this number');
    cluster.reportWithoutEpochs('alice', { leases: renewals(['db']) });
    equal(isHeld(), false);
  });

  test('of two resources that follow each other under one id, such an agent is not taken to have released the first', () => {
    const of = (first: string, second: string): Config => {
      const has = (name: string, on: string, address: string): GroupConfig => {
        const units = group(name, [on], [name]);
        return { ...units, resources: [declare({ type: 'vip', id: 'ip', address }), ...units.resources] };
      };
      return { ...config({}), groups: { db: has('db', 'alice', first), web: has('web', 'bob', second) } };
    };
    const cluster = new TestCluster(of('192.0.2.1/24', '192.0.2.2/24'));
    running(cluster, 'alice', ['db']);
    cluster.handle({ type: 'apply', config: of('192.0.2.3/24', '192.0.2.1/24') });
    const reply = { group: 'db', epoch: 1, state: 'starting', forMs: 0 } as const;
    const stops = { ...reply, resources: [{ id: 'ip', state: 'stopping' } as const] };
    const isHeld = () => coveredElsewhere(cluster.state, cluster.group('web'), cluster.now, 'bob').length > 0;
    for (let twice = 0; twice < 2; twice++)
      cluster.reportWithoutEpochs('alice', { leases: renewals(['db']), groups: [stops] });
    equal(isHeld(), true);
    const { revision } = cluster.state.durable;
    cluster.reportWithoutEpochs('alice', { leases: renewals(['db']), groups: [{ ...stops, revision }] });
    equal(isHeld(), false, 'an agent that says by which revision it runs the group is believed');
  });

  test('a group that was removed keeps its keys until it is released, even when its owner is silent', () => {
    const cluster = clusterRunning({ db: 'alice: disk mysql', web: 'bob: nginx' }, { alice: ['db'], bob: ['web'] });
    cluster.handle({ type: 'apply', config: documentOf({ web: 'bob: nginx disk mysql' }) });
    for (let seconds = 0; seconds < 60; seconds++) {
      cluster.wait(1_000);
      const reply = cluster.report('bob', { leases: renewals(['web']), revision: 1 });
      deepEqual(unitsOf(reply, 'web'), ['nginx'], 'alice may live on promises');
    }
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    deepEqual(unitsOf(cluster.report('bob', { leases: renewals(['web']), revision: 1 }), 'web'), [
      'nginx',
      'disk',
      'mysql',
    ]);
  });

  test('the next owner of the old group does not hold the removed resource', () => {
    const cluster = clusterRunning(
      { db: 'alice bob: disk mysql', web: 'carol: nginx' },
      { alice: ['db'], carol: ['web'] },
    );
    cluster.handle({ type: 'apply', config: documentOf({ db: 'alice bob: disk', web: 'carol: nginx mysql' }) });
    cluster.report('carol', { leases: renewals(['web']) });
    cluster.wait(TAKEOVER_MS + 1, ['bob']);
    const renewal = cluster.report('bob').observed.find((seen) => seen.group === 'db')?.renewal ?? null;
    equal(cluster.report('bob', { claims: [{ group: 'db', renewal, seenForMs: TAKEOVER_MS }] }).grants.length, 1);
    cluster.report('carol', { leases: renewals(['web']) });
    deepEqual(Object.keys(cluster.lease('web').things ?? {}), [], 'the lease of alice is over, and mysql is free');
  });

  describe('a node that can transfer resources', () => {
    const capabilities = [TRANSFERS_RESOURCES];

    test('is sent a resource at once that moves between its groups, and releases the old key by its report', () => {
      const cluster = new TestCluster(documentOf({ db: 'alice: disk mysql', web: 'alice bob: nginx' }));
      for (const node of ['alice', 'bob']) cluster.report(node, { abilities: capabilities });
      running(cluster, 'alice', ['db', 'web']);
      const before = cluster.state.durable.revision;
      const next = { db: 'alice: disk', web: 'alice bob: nginx mysql' } as const;
      cluster.handle({ type: 'apply', config: documentOf(next) });
      const reply = cluster.report('alice', {
        abilities: capabilities,
        revision: before,
        leases: renewals(['db', 'web']),
      });
      deepEqual(unitsOf(reply, 'web'), ['nginx', 'mysql']);
      deepEqual(unitsOf(reply, 'db'), ['disk']);
      deepEqual(
        coveredElsewhere(cluster.state, cluster.group('web'), cluster.now, 'bob').length,
        1,
        'nobody else may have it yet',
      );
      const reports = ['db', 'web'].map((name) => runs(cluster, 'alice', name));
      cluster.reportWithoutEpochs('alice', {
        abilities: capabilities,
        leases: renewals(['db', 'web']),
        groups: reports,
      });
      deepEqual(coveredElsewhere(cluster.state, cluster.group('web'), cluster.now, 'bob'), []);
    });

    test('is the first owner of a group that is split off from one of its own', () => {
      const cluster = new TestCluster(documentOf({ db: 'alice: disk mysql' }));
      cluster.report('alice', { abilities: capabilities });
      running(cluster, 'alice', ['db']);
      const next = { db: 'alice: disk', sql: 'bob alice: mysql' } as const;
      cluster.handle({ type: 'apply', config: documentOf(next) });
      const claims = [{ group: 'sql', renewal: null, seenForMs: TAKEOVER_MS }];
      deepEqual(cluster.report('bob', { claims }).grants, []);
      equal(cluster.report('alice', { abilities: capabilities, claims, leases: renewals(['db']) }).grants.length, 1);
    });
  });

  test('a disk is the same under another name, if nodes report the same ids', () => {
    const mount = (device: string, directory: string) =>
      declare({ type: 'mount', device, directory, fstype: 'ext4', fsck: 'auto', disk: 'shared' });
    const disk = (name: string, on: string, device: string): GroupConfig => ({
      ...group(name, [on], []),
      resources: [mount(device, `/srv/${name}`)],
    });
    const of = (one: GroupConfig): Config => ({ ...config({}), groups: { [one.name]: one } });
    const cluster = new TestCluster(of(disk('db', 'alice', '/dev/sdb1')));
    const ids = ['fs:1', 'wwn:2'];
    cluster.report('alice', { disks: [{ device: '/dev/sdb1', ids }] });
    running(cluster, 'alice', ['db']);
    cluster.handle({ type: 'apply', config: of(disk('web', 'bob', '/dev/mapper/san')) });
    const claim = { claims: [{ group: 'web', renewal: null, seenForMs: TAKEOVER_MS }] };
    deepEqual(cluster.report('bob', { ...claim, disks: [{ device: '/dev/mapper/san', ids }] }).grants, []);
    const another = { ...claim, disks: [{ device: '/dev/mapper/san', ids: ['fs:3'] }] };
    equal(cluster.report('bob', another).grants.length, 1, 'another disk may be mounted at once');
  });

  test('a disk that comes into a group that runs may be any, also on a node that had none', () => {
    const mount = (device: string, directory: string) =>
      declare({ type: 'mount', device, directory, fstype: 'ext4', fsck: 'auto', disk: 'shared' });
    const of = (db: readonly ReturnType<typeof mount>[], web: readonly ReturnType<typeof mount>[]): Config => {
      const has = (name: string, on: string, mounts: readonly ReturnType<typeof mount>[]): GroupConfig => {
        const units = group(name, [on], [name]);
        return { ...units, resources: [...units.resources, ...mounts] };
      };
      return { ...config({}), groups: { db: has('db', 'alice', db), web: has('web', 'bob', web) } };
    };
    const cluster = new TestCluster(of([mount('/dev/sdb1', '/srv/db')], []));
    cluster.report('alice', { disks: [{ device: '/dev/sdb1', ids: ['fs:1'] }] });
    running(cluster, 'alice', ['db']);
    running(cluster, 'bob', ['web']);
    cluster.report('bob', { abilities: [], leases: renewals(['web']) });
    cluster.handle({ type: 'apply', config: of([], [mount('/dev/mapper/san', '/srv/web')]) });
    const sentUnits = () =>
      unitsOf(cluster.report('bob', { abilities: [], leases: renewals(['web']), revision: 1 }), 'web');
    deepEqual(sentUnits(), ['web']);
    const { reason } = groupState(cluster.state, recordOf(cluster, 'web'), cluster.now);
    match(reason ?? '', /alice has not released a disk that may be device \/dev\/mapper\/san yet/);
    cluster.reportWithoutEpochs('alice', { leases: renewals(['db']), groups: [runs(cluster, 'alice', 'db')] });
    deepEqual(sentUnits(), ['web', 'mount-srv-web']);
  });

  test('two groups may have the same agent with the same parameters', () => {
    const agent = { type: 'ocf', agent: 'heartbeat:Delay', params: {} } as const;
    const same = (name: string, on: string): GroupConfig => ({
      name,
      on: [on],
      resources: [declare(agent)],
      ...NO_RULES,
    });
    const document = { ...config({}), groups: { one: same('one', 'alice'), two: same('two', 'bob') } };
    const cluster = new TestCluster(document);
    running(cluster, 'alice', ['one']);
    running(cluster, 'bob', ['two']);
  });
});
