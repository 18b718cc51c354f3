/** Initial probes of groups that never had an owner: which nodes have probed, and which resources already run. */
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

/** @returns the previous object if the report is equal to it, so that no change is detected. */
export function foundAfter(before: NodeLive | undefined, report: Report): NodeLive['found'] {
  const known = before?.incarnation === report.incarnation ? before.found : undefined;
  if (report.found === undefined) return known;
  const reported = Object.fromEntries(
    report.found.map((found) => [found.group, unlessEqual(known?.[found.group], found.resources)]),
  );
  return known !== undefined && haveSameEntries(reported, known) ? known : reported;
}

/** True if a node has reported a new probe result for a group that never had an owner. */
export function hasNewProbeResult(before: ClusterState, after: ClusterState): boolean {
  return Object.entries(after.volatile.nodes).some(([name, { found }]) => {
    const known = before.volatile.nodes[name]?.found;
    if (found === undefined || found === known) return false;
    return Object.entries(found).some(
      ([group, resources]) => known?.[group] !== resources && after.durable.groups[group]?.lease === null,
    );
  });
}
