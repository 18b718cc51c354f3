/**
 * The replication state of a database instance as its node probes it, and the coordinator's reply. Nodes report facts;
 * worker/decide/instances/ decides. Durations count back from the report's creation, on the node's clock.
 */

import * as z from 'zod';
import { MAX_NODES } from '../limits.ts';
import { nameSchema } from '../names.ts';
import { durationMs } from './fields.ts';

const count = z.int().nonnegative();
const nodes = z.array(nameSchema).max(MAX_NODES);

/** Characters of an error or a command in a report. */
export const MAX_REPLICATION_TEXT = 400;
const text = z.string().max(MAX_REPLICATION_TEXT);

/** Names one history of writes. Positions of different timelines do not compare. */
export const timelineSchema = z.string().regex(/^[\w.:-]{1,64}$/);

/** Identifies a state of a group's roles. `life` changes when they start empty; `version` counts changes within it. */
export const stampSchema = z.object({ life: z.string().min(1).max(64), version: count });
export type Stamp = z.infer<typeof stampSchema>;

export const LINKS = ['up', 'syncing', 'down'] as const;

/** The data survives no restart (`none`), a clean `stop`, or also a `crash`. */
export const PERSISTENCES = ['none', 'stop', 'crash'] as const;
export type Persistence = (typeof PERSISTENCES)[number];

export const sampleSchema = z.object({
  /** From a standby to its primary. A primary reports `up`. */
  link: z.enum(LINKS),
  timeline: timelineSchema,
  /** Rises with every write. Absent: not known yet, as while the server replays its log. */
  position: count.optional(),
  /** Where this timeline has branched off. Redis begins a new one with each start. */
  parent: z.object({ timeline: timelineSchema, position: count }).optional(),
  isEmpty: z.boolean().optional(),
  persistence: z.enum(PERSISTENCES),
  /** Its file is seconds behind at most. A snapshot may be of any age. */
  isAppendOnly: z.boolean().optional(),
  /** Of a primary: a write is acknowledged only when one of these has it. Absent: replication is asynchronous. */
  synchronous: nodes.optional(),
  /** With fewer synchronous standbys, commits block. Absent: 1. 0: the OCF agent lets the primary continue alone. */
  requiredStandbys: count.optional(),
});
export type Sample = z.infer<typeof sampleSchema>;

export const CONDITIONS = ['recovering', 'partitioned', 'crashed'] as const;

/**
 * Why the agent's monitor or start fails, where a restart would not help. `recovering`: the server replays its log. `partitioned`: it has no quorum.
 * `crashed`: its agent will not start it until a person has run a command on the node: `repair` to keep its data, or `afterCopy` after replacing that.
 */
const conditionSchema = z.object({ kind: z.enum(CONDITIONS), repair: text.optional(), afterCopy: text.optional() });
export type Condition = z.infer<typeof conditionSchema>;

/** The latest unbroken run of successful probes of the promoted instance. It is still reported after the instance has failed. */
const healthSchema = z.object({
  /** Since the last of these probes, and from the first to the last. */
  agoMs: durationMs,
  forMs: durationMs,
  /**
   * A position that every standby that replicates has reached by the last probe, and how long before that probe the primary had it. Absent: no probe
   * has succeeded, and only the agent's monitor shows the primary to be healthy.
   */
  mark: z.object({ position: count, ageMs: durationMs }).optional(),
});
export type Health = z.infer<typeof healthSchema>;

export const replicationReportSchema = z.object({
  /** For a stopped instance: its last sample, if it stopped cleanly. */
  sample: sampleSchema.optional(),
  /** Why the last probe has failed. */
  error: text.optional(),
  condition: conditionSchema.optional(),
  /** Since the last probe began. */
  agoMs: durationMs,
  /** The view with which it began. Absent: it had none, or the instance has started or stopped since. */
  seen: stampSchema.optional(),
  /** How long the link had been down at the last probe. */
  downMs: durationMs.optional(),
  health: healthSchema.optional(),
});
export type ReplicationReport = z.infer<typeof replicationReportSchema>;

/** How a promotion has ended. */
export const demotionSchema = z.object({
  /** Nothing had failed, so no write may be lost. */
  isPlanned: z.boolean(),
  /** The agent's demote succeeded, so the instance has lost no data. */
  isClean: z.boolean(),
  /** After its last write. Absent: unknown. */
  position: count.optional(),
});
export type Demotion = z.infer<typeof demotionSchema>;

/** Part of every view of a coordinator that tracks replication. */
export const replicationViewSchema = z.object({
  /** The coordinator waits for a probe that begins with this version or a later one. */
  poll: count,
  /** The coordinator waits for positions, so they are probed often. */
  isWatching: z.boolean().optional(),
  /** There is no primary: standbys stop following the last one. */
  detach: z.boolean().optional(),
  /**
   * Instances that may still follow this former primary, which does not start until there are none. Absent while its
   * node holds the lease; absent or empty while a primary reports.
   */
  followers: nodes.optional(),
  /** To a standby: its possible followers. The node stores them; they block its start if `followers` is absent. */
  followedBy: nodes.optional(),
  /** Standbys that do not replicate. Absent while the database is paused. */
  stale: nodes.optional(),
  /** To the primary: its node has failed a need of the group, so its demote is as urgent as after a failure. */
  isUrgent: z.boolean().optional(),
  /** To a primary that has reported its demotion: whether a standby is still catching up with it. */
  catchUp: z.enum(['wait', 'done']).optional(),
  /** To an instance that is `promoting`: why it must not be promoted. */
  refusal: text.optional(),
  /** To an instance that is `partitioned`: it will not regain a quorum, and is to be restarted. */
  restart: z.boolean().optional(),
});
export type ReplicationView = z.infer<typeof replicationViewSchema>;
