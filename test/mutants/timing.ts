/** The timing inequalities that make a lease safe, and the rejection of timings that violate them. */
import type { Mutant } from './mutant.ts';
import { force, keep, set } from './source/edits.ts';

const TEST = 'schemas/timing.test.ts';

export const TIMING: readonly Mutant[] = [
  {
    name: 'takeover-length',
    rule: 'I3',
    edit: keep('argument 1', 'left > left > left'),
    why: 'the next owner starts a moment before the lease has ended',
    check: [TEST, 'I3: no other node starts before the lease has ended, however much the clocks differ'],
  },
  {
    name: 'takeover-length/rate',
    rule: 'I3, I4',
    guard: 'T_C and T_P allow for clocks that run at different rates',
    edit: keep('argument 1 > left', 'left > left'),
    why: 'the next owner starts a moment before the lease has ended on a clock that runs slow',
    check: [TEST, 'I3: no other node starts before the lease has ended, however much the clocks differ'],
  },
  {
    name: 'takeover-length/rate-error',
    rule: 'I3, I4',
    guard: 'each clock may drift by one part in a thousand',
    edit: set('value', '1e-5'),
    why: 'a clock that chronyd slews ends a lease early',
    check: [TEST, 'I3: no other node starts before the lease has ended, however much the clocks differ'],
  },
  {
    name: 'fuse-margin',
    rule: 'O4, I2',
    edit: keep('value', 'left > left'),
    why: 'the guard acts when the next owner has started already',
    check: [TEST, 'I2: fencing completes by the deadline, and begins only after the agent’s time to stop'],
  },
  {
    name: 'start-valid/reserve',
    rule: 'I6',
    guard: 'a start requires a remaining lease time of S + W + δ',
    edit: keep('value', 'left > operand 2'),
    why: 'a group starts when it should already be stopping, with no time left to stop',
    check: [TEST, 'I6: a started resource can still be stopped in time'],
  },
  {
    name: 'timing-refused',
    rule: 'I1',
    guard: 'a lease that does not outlast its lost renewals is refused',
    edit: force(false),
    why: 'one lost renewal stops the services',
    check: [TEST, 'I1: a lease too short for lost renewals is refused, with the sum'],
  },
  {
    name: 'timing-refused/fuse',
    rule: 'I2',
    guard: 'a stop budget that the guard does not fit into is refused',
    edit: force(false),
    why: 'the guard acts before the agent has begun to stop',
    check: [TEST, 'I2: a stop budget too short for fencing is refused, with the sum'],
  },
];
