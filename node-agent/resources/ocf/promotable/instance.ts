/**
 * The instance of a promotable agent on this node: its role, and the steps from one role to another. It outlives the resources that stand for it, which
 * are made anew with each configuration.
 */
import { join } from 'node:path';
import {
  allowsPromotion,
  type Role,
  type RoleReport,
  type RoleView,
  scoreName,
} from '../../../../schemas/wire/roles.ts';
import { aborted, type Cgroup, type Log, textOf } from '../../../system/index.ts';
import { fail, failedProbe, type Outcome, type Probe } from '../../resource.ts';
import type { Action, Answer } from '../action.ts';
import { startOutcome } from '../codes.ts';
import { Actions } from './actions.ts';
import type { Agent } from './agent.ts';
import { Attributes } from './attributes.ts';
import { answerCalls } from './calls.ts';
import { Memory } from './memory.ts';
import { monitor } from './monitor.ts';
import { beforePromotion, listsOf } from './notices.ts';
import { Notifier } from './notifier.ts';
import { Processes } from './processes.ts';
import { readyToStart } from './succession.ts';
import { ToolAnswers } from './tool-answers.ts';

const OK: Outcome = { ok: true };

export interface InstanceOptions {
  readonly group: string;
  readonly node: string;
  /** Its own directory, which exists. */
  readonly directory: string;
  readonly tools: string;
  readonly log: Log;
  /** By the declaration that it runs by now. */
  readonly agent: () => Agent;
  /** What `report` says has changed. */
  readonly onChange: () => void;
}

export class Instance {
  readonly #options: InstanceOptions;
  readonly #memory: Memory;
  readonly #attributes: Attributes;
  readonly #answers: ToolAnswers;
  readonly #actions = new Actions();
  readonly #notifier: Notifier;
  readonly #listening: Promise<() => void>;
  readonly #watchers = new Set<() => void>();
  #looking: Promise<Probe> | undefined;
  /** What the last monitor of this process found; undefined: none has run. */
  #found: Probe | undefined;
  /** Why it has failed between two monitors. */
  #trouble: string | undefined;

  constructor(options: InstanceOptions) {
    const { node, directory, tools, log, agent, onChange } = options;
    this.#options = options;
    const memory = new Memory(join(directory, 'instance.json'));
    this.#memory = memory;
    this.#attributes = new Attributes(memory, node);
    this.#answers = new ToolAnswers({
      ...{ node, memory, log, tools, calls: directory, attributes: this.#attributes, resource: agent },
      caller: () => this.#actions.caller,
      onBan: () => this.#troubled('its agent has banned it from this node'),
    });
    this.#notifier = new Notifier({ node, memory, log, agent, actions: this.#actions });
    this.#listening = this.#actions.inTurn(() => answerCalls(directory, (call) => this.#answers.answer(call)));
    this.#listening.catch((error: unknown) => log.warn(`the calls of its agent will fail: ${textOf(error)}`));
    memory.watch((before) => {
      const { role, written, prepared, monitored } = memory.now;
      if (role !== before.role) this.#tell();
      if (role !== before.role || written !== before.written) onChange();
      else if (prepared !== before.prepared || monitored !== before.monitored) onChange();
    });
    // an earlier agent ended in the middle of it
    if (this.role === 'promoting') memory.change({ role: 'unpromoted' });
  }

  get role(): Role {
    return this.#memory.now.role;
  }

  get score(): string | undefined {
    return this.#attributes.get({ node: this.#options.node, name: scoreName(this.#agent.id) });
  }

  get processes(): Processes {
    return new Processes(this.#agent.cgroup, this.#memory);
  }

  get isUnderLease(): boolean {
    return this.#memory.now.leased !== null;
  }

  /** It runs without a process that the guard could kill. */
  get isOutside(): boolean {
    return !this.#agent.isHarmless && !this.processes.exist;
  }

  get #agent(): Agent {
    return this.#options.agent();
  }

  report(): RoleReport {
    const { session, role, prepared, monitored, pending } = this.#memory.now;
    const { group } = this.#options;
    return { group, session, role, prepared, writes: pending, ...(monitored === null ? {} : { monitored }) };
  }

  heard(view: RoleView): void {
    this.#attributes.heard(view);
    this.#notifier.follow();
  }

  environment(): Record<string, string> {
    return {
      ...listsOf(this.#agent.id, { instances: this.#answers.instances, changes: {} }),
      ...this.#answers.environment(),
    };
  }

  /** Calls back when its role has changed, it has failed, or its last process has ended. @returns a function that ends the watch. */
  watch(changed: () => void): () => void {
    const watchCgroup = () =>
      this.processes.cgroup.watchEmpty(() => {
        // a move to the other cgroup empties this one, too
        if (this.processes.haveEnded) changed();
      });
    let unwatchCgroup = watchCgroup();
    const unwatch = this.#memory.watch(({ leased }) => {
      if (leased === this.#memory.now.leased) return;
      unwatchCgroup();
      unwatchCgroup = watchCgroup();
    });
    this.#watchers.add(changed);
    return () => {
      this.#watchers.delete(changed);
      unwatch();
      unwatchCgroup();
    };
  }

  end(): void {
    this.#notifier.end();
    // a failure was logged
    void this.#listening.then(
      (end) => end(),
      () => undefined,
    );
  }

  /** Runs its monitor. While another action runs, which may take longer than a monitor may, the last result stands. */
  look(signal: AbortSignal): Promise<Probe> {
    if (this.#looking !== undefined) return this.#looking;
    if (this.#actions.isBusy && this.#found !== undefined) {
      const isOver = this.processes.haveEnded && this.#notifier.isBusy;
      if (!isOver) return Promise.resolve(this.#found);
      this.#notifier.callOff();
    }
    const looking = this.#actions.inTurn(() => this.#monitor(signal));
    this.#looking = looking.finally(() => {
      this.#looking = undefined;
      this.#notifier.follow();
    });
    return this.#looking;
  }

  /** Is it promoted, as far as is known without a new monitor? Only the first question of this process runs one. */
  async isPromoted(signal: AbortSignal): Promise<boolean> {
    if (this.#found === undefined) await this.look(signal);
    return this.role === 'promoted' && !this.processes.haveEnded;
  }

  start(signal: AbortSignal): Promise<Outcome> {
    return this.#change(() => this.#start(signal));
  }

  /** Does the stored score allow its promotion? One that only this node knows of may rest on an old view. */
  async mayBePromoted(signal: AbortSignal): Promise<boolean> {
    return this.#memory.until(({ pending }) => pending.length === 0 && allowsPromotion(this.score), signal);
  }

  /** @param lease the cgroup that the guard kills; left out: every instance may be promoted. */
  promote(signal: AbortSignal, lease?: Cgroup): Promise<Outcome> {
    return this.#change(async () => {
      if (this.role === 'stopped') return fail('its instance does not run here', 'hard');
      if (lease !== undefined) this.processes.putUnder(lease);
      if (this.role === 'promoted') return OK;
      try {
        return await this.#promote(signal, lease !== undefined);
      } finally {
        if (this.role === 'promoting') this.#memory.change({ role: 'unpromoted' });
      }
    });
  }

  /** Leaves it running unpromoted where the agent can. Succeeds only if it is not promoted any more. @param isPlanned nothing has failed. */
  async demote(signal: AbortSignal, isPlanned: boolean): Promise<Outcome> {
    if (this.role !== 'promoted' && !this.isUnderLease) return OK;
    return this.#change(async () => {
      const outcome = await this.#demote(signal, isPlanned);
      // the demote of heartbeat:pgsql stops the server, which is no failure of the instance; the lease need not wait for the start
      if (outcome.ok && outcome.warning === undefined && this.#found?.state === 'running' && this.role === 'stopped')
        void this.#change(() => this.#startAgain());
      return outcome;
    });
  }

  /** Kills it if it is promoted or may be. Of one without processes only the agent's demote is left. */
  async endPromotion(signal: AbortSignal): Promise<Outcome> {
    if (this.role !== 'promoted' && !this.isUnderLease) return OK;
    if (this.processes.exist || this.processes.haveEnded) return this.#kill();
    // the guard would kill the demote in the cgroup of the lease
    this.processes.takeBack();
    const demoted = this.demote(new AbortController().signal, false);
    return (await Promise.race([demoted, aborted(signal)])) ?? fail('its demote has not ended yet, and goes on');
  }

  stop(signal: AbortSignal, isPlanned: boolean): Promise<Outcome> {
    return this.#change(async () => {
      const hasFailed = this.#found?.state === 'failed';
      const demoted = await this.#demote(signal, isPlanned && !hasFailed);
      if (!demoted.ok) return demoted;
      const here = [this.#options.node];
      // pgsqlms lets a crashed standby recover when it hears that a start will follow, and cannot stop it otherwise
      const instances = this.#answers.instances.map((one) =>
        one.node === here[0] ? { ...one, role: 'unpromoted' as const } : one,
      );
      const changes = { stop: here, start: hasFailed ? here : [] };
      this.#memory.change({ role: 'stopped' });
      if (this.#found?.state !== 'stopped')
        await this.#notifier.tell(
          { type: 'pre', operation: 'stop', instances, changes },
          signal,
          this.processes.cgroup,
        );
      return this.#stopped(await this.#actions.patient(() => this.#agent.ocf.stop(signal)));
    });
  }

  async forceStop(signal: AbortSignal): Promise<Outcome> {
    const killed = this.processes.exist ? await this.#kill() : OK;
    if (!killed.ok) return killed;
    return this.#change(async () =>
      this.#stopped(await this.#actions.patient(() => this.#agent.ocf.forceStop(signal))),
    );
  }

  /** A change of role comes before notifications, some of which wait for a primary that is gone. */
  #change(work: () => Promise<Outcome>): Promise<Outcome> {
    this.#notifier.callOff();
    const done = this.#actions.inTurn(work).catch((error: unknown) => fail(textOf(error)));
    return done.finally(() => this.#notifier.follow());
  }

  async #start(signal: AbortSignal): Promise<Outcome> {
    if (this.role !== 'stopped') return OK;
    const { id, ocf } = this.#agent;
    const limit = AbortSignal.any([signal, AbortSignal.timeout(ocf.times.startMs)]);
    if (!(await readyToStart(this.#memory, this.#options.node, id, limit)))
      return fail('it cannot start before the coordinator has told it of the other instances');
    const { view } = this.#memory.now;
    this.processes.takeBack();
    this.#trouble = undefined;
    this.#memory.change({ wasPromoted: false, notified: this.#answers.instances, probed: view?.life ?? null });
    const outcome = await this.#actions.patient(() => ocf.start(signal));
    this.#memory.change({ hadProcesses: outcome.ok && this.processes.exist });
    this.#found = outcome.ok ? { state: 'running' } : failedProbe(outcome.reason);
    if (outcome.ok) this.#memory.change({ role: 'unpromoted' });
    return outcome;
  }

  async #startAgain(): Promise<Outcome> {
    const outcome = await this.#start(new AbortController().signal);
    if (!outcome.ok) this.#troubled(outcome.reason);
    return outcome;
  }

  async #promote(signal: AbortSignal, isOnlyOne: boolean): Promise<Outcome> {
    const { node } = this.#options;
    const { promoteMs } = this.#agent;
    if (isOnlyOne) {
      const problem = await this.#notifier.announcePromotion(AbortSignal.any([signal, AbortSignal.timeout(promoteMs)]));
      if (problem !== undefined) return fail(problem, 'hard');
    }
    const notice = beforePromotion(node, this.#answers.instances, this.#memory.now.view?.handedOverBy);
    await this.#notifier.tell(notice, signal);
    const answer = await this.#act('promote', promoteMs, signal, listsOf(this.#agent.id, notice));
    const outcome = 'code' in answer ? startOutcome(answer) : fail(answer.reason, 'hard', answer.output);
    const found = await this.#monitor(signal);
    if (!outcome.ok) return { ...outcome, severity: 'hard' };
    if (this.role === 'promoted') return OK;
    const why = found.state === 'failed' ? found.reason : 'it is not promoted';
    return fail(`after its promote: ${why}`, found.state === 'running' && !isOnlyOne ? 'soft' : 'hard');
  }

  async #demote(signal: AbortSignal, isPlanned: boolean): Promise<Outcome> {
    if (this.role !== 'promoted' && !this.isUnderLease) return OK;
    // a promote that has failed may have gone further than the last monitor knows
    const found = this.role === 'promoted' ? undefined : await this.#monitor(signal);
    if (found?.state === 'failed' || this.processes.haveEnded) return this.#kill();
    let warning: string | undefined;
    if (this.role === 'promoted') {
      const { id, demoteMs, withPlannedDemote } = this.#agent;
      const notice = { instances: this.#answers.instances, changes: { demote: [this.#options.node] } };
      await this.#notifier.tell({ type: 'pre', operation: 'demote', ...notice }, signal);
      const lists = { ...listsOf(id, notice), ...(isPlanned ? withPlannedDemote : {}) };
      const { hadProcesses } = this.#memory.now;
      // some agents stop the server for a moment
      this.#memory.change({ hadProcesses: false });
      const answer = await this.#act('demote', demoteMs, signal, lists);
      const isDone = 'code' in answer && answer.code === 0;
      const after = await this.#monitor(signal, isDone);
      if (!isDone) warning = answer.reason;
      else if (after.state === 'stopped') this.#memory.change({ wasPromoted: false });
      if (this.role === 'promoted' || after.state === 'failed') {
        const reason = warning ?? (after.state === 'failed' ? after.reason : 'it is still promoted after its demote');
        if (!hadProcesses && !this.processes.exist && this.role === 'promoted') return fail(reason);
        const killed = await this.#kill();
        return killed.ok ? { ok: true, warning: `${reason}; the instance was killed` } : killed;
      }
    }
    this.processes.takeBack();
    return warning === undefined ? OK : { ok: true, warning };
  }

  async #kill(): Promise<Outcome> {
    const { processes } = this;
    if (!(await processes.kill()))
      return fail(`${processes.cgroup.processNames().join(', ')} does not end after SIGKILL`);
    this.#found = { state: 'stopped' };
    this.#memory.change({ role: 'stopped', leased: null });
    return OK;
  }

  #stopped(outcome: Outcome): Outcome {
    if (!outcome.ok) return outcome;
    this.#trouble = undefined;
    this.#found = { state: 'stopped' };
    this.#memory.change({ role: 'stopped', leased: null, hadProcesses: false });
    return outcome;
  }

  #act(
    action: Action['action'],
    timeoutMs: number,
    signal: AbortSignal,
    environment: Record<string, string>,
  ): Promise<Answer> {
    const { cgroup } = this.processes;
    return this.#actions.patient(() => this.#agent.ocf.act({ action, cgroup, timeoutMs, signal, environment }));
  }

  /** @param isDemoted just now; some agents stop the instance for that, and a start follows. */
  async #monitor(signal: AbortSignal, isDemoted = false): Promise<Probe> {
    const subject = { agent: this.#agent, memory: this.#memory, actions: this.#actions, processes: this.processes };
    const seen = await monitor(subject, signal, isDemoted);
    const found = this.#trouble === undefined ? seen : failedProbe(this.#trouble);
    this.#found = isDemoted && found.state === 'stopped' ? { state: 'running' } : found;
    return found;
  }

  #troubled(reason: string): void {
    this.#trouble = reason;
    this.#found = failedProbe(reason);
    this.#tell();
  }

  #tell(): void {
    for (const watcher of [...this.#watchers]) queueMicrotask(watcher);
  }
}
