/**
 * Tracks a workload's instances and cgroups. The runtime says which cgroups belong to the workload; only the kernel
 * says whether they have processes. The cgroups are recorded, so that a workload can be probed and killed while its
 * runtime hangs, also by the next agent.
 */
import { anySignal, type Log, textOf } from '../../system/index.ts';
import type { WorkloadMachine, WorkloadRecord } from './machine.ts';
import type { Observed } from './verdict.ts';
import { type Instance, isActive, UnansweredError, type Workload } from './workload.ts';

/** How long the runtime may take to notice an exit and report its code. */
const LAG_MS = 2_000;
const LAG_POLL_MS = 50;
/**
 * A runtime no longer has an earlier start request after this many answers in a row, each this long after the last.
 * Time alone proves nothing, because the runtime may hang between two answers.
 */
const PENDING = { answers: 4, gapMs: 10_000 } as const;

const NO_RECORD: WorkloadRecord = { cgroups: [], starting: false, pending: [] };

export class Tracker {
  readonly #workload: Workload;
  readonly #machine: WorkloadMachine;
  readonly #log: Log;
  /** The times of the answers that count towards `PENDING`. */
  #answersMs: number[] = [];
  #isLaunching = false;
  /** Counts the inspections, so that a slow one does not replace the cgroups of a later one. */
  #begun = 0;
  #recorded = 0;

  constructor(workload: Workload, machine: WorkloadMachine, log: Log) {
    this.#workload = workload;
    this.#machine = machine;
    this.#log = log;
  }

  get #record(): WorkloadRecord {
    return this.#machine.record.read() ?? NO_RECORD;
  }

  #update(change: Partial<WorkloadRecord>): void {
    this.#machine.record.write({ ...this.#record, ...change });
  }

  get cgroups(): readonly string[] {
    return [...new Set([...this.#record.cgroups, ...(this.#workload.locate?.() ?? [])])];
  }

  /** The cgroups that have processes now. */
  get populated(): readonly string[] {
    return this.cgroups.filter((path) => this.#machine.cgroupAt(path).populated());
  }

  /** True if the runtime has not answered since the boot, and runs something that may be this workload. */
  get isUnknown(): boolean {
    if (this.#workload.locate !== undefined) return false;
    return this.#machine.record.read() === undefined && this.#machine.hasScope(this.#workload.scopes);
  }

  get starting(): boolean {
    return this.#record.starting;
  }

  set starting(starting: boolean) {
    if (starting !== this.starting) this.#update({ starting });
  }

  /**
   * Inspects the workload, switches its autostart off and records its cgroups.
   * @throws if the runtime does not answer.
   */
  async observe(signal: AbortSignal): Promise<readonly Observed[]> {
    const number = ++this.#begun;
    const inspected = await this.#workload.inspect(signal).catch((error: unknown) => {
      this.#answersMs = [];
      throw error;
    });
    // a renamed container is no longer listed, and still runs
    const cgroups = [...new Set([...inspected.flatMap(({ cgroup }) => cgroup ?? []), ...this.populated])];
    if (number > this.#recorded) this.#update({ cgroups });
    this.#recorded = Math.max(number, this.#recorded);
    this.#onAnswer();
    const instances = await Promise.all(inspected.map((one) => this.#withoutAutostart(one, signal)));
    return instances.map((one) => ({ ...one, runs: this.#runs(one) }));
  }

  /** Ends the pending starts once the runtime cannot have their requests any more. */
  #onAnswer(): void {
    const { clock, permits } = this.#machine;
    const { pending } = this.#record;
    const lastMs = this.#answersMs.at(-1) ?? Number.NEGATIVE_INFINITY;
    if (this.#isLaunching || pending.length === 0) this.#answersMs = [];
    else if (clock.now() - lastMs >= PENDING.gapMs) this.#answersMs.push(clock.now());
    // mutant: workload/pending-lasts
    if (this.#answersMs.length < PENDING.answers) return;
    for (const scope of pending) permits.clear(scope);
    this.#update({ pending: [] });
  }

  /** As `observe`, after the runtime has had a moment to notice the instances that have exited. */
  async observeSettled(signal: AbortSignal): Promise<readonly Observed[]> {
    const { clock } = this.#machine;
    let instances = await this.observe(signal);
    const lags = () => instances.some((one) => isActive(one) && !one.runs);
    if (!lags()) return instances;
    const limit = anySignal([signal, clock.limit(LAG_MS)]);
    while (lags() && !limit.aborted) {
      await clock.sleep(LAG_POLL_MS);
      instances = await this.observe(limit).catch(() => instances);
    }
    return instances;
  }

  #runs(instance: Instance): boolean {
    const { cgroup, unguardable } = instance;
    if (cgroup !== undefined && this.#machine.cgroupAt(cgroup).populated()) return true;
    return unguardable !== undefined && isActive(instance);
  }

  async #withoutAutostart(instance: Instance, signal: AbortSignal): Promise<Instance> {
    if (!instance.autostart) return instance;
    const { name } = instance;
    try {
      await this.#workload.disableAutostart(instance, signal); // mutant: workload/autostart
      this.#log.warn(`${name}: its restart policy or autostart was switched off, so that only a lease starts it`);
      return { ...instance, autostart: false };
    } catch (error) {
      if (error instanceof UnansweredError) throw error;
      return { ...instance, unguardable: `${name} would start without a lease: ${textOf(error)}` };
    }
  }

  /** Launches the instances under start permits (permits.ts), which are revoked when the signal fires. */
  async launch(instances: readonly Instance[], signal: AbortSignal): Promise<void> {
    const { permits } = this.#machine;
    const scopes = instances.flatMap(({ scope, optional }) => (optional === true ? [] : (scope ?? [])));
    const earlier = this.#record.pending;
    const answered = () => {
      // an earlier request for the same scope is still unanswered
      for (const scope of scopes) if (!earlier.includes(scope)) permits.clear(scope);
      this.#update({ pending: earlier });
    };
    this.#update({ pending: [...new Set([...earlier, ...scopes])] });
    this.#isLaunching = true;
    this.#answersMs = [];
    try {
      for (const scope of scopes) await permits.grant(scope); // mutant: workload/permit
      signal.throwIfAborted();
      await this.#workload.launch(instances, signal);
      answered();
    } catch (error) {
      if (!(error instanceof UnansweredError)) answered(); // mutant: workload/unanswered
      throw error;
    } finally {
      this.#isLaunching = false;
      for (const scope of scopes) permits.revoke(scope); // mutant: workload/revoke
    }
  }
}
