/** One node of the replay: its agent, and the newest message of each kind that it has sent. */
import { compose, composeAsks, type KeepState } from '../../../../node-agent/leases/keeper/keeper.ts';
import type { Report } from '../../../../schemas/wire/report.ts';
import type { AbstentionFields } from './abstentions.ts';
import { Agent, type Ask } from './agent.ts';
import { GROUP } from './guard.ts';
import type { PromiseInFlight } from './post.ts';

/** A message in flight, and when it was sent. */
export interface Sent<Message> {
  readonly what: Message;
  readonly atMs: number;
  /** The agent process that sent the message; no other knows its id. */
  readonly process: number;
}

interface Outbox {
  /** By the version of the voters that they name. */
  readonly renewals: ReadonlyMap<number, Sent<Report>>;
  readonly claim: Sent<Report> | undefined;
  /** The claim of an incarnation that has ended. */
  readonly oldClaim: Sent<Report> | undefined;
  readonly release: Sent<Report> | undefined;
  /** By recipient. */
  readonly asks: ReadonlyMap<string, Sent<Ask>>;
}

const NOTHING: Outbox = {
  renewals: new Map(),
  claim: undefined,
  oldClaim: undefined,
  release: undefined,
  asks: new Map(),
};

export class CodeNode extends Agent {
  #messages = 0;
  outbox: Outbox = NOTHING;
  /** The node claims whenever it may; otherwise only on request. */
  wants = false;

  override save(): () => void {
    const restore = super.save();
    const { outbox, wants } = this;
    return () => {
      restore();
      this.outbox = outbox;
      this.wants = wants;
    };
  }

  endAgent(nowMs: number): void {
    this.sendAll(nowMs);
    this.killed();
  }

  override killed(): void {
    super.killed();
    this.outbox = { ...this.outbox, asks: new Map() };
  }

  /** The host or its guard is lost. */
  endIncarnation(nowMs: number): void {
    this.claimNow(nowMs);
    this.endAgent(nowMs);
    this.group = 'down';
    this.guard.begin(0);
    this.outbox = { ...this.outbox, claim: undefined, oldClaim: this.outbox.claim ?? this.outbox.oldClaim };
  }

  /**
   * Omits promises and abstentions from the report, because the coordinator would otherwise grant nothing.
   * @param claim whether the node may claim: the model does not cover placement.
   */
  #compose(state: KeepState, claim: boolean, nowMs: number): Report {
    const seen = state.observed[GROUP];
    const overrides =
      seen === undefined ? {} : { [GROUP]: { ...seen, claim: claim ? ('now' as const) : ('never' as const) } };
    this.#messages += 1;
    const id = `${this.incarnation}.${this.#messages}`;
    const composed = compose({ ...state, observed: overrides }, id, '0.1.0', {}, nowMs);
    const { promises, abstentions, quarantineEndMs, releases, observed } = this.keep ?? state;
    this.keep = { ...composed.state, promises, abstentions, quarantineEndMs, releases, observed };
    const { promised: _promised, abstained: _abstained, ...report } = composed.report;
    return report;
  }

  /** A report that renews, releases and claims nothing. */
  hello(nowMs: number): Report | undefined {
    if (this.keep === undefined) return undefined;
    return { ...this.#compose(this.keep, false, nowMs), leases: [], claims: [], releases: [] };
  }

  /** The renewal that the node would send now. Has no side effects. */
  renewal(nowMs: number): Report['leases'][number] | undefined {
    return this.keep === undefined ? undefined : compose(this.keep, 'never sent', '0.1.0', {}, nowMs).report.leases[0];
  }

  /** Sends all messages that are due. */
  sendAll(nowMs: number): void {
    if (!this.runs || this.keep === undefined) return;
    const report = this.#compose(this.keep, this.wants, nowMs);
    const sent = <Message>(what: Message): Sent<Message> => ({ what, atMs: nowMs, process: this.process });
    const part = (some: Partial<Report>) => sent({ ...report, leases: [], claims: [], releases: [], ...some });
    const [lease] = report.leases;
    if (lease !== undefined)
      this.outbox = {
        ...this.outbox,
        renewals: new Map([...this.outbox.renewals, [lease.voters ?? 0, part({ leases: report.leases })]]),
      };
    if (report.claims.length > 0) this.outbox = { ...this.outbox, claim: part({ claims: report.claims }) };
    if (report.releases.length > 0) this.outbox = { ...this.outbox, release: part({ releases: report.releases }) };
    const alone = { ...this.keep, unanswered: 2 };
    const composed = composeAsks(alone, () => `${this.incarnation}.${++this.#messages}`, nowMs);
    this.keep = composed.state;
    const { name: from, incarnation } = this;
    const asks = composed.questions.map(({ to, leases, ...question }) => {
      if (question.free !== undefined) this.guard.mayFree(to);
      this.newestNumber = Math.max(this.newestNumber, question.abstain ?? 0);
      return [to, sent({ ...question, from, incarnation, leases: [...leases] })] as const;
    });
    this.outbox = { ...this.outbox, asks: new Map([...this.outbox.asks, ...asks]) };
  }

  /**
   * Claims now, despite promises, quarantine or an unacknowledged release. The rule against such claims (P4) serves
   * liveness; safety depends on how the agent handles a grant.
   */
  claimNow(nowMs: number): void {
    if (!this.runs || this.keep === undefined) return;
    const report = this.#compose(
      { ...this.keep, promises: {}, abstentions: {}, releases: {}, quarantineEndMs: 0 },
      true,
      nowMs,
    );
    if (report.claims.length === 0) return;
    const what = { ...report, leases: [], releases: [] };
    this.outbox = { ...this.outbox, claim: { what, atMs: nowMs, process: this.process } };
  }

  /** Delivers a voter's reply again with these abstention fields, as when the owner asks more than once. */
  receiveAgain({ from, answer, atMs }: PromiseInFlight, overrides: AbstentionFields, nowMs: number): void {
    if (this.keep === undefined) return;
    const { id, promised } = answer;
    const { leaseMs, stopMs } = this.timing;
    const ask = { to: from, sentMs: atMs, leaseMs, stopMs, leases: [...promised] };
    this.keep = { ...this.keep, asks: new Map(this.keep.asks).set(id, ask) };
    this.handle({ type: 'promised', answer: { id, from, promised, ...overrides } }, nowMs);
  }
}
