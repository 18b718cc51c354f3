/** The start, promotion and stop of an instance. Each runs in its caller's queue slot. For demotion see demoter.ts. */
import type { InstanceRole } from '../../../../schemas/wire/roles.ts';
import { anySignal } from '../../../system/index.ts';
import { fail, failedProbe, type Outcome } from '../../resource.ts';
import { startOutcome } from '../codes.ts';
import type { InstanceDeps } from './deps.ts';
import type { DurableState } from './durable.ts';
import { beforePromotion, listsOf } from './notices.ts';
import type { Notifier } from './notifier.ts';
import type { Prober } from './replication/prober.ts';
import type { Runner } from './runner.ts';
import type { InstanceRecord } from './store.ts';
import { awaitStart, type Wait, whileJoinable, whileSamePrimary } from './succession.ts';

export interface Parts extends InstanceDeps {
  readonly durable: DurableState;
  readonly runner: Runner;
  readonly notifier: Notifier;
  readonly prober: Prober;
  /** The instances as the agent is shown them. */
  readonly instances: () => InstanceRole[];
}

/** Starts it as a standby. @param onWait called with what it waits for, and with undefined when the wait has ended. */
export async function start(
  parts: Parts,
  signal: AbortSignal,
  onWait: (wait: Wait | undefined) => void,
): Promise<Outcome> {
  const { node, memory, durable, actions, runner, clock, instances } = parts;
  if (memory.now.role !== 'stopped') return { ok: true };
  const agent = parts.agent();
  // after a common power cut every Galera server would join the others, and together they would lose their positions
  // mutant: promotion/stored-view
  const starting = { node, memory, agent, clock, stored: agent.all ? null : durable.found.view };
  if (!(await awaitStart(starting, signal, onWait))) return fail('its start was cancelled');
  runner.processes.moveFromLease();
  runner.clearFailure();
  const probed = memory.now.view?.life ?? null;
  memory.change({ wasPromoted: false, isStarting: true, lastSample: null, notified: instances(), probed });
  const outcome = await runner.during('start', () =>
    whileSamePrimary(starting, signal, (same) => actions.run(() => agent.ocf.start(same))),
  );
  if (outcome === undefined) return start(parts, signal, onWait);
  memory.change({ hadProcesses: outcome.ok && runner.processes.exist });
  runner.lastResult = outcome.ok ? { state: 'running' } : failedProbe(outcome.reason);
  if (outcome.ok) memory.change({ role: 'unpromoted', run: memory.now.run + 1, isStarting: false });
  return outcome;
}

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

/** Waits until the coordinator has stored the new timeline. No address may lead clients here before that. */
async function awaitRecord({ node, memory, prober }: Parts, signal: AbortSignal): Promise<Outcome> {
  await prober.probe();
  const isRecorded = ({ view, role }: InstanceRecord) =>
    role !== 'promoted' ||
    view?.replication === undefined ||
    view.instances.some((one) => one.node === node && one.role === 'promoted');
  return (await memory.until(isRecorded, signal)) ? { ok: true } : fail('the coordinator has not stored its promotion');
}

/** Stops an instance that is not promoted. @param hasFailed by its last monitor. */
export async function stop(parts: Parts, signal: AbortSignal, hasFailed: boolean): Promise<Outcome> {
  const { node, memory, actions, runner, notifier, prober, agent } = parts;
  // pgsqlms recovers a crashed standby when it is notified that a start will follow, and cannot stop it otherwise
  const instances = parts.instances().map((one) => (one.node === node ? { ...one, role: 'unpromoted' as const } : one));
  const changes = { stop: [node], start: hasFailed ? [node] : [] };
  const lastSample = hasFailed ? null : await lastingSample(parts);
  memory.change({ role: 'stopped' });
  if (runner.lastResult?.state !== 'stopped')
    await notifier.notify({ type: 'pre', operation: 'stop', instances, changes }, signal, runner.processes.cgroup);
  const outcome = await noteStop(parts, await actions.run(() => agent().ocf.stop(signal)));
  if (outcome.ok && lastSample !== null) {
    memory.change({ lastSample, wasPromoted: false });
    await prober.probe();
  }
  return outcome;
}

/** Called after the instance's processes were killed. */
export async function forceStop(parts: Parts, signal: AbortSignal): Promise<Outcome> {
  return noteStop(parts, await parts.actions.run(() => parts.agent().ocf.forceStop(signal)));
}

/** The sample of a detached instance whose data survives a stop; otherwise null. */
async function lastingSample({ memory, prober }: Parts): Promise<InstanceRecord['lastSample']> {
  if (memory.now.role !== 'unpromoted') return null;
  await prober.probe();
  const { sample, follows } = prober.reading;
  return sample !== undefined && sample.persistence !== 'none' && follows === null ? sample : null;
}

/** The agents for PostgreSQL fail to stop a server that has crashed, or whose data is being replaced. */
async function noteStop({ memory, runner, agent }: Parts, outcome: Outcome): Promise<Outcome> {
  const files = outcome.ok || runner.processes.exist ? undefined : await agent().driver?.inspect?.();
  if (!outcome.ok && files?.isRunning !== false) return outcome;
  runner.clearFailure();
  runner.lastResult = { state: 'stopped' };
  memory.change({ role: 'stopped', leased: null, hadProcesses: false, isStarting: false });
  return { ok: true };
}
