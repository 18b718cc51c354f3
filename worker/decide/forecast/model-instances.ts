/**
 * The everywhere groups of a model agent. It starts and stops them as ordered, and restarts them in its update slot.
 */

import { isServed } from '../../../messages/takeover.ts';
import type { GroupConfig } from '../../../schemas/document/config.ts';
import type { EverywhereOrder, Reply } from '../../../schemas/wire/reply.ts';
import type { GroupReport } from '../../../schemas/wire/report.ts';
import { changedMembers } from '../documents/members.ts';
import type { NodeLive } from '../model/state.ts';
import type { ActionTimes } from './interruptions.ts';
import type { Preconditions } from './preconditions.ts';

type Resources = GroupConfig['resources'];

interface Instance {
  readonly state: GroupReport['state'];
  /** The running declaration; undefined if it is from an earlier document. */
  readonly declared: Resources | undefined;
  readonly revision: number | undefined;
  readonly restarts: number;
  readonly waits: boolean;
  /** When the start ends; null if the instance is not starting. */
  readonly endsAt: number | null;
}

export class ModelInstances {
  readonly #instances = new Map<string, Instance>();
  readonly #wanted: Map<string, Resources>;
  readonly #times: ActionTimes;
  readonly #preconditions: Preconditions;
  readonly #unreported = new Set<string>();
  #orders: readonly EverywhereOrder[] = [];

  /** @param declared the resources of each group, as the node knows them. */
  constructor(
    reported: NodeLive['instances'],
    declared: ReadonlyMap<string, Resources>,
    times: ActionTimes,
    preconditions: Preconditions,
  ) {
    this.#times = times;
    this.#preconditions = preconditions;
    this.#wanted = new Map(declared);
    for (const [group, { state, revision, restarts = 0, waits = false }] of Object.entries(reported ?? {})) {
      const isUp = state === 'starting' || isServed(state);
      this.#instances.set(group, {
        state: isUp ? 'running' : state,
        revision,
        restarts,
        waits,
        endsAt: null,
        declared: waits || !isUp ? undefined : declared.get(group),
      });
    }
  }

  get busy(): boolean {
    return this.#unreported.size > 0 || [...this.#instances.values()].some(({ endsAt }) => endsAt !== null);
  }

  /** When the next start is over. */
  get due(): number {
    return Math.min(...[...this.#instances.values()].map(({ endsAt }) => endsAt ?? Number.POSITIVE_INFINITY));
  }

  /** The groups that this node serves. */
  get serving(): readonly string[] {
    return [...this.#instances].flatMap(([group, { state }]) => (isServed(state) ? [group] : []));
  }

  reports(now: number): GroupReport[] {
    for (const [group, one] of this.#instances)
      if (one.endsAt !== null && one.endsAt <= now) this.#set(group, { ...one, state: 'running', endsAt: null });
    return [...this.#unreported].flatMap((group): GroupReport[] => {
      const one = this.#instances.get(group);
      if (one === undefined) return [];
      const { state, revision, restarts, waits } = one;
      const reported = { group, epoch: 0, state, forMs: 0, resources: [], restarts };
      return [{ ...reported, ...(revision === undefined ? {} : { revision }), ...(waits ? { waits } : {}) }];
    });
  }

  answered({ config, everywhere }: Reply, reported: readonly GroupReport[], now: number): void {
    for (const { group, epoch } of reported) if (epoch === 0) this.#unreported.delete(group);
    if (config !== undefined) {
      this.#wanted.clear();
      for (const group of config.groups) if (group.everywhere === true) this.#wanted.set(group.name, group.resources);
    }
    this.#orders = everywhere ?? this.#orders;
    for (const order of this.#orders) this.#follow(order, config?.revision, now);
  }

  #follow({ group, order, turn, restart }: EverywhereOrder, newest: number | undefined, now: number): void {
    const wanted = this.#wanted.get(group);
    const is = this.#instances.get(group);
    const revision = newest ?? is?.revision;
    if (order === 'pause') return;
    if (order === 'stop' || wanted === undefined || this.#preconditions.refuses(group)) {
      if (is?.state === 'stopped' && is.revision === revision) return;
      const restarts = is?.restarts ?? 0;
      this.#set(group, { state: 'stopped', declared: undefined, revision, restarts, waits: false, endsAt: null });
      return;
    }
    const { count = 0 } = restart ?? {};
    const isUp = is !== undefined && is.state !== 'stopped' && is.state !== 'failed' && is.state !== 'held';
    const isSame = is?.declared !== undefined && changedMembers(is.declared, wanted).size === 0;
    const isBehind = !isSame || (is?.restarts ?? 0) < count;
    if (isUp && isBehind && !turn) {
      if (!is.waits) this.#set(group, { ...is, waits: true });
      return;
    }
    if (isUp && !isBehind) {
      if (is.waits || is.revision !== revision) this.#set(group, { ...is, waits: false, revision });
      return;
    }
    const endsAt = now + Math.max(1, this.#times.starts(group, wanted).ms);
    this.#set(group, { state: 'starting', declared: wanted, revision, restarts: count, waits: false, endsAt });
  }

  #set(group: string, instance: Instance): void {
    this.#instances.set(group, instance);
    this.#unreported.add(group);
  }
}
