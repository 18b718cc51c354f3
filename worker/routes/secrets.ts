/** Keeps secrets that were sent in the wrong place out of the audit log, events, logs and responses. */
import type { Route } from '../../schemas/api/route.ts';
import { redactSecrets } from '../../schemas/secrets.ts';
import { sha256Hex } from '../../schemas/wire/session.ts';
import { isSameHash } from '../cluster/index.ts';
import { bearerToken } from './authorise.ts';
import type { RequestContext } from './context.ts';
import { invalidValue } from './problem.ts';

/** Limits the CPU time for one text. A reason cannot have this many long words. */
const MAX_HASHED_WORDS = 32;
/** The audit log stores these. */
const STORED_HEADERS = ['If-Match', 'Idempotency-Key'];
/** A URL as a path segment, query value or JSON string. Any webhook's URL may be a credential. */
const URL_AS_VALUE = /[/?&="]https?:\//i;

export function redacted(c: RequestContext, text: string): string {
  let hashed = 0;
  const isAdministrators = (word: string) =>
    hashed++ < MAX_HASHED_WORDS && isSameHash(sha256Hex(word), c.env.ADMIN_TOKEN_SHA256 ?? '');
  return redactSecrets(text, isAdministrators, bearerToken(c));
}

/** @throws {ProblemException} `invalid-value` */
export function rejectSecretsInHead(c: RequestContext): void {
  // not `urlOf`: a health check with an invalid Host header succeeds
  const [, pathname = '', search = ''] = /^\w+:\/\/[^/]*([^?]*)(.*)$/s.exec(c.req.url) ?? [];
  reject(c, 'path', percentDecoded(pathname));
  // pages ignore their query, to which a link may add its referrer
  if (c.req.path.startsWith('/v1/')) reject(c, 'query', percentDecoded(search));
  for (const name of STORED_HEADERS) reject(c, name, c.req.header(name) ?? '');
}

/**
 * Redacts the reason instead of rejecting it, so that a pause in an emergency does not fail.
 * @throws {ProblemException} `invalid-value` for a secret under another key.
 */
export function withoutSecrets(c: RequestContext, { verbatimKeys = [] }: Route, body: unknown): unknown {
  if (typeof body !== 'object' || body === null) return body;
  const checked = Object.entries(body).filter(([key]) => key !== 'reason' && !verbatimKeys.includes(key));
  reject(c, 'body', JSON.stringify(checked));
  return 'reason' in body && typeof body.reason === 'string' ? { ...body, reason: redacted(c, body.reason) } : body;
}

/** Never fails on invalid encoding. It is correct only for ASCII, in which all secrets are written. */
const percentDecoded = (text: string) =>
  text.replaceAll(/%([0-9a-f]{2})/gi, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));

function reject(c: RequestContext, place: string, text: string): void {
  if (URL_AS_VALUE.test(text) || redacted(c, text) !== text)
    throw invalidValue(
      place,
      `${place}: contains a token, secret or URL where a name or id belongs; it was not stored`,
    );
}
