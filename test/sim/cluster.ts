/** A cluster of the simulator: its hosts and its coordinator, and the wires between them. */

import type { DownMessage } from '../../schemas/wire/reply.ts';
import type { Report } from '../../schemas/wire/report.ts';
import { type ClusterKind, VariedKind } from './clusters.ts';
import { Coordinator } from './coordinator.ts';
import { Database } from './databases/database.ts';
import { DatabaseKind } from './databases/kind.ts';
import { EditedKind } from './editor.ts';
import { Host } from './host.ts';
import { COORDINATOR, Network } from './network.ts';
import type { LanMessage } from './peers.ts';
import { World, type WorldOptions } from './world.ts';

export interface ClusterOptions extends WorldOptions {
  /** An operator edits its document at random. */
  readonly edited?: boolean;
  /** It runs a replicated database. */
  readonly database?: boolean;
  /** The coordinator sleeps and is hibernated, as on Cloudflare. Left out: in every other seed. */
  readonly sleeps?: boolean;
}

export class Cluster {
  readonly world: World;
  readonly kind: ClusterKind;
  readonly coordinator: Coordinator;
  readonly wan: Network;
  readonly lan: Network;
  readonly hosts: readonly Host[];
  readonly database: Database | undefined;
  /** Machines that came out of a copy of another's disk. */
  readonly clones: Host[] = [];
  /** Hosts whose reports still reach an instance that was replaced. */
  readonly staleFor = new Set<string>();
  /** Where each node last spoke from. */
  readonly #sockets = new Map<string, Host>();
  /** With which instance of the coordinator each host has its session. */
  readonly #sessions = new Map<Host, string>();
  /** How often a reply that carries a grant gets lost. */
  grantsLost = 0;
  /** What an incarnation said that is over may arrive long after it. */
  lateIncarnations = false;
  #operations = 0;

  constructor(options: ClusterOptions) {
    this.world = new World(options);
    const Kind = options.database === true ? DatabaseKind : options.edited === true ? EditedKind : VariedKind;
    this.kind = new Kind(this.world.random);
    if (this.kind.ruleName.includes('apart')) this.world.referee.apart = this.kind.groups;
    if (this.kind.ruleName !== '') this.world.count(`rule: ${this.kind.ruleName}`);
    this.wan = new Network(this.world, 1, 25);
    this.lan = new Network(this.world, 0.1, 2);
    const tell = (node: string, message: DownMessage) => {
      const host = this.#sockets.get(node);
      if (host !== undefined) this.#toHost(host, message);
    };
    this.coordinator = new Coordinator(this.world, this.kind.config(), tell, {
      sleeps: options.sleeps ?? options.seed % 2 === 1,
    });
    this.hosts = this.kind.hosts.map((name) => this.#host(name));
    this.database = this.kind instanceof DatabaseKind ? new Database(this, this.kind) : undefined;
  }

  #host(name: string, original?: Host): Host {
    const wires = {
      report: (from: Host, report: Report) => this.#toCoordinator(from, report),
      lan: (from: Host, address: string, message: LanMessage) => this.#overLan(from, address, message),
    };
    return new Host(this.world, name, this.kind.versionOf(name), wires, original);
  }

  #toCoordinator(from: Host, report: Report): void {
    const sentAt = this.world.now;
    this.wan.carry(from.name, COORDINATOR, () => {
      if (!this.lateIncarnations && this.#isOutlived(from, report, sentAt)) return;
      this.#sockets.set(from.node, from);
      this.#opensSession(from);
      const answer = (message: DownMessage) => this.#toHost(from, message);
      this.coordinator.receive(report, answer, this.staleFor.has(from.name));
    });
  }

  /** A coordinator that began anew knows no session of before: the host opens one, and what is under way no longer counts. */
  #opensSession(host: Host): void {
    const instance = this.coordinator.state?.volatile.instance;
    if (instance === undefined || this.#sessions.get(host) === instance) return;
    this.#sessions.set(host, instance);
    host.changesWay();
  }

  /** Its incarnation was over before it arrived, and another one speaks for the host by now. */
  #isOutlived({ guard }: Host, { incarnation, leaseMs }: Report, sentAt: number): boolean {
    if (guard?.incarnation === undefined || guard.incarnation === incarnation) return false;
    return this.world.now - sentAt > leaseMs / 2;
  }

  #toHost(host: Host, message: DownMessage): void {
    if (
      this.grantsLost > 0 &&
      message.type === 'reply' &&
      message.grants.length > 0 &&
      this.world.random.chance(this.grantsLost)
    ) {
      this.world.count('grant lost');
      this.world.note(host.name, () => 'the answer with its grant gets lost');
      return;
    }
    this.wan.carry(COORDINATOR, host.name, () => host.receive(message));
  }

  #overLan(from: Host, address: string, message: LanMessage): void {
    const to = this.hosts.find(({ name }) => name === address) ?? this.clones.find(({ name }) => name === address);
    if (to !== undefined && to !== from) this.lan.carry(from.name, address, () => to.hear(message));
  }

  /** Another machine with a copy of this one's disk. */
  clone(original: Host): Host {
    const clone = this.#host(`${original.name}${this.clones.length + 2}`, original);
    this.clones.push(clone);
    return clone;
  }

  /** Of an action of an operator. */
  operation(): string {
    this.#operations += 1;
    return `op-${this.#operations}`;
  }

  /** Who has the group now, by its own word. */
  /** What hosts call a group that the document calls so. */
  leaseOf(group: string): string {
    return this.coordinator.state?.durable.groups[group]?.id ?? group;
  }

  ownerOf(group: string): Host | undefined {
    const lease = this.leaseOf(group);
    return this.hosts.find(({ agent }) => {
      const held = agent?.keep?.leases[lease];
      return held !== undefined && held.phase !== 'lost' && held.phase !== 'stuck';
    });
  }
}
