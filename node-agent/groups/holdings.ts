/** Registers and releases a group's holdings with the guard, which removes them when the lease ends. */
import { type GuardClient, GuardError } from '../guard/index.ts';
import type { Holding, Outcome, Resource } from '../resources/index.ts';
import { textOf } from '../system/index.ts';

export class GroupHoldings {
  readonly #guard: Pick<GuardClient, 'hold' | 'unhold'>;
  readonly #group: string;
  /** Resources whose holdings a forced stop has released. Their stop commands may still be running. */
  readonly #released = new WeakSet<Resource>();
  readonly #refused = new WeakSet<Resource>();
  /** The cgroups that the guard was given. A resource stops listing one that is gone, as of a recreated container. */
  readonly #cgroups = new WeakMap<Resource, Set<string>>();

  constructor(guard: Pick<GuardClient, 'hold' | 'unhold'>, group: string) {
    this.#guard = guard;
    this.#group = group;
  }

  /** Registers the resource's holdings with the guard before the start begins (O4). */
  async protect(resource: Resource, start: () => Promise<Outcome>): Promise<Outcome> {
    const held = await this.hold(resource); // mutant: hold-first/order
    return held.ok ? start() : held; // mutant: hold-first, hold-first/order#2
  }

  async hold(resource: Resource): Promise<Outcome> {
    this.#released.delete(resource);
    try {
      const holdings = await resource.holdings();
      const cgroups = await this.#unholdUnlisted(resource, holdings);
      for (const holding of holdings) {
        if (holding.kind === 'cgroup') cgroups.add(holding.path);
        await this.#guard.hold(this.#group, holding);
      }
      this.#refused.delete(resource);
      return { ok: true };
    } catch (error) {
      this.#refused.add(resource);
      return { ok: false, severity: 'soft', reason: `the guard cannot protect it: ${textOf(error)}` };
    }
  }

  /**
   * Releases holdings that are gone. This precedes the stop commands, which the guard would otherwise kill at expiry.
   * @returns false if the guard still finds a holding, and keeps removing it.
   */
  async release(resource: Resource): Promise<boolean> {
    try {
      await this.#unhold(resource);
    } catch (error) {
      if (!(error instanceof GuardError)) throw error;
      // any other error means that no guard would remove the holding
      if (error.code === 'held') return false; // mutant: gone/held
    }
    this.#released.add(resource);
    return true;
  }

  /** True if the last `hold` failed. */
  isRefused(resource: Resource): boolean {
    return this.#refused.has(resource);
  }

  isReleased(resource: Resource | undefined): boolean {
    return resource !== undefined && this.#released.has(resource);
  }

  /** A stop counts as successful only if the guard also finds no holding left. */
  async verifyStop(resource: Resource, outcome: Outcome): Promise<Outcome> {
    if (!outcome.ok) return outcome;
    try {
      await this.#unhold(resource);
      return outcome;
    } catch (error) {
      // mutant: read-back
      if (error instanceof GuardError && error.code === 'held')
        return { ok: false, severity: 'soft', reason: 'the guard finds it still held after the stop' };
      // without a guard or a lease there is nothing to release
      return outcome;
    }
  }

  async #unhold(resource: Resource): Promise<void> {
    const holdings = await resource.holdings();
    for (const holding of holdings) await this.#guard.unhold(this.#group, holding);
    await this.#unholdUnlisted(resource, holdings);
    this.#cgroups.delete(resource);
  }

  /** Frees the guard's limited entries. It keeps a cgroup that still has processes. @returns the cgroups that it has. */
  async #unholdUnlisted(resource: Resource, holdings: readonly Holding[]): Promise<Set<string>> {
    const cgroups = this.#cgroups.get(resource) ?? new Set();
    this.#cgroups.set(resource, cgroups);
    for (const path of cgroups) {
      if (holdings.some((one) => one.kind === 'cgroup' && one.path === path)) continue;
      try {
        await this.#guard.unhold(this.#group, { kind: 'cgroup', path });
        cgroups.delete(path);
      } catch (error) {
        if (!(error instanceof GuardError) || error.code !== 'held') throw error;
      }
    }
    return cgroups;
  }
}
