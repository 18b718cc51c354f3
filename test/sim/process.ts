/**
 * The agent's process. Each timer or reply is one event, so the process can be stopped (SIGSTOP) or killed between any
 * two. Pending events then run when it resumes, or never.
 */
import type { Clock, Timer } from '../../node-agent/system/index.ts';
import { GUARD_LATENESS_MS } from '../../schemas/lease-timing.ts';
import type { Host } from './host.ts';
import { runMicrotasks } from './microtasks.ts';
import type { Random } from './random.ts';

/** Created once: a new exception would cost more than most of the actions that it aborts. */
const TIMED_OUT = new Error('it took too long');

class ProcessTimer implements Timer {
  isOff = false;

  unref(): this {
    return this;
  }

  [Symbol.dispose](): void {
    this.isOff = true;
  }
}

export class Process {
  readonly host: Host;
  readonly random: Random;
  readonly clock: Clock;
  #waiting: (() => void)[] | undefined;
  #behindUntil = 0;
  dead = false;

  constructor(host: Host) {
    this.host = host;
    this.random = host.world.random;
    this.clock = this.#clock();
  }

  #clock(): Clock {
    const { clock } = this.host;
    const schedule = (timer: ProcessTimer, act: () => void, ms: number, repeats: boolean) =>
      this.later(ms, () => {
        if (timer.isOff) return;
        if (repeats) schedule(timer, act, ms, repeats);
        act();
      });
    const begin = (act: () => void, ms: number, repeats: boolean): Timer => {
      const timer = new ProcessTimer();
      schedule(timer, act, Math.max(1, ms), repeats);
      return timer;
    };
    return {
      bootMs: () => clock.bootMs(),
      now: () => clock.exactMs(),
      setTimeout: (act, ms) => begin(act, ms, false),
      setInterval: (act, ms) => begin(act, ms, true),
      clear: (timer) => timer?.[Symbol.dispose](),
      sleep: (ms) => new Promise((resolve) => begin(resolve, ms, false)),
      limit: (ms) => {
        const limit = new AbortController();
        begin(() => limit.abort(TIMED_OUT), ms, false);
        return limit.signal;
      },
      random: () => this.random.next(),
    };
  }

  get paused(): boolean {
    return this.#waiting !== undefined;
  }

  /** True while steps may still be delayed by load or by a recent pause. */
  get behind(): boolean {
    return this.host.troubles.busyMs > 0 || this.host.world.now <= this.#behindUntil;
  }

  /** Runs `act` now or when the process resumes; never if it is killed first. */
  act(act: () => void): void {
    if (this.dead) return;
    if (this.#waiting !== undefined) this.#waiting.push(act);
    else if (this.host.asleep) this.host.whenAwake(() => this.act(act));
    else act();
  }

  /** Runs `act` after `ms` on the host's clock. */
  later(ms: number, act: () => void): void {
    this.host.world.after(this.host.clock.trueMs(ms), () => this.act(act));
  }

  /** Runs the next step at once, unless the process is preempted here, in which case anything may happen first. */
  soon(act: () => void): void {
    const { busyMs, freezes, crashes } = this.host.troubles;
    if (freezes > 0 && this.random.chance(freezes)) this.#freeze();
    if (crashes > 0 && this.random.chance(crashes)) {
      this.host.world.after(0, () => this.#crash());
      this.later(1, act);
    } else if (busyMs > 0) {
      const lateMs = this.random.between(0, busyMs);
      this.#behindUntil = Math.max(this.#behindUntil, this.host.world.now + this.host.clock.trueMs(lateMs));
      this.later(lateMs, act);
    } else if (this.random.chance(0.1)) this.later(this.random.between(0, 3), act);
    else this.act(act);
  }

  /** A result from outside the process, which may be preempted before it reads the result. */
  answer<T>(ask: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      try {
        const answer = ask();
        this.soon(() => resolve(answer));
      } catch (error) {
        this.soon(() => reject(error));
      }
    });
  }

  #freeze(): void {
    this.pause();
    this.host.world.after(this.random.exponential(2_000), () => this.resume());
  }

  /** Runs after the current event, so that the caller completes. */
  #crash(): void {
    if (!this.dead) this.host.killAgent('crash between two steps', false);
  }

  /** SIGSTOP. */
  pause(): void {
    this.#waiting ??= [];
  }

  /** SIGCONT: runs all pending events, in order. */
  resume(): void {
    const waiting = this.#waiting;
    if (this.dead || waiting === undefined) return;
    this.#waiting = undefined;
    // the guard's timer may be due already
    this.#behindUntil = Math.max(this.#behindUntil, this.host.world.now + GUARD_LATENESS_MS);
    for (const act of waiting) {
      this.act(act);
      runMicrotasks();
    }
  }
}

/** Steps of a process on one connection, which stay in order however late each is. */
export class Stream {
  readonly #process: Process;
  readonly #steps: (() => void)[] = [];

  constructor(process: Process) {
    this.#process = process;
  }

  add(step: () => void): void {
    this.#steps.push(step);
    if (this.#steps.length === 1) this.#next();
  }

  #next(): void {
    this.#process.soon(() => {
      this.#steps[0]?.();
      this.#steps.shift();
      if (this.#steps.length > 0) this.#next();
    });
  }
}
