/**
 * Indexes where each incident begins and ends in the event log. The index is updated with every event, so that reads
 * need not search the log. An incident is deleted with the event that opened it.
 */
import type { EventKind } from '../../schemas/events.ts';
import { INCIDENT_SIGN_MS, INCIDENT_TOGETHER_MS } from '../../schemas/limits.ts';
import { insert, type Sql, select } from './sql.ts';

const OPENING: readonly string[] = [
  'group.lease-expired',
  'group.failed-on-node',
  'group.failed',
  'group.held',
] satisfies EventKind[];
/**
 * These open an incident if the group was served until then: its owner is silent or has lost the lease, no node can take it, or it is down in a
 * pause.
 */
const UNSERVED: readonly string[] = ['group.waiting', 'group.degraded', 'agent.lease-lost'] satisfies EventKind[];
const CLOSING: readonly string[] = ['group.running', 'group.degraded', 'group.stopped'] satisfies EventKind[];
/** The first sign of an outage: the group counts as not served from here on. (A restart in place may have helped; no event says so.) */
const SIGN: EventKind = 'resource.failed';
/** A failure before one of these events belongs to no later incident. */
const ALL_CLEAR: readonly string[] = [...CLOSING, 'resource.recovered' satisfies EventKind];

/** A row of the event table; `at` in milliseconds. */
export type Logged = {
  readonly seq: number;
  readonly at: number;
  readonly kind: string;
  readonly severity: string;
  readonly service_group: string | null;
  readonly epoch: number | null;
};

/**
 * Opens or closes incidents by an event. Call it with each event, in order, in the transaction that writes it.
 * @param lastServedAt when the group was last served, if it is not now.
 */
export function trackIncidents(sql: Sql, event: Logged, lastServedAt?: number): void {
  const { seq, at, kind, service_group: group } = event;
  if (group === null) return;
  // an owner may report a lost lease late, when another node has already served the group
  const isDown = lastServedAt !== undefined && lastServedAt <= at && UNSERVED.includes(kind);
  // its last owner did not release the group; no incident is open yet if that owner seemed to run on promises
  const isForcedGrant = kind === ('group.granted' satisfies EventKind) && event.severity === 'warning';
  if (OPENING.includes(kind) || isForcedGrant || isDown) {
    // a group has at most one open incident
    if (select(sql, 'SELECT 1 FROM incident WHERE service_group = ? AND closing IS NULL', group).length > 0) return;
    if (isForcedGrant && wasStopped(sql, event)) return;
    const sign = firstSign(sql, { seq, at, group });
    const begun = Math.min(sign ?? at, lastServedAt ?? at);
    const row = { opening: seq, service_group: group, sign_at: begun === at ? sign : begun };
    insert(sql, 'incident', row, 'ON CONFLICT DO NOTHING');
  } else if (CLOSING.includes(kind)) {
    if (keptRunning(sql, event, group))
      sql.exec('DELETE FROM incident WHERE service_group = ? AND closing IS NULL', group);
    else sql.exec('UPDATE incident SET closing = ? WHERE service_group = ? AND closing IS NULL', seq, group);
  }
}

/** True if an operator had stopped the group before this event, so it has no outage. */
function wasStopped(sql: Sql, { seq, service_group: group }: Logged): boolean {
  const [before] = select<{ kind: string }>(
    sql,
    'SELECT kind FROM event WHERE service_group = ? AND seq < ? AND kind IN (?, ?, ?) ORDER BY seq DESC LIMIT 1',
    group,
    seq,
    ...CLOSING,
  );
  return before?.kind === ('group.stopped' satisfies EventKind);
}

/** True if the owner was only silent: it still runs the group under the same grant, and no resource failed. */
function keptRunning(sql: Sql, { seq, kind, epoch }: Logged, group: string): boolean {
  if (kind === 'group.stopped' || epoch === null) return false;
  const silent = sql.exec(
    `SELECT 1 FROM incident JOIN event ON seq = opening
     WHERE incident.service_group = ?1 AND closing IS NULL AND kind = 'group.waiting' AND epoch = ?2
       AND NOT EXISTS (SELECT 1 FROM event WHERE service_group = ?1 AND seq > opening AND seq < ?4 AND kind = ?3)`,
    group,
    epoch,
    SIGN,
    seq,
  );
  return silent.toArray().length > 0;
}

/** When a resource first failed within INCIDENT_SIGN_MS before this event without recovering since; null: none did. */
function firstSign(sql: Sql, { seq, at, group }: { seq: number; at: number; group: string }): number | null {
  // `at` has no index, so the last all-clear bounds the search
  const [first] = select<{ at: number }>(
    sql,
    `SELECT at FROM event WHERE service_group = ?1 AND seq < ?2 AND at >= ?3 AND kind = ?4 AND seq > COALESCE(
       (SELECT seq FROM event WHERE service_group = ?1 AND seq < ?2 AND kind IN (SELECT value FROM json_each(?5))
        ORDER BY seq DESC LIMIT 1), 0)
     ORDER BY seq LIMIT 1`,
    group,
    seq,
    at - INCIDENT_SIGN_MS,
    SIGN,
    JSON.stringify(ALL_CLEAR),
  );
  return first?.at ?? null;
}

/** Rebuilds all incidents from the whole log. Call it in a transaction. */
export function rebuildIncidents(sql: Sql): void {
  sql.exec('DELETE FROM incident');
  const events = select<Logged>(sql, 'SELECT seq, at, kind, severity, service_group, epoch FROM event ORDER BY seq');
  for (const event of events) trackIncidents(sql, event);
}

/** The outage of one group. `opening` and `closing` are sequence numbers of events; times are in milliseconds. */
export type TimedSpan = {
  readonly opening: number;
  readonly service_group: string;
  /** When the group was last served, or when the resource failed that caused the outage. */
  readonly sign_at: number | null;
  readonly closing: number | null;
  readonly opened_at: number;
  readonly closed_at: number | null;
  /** The node of the opening event. */
  readonly node: string | null;
};

const TIMED = `SELECT incident.*, opened.at AS opened_at, opened.node, closed.at AS closed_at FROM incident
  JOIN event opened ON opened.seq = opening LEFT JOIN event closed ON closed.seq = closing`;

export const selectSpans = (sql: Sql, condition: string, ...values: number[]): TimedSpan[] =>
  select(sql, `${TIMED} ${condition}`, ...values);

export const beginningOf = ({ sign_at, opened_at }: TimedSpan): number => Math.min(sign_at ?? opened_at, opened_at);

/** An outage by its first and last event. */
export type Ended = { readonly opening: number; readonly closing: number };

/**
 * Joins outages that were noticed within INCIDENT_TOGETHER_MS of each other: one cause has hit several groups. A second outage of the same
 * group begins another incident; so does one on another node after the others are over.
 * @param spans newest first.
 * @returns incidents, newest first; the outages of each, oldest first.
 */
export function groupIntoIncidents(spans: readonly TimedSpan[]): TimedSpan[][] {
  const found: TimedSpan[][] = [];
  for (const span of spans.toReversed()) {
    const last = found.at(-1);
    if (last !== undefined && isPartOf(last, span)) last.push(span);
    else found.push([span]);
  }
  return found.reverse();
}

function isPartOf(incident: readonly TimedSpan[], span: TimedSpan): boolean {
  const isNear = Math.abs(span.opened_at - (incident.at(-1)?.opened_at ?? 0)) <= INCIDENT_TOGETHER_MS;
  if (!isNear || incident.some((one) => one.service_group === span.service_group)) return false;
  const begunAt = beginningOf(span);
  return incident.some(
    ({ closed_at, node }) =>
      closed_at === null || closed_at >= begunAt || node === null || span.node === null || node === span.node,
  );
}

/** An outage that is still open, otherwise the longest. */
export function longestOf(spans: readonly TimedSpan[]): TimedSpan | undefined {
  const lasted = ({ closed_at, opened_at, sign_at }: TimedSpan) =>
    closed_at === null ? Number.POSITIVE_INFINITY : closed_at - (sign_at ?? opened_at);
  return spans.toSorted((a, b) => (lasted(a) === lasted(b) ? 0 : lasted(b) - lasted(a)))[0];
}
