/** Every error of the API is a problem document (RFC 9457). */
import type { ProblemCode, ProblemError } from '../../schemas/api/api.ts';
import { nearest } from '../../schemas/spelling.ts';
import type { Refused, Result } from '../cluster/index.ts';

/** Ends a request with a problem document; thrown by handlers, rendered in problem-document.ts. */
export class ProblemException extends Error {
  override name = 'ProblemException';
  readonly refused: Refused;
  readonly headers: Readonly<Record<string, string>>;

  constructor(refused: Refused, headers: Readonly<Record<string, string>> = {}) {
    super(refused.detail);
    this.refused = refused;
    this.headers = headers;
  }
}

export function problem(code: ProblemCode, detail: string, headers?: Readonly<Record<string, string>>) {
  return new ProblemException({ code, detail }, headers);
}

/** @param path the parameter, header or body key that has the value. */
export function invalidValue(path: string, detail: string): ProblemException {
  return new ProblemException({ code: 'invalid-value', detail, errors: [{ path, detail }] });
}

/** The error for an unknown key or parameter. @param known the valid names. @param none shown if there are none. */
export function unknownNameError(name: string, known: readonly string[], what: string, none: string): ProblemError {
  const suggestion = nearest(name, known);
  const meant = suggestion === undefined ? '' : `; did you mean ${suggestion}?`;
  const detail = `unknown ${what} ${name}${meant}${known.length === 0 ? `; ${none}` : ` (known: ${known.join(', ')})`}`;
  return { path: name, detail, ...(suggestion === undefined ? {} : { suggestion }) };
}

/** @returns the value of a result. @throws {ProblemException} its refusal. */
export function unwrap<T>(result: Result<T>, headers?: Readonly<Record<string, string>>): T {
  if (result.ok) return result.value;
  throw new ProblemException(result.problem, headers);
}
