/**
 * C8: a lease covers the exclusive keys of its group: addresses, disks, units. If a document removes a key from a
 * group, the lease covers it until the owner reports its release or the lease ends. Meanwhile no other node's lease
 * covers it. A resource that changes groups on one node keeps running, if the agent can transfer it.
 */
import type { GroupConfig } from '../../../schemas/document/config.ts';
import {
  type ExclusiveKeys,
  exclusiveKeysIn,
  isNeeded,
  type ResourceDeclaration,
} from '../../../schemas/resources/index.ts';
import { knowsType, TRANSFERS_RESOURCES } from '../../../schemas/wire/capabilities.ts';
import type { GroupReport, Report } from '../../../schemas/wire/report.ts';
import { nodeRevision } from '../../../schemas/wire/revisions.ts';
import { droppedPrimary } from '../model/databases.ts';
import type { Outcome } from '../model/events.ts';
import { computedOnce, memoized } from '../model/memo.ts';
import { allGroups, groupsWhere, mapGroups, mapValues, supports, withGroup } from '../model/records.ts';
import type { ClusterState, Everywhere, GroupRecord, GroupRun } from '../model/state.ts';
import { staleDataBlocker } from './history.ts';
import { currentOwner, freeAtOnce, isHeldBy } from './lease.ts';
import { hasOwnerRestarted } from './liveness.ts';
import { unmanagedReason } from './maintenance.ts';
import { needsProof } from './power-off.ts';
import { promisingNodes } from './voters.ts';

const NONE: ExclusiveKeys = {};
const keysOfGroup = computedOnce((group: GroupConfig): ExclusiveKeys => exclusiveKeysIn(group.resources));

export function declaredKeys(group: GroupConfig | undefined): ExclusiveKeys {
  return group === undefined ? NONE : keysOfGroup(group);
}

function declaredOf({ durable }: ClusterState, { name }: GroupRecord): ExclusiveKeys {
  return declaredKeys(durable.config?.groups[name]);
}

const DEVICE = 'device ';
const DISK = 'disk ';

function declaredOn(state: ClusterState, group: GroupRecord, node: string): ExclusiveKeys {
  return withDisks(state, node, declaredOf(state, group));
}

/** Adds the UUIDs and WWNs of the disks: one disk may have several names, and others on each machine. */
function withDisks(state: ClusterState, node: string, declared: ExclusiveKeys): ExclusiveKeys {
  const disks = state.durable.nodes[node]?.disks ?? [];
  const ids = disks.flatMap(({ device, ids: known }) => {
    const resource = declared[`${DEVICE}${device}`];
    // mutant: keys-stay/disks
    return resource === undefined ? [] : known.map((id) => [`${DISK}${id}`, resource] as const);
  });
  return ids.length === 0 ? declared : { ...declared, ...Object.fromEntries(ids) };
}

/** True until the node identifies this disk, which may be any. Older agents report no disks and no capabilities. */
function isUnknownDisk({ durable }: ClusterState, node: string, key: string): boolean {
  const { disks, abilities } = durable.nodes[node] ?? {};
  if (!key.startsWith(DEVICE) || (disks === undefined && abilities === undefined)) return false;
  return disks?.some(({ device }) => key === `${DEVICE}${device}`) !== true;
}

/** An exclusive key that another group's lease still covers. */
export interface CoveredKey {
  readonly key: string;
  readonly group: string;
  readonly owner: string;
  /** Both groups have a disk, and nobody knows yet whether it is the same. */
  readonly perhaps?: true;
  /** No lease covers the key: the node may run an instance of an everywhere group. */
  readonly unleased?: true;
}

/** True if nothing can run under this lease any more. Expiry is not enough: the owner may continue on promises. */
export function isOver(state: ClusterState, group: GroupRecord, now: number): boolean {
  const { lease } = group;
  if (lease === null || freeAtOnce(lease)) return true;
  if (currentOwner(state, group, now) !== undefined || promisingNodes(state, group, now).length > 0) return false;
  if (needsProof(state, group)) return false; // mutant: takeover-proof/keys
  if (group.orphanedOn?.includes(lease.owner)) return false;
  return lease.provenDeadAt !== null || hasOwnerRestarted(state, lease); // mutant: removed-group/voters
}

/** The groups whose keys may differ from the declared ones. */
const groupsWithOwnKeys = groupsWhere(
  ({ lease, everywhere }) => lease?.things !== undefined || everywhere !== undefined,
);

/** Keys that the document has removed from a group, and that the owner has not released yet. */
const removedKeys = memoized((state, _all, now): ReadonlyMap<string, CoveredKey> => {
  const left = new Map<string, CoveredKey>();
  for (const group of groupsWithOwnKeys(state)) {
    // mutant: everywhere/keys
    for (const [owner, { things: keys = NONE }] of Object.entries(group.everywhere?.nodes ?? {}))
      for (const key of missingIn(declaredOn(state, group, owner), keys))
        left.set(key, { key, group: group.name, owner, unleased: true });
    const keys = group.lease?.things;
    if (group.lease === null || keys === undefined || isOver(state, group, now)) continue;
    const { owner } = group.lease;
    for (const key of missingIn(declaredOn(state, group, owner), keys))
      left.set(key, { key, group: group.name, owner });
  }
  return left;
});

const missingIn = (declared: ExclusiveKeys, keys: ExclusiveKeys) =>
  Object.keys(keys).filter((key) => declared[key] === undefined);

/**
 * True if the node can transfer running resources from this group to another of its groups. C7: it must first renew the
 * lease with this instance, because lost data may have granted the lease to another node.
 */
function canTransfer({ durable, volatile }: ClusterState, node: string, name: string): boolean {
  const lease = durable.groups[name]?.lease ?? null;
  // mutant: passes-on/same-node
  if (lease?.owner !== node || volatile.nodes[node]?.incarnation !== lease.incarnation) return false;
  // mutant: old-data/passes
  return volatile.renewals[name] !== undefined && supports(durable.nodes[node], TRANSFERS_RESOURCES);
}

/**
 * The keys of this group that another group's lease still covers.
 * @param node the intended owner. Keys that it holds and can transfer are omitted.
 */
export function coveredElsewhere(state: ClusterState, group: GroupRecord, now: number, node?: string): CoveredKey[] {
  const left = removedKeys(state, '', now);
  if (left.size === 0) return [];
  const isOthers = (held: CoveredKey) =>
    held.group !== group.name &&
    (node === undefined || held.unleased === true || !canTransfer(state, node, held.group));
  const others = [...left.values()].filter(isOthers);
  const disk = others.find(({ key }) => key.startsWith(DISK));
  const declared = node === undefined ? declaredOf(state, group) : declaredOn(state, group, node);
  return Object.keys(declared).flatMap((key) => {
    const held = others.find((other) => other.key === key);
    if (held !== undefined) return [held];
    return disk !== undefined && node !== undefined && isUnknownDisk(state, node, key)
      ? [{ ...disk, key, perhaps: true }]
      : [];
  });
}

/** Resources of this group that run on the node under another group's lease, and that the node can transfer. */
export function runningElsewhere(state: ClusterState, group: GroupRecord, node: string, now: number): string[] {
  const declared = declaredOf(state, group);
  const ids = [...removedKeys(state, '', now).values()].flatMap((held) => {
    const id = declared[held.key];
    const stays = id === undefined || held.group === group.name || held.unleased === true;
    return stays || !canTransfer(state, node, held.group) ? [] : [id];
  });
  return [...new Set(ids)];
}

/** Ids of new resources that the owner is not sent yet, because another lease covers them. */
export function withheld(state: ClusterState, group: GroupRecord): ReadonlySet<string> {
  const keys = group.lease?.things;
  if (group.lease === null || group.lease.released || keys === undefined) return NOTHING;
  const missing = Object.entries(declaredOf(state, group)).filter(([key]) => keys[key] === undefined);
  return new Set(missing.map(([, resource]) => resource));
}

const NOTHING: ReadonlySet<string> = new Set();

/** The resources withheld from a node, by group. */
export function withheldFrom(state: ClusterState, node: string): ReadonlyMap<string, ReadonlySet<string>> {
  const from = new Map<string, ReadonlySet<string>>();
  for (const group of groupsWithOwnKeys(state)) {
    const resources = group.lease?.owner === node ? withheld(state, group) : takenHere(state, group, node);
    if (resources.size > 0) from.set(group.name, resources);
  }
  return from;
}

/** For an everywhere group: the resources whose keys the node still holds under another group's lease. */
function takenHere(state: ClusterState, group: GroupRecord, node: string): ReadonlySet<string> {
  if (group.everywhere?.nodes[node] === undefined) return NOTHING;
  const declared = declaredOf(state, group);
  const held = [...removedKeys(state, '', state.volatile.lastEventAt).values()].flatMap((one) => {
    const id = declared[one.key];
    return id === undefined || one.owner !== node || one.unleased === true ? [] : [id];
  });
  return held.length === 0 ? NOTHING : new Set(held);
}

/** True if the node still holds a lease of an everywhere group. Until that ends it is sent an ordinary group. */
export function isStillLeased(
  { durable }: ClusterState,
  { name, lease, everywhere }: GroupRecord,
  node: string,
): boolean {
  if (lease?.owner !== node || lease.released || everywhere?.nodes[node] !== undefined) return false;
  return durable.config?.groups[name]?.everywhere === true;
}

/** True if the node owns the group and must start none of its resources (prerequisites.ts). */
export function defersStarts(group: GroupRecord | undefined, node: string): boolean {
  return group?.lease?.owner === node && !group.lease.released && group.lease.pendingPrerequisites !== undefined;
}

/** The configuration revision that the node must use. */
export function revisionFor(state: ClusterState, node: string): number {
  return revisionNow(state, node, state.volatile.lastEventAt);
}

/** Cached, because it is needed for each group of each node. */
const revisionNow = memoized((state, node): number => {
  let missing = 0;
  for (const resources of withheldFrom(state, node).values()) missing += resources.size;
  for (const group of allGroups(state)) {
    if (isStillLeased(state, group, node) || droppedPrimary(state, group).includes(node)) missing += 1;
    if (defersStarts(group, node)) missing += 1;
  }
  return nodeRevision(state.durable.revision, missing);
});

/** Records the keys that the lease covers, before a new document changes the declared ones. */
export function recordCoveredKeys(state: ClusterState, group: GroupRecord, next: GroupConfig | undefined): GroupRecord {
  if (sameKeys(declaredOf(state, group), declaredKeys(next))) return group;
  const { lease, everywhere } = group;
  const kept = everywhere === undefined ? group : { ...group, everywhere: keptBy(state, group, everywhere) };
  if (lease === null || lease.released || lease.things !== undefined) return kept;
  return { ...kept, lease: { ...lease, things: declaredOn(state, group, lease.owner) } }; // mutant: keys-stay
}

/** A node that has not applied the previous document yet may hold keys of both. */
function keptBy(state: ClusterState, group: GroupRecord, { nodes, turn }: Everywhere): Everywhere {
  const kept = mapValues(nodes, ({ things }, node) => ({ things: { ...things, ...declaredOn(state, group, node) } }));
  return { turn, nodes: kept };
}

const sameKeys = (a: ExclusiveKeys, b: ExclusiveKeys) => missingIn(a, b).length === 0 && missingIn(b, a).length === 0;

/**
 * Extends leases to the new keys of their groups once no other lease covers those. A lost owner gets no new keys. C7:
 * while the data may be stale, an owner gets only keys that it holds under another lease.
 */
export function updateCoveredKeys(before: ClusterState, now: number): Outcome {
  const mayBeOld = staleDataBlocker(before, now) !== undefined; // mutant: old-data/nothing-new
  const after = mapGroups(before, (group, state) => {
    const keys = group.lease?.things;
    if (group.lease === null || group.lease.released || keys === undefined) return group;
    const { owner } = group.lease;
    const declared = declaredOn(state, group, owner);
    const held = new Set(coveredElsewhere(state, group, now, owner).map(({ key }) => declared[key]));
    const running = mayBeOld ? new Set(runningElsewhere(state, group, owner, now)) : undefined;
    const lost = state.durable.nodes[owner]?.lost !== false;
    const free = Object.entries(declared).filter(
      ([key, resource]) => !lost && keys[key] === undefined && !held.has(resource) && running?.has(resource) !== false,
    );
    return covering(state, group, free.length === 0 ? keys : { ...keys, ...Object.fromEntries(free) });
  });
  return { state: after, effects: [] };
}

/**
 * True if the owner's last report lacks new resources, or its agent is too old for a critical one. False for an
 * unmanaged group, whose owner starts nothing.
 */
export function isIncomplete(state: ClusterState, group: GroupRecord, now: number): boolean {
  const listed = group.run?.resources ?? [];
  const declared = state.durable.config?.groups[group.name]?.resources ?? [];
  const { abilities = [] } = state.durable.nodes[group.lease?.owner ?? ''] ?? {};
  const isMissing = (resource: ResourceDeclaration) =>
    knowsType(abilities, resource)
      ? listed.length > 0 && !listed.some(({ id }) => id === resource.id)
      : isNeeded(resource.policy);
  if (!declared.some(isMissing)) return false;
  return unmanagedReason(state, group, now) === undefined;
}

function covering(state: ClusterState, group: GroupRecord, keys: ExclusiveKeys): GroupRecord {
  const { lease } = group;
  if (lease === null) return group;
  const nothingLeft = missingIn(declaredOn(state, group, lease.owner), keys).length === 0;
  const nothingMissing = missingIn(keys, declaredOf(state, group)).length === 0;
  if (!nothingLeft || !nothingMissing)
    return keys === lease.things ? group : { ...group, lease: { ...lease, things: keys } };
  const { things: _declared, ...rest } = lease;
  return { ...group, lease: rest };
}

/**
 * C7: adopts the held keys from the owner's first report to this instance, because the stored ones may be stale. Older
 * agents do not report them.
 */
export function onKeysHeld(before: ClusterState, report: Report, hadReported: boolean): ClusterState {
  if (hadReported || before.volatile.nodes[report.node]?.hasReportedKeys !== true) return before; // mutant: old-data/first-word
  let state = before;
  // mutant: old-data/own-word
  for (const { group: name, things: keys } of report.things ?? []) {
    const group = state.durable.groups[name];
    const lease = group?.lease ?? null;
    const held = report.leases.find((one) => one.group === name);
    if (group === undefined || !isHeldBy(lease, report) || lease.epoch !== held?.epoch) continue;
    const next = covering(state, group, withDisks(state, report.node, keys));
    if (next !== group) state = withGroup(state, next);
  }
  return state;
}

/**
 * Drops the keys that the owner reports as released. An older agent reports no revision for the group, only its
 * resources, including stopping ones. That is ambiguous if one resource has replaced another under the same id.
 */
export function onKeysReleased(
  state: ClusterState,
  group: GroupRecord,
  reported: Pick<GroupReport, 'revision'> & Pick<GroupRun, 'resources'>,
  report: Report,
): GroupRecord {
  const keys = group.lease?.things;
  if (keys === undefined || !isByThisData(state, report)) return group;
  if ((reported.revision ?? report.revision) !== revisionFor(state, report.node)) return group; // mutant: keys-stay/reported
  const declared = declaredOn(state, group, report.node);
  const ids = new Set(Object.values(declared));
  const listed = reported.revision === undefined ? reported.resources.map(({ id }) => id) : [];
  if (listed.some((id) => !ids.has(id))) return group;
  const left = Object.entries(keys).filter(([key, id]) => declared[key] !== undefined || listed.includes(id));
  return left.length === Object.keys(keys).length ? group : covering(state, group, Object.fromEntries(left));
}

/** Older agents report a group only when it changes, so their last report still applies. */
export function onUnchangedGroups(before: ClusterState, report: Report): ClusterState {
  if (report.abilities !== undefined) return before;
  return mapGroups(before, (group, state) => {
    const { lease, run } = group;
    if (!isHeldBy(lease, report) || lease.things === undefined || run?.epoch !== lease.epoch) return group;
    return onKeysReleased(state, group, { resources: run.resources }, report);
  });
}

/**
 * C7: true if the report's revision refers to this data. Revision numbers repeat after a restore, and a node that still
 * reports its epochs has not received this instance's configuration yet.
 */
function isByThisData({ volatile }: ClusterState, { node, epochs }: Report): boolean {
  return epochs === undefined && volatile.nodes[node]?.hasReportedKeys === true; // mutant: old-data/number
}
