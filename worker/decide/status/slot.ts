/** The conditions of the maintenance slot: when a node may leave service, and when it is back in service. */

import { reasonText } from '../../../messages/reasons.ts';
import { hasCode } from '../../../messages/refusals.ts';
import { type SlotBlocker, shownBlockers } from '../../../messages/slot.ts';
import { serviceOf } from '../../../messages/takeover.ts';
import type { Reason } from '../../../schemas/api/decisions.ts';
import { REBOOT_TASK, type ShownSlot, type Slot, type SlotView } from '../../../schemas/api/slot.ts';
import { SLOT_STEADY_MS } from '../../../schemas/limits.ts';
import { isCurrent } from '../../../schemas/wire/replicas.ts';
import { instancesOn, isHealthyOn, runsEverywhere, servingNodes } from '../instances/instances.ts';
import { isInSync, isOnlySynchronousStandby, lacksStandbys } from '../instances/redundancy.ts';
import { staleDataBlocker } from '../leases/history.ts';
import { currentOwner, ownedGroups } from '../leases/lease.ts';
import { awaitsFirstReport, isGone, isSilent, liveNode, lostSince } from '../leases/liveness.ts';
import { maintenance, unmanagedReason } from '../leases/maintenance.ts';
import { isDatabase, isMultiPrimary } from '../model/databases.ts';
import { leaseName } from '../model/group-names.ts';
import { iso, membersOf, nodesOf } from '../model/records.ts';
import type { ClusterState, GroupRecord, NodeRecord } from '../model/state.ts';
import { nodeViolations } from '../placement/rules.ts';
import { groupState } from './group-state.ts';
import { outageOf } from './outage.ts';
import { doubtsOf } from './served.ts';

export type Holder = NodeRecord & { readonly slot: Slot };

export function slotHolder({ durable }: ClusterState): Holder | undefined {
  return Object.values(durable.nodes).find((node): node is Holder => node.slot !== undefined);
}

const wantedGroups = ({ durable }: ClusterState) =>
  Object.values(durable.groups).filter(({ name, desired }) => desired === 'started' && durable.config?.groups[name]);

/** The groups that are meant to run, and may run on this node. */
export const groupsFor = (state: ClusterState, node: string): GroupRecord[] =>
  wantedGroups(state).filter(({ name }) => nodesOf(state, name).includes(node));

function isPresent(state: ClusterState, node: string, now: number): boolean {
  return lostSince(state, node, now) === undefined && !isSilent(state, node, now) && !liveNode(state, node)?.leaving;
}

function presenceBlockers(state: ClusterState, node: string, now: number): SlotBlocker[] {
  const isAwaited = (one: string) => awaitsFirstReport(state, one, now);
  if (staleDataBlocker(state, now) !== undefined || membersOf(state).some(isAwaited))
    return [{ code: 'coordinator-unsure' }];
  return isPresent(state, node, now) ? [] : [{ code: 'not-reporting', node }];
}

export interface SlotRequest extends Pick<Slot, 'task' | 'hostsCoordinator'> {
  readonly node: string;
  /** The command that has acquired the present slot still polls it. */
  readonly isAttended?: boolean;
}

/** True if a request for the same node may take the slot over. */
function mayReplace({ task, phase, dueAt, cancelled }: Slot, request: SlotRequest, now: number): boolean {
  if (request.isAttended === true && phase !== 'failed' && cancelled === undefined) return false;
  const hasFailed = phase === 'failed' || (now >= dueAt && phase !== 'held');
  // an operator may repair failed work, but cron must not reboot a half-updated node
  return task === request.task || (hasFailed && request.task !== REBOOT_TASK);
}

/** Why the node cannot acquire the slot for this task, apart from the forecast of its drain (forecast/slot.ts). */
export function acquisitionBlockers(state: ClusterState, request: SlotRequest, now: number): SlotBlocker[] {
  const { node, hostsCoordinator } = request;
  const holder = slotHolder(state);
  const isRepeat = holder?.name === node && mayReplace(holder.slot, request, now);
  // mutant: slot/one-holder
  if (holder !== undefined && !isRepeat) return [{ code: 'taken', node: holder.name, phase: holder.slot.phase }];
  return departureBlockers(state, node, hostsCoordinator, now);
}

/** Checked before the drain, and again before the work begins. */
function departureBlockers(state: ClusterState, node: string, hostsCoordinator: boolean, now: number): SlotBlocker[] {
  const absent = presenceBlockers(state, node, now);
  if (absent.length > 0) return absent;
  if (maintenance(state, node, now) !== null) return [{ code: 'in-maintenance', node }];
  const failing = membersOf(state).filter((one) => !isPresent(state, one, now) && !isGone(state, one, now));
  const exposed = (hostsCoordinator ? wantedGroups(state) : []).filter(
    (group) => currentOwner(state, group, now) !== undefined && !outageOf(state, group, now).survives,
  );
  return [
    ...failing.map((one) => ({ code: 'not-reporting', node: one }) as const),
    ...groupsFor(state, node).flatMap((group) => groupBlocker(state, group, node, now) ?? []),
    ...exposed.map(({ name }) => ({ code: 'needs-coordinator', group: name, node }) as const),
  ];
}

function groupBlocker(state: ClusterState, record: GroupRecord, node: string, now: number): SlotBlocker | undefined {
  const { name: group, target, everywhere, run } = record;
  const shown = groupState(state, record, now);
  const service = serviceOf({ ...shown, ...doubtsOf(state, record, now) });
  if (service === 'down') return { code: 'unserved', group, reason: shown.reason };
  const isWarming = run?.resources.some(({ check }) => check === 'warming') === true;
  if (service !== 'served' || target !== null || everywhere?.turn != null || isWarming)
    return { code: 'changing', group };
  const unmanaged = unmanagedReason(state, record, now);
  // without failover, an outage that this node's absence causes would last
  if (unmanaged !== undefined) return { code: 'unmanaged', group, reason: reasonText(unmanaged, { group }) };
  return needsReplica(state, record, node, now) ? { code: 'needs-replica', group, node } : undefined; // mutant: slot/replica
}

/** True if the group's data would be incomplete or read-only without this node. */
function needsReplica(state: ClusterState, group: GroupRecord, node: string, now: number): boolean {
  if (lacksStandbys(state, group.name, [node], now)) return true;
  if (isDatabase(group) && isMultiPrimary(state, group.name))
    return !servingNodes(state, group.name, now).some((one) => one !== node && isInSync(state, group, one, now));
  const owner = currentOwner(state, group, now) ?? '';
  return replicasOn(state, group, owner).some(({ name, disk, peers }) => {
    const leaving = replicasOn(state, group, node).find((one) => one.name === name)?.host;
    const remaining = peers.filter((peer) => isCurrent(peer) && peer.host !== leaving).length;
    const complete = remaining + (owner !== node && disk === 'UpToDate' ? 1 : 0);
    // with three or more replicas, DRBD's quorum may require a majority
    const tiebreakers = peers.filter((peer) => peer.disk === 'Diskless' && peer.host !== leaving).length;
    return complete === 0 || (peers.length > 1 && 2 * (complete + tiebreakers) <= peers.length + 1);
  });
}

const replicasOn = ({ durable }: ClusterState, { name }: GroupRecord, node: string) =>
  durable.nodes[node]?.copies?.filter(({ group }) => group === name) ?? [];

/** Why the node could not run all its groups. Its drain does not count. @param ignoredGroups lease names to skip. */
export function readinessBlockers(
  state: ClusterState,
  node: string,
  now: number,
  ignoredGroups: readonly string[] = [],
): SlotBlocker[] {
  const absent = presenceBlockers(state, node, now);
  if (absent.length > 0) return absent;
  const groups = groupsFor(state, node).filter((group) => !ignoredGroups.includes(leaseName(group)));
  return groups.flatMap((group) => unreadyFor(state, group, node, now) ?? []);
}

/** The lease names of groups that the node cannot run for a lasting reason. A replica that lags is no such reason. */
export function refusedGroups(state: ClusterState, { name: node, refusals, unmet }: NodeRecord, now: number): string[] {
  const isLasting = (reason: Reason) =>
    reason.rule === 'no-watchdog' || hasCode(reason, 'agent-too-old') || hasCode(reason, 'reset-unsupported');
  const isRefused = (group: GroupRecord) =>
    refusals.some((one) => one.group === group.name && one.ofNode !== true) ||
    (unmet?.includes(group.name) === true && unreadyFor(state, group, node, now) !== undefined) ||
    nodeViolations(state, group, node, now).some(isLasting);
  return groupsFor(state, node).filter(isRefused).map(leaseName);
}

function unreadyFor(state: ClusterState, record: GroupRecord, node: string, now: number): SlotBlocker | undefined {
  const about = { group: record.name, node };
  const isDrained = state.durable.nodes[node]?.mode === 'standby';
  if (runsEverywhere(state, record.name)) {
    if (isDrained) return undefined;
    if (!isHealthyOn(state, record, node, now)) return { code: 'instance-unhealthy', ...about };
    // mutant: slot/in-sync
    return isDatabase(record) && !isInSync(state, record, node, now) ? { code: 'not-in-sync', ...about } : undefined;
  }
  // Only one node at a time may be the leader, or have a promotion score. A refusal may be due to a stopped instance.
  const lacksInstances = isDrained && groupsFor(state, node).some(({ name }) => runsEverywhere(state, name));
  const isExpected = (reason: Reason) =>
    reason.rule === 'standby' ||
    hasCode(reason, 'not-leader') ||
    hasCode(reason, 'not-promotable') ||
    (lacksInstances && reason.rule === 'refuses');
  const reason = nodeViolations(state, record, node, now).find((one) => !isExpected(one));
  return reason && { code: 'ineligible', ...about, reason };
}

function rebootOf(state: ClusterState, { name, slot }: Holder, now: number): ShownSlot['reboot'] {
  if (slot.boot === undefined) return undefined;
  if ((state.volatile.nodes[name]?.machine ?? slot.boot) !== slot.boot) return 'done';
  return isPresent(state, name, now) || awaitsFirstReport(state, name, now) ? 'pending' : 'begun';
}

/** Empty once the node reports, with a new boot id if that is required. */
export function returnBlockers(state: ClusterState, holder: Holder, now: number): SlotBlocker[] {
  const absent = presenceBlockers(state, holder.name, now);
  const isPending = absent.length === 0 && rebootOf(state, holder, now) === 'pending'; // mutant: slot/new-boot
  return isPending ? [{ code: 'not-rebooted', node: holder.name }] : absent;
}

/** What keeps the slot from its next phase. */
export function phaseBlockers(state: ClusterState, holder: Holder, now: number): SlotBlocker[] {
  const { name: node, slot } = holder;
  switch (slot.phase) {
    case 'draining': {
      const runs = [...ownedGroups(state, node, now).map(({ name }) => name), ...instancesOn(state, node, now)];
      if (runs.length > 0) return runs.map((group) => ({ code: 'still-runs', group, node }));
      const votes = wantedGroups(state).filter(
        ({ lease }) => slot.hostsCoordinator && lease?.released === false && lease.voters.names.includes(node),
      );
      const confirms = groupsFor(state, node).filter(({ name }) => isOnlySynchronousStandby(state, name, node));
      return [
        ...confirms.map(({ name }) => ({ code: 'needs-replica', group: name, node }) as const),
        ...departureBlockers(state, node, slot.hostsCoordinator, now),
        ...votes.map(({ name }) => ({ code: 'needs-coordinator', group: name, node }) as const),
      ];
    }
    case 'held':
    case 'failed':
      return [];
    case 'returning':
    case 'recovering': {
      const away = returnBlockers(state, holder, now);
      return away.length > 0 ? away : readinessBlockers(state, node, now, slot.ignoredGroups);
    }
    default:
      return slot.phase satisfies never;
  }
}

/**
 * The nodes that are not lost, but have not reported since the drain became steady. After a coordinator stall, or with
 * a long lease, a node that died before then is not yet silent when the work would begin.
 */
export function reportBlockers(state: ClusterState, { slot }: Holder, now: number): SlotBlocker[] {
  const { phase, steadySince = now } = slot;
  if (phase !== 'draining' || now - steadySince < SLOT_STEADY_MS) return [];
  return membersOf(state)
    .filter((node) => !isGone(state, node, now) && (liveNode(state, node)?.reportedAt ?? 0) <= steadySince)
    .map((node) => ({ code: 'report-pending', node }));
}

export const shownSlotBlockers = (state: ClusterState, holder: Holder, now: number): ShownSlot['waitsFor'] =>
  shownBlockers([...phaseBlockers(state, holder, now), ...reportBlockers(state, holder, now)]);

export function shownSlot(state: ClusterState, now: number): ShownSlot | undefined {
  const holder = slotHolder(state);
  if (holder === undefined) return undefined;
  const { id, task, phase, order, dueAt, isOverdue, cancelled } = holder.slot;
  return {
    node: holder.name,
    id,
    task,
    phase,
    order,
    dueAt: iso(dueAt),
    overdue: isOverdue,
    reboot: rebootOf(state, holder, now),
    cancelled,
    waitsFor: shownSlotBlockers(state, holder, now),
  };
}

export function slotViewOf(state: ClusterState, node: string, now: number): SlotView {
  return {
    schema: 'holdfast/slot/v1',
    at: iso(now),
    node,
    slot: shownSlot(state, now) ?? null,
    unready: shownBlockers(readinessBlockers(state, node, now)),
    last: state.durable.nodes[node]?.lastSlot ?? null,
  };
}
