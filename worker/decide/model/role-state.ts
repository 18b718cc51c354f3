/** What is stored of the instances of a promotable OCF agent, with the group that runs them. */
import type { Condition, Demotion, Persistence, ReplicationReport } from '../../../schemas/wire/replication.ts';
import type { Attribute, InstanceRole, Stamp } from '../../../schemas/wire/roles.ts';

/**
 * What the data of an instance is worth.
 * - `current`: it is the primary, or was seen to replicate while the primary was last healthy.
 * - `unconfirmed`: it was not seen to replicate since its start or the last promotion.
 * - `stale`: it had no link, or lagged, while the primary was healthy.
 * - `suspect`: it was current, and has crashed or restarted since, so it may have less than it had.
 */
export type Standing = 'current' | 'unconfirmed' | 'stale' | 'suspect';

export interface Origin {
  readonly promotion: number;
  readonly timeline?: string;
}

/** Where the data of an instance stands in the history of the database. `promotion`: a `count` of `Promotion`; 0: from before all that are on record. */
export type Copy =
  | { readonly is: 'empty' }
  /** `position` is only stored while no primary writes, or the instance is stopped. */
  | { readonly is: 'known'; readonly promotion: number; readonly timeline?: string; readonly position?: number }
  /** Its timeline is not on record. It is of this promotion at the latest. `was`: what it was last known to be. */
  | {
      readonly is: 'unknown';
      readonly promotion: number;
      readonly was?: Origin;
    };

/** An instance, by the last report of its node. `session`, `stored` and `refused` are as in `RoleView`; `run`, `detached` and `isHeld` as in `RoleReport`. */
export interface Member extends Omit<InstanceRole, 'node'> {
  readonly session: string;
  readonly stored: number;
  readonly refused: number;
  readonly run?: number | undefined;
  readonly detached?: number | undefined;
  readonly isHeld?: boolean | undefined;
  /** The primaries of which it was sent a view since it was last seen to follow only one, or none. Left out: any. */
  readonly mayFollow?: readonly string[] | undefined;
  /** Left out: its promotion score decides alone. */
  readonly standing?: Standing | undefined;
  /** Its node was removed, or the document no longer lists it. `isOutdated`: a primary has been healthy since. */
  readonly dropped?: { readonly at: number; readonly isOutdated?: true } | undefined;
  /** Left out: there is no probe. */
  readonly probe?: MemberProbe | undefined;
}

/** What is kept of the replication probes of an instance. It changes seldom: positions that advance are in `Probed`. */
export interface MemberProbe {
  /** The last `poll` that it has answered. */
  readonly polled?: number | undefined;
  readonly copy?: Copy | undefined;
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
  /** Rises with each one within a life. */
  readonly count: number;
  /** The primary had a probe. */
  readonly isProbed?: true;
  readonly timeline?: string | undefined;
  /** The primary has been healthy for so long that its append-only file holds all that it had at the promotion. */
  readonly isOnDisk?: true;
  /** No write is acknowledged unless one of `nodes` has it. Writes up to `position` may have been acknowledged without them. Left out: asynchronous. */
  readonly synchronous?: { readonly nodes: readonly string[]; readonly position: number } | undefined;
  /** Left out: it still takes writes, or has crashed. */
  readonly demotion?: Demotion | undefined;
  /** It is certain to take no more writes, and the standbys need nothing more from it. The expiry of its lease does not prove that. */
  readonly hasEnded?: true;
}

/** A planned change of the primary (handover.ts). `since`: when the phase began. */
export type Handover =
  /** The primary goes on until a standby has reached `mark`, a position that it had after the change was asked for. */
  | { readonly phase: 'preparing'; readonly since: number; readonly mark?: number; readonly problem?: string }
  /** Its release is ordered. */
  | { readonly phase: 'demoting' }
  /** Only until the operations that asked for it have ended. `node`: whose drain is called off; left out: the primary's. */
  | { readonly phase: 'failed'; readonly problem: string; readonly node?: string };

export interface Roles extends Readonly<Stamp> {
  readonly members: Readonly<Record<string, Member>>;
  readonly attributes: readonly Attribute[];
  /** By node: the version at which another node last wrote about it. */
  readonly judgedAt: Readonly<Record<string, number>>;
  /** The node that was last promoted under the lease. Left out: none was. */
  readonly writer?: string;
  /** Left out: there was none in this life, or none since the coordinator was upgraded. */
  readonly promotion?: Promotion | undefined;
  /** The version from which on probes count as final: that of the last demotion, end of a promotion, or handover. */
  readonly poll?: number;
  readonly handover?: Handover | undefined;
  /** Earlier attributes are lost, and no promoted instance has judged the others since. */
  readonly isDoubted: boolean;
  /** The nodes whose copy may be the newest by the restored data. */
  readonly restoredCopies?: readonly string[];
  /** The restore of the coordinator's data with which this life began. */
  readonly restoredAt?: number;
}
