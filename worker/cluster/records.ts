/** Reads what is stored for people: events, decisions, revisions, operations. The coordinator decides without them. */

import { withCode } from '../../messages/legacy/events.ts';
import { withCodes } from '../../messages/legacy/reasons.ts';
import type { Operation, Revision, Status } from '../../schemas/api/api.ts';
import type { Decision } from '../../schemas/api/decisions.ts';
import type { Incident } from '../../schemas/api/incident.ts';
import type { ClusterEvent, EventKind, EventSeverity } from '../../schemas/events.ts';
import { iso, type NewDecision } from '../decide/index.ts';
import { type Sql, select } from './sql.ts';

/** How many operations are listed. */
const OPERATIONS_SHOWN = 50;

/** Selects the last completed coordinator drill. */
const LAST_DRILL = `SELECT max(seq) FROM operation
  WHERE finished = 1 AND json_extract(record, '$.drill') IS NOT NULL AND json_extract(record, '$.state') <> 'cancelled'`;
/** Selects the last drill of the coordinator and of each group. These are never trimmed. */
export const DRILL_REPORTS = `SELECT max(seq) FROM operation
  WHERE finished = 1 AND coalesce(json_extract(record, '$.drill'), json_extract(record, '$.roundTrip')) IS NOT NULL
    AND json_extract(record, '$.state') <> 'cancelled'
  GROUP BY json_extract(record, '$.group')`;
/** How many refusals `why` is given. */
const REFUSALS_SHOWN = 20;

type EventRow = {
  seq: number;
  at: number;
  kind: EventKind;
  severity: EventSeverity;
  node: string | null;
  service_group: string | null;
  resource: string | null;
  epoch: number | null;
  code: string | null;
  params: string | null;
  detail: string;
};

type DecisionRow = { seq: number; record: string; running_at: number | null };

export type Applied = NonNullable<Incident['applied']>;

/** An event, with what its webhook notice needs. */
export interface RecordedEvent {
  readonly event: ClusterEvent;
  /** The grant of the event's group and epoch. */
  readonly grant: Decision | null;
  /** The first name of the event's group, if it was renamed since. */
  readonly lease?: string;
}

export type StoredRevision = { readonly revision: number; readonly at: number; readonly document: string };

export class Records {
  readonly #sql: Sql;
  /** The cached result of `drilled`, with its cache key. */
  #drilled: { readonly running: object; readonly last: Pick<Status, 'lastDrill'> } | undefined;
  /** The cached author of each revision, valid while `newest` is the last audit line. */
  #applied: { readonly newest: number; readonly authors: ReadonlyMap<number, string> } | undefined;

  constructor(sql: Sql) {
    this.#sql = sql;
  }

  /** Events in order: those with a sequence number above `after`, or, without it, the newest. */
  events(after: number | null, limit: number): ClusterEvent[] {
    if (after === null) return this.#events('ORDER BY seq DESC LIMIT ?', limit).reverse();
    return this.#events('WHERE seq > ? ORDER BY seq LIMIT ?', after, limit);
  }

  /** Events after a sequence number, each with the grant whose epoch it names. */
  eventsWithGrants(after: number, limit: number): RecordedEvent[] {
    return this.events(after, limit).map((event) => {
      const { group, epoch } = event;
      return { event, grant: group === undefined || epoch === undefined ? null : this.grant(group, epoch) };
    });
  }

  /** Events by sequence number, without those that have been trimmed. */
  eventsBySeq(seqs: readonly number[]): ReadonlyMap<number, ClusterEvent> {
    const events = this.#events('WHERE seq IN (SELECT value FROM json_each(?))', JSON.stringify(seqs));
    return new Map(events.map((event) => [event.seq, event]));
  }

  /** Events by sequence number, both ends included, in order. */
  eventsBetween(first: number, last: number, limit: number): ClusterEvent[] {
    return this.#events('WHERE seq BETWEEN ? AND ? ORDER BY seq LIMIT ?', first, last, limit);
  }

  #events(condition: string, ...values: (string | number)[]): ClusterEvent[] {
    return select<EventRow>(this.#sql, `SELECT * FROM event ${condition}`, ...values).map(toEvent);
  }

  /** The newest sequence number of an event; 0 without any. */
  newestEvent(): number {
    return this.#sql.exec<{ seq: number }>('SELECT coalesce(max(seq), 0) AS seq FROM event').one().seq;
  }

  /** The node that ran the group last before this event; null: none is on record. */
  servedBy(group: string, before: number): string | null {
    const [last] = this.#events(
      "WHERE service_group = ? AND seq < ? AND kind IN ('group.running', 'group.degraded') ORDER BY seq DESC LIMIT 1",
      group,
      before,
    );
    return last?.node ?? null;
  }

  /** The newest revision between these times that changed the group, and who applied it; null: none did. */
  appliedTo(group: string, firstAt: number, lastAt: number): Applied | null {
    const [row] = select<{ revision: number; at: number }>(
      this.#sql,
      `SELECT new.revision, new.at FROM revision new JOIN revision old ON old.revision = new.revision - 1
       WHERE new.at BETWEEN ? AND ? AND json_extract(new.config, ?3) IS NOT json_extract(old.config, ?3)
       ORDER BY new.revision DESC LIMIT 1`,
      firstAt,
      lastAt,
      `$.groups."${group}"`,
    );
    if (row === undefined) return null;
    return { revision: row.revision, at: iso(row.at), by: this.#authors().get(row.revision) ?? null };
  }

  /** Decisions about a group between two times, both included, oldest first. */
  decisionsBetween(group: string, firstAt: number, lastAt: number, limit: number): Decision[] {
    return this.#decisions(group, 'AND at BETWEEN ? AND ? ORDER BY seq LIMIT ?', firstAt, lastAt, limit);
  }

  /** The grant of a group's epoch, if it is still stored. */
  grant(group: string, epoch: number): Decision | null {
    const newest = "AND kind = 'grant' AND epoch = ? ORDER BY seq DESC LIMIT 1";
    return this.#decisions(group, newest, epoch)[0] ?? null;
  }

  /** The newest grant of a group and the refusals since, newest first. */
  decisions(group: string): { lastGrant: Decision | null; refusals: Decision[] } {
    const [lastGrant = null] = this.#decisions(group, "AND kind = 'grant' ORDER BY seq DESC LIMIT 1");
    const since = "AND kind = 'refusal' AND seq > ? ORDER BY seq DESC LIMIT ?";
    return { lastGrant, refusals: this.#decisions(group, since, lastGrant?.seq ?? 0, REFUSALS_SHOWN) };
  }

  #decisions(group: string, condition: string, ...values: number[]): Decision[] {
    const query = `SELECT seq, record, running_at FROM decision WHERE service_group = ? ${condition}`;
    return select<DecisionRow>(this.#sql, query, group, ...values).map(toDecision);
  }

  /** By revision, the name of the token that applied it, if the audit has it. Repeated applies do not count. */
  #authors(): ReadonlyMap<number, string> {
    const { newest } = this.#sql.exec<{ newest: number }>('SELECT coalesce(max(seq), 0) AS newest FROM audit').one();
    // cached, because an incident list calls this for each incident and it scans the whole audit
    if (this.#applied?.newest === newest) return this.#applied.authors;
    const lines = select<{ after: string; who: string }>(
      this.#sql,
      "SELECT after, who, min(seq) FROM audit WHERE after GLOB 'rev-*' AND after IS NOT before AND what GLOB 'PUT */config*' GROUP BY after",
    );
    const authors = new Map(lines.map(({ after, who }) => [Number(after.slice('rev-'.length)), who]));
    this.#applied = { newest, authors };
    return authors;
  }

  /** The revisions that are kept, newest first, with the number of their lines. */
  revisions(): Revision[] {
    const rows = select<{ revision: number; at: number; lines: number }>(
      this.#sql,
      "SELECT revision, at, length(document) - length(replace(document, char(10), '')) AS lines FROM revision ORDER BY revision DESC",
    );
    const authors = this.#authors();
    return rows.map(({ revision, at, lines }) => {
      const by = authors.get(revision);
      return { revision, at: iso(at), lines, ...(by === undefined ? {} : { by }) };
    });
  }

  /** A stored revision; the newest without a number; null if there is none (or no longer). */
  revision(revision: number | null): StoredRevision | null {
    const wanted = 'coalesce(?, (SELECT max(revision) FROM revision))';
    const query = `SELECT revision, at, document FROM revision WHERE revision = ${wanted}`;
    return select<StoredRevision>(this.#sql, query, revision)[0] ?? null;
  }

  /** The newest operations, and those that are running however old they are. Newest first. */
  operations(running: object): Operation[] {
    const newest = 'SELECT seq FROM operation ORDER BY seq DESC LIMIT ?';
    return this.#operations(
      `WHERE seq IN (${newest}) OR id IN (SELECT value FROM json_each(?)) ORDER BY seq DESC`,
      OPERATIONS_SHOWN,
      JSON.stringify(Object.keys(running)),
    );
  }

  /** The newest report of each drill that is kept, newest first. */
  drillReports(): Operation[] {
    return this.#operations(`WHERE seq IN (${DRILL_REPORTS}) ORDER BY seq DESC`);
  }

  /** The newest document that was on trial; null: none is on record. */
  lastTrial(): Operation | null {
    return this.#operations("WHERE json_extract(record, '$.trial') IS NOT NULL ORDER BY seq DESC LIMIT 1")[0] ?? null;
  }

  /** The last completed drill, for the status. @param running the running operations, which serve as the cache key. */
  drilled(running: object): Pick<Status, 'lastDrill'> {
    if (this.#drilled?.running !== running) {
      const [drill] = this.#operations(`WHERE seq = (${LAST_DRILL})`);
      this.#drilled = { running, last: drill === undefined ? {} : { lastDrill: toDrill(drill) } };
    }
    return this.#drilled.last;
  }

  operation(id: string): Operation | null {
    return this.#operations('WHERE id = ?', id)[0] ?? null;
  }

  #operations(condition: string, ...values: (string | number)[]): Operation[] {
    const rows = select<{ record: string }>(this.#sql, `SELECT record FROM operation ${condition}`, ...values);
    return rows.map(({ record }) => JSON.parse(record) as Operation);
  }
}

function toDrill({ id, startedAt, finishedAt, state, progress }: Operation): Status['lastDrill'] {
  return { operation: id, at: finishedAt ?? startedAt, passed: state === 'succeeded', detail: progress };
}

function toEvent(row: EventRow): ClusterEvent {
  return withCode({
    seq: row.seq,
    at: iso(row.at),
    kind: row.kind,
    severity: row.severity,
    ...(row.node === null ? {} : { node: row.node }),
    ...(row.service_group === null ? {} : { group: row.service_group }),
    ...(row.resource === null ? {} : { resource: row.resource }),
    ...(row.epoch === null ? {} : { epoch: row.epoch }),
    ...(row.code === null ? {} : { code: row.code }),
    ...(row.params === null ? {} : { params: JSON.parse(row.params) }),
    detail: row.detail,
  });
}

const isEmpty = (list: readonly unknown[] | undefined): list is undefined => list === undefined || list.length === 0;

function toDecision(row: DecisionRow): Decision {
  const { reasons, candidates, at, lastRenewalAt, lastServedAt, ...rest } = JSON.parse(row.record) as NewDecision;
  return {
    seq: row.seq,
    group: rest.group,
    kind: rest.kind,
    node: rest.node,
    epoch: rest.epoch,
    ...(rest.cause === undefined ? {} : { cause: rest.cause }),
    ...(rest.from === undefined ? {} : { from: rest.from }),
    ...(rest.fenced && { fenced: rest.fenced }),
    ...(rest.order === undefined ? {} : { order: rest.order }),
    at: iso(at),
    reasons: withCodes(reasons),
    candidates: candidates.map((one) => ({ ...one, reasons: withCodes(one.reasons) })),
    lastRenewalAt: lastRenewalAt === null ? null : iso(lastRenewalAt),
    runningAt: row.running_at === null ? null : iso(row.running_at),
    ...(lastServedAt === undefined ? {} : { lastServedAt: iso(lastServedAt) }),
    ...(rest.lastServedBy === undefined ? {} : { lastServedBy: rest.lastServedBy }),
    ...(isEmpty(rest.stops) ? {} : { stops: [...rest.stops] }),
    ...(isEmpty(rest.starts) ? {} : { starts: [...rest.starts] }),
  };
}
