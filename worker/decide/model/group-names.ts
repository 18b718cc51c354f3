/**
 * The two names of a group. People may rename it in the document; its lease keeps the name that the group had first. Agents, guards and voters use the name
 * of the lease, so epochs and promises stay valid.
 */

import type { LeaseVerdict, Reply } from '../../../schemas/wire/reply.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import type { Verdicts } from './events.ts';
import { computedOnce } from './memo.ts';
import type { Durable, GroupRecord } from './state.ts';

/** The name of the group's lease. */
export function leaseName({ name, id }: Pick<GroupRecord, 'name' | 'id'>): string {
  return id ?? name;
}

/** The name of the lease of a new group: the group's, unless another lease has it. */
export function freeLeaseName(wanted: string, groups: readonly GroupRecord[]): string {
  const taken = new Set(groups.map(leaseName));
  let name = wanted;
  for (let number = 2; taken.has(name); number++) name = `${wanted.slice(0, 58)}-${number}`; // mutant: lease-name/free
  return name;
}

export function freeName(wanted: string, taken: Set<string>): string {
  let name = wanted;
  for (let number = 2; taken.has(name); number++) name = `${wanted}-${number}`;
  taken.add(name);
  return name;
}

interface Names {
  /** By the name of the lease. */
  readonly groupByLease: ReadonlyMap<string, string>;
  readonly leaseByGroup: ReadonlyMap<string, string>;
}

/** @returns null if every group has the name of its lease, as in most clusters. */
const namesIn = computedOnce((groups: Durable['groups']): Names | null => {
  const all = Object.values(groups);
  if (all.every((group) => leaseName(group) === group.name)) return null;
  return {
    groupByLease: new Map(all.map((group) => [leaseName(group), group.name])),
    leaseByGroup: new Map(all.map((group) => [group.name, leaseName(group)])),
  };
});

/** Marks a lease that is no longer on record, and whose name another group has now. No name of a group has this character. */
const NO_GROUP = '?';

/** @returns a function that renames the group in each item of a list that names one. */
export function groupRenamer(nameOf: (group: string) => string) {
  return <T extends { readonly group?: string | undefined }>(list: readonly T[]): T[] =>
    list.map((item) => (item.group === undefined ? item : { ...item, group: nameOf(item.group) }));
}

/** Translates a report's lease names to the document's group names. `epochs` stays keyed by lease. */
export function withGroupNames(durable: Durable, report: Report): Report {
  const names = namesIn(durable.groups);
  if (names === null) return report;
  const called = (lease: string) =>
    names.groupByLease.get(lease) ?? (names.leaseByGroup.has(lease) ? `${NO_GROUP}${lease}` : lease);
  const renamed = groupRenamer(called);
  const { groups, things, refusals, hindered, lacks, leftovers, mended, copies, found, events } = report;
  const { promised, abstained, standings, drill } = report;
  return {
    ...report,
    leases: renamed(report.leases),
    claims: renamed(report.claims),
    releases: renamed(report.releases),
    ...(groups === undefined ? {} : { groups: renamed(groups) }),
    ...(things === undefined ? {} : { things: renamed(things) }),
    ...(refusals === undefined ? {} : { refusals: renamed(refusals) }),
    ...(hindered === undefined ? {} : { hindered: renamed(hindered) }),
    ...(lacks === undefined ? {} : { lacks: renamed(lacks) }),
    ...(leftovers === undefined ? {} : { leftovers: renamed(leftovers) }),
    ...(mended === undefined ? {} : { mended: renamed(mended) }),
    ...(copies === undefined ? {} : { copies: renamed(copies) }),
    ...(found === undefined ? {} : { found: renamed(found) }),
    ...(standings === undefined ? {} : { standings: renamed(standings) }),
    ...(promised === undefined ? {} : { promised: renamed(promised) }),
    ...(drill === undefined ? {} : { drill: { ...drill, stops: renamed(drill.stops) } }),
    ...(abstained === undefined ? {} : { abstained: renamed(abstained) }),
    ...(events === undefined ? {} : { events: renamed(events) }),
  };
}

/** Names for a group that this data does not know. */
export function unknownLease({ groups }: Durable, called: string): Pick<GroupRecord, 'name' | 'id'> {
  if (!called.startsWith(NO_GROUP)) return { name: called };
  const id = called.slice(1);
  return { name: freeName(`${id.slice(0, 50)}-unknown`, new Set(Object.keys(groups))), id };
}

/** Resolves the name of a group that was recorded after the report was translated. */
export function resolveGroupName(durable: Durable, called: string): string {
  return called.startsWith(NO_GROUP) ? (namesIn(durable.groups)?.groupByLease.get(called.slice(1)) ?? called) : called;
}

/** The group that has this lease. */
export function groupOfLease(durable: Durable, lease: string): GroupRecord | undefined {
  const names = namesIn(durable.groups);
  const name = names === null ? lease : names.groupByLease.get(lease);
  return name === undefined ? undefined : durable.groups[name];
}

/** The name of the lease of this group, which nodes use. */
export function leaseNameOf(durable: Durable, group: string): string {
  return namesIn(durable.groups)?.leaseByGroup.get(group) ?? (group.startsWith(NO_GROUP) ? group.slice(1) : group);
}

export function verdictsForNodes(durable: Durable, verdicts: Verdicts): Verdicts {
  if (namesIn(durable.groups) === null) return verdicts;
  const renamed = groupRenamer((group) => leaseNameOf(durable, group));
  return {
    ...verdicts,
    leases: renamed<LeaseVerdict>(verdicts.leases),
    grants: renamed<Reply['grants'][number]>(verdicts.grants),
    refused: renamed(verdicts.refused),
  };
}
