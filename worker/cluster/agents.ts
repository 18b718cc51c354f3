/**
 * The coordinator's endpoint for agents: joining, keys, reports over a socket or HTTP, and wake-ups. Routes reach it
 * in one RPC through the Durable Object (`cluster.agents`).
 */

import { RpcTarget } from 'cloudflare:workers';
import { newEvent } from '../../messages/events/index.ts';
import type { ClusterKeys as ListedKeys } from '../../schemas/api/api.ts';
import { LONG_POLL_MS } from '../../schemas/limits.ts';
import type { Renewals, Reply } from '../../schemas/wire/reply.ts';
import type { Report } from '../../schemas/wire/report.ts';
import {
  type Member,
  memberText,
  SIGNATURE_HEADERS,
  successorHeader,
  type Tombstone,
  tombstoneText,
} from '../../schemas/wire/session.ts';
import { dispatch } from '../../schemas/wire/tasks.ts';
import type { UrlProgress } from '../../schemas/wire/url-order.ts';
import { emptyReply, iso, memberSince, membersOf } from '../decide/index.ts';
import {
  type AgentAnswer,
  type AgentRequest,
  Authentication,
  agentRequest,
  type SignedRequest,
  type Verified,
} from './authentication.ts';
import { now, type Time } from './clock.ts';
import { ClusterKeys } from './cluster-keys.ts';
import { utf8 } from './encoding.ts';
import type { Engine } from './engine.ts';
import { type Enrolled, type Enrolment, enrol, rekey } from './enrolment.ts';
import { Preflights } from './preflights.ts';
import { RecoverySnapshots } from './recovery-snapshots.ts';
import { readReport, type Sender } from './reports.ts';
import { done, mapResult, type Refused, type Result, refuse } from './result.ts';
import { newSecret } from './secrets.ts';
import { AgentSockets, CLOSE, type Received } from './sockets.ts';
import type { Sql } from './sql.ts';
import { JoinTokens } from './tokens.ts';
import { UrlOrders } from './url-orders.ts';
import { Waiters } from './waiters.ts';

/** Both exist as soon as the object has a cluster. */
interface Open {
  readonly engine: Engine;
  readonly authentication: Authentication;
}

/** Serves the commands that run on a node and sign with its key (reads.ts, slots.ts). */
export interface NodeCommands {
  readonly read: (question: Uint8Array) => Promise<Result<string>>;
  readonly slot: (node: string, request: Uint8Array) => Promise<Result<object>>;
}

/** Why a socket is closed when a message on it cannot be read. */
const UNREADABLE = {
  'no-cluster': { code: CLOSE.notMember, reason: 'there is no such cluster' },
  'not-text': { code: CLOSE.notText, reason: 'reports are text' },
  'too-large': { code: CLOSE.tooLarge, reason: 'the message is too large' },
  'other-key': { code: CLOSE.rekeyed, reason: 'the node has another key' },
  'not-authentic': { code: CLOSE.notAuthentic, reason: 'not the next message of this session' },
} as const;

export class Agents extends RpcTarget {
  readonly #tokens: JoinTokens;
  readonly #keys: ClusterKeys;
  readonly #sockets: AgentSockets;
  readonly #urlOrders: UrlOrders;
  readonly #engine: () => Result<Engine>;
  #authentication: Authentication | undefined;
  /** One long poll per node: a newer one ends the older. */
  readonly #polls: Waiters;
  /** By node, a key that it trusts and that this cluster never had. */
  readonly #unknownKeys = new Map<string, string>();
  readonly preflights: Preflights;
  readonly recoverySnapshots: RecoverySnapshots;
  /** Nodes to wake as soon as they connect. */
  readonly #pendingWakes = new Set<string>();

  readonly #commands: NodeCommands;

  /** @param engine returns the cluster's engine, or why there is none. */
  constructor(ctx: DurableObjectState, sql: Sql, engine: () => Result<Engine>, commands: NodeCommands, time: Time) {
    super();
    this.#polls = new Waiters(1, time);
    this.preflights = new Preflights((node) => this.wake(node), time);
    this.#commands = commands;
    this.#tokens = new JoinTokens(sql);
    this.#keys = new ClusterKeys(sql);
    this.recoverySnapshots = new RecoverySnapshots(sql);
    this.#sockets = new AgentSockets(ctx);
    this.#urlOrders = new UrlOrders(ctx.storage.kv);
    this.#engine = engine;
  }

  /** Call once the cluster is loaded or created. @param instance an id that no earlier engine of the cluster had. */
  begin(engine: Engine, instance: string): void {
    this.#keys.open(engine.state.durable.cluster, now());
    this.#authentication = new Authentication(instance, () => engine.state, this.#keys);
  }

  #open(): Result<Open> {
    const engine = this.#engine();
    if (!engine.ok) return engine;
    if (this.#authentication === undefined) return refuse('internal', 'the Durable Object is not initialized');
    return done({ engine: engine.value, authentication: this.#authentication });
  }

  /** Makes a node report at once; if it is not connected, as soon as it is. */
  wake(node: string): void {
    const reached = this.#sockets.notify(node, { type: 'nudge' }) + this.#polls.wake(node);
    if (reached === 0) this.#pendingWakes.add(node);
  }

  notify(node: string, message: Renewals): void {
    this.#sockets.notify(node, message);
  }

  /**
   * Closes a lost node's sockets and invalidates the requests that it has signed so far. Otherwise a report delayed by
   * minutes could claim that a stopped group still runs. A live node reports again.
   */
  lost(node: string): void {
    this.#sockets.close(node, CLOSE.silent, 'no report for a whole lease');
    this.#authentication?.lost(node);
  }

  /**
   * Closes the sockets of the node's other incarnations, and invalidates the requests that they have signed so far.
   * Incarnations are unordered, so a delayed report could otherwise replace newer replica states with its own.
   */
  accepted(node: string, incarnation: string): void {
    this.#sockets.closeOthers({ node, incarnation }); // mutant: superseded-incarnation/sockets
    this.#authentication?.accepted({ node, incarnation });
  }

  /** Disconnects a node that was removed from the cluster. */
  removed(node: string): void {
    this.#disconnect(node, 'the node was removed from the cluster');
  }

  /** The join token has the fingerprint of the cluster key that the node is to trust. */
  async createToken(node: string, ttlMs: number): Promise<Result<{ token: string; expiresAt: number }>> {
    const open = this.#open();
    if (!open.ok) return open;
    const secret = newSecret(`hfj1_${this.#keys.fingerprint}`);
    const at = now();
    const expiresAt = at + ttlMs;
    const event = newEvent(at, 'node.token-created', { node, until: iso(expiresAt) });
    open.value.engine.note(event, () => this.#tokens.add(secret, node, expiresAt, at));
    return done({ token: secret.text, expiresAt });
  }

  /** The keys by which nodes know this cluster, newest first. */
  async keys(): Promise<Result<ListedKeys['keys']>> {
    return mapResult(this.#open(), () => this.#keys.list());
  }

  /** The proof of deletion for this cluster's nodes. Publish it only once the cluster is deleted. */
  async tombstone(): Promise<Tombstone | null> {
    const engine = this.#engine();
    if (!engine.ok) return null;
    const signature = this.#keys.sign(tombstoneText(engine.value.state.durable.cluster));
    return { fingerprint: this.#keys.fingerprint, signature };
  }

  /** Generates the next key. The current key signs it, so that nodes accept it. */
  async rotateKey(): Promise<Result<ListedKeys['keys']>> {
    const open = this.#open();
    if (!open.ok) return open;
    const { engine } = open.value;
    const at = now();
    engine.note(newEvent(at, 'cluster.key-changed', { oldKey: this.#keys.fingerprint }), () => this.#keys.rotate(at));
    for (const name of membersOf(engine.state)) this.wake(name);
    return done(this.#keys.list());
  }

  /** Orders every node to switch to another URL of this coordinator. */
  async setUrl(url: string): Promise<Result<null>> {
    const open = this.#open();
    if (!open.ok) return open;
    const { state } = open.value.engine;
    this.#urlOrders.issue(state.durable, url, now());
    for (const name of membersOf(state)) this.wake(name);
    return done(null);
  }

  async urlProgress(): Promise<Result<Omit<UrlProgress, 'schema'>>> {
    return mapResult(this.#open(), (open) => this.#urlOrders.progress(open.engine.state.durable));
  }

  async enrol(request: Enrolment): Promise<Result<Enrolled>> {
    const open = this.#open();
    if (!open.ok) return open;
    const enrolled = enrol(open.value.engine, this.#tokens, this.#keys, request);
    if (!enrolled.ok) return enrolled;
    if (enrolled.value.newKey) this.#disconnect(request.node, 'the node joined again with another key');
    return done(enrolled.value.answer);
  }

  async nonce(asked: AgentRequest): Promise<AgentAnswer> {
    const open = this.#open();
    if (!open.ok) return { result: open, nextNonce: null, signature: null, successor: null };
    const { authentication } = open.value;
    const nonce = authentication.nonceFor(asked);
    const result = nonce.ok ? done(JSON.stringify({ nonce: nonce.value })) : nonce;
    return authentication.answer(asked, result, nonce.ok ? nonce.value : null);
  }

  async report(request: SignedRequest): Promise<AgentAnswer> {
    return await this.#authenticated(request, (open, sender) => {
      const read = readReport(new TextDecoder().decode(request.body), sender);
      if (read.kind === 'version-unsupported') return refuse('version-unsupported', read.detail);
      if (read.kind === 'malformed') return refuse('malformed-body', read.detail);
      return new Promise((resolve) =>
        this.#report(open, read.report, request.clusterKey, (reply) => resolve(done(JSON.stringify(reply)))),
      );
    });
  }

  async wait(request: SignedRequest): Promise<AgentAnswer> {
    return await this.#authenticated(request, async (_, { node }) => {
      const isWoken = this.#pendingWakes.delete(node) || (await this.#polls.wait(node, LONG_POLL_MS));
      return done(JSON.stringify({ nudge: isWoken }));
    });
  }

  /** Replaces a node's key. The request is signed with the current key. */
  async rekey(request: SignedRequest): Promise<AgentAnswer> {
    return await this.#authenticated(request, ({ engine }, { node }) => {
      const changed = rekey(engine, node, request.body);
      if (!changed.ok) return changed;
      // this also disconnects any other holder of the old key
      if (changed.value) this.#sockets.close(node, CLOSE.rekeyed, 'the node has another key');
      const { nodes, history, generation } = engine.state.durable;
      const { instance } = engine.state.volatile;
      return done(JSON.stringify({ publicKey: nodes[node]?.publicKey, history, generation, instance }));
    });
  }

  /** An operator's read request, signed with a node's key. Unlike a report, it is no sign that the node is alive. */
  async read(request: SignedRequest): Promise<AgentAnswer> {
    return await this.#authenticated(request, () => this.#commands.read(request.body), `people on ${request.node}`);
  }

  /** A request of `holdfast node reboot`. */
  async slot(request: SignedRequest): Promise<AgentAnswer> {
    const answer = async (_: Open, { node }: Sender) =>
      mapResult(await this.#commands.slot(node, request.body), (view) => JSON.stringify(view));
    return await this.#authenticated(request, answer, `people on ${request.node}`);
  }

  async #authenticated(
    request: SignedRequest,
    answer: (open: Open, sender: Sender) => Result<string> | Promise<Result<string>>,
    user?: string,
  ): Promise<AgentAnswer> {
    const open = this.#open();
    if (!open.ok) return { result: open, nextNonce: null, signature: null, successor: null };
    const { authentication } = open.value;
    const verified = authentication.verify(request, user);
    if (!verified.ok) {
      this.#recordUnknownKey(open.value, request, verified.problem.code);
      return authentication.answer(request, verified, verified.nextNonce);
    }
    const problem = this.#recall(open.value, verified);
    const result: Result<string> = problem ? { ok: false, problem } : await answer(open.value, verified.sender);
    return authentication.answer(request, result, authentication.nextNonce());
  }

  /** C7: adopts a member that joined after the coordinator's data was saved. */
  #recall({ engine }: Open, { sender: { node }, recall }: Extract<Verified, { ok: true }>): Refused | undefined {
    if (recall === undefined) return undefined;
    return engine.perform({ type: 'recall', node, publicKey: recall.publicKey, since: recall.since }).refused;
  }

  /** The node's proof of membership, to present to a coordinator that is restored from older data. */
  #memberOf({ engine }: Open, node: string): Member | undefined {
    const { cluster, nodes } = engine.state.durable;
    const record = nodes[node];
    if (record === undefined || record.removed) return undefined;
    const member = { publicKey: record.publicKey, since: memberSince(record) };
    return { ...member, signature: this.#keys.sign(memberText(cluster, node, member)) };
  }

  /** Stores an event, once, if a member trusts a key that this cluster never had. Only an operator can fix that. */
  #recordUnknownKey({ engine }: Open, { node, clusterKey }: AgentRequest, code: string): void {
    if (code !== 'key-unknown' || this.#keys.successorOf(clusterKey) !== null) return;
    if (this.#unknownKeys.get(node) === clusterKey) return;
    this.#unknownKeys.set(node, clusterKey);
    engine.note(newEvent(now(), 'node.trusts-another-key', { node, key: clusterKey }), () => {});
  }

  /** @param clusterKey fingerprint of the key that the node trusts. */
  #report(open: Open, report: Report, clusterKey: string, answer: (reply: Reply) => void): void {
    const { engine } = open;
    // a preflight has a timeout, so its result does not wait for the commit
    if (report.examined !== undefined) this.preflights.answered(report.node, report.examined);
    engine.report(report, (reply) => {
      const successor = this.#keys.successorOf(clusterKey);
      answer({
        ...reply,
        ...(successor !== null && { successor }),
        ...(reply.problem === undefined && this.#additions(open, report)),
      });
    });
  }

  /** The fields of the reply to an accepted report that do not follow from the cluster's state alone. */
  #additions(open: Open, report: Report): Partial<Reply> {
    const { state } = open.engine;
    const { node } = report;
    const member = report.unproven === true ? this.#memberOf(open, node) : undefined;
    const spare = this.recoverySnapshots.for(state, report, now());
    const tasks = dispatch(report, {
      examine: () => this.preflights.questionFor(node),
      urlOrder: (result) => this.#urlOrders.next(state.durable, node, result),
    });
    return { ...tasks, ...(member && { member }), ...(spare && { spare }) };
  }

  /** Handles an agent's WebSocket upgrade. If it is refused, the response body is a {@link Refused}. */
  upgrade(request: Request): Response {
    const asked = agentRequest({
      method: request.method,
      path: new URL(request.url).pathname,
      header: (name) => request.headers.get(name),
    });
    const open = this.#open();
    if (!open.ok) return Response.json(open.problem, { status: 400 });
    const { authentication, engine } = open.value;
    const verified = authentication.verify({ ...asked, body: utf8(asked.sessionKey) });
    const nextNonce = verified.ok ? authentication.nextNonce() : verified.nextNonce;
    const headers = new Headers(nextNonce === null ? {} : { [SIGNATURE_HEADERS.nextNonce]: nextNonce });
    const successor = this.#keys.successorOf(asked.clusterKey);
    if (successor !== null) headers.set(SIGNATURE_HEADERS.successor, successorHeader(successor));
    if (!verified.ok) {
      this.#recordUnknownKey(open.value, asked, verified.problem.code);
      return Response.json(verified.problem, { status: 400, headers });
    }
    const problem = this.#recall(open.value, verified);
    if (problem !== undefined) return Response.json(problem, { status: 400, headers });
    const { publicKey } = verified;
    const accepted = this.#sockets.accept(engine.state.durable.cluster, asked, publicKey, this.#keys, headers);
    return accepted.ok ? accepted.value : Response.json(accepted.problem, { status: 400, headers });
  }

  onMessage(socket: WebSocket, message: string | ArrayBuffer): void {
    // the runtime delivers messages after our close until the other side closes too: ignore them
    if (socket.readyState !== WebSocket.OPEN) return; // mutant: session-ended
    const open = this.#open();
    const received = open.ok ? this.#receive(open.value, socket, message) : ({ kind: 'no-cluster' } as const);
    if (open.ok && received.kind === 'text') {
      this.#onReport(open.value, socket, received);
    } else if (received.kind !== 'text') {
      const { code, reason } = UNREADABLE[received.kind];
      this.#sockets.closeOne(socket, code, reason);
    }
  }

  /** Authenticates a message. A session ends when its node's key changes. */
  #receive(
    { authentication }: Open,
    socket: WebSocket,
    message: string | ArrayBuffer,
  ): Received | { readonly kind: 'other-key' } {
    const received = this.#sockets.receive(socket, message);
    if (received.kind !== 'text') return received;
    // mutant: session-ended#2
    return authentication.isKeyOf(received.sender.node, received.publicKey) ? received : { kind: 'other-key' };
  }

  #onReport(open: Open, socket: WebSocket, { text, sender, clusterKey }: Extract<Received, { kind: 'text' }>): void {
    const read = readReport(text, sender);
    if (read.kind === 'report') {
      this.#report(open, read.report, clusterKey, (reply) => this.#sockets.send(socket, reply));
      return;
    }
    const { kind: code, id, detail } = read;
    if (id !== null) this.#sockets.send(socket, { ...emptyReply(open.engine.state, id), problem: { code, detail } });
    if (code === 'version-unsupported') this.#sockets.closeOne(socket, CLOSE.versionUnsupported, detail);
    else if (id === null) this.#sockets.closeOne(socket, CLOSE.notUnderstood, detail);
  }

  /** Ends all connections of a node that was removed or joined with another key. */
  #disconnect(node: string, why: string): void {
    this.#sockets.close(node, CLOSE.notMember, why);
    this.#polls.wake(node);
    this.#pendingWakes.delete(node);
  }
}
