/** Groups that run everywhere, without a lease: which nodes may still run them, and which has the rollout slot. */
import type { Mutant } from './mutant.ts';
import { force, remove, set } from './source/edits.ts';

const TEST = 'worker/decide/instances/everywhere.test.ts';

export const EVERYWHERE: readonly Mutant[] = [
  {
    name: 'everywhere/former-nodes',
    rule: 'C8',
    guard: 'a group that ran everywhere is granted when every node has stopped it',
    edit: force(false),
    why: 'an exclusive resource starts while a lost node still runs it',
    check: [TEST, 'a group that ran everywhere gets an owner when every node has stopped it'],
  },
  {
    name: 'everywhere/keys',
    rule: 'C8',
    guard: 'a resource that leaves an everywhere group starts elsewhere only when every node has released it',
    edit: remove('body > body'),
    why: 'a unit runs on two nodes',
    check: [TEST, 'a unit that leaves it for a group with one owner starts there when every node has released it'],
  },
  {
    name: 'everywhere/silent-turn',
    rule: 'C8',
    guard: 'a node that loses contact keeps its rollout slot',
    edit: set('condition', '$() || isGone($(receiver > receiver), turn.node, now)'),
    why: 'a change that breaks one node after the other ends the service',
    check: [TEST, 'skips a node that was already lost, and waits for one that is lost in its rollout slot'],
  },
];
