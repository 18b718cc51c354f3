/**
 * The agents' hibernating WebSockets. The signed upgrade authenticates a socket. Its node and its session keys (schemas/wire/session.ts) are
 * attached to it and survive hibernation.
 */
import type { DownMessage } from '../../schemas/wire/reply.ts';
import {
  newSessionKey,
  SEAL_LENGTH,
  Seal,
  type SealState,
  type SessionBegin,
  sealsOf,
  sessionText,
} from '../../schemas/wire/session.ts';
import type { AgentRequest } from './authentication.ts';
import type { ClusterKeys } from './cluster-keys.ts';
import { isTooLarge, type Sender } from './reports.ts';
import { done, type Result, refuse } from './result.ts';

/** Close codes: those from 4000 on are our own, the others are of RFC 6455. */
export const CLOSE = {
  replaced: 4000,
  /** The node was silent for a whole lease. */
  silent: 4001,
  notMember: 4401,
  /** A message was forged, repeated or out of order. */
  notAuthentic: 4403,
  /** The node has another key now: the next upgrade is signed with that. */
  rekeyed: 4409,
  versionUnsupported: 4426,
  notText: 1003,
  notUnderstood: 1007,
  tooLarge: 1009,
} as const;

/** RFC 6455 allows 123 bytes; a character may take several. */
const MAX_REASON_CHARACTERS = 60;

/** What is attached to a socket. */
interface Attachment {
  readonly sender: Sender;
  /** The node's key, which signed the upgrade. */
  readonly publicKey: string;
  /** Fingerprint of the key that the node trusts. */
  readonly clusterKey: string;
  readonly up: SealState;
  readonly down: SealState;
}

type Session = Omit<Attachment, 'up' | 'down'> & { readonly up: Seal; readonly down: Seal };

export type Received =
  | ({ readonly kind: 'text'; readonly text: string } & Pick<Attachment, 'sender' | 'publicKey' | 'clusterKey'>)
  | { readonly kind: 'not-text' | 'too-large' | 'not-authentic' };

export class AgentSockets {
  readonly #ctx: DurableObjectState;
  /** A cache of the attachments, which are saved after each message. */
  readonly #sessions = new WeakMap<WebSocket, Session>();

  constructor(ctx: DurableObjectState) {
    this.#ctx = ctx;
  }

  /**
   * Accepts a verified upgrade. The first message proves that the coordinator answers. A new socket replaces an older one of the same
   * incarnation. Sockets of another incarnation stay: the decisions say which of the two is the right one.
   */
  accept(
    cluster: string,
    asked: AgentRequest,
    publicKey: string,
    keys: Pick<ClusterKeys, 'sign'>,
    headers: HeadersInit,
  ): Result<Response> {
    const { node, incarnation, nonce, sessionKey, clusterKey } = asked;
    const own = newSessionKey();
    const text = sessionText({ cluster, node, incarnation, nonce, nodeKey: sessionKey, coordinatorKey: own.publicKey });
    let seals: ReturnType<typeof sealsOf>;
    try {
      seals = sealsOf(own.key, sessionKey, text);
    } catch {
      return refuse('invalid-value', 'the session key is not an X25519 public key');
    }
    const sender = { node, incarnation };
    for (const socket of this.#ctx.getWebSockets(node))
      if (this.#sessionOf(socket).sender.incarnation === incarnation) this.closeOne(socket, CLOSE.replaced, 'replaced');
    const { 0: client, 1: server } = new WebSocketPair();
    this.#ctx.acceptWebSocket(server, [node]);
    server.serializeAttachment({ sender, publicKey, clusterKey, ...seals } satisfies Attachment);
    const begin: SessionBegin = { type: 'session', key: own.publicKey, signature: keys.sign(text) };
    server.send(JSON.stringify(begin));
    return done(new Response(null, { status: 101, webSocket: client, headers }));
  }

  /** Opens a message, unless it is too large, not text or not the next one of the session. */
  receive(socket: WebSocket, message: string | ArrayBuffer): Received {
    if (typeof message !== 'string') return { kind: 'not-text' };
    if (isTooLarge(message.slice(SEAL_LENGTH))) return { kind: 'too-large' };
    const session = this.#sessionOf(socket);
    const text = session.up.open(message);
    save(socket, session);
    if (text === undefined) return { kind: 'not-authentic' };
    const { sender, publicKey, clusterKey } = session;
    return { kind: 'text', text, sender, publicKey, clusterKey };
  }

  /** Sends to one socket. Does nothing if it has closed: the agent will report again. */
  send(socket: WebSocket, message: DownMessage): void {
    this.sendText(socket, JSON.stringify(message));
  }

  sendText(socket: WebSocket, text: string): void {
    if (socket.readyState !== WebSocket.OPEN) return;
    const session = this.#sessionOf(socket);
    const sealed = session.down.seal(text);
    save(socket, session);
    socket.send(sealed);
  }

  /** Sends to all open sockets of the node. @returns their number. */
  notify(node: string, message: DownMessage): number {
    const open = this.#ctx.getWebSockets(node).filter((socket) => socket.readyState === WebSocket.OPEN);
    for (const socket of open) this.send(socket, message);
    return open.length;
  }

  close(node: string, code: number, reason: string): void {
    for (const socket of this.#ctx.getWebSockets(node)) this.closeOne(socket, code, reason);
  }

  /** Closes the sockets of the node's other incarnations. */
  closeOthers({ node, incarnation }: Sender): void {
    for (const socket of this.#ctx.getWebSockets(node))
      if (this.#sessionOf(socket).sender.incarnation !== incarnation)
        this.closeOne(socket, CLOSE.replaced, 'another incarnation reports as this node');
  }

  closeOne(socket: WebSocket, code: number, reason: string): void {
    if (socket.readyState === WebSocket.OPEN) socket.close(code, reason.slice(0, MAX_REASON_CHARACTERS));
  }

  #sessionOf(socket: WebSocket): Session {
    let session = this.#sessions.get(socket);
    if (session === undefined) {
      const attached = socket.deserializeAttachment() as Attachment;
      session = { ...attached, up: new Seal(attached.up), down: new Seal(attached.down) };
      this.#sessions.set(socket, session);
    }
    return session;
  }
}

function save(socket: WebSocket, session: Session): void {
  socket.serializeAttachment({ ...session, up: session.up.state, down: session.down.state } satisfies Attachment);
}
