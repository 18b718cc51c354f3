/** How groups depend on each other (`after`, `with`, `apart`): what a group waits for before it may start on any node. */

import { runsEverywhere } from '../instances/instances.ts';
import { currentOwner } from '../leases/lease.ts';
import { ownerReports } from '../leases/liveness.ts';
import { staysAsItIs } from '../leases/maintenance.ts';
import { memoized } from '../model/memo.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { alreadyRunning } from './already-running.ts';
import { outlookOf } from './outlook.ts';
import { goingTo, isLeavingAnyway, isUpAnyway, leadersOf, relationsOf } from './related.ts';
import { displacedBy, yetToGiveWay } from './yielding.ts';

export { isAway, leadersOf, relationsOf } from './related.ts';

/** Is the group about to leave its node? True before its owner is told so: groups that depend on it are not started any more. */
function isLeaving(state: ClusterState, name: string, now: number): boolean {
  return isLeavingAnyway(state, name, now) || isDisplaced(state, name, now);
}

/** Does it give way to another group, or run with one that does? */
const isDisplaced = memoized(
  (state, name, now): boolean =>
    displacedBy(state, name, now) !== undefined ||
    leadersOf(state, name).some((leader) => isDisplaced(state, leader, now)),
);

/** Is the whole group served, by a node that is alive, and is it to stay there? */
export function isUp(state: ClusterState, name: string, now: number): boolean {
  return isUpAnyway(state, name, now) && !isDisplaced(state, name, now);
}

/** Is the group starting, or about to? One that is up, stopped, on hold, or has no node to go to is not. */
export function isAboutToStart(state: ClusterState, name: string, now: number): boolean {
  const group = state.durable.groups[name];
  const [node] = goingTo(outlookOf(state, now), name);
  if (group === undefined || node === undefined || isUp(state, name, now)) return false;
  if (runsEverywhere(state, name) || currentOwner(state, group, now) !== node || !isHeard(state, group, now))
    return true;
  const run = group.run?.epoch === group.lease?.epoch ? group.run : null;
  return (run === null || run.state === 'starting') && !staysAsItIs(state, group, now);
}

function isHeard(state: ClusterState, group: GroupRecord, now: number): boolean {
  return group.lease !== null && currentOwner(state, group, now) !== undefined && ownerReports(state, group.lease, now);
}

/** Does the group run, with a lease or before its first? Then it has no start that could coincide with another. */
function runsAlready(state: ClusterState, name: string, now: number): boolean {
  const group = state.durable.groups[name];
  const { on = [] } = state.durable.config?.groups[name] ?? {};
  if (group === undefined) return false;
  return isHeard(state, group, now) || on.some((node) => alreadyRunning(state, group, node, now).length > 0);
}

/**
 * @returns the groups that this one still waits for: those it is `after` have to run, those it is `with` need a node. Then those that give way to it
 * have to leave its next node.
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
  return first.length + leaders.length === 0 ? yetToGiveWay(state, name, now) : [...new Set([...first, ...leaders])];
}
