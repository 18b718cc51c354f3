/**
 * Resolves coordinator, cluster and token from the options, the environment, the saved context and the local
 * coordinator, in this order. The token is never an argument, which the process list would show, and only the path of
 * its file is saved.
 */
import { existsSync } from 'node:fs';
import { chmod, mkdir, rename, writeFile } from 'node:fs/promises';
import { isIP } from 'node:net';
import { dirname, resolve } from 'node:path';
import * as z from 'zod';
import {
  IdentityError,
  Reader,
  readNodeFile,
  readServiceTokens,
  type ServiceTokens,
} from '../../node-agent/link/index.ts';
import { DEFAULT_STATE_DIR } from '../../node-agent/state/index.ts';
import { errnoOf, handshakeWith, parseJson } from '../../node-agent/system/index.ts';
import { plainValue, readText } from '../../schemas/text.ts';
import { pinIn, withPin } from '../../schemas/wire/pin.ts';
import { CliError, EXIT, orUndefined } from '../exit.ts';
import { inputName, MAX_SECRET_FILE_BYTES, MAX_SMALL_FILE_BYTES, readInput, warnIfExposed } from '../input-file.ts';
import type { Io } from '../io.ts';
import {
  byTls,
  type CoordinatorHere,
  coordinatorIn,
  DEFAULT_DATA_DIR,
  isSamePort,
  lacksName,
  leadsTo,
  urlsOf,
} from '../machine/endpoint.ts';
import { variable } from '../machine/environment.ts';
import { bare, isLoopback } from '../machine/own-addresses.ts';
import { contextFile, currentContext, requireContext } from './named-contexts.ts';
import { serviceTokenFor } from './service-token.ts';

export interface ConnectionOptions {
  readonly context?: string | undefined;
  readonly url?: string | undefined;
  readonly cluster?: string | undefined;
  readonly tokenFile?: string | undefined;
  /** The local node's state directory. */
  readonly stateDir?: string | undefined;
  /** The local coordinator's data directory. */
  readonly data?: string | undefined;
}

type ConnectionIo = Pick<Io, 'env' | 'note' | 'stdinBytes'>;

export interface Connection {
  readonly url: URL;
  readonly cluster: string | undefined;
  readonly token: string | undefined;
  readonly serviceTokens?: ServiceTokens | undefined;
  /** Signs read-only requests with the node's key if there is no token. */
  readonly member?: Reader;
  /** A Unix socket to connect to, in place of the URL's host. */
  readonly socketPath?: string | undefined;
}

const savedSchema = z.strictObject({
  url: z.string().optional(),
  cluster: z.string().optional(),
  tokenFile: z.string().optional(),
});
type SavedContext = z.infer<typeof savedSchema>;

export const contextPath = (env: Io['env']): string => contextFile(env, currentContext(env));

/** @returns the saved context; an empty one if the default context was never saved. */
export async function readContext(env: Io['env']): Promise<SavedContext> {
  const path = contextPath(env);
  const next = 'remove the file, then run `holdfast context set`';
  const bytes = await orUndefined(
    readInput(path, { maxBytes: MAX_SMALL_FILE_BYTES, exit: EXIT.notSetUp, next }),
    ({ cause }) => errnoOf(cause) === 'ENOENT' || errnoOf(cause) === 'ENOTDIR',
  );
  if (bytes === undefined) {
    await requireContext(env, currentContext(env));
    return {};
  }
  const parsed = savedSchema.safeParse(parseJson(bytes.toString()));
  if (parsed.success) return parsed.data;
  throw new CliError(EXIT.notSetUp, `${path} is not a saved context`, { next });
}

/** The options that are saved. */
export function contextOf({ url, cluster, tokenFile }: ConnectionOptions): SavedContext {
  return {
    ...(url === undefined ? {} : { url: coordinatorUrl(url).href }),
    ...(cluster === undefined ? {} : { cluster }),
    ...(tokenFile === undefined ? {} : { tokenFile: resolve(tokenFile) }),
  };
}

export async function saveContext(env: Io['env'], context: SavedContext): Promise<string> {
  const path = contextPath(env);
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  await writeFile(`${path}.new`, `${JSON.stringify(context, null, 2)}\n`, { mode: 0o600 });
  await chmod(`${path}.new`, 0o600);
  await rename(`${path}.new`, path);
  return path;
}

/**
 * For read-only commands. On a node, coordinator and cluster default to the node's, and its key replaces a missing
 * token.
 * @throws {CliError} as {@link connectionFrom}.
 */
export async function readingConnectionFrom(options: ConnectionOptions, io: ConnectionIo): Promise<Connection> {
  const saved = await readContext(io.env);
  const named = options.url ?? variable(io.env, 'HOLDFAST_URL') ?? saved.url;
  const given = named === undefined ? undefined : await connectionFrom(options, io);
  if (given?.token !== undefined) return given;
  const member = await readerHere(options.stateDir ?? DEFAULT_STATE_DIR);
  if (typeof member === 'string') {
    if (given !== undefined) return given;
    if (member === 'not-joined') return await connectionFrom(options, io);
    throw new CliError(EXIT.notSetUp, 'no coordinator is named, and only root can read this node’s key', {
      next: 'run it as root, or give --url, --cluster and --token-file',
    });
  }
  const url = new URL(member.identity.url);
  const cluster = clusterFrom(options, saved, io) ?? member.identity.cluster;
  const token = await tokenFrom(options, saved, io);
  const isOwnUrl = named === undefined || [given?.url.href, coordinatorUrl(named).href].includes(url.href);
  const isOwn = isOwnUrl && cluster === member.identity.cluster;
  if (token === undefined && isOwn) return { url, cluster, token, member };
  return given ?? { url, cluster, token, serviceTokens: await serviceTokensFrom(url, options, io) };
}

/** @throws {CliError} `notSetUp` if no coordinator is named anywhere. */
export async function connectionFrom(options: ConnectionOptions, io: ConnectionIo): Promise<Connection> {
  const saved = await readContext(io.env);
  const fromVariable = options.url === undefined ? variable(io.env, 'HOLDFAST_URL') : undefined;
  const urlText = options.url ?? fromVariable ?? saved.url;
  const cluster = clusterFrom(options, saved, io);
  if (urlText !== undefined) {
    const named = coordinatorUrl(urlText, fromVariable === undefined ? '' : 'HOLDFAST_URL: ');
    const url = await withKnownTls(named, options, io);
    const serviceTokens = await serviceTokensFrom(url, options, io);
    return { url, cluster, token: await tokenFrom(options, saved, io), serviceTokens };
  }
  const here = await coordinatorHere(options, io);
  if (here === undefined) throw await noCoordinatorError(options);
  const token = (await tokenFrom(options, saved, io)) ?? (await readToken(here.tokenFile, io));
  return { url: urlsOf(here)[0], cluster, token };
}

/** The service tokens of the local node, overridden by those of the context. */
export async function savedServiceTokens({ stateDir }: ConnectionOptions, { env }: Pick<Io, 'env'>) {
  return {
    ...(await readServiceTokens(stateDir ?? DEFAULT_STATE_DIR)),
    ...(await readServiceTokens(dirname(contextPath(env)))),
  };
}

export async function serviceTokensFrom(
  url: URL,
  options: ConnectionOptions,
  io: Pick<Io, 'env'>,
): Promise<ServiceTokens> {
  return { ...(await savedServiceTokens(options, io)), ...serviceTokenFor(url, io.env) };
}

/** Finds the local coordinator: in `--data`, else beside the token file, else in the package's directory. */
export async function coordinatorHere(
  { data, tokenFile }: ConnectionOptions,
  { env }: Pick<Io, 'env'>,
): Promise<CoordinatorHere | undefined> {
  if (data !== undefined) return coordinatorIn(data);
  const file = tokenFile ?? variable(env, 'HOLDFAST_TOKEN_FILE') ?? (await readContext(env)).tokenFile;
  const beside = file === undefined || file === '-' ? undefined : coordinatorIn(dirname(file));
  return beside ?? coordinatorIn(DEFAULT_DATA_DIR);
}

/**
 * Adds a pin to an https URL if the local coordinator, the context or the local node has one for that server. A saved
 * pin is dropped if the server has switched to a certificate from a trusted CA.
 */
export async function withKnownPin(url: URL, options: ConnectionOptions, io: Pick<Io, 'env'>): Promise<URL> {
  if (url.protocol !== 'https:' || pinIn(url) !== undefined) return url;
  const here = await coordinatorHere(options, io);
  if (here?.scheme === 'https' && (await leadsTo(url, here))) return withPin(url, here.pin);
  const pin = (await savedTlsUrls(url, options, io)).map(pinIn).find((one) => one !== undefined);
  if (pin === undefined) return url;
  const handshake = await handshakeWith(url);
  return handshake.is === 'tls' && handshake.isVouchedFor && handshake.pin !== pin ? url : withPin(url, pin);
}

/**
 * Like {@link withKnownPin}, for URLs that receive a token. Also upgrades http to https if the port is known to use TLS
 * and still does.
 */
export async function withKnownTls(url: URL, options: ConnectionOptions, io: Pick<Io, 'env'>): Promise<URL> {
  if (url.protocol === 'https:') return await withKnownPin(url, options, io);
  const here = await coordinatorHere(options, io);
  if (here !== undefined && (await leadsTo(url, here))) return bestUrlOf(here, url);
  if ((await savedTlsUrls(url, options, io)).length === 0) return url;
  const secure = byTls(url);
  return (await handshakeWith(secure)).is === 'plain' ? url : await withKnownPin(secure, options, io);
}

/** @param plain an http URL of that coordinator. */
function bestUrlOf(here: CoordinatorHere, plain: URL): URL {
  if (here.scheme === 'http') return plain;
  const secure = byTls(plain);
  if (here.pin !== undefined) return withPin(secure, here.pin);
  // this machine may not trust the certificate's CA yet
  if (here.allowsHttp === true) return plain;
  const isAddress = isLoopback(plain.hostname) || isIP(bare(plain.hostname)) !== 0;
  return isAddress && !lacksName(here) ? new URL(plain.pathname, urlsOf(here)[0]) : secure;
}

/** @returns the https URLs of context and node that have this host and port. */
async function savedTlsUrls(url: URL, { stateDir }: ConnectionOptions, { env }: Pick<Io, 'env'>): Promise<URL[]> {
  const node = await readNodeFile(stateDir ?? DEFAULT_STATE_DIR).catch(() => undefined);
  return [(await readContext(env)).url, node?.url]
    .flatMap((text) => URL.parse(text ?? '') ?? [])
    .filter((saved) => saved.protocol === 'https:' && isSamePort(saved, url));
}

/** Only set-up commands warn: the others would repeat the warning in every script. */
export function warnIfPlain(url: URL, io: Pick<Io, 'note'>): void {
  if (url.protocol === 'http:' && !isLoopback(url.hostname))
    io.note(
      `warning: ${url.origin} is plain HTTP, so the network can read tokens; to switch to TLS, see docs/coordinator.md#tls`,
    );
}

/** On a node, the advice names the node's coordinator and cluster. */
async function noCoordinatorError({ stateDir = DEFAULT_STATE_DIR }: ConnectionOptions): Promise<CliError> {
  const here = await readNodeFile(stateDir).catch(() => undefined);
  if (here !== undefined)
    return new CliError(EXIT.notSetUp, 'no coordinator is named with a token, and this node’s key is read-only', {
      next: `holdfast context set --url ${here.url} --cluster ${here.cluster} --token-file FILE`,
    });
  return new CliError(EXIT.notSetUp, 'no coordinator is named', {
    next: existsSync(DEFAULT_DATA_DIR)
      ? 'for the coordinator on this machine, start it (systemctl start holdfast-coordinator) and run this as root; for another one give --url'
      : 'give --url, set HOLDFAST_URL, or save it: holdfast context set --url https://… --cluster NAME --token-file FILE',
  });
}

const clusterFrom = (options: ConnectionOptions, saved: SavedContext, { env }: Pick<Io, 'env'>) =>
  options.cluster ?? variable(env, 'HOLDFAST_CLUSTER') ?? saved.cluster;

/** The API's base URL, with a trailing slash and any pin. @param where the text's source, for error messages. */
export function coordinatorUrl(text: string, where = ''): URL {
  const url = URL.parse(/^[a-z]+:\/\//i.test(text) ? text : `${text.includes('#sha256') ? 'https' : 'http'}://${text}`);
  if (url === null)
    throw new CliError(EXIT.usage, `${where}“${text}” is not a URL`, {
      next: 'write it as https://coordinator.example.org',
    });
  if (url.protocol !== 'http:' && url.protocol !== 'https:')
    throw new CliError(EXIT.usage, `${where}the coordinator speaks http or https, not ${url.protocol}//`);
  if (url.username !== '' || url.password !== '')
    throw new CliError(EXIT.usage, 'a URL with a password in it would show in the process list', {
      next: 'put the token into a file and give --token-file',
    });
  url.search = '';
  if (!url.pathname.endsWith('/')) url.pathname += '/';
  return withPin(url, parsePin(url, where));
}

/** Accepts upper case and colons, as browsers and openssl print them. A malformed pin is an error, never ignored. */
function parsePin(url: URL, where: string): string | undefined {
  if (!/^#sha/i.test(url.hash)) return undefined;
  const pin = /^#sha256=?([0-9a-f]{64})$/.exec(url.hash.toLowerCase().replaceAll(':', ''))?.[1];
  const next = 'copy the whole URL that `holdfast coordinator url` prints on the coordinator’s machine';
  if (pin === undefined)
    throw new CliError(EXIT.usage, `${where}the fingerprint in the URL is not #sha256= and 64 hex digits`, { next });
  if (url.protocol !== 'https:')
    throw new CliError(EXIT.usage, `${where}a URL with a fingerprint begins with https://`, { next });
  return pin;
}

/** Strips a trailing cluster name, which users append because `join` accepts it. */
export function withoutCluster(url: URL, cluster: string): URL {
  const end = `/${cluster}/`;
  const base = new URL(url);
  if (url.pathname.endsWith(end)) base.pathname = url.pathname.slice(0, 1 - end.length);
  return base;
}

async function tokenFrom(
  options: ConnectionOptions,
  saved: SavedContext,
  io: ConnectionIo,
): Promise<string | undefined> {
  if (options.tokenFile !== undefined) return readToken(options.tokenFile, io);
  const token = variable(io.env, 'HOLDFAST_TOKEN');
  if (token !== undefined) return checkedToken(token, 'HOLDFAST_TOKEN');
  const file = variable(io.env, 'HOLDFAST_TOKEN_FILE') ?? saved.tokenFile;
  return file === undefined ? undefined : readToken(file, io);
}

const TOKEN_FILE = {
  what: 'the token file',
  maxBytes: MAX_SECRET_FILE_BYTES,
  exit: EXIT.notSetUp,
  next: 'name a file that contains only the token: --token-file FILE',
};

/** Reads a token from a file, or from standard input for `-`. Warns if others can read the file. */
export async function readToken(file: string, io: ConnectionIo, check = checkedToken): Promise<string> {
  const path = file === '-' ? file : resolve(file);
  const read = readText(await readInput(path, TOKEN_FILE, io));
  await warnIfExposed(path, io);
  return check(read.ok ? read.text : '', inputName(path));
}

function checkedToken(text: string, where: string): string {
  const token = plainValue(text);
  if (token === '') throw new CliError(EXIT.notSetUp, `${where} holds no token`);
  if (!/^[\x21-\x7e]+$/.test(token)) throw new CliError(EXIT.notSetUp, `${where} holds more than one token`);
  return token;
}

/** @returns the local node's reader, or why there is none. @throws {CliError} if the node's identity is damaged. */
export async function readerHere(stateDir: string): Promise<Reader | 'not-joined' | 'not-allowed'> {
  try {
    return await Reader.of(stateDir);
  } catch (error) {
    if (errnoOf(error) === 'EACCES') return 'not-allowed';
    if (!(error instanceof IdentityError)) throw error;
    if (error.reason === 'not-joined') return 'not-joined';
    throw new CliError(EXIT.notSetUp, error.message, { cause: error });
  }
}
