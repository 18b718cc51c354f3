/** The `needs` of a group: where it starts, and when an owner that does not meet them releases it. */
import type { Mutant } from './mutant.ts';
import { force, remove, set } from './source/edits.ts';

const TEST = 'worker/decide/placement/needs.test.ts';

export const NEEDED: readonly Mutant[] = [
  {
    name: 'needs/start',
    rule: 'needs',
    guard: 'a group starts only on a node that meets its needs',
    edit: force(false),
    why: 'an address goes to a node whose haproxy is dead',
    check: [TEST, 'the group starts on the first node that meets them'],
  },
  {
    name: 'needs/document',
    rule: 'needs',
    guard: 'a needs status reported under an earlier document does not count',
    edit: remove('condition > operand 2'),
    why: 'a node is assumed to meet needs that it has never probed',
    check: [TEST, 'a status reported for an earlier document is ignored: the needs may have differed'],
  },
  {
    name: 'needs/hold-down',
    rule: 'needs',
    guard: 'the time for which a node must have met the needs doubles with each move',
    edit: set('argument 1 > right > left', '1'),
    why: 'a condition that flaps on two nodes moves the group back and forth',
    check: [TEST, 'needs that flap on all nodes do not bounce the group'],
  },
  {
    name: 'needs/doubt',
    rule: 'needs',
    guard: 'a node whose last probe failed does not preempt an owner',
    edit: remove('condition > operand 4'),
    why: 'when both have lost their gateway, the group is moved for nothing',
    check: [TEST, 'a node whose last probe failed does not replace the owner: both may have lost the same gateway'],
  },
  {
    name: 'needs/repairs',
    rule: 'needs',
    guard: 'an owner whose last probe succeeded keeps the group',
    edit: remove('condition > operand 2'),
    why: 'when the gateway of all nodes is back, the group is moved for nothing',
    check: [TEST, 'an owner whose last probe passed keeps the group, even if another node recovered sooner'],
  },
  {
    name: 'needs/taken-back',
    rule: 'needs',
    guard: 'an owner that has yielded takes the group back if no node meets the needs any more',
    edit: remove(),
    why: 'a group that was up stays down',
    check: [TEST, 'the last owner takes the group back if the successor fails during the move'],
  },
];
