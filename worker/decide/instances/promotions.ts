/** Records the start and end of each promotion, and the probed state of each replica. */
import type { ReplicationReport, Sample } from '../../../schemas/wire/replication.ts';
import type { RoleReport } from '../../../schemas/wire/roles.ts';
import { primaryOf, withMember } from '../model/databases.ts';
import { isEqual } from '../model/records.ts';
import type { DatabaseReplica, Member, MemberProbe, Promotion, Roles } from '../model/role-state.ts';
import { isUnreadable, knownReplica, mayHaveCaughtUp, replicaFromSample, withoutPosition } from './replicas.ts';

/** One instance's report, and what else is known of its node. */
export interface Reported {
  readonly node: string;
  readonly report: RoleReport;
  /** The member before this report. */
  readonly known: Member | undefined;
  /** The node has the lease under which it may be promoted. */
  readonly isOwner: boolean;
  /** The move to this node that accepts data loss, if there is one. */
  readonly forcedBy: string | undefined;
  /** Its agent reports how a promotion has ended. */
  readonly reportsDemotions: boolean;
  readonly isMultiPrimary: boolean;
}

/** The version that the roles will have when they are stored. */
const nextVersion = ({ version }: Roles) => version + 1;

/** The version of the view with which a probe began; -1: none of this `life`. */
export function versionSeen({ life }: Roles, probe: ReplicationReport | undefined): number {
  return probe?.seen?.life === life ? probe.seen.version : -1;
}

/** @param before already has the role and the attributes of this report. */
export function withPromotionReported(before: Roles, reported: Reported): Roles {
  const { node, report, known } = reported;
  const hasRestarted =
    known !== undefined && (known.session !== report.session || (known.run ?? 0) !== (report.run ?? 0));
  let roles = followPromotion(before, reported);
  if (hasRestarted && report.role !== 'promoted') roles = withRestart(roles, reported);
  const probe = report.replication && probeAfter(roles, reported, report.replication, hasRestarted);
  return withMember(roles, node, {
    run: report.run,
    detached: report.detached,
    isHeld: report.isHeld,
    probe,
    mayFollow: mayFollowAfter(roles, reported),
  });
}

/** Stored before the reply is sent, because the node may act on the reply and never report again. */
function mayFollowAfter(roles: Roles, { report, known }: Reported): Member['mayFollow'] {
  const primary = primaryOf(roles);
  const { link, timeline } = report.replication?.sample ?? {};
  // without a view of the primary, it may have that timeline through an earlier one
  const hasView = versionSeen(roles, report.replication) >= (roles.members[primary ?? '']?.since ?? 0);
  if (primary !== undefined && hasView && link === 'up' && timeline === roles.promotion?.timeline) return [primary];
  const isDetached = roles.promotion === undefined ? link === 'down' : report.detached === roles.poll;
  // until a probe reads the replica, only its sources show what it may have received
  const { role, replication } = report;
  const isRead = replication?.sample !== undefined && !isUnreadable(replication);
  const isRecorded = role === 'stopped' || replication === undefined || isRead;
  if (primary === undefined) return isDetached && isRecorded ? [] : known?.mayFollow;
  return known?.mayFollow && [...new Set([...known.mayFollow, primary])];
}

function followPromotion(before: Roles, reported: Reported): Roles {
  const { node, report, known, isOwner, reportsDemotions } = reported;
  const isPrimary = primaryOf(before) === node;
  if (report.role !== 'promoted') {
    if (!isPrimary) return before;
    const isSuspect = reportsDemotions ? report.demotion?.isClean !== true : known?.session !== report.session;
    return withEnd(withDemotion(before, report), isSuspect);
  }
  const begins = isOwner && !isPrimary && (report.demotion === undefined || before.promotion === undefined);
  if (!begins && !isPrimary) return before;
  const isFirstSinceRestore = before.promotion === undefined && before.isDoubted;
  const roles = begins ? withBeginning(isFirstSinceRestore ? withUnknownSources(before) : before, reported) : before;
  return withDemotion(withPrimarySample(roles, report), report);
}

/** No other instance has replicated from the new primary yet. */
function withBeginning(roles: Roles, { node: writer, forcedBy }: Reported): Roles {
  const members = Object.entries(roles.members).map(([node, member]) => [node, { ...member, standing: undefined }]);
  const promotion = { count: (roles.promotion?.count ?? 0) + 1, ...(forcedBy !== undefined && { forcedBy }) };
  return { ...roles, writer, promotion, members: Object.fromEntries(members) };
}

export function withPromotion(roles: Roles, change: Partial<Promotion>): Roles {
  const promotion = roles.promotion && { ...roles.promotion, ...change };
  return isEqual(promotion, roles.promotion) ? roles : { ...roles, promotion };
}

function withPrimarySample(before: Roles, { replication, demotion }: RoleReport): Roles {
  if (replication === undefined) return before;
  const roles = withPromotion(before, { isProbed: true });
  const { sample } = replication;
  if (sample === undefined) return roles;
  const { timeline } = sample;
  if (demotion !== undefined) return withPromotion(roles, { timeline });
  return withPromotion(roles, { timeline, synchronous: synchronousBy(roles, sample, versionSeen(roles, replication)) });
}

/** A standby that has just become synchronous lacks what was acknowledged before, so each change is stored with the primary's position. */
function synchronousBy(roles: Roles, { synchronous, position }: Sample, seen: number): Promotion['synchronous'] {
  const before = roles.promotion?.synchronous;
  if (synchronous === undefined) return undefined;
  // a server outside of the cluster may acknowledge the writes
  if (synchronous.some((node) => roles.members[node] === undefined)) return undefined;
  // a probe from before the agent's last write about a standby may show an outdated synchronous state
  const isNew = (node: string) => seen >= (roles.judgedAt[node] ?? 0);
  const holds = synchronous.every((node) => before?.nodes.includes(node) === true || isNew(node));
  const nodes = holds ? synchronous.toSorted() : [];
  return position === undefined || isEqual(nodes, before?.nodes) ? before : { nodes, position };
}

/** Any one standby may have confirmed a write alone, so none counts as synchronous until a later primary probe. */
export function withoutSynchronous(roles: Roles, node: string): Roles {
  const { synchronous } = roles.promotion ?? {};
  if (synchronous === undefined || (synchronous.nodes.length > 0 && !synchronous.nodes.includes(node))) return roles;
  const judgedAt = { ...roles.judgedAt, [node]: nextVersion(roles) };
  return withPromotion({ ...roles, judgedAt }, { synchronous: { ...synchronous, nodes: [] } });
}

/** For a report that may predate the coordinator's start: safe whether stored or reported standbys are current. */
export function withMergedSynchronous(before: Roles, roles: Roles): Roles {
  const stored = before.promotion?.count === roles.promotion?.count ? before.promotion?.synchronous : undefined;
  const reported = roles.promotion?.synchronous;
  if (isEqual(stored?.nodes, reported?.nodes) || reported?.nodes.length === 0) return roles;
  const nodes = [...new Set([...(stored?.nodes ?? []), ...(reported?.nodes ?? [])])].toSorted();
  const position = Math.max(stored?.position ?? 0, reported?.position ?? 0);
  const merged = withPromotion(roles, { synchronous: { nodes, position } });
  const bothNameStandbys = reported !== undefined && stored !== undefined && stored.nodes.length > 0;
  return bothNameStandbys ? merged : nodes.reduce(withoutSynchronous, merged);
}

function withDemotion(roles: Roles, { demotion }: RoleReport): Roles {
  if (demotion === undefined || roles.promotion?.demotion !== undefined) return roles;
  return withPoll(withPromotion(roles, { demotion }));
}

/** Asks every instance for a new probe. */
export function withPoll(roles: Roles): Roles {
  return { ...roles, poll: nextVersion(roles) };
}

/** Ends the promotion. If none is recorded, as after a restore, records that there is no primary. */
export function withEnd(before: Roles, isSuspect: boolean): Roles {
  const roles = before.promotion === undefined ? withUnknownSources(before) : before;
  const ended = withPoll({ ...roles, promotion: { count: 0, ...roles.promotion, hasEnded: true } });
  return isSuspect && roles.writer !== undefined ? withMember(ended, roles.writer, { standing: 'suspect' }) : ended;
}

/** A standby whose link is down may still be set to follow the lost primary, so each may follow any node until it is detached. */
function withUnknownSources(roles: Roles): Roles {
  return Object.keys(roles.members).reduce((next, node) => withMember(next, node, { mayFollow: undefined }), roles);
}

function withRestart(roles: Roles, { node, report, known }: Reported): Roles {
  const { standing } = roles.members[node] ?? {};
  if (report.replication === undefined) {
    const hasBooted = node === roles.writer && known?.session !== report.session;
    return hasBooted && roles.promotion !== undefined ? withMember(roles, node, { standing: 'suspect' }) : roles;
  }
  const keepsData = known?.probe?.persistence === 'crash';
  const without = keepsData ? roles : withoutSynchronous(roles, node);
  const counted = standing === 'current' || roles.promotion?.synchronous?.nodes.includes(node) === true;
  if (!keepsData && counted) return withMember(without, node, { standing: 'suspect' });
  return standing === 'stale' ? withMember(without, node, { standing: 'unconfirmed' }) : without;
}

function probeAfter(
  roles: Roles,
  reported: Reported,
  replication: ReplicationReport,
  hasRestarted: boolean,
): MemberProbe {
  const { report, known, isMultiPrimary } = reported;
  const { sample, error, condition } = replication;
  const before = known?.probe;
  if (isMultiPrimary) {
    // a server that is shutting down reports no condition, but has not regained a quorum
    const isDown = report.role === 'promoted' && !hasRestarted && (sample?.link ?? 'down') === 'down';
    const lasting = isDown && before?.condition?.kind === 'partitioned' ? before.condition : undefined;
    return { condition: condition ?? lasting, error, isSyncing: sample?.link === 'syncing' ? true : undefined };
  }
  const { poll = 0 } = roles;
  const hasCrashed = known?.role !== 'stopped' && (hasRestarted || report.role === 'stopped');
  return {
    polled: versionSeen(roles, replication) >= poll ? poll : hasRestarted ? undefined : before?.polled,
    copy: replicaAfter(roles, reported, sample, hasCrashed ? replicaAfterCrash(roles, known) : before?.copy),
    persistence: sample?.persistence ?? before?.persistence,
    condition,
    error,
  };
}

/** The instance may have replicated from the last primary since its last probe, and its files need not show that. */
function replicaAfterCrash(roles: Roles, known: Member | undefined): DatabaseReplica | undefined {
  const { promotion, writer = '' } = roles;
  const { copy, persistence } = known?.probe ?? {};
  const mayHaveFollowed =
    persistence === 'stop' && (known?.mayFollow?.includes(writer) !== false || mayHaveCaughtUp(roles, known));
  const isOlder = promotion !== undefined && (copy?.is === 'known' ? copy.promotion : 0) < promotion.count;
  if (!mayHaveFollowed || !isOlder) return withoutPosition(copy);
  const was = copy?.is === 'unknown' ? copy.was : copy?.is === 'known' ? copy : undefined;
  return { is: 'unknown', promotion: promotion.count, ...(was && { was }) };
}

function replicaAfter(
  roles: Roles,
  { node, report }: Reported,
  sample: Sample | undefined,
  before: DatabaseReplica | undefined,
): DatabaseReplica | undefined {
  const { promotion } = roles;
  const primary = primaryOf(roles);
  const isWritten = primary !== undefined && promotion?.demotion === undefined;
  let copy = before;
  if (promotion !== undefined && node === primary)
    copy = knownReplica(promotion.count, promotion.timeline, sample?.position);
  else if (sample !== undefined) copy = replicaFromSample(sample, before, promotion, node === roles.writer);
  // a position that advances would be stored with every report
  const advances = report.role !== 'stopped' && (isWritten || (promotion === undefined && sample?.link === 'up'));
  return advances ? withoutPosition(copy) : copy;
}
