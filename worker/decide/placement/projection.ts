/**
 * The planned placement. `near`, `givesWay` and optional `after` use it, so that the order of claims does not matter.
 *
 * Groups are ranked in order of precedence (precedence.ts), each knowing the nodes of the preceding groups. The plan is
 * not stored and authorizes no grant: the grant conditions check the actual leases.
 */

import { isViolation } from '../../../messages/reasons.ts';
import { hasCode } from '../../../messages/refusals.ts';
import type { Candidate, Reason } from '../../../schemas/api/decisions.ts';
import { INITIAL_PROBE_TIMEOUT_MS } from '../../../schemas/limits.ts';
import { hasBegun, isServedOn, runsEverywhere } from '../instances/instances.ts';
import { coveredElsewhere } from '../leases/exclusive-keys.ts';
import { currentOwner } from '../leases/lease.ts';
import { inForce, maintenance, startBlocker, unmanagedReason } from '../leases/maintenance.ts';
import { memoized, memoizedByGroup } from '../model/memo.ts';
import { nodesOf } from '../model/records.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { alreadyRunning } from './already-running.ts';
import { apartOn, canYield, claimantOf, missingDependencies } from './displacement.ts';
import { precedenceOf } from './precedence.ts';
import {
  holderOf,
  isLocalDependency,
  leadersOf,
  type Projection,
  plannedNodes,
  relationsOf,
  steadyNode,
} from './related.ts';
import { canRunInstance, nodeViolations } from './rules.ts';
import { adoptionBlocker, rankBy } from './scores.ts';

const cachedProjection = memoized((state, _name, now) => project(state, now));

export function projectionOf(state: ClusterState, now: number): Projection {
  return cachedProjection(state, '', now);
}

/** A group may be `after` a group that is placed later. If that gets no node, replan without the dependant. */
function project(state: ClusterState, now: number): Projection {
  const { order } = precedenceOf(state);
  const unplaceable = new Set<string>();
  const adoptedOn = new Map(
    order.map((name) => {
      const { on = [], givesWayTo } = state.durable.config?.groups[name] ?? {};
      return [name, givesWayTo === undefined ? [] : on.filter((node) => isAboutToBeAdopted(state, name, node, now))];
    }),
  );
  for (;;) {
    const projection = { places: new Map<string, readonly string[]>(), heldBack: new Set(unplaceable), adoptedOn };
    const lacks = (name: string, node: string) => lacksPrerequisite(state, name, node, projection, now);
    for (const name of order) {
      const wanted = nextNodes(state, name, projection, now);
      const nodes = wanted.filter(
        (node) => hasStartedOn(state, name, node, now) || !(unplaceable.has(name) || lacks(name, node)),
      );
      if (nodes.length < wanted.length) projection.heldBack.add(name);
      projection.places.set(name, nodes);
    }
    const late = order.find((name) => plannedNodes(projection, name).some((node) => lacks(name, node)));
    if (late === undefined) return projection;
    unplaceable.add(late);
  }
}

/** True if the node has already started the group, so that `after` no longer delays it. */
function hasStartedOn(state: ClusterState, name: string, node: string, now: number): boolean {
  const group = state.durable.groups[name];
  if (group === undefined) return false;
  return runsEverywhere(state, name) ? hasBegun(state, group, node, now) : holderOf(state, group, now) === node;
}

/** Considers only the groups that have been placed so far. */
function lacksPrerequisite(
  state: ClusterState,
  name: string,
  node: string,
  projection: Projection,
  now: number,
): boolean {
  if (hasStartedOn(state, name, node, now)) return false;
  return relationsOf(state, name).startsAfter.some(({ group: other, optional }) => {
    const nodes = projection.places.get(other);
    if (optional === true || nodes === undefined) return false;
    return isLocalDependency(state, name, other, node) ? !nodes.includes(node) : nodes.length === 0;
  });
}

function nextNodes(state: ClusterState, name: string, projection: Projection, now: number): readonly string[] {
  const group = state.durable.groups[name];
  if (group === undefined) return [];
  if (runsEverywhere(state, name)) return nextInstances(state, group, now);
  const steady = steadyNode(state, name, now);
  if (steady !== undefined && !isPreempted(state, group, steady, projection, now)) return [steady];
  const node = nextOwner(state, group, projection, now);
  return node === undefined ? [] : [node];
}

function isPreempted(
  state: ClusterState,
  group: GroupRecord,
  node: string,
  projection: Projection,
  now: number,
): boolean {
  if (claimantOf(state, group.name, node, projection) !== undefined) return canYield(state, group.name, now);
  const goes = (leader: string) =>
    steadyNode(state, leader, now) === node && !plannedNodes(projection, leader).includes(node);
  return leadersOf(state, group.name).some(goes);
}

function nextInstances(state: ClusterState, group: GroupRecord, now: number): string[] {
  if (group.desired === 'stopped') return [];
  const mayStart = (node: string) => inForce(group.pause, now) === null && maintenance(state, node, now) === null;
  return nodesOf(state, group.name).filter(
    (node) => isServedOn(state, group, node, now) || (mayStart(node) && canRunInstance(state, group.name, node, now)),
  );
}

function nextOwner(state: ClusterState, group: GroupRecord, projection: Projection, now: number): string | undefined {
  const node = possibleOwners(state, group, projection, now)[0]?.node;
  return node === undefined || coveredElsewhere(state, group, now, node).length > 0 ? undefined : node;
}

/** The eligible nodes, best first, followed by the nodes that are about to become eligible. */
function possibleOwners(state: ClusterState, group: GroupRecord, projection: Projection, now: number): Candidate[] {
  const isHeld = holderOf(state, group, now) !== undefined;
  // the lease of a paused group outlasts its owner by the length of the pause
  const hasPauseExtension = !isHeld && group.lease?.rest !== undefined && currentOwner(state, group, now) !== undefined;
  const blocker =
    unmanagedReason(state, group, now) ??
    startBlocker(state, group, now) ??
    adoptionBlocker(state, group, now, { projection });
  if (group.desired === 'stopped' || hasPauseExtension || blocker !== undefined) return [];
  return rankBy(state, group, now, { projection, asked: isHeld, exceptOwner: !isHeld }).filter(
    ({ node, eligible, reasons }) =>
      isWithLeaders(state, group.name, node, projection) &&
      (eligible || reasons.filter(isViolation).every((reason) => isTransient(state, group, reason, now))),
  );
}

/** True if the best node is not eligible yet, so that the next owner depends on which node is ready first. */
export const isUndecided = memoizedByGroup(false, (state, group, now): boolean => {
  const projection = projectionOf(state, now);
  if (plannedNodes(projection, group.name).length === 0 || steadyNode(state, group.name, now) !== undefined)
    return false;
  const [best, other] = possibleOwners(state, group, projection, now).toSorted(
    (a, b) => (b.score ?? 0) - (a.score ?? 0),
  );
  return other !== undefined && best?.eligible === false;
});

/** A group may keep its node while an everywhere leader is down there, but starts only where that will be served. */
function isWithLeaders(state: ClusterState, name: string, node: string, projection: Projection): boolean {
  const { with: leaders = [] } = state.durable.config?.groups[name] ?? {};
  return leaders.every((leader) => plannedNodes(projection, leader).includes(node));
}

/** True if the violation clears by itself, or once the `with` groups are on the node. */
function isTransient(state: ClusterState, group: GroupRecord, reason: Reason, now: number): boolean {
  // a node may never report the missing data, so the wait is bounded
  const isEarly = now - Math.max(group.since, state.volatile.startedAt) < INITIAL_PROBE_TIMEOUT_MS;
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

/** True if the group runs on the node without a lease, and nothing blocks a grant to that node. */
function isAboutToBeAdopted(state: ClusterState, name: string, node: string, now: number): boolean {
  const group = state.durable.groups[name];
  if (group === undefined || alreadyRunning(state, group, node, now).length === 0) return false;
  if (group.desired === 'stopped' || startBlocker(state, group, now) !== undefined) return false;
  const isFree = nodeViolations(state, group, node, now).length + apartOn(state, name, node, now).length === 0;
  return isFree && missingDependencies(state, name, node, now).length === 0;
}
