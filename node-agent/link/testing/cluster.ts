/** The coordinator's side of message authentication, with its own key. */
import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import {
  enrolledText,
  fingerprintOf,
  isSignedBy,
  type Member,
  memberText,
  newSessionKey,
  rawPublicKey,
  requestText,
  Seal,
  SIGNATURE_HEADERS,
  type Successor,
  sealsOf,
  sessionText,
  sha256Hex,
  signedResponseText,
  signText,
  successionText,
} from '../../../schemas/wire/session.ts';
import type { Enrolled, Enrolment } from '../identity.ts';

const CLUSTER = 'shop';
const HISTORY = 'h1';

type Asked = Pick<IncomingMessage, 'headers' | 'url'>;

export class TestCluster {
  readonly #key: KeyObject = generateKeyPairSync('ed25519').privateKey;

  get clusterKey(): string {
    return rawPublicKey(this.#key);
  }

  /** Looks like a join token, as far as a node can tell. */
  get token(): string {
    return `hfj1_${fingerprintOf(this.clusterKey)}_0123456789ab_secret`;
  }

  enrolled({ node, publicKey }: Pick<Enrolment, 'node' | 'publicKey'>): Enrolled {
    const signature = signText(this.#key, enrolledText(CLUSTER, node, publicKey, HISTORY));
    return { history: HISTORY, clusterKey: this.clusterKey, signature };
  }

  /** The headers of a response. @param code the error code of a refusal. */
  signed(asked: Asked, body: string, code?: string): Record<string, string> {
    const text = signedResponseText({
      path: new URL(asked.url ?? '', 'http://any').pathname,
      node: header(asked, 'node') || 'alice',
      request: header(asked, 'request'),
      body: code === undefined ? { sha256: sha256Hex(body) } : { refused: code },
    });
    return { [SIGNATURE_HEADERS.signature]: signText(this.#key, text) };
  }

  /** Begins a session for an upgrade request. @returns the first message, and the seals for both directions. */
  session(asked: Asked): { readonly begin: string; readonly up: Seal; readonly down: Seal } {
    const own = newSessionKey();
    const nodeKey = header(asked, 'sessionKey');
    const text = sessionText({
      cluster: CLUSTER,
      node: header(asked, 'node'),
      incarnation: header(asked, 'incarnation'),
      nonce: header(asked, 'nonce'),
      nodeKey,
      coordinatorKey: own.publicKey,
    });
    const { up, down } = sealsOf(own.key, nodeKey, text);
    const begin = JSON.stringify({ type: 'session', key: own.publicKey, signature: signText(this.#key, text) });
    return { begin, up: new Seal(up), down: new Seal(down) };
  }

  /** Proves that alice is a member with this key. */
  member(publicKey: string): Member {
    const member = { publicKey, since: 1 };
    return { ...member, signature: signText(this.#key, memberText(CLUSTER, 'alice', member)) };
  }

  /** Signs another cluster key as the successor of its own. */
  successor(next: TestCluster): Successor {
    const { clusterKey: publicKey } = next;
    return { publicKey, signature: signText(this.#key, successionText(CLUSTER, publicKey)) };
  }
}

/** True if a node has signed the POST request with this key. */
export function isPostSignedBy(publicKey: string, asked: Asked, body: string): boolean {
  const text = requestText({
    method: 'POST',
    path: new URL(asked.url ?? '', 'http://any').pathname,
    node: header(asked, 'node'),
    incarnation: header(asked, 'incarnation'),
    clusterKey: header(asked, 'clusterKey'),
    nonce: header(asked, 'nonce'),
    bodySha256: sha256Hex(body),
  });
  return isSignedBy(publicKey, header(asked, 'signature'), text);
}

function header({ headers }: Asked, name: keyof typeof SIGNATURE_HEADERS): string {
  return String(headers[SIGNATURE_HEADERS[name]] ?? '');
}

/** The cluster that the nodes of most tests belong to. */
export const testCluster = new TestCluster();
