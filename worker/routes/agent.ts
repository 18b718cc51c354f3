/** The agents' routes. The cluster's object verifies their signatures, because it has the keys and nonces. */
import { PROBLEMS, problemSchema } from '../../schemas/api/api.ts';
import { MAX_AGENT_MESSAGE_BYTES } from '../../schemas/limits.ts';
import { SIGNATURE_HEADERS, successorHeader } from '../../schemas/wire/session.ts';
import { type AgentAnswer, type AgentRequest, agentRequest, type Cluster } from '../cluster/index.ts';
import { registryOf } from '../registry/index.ts';
import { readBytes } from './body.ts';
import { callCluster, clusterOf, type Handlers, type RequestContext, urlOf } from './context.ts';
import { ProblemException, problem, unwrap } from './problem.ts';

const refusedSchema = problemSchema.pick({ code: true, detail: true });

export const agent = {
  agentEnrol: (c, { body }) => callCluster(c, ({ agents }) => agents.enrol(body)),
  agentNonce: (c, { body }) => respond(c, ({ agents }) => agents.nonce({ ...requestOf(c), ...body })),
  agentReport: (c) => forwardSigned(c, 'report'),
  agentWait: (c) => forwardSigned(c, 'wait'),
  agentRekey: (c) => forwardSigned(c, 'rekey'),
  agentRead: (c) => forwardSigned(c, 'read'),
  agentSlot: (c) => forwardSigned(c, 'slot'),

  async agentSocket(c) {
    if (c.req.method !== 'GET' || c.req.header('upgrade')?.toLowerCase() !== 'websocket') {
      throw problem('invalid-value', 'this route is for WebSocket upgrades: send a GET with upgrade: websocket');
    }
    const response = await (await clusterOf(c)).fetch(urlOf(c), c.req.raw);
    if (response.status === 101) return response;
    const nonce = response.headers.get(SIGNATURE_HEADERS.nextNonce);
    const successor = response.headers.get(SIGNATURE_HEADERS.successor);
    throw new ProblemException(refusedSchema.parse(await response.json()), {
      ...(nonce === null ? {} : { [SIGNATURE_HEADERS.nextNonce]: nonce }),
      ...(successor === null ? {} : { [SIGNATURE_HEADERS.successor]: successor }),
    });
  },
} satisfies Handlers;

function requestOf(c: RequestContext): AgentRequest {
  const { pathname } = urlOf(c);
  return agentRequest({ method: c.req.method, path: pathname, header: (name) => c.req.header(name) });
}

async function forwardSigned(
  c: RequestContext,
  method: 'report' | 'wait' | 'rekey' | 'read' | 'slot',
): Promise<Response> {
  return await respond(c, async ({ agents }) => {
    const body = await readBytes(c.req.raw, MAX_AGENT_MESSAGE_BYTES);
    return await agents[method]({ ...requestOf(c), body });
  });
}

/** A rejection becomes a problem document, whose code is signed. */
async function respond(
  c: RequestContext,
  ask: (cluster: DurableObjectStub<Cluster>) => Promise<AgentAnswer>,
): Promise<Response> {
  const cluster = await clusterOf(c).catch(async (error: unknown) => {
    throw error instanceof ProblemException ? new ProblemException(error.refused, await tombstoneHeader(c)) : error;
  });
  const { result, nextNonce, signature, successor } = await ask(cluster);
  // a deleted cluster keeps its tombstone when it is restored, and an outage must not pass for a deletion
  const isUnavailable = !result.ok && PROBLEMS[result.problem.code].status >= 500;
  const headers = {
    ...(signature === null && successor === null && !isUnavailable && (await tombstoneHeader(c))),
    ...(nextNonce === null ? {} : { [SIGNATURE_HEADERS.nextNonce]: nextNonce }),
    ...(signature === null ? {} : { [SIGNATURE_HEADERS.signature]: signature }),
    ...(successor === null ? {} : { [SIGNATURE_HEADERS.successor]: successorHeader(successor) }),
  };
  return c.body(unwrap(result, headers), 200, { ...headers, 'content-type': 'application/json' });
}

/** Distinguishes a deleted cluster from one that awaits its restore, even if the name has been reused. */
async function tombstoneHeader(c: RequestContext): Promise<Record<string, string>> {
  const fingerprint = c.req.header(SIGNATURE_HEADERS.clusterKey);
  const signature = fingerprint === undefined ? undefined : await registryOf(c.env).tombstone(fingerprint);
  return signature === undefined ? {} : { [SIGNATURE_HEADERS.tombstone]: signature };
}
