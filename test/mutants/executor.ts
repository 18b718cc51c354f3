/** The node that executes a fence order. */
import type { Mutant } from './mutant.ts';
import { force, remove, set } from './source/edits.ts';

const ORDERS_TEST = 'node-agent/power/orders.test.ts';

export const EXECUTOR: readonly Mutant[] = [
  {
    name: 'order-expiry',
    rule: 'F2',
    guard: 'an order is checked for expiry before each `off`',
    edit: remove(),
    why: 'an agent that was suspended executes an expired order',
    check: [ORDERS_TEST, 'an order expires even if its timer is late'],
  },
  {
    name: 'order-expiry/timer',
    rule: 'F2',
    guard: 'the fence agent is killed when its order expires',
    edit: remove(),
    why: 'a slow fence agent switches off a node that has returned',
    check: [ORDERS_TEST, 'expiry aborts an order during status or off, and a renewal does not revive it'],
  },
  {
    name: 'order-send-time',
    rule: 'F2',
    guard: 'an order is valid from the sending of the report',
    edit: set('value > left', 'clock.bootMs()'),
    why: 'a delayed reply starts an order that has ended',
    check: [ORDERS_TEST, 'overtaken and expired replies neither start nor withdraw an order'],
  },
  {
    name: 'executor-contact',
    rule: 'F2',
    guard: 'contact with the target aborts the order',
    edit: remove(),
    why: 'an owner that runs on promises is switched off',
    check: [ORDERS_TEST, 'contact aborts an order during status or off, and a renewal does not revive it'],
  },
  {
    name: 'contact-after-start',
    rule: 'F2',
    guard: 'a new agent assumes contact until it has listened for L',
    edit: set('value > operand 2', '-Infinity'),
    why: 'a restarted voter switches off a healthy owner',
    check: ['node-agent/peers/lan.test.ts', 'contact is assumed until the agent has listened long enough'],
  },
  {
    name: 'status-after-order',
    rule: 'F2',
    guard: 'the status is read after the order has arrived',
    edit: set('value', "{ state: 'off' }"),
    why: 'a running node is proven off by a state that was not read for the order',
    check: [ORDERS_TEST, 'an earlier probe that read off is no proof'],
  },
  {
    name: 'read-back/power',
    rule: 'F2',
    guard: 'all devices are read after the last `off`',
    edit: set('value', "{ state: 'off' }"),
    why: 'a node with one powered supply is proven off',
    check: [ORDERS_TEST, 'a supply that is on again at the read-back fails the order'],
  },
  {
    name: 'saved-guest',
    rule: 'F2',
    guard: 'a guest that was off already is no proof',
    edit: force(true),
    why: 'a saved guest resumes with its lease',
    check: [ORDERS_TEST, 'a guest that is already off counts only if it cannot have been saved'],
  },
];
