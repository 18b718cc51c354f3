/** The orders for everywhere groups that a node gets with each reply. */

import { RESTARTS } from '../../../schemas/wire/capabilities.ts';
import type { EverywhereOrder } from '../../../schemas/wire/reply.ts';
import { documentRevision } from '../../../schemas/wire/revisions.ts';
import { canRunEverywhere, instanceOn, isHealthyOn, runsEverywhere } from '../instances/instances.ts';
import { isDrainDeferred, mayRestart } from '../instances/rolling.ts';
import { revisionFor } from '../leases/exclusive-keys.ts';
import { staleDataBlocker } from '../leases/history.ts';
import { currentOwner, ownerNamed } from '../leases/lease.ts';
import { liveNode } from '../leases/liveness.ts';
import { inForce, maintenance } from '../leases/maintenance.ts';
import { droppedPrimary } from '../model/databases.ts';
import { leaseNameOf } from '../model/group-names.ts';
import { groupsWithInstances, nodesOf, supports } from '../model/records.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { awaitedOn, isStopping } from '../placement/instance-order.ts';
import { relationsOf } from '../placement/relations.ts';
import { reasonToLeave } from './release.ts';

/** @returns undefined to send no orders: the node keeps following its last ones. */
export function ordersFor(state: ClusterState, node: string, now: number): EverywhereOrder[] | undefined {
  // C7: restored data may lack an operator's latest orders
  if (!canRunEverywhere(state, node) || state.durable.restored !== null) return undefined;
  const mayBeOld = staleDataBlocker(state, now) !== undefined;
  const supportsRestarts = supports(state.durable.nodes[node], RESTARTS);
  return groupsWithInstances(state).flatMap((group) => {
    const { everywhere, restart, cleanups, name } = group;
    if (everywhere?.nodes[node] === undefined) return [];
    const order = orderFor(state, group, node, now);
    return {
      group: leaseNameOf(state.durable, name),
      order,
      // the node keeps the rollout slot itself until it has been healthy for a while
      turn:
        order === 'run' &&
        !mayBeOld &&
        hasActiveSlot(state, group, node) &&
        !hasAppliedChanges(state, group, node, now) &&
        // the primary may have changed since the slot was activated
        mayRestart(state, group, node, now),
      ...(restart === undefined || !supportsRestarts ? {} : { restart }),
      cleanups,
    };
  });
}

/** True if the node's rollout slot is active for the current revision and restart count. */
export function hasActiveSlot({ durable }: ClusterState, { everywhere, restart }: GroupRecord, node: string): boolean {
  const { begun, node: holder } = everywhere?.turn ?? {};
  return holder === node && begun?.revision === durable.revision && begun.restarts === (restart?.count ?? 0);
}

/** True if the node has applied all changes of its rollout slot and is healthy. */
export function hasAppliedChanges(state: ClusterState, group: GroupRecord, node: string, now: number): boolean {
  const { begun } = group.everywhere?.turn ?? {};
  const instance = instanceOn(state, group.name, node, now);
  if (begun === undefined || instance?.revision === undefined || !isHealthyOn(state, group, node, now)) return false;
  if (documentRevision(instance.revision) < begun.revision) return false;
  if (!hasRestarted(state, node, begun.restarts, instance.restarts)) return false;
  // the newest document must be fully applied, including parts that waited for another group
  return (
    !hasActiveSlot(state, group, node) || (instance.waits !== true && instance.revision === revisionFor(state, node))
  );
}

export function hasRestarted({ durable }: ClusterState, node: string, ordered: number, done = 0): boolean {
  return done >= ordered || !supports(durable.nodes[node], RESTARTS);
}

/** The order for the instance, regardless of the rollout slot. */
export function orderFor(state: ClusterState, group: GroupRecord, node: string, now: number): EverywhereOrder['order'] {
  if (liveNode(state, node)?.leaving === true) return stopAfterOthers(state, group, node, now);
  if (inForce(group.pause, now) !== null || maintenance(state, node, now) !== null) return 'pause';
  const on = nodesOf(state, group.name);
  if (!runsEverywhere(state, group.name) || ![...on, ...droppedPrimary(state, group)].includes(node)) return 'stop';
  if (stopsLater(state, group, node, now)) return 'run';
  if (group.desired === 'stopped') return 'stop';
  if (state.durable.nodes[node]?.mode === 'standby')
    return isDrainDeferred(state, group, node, now) ? 'run' : stopAfterOthers(state, group, node, now);
  return awaitedOn(state, group, node, now).length > 0 ? 'pause' : 'run'; // mutant: everywhere-after/runs-on
}

function stopAfterOthers(state: ClusterState, group: GroupRecord, node: string, now: number): 'run' | 'stop' {
  return hasLeavingFollower(state, group, node, now) ? 'run' : 'stop';
}

/** True if a group that runs `with` this one is about to leave the node. The instance keeps running until then. */
export function hasLeavingFollower(state: ClusterState, { name }: GroupRecord, node: string, now: number): boolean {
  return relationsOf(state, name).dependants.some((dependant) => {
    if (state.durable.config?.groups[dependant]?.with.includes(name) !== true) return false;
    return ownerNamed(state, dependant, now) === node && reasonToLeave(state, dependant, now) !== undefined;
  });
}

/** True if the instance must stop, but a dependant has yet to stop on this node. */
function stopsLater(state: ClusterState, group: GroupRecord, node: string, now: number): boolean {
  const { stopFirst } = relationsOf(state, group.name);
  if (stopFirst.length === 0 || !isStopping(state, group, node, now)) return false;
  // `run` would restart an instance that is already stopping
  if (instanceOn(state, group.name, node, now)?.state === 'stopping') return false;
  return stopFirst.some((name) => {
    const other = state.durable.groups[name];
    if (other === undefined) return false;
    if (runsEverywhere(state, name)) return isStopping(state, other, node, now);
    return currentOwner(state, other, now) === node && reasonToLeave(state, name, now) !== undefined;
  });
}
