/**
 * Stores the roles and attributes of promotable instances, as their nodes report them.
 *
 * An agent that writes about another node waits until that is stored here. So a primary cannot go on without a standby before the standby's score says
 * so, and the stored score is never too old. Two more rules keep it so: only the owner of the lease writes about others, and an instance cannot raise its
 * own score by a view from before the last such write.
 */
import { promotableOf, promotedBy } from '../../../schemas/document/promotion.ts';
import type { DeclarationOf } from '../../../schemas/resources/index.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import {
  type AttributeWrite,
  allowsPromotion,
  fitAttributes,
  type RoleReport,
  scoreName,
  withWrite,
} from '../../../schemas/wire/roles.ts';
import { groupOfLease } from '../documents/group-names.ts';
import type { Effect, Outcome } from '../events.ts';
import { isHeldBy } from '../leases/lease.ts';
import { withGroup } from '../records.ts';
import type { ClusterState, GroupRecord } from '../state.ts';
import type { Member, Roles } from './state.ts';

/** The group under whose lease an instance of this one is promoted. */
export function promoterOf({ durable }: ClusterState, instances: string): GroupRecord | undefined {
  const config = Object.values(durable.config?.groups ?? {}).find((one) => promotedBy(one).includes(instances));
  return config === undefined ? undefined : durable.groups[config.name];
}

export function onRoles(before: ClusterState, report: Report): Outcome {
  let state = before;
  const effects: Effect[] = [];
  for (const told of report.roles ?? []) {
    const group = groupOfLease(state.durable, told.group);
    if (group === undefined) continue;
    const config = state.durable.config?.groups[group.name];
    const roles = withReport(state, group, report, told, promotableOf(config));
    if (roles === group.roles) continue;
    state = withGroup(state, { ...group, roles });
    // their agents may be waiting for it
    for (const node of config?.on ?? [])
      if (node !== report.node && state.volatile.nodes[node]?.ended === null) effects.push({ kind: 'nudge', node });
  }
  return { state, effects };
}

/** @returns the same object where nothing has changed. */
function withReport(
  state: ClusterState,
  group: GroupRecord,
  report: Report,
  told: RoleReport,
  resource: DeclarationOf<'ocf'> | undefined,
): Roles {
  const { node } = report;
  const before = trusted(state, group);
  const version = before.version + 1;
  const lease = promoterOf(state, group.name)?.lease ?? null;
  const owns = isHeldBy(lease, report);
  let roles = withMember(before, node, told, version);
  for (const write of told.writes) {
    const member = roles.members[node];
    if (member === undefined || write.number <= member.stored) continue;
    const isFree = owns || resource?.promotable !== true;
    const isAllowed =
      isFree || (write.node === node ? !raisesBlindly(roles, write, scoreName(resource.id)) : lease === null);
    const written = isAllowed ? withAttribute(roles, node, write, version, state) : undefined;
    const dealt = { ...member, stored: write.number, ...(written === undefined ? { refused: write.number } : {}) };
    roles = { ...(written ?? roles), members: { ...roles.members, [node]: dealt } };
  }
  if (owns && told.role === 'promoted') {
    if (roles.writer !== node) roles = { ...roles, writer: node };
    if (roles.isDoubted && told.monitored === roles.life) roles = { ...roles, isDoubted: false };
  }
  return roles === before ? before : { ...roles, version };
}

/** For the end of a restore, which may come before any instance has reported. */
export function withoutRestoredRoles(before: ClusterState): ClusterState {
  return Object.values(before.durable.groups)
    .filter(({ roles }) => roles !== undefined)
    .reduce((state, group) => withGroup(state, { ...group, roles: trusted(before, group) }), before);
}

/** Restored data may call a standby current that has fallen behind since, so it begins without attributes. */
function trusted({ durable, volatile }: ClusterState, { roles }: GroupRecord): Roles {
  const restoredAt = durable.restored?.since;
  if (roles !== undefined && (restoredAt === undefined || restoredAt === roles.restoredAt)) return roles;
  return {
    life: `${volatile.instance.slice(0, 36)}-${volatile.lastEventAt}`,
    version: 0,
    members: {},
    attributes: [],
    judgedAt: {},
    isDoubted: restoredAt !== undefined,
    ...(restoredAt === undefined ? {} : { restoredAt }),
  };
}

function withMember(roles: Roles, node: string, { session, role, prepared }: RoleReport, version: number): Roles {
  const known = roles.members[node];
  const hasBooted = known !== undefined && known.session !== session;
  if (!hasBooted && known?.role === role && known.prepared === prepared) return roles;
  const goesOn = hasBooted ? undefined : known;
  const since = goesOn?.role === role ? goesOn.since : version;
  const member: Member = { stored: 0, refused: 0, ...goesOn, session, role, since, prepared };
  const attributes = hasBooted ? roles.attributes.filter((one) => one.node !== node || one.forever) : roles.attributes;
  return { ...roles, attributes, members: { ...roles.members, [node]: member } };
}

/** Does an instance call itself fit without knowing what another one has last said of it? */
function raisesBlindly({ life, judgedAt }: Roles, { node, name, value, seen }: AttributeWrite, score: string): boolean {
  if (name !== score || !allowsPromotion(value)) return false;
  return seen?.life !== life || seen.version < (judgedAt[node ?? ''] ?? 0);
}

/** @returns undefined: there is no room for it. */
function withAttribute(
  roles: Roles,
  by: string,
  write: AttributeWrite,
  version: number,
  { durable }: ClusterState,
): Roles | undefined {
  const { node } = write;
  const attributes = withWrite(roles.attributes, write);
  if (!fitAttributes(attributes)) return undefined;
  const judges = node !== null && node !== by && durable.nodes[node] !== undefined;
  return { ...roles, attributes, ...(judges ? { judgedAt: { ...roles.judgedAt, [node]: version } } : {}) };
}
