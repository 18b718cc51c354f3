/**
 * `after` from and to everywhere groups. An instance that has to wait gets the order `pause`, which starts and stops
 * nothing, and which every agent that runs such groups supports.
 */

import { hasBegun, instanceOn, isServedOn, nodesWith } from '../instances/instances.ts';
import { liveNode } from '../leases/liveness.ts';
import { inForce, maintenance } from '../leases/maintenance.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { projectionOf } from './projection.ts';
import { isLocalDependency, plannedNodes } from './related.ts';
import { isAboutToStart, isUp, relationsOf } from './relations.ts';

/** @returns the groups that the start of the instance on this node waits for. */
export function awaitedOn(state: ClusterState, group: GroupRecord, node: string, now: number): string[] {
  const { startsAfter } = relationsOf(state, group.name);
  if (startsAfter.length === 0 || hasBegun(state, group, node, now)) return [];
  return startsAfter.flatMap(({ group: name, optional }) => {
    const other = state.durable.groups[name];
    if (other === undefined) return [];
    if (!isLocalDependency(state, group.name, name, node))
      return (optional === true ? isAboutToStart(state, name, now) : !isUp(state, name, now)) ? [name] : [];
    if (other.desired === 'started' && isServedOn(state, other, node, now)) return [];
    return optional !== true || plannedNodes(projectionOf(state, now), name).includes(node) ? [name] : [];
  });
}

/** True if the instance is still active after a stop or drain. A host that shuts down stops it by itself, last. */
export function isStopping(state: ClusterState, group: GroupRecord, node: string, now: number): boolean {
  if (group.desired === 'started' && state.durable.nodes[node]?.mode !== 'standby') return false;
  if (inForce(group.pause, now) !== null || maintenance(state, node, now) !== null) return false;
  const instance = instanceOn(state, group.name, node, now);
  return instance !== undefined && liveNode(state, node)?.leaving !== true && hasBegun(state, group, node, now);
}

/** True if a node has yet to stop the group. Until then, leased groups that it is `after` are not released. */
export function isStoppingAnywhere(state: ClusterState, group: GroupRecord, now: number): boolean {
  return nodesWith(group).some((node) => isStopping(state, group, node, now));
}
