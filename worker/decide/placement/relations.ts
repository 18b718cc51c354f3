/** How groups depend on each other (`after`, `with`, `apart`): what a group waits for before it may start on any node. */

import type { Config, Order } from '../../../schemas/document/config.ts';
import { waitedFor } from '../../../schemas/document/relations.ts';
import { isServed } from '../../../schemas/words/takeover.ts';
import { runsEverywhere, servingNodes } from '../everywhere/instances.ts';
import { currentOwner } from '../leases/lease.ts';
import { isGone, ownerReports } from '../leases/liveness.ts';
import { isIncomplete } from '../leases/things.ts';
import { computedOnce, memoized } from '../memo.ts';
import { staysAsItIs } from '../operations/pause.ts';
import type { ClusterState, GroupRecord } from '../state.ts';
import { alreadyRunning } from './already-running.ts';
import { displacedBy, yetToGiveWay } from './displacement.ts';
import { wayGiven } from './needs.ts';
import { goingTo, outlookOf } from './outlook.ts';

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

/** Is the group about to leave its node? True before its owner is told so: groups that depend on it are not started any more. */
function isLeaving(state: ClusterState, name: string, now: number): boolean {
  return isLeavingAnyway(state, name, now) || isDisplaced(state, name, now);
}

/** Does it give way to another group, or run with one that does? */
const isDisplaced = memoized(
  (state, name, now): boolean =>
    displacedBy(state, name, now) !== undefined ||
    leadersOf(state, name).some((leader) => isDisplaced(state, leader, now)),
);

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

/** Is the whole group served, by a node that is alive, and is it to stay there? */
export function isUp(state: ClusterState, name: string, now: number): boolean {
  return isUpAnyway(state, name, now) && !isDisplaced(state, name, now);
}

/** The same, leaving aside that another group may need its node. */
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

/** Is the group starting, or about to? One that is up, stopped, on hold, or has no node to go to is not. */
export function isAboutToStart(state: ClusterState, name: string, now: number): boolean {
  const group = state.durable.groups[name];
  const [node] = goingTo(outlookOf(state, now), name);
  if (group === undefined || node === undefined || isUp(state, name, now)) return false;
  if (runsEverywhere(state, name) || currentOwner(state, group, now) !== node || !isHeard(state, group, now))
    return true;
  const run = group.run?.epoch === group.lease?.epoch ? group.run : null;
  return (run === null || run.state === 'starting') && !staysAsItIs(state, group, now);
}

function isHeard(state: ClusterState, group: GroupRecord, now: number): boolean {
  return group.lease !== null && currentOwner(state, group, now) !== undefined && ownerReports(state, group.lease, now);
}

/** Does the group run, with a lease or before its first? Then it has no start that could coincide with another. */
function runsAlready(state: ClusterState, name: string, now: number): boolean {
  const group = state.durable.groups[name];
  const { on = [] } = state.durable.config?.groups[name] ?? {};
  if (group === undefined) return false;
  return isHeard(state, group, now) || on.some((node) => alreadyRunning(state, group, node, now).length > 0);
}

/**
 * @returns the groups that this one still waits for: those it is `after` have to run, those it is `with` need a node. Then those that give way to it
 * have to leave its next node.
 */
export function notReady(state: ClusterState, name: string, now: number): string[] {
  const first = relationsOf(state, name)
    .startsAfter.filter(({ group, optional }) =>
      optional === true
        ? !runsAlready(state, name, now) && isAboutToStart(state, group, now)
        : !isUp(state, group, now),
    )
    .map(({ group }) => group);
  const leaders = leadersOf(state, name).filter((leader) => {
    const group = state.durable.groups[leader];
    return group !== undefined && (currentOwner(state, group, now) === undefined || isLeaving(state, leader, now));
  });
  return first.length + leaders.length === 0 ? yetToGiveWay(state, name, now) : [...new Set([...first, ...leaders])];
}
