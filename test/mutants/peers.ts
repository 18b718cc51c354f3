/** Messages between agents: a message counts only if it is authentic, addressed to this node, and fresh. */
import type { Mutant } from './mutant.ts';
import { force, keep, remove, set } from './source/edits.ts';

const CODE_TEST = 'node-agent/peers/message.test.ts';
const SESSIONS_TEST = 'node-agent/peers/sessions.test.ts';
const AUTHENTIC_TEST = 'node-agent/peers/authentic.test.ts';
const REPLAY_TEST = 'node-agent/peers/replay.test.ts';

const AUTHENTICITY = 'transport: authenticity';
const REPLAY = 'transport: replay';

export const PEER_MESSAGES: readonly Mutant[] = [
  {
    name: 'mac',
    rule: AUTHENTICITY,
    guard: 'a message counts only with the MAC of the pair',
    edit: remove(),
    why: 'anyone on the LAN forges the promises of every voter',
    check: [CODE_TEST, 'is refused with any of its bits turned'],
  },
  {
    name: 'direction',
    rule: AUTHENTICITY,
    guard: 'a message counts only for the node that it is addressed to',
    edit: keep('value', 'then'),
    why: 'a node accepts a message for another node that shares its key',
    check: [CODE_TEST, 'for another node, by the key of this pair'],
  },
  {
    name: 'direction/sender',
    rule: AUTHENTICITY,
    guard: 'a message must name the node whose key verified it',
    edit: remove('condition > operand 2'),
    why: 'one peer impersonates another',
    check: [CODE_TEST, 'that names its sender twice'],
  },
  {
    name: 'direction/own',
    rule: AUTHENTICITY,
    guard: 'a message that this node could have sent itself is ignored',
    edit: remove(),
    why: 'an owner becomes its own voter if a peer’s address is also its own',
    check: [CODE_TEST, 'that this node could have sent itself'],
  },
  {
    name: 'pair-key',
    rule: AUTHENTICITY,
    guard: 'a pair key is bound to the names of the two nodes and their cluster',
    edit: set('receiver', '[$(element 1), $(element 2)]'),
    why: 'a message between two machines in one cluster is accepted in another cluster that they share',
    check: [CODE_TEST, 'is the same for both, and another one for every pair, cluster and name'],
  },
  {
    name: 'pair-key/low-order',
    rule: AUTHENTICITY,
    guard: 'no key is derived from a low-order point',
    edit: remove(),
    and: set('value', '(() => { try { return $(); } catch { return Buffer.alloc(32); } })()'),
    why: 'a coordinator, or whoever writes its data, impersonates that node without its key',
    check: [CODE_TEST, 'of order 8'],
  },
  {
    name: 'peers-only',
    rule: AUTHENTICITY,
    guard: 'only messages from peers on the current list are accepted',
    edit: remove(),
    why: 'a removed node keeps promising',
    check: [AUTHENTIC_TEST, 'is a peer that was removed'],
  },
  {
    name: 'replayed-ask',
    rule: REPLAY,
    guard: 'a request is accepted once, and only within the replay window',
    edit: remove(),
    why: 'a replayed request binds a voter to a dead owner',
    check: [SESSIONS_TEST, 'is fresh once; afterwards it and much older requests are rejected'],
  },
  {
    name: 'replayed-ask/session',
    rule: REPLAY,
    guard: 'a request is accepted only in a session of its recipient',
    edit: remove(),
    why: 'after a restart of the voter’s agent, a replayed request binds it again',
    check: [REPLAY_TEST, 'a question repeated after its listener has started again promises nothing'],
  },
  {
    name: 'replayed-ask/no-contact',
    rule: REPLAY,
    guard: 'a request outside the session gets the session id, but no promise',
    edit: set(
      '',
      'this.#options.onAsk($(argument 1), ({ promised, refused }) => this.#answer($(argument 1), { ...$(argument 2), promised, refused }, $(argument 3)));',
    ),
    why: 'a replayed request binds a voter, whose reply no owner uses',
    check: [REPLAY_TEST, 'a question repeated after its listener has started again promises nothing'],
  },
  {
    name: 'replayed-ask/term',
    rule: REPLAY,
    guard: 'sessions expire, so a withheld request is rejected',
    edit: remove('body > operand 2'),
    why: 'an old request binds a voter to a dead owner',
    check: [SESSIONS_TEST, 'that was delayed is invalid even if no other request arrived meanwhile'],
  },
  {
    name: 'replayed-ask/forgotten',
    rule: REPLAY,
    guard: 'a node that forgets a peer’s replay window starts a new session',
    edit: force(false),
    why: 'a replayed request of a peer that was removed and has returned binds the voter again',
    check: [SESSIONS_TEST, 'of a peer that was removed and came back has to name another session'],
  },
  {
    name: 'replayed-ask/incarnations',
    rule: REPLAY,
    guard: 'a node that evicts a replay window, because there are too many incarnations, starts a new session',
    edit: remove(),
    and: remove(),
    why: 'recorded requests of an old incarnation can be replayed',
    check: [SESSIONS_TEST, 'from one incarnation too many invalidates all earlier requests'],
  },
  {
    name: 'replayed-ask/sequence',
    rule: REPLAY,
    guard: 'an incarnation’s sequence number keeps rising across agent restarts',
    edit: keep('value', 'argument 1'),
    why: 'after a restart, every request of the owner is mistaken for a replay (liveness)',
    check: [SESSIONS_TEST, 'has a higher sequence than every one before, also after the agent has started again'],
  },
  {
    name: 'replayed-answer',
    rule: REPLAY,
    guard: 'a reply is accepted once',
    edit: remove(),
    why: 'a replayed reply reverts the peer’s session and is delivered again',
    check: [SESSIONS_TEST, 'is answered once'],
  },
  {
    name: 'replayed-answer/peer',
    rule: REPLAY,
    guard: 'a reply is accepted only from the peer that was asked',
    edit: set('value', '[...this.#peers.values()].map((asked) => $()).find(Boolean)'),
    why: 'one voter replies for another',
    check: [SESSIONS_TEST, 'is not answered by another peer than the one asked'],
  },
  {
    name: 'replayed-answer/age',
    rule: REPLAY,
    guard: 'a reply is accepted only within the lease time of its request',
    edit: remove(),
    why: 'a withheld reply is delivered after it has expired',
    check: [SESSIONS_TEST, 'is answered no later than its lease ends'],
  },
  {
    name: 'replayed-answer/no-contact',
    rule: REPLAY,
    guard: 'the rejection of a request’s session does not count as a reply',
    edit: force(true),
    why: 'the owner relies on voters that have not processed its request',
    check: [SESSIONS_TEST, 'with a rejected session is repeated once, in the session that the reply names'],
  },
];
