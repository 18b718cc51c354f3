/** Long polls: requests that wait until something happens or their time is up. */
import { realTime, type Time } from './clock.ts';

interface Waiter {
  readonly wake: (happened: boolean) => void;
}

export class Waiters {
  readonly #waiting = new Map<string, Set<Waiter>>();
  readonly #maximum: number;
  readonly #time: Time;

  /** @param maximum how many may wait for one topic; another one ends the oldest. */
  constructor(maximum: number, time: Time = realTime) {
    this.#maximum = maximum;
    this.#time = time;
  }

  /** @returns true when `topic` was woken, false when the time was up or a newer request took the place. */
  wait(topic: string, milliseconds: number): Promise<boolean> {
    const waiting = this.#waiting.get(topic) ?? new Set<Waiter>();
    this.#waiting.set(topic, waiting);
    const oldest = waiting.values().next().value;
    if (oldest !== undefined && waiting.size >= this.#maximum) oldest.wake(false);
    return new Promise((resolve) => {
      const waiter: Waiter = {
        wake: (happened) => {
          cancel();
          waiting.delete(waiter);
          resolve(happened);
        },
      };
      const cancel = this.#time.after(milliseconds, () => waiter.wake(false));
      waiting.add(waiter);
    });
  }

  /** Reads again whenever `topic` is woken, until the value is final, the time is up or a newer request evicts this one. */
  async poll<T>(topic: string, waitMs: number, read: () => T, isFinal: (value: T) => boolean): Promise<T> {
    const until = Date.now() + waitMs;
    for (let woken = true; ; ) {
      const value = read();
      const leftMs = until - Date.now();
      if (isFinal(value) || leftMs <= 0 || !woken) return value;
      woken = await this.wait(topic, leftMs);
    }
  }

  /** @returns how many were waiting. */
  wake(topic: string): number {
    const waiting = [...(this.#waiting.get(topic) ?? [])];
    this.#waiting.delete(topic);
    for (const waiter of waiting) waiter.wake(true);
    return waiting.length;
  }
}
