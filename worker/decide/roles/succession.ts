/** What a planned change of the primary waits for. Read by the rules that let a group leave its node; handover.ts moves it on. */
import { currentOwner } from '../leases/lease.ts';
import { isGone, liveNode } from '../leases/liveness.ts';
import { handsOff } from '../operations/pause.ts';
import type { ClusterState, GroupRecord } from '../state.ts';
import { positionIn } from './copies.ts';
import { type Database, databasesOf, isDatabase, primaryOf, promoterOf } from './databases.ts';
import { objectionToPromotion } from './eligibility.ts';
import { isRunning } from './presence.ts';
import { probedOn } from './standbys.ts';

/** The other nodes that the group may be handed to: the target of its move, or all of `on` that are in service. */
export function successorsOf(state: ClusterState, promoter: GroupRecord, primary: string, now: number): string[] {
  const { target } = promoter;
  if (target !== null && target.node !== primary) return [target.node];
  return (state.durable.config?.groups[promoter.name]?.on ?? []).filter((node) => {
    const record = state.durable.nodes[node];
    return node !== primary && record?.removed === false && record.mode === 'ready' && !isGone(state, node, now);
  });
}

/** True if the owner's node has failed a need of the group, as opposed to a change that is about to take something down there. */
export function hasFailedNeed({ volatile }: ClusterState, { name, lease }: GroupRecord): boolean {
  const given = volatile.givesWay[name];
  return lease !== null && given?.epoch === lease.epoch && given.foreseen !== true;
}

/** True if the group leaves its node whether or not a standby is ready: it stops, the node goes down, or something has failed. */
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

/** True if the primary, should it have to leave its node, goes on until a standby has caught up. */
export function needsHandover(state: ClusterState, promoter: GroupRecord, { roles }: Database, now: number): boolean {
  const primary = primaryOf(roles);
  if (primary === undefined || currentOwner(state, promoter, now) !== primary) return false;
  if (roles.members[primary]?.standing === undefined || leavesAnyway(state, promoter, primary, now)) return false;
  return successorsOf(state, promoter, primary, now).length > 0 || isOnlyInMemory(roles, primary);
}

const isOnlyInMemory = ({ members }: Database['roles'], node: string) => members[node]?.probe?.persistence === 'none';

/** The database whose standby has yet to catch up before the group may be released. */
export function awaitedHandover(state: ClusterState, promoter: GroupRecord, now: number): Database | undefined {
  return databasesOf(state, promoter.name).find(
    (database) => database.roles.handover?.phase !== 'demoting' && needsHandover(state, promoter, database, now),
  );
}

/** Whether the successors have all that the demoted primary had. `wait`: one may still get it. Undefined: no position was reported. */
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
  const hasAll = (node: string) => {
    const probe = members[node]?.probe;
    return probe === undefined || (positionIn(probe.copy, promotion) ?? -1) >= last;
  };
  if (running.some(hasAll)) return 'reached';
  const mayGet = (node: string) =>
    members[node]?.probe?.polled !== poll || probedOn(state, database, node)?.sample?.link !== 'down';
  return running.some(mayGet) ? 'wait' : 'missed';
}

/**
 * True if a rolling change must not take down the instance on this node yet: it is the primary, or was until a moment ago, and no standby can take its
 * place. Without any standby a primary is restarted where it is, unless its data is only in memory.
 */
export function awaitsSuccessor(state: ClusterState, database: GroupRecord, node: string, now: number): boolean {
  const promoter = isDatabase(database) ? promoterOf(state, database.name) : undefined;
  if (!isDatabase(database) || promoter === undefined) return false;
  const { writer, promotion, members } = database.roles;
  const isOwner = currentOwner(state, promoter, now) === node;
  if (isOwner && handsOff(state, promoter, now) !== undefined) return true;
  const isLast = node === writer && promotion?.hasEnded === true && members[node]?.standing === 'current';
  if (!isOwner && !(isLast && promoter.desired === 'started')) return false;
  const standbys = (state.durable.config?.groups[promoter.name]?.on ?? []).filter(
    (other) => other !== node && isRunning(state, database, other, now),
  );
  if (standbys.length === 0) return isOnlyInMemory(database.roles, node);
  return standbys.every((other) => objectionToPromotion({ state, promoter, database, node: other, now }) !== undefined);
}
