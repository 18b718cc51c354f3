/** Parses query parameters as their route declares them. */
import type { QueryParameter, Route } from '../../schemas/api/route.ts';
import type { RequestContext } from './context.ts';
import { invalidValue, ProblemException, unknownNameError } from './problem.ts';
import { switchOf } from './text-values.ts';

export function rejectUnknownParameters(c: RequestContext, { query = {} }: Route): void {
  const unknownName = Object.keys(c.req.query()).find((name) => !Object.hasOwn(query, name));
  if (unknownName === undefined) return;
  const error = unknownNameError(unknownName, Object.keys(query), 'query parameter', 'this route takes none');
  throw new ProblemException({ code: 'invalid-value', detail: error.detail, errors: [error], unknownName });
}

/** Each value is validated when the handler reads it, so the handler decides which of several errors comes first. */
export function queryOf(c: RequestContext, { query = {} }: Route): object {
  const values = {};
  for (const [name, parameter] of Object.entries(query))
    Object.defineProperty(values, name, { get: () => parse(name, parameter, c.req.query(name)) });
  return values;
}

function parse(name: string, parameter: QueryParameter, raw: string | undefined) {
  if (raw === undefined) return parameter.type === 'flag' ? false : undefined;
  const text = raw.trim();
  switch (parameter.type) {
    case 'text':
      return raw;
    case 'choice':
      if (parameter.values.includes(raw)) return raw;
      throw invalidValue(name, parameter.error);
    case 'flag': {
      const on = text === '' || switchOf(text);
      if (on !== undefined) return on;
      throw invalidValue(name, `${name} must be 1 or 0, not “${text}”`);
    }
    case 'integer': {
      const { min, max } = parameter;
      if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
      throw invalidValue(name, `${name} must be a whole number from ${min} to ${max}, not “${text}”`);
    }
    default:
      return parameter satisfies never;
  }
}
