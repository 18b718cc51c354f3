/** The safety properties, and the situations that a run must reach to prove anything. */

import { isHung } from './hang.ts';
import { AGENT, CAUSE, GROUP, NONE, ORDER } from './layout.ts';
import type { Machine } from './machine.ts';
import { type Move, moveOf } from './moves.ts';
import { executorOf, targetOf } from './orders.ts';

export const VIOLATIONS = {
  two: 'two nodes run the group at once',
  back: 'the group starts in an epoch below one in which it ran before',
  contact: 'a node sends off to an owner that holds its unexpired promise',
  alive: 'a node is switched off although the coordinator learned in time that it is alive',
  granted: 'a node is switched off by an order that is older than its grant',
  mutual: 'two nodes switch each other off',
} as const;
export type Violation = keyof typeof VIOLATIONS;

const STARTS = moveOf('starts');
const SENDS_OFF = moveOf('sends off');
const SWITCHED_OFF = moveOf('is switched off');
const RECEIVES_RESULT = moveOf('receives the fence result');

export function nodesUp(m: Machine): number {
  let up = 0;
  for (let node = 0; node < m.at.nodes; node++) if (m.next(m.at.group + node) === GROUP.up) up |= 1 << node;
  return up;
}

/** Checks the step just taken, in true time. */
export function violated(m: Machine, move: Move, epoch: number, extra: number): Violation | undefined {
  const up = nodesUp(m);
  if ((up & (up - 1)) !== 0) return 'two';
  if (move === SENDS_OFF) return violatedByCommand(m, extra);
  if (move === SWITCHED_OFF && m.boundsFencing) return violatedByPowerOff(m, extra);
  return move === STARTS && epoch > 0 && epoch < m.get(m.at.started) ? 'back' : undefined;
}

function violatedByCommand(m: Machine, order: number): Violation | undefined {
  const { at } = m;
  const [executor, target] = [executorOf(m.from, order), targetOf(m.from, order)];
  if (m.get(order + ORDER.evenIfAlive) === 0 && m.get(at.got + target * at.nodes + executor) > 0) return 'contact';
  const isMutual = at.orders.some(
    (other) =>
      m.get(other + ORDER.command) !== 0 &&
      executorOf(m.from, other) === target &&
      targetOf(m.from, other) === executor,
  );
  return isMutual && m.boundsFencing ? 'mutual' : undefined;
}

function violatedByPowerOff(m: Machine, order: number): Violation | undefined {
  if (m.get(order + ORDER.grace) === 0) return 'alive';
  return m.get(order + ORDER.granted) !== 0 ? 'granted' : undefined;
}

export const SITUATIONS = [
  'starts after a wait',
  'starts after a release',
  'adopts after a release, its promise void',
  'starts after a proof of death',
  'up on promises alone',
  'up as sole voter, without the coordinator',
  'up while its agent does not run',
  'up while another holds a higher epoch',
  'voters are being changed',
  'the lease is suspect',
  'up without a voter that abstains',
  'starts after a proof by fencing',
  'switched off while hung past its lease',
  'switched off while a voter abstains',
  'switched off in the last tick after its return',
  'boots before the proof by fencing',
  'switched off while a voter’s contact is unreported',
] as const;
export type Situation = (typeof SITUATIONS)[number];

const ADOPTS = moveOf('adopts');

/** Counts, by situation, the new states that show it, or the steps to it. */
export class Reached {
  readonly counts = new Float64Array(SITUATIONS.length);

  /** Called for every step, because a voided promise leads to a state that is reached sooner without a promise. */
  noteStep(m: Machine, move: Move, node: number, epoch: number, extra: number): void {
    const { at } = m;
    if (m.fences) this.#noteFencing(m, move, node, epoch, extra);
    if (move !== ADOPTS || m.get(at.cause + epoch) !== CAUSE.release || m.get(at.promise + node) === 0) return;
    this.counts[2] = (this.counts[2] ?? 0) + 1;
  }

  #noteFencing(m: Machine, move: Move, node: number, epoch: number, order: number): void {
    const { at } = m;
    if (move === STARTS && m.get(at.cause + epoch) === CAUSE.proof && m.bounds.faults.proof === 0)
      this.#count('starts after a proof by fencing');
    if (move === RECEIVES_RESULT && epoch !== 0 && m.runs(node)) this.#count('boots before the proof by fencing');
    if (move !== SWITCHED_OFF) return;
    if (isHung(m, node) && m.get(at.lost + node) !== 0) this.#count('switched off while hung past its lease');
    if (m.livesWithout(m.from, node)) this.#count('switched off while a voter abstains');
    const isUnreported = m.get(order + ORDER.evenIfAlive) === 0 && m.get(order + ORDER.grace) === NONE;
    const executor = executorOf(m.from, order);
    for (let voter = 0; voter < at.nodes; voter++)
      if (isUnreported && voter !== executor && m.get(at.got + node * at.nodes + voter) > 0)
        this.#count('switched off while a voter’s contact is unreported');
    if (m.get(order + ORDER.grace) === 1) this.#count('switched off in the last tick after its return');
  }

  #count(situation: Situation): void {
    const index = SITUATIONS.indexOf(situation);
    this.counts[index] = (this.counts[index] ?? 0) + 1;
  }

  noteState(m: Machine, move: Move, epoch: number): void {
    const { at } = m;
    const { counts } = this;
    const cause = m.get(at.cause + epoch);
    if (move === STARTS && m.get(at.started) < epoch) {
      const index = cause === CAUSE.wait ? 0 : cause === CAUSE.release ? 1 : 3;
      counts[index] = (counts[index] ?? 0) + 1;
    }
    for (let other = 0; other < at.nodes; other++) this.#noteNode(m, other);
    if (m.next(at.pending) !== 0) counts[8] = (counts[8] ?? 0) + 1;
    if (m.next(at.doubt) !== 255) counts[9] = (counts[9] ?? 0) + 1;
  }

  /** Counts a node's situations in the next state, whose nodes may be ordered differently from the current one. */
  #noteNode(m: Machine, node: number): void {
    const { at } = m;
    const { counts } = this;
    if (m.next(at.group + node) !== GROUP.up) return;
    const held = m.next(at.held + node);
    if (m.next(at.lease + node) === 0 && held !== 0 && m.valid(m.to, node)) {
      const index = m.votersOf(m.to, held, m.next(at.version + node)) === 1 << node ? 5 : 4;
      counts[index] = (counts[index] ?? 0) + 1;
      if (m.abstains && m.livesWithout(m.to, node)) counts[10] = (counts[10] ?? 0) + 1;
    }
    if (m.next(at.agent + node) !== AGENT.running) counts[6] = (counts[6] ?? 0) + 1;
    for (let other = 0; other < at.nodes; other++) if (m.next(at.held + other) > held) counts[7] = (counts[7] ?? 0) + 1;
  }
}
