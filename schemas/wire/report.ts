/**
 * What agents send to the coordinator. They report over a WebSocket or HTTP, and the coordinator replies (reply.ts). Nothing counts that is not authentic
 * (session.ts).
 */
import * as z from 'zod';
import { agentEventSchema } from '../events.ts';
import {
  MAX_ABILITIES,
  MAX_COPIES,
  MAX_DISK_IDS,
  MAX_DISKS,
  MAX_EPOCH,
  MAX_EVENTS_PER_REPORT,
  MAX_GROUPS,
  MAX_NEEDS,
  MAX_NODES,
  MAX_OUTPUT_BYTES,
  MAX_PROMOTABLE,
  MAX_RESOURCES_PER_GROUP,
  MAX_TOLD_EPOCH,
  PROTOCOL_MAJOR,
  PROTOCOL_MINOR,
} from '../limits.ts';
import { nameSchema } from '../names.ts';
import { refusalSchema } from './conditions.ts';
import { copySchema } from './copies.ts';
import { fencingSchema } from './fencing.ts';
import { durationMs, identifier, text } from './fields.ts';
import { peerEndpointSchema } from './peer.ts';
import { roleReportSchema } from './roles.ts';
import { taskResultFields } from './tasks.ts';

export const epoch = z.int().nonnegative().max(MAX_EPOCH);
const toldEpoch = z.int().nonnegative().max(MAX_TOLD_EPOCH);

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
  /** How long its last start took, on the node's own clock. */
  startMs: durationMs.optional(),
  /** The same of its last stop while it was well, also if that had to end by force. */
  stopMs: durationMs.optional(),
  /** It runs without a process of its own, so the guard could not take it away. */
  outside: z.boolean().optional(),
  /** Of its `check`: it has not succeeded yet since the start; it succeeds; its failures do not count yet or any more. Left out: it has none, or does not run. */
  check: z.enum(['warming', 'well', 'failing']).optional(),
  /** With `warming`: it was up before this check began, as when the agent has restarted or the check was changed, and goes on serving. */
  wasUp: z.boolean().optional(),
});
export type ResourceReport = z.infer<typeof resourceReportSchema>;

/**
 * degraded: something is down that is not critical, or whose failure is ignored, or that may not be restarted while the group is paused.
 * held: a resource failed whose policy is `hold`; nothing is touched until a person cleans up.
 */
export const runStates = ['starting', 'running', 'degraded', 'held', 'stopping', 'stopped', 'failed'] as const;
/**
 * The state of a group on its owner, or of one that runs everywhere. `forMs`: how long it has had it, by the node's clock.
 *
 * `epoch` 0: it has no lease. A node that is not to run it so any more (the configuration gives it a lease, leaves this node out or drops it) stops it
 * and goes on reporting it, until it is `stopped` with the `revision` of that configuration: nothing of it is left there. Before every former node has
 * said so, or is dead, nobody is granted the group.
 */
const groupReportSchema = z.object({
  group: nameSchema,
  epoch,
  state: z.enum(runStates),
  forMs: durationMs,
  reason: text.optional(),
  resources: z.array(resourceReportSchema).max(MAX_RESOURCES_PER_GROUP),
  /** The revision that it runs; nothing of an earlier one is left. Left out by agents that do not report it. */
  revision: z.int().nonnegative().optional(),
  /** With `held`: how many cleanups the node had seen. Tells a new hold from one that was reported before a cleanup. */
  cleanups: z.int().nonnegative().optional(),
  /** The last restart by order that is done (`restarts` of an order). Left out: none. */
  restarts: z.int().nonnegative().optional(),
  /** Of a group that runs everywhere: it waits for its turn to take up a later revision or a restart. Its `epoch` is 0. */
  waits: z.boolean().optional(),
});
export type GroupReport = z.infer<typeof groupReportSchema>;

/** The things that a lease of an owner covers: the id of the resource, by the name of the thing. */
const heldThingsSchema = z.object({ group: nameSchema, things: z.record(z.string(), nameSchema) });
export type HeldThings = z.infer<typeof heldThingsSchema>;

/**
 * Whether the node meets the `needs` of a group, whoever has it, by the configuration of this `revision`. `sinceMs`: when that last changed, by the clock of
 * `sentMs`. `unmet`: those that it does not meet; none: it meets all.
 */
const standingSchema = z.object({
  group: nameSchema,
  revision: z.int().nonnegative(),
  sinceMs: durationMs,
  /** When it was last looked at it was otherwise, which does not count yet: one that is met has failed, or all that are not met were well. */
  wavers: z.boolean().optional(),
  /** `need`: as `conditionText` calls it. `leader`: only one node at a time meets it. */
  unmet: z.array(z.object({ need: z.string().max(300), reason: text, leader: z.boolean().optional() })).max(MAX_NEEDS),
});
export type Standing = z.infer<typeof standingSchema>;

export type Refusal = z.infer<typeof refusalSchema>;

/** A stray: something of a group that runs on the node without a lease, and why; one resource for each group. */
const leftoverSchema = z.object({ group: nameSchema, resource: nameSchema, reason: text });
export type Leftover = z.infer<typeof leftoverSchema>;

/** Uncritical resources of a group that would not start on this node; none: all would. */
const lackingSchema = z.object({
  group: nameSchema,
  parts: z.array(z.object({ resource: nameSchema, reason: text })).max(MAX_RESOURCES_PER_GROUP),
});
export type Lacking = z.infer<typeof lackingSchema>;

/** The node's files changed since this resource failed there, so the failure no longer counts. */
const mendedSchema = z.object({ group: nameSchema, resource: nameSchema });
export type Mended = z.infer<typeof mendedSchema>;

/** Resources that run on the node of a group that never had an owner; empty: checked, and none runs. */
const foundSchema = z.object({ group: nameSchema, resources: z.array(nameSchema).max(MAX_RESOURCES_PER_GROUP) });
export type Found = z.infer<typeof foundSchema>;

export const severities = ['soft', 'hard', 'fatal'] as const;
const releaseSchema = z.object({
  group: nameSchema,
  epoch,
  /** The lease was lost before the group was down, so it was stopped by force. */
  forced: z.boolean().optional(),
  /** How long each resource took to stop, in that order, on the node's own clock. Left out by older agents. */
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
      /** By the policy of the resource. `stop`: the group starts nowhere until a person cleans up. `move`, or left out: another node may try. */
      verdict: z.enum(['move', 'stop']).optional(),
      /** The cause may pass at any time. The node refuses the group until then, without a further wait. */
      obstacle: z.boolean().optional(),
    })
    .optional(),
});
export type Release = z.infer<typeof releaseSchema>;

const claimSchema = z.object({
  group: nameSchema,
  /** The id of the owner's newest renewal as last told by the coordinator; null if there was never an owner. */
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
  epoch: toldEpoch,
  /**
   * Version of the voters that the owner uses. Sent once the epoch is on disk and the guard has both: such a renewal confirms the epoch (C6) and
   * completes a change of the voters (C3). Left out: only a renewal.
   */
  voters: z.int().positive().optional(),
  /** Every other voter has promised: the group would survive an outage of the coordinator that begins now (O2). */
  backed: z.boolean().optional(),
  /**
   * The group is paused (O6). `forMs`: how long after this report the lease may last without a renewal. `isKept`: the guard leaves the group
   * alone for that time. Left out: the lease ends as usual.
   */
  rest: z.object({ forMs: durationMs, isKept: z.boolean() }).optional(),
});
export type HeldLease = z.infer<typeof heldLeaseSchema>;

/** Identifies a start of the coordinator's object: a count, and a random id. */
const coordinatorSchema = z.object({ generation: toldEpoch, instance: identifier });

/** A disk of a `mount`, by the name that the document has for it. */
const diskSchema = z.object({
  device: z.string().max(255),
  /** Ids that are the same on every machine that reaches the disk: `fs:…`, `wwn:…`. None: the device is missing or has none. */
  ids: z.array(z.string().max(160)).max(MAX_DISK_IDS),
});
export type Disk = z.infer<typeof diskSchema>;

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
  /** Resources that it could not start at this moment, before they become refusals: a cable may be out for a second. */
  hindered: { schema: z.array(refusalSchema).max(MAX_GROUPS), sent: 'if-any', kept: 'memory' },
  /** Of groups that do not run there and were checked. */
  lacks: { schema: z.array(lackingSchema).max(MAX_GROUPS), sent: 'on-change-from-empty', kept: 'custom' },
  /** Older agents do not send them. */
  leftovers: { schema: z.array(leftoverSchema).max(MAX_GROUPS), sent: 'if-any', kept: 'custom' },
  mended: { schema: z.array(mendedSchema).max(MAX_GROUPS), sent: 'if-any', kept: 'custom' },
  /** Of every DRBD resource in groups that may run there. */
  copies: { schema: z.array(copySchema).max(MAX_COPIES), sent: 'on-change-from-empty', kept: 'custom' },
  /** Groups that leave the document may still be among them. */
  roles: { schema: z.array(roleReportSchema).max(2 * MAX_PROMOTABLE), sent: 'if-any', kept: 'custom' },
  /** Of every mount in groups that may run there. Left out by older agents. */
  disks: { schema: z.array(diskSchema).max(MAX_DISKS), sent: 'on-change-from-empty', kept: 'record' },
  /** For each group that never had an owner, once probed. A node that already runs it becomes its first owner. */
  found: { schema: z.array(foundSchema).max(MAX_GROUPS), sent: 'on-change', kept: 'custom' },
  /** Of each group with `needs`, once they were looked at. */
  standings: { schema: z.array(standingSchema).max(MAX_GROUPS), sent: 'on-change-from-empty', kept: 'custom' },
  /** Where it listens for its peers; null: it does not. */
  endpoint: { schema: peerEndpointSchema.nullable(), sent: 'on-change', kept: 'record' },
  /** Its fencing. Left out by older agents. */
  fuse: { schema: fencingSchema, sent: 'on-change', kept: 'custom' },
  /** What agent and guard can do beyond the first release (`RESETS_ALWAYS` and others in abilities.ts). */
  abilities: { schema: z.array(identifier).max(MAX_ABILITIES), sent: 'always', kept: 'record' },
  machine: { schema: identifier, sent: 'always', kept: 'memory' },
  /** Address to which the WebSocket is connected; left out: there was none yet. */
  coordinatorAddress: { schema: z.string().max(64), sent: 'always', kept: 'memory' },
  /** How long it usually waits for the coordinator's answers. Left out: there were too few, or the agent is older. */
  answersMs: { schema: durationMs, sent: 'always', kept: 'custom' },
  /** Version of the list of peers that it has; null or left out: none. */
  peers: { schema: identifier.nullable(), sent: 'always', kept: 'memory' },
  /** Version of the spare that it keeps (spare.ts); null or left out: none. */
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
  /**
   * When it was composed, by the node's clock. It orders the reports of one incarnation: the contents of an overtaken one are ignored.
   */
  sentMs: durationMs.optional(),
  agentVersion: z.string().max(64),
  /** Id of the cluster's data, from the last reply; null before the first. */
  history: identifier.nullable(),
  /** Revision of the configuration that the agent works by; 0 for none. */
  revision: z.int().nonnegative(),
  /** Rest of the quarantine of a new incarnation (P3); 0: it may start groups. */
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
  epochs: z.record(nameSchema, toldEpoch).optional(),
  /** The newest start of the coordinator that this node has seen, stored on disk (C7). Sent with the epochs. */
  coordinator: coordinatorSchema.optional(),
  /** The node takes no grants of earlier starts (C7). Left out by older agents. */
  newestOnly: z.boolean().optional(),
  /** The other members of the cluster that this node knows. Sent with the epochs (C7). */
  members: z.array(nameSchema).max(MAX_NODES).optional(),
  /** Sent with the epochs (C8). Left out by agents of older versions. */
  things: z.array(heldThingsSchema).max(MAX_GROUPS).optional(),
  /** Sent when changed, until acknowledged. */
  groups: z.array(groupReportSchema).max(MAX_GROUPS).optional(),
  events: z.array(agentEventSchema).max(MAX_EVENTS_PER_REPORT).optional(),
  /** Groups whose owner the coordinator has not heard for T_C by this node's clock, and which this node has promised to keep out of (P4). */
  promised: z
    .array(z.object({ group: nameSchema, epoch }))
    .max(MAX_GROUPS)
    .optional(),
  /**
   * Leases of other nodes from which this node abstains (A3): it does not take the group before that incarnation of the owner is known to be over. In every
   * report while there are any.
   */
  abstained: z
    .array(z.object({ group: nameSchema, owner: nameSchema, incarnation: identifier, epoch }))
    .max(MAX_GROUPS)
    .optional(),
  /**
   * Of a reply's `awaited`: this incarnation has nothing of these leases any more, and their epochs on disk (A5). That stays true, however late the report
   * arrives.
   */
  letGo: z
    .array(z.object({ group: nameSchema, epoch }))
    .max(MAX_GROUPS)
    .optional(),
  /** Id of the machine since its boot: the coordinator compares it with its own. Left out by older agents. */
  /** The agent ends on purpose, nothing runs any more, and a new incarnation will follow. */
  retiring: z.boolean().optional(),
  /** The machine shuts down: its groups are to be handed over, and it gets no new ones. */
  leaving: z.boolean().optional(),
  /** It has no proof yet that it is a member with its present key: asks for `member`. */
  unproven: z.boolean().optional(),
  ...factFields,
  ...taskResultFields,
});
export type Report = z.infer<typeof reportSchema>;
