/** The owner's rules: it adopts and extends a lease, starts and stops the group, and releases it (O1–O5, P2). */
import { abstainsFrom, endAbstention, keepAbstainers, keepsOut } from './abstentions.ts';
import { CAUSE, GROUP, NONE } from './layout.ts';
import type { Machine, Rule } from './machine.ts';
import { moveOf } from './moves.ts';

const LEARNS = moveOf('learns');
const EXTENDS_BY_ANSWER = moveOf('extends by answer');
const EXTENDS_BY_PROMISE = moveOf('extends by promise');
const ADOPTS = moveOf('adopts');
const DECIDES = moveOf('decides to start');
const STARTS = moveOf('starts');
const FORGETS = moveOf('stops and forgets');
const RELEASES = moveOf('releases');
const GIVES_BACK = moveOf('gives back');
const FORFEITS = moveOf('forfeits');

/** O1, P2: a reply of the coordinator arrives. */
export const receiveReply: Rule = (m) => {
  const { at } = m;
  for (let epoch = 1; epoch <= at.epochs; epoch++) {
    const node = m.get(at.owner + epoch);
    if (!m.runs(node)) continue;
    for (let version = 0; version < at.versions; version++) {
      const age = m.get(at.reply + epoch * at.versions + version);
      if (age === NONE) continue;
      const held = m.get(at.held + node);
      if (held === epoch) extend(m, node, epoch, version, age);
      else if (held === 0) adopt(m, node, epoch, version, age);
    }
  }
};

function extend(m: Machine, node: number, epoch: number, version: number, age: number): void {
  const { at } = m;
  if (m.guards['lost-is-lost'] && m.get(at.lost + node) !== 0) return;
  if (m.worth(age) > m.get(at.lease + node)) {
    m.begin();
    m.put(at.lease + node, m.worth(age));
    if (!m.guards['lost-is-lost']) m.put(at.lost + node, 0);
    m.take(EXTENDS_BY_ANSWER, node, version, epoch, age);
  }
  if (version > m.get(at.version + node) && (age < m.L || !m.votersInTime)) learn(m, node, epoch, version);
}

/** C3: new voters count once the guard has them, which takes time. The old voters' promises stay valid. */
function learn(m: Machine, node: number, epoch: number, version: number): void {
  const { at } = m;
  m.begin();
  m.put(at.lease + node, Math.max(m.get(at.lease + node), Math.min(m.L, m.byPromises(m.from, node))));
  m.put(at.version + node, version);
  if (m.abstains) keepAbstainers(m, node);
  m.take(LEARNS, node, version, epoch);
}

/** True if the node may adopt the epoch: only above all it has seen, so released or superseded epochs stay closed. */
export function adoptable(m: Machine, state: Uint8Array, node: number, epoch: number, age: number): boolean {
  const highest = state[m.at.highest + node] ?? 0;
  if (2 * epoch < highest && m.guards['epoch-fence']) return false;
  if (2 * epoch === highest && m.guards['release-final']) return false;
  return m.worth(age) > 0 || !m.guards['start-valid'];
}

function adopt(m: Machine, node: number, epoch: number, version: number, age: number): void {
  const { at } = m;
  if (!adoptable(m, m.from, node, epoch, age)) return;
  const afterRelease = m.get(at.cause + epoch) === CAUSE.release;
  const makesVoid = (afterRelease || !m.guards['void-by-release']) && m.get(at.promised + node) < epoch;
  if (m.bounds.strict && !mayStart(m, node, makesVoid)) return;
  if (keepsOut(m, node, epoch)) return;
  m.begin();
  if (m.abstains) endAbstention(m, node);
  m.put(at.held + node, epoch);
  m.put(at.version + node, version);
  m.put(at.lease + node, m.worth(age));
  m.put(at.highest + node, Math.max(2 * epoch, m.get(at.highest + node)));
  if (makesVoid) {
    m.put(at.promise + node, 0);
    m.put(at.promised + node, 0);
  }
  m.take(ADOPTS, node, version, epoch, age);
}

/** P2: true if neither quarantine nor promise prevents a start on this node. */
function mayStart(m: Machine, node: number, promiseIsVoid = false): boolean {
  const { at, guards } = m;
  if (guards.quarantine && m.get(at.quarantine + node) > 0) return false;
  return promiseIsVoid || !guards['promise-check'] || m.get(at.promise + node) === 0;
}

/** O2. */
export const receivePromise: Rule = (m) => {
  const { at } = m;
  if (m.eager) return;
  for (let node = 0; node < at.nodes; node++) {
    const held = m.get(at.held + node);
    if (!m.runs(node) || held === 0 || (m.guards['lost-is-lost'] && m.get(at.lost + node) !== 0)) continue;
    for (let voter = 0; voter < at.nodes; voter++) {
      const offset = node * at.nodes + voter;
      const worth = m.worth(m.get(at.promiseReply + offset));
      if (worth <= m.get(at.got + offset)) continue;
      m.begin();
      m.put(at.got + offset, worth);
      if (!m.guards['lost-is-lost'] && m.byPromises(m.to, node) > 0) m.put(at.lost + node, 0);
      m.take(EXTENDS_BY_PROMISE, node, voter, held, worth);
    }
  }
};

/** P2. The guard is armed in this step; before the start, the process may be stopped for any length of time. */
export const decide: Rule = (m) => {
  const { at } = m;
  for (let node = 0; node < at.nodes; node++) {
    if (!m.runs(node) || m.get(at.held + node) === 0 || m.get(at.group + node) !== GROUP.down) continue;
    if (m.get(at.lost + node) !== 0 || (m.guards['start-valid'] && !m.valid(m.from, node))) continue;
    if (!mayStart(m, node)) continue;
    m.begin();
    m.put(at.group + node, GROUP.starting);
    m.take(DECIDES, node, 0, m.get(at.held + node));
  }
};

export const start: Rule = (m) => {
  const { at } = m;
  for (let node = 0; node < at.nodes; node++) {
    if (!m.runs(node) || m.get(at.group + node) !== GROUP.starting) continue;
    m.begin();
    m.put(at.group + node, GROUP.up);
    m.put(at.started, Math.max(m.get(at.held + node), m.get(at.started)));
    m.take(STARTS, node, 0, m.get(at.held + node));
  }
};

/** O3: a revocation, a fast clock or an expired lease. Nothing is reported to the coordinator. */
export const stopAndForget: Rule = (m) => {
  const { at } = m;
  for (let node = 0; node < at.nodes; node++) {
    if (!m.runs(node) || m.get(at.held + node) === 0) continue;
    if (m.bounds.strict && m.get(at.held + node) === m.get(at.current)) continue;
    m.begin();
    m.put(at.group + node, GROUP.down);
    m.forget(node);
    m.take(FORGETS, node, 0, m.get(at.held + node));
  }
};

/** O5: true if no older epoch can be alive on this node's promise or abstention. */
function isClean(m: Machine, node: number): boolean {
  if (m.guards['abstainer-gives-nothing-back'] && abstainsFrom(m, m.from, node) !== 0) return false;
  if (!m.guards['release-clean']) return true;
  return m.get(m.at.promise + node) === 0 && m.get(m.at.quarantine + node) === 0;
}

/** O5. */
export const release: Rule = (m) => {
  const { at } = m;
  if (m.left('release') === 0) return;
  for (let node = 0; node < at.nodes; node++) {
    const held = m.get(at.held + node);
    if (!m.runs(node) || held === 0 || held !== m.get(at.current) || !isClean(m, node)) continue;
    m.begin();
    m.spend('release');
    m.put(at.releaseSent, 1);
    if (m.guards['release-stopped']) {
      m.put(at.group + node, GROUP.down);
      m.forget(node);
    }
    m.take(RELEASES, node, 0, held);
  }
};

/** O5: a node that is granted a lost epoch again releases it, on the same conditions. */
export const releaseRepeatedGrant: Rule = (m) => {
  const { at } = m;
  const current = m.get(at.current);
  const node = m.get(at.owner + current);
  if (m.left('release') === 0 || m.get(at.living) === 0 || !m.runs(node)) return;
  if (m.get(at.held + node) !== 0 || m.get(at.highest + node) !== 2 * current || !isClean(m, node)) return;
  m.begin();
  m.spend('release');
  m.put(at.releaseSent, 1);
  m.take(GIVES_BACK, node, 0, current);
};

/** O5: asked about a grant that it never received, a node stores the epoch, and can then release it. */
export const forfeit: Rule = (m) => {
  const { at } = m;
  const current = m.get(at.current);
  const node = m.get(at.owner + current);
  if (m.left('forfeit') === 0 || m.get(at.living) === 0 || !m.runs(node)) return;
  if (m.get(at.held + node) !== 0 || m.get(at.highest + node) >= 2 * current || !isClean(m, node)) return;
  m.begin();
  m.spend('forfeit');
  m.put(at.highest + node, 2 * current);
  m.take(FORFEITS, node, 0, current);
};
