/** The sequences that were heard of one sender, as the anti-replay window of IPsec keeps them. */

/**
 * How far a sequence may be behind the highest one: 100 ms of its sender's clock. An owner asks a voter for its leases in several messages at once, and
 * the network may change their order every time.
 */
export const REPLAY_WINDOW = 100_000;

export class ReplayWindow {
  /** Those within the window. */
  readonly #heard = new Set<number>();
  #highest = Number.NEGATIVE_INFINITY;

  /** True if the sequence was heard before, or is too old to tell. */
  has(sequence: number): boolean {
    return this.#isTooOld(sequence) || this.#heard.has(sequence);
  }

  add(sequence: number): void {
    this.#highest = Math.max(this.#highest, sequence);
    this.#heard.add(sequence);
    for (const one of this.#heard) if (this.#isTooOld(one)) this.#heard.delete(one);
  }

  #isTooOld(sequence: number): boolean {
    return sequence <= this.#highest - REPLAY_WINDOW;
  }
}
