/** Webhooks, which have their own Durable Object (worker/webhooks/). */
import type { Result } from '../cluster/index.ts';
import type { Webhooks } from '../webhooks/index.ts';
import { ADMINISTRATOR } from './authorise.ts';
import { doneAfter, type Handlers, originOf, type RequestContext, webhooksOf } from './context.ts';
import { problem, unwrap } from './problem.ts';

async function callWebhooks<T>(c: RequestContext, call: (object: DurableObjectStub<Webhooks>) => Promise<Result<T>>) {
  return unwrap(await call(await webhooksOf(c)));
}

export const webhooks = {
  listWebhooks: async (c) => ({ schema: 'holdfast/webhooks/v1', webhooks: await (await webhooksOf(c)).list() }),
  getWebhook: (c, { params }) => callWebhooks(c, (object) => object.get(params.webhook)),
  testWebhook: (c, { params }) => callWebhooks(c, (object) => object.test(params.webhook)),
  enableWebhook: (c, { params }) => callWebhooks(c, (object) => object.enable(params.webhook)),

  async createWebhook(c, { params, body }) {
    // only the coordinator's own administrator may name a receiver in its private network
    if (body.allowPrivate && c.get('caller')?.id !== ADMINISTRATOR.id)
      throw problem(
        'forbidden',
        'allowPrivate needs the administrator’s token: it lets the coordinator reach its own network',
      );
    const created = await callWebhooks(c, (object) => object.create(params.cluster, body, originOf(c)));
    c.header('location', `/v1/clusters/${params.cluster}/webhooks/${created.webhook.id}`);
    return { schema: 'holdfast/webhook-created/v1', ...created };
  },

  deleteWebhook: (c, { params }) => doneAfter(callWebhooks(c, (object) => object.remove(params.webhook))),

  async listDeliveries(c, { params }) {
    const deliveries = await callWebhooks(c, (object) => object.deliveries(params.webhook));
    return { schema: 'holdfast/webhook-deliveries/v1', deliveries };
  },

  replayWebhook: (c, { params, body }) =>
    doneAfter(callWebhooks(c, (object) => object.replay(params.webhook, body.id))),

  async rotateWebhookSecret(c, { params }) {
    const rotated = await callWebhooks(c, (object) => object.rotate(params.webhook));
    return { schema: 'holdfast/webhook-secret/v1', ...rotated };
  },
} satisfies Handlers;
