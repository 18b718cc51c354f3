/** Serves the dashboard's files (worker/dashboard/) and the API reference, on Cloudflare and on workerd alike. */
import { sha256Hex } from '../../schemas/wire/session.ts';
import openapi from '../openapi.json';
import { type Handlers, isOnCloudflare, type RequestContext } from './context.ts';
import { problem } from './problem.ts';
import { REFERENCE_POLICY, referencePage } from './reference.ts';

const TYPES: Readonly<Record<string, string>> = {
  html: 'text/html; charset=utf-8',
  js: 'text/javascript; charset=utf-8',
  css: 'text/css; charset=utf-8',
  svg: 'image/svg+xml',
};

/** Matches only the build's output, so that no request can reach another directory. */
const PAGE_FILE = /^(assets\/)?[\w-]+\.\w+$/;

/** Scripts, styles and calls of this origin, and nothing inline. */
export const PAGE_POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  // the icon has a style of its own
  "img-src 'self'",
  "connect-src 'self'",
  "form-action 'self'",
  "base-uri 'none'",
  "frame-ancestors 'none'",
].join('; ');

export const dashboard = {
  'GET /': (c) => pageFile(c, 'index.html'),
  'GET /assets/:file': (c, { params }) => pageFile(c, `assets/${params.file}`),
  'GET /openapi.json': async (c) => c.json(openapi),
  'GET /reference': async (c) => await c.html(referencePage(), 200, { 'content-security-policy': REFERENCE_POLICY }),
} satisfies Handlers;

async function pageFile(c: RequestContext, path: string): Promise<Response> {
  const type = PAGE_FILE.test(path) ? TYPES[path.slice(path.lastIndexOf('.') + 1)] : undefined;
  const found = type === undefined ? undefined : await c.env.PAGE?.fetch(new URL(path, 'http://page/'));
  if (found?.ok !== true || type === undefined) {
    await found?.body?.cancel();
    throw problem('not-found', `there is nothing at ${c.req.path}`);
  }
  const body = await found.arrayBuffer();
  const tag = sha256Hex(new Uint8Array(body)).slice(0, 32);
  const headers = { etag: `"${tag}"`, 'cache-control': 'no-cache', 'content-security-policy': PAGE_POLICY };
  if (c.req.header('if-none-match')?.includes(tag) === true) return c.body(null, 304, headers);
  // this header makes the runtime compress the body; Cloudflare's edge does that outside the Worker's CPU limit
  const compresses = !isOnCloudflare(c) && c.req.header('accept-encoding')?.includes('gzip') === true;
  const coding = compresses ? { 'content-encoding': 'gzip' } : {};
  return c.body(body, 200, { ...headers, ...coding, vary: 'accept-encoding', 'content-type': type });
}
