/** `fence: power` (F6): hosts without a watchdog, on which the group can outlive its lease. */
import { AGENT, GROUP } from './layout.ts';
import type { Machine, Rule } from './machine.ts';
import { moveOf } from './moves.ts';

const HANGS = moveOf('hangs');
const STOPS_ORPHAN = moveOf('stops its orphan');
const RECEIVES_RESTART = moveOf('receives another incarnation');

export function lacksWatchdog(m: Machine, node: number): boolean {
  return m.powerFenced && m.get(m.at.watchdog + node) === 0;
}

export function isHung(m: Machine, node: number): boolean {
  return m.powerFenced && m.get(m.at.hung + node) !== 0;
}

export function hasOrphan(m: Machine, node: number): boolean {
  return m.powerFenced && m.get(m.at.held + node) === 0 && m.get(m.at.group + node) !== GROUP.down;
}

/** Agent and guard stop, and the group keeps running. Without the group, a hang equals a `pause`. */
export const hangs: Rule = (m) => {
  const { at } = m;
  if (!m.powerFenced || m.left('hang') === 0) return;
  for (let node = 0; node < at.nodes; node++) {
    if (!m.runs(node) || !lacksWatchdog(m, node) || m.get(at.group + node) === GROUP.down) continue;
    m.begin();
    m.spend('hang');
    m.put(at.agent + node, AGENT.paused);
    m.put(at.hung + node, 1);
    m.take(HANGS, node);
  }
};

/** P3. Without a watchdog, nothing limits how long this stop takes. */
export const stopsOrphan: Rule = (m) => {
  const { at } = m;
  if (!m.powerFenced) return;
  for (let node = 0; node < at.nodes; node++) {
    if (!m.runs(node) || !hasOrphan(m, node)) continue;
    m.begin();
    m.put(at.group + node, GROUP.down);
    m.take(STOPS_ORPHAN, node);
  }
};

/** F6: the owner's machine reports as a later incarnation, past its quarantine and without an orphan. */
export const receiveRestart: Rule = (m) => {
  const { at, guards } = m;
  const owner = m.get(at.owner + m.get(at.current));
  if (!lacksWatchdog(m, owner) || isOwnerStopped(m)) return;
  const isLater = m.get(at.living) === 0 && m.runs(owner) && m.get(at.held + owner) === 0;
  const isClean = m.get(at.quarantine + owner) === 0 && (!hasOrphan(m, owner) || !guards['no-orphan']);
  const isEarlier = !guards['later-incarnation'] && m.get(at.oldClaim + owner) !== 0;
  if (!(isLater && isClean) && !isEarlier) return;
  m.begin();
  m.put(at.ownerRestarted, 1);
  m.take(RECEIVES_RESTART, owner, 0, 0, isLater && isClean ? 0 : 1);
};

function isOwnerStopped(m: Machine): boolean {
  return m.get(m.at.released) !== 0 || m.get(m.at.proven) !== 0 || m.get(m.at.ownerRestarted) !== 0;
}

/** F6: true if the lease's expiry does not free it for this claimant. */
export function awaitsFencing(m: Machine, claimant: number): boolean {
  if (!m.powerFenced || !m.guards['takeover-proof'] || isOwnerStopped(m)) return false;
  const owner = m.get(m.at.owner + m.get(m.at.current));
  return claimant !== owner && lacksWatchdog(m, m.guards['owner-watchdog'] ? owner : claimant);
}
