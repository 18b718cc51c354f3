/** Runs the agent's actions on an instance, within the turn of the caller, and keeps the result of the last monitor. */
import type { Cgroup, Clock } from '../../../system/index.ts';
import { fail, failedProbe, type Outcome, type Probe } from '../../resource.ts';
import type { Action, Answer } from '../action.ts';
import type { Actions } from './actions.ts';
import type { Agent } from './agent.ts';
import type { Memory } from './memory.ts';
import { monitor } from './monitor.ts';
import { Processes } from './processes.ts';
import type { Prober, Transition } from './replication/prober.ts';

export interface RunnerOptions {
  readonly memory: Memory;
  readonly actions: Actions;
  readonly clock: Clock;
  readonly agent: () => Agent;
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
  #failure: string | undefined;
  #transition: Transition | undefined;

  constructor(options: RunnerOptions) {
    this.#options = options;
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
  ): Promise<Answer> {
    const { actions, agent } = this.#options;
    const { cgroup } = this.processes;
    return actions.patient(() => agent().ocf.act({ action, cgroup, timeoutMs, signal, environment }));
  }

  /** @param isDemoted just now; some agents stop the instance for that, and a start follows. */
  async monitor(signal: AbortSignal, isDemoted = false): Promise<Probe> {
    const { agent, memory, actions, prober, clock } = this.#options;
    const subject = {
      agent: agent(),
      memory,
      actions,
      clock,
      prober: prober(),
      processes: this.processes,
      isDemoting: this.#transition === 'demote',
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
