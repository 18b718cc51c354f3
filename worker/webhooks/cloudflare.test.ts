/** Webhooks of a coordinator with Cloudflare's bindings. A function responds in place of the network. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, test } from 'node:test';
import { type Request, Response } from 'miniflare';
import { parse } from 'smol-toml';
import { MAX_WEBHOOKS, type Notice } from '../../schemas/api/webhook.ts';
import { startCoordinator } from '../../test/coordinator/harness.ts';
import { repoRoot } from '../../test/lab/tools/paths.ts';
import { until } from '../../test/lab/tools/until.ts';

/** workerd enforces no limits, so this module reports the usage of the current invocation in each request. */
const COUNTING = `
  import { Webhooks as Product } from './index.js';
  export * from './index.js';
  export { default } from './index.js';
  let subrequests = 0, connections = 0;
  const send = fetch;
  globalThis.fetch = (url, init) =>
    send(url, { ...init, headers: { ...init.headers, subrequests: ++subrequests, connections: ++connections } })
      .finally(() => connections--);
  export class Webhooks extends Product {
    wake() { subrequests = 0; return super.wake(); }
    alarm() { subrequests = 0; return super.alarm(); }
  }`;

const accept = async (_: Request) => new Response(null, { status: 204 });
let respond = accept;
const [coordinator, selfHosted] = await Promise.all([
  startCoordinator({ CLOUDFLARE_PLAN: 'free' }, { main: COUNTING, outboundService: (request) => respond(request) }),
  startCoordinator({ PRIVATE_RECEIVERS: '1' }, { outboundService: accept }),
]);
after(() => Promise.all([coordinator.close(), selfHosted.close()]));

const webhooksOf = (cluster: string) => `/v1/clusters/${cluster}/webhooks`;
const IP_URLS = ['https://93.184.216.34/', 'https://0x5db8d822:8443/', 'https://[2606:2800:220:1::1]/'];
const NTFY = { url: 'https://ntfy.sh/ops', format: 'ntfy' };

test('full backlogs are delivered in order, with 50 subrequests for each invocation and 6 at a time', async () => {
  const events = 12;
  const seqs = new Map<string, number[]>();
  const peak = { subrequests: 0, connections: 0 };
  respond = async (request) => {
    const { data } = (await request.json()) as { data: Notice };
    seqs.set(request.url, [...(seqs.get(request.url) ?? []), data.seq]);
    for (const key of ['subrequests', 'connections'] as const)
      peak[key] = Math.max(peak[key], Number(request.headers.get(key)));
    return accept(request);
  };
  await coordinator.createCluster('busy');
  const create = (n: number) => coordinator.admin('POST', webhooksOf('busy'), { url: `https://example.org/${n}` });
  const [first] = await Promise.all(Array.from({ length: MAX_WEBHOOKS }, (_, n) => create(n)));
  const recorded = await coordinator.sql(
    'busy',
    `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${events})
     INSERT INTO event (at, kind, severity, detail) SELECT ${Date.now()}, 'node.lost', 'error', 'x' FROM n RETURNING seq`,
  );
  // This wakes the webhooks' object once. Its alarms must do the rest.
  await coordinator.admin('POST', `${webhooksOf('busy')}/${first?.body.webhook.id}/enable`);
  await until(() => [...seqs.values()].flat().length >= events * MAX_WEBHOOKS, {
    deadlineMs: 120_000,
    what: 'all notices',
  });
  deepEqual([...seqs.values()], Array(MAX_WEBHOOKS).fill(recorded.map(({ seq }) => seq)));
  ok(peak.subrequests >= MAX_WEBHOOKS && peak.subrequests <= 50, `${peak.subrequests} subrequests`);
  ok(peak.connections <= 6, `${peak.connections} connections`);
});

test('create refuses IP addresses, warns about ntfy.sh, and accepts other Workers', async () => {
  await coordinator.createCluster('new');
  const create = (body: object) => coordinator.admin('POST', webhooksOf('new'), body);
  for (const url of IP_URLS) match((await create({ url })).body.detail, /^url: .*cannot fetch an IP address/);
  equal((await create({ url: 'http://192.0.2.1/', allowPrivate: true })).body.code, 'not-possible');
  match((await create(NTFY)).body.webhook.warning, /429/);
  equal((await create({ url: 'https://alerts.example.workers.dev/' })).body.webhook.warning, undefined);
  const flags = parse(readFileSync(`${repoRoot}/wrangler.toml`, 'utf8')).compatibility_flags;
  ok(Array.isArray(flags) && flags.includes('global_fetch_strictly_public'));
});

test('restored webhooks that only a self-hosted coordinator can reach are disabled and reported', async () => {
  const notified: string[] = [];
  respond = async (request) => {
    notified.push(`${request.url} ${((await request.json()) as { type?: string }).type}`);
    return accept(request);
  };
  await selfHosted.createCluster('moved');
  const unreachable = [...IP_URLS, 'http://192.0.2.1:9093/', 'https://alerts.lan/'];
  const wanted = [...unreachable, 'https://example.org/'].map((url) => ({ url, allowPrivate: !IP_URLS.includes(url) }));
  for (const body of [...wanted, { ...NTFY, events: ['failover'] }])
    equal((await selfHosted.admin('POST', webhooksOf('moved'), body)).body.webhook.warning, undefined);
  const pages = async (part: string) => [(await selfHosted.admin('GET', `/v1/backups/moved?part=${part}`)).body];
  const backup = { schema: 'holdfast/backup/v1', cluster: await pages('cluster'), webhooks: await pages('webhooks') };
  equal((await coordinator.admin('PUT', '/v1/backups/moved', backup)).status, 200);

  const reported = async () =>
    notified.filter((line) => line.endsWith('webhook.disabled')).length === unreachable.length &&
    (await coordinator.admin('GET', '/v1/clusters/moved/status')).body.disabledWebhooks;
  const disabled = await until(reported, { deadlineMs: 60_000, what: 'notices and status', everyMs: 100 });
  equal(disabled.length, unreachable.length);
  ok(notified.every((line) => line.startsWith('https://example.org/')));
  equal((await coordinator.admin('POST', `${webhooksOf('moved')}/${disabled[0].id}/enable`)).body.code, 'not-possible');
  match((await coordinator.admin('GET', webhooksOf('moved'))).body.webhooks.at(-1).warning, /429/);
});

test('the delivery record names the cause of an error that Cloudflare generated', async () => {
  await coordinator.createCluster('errors');
  const { webhook } = (await coordinator.admin('POST', webhooksOf('errors'), { url: 'https://example.org/' })).body;
  const cases = [
    [403, 'error code: 1003', /IP address/],
    [404, 'error code: 1042\n', /global_fetch_strictly_public/],
    [521, 'error code: 521', /refused/],
    [526, '<!DOCTYPE html>', /certificate/],
    [530, '', /DNS record/],
    [530, 'error code: 1033', /Tunnel/],
    [403, '<!DOCTYPE html>', /Bot Fight Mode/, { 'cf-mitigated': 'challenge' }],
    [403, 'no such user, error code: 1003', /^answered 403$/],
  ] as const;
  for (const [status, body, cause, headers = {}] of cases) {
    respond = async () => new Response(body, { status, headers });
    match((await coordinator.admin('POST', `${webhooksOf('errors')}/${webhook.id}/test`)).body.detail, cause);
  }
});
