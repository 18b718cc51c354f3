/** Runs OCF actions on an instance, in the caller's queue slot, and keeps the result of the last monitor. */

import type { Role } from '../../../../schemas/wire/roles.ts';
import { anySignal, type Cgroup } from '../../../system/index.ts';
import { fail, failedProbe, type Outcome, type Probe } from '../../resource.ts';
import type { Action, ActionResult } from '../action.ts';
import { monitorResult } from '../codes.ts';
import type { Agent } from './agent.ts';
import type { InstanceDeps } from './deps.ts';
import { Processes } from './processes.ts';
import type { Prober, Transition } from './replication/prober.ts';

export interface RunnerOptions extends InstanceDeps {
  readonly prober: () => Prober;
  readonly cgroupAt: (path: string) => Cgroup;
  /** The instance has failed between two monitors. */
  readonly onFailure: () => void;
}

export class Runner {
  /** Undefined: no monitor or action has run in this process. */
  lastResult: Probe | undefined;
  readonly #options: RunnerOptions;
  readonly #unanswered = { count: 0 };
  readonly #createdAtMs: number;
  #failure: string | undefined;
  #transition: Transition | undefined;

  constructor(options: RunnerOptions) {
    this.#options = options;
    this.#createdAtMs = options.clock.bootMs();
  }

  get processes(): Processes {
    const { agent, memory, cgroupAt } = this.#options;
    return new Processes(agent().cgroup, memory, cgroupAt);
  }

  get transition(): Transition | undefined {
    return this.#transition;
  }

  /** Runs actions that the prober must not disturb. */
  async during<T>(transition: Transition, actions: () => Promise<T>): Promise<T> {
    this.#transition = transition;
    try {
      return await actions();
    } finally {
      this.#transition = undefined;
    }
  }

  act(
    action: Action['action'],
    timeoutMs: number,
    signal: AbortSignal,
    environment: Record<string, string>,
  ): Promise<ActionResult> {
    const { actions, agent } = this.#options;
    const { cgroup } = this.processes;
    return actions.run(() => agent().ocf.act({ action, cgroup, timeoutMs, signal, environment }));
  }

  /** @param isDemoted true right after a demote, for which some OCF agents stop the instance; a start follows. */
  async monitor(signal: AbortSignal, isDemoted = false): Promise<Probe> {
    const { agent, prober, memory, clock } = this.#options;
    const mayBeInterrupted = memory.now.role === 'promoted' && clock.bootMs() < this.#createdAtMs + agent().demoteMs;
    const subject = {
      ...this.#options,
      agent: agent(),
      prober: prober(),
      processes: this.processes,
      mayBeDemoting: this.#transition === 'demote' || mayBeInterrupted,
      unanswered: this.#unanswered,
    };
    const monitored = await monitor(subject, signal, isDemoted);
    const result = this.#failure === undefined ? monitored : failedProbe(this.#failure);
    this.lastResult = isDemoted && result.state === 'stopped' ? { state: 'running' } : result;
    return result;
  }

  async kill(): Promise<Outcome> {
    const { processes } = this;
    if (!(await processes.kill()))
      return fail(`${processes.cgroup.processNames().join(', ')} does not end after SIGKILL`);
    this.lastResult = { state: 'stopped' };
    this.#options.memory.change({ role: 'stopped', leased: null });
    return { ok: true };
  }

  /** Every monitor fails with this reason, until the instance is stopped or started. */
  markFailed(reason: string): void {
    this.#failure = reason;
    this.lastResult = failedProbe(reason);
    this.#options.onFailure();
  }

  clearFailure(): void {
    this.#failure = undefined;
    this.#unanswered.count = 0;
  }
}

/** How long a monitor waits for the first view of a session. */
const FIRST_VIEW_MS = 2_000;
/** Consecutive monitors without exit code that an in-memory standby survives. A stalled node agent causes them too. */
const TOLERATED_UNANSWERED = 2;

const ROLE_BY_CODE: Readonly<Record<number, Role>> = {
  0: 'unpromoted',
  190: 'unpromoted',
  8: 'promoted',
  191: 'promoted',
};

interface Subject extends Pick<RunnerOptions, 'memory' | 'actions' | 'clock'> {
  readonly agent: Agent;
  readonly processes: Processes;
  readonly prober: Prober;
  /** The monitor is part of a demote, or a demote of the previous agent may still be within its timeout. */
  readonly mayBeDemoting: boolean;
  /** Counts the monitors in a row that have ended without an exit code. */
  readonly unanswered: { count: number };
}

/**
 * Runs a monitor and records the role. A failed monitor leaves the role unchanged, unless no process is left.
 * @param mayLinger processes of a server that was just stopped may still be exiting.
 */
async function monitor(subject: Subject, signal: AbortSignal, mayLinger: boolean): Promise<Probe> {
  const { agent, memory, processes, clock, unanswered } = subject;
  const waitMs = Math.ceil(agent.ocf.times.monitorMs / 4);
  if (memory.now.view === null)
    await memory.until(({ view }) => view !== null, clock.limit(Math.min(FIRST_VIEW_MS, waitMs)));
  const { role: was, view, probed } = memory.now;
  const life = view?.life ?? null;
  const begunAt = clock.bootMs();
  // in a probe OCF agents set their initial scores, which would overwrite a standby's good score
  const isProbe = was === 'stopped' || probed !== life;
  let { result, cut } = await run(subject, isProbe, waitMs, signal);
  const hasFailed = cut === undefined && 'code' in result && probeBy(result, !isProbe).state === 'failed';
  if (hasFailed && was !== 'stopped' && !mayLinger && agent.driver !== undefined && processes.exist) {
    const note = await recoveryNote(subject);
    if (note !== undefined && processes.exist) return { state: 'running', note };
    // the server may have recovered between the monitor and the replication probe
    ({ result, cut } = await run(subject, isProbe, waitMs, signal));
  }
  if ('code' in result) unanswered.count = 0;
  else if (cut === undefined && ++unanswered.count <= TOLERATED_UNANSWERED && (await isStandbyInMemory(subject)))
    return { state: 'running', note: `${result.reason}, but the server answers` };
  // among instances with a lease only a promoted one writes about the others
  const role = cut === undefined ? roleBy(result) : agent.all ? was : 'promoted';
  // heartbeat:redis starts its server as a primary
  if (role === 'promoted' && memory.now.isStarting) return failedProbe('its start was interrupted');
  const note = cut === 'unanswered' ? { note: 'its agent waits for the coordinator' } : {};
  const reported: Probe = cut === undefined ? probeBy(result, !isProbe) : { state: 'running', ...note };
  if (reported.state === 'running' && agent.pidFile !== undefined && !processes.exist) processes.capture(agent.pidFile);
  const found = withProcesses(reported, processes, mayLinger);
  if (found.state === 'running' && role === 'promoted' && was === 'promoted') subject.prober.monitored(begunAt);
  if (found.state === 'running')
    memory.change({
      role: role ?? (was === 'stopped' ? 'unpromoted' : was),
      hadProcesses: processes.exist,
      ...(was === 'stopped' ? { run: memory.now.run + 1, lastSample: null, isStarting: false } : {}),
      ...(role === 'promoted' && !agent.all ? { wasPromoted: true } : {}),
      ...(role === 'promoted' && !subject.mayBeDemoting ? { demotion: null } : {}),
      ...(cut === undefined ? { probed: life } : {}),
      ...(cut === undefined && role === 'promoted' ? { monitored: life } : {}),
    });
  else if (found.state === 'stopped' || found.ended === true) memory.change({ role: 'stopped' });
  return found;
}

/** @returns why a restart would only delay the server's own recovery. */
async function recoveryNote({ agent, memory, prober }: Subject): Promise<string | undefined> {
  await prober.probe();
  const kind = prober.reading.condition?.kind;
  if (kind === 'recovering' && prober.conditionMs < agent.ocf.times.startMs) return 'it is recovering from a crash';
  // an older coordinator would count it as taking writes
  const order = memory.now.view?.replication;
  return kind === 'partitioned' && order !== undefined && order.restart !== true ? 'it has no quorum' : undefined;
}

/** True if the server itself reports that it is a standby, and a restart would lose its data. */
async function isStandbyInMemory({ agent, memory, processes, prober }: Subject): Promise<boolean> {
  const { role, leased, wasPromoted } = memory.now;
  const mayPromoteTakeEffect = leased !== null && wasPromoted;
  if (agent.driver === undefined || role !== 'unpromoted' || mayPromoteTakeEffect || !processes.exist) return false;
  await prober.probe();
  const { sample, follows } = prober.reading;
  return follows !== undefined && sample?.persistence === 'none' && sample.isEmpty !== true;
}

function run({ agent, memory, actions }: Subject, isProbe: boolean, waitMs: number, signal: AbortSignal) {
  const { ocf, group, all } = agent;
  const { monitorMs: timeoutMs, monitorIntervalMs } = ocf.times;
  const intervalMs = isProbe ? 0 : monitorIntervalMs;
  const act = (killed: AbortSignal) =>
    group.operate((cgroup) =>
      ocf.act({ action: 'monitor', cgroup, timeoutMs, intervalMs, signal: anySignal([signal, killed]) }),
    );
  const isRoleUnknown = all && memory.now.role === 'stopped';
  return actions.runInterruptible(isRoleUnknown ? [] : ['unanswered', 'refused'], !isProbe, act, waitMs);
}

function withProcesses(reported: Probe, processes: Processes, mayLinger: boolean): Probe {
  if (reported.state === 'stopped')
    return processes.exist && !mayLinger
      ? failedProbe(
          `its monitor says that it does not run, but it has processes: ${processes.cgroup.processNames().join(', ')}`,
        )
      : reported;
  if (!processes.haveEnded) return reported;
  // they may have been killed while the monitor ran
  return { ...(reported.state === 'failed' ? reported : failedProbe('its last process ended')), ended: true };
}

const roleBy = (result: ActionResult) => ('code' in result ? ROLE_BY_CODE[result.code] : undefined);

function probeBy(result: ActionResult, recurring: boolean): Probe {
  if (!('code' in result)) return { state: 'failed', severity: 'soft', ...result };
  return result.code === 8 ? { state: 'running' } : monitorResult(result, recurring);
}
