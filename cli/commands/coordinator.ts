/** `coordinator`: replaces a coordinator that is lost, while everything runs. */
import { setTimeout as pause } from 'node:timers/promises';
import { membership, type NodeFile, readNodeFile } from '../../node-agent/link/index.ts';
import { DEFAULT_STATE_DIR, StateFile } from '../../node-agent/state/index.ts';
import { errnoOf } from '../../node-agent/system/index.ts';
import { count } from '../../schemas/phrases.ts';
import { pinIn } from '../../schemas/wire/pin.ts';
import type { Adoption } from '../../schemas/wire/recovery-snapshot.ts';
import { Client } from '../client/client.ts';
import {
  connectionFrom,
  coordinatorHere,
  coordinatorUrl,
  savedServiceTokens,
  withKnownPin,
  withoutCluster,
} from '../client/context.ts';
import { askLocalAgent, switchLocalNode } from '../client/local.ts';
import { CliError, EXIT } from '../exit.ts';
import { IF_EXISTS, type IfExists, printRemoved, tolerating } from '../idempotent.ts';
import { DEFAULT_DATA_DIR, urlsOf } from '../machine/endpoint.ts';
import { isLoopback } from '../machine/own-addresses.ts';
import { durationOption } from '../options.ts';
import { print, type Register, type Setting } from '../setting.ts';

const POLL_MS = 1_000;
/** An agent detects within this time that its coordinator has stopped. */
const DISCONNECT_TIMEOUT_MS = 10_000;

async function adopt(setting: Setting, urlText: string, options: { readonly wait: string }): Promise<void> {
  const { io, stateDir } = setting;
  const waitMs = durationOption(options.wait, '--wait');
  const node = await nodeHere(stateDir, 'run it on a node of the cluster whose coordinator is lost');
  const { cluster: named = node.cluster } = setting.options;
  if (named !== node.cluster)
    throw new CliError(EXIT.usage, `this machine is a node of ${node.cluster}, not of ${named}`, {
      next: `run it on a node of ${named}; each cluster is adopted separately`,
    });
  const url = await withKnownPin(withoutCluster(coordinatorUrl(urlText), node.cluster), setting.options, io);
  if (isLoopback(url.hostname) && !isLoopback(new URL(node.url).hostname))
    throw new CliError(EXIT.usage, `the other nodes would look for the coordinator at ${url.hostname} too`, {
      next: 'give the address or name by which all nodes reach it',
    });
  const adoption = await readRecoverySnapshot(stateDir, node);
  const connection = await connectionFrom({ ...setting.options, url: url.href, cluster: node.cluster }, io);
  if (node.url !== url.href) await requireOldCoordinatorDown(setting, node);
  // a service token in the environment may be that of the old coordinator
  const client = new Client({ ...connection, serviceTokens: await savedServiceTokens(setting.options, io) });
  const { value } = await client.call('adoptCluster', {
    body: adoption,
    advice: {
      unreachable: 'start it (`holdfast serve`, or its package), let TCP through to it, and run the same command again',
      unknown: 'run the same command again: adoption is idempotent',
    },
  });
  io.note(
    `${url.href} has cluster ${node.cluster} now: revision ${value.revision}, ${count(value.groups, 'group')}, ${count(value.nodes.length, 'node')}, ${count(value.tokens, 'token')}`,
  );
  const request = { query: 'follow', url: url.href, clusterKey: value.clusterKey } as const;
  await switchLocalNode(stateDir, request, 'holdfast doctor --node-only');
  const { missing, later } = await waitForNodes(setting, client, waitMs);
  if (value.lostWebhooks)
    io.note('WEBHOOKS ARE GONE: their URLs were known to the lost coordinator alone; holdfast webhook create URL');
  for (const { what } of adoption.spare.timed ?? [])
    io.note(`warning: ${what} will not happen: it was scheduled on the lost coordinator`);
  const { cluster, revision, lostWebhooks } = value;
  const answer = { schema: 'holdfast/adopted/v1', cluster, url: url.href, revision, nodes: value.nodes, missing };
  if (setting.json || (missing.length === 0 && later === undefined))
    print(setting, { ...answer, lostWebhooks }, 'every node follows it, and leases are renewed');
  io.note(`to make it the default: holdfast context set --url ${url.href} --cluster ${cluster} --token-file FILE`);
  if (later !== undefined)
    throw new CliError(
      EXIT.tryAgain,
      `${later} has a newer recovery snapshot: groups keep running, and nothing fails over until it is adopted`,
      { next: `run the same command on ${later}` },
    );
  if (missing.length > 0)
    throw new CliError(
      EXIT.tryAgain,
      `${missing.join(', ')} ${missing.length === 1 ? 'does' : 'do'} not follow yet: groups keep running, and nothing fails over meanwhile`,
      {
        lines: [
          '-> a node follows when it has had no contact with its coordinator for 10 s and reaches another node, or when this command is run on it',
          '-> for a node that is off, and stays off until the old coordinator is permanently gone: holdfast cluster confirm-history',
        ],
        next: 'holdfast status',
      },
    );
}

/** @param next the advice if this machine is not a node. @throws {CliError} */
export async function nodeHere(stateDir: string, next: string): Promise<NodeFile> {
  try {
    const node = await readNodeFile(stateDir);
    if (node !== undefined) return node;
  } catch (error) {
    if (errnoOf(error) !== 'EACCES') throw error;
    throw new CliError(EXIT.notAllowed, 'only root can read this node’s state', { next: 'run it as root' });
  }
  throw new CliError(EXIT.notSetUp, 'this machine is not a node of a cluster', { next });
}

/** @throws {CliError} if this node has no snapshot of its cluster. */
async function readRecoverySnapshot(stateDir: string, { cluster, history }: NodeFile): Promise<Adoption> {
  const files = new StateFile(stateDir);
  const [snapshot, { epochs, coordinator }] = await Promise.all([files.snapshot(), files.epochs()]);
  const isOwn = snapshot?.cluster === cluster && (history === null || snapshot.history === history);
  if (snapshot === undefined || !isOwn)
    throw new CliError(EXIT.refused, 'this node has no recovery snapshot', {
      next: 'try another node; agents and coordinators of earlier versions store none: docs/coordinator.md#if-no-node-has-a-recovery-snapshot',
    });
  return { spare: snapshot, epochs, coordinator };
}

/** A reachable coordinator needs no replacement, and two at once would cause a failover. @throws {CliError} */
async function requireOldCoordinatorDown({ io, stateDir }: Setting, { url }: NodeFile): Promise<void> {
  const untilMs = io.now() + DISCONNECT_TIMEOUT_MS;
  for (;;) {
    const { is } = await membership(stateDir);
    const answers = is !== 'unknown' && is !== 'stranger';
    if (!answers && (await askLocalAgent(stateDir))?.connected !== true) return;
    if (answers || io.now() >= untilMs) break;
    await pause(POLL_MS);
  }
  throw new CliError(EXIT.refused, `the coordinator at ${url} still answers this node`, {
    next: 'to move the cluster, first disable the old coordinator (`systemctl disable --now holdfast-coordinator` there; on Cloudflare `npx wrangler delete`), and run the same command again',
  });
}

/** @returns the nodes that have not switched to the new coordinator in time, and the one with a newer snapshot. */
async function waitForNodes({ io }: Setting, client: Client, waitMs: number) {
  const untilMs = io.now() + waitMs;
  let missing: readonly string[] | undefined;
  for (;;) {
    const { value } = await client.call('getStatus');
    const now = value.restored?.gathers === undefined ? [] : value.restored.waitingFor;
    for (const name of (missing ?? Object.keys(value.nodes)).filter((one) => !now.includes(one)))
      io.note(`${name} follows it`);
    missing = now;
    if (now.length === 0 || io.now() >= untilMs) return { missing: now, later: value.restored?.gathers?.later };
    await pause(Math.min(POLL_MS, Math.max(1, untilMs - io.now())));
  }
}

async function forgetStandby(setting: Setting, host: string, { ifExists }: IfExists): Promise<void> {
  const removed = await tolerating('not-found', ifExists, setting.call('forgetStandby', { params: { standby: host } }));
  printRemoved(setting, removed, `standby at ${host}`, `the standby at ${host} is no longer monitored`);
}

async function printUrl(setting: Setting): Promise<void> {
  const here = await coordinatorHere(setting.options, setting.io);
  if (here === undefined)
    throw new CliError(
      EXIT.notSetUp,
      `no coordinator has started in ${setting.options.data ?? DEFAULT_DATA_DIR}, or this user may not read it`,
      {
        next: 'run it as root on the coordinator’s machine; --data names another directory',
      },
    );
  const [url, ...others] = urlsOf(here);
  const answer = { url: url.href, fingerprint: pinIn(url) ?? null, others: others.map(({ href }) => href) };
  print(setting, { schema: 'holdfast/coordinator-url/v1', ...answer }, url.href);
  if (others.length > 0) setting.io.note(`it also listens on ${others.map(({ hostname }) => hostname).join(', ')}`);
}

export const registerCoordinator: Register = (program, action) => {
  const coordinator = program
    .command('coordinator')
    .description('Show the coordinator’s URL; replace a coordinator that is lost');
  coordinator
    .command('url')
    .option('--data <dir>', `the coordinator’s data directory (default: ${DEFAULT_DATA_DIR})`)
    .description('Print the URL of the coordinator on this machine, with the fingerprint of its certificate')
    .epilogue(`
The fingerprint follows #sha256=. Every command that takes a URL takes it too, and then talks only to the server with that key.

Example: holdfast coordinator url`)
    .action(action(printUrl));
  coordinator
    .command('adopt')
    .argument('<url>', 'URL of the new coordinator, as all nodes reach it; `holdfast coordinator url` prints it there')
    .option('--state-dir <dir>', 'state directory of the local node', DEFAULT_STATE_DIR)
    .option('--wait <duration>', 'how long to wait for the other nodes to follow', '30s')
    .description('Replace a lost coordinator with a new one, without interrupting groups')
    .epilogue(`
Run it as root on any one node, with the administrator's token of the new coordinator. The coordinator needs no cluster: an empty data directory will do, or a fresh
deployment to Cloudflare. This node uploads its recovery snapshot of document, nodes, tokens and leases; the other nodes follow. Failover resumes when every node has reported.

Example: holdfast coordinator adopt "$(ssh root@spare holdfast coordinator url)" --token-file admin.token`)
    .action(action(adopt));
  coordinator
    .command('forget-standby')
    .argument('<host>', 'as `holdfast status` names it')
    .option(...IF_EXISTS)
    .description('Stop monitoring a standby coordinator that is permanently gone')
    .epilogue('Example: holdfast coordinator forget-standby spare')
    .action(action(forgetStandby));
};
