/**
 * `--at`: scheduled moves, drains and drills. They run unattended, so they are stricter than interactive commands: they
 * are skipped if no longer needed, leave no group without a node, and never start long after their time.
 */

import { isUpcoming, title } from '../../../messages/operations.ts';
import type { Operation, Upcoming } from '../../../schemas/api/api.ts';
import { formatElapsed } from '../../../schemas/duration.ts';
import { foldSteps } from '../../../schemas/fold-steps.ts';
import { MAX_SCHEDULED, SCHEDULE_GRACE_MS, SCHEDULE_MAX_MS } from '../../../schemas/limits.ts';
import { isDataVerified } from '../leases/history.ts';
import { currentOwner, ownedGroups } from '../leases/lease.ts';
import { actionBlockerText, maintenance } from '../leases/maintenance.ts';
import type { EventOf, Outcome, Schedulable } from '../model/events.ts';
import { refuse, withJoinedNode, withKnownGroup } from '../model/outcome.ts';
import { iso, withOperation, withUpdatedOperation } from '../model/records.ts';
import type { ClusterState, Durable, NodeRecord } from '../model/state.ts';
import { newRoundTrip, onGroupDrill } from './group-drill.ts';
import { onHarmlessMove, refusalByDocument } from './move.ts';
import { onStandby } from './node-actions.ts';
import { finish } from './operations.ts';
import { strandedByDrain } from './stranded.ts';

type Waiting = Operation & { readonly scheduled: NonNullable<Operation['scheduled']> };

const dueAt = ({ scheduled }: Waiting): number => Date.parse(scheduled.at);

/** The earliest first. */
function waiting({ operations }: Pick<Durable, 'operations'>): Waiting[] {
  const all = Object.values(operations).filter((operation): operation is Waiting => isUpcoming(operation));
  return all.toSorted((a, b) => dueAt(a) - dueAt(b));
}

export function upcoming(durable: Pick<Durable, 'operations'>): Upcoming[] {
  return waiting(durable).map((one) => ({ operation: one.id, at: one.scheduled.at, what: title(one) }));
}

export function onSchedule(
  state: ClusterState,
  { action, at, operation: id }: EventOf<'schedule'>,
  now: number,
): Outcome {
  const blocker = scheduleRefusal(state, at, now);
  if (blocker !== undefined) return blocker;
  const stored = (what: Pick<Operation, 'kind' | 'group' | 'node' | 'roundTrip'>, from?: string): Outcome => {
    const scheduled = { at: iso(at), waits: true, ...(from === undefined ? {} : { from }) };
    const { refused } = attempt(state, action, id, now);
    const warning = refused && { scheduleWarning: `it could not begin now: ${refused.detail}` };
    // Released clients read the warning from `progress`, after the first semicolon.
    const progress = `waiting until ${scheduled.at}${warning === undefined ? '' : `; ${warning.scheduleWarning}`}`;
    const order = action.order && { ...action.order, dueAt: scheduled.at };
    return { state: withOperation(state, { id, ...what, order, scheduled, progress, ...warning }, now), effects: [] };
  };
  if (action.type === 'node-standby')
    return withJoinedNode(state, action.node, ({ name }) => stored({ kind: 'standby', group: null, node: name }));
  return withKnownGroup(state, action.group, (group) => {
    const move = { kind: 'move', group: group.name, node: action.to } as const;
    return (
      refusalByDocument(state, group.name, action.to) ??
      (action.type === 'group-drill'
        ? stored({ ...move, roundTrip: newRoundTrip(action.stayMs, now) })
        : stored(move, action.to === null ? currentOwner(state, group, now) : undefined))
    );
  });
}

function scheduleRefusal(state: ClusterState, at: number, now: number): Outcome | undefined {
  const cannot = (why: string) => refuse(state, 'not-possible', why);
  const invalid = (why: string) =>
    refuse(state, 'invalid-value', `${iso(at)} is ${why}: the coordinator’s clock says ${iso(now)}`);
  if (at <= now) return invalid('in the past');
  if (at - now > SCHEDULE_MAX_MS) return invalid('more than a year ahead');
  if (waiting(state.durable).length >= MAX_SCHEDULED)
    return cannot(
      `${MAX_SCHEDULED} operations are scheduled, which is the limit; \`holdfast op cancel ID\` cancels one`,
    );
  if (state.durable.restored !== null)
    return cannot('the coordinator’s data was restored: schedule it when every node has reported');
  return undefined;
}

function attempt(state: ClusterState, action: Schedulable, operation: string, now: number): Outcome {
  if (action.type === 'node-standby')
    return withJoinedNode(state, action.node, (node) => {
      const blocker = drainBlocker(state, node, now);
      return blocker === undefined
        ? onStandby(state, node, operation, now, action.order)
        : refuse(state, 'not-possible', blocker);
    });
  return withKnownGroup(state, action.group, (group) =>
    action.type === 'move'
      ? onHarmlessMove(state, group, { to: action.to, operation, order: action.order }, now)
      : onGroupDrill(state, group, { ...action, operation }, now),
  );
}

function drainBlocker(state: ClusterState, { name }: NodeRecord, now: number): string | undefined {
  const window = maintenance(state, name, now);
  if (window !== null) return `${name} is in maintenance until ${iso(window.until)} (${window.reason})`;
  const owned = ownedGroups(state, name, now);
  const held = owned.map((group) => actionBlockerText(state, group, now)).find((why) => why !== undefined);
  return held ?? strandedByDrain(state, name, now);
}

/** Starts the operations that are due. A refused one is retried on every event until its grace period ends. */
export function beginScheduled(state: ClusterState, now: number): Outcome {
  return foldSteps(state, waiting(state.durable), (current, operation) => follow(current, operation, now));
}

/** Restored data may not record that an operation was cancelled or completed. */
export function dropScheduled(state: ClusterState, now: number): Outcome {
  if (state.durable.restored === null) return { state, effects: [] };
  return foldSteps(state, waiting(state.durable), (current, operation) => {
    const progress = `the coordinator’s data was restored, so nobody knows whether the ${title(operation)} at ${operation.scheduled.at} is still wanted; schedule it again if it is`;
    return finish(current, { ...operation, state: 'failed', progress }, now);
  });
}

function follow(state: ClusterState, operation: Waiting, now: number): Outcome {
  const { id, scheduled, startedAt } = operation;
  const end = (how: Operation['state'], progress: string) => finish(state, { ...operation, state: how, progress }, now);
  const lateMs = now - dueAt(operation);
  const isSure = isDataVerified(state, now);
  if (lateMs < 0 || (!isSure && lateMs < SCHEDULE_GRACE_MS)) return { state, effects: [] };
  const needless = isSure ? whyNeedless(state, operation, now) : undefined;
  if (needless !== undefined) return end('succeeded', `nothing to do: ${needless}`);
  const begun = attempt(state, actionOf(operation), id, now);
  if (lateMs >= SCHEDULE_GRACE_MS) {
    const why = (isSure ? begun.refused?.detail : undefined) ?? 'the coordinator was down, or no node reported';
    return end(
      'failed',
      `the ${title(operation)} did not begin within ${formatElapsed(SCHEDULE_GRACE_MS)} of ${scheduled.at}, and is given up: ${why}`,
    );
  }
  if (begun.refused !== undefined) {
    const progress = `due since ${scheduled.at}, and waiting: ${begun.refused.detail}`;
    return {
      state: progress === operation.progress ? state : withUpdatedOperation(state, { ...operation, progress }),
      effects: [],
    };
  }
  const running = begun.state.durable.operations[id] ?? operation;
  const changed = { ...running, startedAt, scheduled: { ...scheduled, waits: false } };
  return { state: withUpdatedOperation(begun.state, changed), effects: begun.effects };
}

/** A failover may have moved the group already. A second move would return it to the node it was meant to leave. */
function whyNeedless(
  state: ClusterState,
  { kind, group: name, node, roundTrip, scheduled }: Waiting,
  now: number,
): string | undefined {
  const group = state.durable.groups[name ?? ''];
  const owner = group === undefined ? undefined : currentOwner(state, group, now);
  if (kind !== 'move' || roundTrip !== undefined || owner === undefined || group?.target !== null) return undefined;
  if (owner === node) return `${name} runs on ${node} already`;
  const hasLeft = scheduled.from !== undefined && owner !== scheduled.from;
  return hasLeft ? `${name} has left ${scheduled.from} already, and runs on ${owner}` : undefined;
}

function actionOf({ kind, group, node, roundTrip, order }: Waiting): Schedulable {
  if (kind === 'standby') return { type: 'node-standby', node: node ?? '', order };
  const move = { group: group ?? '', to: node, order };
  return roundTrip === undefined
    ? { type: 'move', ...move }
    : { type: 'group-drill', ...move, stayMs: roundTrip.stayMs };
}

/** The future due times and ends of grace periods. */
export function scheduleTimes({ durable }: ClusterState, now: number): number[] {
  return waiting(durable)
    .flatMap((operation) => [dueAt(operation), dueAt(operation) + SCHEDULE_GRACE_MS])
    .filter((at) => at > now);
}
