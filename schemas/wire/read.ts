/**
 * A read-only request that a node authenticates with its key instead of a token. The response is that of the viewer
 * route with the same path.
 */
import * as z from 'zod';
import { MAX_EVENTS_PER_PAGE } from '../limits.ts';

export const readSchema = z.object({
  /** Relative to the cluster's path: `status`, `events`, `incidents`, `incidents/ID` or `groups/GROUP/why`. */
  path: z.string().max(200),
  // of events, as in the query of their route
  after: z.int().min(0).optional(),
  limit: z.int().min(1).max(MAX_EVENTS_PER_PAGE).optional(),
  /** How long to wait for an event, in seconds. */
  wait: z.number().min(0).optional(),
});
export type Read = z.infer<typeof readSchema>;
