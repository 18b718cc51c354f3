/**
 * HTTP probes over a plain socket, which takes half the CPU time of node:http. The parser needs only the status, the
 * bounds of the body, and whether the body contains a text.
 */

import { isIP } from 'node:net';
import { formatDuration } from '../../schemas/duration.ts';
import type { Condition } from '../../schemas/resources/index.ts';
import { conditionText } from '../../schemas/resources/index.ts';
import { fail, PASSED, type ProbeDeps, type Prober } from './probe.ts';
import { type End, exchange, failureText } from './tcp.ts';

type Http = Extract<Condition, { kind: 'http' }>;

/** Limits of a response; the rest is not read. */
const MAX_HEAD_BYTES = 32 * 1024;
const MAX_BODY_BYTES = 64 * 1024;

export function httpProber(condition: Http, deps: ProbeDeps): Prober {
  const { url: text, host, status, contains, timeoutMs } = condition;
  const url = new URL(text);
  const name = conditionText(condition);
  const isTls = url.protocol === 'https:';
  const hostHeader = host ?? url.host;
  const target = {
    address: url.hostname.replace(/^\[(.*)\]$/, '$1'),
    port: Number(url.port || (isTls ? 443 : 80)),
    ...(isTls ? { tls: serverName(hostHeader) } : {}),
  };
  const request = [
    `GET ${url.pathname}${url.search} HTTP/1.1`,
    `Host: ${hostHeader}`,
    'User-Agent: holdfast-check',
    'Accept: */*',
    'Accept-Encoding: identity',
    'Connection: close',
    '',
    '',
  ].join('\r\n');
  return async (signal) => {
    let response = new ResponseParser(contains);
    const begin = () => {
      response = new ResponseParser(contains);
      return { request, onData: (chunk: Buffer) => response.add(chunk) };
    };
    const end = await exchange(target, begin, timeoutMs, deps, signal);
    const isWhole = end === 'enough' || (isClosedByPeer(end) && response.endsWithConnection);
    const { code } = response;
    if (code === 'tls') return fail(`${name} speaks TLS: use https://`);
    if (code === 'other') return fail(`${name} does not speak HTTP`);
    if (end === 'late' && code !== undefined)
      return fail(`no complete response within ${formatDuration(timeoutMs)} from ${name}`);
    if (!isWhole || code === undefined) {
      // this is how HAProxy and OpenSSL reject a client that does not start with TLS
      const remedy = !isTls && isClosedByPeer(end) && response.isEmpty ? ' (if the port speaks TLS, use https://)' : '';
      return fail(`${failureText(end === 'enough' ? 'closed' : end, name, timeoutMs)}${remedy}`);
    }
    if (!status.some(([first, last]) => code >= first && code <= last))
      return fail(
        `${name} answers ${code}, expected ${status.map(rangeText).join(', ')}${remedyFor(condition, response)}`,
      );
    if (response.isFound) return PASSED;
    const remedy = code >= 300 ? remedyFor(condition, response) : '';
    return fail(`the response from ${name} does not contain “${contains}”${remedy}`);
  };
}

/** A hint for a working server and a misconfigured probe. In parentheses, because a failure count may follow. */
function remedyFor({ host }: Http, { code, leadsToTls, wantsTls }: ResponseParser): string {
  if (wantsTls) return ' (the port speaks TLS: use https://)';
  if (code === 401) return ' (authentication required: use a path that needs none, or set `status: 401`)';
  if (code === 403) return ' (access denied: allow this machine to request the path, or use another path)';
  if (host === undefined && (code === 400 || code === 404 || code === 421))
    return ' (for a name-based virtual host, set `host`)';
  if (code !== 304 && typeof code === 'number' && code >= 300 && code < 400)
    return ` (redirects are not followed: use ${leadsToTls ? 'https://' : 'the target path'})`;
  return '';
}

/** Scripts behind inetd respond without reading the request, so the kernel sends a reset after their output. */
function isClosedByPeer(end: End): boolean {
  return end === 'closed' || (typeof end === 'object' && (end.code === 'ECONNRESET' || end.code === 'EPIPE'));
}

const rangeText = ([first, last]: readonly [number, number]) => (first === last ? `${first}` : `${first}-${last}`);

/** SNI allows neither addresses nor ports. */
function serverName(host: string): string {
  const name = host.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1');
  return isIP(name) === 0 ? name : '';
}

/** The body of the 400 with which nginx, Apache and Go servers reject plain HTTP on a TLS port. */
const PLAIN_HTTP_ON_TLS = /HTTP request (?:was )?(?:sent )?to (?:an )?HTTPS|plain HTTP to an SSL-enabled/;

class ResponseParser {
  /** `other`: the response is not HTTP. `tls`: it is an alert from a server that expects TLS. */
  code: number | 'tls' | 'other' | undefined;
  /** True for a redirect to https://. */
  leadsToTls = false;
  isFound: boolean;
  readonly #text: Buffer | undefined;
  #received: Buffer = Buffer.alloc(0);
  /** The offset of the body. */
  #body: number | undefined;
  #length: number | 'chunked' | undefined;

  constructor(contains: string | undefined) {
    this.#text = contains === undefined ? undefined : Buffer.from(contains);
    this.isFound = contains === undefined;
  }

  /** True if the response has neither a content length nor chunked encoding. */
  get endsWithConnection(): boolean {
    return this.#body !== undefined && this.#length === undefined;
  }

  get isEmpty(): boolean {
    return this.#received.length === 0;
  }

  get wantsTls(): boolean {
    return this.code === 400 && PLAIN_HTTP_ON_TLS.test(this.#received.toString('latin1', this.#body));
  }

  /** @returns whether nothing more has to be read. */
  add(chunk: Buffer): boolean {
    this.#received = this.#received.length === 0 ? chunk : Buffer.concat([this.#received, chunk]);
    if (this.#body === undefined && !this.#readHead()) return this.code !== undefined;
    const body = this.#received.subarray(this.#body);
    const { isWhole, content } = this.#length === 'chunked' ? unchunked(body) : this.#plain(body);
    this.isFound ||= this.#text !== undefined && content.subarray(0, MAX_BODY_BYTES).includes(this.#text);
    return isWhole || content.length >= MAX_BODY_BYTES;
  }

  #plain(body: Buffer) {
    const length = typeof this.#length === 'number' ? this.#length : Number.POSITIVE_INFINITY;
    return { isWhole: body.length >= length, content: length < body.length ? body.subarray(0, length) : body };
  }

  /** @returns whether the headers are complete. */
  #readHead(): boolean {
    const { end, next } = blankLineIn(this.#received);
    const head = this.#received.toString('latin1', 0, end === -1 ? 16 : end);
    const [, code] = /^HTTP\/1\.[01] ([1-5]\d\d)(?:[ \r\n]|$)/.exec(head) ?? [];
    if (
      (code === undefined && end !== -1) ||
      !'HTTP/1.'.startsWith(head.slice(0, 7)) ||
      (this.#received.length > MAX_HEAD_BYTES && end === -1)
    ) {
      // an alert, RFC 8446 6
      this.code = head.startsWith('\x15\x03') ? 'tls' : 'other';
      return false;
    }
    if (end === -1) return false;
    // an interim response, such as 103: the final one follows
    if (code?.startsWith('1') === true && code !== '101') {
      this.#received = this.#received.subarray(next);
      return this.#received.length > 0 && this.#readHead();
    }
    this.code = Number(code);
    this.leadsToTls = this.code >= 300 && /\nlocation:[ \t]*https:/i.test(head);
    this.#body = next;
    const length = /\ncontent-length:[ \t]*(\d+)/i.exec(head)?.[1];
    if (/\ntransfer-encoding:[^\r\n]*chunked/i.test(head)) this.#length = 'chunked';
    else if (this.code === 204 || this.code === 304 || this.code === 101) this.#length = 0;
    else if (length !== undefined) this.#length = Number(length);
    return true;
  }
}

/** Finds the end of the headers and the start of the body. Many scripts end some or all lines with a bare LF. */
function blankLineIn(received: Buffer): { readonly end: number; readonly next: number } {
  const usual = received.indexOf('\n\r\n');
  const bare = (usual === -1 ? received : received.subarray(0, usual)).indexOf('\n\n');
  return bare === -1 ? { end: usual, next: usual + 3 } : { end: bare, next: bare + 2 };
}

/** Decodes as much of a chunked body as has arrived. */
function unchunked(body: Buffer): { readonly isWhole: boolean; readonly content: Buffer } {
  const parts: Buffer[] = [];
  for (let at = 0; ;) {
    const lineEnd = body.indexOf('\r\n', at);
    const size =
      lineEnd === -1 ? Number.NaN : Number.parseInt(body.toString('latin1', at, Math.min(lineEnd, at + 16)), 16);
    if (!(size > 0))
      return {
        isWhole: size === 0,
        content: parts.length === 1 && parts[0] !== undefined ? parts[0] : Buffer.concat(parts),
      };
    parts.push(body.subarray(lineEnd + 2, lineEnd + 2 + size));
    at = lineEnd + 2 + size + 2;
  }
}
