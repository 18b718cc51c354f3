/** The lease that `lease: auto` has chosen, and why. */
import * as z from 'zod';
import { AUTO_TIMINGS } from '../lease-timing.ts';
import { nameSchema } from '../names.ts';

const node = nameSchema;

/** What rules out the next shorter lease. */
const autoLeaseCauseSchema = z.discriminatedUnion('by', [
  z.object({ by: z.enum(['shortest', 'measuring', 'resumed', 'cloudflare']) }),
  z.object({ by: z.enum(['old-agent', 'watchdog']), node }),
  z.object({ by: z.literal('slow-fencing'), group: nameSchema, resource: nameSchema }),
  z.object({ by: z.literal('requires-uplink'), group: nameSchema }),
  z.object({ by: z.literal('many-resources'), node, resources: z.int() }),
  /** `ms` is the measured time, without the margin. */
  z.object({ by: z.enum(['slow-replies', 'late-reply', 'slow-disk', 'slow-start']), node, ms: z.int() }),
]);
export type AutoLeaseCause = z.infer<typeof autoLeaseCauseSchema>;

export const autoLeaseSchema = z.object({
  leaseMs: z.int(),
  cause: autoLeaseCauseSchema,
  /** Present if the cause has ended: when the next shorter lease follows, unless a cause returns. */
  shortensAt: z.iso.datetime().optional(),
});
export type AutoLeaseShown = z.infer<typeof autoLeaseSchema>;

/** The timing of the chosen lease; undefined without one. */
export const chosenTiming = (shown: AutoLeaseShown | undefined) =>
  AUTO_TIMINGS.find(({ leaseMs }) => leaseMs === shown?.leaseMs);
