/** Groups that run everywhere, without a lease: who may still have something of them, and whose turn it is to change them. */
import type { Mutant } from './mutant.ts';

const TEST = 'worker/decide/instances/everywhere.test.ts';

export const EVERYWHERE: readonly Mutant[] = [
  {
    name: 'everywhere/former-nodes',
    rule: 'C8',
    guard: 'a group that ran everywhere is granted when every node has stopped it',
    file: 'worker/decide/placement/strays.ts',
    find: '  if (former !== undefined) return former;',
    replace: '  if (former !== undefined && now < 0) return former;',
    why: 'what may run on one node alone starts beside a lost node that still has it',
    check: [TEST, 'a group that ran everywhere gets an owner when every node has stopped it'],
  },
  {
    name: 'everywhere/things',
    rule: 'C8',
    guard: 'what leaves such a group starts elsewhere when every node has let go of it',
    file: 'worker/decide/leases/things.ts',
    find: '        left.set(thing, { thing, group: group.name, owner, unleased: true });',
    replace: '        if (now < 0) left.set(thing, { thing, group: group.name, owner, unleased: true });',
    why: 'a unit runs on two nodes',
    check: [TEST, 'a unit that leaves it for a group with one owner starts there when every node has let go of it'],
  },
  {
    name: 'everywhere/silent-turn',
    rule: 'C8',
    guard: 'a node that falls silent in its turn keeps it',
    file: 'worker/decide/reconcile/turns.ts',
    find: '  if (state.durable.restored !== null) return true;\n',
    replace: '  if (state.durable.restored !== null || isGone(state, turn.node, now)) return true;\n',
    why: 'a change that breaks one node after the other ends the service',
    check: [TEST, 'goes on without a node that was lost before, and waits for one that is lost in its turn'],
  },
];
