/** The sequence numbers received from one sender, like the anti-replay window of IPsec. */

/**
 * How far a sequence may be behind the highest one: 100 ms of its sender's clock. An owner asks a voter for its leases in several messages at once, and
 * the network may change their order every time.
 */
export const REPLAY_WINDOW = 100_000;

export class ReplayWindow {
  /** The received numbers within the window. */
  readonly #received = new Set<number>();
  #highest = Number.NEGATIVE_INFINITY;

  /** True if the number was received before, or is older than the window. */
  has(sequence: number): boolean {
    return this.#isTooOld(sequence) || this.#received.has(sequence);
  }

  add(sequence: number): void {
    this.#highest = Math.max(this.#highest, sequence);
    this.#received.add(sequence);
    for (const one of this.#received) if (this.#isTooOld(one)) this.#received.delete(one);
  }

  #isTooOld(sequence: number): boolean {
    return sequence <= this.#highest - REPLAY_WINDOW;
  }
}
