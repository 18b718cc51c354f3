/** The groups that this node refuses, because of its policy, missing software, a blocker or an orphan. */

import { ANY_START } from '../../messages/refusals.ts';
import { MAX_GROUPS } from '../../schemas/limits.ts';
import { blocking, type NodeCondition, toCondition, toList, truncateReasons } from '../../schemas/wire/conditions.ts';
import type { NodeConfig, NodeGroup } from '../../schemas/wire/reply.ts';
import type { Refusal } from '../../schemas/wire/report.ts';
import type { StrayTolerance } from '../leases/index.ts';
import { type Clock, type Log, type Timer, textOf } from '../system/index.ts';
import type { Group } from './group.ts';
import type { GroupMachine } from './machine.ts';
import type { Obstacles } from './obstacles.ts';
import { type GroupPlan, unitsOf } from './plan.ts';

/** Total characters of the refusals, which must fit into one report beside the leases. */
const MAX_REASONS = 40_000;
const MAX_REASON = 1_000;

export interface RefusalsOptions {
  readonly groups: () => readonly Group[];
  /** The newest configuration is in force. */
  readonly isInForce: () => boolean;
  /** Epoch under which the group is to run here, if there is one. */
  readonly epochOf: (group: string) => number | undefined;
  readonly tolerance: (group: string) => StrayTolerance | undefined;
  /** Problems with the policy itself. @param groups the names that groups have taken. */
  readonly notice: (groups: readonly string[]) => readonly Refusal[];
  readonly obstacles: Pick<Obstacles, 'ofNode' | 'conditions' | 'isComplete'>;
}

export class Refusals {
  readonly #options: RefusalsOptions;
  /** By group: the refusals from its plan. */
  #planned: ReadonlyMap<string, readonly Refusal[]> = new Map();
  /** By group: why it could not be stopped. */
  readonly #stuck = new Map<string, string>();
  /** True once this agent has probed every group that it may have to start. */
  #hasLooked = false;

  constructor(options: RefusalsOptions) {
    this.#options = options;
  }

  /** Replaces all planned refusals with those of these plans. */
  plan(planned: Iterable<readonly [string, { readonly refusals: readonly Refusal[] }]>): void {
    this.#planned = new Map([...planned].map(([name, { refusals }]) => [name, refusals]));
  }

  planAnew(name: string, refusals: readonly Refusal[]): void {
    this.#planned = new Map(this.#planned).set(name, refusals);
  }

  isPlanned(name: string): boolean {
    return this.#planned.has(name);
  }

  /** The refusals that follow from the policy and the installed software. */
  of(name: string): readonly Refusal[] {
    return this.#planned.get(name) ?? [];
  }

  /** @returns false if this reason is already recorded. */
  stuck(name: string, reason: string): boolean {
    if (this.#stuck.get(name) === reason) return false;
    this.#stuck.set(name, reason);
    return true;
  }

  /** The group is completely down. @returns whether it had been stuck. */
  settled(name: string): boolean {
    return this.#stuck.delete(name);
  }

  get all(): Refusal[] {
    const { groups, epochOf, tolerance, notice, obstacles } = this.#options;
    // a stuck group loses any lease that it still had
    const stuck = [...this.#stuck].map(([group, reason]) =>
      blocking('orphan', group, group, `runs here without a lease and is not stopped yet: ${reason}`),
    );
    // one reason is enough to keep a group off this node
    const first = [...this.#planned.values()].flatMap((refusals) => refusals.slice(0, 1));
    const unleased = groups()
      // an orphan that may turn out to be legitimate is no reason to refuse the group
      .filter(({ name }) => !this.#stuck.has(name) && epochOf(name) === undefined && !isMaybeRight(tolerance(name)))
      .flatMap((group) =>
        group.unleased.slice(0, 1).map((one) => blocking('orphan', group.name, one.resource, one.reason)),
      );
    const names = groups().map(({ name }) => name);
    const planned = [...notice(names), ...first].map((refusal) => toCondition(refusal, 'refusals'));
    const conditions = [...this.#couldStartNothing(names), ...planned, ...stuck, ...unleased, ...obstacles.conditions];
    return cutToFit(toList(conditions, 'refusals'));
  }

  /**
   * The refusals to report; undefined if not known yet. A starting agent must not report an empty list before it has
   * probed every group, or the coordinator would clear the refusals that it has stored.
   */
  get toTell(): readonly Refusal[] | undefined {
    const refusals = this.all;
    this.#hasLooked ||= this.#isLookedAt();
    return this.#hasLooked || refusals.length > 0 ? refusals : undefined;
  }

  get transient(): Refusal[] {
    return cutToFit(toList(this.#options.obstacles.conditions, 'hindered'));
  }

  /** True if every group is known to run here, or has been probed for blockers. */
  #isLookedAt(): boolean {
    const { groups, isInForce, epochOf, obstacles } = this.#options;
    if (!isInForce()) return false;
    const isKnown = ({ name, isDown, strays }: Group) => isDown || strays.length > 0 || epochOf(name) !== undefined;
    return groups().every(isKnown) && obstacles.isComplete;
  }

  /** Uses a name that no group has, so that running groups stay. Listed before the refusals with the same cause. */
  #couldStartNothing(groups: readonly string[]): NodeCondition[] {
    const reason = this.#options.obstacles.ofNode;
    if (reason === undefined) return [];
    const { group, resource } = ANY_START;
    return [blocking('node-unavailable', groups.includes(group) ? `${group}.group` : group, resource, reason)];
  }
}

/** Truncates refusals to fit into one report beside the leases. */
function cutToFit(refusals: readonly Refusal[]): Refusal[] {
  return truncateReasons(refusals.slice(0, MAX_GROUPS), MAX_REASONS, MAX_REASON);
}

function isMaybeRight(tolerance: StrayTolerance | undefined): boolean {
  return tolerance === 'unowned' || tolerance === 'unheard';
}

// The periodic review plans refused groups again, because an administrator may have fixed the cause, such as a missing
// agent or an enabled unit. It also returns units that no group names any more to systemd, once they are down.

export const LOOK_AGAIN_MS = 10_000;

interface ReviewOptions {
  readonly clock: Clock;
  readonly log: Log;
  readonly releaseUnits: GroupMachine['releaseUnits'];
  /** The everywhere groups in force, which may be from an earlier configuration. */
  readonly everywhere: () => readonly NodeGroup[];
  readonly refusals: Pick<Refusals, 'of' | 'planAnew'>;
  readonly plan: (groups: readonly NodeGroup[]) => Promise<ReadonlyMap<string, GroupPlan>>;
  /** Applies a group's changed plan. */
  readonly take: (group: NodeGroup, plan: GroupPlan, config: NodeConfig) => Promise<void>;
  /** Runs the work when no configuration is being applied. */
  readonly inTurn: (work: () => Promise<void>) => void;
  readonly isInForce: (config: NodeConfig) => boolean;
  readonly onChange: () => void;
}

export class Review {
  readonly #options: ReviewOptions;
  #timer: Timer | undefined;

  constructor(options: ReviewOptions) {
    this.#options = options;
  }

  end(): void {
    this.#options.clock.clear(this.#timer);
  }

  /** Settles after an attempt to release the units. */
  async begin(config: NodeConfig): Promise<void> {
    const { clock, log, releaseUnits, everywhere, refusals, inTurn } = this.#options;
    this.end();
    const givenBack = await releaseUnits(unitsOf([...config.groups, ...everywhere()])).catch((error: unknown) => {
      log.warn(`units that are no longer configured could not be released: ${textOf(error)}`);
      return false;
    });
    if (givenBack && config.groups.every(({ name }) => refusals.of(name).length === 0)) return;
    this.#timer = clock.setTimeout(() => inTurn(() => this.#look(config)), LOOK_AGAIN_MS).unref();
  }

  async #look(config: NodeConfig): Promise<void> {
    const { refusals, plan, take, isInForce, onChange } = this.#options;
    if (!isInForce(config)) return;
    const refused = config.groups.filter(({ name }) => refusals.of(name).length > 0);
    const plans = refused.length === 0 ? undefined : await plan(refused);
    let changed = false;
    for (const group of refused) {
      const next = plans?.get(group.name);
      if (next === undefined || JSON.stringify(next.refusals) === JSON.stringify(refusals.of(group.name))) continue;
      changed = true;
      refusals.planAnew(group.name, next.refusals);
      await take(group, next, config);
    }
    if (changed) onChange();
    await this.begin(config);
  }
}
