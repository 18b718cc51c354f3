/**
 * The agent's dealings with the guard about one lease each: arm before anything starts, pet while it runs, and close before it is given
 * back. Their order is kept here, whatever the disk and the guard take their time for.
 */
import { type GuardClient, GuardError, type GuardLease, type GuardState } from '../guard/index.ts';
import { holdersOf, isLeased } from '../resources/index.ts';
import { type Addresses, type Cgroups, type Log, processIdentity } from '../system/index.ts';
import type { KeepEffect, KeepState } from './keeper/keeper.ts';
import type { LeaseEnds } from './resets.ts';

type Arm = Extract<KeepEffect, { kind: 'arm' }>;
type Pet = Extract<KeepEffect, { kind: 'pet' }>;
type Rest = Extract<KeepEffect, { kind: 'rest' }>;

/** How a lease's end in the guard went: `closed`: nothing of it is held; `held`: something cannot be taken away; `unsure`: no answer. */
export type Closing =
  | { readonly is: 'closed' }
  | { readonly is: 'held'; readonly what: string }
  | { readonly is: 'unsure'; readonly why: string };

export interface GuardedLeasesOptions {
  readonly guard: Pick<GuardClient, 'arm' | 'pet' | 'rest' | 'hold' | 'disarm' | 'promise' | 'state'>;
  /** Is its process proven to be gone? A connection that ended proves nothing. */
  readonly guardIsDead: () => boolean;
  readonly cgroups: Cgroups | undefined;
  readonly addresses: Pick<Addresses, 'read' | 'delete'>;
  readonly log: Log;
  /** The watchdog could not be armed. */
  readonly onNotArmed?: (why: string) => void;
  /** Left out: the guard ends every lease by itself. */
  readonly leaseEnds?: Pick<LeaseEnds, 'tell' | 'lost' | 'needsReset'>;
}

/** Why a guard does not forget a lease that is lost: something of it is left, or it knows nothing of it any more. */
const FORGOTTEN_OR_HELD: ReadonlySet<string> = new Set(['held', 'unknown', 'epoch']);

export class GuardedLeases {
  readonly #options: GuardedLeasesOptions;
  /** By group: settles when the lease is armed, or will not be. */
  readonly #arming = new Map<string, Promise<void>>();
  /** By group: the last renewal. */
  readonly #renewals = new Map<string, Pet>();
  /** Groups whose lease is being closed: it is neither armed nor petted any more. */
  readonly #closing = new Set<string>();

  constructor(options: GuardedLeasesOptions) {
    this.#options = options;
  }

  /**
   * O4, P2: arms when the epoch is on disk.
   * @param stillHeld asked again after the disk: a lease that was given back meanwhile must not be armed.
   */
  arm(effect: Arm, persisted: Promise<void>, stillHeld: () => boolean): void {
    const armed = this.#arm(effect, persisted, stillHeld);
    // whoever waits for it judges its failure
    armed.catch(() => undefined);
    this.#arming.set(effect.group, armed);
  }

  /** Settles when the guard is armed for the group; rejects when it will not be. */
  armed(group: string): Promise<void> {
    return this.#arming.get(group) ?? Promise.reject(new Error('the guard was not armed'));
  }

  async #arm(effect: Arm, persisted: Promise<void>, stillHeld: () => boolean): Promise<void> {
    await persisted; // mutant: arm-first/disk
    if (!stillHeld() || this.#closing.has(effect.group))
      throw new Error('the lease was given back before it was armed'); // mutant: release-closing/arm
    const { guard, cgroups } = this.#options;
    const { group, epoch } = effect;
    try {
      await guard.arm(this.#renewed(effect), effect.voters);
    } catch (error) {
      if (error instanceof GuardError && error.code === 'watchdog') this.#options.onNotArmed?.(error.message);
      throw error;
    }
    await this.#options.leaseEnds?.tell(group, epoch); // mutant: watchdog/told-first
    await this.#holdCgroup(effect.group, cgroups); // mutant: arm-first/cgroup
  }

  /** The lease with its newest expiry: the one in an effect that has waited for a slow disk may be about to pass. */
  #renewed(effect: Arm | Pet): GuardLease {
    const last = this.#renewals.get(effect.group);
    const isNewer = last?.epoch === effect.epoch && last.fireMs > effect.fireMs;
    const { group, epoch, deadlineMs, fireMs } = isNewer ? last : effect;
    return { group, epoch, deadlineMs, fireAtMs: fireMs };
  }

  async #holdCgroup(group: string, cgroups: Cgroups | undefined): Promise<void> {
    const cgroup = cgroups?.group(group);
    if (cgroup === undefined) return;
    cgroup.create();
    await this.#options.guard.hold(group, { kind: 'cgroup', path: cgroup.path });
  }

  /** P1: what is promised is in the guard before it is answered. @throws GuardError. */
  promise({ group, epoch, owner, untilMs }: Extract<KeepEffect, { kind: 'promise' }>): Promise<void> {
    return this.#options.guard.promise({ group, epoch, owner, untilMs }); // mutant: guard-keeps-promise/told
  }

  /** A lease that this agent found armed: the operations of its predecessor end, and the cgroup is known to the guard. */
  async adopt(group: string): Promise<void> {
    const { cgroups } = this.#options;
    await cgroups?.group(group).killOperations(); // mutant: restart-stops/operations
    await this.#holdCgroup(group, cgroups);
  }

  /** @returns false if the lease is no longer to be petted. @throws GuardError. */
  async pet(effect: Pet, stillHeld: () => boolean): Promise<boolean> {
    this.#renewals.set(effect.group, effect);
    await (this.#arming.get(effect.group) ?? Promise.resolve());
    if (!stillHeld() || this.#closing.has(effect.group)) return false; // mutant: release-closing/pet
    const { group, epoch } = effect;
    await this.#options.guard.pet(this.#renewed(effect));
    await this.#options.leaseEnds?.tell(group, epoch);
    return true;
  }

  /** O6. @returns false if the lease is not held any more. @throws GuardError. */
  async rest({ group, epoch, deadlineMs, fireMs }: Rest, stillHeld: () => boolean): Promise<boolean> {
    await (this.#arming.get(group) ?? Promise.resolve());
    if (!stillHeld() || this.#closing.has(group)) return false;
    await this.#options.guard.rest({ group, epoch, deadlineMs, fireAtMs: fireMs });
    return true;
  }

  /** Has the machine to be reset where the group is not down at the end of its lease? */
  needsReset(group: string): boolean {
    return this.#options.leaseEnds?.needsReset(group) === true;
  }

  /** It has ended, and its group is not down. */
  lost(group: string, epoch: number): void {
    this.#options.leaseEnds?.lost(group, epoch);
  }

  /**
   * O5: before a lease is given back the guard must have forgotten it, which it does only when it finds nothing of it held. What is
   * left (of a resource that is no longer in the plan here) is ended by force first. A guard that does not answer may still have the
   * lease armed, and a successor of this agent would take it up again: unless it is proven dead, nothing is given back.
   */
  async close(group: string, epoch: number): Promise<Closing> {
    this.#closing.add(group);
    try {
      await (this.#arming.get(group) ?? Promise.resolve()).catch(() => undefined);
      return await this.#close(group, epoch);
    } finally {
      this.#arming.delete(group);
      this.#renewals.delete(group);
      this.#closing.delete(group);
    }
  }

  async #close(group: string, epoch: number): Promise<Closing> {
    for (let attempt = 0; ; attempt++) {
      try {
        await this.#options.guard.disarm(group, epoch);
        return { is: 'closed' };
      } catch (error) {
        if (!(error instanceof GuardError)) throw error;
        if (error.code === 'unknown' || error.code === 'epoch') return { is: 'closed' };
        if (error.code !== 'held')
          return this.#options.guardIsDead() ? { is: 'closed' } : { is: 'unsure', why: error.message };
        // mutant: release-stopped/told
        if (attempt === 2)
          return { is: 'held', what: `the guard finds something held after everything was stopped: ${error.message}` };
      }
      await this.#endLeftovers(group);
    }
  }

  async #endLeftovers(group: string): Promise<void> {
    const { guard, cgroups, addresses, log } = this.#options;
    log.warn(`${group}: something of it runs that is not in its plan here; it is ended by force`, { group });
    await cgroups?.group(group).kill();
    const holdings = (await guard.state()).groups.get(group)?.holdings ?? [];
    for (const holding of holdings) {
      if (holding.kind !== 'vip') continue;
      const [address = '', registered] = holding.address.split('/');
      const found = holdersOf(await addresses.read({ only: address }).catch(() => []), address, holding.interface);
      // it may have come back in another shape
      for (const holder of found)
        if (isLeased(holder) || holder.entry.prefixLength === Number(registered))
          await addresses.delete(holder.interface, address, holder.entry.prefixLength);
    }
  }

  /**
   * A lease that is lost, armed or fired, with nothing of it held any more.
   * @returns whether the guard knows nothing of it now; where something is held, it goes on.
   * @throws GuardError for any other reason.
   */
  async forget(group: string, epoch: number): Promise<boolean> {
    try {
      await this.#options.guard.disarm(group, epoch);
      return true;
    } catch (error) {
      if (!(error instanceof GuardError) || !FORGOTTEN_OR_HELD.has(error.code)) throw error;
      return error.code !== 'held';
    }
  }
}

/** @returns whether the process that has this pid now is proven to be gone. */
export function endOfProcess(pid: number): () => boolean {
  const identity = processIdentity(pid);
  return () => identity === undefined || processIdentity(pid) !== identity; // mutant: disarm-first/proven
}

/**
 * What a living guard remembers: leases that still run go on, those that have fired or are about to are to be stopped. Whether the
 * group is paused the guard does not know: until the coordinator has said, nothing of it is touched.
 *
 * A lease that is lost already is not petted any more, also not to have the guard leave this agent more of S, as `lose` does: its agent has
 * died, so the guard begins at the instant it was told then (decision 0018) and has the rest of S, while this agent has not looked at
 * anything yet. It needs no pet either: what it finds down the guard forgets, armed or fired.
 */
export function heldBy(found: GuardState, nowMs: number, stopMs: number): KeepState['leases'] {
  return Object.fromEntries(
    [...found.groups].map(([group, lease]) => {
      const { epoch, voters, deadlineMs: endMs, renewedMs } = lease;
      const deadlineMs = renewedMs ?? endMs;
      return [
        group,
        {
          epoch,
          voters, // mutant: guard-keeps-voters/found
          armed: true,
          promised: {},
          deadlineMs,
          coordinatorMs: deadlineMs,
          paused: true,
          phase: lease.state === 'armed' && nowMs < endMs - stopMs ? 'active' : 'lost', // mutant: guard-keeps-lease
          ...(renewedMs === undefined
            ? {}
            : { rest: { pausedUntilMs: endMs, askedMs: endMs, guardMs: endMs, isConfirmed: true } }),
        } as const,
      ];
    }),
  );
}
