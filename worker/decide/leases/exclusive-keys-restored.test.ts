import { deepEqual, equal } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { TRANSFERS_RESOURCES } from '../../../schemas/wire/capabilities.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import { TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';
import { clusterRunning, documentOf, renewals, running, runs, unitsOf } from '../testing/exclusive-keys.ts';
import { coveredElsewhere } from './exclusive-keys.ts';

/** Alice runs db and bob runs web, by the data that is restored. */
const OLD = { db: 'alice: disk mysql', web: 'bob: nginx' } as const;
/** The same by a document that was lost: mysql went to bob. */
const LOST = { db: ['disk'], web: ['nginx', 'mysql'] } as const;

function restored(): TestCluster {
  const cluster = clusterRunning(OLD, { alice: ['db'], bob: ['web'] });
  cluster.restart();
  return cluster;
}

const heldKeys = (group: string, units: readonly string[]): Pick<Report, 'things'> => ({
  things: [{ group, things: Object.fromEntries(units.map((name) => [`unit ${name}.service`, name])) }],
});

/** A node's report after its first reply from this instance. */
const acknowledged = ({ state }: TestCluster): Partial<Report> => ({
  newestOnly: true,
  coordinator: { generation: state.durable.generation, instance: state.volatile.instance },
});

describe('C7, C8: data that may be older than what the nodes run', () => {
  test('a node is sent no configuration before it has reported its keys', () => {
    const cluster = restored();
    const first = cluster.report('bob', { epochs: undefined, leases: renewals(['web']), revision: 7 });
    deepEqual([first.config, first.tellEpochs], [undefined, true]);
    const older = { newestOnly: true, coordinator: { generation: 0, instance: 'before' } };
    const second = cluster.report('bob', { ...older, leases: renewals(['web']), ...heldKeys('web', LOST.web) });
    deepEqual([second.config, second.tellEpochs], [undefined, true], 'that was under way since an earlier instance');
    const third = cluster.report('bob', {
      ...acknowledged(cluster),
      leases: renewals(['web']),
      ...heldKeys('web', LOST.web),
    });
    deepEqual(unitsOf(third, 'web'), ['nginx']);
  });

  test('the keys that an owner reports override the stored ones', () => {
    const cluster = restored();
    cluster.handle({ type: 'apply', config: documentOf({ ...OLD, web: 'bob: nginx ftp' }) });
    const fields = { ...acknowledged(cluster), leases: renewals(['db']), ...heldKeys('db', LOST.db) };
    deepEqual(unitsOf(cluster.report('alice', fields), 'db'), ['disk'], 'somebody else may have mysql');
    cluster.report('bob', { ...acknowledged(cluster), leases: renewals(['web']), ...heldKeys('web', LOST.web) });
    cluster.report('carol', acknowledged(cluster));
    deepEqual(unitsOf(cluster.report('alice', fields), 'db'), ['disk'], 'bob has it');
    cluster.reportWithoutEpochs('bob', { leases: renewals(['web']), groups: [runs(cluster, 'bob', 'web')] });
    deepEqual(unitsOf(cluster.report('alice', fields), 'db'), ['disk', 'mysql']);
  });

  test('a later report removes no keys, because a configuration may be in flight', () => {
    const cluster = restored();
    cluster.report('alice', {
      ...acknowledged(cluster),
      leases: renewals(['db']),
      ...heldKeys('db', ['disk', 'mysql']),
    });
    cluster.report('alice', { ...acknowledged(cluster), leases: renewals(['db']), ...heldKeys('db', []) });
    equal(cluster.lease('db').things, undefined);
  });

  test('no group gains a key while a node has not reported', () => {
    const cluster = restored();
    cluster.handle({ type: 'apply', config: documentOf({ ...OLD, web: 'bob: nginx ftp' }) });
    const fields = { ...acknowledged(cluster), leases: renewals(['web']), ...heldKeys('web', ['nginx']) };
    deepEqual(unitsOf(cluster.report('bob', fields), 'web'), ['nginx']);
    cluster.report('alice', {
      ...acknowledged(cluster),
      leases: renewals(['db']),
      ...heldKeys('db', ['disk', 'mysql']),
    });
    cluster.report('carol', acknowledged(cluster));
    deepEqual(unitsOf(cluster.report('bob', fields), 'web'), ['nginx', 'ftp']);
  });

  test('a group whose lease has expired waits for the owners of others', () => {
    const cluster = clusterRunning({ ...OLD, web: 'bob carol: nginx' }, { alice: ['db'], bob: ['web'] });
    cluster.restart('i2');
    for (let part = 0; part < 4; part++) {
      cluster.wait(TAKEOVER_MS / 4, ['carol']);
      cluster.report('alice', { leases: renewals(['db']) });
    }
    cluster.restart('i3');
    const { observed } = cluster.report('carol', acknowledged(cluster));
    const renewal = observed.find(({ group }) => group === 'web')?.renewal ?? null;
    const claim = { claims: [{ group: 'web', renewal, seenForMs: TAKEOVER_MS }] };
    cluster.report('bob', acknowledged(cluster));
    deepEqual(cluster.report('carol', claim).grants, []);
    equal(cluster.decision?.reasons[0]?.rule, 'instance-new');
    cluster.report('alice', { ...acknowledged(cluster), leases: renewals(['db']) });
    equal(cluster.report('carol', claim).grants.length, 1);
  });

  test('a node transfers only keys of a lease that it has renewed', () => {
    const capabilities = [TRANSFERS_RESOURCES];
    const cluster = new TestCluster(documentOf({ db: 'alice: disk mysql', web: 'alice: nginx' }));
    cluster.report('alice', { abilities: capabilities });
    running(cluster, 'alice', ['db', 'web']);
    cluster.restart();
    cluster.handle({ type: 'apply', config: documentOf({ db: 'alice: disk', web: 'alice: nginx mysql' }) });
    const fields = {
      ...acknowledged(cluster),
      abilities: capabilities,
      leases: renewals(['web']),
      ...heldKeys('web', ['nginx']),
    };
    deepEqual(unitsOf(cluster.report('alice', fields), 'web'), ['nginx'], 'db may be elsewhere by now');
    const both = cluster.report('alice', {
      ...fields,
      leases: renewals(['db', 'web']),
      ...heldKeys('db', ['disk', 'mysql']),
    });
    deepEqual(unitsOf(both, 'web'), ['nginx', 'mysql']);
  });

  test('the newest document matches groups by the keys of their owners, whatever their restored names', () => {
    const cluster = restored();
    const revision = cluster.state.durable.revision + 1;
    // lost documents have exchanged the resources, and then the names
    for (const [node, lease, units] of [
      ['alice', 'db', ['nginx']],
      ['bob', 'web', ['disk', 'mysql']],
    ] as const)
      cluster.report(node, {
        ...acknowledged(cluster),
        revision,
        leases: renewals([lease]),
        ...heldKeys(lease, units),
      });
    cluster.handle({ type: 'apply', config: documentOf({ db: 'bob: disk mysql', web: 'alice: nginx' }) });
    deepEqual([cluster.lease('db').owner, cluster.lease('web').owner], ['bob', 'alice']);
  });

  test('revision numbers repeat, so a report from before contact with this instance releases no key', () => {
    const cluster = restored();
    cluster.handle({ type: 'apply', config: documentOf({ ...OLD, db: 'alice: disk', sql: 'carol: mysql' }) });
    const lost = { leases: renewals(['db']), groups: [runs(cluster, 'alice', 'db')] };
    for (const fields of [{ epochs: undefined }, {}]) {
      cluster.report('alice', { ...lost, ...fields });
      equal(coveredElsewhere(cluster.state, cluster.group('sql'), cluster.now, 'carol').length, 1);
    }
    cluster.reportWithoutEpochs('alice', lost);
    deepEqual(coveredElsewhere(cluster.state, cluster.group('sql'), cluster.now, 'carol'), []);
  });
});
