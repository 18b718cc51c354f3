/** The start of an instance, as a standby. */
import { fail, failedProbe, type Outcome } from '../../resource.ts';
import type { Parts } from './parts.ts';
import { awaitStart, type Wait, whileSamePrimary } from './succession.ts';

/** @param onWait called with what it waits for, and with undefined when the wait has ended. */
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
  if (!(await awaitStart(starting, signal, onWait))) return fail('its start was called off');
  runner.processes.takeBack();
  runner.clearFailure();
  const probed = memory.now.view?.life ?? null;
  memory.change({ wasPromoted: false, isStarting: true, lastSample: null, notified: instances(), probed });
  const outcome = await runner.during('start', () =>
    whileSamePrimary(starting, signal, (same) => actions.patient(() => agent.ocf.start(same))),
  );
  if (outcome === undefined) return start(parts, signal, onWait);
  memory.change({ hadProcesses: outcome.ok && runner.processes.exist });
  runner.lastResult = outcome.ok ? { state: 'running' } : failedProbe(outcome.reason);
  if (outcome.ok) memory.change({ role: 'unpromoted', run: memory.now.run + 1, isStarting: false });
  return outcome;
}
