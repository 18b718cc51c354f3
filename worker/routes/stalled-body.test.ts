/** Bodies that stall, trickle or break off, on real sockets. The tests run at once, because each waits for a timeout. */
import { doesNotMatch, equal, match } from 'node:assert/strict';
import { connect, type Socket } from 'node:net';
import { after, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as connectTls } from 'node:tls';
import type { Route } from '../../schemas/api/route.ts';
import { ROUTES } from '../../schemas/api/routes.ts';
import { MIN_UPLOAD_RATE } from '../../schemas/limits.ts';
import { filledPath, startServed } from '../../test/coordinator/served.ts';
import { within } from '../../test/lab/tools/until.ts';

const served = await startServed({ tls: { allowsHttp: true } });
const standby = await startServed({ primary: served.origin });
after(() => Promise.all([served.close(), standby.close()]));

const plain = (port = served.port) => connect(port, '127.0.0.1');
const secure = () => connectTls({ port: served.port, host: '127.0.0.1', rejectUnauthorized: false });
const STARTS = ['content-length: 1000\r\n\r\n{', 'transfer-encoding: chunked\r\n\r\n3e8\r\n{'] as const;

/** Begins a request. @returns the response, once the coordinator has closed the connection. */
function begin(socket: Socket, request: string, token: string, rest: string): Promise<string> {
  let response = '';
  socket.on('data', (text) => (response += text)).on('error', () => socket.destroy());
  socket.write(`${request} HTTP/1.1\r\nhost: x\r\nif-match: *\r\nauthorization: Bearer ${token}\r\n${rest}`);
  const closed = new Promise<string>((resolve) => socket.once('close', () => resolve(response)));
  return within(closed, { deadlineMs: 120_000, what: `the close of ${request}` });
}

describe('a body', { concurrency: true }, () => {
  test('that stalls is answered and closed on every route, and blocks no other request', async () => {
    const stalled = Object.values<Route>(ROUTES).flatMap((route) =>
      [served.token, ''].flatMap((token) =>
        STARTS.map(async (start, index) => {
          const request = `${route.method} ${filledPath(route.path)}`;
          const response = await begin(index === 0 ? secure() : plain(), request, token, start);
          const isRead = token !== '' && route.body !== undefined && route.summary !== undefined;
          match(response, isRead ? /^HTTP\/1.1 408/ : /^HTTP\/1.1 [234]/, `${request}: ${response}`);
        }),
      ),
    );
    const plan = async () =>
      equal((await served.admin('PUT', '/v1/clusters/shop/config?dryRun', 'cluster: shop\nnodes: [a]\n')).status, 200);
    await Promise.all([...stalled, plan()]);
    doesNotMatch(served.output(), /error|exception/i);
  });

  test('of a copy that stalls is closed by a standby', async () => {
    match(await begin(plain(standby.port), 'PUT /v1/copies/shop', standby.token, STARTS[0]), /^HTTP\/1.1 408/);
  });

  for (const request of ['POST /status', 'POST /v1/clusters/shop/agent/report', 'PUT /v1/backups/shop'])
    test(`that trickles into ${request} is closed`, async () => {
      const socket = plain();
      using _trickle = setInterval(() => socket.write(' '), 1_000);
      match(await begin(socket, request, served.token, STARTS[1]), /^HTTP\/1.1 408/);
    });

  test('that breaks off is no internal error', async () => {
    for (const request of ['POST /v1/clusters/shop/pause', 'PUT /v1/backups/shop']) {
      const response = await begin(
        plain(),
        request,
        served.token,
        'transfer-encoding: chunked\r\n\r\n1\r\n{\r\nzz\r\n',
      );
      doesNotMatch(response, /^HTTP\/1.1 [25]/);
    }
  });

  test('that is slow but steady restores a backup', async () => {
    await served.admin('POST', '/v1/clusters', { name: 'slow' });
    const pages = async (part: string) => [(await served.admin('GET', `/v1/backups/slow?part=${part}`)).body];
    const backup = JSON.stringify({
      schema: 'holdfast/backup/v1',
      cluster: await pages('cluster'),
      webhooks: await pages('webhooks'),
    });
    const padding = Array<string>(25).fill(' '.repeat(MIN_UPLOAD_RATE.bytes));
    const socket = secure();
    const length = Buffer.byteLength(padding.join('') + backup);
    const head = `connection: close\r\ncontent-length: ${length}\r\n\r\n`;
    const response = begin(socket, 'PUT /v1/backups/slow?confirm=slow', served.token, head);
    for (const piece of [...padding, backup]) {
      socket.write(piece);
      await sleep(MIN_UPLOAD_RATE.perMs / 20);
    }
    match(await response, /^HTTP\/1.1 200/);
  });
});
