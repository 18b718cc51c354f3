import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Config } from '../../../schemas/document/config.ts';
import { DEFAULT_POLICY, type ResourceDeclaration } from '../../../schemas/resources/index.ts';
import { RESTARTS_FEWEST, TRANSFERS_RESOURCES } from '../../../schemas/wire/capabilities.ts';
import { config, TestCluster } from '../testing/cluster.ts';
import { documentOf, renewals, running as runsGroups } from '../testing/exclusive-keys.ts';
import { db, running, simulate } from '../testing/forecast.ts';

describe('a new document', () => {
  const address = { type: 'vip', id: 'ip', address: '192.0.2.10/24', times: {}, policy: DEFAULT_POLICY } as const;
  const changed = (of: Config, resources: readonly ResourceDeclaration[]) => {
    const group = of.groups.db;
    ok(group !== undefined);
    return { ...of, groups: { ...of.groups, db: { ...group, resources } } };
  };

  test('that takes the owner out of `on` moves the group', () => {
    const simulation = simulate(running(), { config: config({ db: ['bob', 'carol'] }) });
    deepEqual([db(simulation).how, db(simulation).after?.owner], ['moves', 'bob']);
  });

  test('that changes a resource restarts it where it is', () => {
    const all = config({ db: ['alice', 'bob', 'carol'] });
    const other = { ...address, address: '192.0.2.11/24' };
    const simulation = simulate(running(), { config: changed(all, [other]) });
    const { how, after, interruptedMs, interruption } = db(simulation);
    deepEqual([how, after], ['restarts', { state: 'running', owner: 'alice' }]);
    equal(interruptedMs, null);
    match(interruption, /at least 0\.7 s/);
    ok(simulation.warnings.some((warning) => /the changes to db is unknown until they are applied/.test(warning)));
  });

  test('that changes a resource interrupts it for its stop and its start', () => {
    const all = config({ db: ['alice', 'bob', 'carol'] });
    const cluster = running(undefined, [{ id: 'ip', state: 'running', startMs: 700, stopMs: 300 }]);
    const { how, interruptedMs } = db(
      simulate(cluster, { config: changed(all, [{ ...address, address: '192.0.2.11/24' }]) }),
    );
    deepEqual([how, interruptedMs], ['restarts', 1_000]);
  });

  test('that adds a resource interrupts nothing', () => {
    const all = config({ db: ['alice', 'bob', 'carol'] });
    const more = { ...address, id: 'more', address: '192.0.2.99/24' };
    const resources = [more, ...(all.groups.db?.resources ?? [])];
    const cluster = running();
    cluster.report('alice', { abilities: [RESTARTS_FEWEST], leases: renewals(['db']) });
    const { how, interruptedMs } = db(simulate(cluster, { config: changed(all, resources) }));
    deepEqual([how, interruptedMs], ['stays', 0]);
  });

  test('that does not change a group leaves it alone', () => {
    const simulation = simulate(running(), { config: config({ db: ['alice', 'bob', 'carol'] }) });
    deepEqual([db(simulation).how, db(simulation).interruptedMs], ['stays', 0]);
    deepEqual(simulation.warnings, []);
  });

  test('that removes a group stops it, and adds one where it would start', () => {
    const { groups, down } = simulate(running(), { config: config({ web: ['carol', 'bob'] }) });
    deepEqual([groups.db?.how, groups.db?.after], ['stops', null]);
    deepEqual([groups.web?.before, groups.web?.how, groups.web?.after?.owner], [null, 'starts', 'carol']);
    deepEqual(down, []);
  });

  test('that adds a group has the nodes probe for it first, as agents do', () => {
    const cluster = running();
    for (const node of ['alice', 'bob', 'carol']) cluster.report(node, { found: [] });
    const { groups } = simulate(cluster, { config: config({ db: ['alice', 'bob', 'carol'], web: ['carol', 'bob'] }) });
    deepEqual([groups.web?.how, groups.web?.after?.owner], ['starts', 'carol']);
  });

  test('that gives a resource to a group of another node has it stop on the first one', () => {
    const cluster = new TestCluster(documentOf({ db: 'alice: disk mysql', web: 'bob: nginx' }));
    runsGroups(cluster, 'alice', ['db']);
    runsGroups(cluster, 'bob', ['web']);
    const next = documentOf({ db: 'alice: disk', web: 'bob: nginx mysql' });
    const { groups, down } = simulate(cluster, { config: next });
    deepEqual([groups.db?.how, groups.web?.how, down], ['stays', 'stays', []]);
  });

  test('that moves a resource to another group on the same node causes no downtime, if the agent supports that', () => {
    const cluster = new TestCluster(documentOf({ db: 'alice: disk mysql', web: 'alice: nginx' }));
    runsGroups(cluster, 'alice', ['db', 'web']);
    const next = documentOf({ db: 'alice: disk', web: 'alice: mysql nginx' });
    equal(simulate(cluster, { config: next }).groups.web?.how, 'restarts');
    cluster.report('alice', { abilities: [TRANSFERS_RESOURCES], leases: renewals(['db', 'web']) });
    const { groups } = simulate(cluster, { config: next });
    deepEqual([groups.db?.how, groups.web?.how], ['stays', 'stays']);
  });

  test('that names a node which has not joined leaves its group down, with the reason', () => {
    const wanted = { ...config({ db: ['alice'], web: ['dave'] }), nodes: ['alice', 'bob', 'carol', 'dave'] };
    const simulation = simulate(running(), { config: wanted });
    deepEqual(simulation.down, ['web']);
    match(simulation.groups.web?.after?.reason ?? '', /dave is named in the configuration, but has not joined/);
    ok(simulation.warnings.includes('dave is named in the document, but has not joined'));
  });

  test('whose new owner fails places the group on the next candidate', () => {
    const simulation = simulate(running(), { config: config({ db: ['bob', 'carol'] }), down: ['bob'] });
    deepEqual([db(simulation).how, db(simulation).after?.owner], ['moves', 'carol']);
  });

  test('that is the first one starts its groups', () => {
    const cluster = new TestCluster(config({}));
    const { groups } = simulate(cluster, { config: config({ db: ['bob'] }) });
    deepEqual([groups.db?.how, groups.db?.after?.owner], ['starts', 'bob']);
  });
});
