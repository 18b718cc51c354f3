/** The servers of a cluster, the replication between them, and a client that writes to whichever host has the address. */
import type { Cluster } from '../cluster.ts';
import type { Host } from '../host.ts';
import { advance, contains } from './history.ts';
import { ADDRESS, type DatabaseKind } from './kind.ts';
import { Ledger } from './ledger.ts';
import { type Link, Server } from './server.ts';

/** The default of `wal_sender_timeout` and `repl-timeout`. */
const LINK_TIMEOUT_MS = 60_000;
const TICK_MS = 200;
/** Probabilities per tick: a standby tries to connect, a slow standby advances, a snapshot or journal is written. */
const CHANCES = { connect: 0.3, slow: 0.05, snapshot: 0.003, journal: 0.2 };

export class Database {
  readonly cluster: Cluster;
  readonly kind: DatabaseKind;
  readonly servers: readonly Server[];
  readonly ledger: Ledger;

  constructor(cluster: Cluster, kind: DatabaseKind) {
    this.cluster = cluster;
    this.kind = kind;
    this.servers = cluster.hosts.map((host) => new Server(host, this));
    this.ledger = new Ledger(this);
    for (const server of this.servers) server.host.server = server;
    this.#tick();
  }

  /** The last promoted server. An earlier primary on a suspended host does not count: its guard kills it on resume. */
  get primary(): Server | undefined {
    const last = this.ledger.lastPromoted;
    return last?.isPrimary === true && last.promotedIn !== undefined ? last : undefined;
  }

  /** The standbys that a server believes to be connected. */
  standbysOf(source: Server): Server[] {
    return this.servers.filter(({ link }) => link?.source === source && link.start === source.starts);
  }

  hasAddress({ name, world, asleep }: Host): boolean {
    return !asleep && world.referee.groups.some((group) => world.referee.isUp(group, ADDRESS, name));
  }

  #tick(): void {
    const { world } = this.cluster;
    const { disk } = this.kind.store;
    for (const server of this.servers) if (server.state === 'up' && !server.host.asleep) this.#replicate(server);
    for (const server of this.servers) {
      if (!server.isReachable) continue;
      server.sent = server.copy;
      if ((disk === 'snapshot' || disk === 'journal') && world.random.chance(CHANCES[disk])) server.save();
      if (server.isPrimary && server.state === 'up') this.#serve(server);
    }
    this.ledger.tick();
    world.after(world.random.between(0, 2 * TICK_MS), () => this.#tick());
  }

  #serve(server: Server): void {
    if (this.hasAddress(server.host)) {
      server.take(advance(server.copy));
      server.unacknowledged.push(server.copy);
    }
    const { synchronous, unacknowledged } = server;
    const confirming = this.standbysOf(server).filter(
      (one) => synchronous?.includes(one.name) === true && one.link?.isUp === true && this.#canReach(one, server),
    );
    const waiting = unacknowledged.findIndex(
      (write) => synchronous !== undefined && !confirming.some(({ copy }) => contains(copy, write)),
    );
    for (const write of unacknowledged.splice(0, waiting === -1 ? unacknowledged.length : waiting))
      this.ledger.acknowledged(write);
  }

  /** True if packets pass between the standby and the host of the source. */
  #canReach(standby: Server, { host }: Server): boolean {
    const { lan } = this.cluster;
    if (!host.powered || host.asleep || standby.host.asleep || standby.troubles.cannotConnect) return false;
    if (standby.follows === ADDRESS && !this.hasAddress(host)) return false;
    return !lan.isCut(standby.name, host.name) && !lan.isCut(host.name, standby.name);
  }

  #replicate(standby: Server): void {
    const { now, random } = this.cluster.world;
    const { link } = standby;
    if (link === undefined) {
      if (standby.follows !== null && random.chance(CHANCES.connect)) standby.link = this.#connect(standby);
      return;
    }
    const { source } = link;
    if (!this.#canReach(standby, source)) {
      if (now - link.lastPacketAt > LINK_TIMEOUT_MS) standby.link = undefined;
      return;
    }
    link.lastPacketAt = now;
    const hasForked = link.isUp && !contains(source.copy, standby.copy);
    if (source.starts !== link.start || !source.isReachable || hasForked) standby.link = undefined;
    else if (now >= link.syncsUntil && (!standby.troubles.isSlow || random.chance(CHANCES.slow)))
      this.#receive(standby, link);
  }

  /** If the source lacks writes of the standby, PostgreSQL refuses to follow, whereas Redis drops those writes. */
  #connect(standby: Server): Link | undefined {
    const { now, random } = this.cluster.world;
    const { follows } = standby;
    const source = this.servers.find(({ name, host }) =>
      follows === ADDRESS ? this.hasAddress(host) : name === follows,
    );
    if (source === undefined || source === standby || source.state !== 'up' || !this.#canReach(standby, source))
      return undefined;
    const accepts =
      this.kind.store.agent === 'pgsql' ? contains(source.copy, standby.copy) : source.isPrimary || source.link?.isUp;
    const syncsUntil = now + random.pick([0, 0, 2_000]) * random.next();
    return accepts === true ? { source, start: source.starts, syncsUntil, isUp: false, lastPacketAt: now } : undefined;
  }

  #receive(standby: Server, link: Link): void {
    const before = standby.copy;
    const { sent, copy } = link.source;
    if (link.isUp) {
      if (contains(sent, before)) standby.take(sent);
      return;
    }
    link.isUp = true;
    standby.take(copy);
    standby.note(`replicates from ${link.source.name}`);
    if (contains(copy, before)) return;
    standby.save();
    this.ledger.overwritten(standby, before, link.source);
  }
}
