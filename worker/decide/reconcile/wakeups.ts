/** Decides whether a change concerns nodes other than the one that reported it. */
import { ordersOf } from '../../../schemas/document/relations.ts';
import { runsEverywhere, servingNodes } from '../instances/instances.ts';
import type { ClusterState, GroupRecord, NodeLive, NodeRecord } from '../model/state.ts';
import { hasNewProbeResult } from '../placement/already-running.ts';
import { isStoppingAnywhere } from '../placement/instance-order.ts';
import { isUp, relationsOf } from '../placement/relations.ts';

/** The fields that affect placement. */
const CANDIDATE: readonly (keyof NodeLive)[] = [
  'incarnation',
  'ended',
  'leaving',
  'revision',
  'epochsKnown',
  'newestOnly',
  'promised',
  'leftovers',
  'hindered',
  'found',
  'instances',
  'standings',
  'peers',
  'devices',
  'hardware',
];
const GROUP: readonly (keyof GroupRecord)[] = [
  'desired',
  'target',
  'failures',
  'pause',
  'halt',
  'cleanups',
  'everywhere',
];
const NODE: readonly (keyof NodeRecord)[] = ['mode', 'maintenance', 'removed', 'lost', 'copies'];

function differs<T extends object>(before: T | undefined, after: T, keys: readonly (keyof T)[]): boolean {
  return before === undefined || keys.some((key) => before[key] !== after[key]);
}

/** True if the report left the node's placement inputs unchanged, so that it needs no reconciliation. */
export function sameCandidate(before: ClusterState, after: ClusterState, node: string): boolean {
  const live = after.volatile.nodes[node];
  if (live === undefined) return before.volatile.nodes[node] === undefined;
  return !differs(before.volatile.nodes[node], live, CANDIDATE);
}

/** True if other nodes should report now instead of at their next renewal. */
export function concernsOthers(before: ClusterState, after: ClusterState, now: number): boolean {
  const a = before.durable;
  const b = after.durable;
  return (
    a.revision !== b.revision ||
    a.restored !== b.restored ||
    Object.values(b.groups).some((group) => groupConcerns(a.groups[group.name], group)) ||
    Object.values(b.nodes).some((node) => differs(a.nodes[node.name], node, NODE)) ||
    hasNodeOrOrphanLeft(before, after) ||
    hasNewProbeResult(before, after) ||
    Object.entries(after.volatile.expired).some(([group, epoch]) => before.volatile.expired[group] !== epoch) ||
    freesDependants(before, after, now)
  );
}

function groupConcerns(old: GroupRecord | undefined, group: GroupRecord): boolean {
  if (old === undefined || differs(old, group, GROUP) || old.restart?.count !== group.restart?.count) return true;
  if (old.shown === 'failed' && group.shown !== 'failed') return true;
  const { lease } = group;
  return (
    old.lease?.released !== lease?.released ||
    old.lease?.provenDeadAt !== lease?.provenDeadAt ||
    old.lease?.earlierOwners !== lease?.earlierOwners ||
    old.lease?.things !== lease?.things ||
    old.lease?.pendingPrerequisites !== lease?.pendingPrerequisites
  );
}

function hasNodeOrOrphanLeft(before: ClusterState, after: ClusterState): boolean {
  return Object.entries(after.volatile.nodes).some(([name, live]) => {
    const old = before.volatile.nodes[name];
    const hasStoppedOrphan = live.leftovers.length < (old?.leftovers.length ?? 0);
    return hasStoppedOrphan || live.ended !== (old?.ended ?? null) || live.leaving !== (old?.leaving ?? false);
  });
}

/** True if a group with dependants has started or changed its owner. */
function freesDependants(before: ClusterState, after: ClusterState, now: number): boolean {
  return Object.values(after.durable.groups).some((group) => {
    const old = before.durable.groups[group.name];
    if (old !== undefined && hasStoppedFirst(before, after, old, now)) return true;
    if (relationsOf(after, group.name).dependants.length === 0) return false;
    if (runsEverywhere(after, group.name))
      return servingNodes(before, group.name, now).join() !== servingNodes(after, group.name, now).join();
    if (old === group) return false;
    if (old?.lease?.epoch !== group.lease?.epoch) return true;
    return old?.run !== group.run && isUp(after, group.name, now) && !isUp(before, group.name, now);
  });
}

/** True if an everywhere group has just finished stopping, so that the groups in its `after` may stop. */
function hasStoppedFirst(before: ClusterState, after: ClusterState, group: GroupRecord, now: number): boolean {
  const config = after.durable.config?.groups[group.name];
  if (config?.everywhere !== true || ordersOf(config).length === 0) return false;
  return isStoppingAnywhere(before, group, now) && !isStoppingAnywhere(after, group, now);
}
