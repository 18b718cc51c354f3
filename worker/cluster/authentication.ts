/** Verifies requests of agents: each is signed by its node, with a nonce that this instance gave out and accepts once. */
import { nameSchema } from '../../schemas/names.ts';
import {
  isSignedBy,
  type Member,
  memberIn,
  memberText,
  REQUEST_ID,
  requestText,
  SIGNATURE_HEADERS,
  type Successor,
  sha256Hex,
  signedResponseText,
} from '../../schemas/wire/session.ts';
import { type ClusterState, isNewerProof } from '../decide/index.ts';
import type { ClusterKeys } from './cluster-keys.ts';
import { Nonces } from './nonces.ts';
import type { Sender } from './reports.ts';
import { done, type Refused, type Result, refuse } from './result.ts';

/** The request without its body, not verified yet. A missing header is an empty string, which never verifies. */
export type AgentRequest = Readonly<ReturnType<typeof agentRequest>>;

export interface SignedRequest extends AgentRequest {
  readonly body: Uint8Array<ArrayBuffer>;
}

/** Reads the headers. */
export function agentRequest(request: {
  readonly method: string;
  readonly path: string;
  readonly header: (name: string) => string | null | undefined;
}) {
  const header = (name: keyof typeof SIGNATURE_HEADERS) => request.header(SIGNATURE_HEADERS[name]) ?? '';
  return {
    method: request.method,
    path: request.path,
    node: header('node'),
    incarnation: header('incarnation'),
    nonce: header('nonce'),
    /** The fingerprint of the cluster key that the node trusts. */
    clusterKey: header('clusterKey'),
    /** Only in a WebSocket upgrade. */
    sessionKey: header('sessionKey'),
    /** The id of any other request, which the answer's signature covers. */
    request: header('request'),
    signature: header('signature'),
    /** The node's proof of membership (C7), if it has one. */
    member: header('member'),
  };
}

/** An answer over HTTP. It brings the nonce for the agent's next request. */
export interface AgentAnswer {
  /** JSON text. */
  readonly result: Result<string>;
  readonly nextNonce: string | null;
  /** Null if the node trusts another key or sent no id: it will not accept the answer. */
  readonly signature: string | null;
  /** For a node that trusts an older key of the cluster. */
  readonly successor: Successor | null;
}

export type Verified =
  | {
      readonly ok: true;
      readonly sender: Sender;
      readonly publicKey: string;
      /** C7: a proof of membership that is newer than the coordinator's data, and has to be applied first. */
      readonly recall?: Member;
    }
  | { readonly ok: false; readonly problem: Refused; readonly nextNonce: string | null };

export class Authentication {
  readonly #state: () => ClusterState;
  readonly #keys: ClusterKeys;
  readonly #nonces: Nonces;

  constructor(instance: string, state: () => ClusterState, keys: ClusterKeys) {
    this.#nonces = new Nonces(instance);
    this.#state = state;
    this.#keys = keys;
  }

  /** Issues a nonce to any caller that names a member. It is useless without that member's signature. */
  nonceFor(asked: Pick<AgentRequest, 'node' | 'member'>): Result<string> {
    const { node } = asked;
    if (this.#publicKey(node) === null && this.#laterMember(asked) === undefined) return notMember(node);
    return done(this.#nonces.issue());
  }

  /** Invalidates all requests that this node has signed so far. */
  lost(node: string): void {
    this.#nonces.voidAll(node);
  }

  /** Invalidates all requests that the node's other incarnations have signed so far. */
  accepted({ node, incarnation }: Sender): void {
    this.#nonces.voidOthers(node, incarnation);
  }

  /** The nonce that an authenticated answer carries. */
  nextNonce(): string {
    return this.#nonces.issue();
  }

  /**
   * Awaits nothing, so that of two requests with the same nonce only one is accepted.
   * @param user the key under which used nonces are tracked, so that other programs cannot invalidate the agent's.
   */
  verify(request: SignedRequest, user: string = request.node): Verified {
    const { node, incarnation } = request;
    const recall = this.#laterMember(request);
    const publicKey = recall?.publicKey ?? this.#publicKey(node);
    if (publicKey === null) return { ...notMember(node), nextNonce: null };
    const refusal = (code: Refused['code'], detail: string) => ({
      ...refuse(code, detail),
      nextNonce: this.nextNonce(),
    });
    const stale = 'the nonce is unknown or was used; sign the request again with the one in this answer';
    if (!this.#nonces.isFresh(user, request.nonce)) return refusal('nonce-stale', stale);
    // mutant: superseded-incarnation/nonces
    if (this.#nonces.isSuperseded(user, incarnation, request.nonce)) return refusal('nonce-stale', stale);
    const text = requestText({ ...request, bodySha256: sha256Hex(request.body) });
    const good = isSignedBy(publicKey, request.signature, text);
    // mutant: signature
    if (!good || !isIncarnation(incarnation))
      return refusal(
        'signature-invalid',
        `the signature does not match the key of node ${node}: another machine has joined under this name since, or its key was changed`,
      );
    // consume the nonce only after the signature verifies
    if (!this.#nonces.use(user, request.nonce)) return refusal('nonce-stale', stale);
    if (request.clusterKey !== this.#keys.fingerprint)
      return refusal(
        'key-unknown',
        `this node knows the cluster by key ${request.clusterKey}, and its key is ${this.#keys.fingerprint}: a node that trusted the previous key switches automatically, any other must join again`,
      );
    return { ok: true, sender: { node, incarnation }, publicKey, ...(recall === undefined ? {} : { recall }) };
  }

  /** Signs the answer with the cluster's key. */
  answer(asked: AgentRequest, result: Result<string>, nextNonce: string | null): AgentAnswer {
    const { path, node, request } = asked;
    const trusted = asked.clusterKey === this.#keys.fingerprint && REQUEST_ID.test(request);
    const body = result.ok ? { sha256: sha256Hex(result.value) } : { refused: result.problem.code };
    const signature = trusted ? this.#keys.sign(signedResponseText({ path, node, request, body })) : null;
    return { result, nextNonce, signature, successor: this.#keys.successorOf(asked.clusterKey) };
  }

  /** True if the node is a member with this key. */
  isKeyOf(node: string, publicKey: string): boolean {
    return this.#publicKey(node) === publicKey;
  }

  /**
   * C7: the request's proof of membership, if newer than this data. Old cluster keys may have leaked, so none counts.
   */
  #laterMember({ node, member: header }: Pick<AgentRequest, 'node' | 'member'>): Member | undefined {
    const member = header === '' || !nameSchema.safeParse(node).success ? undefined : memberIn(header);
    const { cluster, nodes } = this.#state().durable;
    if (member === undefined || !isNewerProof(Object.hasOwn(nodes, node) ? nodes[node] : undefined, { ...member }))
      return undefined;
    return isSignedBy(this.#keys.publicKey, member.signature, memberText(cluster, node, member)) ? member : undefined;
  }

  #publicKey(node: string): string | null {
    if (!nameSchema.safeParse(node).success) return null;
    const { nodes } = this.#state().durable;
    const record = Object.hasOwn(nodes, node) ? nodes[node] : undefined;
    return record === undefined || record.removed ? null : record.publicKey;
  }
}

/** The same bounds as in a report (schemas/wire/report.ts). */
function isIncarnation(text: string): boolean {
  return text.length > 0 && text.length <= 64;
}

function notMember(node: string) {
  return refuse(
    'unauthorized',
    node === ''
      ? 'the request names no node'
      : `node ${node} is not a member of this cluster: it never joined, or was removed; to join it again: holdfast node token create --node ${node}`,
  );
}
