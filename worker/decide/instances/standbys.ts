/**
 * Which standbys are current. Only evidence from a time when the primary was healthy makes a standby stale: when the
 * primary fails, every link goes down and every standby keeps its status.
 */
import { REPLICATION_PROBE_MS, STANDBY_CONNECT_MS, STANDBY_LAG_MS } from '../../../schemas/limits.ts';
import { timingOf } from '../leases/lease.ts';
import { mayBeLate } from '../leases/role-presence.ts';
import { conditionsOf } from '../model/conditions.ts';
import { primaryOf, promoterOf, withMember } from '../model/databases.ts';
import { leaseName } from '../model/group-names.ts';
import { nodesOf } from '../model/records.ts';
import type { Member, Probed, ReplicaStatus, Roles } from '../model/role-state.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { withoutSynchronous, withPromotion } from './promotions.ts';

/** The primary's `Health` by the coordinator's clock. */
interface Healthy {
  readonly since: number;
  readonly until: number;
  readonly mark: { readonly position: number; readonly at: number } | undefined;
}

export function probedOn({ volatile }: ClusterState, instances: GroupRecord, node: string): Probed | undefined {
  return volatile.nodes[node]?.replication?.[leaseName(instances)];
}

export function healthOf(state: ClusterState, instances: GroupRecord, primary: string): Healthy | undefined {
  const { at = 0, health } = probedOn(state, instances, primary) ?? {};
  if (health === undefined) return undefined;
  const until = at - health.agoMs;
  return {
    since: until - health.forMs,
    until,
    mark: health.mark && { position: health.mark.position, at: until - health.mark.ageMs },
  };
}

export function withReplicaStatuses(state: ClusterState, instances: GroupRecord, before: Roles, now: number): Roles {
  const primary = primaryOf(before);
  if (primary === undefined) return withLateEvidence(state, instances, withLateMembers(before), now);
  const isProbed = before.members[primary]?.probe !== undefined;
  const isProbeFailing = before.members[primary]?.probe?.error !== undefined;
  const healthy = isCutOff(state, instances, primary) ? undefined : healthOf(state, instances, primary);
  const replicaStatusOf = (node: string, member: Member): ReplicaStatus | undefined => {
    if (!isProbed || member.probe === undefined) return undefined;
    if (node === primary) return 'current';
    const { standing = 'unconfirmed' } = member;
    const standby = { state, instances, roles: before, node, member, standing };
    if (healthy === undefined) return standing;
    if (isStale(standby, healthy, now)) return 'stale'; // mutant: promotion/stale
    if (isUnobserved(healthy)) return standing === 'current' ? 'unconfirmed' : standing;
    if (isProbeFailing || mayBeLate(state, primary) || mayBeLate(state, node)) return standing;
    return replicates(standby, healthy) ? 'current' : standing; // mutant: promotion/replicating
  };
  return Object.entries(before.members).reduce(
    (roles, [node, member]) => withMember(roles, node, { standing: replicaStatusOf(node, member) }),
    isProbeFailing && healthy !== undefined && isUnobserved(healthy) ? withUnobservedPrimary(before, primary) : before,
  );
}

export function withPromotionOnDisk(state: ClusterState, instances: GroupRecord, roles: Roles): Roles {
  const primary = primaryOf(roles);
  if (primary === undefined || probedOn(state, instances, primary)?.sample?.isAppendOnly !== true) return roles;
  const { since = 0, until = 0 } = healthOf(state, instances, primary) ?? {};
  return until - since < STANDBY_CONNECT_MS ? roles : withPromotion(roles, { isOnDisk: true });
}

/** Records which nodes were removed or dropped by the document, and whether a primary has continued without them. */
export function withDropped(state: ClusterState, instances: GroupRecord, before: Roles, now: number): Roles {
  const primary = primaryOf(before);
  const healthyAt = primary === undefined ? undefined : lastHealthyAt(state, instances, before, primary);
  return Object.entries(before.members).reduce((roles, [node, { dropped = { at: now } }]) => {
    if (nodesOf(state, instances.name).includes(node) && state.durable.nodes[node]?.removed === false)
      return withMember(roles, node, { dropped: undefined });
    const isOutdated = healthyAt !== undefined && healthyAt > dropped.at;
    return withMember(roles, node, { dropped: isOutdated ? { ...dropped, isOutdated } : dropped });
  }, before);
}

/** Without a probe, a primary counts as healthy up to `STANDBY_CONNECT_MS` before the last report that calls it promoted. */
function lastHealthyAt(state: ClusterState, instances: GroupRecord, roles: Roles, primary: string): number | undefined {
  if (mayBeLate(state, primary)) return undefined;
  if (roles.members[primary]?.probe !== undefined) return healthOf(state, instances, primary)?.until;
  const live = state.volatile.nodes[primary];
  return live === undefined ? undefined : live.lastSeenAt - STANDBY_CONNECT_MS;
}

const markAgeMs = ({ since, until, mark }: Healthy) => until - (mark?.at ?? since - STANDBY_LAG_MS);

/** True if the primary has run for so long without a successful probe that no lag would be noticed. */
const isUnobserved = (healthy: Healthy) => markAgeMs(healthy) > STANDBY_CONNECT_MS;

/** A standby that was not synchronous at the last successful probe may have confirmed writes alone since. */
function withUnobservedPrimary(roles: Roles, primary: string): Roles {
  const { nodes = [] } = roles.promotion?.synchronous ?? {};
  const hasOther = Object.keys(roles.members).some((node) => node !== primary && !nodes.includes(node));
  return hasOther ? nodes.reduce(withoutSynchronous, roles) : roles;
}

/** An instance that is first probed after the primary's end has not been seen to replicate from it. */
function withLateMembers(before: Roles): Roles {
  const { members, promotion, writer } = before;
  if (promotion?.isProbed !== true) return before;
  return Object.entries(members)
    .filter(([node, { standing, probe }]) => node !== writer && standing === undefined && probe !== undefined)
    .reduce((roles, [node]) => withMember(roles, node, { standing: 'unconfirmed' }), before);
}

/** After an outage, the coordinator may learn only after the primary's failure that a standby had stalled earlier. */
function withLateEvidence(state: ClusterState, instances: GroupRecord, before: Roles, now: number): Roles {
  const { writer } = before;
  const healthy = writer === undefined ? undefined : healthOf(state, instances, writer);
  if (healthy === undefined) return before;
  return Object.entries(before.members).reduce((roles, [node, member]) => {
    const { standing } = member;
    if (node === writer || standing !== 'current' || probedOn(state, instances, node)?.downMs === undefined)
      return roles;
    const standby = { state, instances, roles, node, member, standing };
    return isStale(standby, healthy, now) ? withMember(roles, node, { standing: 'stale' }) : roles;
  }, before);
}

/** True while a blocker, such as a down link, is about to move the group off the primary, which no client reaches. */
function isCutOff(state: ClusterState, instances: GroupRecord, primary: string): boolean {
  const promoter = promoterOf(state, instances.name)?.name;
  const conditions = promoter === undefined ? [] : conditionsOf(state, primary, promoter);
  return conditions.some(({ code, effect }) => effect === 'blocks' && code !== 'node-unavailable');
}

interface Standby {
  readonly state: ClusterState;
  readonly instances: GroupRecord;
  readonly roles: Roles;
  readonly node: string;
  readonly member: Member;
  readonly standing: ReplicaStatus;
}

function hasMark({ roles }: Standby, { sample }: Probed, { mark }: Healthy): boolean {
  if (mark === undefined) return false;
  return sample?.timeline === roles.promotion?.timeline && (sample?.position ?? -1) >= mark.position;
}

function replicates(standby: Standby, healthy: Healthy): boolean {
  const { state, instances, node, member } = standby;
  const probed = probedOn(state, instances, node);
  if (probed?.sample?.link !== 'up' || member.role === 'stopped') return false;
  // the primary may have taken more writes since its last report
  const apartMs = Math.abs(probed.at - probed.agoMs - healthy.until);
  const isMarkRecent = markAgeMs(healthy) <= STANDBY_LAG_MS + 2 * REPLICATION_PROBE_MS;
  return apartMs <= reportedWithinMs(state) && isMarkRecent && hasMark(standby, probed, healthy);
}

/** The maximum age of a reporting node's latest probe. */
const reportedWithinMs = (state: ClusterState) => timingOf(state).renewMs + 2 * REPLICATION_PROBE_MS;

function isStale(standby: Standby, healthy: Healthy, now: number): boolean {
  const { state, instances, node, member, standing } = standby;
  const isConnecting = standing === 'unconfirmed' || standing === 'suspect';
  const graceMs = isConnecting ? STANDBY_CONNECT_MS : STANDBY_LAG_MS;
  const startedAt = state.volatile.nodes[node]?.instances?.[instances.name]?.since ?? 0;
  if (isConnecting && now - Math.max(startedAt, healthy.since) < graceMs) return false;
  /** True if the primary was healthy for a whole grace period within this interval. */
  const lasted = (from: number, to: number) => Math.min(to, healthy.until) - Math.max(from, healthy.since) >= graceMs;
  const probed = probedOn(state, instances, node);
  if (probed === undefined) {
    const silentSince = state.durable.nodes[node]?.lost === false ? state.volatile.startedAt : 0;
    return lasted(silentSince + timingOf(state).renewMs, now);
  }
  const probedAt = probed.at - probed.agoMs;
  if (lasted(probedAt + timingOf(state).renewMs, now)) return true;
  if (probed.downMs !== undefined) return lasted(probedAt - probed.downMs, member.role === 'stopped' ? now : probedAt);
  // the agent or the instance has just started; the next probe decides
  if (probed.sample === undefined) return false;
  // a link stays `up` for a minute after its cable is pulled
  const isLate = healthy.mark !== undefined && probedAt - healthy.mark.at >= STANDBY_LAG_MS - REPLICATION_PROBE_MS;
  return isLate && !hasMark(standby, probed, healthy);
}
