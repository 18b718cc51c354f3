/** `simulate`: the predicted effect of a scenario on each group. */
import * as z from 'zod';
import { MAX_GROUPS, MAX_NODES } from '../limits.ts';
import { nameSchema } from '../names.ts';
import { candidateSchema } from './decisions.ts';
import { groupStates, outageWindowsSchema } from './status.ts';
import { UNABLE_RISK } from './warnings.ts';

const movedSchema = z.strictObject({ group: nameSchema, to: nameSchema.optional() });

/** The assumptions, which apply together. At least one is required. */
export const simulateSchema = z
  .strictObject({
    /** These nodes lose power. */
    down: z.array(nameSchema).max(MAX_NODES).default([]),
    /** These nodes are drained. */
    standby: z.array(nameSchema).max(MAX_NODES).default([]),
    /** An alias of `standby`. */
    drain: z.array(nameSchema).max(MAX_NODES).optional(),
    /** These nodes enter maintenance. */
    maintenance: z.array(nameSchema).max(MAX_NODES).optional(),
    /** These nodes are removed, even if they run groups. */
    remove: z.array(nameSchema).max(MAX_NODES).optional(),
    /** The coordinator goes away and stays away. */
    coordinatorDown: z.boolean().default(false),
    /** These groups are moved; `to` defaults to the next in line. */
    move: z.array(movedSchema).max(MAX_GROUPS).default([]),
    /** These groups are stopped. */
    stop: z.array(nameSchema).max(MAX_GROUPS).default([]),
    /** This document (YAML) is applied. */
    document: z.string().optional(),
    /** Accepts a document with a group that no node could run. */
    acceptRisk: z.literal(UNABLE_RISK).optional(),
  })
  .refine(
    ({ down, standby, drain = [], maintenance = [], remove = [], coordinatorDown, move, stop, document }) =>
      [down, standby, drain, maintenance, remove, move, stop].some(({ length }) => length > 0) ||
      coordinatorDown ||
      document !== undefined,
    'say what to assume: down, standby, maintenance, remove, coordinatorDown, move, stop or document',
  )
  .meta({ minProperties: 1, description: 'At least one assumption is required.' });

/**
 * `restarts`: interrupted in place. `moves`: handed over by its owner. `fails-over`: taken over after lease expiry.
 * `starts`: not served before. `stops`: stopped on purpose. `down`: not served although it should be.
 */
const simulatedEnds = ['stays', 'restarts', 'moves', 'fails-over', 'starts', 'stops', 'down'] as const;
export type SimulatedEnd = (typeof simulatedEnds)[number];

const impactSchema = z.object({
  how: z.enum(simulatedEnds),
  /** The group's downtime; null if it is unknown. */
  interruptedMs: z.int().nullable(),
  /** A lower bound of an unknown downtime, if either the stop or the starts have been measured. */
  minInterruptedMs: z.int().optional(),
  /** What the downtime consists of, or why it is unknown. */
  interruption: z.string(),
});

const simulatedPlace = z.object({ state: z.enum(groupStates), owner: nameSchema.nullable() });

export const simulationSchema = z.object({
  schema: z.literal('holdfast/simulation/v1'),
  cluster: nameSchema,
  /** The time and revision at which the simulation starts. */
  at: z.iso.datetime(),
  revision: z.int(),
  assumed: z.object({
    down: z.array(nameSchema),
    standby: z.array(nameSchema),
    maintenance: z.array(nameSchema).optional(),
    remove: z.array(nameSchema).optional(),
    /** Older coordinators omit `move` and `stop`. */
    move: z.array(z.object(movedSchema.shape)).optional(),
    stop: z.array(nameSchema).optional(),
    coordinatorDown: z.boolean(),
    document: z.boolean(),
  }),
  /** The simulated time, and whether the cluster has settled by then. */
  simulatedMs: z.int(),
  settled: z.boolean(),
  /**
   * With `coordinatorDown`. Groups in `goesOn` keep running on promises. The others tolerate an outage below
   * `unnoticedMs` and stop by `stoppedMs`, as does a group in `goesOn` that loses a voter within `windows`.
   */
  absence: z
    .object({
      unnoticedMs: z.int(),
      stoppedMs: z.int(),
      goesOn: z.array(z.string()).optional(),
      windows: outageWindowsSchema.optional(),
    })
    .optional(),
  groups: z.record(
    z.string(),
    z.object({
      /** Null: there is no such group (yet, or any more). */
      before: simulatedPlace.nullable(),
      after: simulatedPlace.extend({ reason: z.string().optional() }).nullable(),
      ...impactSchema.shape,
      /** The candidates at the last grant; without a grant, at the end of the simulation. */
      candidates: z.array(candidateSchema),
    }),
  ),
  /** Groups that would not be served though they should be. */
  down: z.array(z.string()),
  warnings: z.array(z.string()),
});
export type Simulation = z.infer<typeof simulationSchema>;

/** The effect of each single failure: of every node that is not lost, and of the coordinator. */
export const failuresSchema = z.object({
  schema: z.literal('holdfast/failures/v1'),
  cluster: nameSchema,
  at: z.iso.datetime(),
  revision: z.int(),
  failures: z.array(
    z.object({
      /** The failed node; null for a lasting coordinator outage. */
      node: nameSchema.nullable(),
      /** The interrupted groups, as in a simulation. `to` is the new owner, if any. */
      groups: z.record(
        z.string(),
        impactSchema.extend({
          to: nameSchema.nullable(),
          /** Why the group would not be served. */
          reason: z.string().optional(),
        }),
      ),
    }),
  ),
});
export type Failures = z.infer<typeof failuresSchema>;
