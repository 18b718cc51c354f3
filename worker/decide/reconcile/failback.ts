/** `failback`: a group moves to its preferred node once that node has been eligible for long enough. */

import { isAtWork } from '../../../messages/operations.ts';
import type { Candidate } from '../../../schemas/api/decisions.ts';
import { runsEverywhere, servingNodes } from '../instances/instances.ts';
import { currentOwner } from '../leases/lease.ts';
import { unmanagedReason } from '../leases/maintenance.ts';
import type { Effect, Outcome } from '../model/events.ts';
import { event } from '../model/outcome.ts';
import { haveSameEntries, withGroup, withOperation, withVolatile } from '../model/records.ts';
import type { ClusterState, GroupRecord, Volatile } from '../model/state.ts';
import { projectionOf } from '../placement/projection.ts';
import { preferenceScore, rank } from '../placement/ranking.ts';
import { plannedNodes } from '../placement/related.ts';
import { isUp, notReady } from '../placement/relations.ts';
import { closesNearCycle } from '../placement/rules.ts';
import { holdDownMs, recentMoves } from './needs-failover.ts';
import { reasonToLeave } from './release.ts';

/** Moves the groups whose failback delay has elapsed. A restart of the coordinator resets the delay. */
export function failBack(before: ClusterState, now: number): Outcome {
  let state = before;
  const effects: Effect[] = [];
  const better: Record<string, Volatile['better'][string]> = {};
  for (const config of Object.values(before.durable.config?.groups ?? {})) {
    const group = before.durable.groups[config.name];
    if (config.failbackMs === null || group === undefined) continue;
    // `state` includes the moves begun in this loop: two groups that are `near` each other must not swap nodes
    const node = betterNode(state, group, now);
    if (node === undefined) continue;
    const known = before.volatile.better[config.name];
    const since = known?.node === node ? Math.min(known.since, now) : now;
    const afterMs = waitMs(before, config.name, config.failbackMs, now);
    if (now - since < afterMs) {
      better[config.name] = known?.node === node && known.since === since ? known : { node, since };
      continue;
    }
    const moved = moveBack(state, group, node, afterMs, now);
    state = moved.state;
    effects.push(...moved.effects);
  }
  return { state: haveSameEntries(better, before.volatile.better) ? state : withVolatile(state, { better }), effects };
}

/** @returns when the next group is due, ms of the coordinator's clock. */
export function failBackTimes(state: ClusterState, now: number): number[] {
  return Object.entries(state.volatile.better).flatMap(([name, { since }]) => {
    const failbackMs = state.durable.config?.groups[name]?.failbackMs ?? null;
    return failbackMs === null ? [] : [since + waitMs(state, name, failbackMs, now)];
  });
}

/** The delay grows after recent moves over unmet needs, because the needs may be flapping on the preferred node. */
function waitMs(state: ClusterState, name: string, failbackMs: number, now: number): number {
  return Math.max(failbackMs, holdDownMs(recentMoves(state, name, now)));
}

/** @returns the node that the group prefers to its owner; undefined if there is none, or it must not move now. */
export function betterNode(state: ClusterState, group: GroupRecord, now: number): string | undefined {
  const owner = currentOwner(state, group, now);
  if (owner === undefined || group.target !== null || unmanagedReason(state, group, now) !== undefined)
    return undefined;
  // mutant: near/up-first
  if (isDrilled(state, group.name) || awaitsNeighbour(state, group.name, now)) return undefined;
  if (state.durable.restored !== null || !isUp(state, group.name, now)) return undefined;
  if (notReady(state, group.name, now).length > 0 || reasonToLeave(state, group.name, now) !== undefined)
    return undefined;
  const candidates = rank(state, group, now);
  const mine = candidates.find(({ node }) => node === owner);
  const others = candidates.filter(
    ({ node, eligible }) => eligible && node !== owner && group.failures[node] === undefined,
  );
  if (mine === undefined) return undefined;
  const pull = ({ reasons }: Candidate) =>
    preferenceScore({ reasons: reasons.filter((reason) => !closesNearCycle(state, group.name, reason)) });
  const better = others.filter((one) => preferenceScore(one) > preferenceScore(mine) && pull(one) > pull(mine));
  return better.toSorted((a, b) => preferenceScore(b) - preferenceScore(a))[0]?.node;
}

/** True if a `near` group is starting or moving. Failback waits, as that start may need this group where it is. */
function awaitsNeighbour(state: ClusterState, name: string, now: number): boolean {
  return (state.durable.config?.groups[name]?.near ?? []).some(({ group }) => {
    const isUpOn = (node: string) =>
      runsEverywhere(state, group) ? servingNodes(state, group, now).includes(node) : isUp(state, group, now);
    return !plannedNodes(projectionOf(state, now), group).every(isUpOn);
  });
}

/** A drill moves the group back itself. */
function isDrilled({ durable }: ClusterState, name: string): boolean {
  return Object.values(durable.operations).some(
    (one) => one.group === name && one.roundTrip !== undefined && isAtWork(one),
  );
}

function moveBack(before: ClusterState, group: GroupRecord, node: string, afterMs: number, now: number): Outcome {
  const epoch = group.lease?.epoch ?? 0;
  const owner = group.lease?.owner ?? 'nowhere';
  // the same id in every instance
  const id = `failback-${group.name}-${epoch}`;
  const moving = withGroup(before, { ...group, target: { node, operation: id, aboveEpoch: epoch } });
  const progress = `waiting for ${owner} to stop and release`;
  return {
    state: withOperation(moving, { id, kind: 'move', group: group.name, node, progress }, now),
    effects: [event(now, 'group.move-requested/failback', { group: group.name, node, from: owner, afterMs })],
  };
}
