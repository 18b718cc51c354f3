/**
 * The instance of a promotable agent on this node: its role, and the steps from one role to another. It outlives the resources that stand for it, which
 * are made anew with each configuration.
 */
import {
  allowsPromotion,
  type Role,
  type RoleReport,
  type RoleView,
  scoreName,
} from '../../../../schemas/wire/roles.ts';
import { aborted, type Cgroup, type Clock, type Log, textOf } from '../../../system/index.ts';
import { fail, failedProbe, type Outcome, type Probe } from '../../resource.ts';
import type { Action, Answer } from '../action.ts';
import { startOutcome } from '../codes.ts';
import { Actions } from './actions.ts';
import type { Agent } from './agent.ts';
import { Attributes } from './attributes.ts';
import { Demoter } from './demoter.ts';
import { DurableState } from './durable.ts';
import type { InstanceMachine } from './machine.ts';
import { Memory, type Remembered } from './memory.ts';
import { monitor } from './monitor.ts';
import { beforePromotion, listsOf } from './notices.ts';
import { Notifier } from './notifier.ts';
import { Processes } from './processes.ts';
import { Prober, type Transition } from './replication/prober.ts';
import { awaitStart, isAnotherPromoted, whileJoinable, whileSamePrimary } from './succession.ts';
import { ToolAnswers } from './tool-answers.ts';

const OK: Outcome = { ok: true };

export interface InstanceOptions {
  readonly group: string;
  readonly node: string;
  readonly machine: InstanceMachine;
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
  readonly #durable: DurableState;
  readonly #actions: Actions;
  readonly #notifier: Notifier;
  readonly #prober: Prober;
  readonly #demoter: Demoter;
  readonly #listening: Promise<() => void>;
  readonly #watchers = new Set<() => void>();
  #looking: Promise<Probe> | undefined;
  /** What the last monitor of this process found; undefined: none has run. */
  #found: Probe | undefined;
  /** Why it has failed between two monitors. */
  #trouble: string | undefined;
  #transition: Transition | undefined;
  #isHeld = false;

  /** @throws when its files cannot be made. */
  constructor(options: InstanceOptions) {
    const { group, node, machine, log, agent, onChange } = options;
    const { clock } = machine;
    const { runtime, durable, tools, calls, listen } = machine.filesOf(group);
    this.#options = options;
    this.#durable = new DurableState(durable, node, log);
    const memory = new Memory(runtime, { session: machine.newId(), wasPromoted: this.#durable.found.wasPromoted });
    this.#memory = memory;
    this.#actions = new Actions(clock);
    this.#attributes = new Attributes(memory, node);
    this.#answers = new ToolAnswers({
      ...{ node, memory, log, tools, calls, attributes: this.#attributes, resource: agent },
      caller: () => this.#actions.caller,
      onBan: () => this.#troubled('its agent has banned it from this node'),
    });
    this.#notifier = new Notifier({ node, memory, log, agent, actions: this.#actions });
    this.#listening = this.#actions.inTurn(() => listen((call) => this.#answers.answer(call)));
    this.#listening.catch((error: unknown) => log.warn(`the calls of its agent will fail: ${textOf(error)}`));
    memory.watch((before) => {
      const { role, written, prepared, monitored, view } = memory.now;
      void this.#durable.save(memory.now);
      if (role !== before.role || (view?.replication?.restart && !before.view?.replication?.restart)) this.#tell();
      if (role !== before.role || written !== before.written) onChange();
      else if (prepared !== before.prepared || monitored !== before.monitored) onChange();
    });
    // an earlier agent ended in the middle of it
    if (this.role === 'promoting') memory.change({ role: 'unpromoted' });
    this.#prober = new Prober({
      ...{ node, memory, clock, log, agent, onChange, notifier: this.#notifier },
      transition: () => (this.#demoter.isActing ? 'demote' : this.#transition),
      hasProcesses: () => this.processes.exist,
    });
    this.#demoter = new Demoter({
      ...{ node, memory, clock, agent, onChange, notifier: this.#notifier, prober: this.#prober },
      instances: () => this.#answers.instances,
      processes: () => this.processes,
      act: (timeoutMs, signal, environment) => this.#act('demote', timeoutMs, signal, environment),
      monitor: (signal, isDemoted) => this.#monitor(signal, isDemoted),
      kill: () => this.#kill(),
    });
  }

  get role(): Role {
    return this.#memory.now.role;
  }

  get score(): string | undefined {
    return this.#attributes.get({ node: this.#options.node, name: scoreName(this.#agent.id) });
  }

  get processes(): Processes {
    return new Processes(this.#agent.cgroup, this.#memory, this.#options.machine.cgroupAt);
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

  get #clock(): Clock {
    return this.#options.machine.clock;
  }

  report(): RoleReport {
    const { session, prepared, monitored, pending, run } = this.#memory.now;
    return {
      ...{ group: this.#options.group, session, prepared, run, writes: pending },
      ...(monitored !== null && { monitored }),
      ...(this.#isHeld && { isHeld: true }),
      ...this.#demoter.report(),
      ...this.#prober.report(),
    };
  }

  heard(view: RoleView): void {
    this.#attributes.heard(view);
    const isSuperseded = isAnotherPromoted(this.#memory.now.view, this.#options.node);
    if (isSuperseded && !this.isUnderLease && this.role !== 'promoted') this.#memory.change({ wasPromoted: false });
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
    this.#prober.end();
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

  /** @param onHold called with what it waits for. */
  start(signal: AbortSignal, onHold?: (hold: string) => void): Promise<Outcome> {
    return this.#change(() => this.#start(signal, onHold));
  }

  /** True if its score allows its promotion within that time. To begin a cluster the score has to be stored, for it may rest on an old view. */
  async mayBePromoted(signal: AbortSignal, ms: number): Promise<boolean> {
    const isAllowed = ({ pending, view }: Remembered) =>
      allowsPromotion(this.score) && (pending.length === 0 || isAnotherPromoted(view, this.#options.node));
    return this.#memory.until(isAllowed, AbortSignal.any([signal, this.#clock.limit(ms)]));
  }

  /** @param lease the cgroup that the guard kills; left out: every instance may be promoted. */
  promote(signal: AbortSignal, lease?: Cgroup): Promise<Outcome> {
    return this.#change(async () => {
      if (this.role === 'stopped') return fail('its instance does not run here', 'hard');
      if (lease !== undefined) this.processes.putUnder(lease);
      if (this.role === 'promoted') return OK;
      try {
        return await (lease === undefined ? this.#join(signal) : this.#promote(signal, true));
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
      const lastSample = hasFailed ? null : await this.#lastingSample();
      this.#memory.change({ role: 'stopped' });
      if (this.#found?.state !== 'stopped')
        await this.#notifier.tell(
          { type: 'pre', operation: 'stop', instances, changes },
          signal,
          this.processes.cgroup,
        );
      const outcome = await this.#stopped(await this.#actions.patient(() => this.#agent.ocf.stop(signal)));
      if (outcome.ok && lastSample !== null) {
        this.#memory.change({ lastSample, wasPromoted: false });
        await this.#prober.probe();
      }
      return outcome;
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

  /** Runs an action that the prober must not disturb. */
  async #during<T>(transition: Transition, action: () => Promise<T>): Promise<T> {
    this.#transition = transition;
    try {
      return await action();
    } finally {
      this.#transition = undefined;
    }
  }

  async #start(signal: AbortSignal, onHold: (hold: string) => void = () => undefined): Promise<Outcome> {
    if (this.role !== 'stopped') return OK;
    const [{ node }, memory, agent] = [this.#options, this.#memory, this.#agent];
    const starting = { node, memory, agent, clock: this.#clock, stored: this.#durable.found.view };
    const problem = await awaitStart(starting, signal, (hold) => {
      if (this.#isHeld !== (hold !== '')) queueMicrotask(this.#options.onChange);
      this.#isHeld = hold !== '';
      onHold(hold);
    });
    this.#isHeld = false;
    if (problem !== undefined) return fail(problem);
    this.processes.takeBack();
    this.#trouble = undefined;
    const probed = memory.now.view?.life ?? null;
    memory.change({
      wasPromoted: false,
      isStarting: true,
      lastSample: null,
      notified: this.#answers.instances,
      probed,
    });
    const outcome = await this.#during('start', () =>
      whileSamePrimary(starting, signal, (same) => this.#actions.patient(() => agent.ocf.start(same))),
    );
    if (outcome === undefined) return this.#start(signal, onHold);
    memory.change({ hadProcesses: outcome.ok && this.processes.exist });
    this.#found = outcome.ok ? { state: 'running' } : failedProbe(outcome.reason);
    if (outcome.ok) memory.change({ role: 'unpromoted', run: memory.now.run + 1, isStarting: false });
    return outcome;
  }

  async #startAgain(): Promise<Outcome> {
    const outcome = await this.#start(new AbortController().signal);
    if (!outcome.ok) this.#troubled(outcome.reason);
    return outcome;
  }

  /** The promotion of one of several. */
  async #join(signal: AbortSignal): Promise<Outcome> {
    const joining = { node: this.#options.node, memory: this.#memory };
    const outcome = await whileJoinable(joining, signal, (joinable) => this.#promote(joinable, false));
    if (outcome !== undefined) return outcome;
    const killed = await this.#kill();
    return killed.ok ? fail('the instances that it was joining have stopped or lost their quorum', 'soft') : killed;
  }

  async #promote(signal: AbortSignal, isOnlyOne: boolean): Promise<Outcome> {
    const [{ node }, memory, { id, promoteMs }] = [this.#options, this.#memory, this.#agent];
    if (isOnlyOne) {
      const problem = await this.#notifier.announcePromotion(AbortSignal.any([signal, this.#clock.limit(promoteMs)]));
      if (problem !== undefined) return fail(problem, 'hard');
      memory.change({ wasPromoted: true, demotion: null });
      await this.#durable.save(memory.now);
    }
    const notice = beforePromotion(node, this.#answers.instances, memory.now.view?.handedOverBy);
    const [answer, found] = await this.#during('promote', async () => {
      // a probe that has begun may still detach it
      await this.#prober.probe();
      await this.#notifier.tell(notice, signal);
      return [await this.#act('promote', promoteMs, signal, listsOf(id, notice)), await this.#monitor(signal)] as const;
    });
    const outcome = 'code' in answer ? startOutcome(answer) : fail(answer.reason, 'hard', answer.output);
    if (!outcome.ok) return { ...outcome, severity: 'hard' };
    if (this.role === 'promoted') return isOnlyOne ? this.#awaitRecord(signal) : OK;
    const why = found.state === 'failed' ? found.reason : 'it is not promoted';
    return fail(`after its promote: ${why}`, found.state === 'running' && !isOnlyOne ? 'soft' : 'hard');
  }

  /** No address leads clients here before the coordinator knows of the new timeline. */
  async #awaitRecord(signal: AbortSignal): Promise<Outcome> {
    await this.#prober.probe();
    const isRecorded = ({ view, role }: Remembered) =>
      role !== 'promoted' ||
      view?.replication === undefined ||
      view.instances.some((one) => one.node === this.#options.node && one.role === 'promoted');
    return (await this.#memory.until(isRecorded, signal)) ? OK : fail('the coordinator has not stored its promotion');
  }

  async #demote(signal: AbortSignal, isPlanned: boolean): Promise<Outcome> {
    if (this.role !== 'promoted' && !this.isUnderLease) return OK;
    // a promote that has failed may have gone further than the last monitor knows
    const found = this.role === 'promoted' ? undefined : await this.#monitor(signal);
    if (found?.state === 'failed' || this.processes.haveEnded) return this.#kill();
    if (this.role === 'promoted') return this.#demoter.demote(signal, isPlanned);
    this.processes.takeBack();
    return OK;
  }

  /** The state of an instance that follows nobody, and keeps its data when it is stopped. */
  async #lastingSample(): Promise<Remembered['lastSample']> {
    if (this.role !== 'unpromoted') return null;
    await this.#prober.probe();
    const { sample, follows } = this.#prober.reading;
    return sample !== undefined && sample.persistence !== 'none' && follows === null ? sample : null;
  }

  async #kill(): Promise<Outcome> {
    const { processes } = this;
    if (!(await processes.kill()))
      return fail(`${processes.cgroup.processNames().join(', ')} does not end after SIGKILL`);
    this.#found = { state: 'stopped' };
    this.#memory.change({ role: 'stopped', leased: null });
    return OK;
  }

  /** The agents for PostgreSQL fail to stop a server that has crashed, or whose data is being replaced. */
  async #stopped(outcome: Outcome): Promise<Outcome> {
    const files = outcome.ok || this.processes.exist ? undefined : await this.#agent.driver?.inspect?.();
    if (!outcome.ok && files?.isRunning !== false) return outcome;
    this.#trouble = undefined;
    this.#found = { state: 'stopped' };
    this.#memory.change({ role: 'stopped', leased: null, hadProcesses: false, isStarting: false });
    return OK;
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
    const subject = {
      ...{ agent: this.#agent, memory: this.#memory, actions: this.#actions },
      ...{ processes: this.processes, prober: this.#prober, clock: this.#clock, isDemoting: this.#demoter.isActing },
    };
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
