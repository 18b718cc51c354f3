/** `givesWay`: when a group yields its node, and what the claimant waits for. displacement.ts ranks both groups. */

import { INITIAL_PROBE_TIMEOUT_MS } from '../../../schemas/limits.ts';
import { staleDataBlocker } from '../leases/history.ts';
import { currentOwner, ownerNamed } from '../leases/lease.ts';
import { ownerReports } from '../leases/liveness.ts';
import { memoized } from '../model/memo.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { canYield, claimantOf, missingDependencies, yieldingOn } from './displacement.ts';
import { initialProbeBlocker, precedenceBlocker } from './first-owner.ts';
import { isUndecided, projectionOf } from './projection.ts';
import { leadersOf, type Projection, plannedNodes, relationsOf } from './related.ts';
import { nodeViolations } from './rules.ts';

/** @returns the groups that must leave this group's planned node before the grant. */
export function yetToYield(state: ClusterState, name: string, now: number): string[] {
  const group = state.durable.groups[name];
  if (group === undefined || relationsOf(state, name).yielding.length === 0) return [];
  const [node] = plannedNodes(projectionOf(state, now), name);
  if (node === undefined || node === currentOwner(state, group, now) || awaitsLease(state, group, now)) return [];
  return yieldingOn(state, name, node, now, projectionOf(state, now));
}

/** True if a silent owner still holds the lease. It may report again and keep the group. */
function awaitsLease(state: ClusterState, group: GroupRecord, now: number): boolean {
  return (
    group.lease !== null && currentOwner(state, group, now) !== undefined && !ownerReports(state, group.lease, now)
  );
}

/** @returns the group to which this group must yield its node now, if any. */
export const displacedBy = memoized((state, name, now): string | undefined => {
  const { givesWayTo = [] } = state.durable.config?.groups[name] ?? {};
  const node = givesWayTo.length === 0 ? undefined : ownerNamed(state, name, now);
  if (node === undefined || !canYield(state, name, now)) return undefined;
  const projection = projectionOf(state, now);
  return givesWayTo.find(
    (other) => plannedNodes(projection, other).includes(node) && isDue(state, other, node, projection, now),
  );
});

/** @returns why the group will yield its node, even if the claimant cannot start yet; undefined if it stays. */
export function pendingYieldText(state: ClusterState, name: string, now: number): string | undefined {
  const node = ownerNamed(state, name, now);
  if (node === undefined || !canYield(state, name, now)) return undefined;
  const claimant = claimantOf(state, name, node, projectionOf(state, now));
  if (claimant !== undefined) return `it gives way to ${claimant} as soon as that group can start on ${node}`;
  for (const leader of leadersOf(state, name)) {
    const why = pendingYieldText(state, leader, now);
    if (why !== undefined) return `it runs with ${leader}: ${why}`;
  }
  return undefined;
}

/** True if only the yielding groups still keep the claimant from the node. */
function isDue(state: ClusterState, name: string, node: string, projection: Projection, now: number): boolean {
  const group = state.durable.groups[name];
  if (group === undefined || awaitsLease(state, group, now)) return false;
  if (currentOwner(state, group, now) === node) return true;
  if (staleDataBlocker(state, now) !== undefined || nodeViolations(state, group, node, now).length > 0) return false;
  if (mayGoElsewhere(state, group, now)) return false;
  const leavesForIt = (other: string) =>
    ownerNamed(state, other, now) === node && !plannedNodes(projection, other).includes(node);
  return missingDependencies(state, name, node, now).every(leavesForIt); // mutant: gives-way/due
}

/** A node that is not ready yet may rank higher, or already run the claimant. The wait for it is short. */
function mayGoElsewhere(state: ClusterState, group: GroupRecord, now: number): boolean {
  if ((initialProbeBlocker(state, group, now) ?? precedenceBlocker(state, group, now)) !== undefined) return true;
  const waitedMs = now - Math.max(group.since, state.volatile.startedAt);
  return waitedMs >= 0 && waitedMs < INITIAL_PROBE_TIMEOUT_MS && isUndecided(state, group.name, now);
}
