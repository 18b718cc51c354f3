/** Query parameters and details that several records of routes.ts share. */
import * as z from 'zod';
import * as api from './api.ts';
import { COPIED_PARTS } from './copy.ts';
import { UNABLE_RISK } from './warnings.ts';

export const flag = { type: 'flag' } as const;
export const text = { type: 'text' } as const;
export const integer = (min: number, max = Number.MAX_SAFE_INTEGER) => ({ type: 'integer', min, max }) as const;
/** Seconds of a long poll. The coordinator responds after LONG_POLL_MS at the latest. */
export const wait = integer(0, 86_400);
export const part = { type: 'choice', values: COPIED_PARTS, error: `part: one of ${COPIED_PARTS.join(', ')}` } as const;
export const acceptRisk = {
  type: 'choice',
  values: [UNABLE_RISK],
  error: `the only risk here is ${UNABLE_RISK}`,
} as const;

/** No body, or an empty JSON object. */
export const empty = z.strictObject({});
/** An action that completes at once. */
export const done = { body: empty, response: api.doneSchema, problems: ['not-possible'] } as const;
/** An action that starts an operation. */
export const operation = {
  ...done,
  status: 202,
  response: api.operationSchema,
  responseHeaders: ['location'],
} as const;
