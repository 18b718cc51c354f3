/** Request and response bodies for clusters, joining, documents and operations. routes.ts declares the routes. */

import * as z from 'zod';
import { eventSchema } from '../events.ts';
import { JOIN_TOKEN_MAX_TTL_MS, PAUSE_MAX_MS } from '../limits.ts';
import { nameSchema } from '../names.ts';
import { NEWER_WRITES_RISK } from '../wire/replicas.ts';
import { deletionSchema } from './backup.ts';
import { drilledSchema, roundTripSchema } from './drill.ts';
import { operatorReasonSchema, orderSchema } from './order.ts';
import { dueSchema, scheduledSchema, trialSchema } from './schedule.ts';
import { coordinatorPlaceSchema, groupPreflightSchema, riskSchema } from './warnings.ts';

export * from './drill.ts';
export * from './order.ts';
export * from './problem.ts';
export * from './schedule.ts';
export * from './simulation.ts';
export * from './status.ts';

const at = z.iso.datetime();

/** Location hints of Cloudflare: https://developers.cloudflare.com/durable-objects/reference/data-location/ */
export const LOCATIONS = ['wnam', 'enam', 'sam', 'weur', 'eeur', 'apac', 'oc', 'afr', 'me'] as const;

export const createClusterSchema = z.strictObject({
  name: nameSchema,
  /** Used when the cluster is created, on Cloudflare alone. */
  location: z.enum(LOCATIONS).optional(),
});
export const clusterListSchema = z.object({
  clusters: z.array(z.object({ name: nameSchema, createdAt: at })),
  /** Recent deletions, newest first. Absent if there are none. */
  deleted: z.array(deletionSchema).optional(),
});

export const clusterCreatedSchema = z.object({ name: nameSchema, createdAt: at });
export const healthSchema = z.object({
  status: z.literal('ok'),
  /** A hash of the coordinator's machine id. Absent on Cloudflare. */
  machine: z.string().optional(),
  /** Identifies the run of `npm run deploy` that uploaded the Worker. */
  deployment: z.string().optional(),
  /** On a standby: the number of replicated clusters and the largest lag, which is null until one is replicated. */
  standby: z.object({ clusters: z.int(), behindMs: z.int().nullable() }).optional(),
});

/** The state that a new coordinator has adopted from a node's recovery snapshot. */
export const adoptedSchema = z.object({
  schema: z.literal('holdfast/adopted/v1'),
  cluster: nameSchema,
  /** The public key that authenticates the coordinator to its nodes. */
  clusterKey: z.string(),
  history: z.string(),
  revision: z.int(),
  nodes: z.array(nameSchema),
  groups: z.int(),
  tokens: z.int(),
  /** The lost coordinator had webhooks, which have to be added again. */
  lostWebhooks: z.boolean(),
});

export const createTokenSchema = z.strictObject({
  ttlMs: z
    .int()
    .positive()
    .max(JOIN_TOKEN_MAX_TTL_MS, `a join token lives at most ${JOIN_TOKEN_MAX_TTL_MS / 3_600_000} hours`)
    .optional(),
});
export const tokenCreatedSchema = z.object({
  token: z.string(),
  node: nameSchema,
  expiresAt: at,
  /** The coordinator also accepts a token with an appended address (schemas/wire/join-token.ts). */
  takesLongForm: z.boolean().optional(),
});

/** A join request. `publicKey` is Ed25519, raw, base64url; `proof` is its signature over `joinText` (session.ts). */
export const enrolSchema = z.strictObject({
  token: z.string().max(2_000),
  node: nameSchema,
  publicKey: z.string().max(64),
  proof: z.string().max(128),
});
/** `signature`: of the cluster's key over `enrolledText`. */
export const enrolledSchema = z.object({
  cluster: nameSchema,
  node: nameSchema,
  history: z.string(),
  clusterKey: z.string(),
  signature: z.string(),
});
/** A node's next key, with a signature of it over `rekeyText`. */
export const rekeySchema = z.strictObject({ publicKey: z.string().max(64), proof: z.string().max(128) });

/** The cluster's public keys, newest first. Nodes verify the coordinator by the newest. */
export const clusterKeysSchema = z.object({
  keys: z.array(
    z.object({
      fingerprint: z.string(),
      publicKey: z.string(),
      madeAt: at,
    }),
  ),
});
export type ClusterKeys = z.infer<typeof clusterKeysSchema>;

export const planSchema = z.object({
  schema: z.literal('holdfast/plan/v1'),
  /** The revision this plan was made against; 0 = no configuration yet. */
  revision: z.int(),
  changed: z.boolean(),
  /** Unified diff of the two documents. */
  diff: z.string(),
  /** What changes for each group, worst first. */
  effects: z.array(
    z.object({
      group: z.string(),
      effect: z.enum(['created', 'removed', 'restarts', 'moves', 'unchanged', 'settings']),
      detail: z.string(),
      /** True if a running resource is stopped. If absent, `effect` decides. */
      interrupts: z.boolean().optional(),
    }),
  ),
  /** By group: resources that could run on two nodes at once, unless the risk is accepted. */
  risks: z.record(z.string(), riskSchema).optional(),
  /** By new or changed group: the problems that the preflight found, if any. */
  doubts: z.record(z.string(), groupPreflightSchema).optional(),
  /** Nodes whose agents are too old to run the document's checks, if any. */
  unchecked: z.array(nameSchema).optional(),
  /** After a restore: the revision that only the nodes know. `effects` does not compare with it. */
  laterRevision: z.int().optional(),
  /** As in `status`. */
  coordinator: coordinatorPlaceSchema.optional(),
  /** Present while the current document is unconfirmed. In the response to an apply, it is about the new document. */
  unconfirmed: trialSchema.optional(),
});
export type Plan = z.infer<typeof planSchema>;

export const appliedSchema = planSchema.extend({ schema: z.literal('holdfast/applied/v1'), newRevision: z.int() });
/** One object instead of a union, so that generated clients can read `newRevision`. */
export const appliedOrPlanSchema = planSchema.extend({
  schema: z.enum([appliedSchema.shape.schema.value, planSchema.shape.schema.value]),
  newRevision: z.int().optional().describe('Absent in a dry run.'),
});
/** The revisions that are kept, newest first. */
export const revisionListSchema = z.object({
  schema: z.literal('holdfast/revisions/v1'),
  revisions: z.array(
    z.object({
      revision: z.int(),
      at,
      lines: z.int(),
      /** Name of the token that applied the revision, if known. */
      by: z.string().optional(),
    }),
  ),
});
export type Revision = z.infer<typeof revisionListSchema>['revisions'][number];
export const configurationSchema = z.object({ revision: z.int(), at: at.nullable(), document: z.string() });

/** The response to an action that completes at once. */
export const doneSchema = z.object({ done: z.literal(true) });

/** A nonce for an agent's next signed request. */
export const nonceRequestSchema = z.strictObject({ node: nameSchema });
export const nonceSchema = z.object({ nonce: z.string() });
/** The response to an agent's long poll. True wakes the agent to report at once. */
export const waitedSchema = z.object({ nudge: z.boolean() });

export const moveSchema = z
  .strictObject({
    to: nameSchema.optional(),
    /** Moves although the target's replica may lack writes. */
    acceptRisk: z.literal(NEWER_WRITES_RISK).optional(),
    /** Default: now. */
    at: dueSchema.optional(),
    reason: operatorReasonSchema.optional(),
  })
  .refine(
    ({ at, acceptRisk }) => acceptRisk === undefined || at === undefined,
    'a scheduled move cannot accept a risk: omit `at`',
  )
  .refine(
    ({ to, acceptRisk }) => acceptRisk === undefined || to !== undefined,
    'accepting a risk needs a target node: `to`',
  )
  .meta({ dependentRequired: { acceptRisk: ['to'] }, not: { required: ['acceptRisk', 'at'] } });
/** `at` defaults to now. */
export const drainSchema = z.strictObject({ at: dueSchema.optional(), reason: operatorReasonSchema.optional() });
export const stopSchema = z.strictObject({ reason: operatorReasonSchema.optional() });
/** `resource` limits the restart to that resource and its dependents. */
export const restartSchema = z.strictObject({ resource: nameSchema.optional() });
/** A pause of one or all groups, or the maintenance of a node. `forMs` defaults to an hour. */
export const pauseSchema = z.strictObject({
  forMs: z.int().positive().max(PAUSE_MAX_MS).optional(),
  reason: operatorReasonSchema,
});
export const removeNodeSchema = z.strictObject({ force: z.boolean().optional() });
export const confirmDeadSchema = z.strictObject({ acceptRisk: z.literal('not-really-off') });

export const operationSchema = z.object({
  id: z.string(),
  kind: z.enum(['move', 'stop', 'start', 'standby']),
  group: z.string().nullable(),
  node: z.string().nullable(),
  state: z.enum(['running', 'succeeded', 'failed', 'cancelled']),
  startedAt: at,
  finishedAt: at.nullable(),
  /** The progress or result, as text. */
  progress: z.string(),
  /** Who ordered a move, group drill, drain or stop. Absent if the coordinator began it, or an older version did. */
  order: orderSchema.optional(),
  /** For a scheduled operation that has not begun: why it would have been refused when it was scheduled. */
  scheduleWarning: z.string().optional(),
  /** Marks a `start` as an in-place restart of the group, or of one resource and its dependents. */
  restart: z.object({ resource: z.string().optional() }).optional(),
  /** Marks a coordinator drill. Its `kind` is `start`, because older clients reject new kinds. */
  drill: drilledSchema.optional(),
  /** Marks a `move` as a group drill. `node` is the latest target. */
  roundTrip: roundTripSchema.optional(),
  /** Marks a scheduled operation. Until it is due, it is `running` and changes nothing. */
  scheduled: scheduledSchema.optional(),
  /** Marks a `start` as the trial of a document: it succeeds on confirmation and fails on rollback. */
  trial: trialSchema.optional(),
  /** Marks a `stop` as the fencing of `node`, by the device of `via`. */
  fence: z.object({ via: nameSchema }).optional(),
});
export type Operation = z.infer<typeof operationSchema>;

/** Newest first. */
export const operationListSchema = z.object({
  schema: z.literal('holdfast/operations/v1'),
  operations: z.array(operationSchema),
});

export const eventPageSchema = z.object({
  schema: z.literal('holdfast/events/v1'),
  events: z.array(eventSchema),
  /** Pass as `after` for the next page. */
  next: z.int(),
});
