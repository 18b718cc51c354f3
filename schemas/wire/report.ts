/**
 * Reports from agents to the coordinator, sent over a WebSocket or HTTP. reply.ts has the replies. Only authenticated
 * reports count (session.ts).
 */
import * as z from 'zod';
import { agentEventSchema } from '../events.ts';
import {
  MAX_CAPABILITIES,
  MAX_DISK_IDS,
  MAX_DISKS,
  MAX_EPOCH,
  MAX_EVENTS_PER_REPORT,
  MAX_GROUPS,
  MAX_NEEDS,
  MAX_NODES,
  MAX_OUTPUT_BYTES,
  MAX_PROMOTABLE,
  MAX_REPLICAS,
  MAX_REPORTED_EPOCH,
  MAX_RESOURCES_PER_GROUP,
  PROTOCOL_MAJOR,
  PROTOCOL_MINOR,
} from '../limits.ts';
import { nameSchema } from '../names.ts';
import { refusalSchema } from './conditions.ts';
import { fencingSchema } from './fencing.ts';
import { durationMs, identifier, text } from './fields.ts';
import { peerEndpointSchema } from './peer.ts';
import { deviceReportSchema, hardwareSchema } from './power.ts';
import { drbdReplicaSchema } from './replicas.ts';
import { roleReportSchema } from './roles.ts';
import { taskResultFields } from './tasks.ts';

export const epoch = z.int().nonnegative().max(MAX_EPOCH);
const reportedEpoch = z.int().nonnegative().max(MAX_REPORTED_EPOCH);

export const leaseListSchema = z.array(z.object({ group: nameSchema, epoch })).max(MAX_GROUPS);
export const versionSchema = z.tuple([z.int().nonnegative(), z.int().nonnegative()]);
export type Version = z.infer<typeof versionSchema>;

/** @returns why a peer of this version cannot be served, or undefined if it can (same major, minor at most one apart). */
export function versionProblem([major, minor]: Version): string | undefined {
  if (major === PROTOCOL_MAJOR && Math.abs(minor - PROTOCOL_MINOR) <= 1) return undefined;
  return `protocol ${major}.${minor} is not served by ${PROTOCOL_MAJOR}.${PROTOCOL_MINOR}: upgrade the ${major < PROTOCOL_MAJOR || (major === PROTOCOL_MAJOR && minor < PROTOCOL_MINOR) ? 'agent' : 'coordinator'}; versions one minor apart work together`;
}

export const resourceStates = ['stopped', 'starting', 'running', 'stopping', 'failed', 'unknown'] as const;
export const resourceReportSchema = z.object({
  id: nameSchema,
  state: z.enum(resourceStates),
  reason: text.optional(),
  /** A problem of a running resource that a restart would not fix, such as a timer's failed job. */
  warning: text.optional(),
  /** How long its last start took, on the node's own clock. */
  startMs: durationMs.optional(),
  /** How long its last stop from a healthy state took, even if that stop had to be forced. */
  stopMs: durationMs.optional(),
  /** It runs without a process of its own, so the guard could not fence it. */
  outside: z.boolean().optional(),
  /** `warming`: no success since the start. `failing`: failures do not count now. Absent: no check, or not running. */
  check: z.enum(['warming', 'well', 'failing']).optional(),
  /** With `warming`: the resource was up before the check began (agent restart, changed check) and keeps serving. */
  wasUp: z.boolean().optional(),
});
export type ResourceReport = z.infer<typeof resourceReportSchema>;

/**
 * degraded: a resource is down that is not critical, whose failure is ignored, or that a pause keeps from restarting.
 * held: a resource failed whose policy is `hold`; nothing is touched until an operator cleans up.
 */
export const runStates = ['starting', 'running', 'degraded', 'held', 'stopping', 'stopped', 'failed'] as const;
/**
 * The state of a group on its owner, or of an everywhere instance. `forMs`: time in that state, by the node's clock.
 *
 * `epoch` 0 means no lease. If a configuration gives the group a lease, excludes the node or drops the group, the node
 * stops its instance and reports it until it is `stopped` with that `revision`. The group is not granted until every
 * former node has reported that, or is dead.
 */
const groupReportSchema = z.object({
  group: nameSchema,
  epoch,
  state: z.enum(runStates),
  forMs: durationMs,
  reason: text.optional(),
  resources: z.array(resourceReportSchema).max(MAX_RESOURCES_PER_GROUP),
  /** The revision that it runs; nothing of an earlier one is left. Omitted by agents that do not report it. */
  revision: z.int().nonnegative().optional(),
  /** With `held`: how many cleanups the node had seen. Distinguishes a new hold from one reported before a cleanup. */
  cleanups: z.int().nonnegative().optional(),
  /** The `count` of the last requested restart that is complete, if any. */
  restarts: z.int().nonnegative().optional(),
  /** An everywhere instance (`epoch` 0) waits for the rollout slot, to apply a later revision or a restart. */
  waits: z.boolean().optional(),
});
export type GroupReport = z.infer<typeof groupReportSchema>;

/** The exclusive keys that a lease covers, each with the id of its resource. */
const heldKeysSchema = z.object({ group: nameSchema, things: z.record(z.string(), nameSchema) });
export type HeldKeys = z.infer<typeof heldKeysSchema>;

/**
 * Whether the node, owner or not, meets a group's `needs` as of this `revision`. `sinceMs`: when that last changed, by
 * the clock of `sentMs`. `unmet` is empty if all needs are met.
 */
const needsStatusSchema = z.object({
  group: nameSchema,
  revision: z.int().nonnegative(),
  sinceMs: durationMs,
  /** The last probe disagreed, but does not count yet: a met need failed, or all unmet needs succeeded. */
  wavers: z.boolean().optional(),
  /** `need`: as `conditionText` calls it. `leader`: only one node at a time meets it. */
  unmet: z.array(z.object({ need: z.string().max(300), reason: text, leader: z.boolean().optional() })).max(MAX_NEEDS),
});
export type NeedsStatus = z.infer<typeof needsStatusSchema>;

export type Refusal = z.infer<typeof refusalSchema>;

/** An orphan: a resource that runs on the node without a lease, and why. One is reported per group. */
const orphanSchema = z.object({
  group: nameSchema,
  resource: nameSchema,
  reason: text,
  /** Its stop has failed or timed out, and so has the forced stop. Absent while the first attempts still run. */
  stopFailed: z.boolean().optional(),
  /** It is being stopped gracefully, within its timeout. */
  graceful: z.boolean().optional(),
});
export type OrphanReport = z.infer<typeof orphanSchema>;

/** Non-critical resources of a group that would not start on this node; empty if all would. */
const missingResourcesSchema = z.object({
  group: nameSchema,
  parts: z.array(z.object({ resource: nameSchema, reason: text })).max(MAX_RESOURCES_PER_GROUP),
});
export type MissingResources = z.infer<typeof missingResourcesSchema>;

/** The node's files changed since this resource failed there, so the failure no longer counts. */
const repairedSchema = z.object({ group: nameSchema, resource: nameSchema });
export type RepairedResource = z.infer<typeof repairedSchema>;

/** The running resources of a group that never had an owner. Empty: probed, and none runs. */
const foundSchema = z.object({ group: nameSchema, resources: z.array(nameSchema).max(MAX_RESOURCES_PER_GROUP) });
export type Found = z.infer<typeof foundSchema>;

export const severities = ['soft', 'hard', 'fatal'] as const;
const releaseSchema = z.object({
  group: nameSchema,
  epoch,
  /** The lease was lost before the group was down, so it was stopped by force. */
  forced: z.boolean().optional(),
  /** How long each resource took to stop, in that order, on the node's own clock. Omitted by older agents. */
  stops: z
    .array(z.object({ resource: nameSchema, ms: durationMs }))
    .max(MAX_RESOURCES_PER_GROUP)
    .optional(),
  /** Present if the group failed here. */
  failure: z
    .object({
      resource: nameSchema,
      severity: z.enum(severities),
      reason: text,
      output: z.string().max(MAX_OUTPUT_BYTES).optional(),
      /** From the resource's policy. `stop`: start nowhere until a cleanup. `move` (default): another node may try. */
      verdict: z.enum(['move', 'stop']).optional(),
      /** The cause is a blocker that may clear at any time. The node refuses the group until then, without backoff. */
      obstacle: z.boolean().optional(),
    })
    .optional(),
});
export type Release = z.infer<typeof releaseSchema>;

const claimSchema = z.object({
  group: nameSchema,
  /** The id of the owner's newest renewal as last sent by the coordinator; null if there was never an owner. */
  renewal: identifier.nullable(),
  /** How long, on the claimant's own clock, that id has been the newest. */
  seenForMs: durationMs,
});
export type Claim = z.infer<typeof claimSchema>;

/** V of a lease (C3). The version begins at 1 in each epoch and grows with each change. */
export const votersSchema = z.object({
  version: z.int().positive(),
  names: z.array(nameSchema).max(MAX_NODES).readonly(),
});
export type Voters = z.infer<typeof votersSchema>;

/** A lease that its owner renews. */
const heldLeaseSchema = z.object({
  group: nameSchema,
  epoch: reportedEpoch,
  /**
   * Version of the voters that the owner uses. Sent once the epoch is on disk and the guard has both: such a renewal confirms the epoch (C6) and
   * completes a change of the voters (C3). Absent: only a renewal.
   */
  voters: z.int().positive().optional(),
  /** Every other voter has promised: the group would survive an outage of the coordinator that begins now (O2). */
  backed: z.boolean().optional(),
  /**
   * The group is paused (O6). `forMs`: how long after this report the lease may last without a renewal. `isKept`: the guard leaves the group
   * alone for that time. Absent: the lease ends as usual.
   */
  rest: z.object({ forMs: durationMs, isKept: z.boolean() }).optional(),
});
export type HeldLease = z.infer<typeof heldLeaseSchema>;

/** Identifies a start of the coordinator's object: a count, and a random id. */
const coordinatorSchema = z.object({ generation: reportedEpoch, instance: identifier });

/** A disk of a `mount`, by the name that the document has for it. */
const diskSchema = z.object({
  device: z.string().max(255),
  /** Ids that are the same on every machine that reaches the disk: `fs:…`, `wwn:…`. None: the device is missing or has none. */
  ids: z.array(z.string().max(160)).max(MAX_DISK_IDS),
});
export type Disk = z.infer<typeof diskSchema>;

/** What a node has measured for `lease: auto`. */
const delaysSchema = z.object({
  /** The median and the maximum of its last round trips, from when a report was due until its reply. */
  usualMs: durationMs,
  longestMs: durationMs,
  /** The processor time of the agent's start, and of planning its groups. */
  startMs: durationMs,
  /** The fastest of its last durable writes; 0 until there are enough. */
  writeMs: durationMs,
});
export type Delays = z.infer<typeof delaysSchema>;

interface FactRule {
  readonly schema: z.ZodType;
  /**
   * `always`: in every report. `if-any`: in every report while the list is not empty. `on-change`: after a change, until
   * acknowledged. `on-change-from-empty`: the same, and the empty list counts as acknowledged at first.
   */
  readonly sent: 'always' | 'if-any' | 'on-change' | 'on-change-from-empty';
  /** Where the coordinator keeps the newest value: in `NodeLive`, in `NodeRecord`, or by a function of its own. */
  readonly kept: 'memory' | 'record' | 'custom';
}

/** The facts that a node reports about itself. A new one needs an entry here and a value in `reportContents`. */
export const FACTS = {
  refusals: { schema: z.array(refusalSchema).max(MAX_GROUPS), sent: 'on-change', kept: 'custom' },
  /** Transient blockers, before they become refusals: a link may be down for only a second. */
  hindered: { schema: z.array(refusalSchema).max(MAX_GROUPS), sent: 'if-any', kept: 'memory' },
  /** Missing non-critical resources of probed groups that do not run on the node. */
  lacks: { schema: z.array(missingResourcesSchema).max(MAX_GROUPS), sent: 'on-change-from-empty', kept: 'custom' },
  /** Orphans. Older agents do not send them. */
  leftovers: { schema: z.array(orphanSchema).max(MAX_GROUPS), sent: 'if-any', kept: 'custom' },
  /** Groups without a lease here that are not verified stopped: their absence from `leftovers` proves nothing. */
  unverified: { schema: z.array(nameSchema).max(MAX_GROUPS), sent: 'if-any', kept: 'custom' },
  mended: { schema: z.array(repairedSchema).max(MAX_GROUPS), sent: 'if-any', kept: 'custom' },
  /** Of every DRBD resource in groups that may run there. */
  copies: { schema: z.array(drbdReplicaSchema).max(MAX_REPLICAS), sent: 'on-change-from-empty', kept: 'custom' },
  /** Groups that leave the document may still be among them. */
  roles: { schema: z.array(roleReportSchema).max(2 * MAX_PROMOTABLE), sent: 'if-any', kept: 'custom' },
  /** Of every mount in groups that may run there. Omitted by older agents. */
  disks: { schema: z.array(diskSchema).max(MAX_DISKS), sent: 'on-change-from-empty', kept: 'record' },
  /** For each group that never had an owner, once probed. A node that already runs it becomes its first owner. */
  found: { schema: z.array(foundSchema).max(MAX_GROUPS), sent: 'on-change', kept: 'custom' },
  /** The needs status of each group with `needs`, once probed. */
  standings: { schema: z.array(needsStatusSchema).max(MAX_GROUPS), sent: 'on-change-from-empty', kept: 'custom' },
  /** Where it listens for its peers; null: it does not. */
  endpoint: { schema: peerEndpointSchema.nullable(), sent: 'on-change', kept: 'record' },
  /** Its fencing. Omitted by older agents. */
  fuse: { schema: fencingSchema, sent: 'on-change', kept: 'custom' },
  /** The power devices in its policy. */
  devices: { schema: z.array(deviceReportSchema).max(MAX_NODES), sent: 'on-change', kept: 'memory' },
  hardware: { schema: hardwareSchema, sent: 'on-change', kept: 'memory' },
  /** The peers that sent it a message within the last L. All of them until it has listened that long. */
  contacts: { schema: z.array(nameSchema).max(MAX_NODES), sent: 'on-change', kept: 'memory' },
  /** The capabilities of agent and guard, such as `RESETS_ALWAYS`. */
  abilities: { schema: z.array(identifier).max(MAX_CAPABILITIES), sent: 'always', kept: 'record' },
  /** Id of the machine since its boot. The coordinator compares it with its own. Omitted by older agents. */
  machine: { schema: identifier, sent: 'always', kept: 'memory' },
  /** Address to which the WebSocket is connected; absent before the first connection. */
  coordinatorAddress: { schema: z.string().max(64), sent: 'always', kept: 'memory' },
  /** The usual latency of the coordinator's replies. Absent: too few samples, or an older agent. */
  answersMs: { schema: durationMs, sent: 'always', kept: 'custom' },
  /** Absent: too few samples, or an older agent. */
  delays: { schema: delaysSchema, sent: 'always', kept: 'memory' },
  /** The renewal interval of the timing that the agent uses. Omitted by older agents. */
  renewMs: { schema: durationMs, sent: 'always', kept: 'record' },
  /** Version of the node's peer list; null or absent: none. */
  peers: { schema: identifier.nullable(), sent: 'always', kept: 'memory' },
  /** Version of the node's recovery snapshot; null or absent: none. */
  spare: { schema: identifier.nullable(), sent: 'always', kept: 'memory' },
} as const satisfies Record<string, FactRule>;

export type Fact = keyof typeof FACTS;
export const FACT_NAMES = Object.keys(FACTS) as Fact[];
export const isSentOnChange = (fact: Fact) =>
  FACTS[fact].sent === 'on-change' || FACTS[fact].sent === 'on-change-from-empty';

/** The values of the facts, or of those kept in one place. Undefined: not known. */
export type Facts<Kept = FactRule['kept']> = {
  readonly [Name in Fact as (typeof FACTS)[Name]['kept'] extends Kept ? Name : never]?: Readonly<Report[Name]>;
};

const factFields = Object.fromEntries(FACT_NAMES.map((fact) => [fact, FACTS[fact].schema.optional()])) as {
  [Name in Fact]: z.ZodOptional<(typeof FACTS)[Name]['schema']>;
};

export const reportSchema = z.object({
  type: z.literal('report'),
  version: versionSchema,
  /** Unique per request; the reply names it, and only then extends a lease (O1). */
  id: identifier,
  node: nameSchema,
  incarnation: identifier,
  /** Creation time by the node's clock. It orders an incarnation's reports; an overtaken one's contents are ignored. */
  sentMs: durationMs.optional(),
  agentVersion: z.string().max(64),
  /** Id of the cluster's data, from the last reply; null before the first. */
  history: identifier.nullable(),
  /** Revision of the configuration that the agent uses; 0 for none. */
  revision: z.int().nonnegative(),
  /** Remaining quarantine of a new incarnation (P3); 0: it may start groups. */
  quarantineMs: durationMs,
  /**
   * How long after this report the agent may rely on a lease: L, or more while a deadline from a longer L still runs. The coordinator waits for the
   * T_C of this.
   */
  leaseMs: durationMs,
  /** This report renews each of these. */
  leases: z.array(heldLeaseSchema).max(MAX_GROUPS),
  claims: z.array(claimSchema).max(MAX_GROUPS),
  releases: z.array(releaseSchema).max(MAX_GROUPS),
  /** Highest epoch seen of each group, on disk (C7). Sent until acknowledged by the coordinator's instance. */
  epochs: z.record(nameSchema, reportedEpoch).optional(),
  /** The newest start of the coordinator that this node has seen, stored on disk (C7). Sent with the epochs. */
  coordinator: coordinatorSchema.optional(),
  /** The node takes no grants of earlier starts (C7). Omitted by older agents. */
  newestOnly: z.boolean().optional(),
  /** The other members of the cluster that this node knows. Sent with the epochs (C7). */
  members: z.array(nameSchema).max(MAX_NODES).optional(),
  /** Sent with the epochs (C8). Omitted by agents of older versions. */
  things: z.array(heldKeysSchema).max(MAX_GROUPS).optional(),
  /** Sent when changed, until acknowledged. */
  groups: z.array(groupReportSchema).max(MAX_GROUPS).optional(),
  events: z.array(agentEventSchema).max(MAX_EVENTS_PER_REPORT).optional(),
  /** P4: leases that this node has promised not to take over, and whose owner has not renewed for T_C by its clock. */
  promised: leaseListSchema.optional(),
  /**
   * Leases of other nodes from which this node abstains (A3): it does not take the group before that incarnation of the owner is known to be over. In every
   * report while there are any.
   */
  abstained: z
    .array(z.object({ group: nameSchema, owner: nameSchema, incarnation: identifier, epoch }))
    .max(MAX_GROUPS)
    .optional(),
  /**
   * The `awaited` leases under which this incarnation runs nothing any more, and whose epochs it has on disk (A5). That
   * stays true however late the report arrives.
   */
  letGo: leaseListSchema.optional(),
  /** The agent ends on purpose, nothing runs any more, and a new incarnation will follow. */
  retiring: z.boolean().optional(),
  /** The machine shuts down: its groups are to be handed over, and it gets no new ones. */
  leaving: z.boolean().optional(),
  /** Requests `member`: the node has no proof of membership for its current key yet. */
  unproven: z.boolean().optional(),
  ...factFields,
  ...taskResultFields,
});
export type Report = z.infer<typeof reportSchema>;
