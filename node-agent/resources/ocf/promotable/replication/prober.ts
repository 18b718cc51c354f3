/**
 * Probes the replication state of an instance, and detaches it from a primary that is gone. It runs beside the actions of the agent, some of which wait
 * for minutes when replication is broken.
 */
import { isDeepStrictEqual } from 'node:util';
import { REPLICATION_PROBE_MS, REPLICATION_WATCH_MS } from '../../../../../schemas/limits.ts';
import { MAX_REPLICATION_TEXT, type ReplicationReport, sampleSchema } from '../../../../../schemas/wire/replication.ts';
import type { RoleReport, RoleView, Stamp } from '../../../../../schemas/wire/roles.ts';
import { type Timer, textOf } from '../../../../system/index.ts';
import type { InstanceDeps } from '../deps.ts';
import type { Notifier } from '../notifier.ts';
import type { InstanceRecord } from '../store.ts';
import type { Reading } from './driver.ts';
import { type HealthyRun, healthBy, spanMs, withMonitor, withProbe } from './health.ts';

/** The interval between attempts to make a standby follow the primary. */
const REPAIR_MS = 30_000;

/** For how long a probe has to fail before that is reported. Until then a failover waits for the position of this instance. */
const FAILURE_GRACE_MS = 2 * REPLICATION_PROBE_MS;

/** An action of the agent that changes the role. */
export type Transition = 'start' | 'promote' | 'demote';

export interface ProberOptions extends Omit<InstanceDeps, 'actions'> {
  readonly notifier: Pick<Notifier, 'isSettled' | 'cancelled' | 'repeatPromotion'>;
  readonly transition: () => Transition | undefined;
  readonly hasProcesses: () => boolean;
}

interface Probed extends Reading {
  readonly error?: string;
  /** The time, view and instance phase at which the probe began. */
  readonly at: number;
  readonly seen?: Stamp;
  readonly phase?: string;
}

/** A reading is invalid once the instance has been started, stopped, promoted or demoted. */
const phaseOf = ({ run, role }: InstanceRecord) => `${run} ${role === 'promoting' ? 'unpromoted' : role}`;

export class Prober {
  readonly #options: ProberOptions;
  #probed: Probed;
  #healthy: HealthyRun | undefined;
  /** When the link was first found down, and when the current condition was first found. */
  #downSince: number | undefined;
  #conditionSince = 0;
  /** When the consecutive probe failures began, and whether they have outlasted the grace period. */
  #failure: { readonly since: number; readonly isLasting: boolean } | undefined;
  #detached: number | undefined;
  #repairedAt = Number.NEGATIVE_INFINITY;
  #reconnectedAt = Number.NEGATIVE_INFINITY;
  /** The primary in the view with which the last probe began. */
  #primary: string | undefined;
  #last: Promise<void> = Promise.resolve();
  #isQueued = false;
  #timer: Timer | undefined;
  #hasEnded = false;

  constructor(options: ProberOptions) {
    const { memory, clock } = options;
    this.#options = options;
    this.#probed = { at: clock.bootMs() };
    memory.watch((before) => {
      const { now } = memory;
      if (now.role === 'promoted' && before.role !== 'promoted') this.#healthy = undefined;
      const [order, earlier] = [orderIn(now.view), orderIn(before.view)];
      if (order !== earlier) this.#detached = undefined;
      const mayConfirm = now.notified !== before.notified && now.view?.replication?.detach === true;
      if (order !== earlier || phaseOf(now) !== phaseOf(before) || mayConfirm) void this.probe();
    });
    void this.probe();
  }

  /** The newest reading, if it still holds. */
  get reading(): Reading {
    return this.#probed.phase === phaseOf(this.#options.memory.now) ? this.#probed : {};
  }

  get #reported(): Partial<Probed> {
    return this.#failure?.isLasting === false ? {} : this.reading;
  }

  /** For how long the present condition has lasted. */
  get conditionMs(): number {
    return this.#probed.at - this.#conditionSince;
  }

  report({ withSample } = { withSample: true }): Pick<RoleReport, 'replication' | 'detached'> {
    const { agent, clock } = this.#options;
    const detached = this.#detached === undefined ? {} : { detached: this.#detached };
    if (agent().driver === undefined) return detached;
    const [now, { at }] = [clock.bootMs(), this.#probed];
    const { sample, condition, error, seen } = this.#reported;
    const replication: ReplicationReport = {
      agoMs: spanMs(at, now),
      ...(withSample && sample && { sample }),
      ...(condition && { condition }),
      ...(seen && { seen }),
      ...(error !== undefined && { error }),
      ...(this.#downSince !== undefined && { downMs: spanMs(this.#downSince, at) }),
      ...(this.#healthy && { health: healthBy(this.#healthy, now) }),
    };
    return { ...detached, replication };
  }

  /** Settles when a probe has ended that began after this call. */
  probe(): Promise<void> {
    if (this.#isQueued) return this.#last;
    const { clock, log } = this.#options;
    this.#isQueued = true;
    this.#last = this.#last.then(async () => {
      this.#isQueued = false;
      clock.clear(this.#timer);
      if (this.#hasEnded) return;
      await this.#cycle().catch((error: unknown) => log.warn(`its replication: ${textOf(error)}`));
      const isWatched = this.#options.memory.now.view?.replication?.isWatching === true;
      const isRecovering = this.reading.condition?.kind === 'recovering';
      const pauseMs = isWatched || isRecovering ? REPLICATION_WATCH_MS : REPLICATION_PROBE_MS;
      this.#timer = clock.setTimeout(() => void this.probe(), pauseMs).unref();
    });
    return this.#last;
  }

  /** Records that a monitor begun `at` found the instance promoted. While probes fail, that proves it healthy. */
  monitored(at: number): void {
    if (this.#probed.error !== undefined) this.#healthy = withMonitor(this.#healthy, at);
  }

  end(): void {
    this.#hasEnded = true;
  }

  async #cycle(): Promise<void> {
    const { memory, clock, transition, onChange } = this.#options;
    if (transition() === 'demote') return;
    const { view } = memory.now;
    const [at, phase, before] = [clock.bootMs(), phaseOf(memory.now), this.#urgentState()];
    // first, so that the position is final
    const isDetached = view?.replication?.detach === true && (await this.#detach());
    const reading = await this.#read()
      .then(checked)
      .catch((error: unknown) => ({ error: textOf(error).slice(0, MAX_REPLICATION_TEXT) }));
    if (phase !== phaseOf(memory.now) || transition() === 'demote') return;
    if (isDetached && orderIn(view) === orderIn(memory.now.view)) this.#detached = view?.replication?.poll;
    this.#record({ ...reading, at, phase, ...(view && { seen: { life: view.life, version: view.version } }) });
    if (!isDeepStrictEqual(before, this.#urgentState())) onChange();
    await this.#reconnect(view);
    await this.#repair();
  }

  async #read(): Promise<Reading> {
    const { node, memory, agent } = this.#options;
    const { driver, all } = agent();
    const { role, view, lastSample } = memory.now;
    // an unpromoted instance of Galera has no server
    if (driver === undefined || (all && role !== 'promoted')) return {};
    if (role === 'stopped') return (await driver.inspect?.()) ?? (lastSample === null ? {} : { sample: lastSample });
    const reading = await driver.probe((view?.instances ?? []).map((one) => one.node).filter((one) => one !== node));
    // demoted since the last monitor: the coordinator would take the sample for that of an asynchronous primary
    return role === 'promoted' && reading.isStandby === true ? {} : reading;
  }

  #record(probed: Probed): void {
    const { sample, condition, at } = probed;
    const { role, demotion } = this.#options.memory.now;
    if (condition?.kind !== this.#probed.condition?.kind) this.#conditionSince = at;
    this.#downSince = sample?.link === 'up' ? undefined : (this.#downSince ?? at);
    if (role === 'promoted' && demotion === null && sample?.position !== undefined) {
      const before = this.#probed.condition === undefined ? this.#healthy : undefined;
      this.#healthy = withProbe(before, sample.timeline, sample.position, at);
    }
    const { since = at } = this.#failure ?? {};
    const isLasting = this.#options.clock.bootMs() - since >= FAILURE_GRACE_MS;
    this.#failure = probed.error === undefined ? undefined : { since, isLasting };
    this.#probed = probed;
  }

  /** The values whose change must be reported at once, before the next regular report. */
  #urgentState(): unknown {
    const { poll = 0, isWatching, detach } = this.#options.memory.now.view?.replication ?? {};
    const { sample, condition, error, seen } = this.#reported;
    const position = isWatching === true || detach === true ? sample?.position : undefined;
    const answered = [seen?.life, (seen?.version ?? -1) >= poll];
    return [sample?.link, sample?.timeline, sample?.synchronous, position, condition, error, answered, this.#detached];
  }

  /** @returns true if the instance certainly follows no primary. */
  async #detach(): Promise<boolean> {
    const { memory, notifier, agent, transition, hasProcesses, log } = this.#options;
    const { driver } = agent();
    await notifier.cancelled;
    const { role } = memory.now;
    if (role === 'promoted' || transition() !== undefined) return false;
    if (role === 'stopped') return !hasProcesses();
    // other agents do what they can when they are notified of the demote
    if (driver?.detach === undefined) return notifier.isSettled;
    try {
      await driver.detach();
      return true;
    } catch (error) {
      if (this.#probed.error === undefined) log.warn(`it still follows the last primary: ${textOf(error)}`);
      return false;
    }
  }

  /** Ends a standby's idle connection when there is a new primary, or when it does not replicate. @param view with which the last probe began. */
  async #reconnect(view: RoleView | null): Promise<void> {
    const { node, memory, agent, clock } = this.#options;
    const primary = view?.instances.find(({ role }) => role === 'promoted')?.node;
    const isNew = primary !== this.#primary;
    this.#primary = primary;
    if (primary === undefined || memory.now.role !== 'unpromoted') return;
    const isStale = view?.replication?.stale?.includes(node) === true;
    if (!isNew && !(isStale && clock.bootMs() - this.#reconnectedAt >= REPAIR_MS)) return;
    if (!isNew) this.#reconnectedAt = clock.bootMs();
    await agent().driver?.reconnect?.();
  }

  /** Acts on the standbys that the coordinator has found not to replicate. */
  async #repair(): Promise<void> {
    const { node, memory, notifier, agent, clock } = this.#options;
    const { stale = [] } = memory.now.view?.replication ?? {};
    if (stale.length === 0) return;
    const mark = memory.now.role === 'promoted' ? this.#healthy?.marks[0] : undefined;
    if (mark !== undefined) return agent().driver?.disconnect?.(stale, mark.position);
    const { follows } = this.reading;
    const primary = memory.now.view?.instances.find(({ role }) => role === 'promoted')?.node;
    const followsWrongHost = stale.includes(node) && follows !== undefined && follows !== primary;
    if (!followsWrongHost || !notifier.isSettled || clock.bootMs() - this.#repairedAt < REPAIR_MS) return;
    this.#repairedAt = clock.bootMs();
    notifier.repeatPromotion();
  }
}

/** Validates a reading. One invalid value would make the coordinator refuse the whole report, with its renewals. */
function checked(reading: Reading): Reading {
  const { sample, condition } = reading;
  const [issue] = (sample && sampleSchema.safeParse(sample).error?.issues) ?? [];
  if (issue !== undefined) throw new Error(`the database has reported an invalid ${issue.path.join('.')}`);
  const fits = (condition?.repair?.length ?? 0) <= MAX_REPLICATION_TEXT;
  return condition === undefined || fits ? reading : { ...reading, condition: { kind: condition.kind } };
}

/** Changes when the coordinator requests a new probe or a different probe interval. */
function orderIn(view: RoleView | null): string {
  const { poll, detach, isWatching } = view?.replication ?? {};
  return [view?.life, poll, detach, isWatching].join();
}
