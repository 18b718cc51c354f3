/**
 * Encodes and decodes peer datagrams (schemas/wire/peer.ts has the format). Until its MAC is verified a datagram is
 * untrusted: only its length, its first bytes and its sender's name are read.
 */
import { createHmac, createSecretKey, hkdfSync, type KeyObject, timingSafeEqual } from 'node:crypto';
import { MAX_NAME_LENGTH, MAX_PEER_MESSAGE_BYTES } from '../../schemas/limits.ts';
import { PEER_MAGIC, type PeerMessage, peerMessageSchema } from '../../schemas/wire/peer.ts';
import { sharedSecret } from '../../schemas/wire/session.ts';
import { parseJson } from '../system/index.ts';

const MAGIC = Buffer.from(PEER_MAGIC, 'latin1');
const MAC_BYTES = 32;
const BODY_AT = MAGIC.length + MAC_BYTES;
/** The prefix of every body. The sender's name follows verbatim, because JSON escapes no character of a name. */
const BODY_BEGIN = Buffer.from('{"from":"', 'latin1');
const NAME_AT = BODY_AT + BODY_BEGIN.length;
const QUOTATION_MARK = 0x22;

/** Why a datagram is rejected. */
export type Undecodable =
  | 'too-long'
  /** The format is wrong, or an authentic body violates the schema. */
  | 'malformed'
  /** Sent by this node itself: an address of a peer is one of its own. */
  | 'own'
  | 'unknown-sender'
  /** The MAC is wrong. */
  | 'forged'
  /** Authentic, and not for this node. */
  | 'misdirected';

/**
 * Derives the key that authenticates messages between two nodes. It is symmetric and unique to the pair.
 * @param other its `key` is a raw X25519 public key in base64url.
 * @throws for an invalid key, and for a low-order point, which yields a known secret.
 */
export function pairKey(
  own: { readonly key: KeyObject; readonly cluster: string; readonly node: string },
  other: { readonly key: string; readonly node: string },
): KeyObject {
  const secret = sharedSecret(own.key, other.key);
  const names = [own.node, other.node].sort();
  const info = ['holdfast peer messages', PEER_MAGIC, own.cluster, ...names].join('\0'); // mutant: pair-key
  return createSecretKey(Buffer.from(hkdfSync('sha256', secret, '', info, MAC_BYTES)));
}

/** @throws {RangeError} if the message exceeds a datagram, which takes more leases than the schema allows. */
export function encode(message: PeerMessage, key: KeyObject): Buffer {
  const { from, ...rest } = message;
  const body = Buffer.from(JSON.stringify({ from, ...rest }));
  const length = BODY_AT + body.length;
  if (length > MAX_PEER_MESSAGE_BYTES)
    throw new RangeError(
      `a message of ${length} bytes to ${message.to} is longer than ${MAX_PEER_MESSAGE_BYTES}: name fewer leases`,
    );
  return Buffer.concat([MAGIC, macOf(body, key), body], length);
}

/**
 * @param keyOf the key shared with a peer; undefined for an unknown name.
 * @returns a message that a peer wrote to this node; never throws.
 */
export function decode(
  datagram: Buffer,
  node: string,
  keyOf: (sender: string) => KeyObject | undefined,
): { readonly message: PeerMessage } | { readonly problem: Undecodable } {
  if (datagram.length > MAX_PEER_MESSAGE_BYTES) return { problem: 'too-long' };
  const sender = senderNamed(datagram);
  if (sender === undefined) return { problem: 'malformed' };
  if (sender === node) return { problem: 'own' }; // mutant: direction/own
  const key = keyOf(sender);
  if (key === undefined) return { problem: 'unknown-sender' };
  const body = datagram.subarray(BODY_AT);
  // mutant: mac
  if (!timingSafeEqual(datagram.subarray(MAGIC.length, BODY_AT), macOf(body, key))) return { problem: 'forged' };
  const parsed = peerMessageSchema.safeParse(parseJson(body.toString('utf8')));
  // JSON allows a second `from`; only the name that selected the key is authenticated
  if (!parsed.success || parsed.data.from !== sender) return { problem: 'malformed' }; // mutant: direction/sender
  return parsed.data.to === node ? { message: parsed.data } : { problem: 'misdirected' }; // mutant: direction
}

/** The claimed sender; undefined if the datagram's prefix is wrong. */
function senderNamed(datagram: Buffer): string | undefined {
  if (datagram.length <= NAME_AT) return undefined;
  if (MAGIC.compare(datagram, 0, MAGIC.length) !== 0) return undefined;
  if (BODY_BEGIN.compare(datagram, BODY_AT, NAME_AT) !== 0) return undefined;
  const length = datagram.subarray(NAME_AT, NAME_AT + MAX_NAME_LENGTH + 1).indexOf(QUOTATION_MARK);
  return length > 0 ? datagram.toString('latin1', NAME_AT, NAME_AT + length) : undefined;
}

function macOf(body: Buffer, key: KeyObject): Buffer {
  return createHmac('sha256', key).update(body).digest();
}
