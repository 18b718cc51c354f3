/**
 * A drill: for its time the agents judge their leases as if the coordinator were away. The leases themselves go on as ever, so neither of these messages
 * changes what is granted, renewed or stopped.
 */
import * as z from 'zod';
import { MAX_GROUPS, MAX_NODES } from '../limits.ts';
import { nameSchema } from '../names.ts';
import { durationMs, identifier } from './fields.ts';

/** With every reply while the drill lasts. */
export const drillOrderSchema = z.object({
  id: identifier,
  /** An agent that hears of the drill judges for so long, by its own clock. */
  leftMs: durationMs,
  /** Nodes that abstain as soon as they notice that the coordinator is gone (protocol.md A1). */
  abstainers: z.array(nameSchema).max(MAX_NODES),
  /** Nodes that abstain after `afterMs`. Only to an agent that does so itself (`DELAYS_ABSTENTION`). */
  delayed: z.object({ nodes: z.array(nameSchema).max(MAX_NODES), afterMs: durationMs }).optional(),
});
export type DrillOrder = z.infer<typeof drillOrderSchema>;

/** With every report, until a reply names the drill no more. */
export const drillFindingsSchema = z.object({
  id: identifier,
  /** For how long the agent has judged; it begins anew when it restarts. */
  forMs: durationMs,
  /** It has judged to the end. */
  isOver: z.boolean(),
  /** Groups that it would have stopped. */
  stops: z
    .array(
      z.object({
        group: nameSchema,
        /** How long after the beginning. */
        afterMs: durationMs,
        /** The voters that had not promised. Left out behind the first groups of a long list. */
        silent: z.array(nameSchema).max(MAX_NODES).optional(),
      }),
    )
    .max(MAX_GROUPS),
});
export type DrillFindings = z.infer<typeof drillFindingsSchema>;
