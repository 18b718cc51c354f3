/** The limits, timeouts and intervals of Holdfast; those of leases are in lease-timing.ts. Times are milliseconds. */

/** The protocol version. Agent and coordinator are compatible with the same major and minors at most one apart. */
export const PROTOCOL_MAJOR = 1;
export const PROTOCOL_MINOR = 0;

/** The usual pause between two stored alarms of the coordinator: each is one row written. */
export const BACKSTOP_ALARM_MS = 30_000;
/** A long poll is answered after this time at the latest (the platform ends an incoming request after 30 s). */
export const LONG_POLL_MS = 25_000;

/** Leases in one message between agents, so that it fits into one datagram without fragments. */
export const MAX_PROMISES_PER_MESSAGE = 10;
/** Leases in one promise request: ten of the longest names would leave no room for the abstention fields. */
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
/** The longest delay of a Node timer. A longer one fires at once. */
export const MAX_TIMER_MS = 2 ** 31 - 1;
export const MAX_EPOCH = 2 ** 40;
/** Highest epoch that a node may report: below the maximum, so that a higher one can always be granted. */
export const MAX_REPORTED_EPOCH = 2 ** 39;
/** By how much the epoch in a peer's message may exceed the highest that the voter has seen of the group. */
export const MAX_EPOCH_STEP = 2 ** 20;

export const MAX_NODES = 16;
export const MAX_GROUPS = 200;
export const MAX_RESOURCES_PER_GROUP = 32;
/** Routes, and rules, of one address. */
export const MAX_ROUTES_OR_RULES = 16;
export const MAX_CAPABILITIES = 32;
export const MAX_NAME_LENGTH = 63;
/** Every JavaScript object has this property, and records are looked up by name. */
export const RESERVED_NAME = 'constructor';
/** Names of clusters, nodes, groups and resources: close to host name labels, so that they can be used anywhere. */
export const namePattern = /^[a-z0-9]([a-z0-9._-]*[a-z0-9])?$/;
export const MAX_PARAMETERS = 64;
export const MAX_VALUE_LENGTH = 1024;
/** Longest time-out or interval of a resource. */
export const MAX_OPERATION_MS = 24 * 3_600_000;
export const MIN_INTERVAL_MS = 100;
/** A configuration document, and the default for other request bodies, bytes. */
export const MAX_BODY_BYTES = 256 * 1024;
/** The body of a request without credentials, bytes. The largest is an enrolment with a long join token. */
export const MAX_PUBLIC_BODY_BYTES = 4_096;
/** A slower request body is closed. */
export const MIN_UPLOAD_RATE = { bytes: 8_192, perMs: 20_000 } as const;
/** The file of a document, bytes: larger than the body, because it may be in UTF-16 or have CRLF line ends. */
export const MAX_DOCUMENT_FILE_BYTES = 2 * MAX_BODY_BYTES;
/** A document and its expanded groups, bytes. They share a database row, of 2 MB on Cloudflare and 8 MiB in workerd. */
export const MAX_REVISION_BYTES = { cloudflare: 1_900_000, selfHosted: 8_350_000 } as const;
/** Documents that wait at a coordinator to be parsed. */
export const MAX_DOCUMENTS_AT_ONCE = 8;
/** Default limit for the requests of one token; those of agents are not counted. */
export const REQUESTS_PER_MINUTE = 3_000;
/** Tokens whose requests are counted at once. */
export const MAX_COUNTED_TOKENS = 1_000;
/** One message of an agent, bytes. */
export const MAX_AGENT_MESSAGE_BYTES = 128 * 1024;
/** The stored tail of a resource action's output, which usually has the reason. */
export const MAX_OUTPUT_BYTES = 4096;
/** Characters of a reason or an event's detail. Longer texts are truncated at their source. */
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

/** The probe interval of a `check`, and the consecutive failures or successes that change its result. */
export const CHECK_PACE = { everyMs: 5_000, timeoutMs: 2_000, fall: 3, rise: 1, graceMs: 60_000 };
/** The default stop timeout of a service whose check failed. It serves nobody, and systemd would wait 90 s. */
export const UNRESPONSIVE_STOP_MS = 20_000;
/** As `CHECK_PACE`, for the `needs` of a group. They cost a group its node, not a restart, so they may be quick. */
export const NEED_PACE = { everyMs: 1_000, timeoutMs: 1_000, fall: 3, rise: 2, graceMs: 0 };
/**
 * After a move for unmet needs, the next target must have met them for this long before another such move. The time
 * doubles with each move up to `NEEDS_FORGET_MS`, and resets after that long without one.
 */
export const NEEDS_STEADY_MS = 5_000;
export const NEEDS_FORGET_MS = 10 * 60_000;
/** Unmet needs cause an event after `NEEDS_STEADY_MS`, and their recovery after this time. */
export const NEEDS_CALM_MS = 60_000;
/**
 * In a rollout, a restarted instance must run this long before the next node gets the slot: a broken change may let a
 * service start and fail a moment later.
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
 * The retry backoff of a node that gave a group up; it doubles each time. It resets when the group has run there for
 * the failure window, or RETRY_FORGET_MS after the last wait.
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
/** A node that reports but does not claim its group is passed over after this time, if another node is eligible. */
export const CLAIM_TIMEOUT_MS = 30_000;
/** How long a restore waits, from a node's first report, for that of its instances (C7). */
export const INSTANCE_REPORT_TIMEOUT_MS = 30_000;
/**
 * The longest wait of a group's first grant for all live nodes in `on` to probe whether it already runs there. Shorter
 * than CLAIM_TIMEOUT_MS.
 */
export const INITIAL_PROBE_TIMEOUT_MS = 20_000;
/** Pause before a resource that is not critical is started again: doubles from the first to the last. */
export const UNCRITICAL_BACKOFF_FIRST_MS = 2_000;
export const UNCRITICAL_BACKOFF_LAST_MS = 5 * 60_000;

/** The length of a coordinator drill. The maximum covers a holiday. */
export const DRILL_DEFAULT_MS = 2 * 60_000;
export const DRILL_MAX_MS = 14 * 86_400_000;
/** How long the drill of a group leaves it on the other node. */
export const DRILL_STAY_DEFAULT_MS = 10_000;
export const DRILL_STAY_MAX_MS = 86_400_000;
/** How long a group drill waits for groups to recover, and for the move back to become possible. */
export const DRILL_TIMEOUT_MS = 10 * 60_000;

/** How far ahead an operation may be scheduled, and how many may wait at once. */
export const SCHEDULE_MAX_MS = 366 * 86_400_000;
export const MAX_SCHEDULED = 50;
/** A scheduled operation that cannot begin within this time fails: later, people no longer expect an interruption. */
export const SCHEDULE_GRACE_MS = 5 * 60_000;
/** How long a document may wait for its confirmation. */
export const CONFIRM_MIN_MS = 1_000;
export const CONFIRM_MAX_MS = 86_400_000;

/** The maintenance slot is overdue after this time, unless its holder has asked for another. */
export const SLOT_DEFAULT_MS = 30 * 60_000;
/** Groups must be served elsewhere for this long before the work begins, and the node healthy before its slot ends. */
export const SLOT_STEADY_MS = 5_000;
/** The slot's drain is undone if a group is down, and no group has changed its state for this long. */
export const SLOT_UNSERVED_MS = 15_000;
export const SLOT_PROBE_MS = 1_000;
/** A roll that has not polled its slot for this long counts as ended, and its repeat may take the slot over. */
export const SLOT_ATTENDED_MS = 25_000;
/** A repeated roll skips the nodes that it has completed within this time. Older updates may be outdated. */
export const ROLL_RESUME_MS = 24 * 60 * 60_000;

/** The expiry of a group's pause or a node's maintenance. */
export const PAUSE_DEFAULT_MS = 60 * 60_000;
export const PAUSE_MAX_MS = 30 * 86_400_000;
/** The pause extension for a group that a node leaves running (O6): endless in effect, but its T_C fits a message. */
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
 * The grace period for an address's link: long enough for a switch port to recover from a briefly unplugged cable. If
 * the link stays down, it delays the failover by as much.
 */
export const LINK_GRACE_MS = 2_000;

/** Address announcements after an acquire (offsets from it), then at the interval for as long as the address is owned. */
export const ANNOUNCE_AFTER_MS: readonly number[] = [0, 200, 1_000, 2_000, 5_000];
export const ANNOUNCE_EVERY_MS = 45_000;
/** How long an address conflict probe listens for an answer. */
export const CONFLICT_PROBE_MS = 100;
/** How long the result of an advance conflict probe is valid. */
export const CONFLICT_FRESH_MS = 1_000;
/** A node prepares a start this long before it may claim the group: enough to probe for conflicts and interfaces. */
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
  /** A start includes the image's health check, whose first probe comes after 30 s by default. Also for Compose. */
  container: { startMs: 300_000, stopMs: 300_000, monitorMs: 20_000, monitorIntervalMs: 10_000 },
  /** A start ends when the guest begins to boot. A guest that has not shut down after `stopMs` is destroyed. */
  vm: { startMs: 90_000, stopMs: 120_000, monitorMs: 20_000, monitorIntervalMs: 10_000 },
  ocf: { startMs: 20_000, stopMs: 20_000, monitorMs: 20_000, monitorIntervalMs: 10_000 },
  /** A start outlasts DRBD's detection of a lost Primary (just over ping-int, 10 s). Changes arrive as events. */
  drbd: { startMs: 60_000, stopMs: 60_000, monitorMs: 10_000, monitorIntervalMs: 10_000 },
  /** Start and stop are the agent's promote and demote, with its times. The instance reports role changes. */
  promote: { startMs: 120_000, stopMs: 120_000, monitorMs: 20_000, monitorIntervalMs: 10_000 },
  /** `onStart` and `onStop`. Nothing is monitored: a script has run, or has not. */
  script: { startMs: 20_000, stopMs: 20_000, monitorMs: 10_000, monitorIntervalMs: 600_000 },
} as const satisfies Record<string, OperationTimes>;

/** In a planned unmount, the delay from SIGTERM to SIGKILL for the file system's users; at most half the timeout. */
export const MOUNT_TERM_MS = 5_000;
/** How long an unmount is retried when the file system is busy and no process is found that uses it. */
export const MOUNT_UNEXPLAINED_MS = 5_000;
/** Pause between two tries to unmount. */
export const MOUNT_RETRY_MS = 25;

/** Disk identities in a node's report: one for each mount of the largest realistic document. */
export const MAX_DISKS = 400;
export const MAX_DISK_IDS = 6;

/** Groups with a promotable OCF agent: the attributes of each go with every reply. */
export const MAX_PROMOTABLE = 8;
/** Per promotable group: the attributes' size as JSON, the length of a name or value, and unacknowledged writes. */
export const MAX_ATTRIBUTE_BYTES = 12 * 1024;
export const MAX_ATTRIBUTE_LENGTH = 128;
export const MAX_ATTRIBUTE_WRITES = 16;
/** The replication probe's usual interval, its interval while the coordinator awaits a position, and its timeout. */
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
export const MAX_REPLICAS = 32;
export const MAX_REPLICA_PEERS = 16;
export const MAX_REPLICAS_BYTES = 24 * 1024;
/** How often a replica that is not up or not connected is checked, and its configuration read again. */
export const REPLICA_POLL_MS = 10_000;
/** How long a DRBD resource that has just been brought up may wait for its peers before it is promoted without them. */
export const REPLICA_CONNECT_MS = 4_000;
/** The timeouts of a document's preflight: on the node, and on the coordinator. */
export const PREFLIGHT_MS = 3_000;
export const PREFLIGHT_REPLY_MS = 4_000;
/** The longest wait if a node has several preflights queued. Shorter than the command line's timeout. */
export const PREFLIGHT_LONGEST_MS = 12_000;
/** Limits of a preflight result, which shares a report with the leases: characters and number of reasons. */
export const MAX_PREFLIGHT_CHARACTERS = 8_000;
export const MAX_PREFLIGHT_REFUSALS = 64;
/** The retry interval of a fence-peer request. The handler (node-agent/drbd-handler) waits twice as long. */
export const FENCE_REPLY_MS = 4_000;
