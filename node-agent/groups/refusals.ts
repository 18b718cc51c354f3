/** The groups that this node refuses, because of its policy, missing software, a blocker or an orphan. */

import { ANY_START } from '../../messages/refusals.ts';
import { MAX_GROUPS } from '../../schemas/limits.ts';
import { blocking, type NodeCondition, toCondition, toList, truncateReasons } from '../../schemas/wire/conditions.ts';
import type { Refusal } from '../../schemas/wire/report.ts';
import type { OrphanTolerance } from '../leases/index.ts';
import type { Blockers } from './blockers.ts';
import type { GroupsDeps } from './deps.ts';
import type { Group } from './group.ts';

/** Total characters of the refusals, which must fit into one report beside the leases. */
const MAX_REASONS = 40_000;
const MAX_REASON = 1_000;

export interface RefusalsOptions extends Pick<GroupsDeps, 'epochOf' | 'tolerance'> {
  readonly groups: () => readonly Group[];
  /** The newest configuration is in force. */
  readonly isInForce: () => boolean;
  /** Problems with the policy itself. @param groups the names that groups have taken. */
  readonly notice: (groups: readonly string[]) => readonly Refusal[];
  readonly blockers: Pick<Blockers, 'ofNode' | 'conditions' | 'isComplete'>;
}

export class Refusals {
  readonly #options: RefusalsOptions;
  /** By group: the refusals from its plan. */
  #planned = new Map<string, readonly Refusal[]>();
  /** By group: why it could not be stopped. */
  readonly #stuck = new Map<string, string>();
  /** True once this agent has probed every group that it may have to start. */
  #hasProbed = false;

  constructor(options: RefusalsOptions) {
    this.#options = options;
  }

  /** Replaces all planned refusals with those of these plans. */
  plan(planned: Iterable<readonly [string, { readonly refusals: readonly Refusal[] }]>): void {
    this.#planned = new Map([...planned].map(([name, { refusals }]) => [name, refusals]));
  }

  replan(name: string, refusals: readonly Refusal[]): void {
    this.#planned.set(name, refusals);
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
    const { groups, epochOf, tolerance, notice, blockers } = this.#options;
    // a stuck group loses any lease that it still had
    const stuck = [...this.#stuck].map(([group, reason]) =>
      blocking('orphan', group, group, `runs here without a lease and is not stopped yet: ${reason}`),
    );
    // one reason is enough to keep a group off this node
    const first = [...this.#planned.values()].flatMap((refusals) => refusals.slice(0, 1));
    const unleased = groups()
      // an orphan that may turn out to be legitimate is no reason to refuse the group
      .filter(({ name }) => !this.#stuck.has(name) && epochOf(name) === undefined && !mayBeLegitimate(tolerance(name)))
      .flatMap((group) =>
        group.unleased.slice(0, 1).map((one) => blocking('orphan', group.name, one.resource, one.reason)),
      );
    const names = groups().map(({ name }) => name);
    const planned = [...notice(names), ...first].map((refusal) => toCondition(refusal, 'refusals'));
    const conditions = [...this.#nodeUnavailable(names), ...planned, ...stuck, ...unleased, ...blockers.conditions];
    return cutToFit(toList(conditions, 'refusals'));
  }

  /**
   * The refusals to report; undefined if not known yet. A starting agent must not report an empty list before it has
   * probed every group, or the coordinator would clear the refusals that it has stored.
   */
  get toReport(): readonly Refusal[] | undefined {
    const refusals = this.all;
    this.#hasProbed ||= this.#isAllProbed();
    return this.#hasProbed || refusals.length > 0 ? refusals : undefined;
  }

  get transient(): Refusal[] {
    return cutToFit(toList(this.#options.blockers.conditions, 'hindered'));
  }

  /** True if every group is known to run here, or has been probed for blockers. */
  #isAllProbed(): boolean {
    const { groups, isInForce, epochOf, blockers } = this.#options;
    if (!isInForce()) return false;
    const isKnown = ({ name, isDown, orphans }: Group) => isDown || orphans.length > 0 || epochOf(name) !== undefined;
    return groups().every(isKnown) && blockers.isComplete;
  }

  /** Uses a name that no group has, so that running groups stay. Listed before the refusals with the same cause. */
  #nodeUnavailable(groups: readonly string[]): NodeCondition[] {
    const reason = this.#options.blockers.ofNode;
    if (reason === undefined) return [];
    const { group, resource } = ANY_START;
    return [blocking('node-unavailable', groups.includes(group) ? `${group}.group` : group, resource, reason)];
  }
}

/** Truncates refusals to fit into one report beside the leases. */
function cutToFit(refusals: readonly Refusal[]): Refusal[] {
  return truncateReasons(refusals.slice(0, MAX_GROUPS), MAX_REASONS, MAX_REASON);
}

function mayBeLegitimate(tolerance: OrphanTolerance | undefined): boolean {
  return tolerance === 'unowned' || tolerance === 'no-reply';
}
