/**
 * What only changed its group goes on running where it is. A resource that the configuration has moved to another group of this node stays with the
 * old one until the new one has its lease and looks at it for the first time. Then the guard, and what the resource itself knows, pass to that group.
 * Whatever is not passed on within the time, or is not healthy, is stopped by the old group and started by the new one. At every moment at most one group
 * owns it (`Slot.isOwned`), and only that one probes, starts or stops it.
 */
import { canBePassed, thingsIn } from '../../schemas/resources/index.ts';
import type { NodeConfig } from '../../schemas/wire/reply.ts';
import type { GuardClient } from '../guard/index.ts';
import { type Clock, type Log, type Timer, textOf } from '../system/index.ts';
import type { Group, GroupOptions } from './group.ts';
import type { GroupPlan } from './plan.ts';
import type { Arrival } from './slot.ts';

/** How long a resource that has changed its group may wait for that group's lease before it is stopped: so many leases, within these limits. */
const MOVE = { leases: 4, minMs: 15_000, maxMs: 60_000 } as const;
const LOOK_AGAIN_MS = 20;
/** After so many looks, ten seconds, it is said what a group waits for. */
const LOOKS_UNSAID = 500;

export interface RegroupOptions {
  readonly guard: Pick<GuardClient, 'hold' | 'unhold'>;
  /** Whether the guard that runs here can pass things on. */
  readonly passes: boolean;
  /** Another node has the group: what comes into it starts there, once it has stopped here. */
  readonly othersHave: (group: string) => boolean;
  readonly log: Log;
  readonly clock: Pick<Clock, 'sleep' | 'setTimeout' | 'clear'>;
  /** What people call a group. */
  readonly called: (group: string) => string;
  readonly groups: () => readonly Group[];
  readonly config: () => NodeConfig | undefined;
}

export type Ownership = Required<Pick<GroupOptions, 'isElsewhere' | 'inherit'>>;

/** Keys of resources, by the group that they leave or come into. */
export interface Moves {
  readonly leaving: ReadonlyMap<string, ReadonlySet<string>>;
  readonly inherited: ReadonlyMap<string, ReadonlySet<string>>;
}

/**
 * What changes its group on this node.
 * @param planned keys of what each group is to have.
 */
export function movesOf(
  planned: ReadonlyMap<string, readonly string[]>,
  groups: Iterable<Pick<Group, 'name' | 'keys'>>,
): Moves {
  const leaving = new Map<string, Set<string>>();
  const inherited = new Map<string, Set<string>>();
  const places = new Map<string, string[]>();
  for (const [name, keys] of planned) for (const key of keys) places.set(key, [...(places.get(key) ?? []), name]);
  for (const { name, keys } of groups)
    for (const key of keys) {
      const [next, ...more] = places.get(key) ?? [];
      // two groups may have one agent with the same parameters
      if (next === undefined || next === name || more.length > 0) continue;
      leaving.set(name, (leaving.get(name) ?? new Set()).add(key));
      inherited.set(next, (inherited.get(next) ?? new Set()).add(key));
    }
  return { leaving, inherited };
}

export class Regroup {
  readonly #options: RegroupOptions;
  #end: Timer | undefined;

  constructor(options: RegroupOptions) {
    this.#options = options;
  }

  /** What changes its group on this node by these plans, and can be passed on. */
  moves(plans: ReadonlyMap<string, GroupPlan>): Moves {
    const { passes, groups, othersHave } = this.#options;
    const able = [...plans].filter(([name, { refusals }]) => passes && refusals.length === 0 && !othersHave(name));
    return movesOf(
      new Map(
        able.map(([name, { planned }]) => [
          name,
          planned.flatMap(({ declared, declaration }) => (canBePassed(declaration) ? declared.key : [])),
        ]),
      ),
      groups(),
    );
  }

  /** What no other group has taken over by then is stopped. */
  endLater({ leaving }: Moves): void {
    const { clock, groups, config } = this.#options;
    clock.clear(this.#end);
    if (leaving.size === 0) return;
    const leasesMs = MOVE.leases * (config()?.timing.leaseMs ?? 0);
    this.#end = clock.setTimeout(
      () => {
        for (const group of groups()) group.leave(new Set());
      },
      Math.min(MOVE.maxMs, Math.max(MOVE.minMs, leasesMs)),
    );
    this.#end.unref();
  }

  dispose(): void {
    this.#options.clock.clear(this.#end);
  }

  /** How the group finds out whether it may own a resource. */
  optionsFor(name: string): Ownership {
    return {
      isElsewhere: (things, isLeased) => this.#ownerOf(name, things, isLeased) !== undefined,
      inherit: (arrival) => this.#inherit(name, arrival),
    };
  }

  /**
   * The other group that owns one of these. Two groups may declare one agent with the same parameters: then only one without a lease yields, to one
   * that has a lease.
   * @param isLeased of the group that asks.
   */
  #ownerOf(name: string, things: readonly string[], isLeased: boolean): Group | undefined {
    const isShared = (other: Group) => this.#declares(name, things) && this.#declares(other.name, things);
    return this.#options
      .groups()
      .find((other) => other.name !== name && other.has(things) && (!isShared(other) || (other.hasLease && !isLeased)));
  }

  /** Settles when the group owns the resource, which was passed on as it runs or is down; or when the group no longer wants it. */
  async #inherit(name: string, arrival: Arrival): Promise<void> {
    const { resource, things, signal, isWanted, own } = arrival;
    const { called, log, clock } = this.#options;
    let mayPass = true;
    for (let looks = 1; !signal.aborted; looks++) {
      const other = this.#ownerOf(name, things, true);
      if (other === undefined) return own(); // mutant: passes-on/waits
      // an owner without a lease may leave alone what its probe finds
      if (!isWanted() && (other.hasLease || !other.isProbing(things))) return;
      try {
        if (mayPass && (await this.#pass(other, name, arrival))) return;
      } catch (error) {
        log.warn(`${called(name)}: ${resource.id} is not taken over as it runs: ${textOf(error)}`, {
          group: name,
          resource: resource.id,
        });
        mayPass = false;
      }
      if (looks === LOOKS_UNSAID)
        log.warn(`${called(name)}: ${resource.id} waits, because ${called(other.name)} has not stopped it here yet`, {
          group: name,
          resource: resource.id,
        });
      await clock.sleep(LOOK_AGAIN_MS);
    }
  }

  async #pass(other: Group, name: string, { key, resource, isWanted, own }: Arrival): Promise<boolean> {
    const { guard } = this.#options;
    const before = other.lends(key);
    if (before === undefined) return false;
    const holdings = await before.holdings();
    const holdFor = async (group: string) => {
      for (const holding of holdings) await guard.hold(group, holding);
    };
    // mutant: passes-on/guard
    await holdFor(name).catch(async (error: unknown) => {
      await holdFor(other.name);
      throw error;
    });
    // meanwhile either group may have begun to stop it, or a newer configuration has moved it again
    if (!isWanted() || other.lends(key) !== before) {
      await holdFor(other.name);
      return false;
    }
    resource.inherit?.(before);
    own();
    other.passed(key);
    // where it was before it moved to the cgroup of this group
    const kept = new Set((await resource.holdings()).map((holding) => JSON.stringify(holding)));
    for (const holding of holdings) if (!kept.has(JSON.stringify(holding))) await guard.unhold(name, holding);
    return true;
  }

  #declares(name: string, things: readonly string[]): boolean {
    const group = this.#options.config()?.groups.find((one) => one.name === name);
    const declared = thingsIn(group?.resources ?? []);
    return things.some((thing) => declared[thing] !== undefined);
  }
}
