/** What makes the messages between agent and coordinator authentic (schemas/wire/session.ts). */
import type { Mutant } from './mutant.ts';
import { force, remove, set } from './source/edits.ts';

const SESSION_TEST = 'schemas/wire/session.test.ts';
const TRANSPORT_TEST = 'node-agent/link/transport.test.ts';
const COORDINATOR_TEST = 'worker/cluster/sessions.test.ts';

export const SESSIONS: readonly Mutant[] = [
  {
    name: 'sealed',
    rule: 'transport: authenticity',
    guard: 'a message of a session counts only with its MAC',
    edit: force(true),
    why: 'whoever stands between node and coordinator grants, renews and releases',
    check: [SESSION_TEST, 'changed by one character'],
  },
  {
    name: 'sealed/in-order',
    rule: 'transport: replay',
    guard: 'and only as the next one',
    edit: remove(),
    why: 'a grant or a release is said again by whoever recorded it, in the same session',
    check: [SESSION_TEST, 'a message is opened once, and not by the other direction, nor in another session'],
  },
  {
    name: 'session-signed',
    rule: 'transport: authenticity',
    guard: 'a session counts only if the cluster’s key has signed its beginning',
    edit: remove(),
    why: 'whoever has a certificate that the node trusts is its coordinator',
    check: [TRANSPORT_TEST, 'a WebSocket whose beginning another key has signed is not used'],
  },
  {
    name: 'answer-signed',
    rule: 'transport: authenticity',
    guard: 'an answer over HTTP counts only if the cluster’s key has signed it for this request',
    edit: set('condition', '$(receiver).status === 200'),
    why: 'a proxy in between grants and renews',
    check: [TRANSPORT_TEST, 'a report is answered over HTTP, and only what is signed for it counts'],
  },
  {
    name: 'answer-signed/refusal',
    rule: 'transport: authenticity',
    guard: 'so does a refusal',
    edit: remove(),
    why: 'a proxy in between stops every group of a node by one word',
    check: [TRANSPORT_TEST, 'who answers without the cluster’s key is not heard'],
  },
  {
    name: 'cluster-key/successor',
    rule: 'transport: authenticity',
    guard: 'another key of the cluster is trusted only by the word of the one before',
    edit: remove(),
    why: 'a header that anybody on the way adds binds the node to him for good',
    check: [TRANSPORT_TEST, 'the key that the trusted one names takes its place'],
  },
  {
    name: 'cluster-key/on-disk',
    rule: 'transport: authenticity',
    guard: 'and when it is on disk',
    edit: set('condition', '(void this.#trust($(argument 1)), false)'),
    why: 'after its next start the node knows a key that is no more',
    check: [TRANSPORT_TEST, 'a key of the cluster that cannot be written down is not trusted yet'],
  },
  {
    name: 'cluster-key/joined',
    rule: 'transport: authenticity',
    guard: 'a node joins only whom its token names',
    edit: remove('condition > operand 2'),
    why: 'whoever answers first is the coordinator of this node',
    check: ['node-agent/link/identity.test.ts', 'a key other than the token names'],
  },
  {
    name: 'cluster-key/forgotten',
    rule: 'transport: authenticity',
    guard: 'of a key of the cluster that has a successor only the public half is kept',
    edit: remove(),
    why: 'who reads the data later has every key that there was',
    check: [COORDINATOR_TEST, 'is in every join token, is changed in one step'],
  },
  {
    name: 'session-ended',
    rule: 'transport: authenticity',
    guard: 'a session that was closed, or whose node has another key, is not heard',
    edit: remove(),
    and: force(true),
    why: 'who has copied a key goes on in its name after it was changed, or the node removed, for as long as he does not hang up',
    check: [COORDINATOR_TEST, 'that the coordinator has closed ignores further messages'],
  },
  {
    name: 'rekey/proof',
    rule: 'transport: authenticity',
    guard: 'a node gets only a key that it has',
    edit: force(false),
    why: 'a node is given the key of another one',
    check: [COORDINATOR_TEST, 'is not changed without a proof of the new one'],
  },
];
