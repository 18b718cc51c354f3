/** What a node is told to do with groups that run everywhere, with each reply. */

import { RESTARTS } from '../../../schemas/wire/abilities.ts';
import type { EverywhereOrder } from '../../../schemas/wire/reply.ts';
import { documentRevision } from '../../../schemas/wire/revisions.ts';
import { canRunEverywhere, instanceOn, isWellOn, runsEverywhere } from '../instances/instances.ts';
import { oldDataBlocker } from '../leases/history.ts';
import { currentOwner } from '../leases/lease.ts';
import { liveNode } from '../leases/liveness.ts';
import { inForce, maintenance } from '../leases/maintenance.ts';
import { revisionFor } from '../leases/things.ts';
import { droppedPrimary } from '../model/databases.ts';
import { asNodesSay } from '../model/group-names.ts';
import { supports } from '../model/records.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { awaitedOn, isStopping } from '../placement/instance-order.ts';
import { relationsOf } from '../placement/relations.ts';
import { reasonToLeave } from './release.ts';

/** @returns undefined: it is told nothing, and goes on by its last orders. */
export function ordersFor(state: ClusterState, node: string, now: number): EverywhereOrder[] | undefined {
  // C7: by restored data an operator's latest orders may be missing
  if (!canRunEverywhere(state, node) || state.durable.restored !== null) return undefined;
  const mayBeOld = oldDataBlocker(state, now) !== undefined;
  const isAble = supports(state.durable.nodes[node], RESTARTS);
  return Object.values(state.durable.groups).flatMap((group) => {
    const { everywhere, restart, cleanups, name } = group;
    if (everywhere?.nodes[node] === undefined) return [];
    const order = orderFor(state, group, node, now);
    return [
      {
        group: asNodesSay(state.durable, name),
        order,
        // the turn itself goes on until the node has run well for a while
        turn: order === 'run' && !mayBeOld && hasTurn(state, group, node) && !hasChanged(state, group, node, now),
        ...(restart === undefined || !isAble ? {} : { restart }),
        cleanups,
      },
    ];
  });
}

/** Has its turn begun, for everything that it is told with these orders? */
export function hasTurn({ durable }: ClusterState, { everywhere, restart }: GroupRecord, node: string): boolean {
  const { begun, node: whose } = everywhere?.turn ?? {};
  return whose === node && begun?.revision === durable.revision && begun.restarts === (restart?.count ?? 0);
}

/** Has the node taken up everything that its turn is for, and is it well? */
export function hasChanged(state: ClusterState, group: GroupRecord, node: string, now: number): boolean {
  const { begun } = group.everywhere?.turn ?? {};
  const told = instanceOn(state, group.name, node, now);
  if (begun === undefined || told?.revision === undefined || !isWellOn(state, group, node, now)) return false;
  if (documentRevision(told.revision) < begun.revision) return false;
  if (!hasRestarted(state, node, begun.restarts, told.restarts)) return false;
  // all of the newest document, also what had to wait for another group
  return !hasTurn(state, group, node) || (told.waits !== true && told.revision === revisionFor(state, node));
}

export function hasRestarted({ durable }: ClusterState, node: string, ordered: number, done = 0): boolean {
  return done >= ordered || !supports(durable.nodes[node], RESTARTS);
}

/** Leaving aside whose turn it is. */
export function orderFor(state: ClusterState, group: GroupRecord, node: string, now: number): EverywhereOrder['order'] {
  if (liveNode(state, node)?.leaving === true) return stopAfterOthers(state, group, node, now);
  if (inForce(group.pause, now) !== null || maintenance(state, node, now) !== null) return 'pause';
  const { on = [] } = state.durable.config?.groups[group.name] ?? {};
  if (!runsEverywhere(state, group.name) || ![...on, ...droppedPrimary(state, group)].includes(node)) return 'stop';
  if (stopsLater(state, group, node, now)) return 'run';
  if (group.desired === 'stopped') return 'stop';
  if (state.durable.nodes[node]?.mode === 'standby') return stopAfterOthers(state, group, node, now);
  return awaitedOn(state, group, node, now).length > 0 ? 'pause' : 'run'; // mutant: everywhere-after/runs-on
}

function stopAfterOthers(state: ClusterState, group: GroupRecord, node: string, now: number): 'run' | 'stop' {
  return isLeftFirst(state, group, node, now) ? 'run' : 'stop';
}

/** Is something that runs with it about to leave the node? Until then nothing is taken down there. */
export function isLeftFirst(state: ClusterState, { name }: GroupRecord, node: string, now: number): boolean {
  return relationsOf(state, name).dependants.some((dependant) => {
    const group = state.durable.groups[dependant];
    if (group === undefined || state.durable.config?.groups[dependant]?.with.includes(name) !== true) return false;
    return currentOwner(state, group, now) === node && reasonToLeave(state, dependant, now) !== undefined;
  });
}

/** Is the instance to stop, and has a group that is `after` it yet to stop on this node? */
function stopsLater(state: ClusterState, group: GroupRecord, node: string, now: number): boolean {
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
