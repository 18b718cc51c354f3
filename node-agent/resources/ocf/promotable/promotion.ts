/** The promotion of an instance: the coordinator's consent, the notifications, the agent's promote. */
import { anySignal } from '../../../system/index.ts';
import { fail, type Outcome } from '../../resource.ts';
import { startOutcome } from '../codes.ts';
import type { Remembered } from './memory.ts';
import { beforePromotion, listsOf } from './notices.ts';
import type { Parts } from './parts.ts';
import { whileJoinable } from './succession.ts';

/** Makes it the only primary, under a lease. */
export async function promoteAlone(parts: Parts, signal: AbortSignal): Promise<Outcome> {
  const { memory, durable, notifier, clock, agent } = parts;
  const problem = await notifier.announcePromotion(anySignal([signal, clock.limit(agent().promoteMs)]));
  if (problem !== undefined) return fail(problem, 'hard');
  memory.change({ wasPromoted: true, demotion: null });
  await durable.save(memory.now);
  const outcome = await promote(parts, signal);
  return outcome.ok ? awaitRecord(parts, signal) : { ...outcome, severity: 'hard' };
}

/** Makes it one of several primaries. */
export async function join(parts: Parts, signal: AbortSignal): Promise<Outcome> {
  const outcome = await whileJoinable(parts, signal, (joinable) => promote(parts, joinable));
  if (outcome !== undefined) return outcome;
  const killed = await parts.runner.kill();
  return killed.ok ? fail('the instances that it was joining have stopped or lost their quorum', 'soft') : killed;
}

/** The failure is soft if the agent has succeeded and left the instance running unpromoted. */
async function promote(parts: Parts, signal: AbortSignal): Promise<Outcome> {
  const { node, memory, runner, notifier, prober, agent, instances } = parts;
  const { id, promoteMs } = agent();
  const notice = beforePromotion(node, instances(), memory.now.view?.handedOverBy);
  const [answer, result] = await runner.during('promote', async () => {
    // a probe that has begun may still detach it
    await prober.probe();
    await notifier.notify(notice, signal);
    return [await runner.act('promote', promoteMs, signal, listsOf(id, notice)), await runner.monitor(signal)] as const;
  });
  const outcome = 'code' in answer ? startOutcome(answer) : fail(answer.reason, 'hard', answer.output);
  if (!outcome.ok) return { ...outcome, severity: 'hard' };
  if (memory.now.role === 'promoted') return { ok: true };
  const reason = result.state === 'failed' ? result.reason : 'it is not promoted';
  return fail(`after its promote: ${reason}`, result.state === 'running' ? 'soft' : 'hard');
}

/** No address leads clients here before the coordinator has stored the new timeline. */
async function awaitRecord({ node, memory, prober }: Parts, signal: AbortSignal): Promise<Outcome> {
  await prober.probe();
  const isRecorded = ({ view, role }: Remembered) =>
    role !== 'promoted' ||
    view?.replication === undefined ||
    view.instances.some((one) => one.node === node && one.role === 'promoted');
  return (await memory.until(isRecorded, signal)) ? { ok: true } : fail('the coordinator has not stored its promotion');
}
