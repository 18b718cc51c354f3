/**
 * A simulated machine: its clock, disk, processes, guard and agent.
 *
 * A resource counts as up from the moment its start script runs until its stop has succeeded, because it could do harm
 * during all of that time.
 */

import type { FenceVerdict } from '../../node-agent/groups/index.ts';
import type { Rejection } from '../../node-agent/link/backoff.ts';
import type { CoordinatorLocation, CoordinatorProbe } from '../../node-agent/link/index.ts';
import type { DownMessage } from '../../schemas/wire/reply.ts';
import type { Report } from '../../schemas/wire/report.ts';
import { Agent } from './agent.ts';
import { HostClock } from './clock.ts';
import { ProcessTable } from './databases/cgroups.ts';
import type { Server } from './databases/server.ts';
import { HostDisk } from './disk.ts';
import type { Device, Replica } from './drbd/device.ts';
import { VOLUME } from './features.ts';
import { Guard } from './guard.ts';
import type { Credentials } from './membership.ts';
import { runMicrotasks } from './microtasks.ts';
import type { LanMessage } from './peers.ts';
import type { Watchdog } from './watchdog.ts';
import type { HostWorkloads } from './workloads/host.ts';
import type { World } from './world.ts';

/** An action of a resource, as a process on this host. */
export interface Operation {
  readonly group: string;
  /** Aborts the action as a signal would, which makes it fail. */
  readonly abort: () => void;
  /** Kills the action's processes at once. */
  readonly kill: () => void;
}

const NO_FAULTS = {
  /** The probability that a start fails. */
  startFails: 0,
  /** The probability that a stop hangs, even a forced one, so that only the guard can end it. */
  stopHangs: 0,
  /** Every stop of a volume group fails, even a forced one, until the host loses power. */
  volumeIsBusy: false,
  /** The probability per monitor that a resource dies. */
  dies: 0,
  /** The maximum duration of a durable write. */
  persistMs: 20,
  diskFails: false,
  /** The processor time that an agent reports for its start. */
  startMs: 200,
  /** The agent may be preempted for this long between any two steps. */
  busyMs: 0,
  /** The probability that the agent is stopped (SIGSTOP) between two steps. */
  freezes: 0,
  /** The probability that the agent crashes between two steps. */
  crashes: 0,
  /** The guard may use its full allowed lateness. */
  guardLate: false,
  /** The host meets no group's `needs`. */
  needsFail: false,
  checksFail: false,
};

/**
 * The version of a host's agent and guard. An older guard cannot pass resources between groups. An agent of the second
 * release abstains at once, and is not asked to release. An older agent reports neither its capabilities nor its
 * exclusive keys.
 */
export type Version = 'new' | 'older guard' | 'second release' | 'older';

type Found = Omit<Extract<CoordinatorProbe, { generation: number }>, 'identity'>;

/** A message from the coordinator, or its refusal of a non-member. */
export type Received =
  DownMessage | { readonly type: 'not-a-member' } | { readonly type: 'rejected'; readonly rejection: Rejection };

/** The address of a cluster's first coordinator. */
export const FIRST_PLACE: CoordinatorLocation = { url: 'http://first.invalid/', clusterKey: 'first' };

/** How the host reaches others. */
export interface Wires {
  readonly report: (from: Host, report: Report, url: string) => void;
  /** The coordinator at this URL, as `findElsewhere` returns it. Absent if there is only one coordinator. */
  readonly find?: (from: Host, url: string) => Found | { readonly problem: string };
  /** Sends a message to the host with this address. */
  readonly lan: (from: Host, address: string, message: LanMessage) => void;
}

export class Host {
  readonly world: World;
  /** The machine's name. */
  readonly name: string;
  /** The node name that the machine uses; a clone uses that of its original. */
  readonly node: string;
  readonly wires: Wires;
  readonly clock: HostClock;
  readonly disk: HostDisk;
  readonly troubles = { ...NO_FAULTS };
  /** Addresses, OCF agents, workloads, and the resource of the instances, that the policy of the node forbids. */
  readonly refuses = new Set<string>();
  readonly version: Version;
  /** The files below /run, by their names. */
  readonly runtime = new Map<string, string>();
  readonly processes = new ProcessTable();
  /** The stops that are under way, by resource. They may outlive the agent that began them. */
  readonly stops = new Map<string, { readonly agent: Agent; readonly operation: Operation }>();
  readonly #operations = new Set<Operation>();
  #deferred: (() => void)[] = [];
  /** The watchdog of each guard since the boot. */
  readonly #watchdogs: Watchdog[] = [];
  #boots = 0;
  /** Only in a cluster with a database. */
  server: Server | undefined;
  /** Only on a host with a DRBD replica. */
  drbd: { readonly device: Device; readonly replica: Replica } | undefined;
  /** Only in a cluster with workloads. */
  workloads: HostWorkloads | undefined;
  hasWatchdog = false;
  /** False: as for an OCF resource without a process, the guard cannot detect that the volume is up. */
  guardDetectsVolume = true;
  /** The host meets leader-only conditions. */
  isLeader = false;
  /** Stored on disk: the node's identity, its coordinator's address, and whether it has left the cluster. */
  credentials: Credentials;
  place = FIRST_PLACE;
  hasLeft = false;
  /** The key by which peers authenticate the host. */
  readonly peerKey: string;
  guard: Guard | undefined;
  agent: Agent | undefined;
  powered = false;
  /** The machine is broken or retired: nothing powers it on. */
  staysOff = false;
  asleep = false;
  /** The kinds of `asleep` other than suspend to RAM. */
  isHung = false;
  isSaved = false;
  suspensions = 0;
  /** True time. */
  bootedAt = 0;
  hadFailedStop = false;
  hasRejoined = false;

  constructor(
    world: World,
    name: string,
    version: Version,
    wires: Wires,
    original?: Host,
    node = original?.node ?? name,
  ) {
    this.world = world;
    this.name = name;
    this.node = node;
    this.credentials = { ...(original?.credentials ?? { keys: [name] }) };
    this.peerKey = original?.peerKey ?? name.padEnd(43, '_');
    this.version = version;
    this.wires = wires;
    this.clock = new HostClock(world);
    this.disk = original === undefined ? new HostDisk() : original.disk.copy();
  }

  /** The LAN address. The schemas of the state files reject a single letter. */
  get address(): string {
    return `${this.name}.lan`;
  }

  get boots(): number {
    return this.#boots;
  }

  /** Changes with each boot. The first release does not report it. */
  get bootId(): string | undefined {
    return this.version === 'older' ? undefined : `${this.name}-${this.#boots}`;
  }

  /** True if the guard can pass resources between groups. */
  get passes(): boolean {
    return this.version === 'new' || this.version === 'second release';
  }

  /** Runs `act` now, or when the host resumes. */
  whenAwake(act: () => void): void {
    if (this.asleep) this.#deferred.push(act);
    else act();
  }

  /** Runs `act` after `ms` on this host's clock, unless the host has lost power since. */
  afterHostMs(ms: number, act: () => void): void {
    const boot = this.#boots;
    this.world.after(this.clock.trueMs(ms), () => {
      if (this.powered && this.#boots === boot) this.whenAwake(act);
    });
  }

  powerOn(): void {
    if (this.powered || this.staysOff) return;
    this.powered = true;
    this.#boots += 1;
    this.bootedAt = this.world.now;
    this.clock.boot();
    this.world.note(this.name, () => 'boots');
    this.workloads?.powerOn();
    this.startAgent();
  }

  powerOff(): void {
    if (!this.powered) return;
    this.world.note(this.name, () => 'loses power');
    this.asleep = this.isHung = this.isSaved = this.troubles.volumeIsBusy = false;
    this.#deferred = [];
    this.killAgent('power', true);
    for (const operation of [...this.#operations]) operation.kill();
    this.powered = false;
    for (const process of this.processes.below('')) process.kill();
    this.runtime.clear();
    this.workloads?.powerOff();
    this.#loseGuard();
    for (const watchdog of this.#watchdogs.splice(0)) watchdog.end();
    this.drbd?.replica.powerOff();
    this.#allDown();
    this.world.referee.wakes(this.name);
  }

  /** A watchdog reset. */
  reset(): void {
    this.world.count('watchdog reset');
    this.world.note(this.name, () => 'is reset by its watchdog');
    this.powerOff();
    const boot = this.#boots;
    this.world.after(this.world.random.between(500, 10_000), () => {
      if (this.#boots === boot) this.powerOn();
    });
  }

  /** Suspend to RAM: nothing runs, but the clock keeps counting. */
  suspend(): void {
    if (!this.powered || this.asleep) return;
    this.world.note(this.name, () => 'is suspended');
    this.asleep = true;
    this.suspensions += 1;
    this.world.referee.sleeps(this.name);
  }

  /** Suspend to disk, or a saved guest: the host reads as off. */
  save(): void {
    this.suspend();
    this.world.note(this.name, () => 'is saved to disk');
    this.isSaved = this.asleep;
  }

  /** The kernel stalls until `wake`. @param staysUp whether a group's resources can still do harm meanwhile. */
  hang(staysUp: (group: string) => boolean): void {
    if (!this.powered || this.asleep) return;
    this.suspend();
    this.world.note(this.name, () => 'hangs');
    this.isHung = true;
    this.world.referee.sleeps(this.name, staysUp);
  }

  wake(): void {
    if (!this.asleep) return;
    this.world.note(this.name, () => 'wakes');
    this.asleep = this.isHung = this.isSaved = false;
    this.guard?.wake();
    this.world.referee.wakes(this.name);
    const deferred = this.#deferred;
    this.#deferred = [];
    for (const act of deferred) {
      this.whenAwake(act);
      runMicrotasks();
    }
  }

  /** True if the host may be suspended. A resource that no guard covers would stay up for a while after the resume. */
  get maySuspend(): boolean {
    const { guard, agent } = this;
    if (!this.powered || guard === undefined || agent?.ending === true || this.hasWatchdog) return false;
    return this.world.referee.groups.every((group) => guard.groups.has(group) || !this.holdsAny(group));
  }

  /** The unit starts the agent again. */
  startAgent(): void {
    if (!this.powered || this.agent !== undefined || this.hasLeft) return;
    this.agent = this.newAgent(this.startGuard());
    this.agent.start();
  }

  /** Returns the running guard, or starts one. */
  startGuard(): Guard {
    if (this.guard === undefined) {
      this.guard = new Guard(this);
      this.#watchdogs.push(...(this.guard.watchdog === undefined ? [] : [this.guard.watchdog]));
    }
    return this.guard;
  }

  protected newAgent(guard: Guard): Agent {
    return new Agent(this, guard);
  }

  /** @param withOperations the agent's scripts die too, as when the guard fires; otherwise they may survive. */
  killAgent(why: string, withOperations: boolean): void {
    const { agent } = this;
    if (agent === undefined) return;
    this.world.note(this.name, () => `agent ends: ${why}`);
    this.agent = undefined;
    agent.die();
    for (const operation of [...this.#operations])
      if (withOperations || this.world.random.chance(0.5)) operation.kill();
    this.afterHostMs(this.world.random.between(100, 3_000), () => this.startAgent());
  }

  /** Kills the guard, which leaves running resources unprotected. */
  loseGuard(): void {
    const { agent } = this;
    this.world.note(this.name, () => 'the guard is lost');
    this.#loseGuard();
    agent?.guardLost();
  }

  #loseGuard(): void {
    this.guard?.die();
    this.guard = undefined;
  }

  /** @param url the URL of the sending coordinator. */
  receive(message: Received, url = FIRST_PLACE.url): void {
    if (!this.asleep) this.agent?.receive(message, url);
  }

  /** A request of DRBD's fence-peer handler. */
  fencePeer(resource: string): Promise<Pick<FenceVerdict, 'verdict'>> {
    return this.agent?.fencePeer(resource) ?? Promise.resolve({ verdict: 'pending' });
  }

  switchTransport(): void {
    if (!this.asleep) this.agent?.switchTransport();
  }

  receiveFromPeer(message: LanMessage): void {
    if (!this.asleep) this.agent?.receiveFromPeer(message);
  }

  holdsAny(group: string): boolean {
    return this.world.referee.on(group, this.name).length > 0;
  }

  /** The resources that are up, except for workloads, which the guard knows by their cgroups. */
  #plainResources(group: string): string[] {
    return this.world.referee.on(group, this.name).filter((id) => this.workloads?.layout.types.has(id) !== true);
  }

  /** The plain resources that the guard finds up. */
  holdings(group: string): string[] {
    return this.#plainResources(group).filter((id) => id !== VOLUME || this.guardDetectsVolume);
  }

  /** The guard's own system calls, which stop every plain resource except a volume group. */
  forceDown(group: string): void {
    for (const operation of [...this.#operations]) if (operation.group === group) operation.kill();
    for (const process of this.processes.below(`/${group}`)) process.kill();
    for (const resource of this.#plainResources(group))
      if (resource !== VOLUME || !this.powered) this.world.referee.down(group, resource, this.name);
  }

  #allDown(): void {
    for (const group of this.world.referee.groups) this.forceDown(group);
  }

  /** Starts a process that ends after `ms` unless it is aborted. */
  operate(group: string, ms: number, done: (ended: 'done' | 'aborted') => void): Operation {
    let open = true;
    const end = (ended: 'done' | 'aborted') => {
      if (!open) return;
      open = false;
      this.#operations.delete(operation);
      done(ended);
    };
    const operation: Operation = {
      group,
      abort: () => this.afterHostMs(this.world.random.between(1, 5), () => end('aborted')),
      // the parent, if alive, sees the process end
      kill: () => end('aborted'),
    };
    this.#operations.add(operation);
    if (Number.isFinite(ms)) this.afterHostMs(ms, () => end('done'));
    return operation;
  }

  /** Clears all faults of the host. */
  heal(): void {
    Object.assign(this.troubles, NO_FAULTS);
    this.refuses.clear();
    this.workloads?.heal();
    this.powerOn();
    this.wake();
    if (this.guard?.alive !== false) this.agent?.process.resume();
    if (this.agent?.ending === true) {
      // complete a shutdown that has begun
      this.powerOff();
      this.powerOn();
    }
    this.agent?.reloadPolicy();
  }
}
