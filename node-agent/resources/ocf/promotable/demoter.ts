/** Demotes an instance: runs the `demote` action, then waits until a standby has caught up. */
import {
  CATCH_UP_MS,
  FAILURE_CATCH_UP_MS,
  FAILURE_DEMOTE_MS,
  REPLICATION_PROBE_TIMEOUT_MS,
  REPLICATION_WATCH_MS,
} from '../../../../schemas/limits.ts';
import type { Demotion } from '../../../../schemas/wire/replication.ts';
import type { RoleReport } from '../../../../schemas/wire/roles.ts';
import { anySignal } from '../../../system/index.ts';
import { fail, failedProbe, type Outcome } from '../../resource.ts';
import { listsOf } from './notices.ts';
import type { InstanceRecord } from './store.ts';
import type { Parts } from './transitions.ts';

export class Demoter {
  readonly #parts: Parts;
  #phase: 'acting' | 'probing' | 'catching-up' | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  get #isPromoted(): boolean {
    return this.#parts.memory.now.role === 'promoted';
  }

  /** True from the beginning of a demote until its result is reported. After a restart of the agent only a monitor shows that result. */
  get isUnderWay(): boolean {
    if (this.#parts.memory.now.demotion === null) return false;
    return this.#phase === undefined ? this.#isPromoted : this.#phase !== 'catching-up';
  }

  /** The previous agent died during a demote, which may still take effect. */
  get isInterrupted(): boolean {
    return this.#phase === undefined && this.isUnderWay;
  }

  /** The instance counts as promoted until the standbys have caught up, so that they keep following it. */
  report(): Pick<RoleReport, 'role' | 'demotion'> {
    const { role, demotion } = this.#parts.memory.now;
    return {
      role: this.#phase === undefined ? role : 'promoted',
      ...(demotion !== null && !this.isUnderWay && { demotion }),
    };
  }

  /** Succeeds only if it is not promoted any more. @param isPlanned nothing of its group has failed. */
  async demote(signal: AbortSignal, isPlanned: boolean): Promise<Outcome> {
    const { memory, runner } = this.#parts;
    if (!this.#isPromoted && memory.now.leased === null) return { ok: true };
    // a promote that has failed may have gone further than the last monitor shows
    const result = this.#isPromoted ? undefined : await runner.monitor(signal);
    if (result?.state === 'failed' || runner.processes.haveEnded) return runner.kill();
    if (this.#isPromoted) return this.#handOver(signal, isPlanned);
    runner.processes.moveFromLease();
    return { ok: true };
  }

  async #handOver(signal: AbortSignal, isPlanned: boolean): Promise<Outcome> {
    const { memory, runner, agent, onChange } = this.#parts;
    const { all, demoteMs, driver } = agent();
    const run = (ms: number) => runner.during('demote', () => this.#run(signal, isPlanned, ms));
    if (all) return run(demoteMs);
    const isUrgent = !isPlanned || memory.now.view?.replication?.isUrgent === true;
    // PostgreSQL waits a minute for a standby that it cannot reach
    const timeoutMs = isUrgent && runner.processes.exist ? Math.min(demoteMs, FAILURE_DEMOTE_MS) : demoteMs;
    this.#phase = 'acting';
    try {
      memory.change({ demotion: { isPlanned: !isUrgent, isClean: false } });
      const outcome = await run(timeoutMs);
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

  /** Kills the instance if the action leaves it promoted or failed. */
  async #run(signal: AbortSignal, isPlanned: boolean, timeoutMs: number): Promise<Outcome> {
    const { node, memory, notifier, clock, agent, instances, runner } = this.#parts;
    const { id, withPlannedDemote, driver } = agent();
    const notice = { instances: instances(), changes: { demote: [node] } };
    const inTime = anySignal([signal, clock.limit(timeoutMs)]);
    await notifier.notify({ type: 'pre', operation: 'demote', ...notice }, inTime);
    const { hadProcesses } = memory.now;
    // some agents stop the server for a moment
    memory.change({ hadProcesses: false });
    const answer = await runner.act('demote', timeoutMs, signal, {
      ...listsOf(id, notice),
      ...(isPlanned ? withPlannedDemote : {}),
    });
    const warning = 'code' in answer && answer.code === 0 ? undefined : answer.reason;
    const monitored = await runner.monitor(signal, warning === undefined);
    // the demote of heartbeat:redis never stops the server, whose standbys still follow it
    const hasCrashed = monitored.state === 'stopped' && driver?.detach !== undefined;
    const after = hasCrashed ? failedProbe('it has ended after its demote') : monitored;
    if (!this.#isPromoted && after.state !== 'failed') {
      runner.processes.moveFromLease();
      return warning === undefined ? { ok: true } : { ok: true, warning };
    }
    const reason = warning ?? (after.state === 'failed' ? after.reason : 'it is still promoted after its demote');
    if (!hadProcesses && !runner.processes.exist && this.#isPromoted) return fail(reason);
    const killed = await runner.kill();
    return killed.ok ? { ok: true, warning: `${reason}; the instance was killed` } : killed;
  }

  /** pgsqlms has started the instance as a standby, which has to replay its log first. */
  async #finalPosition(signal: AbortSignal): Promise<Pick<Demotion, 'position'>> {
    const { prober, clock } = this.#parts;
    const limit = anySignal([signal, clock.limit(REPLICATION_PROBE_TIMEOUT_MS)]);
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
    const { memory, clock } = this.#parts;
    const isOver = ({ view }: InstanceRecord) =>
      view?.replication === undefined || view.replication.catchUp === 'done' || view.replication.detach === true;
    await memory.until(isOver, anySignal([signal, clock.limit(isPlanned ? CATCH_UP_MS : FAILURE_CATCH_UP_MS)]));
  }
}
