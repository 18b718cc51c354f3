/** Why a node cannot run a group, or all of it. Reports and stored records carry conditions as lists of refusals. */
import * as z from 'zod';
import type { RefusalCode } from '../api/decisions.ts';
import { nameSchema } from '../names.ts';
import { text } from './fields.ts';

export interface NodeCondition {
  readonly group: string;
  /** The id of a resource, the text of a need, or the group's name. */
  readonly resource: string;
  readonly code: RefusalCode;
  readonly reason: string;
  /** `degrades`: the group would run without the resource, which is not critical. */
  readonly effect: 'blocks' | 'degrades';
  /** The condition has just begun. Placement respects it, but it is not stored and causes no event. */
  readonly transient: boolean;
}

/** A resource that the node will not run: its policy forbids it, or something is not installed. */
export const refusalSchema = z.object({
  group: nameSchema,
  resource: nameSchema,
  reason: text,
  /** The node can start nothing. Reported once without a group and, for older coordinators, once per group. */
  ofNode: z.boolean().optional(),
});
type Refusal = z.infer<typeof refusalSchema>;

/** The kind of condition that each list of a report or record holds. */
const LISTS = {
  refusals: { effect: 'blocks', transient: false },
  hindered: { effect: 'blocks', transient: true },
  lacks: { effect: 'degrades', transient: false },
} as const;
export type ConditionList = keyof typeof LISTS;

export function toCondition({ group, resource, reason, ofNode }: Refusal, list: ConditionList): NodeCondition {
  return {
    group,
    resource,
    reason,
    code: ofNode === true ? 'node-unavailable' : 'resource-unavailable',
    ...LISTS[list],
  };
}

/** The conditions that belong in this list, in its format. */
export function toList(conditions: readonly NodeCondition[], list: ConditionList): Refusal[] {
  return conditions
    .filter(({ effect, transient }) => effect === LISTS[list].effect && transient === LISTS[list].transient)
    .map(({ group, resource, reason, code }) => ({
      group,
      resource,
      reason,
      ...(code === 'node-unavailable' && { ofNode: true }),
    }));
}

/** A lasting condition that keeps the group from the node. */
export function blocking(code: RefusalCode, group: string, resource: string, reason: string): NodeCondition {
  return { group, resource, reason, code, ...LISTS.refusals };
}

/** Truncates the reasons to equal shares of `total` characters, so that they fit into a report beside the leases. */
export function truncateReasons<T extends { readonly reason: string }>(
  all: readonly T[],
  total: number,
  each = total,
): T[] {
  const length = Math.min(each, Math.floor(total / all.length));
  return all.map((one) => ({ ...one, reason: one.reason.slice(0, length) }));
}
