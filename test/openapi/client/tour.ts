/** A user's program that calls every operation. `api.js` stands for the types that ../client.test.ts generates. */
import createClient from 'openapi-fetch';
import type { components, paths } from './api.js';

type Schemas = components['schemas'];
type Result<Data> = Promise<{ data?: Data; error?: Schemas['Problem'] }>;

async function must<Data>(result: Result<Data>): Promise<Data> {
  const { data, error } = await result;
  if (data === undefined) throw new Error(`${error?.code}: ${error?.detail}`);
  return data;
}

/** For valid requests that the cluster's state may not allow, as its nodes have no real agents. */
async function may<Data>(result: Result<Data>): Promise<Data | undefined> {
  const { error } = await result;
  return error?.status === 404 || error?.status === 409 ? undefined : await must(result);
}

const C = '/v1/clusters/{cluster}';
const path = { cluster: 'shop' };
const shop = { params: { path } };
const web = { params: { path: { ...path, group: 'web' } } };
const bob = { params: { path: { ...path, node: 'bob' } } };
const YAML = 'cluster: shop\nnodes: [alice, bob]\ngroups:\n  web:\n    resources: [vip: 192.0.2.10/24]\n';

type Api = ReturnType<typeof createClient<paths>>;

/** @returns method and path of the operations that were called. */
export async function tour(baseUrl: string, token: string, receiverUrl: string, joinNodes: () => Promise<void>) {
  const api = createClient<paths>({ baseUrl, headers: { authorization: `Bearer ${token}` } });
  const called = new Set<string>();
  api.use({ onRequest: ({ request, schemaPath }) => void called.add(`${request.method} ${schemaPath}`) });
  await configure(api);
  await joinNodes();
  await inspect(api);
  await operate(api);
  await manageWebhooks(api, receiverUrl);
  await administer(api, baseUrl);
  return called;
}

async function configure(api: Api) {
  (await must(api.GET('/healthz'))).status satisfies 'ok';
  (await must(api.POST('/v1/clusters', { body: { name: 'shop' } }))).createdAt satisfies string;
  (await must(api.GET('/v1/clusters'))).clusters[0]?.name satisfies string;
  const { response } = await api.GET(`${C}/config`, shop);
  const params = { path, header: { 'If-Match': response.headers.get('etag') ?? '' }, query: { dryRun: false } };
  (await must(api.PUT(`${C}/config`, { params, body: YAML }))).newRevision satisfies number | undefined;
  const asYaml = { body: YAML, bodySerializer: String, headers: { 'content-type': 'application/yaml' } };
  (await must(api.POST(`${C}/config/plan`, { ...shop, ...asYaml }))).changed satisfies boolean;
  const body = { cluster: 'shop', nodes: ['alice'], groups: { web: { resources: [{ service: 'nginx' }] } } };
  (await must(api.PUT(`${C}/config`, { params: { path, query: { dryRun: true, confirmMs: 60_000 } }, body })))
    .diff satisfies string;
  (await may(api.POST(`${C}/config/confirm`, { ...shop, body: { revision: 1 } })))?.id satisfies string | undefined;
  (await must(api.GET(`${C}/config`, { params: { path, query: { revision: 1 } } }))).document satisfies string;
  (await must(api.GET(`${C}/config/history`, shop))).revisions[0]?.revision satisfies number;
  (await must(api.POST(`${C}/nodes/{node}/token`, bob))).token satisfies string;
}

async function inspect(api: Api) {
  (await must(api.GET(`${C}/status`, shop))).groups.web.owner satisfies string | null;
  (await must(api.GET(`${C}/nodes`, shop))).nodes.alice.joined satisfies boolean;
  (await must(api.GET(`${C}/versions`, shop))).coordinator.version satisfies string;
  const query = { after: 0, limit: 10, wait: 0 };
  (await must(api.GET(`${C}/events`, { params: { path, query } }))).events[0].kind satisfies string;
  const stream = { params: { path, header: { 'Last-Event-ID': '0' } }, headers: { accept: 'text/event-stream' } };
  await (await must(api.GET(`${C}/events`, { ...stream, parseAs: 'stream' })))?.cancel();
  (await must(api.GET(`${C}/metrics`, { ...shop, parseAs: 'text' }))).length satisfies number;
  (await must(api.GET(`${C}/groups/{group}/why`, web))).candidates[0].eligible satisfies boolean;
  (await must(api.GET(`${C}/simulate`, shop))).failures[0]?.node satisfies string | null;
  (await must(api.POST(`${C}/simulate`, { ...shop, body: { down: ['alice'] } }))).groups.web.how satisfies string;
  (await must(api.GET(`${C}/incidents`, shop))).incidents[0]?.id satisfies string;
  const last = { params: { path: { ...path, incident: 'last' } } };
  (await may(api.GET(`${C}/incidents/{incident}`, last)))?.incident.id satisfies string | undefined;
}

async function operate(api: Api) {
  const body = { reason: 'upgrade' };
  (await must(api.POST(`${C}/groups/{group}/pause`, { ...web, body }))).done satisfies true;
  (await must(api.POST(`${C}/groups/{group}/resume`, web))).done satisfies true;
  (await must(api.POST(`${C}/pause`, { ...shop, body: { ...body, forMs: 60_000 } }))).done satisfies true;
  (await must(api.POST(`${C}/resume`, { ...shop, body: {} }))).done satisfies true;
  (await may(api.POST(`${C}/groups/{group}/move`, { ...web, body: { to: 'bob' } })))?.id satisfies string | undefined;
  (await may(api.POST(`${C}/groups/{group}/drill`, web)))?.roundTrip?.phase satisfies string | undefined;
  (await may(api.POST(`${C}/groups/{group}/restart`, web)))?.progress satisfies string | undefined;
  (await may(api.POST(`${C}/groups/{group}/cleanup`, web)))?.done satisfies true | undefined;
  (await may(api.POST(`${C}/drill`, shop)))?.drill?.forMs satisfies number | undefined;
  (await must(api.GET(`${C}/drills`, shop))).operations[0]?.id satisfies string;
  const once = { params: { ...web.params, header: { 'Idempotency-Key': 'stop-1' } } };
  const { id } = await must(api.POST(`${C}/groups/{group}/stop`, once));
  const operation = { params: { path: { ...path, operation: id } } };
  (await must(api.GET(`${C}/operations/{operation}`, operation))).state satisfies string;
  (await may(api.POST(`${C}/operations/{operation}/cancel`, operation)))?.state satisfies string | undefined;
  (await must(api.GET(`${C}/operations`, shop))).operations[0].kind satisfies string;
  (await may(api.POST(`${C}/groups/{group}/start`, web)))?.id satisfies string | undefined;
  (await may(api.POST(`${C}/nodes/{node}/standby`, bob)))?.id satisfies string | undefined;
  (await may(api.POST(`${C}/nodes/{node}/drain`, bob)))?.id satisfies string | undefined;
  (await must(api.POST(`${C}/nodes/{node}/maintenance`, { ...bob, body }))).done satisfies true;
  (await must(api.POST(`${C}/nodes/{node}/ready`, bob))).done satisfies true;
  (await must(api.GET(`${C}/nodes/{node}/slot`, bob))).slot?.phase satisfies string | undefined;
  await may(api.POST(`${C}/nodes/{node}/slot`, { ...bob, body: { id: 'first' } }));
  await may(api.POST(`${C}/nodes/{node}/slot/release`, { ...bob, body: { id: 'first' } }));
  await must(api.DELETE(`${C}/nodes/{node}/slot/last`, bob));
  await may(api.POST(`${C}/nodes/{node}/fence`, { ...bob, body: { via: 'alice' } }));
  await may(api.POST(`${C}/nodes/{node}/confirm-dead`, { ...bob, body: { acceptRisk: 'not-really-off' } }));
  await must(api.DELETE(`${C}/nodes/{node}`, { params: { ...bob.params, query: { force: true } } }));
}

async function manageWebhooks(api: Api, url: string) {
  const { webhook } = await must(api.POST(`${C}/webhooks`, { ...shop, body: { url, allowPrivate: true } }));
  const hook = { params: { path: { ...path, webhook: webhook.id } } };
  (await must(api.GET(`${C}/webhooks`, shop))).webhooks[0].url satisfies string;
  (await must(api.GET(`${C}/webhooks/{webhook}`, hook))).pending satisfies number;
  const { id } = await must(api.POST(`${C}/webhooks/{webhook}/test`, hook));
  (await must(api.GET(`${C}/webhooks/{webhook}/deliveries`, hook))).deliveries[0]?.ok satisfies boolean;
  (await may(api.POST(`${C}/webhooks/{webhook}/replay`, { ...hook, body: { id } })))?.done satisfies true | undefined;
  (await must(api.POST(`${C}/webhooks/{webhook}/enable`, hook))).state satisfies string;
  (await must(api.POST(`${C}/webhooks/{webhook}/rotate-secret`, hook))).secret satisfies string;
  (await must(api.DELETE(`${C}/webhooks/{webhook}`, hook))).done satisfies true;
}

async function administer(api: Api, baseUrl: string) {
  (await must(api.POST(`${C}/tokens`, { ...shop, body: { name: 'tom', role: 'viewer' } }))).secret satisfies string;
  (await must(api.GET(`${C}/tokens`, shop))).tokens[0].expiresAt satisfies string;
  await must(api.DELETE(`${C}/tokens/{token}`, { params: { path: { ...path, token: 'tom' } } }));
  (await must(api.POST('/v1/tokens', { body: { name: 'tom' } }))).secret satisfies string;
  (await must(api.GET('/v1/tokens'))).tokens[0].expiresAt satisfies string;
  await must(api.DELETE('/v1/tokens/{token}', { params: { path: { token: 'tom' } } }));
  (await must(api.GET('/v1/status'))).clusters[0].level satisfies string;
  (await must(api.GET('/v1/metrics', { parseAs: 'text' }))).length satisfies number;
  (await must(api.GET(`${C}/me`, shop))).role satisfies string;
  (await must(api.GET(`${C}/audit`, { params: { path, query: { limit: 5 } } }))).entries[0].who satisfies string;
  (await must(api.GET(`${C}/audit/chain`, shop))).lines[0].hash satisfies string | null;
  (await must(api.GET(`${C}/keys`, shop))).keys[0].fingerprint satisfies string;
  (await may(api.POST(`${C}/keys/rotate`, shop)))?.keys[0].publicKey satisfies string | undefined;
  (await must(api.POST(`${C}/node-url`, { ...shop, body: { url: `${baseUrl}/` } }))).url satisfies string | null;
  (await must(api.GET(`${C}/node-url`, shop))).nodes.alice.state satisfies string;
  (await may(api.POST(`${C}/confirm-history`, shop)))?.done satisfies true | undefined;
  await may(api.DELETE(`${C}/standbys/{standby}`, { params: { path: { ...path, standby: 'spare' } } }));
  const pages = async (part: 'cluster' | 'webhooks', cursor?: string): Promise<Schemas['ReadBackupAnswer'][]> => {
    const page = await must(api.GET('/v1/backups/{cluster}', { params: { path, query: { part, cursor } } }));
    return page.whole ? [page] : [page, ...(await pages(part, page.next))];
  };
  const body = {
    schema: 'holdfast/backup/v1',
    cluster: await pages('cluster'),
    webhooks: await pages('webhooks'),
  } as const;
  const params = { path, query: { dryRun: true, confirm: 'shop' } };
  (await must(api.PUT('/v1/backups/{cluster}', { params, body }))).revision satisfies number;
  const deletion = await may(api.DELETE(C, { params }));
  if (deletion?.schema === 'holdfast/cluster-deletable/v1') deletion.nodes satisfies string[];
}
