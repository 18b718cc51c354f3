/**
 * What an outage of the coordinator may cost: nothing, while the voters of a group are up and hear each other. The watch is set when an
 * outage begins with nothing else wrong, and lifted when it is over.
 */
import { LEASE_PROFILES } from '../../schemas/limits.ts';
import { isSuperseded } from '../../worker/decide/leases/lease.ts';
import type { Cluster } from './cluster.ts';
import type { Host } from './host.ts';

interface Watched {
  readonly host: string;
  readonly resources: readonly string[];
  /** True if a guard has killed the agent of the owner or of a voter since, over a forced stop that `requires: uplink` caused and `lan` left no time for. */
  readonly isCollateral: () => boolean;
}

export class Availability {
  readonly #cluster: Cluster;
  readonly #watched = new Map<string, Watched>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    cluster.world.referee.onDown = (group, resource, host) => this.#onDown(group, resource, host);
  }

  /** The coordinator is about to be away. Groups that run, by a lease that has nothing else in its way, are to run on. */
  watch(): void {
    const { world, groups } = this.#cluster;
    for (const group of groups) {
      const lease = this.#cluster.leaseOf(group);
      const [place, ...others] = world.referee.where(lease);
      if (place === undefined || others.length > 0 || !this.#mayOutlive(group, lease, place.host)) continue;
      const guards = this.#votersOf(lease, place.host).map((host) => this.#watchGuard(host));
      this.#watched.set(lease, { ...place, isCollateral: () => guards.some((hasFired) => hasFired()) });
      world.count('outage watched');
    }
  }

  lift(): void {
    this.#watched.clear();
  }

  #votersOf(lease: string, owner: string): Host[] {
    const { hosts } = this.#cluster;
    const names = hosts.find(({ name }) => name === owner)?.agent?.keep?.leases[lease]?.voters.names ?? [];
    return hosts.filter(({ node }) => names.includes(node));
  }

  #watchGuard({ agent, guard }: Host): () => boolean {
    const keep = agent?.keep;
    if (keep === undefined || keep.timing.stopMs > LEASE_PROFILES.lan.stopMs) return () => false;
    const toStop = [...(guard?.groups ?? [])].filter(
      ([lease, { firedAtMs }]) => keep.groups[lease]?.requiresUplink === true && firedAtMs === undefined,
    );
    return () => toStop.some(([, { firedAtMs }]) => firedAtMs !== undefined);
  }

  #mayOutlive(group: string, lease: string, hostName: string): boolean {
    const { hosts, coordinator } = this.#cluster;
    const host = hosts.find(({ name }) => name === hostName);
    const keep = host?.agent?.keep;
    const held = keep?.leases[lease];
    if (host === undefined || keep === undefined || held === undefined) return false;
    if (held.phase !== 'active' || keep.groups[lease]?.requiresUplink === true) return false;
    const record = coordinator.state?.durable.groups[group];
    // an order may be on its way: a move, a stop, the end of a group, a rolling change
    if (record === undefined || record.target !== null || record.desired === 'stopped' || record.halt !== null)
      return false;
    // a person has vouched for a node that knew a later epoch
    if (coordinator.state !== undefined && isSuperseded(coordinator.state, record)) return false;
    const { groups = {}, config } = coordinator.state?.durable ?? {};
    const hasTurn = Object.values(groups).some(({ everywhere }) => everywhere?.turn?.node === host.node);
    if (hasTurn && config?.groups[group]?.with.length !== 0) return false;
    // its voters have been asked, and have answered
    const hadMs = coordinator.wall() - (record.lease?.grantedAt ?? coordinator.wall());
    if (record.lease?.epoch !== held.epoch || hadMs < 1_000 + 2 * keep.timing.renewMs) return false;
    return held.voters.names.every((name) => hosts.some(({ node, agent }) => node === name && agent !== undefined));
  }

  #onDown(group: string, resource: string, host: string): void {
    const watched = this.#watched.get(group);
    if (watched?.host !== host || !watched.resources.includes(resource)) return;
    const held = this.#cluster.hosts.find(({ name }) => name === host)?.agent?.keep?.leases[group];
    // draining: the coordinator had ordered it before it went away
    if (held?.phase === 'draining' || watched.isCollateral()) {
      this.#watched.delete(group);
      return;
    }
    throw this.#cluster.world.violated(`${group} goes down on ${host}, although nothing but the coordinator is away`);
  }
}
