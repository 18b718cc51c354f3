/** DRBD on a node: the guard's demotion, and the fence-peer handler that lets a frozen Primary resume. */
import type { Mutant } from './mutant.ts';
import { keep, remove, set } from './source/edits.ts';

const TEST = 'node-agent/guard/drbd.test.ts';
const HANDLER_TEST = 'node-agent/drbd-handler/handler.test.ts';
const NEITHER = 'keeps the holding and the group while the role is Primary or unknown';
const IN_ORDER = 'demotes DRBD 9 when nobody uses the device any more, and by force when the lease is over';

export const DRBD_ROLE: readonly Mutant[] = [
  {
    name: 'fuse/demotes',
    rule: 'O4, 0016',
    guard: 'firing demotes DRBD',
    edit: set('then > argument 1', 'PROBE'),
    why: 'DRBD refuses the next owner, or the old one writes once more',
    check: [TEST, 'demotes every volume when the lease of a stopped agent expires, and verifies the role'],
  },
  {
    name: 'fuse/demotes-last',
    rule: '0016',
    guard: 'DRBD is demoted when its users are gone: a file system that is being unmounted still writes',
    edit: remove('operand 1'),
    why: 'writes that were acknowledged within the lease are not flushed',
    check: [TEST, IN_ORDER],
  },
  {
    name: 'fuse/demotes-by-force',
    rule: '0016',
    guard: 'when the lease is over DRBD is demoted whoever uses it',
    edit: set('value', 'false'),
    why: 'a process that hangs over a frozen disk keeps the node Primary',
    check: [TEST, IN_ORDER],
  },
  {
    name: 'fuse/demotes-9',
    rule: 'O4, 0016',
    guard: 'requests to DRBD use the version that its module reports',
    edit: set('value', '1'),
    why: 'DRBD 9 refuses to be demoted, by force as well',
    check: [TEST, 'demotes all volumes of DRBD 9 by resource name'],
  },
  {
    name: 'fuse/role-reported',
    rule: 'O4, 0016',
    guard: 'the guard knows of the role before DRBD is promoted',
    edit: remove('argument 1 > element 1'),
    why: 'the guard does not demote a resource that it does not know',
    check: ['node-agent/resources/drbd/drbd.test.ts', 'makes the Primary role exclusive, by the name of the resource'],
  },
  {
    name: 'disarm-first/role',
    rule: '0005, 0016',
    guard: 'the guard forgets a group only when its DRBD resources are not Primary any more',
    edit: set('then > value', 'false'),
    why: 'a lease is released by a node that is still Primary',
    check: [TEST, NEITHER],
  },
  {
    name: 'disarm-first/role-unreported',
    rule: '0005, 0016',
    guard: 'a resource that reports no role counts as Primary',
    edit: set('value', '0'),
    why: 'a module of another version is assumed to have no Primary',
    check: [TEST, NEITHER],
  },
  {
    name: 'disarm-first/role-unanswered',
    rule: '0005, 0016',
    guard: 'a module that does not reply counts as Primary',
    edit: set('then > argument 1', 'ANSWER_GONE'),
    why: 'the guard forgets a role of which it knows nothing',
    check: [TEST, NEITHER],
  },
  {
    name: 'disarm-first/role-unnamed',
    rule: '0005, 0016',
    guard: 'a loaded module without such messages counts as Primary',
    edit: remove('condition > operand 2'),
    why: 'a later DRBD is believed to have no Primary',
    check: [TEST, NEITHER],
  },
  {
    name: 'fuse/role-read-back',
    rule: 'O4, 0016',
    guard: 'a demotion counts only when the role confirms it',
    edit: remove('condition > operand 2'),
    why: 'DRBD refuses, and the guard reports that nothing is held',
    check: [TEST, IN_ORDER],
  },
  {
    name: 'fuse/role-since',
    rule: 'O4, 0016',
    guard: 'a probe from before the lease ended does not count',
    edit: remove('operand 4'),
    why: 'a resource promoted after the last probe is reported as demoted',
    check: [TEST, 'ignores a probe result from before it fired'],
  },
  {
    name: 'fuse/role-lateness',
    rule: 'I2, 0016',
    guard: 'the guard waits for no probe when it has to fire for a group',
    edit: set('argument 2', '$() + PROBE_TIMEOUT_MS'),
    why: 'every other group fires late, or never',
    check: [TEST, 'does not wait for a module that hangs: another group fires in time'],
  },
  {
    name: 'fuse/role-lateness-once',
    rule: 'I2, 0016',
    guard: 'the guard waits once for a module that hangs, not for each resource',
    edit: remove('condition > operand 2'),
    why: 'the guard is unresponsive for one timeout per resource',
    check: [TEST, 'waits once for a module that hangs, not for each resource'],
  },
  {
    name: 'fence-peer/understood',
    rule: '0016',
    guard: 'the handler treats a reply that it cannot parse as a refusal',
    edit: keep('value', 'operand 3'),
    why: 'a Primary resumes on a truncated reply',
    check: [HANDLER_TEST, 'an invalid reply grants no permission'],
  },
  {
    name: 'fence-peer/patience',
    rule: '0016',
    guard: 'a handler that gets no reply permits nothing',
    edit: set('value', 'PEER_IS_OUTDATED'),
    why: 'an isolated Primary keeps writing while its peer is promoted',
    check: [HANDLER_TEST, 'times out soon for a promotion, and later if no agent names the waiting operation'],
  },
  {
    name: 'fence-peer/in-its-place',
    rule: '0016',
    guard: 'frozen writes without a waiting handler resume only on the verdict that a handler would get',
    edit: remove('condition > operand 1'),
    why: 'an isolated Primary keeps writing while its peer is promoted',
    check: [
      'node-agent/groups/drbd-thaw.test.ts',
      'frozen writes without a handler resume on the same verdict as with a handler',
    ],
  },
];
