/**
 * The audit log. An entry is written before each change and completed with its result; reads are not logged. The
 * entries also implement `Idempotency-Key`: a repeated request runs once and gets the first response again.
 */
import { idempotencyKeyPattern } from '../../schemas/api/access.ts';
import { PROBLEMS } from '../../schemas/api/api.ts';
import { type Route, takesIdempotencyKey } from '../../schemas/api/route.ts';
import { sha256Hex } from '../../schemas/wire/session.ts';
import { ADMINISTRATOR } from './authorise.ts';
import { readBody } from './body.ts';
import { clusterOf, clusterStub, type RequestContext, urlOf } from './context.ts';
import { revisionsIn } from './entity-tags.ts';
import { invalidValue, ProblemException, unwrap } from './problem.ts';
import { shownText } from './problem-document.ts';

const KEY = 'idempotency-key';

/** Completes a change and its audit entry even if the client disconnects. */
export function runToCompletion<T>(c: RequestContext, change: Promise<T>): Promise<T> {
  c.executionCtx.waitUntil(change.catch(() => undefined));
  return change;
}

export function auditLineOf(c: RequestContext) {
  const { id: whoId, name: who, role } = c.get('caller') ?? ADMINISTRATOR;
  const { pathname, search } = urlOf(c);
  return { who, whoId, role, what: `${c.req.method} ${pathname}${search}`, before: null, repeatable: null };
}

/** For restores and deletions, which replace the audit log itself: records only a rejection, which leaves it in place. */
export function auditIfRejected<T>(c: RequestContext, name: string, change: Promise<T>): Promise<T> {
  const recorded = change.catch(async (error: unknown) => {
    if (error instanceof ProblemException) {
      const { code, detail } = error.refused;
      await clusterStub(c, name).people.auditCompleted(auditLineOf(c), PROBLEMS[code].status, {
        problem: shownText(c, detail),
      });
    }
    throw error;
  });
  return runToCompletion(c, recorded);
}

export async function audited(c: RequestContext, route: Route, authorise: () => void, act: () => Promise<Response>) {
  const line = { ...auditLineOf(c), before: revisionIn(c.req.header('if-match')) };
  try {
    authorise();
  } catch (error) {
    if (error instanceof ProblemException) await (await clusterOf(c)).people.auditRefused(line, error.refused.detail);
    throw error;
  }
  // No entry stays open during an upload, which a restore or deletion could overtake. `act` reports an upload's error.
  if (route.body !== undefined) await readBody(c, route.maxBodyBytes).catch(() => undefined);
  const cluster = await clusterOf(c);
  const begun = unwrap(await cluster.people.auditBegin({ ...line, repeatable: await idempotencyOf(c, route) }));
  if ('given' in begun) {
    const { status, body, location } = begun.given;
    const headers = { 'content-type': 'application/json', 'idempotency-replayed': 'true' };
    return new Response(body, { status, headers: { ...headers, ...(location === null ? {} : { location }) } });
  }
  const end = async (status: number, detail: string | null, response: Response | null) => {
    const location = response?.headers.get('location') ?? null;
    const storesResponse = response !== null && c.req.header(KEY) !== undefined;
    await cluster.people.auditEnd(begun.seq, {
      status,
      problem: detail,
      reason: c.get('reason') ?? null,
      after: revisionIn(response?.headers.get('etag')) ?? location?.split('/').at(-1) ?? null,
      answer: storesResponse ? { status, body: await response.clone().text(), location } : null,
    });
  };
  try {
    const response = await act();
    await end(response.status, null, response);
    return response;
  } catch (error) {
    // after an internal error it is unknown whether the change was made: the line stays without a result
    if (error instanceof ProblemException && error.refused.code !== 'internal')
      await end(PROBLEMS[error.refused.code].status, shownText(c, error.refused.detail), null);
    throw error;
  }
}

async function idempotencyOf(c: RequestContext, route: Route) {
  const key = c.req.header(KEY);
  if (key === undefined) return null;
  const detail = takesIdempotencyKey(route)
    ? 'Idempotency-Key: 1 to 64 visible ASCII characters'
    : 'Idempotency-Key: this request takes none; actions on groups and nodes do';
  if (!takesIdempotencyKey(route) || !idempotencyKeyPattern.test(key)) throw invalidValue('Idempotency-Key', detail);
  return { key, bodySha256: sha256Hex(await readBody(c)) };
}

/** `"rev-7"` gives `rev-7`; a condition with several tags or none is returned unchanged. */
function revisionIn(tag: string | null | undefined): string | null {
  if (tag === null || tag === undefined) return null;
  const revisions = revisionsIn(tag);
  return revisions?.length === 1 ? `rev-${revisions[0]}` : tag.replaceAll('"', '');
}
