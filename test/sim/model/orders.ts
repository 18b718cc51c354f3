/** How reports, grants, restarts and time affect fencing orders and peer contacts. fencing.ts has the steps of an order. */
import { FAULTS } from './bounds.ts';
import { AGENT, NONE, ORDER, ORDER_SIZE, RUN } from './layout.ts';
import type { Machine } from './machine.ts';

const FENCE = FAULTS.indexOf('fence');
const NODE_FENCE = FAULTS.indexOf('node-fence');

/** @returns -1 for an unused slot. */
export function targetOf(state: Uint8Array, order: number): number {
  return 31 - Math.clz32(state[order + ORDER.target] ?? 0);
}

export function executorOf(state: Uint8Array, order: number): number {
  return 31 - Math.clz32(state[order + ORDER.executor] ?? 0);
}

/** F1. @param holds whether grants to the target and further orders wait for T_C. */
export function closeOrder(m: Machine, order: number, holds: boolean): void {
  m.put(order + ORDER.open, 0);
  m.put(order + ORDER.hold, holds ? m.takeover - (m.guards['hold-length'] ? 0 : 1) : 0);
}

/** F1: a new coordinator instance withdraws the order. @param isStored false if its data lacks the order. */
export function withdrawOrders(m: Machine, isStored: boolean): void {
  for (const order of m.at.orders) if (m.next(order + ORDER.open) !== 0 || !isStored) closeOrder(m, order, isStored);
}

/** F5: the coordinator learns that the node is alive, and withdraws an automatic order. */
export function noteAlive(m: Machine, node: number, guard: 'report-withdraws' | 'contact-withdraws'): void {
  for (const order of m.at.orders) {
    if (targetOf(m.to, order) !== node || m.next(order + ORDER.evenIfAlive) !== 0) continue;
    if (m.next(order + ORDER.grace) === NONE) m.put(order + ORDER.grace, m.L);
    if (m.guards[guard] && m.next(order + ORDER.open) !== 0) closeOrder(m, order, true);
  }
}

/** F1: true if an order excludes the node from grants. */
export function isFenceTarget(m: Machine, node: number): boolean {
  for (const order of m.at.orders) {
    if (targetOf(m.from, order) !== node) continue;
    if (m.get(order + ORDER.open) !== 0 ? m.guards['target-no-grant'] : m.get(order + ORDER.hold) > 0) return true;
  }
  return false;
}

/** Sets a flag in every order against the node. */
export function flagOrders(m: Machine, node: number, flag: 'granted' | 'uncovered'): void {
  for (const order of m.at.orders) if (targetOf(m.to, order) === node) m.put(order + ORDER[flag], 1);
}

/** A new agent process knows no order id, and assumes contact with every peer until it has listened for L. */
export function restartExecutor(m: Machine, node: number): void {
  const { at } = m;
  if (!m.fences) return;
  for (const order of at.orders)
    if (executorOf(m.to, order) === node)
      m.put(order + ORDER.run, m.next(order + ORDER.open) !== 0 ? RUN.idle : RUN.done);
  for (let peer = 0; peer < at.nodes; peer++)
    if (peer !== node) m.put(at.contact + node * at.nodes + peer, m.guards['contact-after-start'] ? m.L : 0);
}

/** True if an order may still end in a proof of death. */
export function mayProveOff(m: Machine): boolean {
  const { at } = m;
  if (!m.fences) return false;
  if (m.next(at.budget + FENCE) + m.next(at.budget + NODE_FENCE) > 0) return true;
  return at.orders.some((order) => m.next(order + ORDER.open) !== 0);
}

/** Repeats the open order, expires the others, and clears what can no longer have an effect. */
export function normaliseOrders(m: Machine): void {
  const { at } = m;
  let targets = m.next(at.budget + FENCE) > 0 ? m.all : 0;
  for (const order of at.orders) {
    if (m.next(order + ORDER.target) === 0) continue;
    normaliseOrder(m, order);
    const readsContacts = m.next(order + ORDER.open) !== 0 || m.next(order + ORDER.run) < RUN.sentOff;
    if (readsContacts && m.next(order + ORDER.evenIfAlive) === 0) targets |= m.next(order + ORDER.target);
  }
  // a contact only prevents fencing, so it is kept only where a property needs it: for a running lease
  for (let peer = 0; peer < at.nodes; peer++) {
    const isRelevant = ((targets >> peer) & 1) === 1 && m.next(at.held + peer) !== 0 && m.next(at.lost + peer) === 0;
    for (let node = 0; node < at.nodes; node++)
      if (!isRelevant || m.next(at.agent + node) >= AGENT.dead) m.put(at.contact + node * at.nodes + peer, 0);
  }
}

function normaliseOrder(m: Machine, order: number): void {
  const isOpen = m.next(order + ORDER.open) !== 0;
  const agent = m.next(m.at.agent + executorOf(m.to, order));
  if (isOpen && agent === AGENT.running) m.put(order + ORDER.valid, m.L);
  if (agent >= AGENT.dead) m.put(order + ORDER.run, RUN.done);
  if (m.next(order + ORDER.valid) === 0 && m.offInTime) m.put(order + ORDER.command, 0);
  if (!m.boundsFencing) {
    m.put(order + ORDER.grace, NONE);
    m.put(order + ORDER.granted, 0);
  }
  if (!isOpen) dropClosed(m, order);
}

function dropClosed(m: Machine, order: number): void {
  const { guards } = m;
  const run = m.next(order + ORDER.run);
  const isExpired = m.next(order + ORDER.valid) === 0 && (run !== RUN.idle || guards['order-send-time']);
  if (isExpired || (run === RUN.sentOff && guards['result-id'])) m.put(order + ORDER.run, RUN.done);
  if (guards['result-id']) m.put(order + ORDER.result, 0);
  m.put(order + ORDER.uncovered, 0);
  if (m.next(order + ORDER.run) !== RUN.done || m.next(order + ORDER.command) !== 0) return;
  for (const field of [ORDER.valid, ORDER.evenIfAlive, ORDER.grace, ORDER.granted]) m.put(order + field, 0);
  if (m.next(order + ORDER.hold) === 0 && m.next(order + ORDER.result) === 0) m.to.fill(0, order, order + ORDER_SIZE);
}
