/**
 * `apart` with `givesWay`. The named group, the claimant, ranks a node as if the other one were not there, and is granted it only after that one has
 * released it. The one that gives way leaves the node that the claimant is going to (outlook.ts), and does not start there.
 */

import type { Reason } from '../../../schemas/api/decisions.ts';
import { namesText } from '../../../schemas/phrases.ts';
import { currentOwner, ownerNamed } from '../leases/lease.ts';
import { ownerReports, unheardYet } from '../leases/liveness.ts';
import { staysAsItIs } from '../leases/maintenance.ts';
import { memoized } from '../model/memo.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { alreadyRunning } from './already-running.ts';
import { choosesBefore } from './precedence.ts';
import { goingTo, isUpAnyway, leadersOf, type Outlook, relationsOf } from './related.ts';

/** For a node on which nothing has to give way: more than the order of `on`, less than a copy or `prefer`. */
const FREE = 25;

/** The groups that this one is kept apart from and whose lease is on the node. No grant goes there until they are gone, whoever gives way. */
export function apartOn(state: ClusterState, name: string, node: string, now: number): string[] {
  return relationsOf(state, name).apart.filter((other) => ownerNamed(state, other, now) === node);
}

/** What `apart` has against the node. */
export function objectionsByApart(
  state: ClusterState,
  group: GroupRecord,
  node: string,
  now: number,
  outlook: Outlook,
): Reason[] {
  const { apart, givingWay } = relationsOf(state, group.name);
  if (apart.length === 0) return [];
  const { givesWayTo = [] } = state.durable.config?.groups[group.name] ?? {};
  // a start that has failed there may well fail again: nothing is stopped for another try, unless an operator asks
  // mutant: gives-way/retries
  const mayDisplace =
    !outlook.heldBack.has(group.name) && (group.failures[node] === undefined || group.target?.node === node);
  const leaves = (other: string) =>
    mayDisplace &&
    givingWay.includes(other) &&
    choosesBefore(state, group.name, other) &&
    canGiveWay(state, other, now);
  const staying = apartOn(state, group.name, node, now).filter((other) => !leaves(other));
  // what runs there without a lease is taken over first, and then leaves in order
  const isFound = alreadyRunning(state, group, node, now).length > 0;
  const coming = isFound ? undefined : claimantOf(state, group.name, node, outlook);
  return [...new Set([...staying, ...(coming === undefined ? [] : [coming])])].map((other) => ({
    rule: 'not-apart',
    group: other,
    ...(givesWayTo.includes(other) ? { givesWay: staying.includes(other) ? 'runs' : 'comes' } : {}),
  }));
}

/** The group to which this one gives way and which is going to run on the node. */
export function claimantOf(state: ClusterState, name: string, node: string, outlook: Outlook): string | undefined {
  const { givesWayTo = [] } = state.durable.config?.groups[name] ?? {};
  return givesWayTo.find((other) => choosesBefore(state, other, name) && goingTo(outlook, other).includes(node));
}

/** Would its owner stop it when told to? Not while it is to be left alone, or something that runs with it is. */
export const canGiveWay = memoized((state, name, now): boolean => {
  const group = state.durable.groups[name];
  if (group?.lease == null || currentOwner(state, group, now) === undefined) return true;
  const { owner } = group.lease;
  // a coordinator that has just started must not give up a move because the owner has had no time to report
  const isThere = ownerReports(state, group.lease, now) || unheardYet(state, owner, now);
  if (!isThere || staysAsItIs(state, group, now)) return false;
  return relationsOf(state, name).dependants.every(
    (other) =>
      !leadersOf(state, other).includes(name) ||
      ownerNamed(state, other, now) !== owner ||
      canGiveWay(state, other, now),
  );
});

/** The groups that give way to this one and are on the node. */
export function inTheWayOn(state: ClusterState, name: string, node: string, now: number, outlook: Outlook): string[] {
  return relationsOf(state, name).givingWay.filter(
    (other) => ownerNamed(state, other, now) === node || outlook.takenOver.get(other)?.includes(node) === true,
  );
}

/** The groups of `after` that are not up, and those of `with` that do not have the node. */
export function missingFor(state: ClusterState, name: string, node: string, now: number): string[] {
  const first = relationsOf(state, name).startsAfter.flatMap(({ group, optional }) => (optional ? [] : [group]));
  return [
    ...first.filter((other) => !isUpAnyway(state, other, now)),
    ...leadersOf(state, name).filter((leader) => ownerNamed(state, leader, now) !== node),
  ];
}

/**
 * What speaks for the node of a group to which others give way. A free node is better than an occupied one only where `on` ranks nothing: it names every
 * node in the order of `nodes`, as when it is left out, and no `failback` goes by it.
 */
export function inFavourByWay(
  state: ClusterState,
  name: string,
  node: string,
  now: number,
  outlook: Outlook,
): Reason[] {
  if (relationsOf(state, name).givingWay.length === 0) return [];
  const displaces = inTheWayOn(state, name, node, now, outlook);
  if (displaces.length > 0) {
    const entry = `${namesText(displaces)} ${displaces.length === 1 ? 'gives' : 'give'} way`;
    return displaces.every((other) => canGiveWay(state, other, now))
      ? [{ rule: 'prefer', entry, displaces, weight: 0 }]
      : [];
  }
  const { nodes = [], groups = {} } = state.durable.config ?? {};
  const isUnranked = groups[name]?.failbackMs === null && groups[name].on.join() === nodes.join();
  return isUnranked ? [{ rule: 'prefer', entry: 'nothing has to give way there', weight: FREE }] : [];
}
