/**
 * Resumes frozen DRBD writes that no handler is waiting on. The kernel calls the fence-peer handler once per lost peer.
 * If the handler was killed, gave up (an older one does after ten minutes) or found no lease while the agent was
 * starting, writes would stay frozen until an operator steps in. So the agent makes the handler's request itself
 * (drbd-fences.ts), and resumes the writes on the same verdict.
 */
import { REPLICA_POLL_MS } from '../../schemas/limits.ts';
import { type Clock, type Log, systemClock, type Timer, textOf } from '../system/index.ts';
import type { FenceVerdict } from './drbd-fences.ts';

export interface Frozen {
  /** The name of the DRBD resource. */
  readonly name: string;
  /** @returns whether the writes were resumed. */
  readonly thaw: (isLeaseHeld: () => boolean) => Promise<boolean>;
}

export interface ThawOptions {
  /** The resources that were frozen at their last probe. */
  readonly frozen: () => readonly Frozen[];
  readonly ask: (resource: string) => Promise<FenceVerdict>;
  readonly isLeaseHeld: (resource: string) => boolean;
  readonly log: Log;
  readonly clock?: Clock;
}

export class Thaw {
  readonly #options: ThawOptions;
  /** The number of waiting handlers, by resource name. */
  readonly #waiting = new Map<string, number>();
  /** Resources that a handler has asked about since the last poll. */
  readonly #asked = new Set<string>();
  /** Resources that were frozen at the last poll. */
  #before: ReadonlySet<string> = new Set();
  readonly #clock: Clock;
  readonly #timer: Timer;

  constructor(options: ThawOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    // a live handler asks several times between two polls
    this.#timer = this.#clock.setInterval(() => void this.poll(), REPLICA_POLL_MS).unref();
  }

  /** Serves a handler's request, and records it so that the agent does not ask as well. */
  async handler(resource: string): Promise<FenceVerdict> {
    this.#asked.add(resource);
    this.#waiting.set(resource, (this.#waiting.get(resource) ?? 0) + 1);
    try {
      return await this.#options.ask(resource);
    } finally {
      this.#waiting.set(resource, (this.#waiting.get(resource) ?? 1) - 1);
    }
  }

  async poll(): Promise<void> {
    const frozen = this.#options.frozen();
    const before = this.#before;
    const asked = new Set(this.#asked);
    this.#before = new Set(frozen.map(({ name }) => name));
    this.#asked.clear();
    const abandoned = frozen.filter(
      ({ name }) => before.has(name) && !asked.has(name) && (this.#waiting.get(name) ?? 0) === 0,
    );
    await Promise.all(abandoned.map((one) => this.#resume(one)));
  }

  async #resume({ name, thaw }: Frozen): Promise<void> {
    const { ask, isLeaseHeld, log } = this.#options;
    try {
      const { verdict } = await ask(name);
      // mutant: fence-peer/in-its-place
      if (verdict === 'outdated' && (await thaw(() => isLeaseHeld(name))))
        log.info(
          `drbd ${name}: resumed frozen writes without a fence-peer handler; the coordinator knows of the lost peer`,
        );
    } catch (error) {
      log.warn(`drbd ${name}: frozen writes could not be resumed: ${textOf(error)}`);
    }
  }

  dispose(): void {
    this.#clock.clear(this.#timer);
  }
}
