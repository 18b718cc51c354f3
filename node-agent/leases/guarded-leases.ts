/**
 * Orders the guard requests of each lease, however slow the disk and the guard are: arm before any resource starts, pet
 * while the group runs, and disarm before the release.
 */
import { type GuardClient, GuardError, type GuardLease, type GuardState } from '../guard/index.ts';
import { holdersOf, isLeased } from '../resources/index.ts';
import { type Addresses, type Cgroups, ignoring, type Log, processIdentity } from '../system/index.ts';
import type { KeepEffect, KeepState } from './keeper/keeper.ts';
import type { LeaseEnds } from './resets.ts';

type Arm = Extract<KeepEffect, { kind: 'arm' }>;
type Pet = Extract<KeepEffect, { kind: 'pet' }>;
type PauseEffect = Extract<KeepEffect, { kind: 'rest' }>;

/** The result of disarming. `closed`: no holding is left; `held`: one cannot be removed; `unsure`: no proof. */
export type Closing =
  | { readonly is: 'closed' }
  | { readonly is: 'held'; readonly what: string; readonly isResetDue: boolean }
  | { readonly is: 'unsure'; readonly why: string };

export interface GuardedLeasesOptions {
  readonly guard: Pick<GuardClient, 'arm' | 'pet' | 'rest' | 'hold' | 'disarm' | 'promise' | 'state'>;
  /** True if the guard's process is proven dead. A closed connection is no proof. */
  readonly guardIsDead: () => boolean;
  readonly cgroups: Cgroups | undefined;
  readonly addresses: Pick<Addresses, 'read' | 'delete'>;
  readonly log: Log;
  /** The watchdog could not be armed. */
  readonly onNotArmed?: (why: string) => void;
  /** If absent, the guard fences every group without a reset. */
  readonly leaseEnds?: Pick<LeaseEnds, 'sync' | 'lost' | 'needsReset' | 'resetsAlways'>;
}

/** The expected errors of `disarm` for a lost lease: a holding is left, or the guard no longer has the lease. */
const FORGOTTEN_OR_HELD: ReadonlySet<string> = new Set(['held', 'unknown', 'epoch']);

export class GuardedLeases {
  readonly #options: GuardedLeasesOptions;
  /** By group: settles when the lease is armed, or will not be. */
  readonly #arming = new Map<string, Promise<void>>();
  /** By group: the last renewal. */
  readonly #renewals = new Map<string, Pet>();
  /** Groups whose lease is being closed, and is therefore neither armed nor petted any more. */
  readonly #closing = new Set<string>();

  constructor(options: GuardedLeasesOptions) {
    this.#options = options;
  }

  /**
   * O4, P2: arms the guard once the epoch is on disk.
   * @param stillHeld checked after the write: a lease that was released meanwhile must not be armed.
   */
  arm(effect: Arm, persisted: Promise<void>, stillHeld: () => boolean): void {
    const armed = this.#arm(effect, persisted, stillHeld);
    // the callers of `armed` handle a failure
    armed.catch(() => undefined);
    this.#arming.set(effect.group, armed);
  }

  /** Settles when the guard is armed for the group; rejects when it will not be. */
  armed(group: string): Promise<void> {
    return this.#arming.get(group) ?? Promise.reject(new Error('the guard was not armed'));
  }

  async #arm(effect: Arm, persisted: Promise<void>, stillHeld: () => boolean): Promise<void> {
    await persisted; // mutant: arm-first/disk
    if (!stillHeld() || this.#closing.has(effect.group)) throw new Error('the lease was released before it was armed'); // mutant: release-closing/arm
    const { group, epoch } = effect;
    try {
      await this.#options.guard.arm(this.#renewed(effect), effect.voters);
    } catch (error) {
      if (error instanceof GuardError && error.code === 'watchdog') this.#options.onNotArmed?.(error.message);
      throw error;
    }
    await this.#options.leaseEnds?.sync(group, epoch); // mutant: watchdog/reported-first
    await this.#holdCgroup(group); // mutant: arm-first/cgroup
  }

  /** The lease with its newest expiry: the one in an effect that has waited for a slow disk may be about to pass. */
  #renewed(effect: Arm | Pet): GuardLease {
    const last = this.#renewals.get(effect.group);
    const isNewer = last?.epoch === effect.epoch && last.fireMs > effect.fireMs;
    const { group, epoch, deadlineMs, fireMs } = isNewer ? last : effect;
    return { group, epoch, deadlineMs, fireAtMs: fireMs };
  }

  async #holdCgroup(group: string): Promise<void> {
    const cgroup = this.#options.cgroups?.group(group);
    if (cgroup === undefined) return;
    cgroup.create();
    await this.#options.guard.hold(group, { kind: 'cgroup', path: cgroup.path });
  }

  /** P1: stores a promise in the guard, which must precede the reply. @throws GuardError. */
  promise({ group, epoch, owner, untilMs }: Extract<KeepEffect, { kind: 'promise' }>): Promise<void> {
    return this.#options.guard.promise({ group, epoch, owner, untilMs }); // mutant: guard-keeps-promise/reported
  }

  /** Adopts an armed lease: kills the previous agent's operations, and registers the cgroup with the guard. */
  async adopt(group: string): Promise<void> {
    await this.#options.cgroups?.group(group).killOperations(); // mutant: restart-stops/operations
    await this.#holdCgroup(group);
  }

  /** @returns false if the lease is no longer to be petted. @throws GuardError. */
  async pet(effect: Pet, stillHeld: () => boolean): Promise<boolean> {
    this.#renewals.set(effect.group, effect);
    await (this.#arming.get(effect.group) ?? Promise.resolve());
    if (!stillHeld() || this.#closing.has(effect.group)) return false; // mutant: release-closing/pet
    const { group, epoch } = effect;
    await this.#options.guard.pet(this.#renewed(effect));
    await this.#options.leaseEnds?.sync(group, epoch);
    return true;
  }

  /** O6. @returns false if the lease is not held any more. @throws GuardError. */
  async extendForPause({ group, epoch, deadlineMs, fireMs }: PauseEffect, stillHeld: () => boolean): Promise<boolean> {
    await (this.#arming.get(group) ?? Promise.resolve());
    if (!stillHeld() || this.#closing.has(group)) return false;
    await this.#options.guard.rest({ group, epoch, deadlineMs, fireAtMs: fireMs });
    return true;
  }

  /** True if the machine must be reset unless the group is down when its lease expires. */
  needsReset(group: string): boolean {
    return this.#options.leaseEnds?.needsReset(group) === true;
  }

  /** Called when the lease is lost while its group is not down. */
  lost(group: string, epoch: number): void {
    this.#options.leaseEnds?.lost(group, epoch);
  }

  /**
   * O5: disarms a lease before its release, which succeeds only if no holding is left. Orphans of resources that are no
   * longer in the plan are removed by force. A guard that does not reply may still have the lease armed, and the next
   * agent would adopt it, so the lease is not released unless that guard is proven dead. With `fence: always` it is not
   * released even then: a release would let another node start the group before the reset.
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
        if (error.code !== 'held') return this.#closeWithoutReply(group, error);
        // mutant: release-stopped/reported
        if (attempt === 2)
          return {
            is: 'held',
            what: `the guard still finds a resource after the group was stopped: ${error.message}`,
            isResetDue: error.isResetDue,
          };
      }
      await this.#removeOrphans(group);
    }
  }

  #closeWithoutReply(group: string, { message }: GuardError): Closing {
    const { guardIsDead, leaseEnds } = this.#options;
    if (!guardIsDead()) return { is: 'unsure', why: `the guard does not answer: ${message}` };
    // mutant: watchdog/no-release-before-reset
    if (leaseEnds?.resetsAlways(group) === true)
      return { is: 'unsure', why: 'the guard is dead, and with fence: always only a reset ends the group' };
    return { is: 'closed' };
  }

  async #removeOrphans(group: string): Promise<void> {
    const { guard, cgroups, addresses, log } = this.#options;
    log.warn(`${group}: an orphaned resource that is not in its plan is still running; stopping it by force`, {
      group,
    });
    await cgroups?.group(group).kill();
    // the next attempt to disarm reports a lost guard
    const holdings = (await guard.state().catch(ignoring(GuardError)))?.groups.get(group)?.holdings ?? [];
    for (const holding of holdings) {
      if (holding.kind !== 'vip') continue;
      const [address = '', registered] = holding.address.split('/');
      const found = holdersOf(await addresses.read({ only: address }).catch(() => []), address, holding.interface);
      // the address may have been added again with another prefix length
      for (const holder of found)
        if (isLeased(holder) || holder.entry.prefixLength === Number(registered))
          await addresses.delete(holder.interface, address, holder.entry.prefixLength);
    }
  }

  /**
   * Disarms a lost lease, whether or not the guard has fired.
   * @returns true if the guard no longer has the lease; false if a holding is left.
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

/** @returns a check for whether the process that now has this pid is proven dead. */
export function endOfProcess(pid: number): () => boolean {
  const identity = processIdentity(pid);
  return () => identity === undefined || processIdentity(pid) !== identity; // mutant: disarm-first/proven
}

/**
 * The leases in a surviving guard. Those that have fired or are about to are lost; the others continue. The guard does
 * not know whether a group is paused, so each counts as paused until the coordinator replies.
 *
 * Unlike in `lose`, a lost lease is not petted to give this agent more of S. This agent has probed nothing yet, so the
 * guard fires at the time that the dead agent set (decision 0018) and has the remainder of S. Nor is a pet needed: a
 * group that is down can be disarmed, fired or not.
 */
export function leasesInGuard(found: GuardState, nowMs: number, stopMs: number): KeepState['leases'] {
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
