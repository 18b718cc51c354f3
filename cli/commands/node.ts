/** `node` and `confirm-dead`: join tokens, draining, maintenance, removal, and the confirmation that a node is off. */

import { Option } from 'commander';
import { blockersText } from '../../messages/slot.ts';
import { DEFAULT_STATE_DIR } from '../../node-agent/state/index.ts';
import { formatDuration } from '../../schemas/duration.ts';
import { followStarted } from '../client/operation.ts';
import { SlotClient } from '../client/slot.ts';
import { CliError, EXIT, orUndefined } from '../exit.ts';
import { IF_EXISTS, type IfExists, printRemoved, tolerating } from '../idempotent.ts';
import { AT_OPTION, atOption } from '../moment.ts';
import { DEFAULT_WAIT, durationOption } from '../options.ts';
import { REASON_OPTION, reasonOption } from '../reason.ts';
import { print, printDone, type Register, type Setting } from '../setting.ts';
import { nodeTable } from '../text/status.ts';
import { createToken } from './join-token.ts';
import { registerFence } from './node-fence.ts';
import { afterForecast, type ForecastOptions, SAFE_OPTION, YES_OPTION } from './node-forecast.ts';
import { registerRoll } from './node-roll.ts';
import { setAccess } from './node-set-access.ts';
import { setUrl } from './node-set-url.ts';
import { registerSlot } from './node-slot.ts';
import { awaitPauseAck, awaitResumeAck, DEFAULT_FOR, type PauseOptions, pauseBody } from './pause.ts';

async function list(setting: Setting): Promise<void> {
  const { value } = await setting.call('getStatus');
  print(setting, { schema: 'holdfast/nodes/v1', nodes: value.nodes }, nodeTable(value, setting.io));
}

interface DrainOptions extends ForecastOptions {
  readonly wait: string;
  readonly at?: string;
  readonly reason?: string;
}

async function drain(setting: Setting, node: string, options: DrainOptions): Promise<void> {
  const waitMs = durationOption(options.wait, '--wait');
  const body = { at: atOption(options.at, setting.io), reason: reasonOption(options.reason) };
  const act = () => setting.call('drainNode', { params: { node }, body });
  // the coordinator checks a scheduled drain when it is due
  const started = body.at === undefined ? afterForecast(setting, { action: 'standby', node }, options, act) : act();
  await followStarted(setting, await started, waitMs);
}

async function ready(setting: Setting, node: string, { wait }: { readonly wait?: string }): Promise<void> {
  const waitMs = wait === undefined ? 0 : durationOption(wait, '--wait');
  const slot = waitMs > 0 ? new SlotClient(await setting.connect(), setting.io, node, waitMs) : undefined;
  // a coordinator that is too old for the wait refuses this before anything has changed
  await slot?.view();
  await setting.call('readyNode', { params: { node } });
  await slot?.until(async () => blockersText((await slot.view()).unready) || true);
  const shown = (await orUndefined(setting.call('getStatus')))?.value.nodes[node];
  const reports = shown && shown.state !== 'lost' && shown.silent !== true && shown.note === undefined;
  const detail =
    reports === false
      ? `${node} is no longer drained, but does not report: it runs nothing until it is back (--wait waits for that)`
      : `${node} may run groups again`;
  print(setting, { schema: 'holdfast/done/v1', detail, reports }, detail);
  await awaitResumeAck(setting, (_, { owner }) => owner === node);
}

async function maintenance(setting: Setting, node: string, options: PauseOptions & ForecastOptions): Promise<void> {
  const body = pauseBody(options, `holdfast node maintenance ${node}`);
  const done = `${node} is in maintenance for ${formatDuration(body.forMs)}: its groups are unmanaged and do not fail over; \`holdfast node ready ${node}\` ends it`;
  const act = () => setting.call('maintainNode', { params: { node }, body });
  await afterForecast(setting, { action: 'maintenance', node }, options, act);
  printDone(setting, done);
  await awaitPauseAck(setting, (_, { owner }) => owner === node);
}

async function remove(
  setting: Setting,
  node: string,
  options: ForecastOptions & IfExists & { readonly force: boolean },
): Promise<void> {
  const act = () => setting.call('removeNode', { params: { node }, body: { force: options.force } });
  const request = afterForecast(setting, { action: 'remove', node }, options, act);
  const removed = await tolerating('node-unknown', options.ifExists, request);
  printRemoved(setting, removed, `node ${node}`, `${node} is removed; its key is no longer accepted`);
}

const RISK = 'not-really-off';

async function confirmDead(setting: Setting, node: string, options: { readonly acceptRisk?: string }): Promise<void> {
  const { acceptRisk } = options;
  if (acceptRisk !== RISK)
    throw new CliError(
      EXIT.unsafe,
      acceptRisk === undefined
        ? `confirm-dead gives everything that ${node} runs to other nodes at once`
        : `“${acceptRisk}” is not the name of the risk`,
      {
        lines: [
          `If ${node} is still running, two machines then hold the same address and write to the same data.`,
          'Without this confirmation the groups move by themselves when its leases have expired: in seconds, or after a pause at the time that `holdfast status` says.',
          `Only a group with \`fence: power\`, or one that ${node} may have run alone while the coordinator was away, waits for this confirmation, for power fencing, or for ${node} to start.`,
        ],
        next: `make sure that it has no power (not only no network), then: holdfast confirm-dead ${node} --accept-risk=${RISK}`,
      },
    );
  await setting.call('confirmNodeDead', { params: { node }, body: { acceptRisk } });
  printDone(setting, `${node} is declared dead`);
}

export const registerNode: Register = (program, action) => {
  const node = program.command('node').description('Add, drain, maintain, fence and remove nodes');
  node
    .command('list')
    .description('Show the nodes of the cluster')
    .epilogue('Example: holdfast node list')
    .action(action(list));
  node
    .command('drain')
    .alias('standby')
    .argument('<node>', 'its name')
    .option(...AT_OPTION)
    .option(...REASON_OPTION)
    .addOption(new Option(...SAFE_OPTION).conflicts('at'))
    .option(...YES_OPTION)
    .option('--wait <duration>', 'how long to wait until its groups have moved; 0s: not at all', DEFAULT_WAIT)
    .description('Drain a node: its groups move away, and none comes back until `node ready`')
    .epilogue(
      'Example: holdfast node drain alice --wait 5m\nExample: holdfast node drain alice --at "Sun 04:00"   (returns at once)\nTo undo: holdfast node ready alice',
    )
    .action(action(drain));
  node
    .command('ready')
    .argument('<node>', 'its name')
    .addOption(new Option('--wait [duration]', 'wait until it reports and could run its groups').preset('10m'))
    .description('End a drain or maintenance, and free the node’s maintenance slot')
    .epilogue('Example: holdfast node ready alice --wait 10m')
    .action(action(ready));
  registerRoll(node, action);
  registerSlot(node, action);
  node
    .command('maintenance')
    .argument('<node>', 'its name')
    .option('--reason <text>', 'the reason, shown to other operators')
    .option('--for <duration>', 'time until the maintenance expires', DEFAULT_FOR)
    .option(...SAFE_OPTION)
    .option(...YES_OPTION)
    .description('Leave a node’s groups unmanaged, and place no more groups on it')
    .epilogue('Example: holdfast node maintenance alice --reason "new kernel" --for 30m')
    .action(action(maintenance));
  registerFence(node, action);
  node
    .command('remove')
    .argument('<node>', 'its name')
    .option('--force', 'even if it runs groups: they move when its leases expire', false)
    .option(...SAFE_OPTION)
    .option(...YES_OPTION)
    .option(...IF_EXISTS)
    .description('Remove a node from the cluster permanently')
    .epilogue('Example: holdfast node remove carol')
    .action(action(remove));
  node
    .command('set-url')
    .argument('<url>', 'URL of the same coordinator, as the nodes reach it; `holdfast coordinator url` prints it there')
    .option('--wait <duration>', 'how long to wait for the nodes to move', '30s')
    .option('--no-check', 'do not try the URL from this machine first')
    .option('--here', 'move only the node on this machine; as root, without a token')
    .option('--state-dir <dir>', 'state directory of the local node', DEFAULT_STATE_DIR)
    .description('Move all nodes to another URL of their coordinator, or from HTTP to TLS, while everything runs')
    .epilogue(`
The coordinator has to answer at both URLs. Each node checks that the same coordinator answers at the new one, and stays otherwise. A node that is off
follows when it is back. The saved context gets the new URL. Exit code 75: some nodes have not moved yet, and it says what to do for each.

Example: holdfast node set-url https://198.51.100.11:8443
Example: holdfast node set-url https://ha.example.org --here   (on a node that cannot reach the old URL)`)
    .action(action(setUrl));
  node
    .command('set-access')
    .argument('[url]', 'the coordinator URL that the token is for (default: this node’s)')
    .option('--state-dir <dir>', 'state directory of the local node', DEFAULT_STATE_DIR)
    .description('Save a Cloudflare Access service token on this node')
    .epilogue(`
Run it as root, with the token in CF_ACCESS_CLIENT_ID and CF_ACCESS_CLIENT_SECRET. The node sends it only to the origin of that URL.

Example: holdfast node set-access
Example: holdfast node set-access https://ha.example.org   (before the nodes move there)`)
    .action(action(setAccess));
  const token = node.command('token').description('One-time tokens for joining');
  token
    .command('create')
    .requiredOption('--node <name>', 'the node that may join with it')
    .option('--ttl <duration>', 'how long it is valid (the coordinator’s default: 30m)')
    .option('--join-url <url>', 'where that node reaches the coordinator (default: where this command does)')
    .description('Create a one-time join token; standard output contains only the token')
    .epilogue('Example: holdfast node token create --node bob | ssh bob holdfast join -')
    .action(action(createToken));
};

export const registerConfirmDead: Register = (program, action) => {
  program
    .command('confirm-dead')
    .argument('<node>', 'the machine that has no power')
    .option('--accept-risk <name>', `must be ${RISK}`)
    .description('Confirm that a machine is powered off, so that its groups move at once')
    .epilogue(`Example: holdfast confirm-dead alice --accept-risk=${RISK}`)
    .action(action(confirmDead));
};
