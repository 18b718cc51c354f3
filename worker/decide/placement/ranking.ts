/**
 * Ranks the nodes of a group by the rules of placement (`rules.ts`). The same state gives the same order, with its reasons as data.
 */
import type { Candidate, Reason } from '../../../schemas/api/decisions.ts';
import { reasonToRunUnleased } from '../everywhere/beginning.ts';
import { canRunEverywhere } from '../everywhere/instances.ts';
import { currentOwner } from '../leases/lease.ts';
import { liveNode, lostSince } from '../leases/liveness.ts';
import { coveredElsewhere } from '../leases/things.ts';
import { eligibleVoters } from '../leases/voters.ts';
import { staysAsItIs } from '../operations/pause.ts';
import type { ClusterState, GroupRecord } from '../state.ts';
import { lacksOf } from './lacks.ts';
import { gaveWay, isByNeeds, wayGiven, wayText } from './needs.ts';
import { notReady } from './relations.ts';
import { type Asked, hasRules, merits, objections, objectionsByGroups, objectionsOfNode } from './rules.ts';

/**
 * Ranks every node of the group's `on` list, best first; the first eligible one is chosen.
 * @param options.exceptOwner leaves out the incarnation that has the lease: who would take over from it?
 */
export function rank(
  state: ClusterState,
  group: GroupRecord,
  now: number,
  options: Asked & { exceptOwner?: boolean } = {},
): Candidate[] {
  const { lease } = group;
  const owner = lease?.owner;
  const ownerLives =
    lease !== null && !lease.released && liveNode(state, lease.owner)?.incarnation === lease.incarnation;
  const voters = eligibleVoters(lease);
  const ruled = hasRules(state, group.name);
  // an owner that is heard of gives the group back before another node takes it, and then anybody may
  const orderly =
    ownerLives && currentOwner(state, group, now) !== undefined && lostSince(state, lease.owner, now) === undefined;
  const judged = (state.durable.config?.groups[group.name]?.on ?? []).map((node, index) => {
    const against = objectionsOfNode(state, group, node, now);
    if (ruled) against.push(...objectionsByGroups(state, group, node, now, options));
    if (voters !== null && !orderly && !voters.includes(node)) against.push({ rule: 'not-voter', voters: [...voters] });
    if (options.exceptOwner === true && ownerLives && node === owner && against.length === 0) {
      const hasIt = currentOwner(state, group, now) !== undefined;
      against.push({ rule: hasIt ? 'owner-has-it' : 'owner-let-lapse', owner: node });
    }
    const inFavour = merits(state, group, node, index + 1, now, options);
    // of the owner, the state of the group shows it
    const lacks = node === owner && lease?.released === false ? [] : lacksOf(state, group.name, node);
    return { node, score: sum(inFavour), against, inFavour, lacks };
  });
  if (judged.every(({ against }) => against.length > 0)) {
    const last = gaveWay(state, group);
    const back = judged.find(({ node, against }) => node === last && against.every(isByNeeds));
    if (back !== undefined) back.against.length = 0;
  }
  judged.sort((a, b) => Number(a.against.length > 0) - Number(b.against.length > 0) || b.score - a.score);
  return judged.map(({ node, score, against, inFavour, lacks }, index) => ({
    node,
    eligible: against.length === 0,
    chosen: index === 0 && against.length === 0,
    score,
    reasons: [...against, ...inFavour],
    ...(lacks.length === 0 ? {} : { lacks: lacks.map(({ resource, reason }) => ({ resource, reason })) }),
  }));
}

function sum(reasons: readonly Reason[]): number {
  let total = 0;
  for (const reason of reasons) if ('weight' in reason) total += reason.weight ?? 0;
  return total;
}

/** How well the node fits `near`, `prefer` and `on`, whoever has the group now. */
export function preferenceScore({ reasons }: Pick<Candidate, 'reasons'>): number {
  return sum(reasons.filter(({ rule }) => rule === 'prefer' || rule === 'preference'));
}

export function chosen(candidates: readonly Candidate[]): string | undefined {
  return candidates.find((candidate) => candidate.chosen)?.node;
}

/** @returns why the owner is to give the group back, leaving aside rules between groups; undefined: it is not. */
export function ownReasonToLeave(state: ClusterState, group: GroupRecord, now: number): string | undefined {
  const { lease } = group;
  if (lease === null || staysAsItIs(state, group, now)) return undefined;
  const config = state.durable.config?.groups[group.name];
  if (config === undefined) return 'removed from the configuration';
  if (group.desired === 'stopped') return 'stopped by an operator';
  // an agent that cannot run it without a lease goes on with the one that it has
  if (config.everywhere === true && canRunEverywhere(state, lease.owner))
    return reasonToRunUnleased(state, group, lease.owner, now);
  if (!config.on.includes(lease.owner)) return 'this node is no longer in the group’s `on` list';
  const node = state.durable.nodes[lease.owner];
  if (node === undefined || node.removed) return 'the node was removed';
  if (node.mode === 'standby') return 'the node is drained';
  if (liveNode(state, lease.owner)?.leaving === true) return 'the node is shutting down';
  const way = wayGiven(state, group);
  if (way !== undefined) return wayText(lease.owner, way);
  const { target } = group;
  if (target === null || target.node === lease.owner || notReady(state, group.name, now).length > 0) return undefined;
  // C8: it could not start there yet
  if (coveredElsewhere(state, group, now, target.node).length > 0) return undefined;
  return objections(state, group, target.node, now).length === 0 ? `moved to ${target.node}` : undefined;
}
