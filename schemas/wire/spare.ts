/**
 * What agents keep for the day on which their coordinator is lost: what a new one needs, and no report of a node tells. The coordinator gives it to each agent
 * with a reply; `holdfast coordinator adopt` takes it to a new coordinator.
 */
import * as z from 'zod';
import { MAX_ACCESS_TOKENS } from '../api/access.ts';
import { roles } from '../api/roles.ts';
import {
  MAX_BODY_BYTES,
  MAX_DETAIL_LENGTH,
  MAX_EPOCH,
  MAX_GROUPS,
  MAX_NODES,
  MAX_SCHEDULED,
  MAX_TOLD_EPOCH,
} from '../limits.ts';
import { nameSchema } from '../names.ts';
import { peerEndpointSchema } from './peer.ts';

const time = z.int().nonnegative();
const restSchema = z.object({ since: time, until: time, reason: z.string().max(2_000) });

export const spareSchema = z.object({
  /** `GENERATION.TIME.HASH`: of the coordinator's data and clock when this was made, and of its contents. */
  version: z.string().regex(/^\d{1,13}\.\d{1,16}\.[0-9a-f]{16}$/),
  cluster: nameSchema,
  history: z.string().min(1).max(64),
  /** Of the document; 0: none was applied. */
  revision: z.int().nonnegative(),
  document: z.string().max(MAX_BODY_BYTES),
  nodes: z
    .array(
      z.object({
        name: nameSchema,
        publicKey: z.string().max(64),
        mode: z.enum(['ready', 'standby']),
        maintenance: restSchema.optional(),
        endpoint: peerEndpointSchema.optional(),
      }),
    )
    .max(MAX_NODES),
  groups: z
    .array(
      z.object({
        name: nameSchema,
        /** The name of its lease, where that is another. */
        lease: nameSchema.optional(),
        desired: z.enum(['started', 'stopped']),
        pause: restSchema.optional(),
      }),
    )
    .max(MAX_GROUPS),
  /** Tokens for the API, as the coordinator stores them: the secret itself is nowhere. */
  tokens: z
    .array(
      z.object({
        id: z.string().max(64),
        name: z.string().max(64),
        role: z.enum(roles),
        groups: z.array(nameSchema).nullable(),
        secretSha256: z.string().length(64),
        createdAt: time,
        expiresAt: time,
      }),
    )
    .max(MAX_ACCESS_TOKENS),
  /** What the coordinator was to do by the clock, in words. A new one does not do it, and says so. Left out: nothing. */
  timed: z
    .array(z.object({ operation: z.string().max(64), what: z.string().max(MAX_DETAIL_LENGTH) }))
    .max(MAX_SCHEDULED + 1)
    .optional(),
  /** There are webhooks. Their URLs are secrets and stay with the coordinator, so they have to be added again. */
  webhooks: z.boolean(),
});
export type Spare = z.infer<typeof spareSchema>;

/** What a node takes to a new coordinator: the spare, and what the node has seen itself. */
export const adoptionSchema = z.strictObject({
  spare: spareSchema,
  /** By lease. */
  epochs: z.record(nameSchema, z.int().nonnegative().max(MAX_TOLD_EPOCH)),
  /** The newest start of the coordinator that the node has heard; null: none. */
  coordinator: z
    .strictObject({ generation: z.int().nonnegative().max(MAX_TOLD_EPOCH), instance: z.string().max(64) })
    .nullable(),
});
export type Adoption = z.infer<typeof adoptionSchema>;

interface Version {
  /** Of the coordinator that made it. */
  readonly generation: number;
  /** By its clock. */
  readonly at: number;
  /** Of the contents: two coordinators that know the same make the same. */
  readonly hash: string;
}

export function readVersion(version: string): Version {
  const [generation, at, hash = ''] = version.split('.');
  return { generation: Number(generation) || 0, at: Number(at) || 0, hash };
}

/** Orders spares by when they were made. */
export function compareSpares(one: string, other: string): number {
  const [a, b] = [readVersion(one), readVersion(other)];
  return a.generation - b.generation || a.at - b.at;
}

/** @returns whether the first of two spares was made later and says something else. */
export function isLaterSpare(one: string, other: string): boolean {
  return readVersion(one).hash !== readVersion(other).hash && compareSpares(one, other) > 0;
}

/** A coordinator that takes the place of another begins a new era: its generations are above all that the other one can still reach. */
const GENERATIONS_PER_ERA = 2 ** 24;

export const eraOf = (generation: number): number => Math.floor(generation / GENERATIONS_PER_ERA);

/** The first generation of the era after this one. */
export function nextEra(generation: number): number {
  return Math.min((eraOf(generation) + 1) * GENERATIONS_PER_ERA, MAX_EPOCH);
}
