/**
 * `apart` with `givesWay`. The named group, the claimant, ranks a node as if the yielding group were not there, but is
 * granted it only after that group's release. The yielding group leaves and avoids the claimant's planned node.
 */

import type { Reason } from '../../../schemas/api/decisions.ts';
import { namesText } from '../../../schemas/phrases.ts';
import { currentOwner, ownerNamed } from '../leases/lease.ts';
import { awaitsFirstReport, ownerReports } from '../leases/liveness.ts';
import { isPinnedToOwner } from '../leases/maintenance.ts';
import { memoized } from '../model/memo.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { alreadyRunning } from './already-running.ts';
import { isPlacedBefore } from './precedence.ts';
import { isUpAnyway, leadersOf, type Projection, plannedNodes, relationsOf } from './related.ts';

/** Weight of a node where no group has to yield: above the order of `on`, below a replica or `prefer`. */
const FREE = 25;

/** The `apart` groups with a lease on the node. They block a grant there, whichever group yields. */
export function apartOn(state: ClusterState, name: string, node: string, now: number): string[] {
  return relationsOf(state, name).apart.filter((other) => ownerNamed(state, other, now) === node);
}

/** The `apart` constraints that the group would violate on the node. */
export function apartViolations(
  state: ClusterState,
  group: GroupRecord,
  node: string,
  now: number,
  projection: Projection,
): Reason[] {
  const { apart, yielding: givingWay } = relationsOf(state, group.name);
  if (apart.length === 0) return [];
  const { givesWayTo = [] } = state.durable.config?.groups[group.name] ?? {};
  // a start that failed there may fail again, so a retry preempts nothing unless an operator requests it
  // mutant: gives-way/retries
  const mayDisplace =
    !projection.heldBack.has(group.name) && (group.failures[node] === undefined || group.target?.node === node);
  const leaves = (other: string) =>
    mayDisplace && givingWay.includes(other) && isPlacedBefore(state, group.name, other) && canYield(state, other, now);
  const staying = apartOn(state, group.name, node, now).filter((other) => !leaves(other));
  // a group that runs there without a lease is adopted first, and then stopped cleanly
  const isFound = alreadyRunning(state, group, node, now).length > 0;
  const coming = isFound ? undefined : claimantOf(state, group.name, node, projection);
  return [...new Set([...staying, ...(coming === undefined ? [] : [coming])])].map((other) => ({
    rule: 'not-apart',
    group: other,
    ...(givesWayTo.includes(other) ? { givesWay: staying.includes(other) ? 'runs' : 'comes' } : {}),
  }));
}

/** The group that is planned for the node, and to which this group yields. */
export function claimantOf(
  state: ClusterState,
  name: string,
  node: string,
  projection: Projection,
): string | undefined {
  const { givesWayTo = [] } = state.durable.config?.groups[name] ?? {};
  return givesWayTo.find(
    (other) => isPlacedBefore(state, other, name) && plannedNodes(projection, other).includes(node),
  );
}

/** True if the owner would obey a stop. False while the group, or a group that runs `with` it, is unmanaged. */
export const canYield = memoized((state, name, now): boolean => {
  const group = state.durable.groups[name];
  if (group?.lease == null || currentOwner(state, group, now) === undefined) return true;
  const { owner } = group.lease;
  // after a coordinator restart, do not abort a move just because the owner has had no time to report
  const isThere = ownerReports(state, group.lease, now) || awaitsFirstReport(state, owner, now);
  if (!isThere || isPinnedToOwner(state, group, now)) return false;
  return relationsOf(state, name).dependants.every(
    (other) =>
      !leadersOf(state, other).includes(name) || ownerNamed(state, other, now) !== owner || canYield(state, other, now),
  );
});

/** The groups on the node that yield to this group. */
export function yieldingOn(
  state: ClusterState,
  name: string,
  node: string,
  now: number,
  projection: Projection,
): string[] {
  return relationsOf(state, name).yielding.filter(
    (other) => ownerNamed(state, other, now) === node || projection.adoptedOn.get(other)?.includes(node) === true,
  );
}

/** The `after` groups that are not up, and the `with` groups that the node does not own. */
export function missingDependencies(state: ClusterState, name: string, node: string, now: number): string[] {
  const first = relationsOf(state, name).startsAfter.flatMap(({ group, optional }) => (optional ? [] : [group]));
  return [
    ...first.filter((other) => !isUpAnyway(state, other, now)),
    ...leadersOf(state, name).filter((leader) => ownerNamed(state, leader, now) !== node),
  ];
}

/**
 * Scores a node for a group to which others yield. A free node beats an occupied one only if `on` expresses no
 * preference: it lists every node in the order of `nodes`, as by default, and the group has no `failback`.
 */
export function preemptionPreference(
  state: ClusterState,
  name: string,
  node: string,
  now: number,
  projection: Projection,
): Reason[] {
  if (relationsOf(state, name).yielding.length === 0) return [];
  const displaces = yieldingOn(state, name, node, now, projection);
  if (displaces.length > 0) {
    const entry = `${namesText(displaces)} ${displaces.length === 1 ? 'gives' : 'give'} way`;
    return displaces.every((other) => canYield(state, other, now))
      ? [{ rule: 'prefer', entry, displaces, weight: 0 }]
      : [];
  }
  const { nodes = [], groups = {} } = state.durable.config ?? {};
  const isUnranked = groups[name]?.failbackMs === null && groups[name].on.join() === nodes.join();
  return isUnranked ? [{ rule: 'prefer', entry: 'no group has to give way there', weight: FREE }] : [];
}
