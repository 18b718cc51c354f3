/** Receives request bodies within limits of size and rate. The runtime has a timeout only for headers. */

import type * as z from 'zod';
import { parseJson } from '../../schemas/json.ts';
import { MIN_UPLOAD_RATE } from '../../schemas/limits.ts';
import { realTime, type Time } from './clock.ts';
import { done, mapResult, type Result, refuse } from './result.ts';

export const tooLarge = (limit: number) => refuse('body-too-large', `at most ${limit} bytes`);

interface Limits {
  readonly maxBytes: number;
  /** For the whole body. Default: none. */
  readonly maxMs?: number;
  /** Required in a cluster's object (unclamped-time.ts). */
  readonly time?: Time | undefined;
}

/** Passes each chunk to `take`, and cancels a body that is too large or too slow. */
export async function receive(
  body: ReadableStream,
  { maxBytes, maxMs = Number.POSITIVE_INFINITY, time = realTime }: Limits,
  take: (chunk: Uint8Array) => void,
): Promise<Result<null>> {
  const until = time.elapsed() + maxMs;
  const reader = body.getReader({ mode: 'byob' });
  try {
    for (let length = 0; ;) {
      const chunk = await nextChunk(reader, time, until);
      if (!chunk.ok) return chunk;
      if (chunk.value.byteLength === 0) return done(null);
      length += chunk.value.byteLength;
      if (length > maxBytes) return tooLarge(maxBytes);
      take(chunk.value);
    }
  } finally {
    // fails if the client has disconnected
    await reader.cancel().catch(() => undefined);
  }
}

/** Empty at the end of the body. The runtime joins small pieces, so a trickle costs no CPU time here. */
async function nextChunk(reader: ReadableStreamBYOBReader, time: Time, until: number): Promise<Result<Uint8Array>> {
  const { bytes, perMs } = MIN_UPLOAD_RATE;
  const { promise, resolve } = Promise.withResolvers<Result<Uint8Array>>();
  const stalled = `less than ${bytes} bytes of the body arrived in ${perMs / 1_000} s, and nothing was changed: check the connection and content-length`;
  const cancel = time.after(Math.min(perMs, until - time.elapsed()), () => resolve(refuse('request-timeout', stalled)));
  reader.readAtLeast(bytes, new Uint8Array(2 * bytes)).then(
    ({ value = new Uint8Array() }) => resolve(done(value)),
    () => resolve(refuse('malformed-body', 'the body is incomplete, or its chunked encoding is invalid')),
  );
  return await promise.finally(cancel);
}

/** Receives a backup or a copy. The value is undefined if the body is not JSON. */
export async function receiveJson(body: ReadableStream, limits: Limits): Promise<Result<unknown>> {
  const decoder = new TextDecoder();
  let text = '';
  const received = await receive(body, limits, (chunk) => {
    text += decoder.decode(chunk, { stream: true });
  });
  return mapResult(received, () => parseJson(text));
}

/** For `safeParse` of a large body, which could have millions of issues. */
export const FIRST_ISSUE_ONLY: z.core.ParseContextInternal<z.core.$ZodIssue> = { abortEarly: true };
