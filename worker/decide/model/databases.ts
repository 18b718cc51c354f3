/** The two groups of a replicated database: one runs the instances, the other's lease allows the promotion. */
import { promotableOf, promotedBy } from '../../../schemas/document/promotion.ts';
import { scoreName } from '../../../schemas/wire/roles.ts';
import { isEqual } from './records.ts';
import type { Member, Roles } from './role-state.ts';
import type { ClusterState, GroupRecord } from './state.ts';

/** A group of instances for which a node has reported roles. */
export type Database = GroupRecord & { readonly roles: Roles };

export const isDatabase = (group: GroupRecord | undefined): group is Database => group?.roles !== undefined;

/** The group under whose lease an instance of this one is promoted. */
export function promoterOf({ durable }: ClusterState, instances: string): GroupRecord | undefined {
  const config = Object.values(durable.config?.groups ?? {}).find((one) => promotedBy(one).includes(instances));
  return config === undefined ? undefined : durable.groups[config.name];
}

/** The databases whose instances this group promotes. */
export function databasesOf({ durable }: ClusterState, promoter: string): Database[] {
  return promotedBy(durable.config?.groups[promoter])
    .map((name) => durable.groups[name])
    .filter(isDatabase);
}

/** The group, and the other groups of the same database. */
export function groupsOfDatabase(state: ClusterState, name: string): string[] {
  const promoter = promoterOf(state, name)?.name ?? name;
  return [...new Set([name, promoter, ...promotedBy(state.durable.config?.groups[promoter])])];
}

/** True if every instance is promoted, without a lease. */
export function isMultiPrimary({ durable }: ClusterState, instances: string): boolean {
  return promotableOf(durable.config?.groups[instances])?.promotable === 'all';
}

/** The name of the attribute with the promotion score. */
export function scoreAttribute({ durable }: ClusterState, instances: string): string {
  return scoreName(promotableOf(durable.config?.groups[instances])?.id ?? '');
}

export function attributeOf({ attributes }: Roles, node: string, name: string): string | undefined {
  return attributes.find((one) => one.node === node && one.name === name)?.value;
}

/** The node whose promotion has not ended. */
export function primaryOf({ promotion, writer }: Roles): string | undefined {
  return promotion === undefined || promotion.hasEnded === true ? undefined : writer;
}

export function isOnlyInMemory({ members }: Roles, node: string): boolean {
  return members[node]?.probe?.persistence === 'none';
}

/** The primary, if its node was dropped from `on` but holds the lease. Its instance runs until the handover. */
export function droppedPrimary(state: ClusterState, { name, roles }: GroupRecord): readonly string[] {
  const primary = roles && primaryOf(roles);
  if (primary === undefined || state.durable.config?.groups[name]?.on.includes(primary) !== false) return [];
  const lease = promoterOf(state, name)?.lease;
  return lease?.owner === primary && !lease.released ? [primary] : [];
}

/** Changes a member. @returns the same object where nothing changes. */
export function withMember(roles: Roles, node: string, change: Partial<Member>): Roles {
  const member = roles.members[node];
  if (member === undefined) return roles;
  const isSame = Object.entries(change).every(([key, value]) => isEqual(member[key as keyof Member], value));
  return isSame ? roles : { ...roles, members: { ...roles.members, [node]: { ...member, ...change } } };
}
