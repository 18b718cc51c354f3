/** A host loses power: the same services answer behind the same address on another host. */
import { deepEqual, equal, notEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { Client, Cluster, documentOf, labUnavailable, monotonicMs, resources, until, VIP } from '../index.ts';

const names = ['alice', 'bob', 'carol'];

test('power loss: address, MariaDB and nginx come up in order on another host and answer behind the same address', {
  skip: labUnavailable() ?? false,
  timeout: 120_000,
}, async (t) => {
  await using cluster = await Cluster.start({
    services: ['nginx', 'mariadb'],
    pollMs: 500,
    document: documentOf(names, [resources.vip, resources.mariadb, resources.nginx]),
  });
  equal(await cluster.settled('running'), 'alice', 'the first of the `on` list');
  await cluster.healthy();
  const web = await Client.start(cluster.lab.client, { kind: 'http', address: VIP });
  const database = await Client.start(cluster.lab.client, { kind: 'mariadb', address: VIP });
  equal((await web.nextAnswer(10_000)).text, 'alice');
  await database.nextAnswer(10_000);

  const cutMs = monotonicMs();
  await cluster.host('alice').powerCut();
  equal(await cluster.settled('running', { deadlineMs: 30_000, on: 'bob' }), 'bob', 'the next of the `on` list');
  await until(() => web.lastAnswer?.text === 'bob', { deadlineMs: 10_000, what: 'the web server on bob' });
  const later = await database.nextAnswer(10_000, cutMs);
  ok(later.answeredMs > cutMs);

  deepEqual(await cluster.observer.overlaps({ sinceMs: 0 }), [], 'never two holders of the address');
  const why = await cluster.why();
  equal(why.lastGrant?.cause, 'lease-expired');
  equal(why.lastGrant?.from, 'alice');
  equal(why.lastGrant?.node, 'bob');
  equal(why.epoch, 2);
  const dead = why.lastGrant?.candidates.find((candidate) => candidate.node === 'alice');
  ok(
    dead?.reasons.some((reason) => reason.rule === 'lost'),
    'the grant records why alice was not chosen',
  );
  notEqual(why.lastGrant?.runningAt, null, 'the outage is measured');
  const kinds = (await cluster.events()).map((event) => event.kind);
  for (const kind of ['node.lost', 'group.lease-expired', 'group.granted', 'group.running'] as const)
    ok(kinds.includes(kind), `event ${kind}`);
  const status = await cluster.status();
  deepEqual(
    status.groups.web?.resources.map((resource) => [resource.id, resource.state]),
    [
      [`vip-${VIP}`, 'running'],
      ['mysql', 'running'],
      ['nginx', 'running'],
    ],
  );
  t.diagnostic(
    `web outage ${Math.round(web.longestGap(cutMs))} ms, database outage ${Math.round(database.longestGap(cutMs))} ms; starts ${status.groups.web?.resources.map((resource) => `${resource.id} ${resource.startMs} ms`).join(', ')}`,
  );
  await web.stop();
  await database.stop();
});
