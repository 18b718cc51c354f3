/** On Cloudflare's free plan, forwards CPU-heavy routes to the Offload object (worker/offload.ts), unread. */
import type { Route } from '../../schemas/api/route.ts';
import { ESTIMATES, OBJECT_GB } from '../../schemas/cloudflare.ts';
import { clusterOf, isFreePlan, type RequestContext } from './context.ts';
import { wantsStream } from './event-stream.ts';

/** @returns undefined if the front Worker handles the request itself. */
export async function offload(c: RequestContext, route: Route): Promise<Response | undefined> {
  const { OFFLOAD } = c.env;
  if (OFFLOAD === undefined || !isFreePlan(c) || !isHeavy(c, route)) return undefined;
  const startedAt = Date.now();
  // one object per data centre: Cloudflare places a restored or adopted cluster near the object that first calls it
  const forwarded = OFFLOAD.getByName(String(c.req.raw.cf?.colo)).fetch(c.req.raw);
  const metered = forwarded.then(({ status }) => (status === 401 ? undefined : meter(c, Date.now() - startedAt)));
  // a request that names no existing cluster has no meter
  c.executionCtx.waitUntil(metered.catch(() => undefined));
  try {
    const response = await forwarded;
    // the headers of a fetched response are immutable
    return new Response(response.body, response);
  } catch (error) {
    // The object is overloaded or was reset. A read is safe to repeat, and may fit the front Worker's limit.
    if (route.method !== 'GET') throw error;
    console.warn(`the Offload object failed: ${error}`);
    return undefined;
  }
}

function isHeavy(c: RequestContext, route: Route): boolean {
  const lacksToken = route.access !== 'public' && c.req.header('authorization') === undefined;
  // the object would be billed for the whole wait
  const waits = Number(c.req.query('wait')) > 0 || (route.query?.wait !== undefined && wantsStream(c));
  return route.offloaded === true && !lacksToken && !waits;
}

/** The object is evicted between requests, so a report of its own would cost a written row each time. */
async function meter(c: RequestContext, tookMs: number): Promise<void> {
  const durationGbS = ((tookMs + ESTIMATES.handlingMs) / 1_000) * OBJECT_GB;
  await (await clusterOf(c)).addUsage({ requests: 1, durationGbS });
}
