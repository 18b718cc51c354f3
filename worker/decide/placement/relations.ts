/** Dependencies (`after`, `with`, `apart`) that a group waits for before it may start on any node. */

import { runsEverywhere } from '../instances/instances.ts';
import { currentOwner } from '../leases/lease.ts';
import { ownerReports } from '../leases/liveness.ts';
import { isPinnedToOwner } from '../leases/maintenance.ts';
import { memoized } from '../model/memo.ts';
import { nodesOf } from '../model/records.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { alreadyRunning } from './already-running.ts';
import { projectionOf } from './projection.ts';
import { isLeavingAnyway, isUpAnyway, leadersOf, plannedNodes, relationsOf } from './related.ts';
import { displacedBy, yetToYield } from './yielding.ts';

export { isAway, leadersOf, relationsOf } from './related.ts';

/** True if the group is about to leave its node, even before the release order. Its dependants no longer start. */
function isLeaving(state: ClusterState, name: string, now: number): boolean {
  return isLeavingAnyway(state, name, now) || isDisplaced(state, name, now);
}

/** True if the group yields to another group, or runs `with` a group that does. */
const isDisplaced = memoized(
  (state, name, now): boolean =>
    displacedBy(state, name, now) !== undefined ||
    leadersOf(state, name).some((leader) => isDisplaced(state, leader, now)),
);

/** True if a live node serves the whole group and will keep it. */
export function isUp(state: ClusterState, name: string, now: number): boolean {
  return isUpAnyway(state, name, now) && !isDisplaced(state, name, now);
}

/** True if the group is starting or about to. False if it is up, stopped, on hold, or has no planned node. */
export function isAboutToStart(state: ClusterState, name: string, now: number): boolean {
  const group = state.durable.groups[name];
  const [node] = plannedNodes(projectionOf(state, now), name);
  if (group === undefined || node === undefined || isUp(state, name, now)) return false;
  if (runsEverywhere(state, name) || currentOwner(state, group, now) !== node || !hasReportingOwner(state, group, now))
    return true;
  const run = group.run?.epoch === group.lease?.epoch ? group.run : null;
  return (run === null || run.state === 'starting') && !isPinnedToOwner(state, group, now);
}

function hasReportingOwner(state: ClusterState, group: GroupRecord, now: number): boolean {
  return group.lease !== null && currentOwner(state, group, now) !== undefined && ownerReports(state, group.lease, now);
}

/** True if the group runs, with a lease or before its first one. It then has no start to be ordered. */
function runsAlready(state: ClusterState, name: string, now: number): boolean {
  const group = state.durable.groups[name];
  const on = nodesOf(state, name);
  if (group === undefined) return false;
  return hasReportingOwner(state, group, now) || on.some((node) => alreadyRunning(state, group, node, now).length > 0);
}

/**
 * @returns the groups that this group still waits for. `after` groups must be up and `with` groups must have an owner;
 * then the yielding groups must leave its planned node.
 */
export function notReady(state: ClusterState, name: string, now: number): string[] {
  const first = relationsOf(state, name)
    .startsAfter.filter(({ group, optional }) =>
      optional === true
        ? !runsAlready(state, name, now) && isAboutToStart(state, group, now)
        : !isUp(state, group, now),
    )
    .map(({ group }) => group);
  const leaders = leadersOf(state, name).filter((leader) => {
    const group = state.durable.groups[leader];
    return group !== undefined && (currentOwner(state, group, now) === undefined || isLeaving(state, leader, now));
  });
  // mutant: gives-way/released-first#2
  return first.length + leaders.length === 0 ? yetToYield(state, name, now) : [...new Set([...first, ...leaders])];
}
