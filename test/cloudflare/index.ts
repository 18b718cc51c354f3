/**
 * A stand-in for Cloudflare: an API for the real wrangler, and an edge on port 443 that serves the uploaded Workers.
 * Run it only in a network namespace, with HOST_NAMES in /etc/hosts.
 */
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer as createHttpServer } from 'node:http';
import { connect } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { createServer as createTlsServer } from 'node:tls';
import { mustRun } from '../lab/tools/command.ts';
import { repoRoot } from '../lab/tools/paths.ts';
import { Account, API_TOKEN, LOGIN_HOST } from './account.ts';
import { createApi } from './api.ts';

export { ACCOUNT_ID } from './account.ts';

const API_PORT = 8787;

export const HOST_NAMES = [LOGIN_HOST, 'ha.example.org', 'holdfast.subdomain.workers.dev', 'old.subdomain.workers.dev'];

/** Directs wrangler to the stand-in at this address. */
export const wranglerEnv = (address: string) => ({
  CLOUDFLARE_API_BASE_URL: `http://${address}:${API_PORT}`,
  CLOUDFLARE_API_TOKEN: API_TOKEN,
  WRANGLER_AUTH_DOMAIN: LOGIN_HOST,
  WRANGLER_SEND_METRICS: 'false',
  WRANGLER_SEND_ERROR_REPORTS: 'false',
  // the banner checks for updates
  WRANGLER_HIDE_BANNER: 'true',
  npm_config_update_notifier: 'false',
});

/** The command that fills a directory as `git clone` and `npm install` do. Nothing is built. */
export function cloneCommand(dir: string, source = repoRoot): string[] {
  const script = `mkdir -p "$1/node_modules" && cd "$2"
    for part in cli importer messages node-agent schemas scripts worker *.json wrangler.toml; do
      [ ! -e "$part" ] || cp -r "$part" "$1"
    done
    [ "$2" != "$3" ] || rm -f "$1/worker/openapi.json"
    ln -s "$3"/node_modules/* "$3/node_modules/.bin" "$1/node_modules"`;
  return ['sh', '-ec', script, 'sh', dir, source, repoRoot];
}

export const certificateIn = (dir: string) => join(dir, 'edge.pem');

/** @param onFetch receives the body of each request that a Worker sends. */
export async function startCloudflare(dir: string, address: string, onFetch = (_body: string) => {}) {
  const account = new Account(dir, onFetch);
  const app = createApi(account);
  const api = createHttpServer(async (request, response) => {
    const { method = 'GET', url = '/' } = request;
    const headers = Object.entries(request.headers).map(([name, value]): [string, string] => [name, String(value)]);
    const answer = await app.request(url, { method, headers, body: method === 'GET' ? null : await buffer(request) });
    response.writeHead(answer.status, Object.fromEntries(answer.headers)).end(await answer.text());
  });
  /** Raw responses for the next connections, in place of the Worker's. */
  const cannedResponses: string[] = [];
  const edge = createTlsServer(await createCertificate(dir), async (socket) => {
    socket.on('error', () => socket.destroy());
    const forward = (port: number, host: string) => pipeline(socket, connect(port, host), socket, () => {});
    if (socket.servername === LOGIN_HOST) return forward(API_PORT, address);
    const worker = account.workers.get(account.hosts.get(String(socket.servername)) ?? '');
    const canned = cannedResponses.shift();
    if (worker === undefined || canned !== undefined)
      return socket.once('data', () => socket.end(canned ?? 'HTTP/1.1 404 Not Found\r\n\r\nerror code: 1042'));
    return forward(Number((await worker.runtime.ready).port), '127.0.0.1');
  });
  await Promise.all([once(api.listen(API_PORT, address), 'listening'), once(edge.listen(443, address), 'listening')]);
  async function close(): Promise<void> {
    api.close();
    edge.close();
    for (const { runtime } of account.workers.values()) await runtime.dispose();
  }
  return { account, cannedResponses, close };
}

async function createCertificate(dir: string) {
  const [key, cert] = [join(dir, 'edge.key'), certificateIn(dir)];
  const request = 'openssl req -x509 -subj /CN=edge -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2';
  const names = `subjectAltName=${HOST_NAMES.map((name) => `DNS:${name}`)}`;
  await mustRun([...request.split(' '), '-addext', names, '-keyout', key, '-out', cert]);
  return { key: await readFile(key), cert: await readFile(cert) };
}
