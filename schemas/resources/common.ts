/** What any resource may say beside what it is: its name, how long its actions may take, and what follows when it fails. */
import * as z from 'zod';
import { FAILURE_COUNT, FAILURE_WINDOW_MS, MAX_OPERATION_MS } from '../limits.ts';
import { nameSchema } from '../names.ts';
import { checkDeclaration } from './conditions.ts';

/** What follows when a resource has failed. */
export const ON_FAIL = ['restart', 'move', 'stop', 'ignore', 'hold'] as const;

const operationMs = z.int().positive().max(MAX_OPERATION_MS).optional();
/** Those that the document gives; the others are of the type, the unit or the agent. */
const timesSchema = z.strictObject({
  startMs: operationMs,
  stopMs: operationMs,
  monitorMs: operationMs,
  monitorIntervalMs: operationMs,
  /** Only of a promotable OCF agent. */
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

/** The group is not served without it. */
export const isNeeded = ({ critical, onFail }: FailurePolicy): boolean => critical && onFail !== 'ignore';

/** `policy` is absent from what was stored before it existed. `check`: only agents that know it are told (`CHECKS`). */
export const common = {
  id: nameSchema,
  times: timesSchema,
  policy: policySchema.default(DEFAULT_POLICY),
  check: checkDeclaration.optional(),
};
