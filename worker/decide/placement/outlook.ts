/**
 * Where groups are going to run. `near`, `givesWay` and an optional `after` go by that, so that their result does not depend on which node claims first.
 *
 * The groups are ranked one after the other (precedence.ts), each with the nodes of those before it. Nothing here is stored, and nothing is granted by it:
 * the conditions of a grant look at the leases themselves.
 */

import { isObjection } from '../../../messages/reasons.ts';
import { hasCode } from '../../../messages/refusals.ts';
import type { Candidate, Reason } from '../../../schemas/api/decisions.ts';
import { FIRST_LOOK_MS } from '../../../schemas/limits.ts';
import { hasBegun, isServedOn, runsEverywhere } from '../instances/instances.ts';
import { currentOwner } from '../leases/lease.ts';
import { handsOff, inForce, maintenance, startBlocker } from '../leases/maintenance.ts';
import { coveredElsewhere } from '../leases/things.ts';
import { memoized } from '../model/memo.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { alreadyRunning } from './already-running.ts';
import { apartOn, canGiveWay, claimantOf, missingFor } from './displacement.ts';
import { precedenceOf } from './precedence.ts';
import { areBesideEachOther, goingTo, holderOf, leadersOf, type Outlook, relationsOf, steadyNode } from './related.ts';
import { isOnItsWay, objectionsOfNode } from './rules.ts';
import { rankBy, runsWhereItMayNot } from './scores.ts';

const outlookBy = memoized((state, _name, now) => foresee(state, now));

export function outlookOf(state: ClusterState, now: number): Outlook {
  return outlookBy(state, '', now);
}

/** A group may be `after` one that chooses later. If that one gets no node, the choice is repeated without the first. */
function foresee(state: ClusterState, now: number): Outlook {
  const { order } = precedenceOf(state);
  const hopeless = new Set<string>();
  const takenOver = new Map(
    order.map((name) => {
      const { on = [], givesWayTo } = state.durable.config?.groups[name] ?? {};
      return [name, givesWayTo === undefined ? [] : on.filter((node) => isAboutToBeTakenOver(state, name, node, now))];
    }),
  );
  for (;;) {
    const outlook = { places: new Map<string, readonly string[]>(), heldBack: new Set(hopeless), takenOver };
    const lacks = (name: string, node: string) => lacksPrerequisite(state, name, node, outlook, now);
    for (const name of order) {
      const wanted = nextNodes(state, name, outlook, now);
      const nodes = wanted.filter(
        (node) => hasIt(state, name, node, now) || !(hopeless.has(name) || lacks(name, node)),
      );
      if (nodes.length < wanted.length) outlook.heldBack.add(name);
      outlook.places.set(name, nodes);
    }
    const late = order.find((name) => goingTo(outlook, name).some((node) => lacks(name, node)));
    if (late === undefined) return outlook;
    hopeless.add(late);
  }
}

/** Has the node started the group already, so that `after` holds it up no more? */
function hasIt(state: ClusterState, name: string, node: string, now: number): boolean {
  const group = state.durable.groups[name];
  if (group === undefined) return false;
  return runsEverywhere(state, name) ? hasBegun(state, group, node, now) : holderOf(state, group, now) === node;
}

/** Of the groups that have chosen so far. */
function lacksPrerequisite(state: ClusterState, name: string, node: string, outlook: Outlook, now: number): boolean {
  if (hasIt(state, name, node, now)) return false;
  return relationsOf(state, name).startsAfter.some(({ group: other, optional }) => {
    const nodes = outlook.places.get(other);
    if (optional === true || nodes === undefined) return false;
    return areBesideEachOther(state, name, other, node) ? !nodes.includes(node) : nodes.length === 0;
  });
}

function nextNodes(state: ClusterState, name: string, outlook: Outlook, now: number): readonly string[] {
  const group = state.durable.groups[name];
  if (group === undefined) return [];
  if (runsEverywhere(state, name)) return nextInstances(state, group, now);
  const steady = steadyNode(state, name, now);
  if (steady !== undefined && !isPushedOff(state, group, steady, outlook, now)) return [steady];
  const node = nextOwner(state, group, outlook, now);
  return node === undefined ? [] : [node];
}

function isPushedOff(state: ClusterState, group: GroupRecord, node: string, outlook: Outlook, now: number): boolean {
  if (claimantOf(state, group.name, node, outlook) !== undefined) return canGiveWay(state, group.name, now);
  const goes = (leader: string) => steadyNode(state, leader, now) === node && !goingTo(outlook, leader).includes(node);
  return leadersOf(state, group.name).some(goes);
}

function nextInstances(state: ClusterState, group: GroupRecord, now: number): string[] {
  if (group.desired === 'stopped') return [];
  const mayStart = (node: string) => inForce(group.pause, now) === null && maintenance(state, node, now) === null;
  return (state.durable.config?.groups[group.name]?.on ?? []).filter(
    (node) => isServedOn(state, group, node, now) || (mayStart(node) && isOnItsWay(state, group.name, node, now)),
  );
}

function nextOwner(state: ClusterState, group: GroupRecord, outlook: Outlook, now: number): string | undefined {
  const node = possibleOwners(state, group, outlook, now)[0]?.node;
  return node === undefined || coveredElsewhere(state, group, now, node).length > 0 ? undefined : node;
}

/** The nodes that can take the group, best first, and behind them those that will be able to in a moment. */
function possibleOwners(state: ClusterState, group: GroupRecord, outlook: Outlook, now: number): Candidate[] {
  const inOrder = holderOf(state, group, now) !== undefined;
  // the lease of a paused group outlasts its owner by the length of the pause
  const rests = !inOrder && group.lease?.rest !== undefined && currentOwner(state, group, now) !== undefined;
  const blocker =
    handsOff(state, group, now) ?? startBlocker(state, group, now) ?? runsWhereItMayNot(state, group, now, { outlook });
  if (group.desired === 'stopped' || rests || blocker !== undefined) return [];
  return rankBy(state, group, now, { outlook, asked: inOrder, exceptOwner: !inOrder }).filter(
    ({ node, eligible, reasons }) =>
      isWithLeaders(state, group.name, node, outlook) &&
      (eligible || reasons.filter(isObjection).every((reason) => passes(state, group, reason, now))),
  );
}

/** Does the next node of the group depend on which one is ready first, because its best one is not yet? */
export const isUndecided = memoized((state, name, now): boolean => {
  const group = state.durable.groups[name];
  const outlook = outlookOf(state, now);
  if (group === undefined || goingTo(outlook, name).length === 0 || steadyNode(state, name, now) !== undefined)
    return false;
  const [best, other] = possibleOwners(state, group, outlook, now).toSorted((a, b) => (b.score ?? 0) - (a.score ?? 0));
  return other !== undefined && best?.eligible === false;
});

/** A group may keep its node while one that runs everywhere is down there, but it starts only where that is going to be served. */
function isWithLeaders(state: ClusterState, name: string, node: string, outlook: Outlook): boolean {
  const { with: leaders = [] } = state.durable.config?.groups[name] ?? {};
  return leaders.every((leader) => goingTo(outlook, leader).includes(node));
}

/** Does the objection go away by itself, once the groups of `with` are on the node? */
function passes(state: ClusterState, group: GroupRecord, reason: Reason, now: number): boolean {
  // a node may never say what it has left out so far, and nobody is to wait for that for ever
  const isEarly = now - Math.max(group.since, state.volatile.startedAt) < FIRST_LOOK_MS;
  switch (reason.rule) {
    case 'not-with':
    case 'unheard':
    case 'quarantine':
      return true;
    case 'outdated-config':
    case 'epochs-unreported':
    case 'copy-unknown':
      return isEarly;
    case 'refuses':
      return hasCode(reason, 'needs-unknown') ? isEarly : hasCode(reason, 'companion-down');
    default:
      return false;
  }
}

/** Does the group run there without a lease, and does nothing keep the node from getting one? */
function isAboutToBeTakenOver(state: ClusterState, name: string, node: string, now: number): boolean {
  const group = state.durable.groups[name];
  if (group === undefined || alreadyRunning(state, group, node, now).length === 0) return false;
  if (group.desired === 'stopped' || startBlocker(state, group, now) !== undefined) return false;
  const isFree = objectionsOfNode(state, group, node, now).length + apartOn(state, name, node, now).length === 0;
  return isFree && missingFor(state, name, node, now).length === 0;
}
