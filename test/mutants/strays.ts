/** What runs without a lease: whose it may be, who takes a group first, and what is stopped. */
import type { Mutant } from './mutant.ts';
import { force, remove, set } from './source/edits.ts';

const STRAYS_TEST = 'node-agent/leases/keeper/strays.test.ts';
const RUN_TEST = 'node-agent/groups/runner/stray.test.ts';
const FIRST_TEST = 'worker/decide/placement/first-owner.test.ts';

export const UNLEASED: readonly Mutant[] = [
  {
    name: 'unleased/left-over',
    rule: 'P3',
    guard: 'what runs without a lease is stopped, but for what is known to be nobody’s',
    edit: set('value', "'unheard'"),
    why: 'a new incarnation leaves running what the one before had under a lease, while another node has the group',
    check: [STRAYS_TEST, 'before the coordinator has spoken it is left alone unless an earlier lease may have left it'],
  },
  {
    name: 'unleased/owned',
    rule: 'P2',
    guard: 'what runs without a lease is stopped where somebody else has the group, unless hands are off',
    edit: set('value', "'unmanaged'"),
    why: 'what a person or a package starts runs on two nodes for good',
    check: [STRAYS_TEST, 'by what the coordinator says of the group'],
  },
  {
    name: 'unleased/harm',
    rule: 'P2',
    guard: 'where two copies damage data, the second is stopped by force at once',
    edit: remove('operand 2'),
    why: 'two nodes write to one disk for as long as a service takes to stop',
    check: [RUN_TEST, 'is stopped by force at once, all of it, where two copies damage data'],
  },
  {
    name: 'unleased/wanted',
    rule: 'P2',
    guard: 'a look at what is down ends with the next lease',
    edit: set('condition', "$(operand 2) && $(operand 3) && is !== 'starting'"),
    why: 'a look that was under way when the lease came takes what it starts for a second copy',
    check: [RUN_TEST, 'a look that ends when the group is wanted here says nothing'],
  },
  {
    name: 'first-owner/looked',
    rule: 'C2',
    guard: 'the first grant of a group waits until its nodes have looked whether it runs there',
    edit: force(true),
    why: 'a group starts beside the service that it is to take over, which is then stopped',
    check: [FIRST_TEST, 'waits until every living node has looked, and then goes by the `on` list'],
  },
  {
    name: 'first-owner/runs',
    rule: 'C2',
    guard: 'a group that never had an owner goes to a node where it runs',
    edit: set('property weight > value', '0'),
    why: 'a service that people use is stopped on its node and started on another, without its data',
    check: [FIRST_TEST, 'goes to the node where the group runs already'],
  },
  {
    name: 'first-owner/refused',
    rule: 'C2',
    guard: 'a group that runs only where it may not be taken over is granted to nobody',
    edit: remove('argument 1 > operand 2'),
    why: 'the group starts empty on one node, and the service with its data is stopped on another that refuses the group',
    check: [FIRST_TEST, 'is granted to nobody, and the reason says what to do'],
  },
  {
    name: 'first-owner/own',
    rule: 'C2',
    guard: 'a node knows its own first grant from another node’s',
    edit: remove(),
    why: 'a node whose first grant is late takes it for another’s, and stops what it was to take over',
    check: [FIRST_TEST, 'is told as the first until it is confirmed'],
  },
];
