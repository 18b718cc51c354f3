/** Long polls: requests that wait until something happens or their time is up. */
import type { Time } from './clock.ts';

type Waiter = (woken: boolean) => void;

export class Waiters {
  readonly #waiting = new Map<string, Set<Waiter>>();
  readonly #maximum: number;
  readonly #time: Time;

  /** @param maximum the number of waiters per topic; one more evicts the oldest. */
  constructor(maximum: number, time: Time) {
    this.#maximum = maximum;
    this.#time = time;
  }

  /** @returns true if `topic` was woken; false on timeout or eviction. */
  wait(topic: string, milliseconds: number): Promise<boolean> {
    const waiting = this.#waiting.get(topic) ?? new Set<Waiter>();
    this.#waiting.set(topic, waiting);
    const [oldest] = waiting;
    if (waiting.size >= this.#maximum) oldest?.(false);
    return new Promise((resolve) => {
      const waiter: Waiter = (woken) => {
        cancel();
        waiting.delete(waiter);
        resolve(woken);
      };
      const cancel = this.#time.after(milliseconds, () => waiter(false));
      waiting.add(waiter);
    });
  }

  /** @returns how many were waiting. */
  wake(topic: string): number {
    const waiting = [...(this.#waiting.get(topic) ?? [])];
    this.#waiting.delete(topic);
    for (const waiter of waiting) waiter(true);
    return waiting.length;
  }
}
