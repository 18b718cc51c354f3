/** The coordinator's shell: what leaves behind which write, and who may speak as a node. */
import type { Mutant } from './mutant.ts';
import { force, move, remove, set } from './source/edits.ts';

const TEST = 'worker/cluster/engine-guards.test.ts';

export const ENGINE: readonly Mutant[] = [
  {
    name: 'output-gate',
    rule: 'C',
    guard: 'an answer that grants or extends leaves only behind its durable write',
    edit: move(2),
    why: 'a grant that nobody remembers, and one to another node',
    check: [TEST, 'that grants leaves after the write that it depends on'],
  },
  {
    name: 'one-instance',
    rule: 'C5',
    guard: 'every renewal rests on a write, which an instance that was replaced cannot make',
    edit: set('argument 2', 'false'),
    why: 'an instance that was replaced keeps an owner alive whose epoch is over',
    check: [TEST, 'to a renewal that changes nothing durable depends on a write too'],
  },
  {
    name: 'one-instance/failed-write',
    rule: 'C5',
    guard: 'an instance whose write failed ends, and the next one reads what is on disk',
    edit: remove(),
    why: 'what was decided and may not be on disk is built upon',
    check: [TEST, 'does not leave when the write fails, and the instance ends'],
  },
  {
    name: 'clock-late/noticed',
    rule: 'clock',
    guard: 'an event long after the tick that was due is told to the decisions first',
    edit: force(false),
    why: 'a coordinator that stood still takes every owner for silent',
    check: [TEST, 'the decisions hear of a late tick before anything else'],
  },
  {
    name: 'signature',
    rule: 'transport: authenticity',
    guard: 'a request of an agent counts only with the signature of its node over all of it',
    edit: remove('condition > operand 1'),
    why: 'whoever reaches the coordinator releases and renews in the name of every node',
    check: [TEST, 'is accepted with its signature, and refused if any part was changed'],
  },
  {
    name: 'signature/report',
    rule: 'transport: authenticity',
    guard: 'a report is of the node and the incarnation that signed it',
    edit: force(false),
    why: 'one member speaks in the name of another',
    check: [TEST, 'may report only for the node and the incarnation that signed it'],
  },
  {
    name: 'replayed-request',
    rule: 'transport: replay',
    guard: 'a nonce is good once',
    edit: remove(),
    why: 'a recorded request is heard again',
    check: [TEST, 'is accepted once, also after a later one'],
  },
  {
    name: 'replayed-request/used',
    rule: 'transport: replay',
    guard: 'it is remembered which nonce was used',
    edit: remove(),
    why: 'a recorded release is said again after the next grant',
    check: [TEST, 'is accepted once, also after a later one'],
  },
  {
    name: 'replayed-request/floor',
    rule: 'transport: replay',
    guard: 'what lies below the nonces that are remembered is stale',
    edit: remove('operand 1'),
    why: 'a request recorded long ago is heard once its nonce is forgotten',
    check: [TEST, 'is stale if it is older than those that are remembered'],
  },
  {
    name: 'replayed-request/instance',
    rule: 'transport: replay',
    guard: 'a nonce is good only with the instance that gave it out',
    edit: remove('condition > operand 1'),
    why: 'what was recorded before a restart is heard after it',
    check: [TEST, 'is accepted only by the instance that gave it out'],
  },
];
