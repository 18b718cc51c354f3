/** Orders and awaits changes of one unit, by systemd and by its cgroups. */
import { type Activity, aborted, type Cgroup, type Systemd } from '../../system/index.ts';
import { AGENT_UNIT } from './drop-in.ts';
import { isDown } from './state.ts';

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
