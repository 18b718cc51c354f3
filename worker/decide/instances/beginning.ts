/** A group with one owner that is to run everywhere from now on: its other nodes start it first, so that it is served all the time. */
import { isGone, liveNode } from '../leases/liveness.ts';
import { maintenance } from '../leases/maintenance.ts';
import { isRefusedBy } from '../model/conditions.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { instanceOn, nodesWith, servingNodes } from './instances.ts';

/** @returns why the owner gives its lease back now; undefined: another node has yet to start the group. */
export function reasonToRunUnleased(
  state: ClusterState,
  group: GroupRecord,
  owner: string,
  now: number,
): string | undefined {
  const others = nodesWith(group).filter((node) => node !== owner);
  const isServed = servingNodes(state, group.name, now).some((node) => node !== owner);
  if (!isServed && others.some((node) => mayStart(state, group.name, node, now))) return undefined;
  return 'it runs everywhere from now on, without a lease';
}

function mayStart(state: ClusterState, group: string, node: string, now: number): boolean {
  const record = state.durable.nodes[node];
  if (record === undefined || record.mode === 'standby' || isGone(state, node, now)) return false;
  if (liveNode(state, node)?.leaving === true || maintenance(state, node, now) !== null) return false;
  if (isRefusedBy(state, node, group)) return false;
  return !['failed', 'held'].includes(instanceOn(state, group, node, now)?.state ?? '');
}
