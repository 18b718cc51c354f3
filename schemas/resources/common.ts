/** The fields that all resource types share: id, timeouts, failure policy and check. */
import * as z from 'zod';
import { FAILURE_COUNT, FAILURE_WINDOW_MS, MAX_OPERATION_MS } from '../limits.ts';
import { nameSchema } from '../names.ts';
import { checkDeclaration } from './conditions.ts';

/** The possible reactions to a resource failure. */
export const ON_FAIL = ['restart', 'move', 'stop', 'ignore', 'hold'] as const;

const operationMs = z.int().positive().max(MAX_OPERATION_MS).optional();
/** The times set in the document. The others come from the type, the unit or the OCF agent. */
const timesSchema = z.strictObject({
  startMs: operationMs,
  stopMs: operationMs,
  monitorMs: operationMs,
  monitorIntervalMs: operationMs,
  /** Only for a promotable OCF agent. */
  promoteMs: operationMs,
  demoteMs: operationMs,
});
export type DeclaredTimes = z.infer<typeof timesSchema>;

/** The failure policy of a resource with every default filled in. */
const policySchema = z.strictObject({
  onFail: z.enum(ON_FAIL),
  failureCount: z.int().positive(),
  failureWindowMs: z.int().positive(),
  fall: z.int().positive(),
  rise: z.int().positive(),
  critical: z.boolean(),
});
export type FailurePolicy = z.infer<typeof policySchema>;
export const DEFAULT_POLICY: FailurePolicy = {
  onFail: 'restart',
  failureCount: FAILURE_COUNT,
  failureWindowMs: FAILURE_WINDOW_MS,
  fall: 1,
  rise: 1,
  critical: true,
};

/** True if the group cannot serve without the resource. */
export const isNeeded = ({ critical, onFail }: FailurePolicy): boolean => critical && onFail !== 'ignore';

/** Old stored records have no `policy`. `check` is sent only to agents with the capability `CHECKS`. */
export const common = {
  id: nameSchema,
  times: timesSchema,
  policy: policySchema.default(DEFAULT_POLICY),
  check: checkDeclaration.optional(),
};
