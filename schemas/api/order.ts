/** Who ordered a move, drain or stop, and why. Its route creates the order, and decisions store it unchanged. */
import * as z from 'zod';
import { MAX_PAUSE_REASON } from '../limits.ts';
import { nameSchema } from '../names.ts';
import { singleLine } from '../text.ts';

/** `reason` of a request. */
export const operatorReasonSchema = z
  .string()
  .overwrite(singleLine)
  .trim()
  .min(1, 'a reason is required: other operators will see it')
  .max(MAX_PAUSE_REASON)
  .meta({ pattern: '\\S' });

export const orderSchema = z.object({
  action: z.enum(['move', 'drill', 'stop', 'drain']),
  /** The node of a drain, otherwise the group, by its name at that time. */
  subject: nameSchema,
  /** A token, or a node that signed the request with its own key. */
  by: z.object({ kind: z.enum(['token', 'node']), name: z.string() }),
  reason: z.string().optional(),
  at: z.iso.datetime(),
  /** When a scheduled order is due. */
  dueAt: z.iso.datetime().optional(),
});
export type Order = z.infer<typeof orderSchema>;
