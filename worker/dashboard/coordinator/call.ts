/** Calls of the coordinator's API. */

import { useEffect, useState } from 'preact/hooks';
import { cloudflareErrorText } from '../../../messages/cloudflare-errors.ts';
import type { Problem } from '../../../schemas/api/problem.ts';
import { cloudflareErrorIn } from '../../../schemas/cloudflare-errors.ts';
import { parseJson } from '../../../schemas/json.ts';
import { dropToken, OVERVIEW, tokenOf } from './session.ts';

/** The coordinator refused, or did not answer (`problem` is undefined then). */
export class CallError extends Error {
  readonly problem: Problem | undefined;
  constructor(message: string, problem?: Problem) {
    super(message);
    this.problem = problem;
  }
}

export const errorText = (error: unknown): string => (error instanceof CallError ? error.message : String(error));

interface Call {
  /** Default: POST with a body, else GET. */
  readonly method?: 'GET' | 'POST' | 'PUT' | 'DELETE';
  /** A string is sent as YAML, any other value as JSON. */
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal;
  /** Default: the token of this tab. */
  readonly token?: string;
}

/** After this time the coordinator counts as unreachable. */
const TIMEOUT_MS = 20_000;

/** @param path relative to the cluster's URL: `/status`. @throws {CallError} */
export async function call<T>(cluster: string, path: string, options: Call = {}): Promise<T> {
  const { signal = AbortSignal.timeout(TIMEOUT_MS) } = options;
  const response = await send(cluster, path, { ...options, signal });
  const answer = (await response.json().catch(() => undefined)) as T | undefined;
  if (answer === undefined) throw new CallError('The response is not from the coordinator: is a proxy in between?');
  return answer;
}

/** Like {@link call}, but returns the raw response. */
export async function send(cluster: string, path: string, options: Call): Promise<Response> {
  const { body, method = body === undefined ? 'GET' : 'POST', headers = {}, signal } = options;
  const token = options.token ?? tokenOf(cluster);
  const base = cluster === OVERVIEW ? 'v1' : `v1/clusters/${encodeURIComponent(cluster)}`;
  const url = new URL(`${base}${path}`, document.baseURI);
  const type = typeof body === 'string' ? 'application/yaml' : 'application/json';
  const request: RequestInit = {
    method,
    headers: {
      authorization: `Bearer ${token ?? ''}`,
      ...(body === undefined ? {} : { 'content-type': type }),
      ...headers,
    },
    ...(body === undefined ? {} : { body: typeof body === 'string' ? body : JSON.stringify(body) }),
    ...(signal === undefined ? {} : { signal }),
    // Cloudflare Access authenticates by cookie.
    credentials: 'same-origin',
    // The page's CSP would block a login redirect, which would then appear as an outage.
    redirect: 'manual',
    cache: 'no-store',
  };
  const response = await fetch(url, request).catch((error: unknown) => {
    throw new CallError(`The coordinator does not answer (${error instanceof Error ? error.message : error}).`);
  });
  if (response.ok) return response;
  const text = await response.text().catch(() => '');
  const cloudflare = cloudflareErrorIn({
    status: response.status,
    headers: Object.fromEntries(response.headers),
    body: text,
  });
  if (response.type === 'opaqueredirect' || cloudflare?.cause === 'access')
    throw new CallError('The session of Cloudflare Access or another proxy has expired. Reload the page.');
  if (cloudflare !== undefined)
    throw new CallError(`The coordinator does not answer: ${cloudflareErrorText(cloudflare)}.`);
  const problem = parseJson(text) as Problem | undefined;
  // The token expired or was revoked while the page was open.
  if (response.status === 401 && options.token === undefined && token !== undefined) dropToken(cluster, token);
  throw new CallError(problem?.detail ?? `The coordinator answers ${response.status}.`, problem);
}

interface Answer<T> {
  /** The previous value is kept during a reload. */
  readonly value: T | undefined;
  readonly problem: string | undefined;
}

/**
 * Fetches data that only one page needs.
 * @param path undefined skips the request.
 * @param version the request is repeated whenever this value changes.
 */
export function useResponse<T>(
  cluster: string,
  path: string | undefined,
  version: unknown = 0,
  body?: unknown,
): Answer<T> {
  const [answer, setAnswer] = useState<Answer<T> & { path?: string }>({ value: undefined, problem: undefined });
  const question = JSON.stringify(body);
  useEffect(() => {
    if (path === undefined) return;
    const ended = new AbortController();
    call<T>(cluster, path, question === undefined ? {} : { body: JSON.parse(question) }).then(
      (value) => ended.signal.aborted || setAnswer({ value, problem: undefined, path }),
      (error: unknown) => {
        const problem = errorText(error);
        if (!ended.signal.aborted) setAnswer(({ value }) => ({ value, problem, path }));
      },
    );
    return () => ended.abort();
  }, [cluster, path, question, version]);
  // Do not return the answer for a previous path.
  return answer.path === path ? answer : { value: undefined, problem: undefined };
}
