/** Webhooks and the notices that they deliver; for receivers: docs/integrate.md#webhooks. */
import * as z from 'zod';
import { type EventKind, eventKinds, eventSchema, eventSeverities } from '../events.ts';
import { nameSchema } from '../names.ts';
import { nearest } from '../spelling.ts';
import { causes } from './decisions.ts';

const at = z.iso.datetime();

/** Webhooks of one cluster. */
export const MAX_WEBHOOKS = 20;
export const MAX_WEBHOOK_URL = 2_000;
/** Loopback hosts. A link to one works only on that machine. */
export const OWN_HOST = /^(localhost|127\.[\d.]+|\[::1\])$/;
const MAX_WEBHOOK_KEY = 500;
/** Undelivered notices kept per webhook. Beyond that the oldest are dropped and counted (`dropped`). */
export const MAX_WEBHOOK_BACKLOG = 1_000;
/** Delivered notices kept per webhook, for a replay. */
export const MAX_WEBHOOK_DELIVERED = 200;
/** Attempts kept per webhook. */
export const MAX_WEBHOOK_ATTEMPTS = 200;
/** How long a receiver may take to answer one attempt. */
export const WEBHOOK_TIMEOUT_MS = 10_000;
/** The stored prefix of a receiver's response. */
export const MAX_WEBHOOK_RESPONSE_BYTES = 500;
/** Retry delays, 21 hours in all, each with 20% jitter. After the last attempt the webhook is disabled. */
export const WEBHOOK_RETRY_MS: readonly number[] = [
  2_000,
  10_000,
  30_000,
  2 * 60_000,
  10 * 60_000,
  30 * 60_000,
  2 * 3_600_000,
  6 * 3_600_000,
  12 * 3_600_000,
];
/** The upper limit for a receiver's Retry-After. */
export const MAX_RETRY_AFTER_MS = 3_600_000;
/** After a rotation the previous secret signs as well, for this time. */
export const SECRET_OVERLAP_MS = 24 * 3_600_000;

/** The formats of the first release. */
const firstFormats = ['standard', 'slack', 'pagerduty'] as const;
const laterFormats = ['teams', 'ntfy', 'alertmanager'] as const;
export const webhookFormats = [...firstFormats, ...laterFormats] as const;
export type WebhookFormat = (typeof webhookFormats)[number];

/** Problems that need an operator, including a node that could not take over, and their resolutions. */
export const DEFAULT_WEBHOOK_EVENTS = [
  'group.granted',
  'group.running',
  'group.degraded',
  'group.waiting',
  'group.failed',
  'group.held',
  'group.lease-expired',
  'node.lost',
  'node.returned',
  'node.refuses',
  'node.accepts',
  'node.identity-conflict',
  'node.fenced',
  'node.fence-failed',
  'device.failed',
  'device.healthy',
  'copy.split-brain',
  'coordinator.limit-near',
  'coordinator.restored',
  'invariant.broken',
  'agent.fuse-fired',
  'agent.guard-lost',
  'agent.watchdog-taken',
  'resource.failed',
  'resource.stop-failed',
  'resource.warning',
  'resource.warning-cleared',
  'webhook.disabled',
] as const satisfies readonly EventKind[];

/** Subscribes to one notice for each incident, when it is over. */
export const FAILOVER = 'failover';
/** Subscribes to problems that need an operator, and their resolution. Transient ones alert only if they last. */
export const ATTENTION = 'attention';

const prefixes = [...new Set(eventKinds.map((kind) => kind.slice(0, kind.indexOf('.'))))];
const patterns: readonly string[] = [
  FAILOVER,
  ATTENTION,
  '*',
  ...prefixes.map((prefix) => `${prefix}.*`),
  ...eventKinds,
];

/** An event kind, a prefix (`group.*`), `failover`, `attention`, or `*`, which excludes those two. */
const patternSchema = z
  .string()
  .superRefine((pattern, issues) => {
    if (patterns.includes(pattern)) return;
    const meant = nearest(pattern, patterns);
    issues.addIssue({
      code: 'custom',
      message: `“${pattern}” is not an event kind${meant === undefined ? '' : `; did you mean ${meant}?`} (\`*\` is all, \`group.*\` all group events)`,
    });
  })
  .meta({ enum: [...patterns] });

export const createWebhookSchema = z.strictObject({
  url: z
    .string()
    .min(1)
    .max(MAX_WEBHOOK_URL)
    .meta({ pattern: '^https?://.', description: 'Plain HTTP and private addresses need `allowPrivate`.' }),
  format: z.enum(webhookFormats).default('standard'),
  events: z
    .array(patternSchema)
    .min(1, 'name at least one kind of event')
    .max(eventKinds.length)
    .default([...DEFAULT_WEBHOOK_EVENTS]),
  /** Allows private addresses and plain HTTP. Only a self-hosted coordinator can reach them. */
  allowPrivate: z.boolean().default(false),
  key: z
    .string()
    .min(1)
    .max(MAX_WEBHOOK_KEY)
    .describe(
      'Required for `pagerduty`: the integration key. Optional for `ntfy` and `alertmanager`: a token, or `user:password`.',
    )
    .optional(),
  ifNotExists: z
    .boolean()
    .describe('Returns an existing webhook with this `url` and `key`, with `changed: false` and no secret.')
    .optional(),
});
export type CreateWebhook = z.infer<typeof createWebhookSchema>;

export const webhookSchema = z.object({
  id: z.string(),
  url: z.string(),
  /** Clients of the first release reject other values, so a newer format is `standard` here and named in `sendsAs`. */
  format: z.enum(firstFormats),
  sendsAs: z.enum(laterFormats).optional(),
  events: z.array(z.string()),
  allowPrivate: z.boolean(),
  createdAt: at,
  state: z.enum(['active', 'disabled']),
  /** Why it is disabled. */
  reason: z.string().optional(),
  /** Why deliveries from this coordinator may fail. */
  warning: z.string().optional(),
  /** Notices that are not delivered yet. */
  pending: z.int(),
  /** Undelivered notices that were dropped for newer ones. */
  dropped: z.int(),
  /** When the next attempt is due; null while there is nothing to deliver. */
  nextAttemptAt: at.nullable(),
  /** The newest attempt. */
  last: z.object({ at, ok: z.boolean(), detail: z.string() }).nullable(),
});
export type Webhook = z.infer<typeof webhookSchema>;

/** Encodes a format as the `format` and `sendsAs` of a response. */
export function formatFields(format: WebhookFormat): Pick<Webhook, 'format' | 'sendsAs'> {
  const later = laterFormats.find((one) => one === format);
  const first = firstFormats.find((one) => one === format);
  return { format: first ?? 'standard', ...(later === undefined ? {} : { sendsAs: later }) };
}

export const webhookListSchema = z.object({
  schema: z.literal('holdfast/webhooks/v1'),
  webhooks: z.array(webhookSchema),
});
/** `secret`: shown here and never again; null for formats that sign nothing. */
export const webhookCreatedSchema = z.object({
  schema: z.literal('holdfast/webhook-created/v1'),
  webhook: webhookSchema,
  secret: z.string().nullable(),
  /** False if `ifNotExists` found the webhook. Absent if it was created. */
  changed: z.boolean().optional(),
});
export const webhookSecretSchema = z.object({
  schema: z.literal('holdfast/webhook-secret/v1'),
  secret: z.string(),
  /** Until then the previous secret signs as well. */
  previousUntil: at,
});

export const deliverySchema = z.object({
  /** The notice's id: the same in every attempt, as `webhook-id`. */
  id: z.string(),
  /** The event's sequence number; 0 for a test. */
  seq: z.int(),
  kind: z.string(),
  at,
  /** The HTTP status; null without a response. */
  status: z.int().nullable(),
  latencyMs: z.int(),
  ok: z.boolean(),
  detail: z.string(),
  /** The start of an error response's body. */
  said: z.string().optional(),
});
export type Delivery = z.infer<typeof deliverySchema>;
/** Newest first. */
export const deliveriesSchema = z.object({
  schema: z.literal('holdfast/webhook-deliveries/v1'),
  deliveries: z.array(deliverySchema),
});

/** `id` of a notice, as `deliveries` shows it. */
export const replaySchema = z.strictObject({ id: z.string().min(1).max(100) });

/** One event as receivers get it: `data` of the standard format. Fields are only added. */
export const noticeSchema = z.object({
  schema: z.literal('holdfast/notice/v1'),
  cluster: nameSchema,
  /** Orders the notices of a cluster; with the cluster's name the identity of the event. */
  seq: z.int(),
  kind: z.string(),
  severity: z.enum(eventSeverities),
  /** One line for a person. */
  summary: z.string(),
  /** The code and parameters of the event. Absent in a notice without an event, such as `failover`. */
  code: eventSchema.shape.code,
  params: eventSchema.shape.params,
  detail: z.string(),
  at,
  group: nameSchema.optional(),
  /** The first name of a group that was renamed since. */
  lease: nameSchema.optional(),
  node: nameSchema.optional(),
  resource: nameSchema.optional(),
  epoch: z.int().optional(),
  /** From this epoch's grant: why the lease was free, the old and new owner, and the length of the outage. */
  cause: z.enum(causes).optional(),
  from: nameSchema.nullable().optional(),
  to: nameSchema.optional(),
  outageMs: z.int().nullable().optional(),
  /** Of a `failover`: the incident that is over. */
  incident: z.string().optional(),
  /** All affected groups, if several. The other fields of a `failover` describe the longest outage. */
  groups: z.array(nameSchema).optional(),
  /** `page` leads to the dashboard. The other links return JSON and need a token. */
  links: z.object({ events: z.string(), why: z.string().optional(), page: z.string().optional() }),
});
export type Notice = z.infer<typeof noticeSchema>;

/** A node's own notice of an event that the coordinator has not received. It is timed by the node's clock. */
export const nodeNoticeSchema = noticeSchema
  .pick({
    cluster: true,
    kind: true,
    severity: true,
    summary: true,
    detail: true,
    at: true,
    group: true,
    resource: true,
    epoch: true,
  })
  .extend({ schema: z.literal('holdfast/node-notice/v1'), node: nameSchema });
export type NodeNotice = z.infer<typeof nodeNoticeSchema>;
