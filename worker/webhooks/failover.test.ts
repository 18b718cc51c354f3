/** One notice for one failover, on real workerd, with restarts in between. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { after, test } from 'node:test';
import { noticeSchema } from '../../schemas/api/webhook.ts';
import { INCIDENT_TOGETHER_MS } from '../../schemas/limits.ts';
import { documentOf, startCoordinator } from '../../test/coordinator/harness.ts';
import { Receiver } from '../../test/coordinator/receiver.ts';
import { until } from '../../test/lab/tools/until.ts';

const coordinator = await startCoordinator({ PRIVATE_RECEIVERS: '1' });
after(() => coordinator.close());

const GROUPS = Array.from({ length: 10 }, (_, index) => `g${index}`);

async function subscribe(cluster: string, receiver: Receiver, events: readonly string[]): Promise<void> {
  const body = { url: receiver.url, allowPrivate: true, events };
  equal((await coordinator.admin('POST', `/v1/clusters/${cluster}/webhooks`, body)).status, 201);
}

test('a node loses power: one notice for its ten groups, once, although everything restarts in between', async (t) => {
  const [receiver, witness] = await Promise.all([Receiver.start(), Receiver.start()]);
  t.after(() => Promise.all([receiver.close(), witness.close()]));
  await coordinator.createCluster('shop');
  await subscribe('shop', receiver, ['failover', 'attention']);
  await subscribe('shop', witness, ['config.applied']);
  // a database of the first release
  for (const statement of ['DROP TABLE ended', 'DROP TABLE trouble'])
    await coordinator.sql('shop', statement, 'WEBHOOKS');
  await coordinator.evict('shop', 'close', 'WEBHOOKS');

  // The events of a failover whose incident has not settled yet.
  const openedAt = Date.now() - INCIDENT_TOGETHER_MS + 3_000;
  const [{ last = 0 } = {}] = (await coordinator.sql('shop', 'SELECT max(seq) AS last FROM event')) as {
    last: number;
  }[];
  const events = GROUPS.flatMap((group, index) => [
    [last + 1 + index, openedAt, 'group.lease-expired', 'error', 'alice', group],
    [last + 11 + index, openedAt + 2_000, 'group.running', 'info', 'bob', group],
  ]);
  const rows = (values: unknown[][]) => values.map((row) => `(${row.map((one) => `'${one}'`).join(', ')})`).join(', ');
  const columns = 'seq, at, kind, severity, node, service_group, detail';
  await coordinator.sql('shop', `INSERT INTO event (${columns}) VALUES ${rows(events.map((row) => [...row, 'x']))}`);
  const outages = GROUPS.map((group, index) => [last + 1 + index, group, last + 11 + index]);
  await coordinator.sql('shop', `INSERT INTO incident (opening, service_group, closing) VALUES ${rows(outages)}`);
  await coordinator.evict('shop', 'close');

  const isFollowed = async () => {
    const [row] = await coordinator.sql('shop', 'SELECT count(*) AS n FROM ended', 'WEBHOOKS');
    return row?.n === 10 || receiver.received.length > 0;
  };
  // A request starts the cluster's object.
  await coordinator.admin('GET', '/v1/clusters/shop/status');
  await until(isFollowed, { deadlineMs: 60_000, what: 'the ends of the outages to be read' });
  await coordinator.evict('shop', 'close', 'WEBHOOKS');
  await coordinator.evict('shop', 'close');
  await coordinator.admin('GET', '/v1/clusters/shop/webhooks');
  await receiver.count(1);
  await coordinator.evict('shop', 'close', 'WEBHOOKS');
  await coordinator.apply('shop', documentOf('shop', ['alice']));
  await witness.count(1);

  const [stored] = await coordinator.sql('shop', 'SELECT version FROM schema_version', 'WEBHOOKS');
  equal(stored?.version, 2, 'the first release still opens it');

  const notices = receiver.received.map(({ json }) => noticeSchema.parse(json.data));
  equal(notices.length, 1, JSON.stringify(notices));
  const { kind, groups, from, outageMs, links, incident } = notices[0] ?? {};
  deepEqual([kind, groups, from, outageMs], ['failover', GROUPS, 'alice', 2_000]);
  equal(links?.page, `${coordinator.origin}/#/shop/incidents/${incident}`);
  match(incident ?? '', /^inc_\d+$/);
});
