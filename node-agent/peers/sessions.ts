/**
 * Replay protection for peer messages. An attacker on the LAN can record, delay and repeat them. An old request must
 * not bind a voter again, and an old answer must not extend a lease.
 *
 * A request is accepted if it names the receiver's session and a new, recent sequence number of its incarnation. An
 * answer is accepted once, for a pending request. A receiver that discards its windows starts a new session. The clocks
 * of two hosts are never compared.
 */
import type { PeerAnswer, PeerAsk } from '../../schemas/wire/peer.ts';
import { ReplayWindow } from './replay-window.ts';

/** Incarnations that are remembered of one peer. */
export const MAX_INCARNATIONS = 16;
/**
 * A session is advertised for this long and accepted for twice as long. After that, a delayed request cannot keep a
 * voter from replacing a dead owner. It exceeds the request interval, so that rotation costs no extra message.
 */
export const SESSION_MS = 10_000;
/** Pending requests per peer; the oldest is dropped. A renewal of all groups takes 20, each for several leases. */
export const MAX_OUTSTANDING = 256;
/** A peer that takes longer to answer is tried at all its addresses, because its last one may be gone. */
export const SILENT_MS = 100;

/** An `unheard` request names no open session. Its answer carries the current session and nothing else. */
export type Freshness = 'fresh' | 'unheard' | 'replayed';

interface Session {
  readonly id: string;
  readonly drawnMs: number;
}

/** The replay filter for incoming requests. */
export class RequestFilter {
  readonly #draw: () => string;
  /** By peer and incarnation. */
  readonly #windows = new Map<string, Map<string, ReplayWindow>>();
  #current: Session;
  #before: Session | undefined;

  /** @param draw returns a unique, unguessable session id. */
  constructor(draw: () => string, nowMs: number) {
    this.#draw = draw;
    this.#current = { id: draw(), drawnMs: nowMs };
  }

  /** The session to advertise in answers. */
  session(nowMs: number): string {
    if (nowMs >= this.#current.drawnMs + SESSION_MS) {
      this.#before = this.#current;
      this.#current = { id: this.#draw(), drawnMs: nowMs };
    }
    return this.#current.id;
  }

  /** Only a fresh request is recorded, so that replays cannot evict a window. */
  receive(ask: Pick<PeerAsk, 'from' | 'incarnation' | 'sequence' | 'session'>, nowMs: number): Freshness {
    const windows = this.#windows.get(ask.from) ?? new Map<string, ReplayWindow>();
    const window = windows.get(ask.incarnation) ?? new ReplayWindow();
    if (window.has(ask.sequence)) return 'replayed'; // mutant: replayed-ask
    if (!this.#isOpen(ask.session, nowMs)) return 'unheard'; // mutant: replayed-ask/session
    if (!windows.has(ask.incarnation) && windows.size >= MAX_INCARNATIONS) {
      this.#reset(nowMs);
      return 'unheard';
    }
    window.add(ask.sequence);
    windows.set(ask.incarnation, window);
    this.#windows.set(ask.from, windows);
    return 'fresh';
  }

  /** Removes a peer. If it rejoins, recordings of its old requests stay invalid. */
  forget(peer: string, nowMs: number): void {
    if (this.#windows.has(peer)) this.#reset(nowMs); // mutant: replayed-ask/forgotten
  }

  #isOpen(session: string | null, nowMs: number): boolean {
    // mutant: replayed-ask/term
    return [this.#current, this.#before].some((one) => one?.id === session && nowMs < one.drawnMs + 2 * SESSION_MS);
  }

  #reset(nowMs: number): void {
    this.#windows.clear();
    this.#before = undefined; // mutant: replayed-ask/incarnations
    this.#current = { id: this.#draw(), drawnMs: nowMs }; // mutant: replayed-ask/incarnations#2
  }
}

/** A request without the addressing and the replay stamp, which are added to each message. */
export type AskBody = Pick<PeerAsk, 'id' | 'leaseMs' | 'leases' | 'abstain' | 'free'>;

interface Outstanding {
  readonly body: AskBody;
  readonly sentMs: number;
  /** `repeated`: sent once more, with the right session. `answered`: kept to recognise duplicate answers. */
  state: 'waiting' | 'repeated' | 'answered';
}

/** The classification of an authentic answer. */
export type AnswerKind =
  | { readonly is: 'answer' }
  /** The request had the wrong session. It has to be sent again with the one just learned. */
  | { readonly is: 'again'; readonly body: AskBody }
  /** A duplicate: the request has already been answered or repeated. */
  | { readonly is: 'duplicate' }
  | { readonly is: 'unasked' };

interface PeerRequests {
  /** The session that the peer last advertised. */
  session: string | null;
  readonly outstanding: Map<string, Outstanding>;
  /** The time of the first request since the peer's last answer. */
  unansweredMs: number | undefined;
}

/** Matches answers to outgoing requests. */
export class SentAsks {
  readonly #peers = new Map<string, PeerRequests>();
  #sequence = 0;

  /** Records a request before it is sent. */
  sent(to: string, body: AskBody, nowMs: number): void {
    const asked = this.#peers.get(to) ?? { session: null, outstanding: new Map(), unansweredMs: undefined };
    this.#peers.set(to, asked);
    asked.unansweredMs ??= nowMs;
    for (const [id, { body, sentMs }] of asked.outstanding) {
      if (asked.outstanding.size < MAX_OUTSTANDING && nowMs < sentMs + body.leaseMs) break;
      asked.outstanding.delete(id);
    }
    asked.outstanding.set(body.id, { body, sentMs: nowMs, state: 'waiting' });
  }

  /**
   * The replay stamp of the next message; each copy of a request needs its own. The sequence also grows across an agent
   * restart within an incarnation, because more microseconds pass than messages are sent.
   */
  stamp(to: string, nowMs: number): Pick<PeerAsk, 'sequence' | 'session'> {
    this.#sequence = Math.max(this.#sequence + 1, nowMs * 1_000); // mutant: replayed-ask/sequence
    return { sequence: this.#sequence, session: this.#peers.get(to)?.session ?? null };
  }

  /** True if an answer of the peer is overdue. */
  isSilent(peer: string, nowMs: number): boolean {
    const sinceMs = this.#peers.get(peer)?.unansweredMs;
    return sinceMs !== undefined && nowMs - sinceMs >= SILENT_MS;
  }

  onAnswer(answer: Pick<PeerAnswer, 'id' | 'from' | 'session' | 'unheard'>, nowMs: number): AnswerKind {
    const asked = this.#peers.get(answer.from);
    const question = asked?.outstanding.get(answer.id); // mutant: replayed-answer/peer
    if (asked === undefined || question === undefined) return { is: 'unasked' };
    if (nowMs >= question.sentMs + question.body.leaseMs) return { is: 'unasked' }; // mutant: replayed-answer/age
    if (question.state === 'answered') return { is: 'duplicate' }; // mutant: replayed-answer
    asked.session = answer.session;
    asked.unansweredMs = undefined;
    // mutant: replayed-answer/no-contact
    if (!answer.unheard) {
      question.state = 'answered';
      return { is: 'answer' };
    }
    if (question.state === 'repeated') return { is: 'duplicate' };
    question.state = 'repeated';
    return { is: 'again', body: question.body };
  }

  forget(peer: string): void {
    this.#peers.delete(peer);
  }
}
