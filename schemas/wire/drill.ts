/**
 * During a drill, agents evaluate their leases as if the coordinator were down. The real leases are unaffected: neither
 * message changes any grant, renewal or stop.
 */
import * as z from 'zod';
import { MAX_GROUPS, MAX_NODES } from '../limits.ts';
import { nameSchema } from '../names.ts';
import { durationMs, identifier } from './fields.ts';

/** With every reply while the drill lasts. */
export const drillOrderSchema = z.object({
  id: identifier,
  /** The remaining duration, which the agent counts on its own clock. */
  leftMs: durationMs,
  /** Nodes that abstain as soon as they notice that the coordinator is gone (protocol.md A1). */
  abstainers: z.array(nameSchema).max(MAX_NODES),
  /** Nodes that abstain after `afterMs`. Only to an agent that does so itself (`DELAYS_ABSTENTION`). */
  delayed: z.object({ nodes: z.array(nameSchema).max(MAX_NODES), afterMs: durationMs }).optional(),
});
export type DrillOrder = z.infer<typeof drillOrderSchema>;

/** In every report, until a reply no longer names the drill. */
export const drillFindingsSchema = z.object({
  id: identifier,
  /** How long the agent has run the drill. An agent restart resets this. */
  forMs: durationMs,
  /** The agent has completed the drill. */
  isOver: z.boolean(),
  /** Groups that it would have stopped. */
  stops: z
    .array(
      z.object({
        group: nameSchema,
        /** How long after the beginning. */
        afterMs: durationMs,
        /** The voters that had not promised. Omitted after the first groups of a long list. */
        silent: z.array(nameSchema).max(MAX_NODES).optional(),
      }),
    )
    .max(MAX_GROUPS),
});
export type DrillFindings = z.infer<typeof drillFindingsSchema>;
