/** Derives the progress and result of operations from the state of groups and nodes. */

import { isAtWork } from '../../../messages/operations.ts';
import { unstoppedText } from '../../../messages/power.ts';
import { reasonText } from '../../../messages/reasons.ts';
import { isServed } from '../../../messages/takeover.ts';
import type { Operation } from '../../../schemas/api/api.ts';
import { foldSteps } from '../../../schemas/fold-steps.ts';
import { because } from '../../../schemas/phrases.ts';
import { instanceOn, instancesOn, nodesWith, runsEverywhere, servingNodes } from '../instances/instances.ts';
import { causeText } from '../instances/messages.ts';
import { quorumOf } from '../instances/quorum.ts';
import { lastingViolation } from '../instances/scores.ts';
import { currentOwner, isRestarting, ownedGroups } from '../leases/lease.ts';
import { isGone, lostSince } from '../leases/liveness.ts';
import { maintenance, startBlocker, unmanagedReason } from '../leases/maintenance.ts';
import { unfencedNodes } from '../leases/power-off.ts';
import { promisingNodes } from '../leases/voters.ts';
import { isDatabase } from '../model/databases.ts';
import type { Effect, Outcome } from '../model/events.ts';
import { event, failed, type Progress, running, succeeded } from '../model/outcome.ts';
import { iso, nodesOf, withDurable, withoutKeys, withUpdatedOperation } from '../model/records.ts';
import type { ClusterState, GroupRecord, Pause } from '../model/state.ts';
import { activeFailure } from '../placement/failure.ts';
import { rank } from '../placement/ranking.ts';
import { handoverFailure } from '../reconcile/handover.ts';
import { awaitsStandby, leavingFirst, reasonToLeave } from '../reconcile/release.ts';
import { groupState, silenceOf, violationsText, waitReasons } from '../status/group-state.ts';
import { everywhereState } from '../status/instances.ts';
import { mayRunOnPromises } from '../status/outage.ts';
import { fenceProgress } from './fence.ts';
import { restartProgress } from './restart.ts';

export function endOperations(before: ClusterState, now: number): Outcome {
  // A group drill tracks its own moves.
  const active = Object.values(before.durable.operations).filter((one) => isAtWork(one) && one.roundTrip === undefined);
  return foldSteps(before, active, (state, operation) => {
    const next = { ...operation, ...progressOf(before, operation, now) };
    if (next.state === 'running')
      return { state: next.progress === operation.progress ? state : withUpdatedOperation(state, next), effects: [] };
    const operations = withoutKeys(state.durable.operations, [next.id]);
    return { state: withDurable(state, { operations }), effects: endOf(next, now) };
  });
}

/** The record and the event of a finished operation. */
function endOf(operation: Operation, now: number): Effect[] {
  const { id, kind, state, progress, group, node, drill, roundTrip, trial } = operation;
  // A failed coordinator drill is only a warning, because no service has failed.
  const severity = state !== 'failed' ? 'info' : drill === undefined ? 'error' : 'warning';
  const about = { group: group ?? undefined, node: node ?? undefined };
  const type = (trial && 'trial') ?? ((drill ?? roundTrip) && 'drill') ?? (operation.fence && 'fence') ?? kind;
  const scheduled = operation.scheduled !== undefined;
  return [
    { kind: 'operation', operation: { ...operation, finishedAt: iso(now) } },
    event(now, 'operation.finished', { ...about, severity, id, type, state, progress, scheduled }),
  ];
}

/** Ends an operation that is running. */
export function finish(state: ClusterState, ended: Operation, now: number): Outcome {
  const operations = withoutKeys(state.durable.operations, [ended.id]);
  const { generation, restored } = state.durable;
  // C7: an older copy would still roll back or start the operation. A new generation lets nodes expose it as stale.
  const outdates = (ended.trial ?? ended.scheduled) !== undefined && restored === null;
  return {
    // mutant: confirmation-keeps-generation
    state: withDurable(state, { operations, generation: generation + (outdates ? 1 : 0) }),
    effects: endOf(ended, now),
  };
}

/** The current progress or the result of an operation. */
export function progressOf(state: ClusterState, operation: Operation, now: number): Progress {
  const { kind } = operation;
  if (operation.fence !== undefined) return fenceProgress(state, operation);
  if (kind === 'standby') return drainProgress(state, operation.node ?? '', now);
  const group = state.durable.groups[operation.group ?? ''];
  if (group === undefined || state.durable.config?.groups[group.name] === undefined)
    return kind === 'stop' ? succeeded('the group is gone') : failed('the group is no longer in the configuration');
  if (kind === 'stop' && group.desired === 'started') return failed('the group was started again meanwhile');
  if (kind === 'start' && group.desired === 'stopped') return failed('the group was stopped again meanwhile');
  const next = (runsEverywhere(state, group.name) ? instancesProgress : leasedProgress)(state, group, operation, now);
  const blocker = next.state === 'running' ? unmanagedReason(state, group, now) : undefined;
  return blocker === undefined ? next : running(`waiting: ${reasonText(blocker, { group: group.name })}`);
}

function drainProgress(state: ClusterState, node: string, now: number): Progress {
  if (state.durable.nodes[node]?.mode !== 'standby') {
    const problem = handoverFailure(state, { node });
    if (problem === undefined) return failed('the node was made ready again meanwhile');
    return failed(`${problem}; the database stays on ${node}, which is not drained`);
  }
  const owned = ownedGroups(state, node, now);
  const unleased = lostSince(state, node, now) === undefined ? instancesOn(state, node, now) : [];
  if (owned.length + unleased.length === 0) return succeeded(`${node} runs nothing`);
  const window = maintenance(state, node, now);
  if (window !== null) return running(maintenanceText(node, window));
  return running(`waiting for ${[...owned.map((group) => heldText(state, group, now)), ...unleased].join(', ')}`);
}

/** The progress of an operation on an `everywhere` group. */
function instancesProgress(state: ClusterState, group: GroupRecord, operation: Operation, now: number): Progress {
  const { id, kind, node, restart } = operation;
  const { state: shown, reason = '' } = everywhereState(state, group, now) ?? { state: group.shown };
  if (kind === 'move') {
    if (group.target?.operation === id) return running(`waiting for ${node} to take writes`);
    const isUp = isDatabase(group) && quorumOf(state, group, now).serving.length > 0;
    return isUp ? succeeded(`takes writes on ${node}`) : failed(`${node} can no longer take it`);
  }
  if (kind === 'start') {
    const restarting = restart && restartProgress(state, group, now);
    if (restarting !== undefined) return restarting;
    if (!isServed(shown)) return shown === 'failed' ? failed(reason) : running(reason || 'starting');
    const on = nodesOf(state, group.name);
    const serving = servingNodes(state, group.name, now);
    return succeeded(`runs on ${serving.length} of ${on.length} nodes${because(reason || undefined)}`);
  }
  if (shown === 'stopped') return succeeded('stopped on all its nodes');
  const up = nodesWith(group).filter((node) => instanceOn(state, group.name, node, now)?.state !== 'stopped');
  const isUnknown = up.length > 0 && up.every((node) => isGone(state, node, now));
  return isUnknown ? failed(`nobody knows whether it is down everywhere: ${reason}`) : running(reason || 'stopping');
}

function leasedProgress(state: ClusterState, group: GroupRecord, operation: Operation, now: number): Progress {
  const { id, kind, node } = operation;
  const owner = currentOwner(state, group, now);
  const silence = silenceOf(state, group, now);
  const runs = `${group.shown === 'degraded' ? 'runs degraded' : 'runs'} on ${owner}`;
  if (kind === 'stop') {
    if (owner !== undefined) return running(silence ?? `${owner} is stopping it`);
    return (
      silentOwnerProgress(state, group, now) ??
      unfencedProgress(state, group, now) ??
      succeeded(`${stoppedText(group)}${followersText(state, group)}`)
    );
  }
  if (kind === 'start') {
    if (group.restarting?.operation === id && isRestarting(state, group, now))
      return running(silence ?? restartingText(group, owner));
    if (isServed(group.shown)) return succeeded(runs);
    if (group.shown === 'failed') return failed(failedText(state, group, now));
    const shown = groupState(state, group, now);
    if (shown.reasonCode === 'owner-too-old') return failed(shown.reason);
    return running(owner === undefined ? takerText(state, group, now) : (silence ?? startingText(group, owner)));
  }
  if (owner === node) {
    if (isServed(group.shown)) return succeeded(`${runs}${takenByForce(group)}`);
    return running(silence ?? startingText(group, owner));
  }
  if (group.target?.operation !== id) {
    const unfit = lastingViolation(state, group, node ?? '', now);
    const why = failureText(group, node, now) || because(handoverFailure(state) ?? (unfit && causeText(unfit)));
    if (owner === undefined) return failed(`${node} can no longer take it${why}`);
    return failed(`${node} could not take it${why}; ${owner} has it`);
  }
  if (owner === undefined) return running(arrivalText(state, group, operation, now));
  return running(silence ?? departureText(state, group, node ?? '', owner, now));
}

/** The progress of a stop after lease expiry, if the owner may still run the group on promises. */
function silentOwnerProgress(state: ClusterState, group: GroupRecord, now: number): Progress | undefined {
  const { lease } = group;
  if (lease === null || !mayRunOnPromises(state, group)) return undefined;
  const voters = promisingNodes(state, group, now);
  if (voters.length > 0)
    return running(
      `${lease.owner} has not received the order: it still runs the group on the promise of ${voters.join(', ')}`,
    );
  // The owner needs every voter's promise, and a voter in contact would have reported its own.
  const hasReportingVoter = lease.voters.names.some(
    (node) => node !== lease.owner && lostSince(state, node, now) === undefined,
  );
  if (hasReportingVoter) return undefined;
  return failed(
    `nobody knows whether it is down: ${lease.owner} may still run it, and neither it nor any other voter reports; when it is off: \`holdfast confirm-dead ${lease.owner}\``,
  );
}

/** F6: expiry does not prove that the group has stopped. */
function unfencedProgress(state: ClusterState, group: GroupRecord, now: number): Progress | undefined {
  const [node] = unfencedNodes(state, group);
  if (node === undefined) return undefined;
  return (isGone(state, node, now) ? failed : running)(unstoppedText(node));
}

/** Includes the progress that a long start reports. */
function startingText({ run }: GroupRecord, owner: string): string {
  return `${owner} is starting it${run?.state === 'starting' && run.reason !== undefined ? `: ${run.reason}` : ''}`;
}

/** Includes the resources' progress, or the cause of the last failed attempt. */
function restartingText({ run }: GroupRecord, owner: string | undefined): string {
  const why = run?.reason === undefined || isServed(run.state) ? '' : `: ${run.reason}`;
  return `${owner} is restarting it${why}`;
}

function failureText(group: GroupRecord, node: string | null, now: number): string {
  const failure = activeFailure(group, node ?? '', now);
  return failure === undefined ? '' : `: ${failure.resource} failed there (${failure.reason})`;
}

function arrivalText(state: ClusterState, group: GroupRecord, { node }: Operation, now: number): string {
  const first = waitReasons(state, group.name, now);
  return first.length === 0 ? `waiting for ${node} to take it` : first.map((reason) => reasonText(reason)).join('; ');
}

function departureText(state: ClusterState, group: GroupRecord, node: string, owner: string, now: number): string {
  const missing = reasonToLeave(state, group.name, now) === undefined ? waitReasons(state, group.name, now, node) : [];
  if (missing.length > 0) return `${owner} keeps it: it ${missing.map((reason) => reasonText(reason)).join('; ')}`;
  if (awaitsStandby(state, group.name, now)) return `${owner} keeps it until the standby has caught up`;
  const others = leavingFirst(state, group.name, now);
  const first = others.length === 0 ? '' : `, after ${others.join(', ')}`;
  return `waiting for ${owner} to stop and release${first}`;
}

/** How the group was stopped. */
function stoppedText({ lease }: GroupRecord): string {
  if (lease === null) return 'stopped; it never ran';
  if (lease.released) return lease.forced === true ? byForce(lease.owner, 'forced') : 'stopped and released';
  return byForce(lease.owner, lease.provenDeadAt === null ? 'lease-expired' : 'declared-dead');
}

/** The groups that stop because they run `with` this one. */
function followersText(state: ClusterState, { name }: GroupRecord): string {
  const wanted = followers(state, name).filter((other) => state.durable.groups[other]?.desired === 'started');
  return wanted.length === 0 ? '' : `; down with it: ${[...new Set(wanted)].join(', ')}`;
}

/** The recursion ends because a document with a cycle is refused. */
function followers(state: ClusterState, name: string): string[] {
  const direct = Object.values(state.durable.config?.groups ?? {}).filter((other) => other.with.includes(name));
  return direct.flatMap((other) => [other.name, ...followers(state, other.name)]);
}

/** How the previous owner lost the lease. Empty after an orderly release. */
function takenByForce({ lease }: GroupRecord): string {
  const before = lease?.before;
  return before === undefined || before.how === 'released' ? '' : `, taken over ${byForce(before.owner, before.how)}`;
}

function byForce(owner: string, how: 'forced' | 'lease-expired' | 'declared-dead'): string {
  const causes = {
    forced: `${owner} lost its lease`,
    'lease-expired': `the lease of ${owner} expired`,
    'declared-dead': `${owner} was declared dead`,
  };
  return `by force: ${causes[how]}`;
}

/** `node ready` ends the drain as well as the maintenance, so the suggested command drains again. */
function maintenanceText(node: string, { until, reason }: Pause): string {
  return `it begins when the maintenance of ${node} is over, ${iso(until)} (${reason}); at once: \`holdfast node ready ${node} && holdfast node drain ${node}\``;
}

/** The name of a group that is still on the node, with its blocker. */
function heldText(state: ClusterState, group: GroupRecord, now: number): string {
  const kept = unmanagedReason(state, group, now);
  return kept === undefined ? group.name : `${group.name} (${reasonText(kept, { group: group.name })})`;
}

function failedText(state: ClusterState, group: GroupRecord, now: number): string {
  const blocker = unmanagedReason(state, group, now) ?? startBlocker(state, group, now);
  if (blocker !== undefined) return reasonText(blocker, { group: group.name });
  return `no node is left that could run it: ${violationsText(rank(state, group, now, { exceptOwner: true }), group.name)}`;
}

/** The progress of a start while the group has no owner. */
function takerText(state: ClusterState, group: GroupRecord, now: number): string {
  const { state: shown, reason } = groupState(state, group, now);
  if (reason === undefined) return 'waiting for a node to take it';
  if (state.durable.restored !== null || waitReasons(state, group.name, now).length > 0) return reason;
  return shown === 'waiting' ? `no node can take it: ${reason}` : 'waiting for a node to take it';
}
