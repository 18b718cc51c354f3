/**
 * The limit of requests per minute and token. Agents are not counted, so that no script can use up what renewals need.
 *
 * Counted in the memory of the Worker: on Cloudflare separately for each place where the Worker runs.
 *
 * Headers: https://datatracker.ietf.org/doc/draft-ietf-httpapi-ratelimit-headers/
 */
import { MAX_COUNTED_TOKENS, REQUESTS_PER_MINUTE } from '../../schemas/limits.ts';
import type { RequestContext } from './context.ts';
import { problem } from './problem.ts';

const WINDOW_S = 60;

/** A token bucket: `left` requests remained at the time `at` (ms). */
interface Bucket {
  readonly left: number;
  readonly at: number;
}

/** @returns the requests that remain now. A new bucket is full. */
export function filled(bucket: Bucket | undefined, perMinute: number, now: number): number {
  if (bucket === undefined) return perMinute;
  const gained = (Math.max(0, now - bucket.at) * perMinute) / (WINDOW_S * 1_000);
  return Math.min(perMinute, bucket.left + gained);
}

/** @returns the seconds until a bucket that holds `left` holds `wanted`. */
export function secondsUntil(wanted: number, left: number, perMinute: number): number {
  return Math.max(0, Math.ceil(((wanted - left) * WINDOW_S) / perMinute));
}

const buckets = new Map<string, Bucket>();

/** Counts a request and sets the RateLimit headers. @throws {ProblemException} `too-many-requests`. */
export function count(c: RequestContext, caller: string): void {
  const perMinute = limitOf(c.env.REQUESTS_PER_MINUTE);
  if (perMinute === 0) return;
  const now = Date.now();
  const left = filled(buckets.get(caller), perMinute, now) - 1;
  const headers = {
    'ratelimit-policy': `"token";q=${perMinute};w=${WINDOW_S}`,
    ratelimit: `"token";r=${Math.max(0, Math.floor(left))};t=${secondsUntil(perMinute, left, perMinute)}`,
  };
  if (left < 0) {
    const retry = secondsUntil(1, left + 1, perMinute);
    throw problem(
      'too-many-requests',
      `more than ${perMinute} requests a minute with this token; ask again in ${retry} s`,
      { ...headers, 'retry-after': String(retry) },
    );
  }
  if (!buckets.has(caller) && buckets.size >= MAX_COUNTED_TOKENS) evict(perMinute, now);
  buckets.set(caller, { left, at: now });
  c.set('headers', headers);
}

/** Removes full buckets, which are the same as new ones. */
function evict(perMinute: number, now: number): void {
  for (const [caller, bucket] of buckets) if (filled(bucket, perMinute, now) >= perMinute) buckets.delete(caller);
  // none is full: remove the oldest
  const [oldest] = buckets.keys();
  if (oldest !== undefined && buckets.size >= MAX_COUNTED_TOKENS) buckets.delete(oldest);
}

/** @param setting a number, or 0 for no limit. Anything else selects the default. */
function limitOf(setting: string | null | undefined): number {
  return /^\d{1,9}$/.test(setting ?? '') ? Number(setting) : REQUESTS_PER_MINUTE;
}
