/** The grants that power fencing holds back (F1, F6). ../power/ issues the orders. */
import type { Report } from '../../../schemas/wire/report.ts';
import { documentRevision } from '../../../schemas/wire/revisions.ts';
import { leaseName } from '../model/group-names.ts';
import type { PowerOrder } from '../model/power-state.ts';
import { mapGroups, unlessEqual } from '../model/records.ts';
import type { ClusterState, GroupRecord, Lease } from '../model/state.ts';
import { timingOf } from './lease.ts';
import { hasOwnerRestarted, liveNode } from './liveness.ts';

export const isOpen = (order: PowerOrder | undefined): boolean => order?.phase === 'ordered' || order?.phase === 'off';

/** F2: until when an executor may act on the node's order. It may not have learned that the order has ended. */
export function orderValidUntil(state: ClusterState, node: string): number {
  const order = state.durable.nodes[node]?.power?.order;
  if (isOpen(order)) return Number.POSITIVE_INFINITY;
  return order === undefined ? 0 : order.since + timingOf(state).takeoverMs; // mutant: hold-length
}

/** F6: `Lease.host` after the owner's report. A watchdog counts once the owner knows that the group demands it. */
export function hostOfLease(
  { durable }: ClusterState,
  group: string,
  report: Report,
  known?: Lease['host'],
): Lease['host'] {
  if (durable.config?.groups[group]?.powerFenced !== true) return undefined;
  const { fuse } = durable.nodes[report.node] ?? {};
  const isCurrent = fuse?.problem === undefined && documentRevision(report.revision) === durable.revision;
  const hasWatchdog = fuse?.kind === 'watchdog' && (isCurrent || known?.hasWatchdog === true); // mutant: owner-watchdog
  return unlessEqual(known, { machine: report.machine, hasWatchdog });
}

/** Stores the orphans that need a proof, so that they still block when their node is lost or the coordinator restarts. */
export function withOrphanedGroups(state: ClusterState, { node, leftovers = [] }: Report): ClusterState {
  return mapGroups(state, (group) => {
    const { powerFenced, onStopFailure } = state.durable.config?.groups[group.name] ?? {};
    const blocks = leftovers.some(
      (one) => one.group === group.name && (powerFenced ?? (onStopFailure && one.stopFailed)),
    );
    return withOrphanOn(group, node, blocks);
  });
}

export function withOrphanOn(group: GroupRecord, node: string, isOrphaned: boolean): GroupRecord {
  const { orphanedOn = [] } = group;
  if (orphanedOn.includes(node) === isOrphaned) return group;
  return { ...group, orphanedOn: isOrphaned ? [...orphanedOn, node] : orphanedOn.filter((one) => one !== node) };
}

/** Since when the last owner of a group with `onStopFailure: fence` has reported that it cannot stop the group. */
export function stopFailedAt(state: ClusterState, { name, lease }: GroupRecord): number | undefined {
  if (lease === null || state.durable.config?.groups[name]?.onStopFailure !== 'fence') return undefined;
  return liveNode(state, lease.owner)?.leftovers.find(({ group }) => group === name)?.stopFailedAt;
}

/** F6: a node that must release the group or be proven off, because its silence does not prove that it has stopped. */
export function unfencedNode(state: ClusterState, group: GroupRecord): string | undefined {
  const { powerFenced, onStopFailure } = state.durable.config?.groups[group.name] ?? {};
  if (powerFenced === undefined && onStopFailure === undefined) return undefined;
  const lease = group.lease?.released === false && group.lease.provenDeadAt === null ? group.lease : undefined;
  const reset = lease?.host?.hasWatchdog && stopFailedAt(state, group) === undefined ? lease.owner : undefined;
  if (powerFenced && lease && reset === undefined && !hasReportedStop(state, group, lease)) return lease.owner;
  // mutant: orphan-blocks
  return group.orphanedOn?.find((node) => node !== reset && state.durable.nodes[node]?.removed === false);
}

/** True if the incarnation that held the lease has exited cleanly, or its machine has booted since. */
function hasReportedStop(state: ClusterState, group: GroupRecord, lease: Lease): boolean {
  const live = state.volatile.nodes[lease.owner];
  if (live === undefined) return false;
  if (live.incarnation === lease.incarnation) return live.ended === 'retired';
  // A late report of an earlier boot lacks the epoch. So does a node that never got its grant, but that keeps reporting.
  const isSteady = live.lastSeenAt - (live.firstSeenAt ?? live.lastSeenAt) > timingOf(state).takeoverMs;
  // mutant: later-incarnation
  const isLater = (live.epochs?.[leaseName(group)] ?? 0) >= lease.epoch || (lease.confirmedAt === null && isSteady);
  // without a boot, a probe that hangs would hide an orphan
  const hasBooted = live.machine !== lease.host?.machine; // mutant: later-incarnation/boot
  return hasOwnerRestarted(state, lease) && isLater && hasBooted && live.readyAt <= live.lastSeenAt;
}
