/** `owns`: asks the local agent whether this node owns a group. Exit codes 0 and 1 are answers; no error uses them. */
import { get, type IncomingMessage } from 'node:http';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { DEFAULT_STATE_DIR, ownsSocket } from '../../node-agent/state/index.ts';
import { bootMs, errnoOf, textOf } from '../../node-agent/system/index.ts';
import { MAX_TIMER_MS } from '../../schemas/limits.ts';
import { nameSchema } from '../../schemas/names.ts';
import { type OwnsResponse, ownsResponseSchema } from '../../schemas/ownership.ts';
import { CliError, EXIT } from '../exit.ts';
import { durationOption } from '../options.ts';
import { print, type Register, type Setting } from '../setting.ts';

const RETRY_MS = 100;
const LIST_GROUPS = '`holdfast status` lists the groups';
const CHECK_AGENT = 'systemctl status holdfast';

const REASONS: Readonly<Record<OwnsResponse['reason'], string>> = {
  running: 'the group is running',
  degraded: 'the group is running without an optional resource',
  'no-lease': 'this node does not hold the lease',
  'not-started': 'the group is not fully started',
  stopping: 'the group is stopping',
  probing: 'the agent is still probing the resources',
  'guard-lost': 'the agent has lost its guard',
  'unknown-group': 'this node knows no such group',
  everywhere: 'an everywhere group has no owner',
};

async function request(socketPath: string, group: string, signal: AbortSignal): Promise<OwnsResponse> {
  const sentMs = bootMs();
  const incoming = await new Promise<IncomingMessage>((resolve, reject) => {
    get({ socketPath, path: `/owns/${group}`, agent: false, signal }, resolve).on('error', reject);
  });
  const { data: response } = ownsResponseSchema.safeParse(await json(incoming));
  if (response === undefined) throw new Error('its response has an unknown format');
  if (response.owns !== true) return response;
  // as in O1, count from the request: either process may have been frozen since
  const expiresInMs = response.expiresInMs - (bootMs() - sentMs);
  if (expiresInMs <= 0) throw new Error('its response arrived after the lease expiry'); // mutant: owns/send-time
  return { ...response, expiresInMs };
}

function unreachable(socketPath: string, cause: unknown): CliError {
  const code = errnoOf(cause);
  if (code === 'ENOENT' || code === 'ECONNREFUSED')
    return new CliError(EXIT.unreachable, `no agent listens on ${socketPath}`, {
      next: `${CHECK_AGENT}; if the agent is older than this command, restart it; if it has a --state-dir, give the same here`,
    });
  if (code === 'EACCES')
    return new CliError(EXIT.notAllowed, `cannot connect to ${socketPath}: permission denied`, {
      next: 'restart the agent, which opens the socket to all users; a sandbox must allow access to it',
    });
  const why = code === 'ABORT_ERR' ? 'timed out' : textOf(cause);
  return new CliError(EXIT.unreachable, `no answer from the agent on ${socketPath}: ${why}`, { next: CHECK_AGENT });
}

/** Retries until the timeout, so that a restart of the agent does not skip a job. @throws {CliError} */
export async function queryAgent(socketPath: string, group: string, timeoutMs: number): Promise<OwnsResponse> {
  const signal = AbortSignal.timeout(Math.min(timeoutMs, MAX_TIMER_MS));
  for (;;) {
    const result = await request(socketPath, group, signal).catch((error: unknown) => unreachable(socketPath, error));
    if (!(result instanceof CliError) && !isTransient(result)) return result;
    await sleep(RETRY_MS);
    if (!signal.aborted) continue;
    if (result instanceof CliError) throw result;
    return result;
  }
}

const isTransient = ({ reason }: OwnsResponse) => reason === 'probing' || reason === 'guard-lost';

async function owns(setting: Setting, group: string, options: { timeout: string; quiet?: true }): Promise<void> {
  if (!nameSchema.safeParse(group).success)
    throw new CliError(EXIT.usage, `“${group}” is not a group name`, { next: LIST_GROUPS });
  const { context, url, cluster, tokenFile } = setting.options;
  if ((context ?? url ?? cluster ?? tokenFile) !== undefined)
    throw new CliError(EXIT.usage, '`holdfast owns` asks only the local agent', {
      next: 'omit --context, --url, --cluster and --token-file; --state-dir selects an agent',
    });
  const timeoutMs = durationOption(options.timeout, '--timeout');
  if (timeoutMs === 0) throw new CliError(EXIT.usage, '--timeout: must be longer than 0', { next: 'try --timeout 1s' });
  const response = await queryAgent(ownsSocket(setting.stateDir), group, timeoutMs);
  const { node, reason } = response;
  if (response.owns === null) {
    const message = `cannot determine whether ${node} owns ${group}: ${REASONS[reason]}`;
    if (isTransient(response)) throw new CliError(EXIT.tryAgain, message, { next: 'try again, or raise --timeout' });
    const next =
      response.promotedBy === undefined ? LIST_GROUPS : `for the primary: holdfast owns ${response.promotedBy}`;
    throw new CliError(EXIT.usage, message, { next });
  }
  setting.io.exit.code = response.owns ? EXIT.ok : EXIT.refused;
  const verdict = response.owns ? `owns ${group} (epoch ${response.epoch})` : `does not own ${group}`;
  if (options.quiet !== true) print(setting, response, `${node} ${verdict}: ${REASONS[reason]}`);
}

export const registerOwns: Register = (program, action) => {
  program
    .command('owns')
    .argument('<group>', 'its name')
    .option('-q, --quiet', 'print only errors')
    .option('--timeout <duration>', 'how long to wait for an agent that is restarting or does not answer', '5s')
    .option('--state-dir <dir>', 'the state directory of the agent to ask; it need not be readable', DEFAULT_STATE_DIR)
    .description('Check whether this node owns a group and has fully started it; needs no root, token or coordinator')
    .epilogue(`
Exits with 0 for yes, 1 for no, and 64 or higher if it cannot know.
It fences nothing: the group may move while your job runs. --json gives the epoch, which is the fencing token.

Example: holdfast owns --quiet db && /usr/local/bin/nightly-report`)
    .action(action(owns));
};
