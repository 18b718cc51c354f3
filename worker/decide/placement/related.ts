/** Constraints between groups, and those facts about a group that do not depend on the planned placement. */

import { isServed } from '../../../messages/takeover.ts';
import type { Config, Order } from '../../../schemas/document/config.ts';
import { waitedFor } from '../../../schemas/document/relations.ts';
import { runsEverywhere, servingNodes } from '../instances/instances.ts';
import { isIncomplete } from '../leases/exclusive-keys.ts';
import { currentOwner } from '../leases/lease.ts';
import { awaitsFirstReport, isGone, ownerReports } from '../leases/liveness.ts';
import { isPinnedToOwner } from '../leases/maintenance.ts';
import { promisingNodes } from '../leases/voters.ts';
import { computedOnce, memoized, memoizedByGroup } from '../model/memo.ts';
import { nodesOf } from '../model/records.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { needsMoveOf } from './needs.ts';

/** The groups that depend on a group, and those that may not run beside it. */
interface Relations {
  /** Groups that are `after` it or `with` it. */
  readonly dependants: readonly string[];
  /** The dependants that stop before it when both stop. */
  readonly stopFirst: readonly string[];
  /** The entries of its own `after` that order starts. */
  readonly startsAfter: readonly Order[];
  /** Symmetric: either group may declare the constraint. */
  readonly apart: readonly string[];
  /** The `apart` groups that yield to it. */
  readonly yielding: readonly string[];
}

const NOTHING: Relations = { dependants: [], stopFirst: [], startsAfter: [], apart: [], yielding: [] };

export function relationsOf({ durable: { config } }: ClusterState, name: string): Relations {
  return (config === null ? undefined : relationsIn(config).get(name)) ?? NOTHING;
}

const relationsIn = computedOnce(({ groups }: Config): ReadonlyMap<string, Relations> => {
  const found = new Map<string, Relations>();
  const add = (name: string, list: Exclude<keyof Relations, 'startsAfter'>, other: string) => {
    const known = found.get(name) ?? NOTHING;
    if (!known[list].includes(other)) found.set(name, { ...known, [list]: [...known[list], other] });
  };
  for (const { name, with: leaders, apart, givesWayTo = [] } of Object.values(groups)) {
    const startsAfter = waitedFor(groups, name, 'start');
    const stopLater = [...leaders, ...waitedFor(groups, name, 'stop').map(({ group }) => group)];
    found.set(name, { ...(found.get(name) ?? NOTHING), startsAfter });
    for (const other of [...stopLater, ...startsAfter.map(({ group }) => group)]) add(other, 'dependants', name);
    for (const other of stopLater) add(other, 'stopFirst', name);
    for (const other of givesWayTo) add(other, 'yielding', name);
    for (const other of apart) {
      add(name, 'apart', other);
      add(other, 'apart', name);
    }
  }
  return found;
});

/** The leased groups in the group's `with`. An everywhere group has no owner, and counts as a need (needs.ts). */
export function leadersOf(state: ClusterState, name: string): readonly string[] {
  const { with: leaders = [] } = state.durable.config?.groups[name] ?? {};
  return leaders.some((leader) => runsEverywhere(state, leader))
    ? leaders.filter((leader) => !runsEverywhere(state, leader))
    : leaders;
}

/** True if the group is about to leave its node for a reason other than preemption. */
export const isLeavingAnyway = memoizedByGroup(false, (state, group, now): boolean => {
  const owner = currentOwner(state, group, now);
  if (owner === undefined || isPinnedToOwner(state, group, now)) return false;
  const config = state.durable.config?.groups[group.name];
  if (config === undefined || group.desired === 'stopped' || !config.on.includes(owner)) return true;
  const node = state.durable.nodes[owner];
  if (node === undefined || node.removed || node.mode === 'standby') return true;
  if (state.volatile.nodes[owner]?.leaving === true || needsMoveOf(state, group) !== undefined) return true;
  if (group.target !== null && group.target.node !== owner) return true;
  return leadersOf(state, group.name).some(
    (leader) => isAway(state, leader, owner, now) || isLeavingAnyway(state, leader, now),
  );
});

/** True if the group runs on another node or nowhere. A group that never had an owner may still start here. */
export function isAway(state: ClusterState, name: string, node: string, now: number): boolean {
  const group = state.durable.groups[name];
  if (group === undefined) return false;
  const owner = currentOwner(state, group, now);
  if (owner !== undefined) return owner !== node;
  return group.lease !== null || group.desired === 'stopped';
}

/** True if a live node serves the whole group and will keep it, ignoring preemption. */
export function isUpAnyway(state: ClusterState, name: string, now: number): boolean {
  const group = state.durable.groups[name];
  if (runsEverywhere(state, name)) return group?.desired === 'started' && servingNodes(state, name, now).length > 0;
  if (group?.lease == null || currentOwner(state, group, now) === undefined) return false;
  const { lease } = group;
  if (group.run?.epoch !== lease.epoch || !isServed(group.run.state) || isIncomplete(state, group, now)) return false;
  if (isGone(state, lease.owner, now)) return false;
  const live = state.volatile.nodes[lease.owner];
  return (live === undefined || live.incarnation === lease.incarnation) && !isLeavingAnyway(state, name, now);
}

export interface Projection {
  /** By group: the node where it stays or will start; several for an everywhere group. Empty if it will not run. */
  readonly places: ReadonlyMap<string, readonly string[]>;
  /** Groups that cannot start because a group in their `after` will not run. */
  readonly heldBack: ReadonlySet<string>;
  /** By yielding group: the nodes on which it runs without a lease and is about to be adopted. */
  readonly adoptedOn: ReadonlyMap<string, readonly string[]>;
}

export function plannedNodes({ places }: Projection, name: string): readonly string[] {
  return places.get(name) ?? [];
}

/** True if both are everywhere groups and `other` lists this node. `after` then refers to the local instance. */
export function isLocalDependency(state: ClusterState, name: string, other: string, node: string): boolean {
  const { everywhere, on = [] } = state.durable.config?.groups[other] ?? {};
  return runsEverywhere(state, name) && everywhere === true && on.includes(node);
}

/** The owner, if presumed to run the group: it reports, has had no time to report, or has a promise, even if it is proven dead. */
export function holderOf(state: ClusterState, group: GroupRecord, now: number): string | undefined {
  const { lease } = group;
  if (lease === null) return undefined;
  if (promisingNodes(state, group, now).length > 0) return lease.owner;
  if (currentOwner(state, group, now) === undefined) return undefined;
  return ownerReports(state, lease, now) || awaitsFirstReport(state, lease.owner, now) ? lease.owner : undefined;
}

/** The node that runs the group and will keep it, ignoring preemption. */
export function steadyNode(state: ClusterState, name: string, now: number): string | undefined {
  const group = state.durable.groups[name];
  return group === undefined || isLeavingAnyway(state, name, now) ? undefined : holderOf(state, group, now);
}

/** The nodes that are in `on` of the group, and of every group that it runs `with`. */
export const sharedNodes = memoized((state, name, now): readonly string[] => {
  const leaders = state.durable.config?.groups[name]?.with ?? [];
  return nodesOf(state, name).filter((node) => leaders.every((one) => sharedNodes(state, one, now).includes(node)));
});
