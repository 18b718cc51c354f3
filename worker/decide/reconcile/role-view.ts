/** What a node is sent of the other instances and the attributes, with each reply. */
import { PROBES_REPLICATION } from '../../../schemas/wire/abilities.ts';
import { MAX_REPLICATION_TEXT, type ReplicationView } from '../../../schemas/wire/replication.ts';
import type { Reply } from '../../../schemas/wire/reply.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import type { InstanceRole, Role, RoleView } from '../../../schemas/wire/roles.ts';
import { acceptsLoss, followersOf, type Objection, objectionToPromotion } from '../instances/eligibility.ts';
import { versionSeen } from '../instances/promotions.ts';
import { mustRestart } from '../instances/quorum.ts';
import { probedOn } from '../instances/standbys.ts';
import { causeText } from '../instances/words.ts';
import { currentOwner } from '../leases/lease.ts';
import { inForce, maintenance } from '../leases/maintenance.ts';
import {
  instanceNodes,
  isPrimaryGone,
  isReporting,
  otherCopies,
  precedesStoredRoles,
  withRelays,
} from '../leases/role-presence.ts';
import { type Database, isDatabase, isMultiPrimary, primaryOf, promoterOf } from '../model/databases.ts';
import { groupOfLease } from '../model/group-names.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { catchUpOf, hasFailedNeed } from '../placement/succession.ts';
import { overtaken } from './identity.ts';

interface Subject {
  readonly state: ClusterState;
  readonly database: Database;
  readonly promoter: GroupRecord | undefined;
  readonly owner: string | undefined;
  readonly now: number;
}

/** Only a node that reports roles gets any, so an older agent never does. C7: not before the node has had the chance to show that this data is old. */
export function rolesFor(state: ClusterState, report: Report, now: number): Pick<Reply, 'roles'> {
  if (state.volatile.nodes[report.node]?.epochsKnown !== true) return {};
  // `mayFollow` is stored only with the roles of a current report
  if (overtaken(state, report) || precedesStoredRoles(state, report)) return {};
  const views = (report.roles ?? []).flatMap(({ group }) => viewOf(state, group, report, now) ?? []);
  return views.length === 0 ? {} : { roles: views };
}

/** @param group as nodes call it. */
function viewOf(
  state: ClusterState,
  group: string,
  { node: asker, abilities }: Report,
  now: number,
): RoleView | undefined {
  const database = groupOfLease(state.durable, group);
  const own = database?.roles?.members[asker];
  if (!isDatabase(database) || own === undefined) return undefined;
  const promoter = promoterOf(state, database.name);
  const owner = promoter === undefined ? undefined : currentOwner(state, promoter, now);
  const subject = { state, database, promoter, owner, now };
  if (isIncomplete(subject, asker)) return undefined; // mutant: promotion/partial-view
  const { life, version, attributes, writer, members } = database.roles;
  const instances = instanceNodes(state, database).map((node): InstanceRole => {
    const { since = 0, prepared = 0 } = members[node] ?? {};
    return { node, role: roleShown(subject, node), since, prepared };
  });
  const before = promoter?.lease?.before;
  const isHandedOver =
    before?.how === 'released' &&
    before.owner === writer &&
    writer !== owner &&
    instances.some(({ node, role }) => node === writer && role === 'unpromoted') &&
    promoter?.failures[writer] === undefined;
  return {
    group,
    life,
    version,
    instances,
    attributes: [...attributes],
    session: own.session,
    stored: own.stored,
    refused: own.refused,
    ...(isHandedOver ? { handedOverBy: writer } : {}),
    ...(abilities?.includes(PROBES_REPLICATION) === true ? { replication: replicationFor(subject, asker) } : {}),
  };
}

/**
 * After a restore the roles and attributes come back one report at a time. A standby keeps its last view until the primary has written its own again:
 * by a view without them its agent would stop following it.
 */
function isIncomplete({ state, database, promoter }: Subject, asker: string): boolean {
  const { isDoubted, promotion, members } = database.roles;
  if (!isDoubted || members[asker]?.role === 'promoted' || promotion?.hasEnded === true) return false;
  const mayBePromoted = promoter?.lease?.released === false && members[promoter.lease.owner]?.role === undefined;
  return (
    state.durable.restored !== null || promotion !== undefined || (mayBePromoted && promoter.lease?.expired !== true)
  );
}

function roleShown(subject: Subject, node: string): Role {
  const { state, database, owner, now } = subject;
  const { role = 'stopped', probe } = database.roles.members[node] ?? {};
  if (node !== owner && !isReporting(state, database, node, now)) return 'stopped'; // mutant: promotion/notification
  // nobody is notified of a promotion before it is allowed, and without that it does not take place
  if (role === 'promoting' && objectionToPromoting(subject, node) !== undefined) return 'unpromoted';
  // its standbys would follow a stray
  if (role === 'promoted' && database.roles.promotion !== undefined && primaryOf(database.roles) !== node)
    return 'unpromoted';
  // an agent would try to join it
  return role === 'promoted' && probe?.condition?.kind === 'partitioned' ? 'unpromoted' : role;
}

/** The lease is not enough: its grant may be older than the last writes, and an owner also promotes after a restart, a pause or a new document. */
function objectionToPromoting({ state, database, promoter, now }: Subject, node: string): Objection | undefined {
  const { writer, members, promotion } = database.roles;
  if (promoter === undefined) return undefined;
  const primary = primaryOf(database.roles);
  if (primary !== undefined && primary !== node) return { kind: 'pending', node: primary };
  const objection = objectionToPromotion({ state, promoter, database, node, now });
  // a restart in place: the agent has taken the score away with the demote
  const isRestart = node === writer && (promotion === undefined || members[node]?.standing !== 'suspect');
  return isRestart && objection?.kind === 'score' ? undefined : objection;
}

function replicationFor(subject: Subject, asker: string): ReplicationView {
  const { state, database, promoter, now } = subject;
  const { members, promotion, handover, poll = 0 } = database.roles;
  const isPaused = inForce(database.pause, now) !== null || maintenance(state, asker, now) !== null;
  if (isMultiPrimary(state, database.name))
    return { poll, ...(!isPaused && mustRestart(state, database, now) ? { restart: true } : {}) };
  const followers = followersShown(subject, asker);
  if (promotion?.hasEnded === true)
    return { poll, detach: true, ...(followers && { followers }), ...refusalFor(subject, asker) };
  const stale = isPaused ? [] : instanceNodes(state, database).filter((node) => members[node]?.standing === 'stale');
  const isPrimary = primaryOf(database.roles) === asker;
  const followedBy = isPrimary ? [] : followersOfStandby(subject, asker);
  const mayStart = followedBy.length > 0 && hasPrimaryOutlived(state, database, asker);
  const catchUp = isPrimary ? catchUpOf(state, database, now) : undefined;
  return {
    poll,
    ...(handover !== undefined || promotion?.demotion !== undefined ? { isWatching: true } : {}),
    ...((followers || mayStart) && { followers: followers ?? [] }),
    ...(followedBy.length === 0 ? {} : { followedBy }),
    ...(stale.length === 0 ? {} : { stale }),
    ...(isPrimary && promoter !== undefined && hasFailedNeed(state, promoter) ? { isUrgent: true } : {}),
    ...(catchUp === undefined ? {} : { catchUp: catchUp === 'wait' ? 'wait' : 'done' }), // mutant: promotion/catch-up
    ...refusalFor(subject, asker),
  };
}

function followersShown({ state, database, promoter, owner, now }: Subject, asker: string): string[] | undefined {
  if (asker === owner || asker === primaryOf(database.roles) || !isPrimaryGone(state, database, now)) return undefined;
  return promoter !== undefined && acceptsLoss(promoter, asker) ? [] : followersOf(state, database, asker, now);
}

/** Followers lose nothing to a server that comes back from a crash with all its data. */
function followersOfStandby({ state, database, now }: Subject, asker: string): string[] {
  const { members, promotion } = database.roles;
  const own = members[asker]?.probe;
  // without a promotion on record, the asker may itself be the primary
  if (promotion === undefined || own?.persistence === 'crash') return [];
  const sources = withRelays(state, database, asker);
  return otherCopies(state, database, asker).filter((other) => {
    const { role, probe, mayFollow } = members[other] ?? {};
    const isStopped = role === 'stopped' && isReporting(state, database, other, now);
    if (other === primaryOf(database.roles) || isStopped) return false;
    if (mayFollow !== undefined) return mayFollow.some((one) => sources.includes(one));
    // an unknown source may be this one; but without probes it would never become known
    return own !== undefined && (role === undefined || probe !== undefined);
  });
}

/** True if this instance has stopped, and the primary has been probed since or has no probe. Until then it may be down without being known as lost. */
function hasPrimaryOutlived(state: ClusterState, database: Database, node: string): boolean {
  const { roles } = database;
  const { role, since = 0 } = roles.members[node] ?? {};
  if (role !== 'stopped') return false;
  const probed = probedOn(state, database, primaryOf(roles) ?? '');
  return roles.promotion?.isProbed !== true || versionSeen(roles, probed) >= since;
}

function refusalFor(subject: Subject, asker: string): Pick<ReplicationView, 'refusal'> {
  const isPromoting = subject.database.roles.members[asker]?.role === 'promoting';
  const objection = isPromoting ? objectionToPromoting(subject, asker) : undefined;
  if (objection === undefined || objection.kind === 'pending') return {};
  return { refusal: causeText(objection).slice(0, MAX_REPLICATION_TEXT) };
}
