/** Dispatches operators' actions, and implements the simple ones. An action is applied or refused atomically. */

import type { Ordered } from '../../../messages/order.ts';
import { isServed } from '../../../messages/takeover.ts';
import { foldSteps } from '../../../schemas/fold-steps.ts';
import { restoredConfigBlocker } from '../documents/role-changes.ts';
import { unknownMembers, yetToReport } from '../leases/history.ts';
import { actionBlockerText, inForce, requiredFirst, unmanagedReason } from '../leases/maintenance.ts';
import { groupsOfDatabase } from '../model/databases.ts';
import type { CoordinatorEvent, EventOf, Outcome } from '../model/events.ts';
import { event, refuse, unknownGroup, withJoinedNode, withKnownGroup } from '../model/outcome.ts';
import { iso, withDurable, withGroup, withNode, withOperation, withVolatile } from '../model/records.ts';
import type { ClusterState, GroupRecord, NodeRecord, Pause } from '../model/state.ts';
import { onAdopt } from './adoption.ts';
import { onCancel } from './cancel.ts';
import { onDrill } from './drill.ts';
import { onFence } from './fence.ts';
import { onGroupDrill } from './group-drill.ts';
import { onMove } from './move.ts';
import { formerMember, onConfirmDead, onEnrol, onReady, onRekey, onRemove, onStandby } from './node-actions.ts';
import { onRecall } from './recall.ts';
import { onRestart } from './restart.ts';
import { onSchedule } from './schedule.ts';
import { onAcquireSlot, onClearSlotResult, onReleaseSlot } from './slot.ts';
import { onConfirm, onDocument } from './trial.ts';

type Action = Exclude<CoordinatorEvent, { type: 'report' | 'tick' | 'late' }>;

export function onAction(state: ClusterState, action: Action, now: number): Outcome {
  switch (action.type) {
    case 'apply':
      return onDocument(state, action, now);
    case 'confirm':
      return onConfirm(state, action.revision, now);
    case 'schedule':
      return onSchedule(state, action, now);
    case 'group-drill':
      return withKnownGroup(state, action.group, (group) => onGroupDrill(state, group, action, now));
    case 'enrol':
      return onEnrol(state, action.node, action.publicKey, now);
    case 'rekey':
      return withJoinedNode(state, action.node, (node) => onRekey(state, node, action.publicKey, now));
    case 'recall':
      return onRecall(state, action, now);
    case 'move':
      return withKnownGroup(state, action.group, (group) => onMove(state, group, action, now));
    case 'group-stop':
    case 'group-start':
      return withKnownGroup(state, action.group, (group) => onDesired(state, group, action, now));
    case 'group-restart':
      return withKnownGroup(state, action.group, (group) => onRestart(state, group, action, now));
    case 'cleanup':
      return onCleanup(state, action.group, now);
    case 'pause':
      return onPause(state, action, now);
    case 'resume':
      return onResume(state, action, now);
    case 'node-maintenance':
      return withJoinedNode(state, action.node, (node) => onMaintenance(state, node, action, now));
    case 'node-standby':
      return withJoinedNode(state, action.node, (node) => onStandby(state, node, action.operation, now, action.order));
    case 'node-ready':
      return withJoinedNode(state, action.node, (node) => onReady(state, node, now));
    case 'slot-acquire':
      return withJoinedNode(state, action.node, (node) => onAcquireSlot(state, node, action, now));
    case 'slot-release':
      return withJoinedNode(state, action.node, (node) => onReleaseSlot(state, node, action, now));
    case 'slot-clear-result':
      return withJoinedNode(state, action.node, (node) => onClearSlotResult(state, node));
    case 'node-remove':
      if (unknownMembers(state).includes(action.node))
        return onRemove(state, state.durable.nodes[action.node] ?? formerMember(action.node), action.force, now);
      return withJoinedNode(state, action.node, (node) => onRemove(state, node, action.force, now));
    case 'confirm-dead':
      return onConfirmDead(state, state.durable.nodes[action.node] ?? formerMember(action.node), now);
    case 'node-fence':
      return onFence(state, action, now);
    case 'confirm-history':
      return onConfirmHistory(state, now);
    case 'drill':
      return onDrill(state, action, now);
    case 'adopt':
      return onAdopt(state, action, now);
    case 'cancel':
      return onCancel(state, action.operation, now);
    default:
      return action satisfies never;
  }
}

function onDesired(
  state: ClusterState,
  { stopOrder: _, ...group }: GroupRecord,
  { order, ...action }: EventOf<'group-stop' | 'group-start'> & Ordered,
  now: number,
): Outcome {
  const stop = action.type === 'group-stop';
  const { clean, effects: cleanup } = settleFailures(group, stop, now);
  const blocker = stop && clean.halt !== null ? undefined : actionBlockerText(withGroup(state, clean), clean, now);
  if (blocker !== undefined) return refuse(state, 'not-possible', blocker);
  const { name } = group;
  const next = withGroup(
    state,
    stop
      ? {
          ...clean,
          desired: 'stopped',
          target: null,
          ...(clean.everywhere && { stoppedAt: now }),
          ...(order && { stopOrder: order }),
        }
      : { ...clean, desired: 'started' },
  );
  const begun = stop
    ? ({ kind: 'stop', progress: 'stopping', order } as const)
    : ({ kind: 'start', progress: 'starting' } as const);
  const effects = [
    event(now, stop ? 'group.stop-requested' : 'group.start-requested', { group: name, ...(order && { order }) }),
    ...cleanup,
  ];
  return { state: withOperation(next, { id: action.operation, group: name, node: null, ...begun }, now), effects };
}

/** Stopping a group ends its hold, and starting a group that is down clears its failures. */
function settleFailures(group: GroupRecord, stop: boolean, now: number): ReturnType<typeof cleanUp> {
  if (!stop) return isServed(group.shown) || !hasFailed(group) ? { clean: group, effects: [] } : cleanUp(group, now);
  // Failures stay until the group is started.
  return { clean: { ...group, halt: group.halt?.kind === 'hold' ? null : group.halt }, effects: [] };
}

function hasFailed({ failures, halt }: GroupRecord): boolean {
  return halt !== null || Object.keys(failures).length > 0;
}

function cleanUp(group: GroupRecord, now: number) {
  const failures = Object.entries(group.failures).map(([node, { resource }]) => ({ node, resource }));
  const halt = group.halt && { node: group.halt.node, resource: group.halt.resource };
  const clean: GroupRecord = { ...group, failures: {}, halt: null, cleanups: group.cleanups + 1 };
  return { clean, effects: [event(now, 'group.cleaned-up', { group: group.name, failures, halt })] };
}

/** Also accepts a group that was removed from the configuration, because a hold keeps it on its node. */
function onCleanup(state: ClusterState, name: string, now: number): Outcome {
  const group = state.durable.groups[name];
  if (group === undefined) return unknownGroup(state, name);
  const { clean, effects } = cleanUp(group, now);
  return { state: withVolatile(withGroup(state, clean), { lastRefusals: {} }), effects };
}

function onConfirmHistory(state: ClusterState, now: number): Outcome {
  const { restored } = state.durable;
  if (restored === null)
    return refuse(state, 'not-possible', 'nothing is held back: the coordinator’s history is not in doubt');
  const blocker = restoredConfigBlocker(state, now);
  if (blocker !== undefined) return refuse(state, 'not-possible', blocker);
  return {
    // `endRestore` still waits for leases that the restored data does not know.
    state: withDurable(state, { restored: { ...restored, confirmed: true } }),
    effects: [event(now, 'coordinator.history-confirmed/operator', { unreported: yetToReport(state) })],
  };
}

// The actions pause, resume and maintenance.

/** A pause that is in force gets a new end and a new reason. */
function renewed(before: Pause | null, { forMs, reason }: { forMs: number; reason: string }, now: number): Pause {
  return { since: inForce(before, now)?.since ?? now, until: now + forMs, reason };
}

/** The named group and the other groups of its database, or all groups. Includes removed groups that still run. */
function selectGroups(state: ClusterState, name: string | null): readonly GroupRecord[] {
  const { groups } = state.durable;
  if (name === null) return Object.values(groups);
  // mutant: promotion/pause
  return groups[name] === undefined ? [] : groupsOfDatabase(state, name).flatMap((one) => groups[one] ?? []);
}

function onPause(before: ClusterState, action: EventOf<'pause'>, now: number): Outcome {
  const groups = selectGroups(before, action.group);
  if (groups.length === 0)
    return action.group === null
      ? refuse(before, 'not-possible', 'there is no group to pause: none is configured')
      : unknownGroup(before, action.group);
  return foldSteps(before, groups, (state, group) => {
    const pause = renewed(group.pause, action, now);
    const paused = event(now, 'group.paused', { group: group.name, until: iso(pause.until), reason: pause.reason });
    return { state: withGroup(state, { ...group, pause }), effects: [paused] };
  });
}

/** Ignores groups that are not paused, but is refused for a group that is unmanaged for another reason. */
function onResume(before: ClusterState, action: EventOf<'resume'>, now: number): Outcome {
  const groups = selectGroups(before, action.group);
  if (groups.length === 0 && action.group !== null) return unknownGroup(before, action.group);
  const paused = groups.filter(({ pause }) => pause !== null);
  const { state, effects } = foldSteps(before, paused, (current, group) => ({
    state: withGroup(current, { ...group, pause: null }),
    effects: [event(now, 'group.resumed', { group: group.name })],
  }));
  const [only] = groups;
  if (state !== before || action.group === null || only === undefined) return { state, effects };
  const other = unmanagedReason(before, only, now);
  const blocker = other === undefined ? undefined : requiredFirst(only.name, other);
  return blocker === undefined
    ? { state, effects }
    : refuse(before, 'not-possible', `it is not paused, but ${blocker}`);
}

function onMaintenance(
  before: ClusterState,
  record: NodeRecord,
  action: EventOf<'node-maintenance'>,
  now: number,
): Outcome {
  const maintenance = renewed(record.maintenance, action, now);
  return {
    state: withNode(before, { ...record, maintenance }),
    effects: [
      event(now, 'node.maintenance', { node: action.node, until: iso(maintenance.until), reason: maintenance.reason }),
    ],
  };
}
