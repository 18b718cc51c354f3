/** Retries while the coordinator is unreachable, so that streams survive its restart. */

import { setTimeout as pause } from 'node:timers/promises';
import { textOf } from '../../node-agent/system/index.ts';
import { MAX_RETRY_DELAY_MS, retryDelayMs } from '../../schemas/retry-delay.ts';
import { CliError, EXIT } from '../exit.ts';
import { CloudflareFailure, Refused } from './client.ts';

/** Bounds of the exponential backoff. */
const RETRY_FIRST_MS = 500;
const RETRY_LAST_MS = 8_000;

/** The delay of one retry loop. It grows to minutes while the server responds with errors, which Cloudflare bills. */
export class RetryDelay {
  #failingMs = 0;

  after(error: unknown, usualMs: number): number {
    if (error instanceof CloudflareFailure && error.error.cause === 'daily-limit') return MAX_RETRY_DELAY_MS;
    if (!(error instanceof Refused || error instanceof CloudflareFailure)) return usualMs;
    const delayMs = retryDelayMs(this.#failingMs, usualMs);
    this.#failingMs += delayMs;
    return delayMs;
  }
}

/** One line for the log of a retry loop. */
export const failureText = (error: unknown): string =>
  error instanceof CloudflareFailure ? `${error.message}; ${error.next}` : textOf(error);

/**
 * Repeats `attempt` until it succeeds.
 * @param lost called with the reason of each failure.
 * @throws errors that a repetition cannot solve, and any error after `signal` was aborted.
 */
export async function withBackoff<T>(
  attempt: () => Promise<T>,
  signal: AbortSignal,
  lost: (reason: string) => void,
): Promise<T> {
  const delay = new RetryDelay();
  for (let waitMs = RETRY_FIRST_MS; ; waitMs = Math.min(waitMs * 2, RETRY_LAST_MS)) {
    try {
      return await attempt();
    } catch (error) {
      const isTransient =
        error instanceof CliError && (error.exit === EXIT.unreachable || error.exit === EXIT.tryAgain);
      if (signal.aborted || !isTransient) throw error;
      lost(failureText(error));
      // an abort ends the wait early, and the next failure is thrown
      await pause(delay.after(error, waitMs), undefined, { signal }).catch(() => {});
    }
  }
}

/** Ignores the error that the abort itself causes. */
export async function untilAborted(running: Promise<void>, signal: AbortSignal): Promise<void> {
  await running.catch((error: unknown) => {
    if (!signal.aborted) throw error;
  });
}
