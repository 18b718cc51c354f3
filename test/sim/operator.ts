/** A person who comes when the faults have ended, and does what the manual says until everything runs. */

import { isDeepStrictEqual } from 'node:util';
import { incarnationsAlone } from '../../worker/decide/leases/abstentions.ts';
import { missingSinceRestore } from '../../worker/decide/leases/history.ts';
import { earlierOwnerNames } from '../../worker/decide/leases/voters.ts';
import type { Cluster } from './cluster.ts';
import { VariedKind } from './clusters.ts';
import { acceptLoss, moveIfAsked, repairInstances } from './databases/operator.ts';
import { EditedKind } from './editor.ts';
import { adoptFrom } from './faults/replacement.ts';
import { isMember, join } from './membership.ts';

const ROUND_MS = 10_000;
/** What is not up this long, and so many leases, after everything was healed does not come up by itself. */
const STRANDED_MS = 15_000;
const STRANDED_LEASES = 1.5;
/** How long a person waits for a primary before giving up writes. */
const PATIENCE_MS = 45_000;

/** True if the document that is wanted is in force, and no node has a later one. */
export function isApplied({ coordinator, config: wanted }: Cluster): boolean {
  const { config = null, restored, revision = 0 } = coordinator.state?.durable ?? {};
  const isSame = isDeepStrictEqual(JSON.parse(JSON.stringify(config)), JSON.parse(JSON.stringify(wanted)));
  return isSame && (restored?.revision ?? 0) <= revision;
}

export class Operator {
  readonly #cluster: Cluster;
  readonly #onPowerCycle: () => void;
  #cameAt = 0;
  /** Counts the visits: the rounds of an earlier one end. */
  #visit = 0;

  /** @param onPowerCycle called before a machine is switched off on purpose. */
  constructor(cluster: Cluster, onPowerCycle: () => void) {
    this.#cluster = cluster;
    this.#onPowerCycle = onPowerCycle;
  }

  come(): void {
    const { world, coordinator, kind } = this.#cluster;
    this.#cameAt = world.now;
    // what an edited document has left behind has to come right without a new one
    if (kind instanceof VariedKind) this.#cluster.apply();
    for (const operation of Object.keys(coordinator.state?.durable.operations ?? {}))
      coordinator.act({ type: 'cancel', operation });
    this.#round(++this.#visit);
  }

  go(): void {
    this.#visit += 1;
  }

  #round(visit: number): void {
    if (visit !== this.#visit) return;
    const { kind, world, coordinator, groups } = this.#cluster;
    coordinator.wake();
    this.#gatherNodes();
    this.#undoOrders();
    // A start can time out without a fault too. A cleanup makes owners report everything again, so edited clusters must recover without repeated ones.
    if (world.now === this.#cameAt || !(kind instanceof EditedKind))
      for (const group of groups) coordinator.act({ type: 'cleanup', group });
    if (world.now - this.#cameAt >= STRANDED_MS + STRANDED_LEASES * this.#cluster.timing.leaseMs) this.#freeStranded();
    this.#attendDatabase();
    world.after(ROUND_MS, () => this.#round(visit));
  }

  /** Every machine is a member, and talks to the present coordinator. */
  #gatherNodes(): void {
    const { coordinator, hosts, clones, world } = this.#cluster;
    const { state } = coordinator;
    if (state === undefined) return;
    const later = state.durable.restored === null ? undefined : missingSinceRestore(state).gathers?.later;
    // its own statement makes a member of most
    const isOverdue = world.now > this.#cameAt;
    for (const host of hosts.filter(({ powered }) => powered)) {
      const { node } = host;
      if (node === later || (isOverdue && host.place.url !== coordinator.place.url)) adoptFrom(host, coordinator);
      const isLost =
        !isMember(host, coordinator.state?.durable) ||
        (host.place.url !== coordinator.place.url && host.disk.read('spare.json') === undefined);
      if ((host.hasLeft || (isOverdue && isLost)) && !join(host, coordinator)) this.#powerCycle(node);
      const live = coordinator.state?.volatile.nodes[node];
      const isHeard =
        live?.incarnation === host.guard?.incarnation &&
        coordinator.wall() - (live?.lastSeenAt ?? 0) < 100 + this.#cluster.timing.renewMs;
      if (isHeard && live?.ended === null && clones.some((one) => one.node === node))
        coordinator.act({ type: 'confirm-dead', node });
    }
  }

  /** Also those that a restore has brought back; and the document that is wanted, which may have been refused, rolled back or lost. */
  #undoOrders(): void {
    const cluster = this.#cluster;
    const { coordinator } = cluster;
    if (!isApplied(cluster)) cluster.apply();
    const { nodes = {}, groups = {} } = coordinator.state?.durable ?? {};
    for (const { name, mode, maintenance, removed } of Object.values(nodes))
      if (!removed && (mode !== 'ready' || maintenance !== null)) coordinator.act({ type: 'node-ready', node: name });
    if (Object.values(groups).some(({ pause }) => pause !== null)) coordinator.act({ type: 'resume', group: null });
    for (const group of cluster.groups)
      if (cluster.world.now === this.#cameAt || groups[group]?.desired === 'stopped')
        coordinator.act({ type: 'group-start', group, operation: cluster.operation() });
  }

  #attendDatabase(): void {
    const { database, world } = this.#cluster;
    if (database === undefined) return;
    repairInstances(database);
    moveIfAsked(database);
    if (world.now - this.#cameAt > PATIENCE_MS) acceptLoss(database);
  }

  /**
   * A group whose owner never gave it back may be taken by the voters of then alone, and where rules keep those away, by nobody
   * (docs/handbook.md). A removed one is taken by nobody, and keeps its resources from other groups. What helps is that its last owner is
   * switched off, and said to be.
   */
  #freeStranded(): void {
    const { coordinator, groups, hosts } = this.#cluster;
    const { state } = coordinator;
    if (state === undefined) return;
    for (const { name, shown, lease } of Object.values(state.durable.groups)) {
      if (shown !== 'waiting' && groups.includes(name)) continue;
      const isProven = lease?.provenDeadAt != null && lease.confirmedAt !== null;
      if (lease === null || lease.released || lease.expired !== true || isProven) {
        for (const { node } of hosts) if (incarnationsAlone(state, node).length > 0) this.#powerCycle(node);
      } else if (lease.provenDeadAt === null) this.#powerCycle(lease.owner);
      // C6: the owner had not confirmed its lease; the nodes that could have been granted it get their chance first
      else if (lease.confirmedAt === null && coordinator.wall() - lease.provenDeadAt > 2 * lease.leaseMs)
        for (const node of earlierOwnerNames(lease)) this.#powerCycle(node);
    }
  }

  #powerCycle(node: string): void {
    const cluster = this.#cluster;
    const host = cluster.hosts.find((one) => one.node === node);
    if (host?.powered !== true) return;
    cluster.world.count('stranded');
    this.#onPowerCycle();
    host.powerOff();
    cluster.world.after(1.5 * cluster.timing.leaseMs, () => {
      cluster.confirmDead(node);
      host.powerOn();
    });
  }
}
