/** The voter's rules: promises to the owner of a lease (P1). */

import { abstain, receiveAsk } from './abstentions.ts';
import { die } from './faults.ts';
import { ABSTENTION, GROUP, NONE } from './layout.ts';
import type { Machine, Rule } from './machine.ts';
import { moveOf } from './moves.ts';

const PROMISES = moveOf('promises');
const ABSTAINS = moveOf('abstains');
const LEAVES = moveOf('abstains and leaves');
const IS_ANSWERED = moveOf('is answered');

/**
 * P1. Only voters are asked. A promise to an owner who can no longer use it binds the voter alone, so such requests are not modelled.
 */
export const promise: Rule = (m) => {
  const { at } = m;
  for (let owner = 0; owner < at.nodes; owner++) {
    const age = m.get(at.ask + owner);
    if (age === NONE) continue;
    const epoch = m.get(at.held + owner);
    const voters = asked(m, owner, epoch);
    for (let voter = 0; voter < at.nodes; voter++)
      if (voter !== owner && ((voters >> voter) & 1) === 1 && mayPromise(m, voter, epoch))
        reply(m, voter, owner, epoch, age);
  }
};

/** A1: a voter that could promise may also abstain: after the delay, or when its agent exits cleanly. */
function reply(m: Machine, voter: number, owner: number, epoch: number, age: number): void {
  const { at } = m;
  givePromise(m, voter, owner, epoch, age);
  m.take(PROMISES, voter, owner, epoch, m.next(at.promise + voter));
  if (!m.abstains) return;
  const stands = m.get(at.abstained + voter) === epoch && m.get(at.abstention + voter) === ABSTENTION.stands;
  const { delay } = m.bounds.faults;
  const isDue = delay === 0 || m.get(at.silence + voter) === delay;
  if (stands || !(isDue || m.left('crash') > 0)) return;
  givePromise(m, voter, owner, epoch, age);
  abstain(m, voter, epoch);
  if (!isDue) {
    m.spend('crash');
    die(m, voter);
  }
  m.take(isDue ? ABSTAINS : LEAVES, voter, owner, epoch);
}

/** A1: one reply of the coordinator ends the silence. */
export const isAnswered: Rule = (m) => {
  if (m.bounds.faults.delay === 0) return;
  for (let node = 0; node < m.at.nodes; node++) {
    if (!m.runs(node) || m.get(m.at.silence + node) === 0) continue;
    m.begin();
    m.put(m.at.silence + node, 0);
    m.take(IS_ANSWERED, node);
  }
};

/** The owner's current voters, plus new voters that are not in its guard yet. */
function asked(m: Machine, owner: number, epoch: number): number {
  const { at } = m;
  const known = m.get(at.version + owner);
  let voters = m.votersOf(m.from, epoch, known);
  for (let version = known + 1; version < at.versions; version++)
    if (m.get(at.reply + epoch * at.versions + version) !== NONE) voters |= m.votersOf(m.from, epoch, version);
  return voters;
}

function mayPromise(m: Machine, voter: number, epoch: number): boolean {
  const { at } = m;
  if (!m.runs(voter)) return false;
  if (m.guards['refuse-lower'] && 2 * epoch < m.get(at.highest + voter)) return false;
  const holds = m.get(at.held + voter) !== 0 || m.get(at.group + voter) !== GROUP.down;
  return !(m.guards['refuse-holder'] && holds);
}

function givePromise(m: Machine, voter: number, owner: number, epoch: number, age: number): void {
  const { at } = m;
  m.begin();
  m.put(at.promise + voter, Math.max(m.promiseLength, m.get(at.promise + voter)));
  if (epoch > m.get(at.promised + voter)) m.put(at.promised + voter, epoch);
  m.put(at.highest + voter, Math.max(2 * epoch, m.get(at.highest + voter)));
  if (m.fences) m.put(at.contact + voter * at.nodes + owner, m.L);
  if (m.keepsClaims) dropClaim(m, voter);
  const offset = at.promiseReply + owner * at.nodes + voter;
  if (age < m.get(offset)) m.put(offset, age);
  if (m.abstains) receiveAsk(m, voter, epoch);
}

/**
 * P1: a node with a claim in flight promises nothing. The model over-approximates this: the node promises, and ignores
 * any resulting grant.
 */
function dropClaim(m: Machine, voter: number): void {
  const { at } = m;
  m.put(at.claim + voter, NONE);
  for (let epoch = 1; epoch <= at.epochs; epoch++)
    if (m.next(at.owner + epoch) === voter && m.next(at.held + voter) !== epoch)
      m.to.fill(NONE, at.reply + epoch * at.versions, at.reply + (epoch + 1) * at.versions);
}
