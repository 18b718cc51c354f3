/** Periodically plans refused groups again, and returns stopped units that no group names to systemd. */

import type { NodeConfig, NodeGroup } from '../../schemas/wire/reply.ts';
import { type Timer, textOf } from '../system/index.ts';
import type { ConfigQueue } from './config-queue.ts';
import type { GroupsDeps } from './deps.ts';
import { type GroupPlan, unitsOf } from './plan.ts';
import type { Planner } from './planner.ts';
import type { Refusals } from './refusals.ts';

const REVIEW_MS = 10_000;

interface ReviewDeps extends Pick<GroupsDeps, 'machine' | 'log'> {
  readonly queue: ConfigQueue;
  readonly planner: Planner;
  readonly refusals: Refusals;
  config(): NodeConfig | undefined;
  /** The everywhere groups in force, which may be older than the configuration. */
  everywhere(): readonly NodeGroup[];
  replan(group: NodeGroup, plan: GroupPlan, config: NodeConfig): Promise<void>;
  /** The refusals of a group have changed. */
  onChange(): void;
}

export class Review {
  readonly #deps: ReviewDeps;
  #timer: Timer | undefined;

  constructor(deps: ReviewDeps) {
    this.#deps = deps;
  }

  /** Releases the units now. A review follows while a refusal or an unreleased unit remains. */
  async schedule(config: NodeConfig): Promise<void> {
    const { machine, log, queue, refusals, everywhere } = this.#deps;
    this.cancel();
    const allReleased = await machine
      .releaseUnits(unitsOf([...config.groups, ...everywhere()]))
      .catch((error: unknown) => {
        log.warn(`units that are no longer configured could not be released: ${textOf(error)}`);
        return false;
      });
    if (allReleased && config.groups.every(({ name }) => refusals.of(name).length === 0)) return;
    const enqueue = () => queue.run(() => this.#review(config), 'refusals could not be reviewed');
    this.#timer = machine.clock.setTimeout(enqueue, REVIEW_MS).unref();
  }

  cancel(): void {
    this.#deps.machine.clock.clear(this.#timer);
  }

  /** The cause of a refusal, such as a missing agent or an enabled unit, may have been repaired. */
  async #review(config: NodeConfig): Promise<void> {
    const { planner, refusals, replan, onChange } = this.#deps;
    if (config !== this.#deps.config()) return;
    const refused = config.groups.filter(({ name }) => refusals.of(name).length > 0);
    const plans = refused.length === 0 ? undefined : await planner.plan(refused);
    let changed = false;
    for (const group of refused) {
      const plan = plans?.get(group.name);
      if (plan === undefined || JSON.stringify(plan.refusals) === JSON.stringify(refusals.of(group.name))) continue;
      changed = true;
      await replan(group, plan, config);
    }
    if (changed) onChange();
    await this.schedule(config);
  }
}
