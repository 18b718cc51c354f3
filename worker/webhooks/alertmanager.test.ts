/** Deliveries to a real Alertmanager. */
import { deepEqual, equal } from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import type { Delivery, Notice } from '../../schemas/api/webhook.ts';
import { isInstalled } from '../../scripts/packaging/testing/root.ts';
import { ALERTMANAGER, startAlertmanager } from '../../test/coordinator/alertmanager.ts';
import { startCoordinator } from '../../test/coordinator/harness.ts';
import { Receiver } from '../../test/coordinator/receiver.ts';
import { until } from '../../test/lab/tools/until.ts';
import { attempt } from './attempt.ts';
import { testNotice } from './notice.ts';
import type { Subscription } from './store.ts';

const SKEWS_MS = [0, ...[50, 2_000, 90_000, 299_900, 300_100, 1_200_000, 86_400_000].flatMap((ms) => [ms, -ms])];
const CRITICAL = ['HoldfastGroup critical'];

describe('Alertmanager', { skip: !isInstalled(ALERTMANAGER) && `${ALERTMANAGER} is not installed` }, async () => {
  const pager = await Receiver.start();
  const alertmanager = await startAlertmanager(pager.url);
  after(() => Promise.all([alertmanager.close(), pager.close()]));
  const webhook = { url: alertmanager.url, format: 'alertmanager', key: null } as Subscription;

  /** @returns the alerts that fire afterwards. */
  async function send(cluster: string, kind: string, severity: Notice['severity'], more: Partial<Notice> = {}) {
    const base = testNotice(cluster, 'https://ha.example.org', new Date(Date.now()).toISOString());
    const notice = { ...base, kind, severity, group: 'web', ...more };
    const { delivery } = await attempt({}, webhook, { id: 'msg_1', notice }, (request) => request());
    equal(delivery.status, 200, delivery.said);
    return await alertmanager.firing(cluster);
  }

  const notified = (cluster: string, status: string) =>
    until(() => pager.received.some(({ json }) => json.commonLabels.cluster === cluster && json.status === status), {
      deadlineMs: 60_000,
      what: `a ${status} notification`,
    });

  for (const skewMs of SKEWS_MS)
    test(`alerts fire and resolve with the coordinator’s clock off by ${skewMs} ms`, async (t) => {
      const { now } = Date;
      t.mock.method(Date, 'now', () => now() + skewMs);
      const cluster = `skew${skewMs}`;
      const fail = (more = {}) => send(cluster, 'group.failed', 'error', more);
      const recover = () => send(cluster, 'group.running', 'info');

      deepEqual(await fail({ at: new Date(Date.now() - 3_600_000).toISOString() }), CRITICAL);
      await notified(cluster, 'firing');
      deepEqual(await recover(), [], 'after a long alert');
      await notified(cluster, 'resolved');
      deepEqual([await fail(), await recover()], [CRITICAL, []], 'a short alert');
      deepEqual(
        [await fail(), await fail(), await recover(), await recover()],
        [CRITICAL, CRITICAL, [], []],
        'retries',
      );
      deepEqual(await fail(), CRITICAL);
      deepEqual(await send(cluster, 'group.degraded', 'warning'), ['HoldfastGroup warning']);
      deepEqual(await recover(), []);
      deepEqual(await send(cluster, 'failover', 'warning', { incident: 'inc_1' }), ['HoldfastFailover warning']);
    });

  test('removing a node resolves its alerts, except a split brain; its return resolves a failed fencing', async (t) => {
    const coordinator = await startCoordinator({ PRIVATE_RECEIVERS: '1' });
    t.after(() => coordinator.close());
    await coordinator.createCluster('depot');
    const wanted = { url: alertmanager.url, format: 'alertmanager', allowPrivate: true, events: ['*'] };
    const { body } = await coordinator.admin('POST', '/v1/clusters/depot/webhooks', wanted);
    const record = async (rows: readonly string[], firing: number) => {
      await coordinator.sql(
        'depot',
        `INSERT INTO event (at, severity, detail, kind, node, service_group, resource)
         VALUES ${rows.map((row) => `(${Date.now()}, 'warning', 'x', ${row})`).join()}`,
      );
      await coordinator.admin('POST', `/v1/clusters/depot/webhooks/${body.webhook.id}/enable`);
      const isReached = async () => (await alertmanager.firing('depot')).length === firing;
      await until(isReached, { deadlineMs: 60_000, what: `${firing} alerts`, everyMs: 100 });
    };
    const alerts = [
      "'node.lost', 'bob', NULL, NULL",
      "'node.refuses', 'bob', 'web', 'ip'",
      "'agent.watchdog-taken', 'bob', NULL, NULL",
      "'copy.split-brain', 'bob', 'web', 'disk'",
      "'node.refuses', 'alice', 'web', 'ip'",
      "'device.failed', 'bob', NULL, NULL",
      "'node.fence-failed', 'bob', NULL, NULL",
      "'node.fence-failed', 'alice', NULL, NULL",
      "'copy.behind', 'bob', 'web', 'disk'",
    ];
    await record(alerts, alerts.length);
    await record(["'node.returned', 'alice', NULL, NULL", "'node.fencing', 'alice', NULL, NULL"], alerts.length - 1);
    await record(["'node.removed', 'bob', NULL, NULL"], 2);
    deepEqual((await alertmanager.firing('depot')).sort(), [
      'HoldfastNodeRefuses warning',
      'HoldfastSplitBrain warning',
    ]);
  });

  test('a replay restores an alert after a restart, and never reverts a later notice', async (t) => {
    const coordinator = await startCoordinator({ PRIVATE_RECEIVERS: '1' });
    t.after(() => coordinator.close());
    await coordinator.createCluster('shop');
    // The recovery must arrive although the filter omits it.
    const wanted = { url: alertmanager.url, format: 'alertmanager', allowPrivate: true, events: ['group.failed'] };
    const created = await coordinator.admin('POST', '/v1/clusters/shop/webhooks', wanted);
    const path = `/v1/clusters/shop/webhooks/${created.body.webhook.id}`;
    const record = async (kind: string, severity: string): Promise<Delivery> => {
      const [event] = await coordinator.sql(
        'shop',
        `INSERT INTO event (at, kind, severity, service_group, detail)
         VALUES (${Date.now()}, '${kind}', '${severity}', 'web', 'x') RETURNING seq`,
      );
      // This wakes the webhooks' object.
      await coordinator.admin('POST', `${path}/enable`);
      const delivered = async () => {
        const { deliveries } = (await coordinator.admin('GET', `${path}/deliveries`)).body;
        return deliveries.find(({ seq, ok }: Delivery) => ok && seq === event?.seq);
      };
      return await until(delivered, { deadlineMs: 60_000, what: kind, everyMs: 100 });
    };
    const replay = async ({ id }: Delivery) => {
      equal((await coordinator.admin('POST', `${path}/replay`, { id })).status, 200);
      const isDelivered = async () => (await coordinator.admin('GET', path)).body.pending === 0;
      await until(isDelivered, { deadlineMs: 60_000, what: 'the replay', everyMs: 100 });
      return await alertmanager.firing('shop');
    };

    const failure = await record('group.failed', 'error');
    await alertmanager.restart();
    deepEqual(await alertmanager.firing('shop'), []);
    deepEqual(await replay(failure), CRITICAL);
    await alertmanager.restart();
    const recovery = await record('group.running', 'info');
    deepEqual(await alertmanager.firing('shop'), []);
    deepEqual(await replay(failure), []);
    await record('group.failed', 'error');
    deepEqual(await replay(recovery), CRITICAL);
  });
});
