/** The longest delay of any client that retries for ever. */
export const MAX_RETRY_DELAY_MS = 300_000;

/**
 * A tenth of the time that requests have been failing: a recovery is noticed soon, and a forgotten client sends 288
 * requests a day, of the 100,000 that a free Cloudflare account has.
 */
export const retryDelayMs = (failingMs: number, minMs: number): number =>
  Math.min(MAX_RETRY_DELAY_MS, Math.max(minMs, failingMs / 10));
