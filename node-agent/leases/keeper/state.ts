/** The lease keeper's state, events and effects. Times are ms of this host's CLOCK_BOOTTIME. */
import type { BrokenInvariant } from '../../../schemas/invariants.ts';
import type { LeaseTiming } from '../../../schemas/lease-timing.ts';
import type { HostReset } from '../../../schemas/wire/fencing.ts';
import type { PeerAnswer, PeerAsk } from '../../../schemas/wire/peer.ts';
import type { NodeConfig, Renewals, Reply, Restart } from '../../../schemas/wire/reply.ts';
import type { Release, Voters } from '../../../schemas/wire/report.ts';

/** A lease's voters, and those among them whose abstention the owner counts (A2). */
export interface CountedVoters extends Voters {
  readonly abstaining?: readonly string[];
}

export interface OwnedLease {
  readonly epoch: number;
  /** The voters stored in the guard. The lease is extended when all that do not abstain have promised (O2). */
  readonly voters: CountedVoters;
  /** The next voters. No request names them before the guard has them (C3). */
  readonly nextVoters?: CountedVoters;
  /** The epoch is on disk and the guard has the lease; only then may a renewal confirm it (C6). */
  readonly armed: boolean;
  /** By voter, the expiry of its promise, counted from the sending of the request (O1). */
  readonly promised: Readonly<Record<string, number>>;
  /** When the lease ends: the later of the coordinator's renewal and the promises of all other voters. */
  readonly deadlineMs: number;
  /** When it would end without the promises. */
  readonly coordinatorMs: number;
  /** The send time of the newest request whose replica states the coordinator has confirmed as stored. */
  readonly copiesStoredMs?: number;
  /** An event has reported that only promises extend the lease. Cleared by a timely reply from the coordinator. */
  readonly onPromises?: boolean;
  /** S of the timing that `deadlineMs` was counted by. Absent: the present one. */
  readonly stopMs?: number;
  /**
   * active: the group runs. draining: it stops gracefully while the lease is still renewed. lost: it is stopped by
   * force, and the lease is never renewed again. stuck: lost, and the forced stop failed; the guard fires.
   */
  readonly phase: 'active' | 'draining' | 'lost' | 'stuck';
  /** The runner only probes: by order, or because this agent has just adopted the lease and has no order yet. */
  readonly paused?: boolean;
  /** The last cleanup count from the coordinator. Absent: none received in this epoch. */
  readonly cleanups?: number;
  /** `Request.number` whose answer gave the last order. */
  readonly orderedBy?: number;
  /** The group is paused, or was and the guard does not know yet that the pause is over (paused.ts). */
  readonly rest?: PauseExtension;
  /** `Request.number` of the newest reply about the pause. Outlives the extension, so no late reply revives it. */
  readonly pauseOrderedBy?: number;
}

/** O6: the lease of a paused group outlives its deadline, and no other node is granted the group. */
export interface PauseExtension {
  /** Until when the coordinator grants the group to no other node, by its last reply; 0: the pause is over. */
  readonly pausedUntilMs: number;
  /** Until when the guard was last asked not to fire; 0: it may fire again, or was never asked. */
  readonly askedMs: number;
  /** The latest time to which any request may have postponed the guard's firing. */
  readonly guardMs: number;
  /** The guard has confirmed `askedMs`. */
  readonly isConfirmed: boolean;
}

export interface Request {
  /** Counts up with every request of this process. */
  readonly number: number;
  readonly sentMs: number;
  /** L and S by which a reply counts. */
  readonly leaseMs: number;
  readonly stopMs: number;
  readonly groups: readonly string[];
  /** By group, the length of the requested pause extension. */
  readonly pauseExtensions: Readonly<Record<string, number>>;
  readonly claims: readonly string[];
  readonly releases: readonly Release[];
  readonly abstentions: KeepState['abstentions'];
  readonly hasEpochs: boolean;
}

/** This node's promise not to take the group from an owner of this or a lower epoch before `untilMs` (P1). */
export interface Promised {
  readonly owner: string;
  readonly epoch: number;
  readonly untilMs: number;
  /** The owner's last request asked this node to abstain, so the owner has lost the coordinator. */
  readonly isAlone?: boolean;
}

/** A1: a promise not to take over the group until this incarnation of its owner has ended. Stored before it is sent. */
export interface Abstention {
  readonly owner: string;
  readonly incarnation: string;
  readonly epoch: number;
  /** The number in the request that asked for it (A2). */
  readonly number: number;
}

/** An unanswered request to a voter. */
export interface Asked {
  readonly to: string;
  readonly sentMs: number;
  readonly leaseMs: number;
  readonly stopMs: number;
  readonly leases: PeerAsk['leases'];
}

export interface Observed {
  /** The epoch of the newest lease, if that was released. */
  readonly released: number | null;
  readonly renewal: string | null;
  /** When this node learned of this renewal, rounded up by one step of the clock. */
  readonly sinceMs: number;
  readonly claim: 'now' | 'after' | 'never';
  readonly waitMs: number;
  /** The group has been prepared for this claim. */
  readonly prepared?: boolean | undefined;
  /** Orphans of the group are left running. */
  readonly handsOff?: boolean | undefined;
  /** This node was granted the group as its first owner and has not started it. */
  readonly first?: boolean | undefined;
}

interface DeclaredGroup {
  readonly on: readonly string[];
  readonly requiresUplink: boolean;
  /** The group has data that is replicated to each node. */
  readonly isReplicated?: true;
}

export interface KeepState {
  readonly node: string;
  readonly incarnation: string;
  /** The cluster's timing, adjusted to this node's fencing. */
  readonly timing: LeaseTiming;
  /** The timing before the last change. See `shortestTiming`. */
  readonly earlierTiming?: LeaseTiming;
  /** How long the coordinator must be silent before this node abstains (A1). */
  readonly abstainAfterMs: number;
  /** How the guard can reset the host. Absent: it cannot. */
  readonly hostReset?: HostReset | undefined;
  /** The guard supports pause extensions. */
  readonly guardCanRest?: boolean;
  readonly revision: number;
  /** Generation of the coordinator that gave that configuration. */
  readonly configuredAt: number;
  /** Durable, as `epochs`: the cluster's history, and the highest epoch seen of each group. */
  readonly history: string | null;
  readonly epochs: Readonly<Record<string, number>>;
  /** The groups of the configuration that concern this node. */
  readonly groups: Readonly<Record<string, DeclaredGroup>>;
  /** Given by this node, by group. */
  readonly promises: Readonly<Record<string, Promised>>;
  /** Durable, by group. */
  readonly abstentions: Readonly<Record<string, Abstention>>;
  /** By voter, the number up to which its abstentions are void (A4). Default: `beganMs`. */
  readonly freed: Readonly<Record<string, number>>;
  /** When this agent started. Older abstentions do not count, since a previous agent may have cancelled them. */
  readonly beganMs: number;
  /** This agent is about to end. */
  readonly isLeaving?: boolean;
  /** The longest promise that may still run. `ms` is durable: the next quarantine must outlast it (P3). */
  readonly longestPromise: { readonly ms: number; readonly untilMs: number };
  readonly asks: ReadonlyMap<string, Asked>;
  /** When the voters were last asked for promises. */
  readonly askedMs: number;
  /** Durable: the newest coordinator instance that has replied (C7). */
  readonly coordinator: { readonly generation: number; readonly instance: string } | null;
  /** Durable: the coordinator supports ending abstentions (A5). */
  readonly frees: boolean;
  /** No grant is accepted before this (P3). */
  readonly quarantineEndMs: number;
  readonly leases: Readonly<Record<string, OwnedLease>>;
  /** Groups that are verified to be stopped here, and that this node is able and allowed to run. */
  readonly claimable: ReadonlySet<string>;
  /** Not acknowledged yet. */
  readonly releases: Readonly<Record<string, Release>>;
  /** Acknowledged by the current coordinator instance. Reported again to the next one, whose data may be older. */
  readonly released: Readonly<Record<string, Release>>;
  readonly observed: Readonly<Record<string, Observed>>;
  /** By id, in the order of sending. */
  readonly requests: ReadonlyMap<string, Request>;
  /** `Request.number` of the last one sent. */
  readonly lastRequest: number;
  /** The highest `Request.number` that was answered; later requests are in flight. */
  readonly lastAnswered: number;
  /** A report is due as soon as the next reply arrives (pace.ts). */
  readonly reportWaits: boolean;
  readonly nextReportMs: number;
  /** Reports since the last answer. */
  readonly unanswered: number;
  /** When the first of those left; meaningless while `unanswered` is 0. */
  readonly unansweredSinceMs: number;
  readonly lastAnswerMs: number;
  /** When replies resumed after the last outage. */
  readonly answersSinceMs: number;
  /** The coordinator instance that has received this node's epochs (C7). */
  readonly epochsKnownBy: string | null;
  /** The instance that answered last. */
  readonly instance: string | null;
  /** The host is being shut down. `progressMs`: when a stop was last ordered or has ended. */
  readonly shutdown?: { readonly progressMs: number };
}

export type KeepEvent =
  | { readonly type: 'tick' }
  /** Reports use another transport from now on; those in flight may be lost. */
  | { readonly type: 'transport-changed' }
  /** This report could not be delivered. */
  | { readonly type: 'lost-report'; readonly id: string }
  /** A node asks for promises (P1). The transport has checked that the question is authentic and new. */
  | {
      readonly type: 'ask';
      readonly ask: Pick<PeerAsk, 'id' | 'from' | 'incarnation' | 'leaseMs' | 'leases' | 'abstain' | 'free'>;
    }
  /** A voter's authentic answer (O2). */
  | { readonly type: 'promised'; readonly answer: Pick<PeerAnswer, 'id' | 'from' | 'promised' | 'abstained' | 'hears'> }
  /** The effect `arm` is done: the epoch is on disk, and the guard has the lease with these voters. */
  | ({ readonly type: 'armed'; readonly group: string; readonly epoch: number } & Pick<
      CountedVoters,
      'version' | 'abstaining'
    >)
  /** The effect `rest` is done: the guard does not fire for the group before then; 0: it may fire again. */
  | { readonly type: 'rested'; readonly group: string; readonly epoch: number; readonly untilMs: number }
  /** A report is due at once: the coordinator has asked for one, or there is a change to report. */
  | { readonly type: 'report-now' }
  | { readonly type: 'reply'; readonly reply: Reply }
  /** Newer renewals of other owners, sent by the coordinator between reports. */
  | { readonly type: 'renewals'; readonly renewals: Renewals['renewals'] }
  | { readonly type: 'claimable'; readonly groups: ReadonlySet<string> }
  /** The runner has stopped all resources and the guard is being disarmed: this lease starts nothing any more. */
  | { readonly type: 'closing'; readonly group: string }
  /** The group is stopped and its lease disarmed. `failure`: why the runner gave up. No `stops`: nothing ran. */
  | ({ readonly type: 'stopped'; readonly group: string } & Pick<Release, 'failure' | 'stops'>)
  /** The coordinator has asked about these leases. Their epochs are on disk, and nothing of them runs here. */
  | { readonly type: 'ended'; readonly leases: readonly Pick<Release, 'group' | 'epoch'>[] }
  /** Even the forced stop failed. */
  | { readonly type: 'stuck'; readonly group: string }
  /** The guard could not be armed or petted for the group; without it nothing may run (O4). */
  | { readonly type: 'unprotected'; readonly group: string; readonly why?: string }
  /** The host is being shut down; every lease has to be released. */
  | { readonly type: 'shutdown' }
  /** This agent is about to end, and another takes over from it here. */
  | { readonly type: 'leaving' }
  /** The coordinator refused the connection itself: this node is no longer a member. */
  | { readonly type: 'refused'; readonly problem: NonNullable<Reply['problem']> };

/** A lease's times, as sent to the guard. */
interface Guarded {
  readonly group: string;
  readonly epoch: number;
  readonly deadlineMs: number;
  readonly fireMs: number;
}

export type KeepEffect =
  /** Has to be on disk before any later effect (P2). */
  | {
      readonly kind: 'persist';
      readonly history: string | null;
      readonly epochs: Readonly<Record<string, number>>;
      readonly promiseMs: number;
      readonly coordinator: KeepState['coordinator'];
      readonly frees: boolean;
      readonly abstentions: KeepState['abstentions'];
    }
  | { readonly kind: 'configure'; readonly config: NodeConfig }
  /** Before the first start (O4), and again when the voters change. Answered by the event `armed`. */
  | ({ readonly kind: 'arm'; readonly voters: CountedVoters } & Guarded)
  /** Has to be in the guard before the answer leaves (P1). */
  | ({ readonly kind: 'promise'; readonly group: string } & Promised)
  /** Sent once every epoch is on disk and every earlier promise is in the guard (P1). */
  | ({ readonly kind: 'answer'; readonly to: string } & Pick<
      PeerAnswer,
      'id' | 'promised' | 'refused' | 'abstained' | 'hears'
    >)
  /** The coordinator's renewal has expired; the promises of these voters extend the lease. */
  | { readonly kind: 'on-promises'; readonly group: string; readonly epoch: number; readonly by: readonly string[] }
  | ({ readonly kind: 'pet' } & Guarded)
  /** The guard must not fire for a paused group before then; zeros: it may again. Answered by the event `rested`. */
  | ({ readonly kind: 'rest' } & Guarded)
  /** This node may soon claim the group, so slow steps without side effects can run ahead. */
  | { readonly kind: 'prepare'; readonly group: string }
  | { readonly kind: 'run'; readonly group: string; readonly epoch: number }
  | { readonly kind: 'stop'; readonly group: string; readonly how: 'graceful' | 'forced'; readonly why: string }
  /** The runner only probes, or acts again. */
  | { readonly kind: 'pause'; readonly group: string; readonly paused: boolean }
  /** An operator has run `cleanup`. `askedMs`: the send time of the request whose reply carried it. */
  | { readonly kind: 'cleanup'; readonly group: string; readonly askedMs: number }
  | { readonly kind: 'restart'; readonly group: string; readonly restart: Restart }
  | { readonly kind: 'lost'; readonly group: string; readonly epoch: number; readonly why: string }
  | { readonly kind: 'refused'; readonly code: string; readonly detail: string }
  | ({ readonly kind: 'invariant-broken'; readonly event: KeepEvent['type'] } & BrokenInvariant)
  | { readonly kind: 'reconnected'; readonly awayMs: number };

export interface KeepOutcome {
  readonly state: KeepState;
  readonly effects: readonly KeepEffect[];
}

/** An outcome without effects. */
export const nothing = (state: KeepState): KeepOutcome => ({ state, effects: [] });

type Known =
  | ('node' | 'incarnation' | 'timing' | 'revision' | 'groups' | 'history' | 'epochs' | 'quarantineEndMs' | 'leases')
  | ('promises' | 'abstentions' | 'longestPromise' | 'coordinator' | 'frees' | 'hostReset' | 'guardCanRest')
  | 'abstainAfterMs';

/** What the keeper has to know about each group of a configuration. */
export function groupsOf(config: NodeConfig | undefined): KeepState['groups'] {
  return Object.fromEntries(
    (config?.groups ?? []).map(({ name, on, requiresUplink, resources }) => {
      const isReplicated = resources.some(({ type }) => type === 'drbd');
      return [name, { on, requiresUplink, ...(isReplicated ? { isReplicated } : {}) }];
    }),
  );
}

/** The state of an agent that has not talked to the coordinator yet. Its first report is due at once. */
export function newKeep(known: Pick<KeepState, Known>, nowMs: number): KeepState {
  return {
    ...known,
    configuredAt: known.coordinator?.generation ?? 0,
    claimable: new Set(),
    releases: {},
    released: {},
    observed: {},
    requests: new Map(),
    asks: new Map(),
    askedMs: 0,
    freed: {},
    beganMs: nowMs,
    lastRequest: 0,
    lastAnswered: 0,
    reportWaits: false,
    nextReportMs: 0,
    unanswered: 0,
    unansweredSinceMs: nowMs,
    lastAnswerMs: nowMs,
    answersSinceMs: nowMs,
    epochsKnownBy: null,
    instance: null,
  };
}

/** Why an orphan is left running. */
export type OrphanTolerance =
  /** The coordinator has not replied yet, and the orphan cannot be left over from a lease of this node. */
  | 'no-reply'
  /** The group has never had an owner; this node may become the first. */
  | 'unowned'
  /** The group is paused or on hold, or this node is in maintenance or standby. */
  | 'unmanaged';

/** The leases with these replaced; the same record if there are none. */
export function updatedLeases({ leases }: KeepState, updated: ReadonlyMap<string, OwnedLease>): KeepState['leases'] {
  if (updated.size === 0) return leases;
  const copy = { ...leases };
  for (const [group, lease] of updated) copy[group] = lease;
  return copy;
}
