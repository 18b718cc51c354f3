/**
 * Two groups may name one shared disk differently: one by its device, one by its UUID. The document does not show that; the UUIDs and WWNs that the nodes
 * report do. Only one node mounts such a disk.
 */

import { refuses } from '../../../messages/refusals.ts';
import type { Reason } from '../../../schemas/api/decisions.ts';
import { memoized } from '../model/memo.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { isOver } from './exclusive-keys.ts';

interface Mounted {
  readonly group: string;
  readonly node: string;
  readonly resource: string;
  readonly device: string;
  readonly ids: readonly string[];
  readonly shared: boolean;
}

/** Two copies of one file system have the same UUID, but not the same ids of these kinds. */
const DEVICE_ID_KINDS = ['wwn:', 'dm:'];

function isSame(a: readonly string[], b: readonly string[]): boolean {
  for (const kind of DEVICE_ID_KINDS) {
    const [one, other] = [a, b].map((ids) => ids.find((id) => id.startsWith(kind)));
    if (one !== undefined && other !== undefined) return one === other;
  }
  return a.some((id) => b.includes(id));
}

/** The mounts of this group whose disk the node has reported. */
function mountsOn({ durable }: ClusterState, group: string, node: string): Mounted[] {
  const disks = durable.nodes[node]?.disks ?? [];
  return (durable.config?.groups[group]?.resources ?? []).flatMap((resource) => {
    if (resource.type !== 'mount') return [];
    const { id, device } = resource;
    const ids = disks.find((disk) => disk.device === device)?.ids ?? [];
    return ids.length === 0 ? [] : [{ group, node, resource: id, device, ids, shared: resource.disk === 'shared' }];
  });
}

/** The mounts of all leases that may still be in use. */
const mounted = memoized((state, _all, now): readonly Mounted[] => {
  const groups = Object.values(state.durable.groups);
  return groups.flatMap((group) =>
    group.lease === null || isOver(state, group, now) ? [] : mountsOn(state, group.name, group.lease.owner),
  );
});

/** Why this node may not run the group: another node has one of its disks for another group. */
export function sharedDiskViolation(
  state: ClusterState,
  { name }: GroupRecord,
  node: string,
  now: number,
): Reason | undefined {
  // mutant: keys-stay/same-disk
  const others = mounted(state, '', now).filter((other) => other.group !== name && other.node !== node);
  if (others.length === 0) return undefined;
  for (const mine of mountsOn(state, name, node)) {
    const other = others.find((one) => (one.shared || mine.shared) && isSame(one.ids, mine.ids));
    if (other === undefined) continue;
    const detail = `${mine.device} is the disk that ${other.node} has for ${other.group} (${other.device} there); a disk belongs to one group`;
    return refuses('disk-in-use', mine.resource, detail);
  }
  return undefined;
}
