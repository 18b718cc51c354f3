/** Preconditions of a planned switchover. The release rules read them; ../reconcile/handover.ts drives it. */

import { hasCode } from '../../../messages/refusals.ts';
import type { Reason } from '../../../schemas/api/decisions.ts';
import { positionIn } from '../instances/replicas.ts';
import { probedOn } from '../instances/standbys.ts';
import { currentOwner } from '../leases/lease.ts';
import { isGone, liveNode } from '../leases/liveness.ts';
import { isRunning } from '../leases/role-presence.ts';
import { type Database, databasesOf, isOnlyInMemory, primaryOf, promoterOf } from '../model/databases.ts';
import { nodesOf } from '../model/records.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { projectionOf } from './projection.ts';
import { placementViolations } from './rules.ts';

/** Switchover candidates: the move's target, or else the other `on` nodes in service (the eligible ones, if any). */
export function successorsOf(state: ClusterState, promoter: GroupRecord, primary: string, now: number): string[] {
  const { target } = promoter;
  if (target !== null && target.node !== primary) return [target.node];
  const inService = nodesOf(state, promoter.name).filter((node) => {
    const record = state.durable.nodes[node];
    return node !== primary && record?.removed === false && record.mode === 'ready' && !isGone(state, node, now);
  });
  if (inService.length < 2) return inService;
  const options = { asked: true, projection: projectionOf(state, now) };
  const eligible = inService.filter((node) =>
    placementViolations(state, promoter, node, now, options).every(endsWithHandover),
  );
  return eligible.length > 0 ? eligible : inService;
}

const TRANSIENT: readonly Reason['rule'][] = ['not-with', 'outdated-config', 'epochs-unreported', 'unheard'];

/** True if the violation may have cleared by the time the primary has released its lease. */
function endsWithHandover(reason: Reason): boolean {
  return TRANSIENT.includes(reason.rule) || hasCode(reason, 'not-promotable');
}

/** True if a need has actually failed on the owner, as opposed to a pending change that will break it. */
export function hasFailedNeed({ volatile }: ClusterState, { name, lease }: GroupRecord): boolean {
  const move = volatile.yields[name];
  return lease !== null && move?.epoch === lease.epoch && move.foreseen !== true;
}

/** True if the group leaves even without a ready standby: after a stop, a node shutdown or removal, or a failure. */
function leavesAnyway(state: ClusterState, group: GroupRecord, owner: string, now: number): boolean {
  const config = state.durable.config?.groups[group.name];
  if (config === undefined || group.desired === 'stopped' || hasFailedNeed(state, group)) return true;
  if (state.durable.nodes[owner]?.removed !== false || liveNode(state, owner)?.leaving === true) return true;
  return config.with.some((name) => {
    const leader = state.durable.groups[name];
    if (leader === undefined || state.durable.config?.groups[name]?.everywhere === true) return false;
    return currentOwner(state, leader, now) !== owner || leavesAnyway(state, leader, owner, now);
  });
}

/** True if the primary, should it have to leave its node, keeps running until a standby has caught up. */
export function needsHandover(state: ClusterState, promoter: GroupRecord, { roles }: Database, now: number): boolean {
  const primary = primaryOf(roles);
  if (primary === undefined || currentOwner(state, promoter, now) !== primary) return false;
  if (roles.members[primary]?.standing === undefined || leavesAnyway(state, promoter, primary, now)) return false;
  return successorsOf(state, promoter, primary, now).length > 0 || isOnlyInMemory(roles, primary);
}

/** The database whose standby has yet to catch up before the group may be released. */
export function awaitedHandover(state: ClusterState, promoter: GroupRecord, now: number): Database | undefined {
  return databasesOf(state, promoter.name).find(
    (database) => database.roles.handover?.phase !== 'demoting' && needsHandover(state, promoter, database, now),
  );
}

/** Whether a successor has the demoted primary's last write. `wait`: one may yet. Undefined without a position. */
export function catchUpOf(
  state: ClusterState,
  database: Database,
  now: number,
): 'wait' | 'reached' | 'missed' | undefined {
  const { promotion, members, writer = '', poll } = database.roles;
  const last = promotion?.demotion?.position;
  if (promotion === undefined || last === undefined) return undefined;
  const promoter = promoterOf(state, database.name);
  const nodes = promoter === undefined ? Object.keys(members) : successorsOf(state, promoter, writer, now);
  const running = nodes.filter((node) => node !== writer && isRunning(state, database, node, now));
  if (running.some((node) => (positionIn(members[node]?.probe?.copy, promotion) ?? -1) >= last)) return 'reached';
  const mayGet = (node: string) =>
    members[node]?.probe?.polled !== poll || probedOn(state, database, node)?.sample?.link !== 'down';
  if (running.some((node) => members[node]?.standing === 'current' && mayGet(node))) return 'wait';
  // the score decides about a standby without a probe, so it is the last resort
  if (running.some((node) => members[node]?.probe === undefined)) return 'reached';
  return running.some(mayGet) ? 'wait' : 'missed';
}
