/**
 * A host's watchdog. As in node-agent/guard/reset.c, the guard pets it only while the resulting reset would complete by
 * the deadline of every lease.
 */
import type { Host } from './host.ts';
import { Timer } from './world.ts';

/** A lease as the watchdog sees it; times are those of the host's clock. */
export interface Watched {
  readonly deadlineMs: number;
  /** When the guard fired for the lease and left a resource up, or left the group to a reset. */
  readonly abandonedAtMs: number | undefined;
}

export class Watchdog {
  readonly #host: Host;
  readonly #leases: () => readonly Watched[];
  readonly #timer: Timer;
  #starvedAtMs: number | undefined;
  /** W and δ. */
  timeoutMs = 1_000;
  latencyMs = 500;

  constructor(host: Host, leases: () => readonly Watched[]) {
    this.#host = host;
    this.#leases = leases;
    this.#timer = new Timer(host.world, () => this.#expire());
  }

  /** To be called whenever a lease has changed. */
  follow(): void {
    const { world, clock } = this.#host;
    const atMs = this.#expiresAtMs();
    this.#timer.set(Number.isFinite(atMs) ? world.now + clock.trueMs(Math.max(0, atMs - clock.exactMs())) : atMs);
  }

  get isArmed(): boolean {
    return this.#leases().length > 0;
  }

  /** The guard no longer pets the watchdog. */
  starve(): void {
    if (this.isArmed) this.#starvedAtMs ??= this.#host.clock.exactMs();
    this.follow();
  }

  /** The machine has no power. */
  end(): void {
    this.#timer.set(Number.POSITIVE_INFINITY);
  }

  #expiresAtMs(): number {
    const afterLastPet = (atMs = Number.POSITIVE_INFINITY) => atMs + this.timeoutMs;
    return Math.min(
      afterLastPet(this.#starvedAtMs),
      ...this.#leases().flatMap(({ deadlineMs, abandonedAtMs }) => [
        deadlineMs - this.latencyMs,
        afterLastPet(abandonedAtMs),
      ]),
    );
  }

  #expire(): void {
    const host = this.#host;
    // a fraction of a millisecond is lost between the two clocks
    if (this.#expiresAtMs() > host.clock.exactMs() + 0.5) this.follow();
    else host.afterHostMs(host.world.random.between(0, 0.9 * this.latencyMs), () => host.reset());
  }
}
