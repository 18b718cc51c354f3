/** Texts for the location of a group. */
import type { Status } from '../schemas/api/api.ts';

type Placed = Pick<Status['groups'][string], 'owner' | 'everywhere'>;

/** The nodes that serve a group. */
export function servedBy({ owner, everywhere }: Placed): string[] {
  if (everywhere === undefined) return owner === null ? [] : [owner];
  return Object.entries(everywhere.nodes).flatMap(([node, { served }]) => (served ? [node] : []));
}

/** `2 of 3 nodes`, for an `everywhere` group. */
export function shareText(everywhere: NonNullable<Placed['everywhere']>): string {
  const all = Object.keys(everywhere.nodes).length;
  return `${servedBy({ owner: null, everywhere }).length} of ${all} ${all === 1 ? 'node' : 'nodes'}`;
}

/** ` on alice`, or empty if the group runs nowhere. */
export function onText({ owner, everywhere }: Placed): string {
  if (everywhere !== undefined) return ` on ${shareText(everywhere)}`;
  return owner === null ? '' : ` on ${owner}`;
}
