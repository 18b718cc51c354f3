/**
 * The shell around the coordinator's decisions. It owns a cluster's state and handles every event in the same order:
 * decide, store, reply, run effects. The runtime's output gate holds back all messages until the write is on disk.
 *
 * A renewal is decided on arrival, and its reply follows a batched commit (batching.ts). Every other event commits at
 * once, together with the pending renewals.
 *
 * A timer triggers the next tick. Where timers cost money, the engine sets none while it expects a report before that
 * tick, and leaves a distant tick to the stored alarm (sleep.ts).
 */
import { LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import { BACKSTOP_ALARM_MS } from '../../schemas/limits.ts';
import type { Renewals, Reply } from '../../schemas/wire/reply.ts';
import type { Report } from '../../schemas/wire/report.ts';
import {
  allHeldAt,
  buildReply,
  type ClusterState,
  type CoordinatorEvent,
  type Durable,
  decide,
  type Effect,
  hasDeadline,
  hasOnlyDeadlines,
  type NewEvent,
  newestRenewals,
  nextTick,
  type Outcome,
  onTrial,
  restart,
  timingOf,
  type Verdicts,
} from '../decide/index.ts';
import { CommitBatching } from './batching.ts';
import type { Time } from './clock.ts';
import { ALARM_AHEAD_MS, isFar, KEEPS_MEMORY_MS, Sleep, sleepAlarmMs } from './sleep.ts';
import type { ClusterStorage } from './storage.ts';

/** The minimum delay before a tick. It doubles with every tick that changed nothing, to prevent a busy loop. */
const TICK_PAUSE_FIRST_MS = 5;
const TICK_PAUSE_LAST_MS = 1_000;
/** A tick later than this means that the process stalled or the clock stepped. */
const TICK_LATE_MS = TICK_PAUSE_LAST_MS + 200;
/** A longer timer would overflow (a signed 32-bit number of ms) and fire at once. The tick is then early, which does no harm. */
const TICK_LONGEST_MS = 24 * 3_600_000;

const DECISIONS = { decide, restart, buildReply } as const;
/** The decisions that an engine calls. */
export type Decisions = typeof DECISIONS;

/** The engine's dependencies, provided by the Durable Object or the simulator (test/sim/coordinator.ts). */
export interface EngineDeps {
  readonly time: Time;
  readonly storage: Pick<ClusterStorage, 'transaction' | 'save'>;
  /** Set only by the simulator, to observe the decisions and to disable safety checks in them. */
  readonly decisions?: Decisions;
  /** True if the platform bills while a timer is pending, and may evict an object that has none. */
  readonly sleeps?: boolean;
  /** The machine that the coordinator runs on, which is never fenced. */
  readonly machine?: string | undefined;
  wake(node: string): void;
  notify(node: string, message: Renewals): void;
  /** The node was silent for a whole lease: its earlier messages must be refused if they still arrive. */
  lost(node: string): void;
  /** This incarnation now reports as the node: what any other has sent so far must be refused if it still arrives. */
  accepted(node: string, incarnation: string): void;
  /** Events or operations were stored: wakes the requests that wait for them. */
  stored(): void;
  /** Sets the stored alarm this many milliseconds from now. */
  setAlarm(afterMs: number): void;
  /** Aborts this instance after a failed write, since the state on disk is unknown. The next instance reloads it. */
  abandon(reason: string): void;
}

interface PendingReply {
  readonly report: Report;
  readonly verdicts: Verdicts;
  readonly answer: (reply: Reply) => void;
}

/** Additional data to store in an event's transaction. */
interface Extra {
  readonly document?: string;
  /** Further writes in the same transaction. */
  readonly write?: () => void;
}

export class Engine {
  readonly #deps: EngineDeps;
  readonly #time: Time;
  readonly #decisions: Decisions;
  readonly #batching = new CommitBatching();
  readonly #sleep = new Sleep();
  #state: ClusterState;
  #stored: Durable;
  #effects: Effect[] = [];
  /** The renewals already sent to all connected nodes. */
  #sentRenewals: ClusterState['volatile']['renewals'] = {};
  #pending: PendingReply[] = [];
  #commitTimer: { readonly cancel: () => void; readonly due: number } | null = null;
  #tick: { readonly cancel: () => void; readonly at: number } | null = null;
  /** When the decisions wanted the next tick, as of the last event. */
  #due: number | null = null;
  #decidedAt = Number.POSITIVE_INFINITY;
  #tickPauseMs = TICK_PAUSE_FIRST_MS;
  /** By how much that pause postpones the pending tick. */
  #pausedMs = 0;
  /** A tick is due, and no timer is set for it. */
  #isAsleep = false;
  /** When the stored alarm fires at the latest, by `Time.elapsed`; null: none is set. */
  #alarmAt: number | null;
  /** The far tick that is left to the stored alarm, and the one for which that alarm was set. */
  #farTick: number | null = null;
  #alarmFor: number | null = null;
  /** Alarms have to keep the object in memory, even if no report comes. */
  #staysInMemory = false;

  /**
   * Starts with a cluster loaded from disk (C4).
   * @param instance an id that no earlier engine of this cluster had.
   * @param alarmArmed whether an alarm is already set to fire within BACKSTOP_ALARM_MS.
   * @param heldAt the stored result of `allHeldAt`.
   */
  static resume(deps: EngineDeps, stored: Durable, instance: string, alarmArmed: boolean, heldAt?: number): Engine {
    const decisions = deps.decisions ?? DECISIONS;
    const restarted = decisions.restart(stored, instance, deps.time.now(), heldAt);
    const engine = new Engine(deps, stored, restarted, alarmArmed);
    engine.#sleep.disturbed(timingOf(engine.state), deps.time.elapsed());
    return engine;
  }

  /** Starts with a cluster that was just created and stored. */
  static create(deps: EngineDeps, state: ClusterState): Engine {
    return new Engine(deps, state.durable, { state, effects: [] }, false);
  }

  private constructor(
    deps: EngineDeps,
    stored: Durable,
    outcome: Pick<Outcome, 'state' | 'effects'>,
    alarmArmed: boolean,
  ) {
    this.#deps = deps;
    this.#time = deps.time;
    this.#decisions = deps.decisions ?? DECISIONS;
    this.#stored = stored;
    const platform = { machine: deps.machine, isMetered: deps.sleeps };
    this.#state = { ...outcome.state, volatile: { ...outcome.state.volatile, ...platform } };
    this.#effects.push(...outcome.effects);
    // Expire old leases before setting an alarm: otherwise every wake would set the next alarm, for ever.
    this.#alarmAt = this.#time.elapsed();
    this.#commit();
    this.tick();
    this.#alarmAt = alarmArmed ? this.#time.elapsed() + BACKSTOP_ALARM_MS : null;
    this.#armAlarm();
  }

  get state(): ClusterState {
    return this.#state;
  }

  /** Decides an event and stores what it changes. If the outcome is refused, only events were stored. */
  perform(event: CoordinatorEvent, extra: Extra = {}): Outcome {
    this.#tickPauseMs = TICK_PAUSE_FIRST_MS;
    const outcome = this.#decide(event, this.#time.now());
    if (outcome.refused === undefined) this.#commit(extra);
    else if (this.#dirty()) this.#commit();
    this.#schedule();
    return outcome;
  }

  /** Decides a report at once. Calls `answer` after the write that the reply depends on, in the same turn of the event loop. */
  report(report: Report, answer: (reply: Reply) => void): void {
    const at = this.#time.now();
    const isAccepted = () => this.#state.volatile.nodes[report.node]?.incarnation === report.incarnation;
    const wasAccepted = isAccepted();
    const outcome = this.#decide({ type: 'report', report }, at);
    const verdicts = outcome.verdicts ?? { problem: undefined, leases: [], grants: [], refused: [] };
    // mutant: superseded-incarnation
    if (!wasAccepted && isAccepted()) this.#deps.accepted(report.node, report.incarnation);
    if (verdicts.problem !== undefined && !this.#dirty()) {
      // the reply extends no lease, so it depends on no write
      answer(this.#decisions.buildReply(this.#state, report, verdicts, at));
      this.#schedule();
      return;
    }
    if (verdicts.problem === undefined) this.#sleep.reported(this.#time.elapsed());
    const answerAndExpect = (reply: Reply) => {
      if (reply.problem === undefined) this.#batching.asked(report.node, this.#time.now() + reply.renewInMs);
      answer(reply);
    };
    this.#pending.push({ report, verdicts, answer: answerAndExpect });
    this.#commitWithin(verdicts.problem === undefined ? this.#batching.maxWaitMs(report, outcome, at) : 0);
    this.#schedule();
  }

  /** Makes the decisions that depend on elapsed time. */
  tick(): void {
    const before = this.#effects.length;
    const { durable } = this.#state;
    this.#decide({ type: 'tick' }, this.#time.now());
    const hasChanged = this.#state.durable !== durable || this.#effects.length > before;
    this.#tickPauseMs = hasChanged ? TICK_PAUSE_FIRST_MS : Math.min(2 * this.#tickPauseMs, TICK_PAUSE_LAST_MS);
    // a tick that changed nothing needs no commit: pending renewals stay in their batch
    if (hasChanged) this.#commit();
    this.#schedule();
  }

  /** Call when a client reads the state. Sets the timer if a report is overdue, so that lost nodes show on time. */
  watched(): void {
    if (this.#isAsleep && this.#due !== null && this.#due > this.#time.now()) this.#schedule();
  }

  /** The stored alarm fired. Sets the next one if it is still needed. */
  alarm(): void {
    this.#alarmAt = null;
    this.#alarmFor = null;
    try {
      this.tick();
    } finally {
      this.#armAlarm();
    }
  }

  /** Stores an event that does not result from a decision, with further writes in the same transaction. */
  note(event: NewEvent, write: () => void): void {
    this.#effects.push({ kind: 'event', event });
    this.#commit({ write });
  }

  #decide(event: CoordinatorEvent, at: number): Outcome {
    const byMs = this.#due === null ? -1 : at - this.#due;
    this.#due = null;
    this.#decidedAt = at;
    if (byMs > this.#lateAfterMs()) this.#decideLate(byMs, at); // mutant: clock-late/noticed
    const outcome = this.#decisions.decide(this.#state, event, at);
    this.#state = outcome.state;
    this.#effects.push(...outcome.effects);
    // a routine report or a refused command does not reconcile, and would cancel the timer of the tick that is due
    if (byMs >= 0 && event.type !== 'tick') this.#decide({ type: 'tick' }, at);
    return outcome;
  }

  /**
   * How late a tick may be without a stall. A short `lease: auto` would expire in a stall that `default` outlasts, and
   * report healthy nodes as lost. Constant stalls lengthen the lease, so they do not postpone a takeover for ever.
   */
  #lateAfterMs(): number {
    const { renewMs } = timingOf(this.#state);
    const isShort = this.#state.durable.config?.autoLease === true && renewMs < LEASE_PROFILES.default.renewMs;
    return isShort ? this.#pausedMs + renewMs : TICK_LATE_MS;
  }

  /** Without a timer, silence is indistinguishable from a clock step. So an overslept tick also restarts the waits (C4). */
  #decideLate(byMs: number, at: number): void {
    this.#sleep.disturbed(timingOf(this.#state), this.#time.elapsed());
    this.#decide({ type: 'late', byMs, slept: this.#isAsleep }, at);
  }

  #dirty(): boolean {
    return this.#state.durable !== this.#stored || this.#effects.length > 0;
  }

  /** Commits within this time, or sooner if a pending report is more urgent. 0: now. */
  #commitWithin(maxWaitMs: number): void {
    if (maxWaitMs === 0) {
      this.#commit();
      return;
    }
    const due = this.#time.elapsed() + maxWaitMs;
    if (this.#commitTimer !== null && this.#commitTimer.due <= due) return;
    this.#commitTimer?.cancel();
    this.#commitTimer = { cancel: this.#time.after(maxWaitMs, () => this.#commit()), due };
  }

  #commit(extra: Extra = {}): void {
    const pending = this.#pending;
    const effects = this.#effects;
    this.#pending = [];
    this.#effects = [];
    this.#commitTimer?.cancel();
    this.#commitTimer = null;
    this.#store(effects, pending.length > 0, extra); // mutant: output-gate, one-instance
    const at = this.#time.now();
    for (const { report, verdicts, answer } of pending)
      answer(this.#decisions.buildReply(this.#state, report, verdicts, at));
    this.#broadcastRenewals(new Set(pending.map(({ report }) => report.node)));
    const toWake = new Set(effects.flatMap((effect) => (effect.kind === 'nudge' ? [effect.node] : [])));
    for (const node of toWake) this.#deps.wake(node);
    for (const effect of effects)
      if (effect.kind === 'event' && effect.event.kind === 'node.lost' && effect.event.node !== undefined)
        this.#deps.lost(effect.event.node);
    if (effects.length > toWake.size) this.#deps.stored();
    this.#armAlarm();
  }

  /** Sends a commit's renewals to the nodes that get no reply from it. They time those leases from now. */
  #broadcastRenewals(answered: ReadonlySet<string>): void {
    const before = this.#sentRenewals;
    this.#sentRenewals = this.#state.volatile.renewals;
    if (this.#sentRenewals === before) return;
    const renewed = Object.keys(this.#sentRenewals).filter((group) => this.#sentRenewals[group] !== before[group]);
    for (const node of Object.keys(this.#state.volatile.nodes)) {
      if (answered.has(node)) continue;
      const renewals = newestRenewals(this.#state, renewed, node);
      if (renewals.length > 0) this.#deps.notify(node, { type: 'renewals', renewals });
    }
  }

  #store(effects: readonly Effect[], tick: boolean, { document, write }: Extra): void {
    const { storage } = this.#deps;
    const before = this.#stored;
    const after = this.#state.durable;
    try {
      storage.transaction(() => {
        storage.save({
          before,
          after,
          effects,
          tick,
          ...(tick ? { heldAt: allHeldAt(this.#state, this.#time.now()) } : {}),
          ...(document === undefined ? {} : { document: { text: document, at: this.#time.now() } }),
        });
        write?.();
      });
    } catch (error) {
      // after an error the rows may still be on disk
      // mutant: one-instance/failed-write
      this.#deps.abandon(
        `storage failed, reloading from disk: ${error instanceof Error ? error.message : String(error)}`,
      );
      throw error;
    }
    this.#stored = after;
  }

  /** Sets the timer for the next tick. The timer is exact, but does not survive the object's eviction. */
  #schedule(): void {
    const now = this.#time.now();
    // a deadline may have passed during the commit
    this.#due = nextTick(this.#state, Math.min(now, this.#decidedAt));
    if (this.#deps.sleeps === true) this.#considerSleep(this.#due, now);
    const at = this.#isAsleep ? null : this.#due;
    // a report that arrives just before an overdue timer fires must not postpone the tick by the pause
    if (at !== null && this.#tick !== null && (at === this.#tick.at || (this.#tick.at <= now && at <= now + 1))) return;
    this.#tick?.cancel();
    this.#tick = null;
    if (at === null) return;
    const ms = Math.min(Math.max(this.#tickPauseMs, at - this.#time.now()), TICK_LONGEST_MS);
    this.#pausedMs = Math.max(0, now + ms - at);
    const cancel = this.#time.after(ms, () => {
      this.#tick = null;
      this.tick();
    });
    this.#tick = { cancel, at };
  }

  #considerSleep(due: number | null, now: number): void {
    const isExpected = due !== null && this.#sleep.allows(timingOf(this.#state), due - now, this.#time.elapsed());
    const isIdle = due !== null && !isExpected && isFar(due - now) && hasOnlyDeadlines(this.#state, now);
    // a new instance runs no operation until a node reports (`isVouchedFor`), so one with reports must stay in memory
    const hasReports = Object.keys(this.#state.volatile.nodes).length > 0;
    // a document on trial may silence all nodes at once
    this.#staysInMemory = hasReports && (isIdle || onTrial(this.#state.durable) !== undefined);
    this.#farTick = isIdle && !this.#staysInMemory ? due : null;
    this.#isAsleep = isExpected || isIdle;
    this.#armAlarm();
  }

  /** Sets the stored alarm, which also wakes an evicted object. It costs a row write, so it is set rarely. */
  #armAlarm(): void {
    if (this.#farTick === null) this.#armBackstop();
    else if (this.#alarmFor !== this.#farTick) {
      // this postpones an earlier alarm, which would only restart the object to set the next alarm
      this.#alarmFor = this.#farTick;
      this.#deps.setAlarm(Math.max(0, this.#farTick - ALARM_AHEAD_MS - this.#time.now()));
    }
  }

  /** Keeps an alarm near while the engine sleeps, a lease may expire, or eviction could make an operation late. */
  #armBackstop(): void {
    const now = this.#time.elapsed();
    const asleepMs = this.#staysInMemory ? KEEPS_MEMORY_MS : sleepAlarmMs(timingOf(this.#state));
    const afterMs = this.#isAsleep ? asleepMs : BACKSTOP_ALARM_MS;
    const alarmAt = this.#alarmFor === null ? this.#alarmAt : null;
    // the platform drops an alarm after repeated failures, so a long overdue alarm is set again
    if (alarmAt !== null && alarmAt <= now + afterMs && alarmAt > now - BACKSTOP_ALARM_MS) return;
    const { durable, volatile } = this.#state;
    const mayExpire = Object.values(durable.groups).some(
      ({ name, lease }) => lease !== null && !lease.released && volatile.expired[name] !== lease.epoch,
    );
    const mayMiss = this.#deps.sleeps === true && hasDeadline(this.#state, this.#time.now());
    if (!mayExpire && !this.#isAsleep && !mayMiss) return;
    this.#alarmFor = null;
    this.#alarmAt = now + afterMs;
    this.#deps.setAlarm(afterMs);
  }
}
