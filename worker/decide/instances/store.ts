/**
 * Stores the roles and attributes of promotable instances, as their nodes report them.
 *
 * An agent that writes about another node waits until the write is stored. So a primary cannot continue without a
 * standby before that standby's stored score shows it. Two more rules keep scores current: only the lease owner writes
 * about other nodes, and an instance cannot raise its own score from a view older than the last such write.
 */
import { promotableOf } from '../../../schemas/document/promotion.ts';
import { foldSteps } from '../../../schemas/fold-steps.ts';
import { PROBES_REPLICATION } from '../../../schemas/wire/capabilities.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import {
  type AttributeWrite,
  allowsPromotion,
  fitAttributes,
  type RoleReport,
  withWrite,
} from '../../../schemas/wire/roles.ts';
import { isHeldBy } from '../leases/lease.ts';
import { trustedRoles, withRoles } from '../leases/role-lifetime.ts';
import { mayBeLate, precedesStoredRoles } from '../leases/role-presence.ts';
import { attributeOf, isMultiPrimary, promoterOf, scoreAttribute } from '../model/databases.ts';
import type { Outcome } from '../model/events.ts';
import { groupOfLease } from '../model/group-names.ts';
import { supports, withLive, withNode } from '../model/records.ts';
import type { Member, Probed, Roles } from '../model/role-state.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { withMergedSynchronous, withoutSynchronous, withPromotionReported } from './promotions.ts';
import { withDropped, withPromotionOnDisk, withReplicaStatuses } from './standbys.ts';

export function onRoles(before: ClusterState, report: Report, now: number): Outcome {
  if (precedesStoredRoles(before, report)) return { state: before, effects: [] };
  const { state, effects } = foldSteps(withProbes(before, report, now), report.roles ?? [], (state, instance) => {
    const group = groupOfLease(state.durable, instance.group);
    if (group === undefined) return { state, effects: [] };
    const reported = withPromotionOnDisk(state, group, withReport(state, group, report, instance));
    const roles = withDropped(state, group, withReplicaStatuses(state, group, reported, now), now);
    return withRoles(state, group, roles, report.node);
  });
  const { node, incarnation, sentMs } = report;
  const record = state.durable.nodes[node];
  if (state.durable === before.durable || record === undefined || sentMs === undefined) return { state, effects };
  return { state: withNode(state, { ...record, rolesAt: { incarnation, sentMs } }), effects };
}

function withProbes(state: ClusterState, { node, roles }: Report, now: number): ClusterState {
  const live = state.volatile.nodes[node];
  if (live === undefined || (roles === undefined && live.replication === undefined)) return state;
  const probes = (roles ?? []).map(({ group, replication }): [string, Probed | undefined] => [
    group,
    replication && { ...replication, at: now },
  ]);
  return withLive(state, node, { ...live, replication: Object.fromEntries(probes) });
}

/** @returns the same object where nothing has changed. */
function withReport(state: ClusterState, group: GroupRecord, report: Report, instance: RoleReport): Roles {
  const { node } = report;
  const before = trustedRoles(state, group);
  const version = before.version + 1;
  const { lease = null, target = null } = promoterOf(state, group.name) ?? {};
  const isOwner = isHeldBy(lease, report);
  const score = scoreAttribute(state, group.name);
  const isFree = isOwner || promotableOf(state.durable.config?.groups[group.name])?.promotable !== true;
  let roles = withRole(before, node, instance, version);
  for (const write of instance.writes) {
    const member = roles.members[node];
    if (member === undefined || write.number <= member.stored) continue;
    // mutant: promotion/old-view
    const isAllowed = isFree || (write.node === node ? !raisesBlindly(roles, write, score) : lease === null);
    const written = isAllowed ? withAttribute(roles, node, write, score, state) : undefined;
    const processed = { ...member, stored: write.number, ...(written === undefined ? { refused: write.number } : {}) };
    roles = { ...(written ?? roles), members: { ...roles.members, [node]: processed } };
  }
  roles = withPromotionReported(roles, {
    node,
    isOwner,
    forcedBy: target?.node === node && target.acceptsLoss === true ? target.operation : undefined,
    report: instance,
    known: before.members[node],
    reportsDemotions: supports(report, PROBES_REPLICATION),
    isMultiPrimary: isMultiPrimary(state, group.name),
  });
  if (mayBeLate(state, node)) roles = withMergedSynchronous(before, roles);
  const hasJudged = isOwner && instance.role === 'promoted' && instance.monitored === roles.life;
  return roles.isDoubted && hasJudged ? { ...roles, isDoubted: false } : roles;
}

function withRole(roles: Roles, node: string, { session, role, prepared }: RoleReport, version: number): Roles {
  const known = roles.members[node];
  const hasBooted = known !== undefined && known.session !== session;
  if (!hasBooted && known?.role === role && known.prepared === prepared) return roles;
  const since = !hasBooted && known?.role === role ? known.since : version;
  const { stored = 0, refused = 0 } = (hasBooted ? undefined : known) ?? {};
  const member: Member = { ...known, session, role, since, prepared, stored, refused };
  const attributes = hasBooted ? roles.attributes.filter((one) => one.node !== node || one.forever) : roles.attributes;
  return { ...roles, attributes, members: { ...roles.members, [node]: member } };
}

/** True if an instance raises its own score without having seen what another one has last written about it. */
function raisesBlindly({ life, judgedAt }: Roles, { node, name, value, seen }: AttributeWrite, score: string): boolean {
  if (name !== score || !allowsPromotion(value)) return false;
  return seen?.life !== life || seen.version < (judgedAt[node ?? ''] ?? 0);
}

/** @returns undefined if the attributes would exceed their size limit. */
function withAttribute(
  roles: Roles,
  by: string,
  write: AttributeWrite,
  score: string,
  { durable }: ClusterState,
): Roles | undefined {
  const { node, name, value } = write;
  const attributes = withWrite(roles.attributes, write);
  if (!fitAttributes(attributes)) return undefined;
  if (node === null || node === by || durable.nodes[node] === undefined) return { ...roles, attributes };
  const judged = { ...roles, attributes, judgedAt: { ...roles.judgedAt, [node]: roles.version + 1 } };
  // the agent drops or readmits a standby between two probes
  const flips = name === score && allowsPromotion(value) !== allowsPromotion(attributeOf(roles, node, score));
  return flips ? withoutSynchronous(judged, node) : judged;
}
