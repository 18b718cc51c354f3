/** `join`: makes this machine a node of a cluster. */

import { ANOTHER_PLACE, placeWarnings } from '../../messages/warnings.ts';
import {
  IdentityError,
  joinCluster,
  membership,
  type NodeFile,
  readServiceTokens,
  saveServiceTokens,
} from '../../node-agent/link/index.ts';
import { allowCommand, renderPolicy, TYPE_FORMS } from '../../node-agent/policy/index.ts';
import { DEFAULT_STATE_DIR, identityFiles, resetFile } from '../../node-agent/state/index.ts';
import {
  errnoOf,
  FileWriteError,
  isValidityError,
  machineIdentity,
  PIN_MISMATCH,
  textOf,
} from '../../node-agent/system/index.ts';
import { PEER_PORT } from '../../schemas/limits.ts';
import { Client, CloudflareFailure } from '../client/client.ts';
import { warnIfPlain } from '../client/context.ts';
import { serviceTokenFor } from '../client/service-token.ts';
import { CliError, EXIT, orUndefined } from '../exit.ts';
import type { Io } from '../io.ts';
import { type LanAddress, lanAddress, sameAddress } from '../machine/lan-address.ts';
import { startUnit, type UnitStart, unitsArePackaged } from '../machine/packaged.ts';
import { append } from '../options.ts';
import { printJson, type Register, type Setting } from '../setting.ts';
import { invitationFrom } from './join-invitation.ts';
import { ALLOW_FORMS, extendPolicy } from './policy.ts';
import { RESET_OPTION, WATCHDOG_OPTION } from './serve-and-agent.ts';

interface JoinOptions {
  readonly name?: string;
  readonly allow: readonly string[];
  readonly lanAddress?: string;
  readonly stateDir: string;
  readonly reset?: string;
  readonly watchdog?: string;
}

const ADVICE = {
  unreachable: 'check the URL and the network, and run the same join again: the token has not been used',
  unknown: 'run the same join again: the token is accepted again with this machine’s key',
} as const;

/** Error codes that mean the state directory is unusable. */
const STATE_DIR_ERRORS = new Set(['EACCES', 'EEXIST', 'ENAMETOOLONG', 'ENOSPC', 'ENOTDIR', 'EPERM', 'EROFS']);

async function join(setting: Setting, words: readonly string[], options: JoinOptions): Promise<void> {
  const { io } = setting;
  const invitation = invitationFrom(words, { ...setting.options, name: options.name }, io);
  const { guardArguments, resetChoice, resetFileText, resetBlocker } = await import('../../node-agent/leases/index.ts');
  // the token is valid once, so everything else is checked first
  const policy = policyText(options.allow);
  const reset = resetChoice(options.reset ?? 'none', options.watchdog);
  if ('problem' in reset) throw new CliError(EXIT.usage, reset.problem);
  const blocker = resetBlocker(reset);
  if (blocker !== undefined) throw new CliError(EXIT.refused, blocker.what, { next: blocker.next });
  const lan = options.lanAddress === undefined ? undefined : lanAddress(options.lanAddress);
  const { url, cluster, node, token } = await invitation();
  warnIfPlain(url, io);
  const { stateDir } = options;
  const fail = (error: unknown) => failWithAdvice(error, io.env);
  const given = serviceTokenFor(url, io.env);
  const serviceTokens = given ?? (await readServiceTokens(stateDir).catch(fail));
  const client = new Client({ url, cluster, token: undefined, serviceTokens });
  const result = await joinCluster({
    stateDir,
    url: url.href,
    cluster,
    node,
    token,
    policy,
    lan,
    reset: { text: resetFileText(reset), chosen: options.reset !== undefined },
    membership: () => membership(stateDir),
    enrol: async (body) => {
      const { value } = await client.call('agentEnrol', { body, advice: ADVICE });
      if (given !== undefined) await saveServiceTokens(stateDir, given);
      return value;
    },
  }).catch(fail);
  const { outcome } = result;
  const { node: nodeFile, policy: path } = identityFiles(stateDir);
  const notApplied: string[] = [];
  const skip = (option: string, advice: string) => {
    notApplied.push(option);
    io.note(`${option} was not applied: ${advice}`);
  };
  const isPolicyNew = result.outcome === 'joined' && result.policy === 'written';
  let isExtended = false;
  try {
    if (!isPolicyNew && options.allow.length > 0) isExtended = await extendPolicy(path, options.allow);
  } catch (error) {
    // the node has joined, so its agent is still started
    if (!(error instanceof CliError)) throw error;
    skip('--allow', `${error.message}; when that is repaired: ${allowCommand(options.allow, stateDir)}`);
  }
  if (!setting.json)
    io.data(
      outcome === 'joined'
        ? `joined: this machine is node ${node} of cluster ${cluster}`
        : `already joined: this machine is node ${node} of cluster ${cluster}; ${isExtended ? `--allow was added to ${path}` : 'nothing was changed'}`,
    );
  if (await isCoordinatorLocal(client))
    io.note(`${io.paint('red', 'warning:')} ${placeWarnings({ node }).join()}\n  ${ANOTHER_PLACE}`);
  const unconfirmed = result.outcome === 'already-joined' ? result.unconfirmed : undefined;
  if (unconfirmed !== undefined)
    io.note(
      `${io.paint('red', 'warning:')} the coordinator has not confirmed this membership (${unconfirmed}); if ${node} was removed, run the same join again`,
    );
  if (result.outcome === 'already-joined') {
    if (lan !== undefined && !sameLan(lan, result.identity.lan))
      skip('--lan-address', `to change it, edit \`lan\` in ${nodeFile} and restart the agent`);
    if (result.identity.url !== url.href)
      io.note(`it reaches the coordinator at ${result.identity.url}; holdfast node set-url URL --here changes that`);
    if (given !== undefined) io.note('the service token was not saved: holdfast node set-access does that');
    if (options.reset !== undefined) skip('--reset', `${resetFile(stateDir)} says how to change it`);
  } else {
    if (reset.kind !== 'none')
      io.note(
        `${resetFile(stateDir)} says that this machine is reset (--reset=${reset.kind}) if the guard cannot fence a group`,
      );
    io.note(
      isPolicyNew
        ? `${path} says what this node may be asked to run`
        : `${path} already exists${isExtended ? '; --allow was added to it' : ' and is unchanged'}`,
    );
    io.note(
      `its agent listens for the other nodes on UDP port ${lan?.port ?? PEER_PORT} of ${lan?.address ?? 'every address'}; let that through between the nodes`,
    );
  }
  const unit = unitsArePackaged(stateDir) ? await startUnit() : undefined;
  if (setting.json) {
    const agent = unit === undefined ? {} : { agent: unit.outcome };
    const changed = outcome === 'joined' || isExtended;
    const joined = { cluster, node, stateDir, outcome, changed, notApplied, unconfirmed };
    printJson(io, { schema: 'holdfast/joined/v1', ...joined, ...agent });
  }
  io.note(whatNext(unit, stateDir, guardArguments(reset)));
}

/** Whether the coordinator runs on this machine; false if it does not answer or is older. */
async function isCoordinatorLocal(client: Client): Promise<boolean> {
  const machine = machineIdentity();
  const health = await orUndefined(client.call('health'));
  return machine !== undefined && health?.value.machine === machine;
}

/** @throws {CliError} if the package's unit does not start; the node has joined by then. */
function whatNext(unit: UnitStart | undefined, stateDir: string, guardOptions: readonly string[]): string {
  const options = guardOptions.map((option) => ` ${option}`).join('');
  switch (unit?.outcome) {
    case undefined:
      return stateDir === DEFAULT_STATE_DIR
        ? `next: holdfast units install; with a unit of your own: systemctl enable --now holdfast; without a unit: holdfast agent${options}`
        : `next: holdfast agent --state-dir ${stateDir}${options}`;
    case 'started':
      return 'its agent runs, now and after every boot (holdfast.service)\nnext: holdfast doctor';
    case 'starts-at-boot':
      return 'systemd does not run here: the agent starts at the next boot (holdfast.service)';
    case 'failed':
      throw new CliError(EXIT.refused, `this machine has joined, but its agent does not start: ${unit.why}`, {
        next: 'journalctl -u holdfast -n 20 says why; when that is fixed: systemctl enable --now holdfast',
      });
    default:
      return unit satisfies never;
  }
}

/** A proxy variable suggests that this machine has no direct route to the coordinator. */
function withProxyAdvice(error: CliError, env: Io['env']): CliError {
  if (error instanceof CloudflareFailure || isValidityError(error.cause) || errnoOf(error.cause) === PIN_MISMATCH)
    return error;
  const proxy = ['https_proxy', 'HTTPS_PROXY', 'http_proxy', 'HTTP_PROXY'].find((name) => (env[name] ?? '') !== '');
  if (proxy === undefined) return error;
  return new CliError(error.exit, `${error.message}; ${proxy} is set, and Holdfast uses no proxy`, {
    next: 'let this machine reach the coordinator directly: its agent needs that all the time; then run the same join again',
    cause: error,
  });
}

function sameLan(asked: LanAddress, has: NodeFile['lan']): boolean {
  const { address, port } = has ?? { port: PEER_PORT };
  return asked.port === port && sameAddress(asked.address ?? '', address ?? '');
}

function policyText(allow: readonly string[]): string {
  try {
    return renderPolicy(allow);
  } catch (error) {
    throw new CliError(EXIT.usage, textOf(error), {
      next: `--allow takes ${ALLOW_FORMS}; \`holdfast join --help\` has examples`,
      cause: error,
    });
  }
}

function failWithAdvice(error: unknown, env: Io['env']): never {
  if (error instanceof CliError && error.exit === EXIT.unreachable) throw withProxyAdvice(error, env);
  if (error instanceof IdentityError) {
    const denied = error.reason === 'bad-token' || error.reason === 'not-the-coordinator';
    throw new CliError(denied ? EXIT.notAllowed : EXIT.refused, error.message, { cause: error });
  }
  if (error instanceof FileWriteError || STATE_DIR_ERRORS.has(errnoOf(error) ?? ''))
    throw new CliError(EXIT.refused, textOf(error), {
      next: 'join runs as root, or with a --state-dir that it can write to; the same token can be used again from here',
      cause: error,
    });
  throw error;
}

export const registerJoin: Register = (program, action) => {
  program
    .command('join')
    .argument(
      '[token|url...]',
      'the join token, or - to read it from standard input; or the coordinator as https://host/CLUSTER, with --token-file',
    )
    .option('--name <node>', 'name of this node (default: the token’s; with a URL, the host name)')
    .option(
      '--allow <what>',
      `what this node may be asked to run: ${TYPE_FORMS}, ocf=provider:type[:parameter=value]; repeatable (default: addresses of its own subnets and the DRBD resources of its own /etc/drbd.d)`,
      append,
      [],
    )
    .option(
      '--lan-address <ip[:port]>',
      `where its agent listens for the other nodes (default: every address, UDP port ${PEER_PORT})`,
    )
    .option(...RESET_OPTION)
    .option(...WATCHDOG_OPTION)
    .option('--state-dir <dir>', 'where key, identity and policy are kept', DEFAULT_STATE_DIR)
    .description('Make this machine a node: create a key pair, enrol it with a join token, and write its files')
    .epilogue(`
The token of \`holdfast node token create\` names coordinator, cluster and node, and pins the coordinator's certificate. It is valid once. Other users of
this machine can see arguments: where that matters, give the token on standard input or in a file.

Agents promise each other over the LAN not to start each other's groups, so that services keep running while the coordinator is unreachable. For that each
listens on UDP port ${PEER_PORT} of every address, or where --lan-address says; a firewall has to let it through between the nodes, both ways.
Only those promises need the port.

The command can be repeated. --allow then adds to the existing policy, as \`holdfast policy allow\` does.
If the coordinator is unreachable, a repeated join succeeds with a warning, because it cannot detect that the node was removed.

A Cloudflare Access service token in CF_ACCESS_CLIENT_ID and CF_ACCESS_CLIENT_SECRET is saved for the agent.

Examples:
  holdfast join hfj1_…
  holdfast join - --lan-address 192.0.2.7 < /root/token
  holdfast join --token-file /root/token --allow mount=/srv/mysql --allow service=mariadb.service
  holdfast join https://ha.example.org/shop --name bob --token-file - \\
    --allow vip=192.0.2.0/24 --allow ocf=heartbeat:nginx:configfile=/etc/nginx/*`)
    .action(action(join));
};
