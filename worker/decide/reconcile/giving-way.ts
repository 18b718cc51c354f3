/**
 * An owner that does not meet the needs of its group gives it back in order when another node can take it and meets them. That is decided in memory alone, so
 * the answer to the report that told of it has the order already. After such a move a node that met the needs only a moment ago waits, longer after each: a
 * condition that comes and goes on two nodes does not send the group to and fro.
 */
import { NEEDS_FORGET_MS, NEEDS_STEADY_MS } from '../../../schemas/limits.ts';
import { oldDataBlocker } from '../leases/history.ts';
import { currentOwner } from '../leases/lease.ts';
import { ownerReports } from '../leases/liveness.ts';
import { staysAsItIs } from '../leases/maintenance.ts';
import { coveredElsewhere } from '../leases/things.ts';
import type { Effect, Outcome } from '../model/events.ts';
import { withVolatile } from '../model/records.ts';
import type { ClusterState, GroupRecord, Volatile } from '../model/state.ts';
import { fitness, groupsWithNeeds, unmetText, wayGiven } from '../placement/needs.ts';
import { rank } from '../placement/ranking.ts';
import { notReady } from '../placement/relations.ts';

export interface Replacement {
  readonly node: string;
  /** When it will have met the needs for long enough. */
  readonly from: number;
  /** What the owner does not meet, in words. */
  readonly why: string;
  /** The owner is served until the group has left: that is no sign of a condition that comes and goes. */
  readonly foreseen: boolean;
}

/** How long a node must have met the needs, after so many moves. For the first its word is enough: what follows a leader must not lag behind. */
export function steadyMs(moves: number): number {
  return moves === 0 ? 0 : Math.min(NEEDS_STEADY_MS * 2 ** (moves - 1), NEEDS_FORGET_MS); // mutant: needs/hold-down
}

/** How often the group has left an owner for its needs lately. */
export function movesLately({ volatile }: ClusterState, group: string, now: number): number {
  const last = volatile.givesWay[group];
  return last !== undefined && last.at <= now && now - last.at < NEEDS_FORGET_MS ? last.count : 0;
}

/** @returns who is to have the group instead of its owner; undefined: the owner meets the needs, or nobody else could take it. */
export function replacement(state: ClusterState, group: GroupRecord, now: number): Replacement | undefined {
  const owner = currentOwner(state, group, now);
  if (owner === undefined || group.lease === null) return undefined;
  const lacking = fitness(state, group.name, owner);
  // an owner whose last look was good gets the next one: what all nodes had lost, such as a gateway, is not back everywhere in one moment
  if (lacking.is !== 'unfit' || lacking.wavers === true) return undefined; // mutant: needs/mends
  if (!ownerReports(state, group.lease, now) || staysAsItIs(state, group, now)) return undefined;
  // whoever takes it must be granted it at once
  if (oldDataBlocker(state, now) !== undefined) return undefined;
  if (group.desired === 'stopped' || notReady(state, group.name, now).length > 0) return undefined;
  const foreseen = lacking.foreseen === true;
  // who leads is decided elsewhere, and does not go to and fro by itself
  const wait =
    foreseen || lacking.unmet.some(({ code }) => code === 'not-leader')
      ? 0
      : steadyMs(movesLately(state, group.name, now));
  const why = unmetText(lacking.unmet);
  const able = rank(state, group, now).flatMap(({ node, eligible }) => {
    const found = fitness(state, group.name, node);
    // what fails there a moment later, such as the same gateway, would only send the group to and fro
    if (!eligible || node === owner || found.is !== 'fit' || found.wavers === true) return []; // mutant: needs/doubt
    if (coveredElsewhere(state, group, now, node).length > 0) return [];
    return [{ node, from: found.since + wait, why, foreseen }];
  });
  const [first] = able;
  if (first === undefined) return undefined;
  return able.find(({ from }) => from <= now) ?? able.reduce((a, b) => (b.from < a.from ? b : a), first);
}

/**
 * Decides which owners give way now.
 * @param answered the node whose report is being answered: it need not be asked to report.
 */
export function giveWay(before: ClusterState, now: number, answered?: string): Outcome {
  const { givesWay } = before.volatile;
  const changed: Record<string, Volatile['givesWay'][string]> = {};
  const effects: Effect[] = [];
  for (const group of Object.values(before.durable.groups)) {
    const { lease, name } = group;
    const known = givesWay[name];
    if (lease === null || lease.released) continue;
    if (wayGiven(before, group) !== undefined) {
      // a pause came first: afterwards it is judged anew
      if (known !== undefined && staysAsItIs(before, group, now)) changed[name] = { ...known, epoch: 0 };
      continue;
    }
    const next = replacement(before, group, now);
    if (next === undefined || next.from > now) continue;
    const { node: to, why, foreseen } = next;
    const count = movesLately(before, name, now) + (foreseen ? 0 : 1);
    changed[name] = { epoch: lease.epoch, from: lease.owner, to, why, at: now, count, foreseen };
    if (lease.owner !== answered) effects.push({ kind: 'nudge', node: lease.owner });
  }
  if (Object.keys(changed).length === 0) return { state: before, effects };
  return { state: withVolatile(before, { givesWay: { ...givesWay, ...changed } }), effects };
}

/** @returns when the next node will have met the needs for long enough, ms of the coordinator's clock. */
export function giveWayTimes(state: ClusterState, now: number): number[] {
  return groupsWithNeeds(state).flatMap(({ name }) => {
    const group = state.durable.groups[name];
    if (group === undefined) return [];
    const next = wayGiven(state, group) !== undefined ? undefined : replacement(state, group, now);
    return next === undefined ? [] : [next.from];
  });
}
