/**
 * A voter abstains from a lease until the lease is known to be over, and the owner continues without it (A1 to A5). The
 * protocol's numbers only decide whether an abstention is above all that the owner has revoked, so the model keeps only
 * that fact.
 *
 * An abstention from a lease that no node holds binds only the voter. It is forgotten at once, which covers every way
 * to learn of the lease's end: a release, a proof of death, the owner's next incarnation.
 */
import { ABSTENTION, CAUSE, GROUP } from './layout.ts';
import type { Machine, Rule } from './machine.ts';
import { moveOf } from './moves.ts';

const COUNTS = moveOf('counts on an abstention');
const TAKES_BACK = moveOf('takes back an abstention');
const LEARNS_FREE = moveOf('learns that it is free');
const LEARNS_HIGHER = moveOf('learns of a higher epoch');
const LEARNS_FOLLOWED = moveOf('learns of a confirmed epoch');
const LEARNS_RELEASE = moveOf('learns of a release');
const FORGETS = moveOf('forgets its abstention');

/** @returns the epoch that the node abstains from; 0: none. */
export function abstainsFrom(m: Machine, state: Uint8Array, node: number): number {
  if (!m.abstains || state[m.at.abstention + node] === ABSTENTION.wiped) return 0;
  return state[m.at.abstained + node] ?? 0;
}

/** A3: a release of that epoch or a higher one makes the abstention void. */
export function keepsOut(m: Machine, node: number, granted: number): boolean {
  const epoch = abstainsFrom(m, m.from, node);
  if (epoch === 0 || !m.guards['abstainer-starts-nothing']) return false;
  return m.get(m.at.cause + granted) !== CAUSE.release || granted <= epoch;
}

export function endAbstention(m: Machine, node: number): void {
  m.put(m.at.abstained + node, 0);
  m.put(m.at.abstention + node, ABSTENTION.none);
}

/** A2: true if the owner would rely on this voter's abstention. */
export function counts(m: Machine, state: Uint8Array, owner: number, voter: number): boolean {
  const { at } = m;
  if (!m.abstains || state[at.abstained + voter] !== state[at.held + owner]) return false;
  const phase = state[at.abstention + voter];
  if (phase === ABSTENTION.stands || phase === ABSTENTION.undermined) return true;
  return phase !== ABSTENTION.none && !m.guards['count-newer'];
}

/** Applies a promise request to the voter's abstention, before the reply. The request names the revoked numbers. */
export function receiveAsk(m: Machine, voter: number, epoch: number): void {
  const { at } = m;
  if (m.next(at.abstained + voter) !== epoch) endAbstention(m, voter);
  else if (m.next(at.abstention + voter) === ABSTENTION.takenBack) wipe(m, voter);
}

function wipe(m: Machine, voter: number): void {
  if (m.guards['count-newer'] && m.guards['free-by-number']) endAbstention(m, voter);
  else m.put(m.at.abstention + voter, ABSTENTION.wiped);
}

/** A1, after `receiveAsk`. */
export function abstain(m: Machine, voter: number, epoch: number): void {
  const { at } = m;
  const before = m.next(at.abstention + voter);
  m.put(at.abstained + voter, epoch);
  const undermined = before !== ABSTENTION.none && !m.guards['free-by-number'];
  m.put(at.abstention + voter, undermined ? ABSTENTION.undermined : ABSTENTION.stands);
}

/** A2. With eager delivery, normalisation takes this step instead. */
export const countOn: Rule = (m) => {
  const { at } = m;
  if (!m.abstains || m.eager) return;
  for (let node = 0; node < at.nodes; node++) {
    const isLost = m.guards['lost-is-lost'] && m.get(at.lost + node) !== 0;
    if (!m.runs(node) || m.get(at.held + node) === 0 || isLost) continue;
    for (let voter = 0; voter < at.nodes; voter++) {
      if (m.doesWithout(m.from, node, voter) || !counts(m, m.from, node, voter)) continue;
      m.begin();
      m.put(at.without + node * at.nodes + voter, 1);
      if (!m.guards['lost-is-lost'] && m.byPromises(m.to, node) > 0) m.put(at.lost + node, 0);
      m.take(COUNTS, node, voter, m.get(at.held + node));
    }
  }
};

/** A4: the guard requires the voter again and keeps its deadline; then the owner notifies the voter. */
export const revokeAbstention: Rule = (m) => {
  const { at } = m;
  if (!m.abstains) return;
  for (let node = 0; node < at.nodes; node++) {
    const held = m.get(at.held + node);
    if (!m.runs(node) || held === 0 || m.get(at.lost + node) !== 0) continue;
    for (let voter = 0; voter < at.nodes; voter++) {
      if (!m.doesWithout(m.from, node, voter)) continue;
      m.begin();
      if (m.guards['free-when-guarded']) requireVoter(m, node, voter);
      if (m.get(at.abstained + voter) === held && m.get(at.abstention + voter) !== ABSTENTION.wiped)
        m.put(at.abstention + voter, ABSTENTION.takenBack);
      m.take(TAKES_BACK, node, voter, held);
    }
  }
};

function requireVoter(m: Machine, node: number, voter: number): void {
  const { at } = m;
  m.put(at.lease + node, Math.max(m.next(at.lease + node), Math.min(m.L, m.byPromises(m.to, node))));
  m.put(at.without + node * at.nodes + voter, 0);
}

/** C3: revokes the abstention of a node that is no longer a voter. */
export function keepAbstainers(m: Machine, node: number): void {
  const { at } = m;
  const held = m.next(at.held + node);
  const voters = m.votersOf(m.to, held, m.next(at.version + node));
  for (let other = 0; other < at.nodes; other++) {
    if (((voters >> other) & 1) === 1 || !m.doesWithout(m.to, node, other)) continue;
    m.put(at.without + node * at.nodes + other, 0);
    if (m.next(at.abstained + other) === held) m.put(at.abstention + other, ABSTENTION.takenBack);
  }
}

/**
 * A restarted agent reads from the guard which voters it does without. It revokes all other numbers, because it counts
 * from its own start.
 */
export function restartOwner(m: Machine, node: number): void {
  const { at } = m;
  const held = m.next(at.held + node);
  if (!m.abstains || held === 0) return;
  for (let voter = 0; voter < at.nodes; voter++) {
    if (m.doesWithout(m.to, node, voter) && !m.guards['count-when-guarded']) requireVoter(m, node, voter);
    if (m.next(at.abstained + voter) !== held || m.doesWithout(m.to, node, voter)) continue;
    const phase = m.next(at.abstention + voter);
    if (m.guards['count-from-start']) {
      if (phase !== ABSTENTION.wiped) m.put(at.abstention + voter, ABSTENTION.takenBack);
    } else if (phase === ABSTENTION.takenBack) m.put(at.abstention + voter, ABSTENTION.undermined);
  }
}

/** A4, A5: a message that ends an abstention arrives, however late. */
export const receiveAbstentionEnd: Rule = (m) => {
  const { at } = m;
  if (!m.abstains) return;
  for (let voter = 0; voter < at.nodes; voter++) {
    const epoch = abstainsFrom(m, m.from, voter);
    if (epoch === 0 || !m.runs(voter)) continue;
    const phase = m.get(at.abstention + voter);
    if (phase === ABSTENTION.takenBack || phase === ABSTENTION.undermined) {
      m.begin();
      if (m.guards['free-promises']) renewPromise(m, voter, epoch);
      wipe(m, voter);
      m.take(LEARNS_FREE, voter, m.get(at.owner + epoch), epoch);
    }
    if (isHigherEpochSeen(m, epoch)) {
      m.begin();
      if (m.guards['higher-promises']) renewPromise(m, voter, epoch);
      m.put(at.highest + voter, Math.max(m.get(at.highest + voter), 2 * epoch + 1));
      endAbstention(m, voter);
      m.take(LEARNS_HIGHER, voter, 0, epoch);
    }
    if (isFollowed(m, epoch)) {
      m.begin();
      endAbstention(m, voter);
      m.take(LEARNS_FOLLOWED, voter, 0, epoch);
    }
    if (isReleased(m, epoch)) {
      m.begin();
      endAbstention(m, voter);
      m.take(LEARNS_RELEASE, voter, 0, epoch);
    }
    if (!m.guards['over-known']) {
      m.begin();
      endAbstention(m, voter);
      m.take(FORGETS, voter, 0, epoch);
    }
  }
};

/** Replies to a request with a promise. Of a higher epoch that has ended, the model knows only that it is higher. */
function renewPromise(m: Machine, voter: number, epoch: number): void {
  const { at } = m;
  m.put(at.promise + voter, Math.max(m.promiseLength, m.get(at.promise + voter)));
  m.put(at.promised + voter, Math.max(epoch, m.get(at.promised + voter)));
}

/** True if a node may have asked for a higher epoch: a node that asks has the epoch on disk. */
function isHigherEpochSeen(m: Machine, epoch: number): boolean {
  const { at } = m;
  for (let node = 0; node < at.nodes; node++) if (m.get(at.highest + node) > 2 * epoch) return true;
  return false;
}

/** True if the coordinator knows that a higher epoch has begun. */
function isFollowed(m: Machine, epoch: number): boolean {
  const { at } = m;
  return m.get(at.current) > epoch && (m.get(at.confirmed) !== 0 || !m.guards['followed-confirmed']);
}

/** True if the coordinator knows of a release of this epoch or a higher one. */
function isReleased(m: Machine, epoch: number): boolean {
  const { at } = m;
  if (m.get(at.released) !== 0 && m.get(at.current) >= epoch) return true;
  for (let higher = epoch + 1; higher <= at.epochs; higher++)
    if (m.votersOf(m.from, higher, 0) !== 0 && m.get(at.cause + higher) === CAUSE.release) return true;
  return false;
}

/** Forgets abstentions from leases that nobody holds any more. */
export function dropAbstentions(m: Machine): void {
  const { at } = m;
  for (let voter = 0; voter < at.nodes; voter++) {
    const epoch = m.next(at.abstained + voter);
    if (epoch === 0) continue;
    const owner = m.next(at.owner + epoch);
    const isOver = m.next(at.lost + owner) !== 0 && m.next(at.group + owner) === GROUP.down && m.guards['lost-is-lost'];
    if (m.next(at.held + owner) !== epoch || isOver) endAbstention(m, voter);
  }
}
