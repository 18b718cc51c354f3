/** One tick: waits and deadlines count down, messages age, and groups with expired leases go down (O3, O4). */
import { fireGuard } from './faults.ts';
import { isHung } from './hang.ts';
import { AGENT, GROUP, NONE, ORDER } from './layout.ts';
import type { Machine, Rule } from './machine.ts';
import { moveOf } from './moves.ts';

const TICK = moveOf('time passes');

export const tick: Rule = (m) => {
  const { at } = m;
  m.begin();
  for (const offset of [at.wait, at.seen, at.confirmedWait, at.doubt, at.doubtSeen]) countDown(m, offset);
  if (m.next(at.restored) > 1) m.put(at.restored, m.next(at.restored) - 1);
  for (let version = 0; version < at.versions; version++) age(m, at.request + version);
  for (let offset = at.reply; offset < at.reply + (at.epochs + 1) * at.versions; offset++) age(m, offset);
  for (let node = 0; node < at.nodes; node++) {
    for (const offset of [at.lease, at.promise, at.quarantine]) countDown(m, offset + node);
    if (m.next(at.promise + node) === 0) m.put(at.promised + node, 0);
    for (let offset = node * at.nodes; offset < (node + 1) * at.nodes; offset++) {
      countDown(m, at.got + offset);
      if (m.fences) countDown(m, at.contact + offset);
      age(m, at.promiseReply + offset);
    }
    age(m, at.claim + node);
    age(m, at.ask + node);
    if (m.bounds.faults.delay > 0) countSilence(m, node);
  }
  for (const order of at.orders) {
    countDown(m, order + ORDER.hold);
    countDown(m, order + ORDER.grace);
    if (m.guards['order-expiry']) countDown(m, order + ORDER.valid);
  }
  let stopped = 0;
  for (let node = 0; node < at.nodes; node++) if (expire(m, node)) stopped |= 1 << node;
  m.take(TICK, 0, 0, 0, stopped);
};

function countDown(m: Machine, offset: number): void {
  const value = m.next(offset);
  if (value !== NONE && value > 0) m.put(offset, value - 1);
}

/** A1: an agent counts from its own start. */
function countSilence(m: Machine, node: number): void {
  const offset = m.at.silence + node;
  const isAlive = m.next(m.at.agent + node) < AGENT.dead;
  m.put(offset, isAlive ? Math.min(m.next(offset) + 1, m.bounds.faults.delay) : 0);
}

function age(m: Machine, offset: number): void {
  const value = m.next(offset);
  if (value !== NONE && value < m.L) m.put(offset, value + 1);
}

/** @returns whether the group went down. */
function expire(m: Machine, node: number): boolean {
  const { at } = m;
  const group = m.next(at.group + node);
  const late = m.next(at.late + node);
  if (late > 0) {
    m.put(at.late + node, late - 1);
    if (late > 1) return false;
    fireGuard(m, node);
    return true;
  }
  if (m.next(at.held + node) === 0 || m.next(at.lost + node) !== 0 || m.valid(m.to, node)) return false;
  m.put(at.lost + node, 1);
  if (isHung(m, node)) return false;
  if (m.next(at.agent + node) === AGENT.running && m.guards['stop-at-deadline']) {
    m.put(at.group + node, GROUP.down);
    return group !== GROUP.down;
  }
  if (group === GROUP.down || !m.guards.fuse || (group === GROUP.starting && !m.guards['arm-first'])) return false;
  if (m.guards['fuse-margin']) fireGuard(m, node);
  else m.put(at.late + node, 1);
  return m.guards['fuse-margin'];
}
