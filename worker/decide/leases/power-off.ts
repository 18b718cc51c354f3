/** The grants that power fencing holds back (F1, F6). ../power/ issues the orders. */
import type { Report } from '../../../schemas/wire/report.ts';
import { documentRevision } from '../../../schemas/wire/revisions.ts';
import { leaseName } from '../model/group-names.ts';
import type { PowerOrder } from '../model/power-state.ts';
import type { ClusterState, GroupRecord, Lease, NodeLive } from '../model/state.ts';
import { timingOf } from './lease.ts';
import { hasOwnerRestarted, liveNode } from './liveness.ts';

export const isOpen = (order: PowerOrder | undefined): boolean => order?.phase === 'ordered' || order?.phase === 'off';

/** F2: until when an executor may act on the node's order. It may not have learned that the order has ended. */
export function orderValidUntil(state: ClusterState, node: string): number {
  const order = state.durable.nodes[node]?.power?.order;
  if (isOpen(order)) return Number.POSITIVE_INFINITY;
  return order === undefined ? 0 : order.since + timingOf(state).takeoverMs;
}

/** F6: the value of `Lease.underWatchdog` after this report. The owner must know that the group demands a reset. */
export function isUnderWatchdog(
  { durable }: ClusterState,
  group: string,
  report: Report,
  was?: true,
): true | undefined {
  const { fuse } = durable.nodes[report.node] ?? {};
  // mutant: power/watchdog
  if (durable.config?.groups[group]?.powerFenced !== true || fuse?.kind !== 'watchdog') return undefined;
  return fuse.problem === undefined && documentRevision(report.revision) === durable.revision ? true : was;
}

/** Since when the last owner of a group with `onStopFailure: fence` has reported that it cannot stop the group. */
export function stopFailedAt(state: ClusterState, { name, lease }: GroupRecord): number | undefined {
  if (lease === null || state.durable.config?.groups[name]?.onStopFailure !== 'fence') return undefined;
  return liveNode(state, lease.owner)?.leftovers.find(({ group }) => group === name)?.stopFailedAt;
}

/** F6: a node that must release the group or be proven off, because its silence does not prove that it has stopped. */
export function unfencedNode(state: ClusterState, group: GroupRecord): string | undefined {
  const owner = unfencedOwner(state, group);
  if (owner !== undefined || state.durable.config?.groups[group.name]?.powerFenced !== true) return owner;
  const { lease } = group;
  const reset = lease?.underWatchdog && !lease.released ? lease.owner : undefined;
  // mutant: power/orphan
  return Object.values(state.durable.nodes).find(
    ({ name, lost, removed }) => lost && !removed && name !== reset && hasOrphan(liveNode(state, name), group),
  )?.name;
}

const hasOrphan = (live: NodeLive | undefined, { name }: GroupRecord) =>
  live?.leftovers.some(({ group }) => group === name);

function unfencedOwner(state: ClusterState, group: GroupRecord): string | undefined {
  const { lease } = group;
  if (lease === null || lease.released || lease.provenDeadAt !== null) return undefined;
  if (stopFailedAt(state, group) !== undefined) return lease.owner;
  if (state.durable.config?.groups[group.name]?.powerFenced !== true || lease.underWatchdog) return undefined;
  return hasReportedStop(state, group, lease) ? undefined : lease.owner;
}

/** True if the owner's machine has reported that nothing is left of the incarnation that held the lease. */
function hasReportedStop(state: ClusterState, group: GroupRecord, lease: Lease): boolean {
  const live = state.volatile.nodes[lease.owner];
  if (live === undefined || hasOrphan(live, group)) return false;
  if (live.incarnation === lease.incarnation) return live.ended === 'retired';
  // a late report of an earlier incarnation lacks the epoch
  const isLater = (live.epochs?.[leaseName(group)] ?? 0) >= lease.epoch;
  return hasOwnerRestarted(state, lease) && isLater && live.readyAt <= live.lastSeenAt; // mutant: power/restarted
}
