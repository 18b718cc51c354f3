/**
 * What goes into a report beside leases, each told until the coordinator has acknowledged it, and never so much at once that the leases would not
 * fit.
 */

import { MAX_COPIES, MAX_COPIES_BYTES, MAX_GROUPS } from '../../schemas/limits.ts';
import {
  FACT_NAMES,
  FACTS,
  type Fact,
  type Facts,
  type Found,
  type GroupReport,
  type HeldThings,
  isSentOnChange,
  type Report,
} from '../../schemas/wire/report.ts';
import type { Journal } from '../link/index.ts';

/** Of group reports in one report: leases must always fit beside them. */
const MAX_GROUP_REPORT_BYTES = 48 * 1024;
const MAX_THINGS_BYTES = 24 * 1024;

/** The facts that count as acknowledged before the first report. */
const INITIAL = FACT_NAMES.filter((fact) => FACTS[fact].sent === 'on-change-from-empty').map(
  (fact) => [fact, sentFact(fact, [])] as const,
);

interface Told {
  readonly groups: readonly GroupReport[];
  readonly events: readonly string[];
  readonly sent: readonly Sent[];
}

/** One value of a fact or of a group's report, for as long as every request repeats it. */
interface Sent {
  readonly subject: string;
  readonly value: string;
  /** The parts of the value whose first appearance is reported at once, as JSON. */
  readonly urgent: readonly string[];
}

const ofGroup = ({ group }: GroupReport) => `group ${group}`;

export class Reporting {
  readonly #journal: Journal;
  /** By request: what the coordinator knows when it has answered it. */
  readonly #told = new Map<string, Told>();
  /** By subject: the value that the coordinator has confirmed. */
  #known = new Map<string, Sent>(INITIAL);
  /** By subject. The coordinator may have stored it although its answer was lost, so a return to what it knew before is news too. */
  readonly #unanswered = new Map<string, Sent>();

  constructor(journal: Journal) {
    this.#journal = journal;
  }

  /** What there is to tell with the request of this id. */
  next(id: string, reports: readonly GroupReport[], now: Facts): Partial<Report> {
    const news = reports.filter((report) => !this.#isAcknowledged(sentGroup(report))).slice(0, MAX_GROUPS);
    const groups = news.filter(withinBytes(MAX_GROUP_REPORT_BYTES));
    this.#distrustAllBut(groups);
    const events = this.#journal.next();
    const facts = { ...now };
    if (now.copies !== undefined) facts.copies = now.copies.slice(0, MAX_COPIES).filter(withinBytes(MAX_COPIES_BYTES));
    const due = FACT_NAMES.filter((fact) => this.#isDue(fact, facts[fact]));
    const changed = due.filter(isSentOnChange).map((fact) => sentFact(fact, facts[fact]));
    const sent = [...groups.map(sentGroup), ...changed].map((one) => this.#send(one));
    this.#told.set(id, { groups, events: events.map((event) => event.id), sent });
    return {
      ...(groups.length === 0 ? {} : { groups }),
      ...(events.length === 0 ? {} : { events }),
      ...Object.fromEntries(due.map((fact) => [fact, facts[fact]])),
    };
  }

  #isDue(fact: Fact, value: Facts[Fact]): boolean {
    if (isSentOnChange(fact)) return !this.isKnown(fact, value);
    return FACTS[fact].sent === 'if-any' && Array.isArray(value) ? value.length > 0 : value !== undefined;
  }

  /** The coordinator ignores the groups of a request that a later one has overtaken, so an answer confirms only what the later ones repeat. */
  #distrustAllBut(repeated: readonly GroupReport[]): void {
    const subjects = new Set(repeated.map(ofGroup));
    for (const [id, told] of this.#told) {
      const omitted = told.groups.map(ofGroup).filter((subject) => !subjects.has(subject));
      if (omitted.length === 0) continue;
      const groups = told.groups.filter((report) => subjects.has(ofGroup(report)));
      this.#told.set(id, { ...told, groups, sent: told.sent.filter(({ subject }) => !omitted.includes(subject)) });
    }
  }

  #send(next: Sent): Sent {
    const last = this.#unanswered.get(next.subject);
    const sent = last?.value === next.value ? last : next;
    this.#unanswered.set(sent.subject, sent);
    return sent;
  }

  /** Requests whose answers no longer count are forgotten; what they told is told again. */
  forgetAllBut(requests: ReadonlyMap<string, unknown>): void {
    for (const id of this.#told.keys()) if (!requests.has(id)) this.#told.delete(id);
  }

  /**
   * The request was answered.
   * @param anew by a coordinator that started anew: it may have lost what it was told.
   */
  answered(id: string, anew: boolean): void {
    // also by the second answer to a request: a copy of it may have reached the new instance, with what is no longer so
    if (anew) this.tellAnew();
    const told = this.#told.get(id);
    if (told === undefined) return;
    this.#told.delete(id);
    // a late answer confirms no value that a later request has replaced
    const confirmed = told.sent.filter((sent) => this.#unanswered.get(sent.subject) === sent);
    for (const sent of confirmed) {
      this.#known.set(sent.subject, sent);
      this.#unanswered.delete(sent.subject);
    }
    this.#journal.acknowledge(told.events);
  }

  /** The coordinator may know nothing of what another one was told. */
  tellAnew(): void {
    this.#known = new Map(INITIAL);
  }

  /** What it has by its leases, for a coordinator that may have lost it. */
  things(held: readonly HeldThings[]): HeldThings[] {
    return held.filter(withinBytes(MAX_THINGS_BYTES));
  }

  /** A change of the group's own state, or of what it consists of, is told at once; a resource more or less can wait for the next renewal. */
  isUrgent(report: GroupReport): boolean {
    return !this.#isUrgentKnown(sentGroup(report));
  }

  /** The next report bears the copies, known or not: its answer says that they are stored. */
  tellCopies(): void {
    this.#known.delete('copies');
  }

  /** Is there nothing new to tell of it? */
  isKnown<Of extends Fact>(fact: Of, now: Facts[Of]): boolean {
    return now === undefined || this.#isAcknowledged(sentFact(fact, now));
  }

  /** Does the coordinator know all of this? That there is less to tell by now can wait for the next renewal. */
  isFoundKnown(found: readonly Found[]): boolean {
    return this.#isUrgentKnown(sentFact('found', found));
  }

  #isUrgentKnown({ subject, urgent }: Sent): boolean {
    return urgent.every((part) => this.#known.get(subject)?.urgent.includes(part) === true);
  }

  #isAcknowledged({ subject, value }: Sent): boolean {
    return !this.#unanswered.has(subject) && this.#known.get(subject)?.value === value;
  }
}

/** Passes values until their JSON has filled the budget; the rest goes with the next report. */
function withinBytes(budget: number): (value: unknown) => boolean {
  let left = budget;
  return (value) => {
    left -= Buffer.byteLength(JSON.stringify(value));
    return left >= 0;
  };
}

/** Of a group with a lease, until the guard is armed for it. To the coordinator epoch 0 means that a group runs without one. */
export const isYetToStart = ({ epoch }: GroupReport): boolean => epoch === 0;

function sentFact(fact: Fact, value: unknown): Sent {
  const urgent = fact === 'found' && Array.isArray(value) ? value.map((one) => JSON.stringify(one)) : [];
  return { subject: fact, value: JSON.stringify(value), urgent };
}

/** Ignores the elapsed time. A new revision is urgent: another node may wait for a resource that it drops, or for its turn. */
function sentGroup(report: GroupReport): Sent {
  const { forMs: _elapsed, epoch, state, revision, ...rest } = report;
  const urgent = JSON.stringify([epoch, state, revision, rest.waits, rest.restarts]);
  return { subject: ofGroup(report), value: urgent + JSON.stringify(rest), urgent: [urgent] };
}

// How long this node waits for the coordinator's answers: the way there and back, the gathering of renewals, and the
// write to disk.

const REMEMBERED = 50;
/** Fewer say nothing: the first answers to a new agent take longer. */
const LEAST = 25;

export class AnswerTimes {
  readonly #sent = new Map<string, number>();
  readonly #took: number[] = [];

  /** @param nowMs of any steady clock. */
  sent(id: string, nowMs: number): void {
    this.#sent.set(id, nowMs);
    // what is never answered says nothing of the link's speed
    const [oldest] = this.#sent.keys();
    if (this.#sent.size > REMEMBERED && oldest !== undefined) this.#sent.delete(oldest);
  }

  answered(id: string, nowMs: number): void {
    const sentMs = this.#sent.get(id);
    if (sentMs === undefined) return;
    this.#sent.delete(id);
    this.#took.push(nowMs - sentMs);
    if (this.#took.length > REMEMBERED) this.#took.shift();
  }

  /** Half of the last answers took no longer, ms; undefined: there were too few. A short load of the machine does not change it. */
  get usualMs(): number | undefined {
    if (this.#took.length < LEAST) return undefined;
    return Math.ceil(this.#took.toSorted((a, b) => a - b)[Math.floor(this.#took.length / 2)] ?? 0);
  }
}
