/**
 * A simulated machine: a host of the simulator in real time, whose agent (the product's own loop) speaks to the
 * coordinator by the product's own client, with a key of its own. It executes nothing on this computer.
 */
import type { Machine as AgentMachine, Link } from '../node-agent/agent/machine.ts';
import type { ProbeDeps } from '../node-agent/conditions/index.ts';
import { type Identity, Transport, type TransportOptions } from '../node-agent/link/index.ts';
import { Policy, type Script } from '../node-agent/policy/index.ts';
import { type Condition, conditionText } from '../schemas/resources/index.ts';
import { Agent } from '../test/sim/agent.ts';
import type { Guard } from '../test/sim/guard.ts';
import { Host, type Wires } from '../test/sim/host.ts';
import type { Cable } from './cable.ts';
import { MadeUpResource } from './made-up-resource.ts';
import type { RealTime } from './real-time.ts';
import { Services } from './services.ts';

export interface MachineOptions {
  readonly world: RealTime;
  readonly identity: Identity;
  /** In the LAN of these machines. */
  readonly address: string;
  readonly cable: Cable;
  readonly lan: Wires['lan'];
}

export class Machine extends Host {
  declare readonly world: RealTime;
  identity: Identity;
  readonly services = new Services();
  readonly #address: string;
  readonly #cable: Cable;
  #isPlugged = true;

  constructor({ world, identity, address, cable, lan }: MachineOptions) {
    super(world, identity.node, 'new', { report: () => undefined, lan });
    this.identity = identity;
    this.#address = address;
    this.#cable = cable;
  }

  override get address(): string {
    return this.#address;
  }

  get isPlugged(): boolean {
    return this.#isPlugged;
  }

  /** True if the machine can send and receive. */
  get isReachable(): boolean {
    return this.powered && this.#isPlugged;
  }

  override powerOn(): void {
    if (this.#isPlugged) this.#cable.plugIn();
    super.powerOn();
  }

  /** Connections go silent without being closed. */
  override powerOff(): void {
    this.#cable.pull();
    super.powerOff();
    this.services.everywhere.clear();
  }

  /** The machine keeps running, cut off from the coordinator and from the other machines. */
  pullCable(): void {
    this.#isPlugged = false;
    this.#cable.pull();
  }

  plugInCable(): void {
    this.#isPlugged = true;
    if (this.powered) this.#cable.plugIn();
  }

  /** Crashes the named resource, and fails its starts on this machine until `repair`. */
  break(name: string): void {
    this.services.broken.add(name);
    this.crash(name);
  }

  repair(name: string): void {
    this.services.broken.delete(name);
    this.services.notify(name);
  }

  /** Crashes the named resource once. */
  crash(name: string): void {
    const { referee } = this.world;
    this.services.everywhere.delete(name);
    for (const group of referee.groups)
      if (referee.isUp(group, name, this.name)) {
        this.world.ownership.crashed(group, name, this.name);
        referee.down(group, name, this.name);
      }
    this.services.notify(name);
  }

  protected override newAgent(guard: Guard): Agent {
    return new MachineAgent(this, guard);
  }
}

class MachineAgent extends Agent {
  declare readonly host: Machine;
  #transport: Transport | undefined;

  protected override identity(): Identity {
    return this.host.identity;
  }

  protected override machine(): AgentMachine {
    const machine = super.machine();
    return {
      ...machine,
      saveHistory: async (history) => {
        this.host.identity = { ...this.host.identity, history };
      },
      groups: (guard) => {
        const groups = machine.groups(guard);
        return {
          ...groups,
          policy: () => ({
            load: async () => ({ policy: new OpenPolicy() }),
            notice: () => [],
            script: () => SCRIPT,
          }),
          probes: { ...groups.probes, ...this.#probes(groups.probes.units) },
          create: async (declared, group) => new MadeUpResource(this, this.host.services, declared, group),
        };
      },
    };
  }

  /** A condition is met unless its target is marked as broken. No real probe runs. */
  #probes(units: ProbeDeps['units']): Pick<ProbeDeps, 'prober' | 'units'> {
    const { host } = this;
    const nameOf = (condition: Condition) =>
      condition.kind === 'service' ? condition.unit.replace(/\.service$/, '') : conditionText(condition);
    return {
      prober: (condition) => async () => {
        const name = nameOf(condition);
        return host.services.broken.has(name) ? { ok: false, reason: `${name} does not answer` } : { ok: true };
      },
      units: {
        ...units,
        watch: (unit, deliver) => host.services.watch(unit.replace(/\.service$/, ''), () => deliver('lost')),
      },
    };
  }

  override link(options: TransportOptions): Link {
    const { host, process } = this;
    const { world, name } = host;
    const deliver =
      <Args extends unknown[]>(callback: (...args: Args) => void) =>
      (...args: Args) =>
        world.enter(() => process.act(() => callback(...args)));
    const transport = new Transport({
      ...options,
      onReply: deliver((reply) => {
        for (const { group, epoch } of reply.grants) world.referee.granted(group, epoch, name);
        options.onReply(reply);
      }),
      onRefused: deliver(options.onRefused),
      onWake: deliver(options.onWake),
      onTransportChange: deliver(options.onTransportChange),
      onLost: deliver(options.onLost),
      onRenewals: deliver(options.onRenewals),
      onClusterKey: async (clusterKey) => {
        host.identity = { ...host.identity, clusterKey };
      },
      keys: async () => [host.identity.key],
    });
    this.#transport = transport;
    return {
      start: () => transport.start(),
      close: () => transport.close(),
      send: (report, attempt, timeoutMs) => process.soon(() => transport.send(report, attempt, timeoutMs)),
      // hides that all machines and the coordinator share this computer
      place: () => ({ machine: host.bootId }),
      get way() {
        return transport.way;
      },
      get trouble() {
        return transport.trouble;
      },
      get removed() {
        return transport.removed;
      },
    };
  }

  override die(): void {
    super.die();
    this.#transport?.close();
  }
}

const SCRIPT: Script = { command: ':' };

/** Allows everything, because nothing is executed. */
class OpenPolicy extends Policy {
  constructor() {
    super({ hasAllowKey: true, lists: {}, agents: new Map(), scripts: new Map() }, {});
  }

  override check() {
    return { allowed: true } as const;
  }

  override checkCondition() {
    return { allowed: true } as const;
  }

  override script() {
    return SCRIPT;
  }
}
