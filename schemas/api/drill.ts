/** What drills find: `holdfast drill coordinator`, and `holdfast drill GROUP`. */
import * as z from 'zod';
import { DRILL_MAX_MS, DRILL_STAY_MAX_MS } from '../limits.ts';
import { nameSchema } from '../names.ts';
import { dueSchema } from './schedule.ts';
import { outageWindowsSchema } from './status.ts';

/** `forMs` left out: two minutes. */
export const drillSchema = z.strictObject({ forMs: z.int().positive().max(DRILL_MAX_MS).optional() });

export const drilledSchema = z.object({
  /** How long each agent judges its groups. */
  forMs: z.int(),
  /** Nodes that have done so for the whole time. */
  done: z.array(nameSchema),
  /** As they were at the beginning. Left out: no group had another voter than its owner. */
  windows: outageWindowsSchema.optional(),
  groups: z.record(
    z.string(),
    z.object({
      /**
       * Without the coordinator it `goes-on` or `stops`. `unknown`: nobody could tell. `idle`: nobody ran it, so there was nothing to lose. While the drill is
       * running this is what is known so far.
       */
      verdict: z.enum(['goes-on', 'stops', 'unknown', 'idle']),
      /** Who ran it; null: nobody, or each of its nodes. */
      node: nameSchema.nullable(),
      /** With `stops`: how long after the beginning. */
      afterMs: z.int().optional(),
      /** With `stops`: its document wants that (`requires: uplink`), so it is no failure of the drill. */
      wanted: z.literal(true).optional(),
      /** Why, in words. */
      reason: z.string().optional(),
      /** With `goes-on`: nodes that must not be lost as well, because their agents are too old to abstain. Left out: none. */
      needs: z.array(nameSchema).optional(),
    }),
  ),
});
export type Drilled = z.infer<typeof drilledSchema>;
export type DrilledGroup = Drilled['groups'][string];

/** `to` left out: the best other node. `stayMs` left out: ten seconds. `at` left out: now. */
export const groupDrillSchema = z.strictObject({
  to: nameSchema.optional(),
  stayMs: z.int().nonnegative().max(DRILL_STAY_MAX_MS).optional(),
  at: dueSchema.optional(),
});

const tookSchema = z.array(z.object({ resource: z.string(), ms: z.int() }));

/** The drill of a group moves it to another node and back. This is its report, and its state while it runs. */
export const roundTripSchema = z.object({
  stayMs: z.int(),
  /** The group moves `out`, stays `away`, moves `back`, and is `home` while the groups that depend on it come up. */
  phase: z.enum(['out', 'away', 'back', 'home']),
  /** When the phase began. */
  since: z.iso.datetime(),
  /** The node that ran the group before; null: the drill waits for its time. */
  home: nameSchema.nullable(),
  /** Other groups that the moves interrupt. */
  along: z.array(z.string()),
  /** The moves that have arrived. */
  moves: z.array(
    z.object({
      from: nameSchema,
      to: nameSchema,
      /** From the order until the group was served again. Clients waited at most so long. */
      outageMs: z.int(),
      /** How long each resource took to stop, and to start. Agents of older versions do not measure that. */
      stops: tookSchema,
      starts: tookSchema,
    }),
  ),
  /** What went wrong, in words. */
  findings: z.array(z.string()),
});
export type RoundTrip = z.infer<typeof roundTripSchema>;
