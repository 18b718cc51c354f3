/**
 * `after` of a group that runs everywhere, and of others on it. An instance that has to wait is told to `pause`: every agent that runs such groups knows
 * that order, and by it nothing is started and nothing that runs is stopped.
 */

import { hasBegun, instanceOn, isServedOn, nodesWith } from '../instances/instances.ts';
import { liveNode } from '../leases/liveness.ts';
import { inForce, maintenance } from '../leases/maintenance.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { outlookOf } from './outlook.ts';
import { areBesideEachOther, goingTo } from './related.ts';
import { isAboutToStart, isUp, relationsOf } from './relations.ts';

/** @returns the groups that the start of the instance on this node waits for. */
export function awaitedOn(state: ClusterState, group: GroupRecord, node: string, now: number): string[] {
  const { startsAfter } = relationsOf(state, group.name);
  if (startsAfter.length === 0 || hasBegun(state, group, node, now)) return [];
  return startsAfter.flatMap(({ group: name, optional }) => {
    const other = state.durable.groups[name];
    if (other === undefined) return [];
    if (!areBesideEachOther(state, group.name, name, node))
      return (optional === true ? isAboutToStart(state, name, now) : !isUp(state, name, now)) ? [name] : [];
    if (other.desired === 'started' && isServedOn(state, other, node, now)) return [];
    return optional !== true || goingTo(outlookOf(state, now), name).includes(node) ? [name] : [];
  });
}

/** Has an operator stopped the instance, or drained its node, and is it still there? A host that shuts down stops it by itself, last. */
export function isStopping(state: ClusterState, group: GroupRecord, node: string, now: number): boolean {
  if (group.desired === 'started' && state.durable.nodes[node]?.mode !== 'standby') return false;
  if (inForce(group.pause, now) !== null || maintenance(state, node, now) !== null) return false;
  const told = instanceOn(state, group.name, node, now);
  return told !== undefined && liveNode(state, node)?.leaving !== true && hasBegun(state, group, node, now);
}

/** Does a node still have to stop the group? Until then a group with a lease that it is `after` is not released. */
export function isStoppingAnywhere(state: ClusterState, group: GroupRecord, now: number): boolean {
  return nodesWith(group).some((node) => isStopping(state, group, node, now));
}
