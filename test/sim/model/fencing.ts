/**
 * Power fencing (F1–F5): the coordinator's orders, the executor's fence agent, and the device.
 *
 * Each order has a slot, which stands for its id and is reused once no message or command refers to it. The executor may
 * stall at any step and the coordinator may withdraw at any time, which covers lost orders, aborts and failures.
 */
import { powerOff, recordProof } from './faults.ts';
import { AGENT, NONE, ORDER, RUN } from './layout.ts';
import type { Machine, Rule } from './machine.ts';
import { moveOf } from './moves.ts';
import { closeOrder, executorOf, noteAlive, targetOf } from './orders.ts';

const ORDERS = moveOf('orders fencing');
const WITHDRAWS = moveOf('withdraws the order');
const RECEIVES_REPORT = moveOf('receives a report of the target');
const RECEIVES_CONTACT = moveOf('receives a contact');
const RECEIVES_RESULT = moveOf('receives the fence result');
const READS_STATUS = moveOf('reads the power status');
const SKIPS_READ_BACK = moveOf('skips the read-back');
const SENDS_OFF = moveOf('sends off');
const SWITCHED_OFF = moveOf('is switched off');

export const fencing: Rule = (m) => {
  if (!m.fences) return;
  if (mayOrder(m)) orderFencing(m);
  for (const order of m.at.orders) {
    if (m.get(order + ORDER.target) === 0) continue;
    if (m.get(order + ORDER.open) !== 0) {
      withdraw(m, order);
      receiveResult(m, order);
      if (m.get(order + ORDER.evenIfAlive) === 0) receiveReports(m, order);
    }
    if (m.runs(executorOf(m.from, order))) runFenceAgent(m, order);
    if (m.get(order + ORDER.command) !== 0) switchOff(m, order);
  }
};

/** F1. */
function mayOrder(m: Machine): boolean {
  const { at, guards } = m;
  if (guards['order-after-restore'] && m.get(at.restored) > 1) return false;
  return at.orders.every((order) =>
    m.get(order + ORDER.open) !== 0 ? !guards['one-order'] : m.get(order + ORDER.hold) === 0 || !guards['order-gap'],
  );
}

/** F5, without the conditions that only make orders rarer. */
function orderFencing(m: Machine): void {
  const { at } = m;
  const hasOwner = m.get(at.released) === 0 && m.get(at.proven) === 0 && m.get(at.restored) === 0;
  const isLost = m.get(at.wait) === 0 || !m.guards['target-lost'];
  if (m.left('fence') > 0 && hasOwner && isLost) openOrder(m, m.get(at.owner + m.get(at.current)), 'fence');
  if (m.left('node-fence') > 0) for (let node = 0; node < at.nodes; node++) openOrder(m, node, 'node-fence');
}

function openOrder(m: Machine, target: number, fault: 'fence' | 'node-fence'): void {
  const { at } = m;
  const order = at.orders.find((slot) => m.get(slot + ORDER.target) === 0);
  if (order === undefined) throw new Error('the layout has fewer order slots than the budgets allow');
  for (let executor = 0; executor < at.nodes; executor++) {
    if (executor === target) continue;
    m.begin();
    m.spend(fault);
    m.put(order + ORDER.target, 1 << target);
    m.put(order + ORDER.executor, 1 << executor);
    m.put(order + ORDER.open, 1);
    m.put(order + ORDER.evenIfAlive, fault === 'node-fence' ? 1 : 0);
    m.put(order + ORDER.uncovered, m.get(at.agent + target) === AGENT.off ? 1 : 0);
    m.put(order + ORDER.grace, fault === 'fence' && m.get(at.seen) > 0 ? 0 : NONE);
    m.take(ORDERS, executor, target, 0, m.next(order + ORDER.evenIfAlive));
  }
}

function withdraw(m: Machine, order: number): void {
  m.begin();
  closeOrder(m, order, true);
  m.take(WITHDRAWS, targetOf(m.from, order));
}

/** F5: the target reports without renewing, or another node reports contact with it. */
function receiveReports(m: Machine, order: number): void {
  const target = targetOf(m.from, order);
  for (let node = 0; node < m.at.nodes; node++) {
    if (!m.runs(node) || (node !== target && !hasContact(m, node, target))) continue;
    m.begin();
    noteAlive(m, target, node === target ? 'report-withdraws' : 'contact-withdraws');
    m.take(node === target ? RECEIVES_REPORT : RECEIVES_CONTACT, node, target);
  }
}

function hasContact(m: Machine, node: number, peer: number): boolean {
  return m.get(m.at.contact + node * m.at.nodes + peer) > 0;
}

/** F3. The product also waits until the target is lost; with a verified device, safety does not depend on that. */
function receiveResult(m: Machine, order: number): void {
  const { at, guards } = m;
  const candidates = guards['result-id'] ? [order] : at.orders;
  if (!candidates.some((slot) => m.get(slot + ORDER.result) !== 0)) return;
  const target = targetOf(m.from, order);
  const epoch = m.get(at.current);
  const owns = m.get(at.owner + epoch) === target && m.get(at.released) === 0 && m.get(at.proven) === 0;
  const isCovered = m.get(at.living) === 0 || m.get(order + ORDER.uncovered) === 0 || !guards['proof-covered'];
  m.begin();
  closeOrder(m, order, guards['hold-after-proof']);
  if (owns && isCovered) recordProof(m);
  m.take(RECEIVES_RESULT, target, 0, owns && isCovered ? epoch : 0);
}

/** F2: `status`, `off`, `status`. */
function runFenceAgent(m: Machine, order: number): void {
  const run = m.get(order + ORDER.run);
  const isValid = m.get(order + ORDER.valid) > 0;
  if (run === RUN.idle && (isValid || !m.guards['order-send-time'])) readStatus(m, order, RUN.readOn);
  if (run === RUN.readOn && isValid) sendOff(m, order);
  if (run !== RUN.sentOff) return;
  if (m.guards['read-back']) readStatus(m, order, RUN.done);
  else {
    m.begin();
    m.put(order + ORDER.run, RUN.done);
    m.put(order + ORDER.result, 1);
    m.take(SKIPS_READ_BACK, executorOf(m.from, order), targetOf(m.from, order));
  }
}

function readStatus(m: Machine, order: number, runIfOn: number): void {
  const { at, guards } = m;
  const target = targetOf(m.from, order);
  // an unverified device is wired to another machine, which obeys `off`
  const isOff = guards['device-verified']
    ? m.get(at.agent + target) === AGENT.off || m.get(at.probedOff + target) !== 0
    : m.get(order + ORDER.run) === RUN.sentOff;
  m.begin();
  if (!guards['order-send-time'] && m.get(order + ORDER.run) === RUN.idle) m.put(order + ORDER.valid, m.L);
  m.put(order + ORDER.run, isOff ? RUN.done : runIfOn);
  if (isOff) m.put(order + ORDER.result, 1);
  // the fence agent's `off` has returned
  if (m.offInTime) m.put(order + ORDER.command, 0);
  m.take(READS_STATUS, executorOf(m.from, order), target, 0, isOff ? 1 : 0);
}

function sendOff(m: Machine, order: number): void {
  const [executor, target] = [executorOf(m.from, order), targetOf(m.from, order)];
  if (m.guards['executor-contact'] && m.get(order + ORDER.evenIfAlive) === 0 && hasContact(m, executor, target)) return;
  m.begin();
  m.put(order + ORDER.run, RUN.sentOff);
  if (m.guards['device-verified']) m.put(order + ORDER.command, 1);
  m.take(SENDS_OFF, executor, target, 0, order);
}

/** The device executes the command, whatever has become of the executor; or it never does. */
function switchOff(m: Machine, order: number): void {
  const target = targetOf(m.from, order);
  if (m.get(m.at.agent + target) === AGENT.off) return;
  m.begin();
  m.put(order + ORDER.command, 0);
  powerOff(m, target);
  m.take(SWITCHED_OFF, target, executorOf(m.from, order), 0, order);
}
