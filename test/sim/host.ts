/**
 * One machine of the simulator: its clock, its disk, what runs on it, its guard and its agent.
 *
 * A resource counts as up from the first moment its start script runs until its stop has succeeded: that is when it could do harm.
 */

import type { FenceVerdict } from '../../node-agent/groups/index.ts';
import type { Elsewhere, Place } from '../../node-agent/link/index.ts';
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
import type { World } from './world.ts';

/** An action of a resource, as a process on this host. */
export interface Operation {
  readonly group: string;
  /** Ends it as a signal would; its outcome is then a failure. */
  readonly abort: () => void;
  /** The processes are gone. */
  readonly kill: () => void;
}

const NO_TROUBLES = {
  /** Starts fail this often. */
  startFails: 0,
  /** Stops hang this often, also forced ones: only the guard helps. */
  stopHangs: 0,
  /** Resources die by themselves this often, once per monitor. */
  dies: 0,
  /** A durable write takes at most so long. */
  persistMs: 20,
  diskFails: false,
  /** The agent may lose the processor for so long between any two steps. */
  busyMs: 0,
  /** It is stopped (SIGSTOP) this often between two steps, … */
  freezes: 0,
  /** … or ends there. */
  crashes: 0,
  /** The guard is as late as it may be. */
  guardLate: false,
  /** It meets none of the `needs` of groups. */
  needsFail: false,
  checksFail: false,
};

/**
 * Of its agent and its guard. An older guard cannot pass things from one group to another; an agent of the second release abstains at once, and is not asked to
 * release; an older agent does not tell what it can do, nor what it has.
 */
export type Version = 'new' | 'older guard' | 'second release' | 'older';

type Found = Omit<Extract<Elsewhere, { generation: number }>, 'identity'>;

/** From the coordinator: a message, or its refusal of a node that is no member. */
export type Received = DownMessage | { readonly type: 'not-a-member' };

/** Of the coordinator that a cluster begins with. */
export const FIRST_PLACE: Place = { url: 'http://first.invalid/', clusterKey: 'first' };

/** How the host reaches others. */
export interface Wires {
  readonly report: (from: Host, report: Report, url: string) => void;
  /** What answers at this URL, as `findElsewhere` says it. Left out: there is one coordinator. */
  readonly find?: (from: Host, url: string) => Found | { readonly problem: string };
  /** To whoever has this address. */
  readonly lan: (from: Host, address: string, message: LanMessage) => void;
}

export class Host {
  readonly world: World;
  /** Of the machine. */
  readonly name: string;
  /** Who it says it is: a clone has the name of another. */
  readonly node: string;
  readonly wires: Wires;
  readonly clock: HostClock;
  readonly disk: HostDisk;
  readonly troubles = { ...NO_TROUBLES };
  /** Addresses, and the resource of the instances, that the policy of the node forbids. */
  readonly refuses = new Set<string>();
  readonly version: Version;
  /** The files below /run, by their names. */
  readonly runtime = new Map<string, string>();
  readonly processes = new ProcessTable();
  readonly #operations = new Set<Operation>();
  #held: (() => void)[] = [];
  /** Of each guard since the boot. */
  readonly #watchdogs: Watchdog[] = [];
  #boots = 0;
  /** Only in a cluster with a database. */
  server: Server | undefined;
  /** Only where it has a copy of a DRBD resource. */
  drbd: { readonly device: Device; readonly replica: Replica } | undefined;
  hasWatchdog = false;
  /** It meets what only one node at a time does. */
  isLeader = false;
  /** On its disk: who it is, where its coordinator is, and whether it has left the cluster. */
  credentials: Credentials;
  place = FIRST_PLACE;
  hasLeft = false;
  /** By this its peers know it. */
  readonly peerKey: string;
  guard: Guard | undefined;
  agent: Agent | undefined;
  powered = false;
  /** It is broken, or thrown away: nothing switches it on. */
  staysOff = false;
  asleep = false;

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

  /** In the LAN. The schemas of the state files refuse one of a single letter. */
  get address(): string {
    return `${this.name}.lan`;
  }

  /** Whether its guard can pass things from one group to another. */
  get passes(): boolean {
    return this.version === 'new' || this.version === 'second release';
  }

  /** Now, or when the host has been woken. */
  whenAwake(act: () => void): void {
    if (this.asleep) this.#held.push(act);
    else act();
  }

  /** After that many milliseconds of this host's clock, if it is still the same boot. */
  afterOwn(ms: number, act: () => void): void {
    const boot = this.#boots;
    this.world.after(this.clock.trueMs(ms), () => {
      if (this.powered && this.#boots === boot) this.whenAwake(act);
    });
  }

  powerOn(): void {
    if (this.powered || this.staysOff) return;
    this.powered = true;
    this.#boots += 1;
    this.clock.boot();
    this.world.note(this.name, () => 'boots');
    this.startAgent();
  }

  powerOff(): void {
    if (!this.powered) return;
    this.world.note(this.name, () => 'loses power');
    this.asleep = false;
    this.#held = [];
    this.killAgent('power', true);
    for (const operation of [...this.#operations]) operation.kill();
    this.powered = false;
    for (const process of this.processes.below('')) process.kill();
    this.runtime.clear();
    this.#loseGuard();
    for (const watchdog of this.#watchdogs.splice(0)) watchdog.end();
    this.drbd?.replica.powerOff();
    this.#allDown();
    this.world.referee.wakes(this.name);
  }

  /** By its watchdog. */
  reset(): void {
    this.world.count('watchdog reset');
    this.world.note(this.name, () => 'is reset by its watchdog');
    this.powerOff();
    const boot = this.#boots;
    this.world.after(this.world.random.between(500, 10_000), () => {
      if (this.#boots === boot) this.powerOn();
    });
  }

  /** To memory: nothing runs, and the clock goes on. */
  suspend(): void {
    if (!this.powered || this.asleep) return;
    this.world.note(this.name, () => 'is suspended');
    this.asleep = true;
    this.world.referee.sleeps(this.name);
  }

  wake(): void {
    if (!this.asleep) return;
    this.world.note(this.name, () => 'wakes');
    this.asleep = false;
    this.guard?.wake();
    this.world.referee.wakes(this.name);
    const held = this.#held;
    this.#held = [];
    for (const act of held) {
      this.whenAwake(act);
      runMicrotasks();
    }
  }

  /** May it be suspended? Not while something is up that no guard answers for: after waking it would be up for a while. */
  get guarded(): boolean {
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

  /** The one that runs, or a new one. */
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

  /** @param withOperations its scripts die with it, as under the guard's hand; alone, they may go on. */
  killAgent(why: string, withOperations: boolean): void {
    const { agent } = this;
    if (agent === undefined) return;
    this.world.note(this.name, () => `agent ends: ${why}`);
    this.agent = undefined;
    agent.die();
    for (const operation of [...this.#operations])
      if (withOperations || this.world.random.chance(0.5)) operation.kill();
    this.afterOwn(this.world.random.between(100, 3_000), () => this.startAgent());
  }

  /** It is killed, and nobody protects what runs any more. */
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

  /** @param url of the coordinator that has sent it. */
  receive(message: Received, url = FIRST_PLACE.url): void {
    if (!this.asleep) this.agent?.receive(message, url);
  }

  /** The question of DRBD's fence-peer handler. */
  fencePeer(resource: string): Promise<Pick<FenceVerdict, 'verdict'>> {
    return this.agent?.fencePeer(resource) ?? Promise.resolve({ verdict: 'pending' });
  }

  changesWay(): void {
    if (!this.asleep) this.agent?.changesWay();
  }

  hear(message: LanMessage): void {
    if (!this.asleep) this.agent?.hear(message);
  }

  holdsAny(group: string): boolean {
    return this.world.referee.on(group, this.name).length > 0;
  }

  /** The guard's own system calls, which take everything away but a volume group. */
  forceDown(group: string): void {
    for (const operation of [...this.#operations]) if (operation.group === group) operation.kill();
    for (const process of this.processes.below(`/${group}`)) process.kill();
    for (const resource of this.world.referee.on(group, this.name))
      if (resource !== VOLUME || !this.powered) this.world.referee.down(group, resource, this.name);
  }

  #allDown(): void {
    for (const group of this.world.referee.groups) this.forceDown(group);
  }

  /** A process that ends after its time, or is ended. */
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
      abort: () => this.afterOwn(this.world.random.between(1, 5), () => end('aborted')),
      // its parent, where that lives, sees it end
      kill: () => end('aborted'),
    };
    this.#operations.add(operation);
    if (Number.isFinite(ms)) this.afterOwn(ms, () => end('done'));
    return operation;
  }

  /** The host is as it should be. */
  heal(): void {
    Object.assign(this.troubles, NO_TROUBLES);
    this.refuses.clear();
    this.powerOn();
    this.wake();
    if (this.guard?.alive !== false) this.agent?.process.resume();
    if (this.agent?.ending === true) {
      // a shutdown that has begun comes to its end
      this.powerOff();
      this.powerOn();
    }
    this.agent?.review();
  }
}
