/** Texts for the overview of all clusters. */
import type { Status } from '../schemas/api/api.ts';
import type { ClusterVerdict } from '../schemas/api/overview.ts';
import { count } from '../schemas/phrases.ts';
import { fewNames } from './findings/entry.ts';

const CAUSES = {
  unpublished: 'it has published no verdict yet',
  expired: 'its last verdict has expired',
  starting: 'the coordinator has just started, and awaits the nodes’ reports',
  standby: 'this coordinator is a standby, and has only a copy',
  unavailable: 'the coordinator cannot read its status',
};

/** True if the status repeats what was stored before the coordinator started, which may be days old. */
export function awaitsFirstReports({ nodes, groups }: Status): boolean {
  const expected = Object.values(nodes).filter(({ state }) => state !== 'lost' && state !== 'removed');
  const awaited = expected.filter(({ lastSeenMs }) => lastSeenMs === null);
  const owners = Object.values(groups).map(({ owner }) => nodes[owner ?? '']);
  return awaited.some((node) => awaited.length === expected.length || owners.includes(node));
}

export function unknownVerdict(name: string, cause: keyof typeof CAUSES, at: string | null = null): ClusterVerdict {
  const next = cause === 'standby' ? '' : ` -> holdfast status --cluster ${name}`;
  return { name, level: 'UNKNOWN', summary: `${CAUSES[cause]}${next}`, at, cause };
}

/** `3 clusters: 1 DOWN (shop), 2 OK` */
export function overviewText(clusters: readonly ClusterVerdict[]): string {
  if (clusters.length === 0) return 'this coordinator has no clusters';
  const parts = [...Map.groupBy(clusters, ({ level }) => level)].map(
    ([level, all]) => `${all.length} ${level}${level === 'OK' ? '' : fewNames(all.map(({ name }) => name))}`,
  );
  return `${count(clusters.length, 'cluster')}: ${parts.join(', ')}`;
}
