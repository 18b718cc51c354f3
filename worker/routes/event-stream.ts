/** Events as they happen, as server-sent events: https://html.spec.whatwg.org/multipage/server-sent-events.html */
import { streamSSE } from 'hono/streaming';
import { LONG_POLL_MS, MAX_EVENTS_PER_PAGE } from '../../schemas/limits.ts';
import type { Cluster } from '../cluster/index.ts';
import type { RequestContext } from './context.ts';
import { ProblemException, unwrap } from './problem.ts';

/** A stream ends after this time and the client reconnects, so that none outlives its token for long. */
const MAX_STREAM_MS = 15 * 60_000;
/** Pause after a wait that ended early and without events, because another request replaced it. */
const PAUSE_MS = 1_000;

export function wantsStream(c: RequestContext): boolean {
  return (c.req.header('accept') ?? '').split(',').some((type) => type.trim().startsWith('text/event-stream'));
}

/**
 * Sends each event once and in order, with its sequence number as the id. An idle stream carries comments, so that both
 * sides detect a broken connection.
 * @param after the client's newest event, or null for new events only. `Last-Event-ID` takes precedence.
 */
export async function eventStream(
  c: RequestContext,
  cluster: DurableObjectStub<Cluster>,
  after: number | null,
): Promise<Response> {
  const last = c.req.header('last-event-id');
  if (last !== undefined && !/^\d{1,15}$/.test(last))
    throw new ProblemException({
      code: 'invalid-value',
      detail: 'Last-Event-ID: the id of an event',
      errors: [{ path: 'Last-Event-ID', detail: 'not the id of an event' }],
    });
  let known = last === undefined ? after : Number(last);
  known ??= unwrap(await cluster.events(null, 1, 0)).at(-1)?.seq ?? 0;
  const endsAt = Date.now() + MAX_STREAM_MS;
  return streamSSE(c, async (stream) => {
    // an immediate first line shows the client that the stream is open
    await stream.write(': events follow\n\n');
    while (!stream.closed && !stream.aborted && Date.now() < endsAt) {
      const polledAt = Date.now();
      const events = unwrap(await cluster.events(known, MAX_EVENTS_PER_PAGE, LONG_POLL_MS));
      for (const event of events) {
        await stream.writeSSE({ id: String(event.seq), event: event.kind, data: JSON.stringify(event) });
        known = event.seq;
      }
      if (events.length > 0) continue;
      if (Date.now() - polledAt < PAUSE_MS) await stream.sleep(PAUSE_MS);
      await stream.write(': nothing new\n\n');
    }
  });
}
