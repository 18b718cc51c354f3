/** The results of `holdfast drill coordinator`, and `holdfast drill GROUP`. */
import * as z from 'zod';
import { DRILL_MAX_MS, DRILL_STAY_MAX_MS } from '../limits.ts';
import { nameSchema } from '../names.ts';
import { dueSchema } from './schedule.ts';
import { outageWindowsSchema } from './status.ts';

/** `forMs` defaults to two minutes. */
export const drillSchema = z.strictObject({
  forMs: z
    .int()
    .positive()
    .max(DRILL_MAX_MS)
    .describe('At least the cluster’s lease time plus its renewal interval.')
    .optional(),
});

export const drilledSchema = z.object({
  /** How long each agent simulates the outage. */
  forMs: z.int(),
  /** Nodes that have completed the drill. */
  done: z.array(nameSchema),
  /** The windows when the drill began. Absent if no group had a voter besides its owner. */
  windows: outageWindowsSchema.optional(),
  groups: z.record(
    z.string(),
    z.object({
      /** The group's fate without the coordinator; provisional during the drill. `idle`: it was not running. */
      verdict: z.enum(['goes-on', 'stops', 'unknown', 'idle']),
      /** The owner. Null if there was none, or the group runs everywhere. */
      node: nameSchema.nullable(),
      /** With `stops`: how long after the beginning. */
      afterMs: z.int().optional(),
      /** With `stops`: intended by the document (`requires: uplink`), so the drill does not fail. */
      wanted: z.literal(true).optional(),
      /** The reason, as text. */
      reason: z.string().optional(),
      /** With `goes-on`: nodes that must stay up, because their agents are too old to abstain. */
      needs: z.array(nameSchema).optional(),
    }),
  ),
});
export type Drilled = z.infer<typeof drilledSchema>;
export type DrilledGroup = Drilled['groups'][string];

/** Defaults: the best other node, ten seconds, now. */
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
  /** The original owner. Null while the drill is only scheduled. */
  home: nameSchema.nullable(),
  /** Other groups that the moves interrupt. */
  along: z.array(z.string()),
  /** The completed moves. */
  moves: z.array(
    z.object({
      from: nameSchema,
      to: nameSchema,
      /** From the request until the group was served again: an upper bound of the outage. */
      outageMs: z.int(),
      /** How long each resource took to stop, and to start. Agents of older versions do not measure that. */
      stops: tookSchema,
      starts: tookSchema,
    }),
  ),
  /** The problems found, as text. */
  findings: z.array(z.string()),
});
export type RoundTrip = z.infer<typeof roundTripSchema>;
