/**
 * The state of a cluster; events.ts has what changes it. States are never changed in place, so the shell finds what to store by comparing references.
 *
 * Times are milliseconds of the coordinator's wall clock. It may step either way, so nothing is decided by it alone (C2). Everything in `Durable` is
 * stored as it stands here: its keys are those of older versions, too.
 */
import type { GroupState, Operation } from '../../../schemas/api/api.ts';
import type { Config } from '../../../schemas/document/config.ts';
import type { Things } from '../../../schemas/resources/index.ts';
import type { Copy } from '../../../schemas/wire/copies.ts';
import type { Fencing } from '../../../schemas/wire/fencing.ts';
import type { PeerEndpoint } from '../../../schemas/wire/peer.ts';
import type { Restart } from '../../../schemas/wire/reply.ts';
import type {
  Facts,
  GroupReport,
  Leftover,
  Refusal,
  Report,
  ResourceReport,
  Standing,
  severities,
  Voters,
} from '../../../schemas/wire/report.ts';
import type { Probed, Roles } from './role-state.ts';

export interface Failure {
  readonly resource: string;
  readonly severity: (typeof severities)[number];
  readonly reason: string;
  readonly at: number;
  /** How often the node has given the group up since it last ran well there. */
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
 * A resource failed, and its policy leaves the rest to a person. `hold`: its owner keeps the group as it is; `stop`: the group was stopped and starts
 * nowhere.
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
  /** The voters V. The owner may go on by the promises of all of them (O2), so only they may take over (C3). */
  readonly voters: Voters;
  /** The next version of V, until the owner has confirmed it. Meanwhile only nodes in both sets may take over. */
  readonly pendingVoters: readonly string[] | null;
  /** C6: until the owner confirms this epoch, only these may take over: the nodes that could have been granted it. Null: every node. */
  readonly eligibleBase: readonly string[] | null;
  /** The owners of earlier epochs that may still rely on the promises of `eligibleBase`. Left out: an older version did not record them. */
  readonly earlierOwners?: readonly EarlierOwner[];
  /**
   * By voter: another machine has joined under its name, and knows nothing of the promises of the one before. It may not take over until the owner has
   * confirmed a later version of the voters than this.
   */
  readonly barred: Readonly<Record<string, number>>;
  /** The epoch whose release made room for this one. Promises up to that epoch are void (P2). */
  readonly followsRelease: number | null;
  readonly grantedAt: number;
  /** L as the owner counts it; T_C of this lease follows from it, whatever the configuration says meanwhile. */
  readonly leaseMs: number;
  /**
   * C6: when a renewal first said that the epoch is on its owner's disk. By then the owner had no promise for the group and its quarantine was over, so no
   * earlier owner relies on this one.
   */
  readonly confirmedAt: number | null;
  /** The owner gave it back (O5). The record stays for its epoch. */
  readonly released: boolean;
  /** C4: from when T_C is counted, where the time of the last renewal is lost with an earlier instance, or wrong after a step of the clock. */
  readonly suspectSince: number | null;
  /** When an operator confirmed that the owner is powered off. */
  readonly provenDeadAt: number | null;
  /** The owner lost the lease, and gave it back after it had stopped everything by force. */
  readonly forced?: boolean;
  /** The owner gave it back because the group failed there. */
  readonly failed?: boolean;
  /** How long its resources took to stop before the owner gave it back. Left out: it did not say. */
  readonly stops?: readonly Took[];
  /** T_C has passed, and an event says so. A renewal undoes this. */
  readonly expired?: boolean;
  /** O6: while its group is paused, the owner may rely on the lease for so long after a renewal. `isKept`: so does its guard. */
  readonly rest?: { readonly forMs: number; readonly isKept: boolean };
  /** C8: the things that it covers (things.ts). Left out: those that the configuration declares for the group. */
  readonly things?: Things;
  /** Things that have moved to a group that this one is `after`, and do not run there yet (prerequisites.ts). Never empty. */
  readonly pendingPrerequisites?: readonly string[];
  /** How the lease before this one ended. */
  readonly before?: { readonly owner: string; readonly how: 'released' | 'forced' | 'lease-expired' | 'declared-dead' };
}

export interface EarlierOwner {
  readonly owner: string;
  readonly incarnation: string;
}

/** How long the start or the stop of a resource took. */
export interface Took {
  readonly resource: string;
  readonly ms: number;
}

/** How a group fares on its owner, by the owner's reports in this epoch. */
export interface GroupRun {
  readonly epoch: number;
  readonly state: GroupReport['state'];
  readonly reason: string | undefined;
  readonly resources: readonly ResourceReport[];
}

/** What a node may have of a group that runs everywhere. There is no lease of it. */
export interface Instance {
  /** C8: the things that it may have (things.ts). Left out: those that the configuration declares for the group. */
  readonly things?: Things;
}

/** Everything up to this document and this number of ordered restarts. */
export interface Changes {
  readonly revision: number;
  readonly restarts: number;
}

/** Of a group that runs everywhere, or did until the document said otherwise (everywhere/). */
export interface Everywhere {
  /** By node that was told to run it, until nothing of it is left there or the node is dead. */
  readonly nodes: Readonly<Record<string, Instance>>;
  /**
   * The only node that may take down what runs, to take up a change. Null: none has to. `begun`: the changes for which it is told so. Left out: what runs
   * with the group still leaves the node, and another may have the turn instead.
   */
  readonly turn: { readonly node: string; readonly since: number; readonly begun?: Changes } | null;
}

export interface GroupRecord {
  readonly name: string;
  /** The name of its lease, which nodes use (group-names.ts). Left out: `name`. */
  readonly id?: string;
  readonly desired: 'started' | 'stopped';
  /** When a group that runs everywhere was last ordered to stop. Left out: never, or by an older coordinator. */
  readonly stoppedAt?: number;
  readonly lease: Lease | null;
  /** The node that a planned move goes to. */
  readonly target: {
    readonly node: string;
    readonly operation: string;
    readonly aboveEpoch: number;
    /** The operator accepts that the copy of the data there may lack writes. */
    readonly acceptsLoss?: true;
  } | null;
  /** This owner may have written replicated data without these nodes: they have abstained from its lease (leases/abstentions.ts). Left out: none has. */
  readonly alone?: { readonly owner: string; readonly incarnation: string; readonly without: readonly string[] };
  /** The node that was last Primary for the group's data. Left out: none was yet. */
  readonly writer?: string;
  /** The writer's last report on copies that it reports no more, because it was removed, replaced or taken out of `on`. */
  readonly writerCopies?: readonly Copy[];
  /** This data comes from a spare, and no node has been Primary since: nobody knows who has every write. */
  readonly writerLost?: true;
  /** By node that gave the group up. Kept for a while after the node may try again (failure.ts). */
  readonly failures: Readonly<Record<string, Failure>>;
  readonly pause: Pause | null;
  readonly halt: Halt | null;
  /** Counts the cleanups. An owner reports the last one it has heard of, so that an old hold is not taken for a new one. */
  readonly cleanups: number;
  /** What the owner reported last. */
  readonly run: GroupRun | null;
  /** The newest restart that a person has ordered. Left out: none. */
  readonly restart?: Restart;
  /** The owner has yet to do it, under the lease of this epoch (operations/restart.ts). */
  readonly restarting?: { readonly epoch: number; readonly operation: string };
  /** Left out: it never ran everywhere. */
  readonly everywhere?: Everywhere;
  /** Of a group with a promotable resource. Left out: no node has reported one. */
  readonly roles?: Roles;
  /** By resource, how long its last planned stop took, on whatever node. Left out: none was told of. */
  readonly stopMs?: Readonly<Record<string, number>>;
  /** The state that `status` shows, and since when. */
  readonly shown: GroupState;
  readonly since: number;
  /** When it was last served, as far as is known. Left out: it is served, is not wanted, or never was served. */
  readonly lastServedAt?: number;
  /** The node that served it then. */
  readonly lastServedBy?: string | undefined;
}

export interface NodeRecord extends Facts<'record'> {
  readonly name: string;
  /** Ed25519, raw, base64url. */
  readonly publicKey: string;
  readonly joinedAt: number;
  /** When it got its present key, or was removed. Left out: when it joined. */
  readonly memberChangedAt?: number;
  readonly mode: 'ready' | 'standby';
  /** Meanwhile the node keeps what it runs as it is, and gets no other group. */
  readonly maintenance: Pause | null;
  readonly removed: boolean;
  /** An operator declared this incarnation dead: its reports are refused for good. */
  readonly declaredDead: {
    readonly incarnation: string;
    readonly at: number;
    /** Earlier ones that other nodes abstained for. Left out: none. */
    readonly others?: readonly string[];
  } | null;
  readonly refusals: readonly Refusal[];
  /** Resources that groups would run without on this node (conditions.ts). Left out: it has reported none. */
  readonly lacks?: readonly Refusal[];
  /** Groups of which an event says that this node does not meet their needs (reconcile/conditions.ts). Left out: none. */
  readonly unmet?: readonly string[];
  /** An event says that it cannot keep the leases of the document (leases/short.ts). */
  readonly unkept?: true;
  /** Its copies of replicated data. Left out: it has reported none. */
  readonly copies?: readonly Copy[];
  /** The last report in which a peer was behind. An earlier one that arrives after a restart of the coordinator must not undo it. */
  readonly behindAt?: { readonly incarnation: string; readonly sentMs: number };
  /** The last report that changed the stored roles of a database, for the same reason. */
  readonly rolesAt?: { readonly incarnation: string; readonly sentMs: number };
  readonly agentVersion: string | null;
  /** How its groups are ended when their leases are. Left out: it has not reported that. */
  readonly fuse?: Fencing;
  /** Where it listens for its peers. Null: it has not reported that. */
  readonly endpoint: PeerEndpoint | null;
  /** An event says that it is lost. Cleared by its next report. */
  readonly lost: boolean;
}

/** C7: the data was restored from an older copy. */
export interface Restored {
  readonly since: number;
  /**
   * The generation in which every node is asked which epochs it has seen. That is done when no lease can begin any more that was granted after this copy
   * was saved. Left out: it is too early.
   */
  readonly asked?: number;
  /** Nodes that have answered. */
  readonly reported: readonly string[];
  /** The longest lease that a node has reported since. An owner that this data does not know may rely on its lease for so long. */
  readonly longestLeaseMs: number;
  /** An operator confirmed the data: nodes that have not reported are not waited for. */
  readonly confirmed: boolean;
  /** Members that others know and this data does not: one may have a group and no connection. Left out: none. */
  readonly unknown?: readonly string[];
  /** The latest revision of the configuration that a node has, where it is later than that of this data. */
  readonly revision?: number;
  /**
   * This coordinator has taken the place of a lost one, which may live on for some nodes: it renews and grants nothing before every node has gone over. `spare`:
   * the version that it began with.
   */
  readonly gathers?: { readonly spare: string };
}

export interface Durable {
  readonly cluster: string;
  readonly history: string;
  /**
   * Counts the starts of the object, the changes of voters, the pauses that became longer for an owner, and the ends of trials and scheduled operations. Agents remember it: by a lower number they
   * know an older copy of this data (C7).
   */
  readonly generation: number;
  readonly revision: number;
  readonly config: Config | null;
  /** While a document is on trial: the one that returns (operations/trial.ts). The shell reads it from the stored revisions. */
  readonly fallback?: Config | undefined;
  readonly nodes: Readonly<Record<string, NodeRecord>>;
  readonly groups: Readonly<Record<string, GroupRecord>>;
  /** Those that run. The shell keeps the finished ones. */
  readonly operations: Readonly<Record<string, Operation>>;
  /** Not null: nothing is granted until every node has reported, or an operator has confirmed. */
  readonly restored: Restored | null;
  /** C7: by lease, the highest epoch that a node has reported above the one on record; and the last epoch of each removed group. */
  readonly highestEpochs: Readonly<Record<string, number>>;
}

/**
 * How a group fares on a node that runs it without a lease. `since`: when it came into its state, by the coordinator's clock. `revision`: left out while the
 * node may mean that of other data (C7).
 */
export type InstanceReport = Omit<GroupReport, 'group' | 'epoch' | 'forMs'> & { readonly since: number };

/** What this instance has heard of a node. */
export interface NodeLive extends Facts<'memory'> {
  readonly incarnation: string;
  readonly lastSeenAt: number;
  /** When it reported again after it was lost. Left out: it was not. */
  readonly backAt?: number | undefined;
  /** L, by which it counts its leases. */
  readonly leaseMs: number;
  /** How long it waits for answers. Left out: unknown. */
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
  /** A5: earlier incarnations, also of another machine with this name, that an operator has confirmed dead. */
  readonly deadPredecessors?: readonly string[] | undefined;
  /** C8: it has told this instance what it has, so it may be sent the configuration. */
  readonly hasTold: boolean;
  /** C7: it has heard this instance, and will not take up a grant of an earlier one. */
  readonly newestOnly?: boolean;
  /** P4: groups that it would claim, but for its promise to the owner of that epoch. */
  readonly promised: readonly { readonly group: string; readonly epoch: number }[];
  /** A3: leases of others from which it abstains. Left out: none. */
  readonly abstained?: Report['abstained'] | undefined;
  /** When it first reported just these. Left out: it abstains from none. */
  readonly abstainedAt?: number | undefined;
  /** This incarnation has reported its copies of replicated data to this instance. */
  readonly hasReportedCopies?: boolean;
  /** The first report of this incarnation to this instance, or the first since the node was lost or the coordinator gathered. */
  readonly firstSeenAt?: number;
  /** A5: leases, by the names that nodes use, that this incarnation has said to be over. Left out: none. */
  readonly letGo?: Report['letGo'] | undefined;
  /** Strays, by its newest report: what it still has of groups without a lease. `told`: an event has reported it. */
  readonly leftovers: readonly (Leftover & { readonly told: boolean })[];
  /** By group that it refuses: since when, as far as this instance knows. */
  readonly refusesSince?: Readonly<Record<string, number>> | undefined;
  /**
   * By group that never had an owner: its resources that run on this node already. A group is missing until the node has looked. Left out: the agent
   * is of a version that does not look.
   */
  readonly found?: Readonly<Record<string, readonly string[]>> | undefined;
  /** By group that runs everywhere: how it fares on this node, by its word to this instance of the coordinator. Left out: it has said nothing. */
  readonly instances?: Readonly<Record<string, InstanceReport>> | undefined;
  /**
   * By group with `needs`: whether the node meets them. `sinceMs`: when that last changed, by the node's clock; `at`: the same by the coordinator's. A group
   * is missing until the node has looked.
   */
  readonly standings?: Readonly<Record<string, Omit<Standing, 'group'> & { readonly at: number }>> | undefined;
  /** By the name that nodes use for a group with a promotable agent: its newest replication probe. Undefined: it has an instance, but no probe. */
  readonly replication?: Readonly<Record<string, Probed | undefined>> | undefined;
  /** Another incarnation that reported as this node while this one was alive. */
  readonly rival: { readonly incarnation: string; readonly at: number; readonly told: boolean } | null;
}

export interface Renewal {
  readonly id: string;
  readonly at: number;
  /** For reporting: what `at` was before the wait began anew. Left out: it has not. */
  readonly madeAt?: number;
  /** Every other voter has promised its owner to keep out: the group outlives an outage of the coordinator. */
  readonly backed: boolean;
  /** When the owner last confirmed a change of voters, as far as this instance knows. */
  readonly votersAt: number;
}

/** Kept in memory, and lost when the object restarts. */
export interface Volatile {
  readonly instance: string;
  readonly startedAt: number;
  /** For reporting: the instance before saw every lease renewed at this time or later. Left out: unknown. */
  readonly heldAt?: number | undefined;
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
  /** By node: the refusals of which an event has told, and when each was last in force. */
  readonly toldRefusals: Readonly<Record<string, Readonly<Record<string, number>>>>;
  /** By group: the epoch whose lease has expired. */
  readonly expired: Readonly<Record<string, number>>;
  /** By group: a node that is preferred to its owner, and since when it could run the group (failback.ts). */
  readonly better: Readonly<Record<string, { readonly node: string; readonly since: number }>>;
  /**
   * By group: its owner of this epoch is to give it back, as it does not meet the needs and `to` does (giving-way.ts). The entry stays for `count`: how
   * often that was so lately, last `at`. `why`: what it does not meet, in words. `foreseen`: nothing has failed, a change is about to take that down.
   */
  readonly givesWay: Readonly<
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
  /** By group without an owner: the node that should claim it, and since when (pass-over.ts). */
  readonly awaited: Readonly<Record<string, { readonly node: string; readonly since: number }>>;
}

export interface ClusterState {
  readonly durable: Durable;
  readonly volatile: Volatile;
}
