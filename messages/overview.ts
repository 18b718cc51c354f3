/** Texts for the overview of all clusters. */
import type { ClusterVerdict } from '../schemas/api/overview.ts';
import { count } from '../schemas/phrases.ts';
import { fewNames } from './findings/entry.ts';

const CAUSES = {
  unpublished: 'it has published no verdict yet',
  expired: 'its last verdict has expired',
  standby: 'this coordinator is a standby, and has only a copy',
  unavailable: 'the coordinator cannot read its status',
};
export type UnknownCause = keyof typeof CAUSES;

export function unknownVerdict(name: string, cause: UnknownCause, at: string | null = null): ClusterVerdict {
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
