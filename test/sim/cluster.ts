/** A simulated cluster: its hosts, its coordinator and the networks between them. */

import { awaitsOnlyDocument } from '../../messages/restored.ts';
import type { CoordinatorLocation } from '../../node-agent/link/index.ts';
import type { Config } from '../../schemas/document/config.ts';
import type { LeaseTiming } from '../../schemas/lease-timing.ts';
import type { DownMessage } from '../../schemas/wire/reply.ts';
import type { Report } from '../../schemas/wire/report.ts';
import { restoreBlocker } from '../../worker/decide/index.ts';
import { missingSinceRestore } from '../../worker/decide/leases/history.ts';
import { type ClusterKind, VariedKind } from './clusters.ts';
import { Coordinator } from './coordinator.ts';
import { isSameConfig } from './coordinator-disk.ts';
import { Database } from './databases/database.ts';
import { DatabaseKind } from './databases/kind.ts';
import { configOf, type Document, keysOf } from './document.ts';
import { Device } from './drbd/device.ts';
import { EditedKind } from './editor.ts';
import { Features } from './features.ts';
import { FIRST_PLACE, Host, type Received, type Wires } from './host.ts';
import { authenticate } from './membership.ts';
import { COORDINATOR, Network } from './network.ts';
import type { LanMessage } from './peers.ts';
import { PowerLayout } from './power/layout.ts';
import { Rack } from './power/rack.ts';
import { Random } from './random.ts';
import { HostWorkloads } from './workloads/host.ts';
import { runsWorkloads, WorkloadLayout } from './workloads/layout.ts';
import { World, type WorldOptions } from './world.ts';

export interface ClusterOptions extends WorldOptions {
  /** An operator edits the document at random. */
  readonly edited?: boolean;
  /** The cluster runs a replicated database. */
  readonly database?: boolean;
  /** The nodes have power devices (power/). Default: none, except in a share of the storms. */
  readonly power?: boolean;
  /** Some resources are containers, Compose projects or domains (workloads/). Default: as for `power`. */
  readonly workloads?: boolean;
  /** The document has `lease: auto` instead of the lease that the seed draws. Default: as for `power`. */
  readonly autoLease?: boolean;
  /** The coordinator sleeps and is hibernated, as on Cloudflare. Default: every other seed, or fifth with `autoLease`. */
  readonly sleeps?: boolean;
  /** Without the features that a seed draws (features.ts). */
  readonly plain?: boolean;
  /** Derives the initial document from the seed's, for a run that applies no other. */
  readonly document?: (kind: ClusterKind) => Document;
}

/** Features have their own random generator, so that a new feature changes nothing else in a seed. */
const FEATURES_SEED = 2 ** 30;

export class Cluster {
  readonly world: World;
  readonly kind: ClusterKind;
  readonly features: Features;
  readonly workloads: WorkloadLayout | undefined;
  readonly firstConfig: Config;
  /** The timing of the initial document; with `lease: auto`, that of `default`. */
  readonly timing: LeaseTiming;
  /** The coordinator that operators talk to. */
  coordinator: Coordinator;
  /** All coordinators, including replaced ones. */
  readonly coordinators: Coordinator[] = [];
  readonly wan: Network;
  readonly lan: Network;
  readonly hosts: Host[];
  readonly database: Database | undefined;
  readonly drbd: Device | undefined;
  /** Extra machines that use a node's name: clones of its disk, and machines that were replaced. */
  readonly clones: Host[] = [];
  /** Hosts whose reports still reach an instance that was replaced. */
  readonly staleFor = new Set<string>();
  /** The host from which each node last reported. */
  readonly #sockets = new Map<string, Host>();
  /** The coordinator instance with which each host has a session. */
  readonly #sessions = new Map<Host, string>();
  /** The probability that a reply with a grant is lost. */
  grantsLost = 0;
  /** The coordinator is lost, or about to be, and the next one is not there yet. */
  isReplacing = false;
  #operations = 0;
  readonly #sleeps: boolean;
  readonly #power: PowerLayout | undefined;
  /** The lease that `auto` replaces, as JSON. A document with another one switches to that fixed lease. */
  readonly #replacedLease: string | undefined;
  readonly #document: Document | undefined;

  constructor(options: ClusterOptions) {
    this.world = new World(options);
    const Kind = options.database === true ? DatabaseKind : options.edited === true ? EditedKind : VariedKind;
    this.kind = new Kind(this.world.random);
    this.#document = options.document?.(this.kind);
    const { hosts, ruleName } = this.kind;
    const isCurrent = options.plain !== true && hosts.every((host) => this.kind.versionOf(host) !== 'older');
    this.features = new Features(new Random(options.seed + FEATURES_SEED), hosts, isCurrent);
    const versions = hosts.map((host) => this.kind.versionOf(host));
    this.#power = options.power === true ? new PowerLayout(this.world.random, hosts, versions) : undefined;
    this.workloads =
      options.workloads === true
        ? new WorkloadLayout(this.world.random, hosts, versions, Kind === EditedKind)
        : undefined;
    this.#replacedLease = options.autoLease === true ? JSON.stringify(this.kind.document().lease) : undefined;
    this.firstConfig = this.config;
    this.timing = this.firstConfig.timing;
    if (ruleName.includes('apart')) this.world.referee.apart = ['db', 'log'];
    if (ruleName !== '') this.world.count(`rule: ${ruleName}`);
    this.wan = new Network(this.world, 1, 25);
    this.lan = new Network(this.world, 0.1, 2);
    this.#sleeps = options.sleeps ?? options.seed % (options.autoLease === true ? 5 : 2) === 1;
    this.coordinator = this.newCoordinator(FIRST_PLACE, this.config);
    this.#countKeys(this.kind.document());
    this.hosts = hosts.map((name) => this.#host(name));
    this.database = this.kind instanceof DatabaseKind ? new Database(this, this.kind) : undefined;
    const [first, second] = this.hosts.filter(({ node }) => this.features.replicas.includes(node));
    this.drbd = first && second && new Device(this, [first, second]);
    this.world.rack = this.#power && new Rack(this, this.#power);
  }

  #withFeatures(document: Document): Document {
    const isAuto = this.#replacedLease !== undefined && JSON.stringify(document.lease) === this.#replacedLease;
    const withFeatures = this.features.addTo(isAuto ? { ...document, lease: 'auto' } : document);
    const added = this.workloads?.addTo(withFeatures) ?? withFeatures;
    return this.#power?.addTo(added) ?? added;
  }

  /** The desired configuration. */
  get config(): Config {
    return configOf(this.#withFeatures(this.#document ?? this.kind.document()));
  }

  get groups(): readonly string[] {
    return Object.keys(this.config.groups);
  }

  /** @param trialMs the document is rolled back unless it is confirmed within this time. */
  apply(document = this.#document ?? this.kind.document(), trialMs?: number): void {
    const config = configOf(this.#withFeatures(document));
    const trial = trialMs === undefined ? {} : { trial: { forMs: trialMs, operation: this.operation() } };
    if (this.#mayApply(config) && this.coordinator.act({ type: 'apply', config, ...trial })) this.#countKeys(document);
  }

  /** After a restore, the API refuses some documents, and creates no revision for the stored one. */
  #mayApply(config: Config): boolean {
    this.coordinator.resume();
    const state = this.coordinator.wake();
    if (state?.durable.restored == null) return true;
    const isStored = isSameConfig(state.durable.config, config);
    const blocker = restoreBlocker(state, isStored);
    if (blocker === undefined) return !isStored;
    this.world.count('apply refused after a restore');
    this.world.note('operator', () => `apply: ${blocker}`);
    return false;
  }

  /** Applies the desired document. After a restore, confirms the stored one instead if that is the only open choice. */
  chooseDocument(): void {
    this.apply();
    const { state } = this.coordinator;
    if (state?.durable.restored?.confirmed !== false || !isSameConfig(state.durable.config, this.config)) return;
    if (awaitsOnlyDocument(missingSinceRestore(state))) this.coordinator.act({ type: 'confirm-history' });
  }

  #countKeys(document: Document): void {
    for (const key of new Set(keysOf(this.#withFeatures(document)))) this.world.count(`key: ${key}`);
  }

  /** Whether no machine with this name has power. */
  isOff(node: string): boolean {
    return [...this.hosts, ...this.clones].every((host) => host.node !== node || !host.powered);
  }

  /** Confirms a node dead, but only if it really is off. */
  confirmDead(node: string): void {
    if (this.isOff(node)) this.coordinator.act({ type: 'confirm-dead', node });
  }

  /** @param config absent: the coordinator has no cluster. */
  newCoordinator(place: CoordinatorLocation, config?: Config): Coordinator {
    const send = (node: string, message: DownMessage) => {
      const host = this.#sockets.get(node);
      if (host !== undefined) this.#toHost(host, message, place.url);
    };
    const coordinator = new Coordinator(this.world, config, send, { sleeps: this.#sleeps, place });
    this.coordinators.push(coordinator);
    return coordinator;
  }

  #host(name: string, node = name, original?: Host): Host {
    const wires: Wires = {
      report: (from, report, url) => this.send(from, report, url),
      find: (from, url) => this.#find(from, url),
      lan: (from, address, message) => this.#overLan(from, address, message),
    };
    const host = new Host(this.world, name, this.kind.versionOf(node), wires, original, node);
    host.hasWatchdog = this.features.watchdogs.includes(node);
    host.isLeader = node === this.features.dataOn[0];
    if (this.workloads !== undefined && runsWorkloads(host.version))
      host.workloads = new HostWorkloads(host, this.workloads);
    return host;
  }

  #at(url: string): Coordinator | undefined {
    return this.coordinators.findLast(({ place }) => place.url === url);
  }

  /** @param receive gets the reply instead of the agent. */
  send(from: Host, report: Report, url: string, receive?: (message: Received) => void): void {
    const sentAt = this.world.now;
    const { agent } = from;
    const reply = (message: Received) => this.#toHost(from, message, url, receive);
    // a refusal closes the connection of the sending process, and names no report
    const refuse = () =>
      this.#toHost(from, { type: 'not-a-member' }, url, receive ?? ((one) => agent?.receive(one, url)));
    this.wan.carry(from.name, COORDINATOR, () => {
      const coordinator = this.#at(url);
      if (coordinator === undefined || coordinator.isFromSupersededIncarnation(report, sentAt)) return;
      if (coordinator.awaitsRestore) return reply({ type: 'rejected', rejection: 'unproven' });
      const verdict = authenticate(from, coordinator);
      if (verdict === 'removed') refuse();
      // bypasses the network's faults, which draw random numbers and would change every recorded seed
      if (verdict === 'stranger' && receive === undefined)
        agent?.receive({ type: 'rejected', rejection: 'signed' }, url);
      if (verdict !== 'member' && (verdict !== 'absent' || !this.staleFor.has(from.name))) return;
      this.#sockets.set(from.node, from);
      this.#openSession(from, coordinator);
      coordinator.receive(report, reply, this.staleFor.has(from.name));
    });
  }

  #find(from: Host, url: string): ReturnType<NonNullable<Wires['find']>> {
    const coordinator = this.#at(url);
    const isReached = !this.wan.isCut(from.name, COORDINATOR) && !this.wan.isCut(COORDINATOR, from.name);
    const isMember = isReached && coordinator !== undefined && authenticate(from, coordinator) === 'member';
    const state = isMember ? coordinator.state : undefined;
    if (state === undefined) return { problem: 'it does not answer this node' };
    return { generation: state.durable.generation, instance: state.volatile.instance };
  }

  /** A restarted coordinator has no sessions: the host opens a new one, and messages in flight no longer count. */
  #openSession(host: Host, coordinator: Coordinator): void {
    const instance = coordinator.state?.volatile.instance;
    if (instance === undefined || this.#sessions.get(host) === instance) return;
    this.#sessions.set(host, instance);
    host.switchTransport();
  }

  #toHost(host: Host, message: Received, url: string, receive = (one: Received) => host.receive(one, url)): void {
    if (
      this.grantsLost > 0 &&
      message.type === 'reply' &&
      message.grants.length > 0 &&
      this.world.random.chance(this.grantsLost)
    ) {
      this.world.count('grant lost');
      this.world.note(host.name, () => 'the reply with its grant is lost');
      return;
    }
    this.wan.carry(COORDINATOR, host.name, () => receive(message));
  }

  #overLan(from: Host, address: string, message: LanMessage): void {
    const to = this.hosts.find((one) => one.address === address) ?? this.clones.find((one) => one.address === address);
    if (to !== undefined && to !== from) this.lan.carry(from.name, to.name, () => to.receiveFromPeer(message));
  }

  /** Another machine with a copy of this one's disk. */
  clone(original: Host): Host {
    const clone = this.#host(`${original.node}${this.clones.length + 2}`, original.node, original);
    this.clones.push(clone);
    return clone;
  }

  /** Replaces a machine with a new one, which has yet to join. The old machine keeps running. */
  replace(old: Host): Host {
    const host = this.#host(`${old.node}${this.clones.length + 2}`, old.node);
    Object.assign(host, { hasLeft: true, isLeader: old.isLeader });
    this.hosts[this.hosts.indexOf(old)] = host;
    this.clones.push(old);
    this.world.referee.replaced(old.name);
    return host;
  }

  /** A new id for an operator's operation. */
  operation(): string {
    this.#operations += 1;
    return `op-${this.#operations}`;
  }

  /** The lease name under which hosts know this group. */
  leaseOf(group: string): string {
    return this.coordinator.state?.durable.groups[group]?.id ?? group;
  }

  /** The host that believes it holds the group's lease. */
  ownerOf(group: string): Host | undefined {
    const lease = this.leaseOf(group);
    return this.hosts.find(({ agent }) => {
      const held = agent?.keep?.leases[lease];
      return held !== undefined && held.phase !== 'lost' && held.phase !== 'stuck';
    });
  }
}
