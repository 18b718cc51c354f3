/** Which objects a request calls on Cloudflare, counted at the caller, and whether the meter agrees. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { after, test } from 'node:test';
import { ROUTES } from '../schemas/api/routes.ts';
import { DAY_MS } from '../schemas/cloudflare.ts';
import { ADMIN_TOKEN, documentOf, startCoordinator } from '../test/coordinator/harness.ts';

/** Logs every call of a stub as `CALLER>BINDING`. GET /calls takes the log. */
const main = `
import worker, * as product from './index.js';
export * from './index.js';
const calls = [];
const counting = (caller, env) => {
  const namespace = (binding) => ({
    getByName: (...args) => new Proxy(env[binding].getByName(...args), {
      get(stub, key) {
        if (key !== 'then') calls.push(caller + '>' + binding);
        return key === 'fetch' ? (request) => stub.fetch(request) : stub[key];
      },
    }),
  });
  const bindings = ['CLUSTER', 'REGISTRY', 'WEBHOOKS', 'USAGE', 'OFFLOAD'];
  return { ...env, ...Object.fromEntries(bindings.map((binding) => [binding, namespace(binding)])) };
};
export class Cluster extends product.Cluster { constructor(ctx, env) { super(ctx, counting('cluster', env)); } }
export class Offload extends product.Offload {
  constructor(ctx, env) { super(ctx, counting('offload', env)); }
  fetch(request) {
    if (request.headers.has('x-fault')) this.ctx.abort(request.headers.get('x-fault'));
    return super.fetch(request);
  }
}
export default {
  async fetch(request, env, ctx) {
    if (request.url.endsWith('/calls')) return Response.json(calls.splice(0));
    if (request.headers.has('x-self-hosted')) return worker.fetch(request, { ...env, USAGE: undefined, OFFLOAD: undefined }, ctx);
    const background = [];
    const response = await worker.fetch(request, counting('front', env), { waitUntil: (work) => background.push(work) });
    await Promise.all(background);
    return response;
  },
};`;

const SHOP = '/v1/clusters/shop';
const document = documentOf('shop', ['alice']);
const [free, paid] = await Promise.all(
  ['free', 'Paid\n'].map((plan) => startCoordinator({ CLOUDFLARE_PLAN: plan }, { main })),
);
after(() => Promise.all([free.close(), paid.close()]));
// just after midnight, so that the meter is not reset during a test
await free.admin('POST', '/v1/test/clock', { offsetMs: DAY_MS - (Date.now() % DAY_MS) });
await Promise.all([free, paid].map((coordinator) => coordinator.createCluster('shop', document)));

/** Without the reports to the ledger and the registry, which depend on time. */
async function callsOf(act: () => Promise<unknown>, coordinator = free): Promise<string[]> {
  await coordinator.admin('GET', '/calls');
  await act();
  return (await coordinator.admin('GET', '/calls')).body.filter(
    (call) => call !== 'cluster>USAGE' && call !== 'cluster>REGISTRY',
  );
}

test('every route that takes a document or a large body is offloaded', () => {
  for (const [id, { body, maxBodyBytes, offloaded }] of Object.entries(ROUTES))
    if (body === 'document' || body?.shape?.document !== undefined || maxBodyBytes >= 1024 * 1024) ok(offloaded, id);
});

test('only the free plan parses a document in the Offload object, and both plans respond alike', async () => {
  const plan = (coordinator, text) => coordinator.admin('POST', `${SHOP}/config/plan`, text);
  deepEqual(await callsOf(() => plan(free, document)), ['front>OFFLOAD', 'offload>CLUSTER', 'front>CLUSTER']);
  deepEqual(await callsOf(() => plan(paid, document), paid), ['front>CLUSTER']);
  const shown = ({ status, body, headers }) => ({ status, body, headers: [...headers.keys()] });
  for (const text of [document, `${document}typo: 1\n`, '#'.repeat(300_000)])
    deepEqual(shown(await plan(free, text)), shown(await plan(paid, text)));
});

test('a request without a token calls no object, and a long poll only that of its cluster', async () => {
  deepEqual(await callsOf(() => fetch(`${free.origin}${SHOP}/metrics`)), []);
  deepEqual(await callsOf(() => free.admin('GET', `${SHOP}/events?after=0&wait=1`)), ['front>CLUSTER']);
});

test('each poll of a standby is one billed call', async () => {
  deepEqual(await callsOf(() => free.admin('GET', '/v1/clusters')), ['front>REGISTRY']);
  deepEqual(await callsOf(() => free.admin('GET', '/v1/copies/shop?wait=1')), ['front>CLUSTER']);
});

test('the meter counts every call of the routes that clients poll', async () => {
  const { secret } = (await free.admin('POST', `${SHOP}/tokens`, { name: 'ann', role: 'viewer' })).body;
  const headers = { authorization: `Bearer ${secret}`, cookie: `holdfast-shop=${secret}` };
  const metered = async () => (await free.admin('GET', `${SHOP}/status`)).body.usage.measures.requests.used;
  const TIMES = 10;
  const paths = ['status', 'metrics', 'events', 'nodes', 'incidents', 'operations', 'simulate'];
  for (const path of [...paths.map((name) => `${SHOP}/${name}`), '/status/shop']) {
    const before = await metered();
    const calls = await callsOf(async () => {
      for (let count = 0; count < TIMES; count++)
        equal((await free.admin('GET', path, undefined, headers)).status, 200);
    });
    // the remainder is the reading itself, and reports to the ledger
    equal(Math.floor(((await metered()) - before) / TIMES), calls.length / TIMES, path);
  }
});

test('every offloaded route has the status and headers that it has without forwarding', async () => {
  const authorization = `Bearer ${ADMIN_TOKEN}`;
  for (const route of Object.values(ROUTES).filter(({ offloaded }) => offloaded)) {
    const path = route.path.replace(':cluster', 'shop').replace(':incident', 'last');
    const requests =
      route.method === 'GET'
        ? [{}, { method: 'HEAD' }, { headers: { authorization, 'if-none-match': '*' } }, { headers: {} }]
        : [{ body: '{}' }, { body: '#'.repeat(100_000), headers: { authorization: 'Bearer wrong' } }];
    for (const request of requests) {
      const send = async ({ origin }) => {
        const defaults = { method: route.method, headers: { authorization }, redirect: 'manual' };
        const response = await fetch(origin + path, { ...defaults, ...request });
        await response.arrayBuffer();
        return [route.method, path, request.method, response.status, ...response.headers.keys()];
      };
      deepEqual(await send(free), await send(paid));
    }
  }
});

test('if the Offload object fails, the front Worker serves a read, but does not repeat a change', async () => {
  const fault = { 'x-fault': 'Exceeded allowed volume of requests in Durable Objects free tier.' };
  for (const path of [`${SHOP}/nodes`, '/openapi.json'])
    equal((await free.admin('GET', path, undefined, fault)).status, 200, path);
  const { body } = await free.admin('PUT', `${SHOP}/config`, document, { ...fault, 'if-match': '*' });
  match(body.detail, /daily limit/);
});

test('a document is refused if its aliases outgrow the platform’s database row', async () => {
  const many = (length, line) => Array.from({ length }, (_, n) => line(n)).join('');
  const resource = (id) => `{id: ${id}, ocf: {agent: "heartbeat:Dummy", params: {<<: *p, state: ${id}}}}, `;
  const large = (length) =>
    `cluster: shop\nnodes: [alice]\nx-p: &p {${many(60, (n) => `p${n}: ${'v'.repeat(length)}, `)}}\ngroups:\n` +
    many(40, (n) => `  g${n}: {resources: [${many(4, (k) => resource(`r${n}x${k}`))}]}\n`);
  const apply = (coordinator, headers, length = 850) =>
    coordinator.admin('PUT', `${SHOP}/config`, large(length), { 'if-match': '*', ...headers });
  for (const coordinator of [free, paid]) match((await apply(coordinator)).body.detail, /exceeds 1\.9 MB/);
  match((await apply(paid, { 'x-self-hosted': '1' }, 1_000)).body.detail, /exceeds 8\.35 MB/);
  const { status, body } = await apply(paid, { 'x-self-hosted': '1' });
  equal(status, 200, body.detail);
});
