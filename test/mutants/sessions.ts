/** Authentication of the messages between agent and coordinator (schemas/wire/session.ts). */
import type { Mutant } from './mutant.ts';
import { force, remove, set } from './source/edits.ts';

const SESSION_TEST = 'schemas/wire/session.test.ts';
const TRANSPORT_TEST = 'node-agent/link/transport.test.ts';
const COORDINATOR_TEST = 'worker/cluster/sessions.test.ts';
const SUPERSEDED = ['worker/cluster/sockets.test.ts', 'sent before its successor was accepted are refused'] as const;

export const SESSIONS: readonly Mutant[] = [
  {
    name: 'sealed',
    rule: 'transport: authenticity',
    guard: 'a message of a session counts only with its MAC',
    edit: force(true),
    why: 'a man in the middle grants, renews and releases',
    check: [SESSION_TEST, 'changed by one character'],
  },
  {
    name: 'sealed/in-order',
    rule: 'transport: replay',
    guard: 'a message of a session counts only in sequence',
    edit: remove(),
    why: 'a grant or a release can be replayed in the same session',
    check: [SESSION_TEST, 'a message is opened once, and not by the other direction, nor in another session'],
  },
  {
    name: 'session-signed',
    rule: 'transport: authenticity',
    guard: 'a session counts only if the cluster’s key has signed its handshake',
    edit: remove(),
    why: 'whoever has a certificate that the node trusts is its coordinator',
    check: [TRANSPORT_TEST, 'a WebSocket session signed by another key is not used; HTTP continues'],
  },
  {
    name: 'answer-signed',
    rule: 'transport: authenticity',
    guard: 'an HTTP response counts only if the cluster’s key has signed it for this request',
    edit: set('condition', '$(receiver).status === 200'),
    why: 'a proxy in between grants and renews',
    check: [TRANSPORT_TEST, 'an HTTP reply counts only if it is signed for that report'],
  },
  {
    name: 'answer-signed/refusal',
    rule: 'transport: authenticity',
    guard: 'a refusal counts only if the cluster’s key has signed it',
    edit: remove(),
    why: 'a proxy stops every group of a node with one forged refusal',
    check: [
      TRANSPORT_TEST,
      'a server without the cluster’s key is ignored on a WebSocket, over HTTP, and when it refuses',
    ],
  },
  {
    name: 'cluster-key/successor',
    rule: 'transport: authenticity',
    guard: 'a new cluster key is trusted only if the previous key has signed it',
    edit: remove(),
    why: 'a man in the middle adds a header, and takes the node over for good',
    check: [TRANSPORT_TEST, 'a successor key is stored and then trusted only if the trusted key has signed it'],
  },
  {
    name: 'cluster-key/on-disk',
    rule: 'transport: authenticity',
    guard: 'a new cluster key is trusted only once it is on disk',
    edit: set('condition', '(void this.#trust($(argument 1)), false)'),
    why: 'after its next start the node knows only a retired key',
    check: [TRANSPORT_TEST, 'a cluster key is not trusted until it can be saved, and the failure is logged once'],
  },
  {
    name: 'cluster-key/joined',
    rule: 'transport: authenticity',
    guard: 'a node joins only the coordinator that its token names',
    edit: remove('condition > operand 2'),
    why: 'whichever server responds first becomes the node’s coordinator',
    check: ['node-agent/link/identity.test.ts', 'a key other than the token names'],
  },
  {
    name: 'cluster-key/forgotten',
    rule: 'transport: authenticity',
    guard: 'only the public half of a superseded cluster key is kept',
    edit: remove(),
    why: 'anyone who reads the data later gets every past key',
    check: [COORDINATOR_TEST, 'is in every join token, is changed in one step'],
  },
  {
    name: 'session-ended',
    rule: 'transport: authenticity',
    guard: 'messages are rejected if their session was closed or their node has another key',
    edit: remove(),
    and: force(true),
    why: 'a stolen key keeps working after a rekey or the node’s removal, for as long as the connection stays open',
    check: [COORDINATOR_TEST, 'that the coordinator has closed ignores further messages'],
  },
  {
    name: 'superseded-incarnation',
    rule: 'transport: replay',
    guard: 'the transport learns of each accepted incarnation',
    edit: force(false),
    why: 'a delayed report of an earlier boot makes an outdated replica eligible',
    check: SUPERSEDED,
  },
  {
    name: 'superseded-incarnation/sockets',
    rule: 'transport: replay',
    guard: 'the sockets of other incarnations are closed',
    edit: remove(),
    why: 'a report of an earlier boot arrives on its old connection',
    check: SUPERSEDED,
  },
  {
    name: 'superseded-incarnation/nonces',
    rule: 'transport: replay',
    guard: 'requests that other incarnations have signed are stale',
    edit: force(false),
    why: 'a proxy delivers a report of an earlier boot',
    check: SUPERSEDED,
  },
  {
    name: 'rekey/proof',
    rule: 'transport: authenticity',
    guard: 'a key is registered only for a node that possesses it',
    edit: force(false),
    why: 'a node registers the key of another node',
    check: [COORDINATOR_TEST, 'is not changed without a proof of the new one'],
  },
];
