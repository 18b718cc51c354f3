/**
 * Over plain HTTP, a coordinator with TLS serves only `/healthz` and nodes, whose requests are signed and which may not
 * have switched yet. It rejects the rest, so that no client keeps sending a token in clear text unnoticed.
 */
import type { Context } from 'hono';
import { type Bindings, problem, problemResponse, urlOf } from './routes/index.ts';

const OPEN = /^\/(healthz|v1\/clusters\/[^/]+\/agent\/\w+)$/;

/** @returns undefined if the request is to be served. */
export function refusePlainHttp(c: Context<Bindings>): Response | undefined {
  const { env, req } = c;
  if (env.TLS_ONLY !== '1' || req.header('x-forwarded-proto') === 'https' || OPEN.test(req.path)) return undefined;
  const url = urlOf(c);
  const secure = `https://${url.hostname}:${url.port || 80}`;
  // a browser
  if (req.method === 'GET' && req.header('authorization') === undefined && req.header('accept')?.includes('text/html'))
    return new Response(null, { status: 307, headers: { location: `${secure}${url.pathname}${url.search}` } });
  return problemResponse(
    c,
    problem(
      'forbidden',
      `this coordinator accepts tokens only over TLS: use ${secure}, with the fingerprint that \`holdfast coordinator url\` prints on its machine`,
    ),
  );
}
