/** The power switches of a cluster, and the entries in the nodes' policies that are wired to them. */
import type { PowerEntry } from '../../../node-agent/power/index.ts';
import type { Cluster } from '../cluster.ts';
import type { Host } from '../host.ts';
import { fencesPower, type PowerLayout } from './layout.ts';
import { PowerReferee } from './referee.ts';
import { PowerSwitch } from './switch.ts';

export const MISTAKES = ['another-node', 'spare-machine', 'always-off'] as const;

/** An entry in the policy of the node `via`, and what it really controls. */
export interface Wiring {
  readonly via: string;
  readonly entry: PowerEntry;
  readonly isAlwaysOff: boolean;
  controls: PowerSwitch;
  /** All its devices have read off while a machine with the target's name had power. */
  hasMisread: boolean;
}

export class Rack {
  readonly cluster: Cluster;
  readonly layout: PowerLayout;
  readonly referee: PowerReferee;
  readonly #switches = new Map<Host, PowerSwitch>();
  /** By digest, including replaced entries. */
  readonly #wirings = new Map<string, Wiring>();
  /** By `VIA>NODE`. */
  readonly #current = new Map<string, Wiring>();
  /** Called when a fence agent has switched a machine off. */
  onSwitchedOff: ((host: Host) => void) | undefined;

  constructor(cluster: Cluster, layout: PowerLayout) {
    this.cluster = cluster;
    this.layout = layout;
    this.referee = new PowerReferee(this);
    const { random } = cluster.world;
    for (const executor of cluster.hosts.filter(({ version }) => fencesPower(version)))
      for (const target of cluster.hosts)
        if (random.chance(0.9))
          this.wire(executor.node, target, random.chance(0.08) ? random.pick(MISTAKES) : undefined);
  }

  switchOf(host: Host): PowerSwitch {
    const known = this.#switches.get(host) ?? new PowerSwitch(this.cluster.world.random, host);
    this.#switches.set(host, known);
    return known;
  }

  hostOf(node: string): Host | undefined {
    return this.cluster.hosts.find((host) => host.node === node);
  }

  /** The entries in force, without those that a node has for itself. */
  get wirings(): Wiring[] {
    return [...this.#current.values()].filter(({ via, entry }) => via !== entry.node);
  }

  wiringOf(digest: string | undefined): Wiring | undefined {
    return this.#wirings.get(digest ?? '');
  }

  isCorrect({ controls, entry, isAlwaysOff }: Wiring): boolean {
    return !isAlwaysOff && controls.host?.node === entry.node;
  }

  entriesOf(node: string): PowerEntry[] {
    return [...this.#current.values()].flatMap(({ via, entry }) => (via === node ? entry : []));
  }

  /** Writes a new entry for the target into the policy of `via`. */
  wire(via: string, target: Host, mistake?: (typeof MISTAKES)[number]): void {
    const { world, hosts } = this.cluster;
    const { random } = world;
    const controlled = mistake === 'another-node' ? random.pick(hosts.filter((host) => host !== target)) : target;
    const controls = mistake === 'spare-machine' ? new PowerSwitch(random) : this.switchOf(controlled);
    const digest = `entry-${world.newId()}`;
    const common = {
      agent: controls.kind.agent,
      secrets: {},
      powerOn: random.chance(0.4),
      neverSaved: controls.isGuest && (!controls.mayBeSaved || world.product.without.has('saved-guests')),
      timeout: random.pick([10_000, 20_000, 60_000]),
    };
    const devices = controls.outlets.map((outlet) => ({ ...common, params: { ip: digest, plug: String(outlet) } }));
    const entry = { node: target.node, place: 'policy.yaml:1', digest, devices };
    const wiring = { via, entry, controls, isAlwaysOff: mistake === 'always-off', hasMisread: false };
    this.#wirings.set(digest, wiring);
    this.#current.set(`${via}>${target.node}`, wiring);
    world.note(via, () => `has ${digest} for ${target.node}: ${common.agent}, ${mistake ?? 'correct'}`);
    this.hostOf(via)?.agent?.reloadPolicy();
  }

  /** Boots the machines that fencing has left off. */
  powerOnFenced(): void {
    for (const host of this.cluster.hosts) if (this.switchOf(host).isSwitchedOff) host.powerOn();
  }
}
