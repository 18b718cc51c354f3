/** Connections to this machine, a new one for each probe. */
import { connect as connectTcp, type Socket } from 'node:net';
import { networkInterfaces } from 'node:os';
import { connect as connectTls, createSecureContext, type SecureContext } from 'node:tls';
import { formatDuration } from '../../schemas/duration.ts';
import { type Condition, conditionText } from '../../schemas/resources/index.ts';
import { errnoOf } from '../system/index.ts';
import { fail, PASSED, type ProbeDeps, type Prober } from './probe.ts';

export interface Target {
  /** An IP address, or `localhost`. */
  readonly address: string;
  readonly port: number;
  /** The TLS server name, which may be empty. Absent: no TLS. */
  readonly tls?: string;
}

export interface Exchange {
  readonly request?: string;
  /** @returns true once enough has been read. Absent: connecting is enough. */
  readonly onData?: (chunk: Buffer) => boolean;
}

/** `closed`: the peer closed the connection before enough was read. */
export type End = 'enough' | 'closed' | 'late' | 'aborted' | { readonly code: string };

export function tcpProber(condition: Extract<Condition, { kind: 'tcp' }>, deps: ProbeDeps): Prober {
  const name = conditionText(condition);
  return async (signal) => {
    const end = await exchange(condition, () => ({}), condition.timeoutMs, deps, signal);
    return end === 'enough' ? PASSED : fail(failureText(end, name, condition.timeoutMs));
  };
}

/** @param begin called for each connection attempt. */
export async function exchange(
  target: Target,
  begin: () => Exchange,
  timeoutMs: number,
  deps: ProbeDeps,
  signal: AbortSignal,
): Promise<End> {
  if (target.address !== 'localhost') {
    if (!isLoopback(target.address) && !(await isOwn(target.address, deps))) return { code: 'FOREIGN' };
    return exchangeWith(target, begin(), timeoutMs, deps, signal);
  }
  const end = await exchangeWith({ ...target, address: '127.0.0.1' }, begin(), timeoutMs, deps, signal);
  if (typeof end !== 'object') return end;
  const ipv6 = await exchangeWith({ ...target, address: '::1' }, begin(), timeoutMs, deps, signal);
  // on a machine without IPv6 the IPv4 error is more useful
  return typeof ipv6 === 'object' && ipv6.code !== 'ECONNREFUSED' ? end : ipv6;
}

const isLoopback = (address: string) => address.startsWith('127.') || address === '::1';

/** True if an interface of this node has the address now. */
async function isOwn(address: string, { addresses }: ProbeDeps): Promise<boolean> {
  const has = Object.values(networkInterfaces()).some((list) => list?.some((one) => one.address === address));
  // the list above leaves out an interface that has no link
  return has || (await addresses.read({ only: address })).length > 0;
}

/** Created once: it is the most expensive part of a connection. */
let secure: SecureContext | undefined;

/** @param sendsData false if the probe only connects. */
function open({ address: host, port, tls }: Target, sendsData: boolean): Socket {
  // A local source keeps packets on the machine even if the address is removed meanwhile. Connect-only probes come from
  // loopback: after a hundred aborted connections a database blocks any other source (`max_connect_errors`), which
  // would lock out every local client of the address.
  const own = sendsData ? host : host.includes(':') ? '::1' : '127.0.0.1';
  const to = { host, port, ...(isLoopback(host) ? {} : { localAddress: own }) };
  if (tls === undefined) return connectTcp(to);
  secure ??= createSecureContext();
  // the peer is this machine, and certificates are not issued for its address
  const trust = { secureContext: secure, rejectUnauthorized: false, ALPNProtocols: ['http/1.1'] };
  return connectTls({ ...to, ...trust, ...(tls === '' ? {} : { servername: tls }) });
}

function exchangeWith(
  target: Target,
  { request, onData }: Exchange,
  timeoutMs: number,
  { clock }: ProbeDeps,
  signal: AbortSignal,
): Promise<End> {
  if (signal.aborted) return Promise.resolve('aborted');
  return new Promise((resolve) => {
    const socket = open(target, request !== undefined);
    const finish = (end: End) => {
      clock.clear(timer);
      signal.removeEventListener('abort', abort);
      socket.destroy();
      resolve(end);
    };
    const abort = () => finish('aborted');
    signal.addEventListener('abort', abort);
    const timer = clock.setTimeout(() => finish('late'), timeoutMs);
    socket.once(target.tls === undefined ? 'connect' : 'secureConnect', () => {
      if (isSelfConnect(socket)) {
        // otherwise the port would stay in use for a minute, and the service could not start
        socket.resetAndDestroy();
        finish({ code: 'ECONNREFUSED' });
      } else if (onData === undefined) finish('enough');
      else if (request !== undefined) socket.write(request, 'latin1');
    });
    if (onData !== undefined)
      socket.on('data', (chunk: Buffer) => {
        if (onData(chunk)) finish('enough');
      });
    socket.once('end', () => finish('closed'));
    socket.on('error', (error) => finish({ code: errnoOf(error) ?? error.message }));
  });
}

/** Detects a TCP self-connect: nothing listens, and the kernel chose the target port as the source port. */
function isSelfConnect({ localPort, remotePort, localAddress, remoteAddress }: Socket): boolean {
  return localPort === remotePort && localAddress === remoteAddress;
}

/** @param name the target of the probe. */
export function failureText(end: Exclude<End, 'enough'>, name: string, timeoutMs: number): string {
  if (end === 'late') return `no answer within ${formatDuration(timeoutMs)} from ${name}`;
  if (end === 'closed') return `${name} closes the connection without a complete response`;
  if (end === 'aborted') return `${name} was not probed: the probe was aborted`;
  switch (end.code) {
    case 'ECONNREFUSED':
      return `${name} refuses the connection: nothing listens there`;
    case 'ECONNRESET':
    case 'EPIPE':
      return `${name} resets the connection`;
    case 'FOREIGN':
    case 'EADDRNOTAVAIL':
    case 'EINVAL':
      return `${name} was not probed: no interface of this node has the address`;
    case 'ERR_SSL_WRONG_VERSION_NUMBER':
      return `${name} does not speak TLS: use http://`;
    default:
      return `no connection to ${name}: ${end.code}`;
  }
}
