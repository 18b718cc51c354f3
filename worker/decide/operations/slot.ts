/**
 * The maintenance slot lets one node at a time leave service (schemas/api/slot.ts has its phases). The slot and its
 * drain are one record, so neither outlives the other. It never expires: an update that breaks one node must not reach
 * the next.
 */

import {
  blockersText,
  blockerText,
  type SlotBlocker,
  shownBlockers,
  slotProgressText,
} from '../../../messages/slot.ts';
import type { Slot } from '../../../schemas/api/slot.ts';
import { foldSteps } from '../../../schemas/fold-steps.ts';
import { SLOT_DEFAULT_MS, SLOT_PROBE_MS, SLOT_STEADY_MS, SLOT_UNSERVED_MS } from '../../../schemas/limits.ts';
import { lacksStandbys } from '../instances/redundancy.ts';
import { staleDataBlocker } from '../leases/history.ts';
import { currentOwner } from '../leases/lease.ts';
import { lostSince, nodeTimeoutMs } from '../leases/liveness.ts';
import type { EventOf, Outcome } from '../model/events.ts';
import { event, refuse } from '../model/outcome.ts';
import { iso, membersOf, withNode } from '../model/records.ts';
import type { ClusterState, GroupRecord, NodeRecord } from '../model/state.ts';
import { leadersOf } from '../placement/relations.ts';
import { handoverFailure } from '../reconcile/handover.ts';
import { groupState } from '../status/group-state.ts';
import {
  acquisitionBlockers,
  groupsFor,
  type Holder,
  phaseBlockers,
  refusedGroups,
  reportBlockers,
  returnBlockers,
  shownSlotBlockers,
  slotHolder,
} from '../status/slot.ts';
import { onMove } from './move.ts';

export function onAcquireSlot(
  state: ClusterState,
  record: NodeRecord,
  action: EventOf<'slot-acquire'>,
  now: number,
): Outcome {
  const { node, id, task, order, hostsCoordinator, reboot, forMs = SLOT_DEFAULT_MS } = action;
  const earlier = record.slot;
  if (earlier?.id === id || record.lastSlot?.id === id) return { state, effects: [] };
  const boot = reboot ? state.volatile.nodes[node]?.machine : undefined;
  const present = acquisitionBlockers(state, action, now);
  const blockers = present.length > 0 ? present : action.forecastBlockers; // mutant: slot/forecast
  if (blockers.length > 0) return refuse(state, 'slot-unavailable', blockersText(shownBlockers(blockers)));
  if (reboot && boot === undefined) return refuse(state, 'not-possible', blockerText({ code: 'no-boot-id', node }));
  // a repeat keeps what was true before the first drain
  const { keepsDrain = record.mode === 'standby', ignoredGroups = refusedGroups(state, record, now) } = earlier ?? {};
  const isRetry =
    earlier?.phase === 'draining' ? earlier.isRetry : earlier !== undefined && earlier.phase !== 'recovering';
  const kept = { keepsDrain, ignoredGroups, isRetry, isOverdue: earlier?.isOverdue ?? false };
  const slot: Slot = {
    id,
    task,
    phase: 'draining',
    order,
    boot,
    hostsCoordinator,
    since: now,
    dueAt: now + forMs,
    ...kept,
  };
  return {
    state: withNode(state, { ...record, mode: 'standby', slot, ...(!keepsDrain && { drainOrder: order }) }),
    effects: [
      event(now, 'slot.acquired', { node, until: iso(slot.dueAt) }),
      ...(record.mode === 'standby' ? [] : [event(now, 'node.standby', { node, order })]),
    ],
  };
}

export function onReleaseSlot(
  state: ClusterState,
  { name, lastSlot }: NodeRecord,
  { id, result }: EventOf<'slot-release'>,
  now: number,
): Outcome {
  const holder = slotHolder(state);
  if (lastSlot?.id === id) return { state, effects: [] };
  if (holder?.name !== name || holder.slot.id !== id)
    return refuse(state, 'not-possible', `${name} no longer has the maintenance slot for this request`);
  const { phase, isRetry } = holder.slot;
  if (phase === 'recovering') return { state, effects: [] };
  const isCancelled = result === 'cancelled' || phase === 'draining';
  if (isCancelled && !isRetry) return cancel(state, holder, 'released before the work began', now);
  return update(state, holder, { phase: isCancelled || result === 'failed' ? 'failed' : 'returning' });
}

/** A roll clears its results when it is complete, so that the next one skips no node. */
export function onClearSlotResult(state: ClusterState, { lastSlot: _, ...node }: NodeRecord): Outcome {
  return { state: withNode(state, node), effects: [] };
}

/** An operator drains the holder. If its instances have yet to prove healthy, stopping them must not free the slot. */
export function drainedByOperator(slot: Slot): Slot {
  const isUnproven =
    slot.phase === 'recovering' && slot.cancelled === undefined && !slot.keepsDrain && slot.steadySince === undefined;
  return { ...slot, keepsDrain: true, ...(isUnproven && { phase: 'failed' }) };
}

/** Frees the slot if this node has it. @param reason why, if the node has not completed all phases. */
export function freeSlot(state: ClusterState, node: string, now: number, reason?: string): Outcome {
  const holder = slotHolder(state);
  if (holder?.name !== node) return { state, effects: [] };
  const { slot, ...record } = holder;
  const { id, task, cancelled = reason } = slot;
  const staysDrained = cancelled === undefined && record.mode === 'standby';
  return {
    state: withNode(state, { ...record, lastSlot: { id, task, at: iso(now), cancelled } }),
    effects: [
      staysDrained ? event(now, 'slot.released/drained', { node }) : event(now, 'slot.released', { node, cancelled }),
    ],
  };
}

function update(state: ClusterState, holder: Holder, change: Partial<Slot>): Outcome {
  return { state: withNode(state, { ...holder, slot: { ...holder.slot, ...change } }), effects: [] };
}

/** Ends the slot's own drain. Instances start only then, so the node keeps the slot until they are in sync. */
function undrain(state: ClusterState, holder: Holder, now: number, change: Partial<Slot> = {}): Outcome {
  const mode = holder.slot.keepsDrain ? holder.mode : 'ready'; // mutant: slot/keeps-drain
  return {
    ...update(state, { ...holder, mode }, { ...change, phase: 'recovering', steadySince: undefined }),
    effects: mode === holder.mode ? [] : [event(now, 'node.ready', { node: holder.name })],
  };
}

const cancel = (state: ClusterState, holder: Holder, cancelled: string, now: number) =>
  undrain(state, holder, now, { cancelled, boot: undefined });

export function followSlot(before: ClusterState, now: number): Outcome {
  return foldSteps(before, [moveBack, advance, raiseOverdue], (state, step) => {
    const holder = slotHolder(state);
    return (holder && step(state, holder, now)) ?? { state, effects: [] };
  });
}

function advance(state: ClusterState, holder: Holder, now: number): Outcome | undefined {
  const { name, slot, mode, removed } = holder;
  const { phase, steadySince } = slot;
  if (removed) return freeSlot(state, name, now, 'the node was removed');
  if (mode === 'ready' && phase !== 'recovering')
    return cancel(state, holder, handoverFailure(state, { node: name }) ?? 'its drain was cancelled', now);
  if (phase === 'held' || phase === 'failed') return undefined;
  const failure = phase === 'draining' && !slot.isRetry ? drainFailure(state, holder, now) : undefined;
  if (failure !== undefined) return cancel(state, holder, blockerText(failure), now); // mutant: slot/undo
  const isBlocked = phaseBlockers(state, holder, now).length > 0;
  if (phase === 'returning') {
    // a node that could run only some of its groups is better than none
    const isNeeded = groupsFor(state, name).some(isDown) && returnBlockers(state, holder, now).length === 0;
    return isBlocked && !isNeeded ? undefined : undrain(state, holder, now);
  }
  // the clock may have stepped back
  const since = isBlocked ? undefined : Math.min(steadySince ?? now, now);
  if (since === undefined || now - since < SLOT_STEADY_MS)
    return since === steadySince ? undefined : update(state, holder, { steadySince: since });
  if (phase === 'recovering') return freeSlot(state, name, now);
  if (reportBlockers(state, holder, now).length > 0) return undefined; // mutant: slot/reported
  // a reboot during the drain is not the one that follows the work
  const boot = slot.boot && (state.volatile.nodes[name]?.machine ?? slot.boot);
  return update(state, holder, { phase: 'held', boot, steadySince: undefined });
}

const isDown = ({ shown }: GroupRecord) => shown === 'failed' || shown === 'waiting';

/** A failure that the forecast could not know: a node or standby was lost, or a group does not start elsewhere. */
function drainFailure(state: ClusterState, { name, slot }: Holder, now: number): SlotBlocker | undefined {
  if (staleDataBlocker(state, now) !== undefined) return undefined;
  const lost = membersOf(state).find((node) => {
    const lastSeen = lostSince(state, node, now)?.lastSeen;
    return lastSeen != null && lastSeen + nodeTimeoutMs(state, node) > slot.since;
  });
  if (lost !== undefined) return { code: 'not-reporting', node: lost };
  const groups = groupsFor(state, name);
  const isSettled = ({ shown, since }: GroupRecord) =>
    !['starting', 'stopping', 'moving'].includes(shown) && now - Math.max(since, slot.since) >= SLOT_UNSERVED_MS;
  const blocked = groups.find((group) => isSettled(group) && lacksStandbys(state, group.name, [name], now));
  if (blocked !== undefined) return { code: 'needs-replica', group: blocked.name, node: name };
  // a group may wait for another to start or stop
  const isStalled = Object.values(state.durable.groups).every(isSettled);
  const hasFailed = ({ shown, failures }: GroupRecord) =>
    shown === 'failed' || Object.values(failures).some(({ at }) => at >= slot.since);
  const down = groups.find((group) => isDown(group) && (isStalled || hasFailed(group)));
  return down && { code: 'unserved', group: down.name, reason: groupState(state, down, now).reason };
}

/** After a cancelled drain, placement would return neither the leader of a group that is down, nor a manual group. */
function moveBack(state: ClusterState, { name: to, slot }: Holder, now: number): Outcome | undefined {
  if (slot.cancelled === undefined) return undefined;
  const leaders = new Set(groupsFor(state, to).flatMap((one) => (isDown(one) ? leadersOf(state, one.name) : [])));
  // the iteration also visits the names that it adds
  for (const name of leaders) for (const next of leadersOf(state, name)) leaders.add(next);
  const mustMove = (one: GroupRecord) =>
    isDown(one)
      ? one.lease?.failed === true &&
        one.lease.owner !== to &&
        state.durable.config?.groups[one.name]?.failover === 'manual'
      : leaders.has(one.name) && (currentOwner(state, one, now) ?? to) !== to;
  return groupsFor(state, to)
    .filter(mustMove)
    .filter(({ lease }) => lease !== null && lease.grantedAt >= slot.since)
    .map((one) => onMove(state, one, { to, operation: `op_${slot.id}_${one.name}_${one.lease?.epoch}` }, now))
    .find(({ refused }) => refused === undefined);
}

function raiseOverdue(state: ClusterState, holder: Holder, now: number): Outcome | undefined {
  const { phase, dueAt, isOverdue } = holder.slot;
  if (isOverdue || (now < dueAt && phase !== 'failed')) return undefined;
  const progress = slotProgressText({ phase, waitsFor: shownSlotBlockers(state, holder, now) });
  return {
    ...update(state, holder, { isOverdue: true }),
    effects: [event(now, 'slot.overdue', { node: holder.name, progress })],
  };
}

/** The conditions of a phase are probed periodically: some, such as a replication link, change no stored state. */
export function slotTimes(state: ClusterState, now: number): number[] {
  const slot = slotHolder(state)?.slot;
  if (slot === undefined) return [];
  const probeAt = (Math.floor(now / SLOT_PROBE_MS) + 1) * SLOT_PROBE_MS;
  return [
    ...(slot.isOverdue ? [] : [slot.dueAt]),
    ...(slot.phase === 'held' || slot.phase === 'failed' ? [] : [probeAt]),
  ];
}
