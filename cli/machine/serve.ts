/**
 * `holdfast serve`: runs the coordinator on workerd, with its data on disk; one instance per data directory.
 *
 * workerd itself has the lock (`flock --no-fork` executes it), because two workerd on one directory would both run every object. It ends with this
 * process (`setpriv --pdeathsig`), by SIGKILL: with open WebSockets it ignores SIGTERM. Nothing is lost, because answers are sent only after their
 * writes are on disk.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { constants } from 'node:fs';
import { access, link, lstat, mkdir, open, readFile, rm, stat } from 'node:fs/promises';
import { hostname } from 'node:os';
import { delimiter, dirname, join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { errnoOf, machineIdentity, shellWord, tellServiceManager, textOf } from '../../node-agent/system/index.ts';
import { printable } from '../text/format.ts';
import { DEFAULT_DATA_DIR, type Endpoint, lacksName, urlsOf, writeEndpoint } from './endpoint.ts';
import { COORDINATOR_FILE, type TlsChoice, variable, withoutComment } from './environment.ts';
import { bare, isLoopback } from './own-addresses.ts';
import { CertificateError, GivenCertificate, prepareTls } from './tls/index.ts';

interface ServeOptions {
  /** ADDR:PORT or [ADDR]:PORT; port 0 takes any free one. */
  readonly listen: string;
  /** Directory of the data, made on the first start. */
  readonly data: string;
  /** Where the build put workerd, index.js, config.capnp and page/. */
  readonly coordinatorDir: string;
  /** Keep a copy of every cluster of this coordinator. */
  readonly standbyOf?: StandbyOf | undefined;
  /** Left out: plain HTTP, on which workerd listens itself. */
  readonly tls?: TlsChoice | undefined;
}

interface Address {
  readonly host: string;
  readonly port: number;
}

interface StandbyOf {
  readonly url: URL;
  /** The administrator's there. Left out: the same as here. */
  readonly token?: string | undefined;
}

/** sysexits: EX_USAGE, EX_TEMPFAIL, EX_CONFIG. */
const EXIT = { ok: 0, failed: 1, usage: 64, locked: 75, config: 78 } as const;
const TOKEN_BYTES = 32;
const TELL_AGAIN_MS = 5_000;
/** How much of workerd's output is kept until it listens, to tell why it did not start. */
const KEPT_STDERR_CHARACTERS = 16_384;

/** What keeps `serve` from starting, with its exit code. */
class ServeError extends Error {
  readonly exitCode: number;
  constructor(message: string, exitCode: number) {
    super(message);
    this.exitCode = exitCode;
  }
}

/**
 * Runs the coordinator until SIGTERM or SIGINT (0), or until workerd ends (its code). Prints one line on stdout when it is ready,
 * everything else on stderr.
 * @returns the exit code: 64 for a bad address, 75 when another one serves this directory, 78 when the directory, the token file or the certificate
 * cannot be trusted, 1 for anything else.
 */
export async function serve(options: ServeOptions): Promise<number> {
  try {
    return await run(options);
  } catch (error) {
    if (!(error instanceof ServeError || error instanceof CertificateError)) throw error;
    say(error.message);
    return error instanceof ServeError ? error.exitCode : EXIT.config;
  }
}

async function run({ listen, data, coordinatorDir, standbyOf, tls }: ServeOptions): Promise<number> {
  const address = readAddress(listen);
  await requirePrograms(['flock', 'setpriv']);
  await requireBuild(coordinatorDir);
  const dir = resolve(data);
  const token = await usable(dir, async () => {
    await prepareDirectory(dir);
    return await adminToken(join(dir, 'admin.token'), standbyOf?.token);
  });
  const given = tls?.files === undefined ? undefined : await GivenCertificate.read(tls.files, say);
  warnIfPlain(address.host, tls);

  const name = `holdfast-${randomBytes(16).toString('hex')}`;
  const sockets = {
    http: tls === undefined ? listen : `unix-abstract:${name}-http`,
    tls: `unix-abstract:${name}-tls`,
  };
  const behind = { plain: `\0${name}-http`, tls: `\0${name}-tls` };
  const child = start(dir, coordinatorDir, sockets, token, { standbyOf, tls });
  const stop = stopOnSignal(child);
  const ending = new AbortController();
  try {
    const stderr = relay(child);
    const ended = once(child, 'exit').then(([code, signal]) => ({
      code: code as number | null,
      signal: String(signal),
    }));
    const first = await Promise.race([listeningPort(child), ended]);
    if (typeof first === 'number') {
      const endpoint: Endpoint =
        tls === undefined
          ? { scheme: 'http', host: address.host, port: first }
          : {
              ...(await listenWithTls(address, { dir, given, behind, signal: ending.signal })),
              allowsHttp: tls.allowsHttp,
            };
      await announce(endpoint, data);
      void tellReady(`listens on ${address.host}:${endpoint.port}`, stop.requested);
      if (standbyOf !== undefined) void follow(behind.tls, token, standbyOf, ending.signal);
    }
    const { code, signal } = await ended;
    if (stop.requested()) return EXIT.ok;
    if (typeof first === 'number') {
      say(
        `workerd ended on its own (${code === null ? signal : `exit code ${code}`}); the data in ${dir} is as it was acknowledged. Start again`,
      );
    } else {
      await explainStart(code, stderr(), dir, listen);
    }
    return code === null ? EXIT.failed : code;
  } finally {
    ending.abort();
    stop.dispose();
  }
}

async function listenWithTls(
  { host, port }: Address,
  options: Omit<Parameters<typeof prepareTls>[0], 'host' | 'say'>,
): Promise<Endpoint> {
  const { front, pin } = await usable(options.dir, () => prepareTls({ ...options, host, say }));
  const bound = await front.listen(bare(host), port).catch((error: unknown) => {
    const problem = startProblem(textOf(error), `${host}:${port}`);
    throw new ServeError(problem ?? `cannot listen on ${host}:${port}: ${textOf(error)}`, EXIT.failed);
  });
  return { scheme: 'https', host, port: bound, pin, name: options.given?.hostFor(host) };
}

/** Tells commands on this machine, and whoever reads stdout, where the coordinator listens. */
async function announce(endpoint: Endpoint, data: string): Promise<void> {
  await writeEndpoint(data, endpoint).catch((error: unknown) =>
    say(`warning: commands on this machine need --url, because ${textOf(error)}`),
  );
  const { scheme, host, port } = endpoint;
  process.stdout.write(
    `holdfast coordinator ready on ${scheme}://${host}:${port} (data ${data}, admin token ${join(data, 'admin.token')})\n`,
  );
  if (scheme === 'http') return;
  const where = resolve(data) === DEFAULT_DATA_DIR ? '' : ` --data ${shellWord(data)}`;
  const create = `to make a cluster, on this machine: holdfast cluster create NAME${where}`;
  say(
    lacksName(endpoint)
      ? `its certificate is for ${endpoint.name}, so commands need its URL; ${create} --url https://HOST:${port}`
      : `its URL is ${urlsOf(endpoint)[0].href}; ${create}`,
  );
}

/** Keeps the copies of a standby, beside the coordinator that has them. */
async function follow(socketPath: string, token: string, of: StandbyOf, signal: AbortSignal): Promise<void> {
  const { standBy } = await import('./standby.ts');
  say(`stands by for ${of.url.href}: keeps a copy of its clusters, and answers no node until it is told to take over`);
  const from = { url: of.url, token: of.token ?? token };
  const to = { url: new URL('http://localhost/'), socketPath, token };
  await standBy({ from, to, host: hostname(), say, signal });
}

/** Notifies the service manager, which otherwise ends the unit. */
async function tellReady(status: string, ended: () => boolean): Promise<void> {
  while (!ended()) {
    const unheard = await tellServiceManager({ state: 'ready', status });
    if (unheard === undefined) return;
    say(unheard);
    await new Promise((resolve) => setTimeout(resolve, TELL_AGAIN_MS).unref());
  }
}

function say(message: string): void {
  process.stderr.write(`holdfast serve: ${message}\n`);
}

function readAddress(listen: string): Address {
  const match = /^(\[[0-9a-fA-F:.]+\]|[^:[\]\s]+):(\d{1,5})$/.exec(listen);
  const [, host, port] = match ?? [];
  if (host === undefined || Number(port) > 65_535)
    throw new ServeError(`--listen ${listen}: write ADDR:PORT, for example 127.0.0.1:8787 or [::1]:8787`, EXIT.usage);
  return { host, port: Number(port) };
}

async function requirePrograms(names: readonly string[]): Promise<void> {
  for (const name of names) {
    const places = (process.env.PATH ?? '/usr/bin:/bin').split(delimiter).map((directory) => join(directory, name));
    const found = await Promise.allSettled(places.map((place) => access(place, constants.X_OK)));
    if (!found.some((result) => result.status === 'fulfilled'))
      throw new ServeError(`${name} is missing: install util-linux`, EXIT.failed);
  }
}

async function requireBuild(coordinatorDir: string): Promise<void> {
  for (const file of ['workerd', 'index.js', 'config.capnp', 'page/index.html']) {
    const found = await stat(join(coordinatorDir, file)).catch(missing);
    if (found === null) throw new ServeError(`${join(coordinatorDir, file)} is missing: npm run build`, EXIT.failed);
  }
}

/** Turns "no such file" into null and lets every other error through. */
function missing(error: NodeJS.ErrnoException): null {
  if (error.code === 'ENOENT') return null;
  throw error;
}

/** Turns errors of the system about the data directory into messages for the administrator. */
async function usable<T>(dir: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (errnoOf(error) === undefined) throw error;
    throw new ServeError(
      `${dir} cannot hold the data (${textOf(error)}): give a directory with --data that this user may write to and that has space`,
      EXIT.config,
    );
  }
}

async function prepareDirectory(dir: string): Promise<void> {
  await makeDirectory(dir);
  const { mode, uid } = await stat(dir);
  const self = process.getuid?.() ?? uid;
  if (uid !== self)
    throw new ServeError(
      `${dir} belongs to uid ${uid}, which could replace the data and the token in it: chown ${self} ${dir}, or serve as its owner`,
      EXIT.config,
    );
  if ((mode & 0o077) !== 0)
    throw new ServeError(
      `others may enter ${dir} (mode ${(mode & 0o777).toString(8)}), so the data and the token in it are not private: chmod 700 ${dir}`,
      EXIT.config,
    );
  await makeDirectory(join(dir, 'objects'));
}

/** Like `mkdir -p`. Node's `recursive` never returns where a file system answers ENOENT below an existing directory, as /proc does. */
async function makeDirectory(dir: string): Promise<void> {
  if ((await stat(dir).catch(missing)) !== null) return;
  const parent = dirname(dir);
  if (parent !== dir) await makeDirectory(parent);
  await mkdir(dir, { mode: 0o700 }).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'EEXIST') throw error;
  });
}

/** Reads the administrator's token; makes it at the first start. @param first a standby begins with that of its coordinator. */
async function adminToken(file: string, first = randomBytes(TOKEN_BYTES).toString('base64url')): Promise<string> {
  if ((await lstat(file).catch(missing)) === null) await writeOnce(file, `${first}\n`);
  const { mode, uid } = await lstat(file);
  if ((mode & constants.S_IFMT) !== constants.S_IFREG || uid !== process.getuid?.())
    throw new ServeError(
      `${file} must be a regular file of the user that serves: chown --reference=${dirname(file)} ${file}`,
      EXIT.config,
    );
  if ((mode & 0o077) !== 0)
    throw new ServeError(
      `${file} can be read by others, who then administer every cluster: chmod 600 ${file}, and if that was so for long, remove it for a new token`,
      EXIT.config,
    );
  const token = (await readFile(file, 'utf8')).trim();
  if (!/^\S{20,}$/.test(token))
    throw new ServeError(`${file} holds no token: remove it, and the next start makes a new one`, EXIT.config);
  return token;
}

/** Creates a private file with this content in one step; leaves an existing one. */
async function writeOnce(file: string, content: string): Promise<void> {
  const draft = `${file}.${process.pid}`;
  await rm(draft, { force: true });
  const handle = await open(draft, 'wx', 0o600);
  try {
    await handle.writeFile(content);
    await handle.sync();
  } finally {
    await handle.close();
  }
  try {
    await link(draft, file);
  } catch (error) {
    if (errnoOf(error) !== 'EEXIST') throw error;
  } finally {
    await rm(draft);
  }
}

function warnIfPlain(host: string, tls: TlsChoice | undefined): void {
  if (isLoopback(host)) return;
  if (tls === undefined)
    say(
      `warning: ${host} is reachable from other machines and this is plain HTTP, so the network can read tokens: add --tls (HOLDFAST_TLS=yes in ${COORDINATOR_FILE}), then move the nodes with \`holdfast node set-url\``,
    );
  else if (tls.allowsHttp)
    say(
      'warning: it takes tokens over plain HTTP too: take --allow-http (HOLDFAST_ALLOW_HTTP) out when every client uses https',
    );
}

function start(
  dir: string,
  coordinatorDir: string,
  sockets: { readonly http: string; readonly tls: string },
  token: string,
  { standbyOf, tls }: Pick<ServeOptions, 'standbyOf' | 'tls'>,
): ChildProcess {
  const workerd = [
    join(coordinatorDir, 'workerd'),
    'serve',
    join(coordinatorDir, 'config.capnp'),
    `--socket-addr=http=${sockets.http}`,
    `--socket-addr=tls=${sockets.tls}`,
    `--directory-path=objects=${join(dir, 'objects')}`,
    `--directory-path=page=${join(coordinatorDir, 'page')}`,
    '--control-fd=3',
  ];
  const machine = machineIdentity();
  const locked = ['--nonblock', '--no-fork', '--conflict-exit-code', String(EXIT.locked), join(dir, 'lock')];
  return spawn('flock', [...locked, 'setpriv', '--pdeathsig', 'KILL', ...workerd], {
    stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
    env: {
      PATH: process.env.PATH,
      HOLDFAST_ADMIN_TOKEN_SHA256: createHash('sha256').update(token).digest('hex'),
      HOLDFAST_DATA_DIRECTORY: dir,
      ...(machine === undefined ? {} : { HOLDFAST_MACHINE: machine }),
      ...requestsPerMinute(),
      ...(tls?.allowsHttp === false ? { HOLDFAST_TLS_ONLY: '1' } : {}),
      ...(standbyOf === undefined ? {} : { HOLDFAST_STANDBY_OF: standbyOf.url.href }),
      ...(process.env.HOLDFAST_TEST_HOOKS === '1' ? { HOLDFAST_TEST_HOOKS: '1' } : {}),
    },
  });
}

/** The limit of requests per minute and token; left out: the default of the Worker. */
function requestsPerMinute(): Readonly<Record<string, string>> {
  const name = 'HOLDFAST_REQUESTS_PER_MINUTE';
  const wanted = withoutComment(variable(process.env, name) ?? '');
  if (wanted === '') return {};
  if (!/^\d{1,9}$/.test(wanted))
    throw new ServeError(
      `${name}=${wanted}: write a whole number of requests; 0: no limit (the service reads it from ${COORDINATOR_FILE})`,
      EXIT.usage,
    );
  return { [name]: wanted };
}

/** Passes everything workerd says to our stderr. @returns what it said so far. */
function relay(child: ChildProcess): () => string {
  let said = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream?.setEncoding('utf8').on('data', (text: string) => {
      process.stderr.write(printable(text));
      if (said.length < KEPT_STDERR_CHARACTERS) said += text;
    });
  }
  return () => said;
}

/** Resolves with the port of the socket `http` when workerd listens on both. */
function listeningPort(child: ChildProcess): Promise<number> {
  const control = child.stdio[3] as Readable;
  return new Promise((settle) => {
    const ports = new Map<string | undefined, number | undefined>();
    createInterface({ input: control }).on('line', (line) => {
      const message = JSON.parse(line) as { event?: string; socket?: string; port?: number };
      if (message.event === 'listen') ports.set(message.socket, message.port);
      const port = ports.get('http');
      if (port !== undefined && ports.has('tls')) settle(port);
    });
  });
}

function stopOnSignal(child: ChildProcess): { requested: () => boolean; dispose: () => void } {
  let requested = false;
  const stop = () => {
    requested = true;
    child.kill('SIGKILL');
  };
  process.on('SIGTERM', stop);
  process.on('SIGINT', stop);
  return {
    requested: () => requested,
    dispose: () => {
      process.off('SIGTERM', stop);
      process.off('SIGINT', stop);
      if (child.exitCode === null && child.signalCode === null) child.kill('SIGKILL');
    },
  };
}

async function explainStart(code: number | null, stderr: string, dir: string, listen: string): Promise<void> {
  if (code === EXIT.locked) {
    const pid = await lockHolder(join(dir, 'lock'));
    const who = pid === null ? 'another process' : `process ${pid} (${await commandOf(pid)})`;
    say(`${who} serves ${dir} already: use that one, or stop it first`);
  } else {
    const known = startProblem(stderr, listen);
    say(known ?? `workerd did not start${code === null ? '' : ` (exit code ${code})`}; what it said stands above`);
  }
}

/** @returns what to do about workerd's last output, or Node's error of `listen`; undefined if it is not a known error. */
export function startProblem(stderr: string, listen: string): string | undefined {
  if (/address already in use/i.test(stderr))
    return `${listen} is in use: choose another port with --listen, or see who has it: ss -ltnp 'sport = :${listen.split(':').at(-1)}'`;
  if (/bind\(\): Cannot assign requested address|listen EADDRNOTAVAIL/.test(stderr))
    return `no interface of this machine has the address of ${listen}: give one that it has (ip -brief address lists them), or 0.0.0.0:PORT for all`;
  if (/bind\(\): Permission denied|listen EACCES/.test(stderr))
    return `this user may not listen on ${listen}: choose a port above 1023 with --listen, or start it as root or with CAP_NET_BIND_SERVICE`;
  if (/getaddrinfo[( ]/.test(stderr))
    return `the host name in ${listen} is not found: give an address of this machine with --listen`;
  if (/No CA certificates were loaded/.test(stderr))
    return 'this machine has no CA certificates, by which receivers of webhooks are known: install ca-certificates';
  return undefined;
}

/** The process that has the lock, from /proc/locks; null if it is not listed (another PID namespace). */
async function lockHolder(file: string): Promise<number | null> {
  const { ino } = await stat(file);
  const locks = await readFile('/proc/locks', 'utf8').catch(missing);
  for (const line of locks?.split('\n') ?? []) {
    // "1: FLOCK  ADVISORY  WRITE 4711 08:01:123456 0 EOF"
    const [, kind, , , pid, place] = line.trim().split(/\s+/);
    if (kind === 'FLOCK' && place?.split(':')[2] === String(ino) && Number(pid) > 0) return Number(pid);
  }
  return null;
}

async function commandOf(pid: number): Promise<string> {
  const name = await readFile(`/proc/${pid}/comm`, 'utf8').catch(missing);
  return name?.trim() ?? 'just ended';
}
