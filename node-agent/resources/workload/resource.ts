/**
 * The driver of containers, Compose projects and libvirt domains. A start has two phases, and between them the guard is
 * given the workload's cgroups. A forced stop kills those cgroups, so it does not depend on the runtime.
 */
import { formatDuration } from '../../../schemas/duration.ts';
import { type DeclarationOf, kindOf } from '../../../schemas/resources/index.ts';
import { aborted, anySignal, type Log, textOf, tolerating } from '../../system/index.ts';
import type {
  HoldAgain,
  Holding,
  OperationTimes,
  Outcome,
  Probe,
  ProbeOptions,
  Resource,
  StartBlocker,
} from '../resource.ts';
import { fail, failedProbe, failure, probeError, timesWith } from '../resource.ts';
import type { WorkloadMachine } from './machine.ts';
import { Tracker } from './tracker.ts';
import { firstDown, health, type Observed, presence, unreportedJob } from './verdict.ts';
import { type Instance, isActive, type Workload } from './workload.ts';

export type WorkloadDeclaration = DeclarationOf<'container' | 'compose' | 'vm'>;

/** The time for the runtime's kill after the stop timeout, and again for killing the cgroups. */
const KILL_MS = 10_000;
/** A guest that is still booting misses the power button, so a stop is requested repeatedly. */
const REQUEST_AGAIN_MS = 5_000;
/** The runtime's time for an answer once a process is known to have exited: only the exit code is missing. */
const AFTER_EXIT_MS = 3_000;
/** Below the limit of blocker polls, for which a timeout proves nothing. */
const BLOCKER_MS = 4_000;
const HEALTH_POLL_MS = 500;

export interface WorkloadOptions {
  readonly workload: Workload;
  readonly machine: WorkloadMachine;
  readonly log: Log;
  /** Nothing is changed, not even a restart policy. */
  readonly isPreflight: boolean;
  /** True if a group starts the runtime, which is then down on a standby. */
  readonly isRuntimeProvided?: () => boolean;
}

export class WorkloadResource implements Resource {
  readonly id: string;
  readonly type: string;
  progress = '';
  #declared: WorkloadDeclaration;
  readonly #workload: Workload;
  readonly #machine: WorkloadMachine;
  readonly #isPreflight: boolean;
  readonly #isRuntimeProvided: WorkloadOptions['isRuntimeProvided'];
  readonly #tracker: Tracker;
  /** The last answer of the runtime. */
  #instances: readonly Observed[] = [];
  /** The names of the required instances that have run since the start. */
  #expected = new Set<string>();
  /** Since when a job has had no process, while its runtime reports it as running. */
  #jobExitedMs: number | undefined;
  /** The cgroups that were last handed to the guard. */
  #held: readonly string[] = [];
  /** Called when the running instances may have changed. */
  readonly #watchers = new Set<() => void>();
  /** Called when a blocker poll finds processes that the last probe did not. */
  readonly #orphanWatchers = new Set<() => void>();

  constructor(
    declared: WorkloadDeclaration,
    { workload, machine, log, isPreflight, isRuntimeProvided }: WorkloadOptions,
  ) {
    this.id = declared.id;
    this.type = declared.type;
    this.#declared = declared;
    this.#workload = workload;
    this.#machine = machine;
    this.#isPreflight = isPreflight;
    this.#isRuntimeProvided = isRuntimeProvided;
    this.#tracker = new Tracker(workload, machine, log);
  }

  get #timeouts(): OperationTimes {
    return timesWith(kindOf(this.#declared.type).times, this.#declared.times);
  }

  /** The document's stop timeout is the workload's; killing it comes on top. */
  get times(): OperationTimes {
    return { ...this.#timeouts, stopMs: this.#timeouts.stopMs + this.#timeouts.monitorMs + 2 * KILL_MS };
  }

  redeclare(newer: Resource): void {
    if (newer instanceof WorkloadResource) this.#declared = newer.#declared;
  }

  inherit(before: Resource): void {
    if (!(before instanceof WorkloadResource)) return;
    this.#instances = before.#instances;
    this.#expected = before.#expected;
  }

  async holdings(): Promise<readonly Holding[]> {
    this.#held = this.#tracker.cgroups;
    return this.#held.map((path) => ({ kind: 'cgroup', path }));
  }

  #limited(signal: AbortSignal, ms: number): AbortSignal {
    return anySignal([signal, this.#machine.clock.limit(ms)]);
  }

  /** Leaves half of the monitor timeout for the case that the runtime does not answer. */
  async #observe(signal: AbortSignal, ms = this.#timeouts.monitorMs / 2): Promise<readonly Observed[]> {
    this.#instances = await this.#tracker.observeSettled(this.#limited(signal, ms));
    for (const watcher of this.#watchers) watcher();
    return this.#instances;
  }

  /** A required instance that ran at the last probe, and has no process now. */
  get #exited(): Observed | undefined {
    const { populated } = this.#tracker;
    return this.#instances.find(
      ({ runs, optional, isJob, cgroup }) =>
        runs && optional !== true && isJob !== true && cgroup !== undefined && !populated.includes(cgroup),
    );
  }

  async probe({ recurring, signal }: ProbeOptions): Promise<Probe> {
    // the guard may have another lease by now
    if (!recurring) this.#held = [];
    try {
      const answerMs = recurring && this.#exited ? AFTER_EXIT_MS : undefined;
      const found = await this.#observe(signal, answerMs).then(
        (instances) => (recurring ? this.#monitor(instances) : this.#presence(instances)),
        (error: unknown) => this.#probeCgroups(recurring, textOf(error)),
      );
      // mutant: workload/holds-more
      return this.#holdsMore && found.state !== 'stopped' ? { ...found, holdsMore: true } : found;
    } catch (error) {
      return probeError(error);
    }
  }

  get #holdsMore(): boolean {
    return this.#tracker.cgroups.some((path) => !this.#held.includes(path));
  }

  #presence(instances: readonly Observed[]): Probe {
    this.#expected.clear();
    const found = presence(instances, this.#tracker.starting);
    if (found.state !== 'stopped' || this.#tracker.populated.length === 0) return found;
    return failedProbe(`its runtime no longer lists these processes: ${this.#processNames()}`);
  }

  /** A paused group adopts an interrupted start without completing it. */
  #monitor(instances: readonly Observed[]): Probe {
    const found = this.#health(instances);
    if (found.state !== 'running' || !this.#tracker.starting) return found;
    const paused = instances.find(({ state }) => state === 'paused');
    if (paused !== undefined) return failedProbe(`${paused.name} is paused, because its start was interrupted`);
    this.#tracker.starting = false;
    return found;
  }

  #health(instances: readonly Observed[]): Probe {
    for (const { name, state, runs, optional } of instances)
      if (state === 'completed') this.#expected.delete(name);
      else if (runs && optional !== true) this.#expected.add(name);
    const found = health(instances, this.#expected);
    const job = found.state === 'running' ? unreportedJob(instances) : undefined;
    const nowMs = this.#machine.clock.now();
    const exitedMs = this.#jobExitedMs ?? nowMs;
    this.#jobExitedMs = job === undefined ? undefined : exitedMs;
    if (job === undefined || nowMs - exitedMs < this.#timeouts.monitorMs) return found;
    return { ...failedProbe(`${job.name} has exited, and its runtime reports no exit code`), ended: true };
  }

  /** A workload keeps running while its runtime hangs or restarts. */
  #probeCgroups(recurring: boolean, problem: string): Probe {
    // mutant: workload/unknown
    if (this.#tracker.isUnknown) return failedProbe(problem);
    if (this.#tracker.populated.length === 0 && !recurring) return { state: 'stopped' };
    if (this.#tracker.populated.length === 0 || (recurring && this.#exited !== undefined))
      return { ...failedProbe(`${this.#exited?.name ?? 'it'} has stopped, and ${problem}`), ended: true };
    if (this.#tracker.starting) return failedProbe(`its start was interrupted, and ${problem}`);
    const found = presence(this.#instances, false);
    const life = found.state === 'running' && found.life !== undefined ? { life: found.life } : {};
    return { state: 'running', ...life, warning: `it still runs, but ${problem}` };
  }

  async blocker(): Promise<StartBlocker | undefined> {
    const signal = this.#machine.clock.limit(BLOCKER_MS);
    const inspected = this.#isPreflight ? this.#workload.inspect(signal) : this.#poll(signal);
    const instances = await inspected.catch(textOf);
    if (typeof instances === 'string')
      return this.#isRuntimeProvided?.() === true ? undefined : { reason: instances, passes: true };
    const reason = await this.#refusal(instances, this.#machine.clock.limit(this.#timeouts.monitorMs), false);
    return reason === undefined ? undefined : { reason };
  }

  /** The probe after an external start misses new containers if the runtime hangs just then. */
  async #poll(signal: AbortSignal): Promise<readonly Instance[]> {
    const known = this.#tracker.cgroups;
    const instances = await this.#tracker.observe(signal);
    if (this.#tracker.populated.some((path) => !known.includes(path)))
      for (const watcher of this.#orphanWatchers) watcher();
    return instances;
  }

  async #refusal(instances: readonly Instance[], signal: AbortSignal, isStart: boolean): Promise<string | undefined> {
    return (await this.#workload.missing(instances, signal, isStart)) ?? unguardableIn(instances);
  }

  async start(cancelled: AbortSignal, hold: HoldAgain = async () => fail('there is no guard')): Promise<Outcome> {
    const { startMs } = this.#timeouts;
    const signal = this.#limited(cancelled, startMs);
    this.#expected.clear();
    this.#jobExitedMs = undefined;
    try {
      const launched = await this.#launch(signal, hold);
      return launched.ok ? await this.#awaitHealth(signal, hold) : launched;
    } catch (error) {
      if (cancelled.aborted) return fail('the start was cancelled');
      if (!signal.aborted) return failure(error);
      return fail(`it has not started within ${formatDuration(startMs)}: ${this.progress || textOf(error)}`);
    } finally {
      this.progress = '';
      this.#workload.afterStart?.();
    }
  }

  async #launch(signal: AbortSignal, hold: HoldAgain): Promise<Outcome> {
    const [workload, tracker] = [this.#workload, this.#tracker];
    let instances = await this.#observe(signal);
    const isLaunched = instances.some(({ runs }) => runs) && !tracker.starting && firstDown(instances) === undefined;
    if (isLaunched) return await hold();
    const refusal = await this.#refusal(instances, signal, true);
    if (refusal !== undefined) return fail(refusal, 'hard');
    // the runtime ignores the start of an instance whose exit it has missed
    const dead = instances.filter((one) => isActive(one) && !one.runs);
    if (dead.length > 0) {
      await workload.stop(dead, 0, signal);
      instances = await this.#observe(signal);
    }
    tracker.starting = true;
    await workload.create(instances, signal);
    instances = await this.#observe(signal);
    const unguardable = unguardableIn(instances);
    if (unguardable !== undefined) return fail(unguardable, 'hard'); // mutant: workload/unguardable
    const held = await hold(); // mutant: workload/hold-first
    if (!held.ok) return held;
    await tracker.launch(instances, signal);
    tracker.starting = false;
    return { ok: true };
  }

  async #awaitHealth(signal: AbortSignal, hold: HoldAgain): Promise<Outcome> {
    for (; ; await this.#machine.clock.sleep(HEALTH_POLL_MS)) {
      signal.throwIfAborted();
      const instances = await this.#observe(signal);
      const unguarded = instances.find(({ runs, cgroup = '' }) => runs && !this.#held.includes(cgroup));
      // even a start that fails here leaves them running until the stop has ended
      const held: Outcome = this.#holdsMore ? await hold() : { ok: true }; // mutant: workload/hold-strays
      if (!held.ok) return held;
      if (unguarded !== undefined && unguarded.unguardable === undefined && unguarded.optional !== true)
        return fail(
          `${unguarded.name} runs in ${unguarded.cgroup}, which the guard was not given; a default cgroup parent of Docker has to be in /etc/docker/daemon.json`,
          'hard',
        );
      const found = this.#health(instances);
      if (found.state === 'failed') return fail(found.reason, found.severity);
      const waiting = instances.find(({ state, optional }) => state === 'starting' && optional !== true);
      if (waiting === undefined) return { ok: true };
      this.progress = `waiting for the health check of ${waiting.name}`;
    }
  }

  async stop(signal: AbortSignal): Promise<Outcome> {
    const warning = await this.#shutDown(signal).catch((error: unknown) =>
      this.#tracker.populated.length === 0 ? undefined : `it was killed: ${textOf(error)}`,
    );
    const killed = await this.forceStop(signal);
    return killed.ok && warning !== undefined ? { ok: true, warning } : killed;
  }

  /** @returns a warning if the stop timed out. */
  async #shutDown(signal: AbortSignal): Promise<string | undefined> {
    const active = (await this.#observe(signal)).filter(isActive);
    if (active.length === 0) return undefined;
    const { stopMs } = this.#timeouts;
    const grace = this.#limited(signal, stopMs);
    const isRunning = async () => !(await this.#waitEmpty(REQUEST_AGAIN_MS, grace));
    await this.#workload.stop(active, this.#declared.times.stopMs, grace).catch((error: unknown) => {
      if (!grace.aborted) throw error;
    });
    // the shutdown is under way, so a later error is no reason to kill it
    while ((await isRunning()) && !grace.aborted)
      await this.#workload.stop(active, this.#declared.times.stopMs, grace).catch(() => undefined);
    if (this.#tracker.populated.length === 0) return undefined;
    // unlike SIGKILL, this lets QEMU flush its disks
    await this.#workload.stop(active, 0, this.#limited(signal, KILL_MS)).catch(() => undefined);
    return `it did not shut down within ${formatDuration(stopMs)}, and was killed`;
  }

  async forceStop(signal: AbortSignal): Promise<Outcome> {
    try {
      if (this.#tracker.isUnknown) await this.#observe(signal);
      for (const path of this.#tracker.populated) this.#machine.cgroupAt(path).killNow(); // mutant: workload/kill
      // only the runtime can stop these, or keep them down
      if (this.#instances.some((one) => one.runs && one.unguardable !== undefined)) await this.#stopUnguardable(signal);
      if (!(await this.#waitEmpty(KILL_MS, signal))) return fail(`${this.#processNames()} does not end after SIGKILL`);
      this.#instances = [];
      this.#expected.clear();
      return { ok: true };
    } catch (error) {
      return failure(error);
    }
  }

  /** Also those that have just been killed, which a restart policy would start again. */
  async #stopUnguardable(signal: AbortSignal): Promise<void> {
    const active = async () => (await this.#tracker.observe(signal)).filter(isActive);
    await this.#workload.stop(await active(), 0, signal).catch(async (error: unknown) => {
      if ((await active()).length > 0) throw error;
    });
  }

  async #waitEmpty(ms: number, signal: AbortSignal): Promise<boolean> {
    const waits = this.#tracker.populated.map((path) => this.#machine.cgroupAt(path).waitEmpty(ms, signal));
    await Promise.race([Promise.all(waits), aborted(signal)]);
    return this.#tracker.populated.length === 0;
  }

  #processNames(): string {
    return this.#tracker.populated.flatMap((path) => this.#machine.cgroupAt(path).processNames()).join(', ');
  }

  /** A new scope may be an instance that was started or recreated by hand, whatever the desired state. */
  watch(changed: (what: string) => void, should: 'run' | 'be down' = 'run'): () => void {
    const unwatchScopes = this.#machine.watchScopes(this.#workload.scopes, () =>
      changed('its runtime started a scope'),
    );
    if (should === 'be down') {
      const found = () => changed('it has processes');
      this.#orphanWatchers.add(found);
      return () => {
        this.#orphanWatchers.delete(found);
        unwatchScopes();
      };
    }
    let unwatchExits: (() => void)[] = [];
    const follow = () => {
      for (const unwatch of unwatchExits) unwatch();
      const exited = () => changed('its last process has exited');
      unwatchExits = this.#tracker.populated.flatMap((path) =>
        tolerating(['ENOENT', 'ENODEV'], () => [this.#machine.cgroupAt(path).watchEmpty(exited)], []),
      );
    };
    follow();
    this.#watchers.add(follow);
    if (this.#exited !== undefined) changed('its last process has exited');
    return () => {
      this.#watchers.delete(follow);
      for (const unwatch of [unwatchScopes, ...unwatchExits]) unwatch();
    };
  }
}

function unguardableIn(instances: readonly Instance[]): string | undefined {
  return instances.find((one) => one.unguardable !== undefined && (one.optional !== true || isActive(one)))
    ?.unguardable;
}
