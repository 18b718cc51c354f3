/** Requests and awaits state changes of one unit, through systemd and through its cgroups. */

import { OPERATION_TIMES } from '../../../schemas/limits.ts';
import type { DeclaredTimes } from '../../../schemas/resources/index.ts';
import { type Activity, aborted, anySignal, type Cgroup, type Systemd, type UnitState } from '../../system/index.ts';
import { AGENT_UNIT } from './drop-in.ts';
import { isDown, isEndingByItself, isUp } from './state.ts';

const KILL_AGAIN_MS = 50;

export class UnitControl {
  readonly #systemd: Systemd;
  readonly #unit: string;

  constructor(systemd: Systemd, unit: string) {
    this.#systemd = systemd;
    this.#unit = unit;
  }

  /** Waits for a state of the unit. @returns it; undefined if the signal came first. */
  async until(condition: (state: Activity) => boolean, signal: AbortSignal): Promise<Activity | undefined> {
    const { promise, resolve, reject } = Promise.withResolvers<Activity | undefined>();
    const check = (state: Activity) => {
      if (condition(state)) resolve(state);
    };
    const poll = () => void this.#systemd.activity(this.#unit).then(check).catch(reject);
    const unwatch = this.#systemd.watch(this.#unit, (event) => (event === 'lost' ? poll() : check(event)));
    poll();
    try {
      return await Promise.race([promise, aborted(signal)]);
    } finally {
      unwatch();
    }
  }

  /** True if a stop is queued or under way, and is not part of a restart. */
  async isStopping(state: Pick<Activity, 'active' | 'job'>): Promise<boolean> {
    return state.job ? this.#systemd.hasStopJob(this.#unit) : isEndingByItself(state);
  }

  /**
   * Queues a stop job, which the drop-in's `Before=` orders after the agent's own stop. While the agent or the machine
   * is stopping, the agent would wait for itself, so dependencies are then ignored.
   */
  async stop(): Promise<void> {
    const agent = await this.#systemd.activity(AGENT_UNIT);
    const isShuttingDown = agent.active === 'deactivating' || (await this.#systemd.isStopping());
    await this.#systemd.enqueue('StopUnit', this.#unit, isShuttingDown ? 'ignore-dependencies' : 'replace');
  }

  /** Begins the stop, then cancels the job, which would block the next agent's start. The stop itself continues. */
  async beginStop(signal: AbortSignal): Promise<void> {
    const { active } = await this.#systemd.activity(this.#unit);
    if (active !== 'deactivating') await this.stop();
    await this.until((now) => now.active === 'deactivating' || (isDown(now.active) && !now.job), signal);
    await this.#systemd.cancelJob(this.#unit);
  }
}

/** Kills until nothing is left, as systemd may start the next command. @returns a cgroup that still has processes when the signal comes; undefined: none. */
export async function killAll(cgroups: readonly Cgroup[], signal: AbortSignal): Promise<Cgroup | undefined> {
  for (;;) {
    let left: Cgroup | undefined;
    for (const cgroup of cgroups) {
      cgroup.killNow();
      if (!(await cgroup.waitEmpty(KILL_AGAIN_MS, signal))) left = cgroup;
    }
    if (left === undefined || signal.aborted) return left;
  }
}

/** The names of all processes in the cgroups. */
export function namesOf(cgroups: readonly Cgroup[]): string {
  return cgroups.flatMap((cgroup) => cgroup.processNames()).join(', ');
}

// The timeout of a start or stop comes from the document, or else from systemd. A unit may extend systemd's timeout
// (EXTEND_TIMEOUT_USEC=) or disable it, as a recovering database does.

/** Polling interval during a slow start or stop. */
const POLL_MS = 2_000;
/** systemd enforces the unit's timeout. A job that is still queued is abandoned this much later. */
const AFTER_SYSTEMD_MS = 2_000;

export interface JobTimeout {
  /** The timeout in the document. */
  readonly declaredMs: number | undefined;
  /** How long the job may stay queued. */
  readonly queuedMs: number;
}

export function jobTimeoutOf(what: 'start' | 'stop', declared: DeclaredTimes, unit: UnitState): JobTimeout {
  const [declaredMs, ownMs, defaultMs] =
    what === 'start'
      ? [declared.startMs, unit.startTimeoutMs, OPERATION_TIMES.service.startMs]
      : [declared.stopMs, unit.stopTimeoutMs, OPERATION_TIMES.service.stopMs];
  return { declaredMs, queuedMs: Number.isFinite(ownMs) && ownMs > 0 ? ownMs + AFTER_SYSTEMD_MS : defaultMs };
}

/**
 * Runs an action with a signal that fires on timeout, or with `cancelled`.
 * @param poll reads the unit's state; called periodically.
 */
export async function withJobTimeout<T>(
  { declaredMs, queuedMs }: JobTimeout,
  cancelled: AbortSignal,
  poll: () => Promise<UnitState>,
  action: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const expiry = new AbortController();
  const beganAt = performance.now();
  const check = ({ active }: UnitState) => {
    const isUnderWay = !isUp(active) && !isDown(active);
    if (declaredMs === undefined && !isUnderWay && performance.now() - beganAt >= queuedMs) expiry.abort();
  };
  // if systemd does not reply, the next poll decides
  const timer = setInterval(() => void poll().then(check, () => undefined), Math.min(POLL_MS, queuedMs));
  const limits = declaredMs === undefined ? [] : [AbortSignal.timeout(declaredMs)];
  try {
    return await action(anySignal([cancelled, expiry.signal, ...limits]));
  } finally {
    clearInterval(timer);
    // releases the listeners that the action left on its signal
    expiry.abort();
  }
}
