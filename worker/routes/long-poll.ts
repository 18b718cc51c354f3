import { LONG_POLL_MS } from '../../schemas/limits.ts';
import type { Result } from '../cluster/index.ts';
import { revocableId } from './authorise.ts';
import type { RequestContext } from './context.ts';
import { unwrap } from './problem.ts';

/**
 * Holds a request with `?wait=SECONDS`. A restore, deletion or deployment ends the object's instance and fails the call;
 * the next instance then responds at once.
 * @param poll must get a new stub each time, and pass the token's id on so that a revocation ends the wait.
 */
export async function longPoll<T>(
  c: RequestContext,
  seconds: number | undefined,
  poll: (waitMs: number, tokenId: string | undefined) => Promise<Result<T>>,
): Promise<T> {
  const waitMs = Math.min((seconds ?? 0) * 1_000, LONG_POLL_MS);
  const first = poll(waitMs, revocableId(c));
  return unwrap(await (waitMs === 0 ? first : first.catch(() => poll(0, revocableId(c)))));
}
