/** What agents say to each other: only what is authentic, for this node and new counts. */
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
    why: 'whoever has the LAN promises in the name of every voter',
    check: [CODE_TEST, 'is refused with any of its bits turned'],
  },
  {
    name: 'direction',
    rule: AUTHENTICITY,
    guard: 'a message counts only for the node that it is addressed to',
    edit: keep('value', 'then'),
    why: 'what was said to another, by a key that two share, is taken for one’s own',
    check: [CODE_TEST, 'for another node, by the key of this pair'],
  },
  {
    name: 'direction/sender',
    rule: AUTHENTICITY,
    guard: 'a message is of the node whose key it was checked with',
    edit: remove('condition > operand 2'),
    why: 'one peer speaks in the name of another',
    check: [CODE_TEST, 'that names its sender twice'],
  },
  {
    name: 'direction/own',
    rule: AUTHENTICITY,
    guard: 'what this node could have sent itself counts for nothing',
    edit: remove(),
    why: 'an owner is its own voter where an address of a peer is one of its own',
    check: [CODE_TEST, 'that this node could have sent itself'],
  },
  {
    name: 'pair-key',
    rule: AUTHENTICITY,
    guard: 'the key is that of two nodes of one cluster, and of no other names',
    edit: set('receiver', '[$(element 1), $(element 2)]'),
    why: 'what two machines say in one cluster counts in another that they share',
    check: [CODE_TEST, 'is the same for both, and another one for every pair, cluster and name'],
  },
  {
    name: 'pair-key/low-order',
    rule: AUTHENTICITY,
    guard: 'no key is made with a point whose secret everybody knows',
    edit: remove(),
    and: set('value', '(() => { try { return $(); } catch { return Buffer.alloc(32); } })()'),
    why: 'a coordinator, or whoever writes its data, speaks for that node without its key',
    check: [CODE_TEST, 'of order 8'],
  },
  {
    name: 'peers-only',
    rule: AUTHENTICITY,
    guard: 'only peers of the present list are heard',
    edit: remove(),
    why: 'a node that was removed goes on promising',
    check: [AUTHENTIC_TEST, 'is a peer that was removed'],
  },
  {
    name: 'replayed-ask',
    rule: REPLAY,
    guard: 'a question counts once, and none from long before it any more',
    edit: remove(),
    why: 'a recorded question binds a voter to an owner that is dead',
    check: [SESSIONS_TEST, 'is fresh once; then neither it nor what was sent long before it is'],
  },
  {
    name: 'replayed-ask/session',
    rule: REPLAY,
    guard: 'a question counts only in a session of the one asked',
    edit: remove(),
    why: 'after a restart of the voter’s agent a recorded question binds it again',
    check: [REPLAY_TEST, 'a question repeated after its listener has started again promises nothing'],
  },
  {
    name: 'replayed-ask/unheard',
    rule: REPLAY,
    guard: 'an unheard question is told the session and promised nothing',
    edit: set(
      '',
      'this.#options.onAsk($(argument 1), ({ promised, refused }) => this.#answer($(argument 1), { ...$(argument 2), promised, refused }, $(argument 3)));',
    ),
    why: 'a recorded question binds a voter, whose answer nobody counts',
    check: [REPLAY_TEST, 'a question repeated after its listener has started again promises nothing'],
  },
  {
    name: 'replayed-ask/term',
    rule: REPLAY,
    guard: 'a session ends after its term: a question that was held back is worth nothing',
    edit: remove('body > operand 2'),
    why: 'a question of long ago binds a voter to an owner that is dead',
    check: [SESSIONS_TEST, 'that was held back while nothing else was heard is worth nothing either'],
  },
  {
    name: 'replayed-ask/forgotten',
    rule: REPLAY,
    guard: 'whoever forgets what was heard of a peer draws a new session',
    edit: force(false),
    why: 'a recorded question of a peer that was removed and came back binds the voter again',
    check: [SESSIONS_TEST, 'of a peer that was removed and came back has to name another session'],
  },
  {
    name: 'replayed-ask/incarnations',
    rule: REPLAY,
    guard: 'whoever has to forget because there are too many incarnations draws a new session',
    edit: remove(),
    and: remove(),
    why: 'recorded questions of an old incarnation are new again',
    check: [SESSIONS_TEST, 'from one incarnation too many makes everything before it worthless'],
  },
  {
    name: 'replayed-ask/sequence',
    rule: REPLAY,
    guard: 'the sequence of an incarnation grows, also over a restart of its agent',
    edit: keep('value', 'argument 1'),
    why: 'after a restart every question of the owner is taken for a replay (liveness)',
    check: [SESSIONS_TEST, 'has a higher sequence than every one before, also after the agent has started again'],
  },
  {
    name: 'replayed-answer',
    rule: REPLAY,
    guard: 'an answer counts once',
    edit: remove(),
    why: 'a recorded answer moves the peer’s session back and is delivered again',
    check: [SESSIONS_TEST, 'is answered once'],
  },
  {
    name: 'replayed-answer/peer',
    rule: REPLAY,
    guard: 'an answer counts only from the peer that was asked',
    edit: set('value', '[...this.#peers.values()].map((asked) => $()).find(Boolean)'),
    why: 'one voter answers for another',
    check: [SESSIONS_TEST, 'is not answered by another peer than the one asked'],
  },
  {
    name: 'replayed-answer/age',
    rule: REPLAY,
    guard: 'an answer counts no longer than the lease of its question',
    edit: remove(),
    why: 'an answer that was held back is delivered when it means nothing any more',
    check: [SESSIONS_TEST, 'is answered no later than its lease ends'],
  },
  {
    name: 'replayed-answer/unheard',
    rule: REPLAY,
    guard: 'that a question was not heard is no answer to it',
    edit: force(true),
    why: 'the owner counts on voters that have looked at nothing',
    check: [SESSIONS_TEST, 'and was not heard is repeated once, in the session that was told'],
  },
];
