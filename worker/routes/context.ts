import type { Context, Hono } from 'hono';
import type * as z from 'zod';
import type { AccessToken } from '../../schemas/api/access.ts';
import type { PathParameter, QueryOf, ResponseOf, Route } from '../../schemas/api/route.ts';
import type { RouteId, Routes } from '../../schemas/api/routes.ts';
import { planNamed } from '../../schemas/cloudflare.ts';
import { nameSchema } from '../../schemas/names.ts';
import type { Cluster, Result } from '../cluster/index.ts';
import type { Env } from '../env.ts';
import { isRegistered } from '../registry/index.ts';
import { invalidValue, problem, unwrap } from './problem.ts';

/** The token of a request. */
export interface Caller extends Pick<AccessToken, 'id' | 'name' | 'role' | 'groups'> {
  /** Null if the token does not expire. */
  readonly expiresAt: string | null;
}

export type Bindings = {
  Bindings: Env;
  Variables: {
    body?: Promise<Uint8Array<ArrayBuffer>>;
    reason?: string;
    caller?: Caller;
    headers?: Readonly<Record<string, string>>;
  };
};
export type App = Hono<Bindings>;
export type RequestContext = Context<Bindings>;

/** A request, parsed as its route declares. */
interface Input<R extends Route> {
  readonly params: Readonly<Record<PathParameter<R['path']>, string>>;
  readonly query: QueryOf<R>;
  readonly body: R extends { streamsBody: true } ? never : R['body'] extends z.ZodType<infer Body> ? Body : never;
}

/** Returns the route's JSON response as a value, or a Response for anything else. */
type Handler<R extends Route> = (c: RequestContext, input: Input<R>) => Promise<ResponseOf<R> | Response>;
export type Handlers = { readonly [Id in RouteId]?: Handler<Routes[Id]> };

export const DONE = { done: true } as const;
/** The response to a change that has no result. */
export const doneAfter = (change: Promise<unknown>) => change.then(() => DONE);

/** A stub stays broken once its instance has ended, so a call after a restore or deletion needs a new one. */
export const clusterStub = ({ env }: RequestContext, name: string) => env.CLUSTER.getByName(name);
export const webhooksStub = ({ env }: RequestContext, name: string) => env.WEBHOOKS.getByName(name);

export const clusterOf = async (c: RequestContext) => clusterStub(c, await registeredName(c));
export const webhooksOf = async (c: RequestContext) => webhooksStub(c, await registeredName(c));

/** Calls the object of the cluster in the path. @throws {ProblemException} if the object rejects the call. */
export async function callCluster<T>(
  c: RequestContext,
  call: (cluster: DurableObjectStub<Cluster>) => Promise<Result<T>>,
): Promise<T> {
  return unwrap(await call(await clusterOf(c)));
}

/** Addressing an object creates it, and a caller can send any name: so the registry is checked first. */
export async function registeredName(c: RequestContext): Promise<string> {
  const name = nameIn(c, 'cluster');
  if (!(await isRegistered(c.env, name))) throw problem('cluster-unknown', `there is no cluster ${name}`);
  return name;
}

/** @throws {ProblemException} if the path parameter is not a valid name. */
export function nameIn(c: RequestContext, parameter: 'cluster' | 'group' | 'node'): string {
  const text = c.req.param(parameter);
  const name = nameSchema.safeParse(text);
  if (name.success) return name.data;
  throw problem(`${parameter}-unknown`, `${text} cannot be the name of a ${parameter}`);
}

/** workerd builds the URL from the Host header without validating it. @throws {ProblemException} */
export function urlOf(c: RequestContext): URL {
  const url = URL.parse(c.req.url);
  if (url !== null) return url;
  throw invalidValue('Host', 'Host: must be HOST or HOST:PORT, with an IPv6 address in brackets and without a zone');
}

/** The origin that the client used. A proxy that terminates TLS reports the scheme in a header. */
export function originOf(c: RequestContext): string {
  const url = urlOf(c);
  if (c.req.header('x-forwarded-proto') === 'https') url.protocol = 'https:';
  return url.origin;
}

/** Only wrangler.toml binds the usage ledger. */
export const isOnCloudflare = ({ env }: RequestContext) => env.USAGE !== undefined;

/** True on Cloudflare, unless the paid plan is configured. */
export const isFreePlan = (c: RequestContext) => isOnCloudflare(c) && planNamed(c.env.CLOUDFLARE_PLAN ?? '') !== 'paid';
