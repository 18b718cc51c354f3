/** The end of a promotion: the agent's demote, then the wait until a standby has all that the primary had. */
import {
  CATCH_UP_MS,
  FAILURE_CATCH_UP_MS,
  FAILURE_DEMOTE_MS,
  REPLICATION_PROBE_TIMEOUT_MS,
  REPLICATION_WATCH_MS,
} from '../../../../schemas/limits.ts';
import type { Demotion } from '../../../../schemas/wire/replication.ts';
import type { InstanceRole, RoleReport } from '../../../../schemas/wire/roles.ts';
import type { Clock } from '../../../system/index.ts';
import { fail, type Outcome, type Probe } from '../../resource.ts';
import type { Answer } from '../action.ts';
import type { Agent } from './agent.ts';
import type { Memory, Remembered } from './memory.ts';
import { listsOf } from './notices.ts';
import type { Notifier } from './notifier.ts';
import type { Processes } from './processes.ts';
import type { Prober } from './replication/prober.ts';

export interface DemoterOptions {
  readonly node: string;
  readonly memory: Memory;
  readonly notifier: Notifier;
  readonly prober: Prober;
  readonly clock: Clock;
  readonly agent: () => Agent;
  readonly instances: () => readonly InstanceRole[];
  readonly processes: () => Processes;
  /** The agent's demote and its monitor, within the turn of the caller. */
  readonly act: (timeoutMs: number, signal: AbortSignal, environment: Record<string, string>) => Promise<Answer>;
  readonly monitor: (signal: AbortSignal, isDemoted: boolean) => Promise<Probe>;
  readonly kill: () => Promise<Outcome>;
  readonly onChange: () => void;
}

export class Demoter {
  readonly #options: DemoterOptions;
  #phase: 'acting' | 'probing' | 'catching-up' | undefined;

  constructor(options: DemoterOptions) {
    this.#options = options;
  }

  get isActing(): boolean {
    return this.#phase === 'acting';
  }

  get #isPromoted(): boolean {
    return this.#options.memory.now.role === 'promoted';
  }

  /** The instance counts as promoted until the standbys have caught up, so that they go on following it. */
  report(): Pick<RoleReport, 'role' | 'demotion'> {
    const { role, demotion } = this.#options.memory.now;
    // after a restart of the agent only a monitor shows whether a demote that had begun has taken effect
    const isFinal = this.#phase === undefined ? role !== 'promoted' : this.#phase === 'catching-up';
    return { role: this.#phase === undefined ? role : 'promoted', ...(demotion !== null && isFinal && { demotion }) };
  }

  /** Of a promoted instance. @param isPlanned nothing of its group has failed. */
  async demote(signal: AbortSignal, isPlanned: boolean): Promise<Outcome> {
    const { memory, agent, processes, onChange } = this.#options;
    const { all, demoteMs, driver } = agent();
    if (all) return this.#run(signal, isPlanned, demoteMs);
    const isUrgent = !isPlanned || memory.now.view?.replication?.isUrgent === true;
    // PostgreSQL waits a minute for a standby that it cannot reach
    const timeoutMs = isUrgent && processes().exist ? Math.min(demoteMs, FAILURE_DEMOTE_MS) : demoteMs;
    this.#phase = 'acting';
    try {
      memory.change({ demotion: { isPlanned: !isUrgent, isClean: false } });
      const outcome = await this.#run(signal, isPlanned, timeoutMs);
      if (!outcome.ok || outcome.warning !== undefined) {
        // the lease has ended
        if (signal.aborted) memory.change({ demotion: { isPlanned: false, isClean: false } });
        return outcome;
      }
      this.#phase = 'probing';
      const demotion = { isPlanned: !isUrgent, isClean: true, ...(await this.#finalPosition(signal)) };
      memory.change({ demotion, wasPromoted: memory.now.role === 'unpromoted' && driver !== undefined });
      this.#phase = 'catching-up';
      onChange();
      await this.#awaitCatchUp(demotion, signal);
      return outcome;
    } finally {
      this.#phase = undefined;
      if (this.#isPromoted) memory.change({ demotion: null });
      onChange();
    }
  }

  /** Kills the instance where the agent leaves it promoted, or failed. */
  async #run(signal: AbortSignal, isPlanned: boolean, timeoutMs: number): Promise<Outcome> {
    const { node, memory, notifier, clock, agent, instances, processes, act, monitor, kill } = this.#options;
    const { id, withPlannedDemote } = agent();
    const notice = { instances: instances(), changes: { demote: [node] } };
    const inTime = AbortSignal.any([signal, clock.limit(timeoutMs)]);
    await notifier.tell({ type: 'pre', operation: 'demote', ...notice }, inTime);
    const { hadProcesses } = memory.now;
    // some agents stop the server for a moment
    memory.change({ hadProcesses: false });
    const answer = await act(timeoutMs, signal, { ...listsOf(id, notice), ...(isPlanned ? withPlannedDemote : {}) });
    const warning = 'code' in answer && answer.code === 0 ? undefined : answer.reason;
    const after = await monitor(signal, warning === undefined);
    if (!this.#isPromoted && after.state !== 'failed') {
      processes().takeBack();
      return warning === undefined ? { ok: true } : { ok: true, warning };
    }
    const reason = warning ?? (after.state === 'failed' ? after.reason : 'it is still promoted after its demote');
    if (!hadProcesses && !processes().exist && this.#isPromoted) return fail(reason);
    const killed = await kill();
    return killed.ok ? { ok: true, warning: `${reason}; the instance was killed` } : killed;
  }

  /** pgsqlms has started the instance as a standby, which has to replay its log first. */
  async #finalPosition(signal: AbortSignal): Promise<Pick<Demotion, 'position'>> {
    const { prober, clock } = this.#options;
    const limit = AbortSignal.any([signal, clock.limit(REPLICATION_PROBE_TIMEOUT_MS)]);
    await prober.probe();
    while (prober.reading.condition?.kind === 'recovering' && !limit.aborted) {
      await clock.sleep(REPLICATION_WATCH_MS);
      await prober.probe();
    }
    const position = prober.reading.sample?.position;
    return position === undefined ? {} : { position };
  }

  /** Meanwhile the group keeps its lease and its addresses, by which the standbys reach this instance. */
  async #awaitCatchUp({ isPlanned, position }: Demotion, signal: AbortSignal): Promise<void> {
    if (position === undefined) return;
    const { memory, clock } = this.#options;
    const isOver = ({ view }: Remembered) =>
      view?.replication === undefined || view.replication.catchUp === 'done' || view.replication.detach === true;
    await memory.until(isOver, AbortSignal.any([signal, clock.limit(isPlanned ? CATCH_UP_MS : FAILURE_CATCH_UP_MS)]));
  }
}
