/** Tokens of people and machines for the API of one cluster. */
import { type AccessToken, type CreateAccessToken, MAX_ACCESS_TOKENS } from '../../schemas/api/access.ts';
import type { Role } from '../../schemas/api/roles.ts';
import type { Spare } from '../../schemas/wire/spare.ts';
import { fromHex, sameBytes } from './encoding.ts';
import { timestamp } from './records.ts';
import { done, type Result, refuse } from './result.ts';
import type { NewSecret, Presented } from './secrets.ts';
import { insert, type Sql } from './sql.ts';

type TokenRow = {
  id: string;
  name: string;
  role: string;
  groups: string | null;
  secret_sha256: string;
  created_at: number;
  expires_at: number;
};

export class AccessTokens {
  readonly #sql: Sql;

  constructor(sql: Sql) {
    this.#sql = sql;
  }

  add({ name, role, groups, ttlMs }: CreateAccessToken, { id, hash }: NewSecret, now: number): Result<AccessToken> {
    // one that has ended frees its name
    this.#sql.exec('DELETE FROM access_token WHERE expires_at <= ?', now);
    const tokens = this.list();
    if (tokens.some((token) => token.name === name))
      return refuse('token-exists', `there is a token ${name}: give this one another name, or revoke that one`);
    if (tokens.length >= MAX_ACCESS_TOKENS)
      return refuse('not-possible', `a cluster has at most ${MAX_ACCESS_TOKENS} tokens: revoke one first`);
    const row: TokenRow = {
      id,
      name,
      role,
      groups: groups === undefined ? null : JSON.stringify(groups),
      secret_sha256: hash,
      created_at: now,
      expires_at: now + ttlMs,
    };
    insert(this.#sql, 'access_token', row);
    return done(toToken(row));
  }

  list(): AccessToken[] {
    return this.#rows('ORDER BY name').map(toToken);
  }

  /** @param which its id or its name. @returns the one that is gone, null if there was none. */
  revoke(which: string): AccessToken | null {
    const [found] = [...this.#rows('WHERE id = ?', which), ...this.#rows('WHERE name = ?', which)];
    if (found === undefined) return null;
    this.#sql.exec('DELETE FROM access_token WHERE id = ?', found.id);
    return toToken(found);
  }

  /** What a token may act on goes on under the new names of its groups. */
  follow(names: ReadonlyMap<string, string>): void {
    for (const { id, groups } of this.#rows('WHERE groups IS NOT NULL')) {
      const named = (JSON.parse(groups ?? '[]') as string[]).map((group) => names.get(group) ?? group);
      this.#sql.exec('UPDATE access_token SET groups = ? WHERE id = ?', JSON.stringify(named), id);
    }
  }

  /** As they are stored: the secrets are nowhere. */
  stored(): Spare['tokens'] {
    return this.#rows('ORDER BY id').map(({ id, name, role, groups, secret_sha256, created_at, expires_at }) => ({
      id,
      name,
      role: role as Role,
      groups: groups === null ? null : (JSON.parse(groups) as string[]),
      secretSha256: secret_sha256,
      createdAt: created_at,
      expiresAt: expires_at,
    }));
  }

  /** Puts these in the place of all. */
  replace(tokens: Spare['tokens']): void {
    this.#sql.exec('DELETE FROM access_token');
    for (const { id, name, role, groups, secretSha256, createdAt, expiresAt } of tokens)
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

  /** @returns whose token it is, or null: it is unknown, revoked, or not good any more. */
  check(presented: Presented, now: number): AccessToken | null {
    const [row] = this.#rows('WHERE id = ?', presented.id);
    const hash = fromHex(row?.secret_sha256 ?? '');
    if (row === undefined || hash === null || !sameBytes(hash, presented.secretHash)) return null;
    return row.expires_at > now ? toToken(row) : null;
  }

  #rows(condition: string, ...values: string[]): TokenRow[] {
    return this.#sql.exec<TokenRow>(`SELECT * FROM access_token ${condition}`, ...values).toArray();
  }
}

function toToken(row: TokenRow): AccessToken {
  return {
    id: row.id,
    name: row.name,
    role: row.role as Role,
    groups: row.groups === null ? null : (JSON.parse(row.groups) as string[]),
    createdAt: timestamp(row.created_at),
    expiresAt: timestamp(row.expires_at),
  };
}
