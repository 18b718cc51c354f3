/** F5: the nodes that groups wait for, and whether and when each may be switched off. */
import type { FenceBlocker } from '../../../schemas/api/power.ts';
import { FENCES_POWER } from '../../../schemas/wire/capabilities.ts';
import { FENCE_TIMEOUT_MS } from '../../../schemas/wire/power.ts';
import { groupsOn, runsEverywhere } from '../instances/instances.ts';
import { currentOwner, ownedGroups, ownerNamed } from '../leases/lease.ts';
import { isGone, liveNode, lostSince } from '../leases/liveness.ts';
import { maintenance, startBlocker, unmanagedReason } from '../leases/maintenance.ts';
import {
  deviceMayActUntil,
  orderValidUntil,
  reconnectMs,
  stopFailedAt,
  unfencedNodes,
  usesFencing,
} from '../leases/power-off.ts';
import { earlierOwnerNames, promisingNodes } from '../leases/voters.ts';
import { databasesOf, primaryOf } from '../model/databases.ts';
import { memoized } from '../model/memo.ts';
import { allGroups, membersOf, nodesOf, supports } from '../model/records.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { chosen } from '../placement/ranking.ts';
import { leadersOf } from '../placement/relations.ts';
import { nodeViolations } from '../placement/rules.ts';
import { withProofOfDeath } from '../reconcile/death.ts';
import { successors, waitsOf } from '../reconcile/grant-conditions.ts';
import { executorsOf, isVerified, powerOf, unfenceable } from './devices.ts';

export const MAX_ATTEMPTS = 3;
const RETRY_MS = 10_000;
/** The agent retries a failed stop meanwhile. */
const STOP_FAILED_MS = 10_000;
/** A resource that can be stopped nowhere would otherwise get the nodes switched off in turn, without end. */
const REPEAT_MS = 3_600_000;
/** The time that nodes get to return if most of them were lost or have booted, as after a blackout. */
const MASS_LOSS_MS = 60_000;

export interface Demand {
  readonly node: string;
  readonly cause: 'lost' | 'stop-failed';
  /** The groups that wait for the proof that the node is off. */
  readonly groups: readonly GroupRecord[];
}

export type FencePlan = { readonly blocker: FenceBlocker } | { readonly via: string; readonly notBefore: number };

const demands = memoized((state, _all, now): readonly Demand[] => {
  const hasDevices = Object.values(state.durable.nodes).some(({ power }) => power !== undefined);
  if (!hasDevices && !usesFencing(state)) return [];
  const waits = allGroups(state).flatMap((group) => {
    const isConcerned = hasDevices || unfencedNodes(state, group).length > 0;
    return isConcerned ? awaitedNodes(state, group, now).map((node) => ({ node, group })) : [];
  });
  return [...Map.groupBy(waits, ({ node }) => node)].map(([node, own]) => {
    const groups = own.map(({ group }) => group);
    const hasFailedStop = groups.some(
      (group) => group.lease?.owner === node && stopFailedAt(state, group) !== undefined,
    );
    return { node, groups, cause: hasFailedStop ? 'stop-failed' : 'lost' };
  });
});

export const demandsOf = (state: ClusterState, now: number) => demands(state, '', now);

/** The nodes for which the group would otherwise need `confirm-dead`. */
function awaitedNodes(state: ClusterState, group: GroupRecord, now: number): string[] {
  const isWanted = group.desired === 'started' && state.durable.config?.groups[group.name] !== undefined;
  if (!isWanted || runsEverywhere(state, group.name) || currentOwner(state, group, now) !== undefined) return [];
  const unfenced = unfencedNodes(state, group);
  const members = membersOf(state).filter((node) => state.durable.nodes[node]?.declaredDead === null);
  const stuck = stopFailedAt(state, group) === undefined ? undefined : group.lease?.owner;
  const lost = members.filter((node) => isGone(state, node, now)); // mutant: target-lost
  const alone = lost.length === 0 ? [] : mayRunAlone(state, group, now);
  return members.filter((node) => node === stuck || (lost.includes(node) && [...unfenced, ...alone].includes(node)));
}

/** The owners that may still run the group, if that keeps every node from taking over (A3, C3, C6). */
function mayRunAlone(state: ClusterState, group: GroupRecord, now: number): string[] {
  const candidates = successors(state, group, now);
  if (chosen(candidates) !== undefined) return [];
  const { lease } = group;
  const owners = [...(lease?.provenDeadAt === null ? [lease.owner] : []), ...earlierOwnerNames(lease)];
  return candidates
    .flatMap(({ node, reasons }) => (lostSince(state, node, now) === undefined ? reasons : []))
    .flatMap((reason) => (reason.rule === 'not-voter' ? owners : (reason.rule === 'refuses' && reason.abstains) || []));
}

const leasedTo = ({ durable }: ClusterState, node: string) =>
  Object.values(durable.groups).filter(({ lease }) => lease?.owner === node && !lease.released);

/** True if a reporting node has contact with this one, or has yet to report whether it does. */
export function isInPeerContact(state: ClusterState, node: string, now: number): boolean {
  const hasContact = (peer: string) =>
    liveNode(state, peer)?.contacts?.includes(node) ?? supports(state.durable.nodes[peer], FENCES_POWER);
  return (
    membersOf(state).some((peer) => peer !== node && lostSince(state, peer, now) === undefined && hasContact(peer)) ||
    // older agents report only their promises
    leasedTo(state, node).some((group) => promisingNodes(state, group, now).length > 0)
  );
}

/** A blocker that also withdraws an open order. */
export function vetoOf(state: ClusterState, { node, cause }: Demand, now: number): FenceBlocker | undefined {
  const problem = unfenceable(state, node);
  if (problem !== undefined) return problem;
  if (isUnmanaged(state, node, now)) return 'unmanaged'; // mutant: power/unmanaged
  if (state.durable.restored !== null) return 'restored'; // mutant: power/restored
  if (mayLoseWrites(state, node, now)) return 'newer-writes'; // mutant: power/newer-writes
  if (cause === 'stop-failed') return undefined;
  if (state.durable.nodes[node]?.slot !== undefined) return 'unmanaged';
  if (isInPeerContact(state, node, now) || isRejected(state, node, now)) return 'in-contact'; // mutant: contact-withdraws
  return ownedGroups(state, node, now).length > 0 ? 'delayed' : undefined;
}

/** True if the node reports but counts as lost, as a new incarnation does until the old one's leases have expired. */
export function isRejected(state: ClusterState, node: string, now: number): boolean {
  return now < (state.volatile.rejectedAt?.[node] ?? 0) + reconnectMs(state); // mutant: target-lost/rejected
}

function isUnmanaged(state: ClusterState, node: string, now: number): boolean {
  if (maintenance(state, node, now) !== null) return true;
  const leased = leasedTo(state, node);
  const instances = groupsOn(state, node).flatMap((name) => state.durable.groups[name] ?? []);
  return (
    [...leased, ...instances].some((group) => unmanagedReason(state, group, now) !== undefined) ||
    // O6: it has not learned that a pause is over
    ownedGroups(state, node, now).some(({ lease }) => lease?.rest !== undefined)
  );
}

export function planOf(state: ClusterState, demand: Demand, now: number): FencePlan {
  const { node, cause } = demand;
  const { failures, order } = powerOf(state, node);
  const veto = vetoOf(state, demand, now);
  if (veto !== undefined) return { blocker: veto };
  if (!hasSuccessor(state, demand, now)) return { blocker: 'no-successor' }; // mutant: power/successor
  const isRepeated = order?.cause === 'stop-failed' && order.phase === 'proven' && now < order.since + REPEAT_MS;
  if (cause === 'stop-failed' && isRepeated) return { blocker: 'repeated' }; // mutant: power/repeated
  // no recovery of the device would follow an executor's failure
  const mayRetry = order?.failure === 'executor-lost' && now >= order.since + FENCE_TIMEOUT_MS;
  if (failures >= MAX_ATTEMPTS && !mayRetry) return { blocker: 'attempts-exhausted' }; // mutant: power/attempts
  const executors = executorsOf(state, node, now).filter((one) => isVerified(state, node, one));
  const via = executors[failures % executors.length];
  return via === undefined ? { blocker: 'no-executor' } : { via, notBefore: earliestOrder(state, demand, via, now) };
}

/** True if the node is an asynchronous primary that may still take writes. A proof would let a standby discard them. */
function mayLoseWrites(state: ClusterState, node: string, now: number): boolean {
  return leasedTo(state, node).some(
    (group) =>
      databasesOf(state, group.name).some(({ roles }) => primaryOf(roles) === node && !roles.promotion?.synchronous) &&
      (currentOwner(state, group, now) === node ||
        stopFailedAt(state, group) !== undefined ||
        group.orphanedOn?.includes(node) ||
        mayRunAlone(state, group, now).includes(node)),
  );
}

/** True if one of the groups could start once the awaited nodes are proven off. */
export function hasSuccessor(before: ClusterState, { groups }: Demand, now: number): boolean {
  const state = demandsOf(before, now)
    .filter(({ node }) => unfenceable(before, node) === undefined)
    .reduce((sum, { node }) => withFencedNode(sum, node, powerOf(sum, node).incarnations, now), before);
  // a dependency that runs on the fenced node fails over first
  const failsOver = (name: string) => ownerNamed(before, name, now) !== ownerNamed(state, name, now);
  const known = new Map<string, string | undefined>();
  const successorOf = (name: string): string | undefined => {
    const group = state.durable.groups[name];
    if (group === undefined || known.has(name) || startBlocker(state, group, now)) return known.get(name);
    known.set(name, undefined);
    const leader = leadersOf(state, name).find(failsOver);
    const node = leader === undefined ? chosen(successors(state, group, now)) : successorOf(leader);
    if (node === undefined || unfencedNodes(state, group, node).length > 0) return undefined;
    if (leader && (!nodesOf(state, name).includes(node) || nodeViolations(state, group, node, now).length > 0))
      return undefined;
    if (waitsOf(state, name, now, node).every((wait) => failsOver(wait.group) && successorOf(wait.group)))
      known.set(name, node);
    return known.get(name);
  };
  return groups.some(({ name }) => successorOf(name) !== undefined);
}

function withFencedNode(state: ClusterState, node: string, incarnations: readonly string[], now: number): ClusterState {
  const record = state.durable.nodes[node];
  return record === undefined ? state : withProofOfDeath(state, record, { incarnations }, now).state;
}

function earliestOrder(state: ClusterState, { node, groups }: Demand, via: string, now: number): number {
  const { order, failures } = powerOf(state, node);
  const reachableSince = liveNode(state, via)?.firstSeenAt ?? now;
  return Math.max(
    state.volatile.doubtUntil,
    ordersValidUntil(state), // mutant: one-order
    reachableSince + reconnectMs(state), // mutant: power/reconnect
    majorityLostAt(state, reachableSince, now) + MASS_LOSS_MS, // mutant: power/mass-loss
    deviceMayActUntil(state, via), // mutant: off-in-time
    order !== undefined && failures > 0 ? order.since + RETRY_MS : 0,
    ...groups.map((group) => (stopFailedAt(state, group) ?? 0) + STOP_FAILED_MS),
  );
}

export const ordersValidUntil = (state: ClusterState): number =>
  Math.max(...Object.keys(state.durable.nodes).map((node) => orderValidUntil(state, node)));

/** The latest time since which most nodes have been lost or have booted. A loss counts from the end of an outage. */
function majorityLostAt(state: ClusterState, reachableSince: number, now: number): number {
  const times = membersOf(state).map((node) => {
    const { lastSeenAt = 0, sentMs: uptimeMs = 0 } = state.volatile.nodes[node] ?? {};
    if (lostSince(state, node, now) !== undefined) return Math.max(lastSeenAt, reachableSince);
    return uptimeMs === 0 ? 0 : lastSeenAt - uptimeMs;
  });
  return times.toSorted((a, b) => b - a)[Math.floor(times.length / 2)] ?? 0;
}
