/**
 * C8: a lease covers the things of its group: addresses, disks, units. When a new document takes a thing out of a group, the lease covers it until the
 * owner reports that it has let go of it, or until the lease is over. Meanwhile no lease of another node covers it, so it never runs on two nodes. A thing
 * that changes its group on one node goes on running, if the agent can pass it on.
 */
import type { GroupConfig } from '../../../schemas/document/config.ts';
import { type Things, thingsIn } from '../../../schemas/resources/index.ts';
import { PASSES_THINGS } from '../../../schemas/wire/abilities.ts';
import type { GroupReport, Report } from '../../../schemas/wire/report.ts';
import { toldRevision } from '../../../schemas/wire/revisions.ts';
import { droppedPrimary } from '../model/databases.ts';
import type { Outcome } from '../model/events.ts';
import { computedOnce, memoized } from '../model/memo.ts';
import { supports, withGroup } from '../model/records.ts';
import type { ClusterState, Everywhere, GroupRecord, GroupRun } from '../model/state.ts';
import { oldDataBlocker } from './history.ts';
import { currentOwner, freeAtOnce, isHeldBy } from './lease.ts';
import { isSucceeded } from './liveness.ts';
import { handsOff } from './maintenance.ts';
import { promisingNodes } from './voters.ts';

const NONE: Things = {};
const thingsOfGroup = computedOnce((group: GroupConfig): Things => thingsIn(group.resources));

export function declaredThings(group: GroupConfig | undefined): Things {
  return group === undefined ? NONE : thingsOfGroup(group);
}

function declaredOf({ durable }: ClusterState, { name }: GroupRecord): Things {
  return declaredThings(durable.config?.groups[name]);
}

const DEVICE = 'device ';
const DISK = 'disk ';

function declaredOn(state: ClusterState, group: GroupRecord, node: string): Things {
  return withDisks(state, node, declaredOf(state, group));
}

/** Adds the UUIDs and WWNs of the disks: one disk may have several names, and others on each machine. */
function withDisks(state: ClusterState, node: string, declared: Things): Things {
  const disks = state.durable.nodes[node]?.disks ?? [];
  const ids = disks.flatMap(({ device, ids: known }) => {
    const resource = declared[`${DEVICE}${device}`];
    // mutant: things-stay/disks
    return resource === undefined ? [] : known.map((id) => [`${DISK}${id}`, resource] as const);
  });
  return ids.length === 0 ? declared : { ...declared, ...Object.fromEntries(ids) };
}

/** Has the node yet to report what this disk is? It may be any disk until then. Agents of older versions never report disks, nor abilities. */
function isUnknownDisk({ durable }: ClusterState, node: string, thing: string): boolean {
  const { disks, abilities } = durable.nodes[node] ?? {};
  if (!thing.startsWith(DEVICE) || (disks === undefined && abilities === undefined)) return false;
  return disks?.some(({ device }) => thing === `${DEVICE}${device}`) !== true;
}

/** A thing that another group's lease still covers. */
export interface CoveredThing {
  readonly thing: string;
  readonly group: string;
  readonly owner: string;
  /** Both groups have a disk, and nobody knows yet whether it is the same. */
  readonly perhaps?: true;
  /** No lease covers it: the node may run the group as one of several (everywhere/). */
  readonly unleased?: true;
}

/** Can nothing run by this lease any more? That it has expired is not enough: its owner may go on by promises. */
export function isOver(state: ClusterState, group: GroupRecord, now: number): boolean {
  const { lease } = group;
  if (lease === null || freeAtOnce(lease)) return true;
  if (currentOwner(state, group, now) !== undefined || promisingNodes(state, group, now).length > 0) return false;
  return lease.provenDeadAt !== null || isSucceeded(state, lease); // mutant: removed-group/voters
}

/** Things that the document has taken out of a group, and that its owner has not let go of yet. */
const removedThings = memoized((state, _all, now): ReadonlyMap<string, CoveredThing> => {
  const left = new Map<string, CoveredThing>();
  for (const group of Object.values(state.durable.groups)) {
    // mutant: everywhere/things
    for (const [owner, { things = NONE }] of Object.entries(group.everywhere?.nodes ?? {}))
      for (const thing of missingIn(declaredOn(state, group, owner), things))
        left.set(thing, { thing, group: group.name, owner, unleased: true });
    const things = group.lease?.things;
    if (group.lease === null || things === undefined || isOver(state, group, now)) continue;
    const { owner } = group.lease;
    for (const thing of missingIn(declaredOn(state, group, owner), things))
      left.set(thing, { thing, group: group.name, owner });
  }
  return left;
});

const missingIn = (declared: Things, things: Things) =>
  Object.keys(things).filter((thing) => declared[thing] === undefined);

/**
 * Can the node pass on things of this group to another of its groups while they run? C7: only after it has renewed the lease in this instance, because by
 * data that is lost another node may have it.
 */
function passesThings({ durable, volatile }: ClusterState, node: string, name: string): boolean {
  const lease = durable.groups[name]?.lease ?? null;
  // mutant: passes-on/same-node
  if (lease?.owner !== node || volatile.nodes[node]?.incarnation !== lease.incarnation) return false;
  // mutant: old-data/passes
  return volatile.renewals[name] !== undefined && supports(durable.nodes[node], PASSES_THINGS);
}

/**
 * Things of this group that the lease of another group still covers.
 * @param node that is to run the group: without things that it has itself and can pass on.
 */
export function coveredElsewhere(state: ClusterState, group: GroupRecord, now: number, node?: string): CoveredThing[] {
  const left = removedThings(state, '', now);
  if (left.size === 0) return [];
  const isOthers = (held: CoveredThing) =>
    held.group !== group.name &&
    (node === undefined || held.unleased === true || !passesThings(state, node, held.group));
  const others = [...left.values()].filter(isOthers);
  const disk = others.find(({ thing }) => thing.startsWith(DISK));
  const declared = node === undefined ? declaredOf(state, group) : declaredOn(state, group, node);
  return Object.keys(declared).flatMap((thing) => {
    const held = others.find((other) => other.thing === thing);
    if (held !== undefined) return [held];
    return disk !== undefined && node !== undefined && isUnknownDisk(state, node, thing)
      ? [{ ...disk, thing, perhaps: true }]
      : [];
  });
}

/** Resources of this group that run on the node by the lease of another group, and that it can pass on. */
export function runningElsewhere(state: ClusterState, group: GroupRecord, node: string, now: number): string[] {
  const declared = declaredOf(state, group);
  const ids = [...removedThings(state, '', now).values()].flatMap((held) => {
    const id = declared[held.thing];
    const stays = id === undefined || held.group === group.name || held.unleased === true;
    return stays || !passesThings(state, node, held.group) ? [] : [id];
  });
  return [...new Set(ids)];
}

/** Ids of new resources that the owner is not sent yet, because another lease covers them. */
export function withheld(state: ClusterState, group: GroupRecord): ReadonlySet<string> {
  const things = group.lease?.things;
  if (group.lease === null || group.lease.released || things === undefined) return NOTHING;
  const missing = Object.entries(declaredOf(state, group)).filter(([thing]) => things[thing] === undefined);
  return new Set(missing.map(([, resource]) => resource));
}

const NOTHING: ReadonlySet<string> = new Set();

/** The same for all groups of a node. */
export function withheldFrom(state: ClusterState, node: string): ReadonlyMap<string, ReadonlySet<string>> {
  const from = new Map<string, ReadonlySet<string>>();
  for (const group of Object.values(state.durable.groups)) {
    const resources = group.lease?.owner === node ? withheld(state, group) : takenHere(state, group, node);
    if (resources.size > 0) from.set(group.name, resources);
  }
  return from;
}

/** Of a group that runs everywhere: resources whose things the node still has by the lease of another group. */
function takenHere(state: ClusterState, group: GroupRecord, node: string): ReadonlySet<string> {
  if (group.everywhere?.nodes[node] === undefined) return NOTHING;
  const declared = declaredOf(state, group);
  const held = [...removedThings(state, '', state.volatile.lastEventAt).values()].flatMap((one) => {
    const id = declared[one.thing];
    return id === undefined || one.owner !== node || one.unleased === true ? [] : [id];
  });
  return held.length === 0 ? NOTHING : new Set(held);
}

/** Does the node have this group by a lease, although the document says that it runs everywhere? Until that is over it is told of it as of any other. */
export function isToldByLease(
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

/** The revision of the configuration that the node is to work by. */
export function revisionFor(state: ClusterState, node: string): number {
  return revisionNow(state, node, state.volatile.lastEventAt);
}

/** It is asked for each group of each node. */
const revisionNow = memoized((state, node): number => {
  let missing = 0;
  for (const resources of withheldFrom(state, node).values()) missing += resources.size;
  for (const group of Object.values(state.durable.groups)) {
    if (isToldByLease(state, group, node) || droppedPrimary(state, group).includes(node)) missing += 1;
    if (defersStarts(group, node)) missing += 1;
  }
  return toldRevision(state.durable.revision, missing);
});

/** Writes down what the lease covers, before another document comes into force and says otherwise. */
export function keepThings(state: ClusterState, group: GroupRecord, next: GroupConfig | undefined): GroupRecord {
  if (sameThings(declaredOf(state, group), declaredThings(next))) return group;
  const { lease, everywhere } = group;
  const kept = everywhere === undefined ? group : { ...group, everywhere: keptBy(state, group, everywhere) };
  if (lease === null || lease.released || lease.things !== undefined) return kept;
  return { ...kept, lease: { ...lease, things: declaredOn(state, group, lease.owner) } }; // mutant: things-stay
}

/** A node that has yet to take up the document before may have things of both. */
function keptBy(state: ClusterState, group: GroupRecord, { nodes, turn }: Everywhere): Everywhere {
  const kept = Object.entries(nodes).map(
    ([node, { things }]) => [node, { things: { ...things, ...declaredOn(state, group, node) } }] as const,
  );
  return { turn, nodes: Object.fromEntries(kept) };
}

function sameThings(a: Things, b: Things): boolean {
  const names = Object.keys(a);
  return names.length === Object.keys(b).length && names.every((thing) => b[thing] !== undefined);
}

/**
 * Lets leases cover the new things of their groups as soon as no other lease does. A lost owner gets nothing new. C7: while this data may be older than
 * what the nodes have seen, an owner gets only what it has by another of its leases.
 */
export function updateThings(before: ClusterState, now: number): Outcome {
  let state = before;
  const mayBeOld = oldDataBlocker(before, now) !== undefined; // mutant: old-data/nothing-new
  for (const group of Object.values(before.durable.groups)) {
    const things = group.lease?.things;
    if (group.lease === null || group.lease.released || things === undefined) continue;
    const { owner } = group.lease;
    const declared = declaredOn(state, group, owner);
    const held = new Set(coveredElsewhere(state, group, now, owner).map(({ thing }) => declared[thing]));
    const running = mayBeOld ? new Set(runningElsewhere(state, group, owner, now)) : undefined;
    const lost = state.durable.nodes[owner]?.lost !== false;
    const free = Object.entries(declared).filter(
      ([thing, resource]) =>
        !lost && things[thing] === undefined && !held.has(resource) && running?.has(resource) !== false,
    );
    const next = covering(state, group, free.length === 0 ? things : { ...things, ...Object.fromEntries(free) });
    if (next !== group) state = withGroup(state, next);
  }
  return { state, effects: [] };
}

/** Does the owner's last report lack new resources of the group? Not while the group is to be left as it is: its owner starts nothing then. */
export function isIncomplete(state: ClusterState, group: GroupRecord, now: number): boolean {
  const listed = group.run?.resources ?? [];
  const declared = state.durable.config?.groups[group.name]?.resources ?? [];
  if (listed.length === 0 || declared.every(({ id }) => listed.some((one) => one.id === id))) return false;
  return handsOff(state, group, now) === undefined;
}

function covering(state: ClusterState, group: GroupRecord, things: Things): GroupRecord {
  const { lease } = group;
  if (lease === null) return group;
  const declared = declaredOn(state, group, lease.owner);
  const nothingLeft = Object.keys(things).every((thing) => declared[thing] !== undefined);
  const nothingMissing = Object.keys(declaredOf(state, group)).every((thing) => things[thing] !== undefined);
  if (!nothingLeft || !nothingMissing)
    return things === lease.things ? group : { ...group, lease: { ...lease, things } };
  const { things: _declared, ...rest } = lease;
  return { ...group, lease: rest };
}

/**
 * C7: takes over from the owner's first report to this instance which things it has by its leases. The data may be older than that. Agents of older
 * versions do not report it.
 */
export function onThingsHeld(before: ClusterState, report: Report, toldBefore: boolean): ClusterState {
  if (toldBefore || before.volatile.nodes[report.node]?.hasTold !== true) return before; // mutant: old-data/first-word
  let state = before;
  // mutant: old-data/own-word
  for (const { group: name, things } of report.things ?? []) {
    const group = state.durable.groups[name];
    const lease = group?.lease ?? null;
    const held = report.leases.find((one) => one.group === name);
    if (group === undefined || !isHeldBy(lease, report) || lease.epoch !== held?.epoch) continue;
    const next = covering(state, group, withDisks(state, report.node, things));
    if (next !== group) state = withGroup(state, next);
  }
  return state;
}

/**
 * Ends the cover of things that the owner reports to have let go of. An agent of an older version does not report the revision by which it runs the group,
 * only its resources with those that it is stopping. Where one has replaced another under the same id, that does not say which of them is there.
 */
export function onThingsTold(
  state: ClusterState,
  group: GroupRecord,
  told: Pick<GroupReport, 'revision'> & Pick<GroupRun, 'resources'>,
  report: Report,
): GroupRecord {
  const things = group.lease?.things;
  if (things === undefined || !isByThisData(state, report)) return group;
  if ((told.revision ?? report.revision) !== revisionFor(state, report.node)) return group; // mutant: things-stay/told
  const declared = declaredOn(state, group, report.node);
  const ids = new Set(Object.values(declared));
  const listed = told.revision === undefined ? told.resources.map(({ id }) => id) : [];
  if (listed.some((id) => !ids.has(id))) return group;
  const left = Object.entries(things).filter(([thing, id]) => declared[thing] !== undefined || listed.includes(id));
  return left.length === Object.keys(things).length ? group : covering(state, group, Object.fromEntries(left));
}

/** Agents of older versions report a group only when something of it changes. So their last report of it counts until then. */
export function onNothingTold(before: ClusterState, report: Report): ClusterState {
  if (report.abilities !== undefined) return before;
  let state = before;
  for (const group of Object.values(before.durable.groups)) {
    const { lease, run } = group;
    if (!isHeldBy(lease, report) || lease.things === undefined || run?.epoch !== lease.epoch) continue;
    const next = onThingsTold(state, group, { resources: run.resources }, report);
    if (next !== group) state = withGroup(state, next);
  }
  return state;
}

/**
 * C7: does the revision in this report belong to this data? After a restore the numbers repeat, and a node that still reports its epochs has not got the
 * configuration of this instance yet.
 */
function isByThisData({ volatile }: ClusterState, { node, epochs }: Report): boolean {
  return epochs === undefined && volatile.nodes[node]?.hasTold === true; // mutant: old-data/number
}
