/** The stored state of a promotable OCF agent's instances. It is part of the group that runs them. */
import type { Condition, Demotion, Persistence, ReplicationReport } from '../../../schemas/wire/replication.ts';
import type { Attribute, InstanceRole, Stamp } from '../../../schemas/wire/roles.ts';

/**
 * How up to date the data of an instance is.
 * - `current`: it is the primary, or was seen to replicate while the primary was last healthy.
 * - `unconfirmed`: it was not seen to replicate since its start or the last promotion.
 * - `stale`: it had no link, or lagged, while the primary was healthy.
 * - `suspect`: it was current, and has crashed or restarted since, so it may have lost writes.
 */
export type ReplicaStatus = 'current' | 'unconfirmed' | 'stale' | 'suspect';

export interface Origin {
  readonly promotion: number;
  readonly timeline?: string;
}

/** A replica's place in the database's history. `promotion`: a `Promotion.count`; 0 predates all recorded ones. */
export type DatabaseReplica =
  | { readonly is: 'empty' }
  /** `position` is only stored while no primary writes, or the instance is stopped. */
  | { readonly is: 'known'; readonly promotion: number; readonly timeline?: string; readonly position?: number }
  /** Its timeline is not recorded. `promotion` is an upper bound. `was`: its last known origin. */
  | {
      readonly is: 'unknown';
      readonly promotion: number;
      readonly was?: Origin;
    };

/** An instance as last reported. `RoleView` and `RoleReport` describe the fields of the same names. */
export interface Member extends Omit<InstanceRole, 'node'> {
  readonly session: string;
  readonly stored: number;
  readonly refused: number;
  readonly run?: number | undefined;
  readonly detached?: number | undefined;
  readonly isHeld?: boolean | undefined;
  /** The primaries in the views sent to it since it was last seen to follow at most one. Absent: any node. */
  readonly mayFollow?: readonly string[] | undefined;
  /** Absent: its promotion score decides alone. */
  readonly standing?: ReplicaStatus | undefined;
  /** Its node was removed, or the document no longer lists it. `isOutdated`: a primary has been healthy since. */
  readonly dropped?: { readonly at: number; readonly isOutdated?: true } | undefined;
  /** Absent: there is no probe. */
  readonly probe?: MemberProbe | undefined;
}

/** The stored part of an instance's replication probes. It seldom changes: advancing positions are in `Probed`. */
export interface MemberProbe {
  /** The last `poll` that it has answered. */
  readonly polled?: number | undefined;
  readonly copy?: DatabaseReplica | undefined;
  readonly persistence?: Persistence | undefined;
  readonly condition?: Condition | undefined;
  /** Why the last probe has failed. */
  readonly error?: string | undefined;
  /** Of `promotable: all`: it runs, and is still catching up with the others. */
  readonly isSyncing?: true | undefined;
}

/** The newest probe of an instance, in memory only. `at`: when it was reported, by the coordinator's clock. */
export interface Probed extends ReplicationReport {
  readonly at: number;
}

/** The last promotion of `writer`. */
export interface Promotion {
  /** Increases with each promotion within one `life` of the roles. */
  readonly count: number;
  /** The move whose consent to data loss this promotion has used. */
  readonly forcedBy?: string;
  /** The primary had a probe. */
  readonly isProbed?: true;
  readonly timeline?: string | undefined;
  /** The primary has been healthy for so long that its append-only file holds all that it had at the promotion. */
  readonly isOnDisk?: true;
  /** No write is acknowledged unless one of `nodes` has it. Writes up to `position` may have been acknowledged without them. Absent: asynchronous. */
  readonly synchronous?: { readonly nodes: readonly string[]; readonly position: number } | undefined;
  /** Absent: it still takes writes, or has crashed. */
  readonly demotion?: Demotion | undefined;
  /** The primary takes no more writes, and the standbys need nothing from it. Lease expiry does not prove that. */
  readonly hasEnded?: true;
}

/** A planned change of the primary (handover.ts). `since`: when the phase began. */
export type Handover =
  /** The primary keeps running until a standby reaches `mark`, a position that it had after the request. */
  | { readonly phase: 'preparing'; readonly since: number; readonly mark?: number; readonly problem?: string }
  /** Its release is ordered. */
  | { readonly phase: 'demoting' }
  /** Kept until the requesting operations end. `node`: whose drain is cancelled; by default the primary's. */
  | { readonly phase: 'failed'; readonly problem: string; readonly node?: string };

export interface Roles extends Readonly<Stamp> {
  readonly members: Readonly<Record<string, Member>>;
  readonly attributes: readonly Attribute[];
  /** By node: the version at which another node last wrote about it. */
  readonly judgedAt: Readonly<Record<string, number>>;
  /** The node that was last promoted under the lease. Absent: none was. */
  readonly writer?: string;
  /** Absent: no promotion in this `life`, or none since the coordinator was upgraded. */
  readonly promotion?: Promotion | undefined;
  /** Probes are final from this version on: that of the last demotion, end of a promotion, or handover. */
  readonly poll?: number;
  readonly handover?: Handover | undefined;
  /** Earlier attributes are lost, and no primary has scored the other instances since. */
  readonly isDoubted: boolean;
  /** The nodes whose replica may be the newest, according to the restored data. */
  readonly restoredCopies?: readonly string[];
  /** The time of the coordinator restore that began this `life`. */
  readonly restoredAt?: number;
}
