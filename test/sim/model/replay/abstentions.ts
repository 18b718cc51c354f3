/** The steps for abstentions (A1 to A5); code.ts has the other steps. */
import { abstentionsToReport } from '../../../../node-agent/leases/keeper/abstentions.ts';
import { ABSTAINS } from '../../../../schemas/wire/capabilities.ts';
import type { Code } from './code.ts';
import type { Refusal } from './coordinator.ts';
import { GROUP } from './guard.ts';
import type { CodeNode } from './node.ts';
import type { PromiseInFlight } from './post.ts';
import { LEASE_TICKS } from './world.ts';

/** The owner learns that a voter abstains, and its guard does without that voter. */
export function countOn(code: Code, index: number, voter: number): Refusal | undefined {
  return doesWithout(code, index, voter, true);
}

/** The owner learns that the voter could take over, and its guard requires that voter again. */
export function revokeAbstention(code: Code, index: number, voter: number): Refusal | undefined {
  return doesWithout(code, index, voter, false);
}

function doesWithout(code: Code, index: number, voter: number, wanted: boolean): Refusal | undefined {
  const node = code.node(index);
  const inFlight = code.post.promise(index, voter);
  if (inFlight === undefined || code.age(inFlight.atMs) === LEASE_TICKS) return 'nothing-sent';
  if (node.held?.nextVoters !== undefined) return 'not-counted';
  const promised = node.held?.promised[inFlight.from];
  node.receiveAgain(inFlight, { abstained: inFlight.answer.abstained, ...(wanted ? {} : { hears: true }) }, code.nowMs);
  if (node.held?.promised[inFlight.from] !== promised) return 'extends-first';
  node.settle(code.nowMs);
  node.shortened = true;
  node.sendAll(code.nowMs);
  return (node.active?.voters.abstaining?.includes(inFlight.from) === true) === wanted ? undefined : 'not-counted';
}

/** The newest request of an owner that requires this voter again arrives, and the reply is lost. */
export function receiveRevocation(code: Code, voter: number, owner: number): Refusal | undefined {
  const [asker, asked] = [code.node(owner), code.node(voter)];
  asker.sendAll(code.nowMs);
  const ask = asker.outbox.asks.get(asked.name);
  if (ask === undefined) return 'nothing-sent';
  const { abstain: _unasked, ...request } = ask.what;
  asked.receiveAsk(request, code.nowMs);
  return abstention(asked) === undefined ? undefined : 'not-free';
}

/** A node reports its abstention, and the coordinator replies whether it is still needed. */
export function reportAbstention(code: Code, index: number): Refusal | undefined {
  const node = code.node(index);
  const report = node.hello(code.nowMs);
  if (report === undefined || node.keep === undefined) return 'nothing-sent';
  const withAbstentions = { ...report, abilities: [ABSTAINS], abstained: abstentionsToReport(node.keep) };
  const { reply } = code.coordinator.receive(withAbstentions, code.nowMs);
  node.handle({ type: 'reply', reply }, code.nowMs);
  code.inform();
  return abstention(node) === undefined ? undefined : 'not-over';
}

export function abstention({ keep, guard }: CodeNode) {
  return (keep ?? guard.disk).abstentions[GROUP];
}

export type AbstentionFields = Partial<Pick<PromiseInFlight['answer'], 'abstained' | 'hears'>>;
