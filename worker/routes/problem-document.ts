/** Renders every problem document. Whatever a refusal quotes from the request, it is small and has no secrets. */
import { PROBLEMS, type Problem, type ProblemError } from '../../schemas/api/api.ts';
import { MAX_DETAIL_LENGTH } from '../../schemas/limits.ts';
import { singleLine } from '../../schemas/text.ts';
import type { RequestContext } from './context.ts';
import type { ProblemException } from './problem.ts';
import { redacted } from './secrets.ts';

const MAX_PATH_LENGTH = 300;
/** Room for the hundred errors that an invalid document can have, at their usual length. */
const MAX_ERRORS_BYTES = 24 * 1024;

export function problemResponse(c: RequestContext, { refused, headers }: ProblemException): Response {
  const { code, detail, errors, unknownPath, unknownName } = refused;
  const { status, title } = PROBLEMS[code];
  const body: Problem = {
    type: `urn:holdfast:problem:${code}`,
    title,
    status,
    code,
    detail: shownText(c, detail),
    errors: errors && shownErrors(c, errors),
    unknownPath: unknownPath && shownText(c, unknownPath, MAX_PATH_LENGTH),
    unknownName: unknownName && shownText(c, unknownName, MAX_PATH_LENGTH),
  };
  return new Response(`${JSON.stringify(body)}\n`, {
    status,
    headers: {
      'content-type': 'application/problem+json',
      ...(code === 'too-many-requests' ? { 'retry-after': '1' } : {}),
      ...(code === 'unauthorized' ? { 'www-authenticate': 'Bearer' } : {}),
      ...headers,
    },
  });
}

/** One line of limited length, without secrets. */
export function shownText(c: RequestContext, text: string, length = MAX_DETAIL_LENGTH): string {
  // redacts beyond the limit, so that a secret is recognised before it is cut
  const safe = redacted(c, text.slice(0, 2 * length));
  return singleLine(safe.length > length ? `${safe.slice(0, length - 1)}…` : safe);
}

function shownErrors(c: RequestContext, errors: readonly ProblemError[]): ProblemError[] {
  const shown: ProblemError[] = [];
  let bytes = 0;
  for (const { path, detail, suggestion, ...rest } of errors) {
    // a suggestion is meant to be applied, so it is either exact or absent
    const isExact = suggestion !== undefined && suggestion === redacted(c, suggestion.slice(0, MAX_DETAIL_LENGTH));
    const error = {
      path: shownText(c, path, MAX_PATH_LENGTH),
      detail: shownText(c, detail),
      ...rest,
      ...(isExact && { suggestion }),
    };
    bytes += new TextEncoder().encode(JSON.stringify(error)).byteLength;
    if (bytes > MAX_ERRORS_BYTES) break;
    shown.push(error);
  }
  return shown;
}
