/**
 * Writes of DRBD that wait although nobody asks for them any more. The kernel calls the fence-peer handler once for each peer that it loses; where
 * that was killed, has given up (that of an earlier version does after ten minutes) or was told of no lease while an agent began, they would wait
 * until a person comes. So the agent asks the question of the handler itself (drbd-fences.ts), and lets them go on by the same answer.
 */
import { COPY_LOOK_MS } from '../../schemas/limits.ts';
import { type Clock, type Log, systemClock, type Timer, textOf } from '../system/index.ts';
import type { FenceVerdict } from './drbd-fences.ts';

export interface Frozen {
  /** The name of the DRBD resource. */
  readonly name: string;
  /** @returns whether it has resumed the writes. */
  readonly thaw: (isLeaseHeld: () => boolean) => Promise<boolean>;
}

export interface ThawOptions {
  /** As they were last seen. */
  readonly frozen: () => readonly Frozen[];
  readonly ask: (resource: string) => Promise<FenceVerdict>;
  readonly isLeaseHeld: (resource: string) => boolean;
  readonly log: Log;
  readonly clock?: Clock;
}

export class Thaw {
  readonly #options: ThawOptions;
  /** Handlers that wait for an answer, by the name of the resource. */
  readonly #waiting = new Map<string, number>();
  /** What a handler has asked for since the last look. */
  readonly #asked = new Set<string>();
  /** What was frozen at the last look. */
  #before: ReadonlySet<string> = new Set();
  readonly #clock: Clock;
  readonly #timer: Timer;

  constructor(options: ThawOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    // a handler asks several times between two looks
    this.#timer = this.#clock.setInterval(() => void this.look(), COPY_LOOK_MS).unref();
  }

  /** The question of a handler, which is not asked in its place. */
  async handler(resource: string): Promise<FenceVerdict> {
    this.#asked.add(resource);
    this.#waiting.set(resource, (this.#waiting.get(resource) ?? 0) + 1);
    try {
      return await this.#options.ask(resource);
    } finally {
      this.#waiting.set(resource, (this.#waiting.get(resource) ?? 1) - 1);
    }
  }

  async look(): Promise<void> {
    const frozen = this.#options.frozen();
    const before = this.#before;
    const asked = new Set(this.#asked);
    this.#before = new Set(frozen.map(({ name }) => name));
    this.#asked.clear();
    const forgotten = frozen.filter(
      ({ name }) => before.has(name) && !asked.has(name) && (this.#waiting.get(name) ?? 0) === 0,
    );
    await Promise.all(forgotten.map((one) => this.#goOn(one)));
  }

  async #goOn({ name, thaw }: Frozen): Promise<void> {
    const { ask, isLeaseHeld, log } = this.#options;
    try {
      const { verdict } = await ask(name);
      // mutant: fence-peer/in-its-place
      if (verdict === 'outdated' && (await thaw(() => isLeaseHeld(name))))
        log.info(
          `drbd ${name}: its writes waited and no handler asked for them; the coordinator knows of the lost peer, so they go on`,
        );
    } catch (error) {
      log.warn(`drbd ${name}: its writes are frozen, and could not be let go on: ${textOf(error)}`);
    }
  }

  dispose(): void {
    this.#clock.clear(this.#timer);
  }
}
