/** Single probes of a web server, a port and a script on this machine. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer as createHttp } from 'node:http';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { Check } from '../../schemas/resources/index.ts';
import { isAlive, noCgroups, testCgroups, until } from '../system/testing/system.ts';
import { type ProbeResult, probeOnce } from './index.ts';
import { probeDeps } from './testing/deps.ts';

const PACE = { everyMs: 5_000, timeoutMs: 60_000, fall: 3, rise: 1, graceMs: 0 };
const never = new AbortController().signal;

async function listening(server: Server, address = '127.0.0.1'): Promise<number> {
  await new Promise<void>((resolve) => server.listen(0, address, resolve));
  after(() => server.close());
  return (server.address() as AddressInfo).port;
}

/** A server that sends these pieces to every client. `open`: it then keeps the connection open. */
async function serving(pieces: readonly string[], open = false): Promise<{ port: number; requests: string[] }> {
  const requests: string[] = [];
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    socket.on('error', () => undefined);
    socket.once('data', async (request) => {
      requests.push(request.toString());
      for (const piece of pieces) {
        socket.write(piece);
        await new Promise((resolve) => setImmediate(resolve));
      }
      if (!open) socket.end();
    });
  });
  after(() => {
    for (const socket of sockets) socket.destroy();
  });
  return { port: await listening(server), requests };
}

function http(port: number, overrides: Partial<Extract<Check, { kind: 'http' }>> = {}): Check {
  return {
    kind: 'http',
    url: `http://127.0.0.1:${port}/healthz?key=secret`,
    status: [[200, 399]],
    ...PACE,
    ...overrides,
  };
}

const reasonOf = (result: ProbeResult) => (result.ok ? 'healthy' : result.reason.replaceAll(/:\d{4,5}/g, ':PORT'));
const probe = async (check: Check) => reasonOf(await probeOnce(check, probeDeps(), never));

test('an HTTP probe sends a standard request and checks the status', async () => {
  const { port, requests } = await serving(['HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nready'], true);
  equal(await probe(http(port, { host: 'www.example.org' })), 'healthy');
  match(
    requests[0] ?? '',
    /^GET \/healthz\?key=secret HTTP\/1\.1\r\nHost: www\.example\.org\r\n(.+\r\n)*Connection: close\r\n\r\n$/,
  );
  equal(
    await probe(
      http(port, {
        status: [
          [204, 204],
          [500, 599],
        ],
      }),
    ),
    'http://127.0.0.1:PORT/healthz?… answers 200, expected 204, 500-599',
  );
});

test('a redirect counts as a response, and is not followed', async () => {
  const other = await serving(['HTTP/1.1 200 OK\r\n\r\n']);
  const { port } = await serving([
    `HTTP/1.1 302 Found\r\nLocation: http://127.0.0.1:${other.port}/\r\nContent-Length: 0\r\n\r\n`,
  ]);
  equal(await probe(http(port)), 'healthy');
  equal(
    await probe(http(port, { status: [[200, 299]] })),
    'http://127.0.0.1:PORT/healthz?… answers 302, expected 200-299 (redirects are not followed: use the target path)',
  );
  deepEqual(other.requests, []);
});

test('a misconfigured probe of a working server fails with a hint', async () => {
  const reasonFor = async (head: string, overrides: Parameters<typeof http>[1] = {}, body = '') => {
    const { port } = await serving([`HTTP/1.1 ${head}\r\nContent-Length: ${body.length}\r\n\r\n${body}`]);
    return (await probe(http(port, overrides))).replace('http://127.0.0.1:PORT/healthz?…', 'it');
  };
  equal(
    await reasonFor('401 Unauthorized\r\nWWW-Authenticate: Basic realm="secret"'),
    'it answers 401, expected 200-399 (authentication required: use a path that needs none, or set `status: 401`)',
  );
  match(await reasonFor('403 Forbidden'), /\(access denied: /);
  const safe = '301 Moved Permanently\r\nLocation: https://www.example.org/?key=secret';
  const redirect = '(redirects are not followed: use https://)';
  equal(await reasonFor(safe, { status: [[200, 299]] }), `it answers 301, expected 200-299 ${redirect}`);
  equal(await reasonFor(safe, { contains: 'ready' }), `the response from it does not contain “ready” ${redirect}`);
  for (const body of [
    '<center>The plain HTTP request was sent to HTTPS port</center>',
    "Reason: You're speaking plain HTTP to an SSL-enabled server port.<br />",
    'Client sent an HTTP request to an HTTPS server.',
  ])
    equal(
      await reasonFor('400 Bad Request', {}, body),
      'it answers 400, expected 200-399 (the port speaks TLS: use https://)',
    );
  const byName = ' (for a name-based virtual host, set `host`)';
  equal(await reasonFor('400 Bad Request'), `it answers 400, expected 200-399${byName}`);
  equal(await reasonFor('404 Not Found', { host: 'www.example.org' }), 'it answers 404, expected 200-399');
  const { port } = await serving([Buffer.from('15030100020232', 'hex').toString('latin1')]);
  equal(await probe(http(port)), 'http://127.0.0.1:PORT/healthz?… speaks TLS: use https://');
});

test('a tcp:// probe passes for a database that is out of connections', async () => {
  const server = createServer((socket) => {
    socket.on('error', () => undefined);
    socket.end('\x17\0\0\0\xff\x10\x04Too many connections', 'latin1');
  });
  equal(await probe({ kind: 'tcp', address: '127.0.0.1', port: await listening(server), ...PACE }), 'healthy');
});

test('the text is found across packets and chunks, but not beyond the body', async () => {
  const contains = 'grün';
  const found = async (...pieces: string[]) => probe(http((await serving(pieces)).port, { contains }));
  equal(
    await found('HTTP/1.1 103 Early Hints\r\nLink: x\r\n\r\nHTT', 'P/1.1 200 OK\r\n\r', '\nalles gr', 'ün'),
    'healthy',
  );
  equal(
    await found('HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\ngr\r\n', '3;x=1\r\nün\r\n0\r\n\r\n'),
    'healthy',
  );
  equal(
    await found('HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nrotgrün'),
    'the response from http://127.0.0.1:PORT/healthz?… does not contain “grün”',
  );
  equal(
    await found('HTTP/1.1 200 OK\r\n\r\n', 'x'.repeat(70_000), contains),
    'the response from http://127.0.0.1:PORT/healthz?… does not contain “grün”',
  );
});

test('a script’s response is accepted with bare line feeds, or with a reset for the unread request', async () => {
  const lines = ['HTTP/1.0 200 OK', 'Content-Length: 6', '', 'ready', ''];
  equal(await probe(http((await serving([lines.join('\n')], true)).port, { contains: 'ready' })), 'healthy');
  // echo -e "…\r\n"
  equal(await probe(http((await serving([lines.join('\r\n\n')])).port, { contains: 'ready' })), 'healthy');

  const resets = createServer({ pauseOnConnect: true }, (socket) => {
    socket.on('error', () => undefined);
    // wait until the request has arrived, unread
    setTimeout(() => socket.write('HTTP/1.1 200 OK\r\n\r\nready', () => socket.destroy()), 20);
  });
  equal(await probe(http(await listening(resets), { contains: 'ready' })), 'healthy');
});

test('an incomplete response fails, with a reason that quotes neither query nor response', async () => {
  const reasonFor = async (pieces: string[], overrides = {}) =>
    probe(http((await serving(pieces, 'timeoutMs' in overrides)).port, overrides));
  equal(
    await reasonFor([]),
    'http://127.0.0.1:PORT/healthz?… closes the connection without a complete response (if the port speaks TLS, use https://)',
  );
  equal(
    await reasonFor(['HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nready']),
    'http://127.0.0.1:PORT/healthz?… closes the connection without a complete response',
  );
  equal(await reasonFor(['SSH-2.0-OpenSSH\r\n']), 'http://127.0.0.1:PORT/healthz?… does not speak HTTP');
  const { port } = await serving(['HTTP/1.1 400 Bad Request\r\n\r\n']);
  equal(
    await probe(http(port, { url: `https://127.0.0.1:${port}/` })),
    'https://127.0.0.1:PORT/ does not speak TLS: use http://',
  );
  equal(await reasonFor([], { timeoutMs: 50 }), 'no answer within 50ms from http://127.0.0.1:PORT/healthz?…');
  // a busy machine may not even receive the headers in this time
  match(
    await reasonFor(['HTTP/1.1 200 OK\r\n\r\n'], { timeoutMs: 200 }),
    /^no (?:answer|complete response) within 0\.2s from http/,
  );
});

test('localhost means either loopback address, and a closed port is reported as such', async (t) => {
  const server = createHttp((_request, response) => response.end('ready'));
  const port = await listening(server, '::1').catch(() => undefined);
  if (port === undefined) return t.skip('no IPv6');
  equal(await probe(http(port, { url: `http://localhost:${port}/`, contains: 'ready' })), 'healthy');
  equal(await probe({ kind: 'tcp', address: 'localhost', port, ...PACE }), 'healthy');
  equal(
    await probe({ kind: 'tcp', address: '127.0.0.1', port, ...PACE }),
    'tcp://127.0.0.1:PORT refuses the connection: nothing listens there',
  );
  return undefined;
});

/** Runs in a network namespace, and leaves the kernel only two source ports. */
const FEW_PORTS = 'ip link set lo up && echo "40000 40001" > /proc/sys/net/ipv4/ip_local_port_range && exec "$@"';

test('a closed port fails even after a TCP self-connect', {
  skip: spawnSync('unshare', ['--net', 'true']).status === 0 ? false : 'this machine gives no network of its own',
}, () => {
  const at = (file: string) => JSON.stringify(new URL(file, import.meta.url));
  const program = `
    import { probeOnce } from ${at('./index.ts')};
    import { probeDeps } from ${at('./testing/deps.ts')};
    const check = ${JSON.stringify({ kind: 'tcp', address: '127.0.0.1', port: 40_000, ...PACE })};
    const results = [];
    for (let n = 0; n < 20; n++) results.push(await probeOnce(check, probeDeps(), AbortSignal.timeout(60_000)));
    console.log(results.filter(({ ok }) => ok).length, 'of', results.length);`;
  const command = [process.execPath, '--input-type=module', '--eval', program];
  equal(execFileSync('unshare', ['--net', 'sh', '-c', FEW_PORTS, 'sh', ...command], { encoding: 'utf8' }), '0 of 20\n');
});

const own = Object.values(networkInterfaces())
  .flat()
  .find((one) => one?.internal === false && one.family === 'IPv4')?.address;

test('a port on a local address is probed from loopback, which no database blocks', {
  skip: own === undefined ? 'this machine has no address' : false,
}, async () => {
  const from: (string | undefined)[] = [];
  const server = createServer((socket) => from.push(socket.remoteAddress));
  const port = await listening(server, own);
  equal(await probe({ kind: 'tcp', address: own ?? '', port, ...PACE }), 'healthy');
  await until('the connection arrives', () => from.length > 0);
  deepEqual(from, ['127.0.0.1']);
});

test('an address that this machine does not have is not probed', async () => {
  const check = { kind: 'tcp', address: '192.0.2.250', port: 3306, ...PACE } as const;
  equal(await probe(check), 'tcp://192.0.2.250:PORT was not probed: no interface of this node has the address');
  equal(
    await probe(http(1, { url: 'https://192.0.2.250/' })),
    'https://192.0.2.250/ was not probed: no interface of this node has the address',
  );
});

test('a script: its exit code counts, its last line is the reason, and nothing outlives it', {
  skip: noCgroups(),
}, async () => {
  const cgroup = testCgroups().group('.conditions');
  const runs = (command: string, timeoutMs = 60_000) =>
    probeOnce(
      { kind: 'script', name: 'primary', ...PACE, timeoutMs },
      probeDeps({ cgroup, script: async () => ({ command }) }),
      never,
    );
  equal(reasonOf(await runs('echo fine')), 'healthy');
  equal(reasonOf(await runs('test -d "$HOME"')), 'healthy', 'as by hand: credentials are there');
  equal(reasonOf(await runs('echo one; echo "no primary" >&2; exit 3')), 'script primary ended with 3: no primary');
  equal(
    reasonOf(await runs('echo "FATAL:  sorry, too many clients already" >&2; exit 2')),
    'script primary ended with 2: FATAL:  sorry, too many clients already (raise the limit, or reserve a connection for the check)',
  );
  equal(reasonOf(await runs('echo asks; sleep 600', 300)), 'script primary did not end within 0.3s: asks');
  const left = await runs('setsid sleep 600 > /dev/null 2>&1 & echo $!; exit 1');
  const pid = Number(/(\d+)$/.exec(reasonOf(left))?.[1]);
  await until('what it left is killed', () => !isAlive(pid));
});

test('a script that hangs in the kernel is not run again until it has exited', async () => {
  const path = mkdtempSync(join(tmpdir(), 'holdfast-hangs-'));
  after(() => rmSync(path, { recursive: true }));
  let hangs = true;
  const cgroup = {
    path,
    populated: () => hangs,
    kill: async () => !hangs,
    processNames: () => ['df (4711)'],
  };
  const deps = probeDeps({
    cgroup: { operate: (work: (one: typeof cgroup) => unknown) => work(cgroup) } as never,
    script: async () => ({ command: `echo run >> ${path}/runs` }),
  });
  const probeScript = async () => reasonOf(await probeOnce({ kind: 'script', name: 'disk', ...PACE }, deps, never));
  const runs = () => readFileSync(`${path}/runs`, 'utf8').split('\n').length - 1;
  await probeScript();
  const reason = 'script disk still hangs in the kernel, and cannot be killed: df (4711)';
  deepEqual([await probeScript(), await probeScript(), runs()], [reason, reason, 1]);
  hangs = false;
  deepEqual([await probeScript(), runs()], ['healthy', 2]);
});
