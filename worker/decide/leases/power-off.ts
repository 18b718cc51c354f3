/** The grants that power fencing holds back (F1, F6). ../power/ issues the orders. */

import type { Config } from '../../../schemas/document/config.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import { documentRevision } from '../../../schemas/wire/revisions.ts';
import { leaseName } from '../model/group-names.ts';
import { computedOnce } from '../model/memo.ts';
import type { PowerOrder } from '../model/power-state.ts';
import { allGroups, entriesFor, mapGroups, unlessEqual } from '../model/records.ts';
import type { ClusterState, GroupRecord, Lease } from '../model/state.ts';
import { currentOwner, isHeldBy, timingOf } from './lease.ts';
import { hasOwnerRestarted, liveNode } from './liveness.ts';

/** After an outage, the least time that nodes get to reconnect once the executor has. */
const RECONNECT_MS = 4_000;
/** A device may act this long after its order has ended. Meanwhile the target must not switch off the survivor. */
const DEVICE_LAG_MS = 60_000;

export const reconnectMs = (state: ClusterState) => Math.max(RECONNECT_MS, timingOf(state).leaseMs);

export const isOpen = (order: PowerOrder | undefined): boolean => order?.phase === 'ordered' || order?.phase === 'off';

/** F2: until when an executor may act on the node's order. It may not have learned that the order has ended. */
export function orderValidUntil(state: ClusterState, node: string): number {
  const order = state.durable.nodes[node]?.power?.order;
  if (isOpen(order)) return Number.POSITIVE_INFINITY;
  return order === undefined ? 0 : order.since + order.holdMs; // mutant: hold-length
}

/** Until when a device may still switch the node off after a failed or withdrawn order. */
export function deviceMayActUntil(state: ClusterState, node: string): number {
  const order = state.durable.nodes[node]?.power?.order;
  return order?.phase === 'withdrawn' || order?.phase === 'failed' ? order.since + DEVICE_LAG_MS : 0;
}

/** True if the group has `fence: power`, or had it when it got resources that its lease still covers (C8). */
function isPowerFenced({ durable }: ClusterState, name: string, lease?: Lease): boolean {
  const config = durable.config?.groups[name];
  return config?.powerFenced ?? (lease?.host !== undefined && (config === undefined || lease.things !== undefined));
}

/** F6: `Lease.host` after the owner's report. A watchdog counts once the owner knows that the group demands it. */
export function hostOfLease(state: ClusterState, group: string, report: Report, lease?: Lease): Lease['host'] {
  if (!isPowerFenced(state, group, lease)) return undefined;
  const { fuse } = state.durable.nodes[report.node] ?? {};
  const isCurrent = fuse?.problem === undefined && documentRevision(report.revision) === state.durable.revision;
  const hasWatchdog = fuse?.kind === 'watchdog' && (isCurrent || lease?.host?.hasWatchdog === true); // mutant: owner-watchdog
  return unlessEqual(lease?.host, { machine: report.machine, hasWatchdog });
}

/** F6: true if the expiry of the lease does not prove that its owner has stopped. */
export function needsProof(state: ClusterState, { name, lease }: GroupRecord): boolean {
  if (lease === null || lease.released || lease.provenDeadAt !== null) return false;
  return isPowerFenced(state, name, lease) && !lease.host?.hasWatchdog && !lease.host?.hasStopped;
}

/** F6: the nodes that must report the group stopped or be proven off before `claimant`, or any node, may start it. */
export function unfencedNodes(state: ClusterState, group: GroupRecord, claimant?: string): string[] {
  const { name, lease, orphanedOn = [] } = group;
  const { powerFenced, onStopFailure } = state.durable.config?.groups[name] ?? {};
  // mutant: orphan-blocks
  const orphaned = orphanedOn.filter(
    (node) => (powerFenced ?? onStopFailure) && state.durable.nodes[node]?.removed === false,
  );
  const nodes = lease !== null && needsProof(state, group) ? [lease.owner, ...orphaned] : orphaned;
  // the same machine may take the group again, because it first probes the resources (P2)
  return nodes.filter((node) => node !== claimant || lease?.barred[node] !== undefined);
}

/** Since when the last owner of a group with `onStopFailure: fence` has reported that it cannot stop the group. */
export function stopFailedAt(state: ClusterState, { name, lease }: GroupRecord): number | undefined {
  if (lease === null || state.durable.config?.groups[name]?.onStopFailure !== 'fence') return undefined;
  return liveNode(state, lease.owner)?.leftovers.find(({ group }) => group === name)?.stopFailedAt;
}

const hasFencedGroups = computedOnce(({ groups }: Config) =>
  Object.values(groups).some(({ powerFenced, onStopFailure }) => (powerFenced ?? onStopFailure) !== undefined),
);

/** False if F6 concerns no group, as in most clusters. */
export function usesFencing(state: ClusterState): boolean {
  const { config } = state.durable;
  if (config !== null && hasFencedGroups(config)) return true;
  return allGroups(state).some(({ orphanedOn, lease }) => orphanedOn !== undefined || lease?.host !== undefined);
}

/** Stores the reported orphans and stops that F6 needs after the node is lost or the coordinator has restarted. */
export function recordStops(state: ClusterState, report: Report, now: number): ClusterState {
  if (!usesFencing(state)) return state;
  return mapGroups(state, (before) => {
    const group = withOrphanOn(before, report.node, hasBlockingOrphan(state, before, report, now)); // mutant: no-orphan
    const { lease } = group;
    if (lease?.owner !== report.node || !needsProof(state, group)) return group;
    // an exiting agent holds no lease, but may leave an orphan
    const hasExitedCleanly = report.retiring && !group.orphanedOn?.includes(report.node);
    const hasStopped = isHeldBy(group.lease, report) ? hasExitedCleanly : hasBootedSince(state, group, lease);
    return hasStopped ? { ...group, lease: { ...lease, host: { ...lease.host, hasStopped } } } : group;
  });
}

function hasBlockingOrphan(state: ClusterState, group: GroupRecord, report: Report, now: number): boolean {
  const { name, lease, orphanedOn = [] } = group;
  const { powerFenced = false, onStopFailure } = state.durable.config?.groups[name] ?? {};
  const orphan = entriesFor(report.leftovers, name)[0];
  const isStored = orphanedOn.includes(report.node);
  // a new agent may not have probed yet, and does not know that the stop has failed
  const isUnverified = report.quarantineMs > 0 || report.unverified?.includes(leaseName(group));
  if (isStored && (orphan !== undefined || isUnverified)) return true;
  if (!powerFenced && onStopFailure === undefined) return false;
  // an agent releases an adopted lease even if it may not stop the resources
  if (powerFenced && isUnverified && report.releases.some((one) => one.group === name && one.forced)) return true;
  if (!isHeldBy(lease, report)) return orphan !== undefined && (powerFenced || orphan.stopFailed === true);
  // the guard may still find a holding, and the next agent may renew the lease, so only a release ends the owner's
  if (orphan === undefined) return isStored;
  // until the lease has expired, the watchdog may still reset the node
  return !lease.host?.hasWatchdog || currentOwner(state, group, now) === undefined;
}

export function withOrphanOn(group: GroupRecord, node: string, isOrphaned: boolean): GroupRecord {
  const { orphanedOn = [] } = group;
  if (orphanedOn.includes(node) === isOrphaned) return group;
  return { ...group, orphanedOn: isOrphaned ? [...orphanedOn, node] : orphanedOn.filter((one) => one !== node) };
}

/** True if the owner's machine has booted since the grant, and is past its quarantine. */
function hasBootedSince(state: ClusterState, group: GroupRecord, lease: Lease): boolean {
  const live = liveNode(state, lease.owner);
  if (live === undefined) return false;
  // A late report of an earlier boot lacks the epoch. So does a node that never got its grant, but that keeps reporting.
  const isSteady = live.lastSeenAt - (live.firstSeenAt ?? live.lastSeenAt) > timingOf(state).takeoverMs;
  // mutant: later-incarnation
  const isLater = (live.epochs?.[leaseName(group)] ?? 0) >= lease.epoch || (lease.confirmedAt === null && isSteady);
  const { machine } = lease.host ?? {};
  const bootedAt = live.lastSeenAt - live.sentMs;
  // without a boot, a probe that hangs would hide an orphan
  const hasBooted = live.machine !== machine && (machine !== undefined || bootedAt > lease.grantedAt); // mutant: later-incarnation/boot
  return hasOwnerRestarted(state, lease) && isLater && hasBooted && live.readyAt <= live.lastSeenAt;
}
