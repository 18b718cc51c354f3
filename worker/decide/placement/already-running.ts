/** What nodes report of groups that never had an owner: whether they have looked, and which resources run there already. */
import type { Report } from '../../../schemas/wire/report.ts';
import { lostSince } from '../leases/liveness.ts';
import { haveSameEntries, unlessEqual } from '../model/records.ts';
import type { ClusterState, GroupRecord, NodeLive } from '../model/state.ts';

const NOTHING: readonly string[] = [];

/** The resources of a group that run on this node although it never had an owner. */
export function alreadyRunning(state: ClusterState, group: GroupRecord, node: string, now: number): readonly string[] {
  if (group.lease !== null || lostSince(state, node, now) !== undefined) return NOTHING;
  return state.volatile.nodes[node]?.found?.[group.name] ?? NOTHING;
}

/** @returns the old object where the report says the same, so that nothing counts as changed. */
export function foundAfter(before: NodeLive | undefined, report: Report): NodeLive['found'] {
  const known = before?.incarnation === report.incarnation ? before.found : undefined;
  if (report.found === undefined) return known;
  const told = Object.fromEntries(
    report.found.map((found) => [found.group, unlessEqual(known?.[found.group], found.resources)]),
  );
  return known !== undefined && haveSameEntries(told, known) ? known : told;
}

/** Has a node reported something new about a group that never had an owner? */
export function isFoundNews(before: ClusterState, after: ClusterState): boolean {
  return Object.entries(after.volatile.nodes).some(([name, { found }]) => {
    const known = before.volatile.nodes[name]?.found;
    if (found === undefined || found === known) return false;
    return Object.entries(found).some(
      ([group, resources]) => known?.[group] !== resources && after.durable.groups[group]?.lease === null,
    );
  });
}
