/**
 * One group on this node: carries out the decisions of its runner (runner/runner.ts). Actions on one resource never
 * overlap: a stop waits until an aborted start has really ended.
 */

import { MAX_TIMER_MS } from '../../schemas/limits.ts';
import { type ExclusiveKeys, isNeeded } from '../../schemas/resources/index.ts';
import type { DrbdReplica } from '../../schemas/wire/replicas.ts';
import type { Restart } from '../../schemas/wire/reply.ts';
import type { GroupReport, OrphanReport, Release } from '../../schemas/wire/report.ts';
import { resourcesToStop } from '../../schemas/wire/restarts.ts';
import type { Broken, OrphanTolerance } from '../leases/index.ts';
import { AbsentResource, type Holding, type Resource } from '../resources/index.ts';
import type { Clock, Timer } from '../system/index.ts';
import { Actions, type ActionsOptions } from './actions.ts';
import type { Missing, Part } from './blockers.ts';
import type { Frozen } from './drbd-thaw.ts';
import type { Waiting } from './fix-watcher.ts';
import type { IdleProbes } from './idle-probe.ts';
import { type Readiness, readinessOf } from './runner/readiness.ts';
import { resourceStateOf } from './runner/report.ts';
import {
  allStopped,
  type GiveUp,
  groupReport,
  newRun,
  orphanOf,
  type ResourceEvent,
  type RunEffect,
  type RunEvent,
  type RunState,
  run,
  runDue,
  stopsOf,
} from './runner/runner.ts';
import { isLeaving, whyUnmanaged } from './runner/state.ts';
import type { GroupInUse } from './saved-config.ts';
import { type Planned, Slots } from './slots.ts';

/** A refused event leaves nothing scheduled, so monitoring resumes with a tick after this time. */
const AFTER_REFUSAL_MS = 1_000;

/** An orphan that stops within this time causes an event, but no refusal. */
const REPORT_AFTER_MS = 2_000;

export interface GroupOptions extends Omit<ActionsOptions, 'state' | 'apply' | 'onHoldingsReleased'> {
  readonly everywhere?: boolean;
  /** Applies to orphans that the first probe finds; see `tolerate`. */
  readonly tolerance?: OrphanTolerance | undefined;
  /** Applies to the first declaration; see {@link Regrouping}. */
  readonly startsDeferred?: boolean;
  /** Default: the real runner. */
  readonly run?: typeof run;
  readonly onEvent: (event: ResourceEvent) => void;
  /** Every resource is verified to be down. */
  readonly onDown: (failure: GiveUp | undefined) => void;
  readonly onStuck: (reason: string) => void;
  readonly onBroken: (broken: Broken) => void;
  /** The lease is lost and the guard holds nothing for the group; only stop commands are still running. */
  readonly onOnlyStops?: () => void;
  /** The result of `report` may have changed. */
  readonly onChange: () => void;
  /** The state of a replica has changed. */
  readonly onStorageChange?: () => void;
  /** Shared by all groups of the node. Absent if this is the only group. */
  readonly idleProbes?: IdleProbes;
}

/** The part of a declaration that is about resources which change their group. */
interface Regrouping {
  /** Keys of resources that another group of this node takes over as they run. */
  readonly leaving?: ReadonlySet<string> | undefined;
  /** Keys of running resources that this group takes over. */
  readonly inherited?: ReadonlySet<string> | undefined;
  /** No resource starts: a prerequisite has moved to a group that does not run it yet. */
  readonly startsDeferred?: boolean;
}

const NOTHING: ReadonlySet<string> = new Set();

export class Group {
  readonly name: string;
  readonly #options: GroupOptions;
  #state: RunState;
  readonly #slots: Slots;
  readonly #actions: Actions;
  readonly #clock: Clock;
  #timer: Timer | undefined;
  #disposed = false;
  /** The revision that declares the group, and the last revision that is completely applied. */
  #declared: number;
  #revision: number;
  #applying = false;
  readonly #queue: RunEvent[] = [];

  constructor(options: GroupOptions, plan: readonly Planned[], revision = 0) {
    this.name = options.name;
    this.#declared = this.#revision = revision;
    this.#options = options;
    this.#clock = options.clock;
    this.#actions = new Actions({
      ...options,
      state: () => this.#state,
      apply: (event) => this.#apply(event),
      onHoldingsReleased: () => this.#emitOnlyStops(),
    });
    this.#slots = new Slots({
      ...options,
      apply: (event) => this.#apply(event),
      probeIdle: (key, slot) => this.#actions.probeIdle(key, slot),
    });
    const { everywhere = false, startsDeferred = false } = options;
    const first = newRun(options.name, this.#slots.adopt(plan), options.clock.bootMs(), options.tolerance);
    this.#state = { ...first, everywhere, startsDeferred };
  }

  /** Runs the first probe of every resource. Without a lease, running resources are stopped. */
  begin(): void {
    this.#apply({ type: 'tick' });
  }

  /** This node may be granted the group in a moment. */
  prepare(): void {
    for (const { resource } of this.#slots.values()) resource.prepare?.();
  }

  /** @param paused only probe the resources. */
  up(epoch: number, paused: boolean): void {
    const elsewhere = [...this.#slots].filter(
      ([, { exclusiveKeys }]) => this.#options.isElsewhere?.(exclusiveKeys, false) === true,
    );
    this.#apply({ type: 'want', want: 'up', epoch, paused, inherits: new Set(elsewhere.map(([key]) => key)) });
  }

  /** Pauses or resumes the group. A paused group is probed, but not started, stopped or repaired. */
  pause(paused: boolean): void {
    this.#apply({ type: 'pause', paused });
  }

  /** Clears the group's failures. @param askedMs the send time of the request whose reply ordered the cleanup. */
  cleanup(askedMs: number): void {
    this.#apply({ type: 'cleanup', askedMs });
  }

  /** Restarts on an operator's order. A repeated order has no effect. */
  restart(order: Restart): void {
    this.#apply({ type: 'restart', ...order });
  }

  /** Failed non-critical resources that wait for a retry. */
  get waiting(): Waiting[] {
    if (this.#state.want !== 'up') return [];
    return this.#state.resources.flatMap(({ key, id, policy, state, reason = '' }) =>
      state.is === 'waiting' && !policy.critical ? [{ key, resource: id, reason, untilMs: state.untilMs }] : [],
    );
  }

  /** The `waiting` resources, in the form that blocker polling needs. */
  get missing(): Missing[] {
    return this.waiting.map(({ key, untilMs }) => ({
      name: `${this.name}/${key} ${untilMs}`,
      blocker: async () => this.#slots.get(key)?.resource.blocker?.(),
      retry: () => this.tryAgain(key),
    }));
  }

  /** Retries a resource now, because the cause of its failure may be fixed. */
  tryAgain(key: string): void {
    this.#apply({ type: 'blocker-cleared', key });
  }

  down(how: 'graceful' | 'forced'): void {
    this.#apply({ type: 'want', want: how === 'graceful' ? 'down' : 'down-now', epoch: this.#state.epoch });
  }

  /** Sets the reason to leave orphans alone. With undefined they are stopped. */
  tolerate(why: OrphanTolerance | undefined): void {
    const before = this.#state.tolerance;
    if (why === before) return;
    this.#apply({ type: 'tolerate', why });
    // an operator may have started a resource while the group was unmanaged
    if (before === 'unmanaged') for (const { idle } of this.#slots.values()) idle?.soon();
  }

  giveUp(failure: GiveUp): void {
    this.#apply({ type: 'give-up', failure });
  }

  declare(plan: readonly Planned[], revision = 0, regrouping: Regrouping = {}): void {
    const { leaving = NOTHING, inherited = NOTHING, startsDeferred = false } = regrouping;
    const dropped = this.#state.resources.filter(({ key }) => !plan.some(({ declared }) => declared.key === key));
    const elsewhere = new Set(dropped.flatMap(({ key }) => (this.#isElsewhere(key) ? key : [])));
    this.#declared = revision;
    const resources = this.#slots
      .adopt(plan)
      .map((declared) =>
        inherited.has(declared.key) && !this.#has(declared.key) ? { ...declared, inherited: true as const } : declared,
      );
    this.#apply({ type: 'declare', resources, leaving, elsewhere, startsDeferred });
  }

  /** The revision number now belongs to another document, because the coordinator's data was restored. */
  forgetRevision(number: number): void {
    if (this.#declared === number) this.#declared = 0;
    if (this.#revision === number) this.#revision = 0;
  }

  /** Sets the resources that another group will take over. A resource that drops out of the set is stopped. */
  leave(keys: ReadonlySet<string>): void {
    const { leaving } = this.#state;
    if (keys.size > 0 || leaving.size > 0) this.#apply({ type: 'leave', keys });
  }

  /** The configuration no longer names the group. @param leaving see {@link Regrouping}. */
  undeclare(leaving = NOTHING): void {
    this.leave(leaving);
    if (this.#state.next !== undefined) this.#apply({ type: 'undeclare' });
  }

  /** The running resource with this key, if another group may take it over. */
  lends(key: string): Resource | undefined {
    const resource = this.#state.resources.find((one) => one.key === key);
    const lends = this.#state.leased && resource !== undefined && isLeaving(this.#state, resource);
    const lent = lends ? this.#slots.get(key)?.resource : undefined;
    return lent instanceof AbsentResource ? lent.present : lent;
  }

  /** Another group has taken over the resource. */
  passed(key: string): void {
    this.#slots.get(key)?.actionAbort.abort();
    this.#apply({ type: 'passed', key });
  }

  /** Keys of its resources, without those that another group still owns. */
  get keys(): string[] {
    return this.#state.resources.flatMap(({ key }) => (this.#isElsewhere(key) ? [] : key));
  }

  /** True while the group has its lease or is stopping at its end. Always false for an everywhere group. */
  get hasLease(): boolean {
    return this.#state.leased && this.#state.epoch > 0;
  }

  /** True if another group owns the resource, and this one does not. */
  #isElsewhere(key: string): boolean {
    const slot = this.#slots.get(key);
    return slot?.isOwned === false && this.#options.isElsewhere?.(slot.exclusiveKeys, this.#state.leased) === true;
  }

  #has(key: string): boolean {
    return this.#state.resources.some((resource) => resource.key === key);
  }

  /** True if orphans are left alone. */
  get toleratesOrphans(): boolean {
    return this.#state.tolerance !== undefined && !this.#state.leased;
  }

  /** Ids of the orphans that are left alone. */
  get orphans(): string[] {
    return this.#state.resources.flatMap(({ id, state }) => (state.is === 'orphan' ? [id] : []));
  }

  /** Orphans that are left alone or slow to stop, each with how it is being handled. */
  get unleased(): { resource: string; reason: string }[] {
    const { want, leased, startedExternally, sinceMs, resources } = this.#state;
    if (want === 'up' || leased) return [];
    const lasts = startedExternally && this.#clock.bootMs() - sinceMs >= REPORT_AFTER_MS;
    return resources.flatMap(({ id, state, reason = '' }) =>
      state.is === 'orphan' || (lasts && state.is === 'stopping') ? [{ resource: id, reason }] : [],
    );
  }

  /** True if the group is running, starting or being repaired. */
  get isUp(): boolean {
    return this.#state.want === 'up';
  }

  get readiness(): Readiness {
    return readinessOf(this.#state);
  }

  /** True if the group is paused or on hold. */
  get isLeftAlone(): boolean {
    return whyUnmanaged(this.#state) !== undefined;
  }

  /** same: the plan changes no resource. stops: it would stop a resource that may be running. goes-on: neither. */
  changeBy(plan: readonly Planned[]): 'same' | 'goes-on' | 'stops' {
    const { resources } = this.#state;
    const after = plan.map(({ declared }) => declared);
    if (resources.map(({ key }) => key).join() === after.map(({ key }) => key).join()) return 'same';
    const down = resourcesToStop(resources, after);
    const stops = resources.some(
      ({ key, state }) =>
        down.has(key) && !this.#isElsewhere(key) && ['running', 'unknown'].includes(resourceStateOf(state)),
    );
    return stops ? 'stops' : 'goes-on';
  }

  /** True if the group is verified to be down with no action in flight, tolerated orphans aside. */
  get isDown(): boolean {
    return this.#state.want !== 'up' && this.#state.downSent && allStopped(this.#state);
  }

  /** True if the group is down, or runs here and never had an owner, so that this node may become the first. */
  isReady(tolerance: OrphanTolerance | undefined): boolean {
    return this.isDown && (this.orphans.length === 0 || tolerance === 'unowned');
  }

  /** True while a new declaration waits for the resources that it changes to stop or move. */
  get pending(): boolean {
    return this.#state.next !== undefined || this.#state.leaving.size > 0;
  }

  report(): GroupReport {
    const { resources, ...report } = groupReport(
      this.#state,
      this.#clock.bootMs(),
      (key) => this.#slots.get(key)?.resource.progress,
      (key) => this.#slots.get(key)?.healthCheck.report,
    );
    const { outside } = this;
    return {
      ...report,
      resources: resources.map((one) => (outside.includes(one.id) ? { ...one, outside: true } : one)),
      revision: this.#revision,
    };
  }

  /** The stop durations to report with the release of this epoch. */
  stops(epoch: number): NonNullable<Release['stops']> {
    return stopsOf(this.#state, epoch);
  }

  /** Ids of the resources that have no process of their own and are not stopped. */
  get outside(): string[] {
    return this.#state.resources
      .filter(({ key, state: { is } }) => is !== 'stopped' && this.#slots.get(key)?.resource.outside === true)
      .map(({ id }) => id);
  }

  /** The orphan to report, provided that this node has no lease for the group. */
  orphanReport(): OrphanReport | undefined {
    return orphanOf(this.#state, this.#clock.bootMs());
  }

  /** True if the group owns a resource with one of these exclusive keys. */
  has(exclusiveKeys: readonly string[]): boolean {
    return this.#state.resources.some(({ key }) => this.#slots.owns(key, exclusiveKeys));
  }

  /** True if the first probe of such a resource is under way. */
  isProbing(keys: readonly string[]): boolean {
    return this.#state.resources.some(({ key, state }) => state.is === 'probing' && this.#slots.owns(key, keys));
  }

  /** The exclusive keys of every resource that the group has here or is declared to start. */
  get exclusiveKeys(): ExclusiveKeys {
    return Object.fromEntries(
      this.#slots.all.flatMap(({ id, exclusiveKeys }) => exclusiveKeys.map((key) => [key, id])),
    );
  }

  /** The group's part of the saved configuration. */
  get inUse(): GroupInUse {
    const declarations = this.#state.resources.flatMap(({ key }) => this.#slots.get(key)?.declaration ?? []);
    return { name: this.name, declarations, live: this.#slots.owned.map(({ declaration }) => declaration) };
  }

  /** The holdings to register with a new guard. */
  async holdings(): Promise<Holding[]> {
    return (await Promise.all(this.#slots.owned.map(({ resource }) => resource.holdings()))).flat();
  }

  /** The last known state of each replica. */
  get replicas(): DrbdReplica[] {
    return this.#slots.all.flatMap(({ replica }) => replica ?? []);
  }

  /** Replicas whose writes are frozen until the coordinator knows of a lost peer. */
  get frozen(): Frozen[] {
    return this.#slots.all.flatMap(({ replica, monitor }) =>
      replica !== undefined && monitor?.frozen === true
        ? [{ name: replica.name, thaw: async (isLeaseHeld) => (await monitor.thaw?.(isLeaseHeld)) === true }]
        : [],
    );
  }

  /** Why a start would fail here now: the first blocker of a resource that the group needs. */
  async blocker(): Promise<{ readonly resource: string; readonly reason: string } | undefined> {
    for (const { key, id, policy } of this.#state.resources) {
      const found = isNeeded(policy) ? await this.#slots.get(key)?.resource.blocker?.() : undefined;
      if (found !== undefined) return { resource: id, reason: found.reason };
    }
    return undefined;
  }

  /** The optional resources that could not start here now. */
  async blockedOptional(): Promise<Part[]> {
    const optional = this.#state.resources.filter(({ policy }) => !isNeeded(policy));
    const found = await Promise.all(
      optional.map(async ({ key, id }) => ({ id, found: await this.#slots.get(key)?.resource.blocker?.() })),
    );
    return found.flatMap((one) => (one.found === undefined ? [] : [{ resource: one.id, reason: one.found.reason }]));
  }

  /** Probes every replica now. @returns whether all probes succeeded. */
  async probeReplicas(): Promise<boolean> {
    const results = await Promise.all(this.#slots.all.map(({ monitor }) => monitor?.probe() ?? true));
    return results.every((succeeded) => succeeded);
  }

  dispose(): void {
    this.#disposed = true;
    this.#clock.clear(this.#timer);
    this.#slots.end();
  }

  /**
   * An effect may cause the next event (a report may cost the lease). That event is queued, because effects must be
   * carried out in the order in which they were decided.
   */
  #apply(event: RunEvent): void {
    if (this.#disposed) return;
    this.#queue.push(event);
    if (this.#applying) return;
    this.#applying = true;
    try {
      for (let next = this.#queue.shift(); next !== undefined; next = this.#queue.shift()) this.#applyOne(next);
    } finally {
      this.#applying = false;
    }
  }

  #applyOne(event: RunEvent): void {
    if (this.#disposed) return;
    const before = this.#state;
    const nowMs = this.#clock.bootMs();
    const outcome = (this.#options.run ?? run)(before, event, nowMs);
    this.#state = outcome.state;
    if (!this.pending) this.#revision = this.#declared;
    this.#slots.watch(this.#state);
    for (const effect of outcome.effects) this.#carryOut(effect);
    this.#slots.forget(this.#state);
    if (event.type === 'stopped') this.#emitOnlyStops();
    const isRefused = outcome.effects.some(({ kind }) => kind === 'invariant-broken');
    this.#schedule(Math.min(runDue(this.#state, nowMs) ?? Infinity, isRefused ? nowMs + AFTER_REFUSAL_MS : Infinity));
    if (outcome.state !== before) this.#options.onChange();
  }

  #carryOut(effect: RunEffect): void {
    switch (effect.kind) {
      case 'event':
        this.#options.onEvent(effect.event);
        return;
      case 'down':
        this.#options.onDown(effect.failure);
        return;
      case 'stuck':
        this.#options.onStuck(`${effect.id}: ${effect.reason}`);
        return;
      case 'invariant-broken':
        this.#options.onBroken(effect);
        return;
      case 'abort':
        this.#slots.get(effect.key)?.actionAbort.abort();
        return;
      case 'probe':
      case 'start':
      case 'repair':
      case 'stop': {
        const slot = this.#slots.get(effect.key);
        if (slot !== undefined) this.#actions.carryOut(effect, slot);
        return;
      }
      default:
        effect satisfies never;
    }
  }

  /** Waits for all aborted actions to end: none may bring a resource back after the guard has forgotten the group. */
  #emitOnlyStops(): void {
    if (this.#state.want !== 'down-now' || allStopped(this.#state)) return;
    const done = this.#state.resources.every(
      ({ key, state: is }) => is.is === 'stopped' || this.#actions.holdings.isReleased(this.#slots.get(key)?.resource),
    );
    if (done) this.#options.onOnlyStops?.();
  }

  #schedule(due: number): void {
    this.#clock.clear(this.#timer);
    if (due === Infinity) return;
    const waitMs = Math.min(Math.max(1, due - this.#clock.bootMs() + 1), MAX_TIMER_MS);
    this.#timer = this.#clock.setTimeout(() => this.#apply({ type: 'tick' }), waitMs);
  }
}
