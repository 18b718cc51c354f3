/** Checks the bearer token, its role and its groups. */
import { ADMINISTRATOR_NAME } from '../../schemas/api/access.ts';
import { type Role, roleReaches } from '../../schemas/api/roles.ts';
import { isClusterScoped, type Route } from '../../schemas/api/route.ts';
import { sha256Hex } from '../../schemas/wire/session.ts';
import { isSameHash, readSecret } from '../cluster/index.ts';
import { registryOf } from '../registry/index.ts';
import { type Caller, clusterOf, nameIn, type RequestContext } from './context.ts';
import { problem, unwrap } from './problem.ts';

const SHA256_HEX = /^[0-9a-f]{64}$/;

/** The token from `holdfast serve`, or the secret on Cloudflare. It has every role in every cluster, and no expiry. */
export const ADMINISTRATOR: Caller = {
  id: ADMINISTRATOR_NAME,
  name: ADMINISTRATOR_NAME,
  role: 'admin',
  groups: null,
  expiresAt: null,
};

/** @throws {ProblemException} `forbidden`, unless the token has the role for the route and may change its group. */
export function permit(c: RequestContext, { path }: Route, required: Role, caller: Caller): void {
  const { name, role, groups } = caller;
  if (!roleReaches(role, required))
    throw problem('forbidden', `the token ${name} has the role ${role}; this needs ${required}`);
  // only the handler can find the group of an operation, so it checks that itself
  if (groups === null || required === 'viewer' || path.includes('/:operation/')) return;
  permitGroup(caller, path.includes('/:group/') ? nameIn(c, 'group') : null);
}

/** Throws `forbidden` unless the token may change the group. @param group null for a request that has no group. */
export function permitGroup({ name, groups }: Caller, group: string | null): void {
  if (groups === null || (group !== null && groups.includes(group))) return;
  throw problem('forbidden', `the token ${name} may act on ${groups.join(', ')} only`);
}

export const bearerToken = (c: RequestContext) => /^Bearer +(\S+)$/i.exec(c.req.header('authorization') ?? '')?.[1];

/** The id of the request's token, if that can be revoked or expire. */
export const revocableId = ({ var: { caller } }: RequestContext) => (caller === ADMINISTRATOR ? undefined : caller?.id);

/** Call it after waiting for the client. @throws {ProblemException} if the token is no longer valid. */
export async function reauthenticate(c: RequestContext): Promise<void> {
  if (revocableId(c) !== undefined) await holderOf(c, bearerToken(c) ?? '', true);
}

/** @throws {ProblemException} `unauthorized` without a valid bearer token. */
export async function authenticate(c: RequestContext, route: Route): Promise<Caller> {
  const token = bearerToken(c);
  if (token === undefined) throw problem('unauthorized', 'send a token: authorization: Bearer TOKEN');
  const isOverview = !isClusterScoped(route) && route.access === 'viewer';
  const presented = isOverview ? readSecret('hfa1', token) : null;
  if (presented === null) return await holderOf(c, token, isClusterScoped(route));
  const holder = await registryOf(c.env).holderOf(presented);
  if (holder !== null) return holder;
  throw problem(
    'unauthorized',
    'the token is for one cluster, revoked or expired; this needs the administrator’s token, or one from `holdfast token create NAME --overview`',
  );
}

/** @param isScoped the cluster's own tokens are accepted. @throws {ProblemException} if the token is invalid. */
export async function holderOf(c: RequestContext, token: string, isScoped: boolean): Promise<Caller> {
  const administrator = c.env.ADMIN_TOKEN_SHA256 ?? '';
  if (!SHA256_HEX.test(administrator)) {
    throw problem(
      'internal',
      'no administrator is configured: the secret ADMIN_TOKEN_SHA256 is missing or malformed; run `npm run deploy -- --rotate-token`',
    );
  }
  if (isSameHash(sha256Hex(token), administrator)) return ADMINISTRATOR;
  const presented = readSecret('hfa1', token);
  if (presented === null) throw problem('unauthorized', 'the token is not valid');
  if (!isScoped)
    throw problem(
      'unauthorized',
      'a cluster’s token is valid only for that cluster; this needs the administrator’s token',
    );
  // without a token for it, a caller must not learn whether the cluster exists
  const cluster = await clusterOf(c).catch(() => null);
  const holder = cluster === null ? null : unwrap(await cluster.people.holderOf(presented));
  if (holder === null) throw problem('unauthorized', 'the token is unknown in this cluster, revoked or expired');
  return holder;
}
