/**
 * What the coordinator sends to agents. Replies carry desired states, grants and epochs; never a command line, a script or a path to execute.
 *
 * What it sends unasked carries no right and no order: a nudge makes the agent report at once, `renewals` tells which renewals are the newest.
 */
import * as z from 'zod';
import type { Config } from '../document/config.ts';
import {
  MAX_EPOCH,
  MAX_GROUPS,
  MAX_LEASE_MS,
  MAX_NODES,
  MAX_PROMOTABLE,
  MAX_RETRIES,
  timingProblem,
} from '../limits.ts';
import { nameSchema } from '../names.ts';
import { needOn } from '../resources/conditions.ts';
import { onNode } from '../resources/index.ts';
import { durationMs, identifier, text } from './fields.ts';
import { nodeGroupSchema } from './node-group.ts';
import { peerSchema } from './peer.ts';
import { epoch, versionSchema, votersSchema } from './report.ts';
import { roleViewSchema } from './roles.ts';
import { memberSchema, successorSchema } from './session.ts';
import { spareSchema } from './spare.ts';
import { taskInputFields } from './tasks.ts';

/** No time of a lease is longer than twice the longest lease. */
const timingMs = z
  .int()
  .nonnegative()
  .max(2 * MAX_LEASE_MS);
const timingSchema = z
  .object({
    leaseMs: timingMs,
    renewMs: timingMs,
    retryMs: timingMs,
    retries: z.int().nonnegative().max(MAX_RETRIES),
    stopMs: timingMs,
    fuseMs: timingMs,
    resetMs: timingMs,
    coordinatorMarginMs: timingMs,
    promiseMarginMs: timingMs,
    takeoverMs: timingMs,
    promiseMs: timingMs,
  })
  .refine(
    // with times that contradict each other a node could never take a reply again
    (timing) => timingProblem(timing) === undefined,
    'a timing that breaks the protocol',
  );

export { nodeGroupSchema };
export type NodeGroup = z.infer<typeof nodeGroupSchema>;

/** The groups of a configuration that may run on this node, as the node gets them. */
export function nodeGroups(config: Config, node: string): NodeGroup[] {
  return Object.values(config.groups)
    .filter((group) => group.on.includes(node))
    .map(({ name, on, resources, requires, fence, resetAlways, needs, everywhere }) => ({
      name,
      on: [...on],
      requiresUplink: requires === 'uplink',
      fence,
      ...(resetAlways === true ? { resetAlways } : {}),
      ...(needs === undefined ? {} : { needs: needs.map((need) => needOn(need, node)) }),
      ...(everywhere === true ? { everywhere } : {}),
      resources: resources.map((resource) => onNode(resource, node)),
    }));
}

/** The part of the configuration that concerns one node. */
export const nodeConfigSchema = z.object({
  revision: z.int().nonnegative(),
  timing: timingSchema,
  /** How long the coordinator must be silent before this node abstains (A1). Only to a node with `DELAYS_ABSTENTION`. Left out: 0, as older coordinators expect. */
  abstainAfterMs: durationMs.optional(),
  // declared twice, once to run everywhere, a group would run without a lease what belongs to one node
  groups: z
    .array(nodeGroupSchema)
    .max(MAX_GROUPS)
    .refine((groups) => new Set(groups.map(({ name }) => name)).size === groups.length, 'names a group twice'),
});
export type NodeConfig = z.infer<typeof nodeConfigSchema>;

/** `count` grows with each order. `resource`: only this one, with what depends on it. */
const restartSchema = z.object({ count: z.int().positive(), resource: nameSchema.optional() });
export type Restart = z.infer<typeof restartSchema>;

/**
 * What a node is to do with a group that runs everywhere. Also, with `stop`, of one that no longer does, for as long as the coordinator waits for this
 * node's report that nothing of it is left: a node that has forgotten it looks, and reports it `stopped` as well.
 */
const everywhereOrderSchema = z.object({
  group: nameSchema,
  /** `pause`: only monitor. */
  order: z.enum(['run', 'pause', 'stop']),
  /**
   * It is this node's turn: it may take down what runs here, to take up the newest revision and restart. Without it the node starts what is down, restarts
   * what has failed, and leaves the rest as it is.
   */
  turn: z.boolean(),
  restart: restartSchema.optional(),
  /** As in the answer to a lease. */
  cleanups: z.int().nonnegative(),
});
export type EverywhereOrder = z.infer<typeof everywhereOrderSchema>;

const leaseAnswerSchema = z.discriminatedUnion('verdict', [
  z.object({
    verdict: z.literal('renewed'),
    group: nameSchema,
    epoch,
    /**
     * `pause`: only monitor; start, stop and restart nothing. `release`: stop the group, then release the lease.
     */
    order: z.enum(['run', 'pause', 'release']),
    /** How often an operator has cleaned this group up. When it grows, the node forgets the failures it has counted. */
    cleanups: z.int().nonnegative().default(0),
    /** The newest voters, where the owner named others or none. */
    voters: votersSchema.optional(),
    /** The owner's states of its copies are stored, so no node that lacks writes by them is granted the group. Left out: it sent none. */
    copies: z.literal('stored').optional(),
    /** O6: nobody else is granted the group for so long, as it is paused. Only to a node that can let a lease rest. */
    pausedMs: durationMs.optional(),
    /** The newest restart that a person has ordered. Only to a node that can carry it out (`RESTARTS`). */
    restart: restartSchema.optional(),
  }),
  z.object({ verdict: z.literal('refused'), group: nameSchema, epoch, reason: text }),
]);
export type LeaseAnswer = z.infer<typeof leaseAnswerSchema>;

const grantSchema = z.object({
  group: nameSchema,
  epoch,
  incarnation: identifier,
  voters: votersSchema,
  /** The grant follows the release of this epoch: promises for it and below are void (P2). Null: it followed the wait or a proof of death. */
  released: epoch.nullable(),
});
export type Grant = z.infer<typeof grantSchema>;

/** What a node must know of a group that it does not own. */
const observationSchema = z.object({
  group: nameSchema,
  /** Id of the owner's newest renewal (C2); null if it never had an owner. */
  renewal: identifier.nullable(),
  /**
   * `now`: claim at once (released, never owned, or the owner's death is proven); `after`: claim when this renewal has been the
   * newest for `waitMs`; `never`: not this node, or not now.
   */
  claim: z.enum(['now', 'after', 'never']),
  /** The newest lease was given back, of this epoch: promises for it and below are void (P2). */
  released: epoch.nullable().default(null),
  /** T_C of this lease: how long the claimant must have seen the same renewal as the newest. */
  waitMs: durationMs,
  /**
   * The group is paused or on hold, or this node is in maintenance or standby: what runs there without a lease is told, and not touched.
   * Left out: it is stopped.
   */
  handsOff: z.boolean().optional(),
  /** This incarnation was granted the group as its first owner and has not taken it up yet: what runs there is still to be taken over. */
  first: z.boolean().optional(),
});
export type Observation = z.infer<typeof observationSchema>;

export const problemCodes = [
  'version-unsupported',
  'node-unknown',
  'node-removed',
  'identity-conflict',
  'declared-dead',
  'history-mismatch',
  'malformed',
  /**
   * A coordinator that has taken the place of a lost one learns from the reports of all nodes, and renews and grants nothing before. Only to a node that has
   * been told of it (`holdfast coordinator adopt`).
   */
  'gathering',
] as const;

export const replySchema = z.object({
  type: z.literal('reply'),
  version: versionSchema,
  /** Id of the report that this answers. */
  id: identifier,
  history: identifier,
  /** Changes when the coordinator's object starts anew. */
  instance: identifier,
  /** How often it has started, this instance included, and voters have changed: it only rises (C7). */
  generation: z.int().nonnegative().max(MAX_EPOCH).default(0),
  /** This instance does not know the epochs of this incarnation, or asks for them after a restore: they are to be told with the next report (C7). */
  tellEpochs: z.boolean().optional(),
  /** The whole report was refused. */
  problem: z.object({ code: z.enum(problemCodes), detail: text }).optional(),
  /** When to report next, so that all nodes of the cluster fall into one commit. */
  renewInMs: timingMs,
  config: nodeConfigSchema.optional(),
  leases: z.array(leaseAnswerSchema),
  grants: z.array(grantSchema),
  /** Claims that were refused, with the reason. */
  refused: z.array(z.object({ group: nameSchema, reason: text })),
  observed: z.array(observationSchema),
  /** Of the report's `abstained`: these incarnations of the owners are over, so the node abstains from those leases no longer (A5). */
  over: z
    .array(z.object({ group: nameSchema, incarnation: identifier }))
    .max(MAX_GROUPS)
    .optional(),
  /** Leases of this incarnation that its report did not name, which have expired (O5) or from which other nodes abstain (A5): it is to say which are over (`releases`, `letGo`). */
  awaited: z
    .array(z.object({ group: nameSchema, epoch }))
    .max(MAX_GROUPS)
    .optional(),
  /** This coordinator says when an abstention is over. Without it no node abstains, so it is left out with `abstainAfter: never`. Only to a node that can (`ABSTAINS`). */
  frees: z.boolean().optional(),
  /** Of each group that runs everywhere, this node included, or did. A group that is left out goes on by the last order. Only to a node that can run them (`RUNS_EVERYWHERE`). */
  everywhere: z.array(everywhereOrderSchema).max(MAX_GROUPS).optional(),
  /** Only to a node whose report has `roles`. */
  roles: z
    .array(roleViewSchema)
    .max(2 * MAX_PROMOTABLE)
    .optional(),
  /** To a node that trusts the key before the cluster's present one. */
  successor: successorSchema.optional(),
  /** The peers of this node, whole, where it named another version. */
  peers: z.object({ version: identifier, list: z.array(peerSchema).max(MAX_NODES) }).optional(),
  /** What a new coordinator would need, where the node keeps another version. Only to a node that can keep it (`KEEPS_SPARE`). */
  spare: spareSchema.optional(),
  /** Only to a node that asks for it (`unproven`). */
  member: memberSchema.optional(),
  ...taskInputFields,
});
export type Reply = z.infer<typeof replySchema>;

const nudgeSchema = z.object({ type: z.literal('nudge') });
export type Nudge = z.infer<typeof nudgeSchema>;

/**
 * The newest renewals, for nodes that had no part in the commit that recorded them: they start their wait (C2) at once instead of at
 * their own next report. Carries no right: a claim still names the renewal, and the coordinator compares.
 */
const renewalsSchema = z.object({
  type: z.literal('renewals'),
  renewals: z.array(z.object({ group: nameSchema, renewal: identifier })).max(MAX_GROUPS),
});
export type Renewals = z.infer<typeof renewalsSchema>;

export const downMessageSchema = z.discriminatedUnion('type', [replySchema, nudgeSchema, renewalsSchema]);
export type DownMessage = z.infer<typeof downMessageSchema>;
