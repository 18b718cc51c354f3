/** Applies a document. A renamed group is recognised by its exclusive keys, and keeps its lease and state. */
import type { Config } from '../../../schemas/document/config.ts';
import type { ExclusiveKeys } from '../../../schemas/resources/index.ts';
import { declaredKeys, recordCoveredKeys } from '../leases/exclusive-keys.ts';
import { hasOlderConfig, nextRevision } from '../leases/history.ts';
import type { Outcome } from '../model/events.ts';
import { freeLeaseName, freeName, groupRenamer, leaseName } from '../model/group-names.ts';
import { event } from '../model/outcome.ts';
import { mapValues, newGroup, withDurable, withVolatile } from '../model/records.ts';
import type { ClusterState, Durable, GroupRecord } from '../model/state.ts';
import { clearFailuresIfChanged } from '../placement/failure.ts';
import { keepPrerequisites } from '../placement/prerequisites.ts';

interface Overlap {
  readonly heir: string;
  readonly name: string;
  /** The number of shared exclusive keys. A key that the existing group is about to release counts half. */
  readonly count: number;
}

/** Maps the names of groups in one document to those in another. */
export type Names = ReadonlyMap<string, string>;

/**
 * Matches new groups to existing ones: first by name and a shared key, then by most shared keys, then by name alone.
 * @returns the current name of each group of the new document. New groups are absent.
 */
export function formerNames(state: ClusterState, next: Config): Names {
  const former = new Map<string, string>();
  const heirs = new Map<string, string>();
  const inherit = (heir: string, name: string) => {
    if (former.has(heir) || heirs.has(name)) return;
    former.set(heir, name);
    heirs.set(name, heir);
  };
  const alike = overlaps(state, next);
  for (const { heir, name } of alike) if (heir === name) inherit(heir, name);
  for (const { heir, name } of alike.toSorted((a, b) => b.count - a.count)) inherit(heir, name);
  for (const name of Object.keys(next.groups)) if (state.durable.groups[name] !== undefined) inherit(name, name);
  return former;
}

/** All pairs of a new and an existing group that share an exclusive key. */
function overlaps(state: ClusterState, next: Config): Overlap[] {
  const { durable } = state;
  const holders = new Map<string, Map<string, number>>();
  const has = (name: string, keys: ExclusiveKeys, weight: number) => {
    for (const key of Object.keys(keys)) holders.set(key, (holders.get(key) ?? new Map()).set(name, weight));
  };
  const reported = reportedKeys(state);
  for (const { name, lease } of Object.values(durable.groups)) {
    if (reported.has(name)) continue;
    has(name, lease?.things ?? {}, 1 / 2);
    has(name, declaredKeys(durable.config?.groups[name]), 1);
  }
  for (const [name, keys] of reported) for (const key of Object.keys(keys)) holders.set(key, new Map([[name, 1]]));
  return Object.values(next.groups).flatMap((group) => {
    const counts = new Map<string, number>();
    for (const key of Object.keys(declaredKeys(group)))
      for (const [name, weight] of holders.get(key) ?? []) counts.set(name, (counts.get(name) ?? 0) + weight);
    return [...counts].map(([name, count]) => ({ heir: group.name, name, count }));
  });
}

/** C7: the keys that each group's owner reports. They override the document while the nodes have a newer one. */
function reportedKeys(state: ClusterState): ReadonlyMap<string, ExclusiveKeys> {
  const { durable, volatile } = state;
  if (!hasOlderConfig(state)) return new Map();
  return new Map(
    Object.values(durable.groups).flatMap(({ name, lease }) => {
      if (lease === null || lease.released || volatile.renewals[name] === undefined) return [];
      return [[name, lease.things ?? declaredKeys(durable.config?.groups[name])] as const];
    }),
  );
}

/** Maps old names to new ones. A removed group is renamed too if another group takes its name. */
function newNames(state: ClusterState, next: Config): Names {
  const heirs = new Map([...formerNames(state, next)].map(([heir, name]) => [name, heir]));
  return namesAfter(state, heirs, next);
}

/** @param heirs maps an old name to the group of `next` that inherits its lease. */
export function namesAfter(state: ClusterState, heirs: Names, next: Config): Names {
  const taken = new Set([...Object.keys(state.durable.groups), ...Object.keys(next.groups)]);
  const names = new Map<string, string>();
  for (const name of Object.keys(state.durable.groups)) {
    const heir = heirs.get(name);
    if (heir !== undefined && heir !== name) names.set(name, heir);
    if (heir === undefined && next.groups[name] !== undefined)
      names.set(name, freeName(`${name.slice(0, 50)}-before`, taken));
  }
  return names;
}

/** The records for the groups of a new document. Removed groups stay until they are released. */
export function carryOverGroups(before: ClusterState, next: Config, now: number) {
  const renamed = newNames(before, next);
  const state = withGroupsCarriedOver(before, renamed, next);
  return { state: withDurable(state, { groups: withNewGroups(state.durable.groups, next, now) }), renamed };
}

/** Adds a record for each group of the document that has none. */
export function withNewGroups(known: Durable['groups'], config: Config | null, now: number): Durable['groups'] {
  const groups = { ...known };
  for (const name of Object.keys(config?.groups ?? {})) {
    if (groups[name] !== undefined) continue;
    const id = freeLeaseName(name, Object.values(groups));
    groups[name] = id === name ? newGroup(name, now) : { ...newGroup(name, now), id };
  }
  return groups;
}

/** For forecasts: the cluster as if its groups and leases had always had the names in `next`. */
export function withDocumentNames(state: ClusterState, next: Config | null): ClusterState {
  const renamed = next === null ? new Map<string, string>() : newNames(state, next);
  const records = Object.values(state.durable.groups);
  if (renamed.size === 0 && records.every((group) => leaseName(group) === group.name)) return state;
  const nameOf = (name: string) => renamed.get(name) ?? name;
  const { config } = state.durable;
  const groups = records.map(({ id: _lease, ...group }) => ({ ...group, name: nameOf(group.name) }));
  const epochs = records.flatMap((group) => {
    const epoch = state.durable.highestEpochs[leaseName(group)];
    return epoch === undefined ? [] : [[nameOf(group.name), epoch] as const];
  });
  const lists = groupRenamer(nameOf);
  const configured = Object.values(config?.groups ?? {}).map((group) => ({
    ...group,
    name: nameOf(group.name),
    after: group.after.map(nameOf),
    with: group.with.map(nameOf),
    apart: group.apart.map(nameOf),
    ...(group.givesWayTo && { givesWayTo: group.givesWayTo.map(nameOf) }),
    ...(group.looselyAfter && { looselyAfter: lists(group.looselyAfter) }),
    ...(group.near && { near: lists(group.near) }),
  }));
  const byName = <T extends { readonly name: string }>(list: readonly T[]) =>
    Object.fromEntries(list.map((item) => [item.name, item]));
  const durable = {
    groups: byName(groups),
    highestEpochs: Object.fromEntries(epochs),
    config: config === null ? null : { ...config, groups: byName(configured) },
  };
  return withNames(withDurable(state, durable), renamed);
}

/**
 * Prepares the stored groups for the next document. Leases keep their names and still cover their resources (C8).
 * @param renamed maps old names to new ones.
 */
export function withGroupsCarriedOver(state: ClusterState, renamed: Names, next: Config): ClusterState {
  const records = Object.values(state.durable.groups).map((record) => {
    const name = renamed.get(record.name) ?? record.name;
    const kept = keepPrerequisites(state, recordCoveredKeys(state, record, next.groups[name]), next.groups[name]);
    return [name, name === record.name ? kept : renameRecord(kept, name)] as const;
  });
  return withNames(withDurable(state, { groups: Object.fromEntries(records) }), renamed);
}

function renameRecord(record: GroupRecord, name: string): GroupRecord {
  const { id: _same, ...rest } = record;
  const id = leaseName(record);
  return id === name ? { ...rest, name } : { ...rest, name, id }; // mutant: lease-name
}

/** Renames groups in everything but their own records. */
function withNames(state: ClusterState, renamed: Names): ClusterState {
  if (renamed.size === 0) return state;
  const nameOf = (name: string) => renamed.get(name) ?? name;
  const keys = <T>(record: Readonly<Record<string, T>>) =>
    Object.fromEntries(Object.entries(record).map(([name, value]) => [nameOf(name), value]));
  const lists = groupRenamer(nameOf);
  const { durable, volatile } = state;
  const nodes = mapValues(durable.nodes, (node) => ({
    ...node,
    refusals: lists(node.refusals),
    ...(node.lacks === undefined ? {} : { lacks: lists(node.lacks) }),
    ...(node.unmet === undefined ? {} : { unmet: node.unmet.map(nameOf) }),
    ...(node.copies === undefined ? {} : { copies: lists(node.copies) }),
  }));
  const operations = mapValues(durable.operations, (operation) =>
    operation.group === null ? operation : { ...operation, group: nameOf(operation.group) },
  );
  const live = mapValues(volatile.nodes, (node) => ({
    ...node,
    promised: lists(node.promised),
    leftovers: lists(node.leftovers),
    ...(node.hindered === undefined ? {} : { hindered: lists(node.hindered) }),
    ...(node.found === undefined ? {} : { found: keys(node.found) }),
    ...(node.instances === undefined ? {} : { instances: keys(node.instances) }),
    ...(node.standings === undefined ? {} : { standings: keys(node.standings) }),
    ...(node.refusesSince === undefined ? {} : { refusesSince: keys(node.refusesSince) }),
  }));
  return withVolatile(withDurable(state, { nodes, operations }), {
    nodes: live,
    renewals: keys(volatile.renewals),
    expired: keys(volatile.expired),
    better: keys(volatile.better),
    yields: keys(volatile.yields),
    awaited: keys(volatile.awaited),
    lastRefusals: {},
  });
}

// Puts a document in force.

export function onApply(state: ClusterState, config: Config, now: number): Outcome {
  const revision = nextRevision(state);
  const { state: succeeded, renamed } = carryOverGroups(state, config, now);
  const groups = mapValues(succeeded.durable.groups, (group, name) =>
    clearFailuresIfChanged(group, state.durable.config?.groups[name], config.groups[name]),
  );
  // the names that other groups have taken from removed groups
  const replaced = [...renamed].flatMap(([from, to]) => (config.groups[to] === undefined ? [from] : []));
  return {
    state: withDurable(succeeded, { config, revision, groups }),
    effects: [
      ...(renamed.size === 0 ? [] : [{ kind: 'renamed', groups: renamed, replaced } as const]),
      event(now, 'config.applied', { revision, groups: Object.keys(config.groups).length, nodes: config.nodes.length }),
      ...[...renamed].map(([from, to]) => event(now, 'config.applied/renamed', { group: to, revision, from })),
    ],
  };
}
