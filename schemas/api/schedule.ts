/** What the coordinator does by itself at a time: scheduled operations, and the rollback of a document that nobody confirms. */
import * as z from 'zod';
import { nameSchema } from '../names.ts';

const at = z.iso.datetime();

/** `at` of a request: RFC 3339 with `Z` or an offset. */
export const dueSchema = z.iso
  .datetime({
    offset: true,
    error: 'a time is written as in RFC 3339, with its zone: 2027-01-03T04:00:00+01:00',
  })
  .describe('In the future, and at most a year ahead.');

export const scheduledSchema = z.object({
  at,
  /** It has not begun yet. */
  waits: z.boolean(),
  /** Of a move without a target: the node that the group is to leave. */
  from: nameSchema.optional(),
});

/** A document on trial: `revision` is in force, and the document of `backTo` returns at `until` unless somebody confirms it. */
export const trialSchema = z.object({
  revision: z.int(),
  backTo: z.int(),
  until: at,
  /** Groups of that document that were stopped: they return stopped, even if the trial removed them. Default: none. */
  stopped: z.array(z.string()).optional(),
});
export type Trial = z.infer<typeof trialSchema>;

/** `revision` defaults to the revision that is on trial. */
export const confirmSchema = z.strictObject({ revision: z.int().positive().optional() });

/** For the status: an operation that waits for its time. `what`: in words. */
export const upcomingSchema = z.object({ operation: z.string(), at, what: z.string() });
export type Upcoming = z.infer<typeof upcomingSchema>;
