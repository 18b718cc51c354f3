/** The API tokens of one cluster, or the registry's overview tokens. */
import { type AccessToken, type CreateAccessToken, MAX_ACCESS_TOKENS } from '../../schemas/api/access.ts';
import type { RecoverySnapshot } from '../../schemas/wire/recovery-snapshot.ts';
import { iso } from '../decide/index.ts';
import { isSameHash } from './encoding.ts';
import { done, type Result, refuse } from './result.ts';
import type { NewSecret, Presented } from './secrets.ts';
import { insert, type Sql, select } from './sql.ts';

type StoredToken = RecoverySnapshot['tokens'][number];
const COLUMNS =
  'id, name, role, groups, secret_sha256 AS secretSha256, created_at AS createdAt, expires_at AS expiresAt';

export class AccessTokens {
  readonly #sql: Sql;

  constructor(sql: Sql) {
    this.#sql = sql;
  }

  add({ name, role, groups, ttlMs }: CreateAccessToken, { id, hash }: NewSecret, now: number): Result<AccessToken> {
    // an expired token frees its name
    this.#sql.exec('DELETE FROM access_token WHERE expires_at <= ?', now);
    const tokens = this.list();
    if (tokens.some((token) => token.name === name))
      return refuse('token-exists', `there is a token ${name}: give this one another name, or revoke that one`);
    if (tokens.length >= MAX_ACCESS_TOKENS)
      return refuse('not-possible', `there can be at most ${MAX_ACCESS_TOKENS} tokens: revoke one first`);
    const token = {
      id,
      name,
      role,
      groups: groups ?? null,
      secretSha256: hash,
      createdAt: now,
      expiresAt: now + ttlMs,
    };
    this.#insert(token);
    return done(toToken(token));
  }

  list(): AccessToken[] {
    return this.#rows('ORDER BY name').map(toToken);
  }

  /** @param which an id or a name. @returns the revoked token; null if there was none. */
  revoke(which: string): AccessToken | null {
    const [found] = [...this.#rows('WHERE id = ?', which), ...this.#rows('WHERE name = ?', which)];
    if (found === undefined) return null;
    this.#sql.exec('DELETE FROM access_token WHERE id = ?', found.id);
    return toToken(found);
  }

  /** Applies group renames to the scopes of the tokens. */
  renameGroups(names: ReadonlyMap<string, string>): void {
    for (const { id, groups } of this.#rows('WHERE groups IS NOT NULL')) {
      const named = groups?.map((group) => names.get(group) ?? group);
      this.#sql.exec('UPDATE access_token SET groups = ? WHERE id = ?', JSON.stringify(named), id);
    }
  }

  /** All tokens with the hashes of their secrets. The secrets themselves are never stored. */
  stored(): RecoverySnapshot['tokens'] {
    return this.#rows('ORDER BY id');
  }

  /** Replaces all tokens. */
  replace(tokens: RecoverySnapshot['tokens']): void {
    this.#sql.exec('DELETE FROM access_token');
    for (const token of tokens) this.#insert(token);
  }

  /** @returns null if the token is unknown, revoked or expired. */
  check(presented: Presented, now: number): AccessToken | null {
    const [row] = this.#rows('WHERE id = ?', presented.id);
    if (row === undefined || !isSameHash(presented.secretHash, row.secretSha256)) return null;
    return row.expiresAt > now ? toToken(row) : null;
  }

  /** @returns the time until the token expires; 0 if it has expired or was revoked. */
  validForMs(id: string, now: number): number {
    const [row] = this.#rows('WHERE id = ?', id);
    return row === undefined ? 0 : Math.max(0, row.expiresAt - now);
  }

  #insert({ id, name, role, groups, secretSha256, createdAt, expiresAt }: StoredToken): void {
    insert(this.#sql, 'access_token', {
      id,
      name,
      role,
      groups: groups === null ? null : JSON.stringify(groups),
      secret_sha256: secretSha256,
      created_at: createdAt,
      expires_at: expiresAt,
    });
  }

  #rows(condition: string, ...values: string[]): StoredToken[] {
    type Row = Omit<StoredToken, 'groups'> & { groups: string | null };
    const rows = select<Row>(this.#sql, `SELECT ${COLUMNS} FROM access_token ${condition}`, ...values);
    return rows.map((row) => ({ ...row, groups: JSON.parse(row.groups ?? 'null') as string[] | null }));
  }
}

function toToken({ id, name, role, groups, createdAt, expiresAt }: StoredToken): AccessToken {
  return { id, name, role, groups, createdAt: iso(createdAt), expiresAt: iso(expiresAt) };
}
