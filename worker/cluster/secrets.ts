/**
 * Tokens that are shown once: `<kind>_<id>_<secret><checksum>`; after `<kind>` there may be a part that is not secret. Only the SHA-256 of the
 * secret is stored: 256 random bits need no slow hash. The checksum shows whether a token was cut or mistyped.
 */

import { sha256Hex } from '../../schemas/wire/session.ts';
import { checksum, randomHex } from './encoding.ts';

const ID_BYTES = 6;
const SECRET_BYTES = 32;

/** `hfj1` is a join token, `hfa1` an API token. */
type SecretKind = 'hfj1' | 'hfa1';

/** A token as it was presented, not checked yet. */
export interface Presented {
  readonly id: string;
  readonly secretHash: string;
}

export interface NewSecret {
  readonly id: string;
  /** The whole token, to be shown once. */
  readonly text: string;
  /** SHA-256 of the secret, hex: this is stored. */
  readonly hash: string;
}

/** @param kind with the part that is not secret, if there is one. */
export function newSecret(kind: SecretKind | `hfj1_${string}`): NewSecret {
  const id = randomHex(ID_BYTES);
  const secret = randomHex(SECRET_BYTES);
  const body = `${kind}_${id}_${secret}`;
  return { id, text: `${body}${checksum(body)}`, hash: sha256Hex(secret) };
}

/** @returns the parts, or null if the text cannot be one of this kind. */
export function readSecret(kind: SecretKind, text: string): Presented | null {
  const match = /^(([a-z0-9]{4})(?:_[0-9a-f]{32})?_([0-9a-f]{12})_([0-9a-f]{64}))([0-9a-z]{7})$/.exec(text.trim());
  const [, body, found, id, secret, sum] = match ?? [];
  if (body === undefined || id === undefined || secret === undefined) return null;
  if (found !== kind || checksum(body) !== sum) return null;
  return { id, secretHash: sha256Hex(secret) };
}
