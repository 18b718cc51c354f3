/** `node set-url`: moves the nodes to another URL of the same coordinator, while everything runs. */
import { setTimeout as pause } from 'node:timers/promises';
import { textOf } from '../../node-agent/system/index.ts';
import { MAX_COORDINATOR_URL } from '../../schemas/wire/peer.ts';
import { pinIn } from '../../schemas/wire/pin.ts';
import type { NodeMove, UrlProgress } from '../../schemas/wire/url-order.ts';
import { Client, CloudflareFailure } from '../client/client.ts';
import {
  type Connection,
  connectionFrom,
  contextPath,
  coordinatorHere,
  coordinatorUrl,
  readContext,
  saveContext,
  warnIfPlain,
  withKnownPin,
  withoutCluster,
} from '../client/context.ts';
import { switchLocalNode } from '../client/local.ts';
import { CliError, EXIT } from '../exit.ts';
import { isSamePort, leadsTo } from '../machine/endpoint.ts';
import { variable } from '../machine/environment.ts';
import { isLoopback, isWildcard } from '../machine/own-addresses.ts';
import { durationOption } from '../options.ts';
import { print, printJson, type Setting } from '../setting.ts';
import { nodeHere } from './coordinator.ts';

const POLL_MS = 250;

interface SetUrlOptions {
  readonly wait: string;
  readonly here?: boolean;
  readonly check: boolean;
}

export async function setUrl(setting: Setting, urlText: string, options: SetUrlOptions): Promise<void> {
  const { io } = setting;
  const waitMs = durationOption(options.wait, '--wait');
  if (options.here === true) return await moveThisNode(setting, urlText);
  const connection = await connectionFrom(setting.options, io);
  const { cluster } = new Client(connection);
  const url = await newUrl(setting, urlText, cluster, connection.url);
  if (options.check) await requireReachable(url, connection);
  const isSame = await isSameServer(setting, url, connection.url);
  const client = new Client(isSame ? { ...connection, url } : connection);
  let { value: progress } = await client.call('setNodeUrl', { body: { url: url.href } });
  const untilMs = io.now() + waitMs;
  while (namesOf(progress, 'waiting').length > 0 && io.now() < untilMs) {
    await pause(POLL_MS);
    progress = (await client.call('getNodeUrl')).value;
  }
  if (progress.url !== url.href)
    throw new CliError(EXIT.tryAgain, `somebody has sent the nodes to ${progress.url} meanwhile`);
  const moved = namesOf(progress, 'moved');
  if (setting.json) printJson(io, progress);
  else for (const node of moved) io.data(`${node} reaches the coordinator at ${url.href}`);
  if (connection.url.protocol === 'https:' && url.protocol === 'http:')
    io.note(`commands keep using TLS; if the coordinator disables it: holdfast context set --url '${url.href}'`);
  // a node has proved that the same coordinator answers there, so the token may go there
  else if (isSame || (options.check && moved.length > 0)) await updateContext(setting, connection.url, url);
  else io.note(`the context was not changed; to change it: holdfast context set --url '${url.href}'`);
  requireAllMoved(progress, url);
}

const namesOf = ({ nodes }: UrlProgress, state: NodeMove['state']) =>
  Object.keys(nodes).filter((node) => nodes[node]?.state === state);

/** @param before the URL in use. @throws {CliError} for a URL that no node could use. */
async function newUrl({ options, io }: Setting, text: string, cluster: string, before: URL): Promise<URL> {
  if (!text.includes('://') && !text.includes('#'))
    throw new CliError(EXIT.usage, `“${text}” does not say whether it is https or http`, {
      next: `write it as https://${text}`,
    });
  const url = await withKnownPin(withoutCluster(coordinatorUrl(text), cluster), options, io);
  if (isWildcard(url.hostname) || (isLoopback(url.hostname) && !isLoopback(before.hostname)))
    throw new CliError(EXIT.usage, `each node would look for the coordinator on itself, at ${url.hostname}`, {
      next: 'give the address or name by which the nodes reach it',
    });
  if (url.href.length > MAX_COORDINATOR_URL)
    throw new CliError(EXIT.usage, `the URL is longer than ${MAX_COORDINATOR_URL} characters`);
  warnIfPlain(url, io);
  return url;
}

/** Catches a mistyped URL before it is sent to the nodes. Sends no API token. */
async function requireReachable(url: URL, { serviceTokens }: Connection): Promise<void> {
  try {
    await new Client({ url, cluster: undefined, token: undefined, serviceTokens }).call('health');
  } catch (error) {
    if (!(error instanceof CliError) || error instanceof CloudflareFailure) throw error;
    throw new CliError(error.exit, error.message, {
      next: 'nothing was changed; let the coordinator answer there first (for https: HOLDFAST_TLS=yes, or `serve --tls`), or give --no-check if only the nodes reach that URL',
      cause: error,
    });
  }
}

/**
 * True if the token may be sent to the new URL before a node has verified it: the URL is the same port with TLS, or
 * belongs to the local coordinator.
 */
async function isSameServer({ options, io }: Setting, url: URL, before: URL): Promise<boolean> {
  if (url.href === before.href) return true;
  if (url.protocol !== 'https:') return false;
  if (before.protocol === 'http:' && isSamePort(before, url)) return true;
  const here = await coordinatorHere(options, io);
  if (here?.pin === undefined || here.pin !== pinIn(url)) return false;
  return here.pin === pinIn(before) || (await leadsTo(before, here));
}

/**
 * Updates a context that has the old URL, but never from https to http. Errors are only warnings, because the nodes are
 * already switching.
 */
async function updateContext({ io }: Setting, before: URL, url: URL): Promise<void> {
  const named = variable(io.env, 'HOLDFAST_URL');
  if (named !== undefined && url.href !== before.href) io.note(`HOLDFAST_URL is set here: change it to ${url.href}`);
  try {
    const saved = await readContext(io.env);
    const old = URL.parse(saved.url ?? '');
    if (old === null || old.href === url.href || !isSamePort(old, before)) return;
    if (old.protocol === 'https:' && url.protocol === 'http:') return;
    io.note(`saved in ${await saveContext(io.env, { ...saved, url: url.href })}: later commands use the new URL`);
  } catch (error) {
    io.note(`warning: ${contextPath(io.env)} still has the old URL: ${textOf(error)}`);
  }
}

/** @throws {CliError} with advice for each node that has not moved. */
function requireAllMoved({ nodes }: UrlProgress, url: URL): void {
  const missing = Object.entries(nodes).filter(([, { state }]) => state !== 'moved');
  if (missing.length === 0) return;
  const names = missing.map(([node]) => node).join(', ');
  throw new CliError(EXIT.tryAgain, `${names} ${missing.length === 1 ? 'has' : 'have'} not moved yet`, {
    lines: missing.map(([node, move]) => `-> ${node} ${adviceFor(move)}`),
    next: `keep the old URL working until then, or on such a node: holdfast node set-url '${url.href}' --here`,
  });
}

function adviceFor({ state, problem }: NodeMove): string {
  if (state === 'stays') return `stays, and tries again: ${problem}`;
  if (state === 'too-old') return 'has an agent that is too old: upgrade it, and it follows';
  if (state === 'off') return 'does not report: it follows when it reaches the old URL, or a node that has moved';
  return 'has not answered yet: it follows with its next report';
}

async function moveThisNode(setting: Setting, urlText: string): Promise<void> {
  const { stateDir } = setting;
  const here = await nodeHere(stateDir, 'run it on the node that is to move, or without --here');
  const { href: url } = await newUrl(setting, urlText, here.cluster, new URL(here.url));
  const next = 'check the URL; for another coordinator, or one that was restored: holdfast coordinator adopt URL';
  await switchLocalNode(stateDir, { query: 'set-url', url }, next);
  const answer: UrlProgress = { schema: 'holdfast/node-url/v1', url, nodes: { [here.node]: { state: 'moved' } } };
  print(setting, answer, `${here.node} reaches the coordinator at ${url}`);
}
