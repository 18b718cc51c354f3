/** An operator who arrives when the faults have ended, and follows the manual until everything runs. */

import { incarnationsAlone } from '../../worker/decide/leases/abstentions.ts';
import { missingSinceRestore } from '../../worker/decide/leases/history.ts';
import { timingOf } from '../../worker/decide/leases/lease.ts';
import { earlierOwnerNames } from '../../worker/decide/leases/voters.ts';
import type { Cluster } from './cluster.ts';
import { VariedKind } from './clusters.ts';
import { isSameConfig } from './coordinator-disk.ts';
import { acceptLoss, moveIfAsked, repairInstances } from './databases/operator.ts';
import { EditedKind } from './editor.ts';
import { adoptFrom } from './faults/replacement.ts';
import { statusNow } from './liveness.ts';
import { isMember, join } from './membership.ts';

const ROUND_MS = 10_000;
/** A group that is still down this long (plus `STRANDED_LEASES`) after the healing will not start by itself. */
const STRANDED_MS = 15_000;
const STRANDED_LEASES = 1.5;
/** How long the operator waits for a primary before accepting the loss of writes. */
const PRIMARY_TIMEOUT_MS = 45_000;

/** True if the desired document is in force, and no node has a later one. */
export function isApplied({ coordinator, config: wanted }: Cluster): boolean {
  const { config = null, restored, revision = 0 } = coordinator.state?.durable ?? {};
  return isSameConfig(config, wanted) && (restored?.revision ?? 0) <= revision;
}

export class Operator {
  readonly #cluster: Cluster;
  readonly #onPowerCycle: () => void;
  #arrivedAt = 0;
  /** Counts visits, so that the rounds of an earlier visit stop. */
  #visit = 0;

  /** @param onPowerCycle called before a machine is switched off on purpose. */
  constructor(cluster: Cluster, onPowerCycle: () => void) {
    this.#cluster = cluster;
    this.#onPowerCycle = onPowerCycle;
  }

  arrive(): void {
    const { world, coordinator, kind } = this.#cluster;
    this.#arrivedAt = world.now;
    // an edited cluster must recover without a new document
    if (kind instanceof VariedKind) this.#cluster.apply();
    for (const operation of Object.keys(coordinator.state?.durable.operations ?? {}))
      coordinator.act({ type: 'cancel', operation });
    this.#round(++this.#visit);
  }

  leave(): void {
    this.#visit += 1;
  }

  #round(visit: number): void {
    if (visit !== this.#visit) return;
    const { kind, world, coordinator, groups } = this.#cluster;
    coordinator.wake();
    world.rack?.powerOnFenced();
    this.#rejoinNodes();
    this.#undoOrders();
    // A start can time out without a fault too. A cleanup makes owners report everything again, so edited clusters must recover without repeated ones.
    if (world.now === this.#arrivedAt || !(kind instanceof EditedKind))
      for (const group of groups) coordinator.act({ type: 'cleanup', group });
    if (world.now - this.#arrivedAt >= STRANDED_MS + STRANDED_LEASES * this.#cluster.timing.leaseMs)
      this.#freeStranded();
    this.#moveFromOlderOwners();
    this.#repairDatabase();
    world.after(ROUND_MS, () => this.#round(visit));
  }

  /** Makes every machine a member that talks to the current coordinator. */
  #rejoinNodes(): void {
    const { coordinator, hosts, clones, world } = this.#cluster;
    const { state } = coordinator;
    if (state === undefined) return;
    const later = state.durable.restored === null ? undefined : missingSinceRestore(state).gathers?.later;
    // most nodes are readmitted by their proof of membership
    const isOverdue = world.now > this.#arrivedAt;
    for (const host of hosts.filter(({ powered }) => powered)) {
      const { node } = host;
      if (node === later || (isOverdue && host.place.url !== coordinator.place.url)) adoptFrom(host, coordinator);
      const isLost =
        !isMember(host, coordinator.state?.durable) ||
        (host.place.url !== coordinator.place.url && host.disk.read('spare.json') === undefined);
      if ((host.hasLeft || (isOverdue && isLost)) && !join(host, coordinator)) this.#powerCycle(node);
      const live = coordinator.state?.volatile.nodes[node];
      // the stored document may have another timing than the desired one
      const { renewMs } = timingOf(coordinator.state ?? state);
      const isInContact =
        live?.incarnation === host.guard?.incarnation && coordinator.wall() - (live?.lastSeenAt ?? 0) < 100 + renewMs;
      if (isInContact && live?.ended === null && clones.some((one) => one.node === node))
        coordinator.act({ type: 'confirm-dead', node });
    }
  }

  /**
   * Undoes all orders, including those that a restore has brought back. Applies the desired document, which may have
   * been refused, rolled back or lost.
   */
  #undoOrders(): void {
    const cluster = this.#cluster;
    const { coordinator } = cluster;
    if (!isApplied(cluster)) cluster.chooseDocument();
    const { nodes = {}, groups = {} } = coordinator.state?.durable ?? {};
    for (const { name, mode, maintenance, slot, removed } of Object.values(nodes))
      if (!removed && (mode !== 'ready' || maintenance !== null || slot !== undefined))
        coordinator.act({ type: 'node-ready', node: name });
    if (Object.values(groups).some(({ pause }) => pause !== null)) coordinator.act({ type: 'resume', group: null });
    for (const group of cluster.groups)
      if (cluster.world.now === this.#arrivedAt || groups[group]?.desired === 'stopped')
        coordinator.act({ type: 'group-start', group, operation: cluster.operation() });
  }

  /** Moves each group whose owner cannot run all of it, as `status` advises. */
  #moveFromOlderOwners(): void {
    const cluster = this.#cluster;
    for (const [group, { reasonCode }] of Object.entries(statusNow(cluster)?.groups ?? {}))
      if (reasonCode === 'owner-too-old')
        cluster.coordinator.act({ type: 'move', group, to: null, operation: cluster.operation() });
  }

  #repairDatabase(): void {
    const { database, world } = this.#cluster;
    if (database === undefined) return;
    repairInstances(database);
    moveIfAsked(database);
    if (world.now - this.#arrivedAt > PRIMARY_TIMEOUT_MS) acceptLoss(database);
  }

  /**
   * If an owner never released a group, only the voters of that lease may take over, and constraints may exclude them
   * all (docs/troubleshoot.md). No node takes a removed group, which keeps its resources from other groups. The fix is to
   * power the last owner off and confirm it dead.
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
