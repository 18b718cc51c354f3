/**
 * Rolling changes of everywhere groups. A node that must interrupt service to apply a document or a restart waits for
 * the rollout slot (`turn`). One node at a time holds it, until it reports the change applied and its instance healthy.
 *
 * A node that falls silent keeps the slot, because what it has stopped is unknown. So does a node that is unhealthy
 * after the change: the others keep serving unchanged, and the next document goes to that node first.
 */
import { CHANGE_STEADY_MS } from '../../../schemas/limits.ts';
import { canRunEverywhere, instanceOn, isHealthyOn, runsEverywhere } from '../instances/instances.ts';
import { mayRestart } from '../instances/rolling.ts';
import { revisionFor } from '../leases/exclusive-keys.ts';
import { staleDataBlocker } from '../leases/history.ts';
import { currentOwner, ownerNamed } from '../leases/lease.ts';
import { isGone, liveNode } from '../leases/liveness.ts';
import { inForce, maintenance } from '../leases/maintenance.ts';
import { isRefusedBy } from '../model/conditions.ts';
import { groupsWithInstances, nodesOf } from '../model/records.ts';
import type { ClusterState, Everywhere, GroupRecord, InstanceReport } from '../model/state.ts';
import { relationsOf } from '../placement/relations.ts';
import { hasActiveSlot, hasAppliedChanges, hasLeavingFollower, hasRestarted, orderFor } from './instance-orders.ts';

type RolloutSlot = NonNullable<Everywhere['turn']>;

export function assignRolloutSlot(state: ClusterState, group: GroupRecord, now: number): GroupRecord {
  if (group.everywhere === undefined) return group;
  const { turn } = group.everywhere;
  const kept = turn !== null && !isOver(state, group, turn, now) ? turn : null;
  const node = kept === null ? nextNode(state, group, now) : undefined;
  const next = node === undefined ? kept : { node, since: now };
  return next === turn ? group : { ...group, everywhere: { ...group.everywhere, turn: next } };
}

/**
 * Activates an assigned slot for all current changes. The node may then stop resources, and keeps the slot until it is
 * done. A later change joins the slot only if the node is unhealthy anyway, or all other nodes are healthy.
 */
export function activateRolloutSlot(state: ClusterState, group: GroupRecord, now: number): GroupRecord {
  const { everywhere } = group;
  const turn = everywhere?.turn ?? null;
  if (everywhere === undefined || turn === null || hasActiveSlot(state, group, turn.node)) return group;
  const { node } = turn;
  if (staleDataBlocker(state, now) !== undefined || instanceOn(state, group.name, node, now) === undefined)
    return group;
  // groups that run `with` this one have their release order by now
  if (hasLeavingFollower(state, group, node, now) || orderFor(state, group, node, now) !== 'run') return group;
  if (!mayChange(state, group, node, now) || !mayRestart(state, group, node, now)) return group;
  const begun = { revision: state.durable.revision, restarts: group.restart?.count ?? 0 };
  return { ...group, everywhere: { ...everywhere, turn: { ...turn, begun } } };
}

/** @returns when the slot holders will have been stable for long enough, ms of the coordinator's clock. */
export function rolloutTimes(state: ClusterState, now: number): number[] {
  return groupsWithInstances(state).flatMap((group) => {
    const { node } = group.everywhere?.turn ?? {};
    const instance = node === undefined ? undefined : instanceOn(state, group.name, node, now);
    const inMs = instance === undefined ? 0 : steadyInMs(instance, now);
    return inMs === 0 ? [] : [now + inMs];
  });
}

function isOver(state: ClusterState, group: GroupRecord, turn: RolloutSlot, now: number): boolean {
  // C7: lost data may have given the slot to another node; the reports will show what that node has stopped
  if (state.durable.restored !== null) return true; // mutant: everywhere/silent-turn
  const { node } = turn;
  const { nodes = {} } = group.everywhere ?? {};
  if (!runsEverywhere(state, group.name) || group.desired === 'stopped' || nodes[node] === undefined) return true;
  const record = state.durable.nodes[node];
  if (record === undefined || record.removed || !nodesOf(state, group.name).includes(node)) return true;
  if (isDone(state, group, turn, now) || isUnused(state, group, turn, now)) return true;
  // neither a drained node nor a node that refuses the change blocks the rollout
  const isStopped = instanceOn(state, group.name, node, now)?.state === 'stopped';
  if (isRefusedBy(state, node, group.name)) return isStopped || isHealthyOn(state, group, node, now);
  return record.mode === 'standby' && isStopped;
}

/** True if the node has applied the changes of its slot and has been healthy for long enough. */
function isDone(state: ClusterState, group: GroupRecord, { node }: RolloutSlot, now: number): boolean {
  const instance = instanceOn(state, group.name, node, now);
  return instance !== undefined && hasAppliedChanges(state, group, node, now) && steadyInMs(instance, now) === 0;
}

/** A time in the future was written before the clock stepped back. */
function steadyInMs({ since }: Pick<InstanceReport, 'since'>, now: number): number {
  return since > now ? 0 : Math.max(0, since + CHANGE_STEADY_MS - now);
}

/** True if the slot can be withdrawn: it is inactive, the node has stopped nothing, and another may need it more. */
function isUnused(state: ClusterState, group: GroupRecord, turn: RolloutSlot, now: number): boolean {
  const { node } = turn;
  const isActive = hasActiveSlot(state, group, node) && staleDataBlocker(state, now) === undefined;
  const waits = instanceOn(state, group.name, node, now)?.waits === true;
  // the primary's successor may need the slot first, unless a handover is under way and has not timed out
  const { handover } = group.roles ?? {};
  const isHandingOver = handover !== undefined && (handover.phase === 'demoting' || handover.problem === undefined);
  const isBlocked = waits && !isHandingOver && !mayRestart(state, group, node, now);
  if (isBlocked && (nextNode(state, group, now) ?? node) !== node) return true;
  if (isActive && orderFor(state, group, node, now) !== 'pause') return false;
  const isUntouched = turn.begun === undefined || waits;
  // an instance under maintenance does not report `waits`
  if (maintenance(state, node, now) !== null) return isUntouched || isHealthyOn(state, group, node, now);
  return isUntouched && !mayChange(state, group, node, now);
}

/** True if all nodes are healthy, or this node is unhealthy so that changing it costs nothing. */
function mayChange(state: ClusterState, group: GroupRecord, node: string, now: number): boolean {
  const unhealthy = countedNodes(state, group, now).filter((one) => !isHealthyOn(state, group, one, now));
  return unhealthy.length === 0 || unhealthy.includes(node);
}

/** The nodes whose health gates a rollout. Excludes lost and out-of-service nodes, and stopped ones that refuse. */
export function countedNodes(state: ClusterState, group: GroupRecord, now: number): string[] {
  return nodesOf(state, group.name).filter((node) => {
    const record = state.durable.nodes[node];
    if (record === undefined || record.removed || record.mode === 'standby' || record.agentVersion === null)
      return false;
    if (isGone(state, node, now) || maintenance(state, node, now) !== null) return false;
    if (liveNode(state, node)?.leaving === true) return false;
    if (isRefusedBy(state, node, group.name) && instanceOn(state, group.name, node, now)?.state === 'stopped')
      return false;
    return canRunEverywhere(state, node) || currentOwner(state, group, now) === node;
  });
}

/** The next slot holder: an unhealthy node first, as that costs nothing; the others only while all are healthy. */
function nextNode(state: ClusterState, group: GroupRecord, now: number): string | undefined {
  if (!runsEverywhere(state, group.name) || group.desired === 'stopped' || inForce(group.pause, now) !== null)
    return undefined;
  if (staleDataBlocker(state, now) !== undefined) return undefined;
  const counted = countedNodes(state, group, now);
  const waiting = counted.filter((node) => instanceOn(state, group.name, node, now)?.waits === true);
  const unhealthy = counted.filter((node) => !isHealthyOn(state, group, node, now));
  const first = waiting.find((node) => unhealthy.includes(node));
  if (first !== undefined || unhealthy.length > 0) return first;
  // a node that has not received the change may need the slot too, and cannot take over any group
  if (!counted.every((node) => knowsChange(state, group, node, now))) return undefined;
  // nodes with dependants go last, so that those move only once, to an updated node
  return waiting.find((node) => !ownsDependant(state, group, node, now)) ?? waiting[0];
}

/** True if the node has applied the newest document and restart, waits for the slot to do so, or refuses. */
function knowsChange(state: ClusterState, { name, restart }: GroupRecord, node: string, now: number): boolean {
  const instance = instanceOn(state, name, node, now);
  if (instance === undefined || instance.waits === true) return true;
  if (
    instance.revision === revisionFor(state, node) &&
    hasRestarted(state, node, restart?.count ?? 0, instance.restarts)
  )
    return true;
  return isRefusedBy(state, node, name);
}

/** True if the node owns a group that depends on this group. */
function ownsDependant(state: ClusterState, { name }: GroupRecord, node: string, now: number): boolean {
  return relationsOf(state, name).dependants.some((dependant) => ownerNamed(state, dependant, now) === node);
}
