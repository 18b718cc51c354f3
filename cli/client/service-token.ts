/** Reads a service token of Cloudflare Access from the environment. */
import { type ServiceTokens, serviceTokenSchema } from '../../node-agent/link/index.ts';
import { pinIn } from '../../schemas/wire/pin.ts';
import { CliError, EXIT } from '../exit.ts';
import type { Io } from '../io.ts';
import { variable } from '../machine/environment.ts';
import { isLoopback } from '../machine/own-addresses.ts';

/** The names of Access's headers, and those that wrangler reads. */
const PREFIXES = ['CF_ACCESS_CLIENT', 'CLOUDFLARE_ACCESS_CLIENT'];

/**
 * Binds the environment's token to the origin of this URL.
 * @returns undefined without a token, for unencrypted traffic, and for a pinned server, which is never Cloudflare.
 * @throws {CliError} if the token is incomplete or malformed.
 */
export function serviceTokenFor(url: URL, env: Io['env']): ServiceTokens | undefined {
  if (pinIn(url) !== undefined || (url.protocol !== 'https:' && !isLoopback(url.hostname))) return undefined;
  for (const prefix of PREFIXES) {
    const [id, secret] = [variable(env, `${prefix}_ID`), variable(env, `${prefix}_SECRET`)];
    if (id === undefined && secret === undefined) continue;
    const { data: token } = serviceTokenSchema.safeParse({ id, secret });
    if (token !== undefined) return { [url.origin]: token };
    throw new CliError(EXIT.notSetUp, `${prefix}_ID and ${prefix}_SECRET are not a complete service token`, {
      next: 'set both to the bare values, without header names or blanks; or unset both',
    });
  }
  return undefined;
}
