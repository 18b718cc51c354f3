/**
 * A planned switchover loses no write. The primary keeps running until a standby reaches a position that the primary
 * had after the request. Then its node demotes it, and keeps the lease until the standby has the remaining writes. If
 * either wait times out, the move or drain is aborted, and the primary continues or is promoted again. A document or a
 * rolling change cannot be aborted, so for those the wait restarts.
 */
import { formatDuration } from '../../../schemas/duration.ts';
import { foldSteps } from '../../../schemas/fold-steps.ts';
import { CATCH_UP_MS } from '../../../schemas/limits.ts';
import { namesText } from '../../../schemas/phrases.ts';
import { promotionViolation } from '../instances/eligibility.ts';
import { instanceOn } from '../instances/instances.ts';
import { causeText, lastReplicaText } from '../instances/messages.ts';
import { versionSeen, withEnd, withPoll } from '../instances/promotions.ts';
import { followBootstrap } from '../instances/quorum.ts';
import {
  awaitsSuccessor,
  drainedLastReplicas,
  hasLastReplica,
  isNeededForFailover,
  isPrimarySilent,
  promoterInMemory,
  scoreDeadline,
} from '../instances/rolling.ts';
import { probedOn } from '../instances/standbys.ts';
import { isOver } from '../leases/exclusive-keys.ts';
import { staleDataBlocker } from '../leases/history.ts';
import { currentOwner } from '../leases/lease.ts';
import { withRoles } from '../leases/role-lifetime.ts';
import { isReporting, isRunning } from '../leases/role-presence.ts';
import { type Database, databasesOf, isDatabase, isMultiPrimary, primaryOf, promoterOf } from '../model/databases.ts';
import type { Outcome } from '../model/events.ts';
import { event } from '../model/outcome.ts';
import { groupsWhere, isEqual, mapGroups, withNode } from '../model/records.ts';
import type { Handover } from '../model/role-state.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { catchUpOf, needsHandover, successorsOf } from '../placement/succession.ts';
import { replacement } from './needs-failover.ts';
import { leavingFirst, reasonToLeave } from './release.ts';

interface Subject {
  readonly state: ClusterState;
  readonly promoter: GroupRecord;
  readonly database: Database;
  readonly primary: string;
  readonly now: number;
}

function followHandover(state: ClusterState, database: Database, now: number): Outcome {
  const { roles } = database;
  const promoter = promoterOf(state, database.name);
  // without a promoting group, only a stop of the instances discards their data
  const subject = { state, promoter: promoter ?? database, database, primary: roles.writer ?? '', now };
  const handover = lastCopyFailure(subject) ?? (promoter && nextPhase(subject));
  const begins = handover?.phase === 'preparing' && roles.handover?.phase !== 'preparing';
  const next = isEqual(handover, roles.handover) ? roles : { ...(begins ? withPoll(roles) : roles), handover };
  const stored = withRoles(state, database, next);
  if (handover?.phase !== 'failed') return stored;
  const aborted = abortOperations({ ...subject, state: stored.state }, handover.node ?? subject.primary);
  return { state: aborted.state, effects: [...stored.effects, ...aborted.effects] };
}

/** Without a primary there is no handover to wait for, but a drain must still not stop the last replica. */
function lastCopyFailure({ state, promoter, database, now }: Subject): Handover | undefined {
  if (database.roles.handover?.phase === 'demoting' || isPrimarySilent(state, database, now)) return undefined;
  const [node] = drainedLastReplicas(state, database, now);
  if (node === undefined) return undefined;
  return { phase: 'failed', node, problem: lastReplicaText({ state, promoter, database, node, now }) };
}

function nextPhase(subject: Subject): Handover | undefined {
  const { state, promoter, database, primary, now } = subject;
  const { handover, promotion } = database.roles;
  if (handover?.phase === 'demoting' && promotion?.hasEnded === true) {
    // if the primary has failed meanwhile, normal failover applies
    if (promotion.demotion?.isPlanned !== true || catchUpOf(state, database, now) === 'reached') return undefined;
    const lagging = namesText(successorsOf(state, promoter, primary, now));
    const missed = lagging === '' ? 'no standby has received' : `${lagging} did not receive`;
    return { phase: 'failed', problem: `${missed} the last writes of ${primary}` };
  }
  if (handover?.phase === 'demoting' && promotion?.demotion !== undefined) return handover;
  if (!needsHandover(state, promoter, database, now) || !isRequested(subject)) return undefined;
  if (handover?.phase === 'demoting') return handover;
  if (handover?.phase !== 'preparing')
    return { phase: 'preparing', since: now, ...(handover && { problem: handover.problem }) };
  return whilePreparing(subject, handover);
}

/** True if the primary has to leave its node, or would if the target of its move could be promoted. */
function isRequested(subject: Subject): boolean {
  const { state, promoter, primary, now } = subject;
  if (reasonToLeave(state, promoter.name, now) !== undefined) return true;
  const node = promoter.target?.node ?? primary;
  return node !== primary && promotionViolation({ ...subject, node }) !== undefined;
}

function whilePreparing(subject: Subject, handover: Extract<Handover, { phase: 'preparing' }>): Handover {
  const { state, promoter, database, primary, now } = subject;
  const mark = handover.mark ?? positionSincePoll(subject, primary);
  const successors = successorsOf(state, promoter, primary, now);
  // the clock may have stepped back
  const since = Math.min(handover.since, now);
  const isOverdue = now - since >= CATCH_UP_MS;
  const problems = successors.map((node) => problemOf(subject, node, mark, isOverdue));
  if (problems.includes(undefined)) return { phase: 'demoting' };
  if (!isOverdue) return { ...handover, since, ...(mark === undefined ? {} : { mark }) };
  const none = `the data of ${database.name} is only in the memory of ${primary}, and there is no standby; \`holdfast group stop ${promoter.name}\` gives it up`;
  const why = successors.map(
    (node, index) => `${node} did not catch up within ${formatDuration(CATCH_UP_MS)}: ${problems[index]}`,
  );
  return { phase: 'failed', problem: why.join('; ') || none };
}

function positionSincePoll({ state, database }: Subject, node: string): number | undefined {
  const probed = probedOn(state, database, node);
  const { sample } = probed ?? {};
  const seen = versionSeen(database.roles, probed);
  const { poll = 0, promotion } = database.roles;
  return seen >= poll && sample?.link === 'up' && sample.timeline === promotion?.timeline ? sample.position : undefined;
}

/** @returns why the primary is not demoted for this standby yet. */
function problemOf(subject: Subject, node: string, mark: number | undefined, isOverdue: boolean): string | undefined {
  const { state, database, primary, now } = subject;
  if (!isRunning(state, database, node, now)) return 'its instance does not run';
  const violation = promotionViolation({ ...subject, node });
  const isExcused = violation?.kind === 'score' && isOverdue && mayBeScoredLater(subject, node);
  if (violation !== undefined && !isExcused) return causeText(violation);
  const { members } = database.roles;
  if (members[node]?.probe === undefined || members[primary]?.probe === undefined) return undefined;
  if (mark === undefined) return `the position of ${primary} is unknown`;
  const position = positionSincePoll(subject, node);
  if (position === undefined) return 'it has no link to the primary, or does not answer';
  return position >= mark ? undefined : `it is at position ${position}, and ${primary} was at ${mark}`;
}

/** With three or more nodes heartbeat:pgsql scores an asynchronous standby only when there is no primary, and then chooses by itself. */
function mayBeScoredLater({ promoter, database: { roles } }: Subject, node: string): boolean {
  const isStreaming = roles.attributes.some((one) => one.node === node && one.value === 'STREAMING|ASYNC');
  const isAsynchronous = roles.promotion?.synchronous === undefined && roles.members[node]?.standing === 'current';
  return isStreaming && isAsynchronous && promoter.target === null;
}

/** Aborts the moves and the drain that wait for the handover, which fails their operations. */
function abortOperations({ state: before, promoter, now }: Subject, drained: string): Outcome {
  const state = mapGroups(before, (group) => {
    const isWaiting = group.name === promoter.name || waitsFor(before, group.name, promoter.name, now);
    return isWaiting && group.target !== null ? { ...group, target: null } : group;
  });
  const node = state.durable.nodes[drained];
  if (node?.mode !== 'standby') return { state, effects: [] };
  return {
    state: withNode(state, { ...node, mode: 'ready' }),
    effects: [event(now, 'node.ready/drain-aborted', { node: drained, blockedBy: promoter.name })],
  };
}

function waitsFor(state: ClusterState, name: string, promoter: string, now: number): boolean {
  return leavingFirst(state, name, now).some((first) => first === promoter || waitsFor(state, first, promoter, now));
}

/** When the waits for standbys time out. */
export function handoverTimes(state: ClusterState, now: number): number[] {
  return groupsWithRoles(state).flatMap((group) => {
    const handover = group.roles?.handover;
    if (handover === undefined) return [scoreDeadline(group) ?? now].filter((at) => at > now);
    if (handover.phase === 'demoting') return [];
    return [handover.phase === 'failed' ? now : handover.since + CATCH_UP_MS];
  });
}

const groupsWithRoles = groupsWhere(({ roles }) => roles !== undefined);

/** True while positions, which are not stored, may end a wait. */
export function isPreparingHandover(state: ClusterState): boolean {
  return groupsWithRoles(state).some(({ roles }) => roles?.handover?.phase === 'preparing');
}

/** Why a handover has just failed. @param about filters by the primary's node or by the group of the instances. */
export function handoverFailure(
  state: ClusterState,
  about: { readonly node?: string | null; readonly instances?: string } = {},
): string | undefined {
  for (const database of Object.values(state.durable.groups).filter(isDatabase)) {
    const { handover, writer } = database.roles;
    if (handover?.phase !== 'failed' || (about.instances ?? database.name) !== database.name) continue;
    const { node = writer, problem } = handover;
    if ((about.node ?? node) === node) return problem;
  }
  return undefined;
}

/** A lasting reason why a rolling change does not restart the instance on this node. */
export function successorProblem(
  state: ClusterState,
  instances: GroupRecord,
  node: string,
  now: number,
): string | undefined {
  const failure = handoverFailure(state, { instances: instances.name });
  if (failure !== undefined || !isDatabase(instances)) return failure;
  if (!awaitsSuccessor(state, instances, node, now)) return moveProblem(state, instances, node, now);
  if (isNeededForFailover(state, instances, node, now)) return undefined;
  const { members } = instances.roles;
  if (hasLastReplica(state, instances, node, now)) {
    if (isPrimarySilent(state, instances, now)) return undefined;
    const { probe } = members[node] ?? {};
    const discardHint = `\`holdfast group stop ${instances.name}\` gives it up`;
    if (probe === undefined) return `its data may be only in memory, and there is no primary; ${discardHint}`;
    const { persistence, error } = probe;
    if (error !== undefined)
      return `its probe fails (${error}), so its data may be only in memory, and there is no primary; ${discardHint}`;
    if (persistence === undefined) return undefined;
    if (promoterOf(state, instances.name)?.desired !== 'started')
      return `its data is only in memory, and there is no primary; ${discardHint}`;
  }
  const standbys = Object.keys(members).filter((other) => other !== node && isRunning(state, instances, other, now));
  if (standbys.length === 0)
    return members[node]?.probe?.persistence === 'none'
      ? `its data is only in the memory of ${node}, and no standby runs`
      : undefined;
  const isStale = standbys.every((other) => members[other]?.standing === 'stale');
  return isStale ? `no standby replicates (${namesText(standbys)})` : undefined;
}

/** A standby is ready, but the group does not go there by itself, as with `failover: manual`. */
function moveProblem(state: ClusterState, instances: GroupRecord, node: string, now: number): string | undefined {
  const promoter = promoterInMemory(state, instances, node, now);
  if (promoter === undefined || instanceOn(state, instances.name, node, now)?.waits !== true) return undefined;
  const mayLeave =
    reasonToLeave(state, promoter.name, now) ?? replacement(state, promoter, now) ?? staleDataBlocker(state, now);
  return mayLeave === undefined
    ? `a restart would empty the instance on ${node}: \`holdfast move ${promoter.name}\` first`
    : undefined;
}

/** Why the last wait for a standby timed out, while the primary waits again. */
export function handoverProblem(state: ClusterState, promoter: string): string | undefined {
  const problems = databasesOf(state, promoter).map(({ roles: { handover } }) =>
    handover?.phase === 'demoting' ? undefined : handover?.problem,
  );
  return problems.find((problem) => problem !== undefined);
}

// Reconciles each database after every event.

export function followDatabases(before: ClusterState, now: number): Outcome {
  return foldSteps(before, Object.values(before.durable.groups).filter(isDatabase), (current, { name }) => {
    const steps = isMultiPrimary(current, name) ? [followBootstrap] : [endSilentPromotion, followHandover];
    return foldSteps(current, steps, (state, step) => {
      const database = state.durable.groups[name];
      return isDatabase(database) ? step(state, database, now) : { state, effects: [] };
    });
  });
}

/** Ends the promotion of a silent node once the lease proves it over. Until then the primary may run on promises. */
function endSilentPromotion(state: ClusterState, database: Database, now: number): Outcome {
  const hasEnded = state.durable.restored === null && isEndProven(state, database, now);
  return withRoles(state, database, hasEnded ? withEnd(database.roles, true) : database.roles);
}

function isEndProven(state: ClusterState, database: Database, now: number): boolean {
  const { roles } = database;
  const promoter = promoterOf(state, database.name);
  const primary = primaryOf(roles);
  if (primary !== undefined)
    return (
      promoter?.lease != null &&
      !isReporting(state, database, primary, now) &&
      (promoter.lease.owner !== primary || isOver(state, promoter, now))
    );
  // a restore, or a former primary, implies an unrecorded promotion
  const members = Object.values(roles.members);
  const isUnrecorded = roles.promotion === undefined && (roles.isDoubted || members.some(({ isHeld }) => isHeld));
  const owner = promoter && currentOwner(state, promoter, now);
  const isVacant = owner === undefined || roles.members[owner]?.role === 'promoting';
  return isUnrecorded && isVacant && !members.some(({ role }) => role === 'promoted');
}
