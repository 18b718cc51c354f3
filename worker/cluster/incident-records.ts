/** Reads incidents from the database. */

import type { Decision } from '../../schemas/api/decisions.ts';
import { type Incident, incidentIdPattern, MAX_INCIDENTS_LISTED } from '../../schemas/api/incident.ts';
import { chronological } from '../../schemas/events.ts';
import { INCIDENT_TOGETHER_MS, MAX_GROUPS } from '../../schemas/limits.ts';
import { iso } from '../decide/index.ts';
import {
  beginningOf,
  type Ended,
  groupIntoIncidents,
  longestOf,
  selectSpans,
  type TimedSpan,
} from './incident-spans.ts';
import { incidentOf, mergeOutages, type Span, type Story, timelineOf } from './incidents.ts';
import type { Records } from './records.ts';
import { type Sql, select } from './sql.ts';

/** How many events before the opening event are searched for the incident's cause. */
const EVENTS_BEFORE = 200;
/** The timeline of a longer incident is truncated. */
const MAX_EVENTS = 1_000;
const MAX_DECISIONS = 100;
/** How many outages the list reads: one incident may have an outage of every group. */
const MAX_SPANS = 10 * MAX_GROUPS;
/** A document counts as the cause of an outage that begins within this time after it. */
const APPLIED_MS = 10_000;

const RECURRENCE_WINDOW_MS = 3_600_000;

/** An outage that is over. */
export interface PastOutage {
  readonly group: string;
  readonly endedAt: string;
  readonly outageMs: number;
}

export type Outcome =
  /** One of the incident's outages continues, or the incident is no longer stored. */
  | { readonly kind: 'open' }
  /** All outages have ended, but another may still join the incident within this time. */
  | { readonly kind: 'settling'; readonly forMs: number }
  | {
      readonly kind: 'over';
      /** The incident of the groups that run again; null if all were stopped. */
      readonly incident: Incident | null;
      /** The outages of these groups. */
      readonly each: readonly Incident[];
      /** How many incidents the same groups had within RECURRENCE_WINDOW_MS, including this one. */
      readonly times: number;
      /** The opening events of all the incident's outages. */
      readonly outages: readonly number[];
      /** The event that ended the incident. */
      readonly last: number;
    };

export class Incidents {
  readonly #sql: Sql;
  readonly #records: Records;
  /** Ended outages by opening event. Cached, because they never change and every metrics scrape reads them. */
  #past: ReadonlyMap<number, PastOutage> = new Map();

  constructor(sql: Sql, records: Records) {
    this.#sql = sql;
    this.#records = records;
  }

  /** By group, the start time of its open incident. */
  openSince(): ReadonlyMap<string, number> {
    return new Map(selectSpans(this.#sql, 'WHERE closing IS NULL').map((row) => [row.service_group, beginningOf(row)]));
  }

  /** Newest first. */
  newest(now: number): Incident[] {
    const incidents = this.#latest(MAX_SPANS).slice(0, MAX_INCIDENTS_LISTED);
    return incidents.map((rows) => this.#incident(rows, now));
  }

  /** The most recent ended outage of each group. */
  newestOfGroups(now: number): PastOutage[] {
    const newest = 'SELECT MAX(opening) FROM incident WHERE closing IS NOT NULL GROUP BY service_group';
    const rows = selectSpans(this.#sql, `WHERE opening IN (${newest})`);
    const read = (row: TimedSpan): PastOutage => {
      const { group, openedAt, closedAt, outageMs } = this.#outage(row, now).incident;
      return { group, endedAt: closedAt ?? openedAt, outageMs: outageMs ?? 0 };
    };
    this.#past = new Map(rows.map((row) => [row.opening, this.#past.get(row.opening) ?? read(row)]));
    return [...this.#past.values()];
  }

  /** @param id of an incident, or of the outage of one of its groups; or `last`. @returns null when there is none. */
  story(id: string, now: number): Story | null {
    const seq = Number(incidentIdPattern.exec(id)?.[1] ?? 0);
    const incidents = id === 'last' ? this.#latest(2 * MAX_GROUPS) : this.#around(seq);
    const found = id === 'last' ? incidents[0] : incidents.find((one) => one.some(({ opening }) => opening === seq));
    return found === undefined ? null : this.#story(found, now);
  }

  /** The outages that the events between these sequence numbers ended, both included. */
  endedBetween(first: number, last: number): Ended[] {
    const query = 'SELECT opening, closing FROM incident WHERE closing BETWEEN ? AND ? ORDER BY closing';
    return select<Ended>(this.#sql, query, first, last);
  }

  /** The outcome of the incident to which this outage belongs. */
  outcome(opening: number, now: number): Outcome {
    const incidents = this.#around(opening);
    const rows = incidents.find((one) => one.some((row) => row.opening === opening));
    const [first] = rows ?? [];
    if (rows === undefined || first === undefined || rows.some(({ closing }) => closing === null))
      return { kind: 'open' };
    const settledAt = Math.max(...rows.map(({ opened_at }) => opened_at)) + INCIDENT_TOGETHER_MS;
    if (now <= settledAt) return { kind: 'settling', forMs: settledAt - now + 1 };
    const closings = this.#records.eventsBySeq(rows.flatMap(({ closing }) => closing ?? []));
    const closedBy = ({ closing }: TimedSpan) => closings.get(closing ?? 0);
    const recovered = rows.filter((row) => closedBy(row)?.kind !== 'group.stopped');
    const groups = new Set(rows.map((row) => row.service_group));
    const isRecent = ({ service_group: group, opened_at: at }: TimedSpan) =>
      groups.has(group) && at <= first.opened_at && at > first.opened_at - RECURRENCE_WINDOW_MS;
    const incident = recovered.length === 0 ? null : { ...this.#incident(recovered, now), id: `inc_${first.opening}` };
    return {
      kind: 'over',
      incident,
      each: recovered.map((row) => this.#outage(row, now).incident),
      times: incidents.filter((one) => one.some(isRecent)).length,
      outages: rows.map((row) => row.opening),
      last: Math.max(...closings.keys()),
    };
  }

  #latest(maxSpans: number): TimedSpan[][] {
    return groupIntoIncidents(selectSpans(this.#sql, 'ORDER BY opening DESC LIMIT ?', maxSpans));
  }

  /** The incidents at and near this opening event, newest first. */
  #around(opening: number): TimedSpan[][] {
    const after = selectSpans(this.#sql, 'WHERE opening > ? ORDER BY opening LIMIT ?', opening, 2 * MAX_GROUPS);
    const before = selectSpans(this.#sql, 'WHERE opening <= ? ORDER BY opening DESC LIMIT ?', opening, 2 * MAX_GROUPS);
    return groupIntoIncidents([...after.reverse(), ...before]);
  }

  /** Reads only the first and the longest outage: a long list would delay renewals, which share the thread. */
  #incident(rows: readonly TimedSpan[], now: number): Incident {
    const [first] = rows;
    const longest = longestOf(rows);
    if (first === undefined || longest === undefined) throw new Error('an incident without an outage');
    const { incident } = this.#outage(first, now);
    return rows.length === 1 ? incident : mergeOutages(incident, this.#outage(longest, now).incident, rows);
  }

  #story(rows: readonly TimedSpan[], now: number): Story {
    const outages = rows.map((row) => this.#outage(row, now));
    const incident = this.#incident(rows, now);
    const decisions = outages.flatMap((outage) => outage.decisions).toSorted((a, b) => a.seq - b.seq);
    const grants = grantsIn(decisions);
    const last = rows.some(({ closing }) => closing === null)
      ? this.#records.newestEvent()
      : Math.max(...rows.map(({ closing }) => closing ?? 0));
    const events = this.#records.eventsBetween(Math.max(0, (rows[0]?.opening ?? 0) - EVENTS_BEFORE), last, MAX_EVENTS);
    const own = new Set(
      outages.flatMap((outage) =>
        timelineOf(outage.incident, grantsIn(outage.decisions), events, outage.span.opening.group),
      ),
    );
    const { timeline = [], fencing } = Object.groupBy(chronological([...own]), ({ kind }) =>
      /^(node\.fenc|device\.)/.test(kind) ? 'fencing' : 'timeline',
    );
    return {
      incident,
      ...(outages.length === 1 ? {} : { outages: outages.map((outage) => outage.incident) }),
      lastRenewalAt: grants[0]?.lastRenewalAt ?? null,
      grants: grants.slice(0, MAX_DECISIONS),
      refusals: decisions.filter(({ kind }) => kind === 'refusal').slice(0, MAX_DECISIONS),
      timeline,
      ...(fencing && { fencing }),
    };
  }

  /** The outage of one group, with the decisions made during it. */
  #outage(row: TimedSpan, now: number) {
    const { service_group: group, opening, closing, sign_at: signAt } = row;
    const events = this.#records.eventsBySeq([opening, closing ?? opening]);
    const opened = events.get(opening);
    if (opened === undefined) throw new Error(`event ${opening} opened an incident and is not stored`);
    const begunAt = beginningOf(row);
    const decisions = this.#records.decisionsBetween(group, begunAt, row.closed_at ?? now, MAX_DECISIONS);
    const span: Span = {
      group,
      signAt: signAt === null ? null : iso(signAt),
      opening: opened,
      closing: closing === null ? null : (events.get(closing) ?? null),
      servedBy: this.#records.servedBy(opened.group ?? group, opening),
      applied: this.#records.appliedTo(group, begunAt - APPLIED_MS, begunAt),
    };
    return { span, incident: incidentOf(span, grantsIn(decisions)), decisions };
  }
}

function grantsIn(decisions: readonly Decision[]): Decision[] {
  return decisions.filter(({ kind }) => kind === 'grant');
}
