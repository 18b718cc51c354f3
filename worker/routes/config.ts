import { accepts } from 'hono/accepts';
import type { Plan } from '../../schemas/api/api.ts';
import { parseIncrementally } from '../../schemas/document/document.ts';
import { unwrappedDocument } from '../../schemas/document/wrapped.ts';
import { MAX_DOCUMENTS_AT_ONCE, MAX_REVISION_BYTES } from '../../schemas/limits.ts';
import { type AcceptedRisk, iso, Queue, type ReadDocument, type Result, realTime } from '../cluster/index.ts';
import { readDocumentText, YAML } from './body.ts';
import { callCluster, clusterOf, type Handlers, isOnCloudflare, type RequestContext } from './context.ts';
import { difference } from './difference.ts';
import { revisionsIn, tagOf } from './entity-tags.ts';
import { withPositions } from './error-places.ts';
import { ProblemException, problem, unwrap } from './problem.ts';

export const config = {
  async getConfiguration(c, { query }) {
    const wanted = query.revision ?? null;
    const stored = await callCluster(c, ({ documents }) => documents.revision(wanted));
    const revision = stored?.revision ?? 0;
    const document = stored?.document ?? '';
    const headers = { etag: tagOf(revision), vary: 'accept' };
    const known = revisionsIn(c.req.header('if-none-match') ?? '');
    if (known === 'any' || known?.includes(revision)) return c.body(null, 304, headers);
    const type = documentType(c);
    if (type !== JSON_TYPE) return c.body(document, 200, { ...headers, 'content-type': type });
    return c.json({ revision, at: stored === null ? null : iso(stored.at), document }, 200, headers);
  },

  async listRevisions(c) {
    return {
      schema: 'holdfast/revisions/v1',
      revisions: await callCluster(c, ({ documents }) => documents.revisions()),
    };
  },

  async applyConfiguration(c, { query }) {
    const cluster = await clusterOf(c);
    const expected = query.dryRun ? 'any' : expectedRevisions(c);
    const { acceptRisk, confirmMs } = query;
    if (query.dryRun) return await planDocument(c, acceptRisk);
    const document = await parsedDocument(c, await readDocumentText(c));
    const applied = await cluster.documents.apply(document, expected, acceptRisk, confirmMs);
    const { plan, before, newRevision } = await unwrapWithPositions(document, applied);
    const diff = await difference(plan.revision, before, document.text);
    c.header('etag', tagOf(newRevision));
    return { ...plan, diff, schema: 'holdfast/applied/v1', newRevision };
  },

  confirmConfiguration: (c, { body }) => callCluster(c, ({ documents }) => documents.confirm(body.revision ?? null)),
  planConfiguration: (c, { query }) => planDocument(c, query.acceptRisk),
  listFailures: (c) => callCluster(c, (cluster) => cluster.failures()),

  async simulate(c, { body: { document, acceptRisk, drain = [], ...given } }) {
    const assumed = { ...given, standby: [...given.standby, ...drain] };
    const cluster = await clusterOf(c);
    if (document === undefined) return unwrap(await cluster.simulate(assumed, null, acceptRisk));
    const next = await parsedDocument(c, document);
    return await unwrapWithPositions(next, await cluster.simulate(assumed, next, acceptRisk));
  },
} satisfies Handlers;

const JSON_TYPE = 'application/json';

/** Prefers JSON if the client accepts it, because older coordinators sent nothing else. */
function documentType(c: RequestContext): string {
  if (c.req.header('accept')?.includes(JSON_TYPE) === true) return JSON_TYPE;
  return accepts(c, { header: 'Accept', supports: [JSON_TYPE, ...YAML], default: JSON_TYPE });
}

async function planDocument(c: RequestContext, accepted: AcceptedRisk): Promise<Plan> {
  const cluster = await clusterOf(c);
  const document = await parsedDocument(c, await readDocumentText(c));
  const { plan, before } = await unwrapWithPositions(document, await cluster.documents.plan(document, accepted));
  return { ...plan, diff: await difference(plan.revision, before, document.text) };
}

/** @returns the value of a result. @throws {ProblemException} its errors, each with line and column in the document. */
async function unwrapWithPositions<T>(document: ReadDocument, result: Result<T>): Promise<T> {
  if (result.ok || result.problem.errors === undefined) return unwrap(result);
  const read = await parsing.do(withPositions(result.problem.errors, document));
  return unwrap({ ok: false, problem: { ...result.problem, errors: read?.result ?? result.problem.errors } });
}

/** The revisions that `If-Match` allows to replace. This keeps concurrent edits from overwriting each other. */
function expectedRevisions(c: RequestContext): readonly number[] | 'any' {
  const header = c.req.header('if-match');
  if (header === undefined) {
    if (c.req.header('if-none-match')?.trim() === '*') return [0];
    throw problem(
      'if-match-required',
      'say which revision this replaces: If-Match: "rev-N", N from GET config ("rev-0" before the first), or * for any',
    );
  }
  const revisions = revisionsIn(header);
  if (revisions === undefined) {
    throw problem('revision-mismatch', `If-Match must be of the form "rev-N", or * for any revision, not ${header}`);
  }
  return revisions;
}

/**
 * Documents are parsed in the Worker, because the cluster's object has renewals to serve. All clusters share one queue:
 * parsing a large document takes as long as a short lease lasts.
 */
const parsing = new Queue(MAX_DOCUMENTS_AT_ONCE, realTime);

/** @throws {ProblemException} `invalid-configuration` with every error and its position; `too-many-requests`. */
export async function parsedDocument(c: RequestContext, written: string): Promise<ReadDocument> {
  const text = unwrappedDocument(written);
  const maxBytes = MAX_REVISION_BYTES[isOnCloudflare(c) ? 'cloudflare' : 'selfHosted'];
  const read = await parsing.do(parseIncrementally(text, maxBytes));
  if (read === undefined) {
    const detail = `${MAX_DOCUMENTS_AT_ONCE} other documents are waiting to be read; ask again in a moment`;
    throw problem('too-many-requests', detail);
  }
  const parsed = read.result;
  if (parsed.ok) return { text, config: parsed.config };
  const [first] = parsed.errors;
  const more = parsed.errors.length > 1 ? ` (and ${parsed.errors.length - 1} more)` : '';
  const where = first?.line === undefined ? '' : `line ${first.line}: `;
  const detail = `${where}${first?.detail ?? 'the document is not valid'}${more}; the old configuration stays`;
  throw new ProblemException({ code: 'invalid-configuration', detail, errors: parsed.errors });
}
