/** `cluster`: creates and lists clusters, and confirms the history after a restore. */
import { isDeepStrictEqual } from 'node:util';
import { Option } from 'commander';
import { handshakeWith, textOf } from '../../node-agent/system/index.ts';
import { type ClusterKeys, LOCATIONS } from '../../schemas/api/api.ts';
import { nameSchema } from '../../schemas/names.ts';
import { pinIn, withPin } from '../../schemas/wire/pin.ts';
import { type ApiResponse, Client } from '../client/client.ts';
import {
  type ConnectionOptions,
  connectionFrom,
  contextOf,
  contextPath,
  coordinatorHere,
  coordinatorUrl,
  readContext,
  saveContext,
  warnIfPlain,
  withKnownTls,
} from '../client/context.ts';
import { CONNECTION_VARIABLES } from '../client/named-contexts.ts';
import { CliError, EXIT } from '../exit.ts';
import { IF_NOT_EXISTS, type IfNotExists, tolerating } from '../idempotent.ts';
import { byTls, type CoordinatorHere, DEFAULT_DATA_DIR, leadsTo, urlsOf } from '../machine/endpoint.ts';
import { variable } from '../machine/environment.ts';
import { print, printDone, printJson, printSecret, printTable, type Register, type Setting } from '../setting.ts';
import { table } from '../text/format.ts';
import { registerBackup } from './cluster-backup.ts';
import { registerDelete } from './cluster-delete.ts';
import { makeJoinToken, urlForNodes } from './join-token.ts';

interface CreateOptions extends IfNotExists {
  readonly location?: (typeof LOCATIONS)[number];
  readonly nodes?: string;
}

async function create(given: Setting, name: string, { location, nodes, ifNotExists }: CreateOptions): Promise<void> {
  const names = nodeNames(nodes);
  const { io } = given;
  const setting = { ...given, options: { ...(await withLocalDefaults(given)), cluster: name } };
  const client = new Client(await connectionFrom(setting.options, io));
  warnIfPlain(client.base, io);
  const request = client.call('createCluster', { body: { name, location } });
  const changed = (await tolerating('cluster-exists', ifNotExists, request)) !== undefined;
  if (!setting.json) io.data(`cluster ${name} ${changed ? 'is created' : 'exists already'}`);
  const named = (await saveFirstContext(setting, client)) ? '' : ` --cluster ${name}`;
  const answer = { schema: 'holdfast/cluster/v1', name, url: client.base.href, changed };
  const known = changed || names.length === 0 ? {} : (await client.call('getStatus')).value.nodes;
  const unjoined = names.filter((node) => known[node]?.joined !== true || known[node].state === 'removed');
  if (unjoined.length > 0) return await invite(setting, client, unjoined, answer);
  if (setting.json) printJson(io, names.length === 0 ? answer : { ...answer, nodes: [] });
  if (changed) io.note(`next, for each machine: holdfast${named} node token create --node NAME`);
}

function nodeNames(list: string | undefined): string[] {
  const names = [...new Set(list?.split(',').map((name) => name.trim()))];
  const wrong = names.find((name) => !nameSchema.safeParse(name).success);
  if (wrong === undefined) return names;
  throw new CliError(EXIT.usage, `--nodes: “${wrong}” cannot be the name of a node`, {
    next: 'write names of lower-case letters, digits, - _ . with commas between them: --nodes alice,bob',
  });
}

/** Fills in the local coordinator's URL and token file, unless the options select another coordinator. */
async function withLocalDefaults({ io, options }: Setting): Promise<ConnectionOptions> {
  const here = await coordinatorHere(options, io);
  if (here === undefined) {
    if (options.data === undefined) return options;
    throw new CliError(EXIT.notSetUp, `no coordinator has started in ${options.data}, or this user may not read it`, {
      next: 'give the --data of `holdfast serve`, and run this as its user or as root',
    });
  }
  const hasData = options.data !== undefined;
  const hasToken = ['HOLDFAST_TOKEN', 'HOLDFAST_TOKEN_FILE'].some((key) => variable(io.env, key) !== undefined);
  const tokenFile = options.tokenFile ?? (hasToken && !hasData ? undefined : here.tokenFile);
  const named =
    options.url ?? variable(io.env, 'HOLDFAST_URL') ?? (hasData ? undefined : (await readContext(io.env)).url);
  if (named !== undefined) {
    const url = coordinatorUrl(named);
    if (await leadsTo(url, here)) return { ...options, url: (await withKnownTls(url, options, io)).href, tokenFile };
    if (!hasData) return options;
    if (options.url !== undefined) return { ...options, url: (await pinnedIfForwarded(url, here)).href, tokenFile };
  }
  const [found, ...others] = urlsOf(here);
  const choice = others.map(({ hostname }) => hostname).join(', ');
  io.note(
    `the coordinator on this machine is at ${found.origin}${choice === '' ? '' : `; if nodes reach it at ${choice} instead, give --url`}`,
  );
  return { ...options, url: found.href, tokenFile };
}

/** A forwarded port shows the coordinator's own key; a proxy has another. */
async function pinnedIfForwarded(url: URL, { pin }: CoordinatorHere): Promise<URL> {
  if (pin === undefined || pinIn(url) !== undefined) return url;
  const handshake = await handshakeWith(byTls(url));
  return handshake.is === 'tls' && handshake.pin === pin ? withPin(byTls(url), pin) : url;
}

/** Prints the command with which each node joins. */
async function invite(setting: Setting, client: Client, names: readonly string[], answer: object): Promise<void> {
  const url = await urlForNodes(setting, client);
  const made = [];
  for (const name of names) made.push(await makeJoinToken(client, url, name));
  const nodes = made.map(({ node, joinToken, expiresAt }) => ({ node, joinToken, expiresAt }));
  const lines = nodes.map(({ node, joinToken }) => `on ${node}:\n  holdfast join ${joinToken}`);
  const ifLost = 'the tokens are lost; `holdfast node token create --node NAME` creates new ones';
  if (await printSecret(setting, lines.join('\n'), { ...answer, nodes }, ifLost))
    setting.io.note(`each token is valid once, until ${nodes[0]?.expiresAt}`);
}

/**
 * Saves the connection if the context is empty or lacks only the cluster. Errors are only printed, because the cluster exists already.
 * @returns whether the saved context names this cluster.
 */
async function saveFirstContext({ io, options }: Setting, { base, cluster }: Client): Promise<boolean> {
  const path = contextPath(io.env);
  try {
    const before = await readContext(io.env);
    // `npm run deploy` saves a context without a cluster
    const defaults = before.url === base.href && before.cluster === undefined ? before : {};
    const { url = defaults.url, tokenFile = defaults.tokenFile } = options;
    if (url === undefined || tokenFile === undefined || tokenFile === '-') return false;
    const wanted = { ...before, ...contextOf({ url: base.href, cluster, tokenFile }) };
    if (isDeepStrictEqual(before, wanted)) return true;
    if (Object.keys(before).length > 0 && !isDeepStrictEqual({ cluster, ...before }, wanted)) {
      const again = `holdfast context set --url ${wanted.url} --cluster ${cluster} --token-file ${wanted.tokenFile}`;
      io.note(`warning: ${path} has another context and was not changed. To use this cluster by default: ${again}`);
      return false;
    }
    io.note(`saved in ${await saveContext(io.env, wanted)}: this cluster is now the default`);
  } catch (error) {
    io.note(
      `warning: ${path} could not be written (${textOf(error)}); later commands need --url, --cluster and --token-file`,
    );
    return false;
  }
  const other = CONNECTION_VARIABLES.filter((key) => io.env[key]);
  if (other.length > 0) io.note(`warning: ${other.join(' and ')} in the environment will override the context`);
  return other.length === 0;
}

async function list(setting: Setting): Promise<void> {
  const { value, sent } = await setting.call('listClusters');
  const rows = value.clusters.map(({ name, createdAt }) => [name, createdAt]);
  const answer = { schema: 'holdfast/clusters/v1', ...sent };
  printTable(setting, answer, ['CLUSTER', 'CREATED'], rows, 'no cluster yet; holdfast cluster create NAME creates one');
}

async function confirmHistory(setting: Setting): Promise<void> {
  await setting.call('confirmHistory');
  printDone(setting, 'confirmed: groups may be granted again');
}

async function rotateKey(setting: Setting): Promise<void> {
  printKeys(setting, await setting.call('rotateKey'));
  setting.io.note('nodes switch with their next report; existing join tokens are now invalid: create new ones');
}

function printKeys(setting: Setting, { value, sent }: ApiResponse<ClusterKeys>): void {
  const rows = value.keys.map(({ fingerprint, madeAt }, index) => [
    fingerprint,
    madeAt,
    index === 0 ? 'in use' : 'previous',
  ]);
  const answer = { schema: 'holdfast/cluster-keys/v1', ...sent };
  print(setting, answer, table(['KEY', 'CREATED', ''], rows));
}

export const registerCluster: Register = (program, action) => {
  const cluster = program.command('cluster').description('Create, list, back up, restore and delete clusters');
  cluster
    .command('create')
    .argument('<name>', 'lower-case letters, digits, - _ .')
    .addOption(
      new Option('--location <where>', 'Cloudflare’s location hint; cannot be changed later').choices(LOCATIONS),
    )
    .option('--nodes <names>', 'also print the join command for each of these nodes: alice,bob')
    .option('--data <dir>', `data directory of the local coordinator (default: ${DEFAULT_DATA_DIR})`)
    .option(...IF_NOT_EXISTS)
    .description('Create a cluster on the coordinator')
    .epilogue(`
On the coordinator’s machine it finds the URL, the administrator’s token and the certificate’s fingerprint by itself. Elsewhere give --url and --token-file.
--data overrides the environment and the saved context.
If there is no context yet, URL, token file and cluster are saved as \`holdfast context set\` does.
Without --location, Cloudflare places the cluster near the caller, permanently. A self-hosted coordinator ignores it.

Example: holdfast cluster create shop --nodes alice,bob
Example: holdfast cluster create shop --url https://ha.example.org --token-file admin.token
Example: holdfast cluster create shop --location weur   (western Europe)`)
    .action(action(create));
  cluster
    .command('list')
    .description('Show the clusters of the coordinator')
    .epilogue('Example: holdfast cluster list')
    .action(action(list));
  cluster
    .command('confirm-history')
    .description('After a restore: use the restored document, and grant leases without waiting for missing nodes')
    .epilogue('Example: holdfast cluster confirm-history   (once the silent nodes are known to be off)')
    .action(action(confirmHistory));
  cluster
    .command('keys')
    .description('List the current and previous keys that authenticate the coordinator to its nodes')
    .epilogue('Example: holdfast cluster keys')
    .action(action(async (setting) => printKeys(setting, await setting.call('listKeys'))));
  cluster
    .command('rotate-key')
    .description('Replace the key that authenticates the coordinator to its nodes')
    .epilogue(`
The old key signs the new one and is deleted. Nodes follow with their next report, or when they come back. Nothing is stopped.

Example: holdfast cluster rotate-key`)
    .action(action(rotateKey));
  for (const register of [registerBackup, registerDelete]) register(cluster, action);
};
