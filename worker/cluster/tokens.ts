/**
 * Join tokens: valid once, for one node, for a limited time (secrets.ts has their form). Each has the fingerprint of the cluster's key in it,
 * so that the node can verify the answer.
 */
import { shortJoinToken } from '../../schemas/wire/join-token.ts';
import { fingerprintIn } from '../../schemas/wire/session.ts';
import { iso } from '../decide/index.ts';
import { isSameHash } from './encoding.ts';
import { done, type Result, refuse } from './result.ts';
import { type NewSecret, type Presented, readSecret } from './secrets.ts';
import { insert, type Sql, select } from './sql.ts';

/** Expired tokens are kept this long, so that using one gives a specific error. */
const RETENTION_MS = 7 * 24 * 3_600_000;

type TokenRow = {
  node: string;
  secret_sha256: string;
  expires_at: number;
  used_at: number | null;
  used_key: string | null;
};

/** Parses a token. `clusterKey` is the fingerprint of the cluster's key at the token's creation. */
export function readToken(token: string): Result<{ presented: Presented; clusterKey: string }> {
  const presented = readSecret('hfj1', shortJoinToken(token));
  const clusterKey = fingerprintIn(token);
  if (presented !== null && clusterKey !== undefined) return done({ presented, clusterKey });
  return refuse(
    'token-invalid',
    'this is not a complete join token (its checksum does not match): copy the whole line that `holdfast node token create` printed',
  );
}

export class JoinTokens {
  readonly #sql: Sql;

  constructor(sql: Sql) {
    this.#sql = sql;
  }

  add({ id, hash }: NewSecret, node: string, expiresAt: number, now: number): void {
    this.#sql.exec('DELETE FROM join_token WHERE expires_at < ?', now - RETENTION_MS);
    insert(this.#sql, 'join_token', { id, node, secret_sha256: hash, expires_at: expiresAt });
  }

  /**
   * Checks a token that `node` presents with its new key.
   * @returns true for the first use; false if the node repeats a join with the same key because it lost the answer.
   */
  check(presented: Presented, node: string, publicKey: string, now: number): Result<{ firstUse: boolean }> {
    const [row] = select<TokenRow>(this.#sql, 'SELECT * FROM join_token WHERE id = ?', presented.id);
    if (row === undefined || !isSameHash(presented.secretHash, row.secret_sha256))
      return refuse('token-invalid', 'the coordinator does not know this join token: create one for this cluster');
    if (row.node !== node)
      return refuse('token-wrong-node', `this join token is for node ${row.node}, not for ${node}`);
    if (row.used_at !== null) {
      if (row.used_key === publicKey) return done({ firstUse: false });
      return refuse(
        'token-used',
        `this join token was used at ${iso(row.used_at)}: create another one; if that was not you, remove node ${node}`,
      );
    }
    if (row.expires_at <= now)
      return refuse('token-expired', `this join token expired at ${iso(row.expires_at)}: create another one`);
    return done({ firstUse: true });
  }

  /** Call it in the transaction that enrols the node. */
  markUsed(presented: Presented, publicKey: string, now: number): void {
    this.#sql.exec('UPDATE join_token SET used_at = ?, used_key = ? WHERE id = ?', now, publicKey, presented.id);
  }
}
