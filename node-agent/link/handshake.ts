/** Opens a WebSocket to the coordinator, authenticates the server and derives the session's keys. */
import { newSessionKey, SEAL_LENGTH, type Seal, sessionSchema, sessionWith } from '../../schemas/wire/session.ts';
import { agentFor, parseJson, TextWebSocket } from '../system/index.ts';
import { MAX_REPLY_BYTES, type SignedHttp } from './signed-http.ts';

/** A WebSocket whose session has begun. */
export interface Session {
  readonly socket: TextWebSocket;
  readonly up: Seal;
  readonly down: Seal;
  /** Messages received before this session became the current one; undefined afterwards. */
  early: string[] | undefined;
}

interface HandshakeOptions {
  readonly incarnation: string;
  readonly timeoutMs: number;
  /** Called once the caller has cleared `session.early`. */
  readonly onText: (session: Session, sealed: string) => void;
  readonly onClose: (session: Session, code: number, reason: string) => void;
}

/** @throws {UpgradeRefused}; Error. */
export async function openSession(http: SignedHttp, nonce: string, options: HandshakeOptions): Promise<Session> {
  const { incarnation, timeoutMs, onText, onClose } = options;
  const { promise: first, resolve, reject } = Promise.withResolvers<string>();
  first.catch(() => undefined); // not awaited if the upgrade fails
  let session: Session | undefined;
  let begun = false;
  const early: string[] = [];
  const handlers = {
    onText: (text: string) => {
      if (!begun) resolve(text);
      else if (session === undefined || session.early !== undefined) early.push(text);
      else onText(session, text);
      begun = true;
    },
    onClose: (code: number, reason: string) => {
      reject(new Error('it was closed at once'));
      if (session !== undefined) onClose(session, code, reason);
    },
  };
  const url = new URL('socket', http.base);
  // the trusted key may change before the session begins
  const { cluster, node, clusterKey } = http.identity;
  const own = newSessionKey();
  const headers = http.upgrade(url.pathname, nonce, own.publicKey);
  const limits = { timeoutMs, maxBytes: MAX_REPLY_BYTES + SEAL_LENGTH };
  const agent = agentFor(new URL(http.identity.url));
  const socket = await TextWebSocket.open(url, { headers, agent, ...limits }, handlers);
  using _tooLate = setTimeout(() => reject(new Error(`no session within ${timeoutMs} ms`)), timeoutMs);
  try {
    const begin = sessionSchema.safeParse(parseJson(await first));
    if (!begin.success) throw new Error('it does not begin with a session');
    const seals = sessionWith(begin.data, own, { cluster, node, incarnation, nonce }, clusterKey);
    if (seals === undefined) throw new Error('the server does not have the key of this cluster');
    if (!socket.open) throw new Error('it was closed at once');
    session = { socket, ...seals, early };
    return session;
  } catch (error) {
    socket.close(1000, 'no session');
    throw error;
  }
}
