/** The coordinator's shell: which replies wait for a write, and how nodes are authenticated. */
import type { Mutant } from './mutant.ts';
import { force, move, remove, set } from './source/edits.ts';

const TEST = 'worker/cluster/engine-guards.test.ts';
const STALL = ['test/sim/stall.test.ts', 'a stall on Cloudflare is reported, and no healthy node is lost'] as const;

export const ENGINE: readonly Mutant[] = [
  {
    name: 'output-gate',
    rule: 'C',
    guard: 'a reply that grants or extends a lease is sent only after its durable write',
    edit: move(2),
    why: 'a grant is forgotten, and another node is granted the group',
    check: [TEST, 'that grants leaves after the write that it depends on'],
  },
  {
    name: 'one-instance',
    rule: 'C5',
    guard: 'every renewal requires a write, which a replaced instance cannot make',
    edit: set('argument 2', 'false'),
    why: 'an instance that was replaced keeps an owner alive whose epoch is over',
    check: [TEST, 'to a renewal that changes nothing durable depends on a write too'],
  },
  {
    name: 'one-instance/failed-write',
    rule: 'C5',
    guard: 'an instance whose write failed ends, and the next one reads what is on disk',
    edit: remove(),
    why: 'later decisions build on one that may not be on disk',
    check: [TEST, 'does not leave when the write fails, and the instance ends'],
  },
  {
    name: 'clock-late/noticed',
    rule: 'clock',
    guard: 'if a tick is long overdue, the decisions learn of the delay before the next event',
    edit: force(false),
    why: 'a coordinator that was stalled considers every owner silent',
    check: [TEST, 'a late tick is decided before any other event'],
  },
  {
    name: 'clock-clamped',
    rule: 'clock',
    guard: 'on Cloudflare, a timer’s callback runs in a later event',
    edit: set('', 'timer.act();'),
    why: 'a late tick appears punctual, and reports healthy nodes as lost',
    check: STALL,
  },
  {
    name: 'clock-clamped/overdue',
    rule: 'clock',
    guard: 'on Cloudflare, overdue timers are removed before the clock is read',
    edit: force(true),
    why: 'a wait begins in the past, and ends too early',
    check: STALL,
  },
  {
    name: 'signature',
    rule: 'transport: authenticity',
    guard: 'an agent’s request is accepted only if its node has signed all of it',
    edit: remove('condition > operand 1'),
    why: 'whoever reaches the coordinator releases and renews in the name of every node',
    check: [TEST, 'is accepted with its signature, and refused if any part was changed'],
  },
  {
    name: 'signature/report',
    rule: 'transport: authenticity',
    guard: 'a report must name the node and the incarnation that signed it',
    edit: force(false),
    why: 'one member impersonates another',
    check: [TEST, 'may report only for the node and the incarnation that signed it'],
  },
  {
    name: 'replayed-request',
    rule: 'transport: replay',
    guard: 'a nonce is valid once',
    edit: remove(),
    why: 'a recorded request can be replayed',
    check: [TEST, 'is accepted once, also after a later one'],
  },
  {
    name: 'replayed-request/used',
    rule: 'transport: replay',
    guard: 'used nonces are remembered',
    edit: remove(),
    why: 'a recorded release is replayed after the next grant',
    check: [TEST, 'is accepted once, also after a later one'],
  },
  {
    name: 'replayed-request/floor',
    rule: 'transport: replay',
    guard: 'a nonce below the remembered window is stale',
    edit: remove('operand 1'),
    why: 'an old request can be replayed once its nonce is forgotten',
    check: [TEST, 'is stale if it is older than those that are remembered'],
  },
  {
    name: 'replayed-request/instance',
    rule: 'transport: replay',
    guard: 'a nonce is valid only with the instance that issued it',
    edit: remove('condition > operand 1'),
    why: 'a request recorded before a restart can be replayed after it',
    check: [TEST, 'is accepted only by the instance that gave it out'],
  },
];
