import { deepEqual, equal } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { PASSES_THINGS } from '../../../schemas/wire/abilities.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import { TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';
import { clusterRunning, documentOf, renewals, running, runs, unitsOf } from '../testing/things.ts';
import { coveredElsewhere } from './things.ts';

/** Alice runs db and bob runs web, by the data that is restored. */
const OLD = { db: 'alice: disk mysql', web: 'bob: nginx' } as const;
/** The same by a document that was lost: mysql went to bob. */
const LOST = { db: ['disk'], web: ['nginx', 'mysql'] } as const;

function restored(): TestCluster {
  const cluster = clusterRunning(OLD, { alice: ['db'], bob: ['web'] });
  cluster.restart();
  return cluster;
}

const things = (group: string, units: readonly string[]): Pick<Report, 'things'> => ({
  things: [{ group, things: Object.fromEntries(units.map((name) => [`unit ${name}.service`, name])) }],
});

/** What a node says when it has heard this instance. */
const heard = ({ state }: TestCluster): Partial<Report> => ({
  newestOnly: true,
  coordinator: { generation: state.durable.generation, instance: state.volatile.instance },
});

describe('C7, C8: data that may be older than what the nodes run', () => {
  test('a node is told of no configuration before it has said what it has', () => {
    const cluster = restored();
    const first = cluster.report('bob', { epochs: undefined, leases: renewals(['web']), revision: 7 });
    deepEqual([first.config, first.tellEpochs], [undefined, true]);
    const older = { newestOnly: true, coordinator: { generation: 0, instance: 'before' } };
    const second = cluster.report('bob', { ...older, leases: renewals(['web']), ...things('web', LOST.web) });
    deepEqual([second.config, second.tellEpochs], [undefined, true], 'that was under way since an earlier instance');
    const third = cluster.report('bob', { ...heard(cluster), leases: renewals(['web']), ...things('web', LOST.web) });
    deepEqual(unitsOf(third, 'web'), ['nginx']);
  });

  test('an owner has what it says, and not what the data says', () => {
    const cluster = restored();
    cluster.handle({ type: 'apply', config: documentOf({ ...OLD, web: 'bob: nginx ftp' }) });
    const told = { ...heard(cluster), leases: renewals(['db']), ...things('db', LOST.db) };
    deepEqual(unitsOf(cluster.report('alice', told), 'db'), ['disk'], 'somebody else may have mysql');
    cluster.report('bob', { ...heard(cluster), leases: renewals(['web']), ...things('web', LOST.web) });
    cluster.report('carol', heard(cluster));
    deepEqual(unitsOf(cluster.report('alice', told), 'db'), ['disk'], 'bob has it');
    cluster.reportWithoutEpochs('bob', { leases: renewals(['web']), groups: [runs(cluster, 'bob', 'web')] });
    deepEqual(unitsOf(cluster.report('alice', told), 'db'), ['disk', 'mysql']);
  });

  test('what an owner says later takes nothing from it: a configuration may be on its way to it', () => {
    const cluster = restored();
    cluster.report('alice', { ...heard(cluster), leases: renewals(['db']), ...things('db', ['disk', 'mysql']) });
    cluster.report('alice', { ...heard(cluster), leases: renewals(['db']), ...things('db', []) });
    equal(cluster.lease('db').things, undefined);
  });

  test('nothing new comes into a group while somebody is unheard', () => {
    const cluster = restored();
    cluster.handle({ type: 'apply', config: documentOf({ ...OLD, web: 'bob: nginx ftp' }) });
    const told = { ...heard(cluster), leases: renewals(['web']), ...things('web', ['nginx']) };
    deepEqual(unitsOf(cluster.report('bob', told), 'web'), ['nginx']);
    cluster.report('alice', { ...heard(cluster), leases: renewals(['db']), ...things('db', ['disk', 'mysql']) });
    cluster.report('carol', heard(cluster));
    deepEqual(unitsOf(cluster.report('bob', told), 'web'), ['nginx', 'ftp']);
  });

  test('a group whose lease has run out waits for the owners of others', () => {
    const cluster = clusterRunning({ ...OLD, web: 'bob carol: nginx' }, { alice: ['db'], bob: ['web'] });
    cluster.restart('i2');
    for (let part = 0; part < 4; part++) {
      cluster.wait(TAKEOVER_MS / 4, ['carol']);
      cluster.report('alice', { leases: renewals(['db']) });
    }
    cluster.restart('i3');
    const { observed } = cluster.report('carol', heard(cluster));
    const renewal = observed.find(({ group }) => group === 'web')?.renewal ?? null;
    const claim = { claims: [{ group: 'web', renewal, seenForMs: TAKEOVER_MS }] };
    cluster.report('bob', heard(cluster));
    deepEqual(cluster.report('carol', claim).grants, []);
    equal(cluster.decision?.reasons[0]?.rule, 'instance-new');
    cluster.report('alice', { ...heard(cluster), leases: renewals(['db']) });
    equal(cluster.report('carol', claim).grants.length, 1);
  });

  test('a node passes on only what it has by a lease that it has renewed', () => {
    const abilities = [PASSES_THINGS];
    const cluster = new TestCluster(documentOf({ db: 'alice: disk mysql', web: 'alice: nginx' }));
    cluster.report('alice', { abilities });
    running(cluster, 'alice', ['db', 'web']);
    cluster.restart();
    cluster.handle({ type: 'apply', config: documentOf({ db: 'alice: disk', web: 'alice: nginx mysql' }) });
    const told = { ...heard(cluster), abilities, leases: renewals(['web']), ...things('web', ['nginx']) };
    deepEqual(unitsOf(cluster.report('alice', told), 'web'), ['nginx'], 'db may be elsewhere by now');
    const both = cluster.report('alice', {
      ...told,
      leases: renewals(['db', 'web']),
      ...things('db', ['disk', 'mysql']),
    });
    deepEqual(unitsOf(both, 'web'), ['nginx', 'mysql']);
  });

  test('the newest document finds its groups by what their owners have, whatever the restored one calls them', () => {
    const cluster = restored();
    const revision = cluster.state.durable.revision + 1;
    // lost documents have exchanged the resources, and then the names
    for (const [node, lease, units] of [
      ['alice', 'db', ['nginx']],
      ['bob', 'web', ['disk', 'mysql']],
    ] as const)
      cluster.report(node, { ...heard(cluster), revision, leases: renewals([lease]), ...things(lease, units) });
    cluster.handle({ type: 'apply', config: documentOf({ db: 'bob: disk mysql', web: 'alice: nginx' }) });
    deepEqual([cluster.lease('db').owner, cluster.lease('web').owner], ['bob', 'alice']);
  });

  test('the numbers of revisions repeat: what a node says by one before it has heard this instance frees nothing', () => {
    const cluster = restored();
    cluster.handle({ type: 'apply', config: documentOf({ ...OLD, db: 'alice: disk', sql: 'carol: mysql' }) });
    const lost = { leases: renewals(['db']), groups: [runs(cluster, 'alice', 'db')] };
    for (const told of [{ epochs: undefined }, {}]) {
      cluster.report('alice', { ...lost, ...told });
      equal(coveredElsewhere(cluster.state, cluster.group('sql'), cluster.now, 'carol').length, 1);
    }
    cluster.reportWithoutEpochs('alice', lost);
    deepEqual(coveredElsewhere(cluster.state, cluster.group('sql'), cluster.now, 'carol'), []);
  });
});
