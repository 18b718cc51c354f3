/**
 * This node's fencing: the guard, and the reset that it was started with. Checks the cluster's timing against them and
 * reports any problem, so that no group is granted that could not be fenced.
 */

import type { LeaseTiming } from '../../schemas/lease-timing.ts';
import { RESOURCE_CAPABILITIES } from '../../schemas/resources/index.ts';
import {
  ABSTAINS,
  ADAPTS_LEASE,
  CHECKS,
  DEFERS_STARTS,
  DELAYS_ABSTENTION,
  DRILLS,
  EXTENDS_PAUSED_LEASES,
  FENCES_POWER,
  KEEPS_RECOVERY_SNAPSHOT,
  OLD_GUARD,
  RELEASES_ON_REQUEST,
  REPORTS_NEEDS,
  RESETS_ALWAYS,
  RESTARTS,
  RESTARTS_FEWEST,
  RUNS_EVERYWHERE,
  RUNS_PREFLIGHT,
  SHORT_LEASES,
  TRANSFERS_RESOURCES,
} from '../../schemas/wire/capabilities.ts';
import { type Fencing as FuseReport, fencingProblem, timingWith } from '../../schemas/wire/fencing.ts';
import { type GuardClient, GuardError, type GuardReset } from '../guard/index.ts';
import type { Journal } from '../link/index.ts';
import { type Clock, ignoring, type Log, systemClock, type Timer, textOf } from '../system/index.ts';

/** The optional capabilities that an agent with this guard reports. */
export function capabilitiesWith(
  guard: { readonly resets: boolean; readonly passes: boolean; readonly rests: boolean },
  isOld: boolean,
): string[] {
  return [
    RESTARTS_FEWEST,
    KEEPS_RECOVERY_SNAPSHOT,
    RUNS_PREFLIGHT,
    DRILLS,
    ...(guard.resets ? [RESETS_ALWAYS] : []),
    ...(guard.passes ? [TRANSFERS_RESOURCES] : []),
    ...(guard.rests ? [EXTENDS_PAUSED_LEASES] : []),
    ...RESOURCE_CAPABILITIES,
    RESTARTS,
    REPORTS_NEEDS,
    RUNS_EVERYWHERE,
    CHECKS,
    SHORT_LEASES,
    ABSTAINS,
    DELAYS_ABSTENTION,
    RELEASES_ON_REQUEST,
    DEFERS_STARTS,
    FENCES_POWER,
    ADAPTS_LEASE,
    ...(isOld ? [OLD_GUARD] : []),
  ];
}

/** Delay before a watchdog that could not be armed is tried again. */
const ARM_RETRY_MS = 60_000;
/** How often to check that the watchdog is free. An idle node would otherwise find out with its first lease. */
const CHECK_INTERVAL_MS = 10_000;

export interface NodeFencingOptions {
  readonly guard: Pick<GuardClient, 'setReset' | 'resetReport'>;
  readonly reset: GuardReset;
  /** The value of this agent's `--reset`. */
  readonly requestedReset: string;
  readonly log: Log;
  /** Default: the system clock. */
  readonly clock?: Clock;
  /** True if this node holds no lease. With a lease the device belongs to the guard. */
  readonly isIdle: () => boolean;
  /** Inspects a device without opening it: why it is unsuitable, whether it runs, and which other process has it. */
  readonly seen: {
    readonly flaw: (device: string) => string | undefined;
    readonly runs: (device: string) => boolean;
    readonly holder: (device: string) => string | undefined;
  };
  readonly journal: Pick<Journal, 'add'>;
  /** Called when the claimable groups or the fencing report may have changed. */
  readonly onChange: () => void;
}

export class NodeFencing {
  readonly #options: NodeFencingOptions;
  readonly #clock: Clock;
  /** Why the guard would reject the watchdog with the first lease. */
  readonly #flaw: string | undefined;
  #timing: LeaseTiming | undefined;
  /** Why the timing cannot be met. */
  #timingProblem: string | undefined;
  /** Why the watchdog could not be armed; cleared after a delay. */
  #armError: string | undefined;
  #retryTimer: Timer | undefined;
  /** Set while another process uses the watchdog, and describes it. */
  #taken: string | undefined;
  readonly #checkTimer: Timer | undefined;

  constructor(options: NodeFencingOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    const { reset, requestedReset, log, seen } = options;
    const flaw = reset.kind === 'watchdog' ? seen.flaw(reset.device) : undefined;
    if (reset.kind === 'watchdog' && flaw !== undefined) {
      this.#flaw = `${reset.device} is not suitable for fencing: ${flaw}`;
      log.warn(`nothing is started here: ${this.#flaw}`);
    }
    if (requestedReset !== reset.kind)
      log.warn(
        `the guard that runs has --reset=${reset.kind}, and this agent --reset=${requestedReset}: the guard’s setting applies until the guard is replaced (docs/operate.md#watchdog)`,
      );
    if (reset.kind === 'watchdog' && reset.noWayOut)
      log.warn(
        `${reset.device} cannot be stopped once it is armed (nowayout): after the first lease, the machine is reset if its guard exits`,
      );
    if (reset.kind === 'watchdog')
      this.#checkTimer = this.#clock.setInterval(() => void this.checkWatchdog(), CHECK_INTERVAL_MS).unref();
  }

  /** Checks whether another process uses the watchdog, and reports a change. */
  async checkWatchdog(): Promise<void> {
    const { reset, guard, isIdle, seen, onChange } = this.#options;
    if (reset.kind !== 'watchdog') return;
    const { device } = reset;
    const report = await guard.resetReport().catch(ignoring(GuardError));
    if (report === undefined) return; // the loop handles a lost guard
    // The guard was asked first, so a device it just closed has stopped. With a lease it may open it at any time.
    const isTaken = !report.open && seen.runs(device) && isIdle();
    if (isTaken === (this.#taken !== undefined)) return;
    if (isTaken) this.#onTaken(`${device} is in use by ${seen.holder(device) ?? 'an unknown process'}`);
    else this.#onFree(device);
    onChange();
  }

  #onTaken(taken: string): void {
    const { log, journal } = this.#options;
    this.#taken = taken;
    log.warn(`nothing is started here: ${taken}`, { event: 'agent.watchdog-taken' });
    const detail = `${taken}: this node is granted no group that it could not fence (holdfast doctor there)`;
    journal.add({ kind: 'agent.watchdog-taken', severity: 'warning', detail });
  }

  #onFree(device: string): void {
    const { log, journal } = this.#options;
    this.#taken = undefined;
    this.#armError = undefined;
    this.#clock.clear(this.#retryTimer);
    log.info(`${device} is free again`, { event: 'agent.watchdog-free' });
    journal.add({ kind: 'agent.watchdog-free', severity: 'info', detail: `${device} is free again` });
  }

  /** Must be called before a lease is armed with this timing. */
  follow(timing: LeaseTiming): void {
    if (timing === this.#timing) return;
    const { guard, reset, log } = this.#options;
    const before = this.#timingProblem;
    const first = this.#timing === undefined;
    this.#timing = timing;
    if (reset.kind === 'none') return;
    this.#timingProblem = fencingProblem(timing, reset);
    if (this.#timingProblem !== undefined && this.#timingProblem !== before)
      log.warn(`nothing is started here: ${this.#timingProblem}`);
    const { watchdogMs = 1_000, resetMs } = timingWith(timing, reset);
    guard.setReset(watchdogMs / 1_000, resetMs).catch((error: unknown) => {
      // the loop handles a lost guard
      if (!(error instanceof GuardError) || error.code !== 'lost')
        log.warn(`the guard did not accept the reset timing: ${textOf(error)}`);
    });
    if (!first && this.#timingProblem !== before) this.#options.onChange();
  }

  /** The watchdog could not be armed: nothing is claimed for a while. */
  notArmed(why: string): void {
    this.#armError = why;
    this.#clock.clear(this.#retryTimer);
    this.#retryTimer = this.#clock.setTimeout(() => {
      this.#armError = undefined;
      this.#options.onChange();
    }, ARM_RETRY_MS);
    this.#retryTimer.unref();
    this.#options.onChange();
  }

  dispose(): void {
    this.#clock.clear(this.#retryTimer);
    this.#clock.clear(this.#checkTimer);
  }

  report(): FuseReport {
    const { reset } = this.#options;
    const problem = this.#flaw ?? this.#timingProblem ?? this.#taken ?? this.#armError;
    const why = problem === undefined ? {} : { problem: problem.slice(0, 1_000) };
    if (reset.kind === 'none') return { kind: 'guard' };
    if (reset.kind === 'sysrq') return { kind: 'sysrq', ...why };
    const timeoutMs = this.#timing === undefined ? undefined : timingWith(this.#timing, reset).watchdogMs;
    const leastS = (reset.kind === 'watchdog' ? reset.leastS : undefined) ?? 1;
    const least = leastS > 1 && { minTimeoutMs: leastS * 1_000 };
    return { kind: 'watchdog', ...(timeoutMs === undefined ? {} : { timeoutMs }), ...least, ...why };
  }

  /** True if a group that requires this fencing may run here. */
  isEnoughFor(fence: 'guard' | 'watchdog'): boolean {
    const { kind, problem } = this.report();
    return problem === undefined && (fence === 'guard' || kind === 'watchdog');
  }
}
