/** The record that declares a route of the HTTP API, and the types that follow from it. routes.ts has the table. */
import type * as z from 'zod';
import type { ProblemCode } from './problem.ts';
import type { Role } from './roles.ts';

/**
 * - A role: a bearer token with at least that role. A token that is limited to groups may read everything, but change
 *   only those groups.
 * - `node`: signed by a node. The cluster's object verifies the signature, because it has the keys and nonces.
 * - `public`: no credentials.
 */
type Access = Role | 'node' | 'public';

export type QueryParameter =
  | { readonly type: 'flag' }
  | { readonly type: 'text' }
  | { readonly type: 'integer'; readonly min: number; readonly max: number }
  | { readonly type: 'choice'; readonly values: readonly string[]; readonly error: string };

interface Details {
  /** Only routes with a summary appear in the OpenAPI document. */
  readonly summary?: string;
  /** Any other parameter is rejected, so that a typo is not silently ignored. */
  readonly query?: Readonly<Record<string, QueryParameter>>;
  /** The schema of a JSON body, or `document` for a configuration in YAML or JSON. */
  readonly body?: z.ZodType | 'document';
  /** Default: MAX_BODY_BYTES. */
  readonly maxBodyBytes?: number;
  /** Keys of the body that may contain URLs and secrets. Elsewhere these are rejected, so that none is stored. */
  readonly verbatimKeys?: readonly string[];
  /** The router does not read the body: it is streamed to a Durable Object, which validates it. */
  readonly streamsBody?: true;
  /** Can exceed FREE_CPU_MS (`npm run bench:routes`), so on that plan it runs in an object (worker/offload.ts). */
  readonly offloaded?: true;
  /** Default: 200. */
  readonly status?: 201 | 202;
  /** Absent if the response is not JSON, or belongs to the agents' protocol. */
  readonly response?: z.ZodType;
  /** Replaces `response` in the command line, usually to accept what a newer coordinator adds. */
  readonly clientResponse?: z.ZodType;
  /** With `Accept: text/event-stream` the response is a stream of these. */
  readonly streams?: z.ZodType;
  readonly responseHeaders?: readonly ('etag' | 'location')[];
  /** A write needs `If-Match`; a read accepts `If-None-Match`. */
  readonly conditional?: true;
  /** In addition to the problems that follow from access, path and body. */
  readonly problems?: readonly ProblemCode[];
  /** The handler writes the audit entry, because the cluster may not exist before the request. */
  readonly auditedByHandler?: true;
}

export interface Route extends Details {
  readonly method: 'GET' | 'POST' | 'PUT' | 'DELETE';
  /** `:name` marks a parameter. */
  readonly path: string;
  readonly access: Access;
}

export function route<const Path extends string, const D extends Details>(
  method: Route['method'],
  path: Path,
  access: Access,
  details: D,
) {
  return { method, path, access, ...details };
}

/** The parameter names in a path pattern. */
export type PathParameter<Path> = Path extends `${string}:${infer Rest}`
  ? Rest extends `${infer Name}/${infer Tail}`
    ? Name | PathParameter<Tail>
    : Rest
  : never;

type QueryValue<P> = P extends { type: 'flag' }
  ? boolean
  :
      | (P extends { values: readonly (infer Value)[] } ? Value : P extends { type: 'integer' } ? number : string)
      | undefined;

export type QueryOf<R> = R extends { query: infer Q } ? { readonly [Name in keyof Q]: QueryValue<Q[Name]> } : never;
export type ResponseOf<R> = R extends { response: infer Schema } ? z.output<Schema> : never;

/** True if a cluster's own tokens are valid for the route. Other routes need the administrator's token. */
export const isClusterScoped = ({ path }: Route) => path.includes('/:cluster/');

/** True if the router writes an audit entry: the route changes a cluster. */
export function isAudited(route: Route): boolean {
  const { method, access, auditedByHandler } = route;
  return (
    method !== 'GET' && isClusterScoped(route) && (access === 'operator' || access === 'admin') && !auditedByHandler
  );
}

/** Routes for `admin` take no key: their responses can contain secrets, which a replay would have to store. */
export const takesIdempotencyKey = (route: Route) => isAudited(route) && route.access === 'operator';
