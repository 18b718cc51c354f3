/**
 * Checks that a coordinator outage stops no group whose voters are up and reach each other. The watch is set when an
 * outage begins with no other fault, and lifted when it ends.
 */
import { LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import { isSuperseded } from '../../worker/decide/leases/lease.ts';
import type { Cluster } from './cluster.ts';
import type { Host } from './host.ts';

interface Watched {
  readonly host: string;
  readonly resources: readonly string[];
  /**
   * True if a guard has since killed the agent of the owner or of a voter, because `requires: uplink` caused a stop for
   * which the `lan` profile left no time.
   */
  readonly isCollateral: () => boolean;
}

export class Availability {
  readonly #cluster: Cluster;
  readonly #watched = new Map<string, Watched>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    cluster.world.referee.onDown = (group, resource, host) => this.#onDown(group, resource, host);
  }

  /** Call before a coordinator outage. Running groups with no pending change must keep running. */
  watch(): void {
    const { world, groups } = this.#cluster;
    for (const group of groups) {
      const lease = this.#cluster.leaseOf(group);
      const [place, ...others] = world.referee.where(lease);
      if (place === undefined || others.length > 0 || !this.#mustSurvive(group, lease, place.host)) continue;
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

  #mustSurvive(group: string, lease: string, hostName: string): boolean {
    const { hosts, coordinator } = this.#cluster;
    const host = hosts.find(({ name }) => name === hostName);
    const keep = host?.agent?.keep;
    const held = keep?.leases[lease];
    if (host === undefined || keep === undefined || held === undefined) return false;
    if (held.phase !== 'active' || keep.groups[lease]?.requiresUplink === true) return false;
    const record = coordinator.state?.durable.groups[group];
    // an order may be in flight: a move, a stop, the removal of a group, a rolling change
    if (record === undefined || record.target !== null || record.desired === 'stopped' || record.halt !== null)
      return false;
    // an operator has vouched for a node that knew a later epoch
    if (coordinator.state !== undefined && isSuperseded(coordinator.state, record)) return false;
    const { groups = {}, config } = coordinator.state?.durable ?? {};
    const hasRolloutSlot = Object.values(groups).some(({ everywhere }) => everywhere?.turn?.node === host.node);
    // such a start fails only at its timeout
    const hasCrashedDuringStart = host.server?.hasCrashedDuringStart === true;
    if ((hasRolloutSlot || hasCrashedDuringStart) && config?.groups[group]?.with.length !== 0) return false;
    // the voters must have had time to reply
    const heldMs = coordinator.wall() - (record.lease?.grantedAt ?? coordinator.wall());
    if (record.lease?.epoch !== held.epoch || heldMs < 1_000 + 2 * keep.timing.renewMs) return false;
    return held.voters.names.every((name) => hosts.some(({ node, agent }) => node === name && agent !== undefined));
  }

  #onDown(group: string, resource: string, host: string): void {
    const watched = this.#watched.get(group);
    if (watched?.host !== host || !watched.resources.includes(resource)) return;
    const held = this.#cluster.hosts.find(({ name }) => name === host)?.agent?.keep?.leases[group];
    // the coordinator ordered the drain before the outage
    if (held?.phase === 'draining' || watched.isCollateral()) {
      this.#watched.delete(group);
      return;
    }
    throw this.#cluster.world.violated(`${group} goes down on ${host}, although only the coordinator is unreachable`);
  }
}
