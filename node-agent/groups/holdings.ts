/** What a group asks the guard to hold for its resources, and to forget: the guard takes away what it holds when the lease ends. */
import { type GuardClient, GuardError } from '../guard/index.ts';
import type { Outcome, Resource } from '../resources/index.ts';
import { textOf } from '../system/index.ts';

export class GroupHoldings {
  readonly #guard: Pick<GuardClient, 'hold' | 'unhold'>;
  readonly #group: string;
  /** The guard has forgotten what it held for them: force has done its part, and their stop commands go on. */
  readonly #letGo = new WeakSet<Resource>();

  constructor(guard: Pick<GuardClient, 'hold' | 'unhold'>, group: string) {
    this.#guard = guard;
    this.#group = group;
  }

  /** What a start makes exclusive is known to the guard before it begins (O4). */
  async protect(resource: Resource, start: () => Promise<Outcome>): Promise<Outcome> {
    const held = await this.hold(resource); // mutant: hold-first/order
    return held.ok ? start() : held; // mutant: hold-first, hold-first/order#2
  }

  async hold(resource: Resource): Promise<Outcome> {
    this.#letGo.delete(resource);
    try {
      for (const holding of await resource.holdings()) await this.#guard.hold(this.#group, holding);
      return { ok: true };
    } catch (error) {
      return { ok: false, severity: 'soft', reason: `the guard cannot protect it: ${textOf(error)}` };
    }
  }

  /**
   * What the guard holds for it is gone. The guard is to forget it before stop commands run there, for it would kill them when the lease ends.
   * @returns false when the guard still finds some of it, and goes on ending that.
   */
  async letGo(resource: Resource): Promise<boolean> {
    try {
      await this.#unhold(resource);
    } catch (error) {
      if (!(error instanceof GuardError)) throw error;
      // without a guard nobody would end it
      if (error.code === 'held') return false; // mutant: gone/held
    }
    this.#letGo.add(resource);
    return true;
  }

  hasLetGo(resource: Resource | undefined): boolean {
    return resource !== undefined && this.#letGo.has(resource);
  }

  /** A stop is believed when the guard too finds nothing left. */
  async released(resource: Resource, outcome: Outcome): Promise<Outcome> {
    if (!outcome.ok) return outcome;
    try {
      await this.#unhold(resource);
      return outcome;
    } catch (error) {
      // mutant: read-back
      if (error instanceof GuardError && error.code === 'held')
        return { ok: false, severity: 'soft', reason: 'the guard finds it still held after the stop' };
      // no guard, no lease: then there is nothing to be let go of
      return outcome;
    }
  }

  async #unhold(resource: Resource): Promise<void> {
    for (const holding of await resource.holdings()) await this.#guard.unhold(this.#group, holding);
  }
}
