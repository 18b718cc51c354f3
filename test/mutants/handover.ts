/** A guard that takes over from the one that runs, after an upgrade. */
import type { Mutant } from './mutant.ts';
import { set } from './source/edits.ts';

const TEST = 'node-agent/guard/handover.test.ts';

export const HANDED_OVER: readonly Mutant[] = [
  {
    name: 'handover/nobody-else',
    rule: 'O4',
    guard: 'a guard that is replaced takes changes from nobody but its successor',
    edit: set('argument 1', '"reset"'),
    why: 'an agent extends a lease that the new guard ends by the instant before, or takes its guard for lost',
    check: [TEST, 'passes on a pause whose lease has run out, and what the state does not say'],
  },
  {
    name: 'handover/fired',
    rule: 'O4',
    guard: 'a guard that takes something away is not replaced',
    edit: set('then', 'return;'),
    why: 'nobody goes on with what is still held',
    check: [TEST, 'leaves another build alone, with a reason, where a group has fired or is about to'],
  },
  {
    name: 'handover/whole',
    rule: 'O4',
    guard: 'a new guard knows also what the state does not say',
    edit: set('value', '"end"'),
    why: 'a group that only a reset ends is swept, and what the guard cannot see runs on',
    check: [TEST, 'passes on a pause whose lease has run out, and what the state does not say'],
  },
  {
    name: 'handover/watchdog',
    rule: 'O4',
    guard: 'the watchdog passes to the new guard without being closed',
    edit: set('else > condition', 'false'),
    why: 'the machine is reset by an upgrade, or no longer by a guard that hangs',
    check: ['node-agent/guard/reset.test.ts', 'passes to a guard that takes over, petted and never closed'],
  },
];
