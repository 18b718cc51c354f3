/**
 * Carries reports to the coordinator over a WebSocket. While that is closed or silent, reports go by HTTP and a long
 * poll waits for wake-ups. Losing one transport costs no lease while the other works.
 *
 * The transport makes no decisions: it authenticates (schemas/wire/session.ts) and validates each message, and passes
 * it to the lease keeper.
 */

import type { KeyObject } from 'node:crypto';
import { waitedSchema } from '../../schemas/api/api.ts';
import { cloudflareErrorIn } from '../../schemas/cloudflare-errors.ts';
import { LONG_POLL_MS, MAX_AGENT_MESSAGE_BYTES } from '../../schemas/limits.ts';
import { definedFields } from '../../schemas/resources/kind.ts';
import { downMessageSchema, type Renewals, type Reply, replySchema } from '../../schemas/wire/reply.ts';
import type { Report } from '../../schemas/wire/report.ts';
import {
  isSignedBy,
  type Member,
  memberText,
  rawPublicKey,
  SIGNATURE_HEADERS,
  successorIn,
} from '../../schemas/wire/session.ts';
import { type Log, machineIdentity, parseJson, textOf, UpgradeRefused, unreachableBecause } from '../system/index.ts';
import { AdaptiveTimeout } from './adaptive-timeout.ts';
import { type Backoff, rejectionIn } from './backoff.ts';
import { openSession, type Session } from './handshake.ts';
import type { Identity } from './identity.ts';
import type { ServiceTokens } from './service-tokens.ts';
import { fieldIn, NoNonceError, problemText, SignedHttp, type SignedResponse } from './signed-http.ts';

const CONNECT_TIMEOUT_MS = 3_000;
/**
 * The reconnect delay is this fraction of the time without a connection, within the bounds below. So a returning
 * coordinator is found soon, however long the outage, and an unreachable one is not flooded.
 */
const RECONNECT_FRACTION = 1 / 8;
const RECONNECT_MIN_MS = 100;
const RECONNECT_MAX_MS = 2_000;
/** A WebSocket that is silent for this long is reopened, even if HTTP gets no reply either. */
const MAX_SILENCE_MS = 15_000;

export interface TransportOptions {
  readonly identity: Identity;
  readonly incarnation: string;
  readonly log: Log;
  readonly onReply: (reply: Reply) => void;
  /** The coordinator has rejected this node before reading its report. */
  readonly onRefused: (problem: NonNullable<Reply['problem']>) => void;
  /** Receives the rejections of HTTP requests. No request is sent while its delay runs. */
  readonly backoff: Pick<Backoff, 'onRejected' | 'remainingMs' | 'reset'>;
  readonly onWake: () => void;
  /** Reports use another transport from now on; those in flight may be lost. */
  readonly onTransportChange: () => void;
  /** This report was dropped, or failed over HTTP, and will get no reply. */
  readonly onLost: (id: string) => void;
  readonly onRenewals: (renewals: Renewals['renewals']) => void;
  /** Stores the cluster's new key. */
  readonly onClusterKey: (publicKey: string) => Promise<void>;
  /** Stores the coordinator's proof of this node's membership. */
  readonly onMember: (member: Member) => Promise<void>;
  /** Reloads this node's keys after the coordinator has rejected the current one. */
  readonly keys: () => Promise<readonly KeyObject[]>;
  /** Reloads the service tokens after Cloudflare Access has rejected a request. */
  readonly serviceTokens?: () => Promise<ServiceTokens>;
}

export class Transport {
  readonly #options: TransportOptions;
  readonly #http: SignedHttp;
  #session: Session | undefined;
  /** When the first report was sent since the WebSocket's last incoming message. */
  #silentSinceMs: number | undefined;
  #connecting = false;
  /** The last connection attempt did not even get a nonce, so neither would a report. */
  #isUnreachable = false;
  /** The number of HTTP reports in flight. */
  #posting = 0;
  readonly #replyTimeout = new AdaptiveTimeout();
  /** Separate for WebSocket connections, which a proxy may block while HTTP works. */
  readonly #connectTimeout = new AdaptiveTimeout();
  readonly #machine = machineIdentity();
  #address: string | undefined;
  /** Since when no WebSocket has delivered a useful message; undefined while one does. */
  #downSinceMs: number | undefined = performance.now();
  #reconnect: NodeJS.Timeout | undefined;
  #polling = false;
  #closed = false;
  #removed = false;
  /** Why a replacement coordinator is still waiting. */
  #waitReason: string | undefined;
  /** The last verified proof of membership. */
  #proven: { readonly member: Member; readonly identity: Identity } | undefined;
  readonly #problems = new Map<'websocket' | 'http' | 'key', string>();
  /** The last refusal of an HTTP report. Unlike other HTTP problems, an open WebSocket does not disprove it. */
  #refusal: string | undefined;

  constructor(options: TransportOptions) {
    this.#options = options;
    this.#http = new SignedHttp(options.identity, options.incarnation, (clusterKey) => this.#trust(clusterKey));
  }

  start(): void {
    void this.#connect();
  }

  close(): void {
    this.#closed = true;
    clearTimeout(this.#reconnect);
    this.#session?.socket.close();
    this.#http.close();
  }

  /** The transport that reports currently use. */
  get way(): 'websocket' | 'http' {
    return this.#session?.socket.open === true ? 'websocket' : 'http';
  }

  /** This machine's id and the last WebSocket's remote address, which show if the coordinator runs on a node. */
  place(): Pick<Report, 'machine' | 'coordinatorAddress'> {
    return definedFields({ machine: this.#machine, coordinatorAddress: this.#address });
  }

  /** The last known reason why reports get no reply; undefined while they do. */
  get trouble(): string | undefined {
    if (this.#waitReason !== undefined) return this.#waitReason;
    return this.#problems.get('key') ?? this.#problems.get('http') ?? this.#problems.get('websocket');
  }

  /** True if the coordinator has replied that this node is no longer a member. */
  get removed(): boolean {
    return this.#removed;
  }

  /**
   * Sends a report; its reply comes through `onReply`, or never.
   * @param attempt 0 for the first. Urgent retries are also sent by HTTP.
   * @param timeoutMs the reply timeout. A WebSocket that is silent for this long is reopened, even while HTTP works.
   */
  send(report: Report, attempt: number, timeoutMs: number): void {
    if (this.#isSuspended) return;
    const { member } = this.#http.identity;
    const isProven = member !== undefined && this.#proves(member);
    const text = JSON.stringify(isProven ? report : { ...report, unproven: true });
    if (Buffer.byteLength(text) > MAX_AGENT_MESSAGE_BYTES) {
      this.#warnOnce(
        'http',
        `a report of ${text.length} bytes is longer than the ${MAX_AGENT_MESSAGE_BYTES} that are accepted`,
      );
      return;
    }
    const nowMs = performance.now();
    const withinMs = this.#replyTimeout.timeoutMs(timeoutMs);
    const isBackingOff = this.#replyTimeout.isBackingOff(timeoutMs);
    const session = this.#session?.socket.open === true ? this.#session : undefined;
    if (session === undefined) {
      const asks = this.#posting > 0 || this.#isUnreachable || (this.#connecting && this.#problems.has('http'));
      if (isBackingOff && asks) queueMicrotask(() => this.#options.onLost(report.id));
      else
        void this.#post(text, withinMs).then((answered) => {
          if (!answered) this.#options.onLost(report.id);
        });
      return;
    }
    const silentMs = nowMs - (this.#silentSinceMs ?? nowMs);
    if (isBackingOff && this.#silentSinceMs !== undefined) queueMicrotask(() => this.#options.onLost(report.id));
    else session.socket.send(session.up.seal(text));
    this.#silentSinceMs ??= nowMs;
    // a busy coordinator replies on neither transport, and a new WebSocket is the most expensive request for it
    const isDoubtful = silentMs >= withinMs / 2 && this.#posting === 0;
    if (!isDoubtful && !(attempt > 0 && !isBackingOff && isUrgent(report))) return;
    void this.#post(text, withinMs).then((answered) => {
      if (!isDoubtful || this.#silentSinceMs === undefined || this.#silentSinceMs > nowMs) return;
      if (answered || silentMs >= MAX_SILENCE_MS)
        this.#reopen(session, 'no reply on the WebSocket for a while; reconnecting');
    });
  }

  get #isSuspended(): boolean {
    return this.#options.backoff.remainingMs > 0;
  }

  #reopen(session: Session, why: string): void {
    if (this.#session !== session) return;
    this.#session = undefined;
    this.#downSinceMs ??= performance.now();
    session.socket.close(1000, 'reconnecting');
    this.#warnOnce('websocket', why);
    void this.#connect();
  }

  /** Ends a session after a message failed authentication. That may recur, so the reconnect is delayed. */
  #onUnauthentic(session: Session): void {
    if (this.#session !== session) return;
    this.#session = undefined;
    session.socket.close(1000, 'not authentic');
    this.#warnOnce(
      'websocket',
      'the WebSocket delivered data that is not the next message of its session: changed, lost or repeated in transit',
    );
    this.#options.onTransportChange();
    this.#scheduleReconnect();
  }

  async #connect(): Promise<void> {
    if (this.#connecting || this.#closed || this.#session !== undefined) return;
    if (this.#isSuspended) return this.#scheduleReconnect();
    this.#connecting = true;
    clearTimeout(this.#reconnect);
    try {
      const session = await this.#upgrade();
      if (this.#closed) session.socket.close();
      if (!session.socket.open) throw new Error('it was closed at once');
      this.#session = session;
      if (this.#problems.get('http') !== this.#refusal) this.#problems.delete('http');
      this.#address = session.socket.remoteAddress;
      this.#silentSinceMs = undefined;
      const early = session.early ?? [];
      session.early = undefined;
      for (const text of early) this.#receive(session, text);
      this.#options.onTransportChange();
    } catch (error) {
      if (isTimeout(error)) this.#connectTimeout.onTimeout(this.#connectTimeout.timeoutMs(CONNECT_TIMEOUT_MS));
      if (error instanceof NoNonceError) this.#onHttpError(error);
      else if (!this.#closed)
        this.#warnOnce(
          'websocket',
          `no WebSocket: ${error instanceof UpgradeRefused ? `${error.message}: ${problemText(error)}` : unreachableBecause(error, this.#http.base)}`,
        );
      this.#scheduleReconnect();
    } finally {
      this.#connecting = false;
    }
    if (this.#session === undefined) void this.#poll();
  }

  /** A nonce that a report has overtaken is stale: the fresh one that comes with the refusal is tried at once. */
  async #upgrade(): Promise<Session> {
    for (let attempt = 0; ; attempt++) {
      this.#isUnreachable = true;
      const nonce = await this.#http.takeNonce(this.#connectTimeout.timeoutMs(CONNECT_TIMEOUT_MS));
      this.#isUnreachable = false;
      try {
        return await openSession(this.#http, nonce, {
          incarnation: this.#options.incarnation,
          timeoutMs: this.#connectTimeout.timeoutMs(CONNECT_TIMEOUT_MS),
          onText: (session, sealed) => this.#receive(session, sealed),
          onClose: (session, code, reason) => this.#onClose(session, code, reason),
        });
      } catch (error) {
        if (!(error instanceof UpgradeRefused)) throw error;
        const fresh = this.#http.keepNonce(error.headers);
        if (await this.#http.follow(successorIn(error.headers[SIGNATURE_HEADERS.successor]))) continue;
        const again = error.status === 401 && fresh && attempt === 0;
        if (!again) throw error;
        await this.#tryOtherKey(error.body);
      }
    }
  }

  #onClose(session: Session, code: number, reason: string): void {
    if (this.#session !== session) return;
    this.#session = undefined;
    if (this.#closed) return;
    this.#warnOnce('websocket', `the WebSocket was closed (${code}${reason === '' ? '' : `, ${reason}`})`);
    // A report in flight may be lost, so report again over any open transport. The close reason is unsigned; if this
    // node was removed, the reply will confirm that.
    this.#options.onTransportChange();
    this.#scheduleReconnect();
  }

  #scheduleReconnect(): void {
    if (this.#closed) return;
    clearTimeout(this.#reconnect);
    this.#downSinceMs ??= performance.now();
    const fraction = (performance.now() - this.#downSinceMs) * RECONNECT_FRACTION;
    const waitMs = Math.min(RECONNECT_MAX_MS, Math.max(RECONNECT_MIN_MS, fraction));
    this.#reconnect = setTimeout(() => void this.#connect(), waitMs * (0.75 + Math.random() / 2));
    this.#reconnect.unref();
  }

  /** Long-polls for a wake-up while there is no WebSocket. */
  async #poll(): Promise<void> {
    if (
      this.#polling ||
      this.#isSuspended ||
      this.#closed ||
      this.#session !== undefined ||
      this.#replyTimeout.isBackingOff(CONNECT_TIMEOUT_MS)
    )
      return;
    this.#polling = true;
    try {
      const { status, authentic, body } = await this.#http.post('wait', '{}', LONG_POLL_MS + 5_000);
      const waited = status === 200 && authentic ? waitedSchema.safeParse(parseJson(body)) : undefined;
      if (waited?.data?.nudge === true) this.#options.onWake();
    } catch {
      // failed reports already log that the coordinator is unreachable
    } finally {
      this.#polling = false;
    }
  }

  /** @returns true if a valid reply arrived. */
  async #post(text: string, timeoutMs: number): Promise<boolean> {
    this.#posting += 1;
    try {
      const answer = await this.#http.post('report', text, timeoutMs, this.#replyTimeout.timeoutMs(CONNECT_TIMEOUT_MS));
      if (answer.status !== 200) {
        this.#refusal = `a report was answered with status ${answer.status}: ${problemText(answer)}`;
        if (!isRemoval(answer)) this.#warnOnce('http', this.#refusal);
        await this.#tryOtherKey(answer.body);
        this.#onRefusal(answer);
        return false;
      }
      // mutant: answer-signed
      const reply = answer.authentic ? replySchema.safeParse(parseJson(answer.body)) : undefined;
      if (reply?.success !== true) {
        const what =
          reply === undefined
            ? 'the server does not have the key of this cluster'
            : 'the coordinator sent an invalid reply';
        this.#warnOnce('http', `${what}; it is ignored`);
        return false;
      }
      this.#problems.delete('http');
      this.#onReply(reply.data);
      return true;
    } catch (error) {
      if (isTimeout(error)) this.#replyTimeout.onTimeout(timeoutMs);
      this.#onHttpError(error);
      return false;
    } finally {
      this.#posting -= 1;
    }
  }

  #onHttpError(error: unknown): void {
    if (error instanceof NoNonceError) this.#onRefusal(error.answer);
    // the lease keeper logs a removal
    if (!(error instanceof NoNonceError && isRemoval(error.answer)))
      this.#warnOnce('http', `the coordinator cannot be reached: ${unreachableBecause(error, this.#http.base)}`);
  }

  /**
   * Passes an HTTP refusal to the backoff and the lease keeper. The keeper gets only the coordinator's signed refusals
   * about membership and version, not the responses of a proxy.
   */
  #onRefusal(answer: SignedResponse): void {
    const rejection = rejectionIn(answer);
    if (rejection !== undefined && !this.#closed) this.#options.backoff.onRejected(rejection);
    const code = refusalIn(answer);
    if (answer.authentic) this.#removed = code === 'node-removed';
    if (code !== undefined) this.#options.onRefused({ code, detail: problemText(answer) });
    if (cloudflareErrorIn(answer)?.cause === 'access') void this.#reloadServiceTokens();
  }

  async #reloadServiceTokens(): Promise<void> {
    try {
      const serviceTokens = (await this.#options.serviceTokens?.()) ?? {};
      this.#http.identity = { ...this.#http.identity, serviceTokens };
    } catch (error) {
      this.#warnOnce('http', `the service token of Cloudflare Access cannot be read: ${textOf(error)}`);
    }
  }

  /** After a rejected signature, switches to this node's other key, if there is one. */
  async #tryOtherKey(refusal: string): Promise<void> {
    if (fieldIn(refusal, 'code') !== 'signature-invalid') return;
    const { identity } = this.#http;
    const refused = rawPublicKey(identity.key);
    const key = (await this.#options.keys()).find((one) => rawPublicKey(one) !== refused);
    if (key !== undefined) this.#http.identity = { ...this.#http.identity, key };
  }

  /** True if the current cluster key has signed the proof for this node's current key. */
  #proves(member: Member): boolean {
    const { identity } = this.#http;
    if (this.#proven?.member === member && this.#proven.identity === identity) return true;
    const { cluster, node, clusterKey, key } = identity;
    if (member.publicKey !== rawPublicKey(key)) return false;
    if (!isSignedBy(clusterKey, member.signature, memberText(cluster, node, member))) return false;
    this.#proven = { member, identity };
    return true;
  }

  async #keepMember(member: Member): Promise<void> {
    if (!this.#proves(member)) return;
    this.#http.identity = { ...this.#http.identity, member };
    try {
      await this.#options.onMember(member);
    } catch (error) {
      this.#options.log.warn(`the proof that this node is a member cannot be saved: ${textOf(error)}`);
    }
  }

  #onReply(reply: Reply): void {
    this.#removed = reply.problem?.code === 'node-removed';
    this.#waitReason = reply.problem?.code === 'gathering' ? reply.problem.detail : undefined;
    this.#replyTimeout.onReply();
    this.#connectTimeout.onReply();
    if (reply.member !== undefined) void this.#keepMember(reply.member);
    const session = this.#session;
    if (reply.successor !== undefined)
      void this.#http.follow(reply.successor).then((followed) => {
        if (followed && session !== undefined)
          this.#reopen(session, 'the cluster has another key; reconnecting the WebSocket');
      });
    this.#options.onReply(reply);
  }

  async #trust(clusterKey: string): Promise<boolean> {
    try {
      await this.#options.onClusterKey(clusterKey);
      this.#problems.delete('key');
      return true;
    } catch (error) {
      this.#warnOnce('key', `the cluster has another key, which cannot be saved: ${textOf(error)}`);
      return false;
    }
  }

  #receive(session: Session, sealed: string): void {
    const text = session.down.open(sealed);
    if (text === undefined) {
      this.#onUnauthentic(session);
      return;
    }
    const message = downMessageSchema.safeParse(parseJson(text));
    if (!message.success) {
      this.#warnOnce('websocket', 'the coordinator sent an invalid message; it is ignored');
      return;
    }
    this.#silentSinceMs = undefined;
    // Only a useful message resets the backoff, so that a connection that is refused after opening still backs off.
    if (message.data.type !== 'reply' || message.data.problem === undefined) {
      if (this.#downSinceMs !== undefined) this.#problems.delete('http');
      this.#downSinceMs = undefined;
      this.#problems.delete('websocket');
    }
    switch (message.data.type) {
      case 'nudge':
        this.#options.onWake();
        return;
      case 'renewals':
        this.#options.onRenewals(message.data.renewals);
        return;
      case 'reply':
        this.#onReply(message.data);
        return;
      default:
        message.data satisfies never;
    }
  }

  /** Logs a problem only when it changes, so that an hour's outage is one line. */
  #warnOnce(source: 'websocket' | 'http' | 'key', problem: string): void {
    if (this.#problems.get(source) === problem) return;
    this.#problems.set(source, problem);
    this.#options.log.warn(problem);
  }
}

function refusalIn({ authentic, code }: SignedResponse): 'node-removed' | 'version-unsupported' | undefined {
  if (!authentic) return undefined; // mutant: answer-signed/refusal
  if (code === 'unauthorized' || code === 'node-unknown') return 'node-removed';
  return code === 'version-unsupported' ? code : undefined;
}

/**
 * True if a claim or a lease without promises depends on the next reply. HTTP costs the coordinator thirty times as
 * much as the WebSocket: if all nodes fell back to it after every load peak, it would stay overloaded.
 */
const isUrgent = ({ leases, claims }: Report) => claims.length > 0 || leases.some(({ backed }) => backed !== true);

/** True if the request connected but timed out. */
const isTimeout = (error: unknown) => error instanceof Error && error.name === 'AbortError';

const isRemoval = (answer: SignedResponse) => refusalIn(answer) === 'node-removed';
