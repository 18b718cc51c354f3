import { deepEqual, equal, match } from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import type { Ownership } from '../../schemas/ownership.ts';
import { MAX_CONNECTIONS, serveOwnership } from './owns-server.ts';

const ANSWERS: Record<string, Ownership> = {
  web: { owns: true, reason: 'running', epoch: 1, expiresInMs: 1 },
  db: { owns: false, reason: 'no-lease' },
  mail: { owns: null, reason: 'probing' },
};
const UNKNOWN: Ownership = { owns: null, reason: 'unknown-group' };
const owns = (group: string) =>
  ({ schema: 'holdfast/owns/v1', node: 'alice', group, ...(ANSWERS[group] ?? UNKNOWN) }) as const;

/** Serves in a private directory, over the stale file of a killed agent. */
async function serve(t: TestContext) {
  const directory = mkdtempSync(join(tmpdir(), 'owns-'));
  const path = join(directory, 'owns.sock');
  writeFileSync(path, '');
  const server = await serveOwnership({ path }, owns, { info() {}, warn() {} });
  t.after(() => {
    server[Symbol.dispose]();
    rmSync(directory, { recursive: true });
  });
  return { directory, path, send: (line: string) => text(connect(path).end(`${line}\r\n\r\n`)) };
}

test('only a yes has the status 200', async (t) => {
  const { send } = await serve(t);
  for (const [line, status] of Object.entries({
    'GET /owns/web HTTP/1.1\r\nHost: alice': '200',
    'OPTIONS /owns/web HTTP/1.0': '200',
    'HEAD /owns/web/?from=lb HTTP/1.1': '200',
    'OPTIONS /owns/db HTTP/1.0': '503',
    'GET /owns/mail HTTP/1.1': '503',
    'GET /owns/wbe HTTP/1.1': '404',
    'GET /owns/web/more HTTP/1.1': '404',
    'OPTIONS / HTTP/1.0': '404',
    'POST /owns/web HTTP/1.1': '405',
    hello: '400',
  }))
    equal((await send(line)).split(' ')[1], status, line);
  match(await send('HEAD /owns/web HTTP/1.1'), /\r\n\r\n$/);
});

test('every user may connect to the socket', async (t) => {
  const { directory, path } = await serve(t);
  deepEqual([statSync(directory).mode & 0o777, statSync(path).mode & 0o222], [0o755, 0o222]);
});

test('a connection gets one request of limited size, and idle clients lock nobody out', async (t) => {
  const { path, send } = await serve(t);
  const request = 'GET /owns/web HTTP/1.1';
  equal((await send(`${request}\r\n\r\n${request}`)).match(/200 OK/g)?.length, 1);
  equal(await send(`${request}\r\nCookie: ${'x'.repeat(9_000)}`), '');
  for (let count = 0; count <= MAX_CONNECTIONS; count++) await once(connect(path).resume(), 'connect');
  match(await send(request), /200 OK/);
});

test('a port in use is logged once, and served when it is free', { timeout: 30_000 }, async () => {
  const other = createServer().listen(0, '127.0.0.1');
  await once(other, 'listening');
  const { port } = other.address() as AddressInfo;
  const warnings: string[] = [];
  const available = Promise.withResolvers<string>();
  const log = { info: available.resolve, warn: (line: string) => void warnings.push(line) };
  using _server = await serveOwnership({ host: '127.0.0.1', port }, owns, log);
  other.close();
  await available.promise;
  deepEqual(await (await fetch(`http://127.0.0.1:${port}/owns/web`)).json(), owns('web'));
  deepEqual(
    warnings.map((line) => line.includes('EADDRINUSE')),
    [true],
  );
});
