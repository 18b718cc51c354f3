/** How long resources took to start and to stop, as the nodes have measured it. */
import type { GroupReport, Release, ResourceReport } from '../../../schemas/wire/report.ts';
import { computedOnce } from './memo.ts';
import type { ClusterState, GroupRecord, ResourceDuration } from './state.ts';

/** How long the resources of a group that has just come up took to start, in their order. */
export function startsOf({ resources }: GroupReport): ResourceDuration[] {
  return resources.flatMap(({ id, state, startMs: ms }) =>
    state !== 'running' || ms === undefined ? [] : [{ resource: id, ms }],
  );
}

/** Records the stop durations of a planned release. A failed or forced stop is no measure of a planned one. */
export function withPlannedStops({ durable }: ClusterState, group: GroupRecord, release: Release): GroupRecord {
  const { stops, forced, failure } = release;
  if (stops === undefined || forced === true || failure !== undefined) return group;
  const known = { ...group.stopMs, ...Object.fromEntries(stops.map(({ resource, ms }) => [resource, ms])) };
  const ids = new Set(durable.config?.groups[group.name]?.resources.map(({ id }) => id));
  return { ...group, stopMs: Object.fromEntries(Object.entries(known).filter(([id]) => ids.has(id))) };
}

/** The owner's resource reports. Stop durations that it has not measured yet come from an earlier owner. */
export const resourcesOf = computedOnce(({ run, stopMs: known }: GroupRecord): readonly ResourceReport[] => {
  const reported = run?.resources ?? [];
  if (known === undefined) return reported;
  return reported.map((one) => {
    const stopMs = one.stopMs ?? known[one.id];
    return stopMs === undefined ? one : { ...one, stopMs };
  });
});
