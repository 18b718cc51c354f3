/** The maintenance slot. */
import type { Mutant } from './mutant.ts';
import { force, set } from './source/edits.ts';

const PHASES = 'worker/decide/operations/slot.test.ts';
const CONDITIONS = 'worker/decide/status/slot.test.ts';

export const SLOT: readonly Mutant[] = [
  {
    name: 'slot/one-holder',
    rule: 'slot',
    guard: 'one node at a time has the slot',
    edit: force(false),
    why: 'an update that breaks one node reaches the next',
    check: [PHASES, 'a slot that is not returned becomes overdue'],
  },
  {
    name: 'slot/forecast',
    rule: 'slot',
    guard: 'the slot is refused if the forecast of the drain leaves a group down',
    edit: force(true),
    why: 'the last node of a group reboots',
    check: [PHASES, 'the slot is refused if a group would have no node'],
  },
  {
    name: 'slot/new-boot',
    rule: 'slot',
    guard: 'a rebooting node is back only with a new boot id',
    edit: set('value', 'false'),
    why: 'groups return to a node that is about to reboot',
    check: [PHASES, 'the slot drains its node, and ends when'],
  },
  {
    name: 'slot/keeps-drain',
    rule: 'slot',
    guard: 'the slot ends only its own drain',
    edit: force(false),
    why: 'a group starts on a node that an operator works on',
    check: [PHASES, 'the slot does not undo an operator'],
  },
  {
    name: 'slot/undo',
    rule: 'slot',
    guard: 'the drain is undone if a group does not start elsewhere',
    edit: force(false),
    why: 'a group stays down beside a healthy node',
    check: [PHASES, 'the drain is undone if a group does not start elsewhere'],
  },
  {
    name: 'slot/reported',
    rule: 'slot',
    guard: 'the work begins only after a report from every node',
    edit: force(false),
    why: 'a node is rebooted although the owner of its groups has died',
    check: [PHASES, 'the work does not begin if an owner has died unnoticed'],
  },
  {
    name: 'slot/replica',
    rule: 'slot',
    guard: 'the remaining replicas must be able to take writes',
    edit: force(false),
    why: 'commits block while the last synchronous standby reboots',
    check: [CONDITIONS, 'neither a synchronous primary nor its last standby may leave'],
  },
  {
    name: 'slot/in-sync',
    rule: 'slot',
    guard: 'the slot ends only when the node’s instances replicate',
    edit: force(false),
    why: 'a roll continues after an update has broken replication',
    check: [CONDITIONS, 'a standby that runs but does not replicate is not ready'],
  },
];
