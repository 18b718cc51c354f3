/**
 * The constraints that depend on planned placement: `givesWay`, `near`, an optional `after`, and `after` of a group
 * that runs everywhere.
 */
import type { Mutant } from './mutant.ts';
import { remove, set } from './source/edits.ts';

const PLACEMENT = 'worker/decide/placement';
const YIELD_TEST = `${PLACEMENT}/rules-gives-way.test.ts`;
const NEAR_TEST = `${PLACEMENT}/rules-near.test.ts`;
const ORDER_TEST = `${PLACEMENT}/rules-order.test.ts`;

export const BETWEEN_GROUPS: readonly Mutant[] = [
  {
    name: 'gives-way/released-first',
    rule: 'apart',
    guard: 'a node is granted a group only after the yielding group has left it',
    edit: remove(),
    and: set('then', '[]'),
    why: 'two groups that are kept apart share a node while one of them stops',
    check: [YIELD_TEST, 'the named group is not granted the node before the other has released it'],
  },
  {
    name: 'gives-way/due',
    rule: 'apart',
    guard: 'a group yields only to a group that can start at once',
    edit: set('value', 'true'),
    why: 'a service is stopped for a group that may never start',
    check: [YIELD_TEST, 'nothing is stopped until the `after` groups of the named group are up'],
  },
  {
    name: 'gives-way/retries',
    rule: 'apart',
    guard: 'no group yields for a retry on a node where the start has failed',
    edit: remove('operand 2'),
    why: 'a broken group takes a healthy one down again and again',
    check: [YIELD_TEST, 'after a start that failed there the other group returns'],
  },
  {
    name: 'near/up-first',
    rule: 'near',
    guard: 'a group fails back for `near` only when the other group is up',
    edit: remove('condition > operand 2'),
    why: 'a replica leaves before the group that starts beside it has read its data',
    check: [NEAR_TEST, 'with `failback` it leaves the other group’s node only when that is up there'],
  },
  {
    name: 'everywhere-after/runs-on',
    rule: 'after',
    guard: 'an instance that has to wait is paused, and never ordered to stop',
    edit: set('then', "'stop'"),
    why: 'a coordinator that has just started stops every instance while the other group is down',
    check: [ORDER_TEST, 'delays the start of an instance, and never stops a running one'],
  },
];
