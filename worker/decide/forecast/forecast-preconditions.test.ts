/** A forecast respects failed preconditions: the current ones, and those from the preflight of a new document. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { declare } from '../../../schemas/resources/index.ts';
import type { Refusal } from '../../../schemas/wire/report.ts';
import type { PreflightResults } from '../documents/preflight.ts';
import { config } from '../testing/cluster.ts';
import { db, running, simulate } from '../testing/forecast.ts';

const CABLE: Refusal = { group: 'db', resource: 'ip', reason: 'the link of eth0 is down' };
const nginx = declare({ type: 'service', unit: 'nginx.service' });
const MISSING: Refusal = { group: 'db', resource: nginx.id, reason: 'there is no such unit' };

describe('a failed precondition on a node', () => {
  test('excludes the node from a failover, whether it is stored or still transient', () => {
    for (const fields of [{ hindered: [CABLE] }, { refusals: [CABLE] }]) {
      const cluster = running();
      cluster.report('bob', fields);
      deepEqual([db(simulate(cluster, { down: ['alice'] })).after?.owner], ['carol'], JSON.stringify(fields));
    }
  });

  test('leaves the group down if every other node has one', () => {
    const cluster = running();
    for (const node of ['bob', 'carol']) cluster.report(node, { hindered: [CABLE] });
    const { how, after } = db(simulate(cluster, { down: ['alice'] }));
    equal(how, 'down');
    match(after?.reason ?? '', /bob refuses ip: the link of eth0 is down; carol refuses ip/);
  });

  test('a group with an orphaned resource on some node is not granted', () => {
    const cluster = running();
    cluster.report('bob', { leftovers: [{ group: 'db', resource: 'ip', reason: 'its stop hangs' }] });
    equal(db(simulate(cluster, { down: ['alice'] })).how, 'down');
    equal(db(simulate(cluster, { down: ['alice', 'bob'] })).after?.owner, 'carol');
  });
});

test('a non-critical resource that the next owner cannot run is missing after a takeover', () => {
  const cluster = running();
  cluster.report('bob', { lacks: [{ group: 'db', parts: [{ resource: 'ip', reason: 'eth1 is not there' }] }] });
  const { after } = db(simulate(cluster, { down: ['alice'] }));
  deepEqual(after, { state: 'degraded', owner: 'bob', reason: 'ip: eth1 is not there' });
  equal(db(simulate(cluster, { down: ['alice', 'bob'] })).after?.state, 'running');
});

describe('the preflight of a new document', () => {
  const all = config({ db: ['alice', 'bob', 'carol'] });
  const group = all.groups.db;
  ok(group !== undefined);
  const next = { ...all, groups: { db: { ...group, resources: [...group.resources, nginx] } } };
  const resultsOf = (answers: Readonly<Record<string, readonly Refusal[]>>): PreflightResults =>
    new Map(Object.entries(answers).map(([node, refusals]) => [node, new Map([['db', { refusals, lacks: [] }]])]));

  test('excludes exactly the nodes that cannot run the group', () => {
    const cluster = running();
    const preflight = resultsOf({ alice: [], bob: [MISSING], carol: [] });
    equal(db(simulate(cluster, { config: next, preflight, down: ['alice'] })).after?.owner, 'carol');
    const silent = resultsOf({ alice: [], carol: [] });
    equal(
      db(simulate(cluster, { config: next, preflight: silent, down: ['alice'] })).after?.owner,
      'bob',
      'silence is no no',
    );
  });

  test('makes an owner that can no longer run the group release it', () => {
    const preflight = resultsOf({ alice: [MISSING], bob: [MISSING], carol: [] });
    const { how, after } = db(simulate(running(), { config: next, preflight }));
    deepEqual([how, after?.owner], ['moves', 'carol']);
  });

  test('warns if the owner would be the last eligible node', () => {
    const preflight = resultsOf({ alice: [], bob: [MISSING], carol: [MISSING] });
    const { warnings } = simulate(running(), { config: next, preflight });
    deepEqual(warnings, ['alice would be the last node for db: no takeover left']);
  });

  test('reports the resources that the group would run without', () => {
    const lacks = [{ resource: nginx.id, reason: 'there is no such unit' }];
    const preflight = new Map([['bob', new Map([['db', { refusals: [], lacks }]])]]);
    const { how, after } = db(simulate(running(), { config: next, preflight, down: ['alice'] }));
    deepEqual(
      [how, after],
      ['fails-over', { state: 'degraded', owner: 'bob', reason: 'nginx: there is no such unit' }],
    );
  });

  test('replaces a node’s refusals of the old document', () => {
    const cluster = running();
    cluster.report('bob', { refusals: [CABLE], hindered: [CABLE] });
    const down = ['alice', 'carol'];
    equal(db(simulate(cluster, { config: next, down })).how, 'down', 'nobody was asked');
    const { how, after } = db(simulate(cluster, { config: next, preflight: resultsOf({ bob: [] }), down }));
    deepEqual([how, after?.owner], ['fails-over', 'bob']);
  });
});
