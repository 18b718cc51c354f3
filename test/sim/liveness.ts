/**
 * The liveness check of an unattended cluster: once the faults have ended, every group that could run does so within
 * `unattendedMs`, and `status` shows where. Only the reasons listed here excuse a group, and each is checked against
 * the true state.
 */

import { isViolation } from '../../messages/reasons.ts';
import { isServed } from '../../messages/takeover.ts';
import type { Status } from '../../schemas/api/api.ts';
import type { Reason } from '../../schemas/api/decisions.ts';
import type { LeaseTiming } from '../../schemas/lease-timing.ts';
import { CLAIM_TIMEOUT_MS } from '../../schemas/limits.ts';
import { statusOf } from '../../worker/decide/cluster-status.ts';
import { startHeldFor } from '../../worker/decide/instances/eligibility.ts';
import { missingSinceRestore } from '../../worker/decide/leases/history.ts';
import { maintenance, startBlocker } from '../../worker/decide/leases/maintenance.ts';
import { needsProof, unfencedNodes } from '../../worker/decide/leases/power-off.ts';
import { isDatabase } from '../../worker/decide/model/databases.ts';
import { membersOf } from '../../worker/decide/model/records.ts';
import type { ClusterState, GroupRecord } from '../../worker/decide/model/state.ts';
import { alreadyRunning } from '../../worker/decide/placement/already-running.ts';
import { waitReasons } from '../../worker/decide/status/group-state.ts';
import type { Cluster } from './cluster.ts';
import type { Host } from './host.ts';
import { isMember } from './membership.ts';
import { missedFencing } from './power/liveness.ts';
import { runsWorkloads } from './workloads/layout.ts';

/**
 * The time allowed for recovery: a node that does not claim is skipped after `CLAIM_TIMEOUT_MS`, leases expire,
 * quarantines end, and groups start one after the other.
 */
export function unattendedMs({ leaseMs }: LeaseTiming): number {
  return 2 * CLAIM_TIMEOUT_MS + 5 * leaseMs;
}

export function statusNow({ coordinator }: Cluster): Status | undefined {
  const state = coordinator.wake();
  return state && statusOf(state, coordinator.wall());
}

export function reasonOf(cluster: Cluster, group: string): string | undefined {
  return statusNow(cluster)?.groups[group]?.reason;
}

/** True if no machine could report to the coordinator under this name. */
function isAbsent({ hosts, coordinator }: Cluster, node: string): boolean {
  const host = hosts.find((one) => one.node === node);
  return (
    host === undefined ||
    !host.powered ||
    host.hasLeft ||
    !isMember(host, coordinator.state?.durable) ||
    host.place.url !== coordinator.place.url
  );
}

/** True if this node cannot report the end of a lease: the machine that held it is absent, or its agent is too old. */
function cannotRelease(cluster: Cluster, node: string): boolean {
  const isOlder = cluster.hosts.some(
    (host) => host.node === node && (host.version === 'older' || host.version === 'second release'),
  );
  return isAbsent(cluster, node) || isOlder || cluster.clones.some((host) => host.node === node);
}

/** True if the instance on this node must not start: it could wipe a replica, or it has crashed and needs the repair that `status` names. */
export function isInstanceBlocked({ coordinator }: Cluster, node: string): boolean {
  const { state } = coordinator;
  const store = state?.durable.groups.store;
  if (state === undefined || !isDatabase(store)) return false;
  const hasCrashed = store.roles.members[node]?.probe?.condition?.kind === 'crashed';
  return hasCrashed || startHeldFor(state, store, node, coordinator.wall()).length > 0;
}

const isStoreStopped = ({ coordinator }: Cluster) => coordinator.state?.durable.groups.store?.desired === 'stopped';

/** True if this reason justifies keeping a group off a node. @param owner the group's last owner. */
function excuses(cluster: Cluster, node: string, owner: string | undefined, reason: Reason): boolean {
  switch (reason.rule) {
    case 'lost':
    case 'not-joined':
    case 'not-started':
    case 'removed':
    case 'agent-ended':
    case 'declared-dead':
      return isAbsent(cluster, node);
    case 'not-voter':
      return owner !== undefined;
    case 'refuses':
      if (reason.abstains !== undefined)
        return reason.code === 'abstains-rejoined' || cannotRelease(cluster, reason.abstains);
      if (reason.code === 'companion-down' && (isStoreStopped(cluster) || isInstanceBlocked(cluster, node)))
        return true;
      if (reason.code === 'agent-too-old')
        return cluster.hosts.some((host) => host.node === node && !runsWorkloads(host.version));
      // database replicas have their own check (databases/ledger.ts)
      return (
        reason.code === 'not-promotable' ||
        (reason.code === 'not-leader' && !cluster.hosts.some((host) => host.node === node && host.isLeader))
      );
    // imposed by the document or by an operator
    case 'not-listed':
    case 'standby':
    case 'maintenance':
    case 'manual-failover':
    case 'not-with':
    case 'not-apart':
    case 'no-watchdog':
    // retried with exponential backoff
    case 'failed-here':
    // newer data is elsewhere
    case 'copy-behind':
    case 'copy-unfit':
    case 'instance-new':
      return true;
    default:
      return false;
  }
}

/** True if a node in maintenance or standby has an orphan of the group, which only an operator stops. */
function hasUnmanagedOrphan(state: ClusterState, group: GroupRecord, now: number): boolean {
  const hasOrphan = (node: string) =>
    state.volatile.nodes[node]?.leftovers.some((orphan) => orphan.group === group.name) ||
    alreadyRunning(state, group, node, now).length > 0;
  return Object.values(state.durable.nodes).some(
    ({ name, mode }) => (mode === 'standby' || maintenance(state, name, now) !== null) && hasOrphan(name),
  );
}

/**
 * A5: true if `status` asks an operator to stop resources that do run on the owner of an unrecorded lease. Restored data
 * that predates the first grant leaves those running.
 */
function awaitsManualStop(cluster: Cluster, group: GroupRecord, shown: Status['groups'][string]): boolean {
  const isUp = ({ name, workloads }: Host, id: string) =>
    cluster.world.referee.isUp(cluster.leaseOf(group.name), id, name) || (workloads?.tasksOf(id).length ?? 0) > 0;
  const runs = (node: string) => {
    const found = cluster.coordinator.state?.volatile.nodes[node]?.found?.[group.name] ?? [];
    return cluster.hosts.some((host) => host.node === node && found.some((id) => isUp(host, id)));
  };
  return shown.candidates.some(({ node, reasons }) =>
    reasons.some(
      (reason) => reason.rule === 'refuses' && reason.abstains === node && reason.holder === node && runs(node),
    ),
  );
}

/** @returns the group's problem; undefined if it runs or is not allowed to. */
function problemOf(cluster: Cluster, name: string, shown: Status['groups'][string]): string | undefined {
  const { coordinator, world, hosts } = cluster;
  const state = coordinator.state;
  const group = state?.durable.groups[name];
  if (state === undefined || group === undefined || shown.everywhere !== undefined) return undefined;
  const owner = group.lease?.released === false ? group.lease.owner : undefined;
  const places = world.referee
    .where(cluster.leaseOf(name))
    .map(({ host }) => hosts.find((one) => one.name === host)?.node);
  const now = coordinator.wall();
  const isOrdered = startBlocker(state, group, now) !== undefined || group.halt !== null || group.desired === 'stopped';
  // a restore is checked separately
  if (isOrdered || state.durable.restored !== null) return undefined;
  if (isServed(shown.state)) {
    const isAccurate = shown.state === 'degraded' || (shown.owner !== null && places.includes(shown.owner));
    return isAccurate ? undefined : `status shows it on ${shown.owner}, but it is on ${places.join() || 'no node'}`;
  }
  if (state.durable.config?.groups[name] === undefined)
    return owner !== undefined && (cannotRelease(cluster, owner) || group.lease?.barred[owner] !== undefined)
      ? undefined
      : 'it was removed, but is still on record';
  if (waitReasons(state, name, now).length > 0) return undefined;
  if (
    shown.reasonCode === 'owner-too-old' &&
    hosts.some(({ node, version }) => node === owner && !runsWorkloads(version))
  )
    return undefined;
  if (shown.state === 'waiting' && hasUnmanagedOrphan(state, group, now)) return undefined;
  if (shown.state === 'waiting' && awaitsManualStop(cluster, group, shown)) return undefined;
  if (group.lease?.rest !== undefined && owner !== undefined && cannotRelease(cluster, owner)) return undefined;
  // `missedFencing` checks that no device could end this wait
  const unfenced = shown.powerFenced || needsProof(state, group) ? unfencedNodes(state, group) : [];
  // F6: a machine that has joined under the owner's name cannot vouch for the owner
  const isReplaced = (node: string) => node === owner && group.lease?.barred[node] !== undefined;
  if (unfenced.some((node) => cannotRelease(cluster, node) || isReplaced(node))) return undefined;
  const eligible = shown.candidates.filter(
    ({ node, reasons }) => !reasons.some((reason) => isViolation(reason) && excuses(cluster, node, owner, reason)),
  );
  return eligible.length === 0 ? undefined : `${eligible.map(({ node }) => node)} could run it`;
}

/** @returns a problem that should have resolved without an operator, if there is one. */
export function unattendedProblem(cluster: Cluster): string | undefined {
  const status = statusNow(cluster);
  const { state } = cluster.coordinator;
  if (status === undefined || state === undefined) return 'the coordinator does not run';
  if (state.durable.restored !== null) {
    const { waitingFor, revision, gathers } = missingSinceRestore(state);
    const awaitsJoin = gathers !== undefined && membersOf(state).length === 0;
    const needsOperator =
      awaitsJoin ||
      revision !== undefined ||
      gathers?.later !== undefined ||
      waitingFor.some((node) => isAbsent(cluster, node));
    if (!needsOperator) return `without an operator the restore does not end: it waits for ${waitingFor}`;
  }
  for (const [name, shown] of Object.entries(status.groups)) {
    const problem = problemOf(cluster, name, shown);
    if (problem !== undefined) return `without an operator ${name} stays ${shown.state} (${shown.reason}): ${problem}`;
  }
  return cluster.world.rack && missedFencing(cluster.world.rack, status);
}
