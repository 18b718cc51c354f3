/** Texts for what a node refuses to run. */
import type { Status } from '../schemas/api/api.ts';

/** Stands for the group in a refusal that reports a mistake in the node's policy. */
export const POLICY_FILE = 'policy.yaml';

/** Stands for group and resource in a refusal of a node that could start nothing at all. */
export const ANY_START = { group: 'any', resource: 'start' } as const;
/** Stands for the resource in a refusal of a node that cannot do `fence: always`. */
export const FENCE = 'fence';

type Refusal = Status['nodes'][string]['refusals'][number];

/**
 * Removes repetitions: a refusal of the node as a whole is reported for each group and shown once.
 */
export function refusalsShown<T extends Refusal>(refusals: readonly T[]): T[] {
  const said = new Set<string>();
  return refusals.filter(({ ofNode, reason }) => {
    if (ofNode !== true) return true;
    const isNew = !said.has(reason);
    said.add(reason);
    return isNew;
  });
}

/** @param runs groups that the node has now. */
export function refusalText({ group, resource, reason, ofNode }: Refusal, runs: readonly string[]): string {
  if (ofNode !== true) return `refuses ${group}/${resource}: ${reason}`;
  const [first, second] = runs;
  if (first === undefined) return `could start nothing: ${reason}`;
  const goOn = second === undefined ? 'goes on there, and' : 'go on there, and';
  return `could start nothing: ${reason}; ${runs.join(', ')} ${goOn} once stopped could not start there again`;
}

/** @returns the groups of which the node is the owner. */
export function runsOn(node: string, groups: Status['groups']): string[] {
  return Object.entries(groups).flatMap(([name, { owner }]) => (owner === node ? [name] : []));
}
