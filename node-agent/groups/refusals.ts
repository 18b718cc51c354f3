/** What this node will not run: by its policy, by what is installed, for an obstacle, or because something of it is not stopped here yet. */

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

/** Of all refusals together, characters: they must fit into one report beside the leases. */
const MAX_REASONS = 40_000;
const MAX_REASON = 1_000;

export interface RefusalsOptions {
  readonly groups: () => readonly Group[];
  /** The newest configuration is in force. */
  readonly isInForce: () => boolean;
  /** Epoch under which the group is to run here, if there is one. */
  readonly epochOf: (group: string) => number | undefined;
  readonly tolerance: (group: string) => StrayTolerance | undefined;
  /** What is wrong with the policy itself. @param groups names that mean a group. */
  readonly notice: (groups: readonly string[]) => readonly Refusal[];
  readonly obstacles: Pick<Obstacles, 'ofNode' | 'conditions' | 'isComplete'>;
}

export class Refusals {
  readonly #options: RefusalsOptions;
  /** By group, as it was planned. */
  #planned: ReadonlyMap<string, readonly Refusal[]> = new Map();
  /** By group, what could not be stopped. */
  readonly #stuck = new Map<string, string>();
  /** Whether this agent has examined, since it began, every group that it may have to start. */
  #hasLooked = false;

  constructor(options: RefusalsOptions) {
    this.#options = options;
  }

  /** What the plans of these groups say; of all others nothing is known any more. */
  plan(planned: Iterable<readonly [string, { readonly refusals: readonly Refusal[] }]>): void {
    this.#planned = new Map([...planned].map(([name, { refusals }]) => [name, refusals]));
  }

  planAnew(name: string, refusals: readonly Refusal[]): void {
    this.#planned = new Map(this.#planned).set(name, refusals);
  }

  isPlanned(name: string): boolean {
    return this.#planned.has(name);
  }

  /** By policy, and by what is installed. */
  of(name: string): readonly Refusal[] {
    return this.#planned.get(name) ?? [];
  }

  /** @returns false where that is known. */
  stuck(name: string, reason: string): boolean {
    if (this.#stuck.get(name) === reason) return false;
    this.#stuck.set(name, reason);
    return true;
  }

  /** Nothing of the group is here any more. @returns whether something was. */
  settled(name: string): boolean {
    return this.#stuck.delete(name);
  }

  get all(): Refusal[] {
    const { groups, epochOf, tolerance, notice, obstacles } = this.#options;
    // whatever of a lease there still was is lost with it
    const stuck = [...this.#stuck].map(([group, reason]) =>
      blocking('orphan', group, group, `runs here without a lease and is not stopped yet: ${reason}`),
    );
    // one reason for each group is enough to keep it away
    const first = [...this.#planned.values()].flatMap((refusals) => refusals.slice(0, 1));
    const unleased = groups()
      // what may be right is no reason to keep away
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
   * Those to report. Undefined: not known yet. An agent that has just started must not report an empty list before it has examined every
   * group, or the coordinator would take back what it knows.
   */
  get toTell(): readonly Refusal[] | undefined {
    const refusals = this.all;
    this.#hasLooked ||= this.#isLookedAt();
    return this.#hasLooked || refusals.length > 0 ? refusals : undefined;
  }

  get transient(): Refusal[] {
    return cutToFit(toList(this.#options.obstacles.conditions, 'hindered'));
  }

  /** What runs here is known, and of each other group whether it could be started. */
  #isLookedAt(): boolean {
    const { groups, isInForce, epochOf, obstacles } = this.#options;
    if (!isInForce()) return false;
    const isKnown = ({ name, isDown, strays }: Group) => isDown || strays.length > 0 || epochOf(name) !== undefined;
    return groups().every(isKnown) && obstacles.isComplete;
  }

  /** Of a group that there is not: what runs here goes on, and is refused by nobody. Before all that is refused for the same reason. */
  #couldStartNothing(groups: readonly string[]): NodeCondition[] {
    const reason = this.#options.obstacles.ofNode;
    if (reason === undefined) return [];
    const { group, resource } = ANY_START;
    return [blocking('node-unavailable', groups.includes(group) ? `${group}.group` : group, resource, reason)];
  }
}

/** So that they fit into one report beside the leases. */
function cutToFit(refusals: readonly Refusal[]): Refusal[] {
  return truncateReasons(refusals.slice(0, MAX_GROUPS), MAX_REASONS, MAX_REASON);
}

function isMaybeRight(tolerance: StrayTolerance | undefined): boolean {
  return tolerance === 'unowned' || tolerance === 'unheard';
}

// What is looked at again until it is settled: an administrator may have mended what keeps a group from running here,
// such as a missing agent or an enabled unit; and systemd gets units back that no group names any more, once they are
// down.

export const LOOK_AGAIN_MS = 10_000;

interface ReviewOptions {
  readonly clock: Clock;
  readonly log: Log;
  readonly releaseUnits: GroupMachine['releaseUnits'];
  /** What runs here without a lease, which may be by an earlier configuration. */
  readonly everywhere: () => readonly NodeGroup[];
  readonly refusals: Pick<Refusals, 'of' | 'planAnew'>;
  readonly plan: (groups: readonly NodeGroup[]) => Promise<ReadonlyMap<string, GroupPlan>>;
  /** A group may have another plan than before. */
  readonly take: (group: NodeGroup, plan: GroupPlan, config: NodeConfig) => Promise<void>;
  /** Does the work when no configuration is being put in force. */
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

  /** Settles when units were given back, as far as they could be. */
  async begin(config: NodeConfig): Promise<void> {
    const { clock, log, releaseUnits, everywhere, refusals, inTurn } = this.#options;
    this.end();
    const givenBack = await releaseUnits(unitsOf([...config.groups, ...everywhere()])).catch((error: unknown) => {
      log.warn(`units that are not named any more could not be given back: ${textOf(error)}`);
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
