/**
 * What goes into a report beside leases, each told until the coordinator has acknowledged it, and never so much at once that the leases would not
 * fit.
 */

import { MAX_COPIES, MAX_COPIES_BYTES, MAX_GROUPS } from '../../schemas/limits.ts';
import type { Copy } from '../../schemas/wire/copies.ts';
import type { Fencing } from '../../schemas/wire/fencing.ts';
import type { PeerEndpoint } from '../../schemas/wire/peer.ts';
import type {
  Disk,
  Found,
  GroupReport,
  HeldThings,
  Lacking,
  Refusal,
  Report,
  Standing,
} from '../../schemas/wire/report.ts';
import type { Journal } from '../link/index.ts';

/** Of group reports in one report: leases must always fit beside them. */
const MAX_GROUP_REPORT_BYTES = 48 * 1024;
const MAX_THINGS_BYTES = 24 * 1024;

/** What is true of this node now; each is told whole when it has changed. Left out, or undefined: there is nothing to tell of it yet. */
export interface Facts {
  endpoint?: PeerEndpoint | null;
  refusals?: readonly Refusal[] | undefined;
  copies?: readonly Copy[];
  disks?: readonly Disk[];
  found?: readonly Found[];
  lacks?: readonly Lacking[];
  fuse?: Fencing;
  standings?: readonly Standing[];
}
const FACTS = ['endpoint', 'refusals', 'copies', 'disks', 'found', 'lacks', 'fuse', 'standings'] as const;
type Fact = (typeof FACTS)[number];

/** Who has none of these has nothing to tell. */
const NOTHING = Object.entries({ copies: '[]', disks: '[]', lacks: '[]', standings: '[]' });

interface Told {
  readonly groups: readonly GroupReport[];
  readonly events: readonly string[];
  readonly sent: readonly Sent[];
}

/** One value of a fact or of a group's report, for as long as every request repeats it. */
interface Sent {
  readonly subject: string;
  readonly value: string;
}

const ofGroup = ({ group }: GroupReport) => `group ${group}`;

export class Reporting {
  readonly #journal: Journal;
  /** By request: what the coordinator knows when it has answered it. */
  readonly #told = new Map<string, Told>();
  /** By subject: the value that the coordinator has confirmed. */
  #known = new Map<string, string>(NOTHING);
  /** By subject. The coordinator may have stored it although its answer was lost, so a return to what it knew before is news too. */
  readonly #unanswered = new Map<string, Sent>();

  constructor(journal: Journal) {
    this.#journal = journal;
  }

  /** What there is to tell with the request of this id. */
  next(id: string, reports: readonly GroupReport[], now: Facts): Partial<Report> {
    const news = reports.filter((report) => !this.#isGroupKnown(report)).slice(0, MAX_GROUPS);
    const groups = news.filter(withinBytes(MAX_GROUP_REPORT_BYTES));
    this.#distrustAllBut(groups);
    const events = this.#journal.next();
    const facts = { ...now };
    if (now.copies !== undefined) facts.copies = now.copies.slice(0, MAX_COPIES).filter(withinBytes(MAX_COPIES_BYTES));
    for (const fact of FACTS) if (this.isKnown(fact, facts[fact])) delete facts[fact];
    const sent = [
      ...groups.map((report) => this.#send(ofGroup(report), signature(report))),
      ...FACTS.flatMap((fact) => (facts[fact] === undefined ? [] : this.#send(fact, JSON.stringify(facts[fact])))),
    ];
    this.#told.set(id, { groups, events: events.map((event) => event.id), sent });
    return {
      ...(groups.length === 0 ? {} : { groups }),
      ...(events.length === 0 ? {} : { events }),
      ...(facts as Partial<Report>),
    };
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

  #send(subject: string, value: string): Sent {
    const last = this.#unanswered.get(subject);
    const sent = last?.value === value ? last : { subject, value };
    this.#unanswered.set(subject, sent);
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
    for (const { subject, value } of confirmed) {
      this.#known.set(subject, value);
      this.#unanswered.delete(subject);
    }
    this.#journal.acknowledge(told.events);
  }

  /** The coordinator may know nothing of what another one was told. */
  tellAnew(): void {
    this.#known = new Map(NOTHING);
  }

  /** What it has by its leases, for a coordinator that may have lost it. */
  things(held: readonly HeldThings[]): HeldThings[] {
    return held.filter(withinBytes(MAX_THINGS_BYTES));
  }

  /** A change of the group's own state, or of what it consists of, is told at once; a resource more or less can wait for the next renewal. */
  isUrgent(report: GroupReport): boolean {
    if (this.#isGroupKnown(report)) return false;
    return this.#known.get(ofGroup(report))?.startsWith(urgentPart(report)) !== true;
  }

  /** The next report bears the copies, known or not: its answer says that they are stored. */
  tellCopies(): void {
    this.#known.delete('copies');
  }

  /** Is there nothing new to tell of it? */
  isKnown<Of extends Fact>(fact: Of, now: Facts[Of]): boolean {
    return now === undefined || (!this.#unanswered.has(fact) && this.#known.get(fact) === JSON.stringify(now));
  }

  /** Does the coordinator know all of this? That there is less to tell by now can wait for the next renewal. */
  isFoundKnown(found: readonly Found[]): boolean {
    return found.every((one) => this.#known.get('found')?.includes(JSON.stringify(one)) === true);
  }

  #isGroupKnown(report: GroupReport): boolean {
    return !this.#unanswered.has(ofGroup(report)) && this.#known.get(ofGroup(report)) === signature(report);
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

/** All of a report but the time that passes. */
function signature(report: GroupReport): string {
  const { forMs: _since, epoch: _epoch, state: _state, revision: _revision, ...rest } = report;
  return `${urgentPart(report)}${JSON.stringify(rest)}`;
}

/** By another revision than before, something may have been let go of that is waited for elsewhere; and another node may have its turn. */
function urgentPart({ epoch, state, revision, waits, restarts }: GroupReport): string {
  return `${epoch} ${state} ${revision} ${waits} ${restarts} `;
}
