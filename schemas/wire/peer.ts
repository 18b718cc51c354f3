/**
 * Messages between agents over the LAN (protocol.md O2, P1): the owner of a lease asks the other voters for their promise to keep out of
 * its epoch, and they answer. They carry no order, no state, and nothing to execute.
 *
 * One message is one datagram: MAGIC, the HMAC-SHA256 of what follows, the message as JSON. The key is agreed upon by X25519 between
 * the two nodes' peer keys, whose public keys the coordinator distributes, so that only these two can have written it. The JSON begins with
 * `{"from":"NAME",` without a space: these bytes select the key, and nothing is parsed before the check.
 *
 * The longest ask and the longest answer fit into MAX_PEER_MESSAGE_BYTES (peers/message.test.ts).
 */

import * as z from 'zod';
import { MAX_LEASE_MS } from '../lease-timing.ts';
import { MAX_EPOCH, MAX_PROMISES_PER_MESSAGE } from '../limits.ts';
import { nameSchema } from '../names.ts';
import { durationMs } from './fields.ts';

/** A UUID fits. */
const id = z.string().min(1).max(36);
/** 128 random bits, base64url. */
const session = z.string().min(1).max(22);
const epoch = z.int().nonnegative().max(MAX_EPOCH);
const leases = z.array(z.object({ group: nameSchema, epoch })).max(MAX_PROMISES_PER_MESSAGE);

/** A longer URL is not sent to peers. */
export const MAX_COORDINATOR_URL = 300;

/** Rises with each `holdfast node set-url` (url-order.ts). */
export const urlOrderNumberSchema = z.int().nonnegative();

/** First bytes of every datagram; another version of the format has others. */
export const PEER_MAGIC = 'HFP1';

const peerAskSchema = z.object({
  type: z.literal('ask'),
  /** Unique; the answer names it, and only then counts (O1). */
  id,
  from: nameSchema,
  to: nameSchema,
  /** Of the sender. */
  incarnation: z.string().min(1).max(64),
  /** Grows with every message of this incarnation. One that was seen before, or is far behind the highest, is a replay. */
  sequence: z.int().nonnegative(),
  /** The receiver's session, from its last answer; null: not known yet. If it is another one, the receiver answers with its session alone. */
  session: session.nullable(),
  /** L of the sender, counted from just before this was sent: the promise must last longer. */
  leaseMs: z.int().positive().max(MAX_LEASE_MS),
  leases,
  /**
   * The sender gets no reply from the coordinator, so the receiver may abstain from these leases (A1). The value is the
   * sender's CLOCK_BOOTTIME in ms, above any that it has revoked. Older agents ignore this field and `free`.
   */
  abstain: durationMs.optional(),
  /** Revokes the abstentions from these leases up to this number: the sender no longer relies on them (A4). */
  free: durationMs.optional(),
});
export type PeerAsk = z.infer<typeof peerAskSchema>;

const peerAnswerSchema = z.object({
  type: z.literal('answer'),
  /** Of the message that this answers. */
  id,
  from: nameSchema,
  to: nameSchema,
  /** The answering node's session: new when its process starts, when it has lost the sequence numbers, and from time to time. */
  session,
  /** The message named another session and was ignored. */
  unheard: z.boolean(),
  /** Each requested lease is either here or in `refused`. */
  promised: leases,
  refused: leases,
  /** The sender abstains from all leases in `promised`. The value is the `abstain` of the request for that (A2). */
  abstained: durationMs.optional(),
  /** With `abstained`: the sender reaches the coordinator, so the abstention should be revoked (A4). */
  hears: z.boolean().optional(),
});
export type PeerAnswer = z.infer<typeof peerAnswerSchema>;

/** The cluster's coordinator, as the sender knows it. */
const coordinatorSchema = z.object({
  url: z.string().min(1).max(MAX_COORDINATOR_URL),
  /** Public key of the cluster there. */
  clusterKey: z.string().length(43),
  /** The highest generation that the sender has seen. */
  generation: z.int().nonnegative().max(MAX_EPOCH),
  /** The latest URL change that the sender has applied, if any. */
  urlOrder: urlOrderNumberSchema.optional(),
});
export type KnownCoordinator = z.infer<typeof coordinatorSchema>;

/** Asks whether a peer knows a replacement coordinator. No shorter than the reply, which prevents amplification. */
const peerWhereSchema = z.object({
  type: z.literal('where'),
  id,
  from: nameSchema,
  to: nameSchema,
  knows: coordinatorSchema,
});
export type PeerWhere = z.infer<typeof peerWhereSchema>;

/**
 * The sender knows a later coordinator. Only a hint: the receiver switches only if that server has the key, the
 * cluster's history and a later generation (decision 0028), or is the same one at a newer URL (decision 0030).
 */
const peerThereSchema = peerWhereSchema.extend({ type: z.literal('there') });
export type PeerThere = z.infer<typeof peerThereSchema>;

/** Agents of earlier versions drop `where` and `there`. */
export const peerMessageSchema = z.discriminatedUnion('type', [
  peerAskSchema,
  peerAnswerSchema,
  peerWhereSchema,
  peerThereSchema,
]);
export type PeerMessage = z.infer<typeof peerMessageSchema>;

/** Where a node listens for its peers, and its key. */
export const peerEndpointSchema = z.object({
  /** Addresses without prefix, IPv4 or IPv6; all of them are tried. */
  addresses: z.array(z.string().min(2).max(45)).max(8),
  port: z.int().min(1).max(65_535),
  /** X25519 public key, raw, base64url. */
  key: z.string().regex(/^[A-Za-z0-9_-]{43}$/),
});
export type PeerEndpoint = z.infer<typeof peerEndpointSchema>;

export const peerSchema = peerEndpointSchema.extend({
  node: nameSchema,
  /** Its name in DRBD's configuration. Absent: it has no replica. */
  host: z.string().max(64).optional(),
});
export type Peer = z.infer<typeof peerSchema>;
