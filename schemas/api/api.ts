/**
 * Bodies and answers of the HTTP API: clusters and joining, documents, actions and their operations; subjects of their own have files beside this
 * one. routes.ts has the routes, docs/api.md lists them.
 */
import * as z from 'zod';
import { eventSchema } from '../events.ts';
import { MAX_PAUSE_REASON, PAUSE_MAX_MS } from '../limits.ts';
import { nameSchema } from '../names.ts';
import { NEWER_WRITES_RISK } from '../wire/copies.ts';
import { deletionSchema } from './backup.ts';
import { drilledSchema, roundTripSchema } from './drill.ts';
import { dueSchema, scheduledSchema, trialSchema } from './schedule.ts';
import { coordinatorPlaceSchema, doubtSchema, riskSchema } from './warnings.ts';

export * from './drill.ts';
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
  /** The newest deletions, newest first. Left out: none. */
  deleted: z.array(deletionSchema).optional(),
});

export const clusterCreatedSchema = z.object({ name: nameSchema, createdAt: at });
export const healthSchema = z.object({
  status: z.literal('ok'),
  /** Hash of the id of the coordinator's machine. Left out: on Cloudflare. */
  machine: z.string().optional(),
  /** Present on a standby: how many clusters it has a copy of, and how old the oldest is; null: none since it has started. */
  standby: z.object({ clusters: z.int(), behindMs: z.int().nullable() }).optional(),
});

/** What a coordinator knows that has taken the place of a lost one. */
export const adoptedSchema = z.object({
  schema: z.literal('holdfast/adopted/v1'),
  cluster: nameSchema,
  /** Public key by which nodes know it. */
  clusterKey: z.string(),
  history: z.string(),
  revision: z.int(),
  nodes: z.array(nameSchema),
  groups: z.int(),
  tokens: z.int(),
  /** The lost one had webhooks, which have to be added again. */
  lostWebhooks: z.boolean(),
});

export const createTokenSchema = z.strictObject({ ttlMs: z.int().positive().optional() });
export const tokenCreatedSchema = z.object({
  token: z.string(),
  node: nameSchema,
  expiresAt: at,
  /** The coordinator accepts the token also with an address behind it (schemas/wire/join-token.ts). */
  takesLongForm: z.boolean().optional(),
});

/** Join: the token, the node's public key (Ed25519, raw, base64url) and its proof: a signature over `joinText` (session.ts). */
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
      /** Whether something running is stopped. Left out: as the effect says. */
      interrupts: z.boolean().optional(),
    }),
  ),
  /** By group: resources that could run on two nodes at once, unless that is accepted. Left out: none. */
  risks: z.record(z.string(), riskSchema).optional(),
  /** By new or changed group: what nodes could not run. Left out: nothing. */
  doubts: z.record(z.string(), doubtSchema).optional(),
  /** Nodes whose agents are too old to look at the checks of the document. Left out: none. */
  unchecked: z.array(nameSchema).optional(),
  /** As in `status`. */
  coordinator: coordinatorPlaceSchema.optional(),
  /** Present while the document in force waits for its confirmation; in the answer to an apply, the new document. */
  unconfirmed: trialSchema.optional(),
});
export type Plan = z.infer<typeof planSchema>;

export const appliedSchema = planSchema.extend({ schema: z.literal('holdfast/applied/v1'), newRevision: z.int() });
/** The revisions that are kept, newest first. */
export const revisionListSchema = z.object({
  schema: z.literal('holdfast/revisions/v1'),
  revisions: z.array(
    z.object({
      revision: z.int(),
      at,
      lines: z.int(),
      /** Name of the token that applied it. Left out: unknown. */
      by: z.string().optional(),
    }),
  ),
});
export type Revision = z.infer<typeof revisionListSchema>['revisions'][number];
export const configurationSchema = z.object({ revision: z.int(), at: at.nullable(), document: z.string() });

/** Answer to an action that is complete (cleanup, pause, resume, maintenance, ready, confirm-dead, remove, confirm-history). */
export const doneSchema = z.object({ done: z.literal(true) });

/** A nonce for an agent's next signed request. */
export const nonceRequestSchema = z.strictObject({ node: nameSchema });
export const nonceSchema = z.object({ nonce: z.string() });
/** Answer to the agent's long poll: `true` = report at once. */
export const waitedSchema = z.object({ nudge: z.boolean() });

export const moveSchema = z
  .strictObject({
    to: nameSchema.optional(),
    /** Moves although the target's copy of the data may lack writes. */
    acceptRisk: z.literal(NEWER_WRITES_RISK).optional(),
    /** Left out: now. */
    at: dueSchema.optional(),
  })
  .refine(
    ({ at, acceptRisk }) => acceptRisk === undefined || at === undefined,
    'a risk is accepted for now, not for a later time: leave out `at`',
  )
  .refine(
    ({ to, acceptRisk }) => acceptRisk === undefined || to !== undefined,
    'a risk is accepted for a node that is named: `to`',
  );
/** `at` left out: now. */
export const drainSchema = z.strictObject({ at: dueSchema.optional() });
/** `resource`: only this one, with what depends on it. */
export const restartSchema = z.strictObject({ resource: nameSchema.optional() });
/** Of a group, of all groups, or (maintenance) of a node. `forMs` left out: an hour. */
export const pauseSchema = z.strictObject({
  forMs: z.int().positive().max(PAUSE_MAX_MS).optional(),
  reason: z.string().trim().min(1, 'say why, for whoever finds it paused').max(MAX_PAUSE_REASON),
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
  /** Its progress or result, in words. */
  progress: z.string(),
  /** Of a `start`: the group is restarted in place, or one resource of it with what depends on it. Left out: it is no restart. */
  restart: z.object({ resource: z.string().optional() }).optional(),
  /** It is a drill, of no group and no node. Its `kind` is `start`, because clients of older versions know no other. */
  drill: drilledSchema.optional(),
  /** Of a `move`: it is the drill of a group. `node` is where the group went last. */
  roundTrip: roundTripSchema.optional(),
  /** It was ordered for a later time. Until then it is `running` and changes nothing. */
  scheduled: scheduledSchema.optional(),
  /** It is a document on trial, of `kind` `start`: it succeeds by a confirmation, and fails by the rollback. */
  trial: trialSchema.optional(),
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
  /** Pass as `after` for what comes next. */
  next: z.int(),
});
