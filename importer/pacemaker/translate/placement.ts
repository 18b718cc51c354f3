/**
 * Chooses the order of `on`, and `failback`. Among nodes with equal scores Pacemaker picks the one with the fewest
 * resources. Holdfast does not, so `on` records that choice: first the node for a cold start, then its failover target.
 */

import { dependenciesFirst } from '../../collections.ts';
import { parseScore } from '../model.ts';
import type { Cluster, Plan } from './cluster.ts';
import { stickinessOf } from './grouping.ts';
import type { ClusterNode } from './nodes.ts';
import { scoreText } from './values.ts';

type Placement = Map<Plan, ClusterNode>;

const scoreOn = (plan: Plan, node: ClusterNode) => plan.scores.get(node) ?? 0;

export function orderNodes(cluster: Cluster, plans: readonly Plan[]): void {
  const own = (plan: Plan) => {
    const lists = cluster.parts.optIn ? [...plan.named.values()] : [];
    return cluster.nodes.filter((node) => plan.allows(node) && lists.every((list) => list.has(node)));
  };
  for (const plan of plans) {
    // The loop also visits the plans that it adds.
    const bound = new Set([plan]);
    for (const one of bound) for (const other of [one.head, ...one.with, ...one.promotes]) bound.add(other);
    const lists = [...bound].map(own);
    plan.on = cluster.nodes
      .filter((node) => lists.every((list) => list.includes(node)))
      .toSorted((a, b) => (plan.everywhere ? 0 : compare(scoreOn(plan, b), scoreOn(plan, a))));
  }
  const placed = inPlacementOrder(cluster, plans);
  const cold: Placement = new Map();
  for (const plan of placed) choose(plan, cold, undefined);
  const afterLoss: Placement = new Map();
  for (const lost of cluster.nodes) {
    const placement = new Map([...cold].filter(([, node]) => node !== lost));
    for (const plan of placed.filter((one) => cold.get(one) === lost)) {
      const node = choose(plan, placement, lost);
      if (node !== undefined) afterLoss.set(plan, node);
    }
  }
  for (const plan of placed) {
    // `apart` and `near` already determine this group's node.
    if (plan.apart.size > 0 || plan.near.size > 0) continue;
    const rank = (node: ClusterNode) =>
      node === cold.get(plan) ? 0 : node === afterLoss.get(plan) ? 1 : node.state === undefined ? 2 : 3;
    const isChosen =
      plan.scores.size > 0 || plan.on.find(({ state }) => state === undefined) !== cold.get(plan) || plan.on.length > 2;
    if (isChosen)
      plan.on = plan.on.toSorted((a, b) => compare(scoreOn(plan, b), scoreOn(plan, a)) || rank(a) - rank(b));
  }
}

const compare = (one: number, other: number) => Number(one > other) - Number(one < other);
/** The instances of a promotable clone count the same on every node. */
const weightOf = ({ parts }: Plan) => parts.filter(({ runs }) => runs !== 'role').length;

/** Pacemaker places by priority, then in configuration order, and a colocation's primary before its dependent. */
function inPlacementOrder(cluster: Cluster, plans: readonly Plan[]): Plan[] {
  const priority = (plan: Plan) =>
    Math.max(...plan.parts.map((part) => parseScore(cluster.parts.meta(part, 'priority')?.value)));
  const sorted = plans.toSorted((a, b) => compare(priority(b), priority(a)));
  return dependenciesFirst(sorted, ({ apart, near }) => [...apart, ...near.keys()]).filter(({ isFree }) => isFree);
}

function choose(plan: Plan, placement: Placement, lost: ClusterNode | undefined): ClusterNode | undefined {
  const shares = (other: Plan, node: ClusterNode) => placement.get(other) === node;
  const preference = (node: ClusterNode) =>
    [...plan.near].reduce((sum, [other, score]) => sum + (shares(other, node) ? score : 0), scoreOn(plan, node));
  const load = (node: ClusterNode) =>
    [...placement].reduce((sum, [other, on]) => sum + (on === node ? weightOf(other) : 0), 0);
  const [node] = plan.on
    .filter((one) => one !== lost && one.state !== 'standby' && ![...plan.apart].some((other) => shares(other, one)))
    .toSorted((a, b) => compare(preference(b), preference(a)) || load(a) - load(b));
  if (node !== undefined) placement.set(plan, node);
  return node;
}

/** The score difference between the group's two best nodes. */
export function leadOf(plan: Plan, nodes: readonly ClusterNode[]): number {
  const scores = nodes.filter((node) => plan.allows(node)).map((node) => scoreOn(plan, node));
  const [best = 0, next = best] = scores.toSorted((a, b) => compare(b, a));
  return best === next ? 0 : best - next;
}

/** @returns why Pacemaker failed the group back to a returning node, or undefined if it did not. */
export function failbackReason(cluster: Cluster, plan: Plan, plans: readonly Plan[]): string | undefined {
  // With failback, a group that prefers another group which avoids it would chase that group forever.
  const chases = [...plan.near].some(([other, score]) => score >= 0 && (other.near.get(plan) ?? 0) < 0);
  if (plan.everywhere || plan.leader !== undefined || chases) return undefined;
  const parts = plans
    .filter(({ head, stopped }) => head === plan && stopped === plan.stopped)
    .flatMap(({ parts }) => parts);
  const stickiness = stickinessOf(cluster, parts);
  const preference = Math.max(leadOf(plan, plan.on), ...[...plan.near.values()].map(Math.abs));
  if (preference <= stickiness) return undefined;
  return `a preference of ${scoreText(preference)} against ${stickiness === 0 ? 'no stickiness' : `a stickiness of ${scoreText(stickiness)}`}`;
}
