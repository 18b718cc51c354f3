/** O6: the lease of a paused group, which is not renewed while its owner is cut off. */
import type { Mutant } from './mutant.ts';
import { force, keep, remove, set } from './source/edits.ts';

const AGENT_TEST = 'node-agent/leases/keeper/paused.test.ts';
const COORDINATOR_TEST = 'worker/decide/leases/paused.test.ts';
const GUARD_TEST = 'node-agent/guard/paused.test.ts';

export const PAUSED: readonly Mutant[] = [
  {
    name: 'pause-extension/wait',
    rule: 'O6, C2',
    guard: 'the coordinator waits as long as the owner of a paused group may rely on its lease',
    edit: keep('argument 1', 'argument 1'),
    why: 'the pause is ended while the owner is cut off, and another node starts the group that still runs there',
    check: [COORDINATOR_TEST, 'whose owner is unaware of the end, until its pause extension expires'],
  },
  {
    name: 'pause-extension/named',
    rule: 'O6',
    guard: 'a pause extension is no longer than the request named, and thus than the coordinator has recorded',
    edit: set('value', '$() ?? Infinity'),
    why: 'the owner relies on a pause of which a coordinator that restarts knows nothing',
    check: [
      AGENT_TEST,
      'is extended only after a request has named the length, and no longer than the coordinator allows',
    ],
  },
  {
    name: 'pause-extension/late',
    rule: 'O6, O1',
    guard: 'a stale reply does not end a pause',
    edit: force(false),
    why: 'the link comes back, and a reply that leaves no lease time stops the group',
    check: [AGENT_TEST, 'continues when a recovered link delivers an old reply'],
  },
  {
    name: 'pause-extension/named-on',
    rule: 'O6',
    guard: 'the owner reports the pause extension until its guard has dropped it',
    edit: keep('argument 1 > left', 'argument 1'),
    why: 'the agent dies, its guard leaves the group alone for another hour, and another node starts it',
    check: [AGENT_TEST, 'expires as usual after the pause, but reports its extension until the guard confirms the end'],
  },
  {
    name: 'pause-extension/named-later',
    rule: 'O6',
    guard: 'a pause extension is no longer than any later request has named',
    edit: remove('element 2'),
    why: 'the owner relies on a pause extension that its next report has ended or shortened',
    check: [AGENT_TEST, 'is limited by a later request’s shorter extension, despite a late reply'],
  },
  {
    name: 'pause-extension/overtaken',
    rule: 'O6, O1',
    guard: 'a reply that arrives after the end of a pause does not resume the pause',
    edit: remove('condition > operand 2 > operand 1'),
    why: 'the owner relies on a pause that the coordinator knows to be over',
    check: [AGENT_TEST, 'is not extended again by a reply that the end of the pause has overtaken'],
  },
  {
    name: 'pause-extension/overtaken-report',
    rule: 'O6',
    guard: 'a reordered report does not shorten a pause extension',
    edit: remove('value > condition > operand 2'),
    why: 'the owner relies on a pause that the coordinator has forgotten',
    check: [COORDINATOR_TEST, 'is not shortened by a report that was overtaken, and lengthened by it'],
  },
  {
    name: 'pause-extension/new-machine',
    rule: 'O6',
    guard: 'a restart proves that a lease is over only if the machine has seen its epoch',
    edit: set('else', 'true'),
    why: 'a clone under the owner’s name frees a group that the owner still runs',
    check: [COORDINATOR_TEST, 'on the report of a machine with the same name that has never seen the epoch'],
  },
  {
    name: 'pause-extension/lost',
    rule: 'O6',
    guard: 'a reordered report does not prove that a lease is lost',
    edit: remove('then > operand 1'),
    why: 'a late report from before the grant frees a group that its cut-off owner still runs',
    check: [
      COORDINATOR_TEST,
      'but as soon as an ordinary lease ends, when its owner has lost it and cannot release it',
    ],
  },
  {
    name: 'pause-extension/new-incarnation',
    rule: 'O6, C2',
    guard: 'a restarted machine gets one ordinary lease time to report the resources that still run there',
    edit: remove('property lease > property suspectSince'),
    why: 'the guard is killed while the agent is stopped, and another node starts the group that still runs there',
    check: [COORDINATOR_TEST, 'but not before that machine has had time to report its orphans'],
  },
  {
    name: 'pause-extension/restored',
    rule: 'O6, C7',
    guard: 'a longer pause that an owner relies on raises the generation of the data',
    edit: remove(),
    why: 'with a snapshot from before the pause, another node starts a group that its cut-off owner still runs',
    check: [COORDINATOR_TEST, 'by data that was saved before the pause'],
  },
  {
    name: 'pause-extension/epoch',
    rule: 'O6',
    guard: 'a pause of an earlier epoch does not cover a later one',
    edit: keep('value', 'value'),
    why: 'the guard leaves a lease alone that nobody has paused',
    check: [GUARD_TEST, 'drops the pause when the epoch changes'],
  },
];
