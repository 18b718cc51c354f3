/**
 * Orphans, which run without a lease: when they are adopted, which node gets their group, and when they are stopped.
 */
import type { Mutant } from './mutant.ts';
import { force, remove, set } from './source/edits.ts';

const ORPHANS_TEST = 'node-agent/leases/keeper/orphans.test.ts';
const RUN_TEST = 'node-agent/groups/runner/orphan.test.ts';
const FIRST_TEST = 'worker/decide/placement/first-owner.test.ts';

export const UNLEASED: readonly Mutant[] = [
  {
    name: 'unleased/left-over',
    rule: 'P3',
    guard: 'an orphan is stopped unless its group is known to have no owner',
    edit: set('value', "'no-reply'"),
    why: 'a new incarnation leaves its predecessor’s resources running while another node owns the group',
    check: [ORPHANS_TEST, 'before the first reply an orphan is left running, unless it may stem from an earlier lease'],
  },
  {
    name: 'unleased/owned',
    rule: 'P2',
    guard: 'an orphan is stopped if another node owns the group, unless the group is unmanaged',
    edit: set('value', "'unmanaged'"),
    why: 'a service that an administrator or a package starts runs on two nodes for good',
    check: [ORPHANS_TEST, 'after a reply the group’s state decides whether an orphan is left running'],
  },
  {
    name: 'unleased/harm',
    rule: 'P2',
    guard: 'an orphan that could corrupt data is stopped by force at once',
    edit: remove('operand 2'),
    why: 'two nodes write to one disk for as long as a service takes to stop',
    check: [RUN_TEST, 'is stopped by force at once if two instances of the group damage data'],
  },
  {
    name: 'unleased/wanted',
    rule: 'P2',
    guard: 'the probe of a stopped group is cancelled by the next lease',
    edit: set('condition', "$(operand 2) && $(operand 3) && is !== 'starting'"),
    why: 'a probe in flight when the lease arrives mistakes the starting resource for an orphan',
    check: [RUN_TEST, 'an idle probe is ignored once the group is to run here'],
  },
  {
    name: 'first-owner/probed',
    rule: 'C2',
    guard: 'the first grant of a group waits until its nodes have probed it',
    edit: force(true),
    why: 'a group starts beside the service that it is to take over, which is then stopped',
    check: [FIRST_TEST, 'waits until every live node has probed, and then follows the `on` list'],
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
    guard: 'a node distinguishes its own first grant from another node’s',
    edit: remove(),
    why: 'a node mistakes its own late first grant for another node’s, and stops the service that it should adopt',
    check: [
      FIRST_TEST,
      'is marked as the first until confirmed, so that the owner does not mistake its lease for another’s',
    ],
  },
];
