/** The view of instance roles and attributes that a node gets with each reply. */
import { PROBES_REPLICATION } from '../../../schemas/wire/capabilities.ts';
import { MAX_REPLICATION_TEXT, type ReplicationView } from '../../../schemas/wire/replication.ts';
import type { Reply } from '../../../schemas/wire/reply.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import type { InstanceRole, Role, RoleView } from '../../../schemas/wire/roles.ts';
import { acceptsLoss, followersOf, type PromotionViolation, promotionViolation } from '../instances/eligibility.ts';
import { causeText } from '../instances/messages.ts';
import { versionSeen } from '../instances/promotions.ts';
import { mustRestart } from '../instances/quorum.ts';
import { probedOn } from '../instances/standbys.ts';
import { currentOwner } from '../leases/lease.ts';
import { inForce, maintenance } from '../leases/maintenance.ts';
import {
  instanceNodes,
  isPrimaryGone,
  isReporting,
  otherReplicas,
  precedesStoredRoles,
  withRelays,
} from '../leases/role-presence.ts';
import { type Database, isDatabase, isMultiPrimary, primaryOf, promoterOf } from '../model/databases.ts';
import { groupOfLease } from '../model/group-names.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { catchUpOf, hasFailedNeed } from '../placement/succession.ts';
import { isOutOfOrder } from './identity.ts';

interface Subject {
  readonly state: ClusterState;
  readonly database: Database;
  readonly promoter: GroupRecord | undefined;
  readonly owner: string | undefined;
  readonly now: number;
}

/** Sent only to nodes that report roles, so never to older agents. C7: not before the node has reported its epochs. */
export function rolesFor(state: ClusterState, report: Report, now: number): Pick<Reply, 'roles'> {
  if (state.volatile.nodes[report.node]?.epochsKnown !== true) return {};
  // `mayFollow` is stored only with the roles of a current report
  if (isOutOfOrder(state, report) || precedesStoredRoles(state, report)) return {};
  const views = (report.roles ?? []).flatMap(({ group }) => viewOf(state, group, report, now) ?? []);
  return views.length === 0 ? {} : { roles: views };
}

/** @param group the name by which nodes know the group. */
function viewOf(
  state: ClusterState,
  group: string,
  { node: recipient, abilities }: Report,
  now: number,
): RoleView | undefined {
  const database = groupOfLease(state.durable, group);
  const own = database?.roles?.members[recipient];
  if (!isDatabase(database) || own === undefined) return undefined;
  const promoter = promoterOf(state, database.name);
  const owner = promoter === undefined ? undefined : currentOwner(state, promoter, now);
  const subject = { state, database, promoter, owner, now };
  if (isIncomplete(subject, recipient)) return undefined; // mutant: promotion/partial-view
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
    ...(abilities?.includes(PROBES_REPLICATION) === true ? { replication: replicationFor(subject, recipient) } : {}),
  };
}

/**
 * After a restore, roles and attributes return one report at a time. A standby keeps its last view until the primary
 * has reported its own again, because a view without them would make the standby's agent stop replicating.
 */
function isIncomplete({ state, database, promoter }: Subject, recipient: string): boolean {
  const { isDoubted, promotion, members } = database.roles;
  if (!isDoubted || members[recipient]?.role === 'promoted' || promotion?.hasEnded === true) return false;
  const mayBePromoted = promoter?.lease?.released === false && members[promoter.lease.owner]?.role === undefined;
  return (
    state.durable.restored !== null || promotion !== undefined || (mayBePromoted && promoter.lease?.expired !== true)
  );
}

function roleShown(subject: Subject, node: string): Role {
  const { state, database, owner, now } = subject;
  const { role = 'stopped', probe } = database.roles.members[node] ?? {};
  if (node !== owner && !isReporting(state, database, node, now)) return 'stopped'; // mutant: promotion/notification
  // a promotion needs a notification, so withholding the role blocks it until it is allowed
  if (role === 'promoting' && promotingViolation(subject, node) !== undefined) return 'unpromoted';
  // standbys would otherwise follow an orphaned primary
  if (role === 'promoted' && database.roles.promotion !== undefined && primaryOf(database.roles) !== node)
    return 'unpromoted';
  // an agent would otherwise try to join the partitioned instance
  return role === 'promoted' && probe?.condition?.kind === 'partitioned' ? 'unpromoted' : role;
}

/** The lease is not enough: it may predate the last writes, and owners also promote after a restart, pause or edit. */
function promotingViolation({ state, database, promoter, now }: Subject, node: string): PromotionViolation | undefined {
  const { writer, members, promotion } = database.roles;
  if (promoter === undefined) return undefined;
  const primary = primaryOf(database.roles);
  if (primary !== undefined && primary !== node) return { kind: 'pending', node: primary };
  const violation = promotionViolation({ state, promoter, database, node, now });
  // a restart in place: the agent cleared the score when it demoted
  const isRestart = node === writer && (promotion === undefined || members[node]?.standing !== 'suspect');
  return isRestart && violation?.kind === 'score' ? undefined : violation;
}

function replicationFor(subject: Subject, recipient: string): ReplicationView {
  const { state, database, promoter, now } = subject;
  const { members, promotion, handover, poll = 0 } = database.roles;
  const isPaused = inForce(database.pause, now) !== null || maintenance(state, recipient, now) !== null;
  if (isMultiPrimary(state, database.name))
    return { poll, ...(!isPaused && mustRestart(state, database, now) ? { restart: true } : {}) };
  const followers = followersShown(subject, recipient);
  if (promotion?.hasEnded === true)
    return { poll, detach: true, ...(followers && { followers }), ...refusalFor(subject, recipient) };
  const stale = isPaused ? [] : instanceNodes(state, database).filter((node) => members[node]?.standing === 'stale');
  const isPrimary = primaryOf(database.roles) === recipient;
  const followedBy = isPrimary ? [] : followersOfStandby(subject, recipient);
  const mayStart = followedBy.length > 0 && hasPrimaryOutlived(state, database, recipient);
  const catchUp = isPrimary ? catchUpOf(state, database, now) : undefined;
  return {
    poll,
    ...(handover !== undefined || promotion?.demotion !== undefined ? { isWatching: true } : {}),
    ...((followers || mayStart) && { followers: followers ?? [] }),
    ...(followedBy.length === 0 ? {} : { followedBy }),
    ...(stale.length === 0 ? {} : { stale }),
    ...(isPrimary && promoter !== undefined && hasFailedNeed(state, promoter) ? { isUrgent: true } : {}),
    ...(catchUp === undefined ? {} : { catchUp: catchUp === 'wait' ? 'wait' : 'done' }), // mutant: promotion/catch-up
    ...refusalFor(subject, recipient),
  };
}

function followersShown({ state, database, promoter, owner, now }: Subject, recipient: string): string[] | undefined {
  if (recipient === owner || recipient === primaryOf(database.roles) || !isPrimaryGone(state, database, now))
    return undefined;
  return promoter !== undefined && acceptsLoss(promoter, database, recipient)
    ? []
    : followersOf(state, database, recipient, now);
}

/** Followers lose nothing to a server that comes back from a crash with all its data. */
function followersOfStandby({ state, database, now }: Subject, recipient: string): string[] {
  const { members, promotion } = database.roles;
  const own = members[recipient]?.probe;
  // without a promotion on record, the recipient may itself be the primary
  if (promotion === undefined || own?.persistence === 'crash') return [];
  const sources = withRelays(state, database, recipient);
  return otherReplicas(state, database, recipient).filter((other) => {
    const { role, probe, mayFollow } = members[other] ?? {};
    const isStopped = role === 'stopped' && isReporting(state, database, other, now);
    if (other === primaryOf(database.roles) || isStopped) return false;
    if (mayFollow !== undefined) return mayFollow.some((one) => sources.includes(one));
    // an unknown source may be this one; but without probes it would never become known
    return own !== undefined && (role === undefined || probe !== undefined);
  });
}

/** True if the primary has no probe, or was probed since this instance stopped. Else it may be down undetected. */
function hasPrimaryOutlived(state: ClusterState, database: Database, node: string): boolean {
  const { roles } = database;
  const { role, since = 0 } = roles.members[node] ?? {};
  if (role !== 'stopped') return false;
  const probed = probedOn(state, database, primaryOf(roles) ?? '');
  return roles.promotion?.isProbed !== true || versionSeen(roles, probed) >= since;
}

function refusalFor(subject: Subject, recipient: string): Pick<ReplicationView, 'refusal'> {
  const isPromoting = subject.database.roles.members[recipient]?.role === 'promoting';
  const violation = isPromoting ? promotingViolation(subject, recipient) : undefined;
  if (violation === undefined || violation.kind === 'pending') return {};
  return { refusal: causeText(violation).slice(0, MAX_REPLICATION_TEXT) };
}
