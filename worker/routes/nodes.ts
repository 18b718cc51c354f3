import { ROUTES } from '../../schemas/api/routes.ts';
import { JOIN_TOKEN_DEFAULT_TTL_MS, PAUSE_DEFAULT_MS } from '../../schemas/limits.ts';
import { nameSchema } from '../../schemas/names.ts';
import type { UrlProgress } from '../../schemas/wire/url-order.ts';
import { iso } from '../cluster/index.ts';
import { permit } from './authorise.ts';
import { callCluster, clusterOf, type Handlers, nameIn, originOf, type RequestContext, webhooksOf } from './context.ts';
import { orderOf, perform, start, startAt } from './operations.ts';
import { problem, unwrap } from './problem.ts';

const nodeOf = (c: RequestContext) => nameIn(c, 'node');

const drainNode: NonNullable<Handlers['drainNode']> = (c, { body }) =>
  startAt(c, { type: 'node-standby', node: nodeOf(c), order: orderOf(c, 'drain', body.reason) }, body.at);

export const nodes = {
  drainNode,
  drainNodeAlias: drainNode,
  readyNode: (c) => perform(c, { type: 'node-ready', node: nodeOf(c) }),
  maintainNode: (c, { body: { forMs = PAUSE_DEFAULT_MS, reason } }) =>
    perform(c, { type: 'node-maintenance', node: nodeOf(c), forMs, reason }),
  confirmNodeDead: (c) => perform(c, { type: 'confirm-dead', node: nodeOf(c) }),
  fenceNode: (c, { body: { via = null } }) => start(c, { type: 'node-fence', node: nodeOf(c), via }),
  removeNode: (c, { query, body }) =>
    perform(c, { type: 'node-remove', node: nodeOf(c), force: query.force || body.force === true }),
  acquireSlot: (c, { body }) => callCluster(c, ({ slots }) => slots.acquire(nodeOf(c), body, orderOf(c, 'drain').by)),
  releaseSlot: (c, { body }) => callCluster(c, ({ slots }) => slots.release(nodeOf(c), body)),
  clearSlotResult: (c) => perform(c, { type: 'slot-clear-result', node: nodeOf(c) }),
  getNodeUrl: urlProgress,

  getSlot(c, { query: { task, attends } }) {
    const caller = c.get('caller');
    // attending blocks other operators
    if (attends !== undefined && caller !== undefined) permit(c, ROUTES.getSlot, 'operator', caller);
    return callCluster(c, ({ slots }) => slots.view(nodeOf(c), { task, attends }));
  },

  async listNodes(c) {
    const status = await callCluster(c, (cluster) => cluster.status());
    return { schema: 'holdfast/nodes/v1', nodes: status.nodes };
  },

  async createJoinToken(c, { params, body: { ttlMs = JOIN_TOKEN_DEFAULT_TTL_MS } }) {
    const { data: node, error } = nameSchema.safeParse(params.node);
    if (error !== undefined) throw problem('invalid-value', `not the name of a node: ${error.issues[0]?.message}`);
    const { token, expiresAt } = await callCluster(c, ({ agents }) => agents.createToken(node, ttlMs));
    return { token, node, expiresAt: iso(expiresAt), takesLongForm: true };
  },

  async setNodeUrl(c, { body }) {
    await callCluster(c, ({ agents }) => agents.setUrl(new URL(body.url).href));
    // links in webhooks use the origin at which the administrator reaches the coordinator
    await (await webhooksOf(c)).moved(originOf(c));
    return await urlProgress(c);
  },
} satisfies Handlers;

async function urlProgress(c: RequestContext): Promise<UrlProgress> {
  const cluster = await clusterOf(c);
  const { url, nodes: moves } = unwrap(await cluster.agents.urlProgress());
  const { nodes: known } = unwrap(await cluster.status());
  for (const [name, { state }] of Object.entries(moves))
    if (state === 'waiting' && known[name]?.state === 'lost') moves[name] = { state: 'off' };
  return { schema: 'holdfast/node-url/v1', url, nodes: moves };
}
