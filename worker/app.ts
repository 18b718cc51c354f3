/** The HTTP application: requests in, calls of the objects, problem documents out. */
import { Hono } from 'hono';
import { TrieRouter } from 'hono/router/trie-router';
import { secureHeaders } from 'hono/secure-headers';
import { getPathNoStrict } from 'hono/utils/url';
import { usedUpText } from '../messages/usage.ts';
import { methodsFor } from '../schemas/api/routes.ts';
import { refusePlainHttp } from './plain-http.ts';
import {
  addRoutes,
  type Bindings,
  dropBody,
  ProblemException,
  problem,
  problemResponse,
  redacted,
  rejectSecretsInHead,
} from './routes/index.ts';

export const app = new Hono<Bindings>({
  // built at startup; Hono's default router is built by the first request, within that request's CPU limit
  router: new TrieRouter(),
  // ignore a trailing slash, and the double slash that results from a base URL with one
  getPath: (request) => getPathNoStrict(request).replace(/^\/{2,}/, '/'),
});

// 180 days. Hono's default includes subdomains, which may be other people's plain HTTP sites.
const addSecureHeaders = secureHeaders({ strictTransportSecurity: 'max-age=15552000' });

app.use(async (c, next) => {
  await next();
  // An upgrade hands over a socket; its response takes no further headers.
  if (c.res.status === 101) return;
  if (c.res.status >= 400) await dropBody(c.req.raw);
  await addSecureHeaders(c, async () => {});
  const isTagged = c.res.headers.has('etag');
  // only the dashboard's files may be cached: an event stream also sets `no-cache`, but has no tag
  const mayBeKept = isTagged && c.res.headers.get('cache-control') === 'no-cache';
  // a compressing proxy would change or remove the tag
  if (!mayBeKept) c.header('cache-control', isTagged ? 'no-store, no-transform' : 'no-store');
  for (const [name, value] of Object.entries(c.get('headers') ?? {})) c.header(name, value);
});

app.use(async (c, next) => {
  rejectSecretsInHead(c);
  return refusePlainHttp(c) ?? (await next());
});

addRoutes(app);

app.notFound((c) => {
  const methods = methodsFor(c.req.path);
  if (methods.length === 0) {
    const hint = c.req.path.includes('//') ? 'a name in it is empty' : '/reference lists all paths';
    const detail = `there is nothing at ${c.req.path}: ${hint}`;
    return problemResponse(c, new ProblemException({ code: 'not-found', detail, unknownPath: c.req.path }));
  }
  const allow = methods.join(', ');
  return problemResponse(
    c,
    problem('method-not-allowed', `${c.req.path} allows ${allow}, not ${c.req.method}`, { allow }),
  );
});

app.onError((error, c) => {
  if (error instanceof ProblemException) return problemResponse(c, error);
  // Only logged: an internal message may contain details that the caller must not see.
  console.error(redacted(c, error.stack ?? String(error)));
  return problemResponse(
    c,
    problem(
      'internal',
      usedUpText(error) ?? 'the coordinator failed; the request may or may not have been carried out',
    ),
  );
});
