/** The RPC interface (`cluster.people`) for a cluster's access tokens and audit log. */
import { RpcTarget } from 'cloudflare:workers';
import type { AccessToken, AuditEntry, CreateAccessToken } from '../../schemas/api/access.ts';
import { PROBLEMS } from '../../schemas/api/api.ts';
import type { AuditLine } from '../../schemas/api/audit-chain.ts';
import { AccessTokens } from './access-tokens.ts';
import { Audit, type Begun, type Ended, type Given } from './audit.ts';
import { now } from './clock.ts';
import { done, mapResult, type Result, refuse } from './result.ts';
import { newSecret, type Presented } from './secrets.ts';
import type { Sql } from './sql.ts';

/** The audit has at most one refusal of a token in this time. */
const REFUSALS_EVERY_MS = 60_000;

export class People extends RpcTarget {
  readonly #access: AccessTokens;
  readonly #audit: Audit;
  readonly #open: () => Result<unknown>;
  readonly #onTokens: () => void;
  /** By token, when its last refusal was recorded. */
  readonly #refusedAt = new Map<string, number>();

  /** @param open fails if there is no usable cluster. @param onTokens called when the tokens change. */
  constructor(sql: Sql, open: () => Result<unknown>, onTokens: () => void) {
    super();
    this.#onTokens = onTokens;
    this.#access = new AccessTokens(sql);
    this.#audit = new Audit(sql);
    this.#open = open;
  }

  /** The token that was presented; null: it is not valid. */
  async holderOf(presented: Presented): Promise<Result<AccessToken | null>> {
    return mapResult(this.#open(), () => this.#access.check(presented, now()));
  }

  async createAccessToken(wanted: CreateAccessToken): Promise<Result<{ token: AccessToken; secret: string }>> {
    const open = this.#open();
    if (!open.ok) return open;
    const secret = newSecret('hfa1');
    const added = this.#access.add(wanted, secret, now());
    this.#onTokens();
    return added.ok ? done({ token: added.value, secret: secret.text }) : added;
  }

  async accessTokens(): Promise<Result<AccessToken[]>> {
    return mapResult(this.#open(), () => this.#access.list());
  }

  async revokeAccessToken(which: string): Promise<Result<AccessToken>> {
    const open = this.#open();
    if (!open.ok) return open;
    const revoked = this.#access.revoke(which);
    this.#onTokens();
    if (revoked !== null) return done(revoked);
    return refuse('token-unknown', `no token ${which} in this cluster; \`holdfast token list\` shows them`);
  }

  /** Records an action before it is done. @returns the number of the line, or the first answer if the same key was used before. */
  async auditBegin(begun: Begun): Promise<Result<{ seq: number } | { given: Given }>> {
    const open = this.#open();
    if (!open.ok) return open;
    return await this.#audit.inTurn(async () => {
      const { repeatable } = begun;
      const repeated = repeatable === null ? null : this.#audit.repeated(begun.whoId, repeatable.key);
      if (repeated === null) return done({ seq: await this.#audit.begin(begun, now()) });
      if (repeated.what !== begun.what || repeated.bodySha256 !== repeatable?.bodySha256)
        return refuse('invalid-value', `Idempotency-Key: it was used for another request: ${repeated.what}`);
      if (repeated.answer !== null) return done({ given: repeated.answer });
      return refuse(
        'not-possible',
        'an action with this Idempotency-Key has started and its result is not known (yet): retry, or check the status and use another key',
      );
    });
  }

  /** Records a denied request, at most once a minute per token, so that an unprivileged token cannot fill the audit. */
  async auditRefused(begun: Begun, problem: string): Promise<void> {
    const last = this.#refusedAt.get(begun.whoId);
    if (last !== undefined && Math.abs(now() - last) < REFUSALS_EVERY_MS) return;
    this.#refusedAt.set(begun.whoId, now());
    await this.auditCompleted(begun, PROBLEMS.forbidden.status, { problem });
  }

  /** Records a request together with its result. */
  async auditCompleted(begun: Begun, status: number, result: Partial<Ended>): Promise<Result<null>> {
    const open = this.#open();
    if (!open.ok) return open;
    const ended = { status, problem: null, reason: null, after: null, answer: null, ...result };
    await this.#audit.inTurn(async () => this.#audit.end(await this.#audit.begin(begun, now()), ended, now()));
    return done(null);
  }

  async auditEnd(seq: number, ended: Ended): Promise<void> {
    await this.#audit.inTurn(() => this.#audit.end(seq, ended, now()));
  }

  async audit(after: number | null, limit: number): Promise<Result<AuditEntry[]>> {
    return mapResult(this.#open(), () => this.#audit.page(after, limit));
  }

  /** The lines as they are kept, each with the hash of the one before. */
  async auditLines(after: number, limit: number): Promise<Result<AuditLine[]>> {
    return mapResult(this.#open(), () => this.#audit.lines(after, limit));
  }
}
