/** Which groups have rules with each other, and how each stands by itself: what is known before it is worked out where they are going (outlook.ts). */

import { isServed } from '../../../messages/takeover.ts';
import type { Config, Order } from '../../../schemas/document/config.ts';
import { waitedFor } from '../../../schemas/document/relations.ts';
import { runsEverywhere, servingNodes } from '../instances/instances.ts';
import { currentOwner } from '../leases/lease.ts';
import { isGone, ownerReports, unheardYet } from '../leases/liveness.ts';
import { staysAsItIs } from '../leases/maintenance.ts';
import { isIncomplete } from '../leases/things.ts';
import { promisingNodes } from '../leases/voters.ts';
import { computedOnce, memoized } from '../model/memo.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { wayGiven } from './needs.ts';

/** The groups that depend on a group, and those that may not run beside it. */
interface Relations {
  /** Groups that are `after` it or `with` it. */
  readonly dependants: readonly string[];
  /** Those of them that stop before it when they stop together. */
  readonly stopFirst: readonly string[];
  /** The entries of its own `after` that order starts. */
  readonly startsAfter: readonly Order[];
  /** Whichever of the two has the rule. */
  readonly apart: readonly string[];
  /** Those of `apart` that give way to it. */
  readonly givingWay: readonly string[];
}

const NOTHING: Relations = { dependants: [], stopFirst: [], startsAfter: [], apart: [], givingWay: [] };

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
    for (const other of givesWayTo) add(other, 'givingWay', name);
    for (const other of apart) {
      add(name, 'apart', other);
      add(other, 'apart', name);
    }
  }
  return found;
});

/** The groups on whose node this one runs. One that runs everywhere has no node: it is a need of this one (needs.ts). */
export function leadersOf(state: ClusterState, name: string): readonly string[] {
  const { with: leaders = [] } = state.durable.config?.groups[name] ?? {};
  return leaders.some((leader) => runsEverywhere(state, leader))
    ? leaders.filter((leader) => !runsEverywhere(state, leader))
    : leaders;
}

/** Is it about to leave whether or not another group needs its node? */
export const isLeavingAnyway = memoized((state, name, now): boolean => {
  const group = state.durable.groups[name];
  const owner = group === undefined ? undefined : currentOwner(state, group, now);
  if (group === undefined || owner === undefined || staysAsItIs(state, group, now)) return false;
  const config = state.durable.config?.groups[name];
  if (config === undefined || group.desired === 'stopped' || !config.on.includes(owner)) return true;
  const node = state.durable.nodes[owner];
  if (node === undefined || node.removed || node.mode === 'standby') return true;
  if (state.volatile.nodes[owner]?.leaving === true || wayGiven(state, group) !== undefined) return true;
  if (group.target !== null && group.target.node !== owner) return true;
  return leadersOf(state, name).some(
    (leader) => isAway(state, leader, owner, now) || isLeavingAnyway(state, leader, now),
  );
});

/** Does the group run elsewhere, or nowhere? One that never had an owner may still start here. */
export function isAway(state: ClusterState, name: string, node: string, now: number): boolean {
  const group = state.durable.groups[name];
  if (group === undefined) return false;
  const owner = currentOwner(state, group, now);
  if (owner !== undefined) return owner !== node;
  return group.lease !== null || group.desired === 'stopped';
}

/** Is the whole group served by a living node and to stay there, leaving aside that another group may need that node? */
export function isUpAnyway(state: ClusterState, name: string, now: number): boolean {
  const group = state.durable.groups[name];
  if (runsEverywhere(state, name)) return group?.desired === 'started' && servingNodes(state, name, now).length > 0;
  const lease = group?.lease;
  if (group === undefined || lease === null || lease === undefined || currentOwner(state, group, now) === undefined)
    return false;
  if (group.run?.epoch !== lease.epoch || !isServed(group.run.state) || isIncomplete(state, group, now)) return false;
  const { owner } = lease;
  if (isGone(state, owner, now)) return false;
  const live = state.volatile.nodes[owner];
  return (live === undefined || live.incarnation === lease.incarnation) && !isLeavingAnyway(state, name, now);
}

export interface Outlook {
  /** By group: the node on which it stays or is about to start, or the nodes of one that runs everywhere. Empty: it is not going to run. */
  readonly places: ReadonlyMap<string, readonly string[]>;
  /** Groups that cannot start because one that they are `after` is not going to run. */
  readonly heldBack: ReadonlySet<string>;
  /** By group that gives way: the nodes on which it runs without a lease and is about to get one. */
  readonly takenOver: ReadonlyMap<string, readonly string[]>;
}

export function goingTo({ places }: Outlook, name: string): readonly string[] {
  return places.get(name) ?? [];
}

/** Do both groups run everywhere, the other one on this node too? Then `after` is about its instance on this node. */
export function areBesideEachOther(state: ClusterState, name: string, other: string, node: string): boolean {
  const { everywhere, on = [] } = state.durable.config?.groups[other] ?? {};
  return runsEverywhere(state, name) && everywhere === true && on.includes(node);
}

/** The owner, if it runs the group as far as is known: it reports, has had no time to, or lives on promises. */
export function holderOf(state: ClusterState, group: GroupRecord, now: number): string | undefined {
  const { lease } = group;
  if (lease === null) return undefined;
  if (promisingNodes(state, group, now).length > 0) return lease.owner;
  if (currentOwner(state, group, now) === undefined) return undefined;
  return ownerReports(state, lease, now) || unheardYet(state, lease.owner, now) ? lease.owner : undefined;
}

/** The node that has the group and keeps it, unless another group needs that node. */
export function steadyNode(state: ClusterState, name: string, now: number): string | undefined {
  const group = state.durable.groups[name];
  return group === undefined || isLeavingAnyway(state, name, now) ? undefined : holderOf(state, group, now);
}
