/**
 * Rolling changes of groups that run everywhere. To take up a new document or an ordered restart, a node may have to take down what serves. It waits for its
 * turn then, and one node at a time has it: from when it is chosen here until it reports that it works by the newest document, has restarted, and is well.
 *
 * A node that falls silent in its turn keeps it, because nobody knows what it has taken down. One that is not well after the change keeps it as well: the
 * others go on serving as they are, and the next document goes to that node first.
 */
import { CHANGE_STEADY_MS } from '../../../schemas/limits.ts';
import { canRunEverywhere, instanceOn, isWellOn, runsEverywhere } from '../instances/instances.ts';
import { awaitsSuccessor, promoterInMemory } from '../instances/rolling.ts';
import { oldDataBlocker } from '../leases/history.ts';
import { currentOwner } from '../leases/lease.ts';
import { isGone, liveNode } from '../leases/liveness.ts';
import { inForce, maintenance } from '../leases/maintenance.ts';
import { revisionFor } from '../leases/things.ts';
import { isRefusedBy } from '../model/conditions.ts';
import type { Outcome } from '../model/events.ts';
import { withGroup } from '../model/records.ts';
import type { Changes, ClusterState, Everywhere, GroupRecord, InstanceReport } from '../model/state.ts';
import { relationsOf } from '../placement/relations.ts';
import { hasChanged, hasRestarted, hasTurn, isLeftFirst, orderFor } from './instance-orders.ts';

type Turn = NonNullable<Everywhere['turn']>;

export function updateTurns(before: ClusterState, now: number): Outcome {
  let state = before;
  for (const group of Object.values(before.durable.groups)) {
    if (group.everywhere === undefined) continue;
    const { turn } = group.everywhere;
    const kept = turn !== null && !isOver(before, group, turn, now) ? turn : null;
    const node = kept === null ? nextNode(before, group, now) : undefined;
    const next = node === undefined ? kept : { node, since: now };
    if (next !== turn) state = withGroup(state, { ...group, everywhere: { ...group.everywhere, turn: next } });
  }
  return { state, effects: [] };
}

/**
 * Begins turns, for all changes that there are now. From then on the node may take down what runs, and its turn is not given to another before it is done. A
 * change that comes later belongs to the turn only if the node is not well anyway, or all others are.
 */
export function beginTurns(before: ClusterState, now: number): Outcome {
  let state = before;
  for (const group of Object.values(before.durable.groups)) {
    const { everywhere } = group;
    const turn = everywhere?.turn ?? null;
    if (everywhere === undefined || turn === null || hasTurn(before, group, turn.node)) continue;
    const { node } = turn;
    if (oldDataBlocker(before, now) !== undefined || instanceOn(before, group.name, node, now) === undefined) continue;
    // what runs with it has been told to leave by now
    if (isLeftFirst(before, group, node, now) || orderFor(before, group, node, now) !== 'run') continue;
    if (!mayChange(before, group, node, now) || awaitsSuccessor(before, group, node, now)) continue;
    if (promoterInMemory(before, group, node, now) !== undefined) continue;
    const begun = changesNow(before, group);
    state = withGroup(state, { ...group, everywhere: { ...everywhere, turn: { ...turn, begun } } });
  }
  return { state, effects: [] };
}

/** @returns when what a turn has started may have run for long enough, ms of the coordinator's clock. */
export function turnTimes(state: ClusterState, now: number): number[] {
  return Object.values(state.durable.groups).flatMap((group) => {
    const { node } = group.everywhere?.turn ?? {};
    const told = node === undefined ? undefined : instanceOn(state, group.name, node, now);
    const inMs = told === undefined ? 0 : steadyInMs(told, now);
    return inMs === 0 ? [] : [now + inMs];
  });
}

function isOver(state: ClusterState, group: GroupRecord, turn: Turn, now: number): boolean {
  // C7: by data that is lost another node may have the turn, and the reports will show what it has taken down
  if (state.durable.restored !== null) return true; // mutant: everywhere/silent-turn
  const { node } = turn;
  const { nodes = {} } = group.everywhere ?? {};
  if (!runsEverywhere(state, group.name) || group.desired === 'stopped' || nodes[node] === undefined) return true;
  const record = state.durable.nodes[node];
  if (record === undefined || record.removed || !isListed(state, group.name, node)) return true;
  if (isDone(state, group, turn, now) || isUnused(state, group, turn, now)) return true;
  // what an operator has taken out of service holds up nobody, and neither does a node that cannot take up the change
  const isStopped = instanceOn(state, group.name, node, now)?.state === 'stopped';
  if (isRefusedBy(state, node, group.name)) return isStopped || isWellOn(state, group, node, now);
  return record.mode === 'standby' && isStopped;
}

/** Has the node run well by what its turn was for, and for long enough? */
function isDone(state: ClusterState, group: GroupRecord, { node }: Turn, now: number): boolean {
  const told = instanceOn(state, group.name, node, now);
  return told !== undefined && hasChanged(state, group, node, now) && steadyInMs(told, now) === 0;
}

/** A time in the future was written before the clock stepped back. */
function steadyInMs({ since }: Pick<InstanceReport, 'since'>, now: number): number {
  return since > now ? 0 : Math.max(0, since + CHANGE_STEADY_MS - now);
}

/** The node is not told of its turn now and has taken down nothing, and another may be worse off by now. */
function isUnused(state: ClusterState, group: GroupRecord, turn: Turn, now: number): boolean {
  const { node } = turn;
  const isTold = hasTurn(state, group, node) && oldDataBlocker(state, now) === undefined;
  if (isTold && orderFor(state, group, node, now) !== 'pause') return false;
  const isUntouched = turn.begun === undefined || instanceOn(state, group.name, node, now)?.waits === true;
  // what is left alone does not say that it waits
  if (maintenance(state, node, now) !== null) return isUntouched || isWellOn(state, group, node, now);
  return isUntouched && !mayChange(state, group, node, now);
}

/** Is every other node still well, or this one not, so that its change costs nothing? */
function mayChange(state: ClusterState, group: GroupRecord, node: string, now: number): boolean {
  const unwell = countedNodes(state, group, now).filter((one) => !isWellOn(state, group, one, now));
  return unwell.length === 0 || unwell.includes(node);
}

function isListed({ durable }: ClusterState, group: string, node: string): boolean {
  return durable.config?.groups[group]?.on.includes(node) === true;
}

function changesNow({ durable }: ClusterState, { restart }: GroupRecord): Changes {
  return { revision: durable.revision, restarts: restart?.count ?? 0 };
}

/** Nodes whose instance counts for the others: not those that are lost, that an operator has set aside, or that refuse the group and have nothing of it. */
export function countedNodes(state: ClusterState, group: GroupRecord, now: number): string[] {
  return (state.durable.config?.groups[group.name]?.on ?? []).filter((node) => {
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

/** @returns the node that is to have the turn now: first one that is not well, as its change costs nothing; then the others, while all are well. */
function nextNode(state: ClusterState, group: GroupRecord, now: number): string | undefined {
  if (!runsEverywhere(state, group.name) || group.desired === 'stopped' || inForce(group.pause, now) !== null)
    return undefined;
  if (oldDataBlocker(state, now) !== undefined) return undefined;
  const counted = countedNodes(state, group, now);
  const waiting = counted.filter((node) => instanceOn(state, group.name, node, now)?.waits === true);
  const unwell = counted.filter((node) => !isWellOn(state, group, node, now));
  const first = waiting.find((node) => unwell.includes(node));
  if (first !== undefined || unwell.length > 0) return first;
  // who has not heard of the change yet may have to wait for a turn as well, and can take nothing over
  if (!counted.every((node) => knowsChange(state, group, node, now))) return undefined;
  // what runs with it has to move once then, and to a node that is done
  return waiting.find((node) => !hasCompany(state, group, node, now)) ?? waiting[0];
}

/** Does the node go by the newest document and order, wait for its turn to do so, or refuse to? */
function knowsChange(state: ClusterState, { name, restart }: GroupRecord, node: string, now: number): boolean {
  const told = instanceOn(state, name, node, now);
  if (told === undefined || told.waits === true) return true;
  if (told.revision === revisionFor(state, node) && hasRestarted(state, node, restart?.count ?? 0, told.restarts))
    return true;
  return isRefusedBy(state, node, name);
}

/** Does a group run there that is `with` this one? */
function hasCompany(state: ClusterState, { name }: GroupRecord, node: string, now: number): boolean {
  return relationsOf(state, name).dependants.some((dependant) => {
    const group = state.durable.groups[dependant];
    return group !== undefined && currentOwner(state, group, now) === node;
  });
}
