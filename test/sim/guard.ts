/** A host's guard. It behaves like dist/holdfast-guard: same refusals, same state, same order when it fires. */

import {
  GuardError,
  type GuardErrorCode,
  type GuardGroup,
  type GuardLease,
  type GuardPromise,
  type GuardState,
} from '../../node-agent/guard/index.ts';
import { stopInstant } from '../../node-agent/leases/keeper/expiry.ts';
import type { Holding } from '../../node-agent/resources/index.ts';
import { SCOPES_DIRECTORY } from '../../node-agent/resources/workload/testing/kernel.ts';
import { GUARD_LATENESS_MS } from '../../schemas/lease-timing.ts';
import type { Voters } from '../../schemas/wire/report.ts';
import type { Agent } from './agent.ts';
import type { Host } from './host.ts';
import { Watchdog, type Watched } from './watchdog.ts';
import { Timer } from './world.ts';

/** The maximum duration of a forced release: below the smallest δ of the profiles. */
const RELEASE_MS = 45;

interface Term {
  deadlineMs: number;
  fireAtMs: number;
}

interface Guarded extends Term {
  epoch: number;
  /** The term from renewals alone. */
  readonly renewed: Term;
  /** The pause extension: until then the guard leaves the paused group running. */
  rest: Term;
  voters: Voters;
  firedAtMs: number | undefined;
  /** Only a reset ends the group. */
  byReset: boolean;
  /** The cgroups of workloads, each with the agent that has last registered it. */
  readonly cgroups: Map<string, Agent | undefined>;
  readonly watch: Timer;
}

function refuse(code: GuardErrorCode, why: string = code): never {
  throw new GuardError(code, why);
}

/** The address that stands for a resource. Only the id `ip` names different resources in different groups. */
export function addressOf(group: string, resource: string): string {
  return resource === 'ip' ? `ip@${group}` : resource;
}

export function resourceAt(address: string): string {
  return address.split(/[@/]/)[0] ?? '';
}

/** The holding that represents a resource in the guard. */
export function holdingOf(group: string, resource: string): Holding {
  return { kind: 'vip', interface: 'eth0', address: `${addressOf(group, resource)}/32` };
}

function resourceOf(holding: Holding): string {
  return holding.kind === 'vip' ? resourceAt(holding.address) : '';
}

export class Guard {
  readonly #host: Host;
  readonly groups = new Map<string, Guarded>();
  readonly promises = new Map<string, GuardPromise>();
  incarnation: string | undefined;
  readonly notes = new Map<string, string>();
  readonly watchdog: Watchdog | undefined;
  alive = true;

  constructor(host: Host) {
    this.#host = host;
    this.watchdog = host.hasWatchdog ? new Watchdog(host, () => this.#watched()) : undefined;
  }

  #watched(): Watched[] {
    return [...this.groups].flatMap(([group, { deadlineMs, firedAtMs, byReset }]) =>
      firedAtMs === undefined || byReset || this.#host.holdsAny(group)
        ? [{ deadlineMs, abandonedAtMs: firedAtMs }]
        : [],
    );
  }

  /** The guard is killed, or hangs for good. */
  die(): void {
    this.alive = false;
    this.watchdog?.starve();
  }

  end(group: string, epoch: number, how: 'sweep' | 'reset'): void {
    this.#guarded(group, epoch).byReset = how === 'reset';
  }

  fireNow(group: string, epoch: number): void {
    const lease = this.#guarded(group, epoch);
    this.#host.afterHostMs(0, () => this.#fire(group, lease, RELEASE_MS));
  }

  /** Forgets a paused group without stopping it. */
  abandon(group: string): void {
    this.#guarded(group).watch.set(Number.POSITIVE_INFINITY);
    this.groups.delete(group);
    this.watchdog?.follow();
  }

  /** Also ends any promise for the group. @throws GuardError, as do the following methods. */
  arm({ group, epoch, deadlineMs, fireAtMs }: GuardLease, voters: Voters): void {
    const now = this.#host.clock.exactMs();
    const known = this.groups.get(group);
    if (known !== undefined && epoch < known.epoch) refuse('epoch', 'a higher epoch is recorded');
    if ((known !== undefined && this.#tooLate(known, now)) || now >= fireAtMs) refuse('late');
    this.promises.delete(group);
    if (known?.epoch === epoch) {
      known.voters = voters;
      this.#extend(known, deadlineMs, fireAtMs);
      return;
    }
    known?.watch.set(Number.POSITIVE_INFINITY);
    const watch = new Timer(this.#host.world, () => this.#host.whenAwake(() => this.#due(group, lease)));
    const none = { deadlineMs: 0, fireAtMs: 0 };
    const lease: Guarded = {
      ...none,
      epoch,
      renewed: { ...none },
      rest: none,
      voters,
      firedAtMs: undefined,
      byReset: false,
      cgroups: known?.cgroups ?? new Map(),
      watch,
    };
    this.groups.set(group, lease);
    this.#extend(lease, deadlineMs, fireAtMs);
  }

  pet({ group, epoch, deadlineMs, fireAtMs }: GuardLease): void {
    const known = this.#guarded(group, epoch);
    const now = this.#host.clock.exactMs();
    if (this.#tooLate(known, now) || now >= fireAtMs) refuse('late');
    this.#extend(known, deadlineMs, fireAtMs);
  }

  /** Sets the pause extension, during which no other node gets the group. Zeros clear it. */
  rest({ group, epoch, deadlineMs, fireAtMs }: GuardLease): void {
    const known = this.#guarded(group, epoch);
    const now = this.#host.clock.exactMs();
    if (this.#tooLate(known, now) || now >= Math.max(fireAtMs, known.renewed.fireAtMs)) refuse('late');
    known.rest = { deadlineMs, fireAtMs };
    this.#extend(known, 0, 0);
  }

  /** Takes a workload's cgroup from any other armed group. */
  hold(group: string, holding: Holding): void {
    const lease = this.#guarded(group);
    if (this.#tooLate(lease, this.#host.clock.exactMs())) refuse('late');
    if (holding.kind !== 'cgroup' || !holding.path.startsWith(SCOPES_DIRECTORY)) return;
    for (const other of this.groups.values()) if (other.firedAtMs === undefined) other.cgroups.delete(holding.path);
    lease.cgroups.set(holding.path, this.#host.agent);
    this.#host.workloads?.onHold(group, holding.path);
  }

  unhold(group: string, holding: Holding): void {
    const { cgroups } = this.#guarded(group);
    if (this.#host.world.referee.isUp(group, resourceOf(holding), this.#host.name)) refuse('held');
    if (holding.kind !== 'cgroup' || !cgroups.has(holding.path)) return;
    if (this.#isPopulated(holding.path)) refuse('held');
    cgroups.delete(holding.path);
  }

  #isPopulated(path: string): boolean {
    return this.#host.workloads?.kernel.tasks.has(path) === true;
  }

  /** The group that holds this cgroup of a workload. */
  holderOf(path: string): { readonly group: string; readonly hasFired: boolean } | undefined {
    const [group, lease] = [...this.groups].find(([, { cgroups }]) => cgroups.has(path)) ?? [];
    return group === undefined ? undefined : { group, hasFired: lease?.firedAtMs !== undefined };
  }

  /** Kills the workloads of a group that has fired. */
  sweep(group: string): void {
    const lease = this.groups.get(group);
    if (this.alive && lease?.firedAtMs !== undefined) this.#host.workloads?.kill(lease.cgroups.keys());
  }

  /** Refuses a promise for a group that is armed here, or for an epoch below that of an unexpired promise. */
  promise(group: string, { epoch, owner, untilMs }: GuardPromise): void {
    if (this.groups.has(group)) refuse('armed');
    const known = this.promises.get(group);
    const runs = known !== undefined && known.untilMs > this.#host.clock.exactMs();
    if (runs && epoch < known.epoch) refuse('epoch', 'a promise of a higher epoch runs');
    // the owner may rely on the longest promise
    const longest = runs && epoch === known.epoch ? Math.max(untilMs, known.untilMs) : untilMs;
    this.promises.set(group, { epoch, owner, untilMs: longest });
  }

  /** Refused while any resource of the group is still up, or a reset is due. */
  disarm(group: string, epoch: number): void {
    const lease = this.#guarded(group, epoch);
    if (lease.byReset && this.#tooLate(lease, this.#host.clock.exactMs())) refuse('held');
    const cgroups = [...lease.cgroups.keys()];
    if (this.#host.holdings(group).length > 0 || cgroups.some((path) => this.#isPopulated(path))) refuse('held');
    this.abandon(group);
  }

  /** The state that a starting agent reads. */
  state(): GuardState {
    const now = this.#host.clock.exactMs();
    const lies = this.#host.world.product.without.has('promises-in-guard');
    const groups = [...this.groups].map(([group, lease]): [string, GuardGroup] => {
      const { epoch, deadlineMs, fireAtMs, voters, renewed, rest, firedAtMs } = lease;
      const known = {
        epoch,
        deadlineMs,
        fireAtMs,
        voters,
        ...(rest.deadlineMs === 0 ? {} : { renewedMs: renewed.deadlineMs }),
        holdings: this.#host.holdings(group).map((resource) => holdingOf(group, resource)),
      };
      if (firedAtMs === undefined) return [group, { ...known, state: 'armed' }];
      return [group, { ...known, state: 'fired', firedAtMs, latenessUs: 0, clean: known.holdings.length === 0 }];
    });
    return {
      incarnation: this.incarnation,
      notes: new Map(this.notes),
      groups: new Map(groups),
      promises: new Map(lies ? [] : [...this.promises].filter(([, { untilMs }]) => untilMs > now)),
    };
  }

  #guarded(group: string, epoch?: number): Guarded {
    const known = this.groups.get(group);
    if (known === undefined) return refuse('unknown');
    if (epoch !== undefined && known.epoch !== epoch) return refuse('epoch');
    return known;
  }

  /** On resume from suspend, expired kernel timers fire before anything else runs. */
  wake(): void {
    for (const [group, lease] of this.groups)
      if (this.#host.clock.exactMs() >= lease.fireAtMs) this.#fire(group, lease, 0);
  }

  /** Resets the timers after the clock rate has changed. */
  resetTimers(): void {
    for (const lease of this.groups.values()) this.#watch(lease);
  }

  #tooLate(lease: Guarded, now: number): boolean {
    return lease.firedAtMs !== undefined || now >= lease.fireAtMs;
  }

  #extend(lease: Guarded, deadlineMs: number, fireAtMs: number): void {
    const { renewed, rest } = lease;
    renewed.deadlineMs = Math.max(renewed.deadlineMs, deadlineMs);
    renewed.fireAtMs = Math.max(renewed.fireAtMs, fireAtMs);
    lease.deadlineMs = Math.max(renewed.deadlineMs, rest.deadlineMs);
    lease.fireAtMs = Math.max(renewed.fireAtMs, rest.fireAtMs);
    this.#watch(lease);
  }

  /** Sets the timer for the firing time, with a random lateness of at most W. */
  #watch(lease: Guarded): void {
    this.watchdog?.follow();
    if (lease.firedAtMs !== undefined) return;
    const { world, clock, troubles } = this.#host;
    const latenessMs = world.random.between(0, troubles.guardLate ? GUARD_LATENESS_MS : 3);
    lease.watch.set(world.now + clock.trueMs(Math.max(0, lease.fireAtMs - clock.exactMs()) + latenessMs));
  }

  #due(group: string, lease: Guarded): void {
    if (!this.alive) return;
    if (this.#host.clock.exactMs() < lease.fireAtMs) this.#watch(lease);
    else this.#fire(group, lease, this.#host.world.random.between(1, RELEASE_MS));
  }

  /** An unimpeded agent pets in time, so the guard must never fire for a lease on which that agent has time left. */
  #checkFiring(group: string, lease: Guarded): void {
    const { agent, clock, name } = this.#host;
    if (agent === undefined || agent.process.paused || agent.process.behind) return;
    const { keep } = agent;
    const held = keep?.leases[group];
    if (
      keep === undefined ||
      held === undefined ||
      held.epoch !== lease.epoch ||
      held.phase === 'lost' ||
      held.phase === 'stuck'
    )
      return;
    const leftMs = stopInstant(keep, held) - clock.bootMs();
    if (leftMs > 0)
      throw this.#host.world.violated(
        `the guard of ${name} fires for ${group} (epoch ${lease.epoch}), although the agent is running and need not stop the group for ${leftMs} ms`,
      );
  }

  /** Fires for lack of a pet: kills the agent, then the group's resources. @param takesMs 0 on resume from suspend. */
  #fire(group: string, lease: Guarded, takesMs: number): void {
    const { world, name } = this.#host;
    if (!this.alive || this.groups.get(group) !== lease || lease.firedAtMs !== undefined) return;
    if (world.product.without.has('guard')) return;
    // an agent may have been suspended just before its pet
    if (takesMs > 0) this.#checkFiring(group, lease);
    lease.firedAtMs = this.#host.clock.exactMs();
    this.watchdog?.follow();
    world.count('guard fired');
    world.note(name, () => `the guard fires for ${group} epoch ${lease.epoch}`);
    this.#host.killAgent('the guard fired', true);
    const release = () => {
      this.sweep(group);
      if (this.alive) this.#host.forceDown(group);
    };
    if (takesMs === 0) release();
    else this.#host.afterHostMs(takesMs, release);
  }
}
