/**
 * A DRBD resource on two hosts, with protocol C and `fencing resource-and-stonith`, and a client that writes to its
 * Primary. It replicates over the LAN. One counter serves as the ledger: a replica that lacks an acknowledged write
 * must not become Primary.
 */
import type { ReplicaFacts } from '../../../node-agent/resources/index.ts';
import type { Cluster } from '../cluster.ts';
import { DATA, DISK, DRBD_RESOURCE } from '../features.ts';
import type { Host } from '../host.ts';

const TICK_MS = 400;
/** DRBD notices a lost peer within `ping-int` and `ping-timeout`. */
const NOTICED_WITHIN_MS = 10_500;
const HANDLER_RETRY_MS = 250;

export class Replica {
  readonly host: Host;
  /** How many of the acknowledged writes it has. */
  writes = 0;
  disk: 'UpToDate' | 'Consistent' | 'Inconsistent' = 'UpToDate';
  /** The kernel knows the resource: the first agent after a boot brings it up. */
  isConfigured = false;
  /** The connection state as this side sees it. */
  isConnected = false;
  /** When this side notices the lost connection; undefined while the connection is intact. */
  noticesAt: number | undefined;
  /** The fence-peer handler has reported the peer as fenced. Stored on disk. */
  isPeerOutdated = false;
  isFrozen = false;
  isPromoting = false;
  wasPromoted = false;
  /** Notifies the agent that monitors the replica. */
  onChange: (() => void) | undefined;

  constructor(host: Host) {
    this.host = host;
  }

  /** Stopping the resource demotes it, whether the agent or the guard does so. */
  get isPrimary(): boolean {
    return this.wasPromoted && this.host.world.referee.isUp(DATA, DISK, this.host.name);
  }

  get isRunning(): boolean {
    return this.isConfigured && !this.host.asleep;
  }

  powerOff(): void {
    Object.assign(this, { isConfigured: false, isConnected: false, noticesAt: undefined, isFrozen: false });
    this.isPromoting = this.wasPromoted = false;
    if (this.disk === 'UpToDate' && !this.isPeerOutdated) this.disk = 'Consistent';
  }

  /** Applies the fence-peer handler's verdict. */
  outdatePeer(): void {
    if (this.isConnected) return;
    this.isPeerOutdated = true;
    this.isFrozen = false;
    if (this.disk === 'Consistent') this.disk = 'UpToDate';
  }
}

export class Device {
  readonly #cluster: Cluster;
  readonly replicas: readonly [Replica, Replica];
  #acknowledged = 0;
  lastWriteAt = 0;

  constructor(cluster: Cluster, hosts: readonly [Host, Host]) {
    this.#cluster = cluster;
    this.replicas = [new Replica(hosts[0]), new Replica(hosts[1])];
    for (const replica of this.replicas) replica.host.drbd = { device: this, replica };
    this.#tick();
  }

  peerOf(replica: Replica): Replica {
    return this.replicas[replica === this.replicas[0] ? 1 : 0];
  }

  factsOf(replica: Replica): ReplicaFacts {
    const { host, disk, isConnected, isFrozen, isPrimary, isPromoting, isPeerOutdated } = replica;
    const peer = this.peerOf(replica);
    const seen = isConnected
      ? { connection: 'Connected', role: peer.isPrimary ? 'Primary' : 'Secondary', disk: peer.disk }
      : { connection: 'Connecting', role: 'Unknown', disk: isPeerOutdated ? 'Outdated' : 'DUnknown' };
    return {
      name: DRBD_RESOURCE,
      host: host.name,
      disk,
      guarded: true,
      role: isPrimary ? 'Primary' : isPromoting ? 'Promoting' : 'Secondary',
      ...(isFrozen ? { frozen: true } : {}),
      peers: [{ host: peer.host.name, ...seen }],
    };
  }

  promote(replica: Replica): void {
    const { world } = this.#cluster;
    const missing = this.#acknowledged - replica.writes;
    if (missing > 0)
      throw world.violated(`DRBD becomes Primary on ${replica.host.name}, which lacks ${missing} acknowledged writes`);
    replica.wasPromoted = true;
    world.count('DRBD promoted');
  }

  /** The problem, if any, of a device that should be healthy. */
  get problem(): string | undefined {
    const behind = this.replicas.find(({ disk, isConnected }) => disk !== 'UpToDate' || !isConnected);
    if (behind !== undefined) return `the replica on ${behind.host.name} is ${behind.disk}, or not connected`;
    return this.#cluster.world.now - this.lastWriteAt > 5_000 ? 'DRBD acknowledges no write' : undefined;
  }

  get #isLinked(): boolean {
    const { lan } = this.#cluster;
    return this.replicas.every((one) => one.isRunning && !lan.isCut(one.host.name, this.peerOf(one).host.name));
  }

  /** True if both sides believe that they are connected, and really are. */
  get isFullyConnected(): boolean {
    return (
      this.#isLinked && this.replicas.every(({ isConnected, noticesAt }) => isConnected && noticesAt === undefined)
    );
  }

  #tick(): void {
    const { world } = this.#cluster;
    const [isLinked, isFullyConnected] = [this.#isLinked, this.isFullyConnected];
    if (isFullyConnected) this.#synchronise();
    else if (isLinked && this.replicas.every(({ isConnected }) => !isConnected)) this.#connect();
    else for (const replica of this.replicas) this.#loseConnection(replica, isLinked);
    for (const replica of this.replicas) {
      replica.isFrozen &&= replica.isPrimary;
      if (replica.isRunning && replica.isPrimary) this.#write(replica, isFullyConnected);
    }
    for (const replica of this.replicas) replica.onChange?.();
    world.after(world.random.between(0, 2 * TICK_MS), () => this.#tick());
  }

  #connect(): void {
    const newest = Math.max(...this.replicas.map(({ writes }) => writes));
    for (const replica of this.replicas) {
      Object.assign(replica, { isConnected: true, isPeerOutdated: false, isFrozen: false });
      replica.disk = replica.writes < newest ? 'Inconsistent' : 'UpToDate';
    }
  }

  #synchronise(): void {
    for (const replica of this.replicas)
      if (replica.disk === 'Inconsistent' && this.#cluster.world.random.chance(0.2))
        Object.assign(replica, { disk: 'UpToDate', writes: this.peerOf(replica).writes });
  }

  /** @param isLinked the peer is back, and resets the old connection at once. */
  #loseConnection(replica: Replica, isLinked: boolean): void {
    const { world } = this.#cluster;
    if (!replica.isConnected || !replica.isRunning) return;
    replica.noticesAt ??= world.now + world.random.between(0, world.random.pick([500, NOTICED_WITHIN_MS]));
    if (!isLinked && world.now < replica.noticesAt) return;
    Object.assign(replica, { isConnected: false, noticesAt: undefined, isFrozen: replica.isPrimary });
    world.note(replica.host.name, () => `DRBD has lost its peer${replica.isFrozen ? ', and freezes' : ''}`);
    if (replica.isFrozen) void this.#runHandler(replica);
  }

  /**
   * Retries while the agent is down or has no verdict. Unless the verdict is `outdated`, resuming the writes is left to
   * the agent (drbd-thaw.ts).
   */
  async #runHandler(replica: Replica): Promise<void> {
    const { host } = replica;
    while (replica.isFrozen) {
      const { verdict } = await host.fencePeer(DRBD_RESOURCE);
      if (verdict === 'outdated' && replica.isFrozen) {
        host.world.count('DRBD goes on without its peer');
        replica.outdatePeer();
      }
      if (verdict !== 'pending') return;
      await new Promise<void>((resolve) => host.afterHostMs(HANDLER_RETRY_MS, resolve));
    }
  }

  #write(replica: Replica, isFullyConnected: boolean): void {
    const peer = this.peerOf(replica);
    if (replica.isFrozen || (replica.isConnected ? !isFullyConnected : !replica.isPeerOutdated)) return;
    this.#acknowledged += 1;
    this.lastWriteAt = this.#cluster.world.now;
    replica.writes = this.#acknowledged;
    if (isFullyConnected && peer.disk === 'UpToDate') peer.writes = this.#acknowledged;
  }
}
