/**
 * `after` of a group that runs everywhere, and of others on it. An instance that has to wait is told to `pause`: every agent that runs such groups knows
 * that order, and by it nothing is started and nothing that runs is stopped.
 */
import type { GroupReport } from '../../../schemas/wire/report.ts';
import { currentOwner } from '../leases/lease.ts';
import { liveNode } from '../leases/liveness.ts';
import { reasonToLeave } from '../leases/release.ts';
import { inForce, maintenance } from '../operations/pause.ts';
import { areBesideEachOther, goingTo, outlookOf } from '../placement/outlook.ts';
import { isAboutToStart, isUp, relationsOf } from '../placement/relations.ts';
import type { ClusterState, GroupRecord } from '../state.ts';
import { instanceOn, isServedOn, nodesWith, runsEverywhere } from './instances.ts';

type Told = Pick<GroupReport, 'state' | 'resources'>;

const isAllDown = ({ resources }: Told) =>
  resources.length > 0 && resources.every(({ state }) => state === 'stopped' || state === 'unknown');

/** The state of an instance for the record. An agent calls one that is paused and down `degraded`, which would count as served. */
export function stateOnRecord(state: ClusterState, name: string, told: Told): Told['state'] {
  const mayWait = relationsOf(state, name).startsAfter.length > 0;
  return mayWait && told.state === 'degraded' && isAllDown(told) ? 'stopped' : told.state;
}

/** Does the node have something of the group that runs, starts or stops? */
export function hasBegun(state: ClusterState, group: GroupRecord, node: string, now: number): boolean {
  const told = instanceOn(state, group.name, node, now);
  if (told === undefined) return currentOwner(state, group, now) === node;
  return told.state !== 'stopped' && told.state !== 'failed' && !isAllDown(told);
}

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
function isStopping(state: ClusterState, group: GroupRecord, node: string, now: number): boolean {
  if (group.desired === 'started' && state.durable.nodes[node]?.mode !== 'standby') return false;
  if (inForce(group.pause, now) !== null || maintenance(state, node, now) !== null) return false;
  const told = instanceOn(state, group.name, node, now);
  return told !== undefined && liveNode(state, node)?.leaving !== true && hasBegun(state, group, node, now);
}

/** Does a node still have to stop the group? Until then a group with a lease that it is `after` is not released. */
export function isStoppingAnywhere(state: ClusterState, group: GroupRecord, now: number): boolean {
  return nodesWith(group).some((node) => isStopping(state, group, node, now));
}

/** Is the instance to stop, and has a group that is `after` it yet to stop on this node? */
export function stopsLater(state: ClusterState, group: GroupRecord, node: string, now: number): boolean {
  const { stopFirst } = relationsOf(state, group.name);
  if (stopFirst.length === 0 || !isStopping(state, group, node, now)) return false;
  // `run` would start again what has begun to stop
  if (instanceOn(state, group.name, node, now)?.state === 'stopping') return false;
  return stopFirst.some((name) => {
    const other = state.durable.groups[name];
    if (other === undefined) return false;
    if (runsEverywhere(state, name)) return isStopping(state, other, node, now);
    return currentOwner(state, other, now) === node && reasonToLeave(state, name, now) !== undefined;
  });
}
