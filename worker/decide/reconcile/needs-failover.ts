/**
 * An owner that does not meet the needs of its group releases it once an eligible node meets them. The decision needs
 * no write, so the reply to the triggering report already carries the release order. After such a move a successor must
 * have met the needs for a hold-down time that grows with each move, so that flapping needs do not bounce the group.
 */
import { NEEDS_FORGET_MS, NEEDS_STEADY_MS } from '../../../schemas/limits.ts';
import { coveredElsewhere } from '../leases/exclusive-keys.ts';
import { staleDataBlocker } from '../leases/history.ts';
import { currentOwner } from '../leases/lease.ts';
import { ownerReports } from '../leases/liveness.ts';
import { isPinnedToOwner } from '../leases/maintenance.ts';
import type { Effect, Outcome } from '../model/events.ts';
import { withVolatile } from '../model/records.ts';
import type { ClusterState, GroupRecord, Volatile } from '../model/state.ts';
import { groupsWithNeeds, needsMoveOf, needsStatusOf, unmetText } from '../placement/needs.ts';
import { rank } from '../placement/ranking.ts';
import { notReady } from '../placement/relations.ts';

export interface Replacement {
  readonly node: string;
  /** When the node's hold-down time ends. */
  readonly from: number;
  /** The owner's unmet needs, as text. */
  readonly why: string;
  /** The owner meets the needs until the group has left, so this move does not count as flapping. */
  readonly foreseen: boolean;
}

/** The hold-down time after so many moves. Zero for the first: a group that follows a leader must not lag. */
export function holdDownMs(moves: number): number {
  return moves === 0 ? 0 : Math.min(NEEDS_STEADY_MS * 2 ** (moves - 1), NEEDS_FORGET_MS); // mutant: needs/hold-down
}

/** The number of recent moves of the group over unmet needs. */
export function recentMoves({ volatile }: ClusterState, group: string, now: number): number {
  const last = volatile.yields[group];
  return last !== undefined && last.at <= now && now - last.at < NEEDS_FORGET_MS ? last.count : 0;
}

/** @returns the node to replace the owner; undefined if the owner meets the needs, or no other node is eligible. */
export function replacement(state: ClusterState, group: GroupRecord, now: number): Replacement | undefined {
  const owner = currentOwner(state, group, now);
  if (owner === undefined || group.lease === null) return undefined;
  const ownerStatus = needsStatusOf(state, group.name, owner);
  // if the owner's last probe passed, await the next: a shared gateway does not return on all nodes at once
  if (ownerStatus.is !== 'unfit' || ownerStatus.wavers === true) return undefined; // mutant: needs/repairs
  if (!ownerReports(state, group.lease, now) || isPinnedToOwner(state, group, now)) return undefined;
  // the successor must be able to get its grant at once
  if (staleDataBlocker(state, now) !== undefined) return undefined;
  if (group.desired === 'stopped' || notReady(state, group.name, now).length > 0) return undefined;
  const foreseen = ownerStatus.foreseen === true;
  // leader election is external and does not flap by itself, so it needs no hold-down
  const wait =
    foreseen || ownerStatus.unmet.some(({ code }) => code === 'not-leader')
      ? 0
      : holdDownMs(recentMoves(state, group.name, now));
  const why = unmetText(ownerStatus.unmet);
  const candidates = rank(state, group, now).flatMap(({ node, eligible }) => {
    const found = needsStatusOf(state, group.name, node);
    // a need that is about to fail there too, such as a shared gateway, would only bounce the group
    if (!eligible || node === owner || found.is !== 'fit' || found.wavers === true) return []; // mutant: needs/doubt
    if (coveredElsewhere(state, group, now, node).length > 0) return [];
    return [{ node, from: found.since + wait, why, foreseen }];
  });
  return candidates.find(({ from }) => from <= now) ?? candidates.toSorted((a, b) => a.from - b.from)[0];
}

/**
 * Decides which owners must release their group now.
 * @param reporter the node whose report is being handled. It gets a reply, so it need not be woken.
 */
export function failOverForNeeds(before: ClusterState, now: number, reporter?: string): Outcome {
  const { yields } = before.volatile;
  const changed: Record<string, Volatile['yields'][string]> = {};
  const effects: Effect[] = [];
  for (const group of Object.values(before.durable.groups)) {
    const { lease, name } = group;
    const known = yields[name];
    if (lease === null || lease.released) continue;
    if (needsMoveOf(before, group) !== undefined) {
      // a pause began before the release: re-evaluate when it ends
      if (known !== undefined && isPinnedToOwner(before, group, now)) changed[name] = { ...known, epoch: 0 };
      continue;
    }
    const next = replacement(before, group, now);
    if (next === undefined || next.from > now) continue;
    const { node: to, why, foreseen } = next;
    const count = recentMoves(before, name, now) + (foreseen ? 0 : 1);
    changed[name] = { epoch: lease.epoch, from: lease.owner, to, why, at: now, count, foreseen };
    if (lease.owner !== reporter) effects.push({ kind: 'nudge', node: lease.owner });
  }
  if (Object.keys(changed).length === 0) return { state: before, effects };
  return { state: withVolatile(before, { yields: { ...yields, ...changed } }), effects };
}

/** @returns when the hold-down times end, ms of the coordinator's clock. */
export function holdDownTimes(state: ClusterState, now: number): number[] {
  return groupsWithNeeds(state).flatMap(({ name }) => {
    const group = state.durable.groups[name];
    if (group === undefined || needsMoveOf(state, group) !== undefined) return [];
    return replacement(state, group, now)?.from ?? [];
  });
}
