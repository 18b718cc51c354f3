/** Refusals of a node to run a group: their codes and texts. */
import type { Status } from '../schemas/api/api.ts';
import type { Reason, RefusalCode, RefusalReason } from '../schemas/api/decisions.ts';
import { LEGACY_FLAGS, refusalCode } from './legacy/reasons.ts';
import { noteOf, type Wording } from './note.ts';

/** The group name in a refusal that reports an error in the node's policy. */
export const POLICY_FILE = 'policy.yaml';

/** The group and resource name in the refusal of a node that cannot start any resource. */
export const ANY_START = { group: 'any', resource: 'start' } as const;

export function refuses(code: RefusalCode, resource: string, detail: string): RefusalReason {
  return { rule: 'refuses', code, resource, detail, ...LEGACY_FLAGS[code] };
}

/** True if the reason is a refusal with one of these codes. */
export function hasCode(reason: Reason, ...codes: readonly RefusalCode[]): boolean {
  return reason.rule === 'refuses' && codes.includes(refusalCode(reason));
}

/** The codes of a need that is known to be unmet. */
export const UNMET = ['need-unmet', 'not-leader', 'companion-down'] as const;

type Refusal = Status['nodes'][string]['refusals'][number];

/** Removes duplicates: a node-wide refusal is reported for each group, but shown once. */
export function refusalsShown<T extends Refusal>(refusals: readonly T[]): T[] {
  const first = (reason: string) => refusals.findIndex((one) => one.ofNode === true && one.reason === reason);
  return refusals.filter(({ ofNode, reason }, index) => ofNode !== true || first(reason) === index);
}

/** @param runs the groups that the node owns. */
export function refusalWording({ group, resource, reason, ofNode }: Refusal, runs: readonly string[]): Wording {
  if (ofNode !== true) return { predicate: `refuses ${group}/${resource}`, cause: reason };
  const effect = `${runs.join(', ')} ${runs.length === 1 ? 'keeps' : 'keep'} running there, and once stopped could not start there again`;
  return { predicate: 'could start nothing', cause: reason, effect: runs.length === 0 ? undefined : effect };
}

export const refusalText = (refusal: Refusal, runs: readonly string[]): string =>
  noteOf(refusalWording(refusal, runs)).text;

/** @returns the groups that the node owns. */
export function runsOn(node: string, groups: Status['groups']): string[] {
  return Object.entries(groups).flatMap(([name, { owner }]) => (owner === node ? [name] : []));
}
