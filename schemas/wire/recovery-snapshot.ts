/**
 * The recovery snapshot: the state that a replacement coordinator needs and reports do not carry. Each agent receives
 * it in a reply and stores it; `holdfast coordinator adopt` sends it to the new coordinator.
 */
import * as z from 'zod';
import { MAX_ACCESS_TOKENS } from '../api/access.ts';
import { roles } from '../api/roles.ts';
import { storedSlotSchema } from '../api/slot.ts';
import {
  MAX_BODY_BYTES,
  MAX_DETAIL_LENGTH,
  MAX_EPOCH,
  MAX_GROUPS,
  MAX_NODES,
  MAX_REPORTED_EPOCH,
  MAX_SCHEDULED,
} from '../limits.ts';
import { nameSchema } from '../names.ts';
import { peerEndpointSchema } from './peer.ts';

const time = z.int().nonnegative();
const pauseSchema = z.object({ since: time, until: time, reason: z.string().max(2_000) });

export const recoverySnapshotSchema = z.object({
  /** `GENERATION.TIME.HASH`: the coordinator's generation and time at creation, and the hash of the contents. */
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
        maintenance: pauseSchema.optional(),
        slot: storedSlotSchema.optional(),
        endpoint: peerEndpointSchema.optional(),
      }),
    )
    .max(MAX_NODES),
  groups: z
    .array(
      z.object({
        name: nameSchema,
        /** The name of its lease, if that differs. */
        lease: nameSchema.optional(),
        desired: z.enum(['started', 'stopped']),
        pause: pauseSchema.optional(),
      }),
    )
    .max(MAX_GROUPS),
  /** API tokens as the coordinator stores them, without their secrets. */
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
  /** Descriptions of timed operations, if any. A new coordinator does not run them, and reports that. */
  timed: z
    .array(z.object({ operation: z.string().max(64), what: z.string().max(MAX_DETAIL_LENGTH) }))
    .max(MAX_SCHEDULED + 1)
    .optional(),
  /** There are webhooks. Their URLs are secrets and stay with the coordinator, so they have to be added again. */
  webhooks: z.boolean(),
});
export type RecoverySnapshot = z.infer<typeof recoverySnapshotSchema>;

/** A node's input for a new coordinator: the recovery snapshot, and the epochs and generation that it has seen. */
export const adoptionSchema = z.strictObject({
  spare: recoverySnapshotSchema,
  /** By lease. */
  epochs: z.record(nameSchema, z.int().nonnegative().max(MAX_REPORTED_EPOCH)),
  /** The newest start of the coordinator that the node has seen; null: none. */
  coordinator: z
    .strictObject({ generation: z.int().nonnegative().max(MAX_REPORTED_EPOCH), instance: z.string().max(64) })
    .nullable(),
});
export type Adoption = z.infer<typeof adoptionSchema>;

interface Version {
  /** Of the coordinator that made it. */
  readonly generation: number;
  /** By its clock. */
  readonly at: number;
  /** Hash of the contents, so it is equal for coordinators with equal state. */
  readonly hash: string;
}

export function readVersion(version: string): Version {
  const [generation, at, hash = ''] = version.split('.');
  return { generation: Number(generation) || 0, at: Number(at) || 0, hash };
}

/** Orders recovery snapshots by their creation. */
export function compareSnapshots(one: string, other: string): number {
  const [a, b] = [readVersion(one), readVersion(other)];
  return a.generation - b.generation || a.at - b.at;
}

/** True if the first snapshot was created later and has different contents. */
export function isLaterSnapshot(one: string, other: string): boolean {
  return readVersion(one).hash !== readVersion(other).hash && compareSnapshots(one, other) > 0;
}

/** A replacement coordinator begins a new term, whose generations exceed all that the old one can still reach. */
const GENERATIONS_PER_TERM = 2 ** 24;

export const termOf = (generation: number): number => Math.floor(generation / GENERATIONS_PER_TERM);

/** The first generation of the next term. */
export function nextTerm(generation: number): number {
  return Math.min((termOf(generation) + 1) * GENERATIONS_PER_TERM, MAX_EPOCH);
}
