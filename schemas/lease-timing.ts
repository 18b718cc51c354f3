/**
 * The timings of leases, with the relations between their times checked. Times are milliseconds.
 *
 * A lease is safe if its owner has stopped the group before another node may start it. The letters (L, S, W, δ, M, g,
 * ρ) and the inequalities I1–I6 are those of docs/internals/protocol.md.
 */

/** ρ: the largest rate error of any clock that the protocol tolerates (1 ms per second). */
export const CLOCK_RATE_ERROR = 1e-3; // mutant: takeover-length/rate-error

/** W of the guard: its scheduling delay with real-time priority and locked memory. Measured below 5 ms, plus margin. */
export const GUARD_LATENESS_MS = 150;

/** How long a tick's renewals are batched, so that one row serves all live nodes. Longer for distant nodes. */
export const RENEWAL_BATCH_MS = 40;
/** The batch window for this timing: short leases need a shorter one. */
export function batchWindowMs({ renewMs }: Pick<LeaseTiming, 'renewMs'>): number {
  return Math.min(RENEWAL_BATCH_MS, Math.floor(renewMs / 8));
}
/** The batch window for repeated reports: short, because their senders have less time left. */
export const RETRY_BATCH_MS = 2;

/** The times of one cluster's leases. Every host measures them on its own CLOCK_BOOTTIME. */
export interface LeaseTiming {
  /** L: how long a lease lasts, counted by the owner from the moment it sent the request. */
  readonly leaseMs: number;
  /** Pause between renewals. */
  readonly renewMs: number;
  /** A renewal without a reply is repeated after this time … */
  readonly retryMs: number;
  /** … this many times without endangering the lease (k). */
  readonly retries: number;
  /** S: the forced stop begins this long before the deadline. */
  readonly stopMs: number;
  /** W of the guard: it acts this long, and δ, before the deadline. With a reset behind the guard: the guard's part of S. */
  readonly fuseMs: number;
  /** W of the watchdog, its time-out; absent if this node has none. */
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
 * The minimum lease of an agent that is asked to exit. Its successor needs 0.9 s to start on a busy machine, and more
 * after an upgrade. The coordinator honours the length in the last report.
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
    // reply latency: median 32 ms, 90th percentile 45 ms, maximum 169 ms
    retryMs: 60,
    retries: 2,
    // At least 399 ms were left at each renewal. This is W and δ, plus 180 ms for the agent. The guard kills an agent
    // that takes longer, and all groups of the node then lose their leases before the next agent starts.
    stopMs: 300,
    // the guard began at most 3 ms late, and removed an address within 3 ms
    fuseMs: 70,
    resetMs: 50,
    // no resource was ever active at a lease's expiry
    coordinatorMarginMs: 60,
    promiseMarginMs: 50,
  }),
} as const satisfies Record<string, LeaseTiming>;

export type LeaseProfile = keyof typeof LEASE_PROFILES;
export const DEFAULT_PROFILE: LeaseProfile = 'default';

export const MIN_LEASE_MS = 700;
export const MAX_LEASE_MS = 120_000;
export const MIN_RENEW_MS = 120;
/** Agents of the first release refuse a timing below these (`SHORT_LEASES` in wire/capabilities.ts). */
const FIRST_MIN_LEASE_MS = 1_500;
const FIRST_MIN_RENEW_MS = 250;
/** The upper limit of `retries` in a timing that is sent to a node. */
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

/**
 * The timings that `lease: auto` chooses from, shortest first. Their renewal intervals differ, so that a report names
 * one by its interval. All keep the guard's full allowance for lateness, which `lan` does not.
 */
export const AUTO_TIMINGS: readonly LeaseTiming[] = [
  complete({
    ...LEASE_PROFILES.fast,
    leaseMs: 1_400,
    renewMs: 200,
    retryMs: 100,
    stopMs: 400,
    coordinatorMarginMs: 60,
  }),
  complete({ ...LEASE_PROFILES.fast, leaseMs: 2_300 }),
  LEASE_PROFILES.default,
  customTiming(8_000, 2_000),
  LEASE_PROFILES.wan,
];
/** A timing of `lease: auto` that is shorter than `default` must tolerate this multiple of each measured delay. */
export const AUTO_MARGIN = 2;
/** `lease: auto` takes the next shorter timing when that would have sufficed for this long. */
export const AUTO_SHORTEN_AFTER_MS = 5 * 60_000;
/** With more resources than this on a node, `lease: auto` keeps the stop budget of `default`. */
export const AUTO_MAX_RESOURCES = 32;
/** `RestartSec=` of holdfast.service. */
export const RESTART_SEC_MS = 10;
/** systemd coalesces its timers, so that a restart can be this much later than `RestartSec=`. */
export const SYSTEMD_ACCURACY_MS = 250;
/** The longest time until systemd restarts a crashed agent. */
export const AGENT_RESTART_MS = RESTART_SEC_MS + SYSTEMD_ACCURACY_MS;

/** For how long a renewal may be late before the forced stop begins. */
export function renewalSlackMs({ leaseMs, stopMs, renewMs }: LeaseTiming): number {
  return leaseMs - stopMs - renewMs;
}

/** True if the lease is so short that it needs a nearby coordinator and a fast disk. */
export function isShort({ leaseMs, renewMs }: Pick<LeaseTiming, 'leaseMs' | 'renewMs'>): boolean {
  return leaseMs < FIRST_MIN_LEASE_MS || renewMs < FIRST_MIN_RENEW_MS;
}

/** @returns the violated inequality with its numbers and a profile that fits; undefined if the timing is valid. */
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

for (const timing of [...Object.values(LEASE_PROFILES), ...AUTO_TIMINGS]) {
  const problem = timingProblem(timing);
  if (problem !== undefined) throw new Error(`built-in lease timing: ${problem}`);
}

/** After this time a renewal and its retry are unanswered on both owner and voter, whenever the outage begins (A1). */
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
