/** Creates join tokens, for `node token create` and `cluster create --nodes`. */
import { longJoinToken } from '../../schemas/wire/join-token.ts';
import type { Client } from '../client/client.ts';
import { coordinatorHere, coordinatorUrl, withKnownPin, withoutCluster } from '../client/context.ts';
import { leadsTo, urlsOf } from '../machine/endpoint.ts';
import { isLoopback, isWildcard } from '../machine/own-addresses.ts';
import { durationOption } from '../options.ts';
import { printSecret, type Setting } from '../setting.ts';

export interface TokenOptions {
  readonly node: string;
  readonly ttl?: string;
  readonly joinUrl?: string;
}

const isLocal = ({ hostname }: URL) => isLoopback(hostname) || isWildcard(hostname);

/** @returns the URL at which nodes reach the coordinator. Warns if it works only on this machine. */
export async function urlForNodes({ options, io }: Setting, client: Client, given?: string): Promise<URL> {
  if (given !== undefined)
    return await withKnownPin(withoutCluster(coordinatorUrl(given, '--join-url: '), client.cluster), options, io);
  if (!isLocal(client.base)) return client.base;
  const here = await coordinatorHere(options, io);
  const [url] = here !== undefined && (await leadsTo(client.base, here)) ? urlsOf(here) : [client.base];
  if (isLocal(url))
    io.note(
      `warning: the token names ${url.host}, so only this machine can join with it; for other machines, let the coordinator listen on an address that they reach, or give \`node token create\` a --join-url`,
    );
  return url;
}

/** @returns the coordinator's answer, with the long form as `joinToken`. */
export async function makeJoinToken(client: Client, url: URL, node: string, ttlMs?: number) {
  const { cluster } = client;
  const { value } = await client.call('createJoinToken', { params: { node }, body: { ttlMs } });
  return { ...value, joinToken: longJoinToken(value.token, { url: url.href, cluster, node: value.node }) };
}

export async function createToken(setting: Setting, { node, ttl, joinUrl }: TokenOptions): Promise<void> {
  const ttlMs = ttl === undefined ? undefined : durationOption(ttl, '--ttl');
  const client = await setting.connect();
  const url = await urlForNodes(setting, client, joinUrl);
  const made = await makeJoinToken(client, url, node, ttlMs);
  // an older `join` passes the token on as it is, and an older coordinator accepts only the short form
  const isLong = made.takesLongForm === true;
  const ifLost = 'the token is lost; run the same command again for another';
  const token = isLong ? made.joinToken : made.token;
  if (!(await printSecret(setting, token, { schema: 'holdfast/token/v1', ...made, changed: true }, ifLost))) return;
  const how = isLong
    ? `, which has to reach ${url.origin}: \`holdfast join TOKEN\`, or with the token on standard input:\n  holdfast join -`
    : `, with the token on standard input:\n  holdfast join ${url.origin}${url.pathname}${client.cluster}${url.hash} --name ${made.node} --token-file -`;
  setting.io.note(`valid once, for ${made.node}, until ${made.expiresAt}; on that machine${how}`);
}
