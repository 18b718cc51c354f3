/** `givesWay`: when a group leaves its node for another, and what that one waits for meanwhile. The ranking of both is in displacement.ts. */

import { FIRST_LOOK_MS } from '../../../schemas/limits.ts';
import { oldDataBlocker } from '../leases/history.ts';
import { currentOwner, ownerNamed } from '../leases/lease.ts';
import { ownerReports } from '../leases/liveness.ts';
import { memoized } from '../model/memo.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { canGiveWay, claimantOf, inTheWayOn, missingFor } from './displacement.ts';
import { othersYetToChoose, yetToLook } from './first-owner.ts';
import { isUndecided, outlookOf } from './outlook.ts';
import { goingTo, leadersOf, type Outlook, relationsOf } from './related.ts';
import { objectionsOfNode } from './rules.ts';

/** @returns the groups that have to leave the next node of this one before it is granted that node. */
export function yetToGiveWay(state: ClusterState, name: string, now: number): string[] {
  const group = state.durable.groups[name];
  if (group === undefined || relationsOf(state, name).givingWay.length === 0) return [];
  const [node] = goingTo(outlookOf(state, now), name);
  if (node === undefined || node === currentOwner(state, group, now) || awaitsLease(state, group, now)) return [];
  return inTheWayOn(state, name, node, now, outlookOf(state, now));
}

/** Does a silent owner still have the lease? It may report again and keep the group. */
function awaitsLease(state: ClusterState, group: GroupRecord, now: number): boolean {
  return (
    group.lease !== null && currentOwner(state, group, now) !== undefined && !ownerReports(state, group.lease, now)
  );
}

/** @returns the group for which this one is to leave its node now; undefined: there is none. */
export const displacedBy = memoized((state, name, now): string | undefined => {
  const { givesWayTo = [] } = state.durable.config?.groups[name] ?? {};
  const node = givesWayTo.length === 0 ? undefined : ownerNamed(state, name, now);
  if (node === undefined || !canGiveWay(state, name, now)) return undefined;
  const outlook = outlookOf(state, now);
  return givesWayTo.find((other) => goingTo(outlook, other).includes(node) && isDue(state, other, node, outlook, now));
});

/** @returns why the group is going to leave its node for another one, even if that one cannot start yet; undefined: it stays. */
export function wayToBeGiven(state: ClusterState, name: string, now: number): string | undefined {
  const node = ownerNamed(state, name, now);
  if (node === undefined || !canGiveWay(state, name, now)) return undefined;
  const claimant = claimantOf(state, name, node, outlookOf(state, now));
  if (claimant !== undefined) return `it gives way to ${claimant} as soon as that can start on ${node}`;
  for (const leader of leadersOf(state, name)) {
    const why = wayToBeGiven(state, leader, now);
    if (why !== undefined) return `it runs with ${leader}: ${why}`;
  }
  return undefined;
}

/** Is nothing left that keeps the claimant from the node, but the groups that leave it for the claimant? */
function isDue(state: ClusterState, name: string, node: string, outlook: Outlook, now: number): boolean {
  const group = state.durable.groups[name];
  if (group === undefined || awaitsLease(state, group, now)) return false;
  if (currentOwner(state, group, now) === node) return true;
  if (oldDataBlocker(state, now) !== undefined || objectionsOfNode(state, group, node, now).length > 0) return false;
  if (mayGoElsewhere(state, group, now)) return false;
  const leavesForIt = (other: string) =>
    ownerNamed(state, other, now) === node && !goingTo(outlook, other).includes(node);
  return missingFor(state, name, node, now).every(leavesForIt); // mutant: gives-way/due
}

/** A node that needs another moment may be the better one, or run the claimant already. It is waited for only briefly. */
function mayGoElsewhere(state: ClusterState, group: GroupRecord, now: number): boolean {
  if ((yetToLook(state, group, now) ?? othersYetToChoose(state, group, now)) !== undefined) return true;
  const waitedMs = now - Math.max(group.since, state.volatile.startedAt);
  return waitedMs >= 0 && waitedMs < FIRST_LOOK_MS && isUndecided(state, group.name, now);
}
