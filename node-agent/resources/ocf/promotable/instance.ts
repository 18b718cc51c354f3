/**
 * This node's instance of a promotable OCF agent: its role and the order of its transitions. It outlives the resource
 * objects that represent it, which are recreated for each configuration.
 */
import {
  allowsPromotion,
  type Role,
  type RoleReport,
  type RoleView,
  scoreName,
} from '../../../../schemas/wire/roles.ts';
import { aborted, anySignal, type Cgroup, textOf } from '../../../system/index.ts';
import { fail, type Outcome, type Probe } from '../../resource.ts';
import { Actions } from './actions.ts';
import { Attributes } from './attributes.ts';
import { Demoter } from './demoter.ts';
import type { InstanceDeps } from './deps.ts';
import { DurableState } from './durable.ts';
import type { InstanceMachine } from './machine.ts';
import { listsOf } from './notices.ts';
import { Notifier } from './notifier.ts';
import type { Processes } from './processes.ts';
import { Prober } from './replication/prober.ts';
import { Runner } from './runner.ts';
import { type InstanceRecord, InstanceStore } from './store.ts';
import { isAnotherPromoted, type Wait } from './succession.ts';
import { ToolHandler } from './tool-handler.ts';
import { forceStop, join, type Parts, promoteAlone, start, stop } from './transitions.ts';

const OK: Outcome = { ok: true };
const NOT_RUNNING = fail('its instance does not run here', 'hard');

export interface InstanceOptions extends Pick<InstanceDeps, 'node' | 'log' | 'agent' | 'onChange'> {
  readonly group: string;
  readonly machine: InstanceMachine;
}

export class Instance {
  readonly #group: string;
  readonly #parts: Parts;
  readonly #attributes: Attributes;
  readonly #tools: ToolHandler;
  readonly #demoter: Demoter;
  readonly #listening: Promise<() => void>;
  readonly #watchers = new Set<() => void>();
  #probing: Promise<Probe> | undefined;
  /** What its start waits for. */
  #wait: Wait | undefined;
  /** Cancels each queued action of a lease if a start ahead of it has to wait. */
  readonly #queued = new Set<() => void>();

  /** @throws if its files cannot be created. */
  constructor({ group, node, machine, log, agent, onChange }: InstanceOptions) {
    const { clock, cgroupAt } = machine;
    const { tools, calls, listen, ...files } = machine.filesOf(group);
    const durable = new DurableState(files.durable, node, log);
    // mutant: promotion/was-primary
    const memory = new InstanceStore(files.runtime, {
      session: machine.newId(),
      wasPromoted: durable.found.wasPromoted,
    });
    const actions = new Actions(clock);
    const shared = { node, clock, log, memory, actions, agent, onChange };
    const notifier = new Notifier(shared);
    const runner: Runner = new Runner({
      ...shared,
      cgroupAt,
      prober: () => prober,
      onFailure: () => this.#notifyWatchers(),
    });
    this.#group = group;
    this.#attributes = new Attributes(memory, node);
    this.#tools = new ToolHandler({
      ...shared,
      tools,
      calls,
      attributes: this.#attributes,
      onBan: () => runner.markFailed('its agent has banned it from this node'),
    });
    this.#listening = actions.enqueue(() => listen((call) => this.#tools.answer(call)));
    this.#listening.catch((error: unknown) => log.warn(`the calls of its agent will fail: ${textOf(error)}`));
    memory.watch((before) => {
      const { role, written, prepared, monitored, view } = memory.now;
      void durable.save(memory.now);
      const mustRestart = view?.replication?.restart && !before.view?.replication?.restart;
      if (role !== before.role || mustRestart) this.#notifyWatchers();
      if (role !== before.role || written !== before.written) onChange();
      else if (prepared !== before.prepared || monitored !== before.monitored) onChange();
    });
    // the previous node agent exited during a promotion
    if (memory.now.role === 'promoting') memory.change({ role: 'unpromoted' });
    const prober = new Prober({
      ...shared,
      notifier,
      transition: () => runner.transition,
      hasProcesses: () => runner.processes.exist,
    });
    const instances = () => this.#tools.instances;
    this.#parts = { ...shared, durable, runner, notifier, prober, instances };
    this.#demoter = new Demoter(this.#parts);
  }

  get role(): Role {
    return this.#parts.memory.now.role;
  }

  get score(): string | undefined {
    return this.#attributes.get({ node: this.#parts.node, name: scoreName(this.#parts.agent().id) });
  }

  get processes(): Processes {
    return this.#parts.runner.processes;
  }

  get isUnderLease(): boolean {
    return this.#parts.memory.now.leased !== null;
  }

  get isDemoteInterrupted(): boolean {
    return this.#demoter.isInterrupted;
  }

  /** It runs without a process that the guard could kill. */
  get isOutside(): boolean {
    return !this.#parts.agent().isHarmless && !this.processes.exist;
  }

  report(): RoleReport {
    const { session, prepared, monitored, pending, run } = this.#parts.memory.now;
    return {
      group: this.#group,
      session,
      prepared,
      run,
      writes: pending,
      ...(monitored !== null && { monitored }),
      ...(this.#wait?.isHeld === true && { isHeld: true }),
      ...this.#demoter.report(),
      // the coordinator would take the sample of a demoted server for that of an asynchronous primary
      ...this.#parts.prober.report({ withSample: !this.#demoter.isUnderWay }),
    };
  }

  receive(view: RoleView): void {
    this.#attributes.receive(view);
    const isSuperseded = isAnotherPromoted(this.#parts.memory.now.view, this.#parts.node);
    if (isSuperseded && !this.isUnderLease && this.role !== 'promoted')
      this.#parts.memory.change({ wasPromoted: false });
    this.#parts.notifier.follow();
  }

  environment(): Record<string, string> {
    return {
      ...listsOf(this.#parts.agent().id, { instances: this.#tools.instances, changes: {} }),
      ...this.#tools.environment(),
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
    const unwatch = this.#parts.memory.watch(({ leased }) => {
      if (leased === this.#parts.memory.now.leased) return;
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
    this.#parts.notifier.end();
    this.#parts.prober.end();
    // a failure was logged
    void this.#listening.then(
      (end) => end(),
      () => undefined,
    );
  }

  /** Runs its monitor. While another action runs, which may take longer than a monitor may, the last result stands. */
  probe(signal: AbortSignal): Promise<Probe> {
    const { actions, runner, notifier } = this.#parts;
    if (this.#probing !== undefined) return this.#probing;
    if (actions.isBusy && runner.lastResult !== undefined) {
      const isOver = this.processes.haveEnded && notifier.isBusy;
      if (!isOver) return Promise.resolve(runner.lastResult);
      notifier.cancel();
    }
    const probing = actions.enqueue(() => runner.monitor(signal));
    this.#probing = probing.finally(() => {
      this.#probing = undefined;
      notifier.follow();
    });
    return this.#probing;
  }

  /** By the last monitor. Only the first call in this process runs one. */
  async isPromoted(signal: AbortSignal): Promise<boolean> {
    if (this.#parts.runner.lastResult === undefined) await this.probe(signal);
    return this.role === 'promoted' && !this.processes.haveEnded;
  }

  /** @param onWait called with what it waits for. */
  start(signal: AbortSignal, onWait?: (progress: string) => void): Promise<Outcome> {
    return this.#change(() => this.#start(signal, onWait));
  }

  /** True if the score allows promotion within `ms`. A bootstrap needs a stored score, as the view may be stale. */
  async mayBePromoted(signal: AbortSignal, ms: number): Promise<boolean> {
    const isAllowed = ({ pending, view }: InstanceRecord) =>
      allowsPromotion(this.score) && (pending.length === 0 || isAnotherPromoted(view, this.#parts.node));
    return this.#parts.memory.until(isAllowed, anySignal([signal, this.#parts.clock.limit(ms)]));
  }

  /** @param lease the cgroup that the guard kills; absent: every instance may be promoted. */
  promote(signal: AbortSignal, lease?: Cgroup): Promise<Outcome> {
    return this.#changeUnlessWaiting(
      () => this.#promote(signal, lease),
      async () => NOT_RUNNING,
    );
  }

  async #promote(signal: AbortSignal, lease: Cgroup | undefined): Promise<Outcome> {
    if (this.role === 'stopped') return NOT_RUNNING;
    if (lease !== undefined) this.processes.moveToLease(lease); // mutant: promotion/held
    if (this.role === 'promoted') return OK;
    try {
      return await (lease === undefined ? join(this.#parts, signal) : promoteAlone(this.#parts, signal));
    } finally {
      if (this.role === 'promoting') this.#parts.memory.change({ role: 'unpromoted' });
    }
  }

  /** Leaves it running unpromoted where the agent can. Succeeds only if it is not promoted any more. @param isPlanned nothing has failed. */
  async demote(signal: AbortSignal, isPlanned: boolean): Promise<Outcome> {
    if (this.role !== 'promoted' && !this.isUnderLease) return OK;
    return this.#changeUnlessWaiting(
      () => this.#demote(signal, isPlanned),
      () => this.#parts.runner.kill(),
    );
  }

  async #demote(signal: AbortSignal, isPlanned: boolean): Promise<Outcome> {
    const outcome = await this.#demoter.demote(signal, isPlanned);
    // the demote of heartbeat:pgsql stops the server, which is no failure of the instance; the lease need not wait for the start
    const wasStopped = this.#parts.runner.lastResult?.state === 'running' && this.role === 'stopped';
    // a stop would queue behind the wait for a first view
    const mayRestart = wasStopped && this.#parts.memory.now.view !== null;
    if (outcome.ok && outcome.warning === undefined && mayRestart) void this.#change(() => this.#restart());
    return outcome;
  }

  /** Kills the instance if it may be promoted. One without processes can only be demoted by its OCF agent. */
  async endPromotion(signal: AbortSignal): Promise<Outcome> {
    if (this.role !== 'promoted' && !this.isUnderLease) return OK;
    if (this.processes.exist || this.processes.haveEnded) return this.#parts.runner.kill();
    // the guard would kill the demote in the cgroup of the lease
    this.processes.moveFromLease();
    const demoted = this.demote(new AbortController().signal, false);
    return (await Promise.race([demoted, aborted(signal)])) ?? fail('its demote is still running');
  }

  stop(signal: AbortSignal, isPlanned: boolean): Promise<Outcome> {
    return this.#change(async () => {
      const hasFailed = this.#parts.runner.lastResult?.state === 'failed';
      const demoted = await this.#demoter.demote(signal, isPlanned && !hasFailed);
      return demoted.ok ? stop(this.#parts, signal, hasFailed) : demoted;
    });
  }

  async forceStop(signal: AbortSignal): Promise<Outcome> {
    const killed = this.processes.exist ? await this.#parts.runner.kill() : OK;
    return killed.ok ? this.#change(() => forceStop(this.#parts, signal)) : killed;
  }

  /** A role change preempts notifications, some of which wait for a primary that is gone. */
  #change(work: () => Promise<Outcome>): Promise<Outcome> {
    this.#parts.notifier.cancel();
    const done = this.#parts.actions.enqueue(work).catch((error: unknown) => fail(textOf(error)));
    return done.finally(() => this.#parts.notifier.follow());
  }

  /** For the actions of a lease, which must not queue behind a start that waits, perhaps for the end of the lease. */
  #changeUnlessWaiting(work: () => Promise<Outcome>, ifWaiting: () => Promise<Outcome>): Promise<Outcome> {
    if (this.#wait !== undefined) return ifWaiting();
    return new Promise((resolve) => {
      const abandon = () => resolve(ifWaiting());
      this.#queued.add(abandon);
      void this.#change(async () => {
        if (this.#queued.delete(abandon)) resolve(await work().catch((error: unknown) => fail(textOf(error))));
        return OK;
      });
    });
  }

  async #start(signal: AbortSignal, onWait?: (progress: string) => void): Promise<Outcome> {
    try {
      return await start(this.#parts, signal, (wait) => {
        this.#setWait(wait);
        onWait?.(wait?.progress ?? '');
      });
    } finally {
      this.#setWait(undefined);
    }
  }

  #setWait(wait: Wait | undefined): void {
    if ((this.#wait?.isHeld === true) !== (wait?.isHeld === true)) queueMicrotask(this.#parts.onChange);
    this.#wait = wait;
    if (wait !== undefined) for (const abandon of this.#queued) if (this.#queued.delete(abandon)) abandon();
  }

  /** Gives up if it has to wait, because no stop could cancel it. The next monitor then finds the server stopped, and the failure policy applies. */
  async #restart(): Promise<Outcome> {
    const mustWait = new AbortController();
    const outcome = await this.#start(mustWait.signal, (progress) => progress !== '' && mustWait.abort());
    if (!outcome.ok && !mustWait.signal.aborted) this.#parts.runner.markFailed(outcome.reason);
    return outcome;
  }

  #notifyWatchers(): void {
    for (const watcher of [...this.#watchers]) queueMicrotask(watcher);
  }
}
