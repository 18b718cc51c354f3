/** `status --all` and the scrape target for all clusters, self-hosted and as on Cloudflare. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { EXIT } from '../cli/exit.ts';
import { ran } from '../cli/testing/terminal.ts';
import { startPlayground } from '../playground/index.ts';
import { overviewSchema } from '../schemas/api/overview.ts';
import { ROUTES } from '../schemas/api/routes.ts';
import { isInstalled } from '../scripts/packaging/testing/root.ts';
import { VERDICT_TTL_MS } from '../worker/cluster/publisher.ts';
import { ADMIN_TOKEN, documentOf, PATIENT_MS, startCoordinator } from './coordinator/harness.ts';
import { Prometheus } from './coordinator/prometheus.ts';
import { filledPath } from './coordinator/served.ts';
import { until } from './lab/tools/until.ts';

/** Counts object calls and the registry's rows. With `/fault/unpublished`, publications are lost; `/fault/dead` also breaks `shop`. */
const main = `
import worker, * as product from './index.js';
export * from './index.js';
let fault = '';
const calls = [];
const counting = (env) => ({ ...env, ...Object.fromEntries(['CLUSTER', 'REGISTRY', 'WEBHOOKS'].map((binding) =>
  [binding, { getByName: (...args) => (calls.push(binding), env[binding].getByName(...args)) }])) });
let rows = 0;
export class Registry extends product.Registry {
  constructor(ctx, env) {
    super(ctx, env);
    const { sql } = ctx.storage;
    const exec = sql.exec.bind(sql);
    sql.exec = (...args) => { const cursor = exec(...args); rows += cursor.rowsWritten; return cursor; };
  }
  async publish(one) { if (fault === '') await super.publish(one); }
}
export class Offload extends product.Offload { constructor(ctx, env) { super(ctx, counting(env)); } }
export class Cluster extends product.Cluster {
  async status() {
    const status = await super.status();
    if (status.value?.cluster === 'shop' && fault === 'dead') throw new Error('dead');
    if (status.value?.cluster === 'shop' && fault === 'blocked') await scheduler.wait(600000);
    return status;
  }
}
export default {
  fetch(request, env, ctx) {
    const [, first, second = ''] = new URL(request.url).pathname.split('/');
    if (first === 'rows') return Response.json(rows);
    if (first === 'fault') return Response.json(fault = second);
    return first === 'calls' ? Response.json(calls.splice(0)) : worker.fetch(request, counting(env), ctx);
  },
};`;
const FREE = { CLOUDFLARE_PLAN: 'free' };

function clientOf(url: string, token: string) {
  const run = (line: string) => ran(line.split(' '), { env: { HOLDFAST_URL: url, HOLDFAST_TOKEN: token } });
  const verdicts = async () => {
    const { clusters } = overviewSchema.parse(JSON.parse((await run('status --all --json')).out));
    return clusters.map(({ name, level, cause }) => `${name} ${cause ?? level}`).join(', ');
  };
  const shows = (wanted: string) =>
    until(async () => (await verdicts()) === wanted, { deadlineMs: 90_000, everyMs: 250, what: wanted }).catch(
      async () => equal(await verdicts(), wanted),
    );
  const metrics = async () =>
    (await fetch(`${url}/v1/metrics`, { headers: { authorization: `Bearer ${token}` } })).text();
  return { run, verdicts, shows, metrics };
}

async function start(t: TestContext, vars = {}) {
  const coordinator = await startCoordinator({ REQUESTS_PER_MINUTE: '0', ...vars }, { main });
  t.after(() => coordinator.close());
  return { coordinator, ...clientOf(coordinator.origin, ADMIN_TOKEN) };
}

for (const plan of [undefined, 'paid'] as const)
  test(`verdicts and Prometheus follow failures and a coordinator restart (${plan ?? 'self-hosted'})`, {
    skip: !isInstalled('prometheus'),
  }, async (t) => {
    const shop = await startPlayground({ document: documentOf('shop', ['alice', 'bob']), plan });
    t.after(() => shop.close());
    const admin = clientOf(shop.url, shop.token);
    await admin.run('cluster create blog');
    const credentials = (await admin.run('token create prometheus --overview --ttl 1d')).out.trim();
    const { run, shows, metrics } = clientOf(shop.url, credentials);
    const target = { metrics_path: '/v1/metrics', static_configs: [{ targets: [new URL(shop.url).host] }] };
    await using prometheus = await Prometheus.scraping([
      { job_name: 'holdfast', authorization: { credentials }, ...target },
    ]);
    await shop.runs({ web: 'alice' });
    await shows('blog OK, shop OK');
    execFileSync('promtool', ['check', 'metrics'], { input: await metrics() });
    await prometheus.answer('sum(holdfast_cluster_up) == 2');
    await prometheus.answer('count(ALERTS{alertname="HoldfastTokenEnds"}) == 1');

    shop.machines.alice?.powerOff();
    await prometheus.answer('holdfast_group_owner_info{cluster="shop",node="bob"}');
    await shows('shop DEGRADED, blog OK');

    await shop.coordinator.powerOff();
    equal((await run('status --all --check')).exit, 3);
    shop.machines.bob?.powerOff();
    await shop.coordinator.powerOn();
    await shows('shop DOWN, blog OK');
    equal((await run('status --all --check')).exit, 2);
    match((await run('status --all')).out, /^shop +DOWN .*\nblog +OK /m);
    const unserved = async () => Number(/^holdfast_group_unserved_seconds\S+ (.*)/m.exec(await metrics())?.[1]);
    await prometheus.answer(`holdfast_group_unserved_seconds > ${(await unserved()) + 2}`);
  });

test('a cluster that failed during a coordinator outage is not OK in the first answer afterwards', async (t) => {
  const shop = await startPlayground({ document: documentOf('shop', ['alice']) });
  t.after(() => shop.close());
  const { shows, verdicts } = clientOf(shop.url, shop.token);
  await shows('shop OK');
  await shop.coordinator.powerOff();
  shop.machines.alice?.powerOff();
  await shop.coordinator.powerOn();
  match(await verdicts(), /^shop (starting|DOWN)$/);
  await shows('shop DOWN');
});

test('after a restart, the report of a standby does not confirm the stored state of the owner', async (t) => {
  const shop = await startPlayground({ document: `${documentOf('shop', ['alice', 'bob'])}lease: wan\n` });
  t.after(() => shop.close());
  const { shows, verdicts } = clientOf(shop.url, shop.token);
  await shop.runs({ web: 'alice' });
  await shows('shop OK');
  await shop.coordinator.powerOff();
  shop.machines.alice?.powerOff();
  await shop.coordinator.powerOn();
  const hasReported = async () => (await shop.status()).nodes.bob?.lastSeenMs !== null;
  await until(hasReported, { deadlineMs: 60_000, what: 'the report of bob' });
  match(await verdicts(), /^shop (starting|DEGRADED|DOWN)$/);
  await shows('shop DEGRADED');
});

test('on Cloudflare, polling calls only the registry, also with more clusters than subrequests', async (t) => {
  const { coordinator, shows, verdicts, metrics } = await start(t, FREE);
  const names = Array.from({ length: 51 }, (_, index) => `c${10 + index}`);
  for (const name of names) await coordinator.createCluster(name);
  await shows(names.map((name) => `${name} OK`).join(', '));
  await coordinator.admin('GET', '/calls');
  await verdicts();
  equal((await metrics()).match(/^holdfast_cluster_up.* 1$/gm)?.length, names.length);
  deepEqual((await coordinator.admin('GET', '/calls')).body, ['REGISTRY', 'REGISTRY']);
});

test('a publication writes one row, and a poll none', async (t) => {
  const { coordinator, shows, metrics } = await start(t, FREE);
  const rows = async () => (await coordinator.admin('GET', '/rows')).body;
  await coordinator.createCluster('shop');
  await shows('shop OK');
  const before = await rows();
  await coordinator.apply('shop', documentOf('shop', ['alice']));
  await shows('shop DOWN');
  await metrics();
  equal(await rows(), before + 1);
});

test('a cluster that has never published is UNKNOWN until its object starts', async (t) => {
  const { coordinator, run, shows, verdicts } = await start(t, FREE);
  await coordinator.admin('GET', '/fault/unpublished');
  await coordinator.createCluster('shop');
  await coordinator.evict('shop', 'close');
  await coordinator.admin('GET', '/fault');
  equal(await verdicts(), 'shop unpublished');
  equal((await run('status --all --check')).exit, 3);
  await run('status --cluster shop');
  await shows('shop OK');
});

test('the verdict of a dead object expires with its metrics, also if the clock steps back', async (t) => {
  const { coordinator, verdicts, metrics } = await start(t, FREE);
  await coordinator.createCluster('shop', documentOf('shop', ['alice']));
  await coordinator.joinOwner('shop', 'alice', PATIENT_MS);
  await until(async () => /owner_info/.test(await metrics()), { deadlineMs: 60_000, what: 'the publication' });
  await coordinator.admin('GET', '/fault/dead');
  for (const offsetMs of [VERDICT_TTL_MS + 1, -2 * VERDICT_TTL_MS])
    await coordinator.withClock(offsetMs, async () => {
      equal(await verdicts(), 'shop expired');
      deepEqual((await metrics()).match(/^holdfast.*/gm), ['holdfast_cluster_up{cluster="shop"} 0']);
    });
});

test('a restore replaces the verdict, and a recreated cluster inherits none', async (t) => {
  const { coordinator, run, shows, verdicts, metrics } = await start(t, FREE);
  const directory = await mkdtemp(join(tmpdir(), 'holdfast-overview-'));
  t.after(() => rm(directory, { recursive: true }));
  await coordinator.createCluster('shop', documentOf('shop', ['alice']));
  equal((await run(`cluster backup ${directory}/file --cluster shop`)).exit, 0);
  await until(async () => /revision.* 1$/m.test(await metrics()), { deadlineMs: 60_000, what: 'the publication' });
  equal((await run('cluster delete shop --confirm shop')).exit, 0);
  equal(await verdicts(), '');
  await coordinator.createCluster('shop');
  match(await verdicts(), /^shop (unpublished|OK)$/);
  await shows('shop OK');
  equal((await run(`cluster restore ${directory}/file --confirm shop --wait 0s`)).exit, 0);
  match(await verdicts(), /^shop (unpublished|DOWN)$/);
  await shows('shop DOWN');
});

test('a self-hosted cluster that fails or blocks is UNKNOWN, and hides no other', async (t) => {
  const { coordinator, verdicts } = await start(t);
  for (const name of ['blog', 'shop']) await coordinator.createCluster(name);
  for (const fault of ['dead', 'blocked']) {
    await coordinator.admin('GET', `/fault/${fault}`);
    equal(await verdicts(), 'shop unavailable, blog OK');
  }
});

test('a standby shows its copies as UNKNOWN', async (t) => {
  const { coordinator: primary } = await start(t);
  await primary.createCluster('shop');
  const { coordinator, verdicts } = await start(t, { STANDBY_OF: primary.origin });
  const pages = [(await primary.admin('GET', '/v1/copies/shop')).body];
  while (!pages.at(-1).whole)
    pages.push((await primary.admin('GET', `/v1/copies/shop?after=${pages.at(-1).next}`)).body);
  const written = await coordinator.admin(ROUTES.writeCopy.method, '/v1/copies/shop', pages);
  equal(written.status, 200, written.body.detail);
  equal(await verdicts(), 'shop standby');
});

test('an overview token reads only the overview, and a cluster’s token does not read it', async (t) => {
  const { coordinator, run } = await start(t);
  await coordinator.createCluster('shop');
  const accepting = async (token: string, routes = Object.values(ROUTES)) => {
    const paths = [];
    for (const { method, path, access } of routes) {
      if (access === 'public' || access === 'node') continue;
      const { status } = await coordinator.admin(method, filledPath(path), undefined, {
        authorization: `Bearer ${token.trim()}`,
      });
      if (status !== 401) paths.push(path);
    }
    return paths;
  };
  const overview = [ROUTES.getOverview, ROUTES.getOverviewMetrics, ROUTES.createOverviewToken];
  const { out: own } = await run('token create ann --role admin --cluster shop');
  ok(own.startsWith('hfa1_'));
  deepEqual(await accepting(own, overview), []);
  const { out: token } = await run('token create prometheus --overview --ttl 1h');
  deepEqual(await accepting(token), ['/v1/status', '/v1/metrics']);
  match((await run('token list --overview')).out, /prometheus/);
  await coordinator.withClock(3_600_001, async () => deepEqual(await accepting(token, overview), []));
  equal((await run('token revoke prometheus --overview')).exit, 0);
  deepEqual(await accepting(token, overview), []);
  for (const line of ['token create ci --overview --role admin', 'status web --all', 'status --all --cluster shop'])
    equal((await run(line)).exit, EXIT.usage, line);
});
