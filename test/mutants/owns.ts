/** The conditions for a yes of `holdfast owns`. */
import type { Mutant } from './mutant.ts';
import { force } from './source/edits.ts';

const OWNERSHIP_TEST = 'node-agent/agent/ownership.test.ts';

export const OWNS: readonly Mutant[] = [
  {
    name: 'owns/started',
    rule: 'owns',
    guard: 'a yes needs a fully started group',
    edit: force(false),
    why: 'a job runs before its file system is mounted',
    check: ['node-agent/groups/runner/readiness.test.ts', 'a group is ready only after its last start'],
  },
  {
    name: 'owns/stopping',
    rule: 'owns',
    guard: 'a resource that is stopping is not adopted',
    edit: force(false),
    why: 'a restarted agent says yes while the stop of its predecessor takes the resource down',
    check: ['node-agent/groups/runner/runner.test.ts', 'and is still stopping is stopped and started again'],
  },
  {
    name: 'owns/active',
    rule: 'owns',
    guard: 'a yes needs an active lease',
    edit: force(false),
    why: 'a job starts on a node that is ordered to release the group',
    check: [OWNERSHIP_TEST, 'the yes ends with the order to release'],
  },
  {
    name: 'owns/expiry',
    rule: 'owns, O3',
    guard: 'a yes ends at the time of the forced stop',
    edit: force(false),
    why: 'a resumed machine says yes beside the new owner',
    check: [OWNERSHIP_TEST, 'the yes ends at the time of the forced stop'],
  },
  {
    name: 'owns/guard',
    rule: 'owns',
    guard: 'a yes needs a living guard',
    edit: force(false),
    why: 'the yes outlives its incarnation',
    check: [OWNERSHIP_TEST, 'ownership is unknown without a guard'],
  },
  {
    name: 'owns/send-time',
    rule: 'owns, O1',
    guard: 'the command counts the expiry of a yes from its request',
    edit: force(false),
    why: 'a delayed yes is accepted after a takeover',
    check: ['cli/commands/owns.test.ts', 'owns discards a yes that has expired in transit'],
  },
];
