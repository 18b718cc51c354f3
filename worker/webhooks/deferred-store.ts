/** Stores deferred notices in the webhooks' database: finished failovers, and pending or sent alerts. */
import type { Notice } from '../../schemas/api/webhook.ts';
import { insert, type Sql, select } from '../cluster/sql.ts';
import { attentionAfterMs, isOfFullDisk, isOfGroupState } from './attention.ts';
import { alsoResolves, endsAlarm, subjectOf } from './formats/index.ts';

/** These tables need no schema version: an older release ignores them. */
export const DEFERRED_TABLES = [
  // Finished outages, keyed by their opening event. Their incident may still be open.
  // `known`: an alert was sent during the outage.
  'CREATE TABLE IF NOT EXISTS ended (opening INTEGER PRIMARY KEY, due_at INTEGER NOT NULL, known INTEGER NOT NULL DEFAULT 0)',
  // Unresolved alerts, keyed by their event. `told`: the alert was sent.
  `CREATE TABLE IF NOT EXISTS trouble (
    seq INTEGER PRIMARY KEY,
    subject TEXT NOT NULL,
    notice TEXT NOT NULL,
    due_at INTEGER NOT NULL,
    told INTEGER NOT NULL DEFAULT 0
  )`,
];

const MAX_ALERTS = 1_000;

type AlertRow = { seq: number; notice: string; due_at: number; told: number };

const NONE: { readonly seqs: ReadonlySet<number>; readonly until: number } = { seqs: new Set(), until: 0 };

export class DeferredStore {
  readonly #sql: Sql;
  /**
   * Postponed alerts, and the time of their next recheck. Kept in memory only: a group may be down in maintenance for
   * days, and Cloudflare's free plan counts every written row.
   */
  #postponed = NONE;

  constructor(sql: Sql) {
    this.#sql = sql;
  }

  /** When the next outage or alert is due, or null. */
  dueAt(): number | null {
    const outages = this.#sql.exec<{ due_at: number }>('SELECT due_at FROM ended').toArray();
    const alerts = this.#sql.exec<{ seq: number; due_at: number }>('SELECT seq, due_at FROM trouble WHERE told = 0');
    const { seqs, until } = this.#postponed;
    const times = [
      ...outages.map((row) => row.due_at),
      ...alerts.toArray().map((row) => (seqs.has(row.seq) ? until : row.due_at)),
    ];
    return times.length === 0 ? null : Math.min(...times);
  }

  /** Call this after a restore of the event log, which reuses sequence numbers. */
  clear(): void {
    this.#sql.exec('DELETE FROM ended');
    this.#sql.exec('DELETE FROM trouble');
    this.#postponed = NONE;
  }

  /** Updates the alerts for a new event. @returns true if the event resolves an alert that was sent. */
  follow(notice: Notice, now: number): boolean {
    const subject = subjectOf(notice);
    const query = 'SELECT seq, notice, due_at, told FROM trouble WHERE subject = ?';
    const before = select<AlertRow>(this.#sql, query, subject);
    const ends = endsAlarm(notice.kind);
    if (ends) this.#sql.exec('DELETE FROM trouble WHERE subject = ?', subject);
    const afterMs = attentionAfterMs(notice);
    if (afterMs === null) return ends && before.some(({ told }) => told === 1);
    // A flapping group alerts only once until it runs again.
    if (isOfGroupState(notice.kind) && before.some((row) => row.told === 1 && kindOf(row) === notice.kind))
      return false;
    const isDisk = isOfFullDisk(notice);
    const sameDisk = isDisk ? before.filter((row) => isOfFullDisk(JSON.parse(row.notice) as Notice)) : [];
    if (sameDisk.some(({ told }) => told === 1)) return false;
    // If a group's problem changes, the new alert keeps the earlier due time.
    const waiting = isOfGroupState(notice.kind)
      ? before.filter((row) => row.told === 0 && isOfGroupState(kindOf(row)))
      : sameDisk;
    for (const { seq } of waiting) this.#sql.exec('DELETE FROM trouble WHERE seq = ?', seq);
    const dueAt = Math.min(now + afterMs, ...waiting.map((row) => row.due_at));
    insert(this.#sql, 'trouble', { seq: notice.seq, subject, notice: JSON.stringify(notice), due_at: dueAt });
    // Bound the table, because some alerts have no resolving event.
    this.#sql.exec(
      'DELETE FROM trouble WHERE seq IN (SELECT seq FROM trouble ORDER BY seq DESC LIMIT -1 OFFSET ?)',
      MAX_ALERTS,
    );
    return false;
  }

  /** Pending alerts that are due, oldest first. */
  alerts(now: number): Notice[] {
    const query = 'SELECT seq, notice FROM trouble WHERE told = 0 AND due_at <= ? ORDER BY seq';
    const rows = this.#sql.exec<{ seq: number; notice: string }>(query, now).toArray();
    const { seqs, until } = this.#postponed;
    return rows.filter(({ seq }) => until <= now || !seqs.has(seq)).map(({ notice }) => JSON.parse(notice) as Notice);
  }

  /** Rechecks these alerts at `until`, or earlier together with other postponed alerts. */
  postpone(alerts: readonly Pick<Notice, 'seq'>[], now: number, until: number): void {
    const others = this.#postponed.until <= now ? { seqs: [], until } : this.#postponed;
    const seqs = new Set([...others.seqs, ...alerts.map(({ seq }) => seq)]);
    this.#postponed = { seqs, until: Math.min(others.until, until) };
  }

  /** Marks an alert as sent, so that its resolution is sent too. */
  markSent({ seq }: Pick<Notice, 'seq'>): void {
    this.#sql.exec('UPDATE trouble SET told = 1 WHERE seq = ?', seq);
  }

  /** Drops an alert without sending it. */
  forget({ seq }: Pick<Notice, 'seq'>): void {
    this.#sql.exec('DELETE FROM trouble WHERE seq = ?', seq);
  }

  /** Drops the alerts of other subjects that this event resolves. @returns those that were sent. */
  forgetResolved(event: Notice): Notice[] {
    const query = "SELECT notice, told FROM trouble WHERE json_extract(notice, '$.node') = ? ORDER BY seq";
    const alerts = select<Pick<AlertRow, 'notice' | 'told'>>(this.#sql, query, event.node ?? '')
      .map(({ notice, told }) => ({ notice: JSON.parse(notice) as Notice, isSent: told === 1 }))
      .filter(({ notice }) => alsoResolves(event, notice));
    for (const { notice } of alerts) this.forget(notice);
    return alerts.flatMap(({ notice, isSent }) => (isSent ? notice : []));
  }

  /** Records a finished outage. @param at when to check whether its incident is over. */
  ended(opening: number, at: number, wasAlerted: boolean): void {
    const query = 'INSERT INTO ended (opening, due_at, known) VALUES (?, ?, ?) ON CONFLICT DO NOTHING';
    this.#sql.exec(query, opening, at, wasAlerted ? 1 : 0);
  }

  /** Outages whose incident may be over, oldest first. */
  outages(now: number): number[] {
    const query = 'SELECT opening FROM ended WHERE due_at <= ? ORDER BY opening';
    return select<{ opening: number }>(this.#sql, query, now).map(({ opening }) => opening);
  }

  /** Sets the next time to check whether the outage's incident is over. */
  postponeOutage(opening: number, at: number): void {
    this.#sql.exec('UPDATE ended SET due_at = ? WHERE opening = ?', at, opening);
  }

  /** True if an alert was sent during one of these outages. */
  wasAlerted(openings: readonly number[]): boolean {
    const known = this.#sql.exec<{ opening: number }>('SELECT opening FROM ended WHERE known = 1').toArray();
    return known.some(({ opening }) => openings.includes(opening));
  }

  /** Drops outages whose incident was reported or is still open. */
  drop(openings: readonly number[]): void {
    for (const opening of openings) this.#sql.exec('DELETE FROM ended WHERE opening = ?', opening);
  }
}

const kindOf = ({ notice }: AlertRow): string => (JSON.parse(notice) as Notice).kind;
