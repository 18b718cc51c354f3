/** The handover from the running guard to a new one, after an upgrade. */
import type { Mutant } from './mutant.ts';
import { set } from './source/edits.ts';

const TEST = 'node-agent/guard/handover.test.ts';

export const HANDED_OVER: readonly Mutant[] = [
  {
    name: 'handover/nobody-else',
    rule: 'O4',
    guard: 'a guard that is being replaced accepts changes only from its successor',
    edit: set('argument 1', '"reset"'),
    why: 'an agent extends a lease that the new guard ends at the old time, or considers its guard lost',
    check: [TEST, 'inherits a pause past its lease’s deadline, and details that `state` omits'],
  },
  {
    name: 'handover/fired',
    rule: 'O4',
    guard: 'a guard that is removing resources is not replaced',
    edit: set('then', 'return;'),
    why: 'the remaining resources are never removed',
    check: [TEST, 'refuses to replace another build, with a reason, if a group has fired or is about to'],
  },
  {
    name: 'handover/whole',
    rule: 'O4',
    guard: 'the handover includes the data that the guard’s state report omits',
    edit: set('value', '"end"'),
    why: 'a group that only a reset ends is swept, and resources invisible to the guard keep running',
    check: [TEST, 'inherits a pause past its lease’s deadline, and details that `state` omits'],
  },
  {
    name: 'handover/watchdog',
    rule: 'O4',
    guard: 'the watchdog passes to the new guard without being closed',
    edit: set('else > condition', 'false'),
    why: 'the machine is reset by an upgrade, or no longer by a guard that hangs',
    check: ['node-agent/guard/reset.test.ts', 'hands the watchdog to a replacement guard, petted and never closed'],
  },
];
