/** C7 for roles: restored data may call a stale standby current, so the roles start empty, under a new `life`. */

import { promotableOf } from '../../../schemas/document/promotion.ts';
import { allowsPromotion } from '../../../schemas/wire/roles.ts';
import { attributeOf, scoreAttribute } from '../model/databases.ts';
import type { Outcome } from '../model/events.ts';
import { isEqual, withDurable, withGroup } from '../model/records.ts';
import type { Roles } from '../model/role-state.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { mayBeNewest } from './role-presence.ts';

/** The roles of the group, unless they are from before the restore that is under way. */
export function trustedRoles({ durable, volatile }: ClusterState, { roles }: GroupRecord): Roles {
  const restoredAt = durable.restored?.since;
  if (roles !== undefined && (restoredAt === undefined || restoredAt === roles.restoredAt)) return roles;
  return {
    life: `${volatile.instance.slice(0, 36)}-${volatile.lastEventAt}`,
    version: 0,
    members: {},
    attributes: [],
    judgedAt: {},
    isDoubted: restoredAt !== undefined,
    ...(restoredAt === undefined ? {} : { restoredAt, restoredCopies: replicasIn(roles) }),
  };
}

function replicasIn(roles: Roles | undefined): string[] {
  const { members = {}, isDoubted, restoredCopies = [] } = roles ?? {};
  const recorded = Object.entries(members).flatMap(([node, member]) => (mayBeNewest(member) ? [node] : []));
  return [...new Set([...recorded, ...(isDoubted === true ? restoredCopies : [])])];
}

/** For the end of a restore, which may come before any instance has reported. Adopted data has no roles until then. */
export function withoutRestoredRoles(before: ClusterState): ClusterState {
  return Object.values(before.durable.groups)
    .filter(({ name, roles }) => roles !== undefined || promotableOf(before.durable.config?.groups[name]) !== undefined)
    .reduce((state, group) => withGroup(state, { ...group, roles: trustedRoles(before, group) }), before);
}

/**
 * Stores the next version of a group's roles and wakes its nodes, whose agents may be waiting for it. If earlier data
 * would allow a promotion that is now forbidden, the generation rises, so that nodes can prove such data stale.
 * @param answered the node whose report is being answered.
 */
export function withRoles(state: ClusterState, group: GroupRecord, roles: Roles, answered?: string): Outcome {
  if (roles === group.roles) return { state, effects: [] };
  const { config, generation, restored } = state.durable;
  const before = trustedRoles(state, group);
  const stored = withGroup(state, { ...group, roles: { ...roles, version: before.version + 1 } });
  const outdates = restored === null && revokes(before, roles, scoreAttribute(state, group.name));
  const nodes = config?.groups[group.name]?.on ?? [];
  return {
    state: outdates ? withDurable(stored, { generation: generation + 1 }) : stored, // mutant: promotion/snapshot
    effects: nodes
      .filter((node) => node !== answered && state.volatile.nodes[node]?.ended === null)
      .map((node) => ({ kind: 'nudge', node })),
  };
}

function revokes(before: Roles, after: Roles, score: string): boolean {
  if (!isEqual(before.promotion, after.promotion)) return true;
  const isAllowed = (roles: Roles, node: string) => allowsPromotion(attributeOf(roles, node, score));
  return Object.entries(before.members).some(
    ([node, { standing }]) =>
      (isAllowed(before, node) && !isAllowed(after, node)) ||
      (standing === 'current' && after.members[node]?.standing !== 'current'),
  );
}
