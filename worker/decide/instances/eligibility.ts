/**
 * Whether an instance's data and promotion score allow its promotion. Checked when the group is granted, and again just
 * before the promote, when the last primary is certain to be gone.
 */
import { PROBES_REPLICATION } from '../../../schemas/wire/capabilities.ts';
import { allowsPromotion, scoreOf } from '../../../schemas/wire/roles.ts';
import {
  canDetach,
  instanceNodes,
  isPrimaryGone,
  isReporting,
  isRunning,
  otherReplicas,
  rivalReplicas,
  withRelays,
} from '../leases/role-presence.ts';
import { attributeOf, type Database, primaryOf, scoreAttribute } from '../model/databases.ts';
import { supports } from '../model/records.ts';
import type { DatabaseReplica, Member, Promotion } from '../model/role-state.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { instanceOn } from './instances.ts';
import { compareReplicas, isUnreadable, mayHaveCaughtUp, positionIn, withoutPosition } from './replicas.ts';

export type PromotionViolation =
  /** `heldFor`: the instance has not started, because these nodes may still follow it. */
  | { readonly kind: 'stopped'; readonly heldFor: readonly string[] }
  /** The position of this node's instance will be known in a moment. */
  | { readonly kind: 'pending'; readonly node: string }
  | { readonly kind: 'restored' }
  | { readonly kind: 'score'; readonly score: string | undefined }
  | { readonly kind: 'not-replicating' }
  | { readonly kind: 'not-synchronous' }
  /** That node's replica has (`behind`) or may have (`unverified`) writes that this one lacks. */
  | { readonly kind: 'behind' | 'unverified'; readonly node: string };

/** `verified`: the probes prove the instance eligible. Undefined: they are inconclusive, so the score decides. */
type Verdict = PromotionViolation | 'verified' | undefined;

export interface Candidate {
  readonly state: ClusterState;
  readonly promoter: GroupRecord;
  readonly database: Database;
  readonly node: string;
  readonly now: number;
}

export function promotionViolation(candidate: Candidate): PromotionViolation | undefined {
  const { state, promoter, database, node, now } = candidate;
  const { roles } = database;
  const member = roles.members[node];
  const isAdopted = roles.isDoubted || (promoter.lease === null && roles.promotion?.hasEnded !== true);
  if (member?.role === 'promoted' && isAdopted) return undefined;
  if (member?.role === 'stopped') return { kind: 'stopped', heldFor: startHeldFor(state, database, node, now) };
  if (acceptsLoss(promoter, database, node)) return undefined;
  // a real node reports its role with or before the state of its instance; that of a forecast has none
  if (member === undefined) return roles.isDoubted ? { kind: 'restored' } : undefined;
  const verdict = verdictOnData(candidate, member);
  if (typeof verdict === 'object') return verdict;
  const score = attributeOf(roles, node, scoreAttribute(state, database.name));
  // agents take the score of a demoted primary away, and heartbeat:redis gives none while it waits for the last primary
  const needsNoScore = verdict === 'verified' && (score === undefined || node === roles.writer);
  return needsNoScore || allowsPromotion(score) ? undefined : { kind: 'score', score }; // mutant: promotion/score
}

/** The consent covers one promotion. The move may outlast it, and a second one would discard the new primary's writes. */
export function acceptsLoss({ target }: GroupRecord, { roles }: Database, node: string): boolean {
  if (target?.node !== node || target.acceptsLoss !== true) return false;
  return roles.promotion?.forcedBy !== target.operation; // mutant: promotion/consent
}

function verdictOnData(candidate: Candidate, member: Member): Verdict {
  const { database, node } = candidate;
  const { promotion, isDoubted, writer } = database.roles;
  if (promotion?.hasEnded !== true) {
    if (isDoubted) return { kind: 'restored' };
    if (promotion === undefined) return asFirstPrimary(candidate, member);
    return node === writer ? undefined : asStandby(candidate, member, promotion);
  }
  const unanswered = [node, ...others(candidate)].find((one) => isYetToAnswer(candidate, one));
  if (unanswered !== undefined) return { kind: 'pending', node: unanswered };
  if (member.probe === undefined) {
    if (isDoubted) return { kind: 'restored' };
    // only in a forecast
    if (member.standing === 'stale') return { kind: 'not-replicating' };
    return isSuspect(candidate, member) ? asUnprobedSuspect(candidate) : undefined;
  }
  if (isDoubted || promotion.count === 0) return asSuspect(candidate, promotion);
  if (member.standing === undefined) return undefined;
  // mutant: promotion/suspect
  if (node === writer) return isIntact(candidate, node, promotion) ? 'verified' : asSuspect(candidate, promotion);
  const verdict = asSuccessor(candidate, promotion);
  if (verdict === 'verified' || (member.standing !== 'suspect' && member.standing !== 'current')) return verdict;
  // the newest replica is always eligible
  const compared = asSuspect(candidate, promotion);
  const isOpen = compared === 'verified' || compared?.kind === 'pending';
  return isOpen || !isIntact(candidate, node, promotion) ? compared : verdict;
}

const others = ({ state, database, node }: Candidate) => otherReplicas(state, database, node);

/** The verdict while the primary is, or may be, still running. */
function asStandby({ node }: Candidate, { standing }: Member, { synchronous }: Promotion): Verdict {
  if (standing === undefined) return undefined;
  if (synchronous?.nodes.includes(node) === true) return 'verified';
  if (standing !== 'current') return { kind: 'not-replicating' };
  return synchronous?.nodes.length === 0 ? { kind: 'not-synchronous' } : 'verified';
}

/** The scores choose the first primary. But it overwrites the standbys, and the database may predate the record. */
function asFirstPrimary(candidate: Candidate, { probe }: Member): Verdict {
  if (isYetToAnswer(candidate, candidate.node)) return { kind: 'pending', node: candidate.node };
  const own = probe?.copy;
  if (own === undefined) return undefined;
  const violations = others(candidate).flatMap((node): PromotionViolation[] => {
    const { copy, condition } = candidate.database.roles.members[node]?.probe ?? {};
    const verdict = compareReplicas(own, copy);
    if (verdict !== 'unknown') return verdict === 'older' ? [{ kind: 'behind', node }] : [];
    if (isStarting(candidate, node) || isYetToAnswer(candidate, node)) return [{ kind: 'pending', node }];
    const hasForked = own.is === 'known' && copy?.is === 'known' && own.timeline !== copy.timeline;
    return hasForked || condition?.kind === 'crashed' ? [{ kind: 'unverified', node }] : [];
  });
  return violations.find(({ kind }) => kind !== 'pending') ?? violations[0];
}

function isYetToAnswer({ state, database, now }: Candidate, node: string): boolean {
  const { members, poll = 0 } = database.roles;
  const { probe, standing } = members[node] ?? {};
  if (probe === undefined || !isRunning(state, database, node, now)) return false;
  if (!instanceNodes(state, database).includes(node)) return false;
  return probe.polled !== poll || (probe.condition?.kind === 'recovering' && standing === 'current');
}

function isStarting({ state, database, now }: Candidate, node: string): boolean {
  if (!instanceNodes(state, database).includes(node)) return false;
  const { role, probe } = database.roles.members[node] ?? {};
  if (probe?.condition?.kind === 'recovering') return isReporting(state, database, node, now);
  if (role !== 'stopped' || probe?.condition?.kind === 'crashed') return false;
  if (startHeldFor(state, database, node, now).some((one) => !canDetach(state, database, one, now))) return false;
  const reported = instanceOn(state, database.name, node, now)?.state ?? 'starting';
  return reported === 'starting' && isReporting(state, database, node, now);
}

/** The replica on a node, as far as it is certain now. */
function replicaOn({ state, database, now }: Candidate, node: string): DatabaseReplica | undefined {
  const { members, promotion, poll = 0 } = database.roles;
  const { probe, role } = members[node] ?? {};
  if (probe?.polled === poll && (role === 'stopped' || !isUnreadable(probe))) return probe.copy;
  // it may have replicated since
  if (probe?.copy?.is === 'empty' && !isReporting(state, database, node, now)) return undefined;
  if (mayHaveCaughtUp(database.roles, members[node])) return { is: 'unknown', promotion: promotion?.count ?? 0 };
  return withoutPosition(probe?.copy);
}

/** The data that the candidate is certain to have. A server that cannot be probed may have lost recorded data. */
function ownReplica(candidate: Candidate): DatabaseReplica | undefined {
  const { probe } = candidate.database.roles.members[candidate.node] ?? {};
  return !isUnreadable(probe) || probe?.persistence === 'crash' ? replicaOn(candidate, candidate.node) : undefined;
}

/** True if the instance was current when the primary was last healthy, and still has that data. */
function isIntact(candidate: Candidate, node: string, promotion: Promotion): boolean {
  const { standing } = candidate.database.roles.members[node] ?? {};
  return standing === 'current' && positionIn(replicaOn(candidate, node), promotion) !== undefined;
}

/** An older agent does not report how its promotion has ended, but the lease shows it. */
function isSuspect({ state, promoter: { lease }, database, node }: Candidate, { standing }: Member): boolean {
  if (standing === 'suspect') return true;
  if (node !== database.roles.writer || lease?.owner !== node) return false;
  const hasFailed = lease.failed === true || lease.forced === true || (lease.expired === true && !lease.released);
  return hasFailed && !supports(state.durable.nodes[node], PROBES_REPLICATION);
}

/** Without positions, only the scores can show that the other replicas are behind. */
function asUnprobedSuspect(candidate: Candidate): Verdict {
  const { state, database, node } = candidate;
  const name = scoreAttribute(state, database.name);
  const rival = rivalReplicas(state, database, node).find(
    (one) => (scoreOf(attributeOf(database.roles, one, name)) ?? 0) >= 0,
  );
  return rival === undefined ? undefined : { kind: 'unverified', node: rival };
}

function asSuspect(candidate: Candidate, promotion: Promotion): Verdict {
  const { database, node } = candidate;
  const { writer } = database.roles;
  const own = ownReplica(candidate);
  // no replica has more than the primary had after its last write
  const last = promotion.demotion?.position;
  if (last !== undefined && (positionIn(own, promotion) ?? -1) >= last) return 'verified';
  const rivals = rivalReplicas(candidate.state, database, node); // mutant: promotion/absent-copy
  const mayBeTruncated = database.roles.members[node]?.probe?.persistence !== 'crash';
  const violations = rivals.flatMap((rival): PromotionViolation[] => {
    const verdict = compareReplicas(own, replicaOn(candidate, rival), mayBeTruncated);
    if (verdict === 'newest') return [];
    const starting = [node, rival].find((one) => isStarting(candidate, one) || isYetToAnswer(candidate, one));
    if (starting !== undefined) return [{ kind: 'pending', node: starting }];
    return [{ kind: verdict === 'older' ? 'behind' : 'unverified', node: rival }];
  });
  if (writer !== undefined && writer !== node && !rivals.includes(writer))
    violations.push(...[lacksHandedOver(candidate, promotion) ?? []].flat());
  return violations.find(({ kind }) => kind !== 'pending') ?? violations[0] ?? 'verified';
}

/** A standby of the last primary. */
function asSuccessor(candidate: Candidate, promotion: Promotion): Verdict {
  const { state, database, node, now } = candidate;
  const { writer = node } = database.roles;
  const positionOn = (one: string) => positionIn(replicaOn(candidate, one), promotion);
  const own = positionOn(node);
  if (own === undefined) return { kind: 'not-replicating' };
  const lacks = (rivals: readonly string[]): PromotionViolation | undefined => {
    const rival = rivals.find((one) => (positionOn(one) ?? Number.POSITIVE_INFINITY) > own);
    if (rival === undefined) return undefined;
    return { kind: positionOn(rival) === undefined ? 'unverified' : 'behind', node: rival };
  };
  const { synchronous } = promotion;
  if (synchronous !== undefined) {
    if (synchronous.nodes.length === 0) return { kind: 'not-synchronous' };
    return lacks(synchronous.nodes) ?? (own < synchronous.position ? { kind: 'behind', node: writer } : 'verified');
  }
  // a failed primary's replica does not count: it usually has a little more
  const standbys = [node, ...others(candidate)].filter(
    (one) => one !== writer && isRunning(state, database, one, now) && positionOn(one) !== undefined,
  );
  if (!standbys.some((one) => isIntact(candidate, one, promotion))) return { kind: 'not-replicating' };
  return lacks(standbys) ?? lacksHandedOver(candidate, promotion) ?? 'verified';
}

/** After a planned demote the successor needs all of the primary's writes, unless the primary has lost them since. */
function lacksHandedOver(candidate: Candidate, promotion: Promotion): PromotionViolation | undefined {
  const { database, node } = candidate;
  const { writer = node } = database.roles;
  const { demotion } = promotion;
  if (demotion?.isPlanned !== true) return undefined; // mutant: promotion/last-writes
  const own = replicaOn(candidate, node);
  if (demotion.position !== undefined && (positionIn(own, promotion) ?? -1) >= demotion.position) return undefined;
  if (compareReplicas(own, replicaOn(candidate, writer)) === 'newest') return undefined;
  if (isStarting(candidate, writer)) return { kind: 'pending', node: writer };
  return { kind: demotion.position === undefined ? 'unverified' : 'behind', node: writer };
}

/**
 * The instances that may still follow this former primary. heartbeat:redis starts its server as a primary and demotes
 * it a moment later; meanwhile they would replicate whatever data it restarted with.
 */
export function followersOf(state: ClusterState, database: Database, node: string, now: number): string[] {
  const { members, promotion, poll = 0, writer = node } = database.roles;
  if (!isPrimaryGone(state, database, now)) return [];
  const sources = withRelays(state, database, node);
  return rivalReplicas(state, database, node).filter((other) => {
    const { detached, role, probe, mayFollow } = members[other] ?? {};
    if (detached === poll || other === primaryOf(database.roles)) return false;
    const isReported = isReporting(state, database, other, now);
    // an older agent does not report `detached`
    if (isReported && role === 'stopped' && probe === undefined) return false;
    const isOnRecord = mayFollow?.some((one) => sources.includes(one));
    // an unknown source may be this one; but without a probe it would never become known
    if (isReported && promotion?.hasEnded === true) return node === writer || (isOnRecord ?? probe !== undefined);
    // after the loss of a primary without a probe the scores decide, so only a follower on record counts
    return isOnRecord ?? (promotion?.hasEnded === true || promotion?.isProbed === true);
  });
}

/** The followers for which a former primary delays its start. */
export function startHeldFor(state: ClusterState, database: Database, node: string, now: number): string[] {
  return database.roles.members[node]?.isHeld === true ? followersOf(state, database, node, now) : [];
}
