/** When a rollout may stop a database instance, and when a drain or document may stop an in-memory instance. */
import { promotableOf } from '../../../schemas/document/promotion.ts';
import { CATCH_UP_MS } from '../../../schemas/limits.ts';
import { currentOwner } from '../leases/lease.ts';
import { isSilent } from '../leases/liveness.ts';
import { unmanagedReason } from '../leases/maintenance.ts';
import { isPrimaryGone, isReporting, isRunning, mayBeRunning } from '../leases/role-presence.ts';
import { type Database, isDatabase, isOnlyInMemory, primaryOf, promoterOf } from '../model/databases.ts';
import { nodesOf } from '../model/records.ts';
import type { DatabaseReplica } from '../model/role-state.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { promotionViolation } from './eligibility.ts';
import { instanceOn, isServedOn } from './instances.ts';
import { compareReplicas, isUnreadable, mayHaveCaughtUp } from './replicas.ts';
import { probedOn } from './standbys.ts';

/** False if a rollout must not stop the group's instance on this node yet, because it is a database that needs it. */
export function mayRestart(state: ClusterState, group: GroupRecord, node: string, now: number): boolean {
  if (isDatabase(group) && receivesLastWrites(state, group, node, now)) return false;
  return !awaitsSuccessor(state, group, node, now) && promoterInMemory(state, group, node, now) === undefined;
}

/** True for a standby while a primary that still reports is being demoted for a handover. */
function receivesLastWrites(state: ClusterState, database: Database, node: string, now: number): boolean {
  const { handover, writer = node } = database.roles;
  return handover?.phase === 'demoting' && writer !== node && isReporting(state, database, writer, now);
}

/** @returns the group that has to leave this node first, because a restart in place would empty its primary. */
export function promoterInMemory(
  state: ClusterState,
  database: GroupRecord,
  node: string,
  now: number,
): GroupRecord | undefined {
  const promoter =
    isDatabase(database) && isOnlyInMemory(database.roles, node) ? promoterOf(state, database.name) : undefined;
  return promoter !== undefined && currentOwner(state, promoter, now) === node ? promoter : undefined;
}

/**
 * True if a rolling change must not take down the instance on this node yet: it is the primary, or was until a moment ago, and no standby can take its
 * place. Without any standby, or with none that its agent scores in time, a primary is restarted where it is, unless its data is only in memory.
 * Also true for a standby that a failover needs.
 */
export function awaitsSuccessor(state: ClusterState, database: GroupRecord, node: string, now: number): boolean {
  if (!isDatabase(database)) return false;
  if (hasLastReplica(state, database, node, now) || isNeededForFailover(state, database, node, now)) return true;
  const { writer, promotion, members } = database.roles;
  const promoter = promoterOf(state, database.name);
  if (promoter === undefined) return primaryOf(database.roles) === node && isOnlyInMemory(database.roles, node);
  const isOwner = currentOwner(state, promoter, now) === node;
  if (isOwner && unmanagedReason(state, promoter, now) !== undefined) return true;
  const isLast = node === writer && promotion?.hasEnded === true && members[node]?.standing === 'current';
  if (!isOwner && !(isLast && promoter.desired === 'started')) return false;
  const standbys = nodesOf(state, promoter.name).filter(
    (other) => other !== node && isRunning(state, database, other, now),
  );
  if (standbys.length === 0) return isOnlyInMemory(database.roles, node);
  const kinds = standbys.map((other) => promotionViolation({ state, promoter, database, node: other, now })?.kind);
  if (kinds.includes(undefined)) return false;
  const isOverdue = now >= (scoreDeadline(database) ?? Number.POSITIVE_INFINITY);
  return !(kinds.includes('score') && isOverdue) || isOnlyInMemory(database.roles, node);
}

/** True if a standby is about to replace the primary, and a restart would make the replica on this node suspect. */
export function isNeededForFailover(state: ClusterState, database: Database, node: string, now: number): boolean {
  const { members, promotion, writer } = database.roles;
  const { probe, standing } = members[node] ?? {};
  // the change may be the repair for a failed instance
  const isStandby = (one: string) =>
    one !== writer && isRunning(state, database, one, now) && isServedOn(state, database, one, now);
  if (probe?.persistence !== 'stop' || !isStandby(node)) return false;
  if (standing !== 'current' && promotion?.synchronous?.nodes.includes(node) !== true) return false;
  if (!isPrimaryGone(state, database, now) && !isPrimarySilent(state, database, now)) return false;
  const promoter = promoterOf(state, database.name);
  if (promoter?.desired !== 'started' || unmanagedReason(state, promoter, now) !== undefined) return false;
  // the change may be the repair for a promotion that has failed
  if (promoter.lease?.failed === true && promoter.lease.owner !== writer) return false;
  return nodesOf(state, promoter.name).some((standby) => {
    if (!isStandby(standby) || isDrained(state, standby)) return false;
    const violation = promotionViolation({ state, promoter, database, node: standby, now });
    return violation === undefined || violation.kind === 'pending';
  });
}

/** Until when a rolling change waits for the score of a standby. heartbeat:pgsql gives none to asynchronous standbys of three or more nodes. */
export function scoreDeadline({ everywhere, roles }: GroupRecord): number | undefined {
  const turn = everywhere?.turn ?? undefined;
  return turn === undefined || turn.node !== roles?.writer ? undefined : turn.since + CATCH_UP_MS;
}

/** True if the instance has data only in its memory, and there is no primary from which it would get that back. */
export function hasLastReplica(state: ClusterState, database: Database, node: string, now: number): boolean {
  return mayHaveLastReplica(state, database, node, now) && isRunning(state, database, node, now);
}

/** Uses the node's last report, so it also applies to a lost node. */
function mayHaveLastReplica(state: ClusterState, database: Database, node: string, now: number): boolean {
  const { roles } = database;
  const primary = primaryOf(roles);
  const hasPrimary = primary !== undefined && isRunning(state, database, primary, now);
  if (hasPrimary && (primary === node || !isPrimarySilent(state, database, now))) return false;
  const member = roles.members[node];
  if (member === undefined) return false;
  const hasDrained =
    isDrained(state, node) && state.volatile.nodes[node]?.instances?.[database.name]?.state === 'stopped';
  const isRoleCertain = hasDrained || isReporting(state, database, node, now);
  if (isRoleCertain ? member.role === 'stopped' : !mayBeRunning(member)) return false;
  const { probe } = member;
  // an older agent has no probe, and demotes its primary without a handover
  if (probe === undefined)
    return node !== roles.writer && Object.keys(roles.members).some((peer) => isOnlyInMemory(roles, peer));
  // after a restore nothing is known of it until a probe succeeds
  if (probe.persistence === undefined) return isRedis(state, database);
  return replicaAtRisk(state, database, node, now)?.is !== 'empty' && isOnlyInMemory(roles, node);
}

/** The data that a stop could lose; undefined if the instance may have replicated since it was last read. */
function replicaAtRisk(
  state: ClusterState,
  database: Database,
  node: string,
  now: number,
): DatabaseReplica | undefined {
  const member = database.roles.members[node];
  if (member?.probe === undefined || isUnreadable(member.probe)) return undefined;
  const isOutdated = isReporting(state, database, node, now)
    ? lacksSample(state, database, node) && member.mayFollow?.length !== 0
    : mayHaveCaughtUp(database.roles, member);
  return isOutdated ? undefined : (member.probe.copy ?? { is: 'empty' });
}

/** True if the last report had no sample, as in the seconds before an agent reports that its probe fails. */
function lacksSample(state: ClusterState, database: Database, node: string): boolean {
  const probed = probedOn(state, database, node);
  return probed !== undefined && probed.sample === undefined;
}

const isDrained = ({ durable }: ClusterState, node: string) => durable.nodes[node]?.mode === 'standby';

function isRedis({ durable }: ClusterState, { name }: Database): boolean {
  return promotableOf(durable.config?.groups[name])?.agent.endsWith(':redis') === true;
}

/** Of the nodes whose instances are to be stopped, those that may have writes in memory that no other instance has. */
export function lastReplicasAmong(
  state: ClusterState,
  database: Database,
  leaving: readonly string[],
  now: number,
): string[] {
  const { members, promotion, writer } = database.roles;
  const staying = () =>
    nodesOf(state, database.name).filter(
      (node) => !leaving.includes(node) && !isDrained(state, node) && isRunning(state, database, node, now),
    );
  const hasAllOf = (node: string, other: string) => {
    const { probe, standing } = members[other] ?? {};
    if (isUnreadable(probe) || lacksSample(state, database, other) || isSilent(state, other, now)) return false;
    if (other === writer && standing === 'current' && promotion?.demotion?.isClean === true) return true;
    return compareReplicas(probe?.copy, replicaAtRisk(state, database, node, now)) === 'newest';
  };
  return leaving.filter(
    (node) => mayHaveLastReplica(state, database, node, now) && !staying().some((other) => hasAllOf(node, other)),
  );
}

/** The drained nodes whose instances are about to be stopped with writes that no other one has. */
export function drainedLastReplicas(state: ClusterState, database: Database, now: number): string[] {
  const promoter = promoterOf(state, database.name);
  const isDeclared = state.durable.config?.groups[database.name] !== undefined;
  if (!isDeclared || database.desired !== 'started' || promoter?.desired === 'stopped') return [];
  const drained = Object.keys(database.roles.members).filter(
    (node) => isDrained(state, node) && isRunning(state, database, node, now),
  );
  // without a group that promotes, no handover precedes the stop of the primary
  const primary = promoter === undefined ? primaryOf(database.roles) : undefined;
  if (primary !== undefined && drained.includes(primary) && isOnlyInMemory(database.roles, primary)) return [primary];
  return lastReplicasAmong(state, database, drained, now);
}

/** True if the primary may have lost power, but is not lost yet. Drains and restarts wait for the outcome. */
export function isPrimarySilent(state: ClusterState, database: Database, now: number): boolean {
  const primary = primaryOf(database.roles);
  return primary !== undefined && isRunning(state, database, primary, now) && isSilent(state, primary, now);
}

/** True if the drained node keeps its instance running, until another one has its data or the drain is aborted. */
export function isDrainDeferred(state: ClusterState, group: GroupRecord, node: string, now: number): boolean {
  if (!isDatabase(group)) return false;
  // `run` would restart an instance that is already stopping
  if (instanceOn(state, group.name, node, now)?.state === 'stopping') return false;
  return drainedLastReplicas(state, group, now).includes(node);
}
