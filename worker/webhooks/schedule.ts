/** When a delivery that failed is tried again. */
import { type Delivery, MAX_RETRY_AFTER_MS, WEBHOOK_RETRY_MS } from '../../schemas/api/webhook.ts';

const JITTER = 0.2;
/** Moved Permanently and Permanent Redirect. Redirects are never followed. */
const MOVED: readonly number[] = [301, 308];
/** Retryable client errors: Request Timeout, Conflict, Locked, Too Early, Too Many Requests. */
const TRANSIENT: readonly number[] = [408, 409, 423, 425, 429];

/** True if a retry would get the same status until the receiver or the webhook is changed. */
export function isPermanentError(status: number | null): boolean {
  if (status === null) return false;
  return MOVED.includes(status) || (status >= 400 && status < 500 && !TRANSIENT.includes(status));
}

/**
 * Counts the consecutive permanent errors at the start of a notice's deliveries, which are sorted newest first.
 * @param attempts the number since the notice was queued or the webhook enabled. Earlier ones do not count.
 */
export function refusals(deliveries: readonly Pick<Delivery, 'status'>[], attempts: number): number {
  const counted = deliveries.slice(0, attempts);
  const other = counted.findIndex(({ status }) => !isPermanentError(status));
  return other === -1 ? counted.length : other;
}

/**
 * @param attempts made so far, the failed one included.
 * @param retryAfterMs the receiver's Retry-After, or null.
 * @param random from 0 to 1.
 * @returns the pause in ms, or null after the last attempt.
 */
export function pauseAfter(attempts: number, retryAfterMs: number | null, random: number): number | null {
  const planned = WEBHOOK_RETRY_MS[attempts - 1];
  if (planned === undefined) return null;
  const jittered = Math.round(planned * (1 - JITTER + 2 * JITTER * random));
  return Math.max(jittered, Math.min(retryAfterMs ?? 0, MAX_RETRY_AFTER_MS));
}

/** Parses Retry-After (seconds or an HTTP date, RFC 9110 §10.2.3) into milliseconds. Null if absent or invalid. */
export function retryAfterMs(header: string | null, now: number): number | null {
  if (header === null) return null;
  if (/^\d{1,9}$/.test(header.trim())) return Number(header) * 1_000;
  const date = Date.parse(header);
  return Number.isNaN(date) ? null : Math.max(0, date - now);
}
