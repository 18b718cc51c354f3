/**
 * Messages from the coordinator to agents. Replies carry desired states, grants and epochs; never a command line, a script or a path to execute.
 *
 * Unsolicited messages grant and order nothing: `nudge` wakes the agent, `renewals` lists the latest renewals.
 */
import * as z from 'zod';
import type { Config } from '../document/config.ts';
import { MAX_LEASE_MS, MAX_RETRIES, timingProblem } from '../lease-timing.ts';
import { MAX_EPOCH, MAX_GROUPS, MAX_NODES, MAX_PROMOTABLE } from '../limits.ts';
import { nameSchema } from '../names.ts';
import { needOn } from '../resources/conditions.ts';
import { onNode } from '../resources/index.ts';
import { durationMs, identifier, text } from './fields.ts';
import { nodeGroupSchema } from './node-group.ts';
import { peerSchema } from './peer.ts';
import { recoverySnapshotSchema } from './recovery-snapshot.ts';
import { epoch, leaseListSchema, versionSchema, votersSchema } from './report.ts';
import { roleViewSchema } from './roles.ts';
import { memberSchema, successorSchema } from './session.ts';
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
    // with an inconsistent timing a node could never accept a reply again
    (timing) => timingProblem(timing) === undefined,
    'a timing that breaks the protocol',
  );

export { nodeGroupSchema };
export type NodeGroup = z.infer<typeof nodeGroupSchema>;

/** The groups of a configuration that may run on this node, as the node gets them. */
export function nodeGroups(config: Config, node: string): NodeGroup[] {
  return Object.values(config.groups)
    .filter((group) => group.on.includes(node))
    .map(({ name, on, resources, requires, fence, resetAlways, powerFenced, needs, everywhere }) => ({
      name,
      on: [...on],
      requiresUplink: requires === 'uplink',
      fence,
      ...(resetAlways === true ? { resetAlways } : {}),
      ...(powerFenced && { powerFenced }),
      ...(needs === undefined ? {} : { needs: needs.map((need) => needOn(need, node)) }),
      ...(everywhere === true ? { everywhere } : {}),
      resources: resources.map((resource) => onNode(resource, node)),
    }));
}

/** The part of the configuration that concerns one node. */
export const nodeConfigSchema = z.object({
  revision: z.int().nonnegative(),
  timing: timingSchema,
  /** The coordinator adapts the timing (`lease: auto`). */
  autoLease: z.literal(true).optional(),
  /** How long the coordinator must be silent before this node abstains (A1). Only to a node with `DELAYS_ABSTENTION`. Absent: 0, as older coordinators expect. */
  abstainAfterMs: durationMs.optional(),
  // a duplicate with `everywhere` would run exclusive resources without a lease
  groups: z
    .array(nodeGroupSchema)
    .max(MAX_GROUPS)
    .refine((groups) => new Set(groups.map(({ name }) => name)).size === groups.length, 'names a group twice'),
});
export type NodeConfig = z.infer<typeof nodeConfigSchema>;

/** `count` increases with each request. `resource`: restart only this resource and its dependents. */
const restartSchema = z.object({ count: z.int().positive(), resource: nameSchema.optional() });
export type Restart = z.infer<typeof restartSchema>;

/**
 * A node's order for an everywhere group. A former everywhere group gets `stop` until the node reports it fully
 * stopped; a node that no longer knows the group probes it and also reports `stopped`.
 */
const everywhereOrderSchema = z.object({
  group: nameSchema,
  /** `pause`: only monitor. */
  order: z.enum(['run', 'pause', 'stop']),
  /**
   * The node has the rollout slot: it may stop resources to apply the latest revision and restart. Without the slot it
   * only starts stopped resources and restarts failed ones.
   */
  turn: z.boolean(),
  restart: restartSchema.optional(),
  /** As in the verdict on a lease. */
  cleanups: z.int().nonnegative(),
});
export type EverywhereOrder = z.infer<typeof everywhereOrderSchema>;

const leaseAnswerSchema = z.discriminatedUnion('verdict', [
  z.object({
    verdict: z.literal('renewed'),
    group: nameSchema,
    epoch,
    /** `pause`: only monitor; start, stop and restart nothing. `release`: stop the group, then release the lease. */
    order: z.enum(['run', 'pause', 'release']),
    /** Counts the group's cleanups. When it increases, the node clears its failure counts. */
    cleanups: z.int().nonnegative().default(0),
    /** The latest voters, if the owner reported another version or none. */
    voters: votersSchema.optional(),
    /** The owner's replica states are stored, so no lagging node is granted the group. Absent: it sent none. */
    copies: z.literal('stored').optional(),
    /** O6: the remaining pause, in which no other node is granted the group. Only if the node supports extensions. */
    pausedMs: durationMs.optional(),
    /** The latest restart that an operator has requested. Only to a node with `RESTARTS`. */
    restart: restartSchema.optional(),
  }),
  z.object({ verdict: z.literal('refused'), group: nameSchema, epoch, reason: text }),
]);
export type LeaseVerdict = z.infer<typeof leaseAnswerSchema>;

const grantSchema = z.object({
  group: nameSchema,
  epoch,
  incarnation: identifier,
  voters: votersSchema,
  /** The grant follows the release of this epoch: promises for it and below are void (P2). Null: it followed the wait or a proof of death. */
  released: epoch.nullable(),
});
export type Grant = z.infer<typeof grantSchema>;

/** A node's view of a group that it does not own. */
const observationSchema = z.object({
  group: nameSchema,
  /** Id of the owner's newest renewal (C2); null if it never had an owner. */
  renewal: identifier.nullable(),
  /**
   * `now`: claim at once (released, never owned, or the owner's death is proven); `after`: claim when this renewal has been the
   * newest for `waitMs`; `never`: not this node, or not now.
   */
  claim: z.enum(['now', 'after', 'never']),
  /** The epoch of the latest lease, if it was released: promises up to that epoch are void (P2). */
  released: epoch.nullable().default(null),
  /** T_C of this lease: how long the claimant must have seen the same renewal as the newest. */
  waitMs: durationMs,
  /**
   * The group is paused or on hold, or this node is in maintenance or standby: orphans are reported but not touched.
   * Absent: orphans are stopped.
   */
  handsOff: z.boolean().optional(),
  /** This incarnation is the first owner and has not applied the grant yet: running resources await adoption. */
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
   * A replacement coordinator renews and grants nothing until all nodes have reported. Sent only to nodes that have
   * switched to it (`holdfast coordinator adopt`).
   */
  'gathering',
] as const;

export const replySchema = z.object({
  type: z.literal('reply'),
  version: versionSchema,
  /** Id of the report that this answers. */
  id: identifier,
  history: identifier,
  /** Changes when the coordinator's object restarts. */
  instance: identifier,
  /** Increases with each coordinator start, this one included, and each voter change. Never decreases (C7). */
  generation: z.int().nonnegative().max(MAX_EPOCH).default(0),
  /** C7: the next report must have the epochs, because this instance lacks them or asks again after a restore. */
  tellEpochs: z.boolean().optional(),
  /** The whole report was refused. */
  problem: z.object({ code: z.enum(problemCodes), detail: text }).optional(),
  /** When to report next, so that all nodes of the cluster fall into one commit. */
  renewInMs: timingMs,
  config: nodeConfigSchema.optional(),
  /** `lease: auto`: another timing for the configuration of this revision. Never together with `config`. */
  retime: nodeConfigSchema.pick({ revision: true, timing: true }).optional(),
  leases: z.array(leaseAnswerSchema),
  grants: z.array(grantSchema),
  /** Claims that were refused, with the reason. */
  refused: z.array(z.object({ group: nameSchema, reason: text })),
  observed: z.array(observationSchema),
  /** The entries of `abstained` whose owner's incarnation has ended, so the node stops abstaining (A5). */
  over: z
    .array(z.object({ group: nameSchema, incarnation: identifier }))
    .max(MAX_GROUPS)
    .optional(),
  /** Unreported leases that expired (O5) or have abstainers (A5). The node lists ended ones in `releases`, `letGo`. */
  awaited: leaseListSchema.optional(),
  /** The coordinator sends `over`; otherwise no node abstains. Needs `ABSTAINS`; absent with `abstainAfter: never`. */
  frees: z.boolean().optional(),
  /** For the node's current and former everywhere groups (`RUNS_EVERYWHERE`). An omitted group keeps its last order. */
  everywhere: z.array(everywhereOrderSchema).max(MAX_GROUPS).optional(),
  /** Only to a node whose report has `roles`. */
  roles: z
    .array(roleViewSchema)
    .max(2 * MAX_PROMOTABLE)
    .optional(),
  /** To a node that trusts the cluster's previous key. */
  successor: successorSchema.optional(),
  /** The node's full peer list, if it reported another version. */
  peers: z.object({ version: identifier, list: z.array(peerSchema).max(MAX_NODES) }).optional(),
  /** The recovery snapshot, if the node can store one and has another version. */
  spare: recoverySnapshotSchema.optional(),
  /** Only to a node that asks for it (`unproven`). */
  member: memberSchema.optional(),
  ...taskInputFields,
});
export type Reply = z.infer<typeof replySchema>;

const wakeSchema = z.object({ type: z.literal('nudge') });

/**
 * The newest renewals, for nodes that had no part in the commit that recorded them: they start their wait (C2) at once instead of at
 * their own next report. Carries no right: a claim still names the renewal, and the coordinator compares.
 */
const renewalsSchema = z.object({
  type: z.literal('renewals'),
  renewals: z.array(z.object({ group: nameSchema, renewal: identifier })).max(MAX_GROUPS),
});
export type Renewals = z.infer<typeof renewalsSchema>;

export const downMessageSchema = z.discriminatedUnion('type', [replySchema, wakeSchema, renewalsSchema]);
export type DownMessage = z.infer<typeof downMessageSchema>;
