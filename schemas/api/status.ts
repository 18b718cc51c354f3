/** The state of a cluster (`status`), and why a group is where it is (`why`). */

import * as z from 'zod';
import { nameSchema } from '../names.ts';
import { fencingSchema } from '../wire/fencing.ts';
import { peerEndpointSchema } from '../wire/peer.ts';
import { drbdReplicaSchema } from '../wire/replicas.ts';
import { CONDITIONS, LINKS } from '../wire/replication.ts';
import { resourceReportSchema, runStates } from '../wire/report.ts';
import { ROLES } from '../wire/roles.ts';
import { autoLeaseSchema } from './auto-lease.ts';
import { candidateSchema, decisionSchema, gathersSchema } from './decisions.ts';
import { orderSchema } from './order.ts';
import { nodePowerSchema } from './power.ts';
import { trialSchema, upcomingSchema } from './schedule.ts';
import { shownSlotSchema } from './slot.ts';
import { usageSchema } from './usage.ts';
import { coordinatorPlaceSchema, disabledWebhookSchema, knownStandbySchema, riskSchema } from './warnings.ts';

const at = z.iso.datetime();

export const groupStates = [
  'running',
  'degraded',
  'starting',
  'stopping',
  'moving',
  'waiting',
  'stopped',
  'failed',
] as const;
export type GroupState = (typeof groupStates)[number];

export const nodeStates = ['ready', 'standby', 'lost', 'removed'] as const;
export type NodeState = (typeof nodeStates)[number];

/** The cause behind `reason`. Absent from 0.1.0; later versions may add codes. */
const reasonCodeSchema = z.string();
/** A pause of a group or the maintenance of a node. */
const pausedSchema = z.object({ since: at, until: at, reason: z.string() });
/** A resource failure that waits for an operator. `hold`: the group is unmanaged. `stop`: it is stopped everywhere. */
const haltedSchema = z.object({
  kind: z.enum(['hold', 'stop']),
  node: nameSchema,
  resource: z.string(),
  reason: z.string(),
  since: at,
});

/** The time windows in which a node loss and a coordinator outage interact. */
export const outageWindowsSchema = z.object({
  /** A lost node stays a voter for this time. An outage that begins meanwhile stops the group. */
  voterTimeoutMs: z.int(),
  /**
   * All voters have abstained this long into an outage; until then a lost voter stops the group. Null: some never do.
   */
  abstainAfterMs: z.int().nullable(),
  /** A voter can abstain from this time on; a lost owner may then have to boot or be confirmed dead. Null: never. */
  failoverWithinMs: z.int().nullable(),
  /** A power device can prove each owner off, so none has to be confirmed dead. */
  fenceable: z.literal(true).optional(),
  /** Voters whose older agents abstain sooner than the document says. */
  early: z.array(nameSchema).optional(),
  /** Nodes whose agents are too old for abstentions. */
  unable: z.array(nameSchema).optional(),
});
export type OutageWindows = z.infer<typeof outageWindowsSchema>;

/** What would happen to a group if the coordinator became unreachable now, or its owner failed. */
const outageSchema = z.object({
  /** The group would keep running without the coordinator: its owner has the promises of all other voters. */
  survives: z.boolean(),
  /** It would also survive losing all peers, once the outage is detected. Later abstentions set only `windows`. */
  alone: z.literal(true).optional(),
  /** Absent if the group does not depend on the promises of other voters. */
  windows: outageWindowsSchema.optional(),
  /** Another node may take over from a lost owner. False if the owner is the only voter, or all others abstain. */
  takeover: z.boolean(),
  /** V: the owner needs the promises of these, and only these may take over from it. Empty without an owner. */
  voters: z.array(nameSchema),
  /** Voters that still abstain after a coordinator outage, and so would not take over. */
  abstaining: z.array(nameSchema).optional(),
  /** The document requires the group to stop when its owner loses the coordinator. */
  requires: z.literal('uplink').optional(),
  /** The values are provisional: the coordinator or the group has just started, or the voters are changing. */
  settling: z.literal(true).optional(),
  /** Why `survives` or `takeover` is false, as text. */
  reason: z.string().optional(),
  reasonCode: reasonCodeSchema.optional(),
});
export type Outage = z.infer<typeof outageSchema>;

/** A group's `reason` in consecutive parts. Empty if it quotes no refusal, failure or unmet need. */
const reasonPartsSchema = z.array(
  z.object({
    text: z.string(),
    quotes: z.object({ node: nameSchema.optional(), resource: z.string(), detail: z.string() }).optional(),
    /** For a failure or an unmet need: `text` without the details that `candidates` repeats. */
    brief: z.string().optional(),
  }),
);
export type ReasonPart = z.infer<typeof reasonPartsSchema>[number];

export const replicationStates = ['primary', 'replicating', 'connecting', 'not-replicating', 'suspect'] as const;

/** The replication state of a database instance, as its node has read it from the database. */
const replicationSchema = z.object({
  /**
   * `replicating`: it was seen to replicate while the primary was last healthy. `connecting`: not yet, since its start or the last promotion.
   * `not-replicating`: it has no link or lags, and is not promoted. `suspect`: it has crashed or restarted, and may have lost data.
   */
  state: z.enum(replicationStates),
  /** Absent, like the next three fields, if the instance is stopped or the probe fails. */
  link: z.enum(LINKS).optional(),
  /** Names a history of writes. Positions of different timelines do not compare. */
  timeline: z.string().optional(),
  /** In the database's own unit: bytes for PostgreSQL and Redis, transactions for Galera. */
  position: z.int().optional(),
  /** A lower bound of the distance to the primary, in the same unit. */
  lag: z.int().optional(),
  /** The primary acknowledges a write only after this or another synchronous standby has it. */
  synchronous: z.literal(true).optional(),
  /** `recovering`: replaying its log. `partitioned`: no quorum. `crashed`: needs a manual repair before it starts. */
  condition: z.enum(CONDITIONS).optional(),
  /** Why the probe fails. */
  error: z.string().optional(),
});
export type ReplicationShown = z.infer<typeof replicationSchema>;

/** The state of a group that runs on each node of `on`, without a lease: its `owner` is null. */
const everywhereSchema = z.object({
  /** The rollout slot: the only node that may stop resources to apply a change. Absent if no node needs it. */
  turn: z.object({ node: nameSchema, since: at }).optional(),
  /** The blocker of the rollout and its fix, as text. Absent if no node waits. */
  heldUp: z.string().optional(),
  nodes: z.record(
    z.string(),
    z.object({
      /** The instance runs, and no check awaits its first success. */
      served: z.boolean(),
      /** The reported state. Null if the node has not reported or is lost. */
      state: z.enum(runStates).nullable(),
      /** Why the instance is not served. */
      reason: z.string().optional(),
      /** Present for a promotable agent, while the node reports. */
      role: z.enum(ROLES).optional(),
      /** The promotion score that the agent has set: a number, or `-INFINITY`. */
      score: z.string().optional(),
      /** Absent if the resource agent has no probe, or the node runs an older Holdfast. */
      replication: replicationSchema.optional(),
      /** The revision that the instance runs. */
      revision: z.int().optional(),
      /** The instance waits for the rollout slot to apply a change. */
      waits: z.boolean().optional(),
      resources: z.array(resourceReportSchema),
    }),
  ),
});
export type EverywhereShown = z.infer<typeof everywhereSchema>;

const serviceFields = {
  /**
   * Time since the last contact with an owner that may still serve the group: its reports are overdue, or it was lost
   * during a pause or maintenance. Absent if the state is known.
   */
  unheardMs: z.int().optional(),
  /** Critical resources that are down while the group is paused: although `degraded`, it is not served. */
  down: z.array(z.string()).optional(),
};

/** A resource as the document has it, whether it runs or not. */
const partSchema = z.object({
  id: nameSchema,
  /** The key in the document: `vip`, `service`, …. A group's `onStart` and `onStop` scripts are one, last resource. */
  kind: z.string(),
  /** The resource's service addresses, if any, without prefix lengths. */
  addresses: z.array(z.string()).optional(),
});
export type Part = z.infer<typeof partSchema>;

/** One problem of the cluster. docs/reference/findings.md lists the codes. */
const findingSchema = z.object({
  /** Later versions may add codes. */
  code: z.string(),
  /** `critical` makes the cluster DOWN, `error` and `warning` make it DEGRADED. Only `doctor` prints `info`. */
  severity: z.enum(['critical', 'error', 'warning', 'info']),
  scope: z.enum(['cluster', 'node', 'group']),
  /** The name of the node or group. Empty for the cluster. */
  subject: z.string(),
  /** The facts from which the texts are made. The keys depend on the code. */
  params: z.record(z.string(), z.unknown()),
  title: z.string(),
  detail: z.string(),
  fix: z.string(),
});
export type Severity = z.infer<typeof findingSchema>['severity'];

export const statusSchema = z.object({
  schema: z.literal('holdfast/status/v1'),
  cluster: nameSchema,
  at,
  revision: z.int(),
  /**
   * An owner renews its leases every `renewMs`. Another node may start its groups `takeoverMs` after the last renewal.
   * Older coordinators omit it.
   */
  timing: z.object({ renewMs: z.int(), takeoverMs: z.int() }).optional(),
  /** Present with `lease: auto`. */
  autoLease: autoLeaseSchema.optional(),
  /** Present while a restored coordinator grants nothing. */
  restored: z
    .object({
      since: at,
      waitingFor: z.array(nameSchema),
      /** The nodes' revision, if newer than the restored one: that document has to be applied again. */
      revision: z.int().optional(),
      gathers: gathersSchema.optional(),
    })
    .optional(),
  /** Present if the coordinator depends on a node or address of this cluster, whose failure would prevent failover. */
  coordinator: coordinatorPlaceSchema.optional(),
  /** When the cluster was created. Older coordinators omit it. */
  createdAt: at.optional(),
  /** The last completed coordinator drill, if any. */
  lastDrill: z
    .object({
      operation: z.string(),
      at,
      /** Every group that should survive a coordinator outage would have. */
      passed: z.boolean(),
      /** The result, as text. */
      detail: z.string(),
    })
    .optional(),
  /** Scheduled operations, earliest first. Absent if there are none. */
  scheduled: z.array(upcomingSchema).optional(),
  /** Present while the current document is unconfirmed. */
  unconfirmed: trialSchema.optional(),
  /** Present while a node has the maintenance slot. */
  slot: shownSlotSchema.optional(),
  /** Webhooks that were disabled because their receivers reject notices or are gone. */
  disabledWebhooks: z.array(disabledWebhookSchema).optional(),
  /** Standby coordinators. Absent if none has polled since this coordinator started. */
  standbys: z.array(knownStandbySchema).optional(),
  /** Today's usage of Cloudflare's quotas. Absent on a self-hosted coordinator. */
  usage: usageSchema.optional(),
  groups: z.record(
    z.string(),
    z.object({
      state: z.enum(groupStates),
      owner: nameSchema.nullable(),
      epoch: z.int(),
      since: at,
      /** Why the group does not run. */
      reason: z.string().optional(),
      reasonCode: reasonCodeSchema.optional(),
      reasonParts: reasonPartsSchema.optional(),
      /** When it was last served, as far as is known. Present while it is not served although it should be. */
      unservedSince: at.optional(),
      ...serviceFields,
      /** Present while the group is paused. */
      paused: pausedSchema.optional(),
      /**
       * The effect of cutting the owner off now. Present during a pause or maintenance, until the owner acknowledges
       * the end. `unconfirmed`: the owner has not replied yet. `stopped`: agent or guard is too old to keep it running.
       */
      cutOff: z.enum(['runs-on', 'unconfirmed', 'stopped']).optional(),
      /** Present until an operator runs `cleanup`. */
      halted: haltedSchema.optional(),
      /** The group starts only on nodes with a watchdog. */
      fence: z.literal('watchdog').optional(),
      /** Beside `fence`: the node is reset whenever a lease ends without an orderly stop. */
      resetAlways: z.literal(true).optional(),
      /** Beside `fence`: a node without a watchdog may run the group, and must be proven off before a takeover. */
      powerFenced: z.literal(true).optional(),
      /** A node on which the group cannot be stopped is switched off. */
      onStopFailure: z.literal('fence').optional(),
      /** Absent if there is no risk, or it is accepted. */
      risk: riskSchema.optional(),
      /** Older coordinators omit it. */
      outage: outageSchema.optional(),
      /** Absent for a group with a single owner. */
      everywhere: everywhereSchema.optional(),
      /** The configured resources in start order. Absent for a removed group; older coordinators omit it. */
      parts: z.array(partSchema).optional(),
      /** The resource states that the owner reports. Empty while the group runs nowhere. */
      resources: z.array(resourceReportSchema),
      /** The nodes that might take over. */
      candidates: z.array(candidateSchema),
      /** The candidate that takes over if the owner is lost with all its groups. Default: the first eligible one. */
      successor: nameSchema.optional(),
      /** No node takes over if the owner is lost: the group is `after` this one, which would not run. */
      takeoverWaitsFor: nameSchema.optional(),
    }),
  ),
  nodes: z.record(
    z.string(),
    z.object({
      state: z.enum(nodeStates),
      lastSeenMs: z.int().nullable(),
      /** The node's reports are overdue, but it is not lost yet. */
      silent: z.literal(true).optional(),
      joined: z.boolean(),
      /** Why the node does not report, if known: a `NodeNote`. */
      note: z.string().optional(),
      /** Present while the node is in maintenance. */
      maintenance: pausedSchema.optional(),
      agentVersion: z.string().nullable(),
      /** The node's peer endpoint; null if unknown. Older coordinators omit it. */
      listens: peerEndpointSchema.pick({ addresses: true, port: true }).nullable().optional(),
      refusals: z.array(
        z.object({
          group: z.string(),
          resource: z.string(),
          reason: z.string(),
          /** The refusal is node-wide, not specific to this resource. */
          ofNode: z.boolean().optional(),
        }),
      ),
      /** Orphans: resources that are active without a lease. Their groups are not granted meanwhile. */
      leftovers: z.array(z.object({ group: z.string(), resource: z.string(), reason: z.string() })).optional(),
      /** The node's fencing, if known. */
      fuse: fencingSchema.optional(),
      /** Present if another node has a power device for it, or one of its groups relies on power fencing. */
      power: nodePowerSchema.optional(),
      /** Present if the node cannot keep leases as short as the document's: the reason. */
      unkeptLease: z.string().optional(),
      /** The guard's version is known to differ from the agent's: an upgrade is incomplete. */
      oldGuard: z.literal(true).optional(),
      /** The agent is too old to run the checks that its groups have. */
      unchecked: z.literal(true).optional(),
      /** The states of the node's replicas, if any. */
      copies: z.array(drbdReplicaSchema).optional(),
    }),
  ),
});
export type Status = z.infer<typeof statusSchema>;
export type GroupStatus = Status['groups'][string];
export type NodeStatus = Status['nodes'][string];

export const statusResponseSchema = statusSchema.extend({
  /** Derived from the other fields, worst first. Older coordinators omit it. */
  findings: z.array(findingSchema).optional(),
});
export type StatusResponse = z.infer<typeof statusResponseSchema>;

export const nodesSchema = z.object({ schema: z.literal('holdfast/nodes/v1'), nodes: statusSchema.shape.nodes });

export const whySchema = z.object({
  schema: z.literal('holdfast/why/v1'),
  group: z.string(),
  state: z.enum(groupStates),
  owner: nameSchema.nullable(),
  epoch: z.int(),
  reason: z.string().optional(),
  reasonCode: reasonCodeSchema.optional(),
  reasonParts: reasonPartsSchema.optional(),
  ...serviceFields,
  paused: pausedSchema.optional(),
  halted: haltedSchema.optional(),
  /** As in `status`. */
  everywhere: everywhereSchema.optional(),
  /** Placement as it would be decided now. */
  candidates: z.array(candidateSchema),
  /** The stops, moves and drains in force that affect the group. Older coordinators omit it. */
  orders: z.array(orderSchema).optional(),
  /** The newest grant: the last failover, move or start, with everything it was decided on. */
  lastGrant: decisionSchema.nullable(),
  /** The newest refusals since that grant, newest first. */
  refusals: z.array(decisionSchema),
});
export type Why = z.infer<typeof whySchema>;

/** Codes, although they read as text: clients of every release compare them, so they never change. */
export type NodeNote = 'declared dead' | 'fenced' | 'agent ended' | 'shutting down' | 'joined, agent not started';
