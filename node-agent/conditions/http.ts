/**
 * HTTP requests over a plain socket, which takes half the processor time of node:http. What it has to understand is little: the status, where the body
 * begins and ends, and whether a text is in it.
 */

import { isIP } from 'node:net';
import { formatDuration } from '../../schemas/duration.ts';
import type { Condition } from '../../schemas/resources/index.ts';
import { conditionText } from '../../schemas/resources/index.ts';
import { bad, type Looker, type LookSurroundings, WELL } from './look.ts';
import { type End, talk, whyNot } from './tcp.ts';

type Http = Extract<Condition, { kind: 'http' }>;

/** Of an answer, with its headers; what follows is not read. */
const MAX_HEAD_BYTES = 32 * 1024;
const MAX_BODY_BYTES = 64 * 1024;

export function askHttp(condition: Http, around: LookSurroundings): Looker {
  const { url: text, host, status, contains, timeoutMs } = condition;
  const url = new URL(text);
  const name = conditionText(condition);
  const isSafe = url.protocol === 'https:';
  const asked = host ?? url.host;
  const target = {
    address: url.hostname.replace(/^\[(.*)\]$/, '$1'),
    port: Number(url.port || (isSafe ? 443 : 80)),
    ...(isSafe ? { tls: serverName(asked) } : {}),
  };
  const request = [
    `GET ${url.pathname}${url.search} HTTP/1.1`,
    `Host: ${asked}`,
    'User-Agent: holdfast-check',
    'Accept: */*',
    'Accept-Encoding: identity',
    'Connection: close',
    '',
    '',
  ].join('\r\n');
  return async (signal) => {
    let answer = new Answer(contains);
    const begin = () => {
      answer = new Answer(contains);
      return { request, heard: (chunk: Buffer) => answer.add(chunk) };
    };
    const end = await talk(target, begin, timeoutMs, around, signal);
    const isWhole = end === 'enough' || (isOver(end) && answer.endsWithConnection);
    const { code } = answer;
    if (code === 'tls') return bad(`${name} speaks TLS: ask it by https://`);
    if (code === 'other') return bad(`${name} answers with something else than HTTP`);
    if (end === 'late' && code !== undefined)
      return bad(`no end of the answer within ${formatDuration(timeoutMs)} from ${name}`);
    if (!isWhole || code === undefined) {
      // so HAProxy and OpenSSL refuse who does not begin with TLS
      const remedy = !isSafe && isOver(end) && answer.isEmpty ? ' (if the port speaks TLS, ask it by https://)' : '';
      return bad(`${whyNot(end === 'enough' ? 'closed' : end, name, timeoutMs)}${remedy}`);
    }
    if (!status.some(([first, last]) => code >= first && code <= last))
      return bad(
        `${name} answers ${code}, expected ${status.map(rangeText).join(', ')}${remedyFor(condition, answer)}`,
      );
    if (answer.isFound) return WELL;
    const remedy = code >= 300 ? remedyFor(condition, answer) : '';
    return bad(`the answer of ${name} does not contain “${contains}”${remedy}`);
  };
}

/** What to do about an answer by which the server works, but the question is wrong. In brackets: a number of times may follow. */
function remedyFor({ host }: Http, { code, leadsToTls, wantsTls }: Answer): string {
  if (wantsTls) return ' (the port speaks TLS: ask it by https://)';
  if (code === 401) return ' (it wants a password: ask a path that needs none, or set `status: 401`)';
  if (code === 403) return ' (it refuses who asks: allow this machine the path, or ask another one)';
  if (host === undefined && (code === 400 || code === 404 || code === 421))
    return ' (if it knows the site by name only, set `host`)';
  if (code !== 304 && typeof code === 'number' && code >= 300 && code < 400)
    return ` (a redirect, which is not followed: ask ${leadsToTls ? 'by https://' : 'the path that it leads to'})`;
  return '';
}

/** Scripts behind inetd answer without reading the request; the kernel then ends the connection with a reset, after all that they have said. */
function isOver(end: End): boolean {
  return end === 'closed' || (typeof end === 'object' && (end.code === 'ECONNRESET' || end.code === 'EPIPE'));
}

const rangeText = ([first, last]: readonly [number, number]) => (first === last ? `${first}` : `${first}-${last}`);

/** TLS knows no addresses, and no ports. */
function serverName(host: string): string {
  const name = host.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1');
  return isIP(name) === 0 ? name : '';
}

/** How nginx, Apache and programs in Go say it, with status 400. */
const ASKED_PLAINLY = /HTTP request (?:was )?(?:sent )?to (?:an )?HTTPS|plain HTTP to an SSL-enabled/;

class Answer {
  /** `other`: what came is not HTTP. `tls`: it is the refusal of a server that expects TLS. */
  code: number | 'tls' | 'other' | undefined;
  /** It is a redirect to https://. */
  leadsToTls = false;
  isFound: boolean;
  readonly #text: Buffer | undefined;
  #received: Buffer = Buffer.alloc(0);
  /** Where the body begins. */
  #body: number | undefined;
  #length: number | 'chunked' | undefined;

  constructor(contains: string | undefined) {
    this.#text = contains === undefined ? undefined : Buffer.from(contains);
    this.isFound = contains === undefined;
  }

  /** It says neither its length nor that it comes in chunks. */
  get endsWithConnection(): boolean {
    return this.#body !== undefined && this.#length === undefined;
  }

  get isEmpty(): boolean {
    return this.#received.length === 0;
  }

  get wantsTls(): boolean {
    return this.code === 400 && ASKED_PLAINLY.test(this.#received.toString('latin1', this.#body));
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

  /** @returns whether the head is whole. */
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
    // an interim answer, such as 103: the real one follows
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

/** Where the head ends, and what follows it begins. Many a script ends its lines with a line feed alone, or some of them. */
function blankLineIn(received: Buffer): { readonly end: number; readonly next: number } {
  const usual = received.indexOf('\n\r\n');
  const bare = (usual === -1 ? received : received.subarray(0, usual)).indexOf('\n\n');
  return bare === -1 ? { end: usual, next: usual + 3 } : { end: bare, next: bare + 2 };
}

/** The content of a body that comes in chunks, as far as it is there. */
function unchunked(body: Buffer): { readonly isWhole: boolean; readonly content: Buffer } {
  const parts: Buffer[] = [];
  for (let at = 0; ; ) {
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
