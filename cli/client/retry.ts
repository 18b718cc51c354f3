/** Retries while the coordinator is unreachable, so that streams survive its restart. */

import { setTimeout as pause } from 'node:timers/promises';
import { CliError, EXIT } from '../exit.ts';

/** Bounds of the exponential backoff. */
const RETRY_FIRST_MS = 500;
const RETRY_LAST_MS = 8_000;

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
  for (let waitMs = RETRY_FIRST_MS; ; waitMs = Math.min(waitMs * 2, RETRY_LAST_MS)) {
    try {
      return await attempt();
    } catch (error) {
      const isTransient =
        error instanceof CliError && (error.exit === EXIT.unreachable || error.exit === EXIT.tryAgain);
      if (signal.aborted || !isTransient) throw error;
      lost(error.message);
      // an abort ends the wait early, and the next failure is thrown
      await pause(waitMs, undefined, { signal }).catch(() => {});
    }
  }
}

/** Ignores the error that the abort itself causes. */
export async function untilAborted(running: Promise<void>, signal: AbortSignal): Promise<void> {
  await running.catch((error: unknown) => {
    if (!signal.aborted) throw error;
  });
}
