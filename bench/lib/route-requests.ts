/** A request for every route of the coordinator, in an order that builds a cluster, uses it and deletes it. */
import type { Route } from '../../schemas/api/route.ts';
import { ROUTES, type RouteId } from '../../schemas/api/routes.ts';
import { MAX_LEASE_MS } from '../../schemas/lease-timing.ts';
import { MAX_EVENTS_PER_PAGE } from '../../schemas/limits.ts';
import { KEEPS_RECOVERY_SNAPSHOT } from '../../schemas/wire/capabilities.ts';
import { type Answer, readAnswer } from '../../test/coordinator/answer.ts';
import { TestNode } from '../../test/coordinator/node.ts';
import type { Server } from './workerd.ts';

export interface ClusterSize {
  readonly nodes: number;
  readonly groups: number;
}

type Step = readonly [string, () => Promise<{ readonly status: number }>];

/** The polls of an idle stream that runs for its full 15 minutes. */
const IDLE_STREAM_POLLS = 36;
const REASON = { reason: 'kernel update' };
const BODIES: Partial<Record<RouteId, unknown>> = {
  pauseGroup: REASON,
  pauseCluster: REASON,
  maintainNode: REASON,
  confirmNodeDead: { acceptRisk: 'not-really-off' },
  setNodeUrl: { url: 'https://ha.example.org' },
  acquireSlot: { id: 'bench' },
  releaseSlot: { id: 'bench' },
  createOverviewToken: { name: 'ann' },
  replayWebhook: { id: 'msg_1' },
  'POST /status': 'cluster=shop&token=secret',
};
/** These remove what other routes need. */
const LAST: readonly RouteId[] = ['revokeToken', 'deleteWebhook', 'removeNode', 'restoreBackup', 'deleteCluster'];

const names = (prefix: string, length: number) => Array.from({ length }, (_, index) => `${prefix}${index}`);

function documentOf({ nodes, groups }: ClusterSize): string {
  const group = (name: string, index: number) =>
    `  ${name}:\n    resources:\n      - vip: 192.0.2.${index + 1}/24\n      - service: ${name}-db\n      - service: ${name}-web\n`;
  return `cluster: shop\nnodes: [${names('n', nodes)}]\ngroups:\n${names('g', groups).map(group).join('')}`;
}

/**
 * The caller sends each request before it takes the next.
 * @param unmeasured another front Worker of the same objects.
 */
export async function* requestsOfEveryRoute(
  coordinator: Server,
  unmeasured: Server,
  size: ClusterSize,
): AsyncGenerator<Step> {
  const params: Record<string, string> = {
    cluster: 'shop',
    group: 'g0',
    node: 'n1',
    incident: 'last',
    token: 'ann',
    file: 'app.js',
  };
  const answers = new Map<RouteId, Answer>();
  const bodyOf = (id: RouteId) => answers.get(id)?.body;
  const step = (id: RouteId, send: () => Promise<Answer>): Step => [
    id,
    async () => {
      const answer = await send();
      answers.set(id, answer);
      return answer;
    },
  ];
  const call = (id: RouteId, body = BODIES[id], query = '') => {
    const { method, path }: Route = ROUTES[id];
    const url = path.replaceAll(/:(\w+)/g, (_, name: string) => params[name] ?? name) + query;
    return step(id, () => request(coordinator, method, url, body));
  };

  const document = documentOf(size);
  yield call('health');
  yield call('listClusters');
  yield call('createCluster', { name: 'shop' });
  yield call('applyConfiguration', document);
  yield call('createJoinToken');
  const node = await TestNode.make(coordinator.origin, 'shop', 'n1');
  yield step('agentEnrol', () => node.enrol(bodyOf('createJoinToken').token));
  yield step('agentNonce', () => node.post('nonce', { node: node.name }));
  const signed = async (id: RouteId, route: string, body: unknown) => {
    const nonce = await node.nonce();
    return step(id, () => node.signedPost(route, body, nonce));
  };
  yield await signed(
    'agentReport',
    'report',
    node.report({ leaseMs: MAX_LEASE_MS, abilities: [KEEPS_RECOVERY_SNAPSHOT] }),
  );
  const claims = names('g', size.groups).map((group) => ({ group, renewal: null, seenForMs: 0 }));
  for (const name of names('n', size.nodes).filter((name) => name !== node.name)) {
    const other = await TestNode.make(unmeasured.origin, 'shop', name);
    await other.enrol((await request(unmeasured, 'POST', `/v1/clusters/shop/nodes/${name}/token`)).body.token);
    other.revision = 1;
    await other.signedPost('report', other.report({ leaseMs: MAX_LEASE_MS, claims }));
  }
  yield await signed('agentWait', 'wait', {});
  yield await signed('agentRead', 'read', { path: 'status' });
  yield await signed('agentSlot', 'slot', { route: 'getSlot' });
  yield await signed('agentRekey', 'rekey', {});
  yield ['agentSocket', async () => ({ status: await node.upgrade() })];
  yield call('planConfiguration', document);
  yield call('simulate', { document, down: ['n0'] });
  yield call('createToken', { name: 'ann', role: 'viewer' });
  yield call('createWebhook', { url: 'https://hooks.example.org/', events: ['failover'] });
  params.webhook = bodyOf('createWebhook').webhook.id;
  yield call('stopGroup');
  params.operation = bodyOf('stopGroup').id;
  // a small cluster has few events otherwise
  for (let count = 0; count < MAX_EVENTS_PER_PAGE / size.groups; count++)
    await request(unmeasured, 'POST', `/v1/clusters/shop/groups/g1/${count % 2 === 0 ? 'stop' : 'start'}`);
  yield ['event stream', () => followToEnd(coordinator, unmeasured)];
  yield call('adoptCluster', { spare: bodyOf('agentReport').spare, epochs: {}, coordinator: null });
  for (const id of Object.keys(ROUTES) as RouteId[])
    if (!answers.has(id) && !LAST.includes(id) && id !== 'agentSocket') yield call(id);

  for (const id of LAST.slice(0, -2)) yield call(id);
  const backup = {
    schema: 'holdfast/backup/v1',
    cluster: await pagesOf(coordinator, 'cluster'),
    webhooks: await pagesOf(coordinator, 'webhooks'),
  };
  yield call('restoreBackup', backup, '?confirm=shop');
  yield call('deleteCluster', undefined, '?confirm=shop&force=1');
}

/** Reads a whole stream, with a new event for each of its polls. */
async function followToEnd({ origin, token }: Server, unmeasured: Server): Promise<Response> {
  const headers = { authorization: `Bearer ${token}`, accept: 'text/event-stream' };
  const response = await fetch(`${origin}/v1/clusters/shop/events`, { headers });
  let polls = 0;
  for await (const _ of response.body ?? []) {
    if (++polls > IDLE_STREAM_POLLS) break;
    await request(unmeasured, 'POST', '/v1/clusters/shop/groups/g2/pause', REASON);
  }
  return response;
}

async function pagesOf(coordinator: Server, part: string, cursor?: string): Promise<unknown[]> {
  const query = new URLSearchParams({ part, ...(cursor && { cursor }) });
  const { body } = await request(coordinator, 'GET', `/v1/backups/shop?${query}`);
  return body.whole ? [body] : [body, ...(await pagesOf(coordinator, part, body.next))];
}

export async function request(
  { origin, token }: Server,
  method: string,
  path: string,
  body?: unknown,
): Promise<Answer> {
  const headers = { authorization: `Bearer ${token}`, 'if-match': '*', cookie: `holdfast-shop=${token}` };
  const text = typeof body === 'string' ? body : JSON.stringify(body);
  return await readAnswer(await fetch(origin + path, { method, headers, body: text, redirect: 'manual' }));
}
