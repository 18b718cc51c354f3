/** Events as they happen, as server-sent events: https://html.spec.whatwg.org/multipage/server-sent-events.html */

import { streamSSE } from 'hono/streaming';
import type { ClusterEvent } from '../../schemas/events.ts';
import { LONG_POLL_MS, MAX_EVENTS_PER_PAGE } from '../../schemas/limits.ts';
import { type Cluster, refuse } from '../cluster/index.ts';
import { revocableId } from './authorise.ts';
import { isFreePlan, type RequestContext } from './context.ts';
import { ProblemException, unwrap } from './problem.ts';

/** A stream ends after this time and the client reconnects. */
const MAX_STREAM_MS = 15 * 60_000;
/**
 * On Cloudflare's free plan it also ends after this many polls or one page of events. A stream is a single request, so
 * all its polls together must fit FREE_CPU_MS (`npm run bench:routes`).
 */
const MAX_FREE_PLAN_POLLS = 3;
/** Pause after a wait that ended early and without events, because another request replaced it. */
const PAUSE_MS = 1_000;

const INSTANCE_ENDED = refuse('internal', 'the cluster was deleted or restored, or its coordinator has restarted');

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
  let [polls, sent] = [0, 0];
  const isSpent = () => isFreePlan(c) && (polls >= MAX_FREE_PLAN_POLLS || sent >= MAX_EVENTS_PER_PAGE);
  return streamSSE(c, async (stream) => {
    // An id without data is no event, but sets Last-Event-ID: a client that reconnects before any event misses none.
    await stream.write(`: events follow\nid: ${known}\n\n`);
    for (; !stream.closed && !stream.aborted && Date.now() < endsAt && !isSpent(); polls++) {
      const polledAt = Date.now();
      const polled = await cluster
        .events(known, MAX_EVENTS_PER_PAGE, LONG_POLL_MS, revocableId(c))
        .catch(() => INSTANCE_ENDED);
      if (!polled.ok) return void (await stream.write(`: closed: ${polled.problem.detail}\n\n`));
      const events = polled.value;
      if (events.length === 0 && Date.now() - polledAt < PAUSE_MS) await stream.sleep(PAUSE_MS);
      await stream.write(events.map(messageOf).join('') || ': nothing new\n\n');
      known = events.at(-1)?.seq ?? known;
      sent += events.length;
    }
  });
}

const messageOf = (event: ClusterEvent) => `event: ${event.kind}\ndata: ${JSON.stringify(event)}\nid: ${event.seq}\n\n`;
