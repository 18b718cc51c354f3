/**
 * One group on this node: carries out what its runner (run.ts) decides. Actions of one resource never overlap: a stop waits until the
 * start that was called off has really ended.
 */

import { MAX_TIMER_MS } from '../../schemas/limits.ts';
import { isNeeded, type Things } from '../../schemas/resources/index.ts';
import type { Copy } from '../../schemas/wire/copies.ts';
import type { Restart } from '../../schemas/wire/reply.ts';
import type { GroupReport, Leftover, Release } from '../../schemas/wire/report.ts';
import { takenDown } from '../../schemas/wire/restarts.ts';
import type { Broken, StrayTolerance } from '../leases/index.ts';
import { AbsentResource, type Holding, type Resource } from '../resources/index.ts';
import type { Clock, Timer } from '../system/index.ts';
import { Actions, type ActionsOptions } from './actions.ts';
import type { Frozen } from './drbd-thaw.ts';
import type { IdleLooks } from './idle-look.ts';
import type { Waiting } from './mended.ts';
import type { Missing, Part } from './obstacles.ts';
import { resourceStateOf } from './runner/report.ts';
import {
  allStopped,
  type GiveUp,
  groupReport,
  leftoverOf,
  newRun,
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
import type { Planned } from './slot.ts';
import { Slots } from './slots.ts';

/** A refused event leaves nothing scheduled, so monitoring resumes with a tick after this time. */
const AFTER_REFUSAL_MS = 1_000;

/** What is stopped sooner than this is told of by its event alone. */
const TOLD_AFTER_MS = 2_000;

export interface GroupOptions extends Omit<ActionsOptions, 'state' | 'apply' | 'onLetGo'> {
  readonly everywhere?: boolean;
  /** What becomes of what the first look finds without a lease; see `tolerate`. */
  readonly tolerance?: StrayTolerance | undefined;
  /** Of the first declaration; see {@link Regrouping}. */
  readonly startsDeferred?: boolean;
  /** Left out: the product's own. */
  readonly run?: typeof run;
  readonly onNews: (news: ResourceEvent) => void;
  /** Everything is verified to be down. */
  readonly onDown: (failure: GiveUp | undefined) => void;
  readonly onStuck: (reason: string) => void;
  readonly onBroken: (broken: Broken) => void;
  /** The lease is lost, and nothing is left that the guard could take away: only stop commands go on. */
  readonly onOnlyStops?: () => void;
  /** What `report` says may have changed. */
  readonly onChange: () => void;
  /** What `copies` says has changed. */
  readonly onCopies?: () => void;
  /** Of the node; left out: it has no other groups. */
  readonly idleLooks?: IdleLooks;
}

/** The part of a declaration that is about resources which change their group. */
interface Regrouping {
  /** Keys of resources that another group of this node takes over as they run. */
  readonly leaving?: ReadonlySet<string> | undefined;
  /** Keys of resources that this group takes over so. */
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
  /** Of the configuration that declares it, and of the one by which it runs, with nothing left of what others declared. */
  #declared: number;
  #revision: number;
  #applying = false;
  readonly #waiting: RunEvent[] = [];

  constructor(options: GroupOptions, plan: readonly Planned[], revision = 0) {
    this.name = options.name;
    this.#declared = this.#revision = revision;
    this.#options = options;
    this.#clock = options.clock;
    this.#actions = new Actions({
      ...options,
      state: () => this.#state,
      apply: (event) => this.#apply(event),
      onLetGo: () => this.#tellOnlyStops(),
    });
    this.#slots = new Slots({
      ...options,
      apply: (event) => this.#apply(event),
      lookIdly: (key, slot) => this.#actions.lookIdly(key, slot),
    });
    const first = newRun(options.name, this.#slots.adopt(plan), options.clock.bootMs(), options.tolerance);
    this.#state = {
      ...first,
      everywhere: options.everywhere ?? false,
      startsDeferred: options.startsDeferred ?? false,
    };
  }

  /** Looks at everything for the first time; without a lease, stops what runs. */
  begin(): void {
    this.#apply({ type: 'tick' });
  }

  /** This node may be granted the group in a moment. */
  prepare(): void {
    for (const { resource } of this.#slots.values()) resource.prepare?.();
  }

  /** @param paused up, but only to look at what runs. */
  up(epoch: number, paused: boolean): void {
    const elsewhere = [...this.#slots].filter(([, { things }]) => this.#options.isElsewhere?.(things, false) === true);
    this.#apply({ type: 'want', want: 'up', epoch, paused, inherits: new Set(elsewhere.map(([key]) => key)) });
  }

  /** Starts, stops and mends nothing more, and goes on looking; or acts again. */
  pause(paused: boolean): void {
    this.#apply({ type: 'pause', paused });
  }

  /** A person has forgiven its failures. @param askedMs when the request left whose answer says so. */
  cleanup(askedMs: number): void {
    this.#apply({ type: 'cleanup', askedMs });
  }

  /** By order of a person. What is told again is restarted once. */
  restart(order: Restart): void {
    this.#apply({ type: 'restart', ...order });
  }

  /** What it goes on without, until that is tried again. */
  get waiting(): Waiting[] {
    if (this.#state.want !== 'up') return [];
    return this.#state.resources.flatMap(({ key, id, policy, state, reason = '' }) =>
      state.is === 'waiting' && !policy.critical ? [{ key, resource: id, reason, untilMs: state.untilMs }] : [],
    );
  }

  /** The same, for who looks whether something is in its way. */
  get missing(): Missing[] {
    return this.waiting.map(({ key, untilMs }) => ({
      name: `${this.name}/${key} ${untilMs}`,
      obstacle: async () => this.#slots.get(key)?.resource.obstacle?.(),
      again: () => this.tryAgain(key),
    }));
  }

  /** What has kept it from running may be mended. */
  tryAgain(key: string): void {
    this.#apply({ type: 'mended', key });
  }

  down(how: 'graceful' | 'forced'): void {
    this.#apply({ type: 'want', want: how === 'graceful' ? 'down' : 'down-now', epoch: this.#state.epoch });
  }

  /** What runs here without a lease is to be left alone; or, with undefined, to be stopped. */
  tolerate(why: StrayTolerance | undefined): void {
    const before = this.#state.tolerance;
    if (why === before) return;
    this.#apply({ type: 'tolerate', why });
    // a person may have started something by hand, and hands were off for that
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

  /** Another document has this number now: the coordinator's data was restored. */
  forgetRevision(number: number): void {
    if (this.#declared === number) this.#declared = 0;
    if (this.#revision === number) this.#revision = 0;
  }

  /** What another group takes over from now on; what is no longer among it is stopped. */
  leave(keys: ReadonlySet<string>): void {
    const { leaving } = this.#state;
    if (keys.size > 0 || leaving.size > 0) this.#apply({ type: 'leave', keys });
  }

  /** The configuration no longer names it. @param leaving see {@link Regrouping}. */
  undeclare(leaving = NOTHING): void {
    this.leave(leaving);
    if (this.#state.next !== undefined) this.#apply({ type: 'undeclare' });
  }

  /** What runs well by this key, for another group to take over. */
  lends(key: string): Resource | undefined {
    const resource = this.#state.resources.find((one) => one.key === key);
    const lends = this.#state.leased && resource !== undefined && isLeaving(this.#state, resource);
    const lent = lends ? this.#slots.get(key)?.resource : undefined;
    return lent instanceof AbsentResource ? lent.present : lent;
  }

  /** Another group has it now. */
  passed(key: string): void {
    this.#slots.get(key)?.calledOff.abort();
    this.#apply({ type: 'passed', key });
  }

  /** Keys of its resources, without those that another group still owns. */
  get keys(): string[] {
    return this.#state.resources.flatMap(({ key }) => (this.#isElsewhere(key) ? [] : key));
  }

  /** It has its lease, or has not finished stopping for its end. Never of a group that runs everywhere. */
  get hasLease(): boolean {
    return this.#state.leased && this.#state.epoch > 0;
  }

  /** True if another group owns the resource, and this one does not. */
  #isElsewhere(key: string): boolean {
    const slot = this.#slots.get(key);
    return slot?.isOwned === false && this.#options.isElsewhere?.(slot.things, this.#state.leased) === true;
  }

  #has(key: string): boolean {
    return this.#state.resources.some((resource) => resource.key === key);
  }

  /** What runs here without a lease is left alone. */
  get spares(): boolean {
    return this.#state.tolerance !== undefined && !this.#state.leased;
  }

  /** Resources that run here without a lease and are left alone. */
  get strays(): string[] {
    return this.#state.resources.flatMap(({ id, state }) => (state.is === 'stray' ? [id] : []));
  }

  /** What runs here without a lease, with what is done about it, for as long as it does. */
  get unleased(): { resource: string; reason: string }[] {
    const { want, leased, strayed, sinceMs, resources } = this.#state;
    if (want === 'up' || leased) return [];
    const lasts = strayed && this.#clock.bootMs() - sinceMs >= TOLD_AFTER_MS;
    return resources.flatMap(({ id, state, reason = '' }) =>
      state.is === 'stray' || (lasts && state.is === 'stopping') ? [{ resource: id, reason }] : [],
    );
  }

  /** It runs, starts or is mended. */
  get isUp(): boolean {
    return this.#state.want === 'up';
  }

  /** Nothing is done about what runs: it is paused or on hold. */
  get isLeftAlone(): boolean {
    return whyUnmanaged(this.#state) !== undefined;
  }

  /** What this declaration would change: no resource; some, and stop nothing that works, as far as is known; or stop something. */
  changeBy(plan: readonly Planned[]): 'same' | 'goes-on' | 'stops' {
    const { resources } = this.#state;
    const after = plan.map(({ declared }) => declared);
    if (resources.map(({ key }) => key).join() === after.map(({ key }) => key).join()) return 'same';
    const down = takenDown(resources, after);
    const stops = resources.some(
      ({ key, state }) =>
        down.has(key) && !this.#isElsewhere(key) && ['running', 'unknown'].includes(resourceStateOf(state)),
    );
    return stops ? 'stops' : 'goes-on';
  }

  /** Verified to be down, and nothing in flight; but for what is left alone. */
  get isDown(): boolean {
    return this.#state.want !== 'up' && this.#state.downSent && allStopped(this.#state);
  }

  /** Down; or running here before it had an owner anywhere, so that this node may become its first. */
  isReady(tolerance: StrayTolerance | undefined): boolean {
    return this.isDown && (this.strays.length === 0 || tolerance === 'unowned');
  }

  /** A new declaration waits until what it changes has been stopped under the old one. */
  get pending(): boolean {
    return this.#state.next !== undefined || this.#state.leaving.size > 0;
  }

  report(): GroupReport {
    const { resources, ...report } = groupReport(
      this.#state,
      this.#clock.bootMs(),
      (key) => this.#slots.get(key)?.resource.progress,
      (key) => this.#slots.get(key)?.checkUp.report,
    );
    const { outside } = this;
    return {
      ...report,
      resources: resources.map((one) => (outside.includes(one.id) ? { ...one, outside: true } : one)),
      revision: this.#revision,
    };
  }

  /** What a release of this epoch tells. */
  stops(epoch: number): NonNullable<Release['stops']> {
    return stopsOf(this.#state, epoch);
  }

  /** Resources, by their ids, that run without a process of their own, or did and are not down yet. */
  get outside(): string[] {
    return this.#state.resources
      .filter(({ key, state: { is } }) => is !== 'stopped' && this.#slots.get(key)?.resource.outside === true)
      .map(({ id }) => id);
  }

  /** What of it is still here, provided that this node has no lease of it. */
  leftover(): Leftover | undefined {
    return leftoverOf(this.#state, this.#clock.bootMs());
  }

  /** True if it owns a resource with one of these. */
  has(things: readonly string[]): boolean {
    return this.#state.resources.some(({ key }) => this.#slots.owns(key, things));
  }

  /** True if the first probe of such a resource is under way. */
  isProbing(things: readonly string[]): boolean {
    return this.#state.resources.some(({ key, state }) => state.is === 'probing' && this.#slots.owns(key, things));
  }

  /** Of everything that it has here or may start by what it was declared to be. */
  get things(): Things {
    return this.#slots.things;
  }

  /** For the configuration on disk. */
  get inUse(): GroupInUse {
    const declarations = this.#state.resources.flatMap(({ key }) => this.#slots.get(key)?.declaration ?? []);
    return { name: this.name, declarations, live: this.#slots.owned.map(({ declaration }) => declaration) };
  }

  /** The holdings to register with a new guard. */
  async holdings(): Promise<Holding[]> {
    return (await Promise.all(this.#slots.owned.map(({ resource }) => resource.holdings()))).flat();
  }

  /** Of replicated data, as they were last seen. */
  get copies(): Copy[] {
    return this.#slots.copies;
  }

  /** Of these, whose writes wait until the coordinator knows of a lost peer. */
  get frozen(): Frozen[] {
    return this.#slots.frozen;
  }

  /** Why a start of it would fail here now, by the first resource that knows. It starts without what it can do without. */
  async obstacle(): Promise<{ readonly resource: string; readonly reason: string } | undefined> {
    for (const { key, id, policy } of this.#state.resources) {
      const found = isNeeded(policy) ? await this.#slots.get(key)?.resource.obstacle?.() : undefined;
      if (found !== undefined) return { resource: id, reason: found.reason };
    }
    return undefined;
  }

  /** What it would start without here now. */
  async lacks(): Promise<Part[]> {
    const spare = this.#state.resources.filter(({ policy }) => !isNeeded(policy));
    const found = await Promise.all(
      spare.map(async ({ key, id }) => ({ id, found: await this.#slots.get(key)?.resource.obstacle?.() })),
    );
    return found.flatMap((one) => (one.found === undefined ? [] : [{ resource: one.id, reason: one.found.reason }]));
  }

  /** Looks at every copy now. @returns whether each could be seen. */
  lookAtCopies(): Promise<boolean> {
    return this.#slots.lookAtCopies();
  }

  dispose(): void {
    this.#disposed = true;
    this.#clock.clear(this.#timer);
    this.#slots.end();
  }

  /**
   * Carrying out an effect may bring the next event about (what is reported may cost the lease). It waits its turn: an effect that was
   * decided earlier must never be carried out after one that was decided later.
   */
  #apply(event: RunEvent): void {
    if (this.#disposed) return;
    this.#waiting.push(event);
    if (this.#applying) return;
    this.#applying = true;
    try {
      for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) this.#applyOne(next);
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
    if (event.type === 'stopped') this.#tellOnlyStops();
    const isRefused = outcome.effects.some(({ kind }) => kind === 'invariant-broken');
    this.#schedule(Math.min(runDue(this.#state, nowMs) ?? Infinity, isRefused ? nowMs + AFTER_REFUSAL_MS : Infinity));
    if (outcome.state !== before) this.#options.onChange();
  }

  #carryOut(effect: RunEffect): void {
    switch (effect.kind) {
      case 'event':
        this.#options.onNews(effect.event);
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
        this.#slots.get(effect.key)?.calledOff.abort();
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

  /** Not before every action that was called off has really ended: none of them may bring anything back once the guard has forgotten the group. */
  #tellOnlyStops(): void {
    if (this.#state.want !== 'down-now' || allStopped(this.#state)) return;
    const done = this.#state.resources.every(
      ({ key, state: is }) => is.is === 'stopped' || this.#actions.hasLetGo(this.#slots.get(key)?.resource),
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
