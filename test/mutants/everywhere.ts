/** Groups that run everywhere, without a lease: who may still have something of them, and whose turn it is to change them. */
import type { Mutant } from './mutant.ts';
import { force, remove, set } from './source/edits.ts';

const TEST = 'worker/decide/instances/everywhere.test.ts';

export const EVERYWHERE: readonly Mutant[] = [
  {
    name: 'everywhere/former-nodes',
    rule: 'C8',
    guard: 'a group that ran everywhere is granted when every node has stopped it',
    edit: force(false),
    why: 'what may run on one node alone starts beside a lost node that still has it',
    check: [TEST, 'a group that ran everywhere gets an owner when every node has stopped it'],
  },
  {
    name: 'everywhere/things',
    rule: 'C8',
    guard: 'what leaves such a group starts elsewhere when every node has let go of it',
    edit: remove('body > body'),
    why: 'a unit runs on two nodes',
    check: [TEST, 'a unit that leaves it for a group with one owner starts there when every node has let go of it'],
  },
  {
    name: 'everywhere/silent-turn',
    rule: 'C8',
    guard: 'a node that falls silent in its turn keeps it',
    edit: set('condition', '$() || isGone($(receiver > receiver), turn.node, now)'),
    why: 'a change that breaks one node after the other ends the service',
    check: [TEST, 'goes on without a node that was lost before, and waits for one that is lost in its turn'],
  },
];
