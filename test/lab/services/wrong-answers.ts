/**
 * Stands in front of the coordinator and gives wrong answers: node wrong-answers.ts LISTEN_PORT MODE_FILE
 *
 * The file has the name of one of `wrongAnswers`, or `pass PORT`: the coordinator at that port of this machine answers. When it changes, all connections are
 * cut. MODE_FILE.requests gets the client's address for each request of an agent.
 */
import { appendFileSync, readFileSync } from 'node:fs';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import { connect, type Socket } from 'node:net';

/** A response that replaces the coordinator's, also for WebSocket upgrades. */
interface Canned {
  readonly status: number;
  readonly type: string;
  readonly body: string;
  readonly headers?: Readonly<Record<string, string>>;
}

const page = (text: string) => `<!DOCTYPE html><html><body><h1>${text}</h1></body></html>`;
const problem = (code: string) => JSON.stringify({ type: 'about:blank', code, detail: 'says somebody in between' });
const html = 'text/html';
const json = 'application/problem+json';

const canned = {
  'a server error': { status: 500, type: 'text/plain', body: 'Internal Server Error' },
  'a bad gateway': { status: 502, type: html, body: page('502 Bad Gateway') },
  'too many requests': { status: 429, type: 'text/plain', body: 'slow down', headers: { 'retry-after': '3600' } },
  'not found': { status: 404, type: html, body: page('404 Not Found') },
  'a log-in page': { status: 200, type: html, body: page('Welcome to our guest network') },
  'a redirection': { status: 302, type: html, body: '', headers: { location: 'http://192.0.2.99/login' } },
  'a forged removal': { status: 403, type: json, body: problem('unauthorized') },
  'an empty object': { status: 200, type: 'application/json', body: '{}' },
} as const satisfies Record<string, Canned>;

const relayed = ['half an answer', 'answers from a cache', 'answers after a lease'] as const;
const mute = ['silence', 'cut connections'] as const;
export const wrongAnswers = [...(Object.keys(canned) as (keyof typeof canned)[]), ...relayed, ...mute] as const;

/** Longer than a lease of the profile `default`. */
const LATE_MS = 4_500;

function serve(port: number, file: string): void {
  let mode = '';
  let target = 0;
  const sockets = new Set<Socket>();
  const cache = new Map<string, { status: number; headers: IncomingMessage['headers']; body: Buffer }>();
  const wrong = (): Canned | undefined => (mode in canned ? canned[mode as keyof typeof canned] : undefined);

  const pollMode = () => {
    const now = readFileSync(file, 'utf8').trim();
    if (now === mode || now === '') return;
    mode = now;
    target = Number(/^pass (\d+)$/.exec(now)?.[1] ?? target);
    for (const socket of sockets) socket.destroy();
  };

  const relay = (incoming: IncomingMessage, body: Buffer, outgoing: ServerResponse) => {
    const { method, url: path = '', headers } = incoming;
    const before = cache.get(path);
    if (mode === 'answers from a cache' && before !== undefined) {
      outgoing.writeHead(before.status, before.headers).end(before.body);
      return;
    }
    const passed = request({ host: '127.0.0.1', port: target, method, path, headers }, (response) => {
      const parts: Buffer[] = [];
      response.on('data', (part: Buffer) => parts.push(part));
      response.on('end', () => {
        const whole = { status: response.statusCode ?? 502, headers: response.headers, body: Buffer.concat(parts) };
        cache.set(path, whole);
        const give = () => {
          if (outgoing.destroyed) return;
          outgoing.writeHead(whole.status, whole.headers);
          if (mode !== 'half an answer') outgoing.end(whole.body);
          else outgoing.write(whole.body.subarray(0, whole.body.length / 2), () => outgoing.socket?.destroy());
        };
        setTimeout(give, mode === 'answers after a lease' ? LATE_MS : 0);
      });
    });
    passed.on('error', () => outgoing.socket?.destroy());
    passed.end(body);
  };

  const server = createServer((incoming, outgoing) => {
    const parts: Buffer[] = [];
    incoming.on('data', (part: Buffer) => parts.push(part));
    incoming.on('end', () => {
      const instead = wrong();
      if (mode === 'cut connections') incoming.socket.destroy();
      else if (instead !== undefined)
        outgoing.writeHead(instead.status, { 'content-type': instead.type, ...instead.headers }).end(instead.body);
      else if (mode !== 'silence') relay(incoming, Buffer.concat(parts), outgoing);
    });
  });
  server.on('connection', (socket) => {
    sockets.add(socket);
    socket.on('close', () => sockets.delete(socket)).on('error', () => socket.destroy());
  });
  server.on('upgrade', (incoming: IncomingMessage, client: Socket, head: Buffer) => {
    if (mode === 'silence') return;
    const { status, type, headers, body } = wrong() ?? canned['a bad gateway'];
    if (!mode.startsWith('pass')) {
      const more = Object.entries({ 'content-type': type, 'content-length': body.length, ...headers });
      const lines = more.map(([name, value]) => `${name}: ${value}\r\n`).join('');
      if (mode !== 'cut connections') client.write(`HTTP/1.1 ${status} Wrong\r\n${lines}\r\n${body}`);
      client.end();
      return;
    }
    const coordinator = connect(target, '127.0.0.1');
    const lines = incoming.rawHeaders.map((text, at) => (at % 2 === 0 ? `${text}: ` : `${text}\r\n`)).join('');
    coordinator.write(`GET ${incoming.url} HTTP/1.1\r\n${lines}\r\n`);
    coordinator.write(head);
    coordinator.pipe(client).pipe(coordinator);
    coordinator.on('error', () => client.destroy()).on('close', () => client.destroy());
    client.on('close', () => coordinator.destroy());
  });
  for (const event of ['request', 'upgrade'])
    server.prependListener(event, ({ url = '', socket }: IncomingMessage) => {
      if (url.includes('/agent/')) appendFileSync(`${file}.requests`, `${socket.remoteAddress}\n`);
    });
  pollMode();
  setInterval(pollMode, 20);
  server.listen(port);
}

const [port, file] = process.argv.slice(2);
if (import.meta.main && port !== undefined && file !== undefined) serve(Number(port), file);
