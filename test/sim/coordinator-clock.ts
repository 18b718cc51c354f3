/** The clock and timers that a runtime gives to one instance of the coordinator. */
import type { Time } from '../../worker/cluster/clock.ts';
import type { World } from './world.ts';

interface Runtime {
  /** The machine's wall clock. */
  wall(): number;
  /** The additional delay of a timer of this length. */
  lateMs(ms: number): number;
  /** Runs a callback as an event of the instance. */
  dispatch(act: () => void): void;
  /** As on Cloudflare: the clock never passes a timer that has not returned, and timers count from that clock. */
  readonly isClamped: boolean;
}

export class CoordinatorClock implements Time {
  readonly #world: World;
  readonly #runtime: Runtime;
  readonly #timers = new Set<{ readonly dueAt: number }>();

  constructor(world: World, runtime: Runtime) {
    this.#world = world;
    this.#runtime = runtime;
  }

  get hasTimers(): boolean {
    return this.#timers.size > 0;
  }

  now(): number {
    let now = this.#runtime.wall();
    if (this.#runtime.isClamped) for (const { dueAt } of this.#timers) now = Math.min(now, dueAt);
    return now;
  }

  /** In workerd, `performance.now()` is the wall clock. */
  elapsed(): number {
    return this.now();
  }

  after(ms: number, act: () => void): () => void {
    const { wall, lateMs, dispatch } = this.#runtime;
    const timer = { dueAt: this.now() + Math.floor(ms) };
    let isRunning = false;
    const fire = () => {
      if (!this.#timers.has(timer)) return;
      isRunning = true;
      act();
      this.#timers.delete(timer);
    };
    this.#timers.add(timer);
    this.#world.after(timer.dueAt - wall() + lateMs(ms), () => {
      if (this.#timers.has(timer)) dispatch(fire);
    });
    return () => {
      if (!isRunning) this.#timers.delete(timer);
    };
  }
}
