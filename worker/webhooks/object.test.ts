/** Webhooks on real workerd, to a receiver that listens on loopback. */
import { deepEqual, equal, match, notEqual, ok } from 'node:assert/strict';
import { after, test } from 'node:test';
import { Webhook as Verifier } from 'standardwebhooks';
import { noticeSchema } from '../../schemas/api/webhook.ts';
import { documentOf, startCoordinator } from '../../test/coordinator/harness.ts';
import type { TestNode } from '../../test/coordinator/node.ts';
import { type Received, Receiver } from '../../test/coordinator/receiver.ts';
import { until } from '../../test/lab/tools/until.ts';

const coordinator = await startCoordinator({ PRIVATE_RECEIVERS: '1' });
after(() => coordinator.close());

const webhooksOf = (cluster: string) => `/v1/clusters/${cluster}/webhooks`;

async function subscribe(cluster: string, receiver: Receiver, more: Record<string, unknown> = {}) {
  const body = { url: receiver.url, allowPrivate: true, events: ['*'], ...more };
  const answer = await coordinator.admin('POST', webhooksOf(cluster), body);
  equal(answer.status, 201, JSON.stringify(answer.body));
  return answer.body as { webhook: { id: string }; secret: string };
}

/** A cluster with a receiver that is subscribed to all events. */
async function clusterOf(t: { after: (fn: () => Promise<void>) => void }, name: string) {
  const receiver = await Receiver.start();
  t.after(() => receiver.close());
  await coordinator.createCluster(name);
  return { receiver, ...(await subscribe(name, receiver)) };
}

const kinds = ({ received }: Receiver) => received.map(({ json }) => json.data.kind);
const shown = async (cluster: string, id: string) =>
  (await coordinator.admin('GET', `${webhooksOf(cluster)}/${id}`)).body;
/** As if the pause before the next attempt were over. */
async function retryNow(cluster: string): Promise<void> {
  await coordinator.sql(cluster, 'UPDATE message SET next_at = 0', 'WEBHOOKS');
}

function verified({ headers, body }: Received, secret: string): void {
  new Verifier(secret).verify(body, headers as Record<string, string>);
}

async function granted(name: string): Promise<TestNode> {
  await coordinator.apply(name, documentOf(name, ['alice']));
  return await coordinator.joinOwner(name, 'alice');
}

test('a grant is sent with cause, owner and epoch, signed so that the public library verifies it', async (t) => {
  const { receiver, secret } = await clusterOf(t, 'told');
  await granted('told');
  await until(() => kinds(receiver).includes('group.granted'), { deadlineMs: 60_000, what: 'the grant' });
  for (const received of receiver.received) {
    verified(received, secret);
    noticeSchema.parse(received.json.data);
  }
  const seqs = receiver.received.map(({ json }) => json.data.seq);
  deepEqual(
    seqs,
    [...seqs].sort((a, b) => a - b),
  );
  equal(new Set(receiver.received.map(({ headers }) => headers['webhook-id'])).size, seqs.length);
  const { data, type } = receiver.received.find(({ json }) => json.type === 'group.granted')?.json ?? {};
  equal(type, 'group.granted');
  deepEqual(
    [data.cluster, data.group, data.to, data.from, data.cause, data.epoch],
    ['told', 'web', 'alice', null, 'first-start', 1],
  );
  match(data.links.why, /\/v1\/clusters\/told\/groups\/web\/why$/);
});

test('a webhook gets only the events that it asked for', async (t) => {
  const { receiver } = await clusterOf(t, 'few');
  const other = await Receiver.start();
  t.after(() => other.close());
  await subscribe('few', other, { events: ['node.*', 'group.granted'] });
  await granted('few');
  await until(() => kinds(receiver).includes('group.granted'), { deadlineMs: 60_000, what: 'the grant' });
  await until(() => kinds(other).includes('group.granted'), { deadlineMs: 60_000, what: 'the grant at the other' });
  ok(kinds(receiver).includes('config.applied'));
  deepEqual([...new Set(kinds(other).map((kind: string) => kind.split('.')[0]))].sort(), ['group', 'node']);
});

test('a receiver that is down for an hour is retried with backoff, and then gets every event once', async (t) => {
  const { receiver, webhook } = await clusterOf(t, 'hour');
  await receiver.count(1);
  receiver.answerWith(503);
  receiver.received.length = 0;
  await granted('hour');
  await receiver.count(1);
  const pauses: number[] = [];
  let lastAt = 0;
  while (pauses.reduce((sum, ms) => sum + ms, 0) < 3_600_000) {
    const next = async () => {
      const { last, nextAttemptAt } = await shown('hour', webhook.id);
      const at = Date.parse(last?.at);
      const pauseMs = Date.parse(nextAttemptAt) - at;
      return last?.ok === false && at > lastAt && pauseMs > 0 && { at, pauseMs };
    };
    const attempt = await until(next, { deadlineMs: 60_000, what: 'the next attempt to be written down' });
    lastAt = attempt.at;
    pauses.push(attempt.pauseMs);
    await retryNow('hour');
    // one more event, which wakes the object as well
    await coordinator.admin('POST', '/v1/clusters/hour/groups/web/pause', { reason: `hour, ${pauses.length}` });
  }
  deepEqual(
    pauses,
    pauses.toSorted((a, b) => a - b),
    'longer each time',
  );
  receiver.answerWith(204);
  receiver.received.length = 0;
  const empty = async () => {
    // that does not wait for the next attempt
    await coordinator.admin('POST', `${webhooksOf('hour')}/${webhook.id}/enable`);
    return (await shown('hour', webhook.id)).pending === 0;
  };
  await until(empty, { deadlineMs: 60_000, what: 'everything to be delivered', everyMs: 200 });
  const delivered = receiver.received.map(({ json }) => json.data.seq as number);
  const { body } = await coordinator.admin('GET', '/v1/clusters/hour/events');
  const recorded = (body.events as { seq: number }[])
    .map(({ seq }) => seq)
    .filter((seq) => seq >= (delivered[0] ?? 0) && seq <= (delivered.at(-1) ?? 0));
  deepEqual(delivered, recorded, 'every event since it went down, in order, each once');
  ok(recorded.length > pauses.length);
});

test('a receiver that was down gets every event later, in order, each under the id of its first attempt', async (t) => {
  const { receiver, webhook } = await clusterOf(t, 'down');
  await receiver.count(1);
  receiver.answerWith(503);
  receiver.received.length = 0;
  await granted('down');
  await receiver.count(1);
  const first = receiver.received[0]?.headers['webhook-id'];
  await until(async () => (await shown('down', webhook.id)).pending >= 3, { deadlineMs: 60_000, what: 'more to wait' });
  equal((await shown('down', webhook.id)).last.ok, false);
  ok(
    receiver.received.every(({ headers }) => headers['webhook-id'] === first),
    'nothing overtakes the first',
  );
  receiver.answerWith(200);
  receiver.received.length = 0;
  await until(
    async () => {
      await retryNow('down');
      return (await shown('down', webhook.id)).pending === 0;
    },
    { deadlineMs: 60_000, what: 'everything to be delivered', everyMs: 500 },
  );
  equal(receiver.received[0]?.headers['webhook-id'], first);
  const ids = receiver.received.map(({ headers }) => headers['webhook-id']);
  equal(new Set(ids).size, ids.length, 'each once');
  ok(kinds(receiver).includes('group.granted'));
});

test('a webhook whose receiver is gone is disabled, with an event; enabled again it sends its backlog', async (t) => {
  const { receiver, webhook } = await clusterOf(t, 'gone');
  await receiver.count(1);
  const witness = await Receiver.start();
  t.after(() => witness.close());
  await subscribe('gone', witness, { events: ['webhook.disabled'] });
  receiver.answerWith(410);
  await coordinator.apply('gone', documentOf('gone', ['alice']));
  await witness.count(1);
  match(witness.received[0]?.json.data.params.reason, /answered 410/);
  const disabled = await shown('gone', webhook.id);
  equal(disabled.state, 'disabled');
  match(disabled.reason, /410/);
  const inStatus = async () => (await coordinator.admin('GET', '/v1/clusters/gone/status')).body.disabledWebhooks;
  const [reported] = await until(inStatus, { deadlineMs: 60_000, what: 'status to say so' });
  deepEqual(reported, { id: webhook.id, host: new URL(receiver.url).host, reason: disabled.reason });
  const replay = `${webhooksOf('gone')}/${webhook.id}/replay`;
  const first = { id: receiver.received[0]?.headers['webhook-id'] };
  equal((await coordinator.admin('POST', replay, first)).body.code, 'not-possible');
  receiver.answerWith(200);
  receiver.received.length = 0;
  equal((await coordinator.admin('POST', `${webhooksOf('gone')}/${webhook.id}/enable`)).body.state, 'active');
  await until(async () => (await shown('gone', webhook.id)).pending === 0, { deadlineMs: 60_000, what: 'the rest' });
  ok(kinds(receiver).includes('config.applied'), 'what it had been given up over is delivered as well');
  await until(async () => (await inStatus()) === undefined, { deadlineMs: 60_000, what: 'status to say so' });
  const before = receiver.received.length;
  equal((await coordinator.admin('POST', replay, first)).status, 200);
  await receiver.count(before + 1);
  equal(receiver.received.at(-1)?.headers['webhook-id'], first.id);
});

test('a webhook is disabled after the last attempt', async (t) => {
  const { receiver, webhook } = await clusterOf(t, 'spent');
  await receiver.count(1);
  receiver.answerWith(500);
  await coordinator.apply('spent', documentOf('spent', ['alice']));
  await until(
    async () => {
      await coordinator.sql('spent', 'UPDATE message SET next_at = 0', 'WEBHOOKS');
      await coordinator.apply(
        'spent',
        documentOf('spent', ['alice'], `192.0.2.${10 + (receiver.received.length % 200)}/24`),
      );
      return (await shown('spent', webhook.id)).state === 'disabled';
    },
    { deadlineMs: 60_000, what: 'it to be disabled' },
  );
  const { deliveries } = (await coordinator.admin('GET', `${webhooksOf('spent')}/${webhook.id}/deliveries`)).body;
  equal(deliveries[0].status, 500);
  match((await shown('spent', webhook.id)).reason, /10 attempts failed, the last: answered 500/);
});

/** Skips retry delays until the condition holds. */
const hurried = (cluster: string, what: string, isSo: () => unknown) =>
  until(
    async () => {
      await retryNow(cluster);
      // an event, which wakes the object
      await coordinator.admin('POST', `/v1/clusters/${cluster}/groups/web/pause`, { reason: `until ${what}` });
      return isSo();
    },
    { deadlineMs: 60_000, what, everyMs: 200 },
  );

test('five permanent errors disable a webhook, and enabling it delivers the backlog', async (t) => {
  const { receiver, webhook } = await clusterOf(t, 'refusing');
  await receiver.count(1);
  const witness = await Receiver.start();
  t.after(() => witness.close());
  await subscribe('refusing', witness, { events: ['webhook.disabled'] });
  receiver.answerWith(404);
  receiver.received.length = 0;
  await coordinator.apply('refusing', documentOf('refusing', ['alice']));
  await hurried('refusing', 'the other webhook reports it', () => witness.received.length > 0);
  match(witness.received[0]?.json.data.params.reason, /5 attempts failed, the last: answered 404/);
  equal((await shown('refusing', webhook.id)).state, 'disabled');
  deepEqual(kinds(receiver), [...Array(5).fill(kinds(receiver)[0]), 'test.ping'], 'then whether it takes anything');
  const [missed] = receiver.received;
  receiver.answerWith(200);
  receiver.received.length = 0;
  await coordinator.admin('POST', `${webhooksOf('refusing')}/${webhook.id}/enable`);
  await until(async () => (await shown('refusing', webhook.id)).pending === 0, {
    deadlineMs: 60_000,
    what: 'the rest',
  });
  equal(receiver.received[0]?.headers['webhook-id'], missed?.headers['webhook-id']);
  ok(kinds(receiver).includes('config.applied'));
});

test('a rejected notice is replaced by a short one, and blocks no others', async (t) => {
  const { receiver, webhook } = await clusterOf(t, 'picky');
  await receiver.count(1);
  receiver.answer = (response, { json }) => response.writeHead(json.type === 'config.applied' ? 400 : 204).end();
  receiver.received.length = 0;
  await coordinator.apply('picky', documentOf('picky', ['alice']));
  await hurried('picky', 'later ones arrive', () => kinds(receiver).includes('group.paused'));
  equal((await shown('picky', webhook.id)).state, 'active');
  const refused = receiver.received.find(({ json }) => json.type === 'config.applied');
  const inPlace = receiver.received.find(({ json }) => json.type === 'test.ping');
  match(inPlace?.json.data.summary, /refused a notice \(answered 400\): config\.applied.*webhook deliveries wh_/);
  // the receiver has been repaired
  receiver.answerWith(204);
  receiver.received.length = 0;
  const replay = { id: refused?.headers['webhook-id'] };
  equal((await coordinator.admin('POST', `${webhooksOf('picky')}/${webhook.id}/replay`, replay)).status, 200);
  await until(() => kinds(receiver).includes('config.applied'), { deadlineMs: 60_000, what: 'the refused one' });
});

test('newer formats appear as `standard` to older releases, and are delivered as configured', async (t) => {
  const { receiver } = await clusterOf(t, 'later');
  const origin = new URL(receiver.url).origin;
  const cases = [
    ['teams', `${origin}/workflow?sig=1`, undefined, '/workflow?sig=1', undefined],
    ['ntfy', `${origin}/ops`, 'tk_1', '/', 'Bearer tk_1'],
    ['alertmanager', `${origin}/am`, 'ops:pass', '/am/api/v2/alerts', `Basic ${btoa('ops:pass')}`],
  ] as const;
  for (const [format, url, key, path, authorization] of cases) {
    const { webhook, secret } = await subscribe('later', receiver, { url, format, key });
    equal(secret, null);
    const details = await shown('later', webhook.id);
    deepEqual([details.format, details.sendsAs], ['standard', format]);
    const stored = await coordinator.sql('later', `SELECT format FROM webhook WHERE id = '${webhook.id}'`, 'WEBHOOKS');
    deepEqual(stored, [{ format: 'standard' }], 'an older coordinator that opens it knows no other');
    equal(details.url, format === 'alertmanager' ? url : `${origin}/…`, 'who knows the others may send');
    receiver.received.length = 0;
    equal((await coordinator.admin('POST', `${webhooksOf('later')}/${webhook.id}/test`)).body.ok, true);
    const sent = receiver.received.find((one) => one.path === path);
    equal(sent?.headers.authorization, authorization, format);
    equal((await coordinator.admin('DELETE', `${webhooksOf('later')}/${webhook.id}`)).status, 200);
  }
});

test('a slow receiver delays no other and no renewal', async (t) => {
  const { receiver } = await clusterOf(t, 'slow');
  await receiver.count(1);
  const quick = await Receiver.start();
  t.after(() => quick.close());
  await subscribe('slow', quick);
  let open = 0;
  receiver.answer = (response) => {
    open += 1;
    response.on('close', () => {
      open -= 1;
    });
  };
  const alice = await granted('slow');
  await until(() => kinds(quick).includes('group.granted'), {
    deadlineMs: 60_000,
    what: 'the quick receiver to get the grant',
  });
  await until(() => open === 1, { deadlineMs: 60_000, what: 'the slow one to be asked, which never answers' });
  const renewed = await alice.signedPost('report', alice.report({}));
  equal(renewed.status, 200);
});

test('two secrets sign during a rotation, one before and one after', async (t) => {
  const { receiver, webhook, secret } = await clusterOf(t, 'rotated');
  const { body } = await coordinator.admin('POST', `${webhooksOf('rotated')}/${webhook.id}/rotate-secret`);
  notEqual(body.secret, secret);
  const test_ = await coordinator.admin('POST', `${webhooksOf('rotated')}/${webhook.id}/test`);
  equal(test_.body.ok, true);
  const pings = () => receiver.received.filter(({ json }) => json.type === 'test.ping');
  const [ping] = pings();
  ok(ping);
  verified(ping, secret);
  verified(ping, body.secret);
  await coordinator.sql('rotated', 'UPDATE webhook SET previous_until = 0', 'WEBHOOKS');
  await coordinator.admin('POST', `${webhooksOf('rotated')}/${webhook.id}/test`);
  const [, deferred] = pings();
  ok(deferred);
  verified(deferred, body.secret);
  let refused = false;
  try {
    verified(deferred, secret);
  } catch {
    refused = true;
  }
  ok(refused, 'the old secret signs no more');
});

test('a wrong webhook is refused with the reason, and not stored', async () => {
  await coordinator.createCluster('wrong');
  const cases: readonly (readonly [body: Record<string, unknown>, what: RegExp])[] = [
    [{ url: 'https://10.0.0.1/' }, /url: .*private/],
    [{ url: 'http://hooks.example.org/' }, /url: plain http/],
    [{ url: 'https://hooks.example.org/', events: ['group.runing'] }, /did you mean group\.running/],
    [{ url: 'https://hooks.example.org/', events: [] }, /at least one/],
    [{ url: 'https://hooks.example.org/', format: 'fax' }, /format/],
    [
      { url: 'https://events.pagerduty.com/v2/enqueue', format: 'pagerduty' },
      /key: the format pagerduty needs the integration key/,
    ],
    [{ url: 'https://ntfy.sh/', format: 'ntfy' }, /url: the format ntfy needs that of a topic/],
    [{ url: 'https://ntfy.sh/ops', format: 'ntfy', key: 'a b' }, /key: it must be an access token/],
    [{ url: 'https://hooks.example.org/', key: 'k'.repeat(32) }, /key: the format standard has none/],
  ];
  for (const [body, what] of cases) {
    const { status, body: problem } = await coordinator.admin('POST', webhooksOf('wrong'), body);
    equal(status, 422, JSON.stringify(problem));
    match(problem.detail, what);
  }
  deepEqual((await coordinator.admin('GET', webhooksOf('wrong'))).body.webhooks, []);
  equal((await coordinator.admin('GET', `${webhooksOf('wrong')}/wh_0`)).body.code, 'webhook-unknown');
  equal((await coordinator.admin('POST', webhooksOf('absent'), {})).body.code, 'cluster-unknown');
});

test('events after a restore of the cluster are sent, although their numbers were used before', async (t) => {
  const { receiver } = await clusterOf(t, 'older');
  await coordinator.apply('older', documentOf('older', ['alice']));
  await coordinator.apply('older', documentOf('older', ['alice'], '192.0.2.11/24'));
  await until(() => kinds(receiver).filter((kind: string) => kind === 'config.applied').length === 2, {
    deadlineMs: 60_000,
    what: 'both revisions to be delivered',
  });
  const lastDelivered = Math.max(...receiver.received.map(({ json }) => json.data.seq));
  // Simulate a restore from a snapshot that lacks the newest event.
  await coordinator.sql('older', `DELETE FROM event WHERE seq = ${lastDelivered}`);
  await coordinator.evict('older', 'close');
  receiver.received.length = 0;
  await coordinator.apply('older', documentOf('older', ['alice', 'bob']));
  await coordinator.apply('older', documentOf('older', ['alice'], '192.0.2.12/24'));
  // Expect the reused sequence number of the lost event, and the next one.
  const delivered = () => receiver.received.map(({ json }) => json.data.seq);
  await until(() => delivered().includes(lastDelivered) && delivered().includes(lastDelivered + 1), {
    deadlineMs: 60_000,
    what: `events ${lastDelivered} and ${lastDelivered + 1} to be delivered`,
  });
});

test('a removed webhook sends nothing', async (t) => {
  const { receiver, webhook } = await clusterOf(t, 'removed');
  await receiver.count(1);
  equal((await coordinator.admin('DELETE', `${webhooksOf('removed')}/${webhook.id}`)).status, 200);
  receiver.received.length = 0;
  const witness = await Receiver.start();
  t.after(() => witness.close());
  await subscribe('removed', witness, { events: ['config.applied'] });
  await coordinator.apply('removed', documentOf('removed', ['alice']));
  await witness.count(1);
  deepEqual(receiver.received, []);
});
