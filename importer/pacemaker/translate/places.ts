/**
 * The order of `on`, and `failback`. Among nodes with equal scores Pacemaker takes the one with the fewest resources; Holdfast does not count,
 * so the import writes that choice into `on`: first the node for a cold start, then the one for the loss of that node.
 */

import { dependenciesFirst } from '../../collections.ts';
import { parseScore } from '../model.ts';
import type { Cluster, Plan } from './cluster.ts';
import { stickinessOf } from './grouping.ts';
import type { ClusterNode } from './nodes.ts';
import { scoreText } from './values.ts';

type Places = Map<Plan, ClusterNode>;

const scoreOn = (plan: Plan, node: ClusterNode) => plan.scores.get(node) ?? 0;

export function choosePlaces(cluster: Cluster, plans: readonly Plan[]): void {
  const own = (plan: Plan) => {
    const lists = cluster.parts.optIn ? [...plan.named.values()] : [];
    return cluster.nodes.filter((node) => scoreOn(plan, node) >= 0 && lists.every((list) => list.has(node)));
  };
  for (const plan of plans) {
    // what is added while the set is gone through is visited as well
    const bound = new Set([plan]);
    for (const one of bound) for (const other of [one.head, ...one.with, ...one.promotes]) bound.add(other);
    const lists = [...bound].map(own);
    plan.on = cluster.nodes
      .filter((node) => lists.every((list) => list.includes(node)))
      .toSorted((a, b) => (plan.everywhere ? 0 : compare(scoreOn(plan, b), scoreOn(plan, a))));
  }
  const placed = inOrderOfChoice(cluster, plans);
  const cold: Places = new Map();
  for (const plan of placed) choose(plan, cold, undefined);
  const afterLoss: Places = new Map();
  for (const lost of cluster.nodes) {
    const places = new Map([...cold].filter(([, node]) => node !== lost));
    for (const plan of placed.filter((one) => cold.get(one) === lost)) {
      const node = choose(plan, places, lost);
      if (node !== undefined) afterLoss.set(plan, node);
    }
  }
  for (const plan of placed) {
    // the rules themselves keep it from a node
    if (plan.apart.size > 0 || plan.near.size > 0) continue;
    const turn = (node: ClusterNode) =>
      node === cold.get(plan) ? 0 : node === afterLoss.get(plan) ? 1 : node.state === undefined ? 2 : 3;
    const isChosen =
      plan.scores.size > 0 || plan.on.find(({ state }) => state === undefined) !== cold.get(plan) || plan.on.length > 2;
    if (isChosen)
      plan.on = plan.on.toSorted((a, b) => compare(scoreOn(plan, b), scoreOn(plan, a)) || turn(a) - turn(b));
  }
}

const compare = (one: number, other: number) => Number(one > other) - Number(one < other);
/** The instances of a promotable clone count the same on every node. */
const weightOf = ({ parts }: Plan) => parts.filter(({ runs }) => runs !== 'role').length;

/** Pacemaker places by priority, then as they are written; what another one avoids comes before that one. */
function inOrderOfChoice(cluster: Cluster, plans: readonly Plan[]): Plan[] {
  const priority = (plan: Plan) =>
    Math.max(...plan.parts.map((part) => parseScore(cluster.parts.meta(part, 'priority')?.value)));
  const sorted = plans.toSorted((a, b) => compare(priority(b), priority(a)));
  return dependenciesFirst(sorted, ({ apart, near }) => [...apart, ...near.keys()]).filter(({ isFree }) => isFree);
}

function choose(plan: Plan, places: Places, lost: ClusterNode | undefined): ClusterNode | undefined {
  const shares = (other: Plan, node: ClusterNode) => places.get(other) === node;
  const wish = (node: ClusterNode) =>
    [...plan.near].reduce((sum, [other, score]) => sum + (shares(other, node) ? score : 0), scoreOn(plan, node));
  const load = (node: ClusterNode) =>
    [...places].reduce((sum, [other, on]) => sum + (on === node ? weightOf(other) : 0), 0);
  const [node] = plan.on
    .filter((one) => one !== lost && one.state !== 'standby' && ![...plan.apart].some((other) => shares(other, one)))
    .toSorted((a, b) => compare(wish(b), wish(a)) || load(a) - load(b));
  if (node !== undefined) places.set(plan, node);
  return node;
}

/** By how much its locations prefer its best node to the next. */
export function leadOf(plan: Plan, nodes: readonly ClusterNode[]): number {
  const scores = nodes.map((node) => scoreOn(plan, node)).filter((score) => score >= 0);
  const [best = 0, next = best] = scores.toSorted((a, b) => compare(b, a));
  return best === next ? 0 : best - next;
}

/** @returns why Pacemaker moved the group back to a node that returned; undefined: it stayed. */
export function reasonToReturn(cluster: Cluster, plan: Plan, plans: readonly Plan[]): string | undefined {
  // a group that seeks one which avoids it would chase that
  const chases = [...plan.near].some(([other, score]) => score >= 0 && (other.near.get(plan) ?? 0) < 0);
  if (plan.everywhere || plan.leader !== undefined || chases) return undefined;
  const parts = plans.filter(({ head }) => head === plan).flatMap(({ parts }) => parts);
  const stickiness = stickinessOf(cluster, parts);
  const wish = Math.max(leadOf(plan, plan.on), ...[...plan.near.values()].map(Math.abs));
  if (wish <= stickiness) return undefined;
  return `a preference of ${scoreText(wish)} against ${stickiness === 0 ? 'no stickiness' : `a stickiness of ${scoreText(stickiness)}`}`;
}
