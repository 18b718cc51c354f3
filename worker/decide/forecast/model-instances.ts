/** What a node of a forecast does with groups that run everywhere: it starts and stops them by its orders, and takes down what runs in its turn. */

import { isServed } from '../../../messages/takeover.ts';
import type { GroupConfig } from '../../../schemas/document/config.ts';
import type { EverywhereOrder, Reply } from '../../../schemas/wire/reply.ts';
import type { GroupReport } from '../../../schemas/wire/report.ts';
import { changedMembers } from '../documents/members.ts';
import type { NodeLive } from '../model/state.ts';
import type { ActionTimes } from './interruptions.ts';
import type { Obstacles } from './obstacles.ts';

type Resources = GroupConfig['resources'];

interface Instance {
  readonly state: GroupReport['state'];
  /** What runs; undefined: by an earlier document than the one in force. */
  readonly declared: Resources | undefined;
  readonly revision: number | undefined;
  readonly restarts: number;
  readonly waits: boolean;
  /** When its start is over; null: it is. */
  readonly endsAt: number | null;
}

export class ModelInstances {
  readonly #instances = new Map<string, Instance>();
  readonly #wanted: Map<string, Resources>;
  readonly #times: ActionTimes;
  readonly #obstacles: Obstacles;
  readonly #news = new Set<string>();
  #orders: readonly EverywhereOrder[] = [];

  /** @param declared of each group, as the node knows it. */
  constructor(
    told: NodeLive['instances'],
    declared: ReadonlyMap<string, Resources>,
    { times, obstacles }: { readonly times: ActionTimes; readonly obstacles: Obstacles },
  ) {
    this.#times = times;
    this.#obstacles = obstacles;
    this.#wanted = new Map(declared);
    for (const [group, { state, revision, restarts = 0, waits = false }] of Object.entries(told ?? {})) {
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
    return this.#news.size > 0 || [...this.#instances.values()].some(({ endsAt }) => endsAt !== null);
  }

  /** When the next start is over. */
  get due(): number {
    return Math.min(...[...this.#instances.values()].map(({ endsAt }) => endsAt ?? Number.POSITIVE_INFINITY));
  }

  /** The groups that it serves. */
  get serving(): readonly string[] {
    return [...this.#instances].flatMap(([group, { state }]) => (isServed(state) ? [group] : []));
  }

  reports(now: number): GroupReport[] {
    for (const [group, one] of this.#instances)
      if (one.endsAt !== null && one.endsAt <= now) this.#set(group, { ...one, state: 'running', endsAt: null });
    return [...this.#news].flatMap((group): GroupReport[] => {
      const one = this.#instances.get(group);
      if (one === undefined) return [];
      const { state, revision, restarts, waits } = one;
      const told = { group, epoch: 0, state, forMs: 0, resources: [], restarts };
      return [{ ...told, ...(revision === undefined ? {} : { revision }), ...(waits ? { waits } : {}) }];
    });
  }

  answered({ config, everywhere }: Reply, told: readonly GroupReport[], now: number): void {
    for (const { group, epoch } of told) if (epoch === 0) this.#news.delete(group);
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
    if (order === 'stop' || wanted === undefined || this.#obstacles.refuses(group)) {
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
    this.#news.add(group);
  }
}
