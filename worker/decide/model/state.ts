/**
 * The immutable state of a cluster. events.ts lists its changes, which the shell detects by comparing references.
 *
 * Times are milliseconds of the coordinator's wall clock, which may step either way, so no decision depends on it alone
 * (C2). `Durable` is stored as declared here, and older versions use the same keys.
 */
import type { GroupState, Operation, Order } from '../../../schemas/api/api.ts';
import type { AutoLeaseCause } from '../../../schemas/api/auto-lease.ts';
import type { Fenced } from '../../../schemas/api/power.ts';
import type { Slot, SlotResult } from '../../../schemas/api/slot.ts';
import type { Config } from '../../../schemas/document/config.ts';
import type { LeaseTiming } from '../../../schemas/lease-timing.ts';
import type { ExclusiveKeys } from '../../../schemas/resources/index.ts';
import type { Fencing } from '../../../schemas/wire/fencing.ts';
import type { PeerEndpoint } from '../../../schemas/wire/peer.ts';
import type { DrbdReplica } from '../../../schemas/wire/replicas.ts';
import type { Restart } from '../../../schemas/wire/reply.ts';
import type {
  Facts,
  GroupReport,
  NeedsStatus,
  OrphanReport,
  Refusal,
  Report,
  ResourceReport,
  severities,
  Voters,
} from '../../../schemas/wire/report.ts';
import type { LeaseHost, PowerRecord } from './power-state.ts';
import type { Probed, Roles } from './role-state.ts';

export interface Failure {
  readonly resource: string;
  readonly severity: (typeof severities)[number];
  readonly reason: string;
  readonly at: number;
  /** How often the group has failed on the node since it was last healthy there. */
  readonly count: number;
  /** When the node may try again. */
  readonly until: number;
}

/** A pause of a group, or the maintenance of a node: nothing is started or stopped until it ends. */
export interface Pause {
  readonly since: number;
  readonly until: number;
  readonly reason: string;
}

/**
 * A resource failed, and its policy requires an operator. `hold`: the owner leaves the group as it is. `stop`: the
 * group was stopped and starts nowhere.
 */
export interface Halt {
  readonly kind: 'hold' | 'stop';
  readonly node: string;
  readonly resource: string;
  readonly reason: string;
  readonly at: number;
}

export interface Lease {
  readonly owner: string;
  readonly incarnation: string;
  readonly epoch: number;
  /** The voters V. The owner may keep running while all of them promise (O2), so only they may take over (C3). */
  readonly voters: Voters;
  /** The next version of V, until the owner has confirmed it. Meanwhile only nodes in both sets may take over. */
  readonly pendingVoters: readonly string[] | null;
  /** C6: until the owner confirms the epoch, only nodes that were eligible for it may take over. Null: any node. */
  readonly eligibleBase: readonly string[] | null;
  /** Owners of earlier epochs that may still rely on promises of `eligibleBase`. Older versions omit them. */
  readonly earlierOwners?: readonly EarlierOwner[];
  /**
   * By voter: a new machine has joined under its name, unaware of its predecessor's promises. It may not take over
   * until the owner has confirmed a voter set with a higher version than this.
   */
  readonly barred: Readonly<Record<string, number>>;
  /** The epoch whose release preceded this grant. Promises up to that epoch are void (P2). */
  readonly followsRelease: number | null;
  readonly grantedAt: number;
  /** L as the owner counts it. T_C of this lease derives from it, even if the configuration changes. */
  readonly leaseMs: number;
  /**
   * C6: when a renewal first reported that the epoch is on the owner's disk. By then the owner had no promise for the
   * group and its quarantine was over, so no earlier owner relies on this one.
   */
  readonly confirmedAt: number | null;
  /** The owner has released the lease (O5). The record is kept for its epoch. */
  readonly released: boolean;
  /** C4: the start of T_C if a restart lost the time of the last renewal, or a clock step invalidated it. */
  readonly suspectSince: number | null;
  /** When an operator or a power device confirmed that the owner is powered off. */
  readonly provenDeadAt: number | null;
  /** Present if a power device did. */
  readonly fenced?: Fenced;
  /** F6. Present with `fence: power`. */
  readonly host?: LeaseHost | undefined;
  /** The owner lost the lease, and released it after a forced stop. */
  readonly forced?: boolean;
  /** The owner released the lease because the group failed there. */
  readonly failed?: boolean;
  /** The order for which the owner released the lease. */
  readonly releasedFor?: Order;
  /** How long the resources took to stop before the release. Absent: not reported. */
  readonly stops?: readonly ResourceDuration[];
  /** T_C has passed, and the expiry event was emitted. A renewal resets this. */
  readonly expired?: boolean;
  /** O6, pause extension: the owner may rely on the lease this long after a renewal. `isKept`: so does its guard. */
  readonly rest?: { readonly forMs: number; readonly isKept: boolean };
  /** C8: the exclusive keys that the lease covers. Absent: those that the configuration declares for the group. */
  readonly things?: ExclusiveKeys;
  /** Keys that moved to a group that this one is `after`, and do not run there yet (prerequisites.ts). Never empty. */
  readonly pendingPrerequisites?: readonly string[];
  /** How the lease before this one ended. */
  readonly before?: { readonly owner: string; readonly how: 'released' | 'forced' | 'lease-expired' | 'declared-dead' };
}

export interface EarlierOwner {
  readonly owner: string;
  readonly incarnation: string;
}

/** How long the start or the stop of a resource took. */
export interface ResourceDuration {
  readonly resource: string;
  readonly ms: number;
}

/** The state of a group on its owner, as reported in this epoch. */
export interface GroupRun {
  readonly epoch: number;
  readonly state: GroupReport['state'];
  readonly reason: string | undefined;
  readonly resources: readonly ResourceReport[];
}

/** A node's instance of an everywhere group. It has no lease. */
export interface Instance {
  /** C8: the exclusive keys that it may hold. Absent: those that the configuration declares for the group. */
  readonly things?: ExclusiveKeys;
}

/** All changes up to this revision and this number of requested restarts. */
export interface Changes {
  readonly revision: number;
  readonly restarts: number;
}

/** The state of a group that runs everywhere, or did under an earlier document (instances/instances.ts). */
export interface Everywhere {
  /** By node that was ordered to run the group, until the group has fully stopped there or the node is dead. */
  readonly nodes: Readonly<Record<string, Instance>>;
  /**
   * The rollout slot: the only node that may stop resources to apply a change; null if none needs to. `begun`: the
   * changes that it may apply; absent while colocated groups still leave it and the slot may be reassigned.
   */
  readonly turn: { readonly node: string; readonly since: number; readonly begun?: Changes } | null;
}

export interface GroupRecord {
  readonly name: string;
  /** The name of its lease, which nodes use (group-names.ts). Absent: `name`. */
  readonly id?: string;
  readonly desired: 'started' | 'stopped';
  /** When a group that runs everywhere was last ordered to stop. Absent: never, or by an older coordinator. */
  readonly stoppedAt?: number;
  /** The latest order to stop it. It is in force only while `desired` is `stopped`. */
  readonly stopOrder?: Order;
  readonly lease: Lease | null;
  /** The node that a planned move goes to. */
  readonly target: {
    readonly node: string;
    readonly operation: string;
    readonly aboveEpoch: number;
    /** The operator accepts that the target's replica may lack writes. */
    readonly acceptsLoss?: true;
  } | null;
  /** This owner may have written replicated data without these nodes, which abstained (leases/abstentions.ts). */
  readonly alone?: { readonly owner: string; readonly incarnation: string; readonly without: readonly string[] };
  /** F6: the nodes whose orphan of the group blocks it even while they are lost. */
  readonly orphanedOn?: readonly string[];
  /** The node that was last Primary for the group's data. Absent: none was yet. */
  readonly writer?: string;
  /** The writer's last report of replicas that it no longer reports: it was removed, replaced or dropped from `on`. */
  readonly writerCopies?: readonly DrbdReplica[];
  /** The data is from a recovery snapshot and no node has been Primary since, so the last writer is unknown. */
  readonly writerLost?: true;
  /** By node on which the group failed. Kept for a while after the node may retry (failure.ts). */
  readonly failures: Readonly<Record<string, Failure>>;
  readonly pause: Pause | null;
  readonly halt: Halt | null;
  /** Counts cleanups. The owner reports the last one that it received, so an old hold is not taken for a new one. */
  readonly cleanups: number;
  /** The owner's last report of the group. */
  readonly run: GroupRun | null;
  /** The latest restart that an operator has requested, if any. */
  readonly restart?: Restart;
  /** The restart is pending under the lease of this epoch (operations/restart.ts). */
  readonly restarting?: { readonly epoch: number; readonly operation: string };
  /** Absent: it never ran everywhere. */
  readonly everywhere?: Everywhere;
  /** Of a group with a promotable resource. Absent: no node has reported one. */
  readonly roles?: Roles;
  /** By resource: the duration of its last planned stop, on any node. Absent: none was reported. */
  readonly stopMs?: Readonly<Record<string, number>>;
  /** The state that `status` shows, and since when. */
  readonly shown: GroupState;
  readonly since: number;
  /** When it was last served, as far as is known. Absent: it is served, is not wanted, or never was served. */
  readonly lastServedAt?: number;
  /** The node that served it then. */
  readonly lastServedBy?: string | undefined;
}

export interface NodeRecord extends Facts<'record'> {
  readonly name: string;
  /** Ed25519, raw, base64url. */
  readonly publicKey: string;
  readonly joinedAt: number;
  /** When it got its present key, or was removed. Absent: when it joined. */
  readonly memberChangedAt?: number;
  readonly mode: 'ready' | 'standby';
  /** The latest order to drain it. It outlasts the drain, so read it with `drainOrderOf`. */
  readonly drainOrder?: Order;
  /** During maintenance the node leaves its groups as they are, and is granted no others. */
  readonly maintenance: Pause | null;
  /** The maintenance slot (operations/slot.ts). At most one node has it. */
  readonly slot?: Slot | undefined;
  readonly lastSlot?: SlotResult;
  readonly removed: boolean;
  /** This incarnation is proven dead: its reports are refused for good. */
  readonly declaredDead: {
    readonly incarnation: string;
    readonly at: number;
    /** Earlier incarnations from whose leases other nodes abstained, if any. */
    readonly others?: readonly string[];
  } | null;
  readonly refusals: readonly Refusal[];
  /** Resources that groups would run without on this node (conditions.ts). Absent: it has reported none. */
  readonly lacks?: readonly Refusal[];
  /** Warnings of running resources whose event was emitted (reconcile/resource-warnings.ts). Absent: none. */
  readonly warnings?: readonly Refusal[];
  /** Groups whose needs this node does not meet, once the event was emitted (reconcile/conditions.ts). */
  readonly unmet?: readonly string[];
  /** An event was emitted because the node cannot sustain the configured lease timing (leases/short.ts). */
  readonly unkept?: true;
  /** Its DRBD replicas. Absent: it has reported none. */
  readonly copies?: readonly DrbdReplica[];
  /** The last report with a lagging peer. An earlier one that arrives after a coordinator restart must not undo it. */
  readonly behindAt?: { readonly incarnation: string; readonly sentMs: number };
  /** The last report that changed the stored roles of a database, for the same reason. */
  readonly rolesAt?: { readonly incarnation: string; readonly sentMs: number };
  readonly agentVersion: string | null;
  /** How the node fences a group whose lease ends. Absent: not reported. */
  readonly fuse?: Fencing;
  /** Absent: no node has had a power device for it since it joined. */
  readonly power?: PowerRecord | undefined;
  /** Where it listens for its peers. Null: it has not reported that. */
  readonly endpoint: PeerEndpoint | null;
  /** `node.lost` was emitted. Cleared by the node's next report. */
  readonly lost: boolean;
}

/** C7: the data was restored from an older copy. */
export interface Restored {
  readonly since: number;
  /**
   * The generation in which every node is asked for the epochs that it has seen. Absent while a lease that was granted
   * after this data was saved may still begin.
   */
  readonly asked?: number;
  /** Nodes that have answered. */
  readonly reported: readonly string[];
  /** The longest lease reported since the restore. An unrecorded owner may rely on its lease for this long. */
  readonly longestLeaseMs: number;
  /** An operator confirmed the data: nodes that have not reported are not waited for. */
  readonly confirmed: boolean;
  /** Members that nodes know but this data lacks. Such a member may run a group while disconnected. */
  readonly unknown?: readonly string[];
  /** The latest revision of the configuration that a node has, where it is later than that of this data. */
  readonly revision?: number;
  /**
   * This coordinator replaces a lost one that some nodes may still reach, so it renews and grants nothing until every
   * node has switched. `spare`: the version of the recovery snapshot that it started from.
   */
  readonly gathers?: { readonly spare: string };
}

export interface Durable {
  readonly cluster: string;
  readonly history: string;
  /**
   * Counts object starts, voter changes, lengthened pause extensions and automatic leases, and the ends of trials and scheduled operations.
   * Agents store it, and recognise stale data by a lower number (C7).
   */
  readonly generation: number;
  readonly revision: number;
  readonly config: Config | null;
  /** During a trial: the document to roll back to (operations/trial.ts). Loaded from the stored revisions. */
  readonly fallback?: Config | undefined;
  readonly nodes: Readonly<Record<string, NodeRecord>>;
  readonly groups: Readonly<Record<string, GroupRecord>>;
  /** Running operations. The shell keeps the finished ones. */
  readonly operations: Readonly<Record<string, Operation>>;
  /** Not null: nothing is granted until every node has reported, or an operator has confirmed. */
  readonly restored: Restored | null;
  /** C7: by lease, the highest epoch that a node has reported above the one on record; and the last epoch of each removed group. */
  readonly highestEpochs: Readonly<Record<string, number>>;
}

/**
 * The state of a group on a node that runs it without a lease. `since`: when that state began, by the coordinator's
 * clock. `revision`: absent while it may refer to other data (C7).
 */
export type InstanceReport = Omit<GroupReport, 'group' | 'epoch' | 'forMs'> & { readonly since: number };

/** A node's state as reported to this coordinator instance. */
export interface NodeLive extends Facts<'memory'> {
  readonly incarnation: string;
  /** The start of the node timeout: the last report, or the end of a later coordinator stall. */
  readonly lastSeenAt: number;
  /** When the newest report arrived. Neither an overtaken report nor a coordinator stall changes it. */
  readonly reportedAt: number;
  /** When it reported again after it was lost. Absent: it was not. */
  readonly backAt?: number | undefined;
  /** L, by which it counts its leases. */
  readonly leaseMs: number;
  /** Its usual reply latency. Absent: unknown. */
  readonly answersMs?: number | undefined;
  /** Not null: the incarnation has ended. The entry is kept for `lastSeenAt`. */
  readonly ended: 'retired' | 'declared-dead' | null;
  /** Its host is being shut down. */
  readonly leaving: boolean;
  /** When the newest report was sent, by the node's clock. A report with an older time was overtaken on its way. */
  readonly sentMs: number;
  /** P3: when its quarantine ends. */
  readonly readyAt: number;
  readonly revision: number;
  /** C7: it has reported its highest epochs to this instance. */
  readonly epochsKnown: boolean;
  /** A5: those epochs, by the names of the leases. */
  readonly epochs?: Report['epochs'] | undefined;
  /** A5: earlier incarnations, also of another machine with this name, that are proven dead. */
  readonly deadPredecessors?: readonly string[] | undefined;
  /** C8: it has reported its exclusive keys to this instance, so it may be sent the configuration. */
  readonly hasReportedKeys: boolean;
  /** C7: it has received a reply from this instance, and accepts no grant of an earlier one. */
  readonly newestOnly?: boolean;
  /** P4: groups that it would claim, but for its promise to the owner of that epoch. */
  readonly promised: readonly { readonly group: string; readonly epoch: number }[];
  /** A3: leases of others from which it abstains. Absent: none. */
  readonly abstained?: Report['abstained'] | undefined;
  /** When it first reported exactly these abstentions. Absent: it has none. */
  readonly abstainedAt?: number | undefined;
  /** This incarnation has reported its replicas to this instance. */
  readonly hasReportedReplicas?: boolean;
  /** This incarnation's first report to this instance, or the first after it was lost or all nodes were awaited. */
  readonly firstSeenAt?: number;
  /** A5: the leases, by lease name, that this incarnation has confirmed as ended. */
  readonly letGo?: Report['letGo'] | undefined;
  /** Orphans in its latest report: resources that run without a lease. `emitted`: the event was emitted. */
  readonly leftovers: readonly (OrphanReport & { readonly emitted: boolean; readonly stopFailedAt?: number })[];
  /** By group that it refuses: since when, as far as this instance knows. */
  readonly refusesSince?: Readonly<Record<string, number>> | undefined;
  /**
   * By group that never had an owner: the resources that already run on this node. A group is missing until the node
   * has probed it. Absent: the agent is too old to probe.
   */
  readonly found?: Readonly<Record<string, readonly string[]>> | undefined;
  /** By everywhere group: its state on this node. Absent: nothing was reported to this coordinator instance. */
  readonly instances?: Readonly<Record<string, InstanceReport>> | undefined;
  /**
   * By group with `needs`: whether the node meets them. `sinceMs`: when that last changed, by the node's clock; `at`: the same by the coordinator's. A group
   * is missing until the node has probed them.
   */
  readonly standings?: Readonly<Record<string, Omit<NeedsStatus, 'group'> & { readonly at: number }>> | undefined;
  /** By lease name of a promotable group: the latest replication probe. Undefined: an instance without a probe. */
  readonly replication?: Readonly<Record<string, Probed | undefined>> | undefined;
  /** Another incarnation that reported as this node while this one was alive. */
  readonly rival: { readonly incarnation: string; readonly at: number; readonly emitted: boolean } | null;
}

export interface Renewal {
  readonly id: string;
  readonly at: number;
  /** For reporting: the value of `at` before the wait restarted, if it did. */
  readonly madeAt?: number;
  /** Every other voter has promised not to take over, so the group survives a coordinator outage. */
  readonly backed: boolean;
  /** When the owner last confirmed a change of voters, as far as this instance knows. */
  readonly votersAt: number;
}

/** The choice of `lease: auto` (leases/auto-lease.ts). */
export interface AutoLease {
  readonly timing: LeaseTiming;
  readonly cause: AutoLeaseCause;
  /** Since when a shorter timing would have sufficed. Absent: none would now. */
  readonly calmSince?: number;
}

/** Kept in memory, and lost when the object restarts. */
export interface Volatile {
  readonly instance: string;
  readonly startedAt: number;
  /** For reporting: the previous instance saw every lease renewed at this time or later. Absent: unknown. */
  readonly heldAt?: number | undefined;
  /** Only for the wording of a forecast's result: the nodes whose failure is assumed. */
  readonly assumedDown?: readonly string[];
  /** The coordinator's machine, in the form that agents report. Absent on Cloudflare. */
  readonly machine?: string | undefined;
  /** The platform bills each renewal. */
  readonly isMetered?: boolean | undefined;
  /** Absent: the document has a fixed lease, or no node has reported since it has `lease: auto`. */
  readonly autoLease?: AutoLease | undefined;
  /** By node: when its latest report was rejected. */
  readonly rejectedAt?: Readonly<Record<string, number>>;
  /** Counts the automatic fencing orders of this instance, for their ids. */
  readonly orderCount?: number;
  /** Counts the renewals of this instance, so that each gets an id of its own. */
  readonly renewalCount: number;
  /**
   * C7: until then this instance does not know whether its data is the newest. A lease that looks free may have an owner that has yet to report. 0: the
   * cluster was created in this instance.
   */
  readonly doubtUntil: number;
  readonly lastEventAt: number;
  readonly nodes: Readonly<Record<string, NodeLive>>;
  /** Newest renewal by group. */
  readonly renewals: Readonly<Record<string, Renewal>>;
  /** By `group/node`: the refusal that was recorded last. A node repeats its claim every second, and the same refusal is recorded once. */
  readonly lastRefusals: Readonly<Record<string, string>>;
  /** By node: the refusals for which an event was emitted, and when each was last in force. */
  readonly emittedRefusals: Readonly<Record<string, Readonly<Record<string, number>>>>;
  /** By group: the epoch whose lease has expired. */
  readonly expired: Readonly<Record<string, number>>;
  /** By group: a node that is preferred to its owner, and since when it could run the group (failback.ts). */
  readonly better: Readonly<Record<string, { readonly node: string; readonly since: number }>>;
  /**
   * By group: the owner of this epoch must yield, because `to` meets the needs and it does not. `why`: the unmet needs
   * as text. `foreseen`: a change is about to break them. Kept for `count`: recent yields, the last one `at`.
   */
  readonly yields: Readonly<
    Record<
      string,
      {
        readonly epoch: number;
        readonly from: string;
        readonly to: string;
        readonly why: string;
        readonly at: number;
        readonly count: number;
        readonly foreseen?: boolean;
      }
    >
  >;
  /** By group without an owner: the node that should claim it, and since when (reconcile/claim-timeout.ts). */
  readonly awaited: Readonly<Record<string, { readonly node: string; readonly since: number }>>;
}

export interface ClusterState {
  readonly durable: Durable;
  readonly volatile: Volatile;
}
