/** `cluster`: creates and lists clusters, and confirms the history after a restore. */
import { isDeepStrictEqual } from 'node:util';
import { Option } from 'commander';
import { handshakeWith, textOf } from '../../node-agent/system/index.ts';
import { type ClusterKeys, LOCATIONS } from '../../schemas/api/api.ts';
import { nameSchema } from '../../schemas/names.ts';
import { pinIn, withPin } from '../../schemas/wire/pin.ts';
import { type Answer, Client } from '../client/client.ts';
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
import { CliError, EXIT } from '../exit.ts';
import { byTls, type CoordinatorHere, DEFAULT_DATA_DIR, leadsTo, urlsOf } from '../machine/endpoint.ts';
import { variable } from '../machine/environment.ts';
import { handOver, print, printDone, printJson, printTable, type Register, type Setting } from '../setting.ts';
import { table } from '../text/format.ts';
import { registerBackup } from './cluster-backup.ts';
import { registerDelete } from './cluster-delete.ts';
import { makeJoinToken, urlForNodes } from './join-token.ts';

interface CreateOptions {
  readonly location?: (typeof LOCATIONS)[number];
  readonly nodes?: string;
}

async function create(given: Setting, name: string, { location, nodes }: CreateOptions): Promise<void> {
  const names = nodeNames(nodes);
  const { io } = given;
  const setting = { ...given, options: { ...(await withLocalDefaults(given)), cluster: name } };
  const client = new Client(await connectionFrom(setting.options, io));
  warnIfPlain(client.base, io);
  await client.call('createCluster', { body: { name, location } });
  if (!setting.json) io.data(`cluster ${name} is made`);
  const named = (await saveFirstContext(setting, client)) ? '' : ` --cluster ${name}`;
  const answer = { schema: 'holdfast/cluster/v1', name, url: client.base.href };
  if (names.length > 0) return await invite(setting, client, names, answer);
  if (setting.json) printJson(io, answer);
  io.note(`next, for each machine: holdfast${named} node token create --node NAME`);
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
  const ifLost = 'the tokens are lost; `holdfast node token create --node NAME` makes others';
  if (await handOver(setting, lines.join('\n'), { ...answer, nodes }, ifLost))
    setting.io.note(`each token is good once, until ${nodes[0]?.expiresAt}`);
}

/**
 * Saves the options of the connection if nothing is saved yet. Errors are only printed, because the cluster exists already.
 * @returns whether the saved context names this cluster.
 */
async function saveFirstContext({ io, options }: Setting, { base, cluster }: Client): Promise<boolean> {
  const { url, tokenFile } = options;
  if (url === undefined || tokenFile === undefined || tokenFile === '-') return false;
  const path = contextPath(io.env);
  const wanted = contextOf({ url: base.href, cluster, tokenFile });
  const again = `holdfast context set --url ${wanted.url} --cluster ${cluster} --token-file ${wanted.tokenFile}`;
  try {
    const before = await readContext(io.env);
    if (isDeepStrictEqual(before, wanted)) return true;
    if (Object.keys(before).length > 0) {
      io.note(
        `warning: ${path} says otherwise and was left as it is: commands to come go by it. To have them go here: ${again}`,
      );
      return false;
    }
    io.note(`saved in ${await saveContext(io.env, wanted)}: commands to come are for this cluster`);
  } catch (error) {
    io.note(
      `warning: ${path} could not be written (${textOf(error)}); commands to come need --url, --cluster and --token-file`,
    );
    return false;
  }
  const other = ['HOLDFAST_URL', 'HOLDFAST_CLUSTER', 'HOLDFAST_TOKEN', 'HOLDFAST_TOKEN_FILE'].filter(
    (key) => io.env[key],
  );
  if (other.length > 0) io.note(`warning: ${other.join(' and ')} in the environment come before that`);
  return other.length === 0;
}

async function list(setting: Setting): Promise<void> {
  const { value, sent } = await setting.call('listClusters');
  const rows = value.clusters.map(({ name, createdAt }) => [name, createdAt]);
  const answer = { schema: 'holdfast/clusters/v1', ...sent };
  printTable(setting, answer, ['CLUSTER', 'MADE'], rows, 'no cluster yet; holdfast cluster create NAME makes one');
}

async function confirmHistory(setting: Setting): Promise<void> {
  await setting.call('confirmHistory');
  printDone(setting, 'confirmed: groups may be granted again');
}

async function rotateKey(setting: Setting): Promise<void> {
  printKeys(setting, await setting.call('rotateKey'));
  setting.io.note('nodes follow as they report; join tokens made before are not good any more: make them anew');
}

function printKeys(setting: Setting, { value, sent }: Answer<ClusterKeys>): void {
  const rows = value.keys.map(({ fingerprint, madeAt }, index) => [
    fingerprint,
    madeAt,
    index === 0 ? 'in use' : 'before',
  ]);
  const answer = { schema: 'holdfast/cluster-keys/v1', ...sent };
  print(setting, answer, table(['KEY', 'MADE', ''], rows));
}

export const registerCluster: Register = (program, action) => {
  const cluster = program.command('cluster').description('Make, list, back up, restore and delete clusters');
  cluster
    .command('create')
    .argument('<name>', 'lower-case letters, digits, - _ .')
    .addOption(
      new Option('--location <where>', 'near which part of the world Cloudflare is asked to keep it, once').choices(
        LOCATIONS,
      ),
    )
    .option('--nodes <names>', 'also print the command with which each of these joins: alice,bob')
    .option('--data <dir>', `of the coordinator on this machine (default: ${DEFAULT_DATA_DIR})`)
    .description('Make a cluster on the coordinator')
    .addHelpText(
      'after',
      `
On the coordinator’s machine it finds the URL, the administrator’s token and the certificate’s fingerprint by itself. Elsewhere give --url and --token-file.
--data comes before the environment and the saved context.
Where no context is saved yet, they and the cluster are saved as \`holdfast context set\` does.
Without --location, Cloudflare keeps the cluster near whoever makes it; it stays where it was made. A coordinator of your own is where it is.

Example: holdfast cluster create shop --nodes alice,bob
Example: holdfast cluster create shop --url https://ha.example.org --token-file admin.token
Example: holdfast cluster create shop --location weur   (western Europe)`,
    )
    .action(action(create));
  cluster
    .command('list')
    .description('Show the clusters of the coordinator')
    .addHelpText('after', '\nExample: holdfast cluster list')
    .action(action(list));
  cluster
    .command('confirm-history')
    .description('After the coordinator’s data was restored: grant again without waiting for every node')
    .addHelpText('after', '\nExample: holdfast cluster confirm-history   (once the silent nodes are known to be off)')
    .action(action(confirmHistory));
  cluster
    .command('keys')
    .description('Show the key by which nodes know the coordinator, and those before it')
    .addHelpText('after', '\nExample: holdfast cluster keys')
    .action(action(async (setting) => printKeys(setting, await setting.call('listKeys'))));
  cluster
    .command('rotate-key')
    .description('Make another key by which nodes know the coordinator')
    .addHelpText(
      'after',
      `
The old key signs the new one and is deleted. Nodes follow with their next report, or when they come back. Nothing is stopped.

Example: holdfast cluster rotate-key`,
    )
    .action(action(rotateKey));
  for (const register of [registerBackup, registerDelete]) register(cluster, action);
};
