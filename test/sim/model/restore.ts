/**
 * C7: the coordinator's data is an older snapshot. It learns the rest from the nodes: the holder of a later epoch is
 * the owner, and once all nodes have reported, no other node holds one.
 */
import { reportVersion } from './coordinator.ts';
import { hasOrphan } from './hang.ts';
import { NONE } from './layout.ts';
import type { Machine, Rule } from './machine.ts';
import { moveOf } from './moves.ts';
import { withdrawOrders } from './orders.ts';

const RESTORED = moveOf('data restored');
const ENTERS = moveOf('enters the owner');
const RECEIVES_HELD = moveOf('receives the held leases');
const REPLACED = moveOf('coordinator replaced');
const SWITCHES = moveOf('switches coordinator');

/**
 * The snapshot has no epoch, or the newest with its first voters. A snapshot that ends in between adds nothing to the
 * first case: its owner is renewed instead of recorded, and fewer nodes may take over.
 */
export const restores: Rule = (m) => {
  const { at } = m;
  if (m.left('restore') === 0) return;
  for (const epoch of [0, m.get(at.current)]) {
    m.begin();
    m.spend('restore');
    withdrawOrders(m, false);
    m.put(at.restored, m.takeover + 1);
    m.put(at.reported, 0);
    record(m, epoch, 0);
    m.put(at.released, epoch === 0 ? 1 : 0);
    if (epoch > 0) for (const offset of [at.confirmed, at.base]) m.put(offset, m.get(offset));
    m.put(at.living, epoch > 0 ? m.get(at.living) : 0);
    m.put(at.alone, 0);
    // messages to the previous instance do not reach this one
    for (let node = 0; node < at.nodes; node++) {
      m.put(at.claim + node, NONE);
      m.put(at.oldClaim + node, 0);
    }
    m.take(RESTORED, 0, 0, epoch);
  }
};

/** The lease of this epoch, confirmed, and nothing else on record. */
function record(m: Machine, epoch: number, version: number): void {
  const { at } = m;
  m.put(at.current, epoch);
  m.put(at.inForce, version);
  m.to.fill(NONE, at.request, at.request + at.versions);
  for (const offset of [at.cleanReported, at.releaseSent, at.clean, at.pending, at.proven, at.confirmedWait])
    m.put(offset, 0);
  m.put(at.ownerRestarted, 0);
  m.put(at.confirmed, 1);
  m.put(at.base, m.all);
  for (const offset of [at.wait, at.seen]) m.put(offset, m.takeover);
  for (const offset of [at.doubt, at.doubtSeen]) m.put(offset, epoch === 0 ? NONE : m.takeover);
}

export const reportsLeases: Rule = (m) => {
  const { at } = m;
  if (m.get(at.restored) === 0) return;
  const counts = m.get(at.restored) === 1 || !m.guards['reported-late'];
  for (let node = 0; node < at.nodes; node++) {
    if (!m.runs(node) || (m.guards['orphan-blocks'] && hasOrphan(m, node))) continue;
    const held = m.get(at.lost + node) === 0 ? m.get(at.held + node) : 0;
    const reported = counts ? m.get(at.reported) | (1 << node) : m.get(at.reported);
    if (held > m.get(at.current) && m.guards['enter-owner']) recordOwner(m, node, held, reported);
    else if (reported !== m.get(at.reported)) {
      m.begin();
      if (held !== 0 && held === m.get(at.current)) reportVersion(m, m.get(at.version + node));
      m.put(at.reported, reported);
      m.take(RECEIVES_HELD, node, 0, held);
    }
  }
};

function recordOwner(m: Machine, node: number, epoch: number, reported: number): void {
  const { at } = m;
  const version = m.get(at.version + node);
  m.begin();
  record(m, epoch, version);
  m.put(at.reported, reported);
  m.put(at.released, 0);
  m.put(at.living, 1);
  m.put(at.alone, m.guards['enter-alone'] ? 1 : 2);
  for (const offset of [at.doubt, at.doubtSeen]) m.put(offset, NONE);
  m.put(at.reply + epoch * at.versions + version, 0);
  m.take(ENTERS, node, 0, epoch);
}

/** The coordinator restarts with the same restored data, and waits for all nodes again. */
export function restoredAgain(m: Machine): void {
  const { at } = m;
  if (m.get(at.restored) === 0) return;
  m.put(at.restored, m.takeover + 1);
  m.put(at.reported, 0);
}

/** A6. The old coordinator keeps serving the nodes that have not switched. */
export const replaces: Rule = (m) => {
  if (m.left('replace') === 0 || m.get(m.at.awaitsNodes) !== 0) return;
  m.begin();
  m.spend('replace');
  m.put(m.at.awaitsNodes, 1);
  m.take(REPLACED);
};

/**
 * A node that has switched may lose its lease, but gets no new one. So once all nodes have switched, the new
 * coordinator knows exactly the leases that they hold.
 */
export const switchesCoordinator: Rule = (m) => {
  const { at } = m;
  if (!m.replaces || m.get(at.awaitsNodes) === 0) return;
  for (let node = 0; node < at.nodes; node++) {
    if (!m.runs(node) || m.hasSwitched(m.from, node)) continue;
    const switched = m.get(at.switched) | (1 << node);
    const isLast = switched === m.all || !m.guards['reported-all'];
    m.begin();
    m.put(at.switched, switched);
    if (isLast) takeOver(m);
    m.take(SWITCHES, node, 0, 0, isLast ? 1 : 0);
  }
};

function takeOver(m: Machine): void {
  const { at } = m;
  let owner = 0;
  let epoch = 0;
  for (let node = 0; node < at.nodes; node++) {
    const held = m.get(at.lost + node) === 0 && m.hasSwitched(m.to, node) ? m.get(at.held + node) : 0;
    if (held > epoch) [owner, epoch] = [node, held];
    // the old coordinator receives nothing more, and its grants are void
    m.put(at.claim + node, NONE);
    m.put(at.oldClaim + node, 0);
  }
  if (m.guards['newest-only'])
    for (let other = 1; other <= at.epochs; other++)
      if (m.get(at.held + m.get(at.owner + other)) !== other)
        m.to.fill(NONE, at.reply + other * at.versions, at.reply + (other + 1) * at.versions);
  withdrawOrders(m, true);
  m.put(at.awaitsNodes, 0);
  m.put(at.switched, 0);
  record(m, epoch, epoch === 0 ? 0 : m.get(at.version + owner));
  m.put(at.released, epoch === 0 ? 1 : 0);
  m.put(at.living, epoch === 0 ? 0 : 1);
  m.put(at.alone, epoch === 0 ? 0 : 1);
  for (const offset of [at.doubt, at.doubtSeen]) m.put(offset, NONE);
}
