/**
 * Every limit and every time of Holdfast, in one place, with the relations between them checked.
 *
 * A lease is safe if its owner has stopped the group before another node may start it. The letters (L, S, W, δ, M, g, ρ) and the
 * inequalities I1–I6 are those of docs/protocol.md.
 * All times are milliseconds unless the name says otherwise.
 */

/** Version of the protocol between agent and coordinator. They work together with the same major and minors at most one apart. */
export const PROTOCOL_MAJOR = 1;
export const PROTOCOL_MINOR = 0;

/** ρ: the largest rate error of any clock that the protocol tolerates (1 ms per second). */
export const CLOCK_RATE_ERROR = 1e-3; // mutant: takeover-length/rate-error

/** W of the guard: how late it may be scheduled, real-time priority and locked memory assumed. Measured below 5 ms; the rest is margin. */
export const GUARD_LATENESS_MS = 150;

/** The usual pause between two stored alarms of the coordinator: each is one row written. */
export const BACKSTOP_ALARM_MS = 30_000;
/** How long the first renewal of a tick waits for those of the other live nodes, so that one row serves them all; longer if they are far away. */
export const RENEWAL_GATHER_MS = 40;
/** The same for a cluster of this timing: with short leases nobody can wait so long. */
export function gatherMs({ renewMs }: Pick<LeaseTiming, 'renewMs'>): number {
  return Math.min(RENEWAL_GATHER_MS, Math.floor(renewMs / 8));
}
/** The same for repeated reports: short, because their senders have less time left. */
export const RETRY_GATHER_MS = 2;
/** A long poll is answered after this time at the latest (the platform ends an incoming request after 30 s). */
export const LONG_POLL_MS = 25_000;

/** Leases in one message between agents, so that it fits into one datagram without fragments. */
export const MAX_PROMISES_PER_MESSAGE = 10;
/** Leases in an ask: beside ten of the longest names there is no room for what is asked of abstentions. */
export const LEASES_PER_ASK = 9;
/** One message between agents, bytes: below the smallest MTU in use. */
export const MAX_PEER_MESSAGE_BYTES = 1_400;
/** UDP port on which agents listen for each other, unless `join --lan-address` names another. */
export const PEER_PORT = 7480;
/** A voter that is silent for this time is removed from the voters (C3). */
export const VOTER_LOST_MS = 30_000;
/** Default and limit of `outage.abstainAfter` (A1). The default outlasts a restart or a deploy of the coordinator. */
export const ABSTAIN_AFTER_MS = 30_000;
export const MAX_ABSTAIN_AFTER_MS = 86_400_000;

/** Longest span of time and highest epoch in a message, so that arithmetic and dates stay valid. */
export const MAX_SPAN_MS = 10 * 365 * 86_400_000;
/** Longest time that a timer of Node takes; with a longer one it fires at once. */
export const MAX_TIMER_MS = 2 ** 31 - 1;
export const MAX_EPOCH = 2 ** 40;
/** Highest epoch that a node may report: below the maximum, so that a higher one can always be granted. */
export const MAX_TOLD_EPOCH = 2 ** 39;
/** By how much the epoch in a peer's message may exceed the highest that the voter has seen of the group. */
export const MAX_EPOCH_STEP = 2 ** 20;

export const MAX_NODES = 16;
export const MAX_GROUPS = 200;
export const MAX_RESOURCES_PER_GROUP = 32;
/** Routes of one address, and rules. */
export const MAX_WAYS = 16;
export const MAX_ABILITIES = 32;
export const MAX_NAME_LENGTH = 63;
export const MAX_PARAMETERS = 64;
export const MAX_VALUE_LENGTH = 1024;
/** Longest time-out or interval of a resource. */
export const MAX_OPERATION_MS = 24 * 3_600_000;
export const MIN_INTERVAL_MS = 100;
/** Configuration document and every other request body of the API, bytes. */
export const MAX_BODY_BYTES = 256 * 1024;
/** The file of a document, bytes: larger than the body, because it may be in UTF-16 or have CRLF line ends. */
export const MAX_DOCUMENT_FILE_BYTES = 2 * MAX_BODY_BYTES;
/** Documents that wait at a coordinator to be parsed. */
export const MAX_DOCUMENTS_AT_ONCE = 8;
/** Default limit for the requests of one token; those of agents are not counted. */
export const REQUESTS_PER_MINUTE = 3_000;
/** Tokens whose requests are counted at once. */
export const MAX_COUNTED_TOKENS = 1_000;
/** One message of an agent, bytes. */
export const MAX_AGENT_MESSAGE_BYTES = 128 * 1024;
/** Output kept of one action of a resource, bytes: the end of it, where the reason stands. */
export const MAX_OUTPUT_BYTES = 4096;
/** A reason, or the detail of an event, characters: longer ones are cut where they are made. */
export const MAX_DETAIL_LENGTH = 2_000;
/** Events that an agent queues while it cannot report; the oldest are dropped first and the drop is itself reported. */
export const MAX_QUEUED_EVENTS = 500;
export const MAX_EVENTS_PER_REPORT = 50;
/** Rows kept per cluster; the oldest go first. */
export const MAX_STORED_EVENTS = 10_000;
export const MAX_STORED_DECISIONS = 1_000;
export const MAX_STORED_REVISIONS = 100;
export const MAX_STORED_OPERATIONS = 500;
export const MAX_EVENTS_PER_PAGE = 500;

export const JOIN_TOKEN_DEFAULT_TTL_MS = 30 * 60_000;
export const JOIN_TOKEN_MAX_TTL_MS = 24 * 3_600_000;

/** How often a resource's `check` looks, and how often in a row it must fail or succeed to change the verdict. */
export const CHECK_PACE = { everyMs: 5_000, timeoutMs: 2_000, fall: 3, rise: 1, graceMs: 60_000 };
/**
 * How long a service whose check has failed may take to stop, unless the document says so: it serves nobody, and systemd would wait 90 s before it kills
 * one that hangs.
 */
export const UNANSWERING_STOP_MS = 20_000;
/** As `CHECK_PACE`, for the `needs` of a group. They cost a group its node, not a restart, so they may be quick. */
export const NEED_PACE = { everyMs: 1_000, timeoutMs: 1_000, fall: 3, rise: 2, graceMs: 0 };
/**
 * After a group has left an owner that did not meet its needs, the next node must have met them for this time before the same happens again. The time
 * doubles with each such move, and all is forgotten when there was none for `NEEDS_FORGET_MS`, which is also the longest.
 */
export const NEEDS_STEADY_MS = 5_000;
export const NEEDS_FORGET_MS = 10 * 60_000;
/** An event says that a node does not meet the needs of a group after `NEEDS_STEADY_MS`, and that it does again after this time. */
export const NEEDS_CALM_MS = 60_000;
/**
 * So long a node must have run a group that runs everywhere, after it has taken down what ran for a change, before the next node does the same: a service may
 * well start, and end a moment later for what the change has broken.
 */
export const CHANGE_STEADY_MS = 5_000;
/** Conditions in the `needs` of one group. */
export const MAX_NEEDS = 16;

/** Default failure policy: a resource that fails this often within the window is given up on the node. */
export const FAILURE_COUNT = 3;
export const FAILURE_WINDOW_MS = 10 * 60_000;
/** An incident begins with the failure of a resource if that was at most this long before. */
export const INCIDENT_SIGN_MS = FAILURE_WINDOW_MS;
/** Groups that fail within this time of each other form one incident: monitors run at different moments. */
export const INCIDENT_TOGETHER_MS = 15_000;
export const MAX_FAILURE_COUNT = 100;
export const MAX_MONITORS_IN_A_ROW = 20;
/**
 * A node that gave a group up may try again after this time, which doubles each time. The count is reset when the group has run there for the
 * failure window, or RETRY_FORGET_MS after the last wait ended.
 */
export const RETRY_FIRST_MS = 30_000;
export const RETRY_LAST_MS = 30 * 60_000;
export const RETRY_FORGET_MS = 60 * 60_000;

/** How long the node waits after it has given the group up `count` times. */
export function retryMs(count: number): number {
  return Math.min(RETRY_FIRST_MS * 2 ** (count - 1), RETRY_LAST_MS);
}

/** A refusal is reported as an event again if the node had not repeated it for this time, or had withdrawn it. */
export const REFUSAL_FORGET_MS = 10 * 60_000;
/** A node that reports but does not claim a group meant for it is passed over after this time, if another node can take the group. */
export const TAKE_PATIENCE_MS = 30_000;
/** How long a restore waits, from a node's first report, for that of its instances (C7). */
export const INSTANCE_REPORT_TIMEOUT_MS = 30_000;
/**
 * The first grant of a group waits until every living node of its `on` list has checked whether the group runs there already, at most this
 * long. Shorter than TAKE_PATIENCE_MS.
 */
export const FIRST_LOOK_MS = 20_000;
/** Pause before a resource that is not critical is started again: doubles from the first to the last. */
export const UNCRITICAL_BACKOFF_FIRST_MS = 2_000;
export const UNCRITICAL_BACKOFF_LAST_MS = 5 * 60_000;

/** How long a drill lasts; one may also go on over a holiday. */
export const DRILL_DEFAULT_MS = 2 * 60_000;
export const DRILL_MAX_MS = 14 * 86_400_000;
/** How long the drill of a group leaves it on the other node. */
export const DRILL_STAY_DEFAULT_MS = 10_000;
export const DRILL_STAY_MAX_MS = 86_400_000;
/** How long the drill of a group waits for groups to come up again, and for the way back to open. */
export const DRILL_PATIENCE_MS = 10 * 60_000;

/** How far ahead an operation may be scheduled, and how many may wait at once. */
export const SCHEDULE_MAX_MS = 366 * 86_400_000;
export const MAX_SCHEDULED = 50;
/** A scheduled operation that cannot begin within this time fails: later, people no longer expect an interruption. */
export const SCHEDULE_GRACE_MS = 5 * 60_000;
/** How long a document may wait for its confirmation. */
export const CONFIRM_MIN_MS = 1_000;
export const CONFIRM_MAX_MS = 86_400_000;

/** After this time a pause of a group or the maintenance of a node ends by itself. */
export const PAUSE_DEFAULT_MS = 60 * 60_000;
export const PAUSE_MAX_MS = 30 * 86_400_000;
/** The rest that a node reports for a group that it leaves running (O6): without an end, and so that T_C of it still fits into a message. */
export const ABANDONED_MS = MAX_SPAN_MS / 2;
export const MAX_PAUSE_REASON = 500;
export const MAX_LABELS = 32;
/** Names in one `after`, `with` or `apart`. */
export const MAX_RELATED_GROUPS = 32;
/** Entries of one `prefer`. Together with the place in `on` they must weigh less than staying put. */
export const MAX_PREFERENCES = 9;
/** Wait before restart number n of a resource in place: doubles from the first to the last. */
export const RESTART_BACKOFF_FIRST_MS = 50;
export const RESTART_BACKOFF_LAST_MS = 5_000;

/**
 * How long the link of an address may be down before its group is given up: as long as a switch port takes to come back after the cable was
 * unplugged for a moment. When the link stays down, the group fails over this much later.
 */
export const LINK_PATIENCE_MS = 2_000;

/** Address announcements after an acquire (offsets from it), then at the interval for as long as the address is owned. */
export const ANNOUNCE_AFTER_MS: readonly number[] = [0, 200, 1_000, 2_000, 5_000];
export const ANNOUNCE_EVERY_MS = 45_000;
/** How long an address conflict probe listens for an answer. */
export const CONFLICT_PROBE_MS = 100;
/** An answer that was asked for ahead counts for so long. */
export const CONFLICT_FRESH_MS = 1_000;
/** A node that waits for a lease gets ready for the start this long before it may claim the group: a conflict probe and a look at the interfaces fit in. */
export const PREPARE_MS = 200;

/** Time-outs of the actions of a resource and the pause between its monitors, ms. */
export interface OperationTimes {
  readonly startMs: number;
  readonly stopMs: number;
  readonly monitorMs: number;
  readonly monitorIntervalMs: number;
}

/** The defaults; for `service` and `ocf` the unit or the agent's meta-data come first. */
export const OPERATION_TIMES = {
  /** The kernel reports changes of an address and its link at once; the monitor finds what that misses. */
  vip: { startMs: 20_000, stopMs: 20_000, monitorMs: 20_000, monitorIntervalMs: 30_000 },
  /** Start and stop as in the meta-data of heartbeat:Filesystem. A monitor reads one file of the kernel, so it may come often. */
  mount: { startMs: 60_000, stopMs: 60_000, monitorMs: 10_000, monitorIntervalMs: 5_000 },
  /** The times of heartbeat agents would be too short for a database. */
  service: { startMs: 100_000, stopMs: 100_000, monitorMs: 20_000, monitorIntervalMs: 10_000 },
  ocf: { startMs: 20_000, stopMs: 20_000, monitorMs: 20_000, monitorIntervalMs: 10_000 },
  /** A start outlasts the time in which DRBD notices that the old Primary is gone (ping-int 10 s and some). Changes are told as events. */
  drbd: { startMs: 60_000, stopMs: 60_000, monitorMs: 10_000, monitorIntervalMs: 10_000 },
  /** Start and stop are the agent's promote and demote, with its times. The instance tells when its role changes. */
  promote: { startMs: 120_000, stopMs: 120_000, monitorMs: 20_000, monitorIntervalMs: 10_000 },
  /** `onStart` and `onStop`. Nothing is monitored: a script has run, or has not. */
  script: { startMs: 20_000, stopMs: 20_000, monitorMs: 10_000, monitorIntervalMs: 600_000 },
} as const satisfies Record<string, OperationTimes>;

/** A planned unmount: processes that use the file system get SIGTERM, and SIGKILL this much later (or after half of the stop's time-out). */
export const MOUNT_TERM_MS = 5_000;
/** How long an unmount is retried when the file system is busy and no process is found that uses it. */
export const MOUNT_UNEXPLAINED_MS = 5_000;
/** Pause between two tries to unmount. */
export const MOUNT_RETRY_MS = 25;

/** Disks that a node tells the identity of: one for each mount of the largest document that makes sense. */
export const MAX_DISKS = 400;
export const MAX_DISK_IDS = 6;

/** Groups with a promotable OCF agent: the attributes of each go with every reply. */
export const MAX_PROMOTABLE = 8;
/** The attributes of one of them, as JSON; the length of a name or a value; the writes that a node keeps until the coordinator has stored them. */
export const MAX_ATTRIBUTE_BYTES = 12 * 1024;
export const MAX_ATTRIBUTE_LENGTH = 128;
export const MAX_ATTRIBUTE_WRITES = 16;
/** Between two probes of a database's replication state; while the coordinator waits for a position; and how long one may take. */
export const REPLICATION_PROBE_MS = 2_000;
export const REPLICATION_WATCH_MS = 250;
export const REPLICATION_PROBE_TIMEOUT_MS = 5_000;
/** A standby is stale when it has no link, or lags, for this long while its primary is healthy. Longer than a pulled cable takes to fail the primary. */
export const STANDBY_LAG_MS = 5_000;
/** The same for a standby that was not seen to replicate since its start or the last promotion: it may have to connect and to copy the data first. */
export const STANDBY_CONNECT_MS = 15_000;
/** How long a planned change of the primary waits for a standby to catch up: once before the demote, and once after it. */
export const CATCH_UP_MS = 30_000;
/** After a failure: how long the demote may take before the instance is killed, and how long the standbys then have to catch up. */
export const FAILURE_DEMOTE_MS = 5_000;
export const FAILURE_CATCH_UP_MS = 2_000;

/** DRBD resources of a cluster, and peers of each: their states must fit into a report beside the leases. */
export const MAX_COPIES = 32;
export const MAX_COPY_PEERS = 16;
export const MAX_COPIES_BYTES = 24 * 1024;
/** How often a replica that is not up or not connected is checked, and its configuration read again. */
export const COPY_LOOK_MS = 10_000;
/** How long a DRBD resource that has just been brought up may wait for its peers before it is promoted without them. */
export const COPY_CONNECT_MS = 4_000;
/** Before a document is applied, its nodes are asked whether they could run it: how long a node may check, and how long the coordinator waits. */
export const EXAMINE_MS = 3_000;
export const EXAMINE_ANSWER_MS = 4_000;
/** The longest wait where a node is asked about several documents in turn: shorter than the time-out of commands. */
export const EXAMINE_LONGEST_MS = 12_000;
/** Size of a node's answer: characters of all reasons, and their number. It must fit into a report beside the leases. */
export const MAX_EXAMINED_CHARACTERS = 8_000;
export const MAX_EXAMINED_REFUSALS = 64;
/** How long one question of the fence-peer handler waits for the coordinator's answer before it is asked again; the handler itself waits twice as long (node-agent/drbd-handler). */
export const FENCE_ANSWER_MS = 4_000;

/** The times of one cluster's leases. Every host measures them on its own CLOCK_BOOTTIME. */
export interface LeaseTiming {
  /** L: how long a lease lasts, counted by the owner from the moment it sent the request. */
  readonly leaseMs: number;
  /** Pause between renewals. */
  readonly renewMs: number;
  /** A renewal without an answer is repeated after this time … */
  readonly retryMs: number;
  /** … this many times without the lease coming to harm (k). */
  readonly retries: number;
  /** S: the forced stop begins this long before the deadline. */
  readonly stopMs: number;
  /** W of the guard: it acts this long, and δ, before the deadline. With a reset behind the guard: the guard's part of S. */
  readonly fuseMs: number;
  /** W of the watchdog, its time-out; left out: this node has none. */
  readonly watchdogMs?: number | undefined;
  /** δ: how long the forced release takes, plus the pause between pets. */
  readonly resetMs: number;
  /** M: margin of the coordinator's wait. */
  readonly coordinatorMarginMs: number;
  /** g: margin of a promise. */
  readonly promiseMarginMs: number;
  /** T_C (I3): the coordinator grants no sooner after the last renewal. */
  readonly takeoverMs: number;
  /** T_P (I4): length of a promise, and the quarantine of a new incarnation. */
  readonly promiseMs: number;
}

type TimingInput = Omit<LeaseTiming, 'takeoverMs' | 'promiseMs'>;

/**
 * An agent that is told to end takes its leases for at least so long: the next one needs its time to start, 0.9 s on a busy machine, and after an upgrade
 * more. The coordinator waits for as long as the last report says.
 */
export const SUCCESSOR_LEASE_MS = 4_000;

/** I3: how long after the last renewal the coordinator waits before it grants a lease of this length to another node. */
export function takeoverWaitMs(leaseMs: number, marginMs: number): number {
  // mutant: takeover-length, takeover-length/rate
  return Math.ceil((leaseMs * (1 + CLOCK_RATE_ERROR)) / (1 - CLOCK_RATE_ERROR) + marginMs);
}

function complete(input: TimingInput): LeaseTiming {
  return {
    ...input,
    takeoverMs: takeoverWaitMs(input.leaseMs, input.coordinatorMarginMs),
    promiseMs: takeoverWaitMs(input.leaseMs, input.promiseMarginMs),
  };
}

export const LEASE_PROFILES = {
  default: complete({
    leaseMs: 4_000,
    renewMs: 1_000,
    retryMs: 500,
    retries: 2,
    stopMs: 1_500,
    fuseMs: GUARD_LATENESS_MS,
    resetMs: 200,
    coordinatorMarginMs: 150,
    promiseMarginMs: 50,
  }),
  fast: complete({
    leaseMs: 1_800,
    renewMs: 350,
    retryMs: 250,
    retries: 2,
    stopMs: 600,
    fuseMs: GUARD_LATENESS_MS,
    resetMs: 50,
    coordinatorMarginMs: 100,
    promiseMarginMs: 50,
  }),
  wan: complete({
    leaseMs: 15_000,
    renewMs: 3_000,
    retryMs: 2_000,
    retries: 2,
    stopMs: 5_000,
    fuseMs: GUARD_LATENESS_MS,
    resetMs: 500,
    coordinatorMarginMs: 1_000,
    promiseMarginMs: 100,
  }),
  /**
   * The margins are above the worst that was measured with three nodes and their coordinator on two cores, beside six busy loops and other work (load
   * 15), in a minute of renewals.
   */
  lan: complete({
    leaseMs: 700,
    renewMs: 120,
    // half of the answers came within 32 ms, nine of ten within 45, the last after 169
    retryMs: 60,
    retries: 2,
    // when a lease was renewed, 399 ms of it were left at least. W and δ, and 180 ms for the agent: the guard ends an agent that is not done by then,
    // and all groups of the node lose their leases before the next agent has started
    stopMs: 300,
    // the guard began at most 3 ms late, and had taken an address away within 3 ms
    fuseMs: 70,
    resetMs: 50,
    // nothing was ever left at the end of a lease
    coordinatorMarginMs: 60,
    promiseMarginMs: 50,
  }),
} as const satisfies Record<string, LeaseTiming>;

export type LeaseProfile = keyof typeof LEASE_PROFILES;
export const DEFAULT_PROFILE: LeaseProfile = 'default';

export const MIN_LEASE_MS = 700;
export const MAX_LEASE_MS = 120_000;
export const MIN_RENEW_MS = 120;
/** Agents of the first release refuse a timing below these (`SHORT_LEASES` in wire/abilities.ts). */
const FIRST_MIN_LEASE_MS = 1_500;
const FIRST_MIN_RENEW_MS = 250;
/** How often a renewal may be repeated, as told to a node. */
export const MAX_RETRIES = 100;

/**
 * The timing of `lease: {ttl, renew}`. The stop budget and the margins scale with the lease as they do between the profiles.
 * @returns the timing; pass it to {@link timingProblem} before use.
 */
export function customTiming(leaseMs: number, renewMs: number): LeaseTiming {
  if (leaseMs < FIRST_MIN_LEASE_MS)
    return complete({ ...LEASE_PROFILES.lan, leaseMs, renewMs, retryMs: Math.round(renewMs / 2) });
  return complete({
    leaseMs,
    renewMs,
    retryMs: Math.round(renewMs / 2),
    retries: 2,
    stopMs: Math.round(leaseMs * 0.35),
    fuseMs: GUARD_LATENESS_MS,
    resetMs: leaseMs < 3_000 ? 50 : leaseMs < 10_000 ? 200 : 500,
    coordinatorMarginMs: Math.max(100, Math.round(leaseMs * 0.04)),
    promiseMarginMs: 50,
  });
}

/** Is the lease so short that only a coordinator nearby and a quick disk can keep it? */
export function isShort({ leaseMs, renewMs }: Pick<LeaseTiming, 'leaseMs' | 'renewMs'>): boolean {
  return leaseMs < FIRST_MIN_LEASE_MS || renewMs < FIRST_MIN_RENEW_MS;
}

/** @returns why the timing breaks the protocol, with the sum written out and a profile that would fit; undefined if it holds. */
export function timingProblem(t: LeaseTiming): string | undefined {
  if (t.leaseMs < MIN_LEASE_MS || t.leaseMs > MAX_LEASE_MS)
    return `ttl ${t.leaseMs} ms is outside ${MIN_LEASE_MS}..${MAX_LEASE_MS} ms; the profiles are lan (0.7 s), fast (1.8 s), default (4 s) and wan (15 s)`;
  if (t.renewMs < MIN_RENEW_MS)
    return `renew ${t.renewMs} ms is below ${MIN_RENEW_MS} ms; use the profile lan (${MIN_RENEW_MS} ms)`;
  const needed = t.renewMs + t.retries * t.retryMs + t.stopMs;
  // mutant: timing-refused
  if (needed > t.leaseMs)
    return `renew ${t.renewMs} + ${t.retries} retries × ${t.retryMs} + stop ${t.stopMs} = ${needed} ms does not fit into ttl ${t.leaseMs} ms (I1); raise ttl, lower renew, or use the profile ${t.leaseMs < 3_000 ? 'fast' : t.leaseMs < 10_000 ? 'default' : 'wan'}`;
  // mutant: timing-refused/fuse
  if (t.fuseMs + t.resetMs > t.stopMs)
    return `fuse ${t.fuseMs} + reset ${t.resetMs} ms exceeds the stop budget ${t.stopMs} ms (I2); raise ttl or use the profile default`;
  return undefined;
}

for (const [name, timing] of Object.entries(LEASE_PROFILES)) {
  const problem = timingProblem(timing);
  if (problem !== undefined) throw new Error(`lease profile ${name}: ${problem}`);
}

/** After this time without the coordinator, a renewal and its repetition are unanswered on both owner and voter. No voter abstains sooner (A1). */
export function noticesOutageMs({ renewMs, retryMs }: Pick<LeaseTiming, 'renewMs' | 'retryMs'>): number {
  return renewMs + 2 * retryMs;
}

/** When the guard acts on its own (I2): a pet must come before this instant. */
export function fireInstant(deadlineMs: number, t: LeaseTiming): number {
  return deadlineMs - t.fuseMs - t.resetMs; // mutant: fuse-margin
}

/** Steps of the agent's clock (CLOCK_BOOTTIME as /proc/uptime shows it). */
export const CLOCK_GRANULARITY_MS = 10;

/** I6: how much of a lease must remain for a node to start a group. */
export function activationReserveMs(t: LeaseTiming): number {
  return t.stopMs + (t.watchdogMs ?? t.fuseMs) + t.resetMs; // mutant: start-valid/watchdog, start-valid/reserve
}
