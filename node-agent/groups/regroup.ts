/**
 * Keeps a resource running when the configuration moves it to another group of this node. It stays with the old group
 * until the new group has its lease and first probes it; then its holdings and state are handed over. A resource that
 * is unhealthy, or not handed over in time, is stopped by the old group and started by the new one. At most one group
 * owns it at any moment (`Slot.isOwned`), and only the owner probes, starts or stops it.
 */
import { canChangeGroup, exclusiveKeysIn } from '../../schemas/resources/index.ts';
import type { NodeConfig } from '../../schemas/wire/reply.ts';
import { type Clock, type Timer, textOf } from '../system/index.ts';
import type { GroupsDeps } from './deps.ts';
import type { Group, GroupOptions } from './group.ts';
import type { GroupPlan } from './plan.ts';
import type { Arrival } from './slots.ts';

/** How long a moved resource waits for its new group's lease before it is stopped: lease periods, and bounds. */
const MOVE = { leases: 4, minMs: 15_000, maxMs: 60_000 } as const;
const POLL_MS = 20;
/** After this many polls (ten seconds) the wait is logged. */
const POLLS_BEFORE_WARNING = 500;

export interface RegroupOptions extends Pick<GroupsDeps, 'guard' | 'canHandOver' | 'isOwnedElsewhere' | 'log'> {
  readonly clock: Pick<Clock, 'sleep' | 'setTimeout' | 'clear'>;
  /** A group's display name. */
  readonly labelOf: (group: string) => string;
  readonly groups: () => readonly Group[];
  readonly config: () => NodeConfig | undefined;
}

export type Ownership = Required<Pick<GroupOptions, 'isElsewhere' | 'inherit'>>;

/** Keys of resources, by the group that they leave or join. */
export interface Moves {
  readonly leaving: ReadonlyMap<string, ReadonlySet<string>>;
  readonly inherited: ReadonlyMap<string, ReadonlySet<string>>;
}

export class Regroup {
  readonly #options: RegroupOptions;
  #end: Timer | undefined;

  constructor(options: RegroupOptions) {
    this.#options = options;
  }

  /** The resources that these plans move between groups and that can be handed over while running. */
  moves(plans: ReadonlyMap<string, GroupPlan>): Moves {
    const { canHandOver, groups, isOwnedElsewhere } = this.#options;
    const places = new Map<string, string[]>();
    for (const [name, { planned, refusals }] of plans) {
      // a resource that joins another node's group stops here, then starts there
      if (!canHandOver || refusals.length > 0 || isOwnedElsewhere(name)) continue;
      for (const { declared, declaration } of planned)
        if (canChangeGroup(declaration)) places.set(declared.key, [...(places.get(declared.key) ?? []), name]);
    }
    const leaving = new Map<string, Set<string>>();
    const inherited = new Map<string, Set<string>>();
    for (const { name, keys } of groups())
      for (const key of keys) {
        const [next, ...more] = places.get(key) ?? [];
        // two groups may have one agent with the same parameters
        if (next === undefined || next === name || more.length > 0) continue;
        leaving.set(name, (leaving.get(name) ?? new Set()).add(key));
        inherited.set(next, (inherited.get(next) ?? new Set()).add(key));
      }
    return { leaving, inherited };
  }

  /** Sets the deadline at which resources that no group has taken over are stopped. */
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
      isElsewhere: (exclusiveKeys, isLeased) => this.#ownerOf(name, exclusiveKeys, isLeased) !== undefined,
      inherit: (arrival) => this.#inherit(name, arrival),
    };
  }

  /**
   * The other group that owns one of these exclusive keys. If two groups declare one agent with the same parameters,
   * only a group without a lease yields, and only to a group with a lease.
   * @param isLeased the asking group has a lease.
   */
  #ownerOf(name: string, keys: readonly string[], isLeased: boolean): Group | undefined {
    const isShared = (other: Group) => this.#declares(name, keys) && this.#declares(other.name, keys);
    return this.#options
      .groups()
      .find((other) => other.name !== name && other.has(keys) && (!isShared(other) || (other.hasLease && !isLeased)));
  }

  /** Settles when the group owns the resource, handed over or stopped, or no longer wants it. */
  async #inherit(name: string, arrival: Arrival): Promise<void> {
    const { resource, exclusiveKeys, signal, isWanted, own } = arrival;
    const { labelOf, log, clock } = this.#options;
    const warn = (text: string) =>
      log.warn(`${labelOf(name)}: ${resource.id} ${text}`, { group: name, resource: resource.id });
    let mayHandOver = true;
    for (let polls = 1; !signal.aborted; polls++) {
      const other = this.#ownerOf(name, exclusiveKeys, true);
      if (other === undefined) return own(); // mutant: passes-on/waits
      // an owner without a lease may tolerate the orphan that its probe finds
      if (!isWanted() && (other.hasLease || !other.isProbing(exclusiveKeys))) return;
      try {
        if (mayHandOver && (await this.#handOver(other, name, arrival))) return;
      } catch (error) {
        warn(`could not be taken over while running: ${textOf(error)}`);
        mayHandOver = false;
      }
      if (polls === POLLS_BEFORE_WARNING) warn(`waits, because ${labelOf(other.name)} has not stopped it here yet`);
      await clock.sleep(POLL_MS);
    }
  }

  async #handOver(other: Group, name: string, { key, resource, isWanted, own }: Arrival): Promise<boolean> {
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
    // release the holdings that the resource had before it moved to this group's cgroup
    const kept = new Set((await resource.holdings()).map((holding) => JSON.stringify(holding)));
    for (const holding of holdings) if (!kept.has(JSON.stringify(holding))) await guard.unhold(name, holding);
    return true;
  }

  #declares(name: string, exclusiveKeys: readonly string[]): boolean {
    const group = this.#options.config()?.groups.find((one) => one.name === name);
    const declared = exclusiveKeysIn(group?.resources ?? []);
    return exclusiveKeys.some((key) => declared[key] !== undefined);
  }
}
