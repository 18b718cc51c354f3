/** Parses the arguments of `join`: a long token, or a URL and a token of either form. */
import { hostname } from 'node:os';
import { handshakeWith } from '../../node-agent/system/index.ts';
import { nameSchema } from '../../schemas/names.ts';
import { plainValue } from '../../schemas/text.ts';
import { isShortJoinToken, type JoinAddress, type JoinToken, readJoinToken } from '../../schemas/wire/join-token.ts';
import { pinIn, withPin } from '../../schemas/wire/pin.ts';
import { type ConnectionOptions, coordinatorUrl, readToken } from '../client/context.ts';
import { CliError, EXIT } from '../exit.ts';
import type { Io } from '../io.ts';
import { isSamePort } from '../machine/endpoint.ts';

export interface Invitation {
  readonly url: URL;
  readonly cluster: string;
  readonly node: string;
  /** In the short form, which every coordinator accepts. */
  readonly token: string;
}

interface Options extends ConnectionOptions {
  readonly name: string | undefined;
}

const COPY_AGAIN = 'copy the whole token that `holdfast node token create` printed; it has not been used';

/**
 * Validates the arguments without reading the token.
 * @param words line wrapping may have split a token into several.
 * @returns a function that reads the token. No error of either function contains the token.
 */
export function invitationFrom(words: readonly string[], options: Options, io: Io): () => Promise<Invitation> {
  const [first = '', ...rest] = words;
  if (first === '' || first === '-' || looksLikeToken(first))
    return async () => namedByToken(await tokenFrom(words, options.tokenFile, io), options);
  const { url, cluster } = parseClusterUrl(first, options.cluster);
  const node = options.name ?? hostname().split('.')[0]?.toLowerCase() ?? '';
  if (!nameSchema.safeParse(node).success)
    throw new CliError(EXIT.usage, `“${node}” cannot be the name of a node`, {
      next: 'give one with --name: lower-case letters, digits, - _ .',
    });
  return async () => {
    const { short, address } = await tokenFrom(rest, options.tokenFile, io);
    return { url: await pinned(url, address), cluster, node, token: short };
  };
}

async function namedByToken({ short, address }: JoinToken, options: Options): Promise<Invitation> {
  if (address === undefined)
    throw isShortJoinToken(short)
      ? new CliError(EXIT.usage, 'this token names no coordinator: it is of an earlier version, or truncated', {
          next: 'copy the whole token, or name the coordinator: holdfast join https://HOST/CLUSTER --token-file FILE',
        })
      : new CliError(EXIT.notAllowed, 'this is not a complete join token', { next: COPY_AGAIN });
  const { name: node = address.node, cluster = address.cluster } = options;
  if (node !== address.node || cluster !== address.cluster)
    throw new CliError(
      EXIT.usage,
      `this token is for node ${address.node} of cluster ${address.cluster}, not for ${node} of ${cluster}`,
      {
        next: `omit --name and --cluster, or create another token: holdfast --cluster ${cluster} node token create --node ${node}`,
      },
    );
  return { url: await pinned(coordinatorUrl(options.url ?? address.url), address), cluster, node, token: short };
}

/** Also matches a token whose start is cut off: no host name has its long secret, encoded address or checksum. */
function looksLikeToken(word: string): boolean {
  const text = plainValue(word);
  if (/^hfj\d_|_[0-9a-f]{64}/.test(text)) return true;
  return !/[/:#]/.test(text) && /[0-9a-f]{33}|[\w-]{64}|\.aHR0c|\.[0-9a-f]{8}$/.test(text);
}

async function tokenFrom(words: readonly string[], tokenFile: string | undefined, io: Io): Promise<JoinToken> {
  const typed = words.join('');
  if (typed !== '' && tokenFile !== undefined)
    throw new CliError(EXIT.usage, 'join takes the token as an argument or in --token-file, not both');
  const file = typed === '-' ? '-' : tokenFile;
  if (typed === '' && file === undefined)
    throw new CliError(EXIT.usage, 'join needs the one-time token, which begins with hfj1_', {
      next: 'holdfast join TOKEN, or --token-file FILE, or - and the token on standard input; `holdfast node token create --node NAME` creates one',
    });
  const text = file === undefined ? withoutCommand(plainValue(typed)) : await readToken(file, io, oneToken);
  const token = readJoinToken(text);
  if (token !== undefined) return token;
  throw new CliError(EXIT.notAllowed, 'this is not a complete join token: it is truncated or altered', {
    next: COPY_AGAIN,
  });
}

function oneToken(text: string, where: string): string {
  const token = plainValue(text);
  if (token === '') throw new CliError(EXIT.notSetUp, `${where} holds no token`);
  const alone = withoutCommand(token);
  if (/\shfj1_/.test(alone)) throw new CliError(EXIT.notSetUp, `${where} holds more than one token`);
  return alone;
}

/** `cluster create --nodes` prints the token in a command, below the name of its node. */
const withoutCommand = (text: string) => text.replace(/^(on \S+:\s+)?(sudo\s+)?holdfast\s+join\s+/, '');

/**
 * The token's pin applies to every address of the coordinator, even if a script names its TLS port with http://. A
 * proxy at another address has its own key, and needs a certificate from a trusted CA.
 */
async function pinned(url: URL, address: JoinAddress | undefined): Promise<URL> {
  if (address === undefined || pinIn(url) !== undefined) return url;
  const named = new URL(address.url);
  if (url.protocol === 'http:') return isSamePort(named, url) ? named : url;
  const pin = pinIn(named);
  if (pin === undefined || isSamePort(named, url)) return withPin(url, pin);
  const handshake = await handshakeWith(url);
  if (handshake.is !== 'tls' || handshake.pin === pin) return withPin(url, pin);
  if (handshake.isVouchedFor) return url;
  throw new CliError(
    EXIT.unreachable,
    `${url.origin} has another key than the token pins for ${named.origin}, and no trusted CA has signed its certificate`,
    {
      next: 'nothing was sent to it; for a proxy, add its CA to the system’s trust store, or create a token for it: holdfast node token create --node NAME --join-url URL',
    },
  );
}

/** `https://host/shop`, or `https://host` with --cluster. */
function parseClusterUrl(text: string, given: string | undefined): { url: URL; cluster: string } {
  const url = coordinatorUrl(text);
  const segments = url.pathname.split('/').filter((segment) => segment !== '');
  let cluster = given;
  const last = segments.at(-1);
  if (last !== undefined && (cluster === undefined || last === cluster)) {
    cluster = last;
    url.pathname = ['', ...segments.slice(0, -1), ''].join('/');
  }
  if (cluster === undefined)
    throw new CliError(EXIT.usage, 'which cluster?', {
      next: `append it to the URL, ${url.origin}${url.pathname}CLUSTER${url.hash}, or give --cluster`,
    });
  if (!nameSchema.safeParse(cluster).success)
    throw new CliError(EXIT.usage, `“${cluster}” is not the name of a cluster`);
  return { url, cluster };
}
