/** CLOCK_BOOTTIME of one host. It also runs during suspend, slightly fast or slow, independent of other clocks. */
import { CLOCK_GRANULARITY_MS, CLOCK_RATE_ERROR } from '../../schemas/lease-timing.ts';
import type { World } from './world.ts';

export class HostClock {
  readonly #world: World;
  #rate: number;
  /** The true time and the clock's reading when the current rate began. */
  #since = 0;
  #atMs = 0;

  constructor(world: World) {
    this.#world = world;
    this.#rate = world.random.pick([1 - CLOCK_RATE_ERROR, 1, 1 + CLOCK_RATE_ERROR]);
  }

  /** Restarts the clock, with a random boot duration. */
  boot(): void {
    this.#since = this.#world.now;
    this.#atMs = this.#world.random.between(1_000, 20_000);
  }

  /** Picks a new rate within the protocol's tolerance. */
  drift(): void {
    this.#atMs = this.#reading();
    this.#since = this.#world.now;
    this.#rate = this.#world.random.between(1 - CLOCK_RATE_ERROR, 1 + CLOCK_RATE_ERROR);
  }

  #reading(): number {
    return this.#atMs + (this.#world.now - this.#since) * this.#rate;
  }

  /** The time as the kernel and the guard read it, in whole ms. */
  exactMs(): number {
    return Math.floor(this.#reading());
  }

  /** The time as the agent reads it. */
  bootMs(): number {
    return Math.floor(this.#reading() / CLOCK_GRANULARITY_MS) * CLOCK_GRANULARITY_MS;
  }

  /** Converts a duration on this clock to true time. */
  trueMs(ms: number): number {
    return ms / this.#rate;
  }
}
