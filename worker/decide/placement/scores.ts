/** Ranks nodes for a given planned placement. ranking.ts supplies the current one. */

import { reasonText } from '../../../messages/reasons.ts';
import type { Candidate, Reason } from '../../../schemas/api/decisions.ts';
import type { NodeCondition } from '../../../schemas/wire/conditions.ts';
import { currentOwner } from '../leases/lease.ts';
import { liveNode, lostSince } from '../leases/liveness.ts';
import { voterViolation } from '../leases/voters.ts';
import { conditionsOf, isDeclaredOn } from '../model/conditions.ts';
import { nodesOf } from '../model/records.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { alreadyRunning } from './already-running.ts';
import { fallbackOwner, isNeedsViolation } from './needs.ts';
import {
  constraintViolations,
  hasConstraints,
  nodeViolations,
  type PlacementOptions,
  placementViolations,
  weightedReasons,
} from './rules.ts';

export interface RankOptions extends PlacementOptions {
  /** Excludes the incarnation that holds the lease, to find its successor. */
  readonly exceptOwner?: boolean;
}

/** @returns a function for the violations that make a node ineligible. */
function violations(state: ClusterState, group: GroupRecord, now: number, options: RankOptions) {
  const { lease } = group;
  const ownerLives =
    lease !== null && !lease.released && liveNode(state, lease.owner)?.incarnation === lease.incarnation;
  const isConstrained = hasConstraints(state, group.name);
  // an owner that reports releases the group before a takeover, so its successor need not be a voter
  const orderly =
    ownerLives && currentOwner(state, group, now) !== undefined && lostSince(state, lease.owner, now) === undefined;
  return (node: string): Reason[] => {
    const against = nodeViolations(state, group, node, now);
    if (isConstrained) against.push(...constraintViolations(state, group, node, now, options));
    const byVoters = orderly ? undefined : voterViolation(lease, node);
    if (byVoters !== undefined) against.push(byVoters);
    if (options.exceptOwner === true && ownerLives && node === lease.owner && against.length === 0) {
      const holdsLease = currentOwner(state, group, now) !== undefined;
      against.push({ rule: holdsLease ? 'owner-has-it' : 'owner-let-lapse', owner: node });
    }
    return against;
  };
}

/** Yields the eligible nodes of {@link rankBy} in its order. It checks only the nodes that the caller gets to. */
export function* eligibleBy(
  state: ClusterState,
  group: GroupRecord,
  now: number,
  options: RankOptions,
): Generator<string, undefined> {
  const [violationsOf, reasonsFor] = [
    violations(state, group, now, options),
    weightedReasons(state, group, now, options),
  ];
  const scored = nodesOf(state, group.name).map((node, index) => ({ node, score: sum(reasonsFor(node, index + 1)) }));
  let hasEligible = false;
  for (const { node } of scored.sort((a, b) => b.score - a.score)) {
    if (violationsOf(node).length > 0) continue;
    hasEligible = true;
    yield node;
  }
  if (hasEligible || fallbackOwner(state, group) === undefined) return;
  yield* rankBy(state, group, now, options).flatMap(({ node, eligible }) => (eligible ? node : []));
}

/** Ranks every node of the group's `on` list, best first; the first eligible one is chosen. */
export function rankBy(state: ClusterState, group: GroupRecord, now: number, options: RankOptions): Candidate[] {
  const { lease } = group;
  const owner = lease?.owner;
  const [violationsOf, reasonsFor] = [
    violations(state, group, now, options),
    weightedReasons(state, group, now, options),
  ];
  const evaluated = nodesOf(state, group.name).map((node, index) => {
    const against = violationsOf(node);
    const inFavour = reasonsFor(node, index + 1);
    // for the owner, the group's state already shows missing resources
    const lacks = node === owner && lease?.released === false ? [] : missingResourcesOf(state, group.name, node);
    return { node, score: sum(inFavour), against, inFavour, lacks };
  });
  if (evaluated.every(({ against }) => against.length > 0)) {
    const last = fallbackOwner(state, group);
    const back = evaluated.find(({ node, against }) => node === last && against.every(isNeedsViolation));
    if (back !== undefined) back.against.length = 0; // mutant: needs/taken-back
  }
  evaluated.sort((a, b) => Number(a.against.length > 0) - Number(b.against.length > 0) || b.score - a.score);
  return evaluated.map(({ node, score, against, inFavour, lacks }, index) => ({
    node,
    eligible: against.length === 0,
    chosen: index === 0 && against.length === 0,
    score,
    reasons: [...against, ...inFavour],
    ...(lacks.length === 0 ? {} : { lacks: lacks.map(({ resource, reason }) => ({ resource, reason })) }),
  }));
}

/** The non-critical resources of the group that would not start on the node. They do not affect placement. */
export function missingResourcesOf(state: ClusterState, group: string, node: string): NodeCondition[] {
  return conditionsOf(state, node, group).filter((one) => one.effect === 'degrades' && isDeclaredOn(state, node, one));
}

export function sum(reasons: readonly Reason[]): number {
  let total = 0;
  for (const reason of reasons) if ('weight' in reason) total += reason.weight ?? 0;
  return total;
}

/** Constraints that an operator cannot fix on the node. */
const CONSTRAINTS: readonly Reason['rule'][] = ['not-with', 'not-apart', 'manual-failover'];

/** Blocks the first grant if the group already runs, but only on ineligible nodes. */
export function adoptionBlocker(
  state: ClusterState,
  group: GroupRecord,
  now: number,
  options: PlacementOptions,
): Reason | undefined {
  // an operator's explicit target overrides this check
  if (group.lease !== null || group.target !== null) return undefined;
  const runsOn = (node: string) => alreadyRunning(state, group, node, now).length > 0;
  // most new groups run nowhere, and the ranking is the costly part of a cold start
  if (state.durable.config?.groups[group.name]?.on.some(runsOn) !== true) return undefined;
  const running = rankBy(state, group, now, options).filter(({ node }) => runsOn(node));
  const [first] = running;
  if (first === undefined || running.some(({ eligible }) => eligible)) return undefined;
  const violations = placementViolations(state, group, first.node, now, options);
  const [against] = violations;
  if (against === undefined || CONSTRAINTS.includes(against.rule)) return undefined;
  // an abstention from an unrecorded lease blocks every node, also the target of a move
  if (violations.some((one) => one.rule === 'refuses' && one.abstains !== undefined)) return undefined;
  const detail = reasonText(against, { group: group.name, node: first.node });
  const runs = [...alreadyRunning(state, group, first.node, now)];
  return { rule: 'better-candidate', node: first.node, runs, detail };
}
