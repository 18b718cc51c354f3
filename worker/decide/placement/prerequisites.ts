/**
 * `after` across an edit. A document may move a prerequisite (a disk, a mount, an agent) out of a group into one that it is `after`. The owner would then
 * restart the services behind it without it, because only a grant obeys `after`. So the lease records the prerequisite. Until the other group runs it, the
 * owner defers the group's starts, and no node is granted the group again.
 */

import { isServed } from '../../../messages/takeover.ts';
import type { Config, GroupConfig } from '../../../schemas/document/config.ts';
import { comesFirst, waitedFor } from '../../../schemas/document/relations.ts';
import { dependenceOf, exclusiveKeyNames, isNeeded } from '../../../schemas/resources/index.ts';
import { DEFERS_STARTS } from '../../../schemas/wire/capabilities.ts';
import { runOn } from '../instances/instances.ts';
import { coveredElsewhere, declaredKeys } from '../leases/exclusive-keys.ts';
import { currentOwner, ownerNamed } from '../leases/lease.ts';
import { isPinnedToOwner } from '../leases/maintenance.ts';
import { supports } from '../model/records.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { projectionOf } from './projection.ts';
import { plannedNodes, relationsOf } from './related.ts';

/** Records the prerequisites that the next document takes out of the group. {@link updatePrerequisites} drops those that need no wait. */
export function keepPrerequisites(
  { durable }: ClusterState,
  group: GroupRecord,
  next: GroupConfig | undefined,
): GroupRecord {
  const { lease } = group;
  const present = durable.config?.groups[group.name];
  if (lease === null || present === undefined || next === undefined) return group;
  if (!lease.released && !supports(durable.nodes[lease.owner], DEFERS_STARTS)) return group;
  const removed = removedPrerequisites(present, next);
  if (removed.length === 0) return group;
  const pendingPrerequisites = [...new Set([...(lease.pendingPrerequisites ?? []), ...removed])];
  return { ...group, lease: { ...lease, pendingPrerequisites } };
}

/** The exclusive keys of resources that `next` removes, unless all its dependent resources started before them. */
function removedPrerequisites({ resources }: GroupConfig, next: GroupConfig): string[] {
  const kept = declaredKeys(next);
  const dependants = next.resources.filter((resource) => dependenceOf(resource) !== 'independent');
  return resources.flatMap((resource, index) => {
    if (dependenceOf(resource) !== undefined) return [];
    const earlier = new Set(resources.slice(0, index).flatMap(exclusiveKeyNames));
    const isRequired = dependants.some((dependant) => !exclusiveKeyNames(dependant).some((key) => earlier.has(key)));
    return isRequired ? exclusiveKeyNames(resource).filter((key) => kept[key] === undefined) : [];
  });
}

export function updatePrerequisites(state: ClusterState, group: GroupRecord, now: number): GroupRecord {
  if (group.lease?.pendingPrerequisites === undefined) return group;
  const { pendingPrerequisites: recorded, ...lease } = group.lease;
  const pendingPrerequisites = recorded.filter((key) => awaitedGroup(state, group, key, now) !== undefined);
  if (pendingPrerequisites.length === recorded.length) return group;
  const next = pendingPrerequisites.length === 0 ? lease : { ...lease, pendingPrerequisites };
  return { ...group, lease: next };
}

/**
 * The groups that have pending prerequisites of this one. None while an expired lease of this group still covers one of them: the next grant
 * ends that cover (C8), and must not wait for it.
 */
export function awaitedGroups(state: ClusterState, group: GroupRecord, now: number): string[] {
  const { pendingPrerequisites, released, things } = group.lease ?? {};
  if (pendingPrerequisites === undefined) return [];
  const hasExpired = !released && currentOwner(state, group, now) === undefined;
  if (hasExpired && pendingPrerequisites.some((key) => things?.[key] !== undefined)) return [];
  return [...new Set(pendingPrerequisites.flatMap((key) => awaitedGroup(state, group, key, now) ?? []))];
}

/** @returns the group that now declares the prerequisite, if this group is `after` it and it does not run it yet. */
function awaitedGroup(state: ClusterState, group: GroupRecord, key: string, now: number): string | undefined {
  const { config } = state.durable;
  const { name, lease } = group;
  if (config === null || lease === null || config.groups[name]?.everywhere === true) return undefined;
  const declares = (other: string) => declaredKeys(config.groups[other])[key] !== undefined;
  if (declares(name)) return undefined;
  const { startsAfter, apart } = relationsOf(state, name);
  const required = requiredBy(config, name).find(declares);
  const provider = state.durable.groups[required ?? startsAfter.find((order) => declares(order.group))?.group ?? ''];
  if (provider === undefined) return undefined;
  const mayNeedThisNode = (other: string) =>
    apart.includes(other) && (other === provider.name || ownerNamed(state, other, now) === undefined);
  if ([...comesFirst(config.groups, provider.name, 'start')].some(mayNeedThisNode)) return undefined;
  const isCovered = coveredElsewhere(state, provider, now).some((covered) => covered.key === key);
  if (required === undefined && !isGoingToRun(state, provider, isCovered, now)) return undefined;
  const nodes = servingPlaces(config.groups[provider.name], currentOwner(state, group, now));
  return !isCovered && nodes.some((node) => servesKey(state, provider, node, key, now)) ? undefined : provider.name;
}

/** The groups that have to run before this one starts, directly or through others. */
function requiredBy({ groups }: Config, name: string): string[] {
  const found = new Set([name]);
  for (const each of found)
    for (const { group, optional } of waitedFor(groups, each, 'start')) if (optional !== true) found.add(group);
  return [...found].slice(1);
}

/**
 * An optional `after` never waits for a group that is stopped, paused, has failed or has no node.
 * @param isCovered another lease covers one of the group's exclusive keys, so it has no node yet.
 */
function isGoingToRun(state: ClusterState, group: GroupRecord, isCovered: boolean, now: number): boolean {
  if (group.desired === 'stopped' || isPinnedToOwner(state, group, now)) return false;
  return isCovered || plannedNodes(projectionOf(state, now), group.name).length > 0;
}

/** For an everywhere group only the instance on the waiting owner counts, if there is one. */
function servingPlaces(config: GroupConfig | undefined, owner: string | undefined): readonly string[] {
  const { on = [], everywhere = false } = config ?? {};
  return everywhere && owner !== undefined && on.includes(owner) ? [owner] : on;
}

/** True if the node serves this key. Reports use resource ids, so they must be complete, with no old key covered. */
function servesKey(state: ClusterState, group: GroupRecord, node: string, key: string, now: number): boolean {
  const run = runOn(state, group, node, now);
  const cover = group.everywhere?.nodes[node] ?? group.lease;
  if (run === undefined || !isServed(run.state)) return false;
  // an agent of the first release reports no revision, so its lease may cover an old key indefinitely
  const isFirstRelease = state.durable.nodes[node]?.abilities === undefined;
  if (cover?.things !== undefined && !(isFirstRelease && cover.things[key] !== undefined)) return false;
  const { resources = [] } = state.durable.config?.groups[group.name] ?? {};
  return resources.every((declared) => {
    const reported = run.resources.find(({ id }) => id === declared.id);
    const mustRun = isNeeded(declared.policy) && exclusiveKeyNames(declared).includes(key);
    return mustRun ? reported?.state === 'running' : reported !== undefined;
  });
}
