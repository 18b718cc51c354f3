/** Faults and operator actions, each within its budget. Recovery (resuming, booting) happens at any time, or never. */
import { endAbstention, restartOwner } from './abstentions.ts';
import { restartWaits } from './coordinator.ts';
import { isHung, lacksWatchdog } from './hang.ts';
import { AGENT, GROUP, NONE, ORDER } from './layout.ts';
import type { Machine, Rule } from './machine.ts';
import { moveOf } from './moves.ts';
import { flagOrders, restartExecutor, withdrawOrders } from './orders.ts';
import { restoredAgain } from './restore.ts';

const PAUSES = moveOf('pauses');
const RESUMES = moveOf('resumes');
const FIRES_EARLY = moveOf('fuse fires early');
const CRASHES = moveOf('crashes');
const RESTARTS = moveOf('agent starts again');
const LOSES_POWER = moveOf('loses power');
const BOOTS = moveOf('boots');
const LOSES_GUARD = moveOf('loses its guard');
const COORDINATOR_RESTARTS = moveOf('coordinator restarts');
const CLOCK_FORWARD = moveOf('clock forward');
const CLOCK_BACK = moveOf('clock back');
const CHANGES_VOTERS = moveOf('changes voters');
const PROVEN_DEAD = moveOf('is proven dead');
const CLOCK_FAST = moveOf('clock is fast');
const CLOCK_SLOW = moveOf('clock is slow');

export const pauses: Rule = (m) => {
  const { at } = m;
  for (let node = 0; node < at.nodes; node++) {
    if (m.left('pause') === 0 || !m.runs(node)) continue;
    m.begin();
    m.spend('pause');
    m.put(at.agent + node, AGENT.paused);
    m.take(PAUSES, node);
  }
};

export const resumes: Rule = (m) => {
  const { at } = m;
  for (let node = 0; node < at.nodes; node++) {
    if (m.get(at.agent + node) !== AGENT.paused) continue;
    m.begin();
    m.put(at.agent + node, AGENT.running);
    m.put(at.late + node, 0);
    if (m.get(at.lost + node) !== 0 && m.get(at.group + node) === GROUP.up) m.put(at.group + node, GROUP.down);
    if (isHung(m, node)) {
      m.put(at.hung + node, 0);
      if (m.get(at.lost + node) !== 0) fireGuard(m, node);
    }
    m.take(RESUMES, node);
  }
};

/** The guard may fire before the deadline if its clock is fast; it kills the agent first. */
export const fires: Rule = (m) => {
  const { at } = m;
  for (let node = 0; node < at.nodes; node++) {
    const agent = m.get(at.agent + node);
    if (!m.guards.fuse || m.get(at.group + node) === GROUP.down || m.get(at.held + node) === 0) continue;
    if ((agent !== AGENT.paused && agent !== AGENT.dead) || isHung(m, node)) continue;
    m.begin();
    fireGuard(m, node);
    m.take(FIRES_EARLY, node, 0, m.get(at.held + node));
  }
};

export function fireGuard(m: Machine, node: number): void {
  const { at } = m;
  m.put(at.group + node, GROUP.down);
  m.put(at.lost + node, 1);
  m.put(at.late + node, 0);
  if (m.next(at.agent + node) !== AGENT.dead) die(m, node);
}

/** The agent dies. Its requests may still arrive, but their ids are forgotten. */
export function die(m: Machine, node: number): void {
  const { at } = m;
  m.put(at.agent + node, AGENT.dead);
  m.put(at.ask + node, NONE);
  if (m.guards['request-ids']) forgetRequests(m, node);
  outdateRequests(m, node);
}

/** The next process ignores the replies in flight. */
function forgetRequests(m: Machine, node: number): void {
  const { at } = m;
  for (let other = 0; other < at.nodes; other++) m.put(at.promiseReply + node * at.nodes + other, NONE);
  for (let epoch = 1; epoch <= at.epochs; epoch++)
    if (m.next(at.owner + epoch) === node)
      m.to.fill(NONE, at.reply + epoch * at.versions, at.reply + (epoch + 1) * at.versions);
}

/** Requests in flight may still be processed, but their replies are worthless. */
function outdateRequests(m: Machine, node: number): void {
  const { at } = m;
  const age = m.guards['request-ids'] ? m.L : 0;
  if (m.next(at.claim + node) !== NONE) m.put(at.claim + node, age);
  if (m.next(at.owner + m.next(at.current)) !== node) return;
  for (let version = 0; version < at.versions; version++)
    if (m.next(at.request + version) !== NONE) m.put(at.request + version, age);
}

export const crashes: Rule = (m) => {
  for (let node = 0; node < m.at.nodes; node++) {
    if (m.left('crash') === 0 || !m.runs(node)) continue;
    m.begin();
    m.spend('crash');
    die(m, node);
    m.take(CRASHES, node);
  }
};

/** The next agent recovers its predecessor's state from the guard, and is the same incarnation. */
export const agentRestarts: Rule = (m) => {
  const { at } = m;
  for (let node = 0; node < at.nodes; node++) {
    if (m.get(at.agent + node) !== AGENT.dead) continue;
    m.begin();
    m.put(at.agent + node, AGENT.running);
    if (!m.guards['guard-keeps-promise']) {
      m.put(at.promise + node, 0);
      m.put(at.promised + node, 0);
    }
    if (!m.guards['guard-keeps-lease']) m.forget(node);
    if (!m.guards['guard-keeps-voters']) m.put(at.version + node, 0);
    if (!m.guards['request-ids']) creditOldReplies(m, node);
    restartOwner(m, node);
    restartExecutor(m, node);
    m.take(RESTARTS, node);
  }
};

/** Mutant: the new process reuses request ids, and mistakes old replies for replies to its own requests. */
function creditOldReplies(m: Machine, node: number): void {
  const { at } = m;
  for (let other = 0; other < at.nodes; other++) {
    const offset = at.promiseReply + node * at.nodes + other;
    if (m.next(offset) !== NONE) m.put(offset, 0);
  }
  for (let epoch = 1; epoch <= at.epochs; epoch++) {
    if (m.next(at.owner + epoch) !== node) continue;
    for (let version = 0; version < at.versions; version++) {
      const offset = at.reply + epoch * at.versions + version;
      if (m.next(offset) !== NONE) m.put(offset, 0);
    }
  }
}

/** P3: this incarnation is over. The coordinator does not know. */
function endIncarnation(m: Machine, node: number): void {
  const { at } = m;
  m.forget(node);
  m.put(at.promise + node, 0);
  m.put(at.promised + node, 0);
  m.put(at.late + node, 0);
  flagOrders(m, node, 'uncovered');
  if (!m.guards['highest-durable']) m.put(at.highest + node, 0);
  if (m.abstains && !m.guards['abstention-durable']) endAbstention(m, node);
  if (m.guards.incarnation || m.guards['request-ids']) forgetRequests(m, node);
  if (m.get(at.claim + node) !== NONE) m.put(at.oldClaim + node, 1);
  m.put(at.claim + node, NONE);
  if (m.get(at.owner + m.get(at.current)) !== node) return;
  m.put(at.living, 0);
  for (let version = 0; version < at.versions; version++)
    if (m.get(at.request + version) !== NONE) m.put(at.request + version, m.L);
}

export function powerOff(m: Machine, node: number): void {
  const { at } = m;
  m.put(at.agent + node, AGENT.off);
  m.put(at.group + node, GROUP.down);
  m.put(at.quarantine + node, 0);
  endIncarnation(m, node);
  if (m.powerFenced) m.put(at.hung + node, 0);
  if (m.fences && !m.guards['status-after-order']) m.put(at.probedOff + node, 1);
}

export const losesPower: Rule = (m) => {
  const { at } = m;
  for (let node = 0; node < at.nodes; node++) {
    if (m.left('power') === 0 || m.get(at.agent + node) === AGENT.off) continue;
    m.begin();
    m.spend('power');
    powerOff(m, node);
    m.take(LOSES_POWER, node);
  }
};

export const boots: Rule = (m) => {
  const { at } = m;
  for (let node = 0; node < at.nodes; node++) {
    if (m.get(at.agent + node) !== AGENT.off) continue;
    m.begin();
    m.put(at.agent + node, AGENT.running);
    m.put(at.quarantine + node, m.guards.quarantine ? m.quarantineLength : 0);
    restartExecutor(m, node);
    m.take(BOOTS, node);
  }
};

export const losesGuard: Rule = (m) => {
  const { at } = m;
  for (let node = 0; node < at.nodes; node++) {
    if (m.left('guard') === 0 || !m.runs(node)) continue;
    m.begin();
    m.spend('guard');
    const leavesOrphan = lacksWatchdog(m, node) && m.get(at.group + node) === GROUP.up;
    if (m.guards['restart-stops'] && !leavesOrphan) m.put(at.group + node, GROUP.down);
    endIncarnation(m, node);
    m.put(at.quarantine + node, m.guards.quarantine ? m.quarantineLength : 0);
    restartExecutor(m, node);
    m.take(LOSES_GUARD, node);
  }
};

export const coordinatorRestarts: Rule = (m) => {
  if (m.left('coordinator') === 0) return;
  m.begin();
  m.spend('coordinator');
  restartWaits(m);
  withdrawOrders(m, m.guards['order-durable']);
  restoredAgain(m);
  if (!m.guards['one-instance']) m.put(m.at.stale, m.get(m.at.current));
  m.take(COORDINATOR_RESTARTS);
};

export const clockForward: Rule = (m) => {
  const { at } = m;
  if (m.left('clock-forward') === 0) return;
  m.begin();
  m.spend('clock-forward');
  restoredAgain(m);
  m.put(at.wait, 0);
  m.put(at.confirmedWait, 0);
  if (m.get(at.doubt) !== NONE) m.put(at.doubt, 0);
  for (const order of at.orders) m.put(order + ORDER.hold, 0);
  m.take(CLOCK_FORWARD);
};

export const clockBack: Rule = (m) => {
  const { at } = m;
  // a recorded proof has its own timestamp and renewal id, which a clock step does not reset
  if (m.left('clock-back') === 0 || m.get(at.released) !== 0 || m.get(at.proven) !== 0) return;
  m.begin();
  m.spend('clock-back');
  restoredAgain(m);
  m.put(at.wait, m.takeover);
  if (m.guards['clock-back']) for (const offset of [at.seen, at.doubt, at.doubtSeen]) m.put(offset, m.takeover);
  m.take(CLOCK_BACK);
};

/** C3: one change at a time, and the owner is always a voter. */
export const changesVoters: Rule = (m) => {
  const { at } = m;
  if (m.get(at.restored) !== 0) return;
  if (m.left('voters') === 0 || m.get(at.pending) !== 0 || m.get(at.released) !== 0 || m.get(at.proven) !== 0) return;
  if (m.bounds.strict && m.get(at.confirmed) === 0) return;
  const epoch = m.get(at.current);
  const inForce = m.get(at.inForce);
  if (inForce + 1 >= at.versions) return;
  for (let voters = 1; voters <= m.all; voters++) {
    if (((voters >> m.get(at.owner + epoch)) & 1) === 0 || voters === m.votersOf(m.from, epoch, inForce)) continue;
    m.begin();
    m.spend('voters');
    m.put(at.voters + epoch * at.versions + inForce + 1, voters);
    // after the wait of a restore, no reply with the lost voters arrives any more
    m.put(at.reply + epoch * at.versions + inForce + 1, NONE);
    m.put(at.pending, 1);
    m.take(CHANGES_VOTERS, 0, voters, epoch);
  }
};

/**
 * The confirmation that the owner's machine is off arrives after its incarnation has really ended, perhaps long after.
 * The machine may be on again, as after a fence agent's power cycle.
 */
export const provenDead: Rule = (m) => {
  const { at } = m;
  if (m.left('proof') === 0 || m.get(at.released) !== 0 || m.get(at.proven) !== 0) return;
  const mayLive = m.get(at.living) !== 0 || (m.bounds.strict && m.runs(m.get(at.owner + m.get(at.current))));
  if (mayLive && m.guards['proof-true']) return;
  m.begin();
  m.spend('proof');
  recordProof(m);
  m.take(PROVEN_DEAD, m.get(at.owner + m.get(at.current)), 0, m.get(at.current), m.next(at.proven));
};

/** Records the owner of the current epoch as dead. */
export function recordProof(m: Machine): void {
  const { at } = m;
  const sure = m.guards['proof-clean']
    ? m.get(at.clean) !== 0
    : m.get(at.confirmed) !== 0 && m.get(at.confirmedWait) === 0;
  m.put(at.proven, sure || !m.guards['proof-waits'] ? 2 : 1);
  for (const offset of [at.wait, at.seen]) m.put(offset, m.takeover);
}

/** Clock rates differ: a countdown deviates from its worst case. */
export const drifts: Rule = (m) => {
  const { at } = m;
  for (let node = 0; node < at.nodes; node++) {
    if (m.left('drift') === 0 || m.get(at.agent + node) === AGENT.off) continue;
    m.begin();
    m.spend('drift');
    for (const offset of [at.lease + node, ...promiseOffsetsOf(m, node)]) m.put(offset, Math.max(0, m.get(offset) - 1));
    m.take(CLOCK_FAST, node);
    m.begin();
    m.spend('drift');
    for (const offset of [at.promise + node, at.quarantine + node])
      if (m.get(offset) > 0) m.put(offset, Math.min(m.L, m.get(offset) + 1));
    m.take(CLOCK_SLOW, node);
  }
};

function promiseOffsetsOf(m: Machine, node: number): number[] {
  return Array.from({ length: m.at.nodes }, (_, other) => m.at.got + node * m.at.nodes + other);
}
