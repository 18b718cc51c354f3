/**
 * The audit of the API. An action is recorded before it is done, so that none is missing. Lines are only added, each with the hash of the one
 * before (schemas/api/audit-chain.ts).
 */

import { type AuditEntry, MAX_STORED_AUDIT } from '../../schemas/api/access.ts';
import { type AuditLine, auditHash } from '../../schemas/api/audit-chain.ts';
import { singleLine } from '../../schemas/text.ts';
import { iso } from '../decide/index.ts';
import { insert, type Sql, select } from './sql.ts';

const TRIM_BATCH = 128;
const MAX_TEXT = 500;
const LINE = 'seq, prev, at, ends, who, role, what, before, status, problem, reason, after, hash';

type LineRow = Omit<AuditLine, 'at'> & { at: number };
type EntryRow = Omit<AuditEntry, 'at'> & { at: number };

/** The idempotency key of a request. */
interface Repeatable {
  readonly key: string;
  readonly bodySha256: string;
}
/** `whoId` is the token's id, because a token's name can be reused. */
export type Begun = Pick<AuditEntry, 'who' | 'role' | 'what' | 'before'> & {
  readonly whoId: string;
  readonly repeatable: Repeatable | null;
};
/** `answer` is replayed to a request with the same idempotency key. */
export type Ended = Pick<AuditEntry, 'status' | 'problem' | 'reason' | 'after'> & { readonly answer: Given | null };

/** The answer to an action. */
export interface Given {
  readonly status: number;
  readonly body: string;
  readonly location: string | null;
}

/** The idempotency data, stored with a line but not covered by its hash. */
type Unhashed = { readonly whoId: string; readonly repeatable?: Repeatable | null; readonly answer?: Given | null };

/** Also replaces lone surrogates: the database would store another character than the one that was hashed. */
const cut = (text: string | null) => (text === null ? null : singleLine(text.slice(0, MAX_TEXT)));

export class Audit {
  readonly #sql: Sql;
  #lastWrite: Promise<unknown> = Promise.resolve();

  constructor(sql: Sql) {
    this.#sql = sql;
  }

  /** Adds one line at a time: a line is hashed asynchronously, and the next one needs its hash. */
  inTurn<T>(body: () => Promise<T>): Promise<T> {
    const ran = this.#lastWrite.then(body);
    this.#lastWrite = ran.catch(() => undefined);
    return ran;
  }

  /** Adds a line. @returns its number. */
  async begin({ who, whoId, role, what, before, repeatable }: Begun, now: number): Promise<number> {
    const line = { ends: null, who, role, what: what.slice(0, MAX_TEXT).toWellFormed(), before: cut(before) };
    const outcome = { status: null, problem: null, reason: null, after: null };
    return await this.#add({ ...line, ...outcome }, now, { whoId, repeatable });
  }

  /** Records the outcome of an action once, unless its first line has been trimmed. */
  async end(seq: number, { status, problem, reason, after, answer }: Ended, now: number): Promise<void> {
    const [begun] = select<LineRow & { who_id: string }>(
      this.#sql,
      'SELECT * FROM audit WHERE seq = ?1 AND NOT EXISTS (SELECT 1 FROM audit WHERE ends = ?1)',
      seq,
    );
    if (begun === undefined) return;
    const { who, role, what, before, who_id: whoId } = begun;
    const ended = { status, problem: cut(problem), reason: cut(reason), after: cut(after) };
    await this.#add({ ends: seq, who, role, what, before, ...ended }, now, { whoId, answer });
  }

  async #add(content: Omit<AuditLine, 'seq' | 'prev' | 'at' | 'hash'>, now: number, by: Unhashed): Promise<number> {
    const [last] = select<LineRow>(this.#sql, `SELECT ${LINE} FROM audit ORDER BY seq DESC LIMIT 1`);
    const line = { seq: (last?.seq ?? 0) + 1, prev: last?.hash ?? null, at: iso(now), ...content };
    const hash = await auditHash(line);
    insert(this.#sql, 'audit', {
      ...line,
      at: now,
      hash,
      who_id: by.whoId,
      key: by.repeatable?.key ?? null,
      body_sha256: by.repeatable?.bodySha256 ?? null,
      answer: by.answer == null ? null : JSON.stringify(by.answer),
    });
    if (line.seq % TRIM_BATCH === 0) this.#sql.exec('DELETE FROM audit WHERE seq <= ?', line.seq - MAX_STORED_AUDIT);
    return line.seq;
  }

  /**
   * Finds this caller's earlier action with the same idempotency key. `answer` is null if its outcome is unknown.
   * @returns null if there was none, or if it was refused and had no effect.
   */
  repeated(whoId: string, key: string) {
    const [row] = select<{ what: string; bodySha256: string; answer: string | null }>(
      this.#sql,
      `SELECT b.what, b.body_sha256 AS bodySha256, coalesce(e.answer, b.answer) AS answer
       FROM audit b LEFT JOIN audit e ON e.ends = b.seq
       WHERE b.who_id = ? AND b.key = ? AND coalesce(e.status, b.status, 0) < 400 ORDER BY b.seq DESC LIMIT 1`,
      whoId,
      key,
    );
    return row === undefined ? null : { ...row, answer: JSON.parse(row.answer ?? 'null') as Given | null };
  }

  /** Actions with their outcomes, oldest first: those after line `after`, or the newest. */
  page(after: number | null, limit: number): AuditEntry[] {
    const rows = select<EntryRow>(
      this.#sql,
      `SELECT b.seq, b.at, b.who, b.role, b.what, coalesce(e.status, b.status) AS status,
           coalesce(e.problem, b.problem) AS problem, coalesce(e.reason, b.reason) AS reason, b.before,
           coalesce(e.after, b.after) AS after
         FROM audit b LEFT JOIN audit e ON e.ends = b.seq
         WHERE b.ends IS NULL AND b.seq > ? ORDER BY b.seq ${after === null ? 'DESC' : 'ASC'} LIMIT ?`,
      after ?? 0,
      limit,
    );
    if (after === null) rows.reverse();
    return rows.map((row) => ({ ...row, at: iso(row.at) }));
  }

  /** The raw lines after line `after`, oldest first. */
  lines(after: number, limit: number): AuditLine[] {
    const query = `SELECT ${LINE} FROM audit WHERE seq > ? ORDER BY seq LIMIT ?`;
    const rows = select<LineRow>(this.#sql, query, after, limit);
    return rows.map((row) => ({ ...row, at: iso(row.at) }));
  }
}
