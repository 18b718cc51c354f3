/**
 * The shell around the coordinator's decisions. It has the state of a cluster, and handles every event in the same order: decide, store, then
 * answer and carry out effects. The runtime's output gate holds back all messages until the write is on disk.
 *
 * A renewal is decided when it arrives and answered after a commit that it shares with others (gathering.ts). Every other event commits at
 * once, together with the renewals that wait.
 *
 * A timer calls for the next tick. Where timers cost money, the engine sets none while it expects a report before that tick, and leaves
 * a far tick to the stored alarm (sleep.ts).
 */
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
import type { Time } from './clock.ts';
import { Gathering } from './gathering.ts';
import { ALARM_AHEAD_MS, isFar, KEEPS_MEMORY_MS, Sleep, sleepAlarmMs } from './sleep.ts';
import type { ClusterStorage } from './storage.ts';

/**
 * The shortest pause before a tick. It doubles with every tick that changed nothing, so that decisions which ask for ticks in vain cost one
 * a second and not a busy loop.
 */
const TICK_PAUSE_FIRST_MS = 5;
const TICK_PAUSE_LAST_MS = 1_000;
/** A tick that is later than this means that the process stood still or the clock stepped. */
const TICK_LATE_MS = TICK_PAUSE_LAST_MS + 200;
/** A longer timer would overflow (a signed 32-bit number of ms) and fire at once. The tick is then early, which does no harm. */
const TICK_LONGEST_MS = 24 * 3_600_000;

/** The decisions that an engine calls. */
export interface Decisions {
  readonly decide: typeof decide;
  readonly restart: typeof restart;
  readonly buildReply: typeof buildReply;
}

/** What the engine needs of the Durable Object around it, or of the simulator (test/sim/coordinator.ts). */
export interface Surroundings {
  readonly time: Time;
  readonly storage: Pick<ClusterStorage, 'transaction' | 'save'>;
  /** Only the simulator sets these: it watches the decisions, and takes guards out of them. */
  readonly decisions?: Decisions;
  /** The platform bills for the time in which a timer is pending, and may end an object that has none. */
  readonly sleeps?: boolean;
  nudge(node: string): void;
  tell(node: string, message: Renewals): void;
  /** The node was silent for a whole lease: what it sent before must be refused if it still arrives. */
  lost(node: string): void;
  /** Events or operations were stored: wakes whoever waits for them. */
  stored(): void;
  /** Sets the stored alarm this many milliseconds from now. */
  setAlarm(afterMs: number): void;
  /** A write failed, so that nobody knows what is on disk: ends this instance. The next one reads the disk. */
  abandon(reason: string): void;
}

const DECISIONS: Decisions = { decide, restart, buildReply };

interface PendingReply {
  readonly report: Report;
  readonly verdicts: Verdicts;
  readonly answer: (reply: Reply) => void;
}

/** More to store in the transaction of an event. */
interface Extra {
  readonly document?: string;
  /** Further writes in the same transaction. */
  readonly write?: () => void;
}

export class Engine {
  readonly #around: Surroundings;
  readonly #time: Time;
  readonly #decisions: Decisions;
  readonly #gathering = new Gathering();
  readonly #sleep = new Sleep();
  #state: ClusterState;
  #stored: Durable;
  #effects: Effect[] = [];
  /** The renewals that all connected nodes were told. */
  #told: ClusterState['volatile']['renewals'] = {};
  #pending: PendingReply[] = [];
  #commitTimer: { readonly cancel: () => void; readonly due: number } | null = null;
  #tick: { readonly cancel: () => void; readonly at: number } | null = null;
  /** When the decisions wanted the next tick, as of the last event. */
  #due: number | null = null;
  #decidedAt = Number.POSITIVE_INFINITY;
  #tickPauseMs = TICK_PAUSE_FIRST_MS;
  /** A tick is due, and no timer is set for it. */
  #isAsleep = false;
  /** When the stored alarm fires at the latest, by the clock that never steps; null: none is set. */
  #alarmAt: number | null;
  /** The far tick that is left to the stored alarm, and the one for which that alarm was set. */
  #farTick: number | null = null;
  #alarmFor: number | null = null;
  /** Alarms have to keep the object in memory, even if no report comes. */
  #staysInMemory = false;

  /**
   * Begins with a cluster as it was read from disk (C4).
   * @param instance a name that no engine of this cluster had before.
   * @param alarmArmed whether an alarm is set already that fires within BACKSTOP_ALARM_MS.
   * @param heldAt as the storage has it.
   */
  static resume(around: Surroundings, stored: Durable, instance: string, alarmArmed: boolean, heldAt?: number): Engine {
    const decisions = around.decisions ?? DECISIONS;
    const restarted = decisions.restart(stored, instance, around.time.now(), heldAt);
    const engine = new Engine(around, stored, restarted, alarmArmed);
    engine.#sleep.disturbed(timingOf(engine.state), around.time.elapsed());
    return engine;
  }

  /** Begins with a cluster that was just made and stored. */
  static create(around: Surroundings, state: ClusterState): Engine {
    return new Engine(around, state.durable, { state, effects: [] }, false);
  }

  private constructor(
    around: Surroundings,
    stored: Durable,
    outcome: Pick<Outcome, 'state' | 'effects'>,
    alarmArmed: boolean,
  ) {
    this.#around = around;
    this.#time = around.time;
    this.#decisions = around.decisions ?? DECISIONS;
    this.#stored = stored;
    this.#state = outcome.state;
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
    const outcome = this.#decide({ type: 'report', report }, at);
    const verdicts = outcome.verdicts ?? { problem: undefined, leases: [], grants: [], refused: [] };
    if (verdicts.problem !== undefined && !this.#dirty()) {
      // the reply extends no lease, so it depends on no write
      answer(this.#decisions.buildReply(this.#state, report, verdicts, at));
      this.#schedule();
      return;
    }
    if (verdicts.problem === undefined) this.#sleep.reported(this.#time.elapsed());
    const answerAndExpect = (reply: Reply) => {
      if (reply.problem === undefined) this.#gathering.asked(report.node, this.#time.now() + reply.renewInMs);
      answer(reply);
    };
    this.#pending.push({ report, verdicts, answer: answerAndExpect });
    this.#commitWithin(verdicts.problem === undefined ? this.#gathering.patience(report, outcome, at) : 0);
    this.#schedule();
  }

  /** Time has passed. */
  tick(): void {
    const before = this.#effects.length;
    const { durable } = this.#state;
    this.#decide({ type: 'tick' }, this.#time.now());
    const fruitful = this.#state.durable !== durable || this.#effects.length > before;
    this.#tickPauseMs = fruitful ? TICK_PAUSE_FIRST_MS : Math.min(2 * this.#tickPauseMs, TICK_PAUSE_LAST_MS);
    // a tick that changed nothing needs no commit: the waiting renewals go on waiting for others
    if (fruitful) this.#commit();
    this.#schedule();
  }

  /** Somebody reads the state. If the expected report has not come, this sets the timer, so that they see the nodes lost on time. */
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

  /** Stores an event that is no decision, with further writes in the same transaction. */
  note(event: NewEvent, write: () => void): void {
    this.#effects.push({ kind: 'event', event });
    this.#commit({ write });
  }

  #decide(event: CoordinatorEvent, at: number): Outcome {
    const byMs = this.#due === null ? -1 : at - this.#due;
    this.#due = null;
    this.#decidedAt = at;
    if (byMs > TICK_LATE_MS) this.#decideLate(byMs, at); // mutant: clock-late/noticed
    const outcome = this.#decisions.decide(this.#state, event, at);
    this.#state = outcome.state;
    this.#effects.push(...outcome.effects);
    // a routine report or a refused command draws no conclusions, and would cancel the timer of the tick that is due
    if (byMs >= 0 && event.type !== 'tick') this.#decide({ type: 'tick' }, at);
    return outcome;
  }

  /** Without a timer, silence looks like a leap of the clock. So an overslept tick makes all waits begin anew, too. */
  #decideLate(byMs: number, at: number): void {
    this.#sleep.disturbed(timingOf(this.#state), this.#time.elapsed());
    this.#decide({ type: 'late', byMs, slept: this.#isAsleep }, at);
  }

  #dirty(): boolean {
    return this.#state.durable !== this.#stored || this.#effects.length > 0;
  }

  /** Commits within this time, or sooner if a report that waits is more urgent. 0: now. */
  #commitWithin(patienceMs: number): void {
    if (patienceMs === 0) {
      this.#commit();
      return;
    }
    const due = this.#time.elapsed() + patienceMs;
    if (this.#commitTimer !== null && this.#commitTimer.due <= due) return;
    this.#commitTimer?.cancel();
    this.#commitTimer = { cancel: this.#time.after(patienceMs, () => this.#commit()), due };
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
    this.#tellOthers(new Set(pending.map(({ report }) => report.node)));
    const nudged = new Set(effects.flatMap((effect) => (effect.kind === 'nudge' ? [effect.node] : [])));
    for (const node of nudged) this.#around.nudge(node);
    for (const effect of effects)
      if (effect.kind === 'event' && effect.event.kind === 'node.lost' && effect.event.node !== undefined)
        this.#around.lost(effect.event.node);
    if (effects.length > nudged.size) this.#around.stored();
    this.#armAlarm();
  }

  /** Tells the renewals of a commit to nodes that get no reply from it: they count from now how long those leases last. */
  #tellOthers(answered: ReadonlySet<string>): void {
    const before = this.#told;
    this.#told = this.#state.volatile.renewals;
    if (this.#told === before) return;
    const renewed = Object.keys(this.#told).filter((group) => this.#told[group] !== before[group]);
    for (const node of Object.keys(this.#state.volatile.nodes)) {
      if (answered.has(node)) continue;
      const renewals = newestRenewals(this.#state, renewed, node);
      if (renewals.length > 0) this.#around.tell(node, { type: 'renewals', renewals });
    }
  }

  #store(effects: readonly Effect[], tick: boolean, { document, write }: Extra): void {
    const { storage } = this.#around;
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
      this.#around.abandon(
        `storage failed, reloading from disk: ${error instanceof Error ? error.message : String(error)}`,
      );
      throw error;
    }
    this.#stored = after;
  }

  /** Sets the timer for the next tick. It is exact, but gone when the object ends. */
  #schedule(): void {
    const now = this.#time.now();
    // a deadline may have passed during the commit
    this.#due = nextTick(this.#state, Math.min(now, this.#decidedAt));
    if (this.#around.sleeps === true) this.#considerSleep(this.#due, now);
    const at = this.#isAsleep ? null : this.#due;
    // a report that arrives just before an overdue timer fires must not postpone the tick by the pause
    if (at !== null && this.#tick !== null && (at === this.#tick.at || (this.#tick.at <= now && at <= now + 1))) return;
    this.#tick?.cancel();
    this.#tick = null;
    if (at === null) return;
    const ms = Math.min(Math.max(this.#tickPauseMs, at - this.#time.now()), TICK_LONGEST_MS);
    const cancel = this.#time.after(ms, () => {
      this.#tick = null;
      this.tick();
    });
    this.#tick = { cancel, at };
  }

  #considerSleep(due: number | null, now: number): void {
    const isExpected = due !== null && this.#sleep.allows(timingOf(this.#state), due - now, this.#time.elapsed());
    const isDeserted = due !== null && !isExpected && isFar(due - now) && hasOnlyDeadlines(this.#state, now);
    // a new instance carries out no operation before it has heard a node (`isVouchedFor`), so one that has must stay in memory
    const hasHeard = Object.keys(this.#state.volatile.nodes).length > 0;
    // a document on trial may silence all nodes at once
    this.#staysInMemory = hasHeard && (isDeserted || onTrial(this.#state.durable) !== undefined);
    this.#farTick = isDeserted && !this.#staysInMemory ? due : null;
    this.#isAsleep = isExpected || isDeserted;
    this.#armAlarm();
  }

  /** Sets the stored alarm, which also wakes an object that has ended. It costs a row, so it is set rarely. */
  #armAlarm(): void {
    if (this.#farTick === null) this.#armBackstop();
    else if (this.#alarmFor !== this.#farTick) {
      // this puts an earlier alarm off: it would start the object anew, which would set the next
      this.#alarmFor = this.#farTick;
      this.#around.setAlarm(Math.max(0, this.#farTick - ALARM_AHEAD_MS - this.#time.now()));
    }
  }

  /** Keeps an alarm near while the engine sleeps or a lease may expire; and while an operation waits for its time in an object that may be ended. */
  #armBackstop(): void {
    const now = this.#time.elapsed();
    const asleepMs = this.#staysInMemory ? KEEPS_MEMORY_MS : sleepAlarmMs(timingOf(this.#state));
    const afterMs = this.#isAsleep ? asleepMs : BACKSTOP_ALARM_MS;
    const alarmAt = this.#alarmFor === null ? this.#alarmAt : null;
    // the platform gives an alarm up after some failures: one that is long overdue is set anew
    if (alarmAt !== null && alarmAt <= now + afterMs && alarmAt > now - BACKSTOP_ALARM_MS) return;
    const { durable, volatile } = this.#state;
    const mayExpire = Object.values(durable.groups).some(
      ({ name, lease }) => lease !== null && !lease.released && volatile.expired[name] !== lease.epoch,
    );
    const mayMiss = this.#around.sleeps === true && hasDeadline(this.#state, this.#time.now());
    if (!mayExpire && !this.#isAsleep && !mayMiss) return;
    this.#alarmFor = null;
    this.#alarmAt = now + afterMs;
    this.#around.setAlarm(afterMs);
  }
}
