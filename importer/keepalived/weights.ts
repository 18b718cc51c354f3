/** Decides whether a weighted check acts like a need: a node that fails it ranks below every node that passes it. */

import type { Judgement } from '../draft.ts';
import { type Context, type Part, statementsOf } from './bundles.ts';
import { OWNER, preempts, priorityIn } from './placement.ts';

export interface Weighted {
  /** Its weight on each node that tracks it. With 0, a failing node is ineligible. */
  readonly weights: ReadonlyMap<Part, number>;
  /** A unit, port, neighbour or link, which a healthy node has. Other checks may test a role, and so exclude each other. */
  readonly isHealth: boolean;
  /** A tracked file multiplies the weight by its content. */
  readonly isScaled?: boolean;
}

export interface Outcome {
  readonly isNeed: boolean;
  readonly judgement: Judgement;
}

const isWeighted = ({ weights }: Weighted) => [...weights.values()].some((weight) => weight !== 0);

/** A positive weight counts while its check passes, a negative one while it fails. */
function priorityWith(part: Part, all: readonly Weighted[], failing: readonly Weighted[]): number {
  const sum = all.reduce(
    (total, one) => total + (failing.includes(one) ? Math.min : Math.max)(one.weights.get(part) ?? 0, 0),
    priorityIn(part),
  );
  return priorityIn(part) === OWNER ? OWNER : Math.min(Math.max(sum, 1), OWNER - 1);
}

const need = (why: string): Outcome => ({
  isNeed: true,
  judgement: ['differently', `${why}; now the group also does not start on a failing node`],
});
const inert = (why: string): Outcome => ({
  isNeed: false,
  judgement: [
    'differently',
    `its failure never moved the address, because ${why}; so it is not a need. Remove the weight and import again to get one`,
  ],
});
const unproven = (why: string): Outcome => ({
  isNeed: false,
  judgement: [
    'not possible',
    `${why}, and needs cannot rank nodes: remove the weight of each check that a node must pass, and delete the others`,
  ],
});

/** @param checks all checks of the group. @returns undefined if the check has no weight. */
export function weigh(
  check: Weighted,
  checks: readonly Weighted[],
  { bundle: { parts } }: Context,
): Outcome | undefined {
  if (!isWeighted(check)) return undefined;
  if ([...check.weights.values()].includes(0)) return unproven('it has a weight on only some nodes');
  const ignoresWeights = (part: Part) =>
    part.syncGroups.length > 0 &&
    part.instances.length > 1 &&
    statementsOf(part, 'sync_group_tracking_weight', 'global_tracking').length === 0;
  const all = checks.filter(isWeighted);
  if (parts.every(ignoresWeights) && !check.isScaled)
    return inert('keepalived ignores weighted checks in a sync group');
  if (!check.isHealth && all.some((other) => other !== check && !other.isHealth))
    return unproven('several weighted checks rank the nodes, and no node may pass them all');
  const [only, second] = parts;
  if (only !== undefined && second === undefined) {
    if (priorityIn(only) === OWNER) return inert(`no weight changes priority ${OWNER}`);
    const drop = priorityWith(only, all, []) - priorityWith(only, all, [check]);
    if (drop === 0) return unproven('the priority is at its limit with and without this weight');
    return need(
      `it moved the address only if the other node preempts and the priorities differ by less than ${drop}, which is assumed: import the file of each node to verify that`,
    );
  }
  if (!parts.some(preempts)) return inert('with nopreempt a lower priority keeps it');
  const pairs = parts.flatMap((part) =>
    parts.filter((other) => other !== part).map((other) => ({ part, other, healthy: priorityWith(other, all, []) })),
  );
  const ahead = pairs.filter(({ part, other }) => priorityIn(part) >= priorityIn(other));
  if (ahead.some(({ part, healthy }) => priorityWith(part, all, []) < healthy))
    return unproven('the weights change the order of healthy nodes');
  const tracking = pairs.filter(({ part }) => check.weights.has(part));
  if (tracking.every(({ part, healthy }) => priorityWith(part, all, [check]) < healthy))
    return need('a node that failed it had a lower priority than every healthy node');
  if (
    !all.some(({ isScaled }) => isScaled) &&
    ahead.every(({ part, healthy }) => priorityWith(part, all, all) > healthy)
  )
    return inert('the weights are too small to change the order of the priorities');
  return unproven('its failure alone does not put a node behind all others');
}
