/** The state of a cluster (`status`), and why a group is where it is (`why`). */
import * as z from 'zod';
import { nameSchema } from '../names.ts';
import { copySchema } from '../wire/copies.ts';
import { fencingSchema } from '../wire/fencing.ts';
import { peerEndpointSchema } from '../wire/peer.ts';
import { CONDITIONS, LINKS } from '../wire/replication.ts';
import { resourceReportSchema, runStates } from '../wire/report.ts';
import { ROLES } from '../wire/roles.ts';
import { candidateSchema, decisionSchema, gathersSchema } from './decisions.ts';
import { trialSchema, upcomingSchema } from './schedule.ts';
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

/** A pause of a group or the maintenance of a node. */
const pausedSchema = z.object({ since: at, until: at, reason: z.string() });
/** A resource failed, and by its policy a person decides. `hold`: the owner touches nothing. `stop`: the group was stopped and starts nowhere. */
const haltedSchema = z.object({
  kind: z.enum(['hold', 'stop']),
  node: nameSchema,
  resource: z.string(),
  reason: z.string(),
  since: at,
});

/** What the loss of a node costs around an outage of the coordinator. */
export const outageWindowsSchema = z.object({
  /** A lost node stays a voter for this time. An outage that begins meanwhile stops the group. */
  voterTimeoutMs: z.int(),
  /** After this time of an outage all voters have abstained; before, a lost voter stops the group. Null: not all of them abstain. */
  abstainAfterMs: z.int().nullable(),
  /** After this time the first voter has abstained, and a lost owner may have to boot or be confirmed dead. Null: none abstains. */
  failoverWithinMs: z.int().nullable(),
  /** Voters whose older agents abstain sooner than the document says. Left out: none. */
  early: z.array(nameSchema).optional(),
  /** Nodes whose agents are too old for abstentions. Left out: none. */
  unable: z.array(nameSchema).optional(),
});
export type OutageWindows = z.infer<typeof outageWindowsSchema>;

/** What would happen to a group if the coordinator became unreachable now, or its owner failed. */
const outageSchema = z.object({
  /** It would keep running without the coordinator: every other voter has promised its owner to keep out. */
  survives: z.boolean(),
  /** It would also outlive the loss of every other node as soon as the outage is noticed. With a later abstention only `windows` is set. */
  alone: z.literal(true).optional(),
  /** Left out: it does not run by the promises of other voters. */
  windows: outageWindowsSchema.optional(),
  /** If its owner is lost, another node may be granted it. False if the owner is the only voter, or all others still abstain. */
  takeover: z.boolean(),
  /** V: the owner needs the promises of these, and only these may take over from it. Empty without an owner. */
  voters: z.array(nameSchema),
  /** Voters that still keep out since an outage of the coordinator, and so would not take over. Left out: none. */
  abstaining: z.array(nameSchema).optional(),
  /** By the document, it stops when its owner loses the coordinator. */
  requires: z.literal('uplink').optional(),
  /** These values will change in a moment: the coordinator or the group has just started, or the voters are changing. */
  settling: z.literal(true).optional(),
  /** What is missing, in words. */
  reason: z.string().optional(),
});
export type Outage = z.infer<typeof outageSchema>;

export const replicationStates = ['primary', 'replicating', 'connecting', 'not-replicating', 'suspect'] as const;

/** The replication state of a database instance, as its node has read it from the database. */
const replicationSchema = z.object({
  /**
   * `replicating`: it was seen to replicate while the primary was last healthy. `connecting`: not yet, since its start or the last promotion.
   * `not-replicating`: it has no link or lags, and is not promoted. `suspect`: it has crashed or restarted, and may have lost data.
   */
  state: z.enum(replicationStates),
  /** Left out, as the next three: it does not run, or the probe fails. */
  link: z.enum(LINKS).optional(),
  /** Names a history of writes. Positions of different timelines do not compare. */
  timeline: z.string().optional(),
  /** In the database's own unit: bytes for PostgreSQL and Redis, transactions for Galera. */
  position: z.int().optional(),
  /** How far it is behind the primary at least, in the same unit. */
  lag: z.int().optional(),
  /** The primary acknowledges no write that it, or another synchronous standby, does not have. */
  synchronous: z.literal(true).optional(),
  /** `recovering`: the server replays its log. `partitioned`: it has no quorum. `crashed`: it does not start until a person has repaired it. */
  condition: z.enum(CONDITIONS).optional(),
  /** Why the probe fails. */
  error: z.string().optional(),
});
export type ReplicationShown = z.infer<typeof replicationSchema>;

/** Of a group that runs on each node of `on`, without a lease: its `owner` is null. */
const everywhereSchema = z.object({
  /** The only node that may take down what runs, to take up a change. Left out: none has to. */
  turn: z.object({ node: nameSchema, since: at }).optional(),
  /** Who waits for whom, and what ends that, in words. Left out: no node waits. */
  heldUp: z.string().optional(),
  nodes: z.record(
    z.string(),
    z.object({
      /** It runs there, and no check has yet to succeed. */
      served: z.boolean(),
      /** As the node says; null: it has said nothing, or is lost. */
      state: z.enum(runStates).nullable(),
      /** Why it is not served there. */
      reason: z.string().optional(),
      /** Of a group with a promotable agent, while the node reports. */
      role: z.enum(ROLES).optional(),
      /** The promotion score that the agent has set: a number, or `-INFINITY`. */
      score: z.string().optional(),
      /** Left out: there is no probe for its agent, or the node's Holdfast is older. */
      replication: replicationSchema.optional(),
      /** The revision by which the node runs it. */
      revision: z.int().optional(),
      /** It waits for its turn to take up a change. */
      waits: z.boolean().optional(),
      resources: z.array(resourceReportSchema),
    }),
  ),
});
export type EverywhereShown = z.infer<typeof everywhereSchema>;

const doubtsSchema = {
  /**
   * How long its owner has been silent. It served the group when last heard, and may still: its reports are overdue, or it is lost and was to leave
   * the group alone (a pause or maintenance). Left out: the state is known.
   */
  unheardMs: z.int().optional(),
  /** Critical resources that are down while the group is paused: although `degraded`, it is not served. */
  down: z.array(z.string()).optional(),
};

/** A resource as the document has it, whether it runs or not. */
const partSchema = z.object({
  id: nameSchema,
  /** Its key in the document: `vip`, `service`, `ocf`, …; `onStart` or `onStop` of the scripts of a group, which are one resource, its last. */
  kind: z.string(),
  /** Where clients find it, without prefix lengths. Left out: it has no address. */
  addresses: z.array(z.string()).optional(),
});
export type Part = z.infer<typeof partSchema>;

/** One problem of the cluster. docs/api.md lists the codes. */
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
   * How fast a failure is seen: an owner renews its leases every `renewMs`, and `takeoverMs` after its last renewal another node may start its
   * groups. Left out by coordinators of older versions.
   */
  timing: z.object({ renewMs: z.int(), takeoverMs: z.int() }).optional(),
  /** Present while a restored coordinator grants nothing. */
  restored: z
    .object({
      since: at,
      waitingFor: z.array(nameSchema),
      /** The revision that nodes have, if it is later than the restored one: the newest document has to be applied again. */
      revision: z.int().optional(),
      gathers: gathersSchema.optional(),
    })
    .optional(),
  /** Present if the coordinator runs on a node of the cluster, or behind an address of it: then its failure prevents a failover. */
  coordinator: coordinatorPlaceSchema.optional(),
  /** When the cluster was made. Left out by coordinators of older versions. */
  createdAt: at.optional(),
  /** The last drill that went to its end (`holdfast drill coordinator`). Left out: there was none. */
  lastDrill: z
    .object({
      operation: z.string(),
      at,
      /** Every group that is to go on would have gone on without the coordinator. */
      passed: z.boolean(),
      /** What it has found, in words. */
      detail: z.string(),
    })
    .optional(),
  /** Operations that wait for their time, the earliest first. Left out: none. */
  scheduled: z.array(upcomingSchema).optional(),
  /** Present while the document in force waits for its confirmation. */
  unconfirmed: trialSchema.optional(),
  /** Webhooks that send nothing any more, because their receivers refuse or are gone. Left out: none. */
  disabledWebhooks: z.array(disabledWebhookSchema).optional(),
  /** Coordinators that stand by to replace this one. Left out: none has asked since it started. */
  standbys: z.array(knownStandbySchema).optional(),
  /** What the coordinator has used of Cloudflare today. Left out: it runs elsewhere. */
  usage: usageSchema.optional(),
  groups: z.record(
    z.string(),
    z.object({
      state: z.enum(groupStates),
      owner: nameSchema.nullable(),
      epoch: z.int(),
      since: at,
      /** Why it does not run. */
      reason: z.string().optional(),
      /** When it was last served, as far as is known. Present while it is not served although it should be. */
      unservedSince: at.optional(),
      ...doubtsSchema,
      /** Present while it is paused. */
      paused: pausedSchema.optional(),
      /**
       * What happens if its owner is cut off now. Present while the group is paused or its owner in maintenance, and until the owner knows of the end.
       * `runs-on`: it keeps running. `unconfirmed`: the owner has not answered yet. `stopped`: it stops, because agent or guard are too old.
       */
      cutOff: z.enum(['runs-on', 'unconfirmed', 'stopped']).optional(),
      /** Present until a person has cleaned up. */
      halted: haltedSchema.optional(),
      /** It starts only on nodes with a watchdog. Left out: it demands none. */
      fence: z.literal('watchdog').optional(),
      /** Beside `fence`: the node is reset whenever a lease ends without an orderly stop. */
      resetAlways: z.literal(true).optional(),
      /** Left out: none, or it is accepted. */
      risk: riskSchema.optional(),
      /** Left out by coordinators of older versions. */
      outage: outageSchema.optional(),
      /** Left out: it has one owner. */
      everywhere: everywhereSchema.optional(),
      /** All that it is made of, in the order of their start. Left out by coordinators of older versions, and for a group that is configured no more. */
      parts: z.array(partSchema).optional(),
      /** What its owner reports of them; empty while it runs nowhere. */
      resources: z.array(resourceReportSchema),
      /** Who would take over. */
      candidates: z.array(candidateSchema),
      /** The candidate that takes over if the owner is lost with all its groups. Left out: the first eligible one. */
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
      /** Its reports are overdue, but it is not lost yet. */
      silent: z.literal(true).optional(),
      joined: z.boolean(),
      /** Why it does not report, if known. */
      note: z.string().optional(),
      /** Present while it is in maintenance. */
      maintenance: pausedSchema.optional(),
      agentVersion: z.string().nullable(),
      /** Where it listens for its peers; null: unknown. Left out by older coordinators. */
      listens: peerEndpointSchema.pick({ addresses: true, port: true }).nullable().optional(),
      refusals: z.array(
        z.object({
          group: z.string(),
          resource: z.string(),
          reason: z.string(),
          /** It could start nothing at all. Left out: the refusal is of this resource. */
          ofNode: z.boolean().optional(),
        }),
      ),
      /** Its strays: what it still has of groups without a lease. These groups are granted to nobody meanwhile. Left out: none. */
      leftovers: z.array(z.object({ group: z.string(), resource: z.string(), reason: z.string() })).optional(),
      /** Its fencing. Left out: unknown. */
      fuse: fencingSchema.optional(),
      /** Why it cannot keep leases as short as the document has them. Left out: it can. */
      unkeptLease: z.string().optional(),
      /** Its guard is of another version than its agent: an upgrade is not complete. Left out: the same version, or unknown. */
      oldGuard: z.literal(true).optional(),
      /** Its agent is too old to look at the checks of its groups. Left out: it does, or they have none. */
      unchecked: z.literal(true).optional(),
      /** The states of its replicated data. Left out: it has none. */
      copies: z.array(copySchema).optional(),
    }),
  ),
});
export type Status = z.infer<typeof statusSchema>;
export type GroupStatus = Status['groups'][string];
export type NodeStatus = Status['nodes'][string];

export const statusAnswerSchema = statusSchema.extend({
  /** Derived from the other fields, worst first. Older coordinators omit it. */
  findings: z.array(findingSchema).optional(),
});
export type StatusAnswer = z.infer<typeof statusAnswerSchema>;

export const nodesSchema = z.object({ schema: z.literal('holdfast/nodes/v1'), nodes: statusSchema.shape.nodes });

export const whySchema = z.object({
  schema: z.literal('holdfast/why/v1'),
  group: z.string(),
  state: z.enum(groupStates),
  owner: nameSchema.nullable(),
  epoch: z.int(),
  reason: z.string().optional(),
  ...doubtsSchema,
  paused: pausedSchema.optional(),
  halted: haltedSchema.optional(),
  /** As in `status`. */
  everywhere: everywhereSchema.optional(),
  /** Placement as it would be decided now. */
  candidates: z.array(candidateSchema),
  /** The newest grant: the last failover, move or start, with everything it was decided on. */
  lastGrant: decisionSchema.nullable(),
  /** The newest refusals since that grant, newest first. */
  refusals: z.array(decisionSchema),
});
export type Why = z.infer<typeof whySchema>;
