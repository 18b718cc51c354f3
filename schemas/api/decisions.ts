/** Placement decisions and their reasons, stored with each grant and refusal. messages/reasons.ts has the texts. */

import * as z from 'zod';
import { nameSchema } from '../names.ts';
import { orderSchema } from './order.ts';
import { fencedSchema } from './power.ts';

const at = z.iso.datetime();

/** A replacement coordinator awaits its nodes. `later`: a node with a newer recovery snapshot than the adopted one. */
export const gathersSchema = z.object({ later: nameSchema.optional() });

const refusalCodeSchema = z.enum([
  /** The node's policy forbids `resource`, it is not installed, or one of its preconditions fails. */
  'resource-unavailable',
  /** The node could start no resource at all. */
  'node-unavailable',
  /** The node does not meet the entry of `needs` that `resource` names. */
  'need-unmet',
  /** The same for a leader-only entry. */
  'not-leader',
  /** The group is `with` an everywhere group that is down on the node, or about to be. */
  'companion-down',
  'needs-unknown',
  'not-promotable',
  /** `holder` has `resource` without a lease, so the group is granted to no node. */
  'orphan',
  /** The owner named in `abstains` may still run the group alone. */
  'abstains',
  /** The same, and that owner has rejoined, so its reports may be those of another machine. */
  'abstains-rejoined',
  /** Another node has the disk of `resource` for another group. */
  'disk-in-use',
  /** The agent or the guard does not support `fence: always`. */
  'reset-unsupported',
  'agent-too-old',
  /** `fence: power`: the lost owner, named in `resource`, is not proven off. */
  'owner-not-fenced',
  /** An order to switch the node off is open. */
  'being-fenced',
  /** The node has claimed an everywhere group. */
  'no-lease-needed',
]);
export type RefusalCode = z.infer<typeof refusalCodeSchema>;

const refusalReasonSchema = z.object({
  rule: z.literal('refuses'),
  /** Absent from 0.1.0, so read it by `hasCode` or `refusalCode`. A code of a later version counts as absent. */
  code: refusalCodeSchema.optional().catch(undefined),
  resource: z.string(),
  detail: z.string(),
  holder: nameSchema.optional(),
  abstains: nameSchema.optional(),
  /** With `not-promotable`: the standby is healthy, and its OCF agent scores it only once the primary is gone. */
  awaitsElection: z.boolean().optional(),
  /** When the need became unmet. */
  since: at.optional(),
  // these repeat `code` for clients of 0.1.0
  rejoined: z.boolean().optional(),
  ofNode: z.boolean().optional(),
  needs: z.enum(['unmet', 'unknown']).optional(),
  promotion: z.boolean().optional(),
  leader: z.boolean().optional(),
});
export type RefusalReason = z.infer<typeof refusalReasonSchema>;

export const reasonSchema = z.discriminatedUnion('rule', [
  // against a node
  z.object({ rule: z.literal('not-listed') }),
  z.object({ rule: z.literal('not-joined') }),
  z.object({ rule: z.literal('removed') }),
  z.object({ rule: z.literal('standby') }),
  /** `assumed`: only in a simulation. */
  z.object({ rule: z.literal('lost'), lastSeen: at.nullable(), assumed: z.literal(true).optional() }),
  z.object({ rule: z.literal('not-started') }),
  z.object({ rule: z.literal('unheard') }),
  z.object({ rule: z.literal('agent-ended'), since: at }),
  refusalReasonSchema,
  z.object({
    rule: z.literal('failed-here'),
    resource: z.string(),
    detail: z.string(),
    since: at,
    /** When the node may retry. */
    until: at.optional(),
  }),
  z.object({ rule: z.literal('quarantine'), remainingMs: z.int() }),
  z.object({ rule: z.literal('outdated-config'), revision: z.int(), wanted: z.int() }),
  z.object({ rule: z.literal('declared-dead'), since: at }),
  /** `node`: the owner with which the group stays. */
  z.object({ rule: z.literal('maintenance'), until: at, detail: z.string(), node: nameSchema.optional() }),
  z.object({ rule: z.literal('leaving') }),
  /** The group demands a watchdog. `has`: the node's fencing; null: unknown. */
  z.object({ rule: z.literal('no-watchdog'), has: z.enum(['guard', 'sysrq']).nullable() }),
  z.object({ rule: z.literal('fuse-unfit'), detail: z.string() }),
  z.object({ rule: z.literal('not-with'), group: nameSchema, owner: nameSchema.nullable() }),
  /** `givesWay`: this group yields to that one, which `runs` on the node, or `comes` there. */
  z.object({ rule: z.literal('not-apart'), group: nameSchema, givesWay: z.enum(['runs', 'comes']).optional() }),
  z.object({ rule: z.literal('manual-failover') }),
  /** The owner may keep running by the promises of these, so only these may take over. */
  z.object({
    rule: z.literal('not-voter'),
    voters: z.array(nameSchema),
    /** The owner is dead with an unconfirmed lease, so these nodes may still run the group. Empty if unknown. */
    earlierOwners: z.array(nameSchema).optional(),
  }),
  /** The node has promised this epoch to an owner that is cut off. Display only; placement ignores it. */
  z.object({ rule: z.literal('promised'), owner: nameSchema, epoch: z.int() }),
  /** The group is not granted while voters report promises to its owner. */
  z.object({ rule: z.literal('lives-on-promises'), owner: nameSchema, voters: z.array(nameSchema) }),
  /** The node's replica is unknown, incomplete, or lacks writes. */
  z.object({ rule: z.literal('copy-unknown'), resource: z.string() }),
  z.object({ rule: z.literal('copy-unfit'), resource: z.string(), disk: z.string(), detail: z.string().optional() }),
  z.object({
    rule: z.literal('copy-behind'),
    resource: z.string(),
    owner: nameSchema,
    connection: z.string(),
    disk: z.string(),
  }),
  z.object({
    rule: z.literal('split-brain'),
    resource: z.string(),
    name: z.string(),
    other: nameSchema,
    detail: z.string(),
  }),
  // for a node: each adds its weight to the score
  z.object({ rule: z.literal('copy'), resource: z.string(), disk: z.string(), replicas: z.int(), weight: z.int() }),
  /** `runs`: resources that ran there before the group had an owner. */
  z.object({ rule: z.literal('owner'), weight: z.int().optional(), runs: z.array(z.string()).optional() }),
  /** `unmetBy`: the move is automatic, because this owner does not meet the group's needs. */
  z.object({
    rule: z.literal('target'),
    operation: z.string(),
    weight: z.int().optional(),
    unmetBy: nameSchema.optional(),
  }),
  /** `near`: the preference comes from this group in `near`. `displaces`: groups that would be preempted. */
  z.object({
    rule: z.literal('prefer'),
    entry: z.string(),
    weight: z.int(),
    near: nameSchema.optional(),
    displaces: z.array(nameSchema).optional(),
  }),
  z.object({ rule: z.literal('preference'), position: z.int(), weight: z.int().optional() }),
  // about the group as a whole
  z.object({ rule: z.literal('group-stopped') }),
  z.object({ rule: z.literal('group-paused'), until: at, detail: z.string() }),
  z.object({ rule: z.literal('group-halted'), node: nameSchema, resource: z.string(), detail: z.string(), since: at }),
  z.object({ rule: z.literal('waits-for'), group: nameSchema, state: z.string(), detail: z.string().optional() }),
  z.object({ rule: z.literal('group-removed') }),
  z.object({
    rule: z.literal('lease-runs'),
    owner: nameSchema,
    remainingMs: z.int(),
    clock: z.enum(['coordinator', 'claimant']),
  }),
  z.object({ rule: z.literal('renewal-not-newest') }),
  z.object({ rule: z.literal('owner-has-it'), owner: nameSchema }),
  z.object({ rule: z.literal('owner-let-lapse'), owner: nameSchema }),
  /** `runs`: resources that run there already; `detail`: why that node cannot take the group. */
  z.object({
    rule: z.literal('better-candidate'),
    node: nameSchema,
    runs: z.array(z.string()).optional(),
    detail: z.string().optional(),
  }),
  z.object({
    rule: z.literal('restored'),
    waitingFor: z.array(nameSchema),
    /** The revision that nodes have, if it is later than the restored one. */
    revision: z.int().optional(),
    gathers: gathersSchema.optional(),
  }),
  z.object({ rule: z.literal('epochs-unreported') }),
  /** `looking`: the group never had an owner, and these nodes still probe whether it runs there. */
  z.object({
    rule: z.literal('instance-new'),
    waitingFor: z.array(nameSchema),
    remainingMs: z.int(),
    looking: z.boolean().optional(),
  }),
]);
export type Reason = z.infer<typeof reasonSchema>;

export const candidateSchema = z.object({
  node: nameSchema,
  eligible: z.boolean(),
  chosen: z.boolean(),
  /** The sum of the weights; the eligible node with the highest wins. Absent in decisions of older versions. */
  score: z.int().optional(),
  reasons: z.array(reasonSchema),
  /** The rule of the document that denies the group this node even in a healthy cluster. Not stored with decisions. */
  excludedBy: z.enum(['with', 'apart']).optional(),
  /** Non-critical resources that would not start there, if any are known. */
  lacks: z.array(z.object({ resource: z.string(), reason: z.string() })).optional(),
});
export type Candidate = z.infer<typeof candidateSchema>;

/** Why the lease was free to be granted. */
export const causes = ['first-start', 'released', 'lease-expired', 'declared-dead'] as const;
export type Cause = (typeof causes)[number];

/** One grant or refusal, with all candidates. */
export const decisionSchema = z.object({
  seq: z.int().positive(),
  at,
  group: nameSchema,
  kind: z.enum(['grant', 'refusal']),
  /** The claimant. */
  node: nameSchema,
  epoch: z.int().nonnegative(),
  cause: z.enum(causes).optional(),
  from: nameSchema.optional(),
  /** With `declared-dead`: a power device gave the proof, not an operator. */
  fenced: fencedSchema.optional(),
  /** Of a grant: the move, drain or stop that led to it. */
  order: orderSchema.optional(),
  reasons: z.array(reasonSchema),
  candidates: z.array(candidateSchema),
  /** Of a grant: when the previous owner's last renewal arrived, when the group was reported running. */
  lastRenewalAt: at.nullable(),
  runningAt: at.nullable(),
  /** Of a grant: when the group was last served. Absent if it never was, or if an older version decided. */
  lastServedAt: at.optional(),
  /** Of a grant: the measured start time of each resource, in order, and the stop times on the previous owner. */
  starts: z.array(z.object({ resource: nameSchema, ms: z.int() })).optional(),
  stops: z.array(z.object({ resource: nameSchema, ms: z.int() })).optional(),
  /** The node that served it then: later owners may not have served it. */
  lastServedBy: nameSchema.optional(),
});
export type Decision = z.infer<typeof decisionSchema>;
