/** The stop of an instance that is not promoted. */
import type { Outcome } from '../../resource.ts';
import type { Remembered } from './memory.ts';
import type { Parts } from './parts.ts';

/** @param hasFailed by its last monitor. */
export async function stop(parts: Parts, signal: AbortSignal, hasFailed: boolean): Promise<Outcome> {
  const { node, memory, actions, runner, notifier, prober, agent } = parts;
  // pgsqlms recovers a crashed standby when it is notified that a start will follow, and cannot stop it otherwise
  const instances = parts.instances().map((one) => (one.node === node ? { ...one, role: 'unpromoted' as const } : one));
  const changes = { stop: [node], start: hasFailed ? [node] : [] };
  const lastSample = hasFailed ? null : await lastingSample(parts);
  memory.change({ role: 'stopped' });
  if (runner.lastResult?.state !== 'stopped')
    await notifier.notify({ type: 'pre', operation: 'stop', instances, changes }, signal, runner.processes.cgroup);
  const outcome = await noteStop(parts, await actions.patient(() => agent().ocf.stop(signal)));
  if (outcome.ok && lastSample !== null) {
    memory.change({ lastSample, wasPromoted: false });
    await prober.probe();
  }
  return outcome;
}

/** After its processes were killed. */
export async function forceStop(parts: Parts, signal: AbortSignal): Promise<Outcome> {
  return noteStop(parts, await parts.actions.patient(() => parts.agent().ocf.forceStop(signal)));
}

/** The state of an instance that follows nobody, and keeps its data when it is stopped. */
async function lastingSample({ memory, prober }: Parts): Promise<Remembered['lastSample']> {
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
