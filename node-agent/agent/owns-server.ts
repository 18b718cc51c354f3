/**
 * Serves `GET /owns/GROUP`: to every local user on a Unix socket, and optionally to load balancers over TCP.
 *
 * Clients are not authenticated and share the event loop with lease renewals. So each connection gets one bounded
 * request; node:http would parse any number of pipelined ones.
 */
import { once } from 'node:events';
import { chmodSync, mkdirSync, rmSync } from 'node:fs';
import { STATUS_CODES } from 'node:http';
import { createServer, type Server, type Socket } from 'node:net';
import { dirname } from 'node:path';
import { nameSchema } from '../../schemas/names.ts';
import type { OwnsResponse } from '../../schemas/ownership.ts';
import { type Log, textOf } from '../system/index.ts';

export const MAX_CONNECTIONS = 128;
const MAX_REQUEST_BYTES = 8_192;
const CONNECTION_MS = 5_000;
const LISTEN_RETRY_MS = 1_000;

export interface TcpAddress {
  readonly host: string;
  readonly port: number;
}
type Address = TcpAddress | { readonly path: string };
type Owns = (group: string) => OwnsResponse;

/** Never rejects: a port in use or a full /run must not cost the node its groups, so it logs the error and retries. */
export async function serveOwnership(address: Address, owns: Owns, log: Log): Promise<Disposable> {
  const connections = new Set<Socket>();
  const drop = (socket: Socket) => connections.delete(socket.destroy());
  const server = createServer((socket) => {
    // refusing the newest instead would let idle clients lock out the load balancer
    const [oldest] = connections;
    if (oldest !== undefined && connections.size >= MAX_CONNECTIONS) drop(oldest);
    connections.add(socket.on('close', () => drop(socket)));
    serveRequest(socket, owns);
  });
  const subject = 'path' in address ? 'holdfast owns' : '--owns-listen';
  let problem: string | undefined;
  let retry: NodeJS.Timeout | undefined;
  const report = (error: unknown) => {
    if (problem !== textOf(error)) log.warn(`${subject} is unavailable (${textOf(error)}); retrying`);
    problem = textOf(error);
  };
  const attempt = async () => {
    try {
      await listen(server, address);
      if (problem !== undefined) log.info(`${subject} is available`);
    } catch (error) {
      report(error);
      retry = setTimeout(attempt, LISTEN_RETRY_MS);
    }
  };
  server.on('error', report);
  await attempt();
  return {
    [Symbol.dispose]() {
      clearTimeout(retry);
      server.close();
      for (const socket of connections) drop(socket);
    },
  };
}

async function listen(server: Server, address: Address): Promise<void> {
  if ('path' in address) {
    mkdirSync(dirname(address.path), { recursive: true });
    // the umask, or an older agent, may have made the directory private
    chmodSync(dirname(address.path), 0o755);
    rmSync(address.path, { force: true });
  }
  await once(server.listen({ ...address, writableAll: true }), 'listening');
}

function serveRequest(socket: Socket, owns: Owns): void {
  const timeout = setTimeout(() => socket.destroy(), CONNECTION_MS);
  socket.on('close', () => clearTimeout(timeout));
  // HAProxy ends its probes with a reset
  socket.on('error', () => socket.destroy());
  let head = '';
  socket.setEncoding('latin1').on('data', (text: string) => {
    head += text;
    if (head.length > MAX_REQUEST_BYTES) socket.destroy();
    else if (socket.writable && /\n\r?\n/.test(head)) socket.end(responseTo(head, owns));
  });
}

function responseTo(head: string, owns: Owns): string {
  const [, method = '', target = ''] = /^(\S+) (\S+) HTTP\/1\.[01]\r?\n/.exec(head) ?? [];
  const [status, body] = route(method, target, owns);
  const text = `${JSON.stringify(body)}\n`;
  return [
    `HTTP/1.1 ${status} ${STATUS_CODES[status]}`,
    'Allow: GET, HEAD, OPTIONS',
    'Cache-Control: no-store',
    'Connection: close',
    'Content-Type: application/json',
    `Content-Length: ${Buffer.byteLength(text)}`,
    '',
    method === 'HEAD' ? '' : text,
  ].join('\r\n');
}

function route(method: string, target: string, owns: Owns): [status: number, body: object] {
  const usage = { error: 'expected GET /owns/GROUP' };
  // OPTIONS is the default of HAProxy's `option httpchk`
  if (!['GET', 'HEAD', 'OPTIONS'].includes(method)) return [method === '' ? 400 : 405, usage];
  const { data: group } = nameSchema.safeParse(/^\/owns\/([^/?]+)\/?(?:\?|$)/.exec(target)?.[1]);
  if (group === undefined) return [404, usage];
  const response = owns(group);
  if (response.reason === 'unknown-group' || response.reason === 'everywhere') return [404, response];
  return [response.owns === true ? 200 : 503, response];
}
