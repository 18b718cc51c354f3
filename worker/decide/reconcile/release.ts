/** When an owner must release a group, and in which order: a group leaves before those in its `after` and `with`. */

import type { Candidate } from '../../../schemas/api/decisions.ts';
import { coveredElsewhere } from '../leases/exclusive-keys.ts';
import { currentOwner, ownerNamed } from '../leases/lease.ts';
import { isPinnedToOwner } from '../leases/maintenance.ts';
import { memoized, memoizedByGroup } from '../model/memo.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { isStoppingAnywhere } from '../placement/instance-order.ts';
import { bestNode, ownReasonToLeave, rank } from '../placement/ranking.ts';
import { isAway, leadersOf, notReady, relationsOf } from '../placement/relations.ts';
import { awaitedHandover } from '../placement/succession.ts';
import { displacedBy } from '../placement/yielding.ts';

/** @returns why the owner must stop and release the group now; undefined if it need not, or not yet. */
export function releaseOrder(state: ClusterState, group: GroupRecord, now: number): string | undefined {
  const why = reasonToLeave(state, group.name, now);
  if (why === undefined || leavingFirst(state, group.name, now).length > 0) return undefined;
  return awaitsStandby(state, group.name, now) ? undefined : why; // mutant: promotion/handover
}

/** True if the group, or a group in its `with`, is a database primary that waits for a standby to catch up. */
export function awaitsStandby(state: ClusterState, name: string, now: number): boolean {
  const group = state.durable.groups[name];
  if (group === undefined || reasonToLeave(state, name, now) === undefined) return false;
  if (awaitedHandover(state, group, now) !== undefined) return true;
  return group.desired === 'started' && leadersOf(state, name).some((leader) => awaitsStandby(state, leader, now));
}

/** @returns the groups that have to leave before this one. */
export function leavingFirst(state: ClusterState, name: string, now: number): string[] {
  return relationsOf(state, name).stopFirst.filter((dependant) => {
    const group = state.durable.groups[dependant];
    if (group !== undefined && isStoppingAnywhere(state, group, now)) return true;
    if (group === undefined || currentOwner(state, group, now) === undefined || isPinnedToOwner(state, group, now))
      return false;
    return reasonToLeave(state, dependant, now) !== undefined;
  });
}

/** @returns why the group must leave its owner, now or after its dependants; undefined if it stays. */
export const reasonToLeave = memoizedByGroup(undefined, (state, group, now): string | undefined => {
  if (group.lease === null || isPinnedToOwner(state, group, now)) return undefined;
  return (
    ownReasonToLeave(state, group, now) ??
    followed(state, group, now) ??
    displaced(state, group, now) ??
    separated(state, group.name, now)
  );
});

/** `givesWay`. */
function displaced(state: ClusterState, { name, lease }: GroupRecord, now: number): string | undefined {
  const claimant = displacedBy(state, name, now);
  return claimant === undefined ? undefined : `it gives way to ${claimant}, which needs ${lease?.owner}`;
}

/** `with`: the group follows its leader. */
function followed(state: ClusterState, group: GroupRecord, now: number): string | undefined {
  const owner = currentOwner(state, group, now);
  if (owner === undefined) return undefined;
  for (const leader of leadersOf(state, group.name)) {
    const place = ownerNamed(state, leader, now);
    if (isAway(state, leader, owner, now))
      return place === undefined
        ? `it runs with ${leader}, which runs nowhere`
        : `it runs with ${leader}, which is on ${place}`;
    if (place === undefined) continue;
    const why = reasonToLeave(state, leader, now);
    if (why !== undefined) return `it runs with ${leader}: ${why}`;
  }
  return undefined;
}

/**
 * Separates two `apart` groups on one node. The group that declares the constraint leaves, if another node is eligible.
 * If both declare it, the group whose name sorts last leaves.
 */
const separated = memoized((state, name, now): string | undefined => {
  const rules = state.durable.config?.groups;
  const apart = rules?.[name]?.apart ?? [];
  const group = state.durable.groups[name];
  if (apart.length === 0 || group === undefined) return undefined;
  const owner = currentOwner(state, group, now);
  const here = apart.filter((other) => {
    const record = state.durable.groups[other];
    if (owner === undefined || record === undefined || currentOwner(state, record, now) !== owner) return false;
    return ownReasonToLeave(state, record, now) === undefined && displacedBy(state, other, now) === undefined;
  });
  const place = here.length === 0 ? undefined : elsewhere(state, name, now);
  if (place === undefined || isTaken(state, group, place, now)) return undefined;
  const leavesInstead = (other: string) => {
    const both = rules?.[other]?.apart.includes(name) === true;
    return both && other > name && elsewhere(state, other, now) !== undefined;
  };
  const other = here.find((one) => !leavesInstead(one));
  return other === undefined ? undefined : `it is kept apart from ${other}, which runs here; ${place} can take it`;
});

/**
 * True if an `apart` group is about to take the destination: it is either heading there, or leaving the same node. In
 * the latter case the groups move one at a time, in order of name.
 */
function isTaken(state: ClusterState, group: GroupRecord, place: string, now: number): boolean {
  return relationsOf(state, group.name).apart.some((name) => {
    const other = state.durable.groups[name];
    if (other === undefined) return false;
    const owner = currentOwner(state, other, now);
    if (owner === undefined) return other.desired === 'started' && nextPlace(state, name, now) === place;
    return owner === group.lease?.owner && name < group.name && separated(state, name, now) !== undefined;
  });
}

const nextPlace = memoizedByGroup(undefined, (state, group, now) => bestNode(state, group, now));

const elsewhere = memoizedByGroup(undefined, (state, group, now): string | undefined => {
  if (notReady(state, group.name, now).length > 0) return undefined;
  // `failover: manual` applies to failures, and this would be a clean release
  const candidates = rank(state, group, now, { asked: true });
  const free = ({ node, eligible }: Candidate) => eligible && coveredElsewhere(state, group, now, node).length === 0;
  return candidates.find((candidate) => candidate.node !== group.lease?.owner && free(candidate))?.node;
});
