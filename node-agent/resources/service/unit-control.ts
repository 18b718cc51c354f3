/** Orders and awaits changes of one unit, by systemd and by its cgroups. */

import { OPERATION_TIMES } from '../../../schemas/limits.ts';
import type { DeclaredTimes } from '../../../schemas/resources/index.ts';
import { type Activity, aborted, anySignal, type Cgroup, type Systemd, type UnitState } from '../../system/index.ts';
import { AGENT_UNIT } from './drop-in.ts';
import { isDown, isUp } from './state.ts';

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
    const judge = (state: Activity) => {
      if (condition(state)) resolve(state);
    };
    const look = () => void this.#systemd.activity(this.#unit).then(judge).catch(reject);
    const unwatch = this.#systemd.watch(this.#unit, (news) => (news === 'lost' ? look() : judge(news)));
    look();
    try {
      return await Promise.race([promise, aborted(signal)]);
    } finally {
      unwatch();
    }
  }

  /**
   * Orders the unit's stop. By the drop-in's `Before=` that waits for the agent's own stop. While the agent or the whole machine is being stopped, the
   * agent would wait for itself, so systemd is told not to wait.
   */
  async stop(): Promise<void> {
    const agent = await this.#systemd.activity(AGENT_UNIT);
    const alone = agent.active === 'deactivating' || (await this.#systemd.isStopping());
    await this.#systemd.enqueue('StopUnit', this.#unit, alone ? 'ignore-dependencies' : 'replace');
  }

  /** Has systemd begin to stop the unit, and removes the job: it would hold up the start of the next agent. The stop goes on without it. */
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

/** Of all processes. */
export function namesOf(cgroups: readonly Cgroup[]): string {
  return cgroups.flatMap((cgroup) => cgroup.processNames()).join(', ');
}

// How long a start or a stop of a unit may take: as long as the document says; else as long as systemd lets it. Its
// time-out is the unit's own, which the unit may extend while it goes on (EXTEND_TIMEOUT_USEC=) or have none of, as a
// database that recovers does.

/** Between two looks at a unit that takes its time. */
const LOOK_MS = 2_000;
/** A time-out of the unit is systemd's to judge; what only waits for its turn there is not waited for much longer. */
const AFTER_SYSTEMD_MS = 2_000;

export interface Patience {
  /** Of the document. */
  readonly declaredMs: number | undefined;
  /** How long it may wait for its turn. */
  readonly queuedMs: number;
}

export function patienceOf(what: 'start' | 'stop', declared: DeclaredTimes, unit: UnitState): Patience {
  const [declaredMs, ownMs, otherwiseMs] =
    what === 'start'
      ? [declared.startMs, unit.startTimeoutMs, OPERATION_TIMES.service.startMs]
      : [declared.stopMs, unit.stopTimeoutMs, OPERATION_TIMES.service.stopMs];
  return { declaredMs, queuedMs: Number.isFinite(ownMs) && ownMs > 0 ? ownMs + AFTER_SYSTEMD_MS : otherwiseMs };
}

/**
 * Gives an action a signal that comes when its time is over, or with `calledOff`.
 * @param look reads the unit, now and then.
 */
export async function patiently<T>(
  { declaredMs, queuedMs }: Patience,
  calledOff: AbortSignal,
  look: () => Promise<UnitState>,
  action: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const over = new AbortController();
  const beganAt = performance.now();
  const judge = ({ active }: UnitState) => {
    const isUnderWay = !isUp(active) && !isDown(active);
    if (declaredMs === undefined && !isUnderWay && performance.now() - beganAt >= queuedMs) over.abort();
  };
  // without an answer the next look judges
  const timer = setInterval(() => void look().then(judge, () => undefined), Math.min(LOOK_MS, queuedMs));
  const limits = declaredMs === undefined ? [] : [AbortSignal.timeout(declaredMs)];
  try {
    return await action(anySignal([calledOff, over.signal, ...limits]));
  } finally {
    clearInterval(timer);
    // releases the listeners that the action left on its signal
    over.abort();
  }
}
