/**
 * The agent's process: whatever it waits for, a timer or an answer, comes as one event, so it can be stopped (SIGSTOP) or killed between any two
 * of them; what is pending then happens when it goes on, or never.
 */
import type { Clock, Timer } from '../../node-agent/system/index.ts';
import { GUARD_LATENESS_MS } from '../../schemas/limits.ts';
import type { Host } from './host.ts';
import { runMicrotasks } from './microtasks.ts';
import type { Random } from './random.ts';

/** Made once: an exception for each would cost more than most of what it ends. */
const OVERTIME = new Error('it took too long');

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
    const again = (timer: ProcessTimer, act: () => void, ms: number, repeats: boolean) =>
      this.later(ms, () => {
        if (timer.isOff) return;
        if (repeats) again(timer, act, ms, repeats);
        act();
      });
    const begin = (act: () => void, ms: number, repeats: boolean): Timer => {
      const timer = new ProcessTimer();
      again(timer, act, Math.max(1, ms), repeats);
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
        begin(() => limit.abort(OVERTIME), ms, false);
        return limit.signal;
      },
      random: () => this.random.next(),
    };
  }

  get paused(): boolean {
    return this.#waiting !== undefined;
  }

  /** Steps of a busy time are still to come. */
  get behind(): boolean {
    return this.host.troubles.busyMs > 0 || this.host.world.now <= this.#behindUntil;
  }

  /** Now, or as soon as the process runs; never, if it is killed before. */
  act(act: () => void): void {
    if (this.dead) return;
    if (this.#waiting !== undefined) this.#waiting.push(act);
    else if (this.host.asleep) this.host.whenAwake(() => this.act(act));
    else act();
  }

  /** After that many milliseconds of the host's clock. */
  later(ms: number, act: () => void): void {
    this.host.world.after(this.host.clock.trueMs(ms), () => this.act(act));
  }

  /**
   * Between two steps that follow each other at once, unless the process loses the processor just there: then everything may happen in
   * between.
   */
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

  /** What somebody outside of the process answers: the process may lose the processor before it reads that. */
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

  /** Only after this event: whoever called goes on to its end. */
  #crash(): void {
    if (!this.dead) this.host.killAgent('crash between two steps', false);
  }

  /** SIGSTOP. */
  pause(): void {
    this.#waiting ??= [];
  }

  /** SIGCONT: everything that came meanwhile happens now, in order. */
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

/** Steps of a process that follow each other on one connection: none overtakes another, however late each is. */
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
