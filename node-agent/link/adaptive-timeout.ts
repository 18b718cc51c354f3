/**
 * An adaptive reply timeout. It is normally short, since leases depend on replies and there is a second transport. But
 * timeouts and retries on both transports add load to an overloaded coordinator, and with many nodes it never recovers.
 * So after a timeout or a long silence, a node sends one request at a time and waits longer, relying on promises.
 */
const FRACTION = 1 / 4;
const MAX_MS = 15_000;

export class AdaptiveTimeout {
  readonly #clock: () => number;
  #lastReplyMs: number;
  /** The backoff as of `atMs`. It decays with time. */
  #backoff: { readonly ms: number; readonly atMs: number };

  constructor(clock: () => number = () => performance.now()) {
    this.#clock = clock;
    this.#lastReplyMs = clock();
    this.#backoff = { ms: 0, atMs: this.#lastReplyMs };
  }

  /** Records a reply. The backoff is not reset, because other nodes may still be waiting. */
  onReply(): void {
    this.#backoff = { ms: this.#ms(), atMs: this.#clock() };
    this.#lastReplyMs = this.#clock();
  }

  /** Records that a request timed out after this time. */
  onTimeout(withinMs: number): void {
    this.#backoff = { ms: Math.max(this.#ms(), Math.min(MAX_MS, 2 * withinMs)), atMs: this.#clock() };
  }

  /** @param usualMs the timeout while the coordinator is healthy. @returns the current timeout, an integer. */
  timeoutMs(usualMs: number): number {
    return Math.max(usualMs, Math.round(this.#ms()));
  }

  /** True while backing off, when only one request should be in flight. */
  isBackingOff(usualMs: number): boolean {
    return this.#ms() > usualMs;
  }

  #ms(): number {
    const now = this.#clock();
    return Math.max(
      0,
      this.#backoff.ms - (now - this.#backoff.atMs),
      Math.min(MAX_MS, (now - this.#lastReplyMs) * FRACTION),
    );
  }
}
