/** `node reboot` and `node slot`: work on one node under the maintenance slot. */
import { existsSync } from 'node:fs';
import { DEFAULT_STATE_DIR } from '../../node-agent/state/index.ts';
import { DEFAULT_TASK, REBOOT_TASK } from '../../schemas/api/slot.ts';
import { formatDuration } from '../../schemas/duration.ts';
import { PAUSE_MAX_MS, SLOT_DEFAULT_MS } from '../../schemas/limits.ts';
import { nameSchema } from '../../schemas/names.ts';
import { Client } from '../client/client.ts';
import { readerHere } from '../client/context.ts';
import { SlotClient } from '../client/slot.ts';
import { CliError, EXIT } from '../exit.ts';
import { runInForeground, SIGNALLED } from '../machine/foreground.ts';
import { durationOption } from '../options.ts';
import { REASON_OPTION, reasonOption } from '../reason.ts';
import { type CliCommand, print, type Register, type Setting } from '../setting.ts';
import { oneLine } from '../text/format.ts';

export interface SlotOptions {
  readonly wait: string;
  readonly for: string;
  readonly reboot?: boolean;
  readonly reason?: string;
}

const DEFAULT_TIME = formatDuration(SLOT_DEFAULT_MS);
export const REBOOT_OPTION = ['--reboot', 'the work reboots the node, which is back only with a new boot id'] as const;

export const withSlotOptions = (command: CliCommand, wait = DEFAULT_TIME) =>
  command
    .option(...REASON_OPTION)
    .option('--wait <duration>', 'the limit of each wait: for the slot, for the drain, for the return', wait)
    .option('--for <duration>', 'how long a node may keep the slot before a notice is raised', DEFAULT_TIME);

/** @throws {CliError} `usage` */
export function readSlotOptions({ wait, for: lasts, reboot = false, reason }: SlotOptions) {
  const forMs = durationOption(lasts, '--for');
  if (forMs <= 0 || forMs > PAUSE_MAX_MS)
    throw new CliError(EXIT.usage, `--for: ${lasts} is not between 1ms and ${formatDuration(PAUSE_MAX_MS)}`);
  return { waitMs: durationOption(wait, '--wait'), request: { forMs, reboot, reason: reasonOption(reason) } };
}

const printResult = (setting: Setting, changed: boolean, detail: string) =>
  print(setting, { schema: 'holdfast/done/v1', detail, changed }, detail);

async function reboot(setting: Setting, given: readonly string[], options: SlotOptions): Promise<void> {
  const { waitMs, request } = readSlotOptions(options);
  // `node reboot bob` must not drain this node
  if (given.length > 0)
    throw new CliError(EXIT.usage, 'this command takes no node: it reboots the machine on which it runs', {
      next: `holdfast node roll --reboot --nodes ${nameSchema.safeParse(given[0]).data ?? 'NODE'} -- ssh {node} reboot`,
    });
  const member = await readerHere(setting.stateDir);
  if (member === 'not-joined')
    throw new CliError(EXIT.notSetUp, 'this machine is not a node', { next: 'run it on the node to reboot' });
  if (member === 'not-allowed')
    throw new CliError(EXIT.notAllowed, 'only root can read this node’s key', { next: 'run it as root' });
  const { url, cluster, node } = member.identity;
  const slot = new SlotClient(
    new Client({ url: new URL(url), cluster, token: undefined, member }),
    setting.io,
    node,
    waitMs,
  );
  const id = await slot.acquire({ ...request, reason: request.reason ?? 'node reboot', task: REBOOT_TASK });
  // the PATH of cron lacks /sbin
  const command = existsSync('/run/systemd/system') ? ['systemctl', 'reboot'] : ['/sbin/reboot'];
  try {
    // first, because this process does not outlive the reboot
    await slot.release(id);
    const code = await runInForeground(setting, command);
    if (code !== 0 && code < SIGNALLED)
      throw new CliError(
        EXIT.refused,
        `\`${command.join(' ')}\` exited with ${code}, so the reboot of ${node} is cancelled`,
      );
  } catch (error) {
    await slot.abandon(id, 'cancelled');
    throw error;
  }
  printResult(
    setting,
    true,
    `${node} is drained and reboots; it returns the maintenance slot when it is back and healthy`,
  );
}

const TASK_OPTION = [
  '--task <task>',
  'names the work; tools that may run at the same time need different names',
  DEFAULT_TASK,
] as const;
type TaskOptions = SlotOptions & { readonly task: string };

async function acquire(setting: Setting, node: string, { task, ...options }: TaskOptions): Promise<void> {
  const { waitMs, request } = readSlotOptions(options);
  const slot = new SlotClient(await setting.connect(), setting.io, node, waitMs);
  const { slot: before } = await slot.view();
  await slot.acquire({ ...request, task });
  const isRepeat = before?.node === node && before.task === task && before.phase === 'held';
  printResult(
    setting,
    !isRepeat,
    `${node} is drained, and has the maintenance slot until \`holdfast node slot release\``,
  );
}

async function release(
  setting: Setting,
  node: string,
  { wait, task }: Pick<TaskOptions, 'wait' | 'task'>,
): Promise<void> {
  const slot = new SlotClient(await setting.connect(), setting.io, node, durationOption(wait, '--wait'));
  const { slot: held, last } = await slot.view();
  if (held?.node !== node && last?.task === task && last.cancelled !== undefined)
    throw new CliError(EXIT.refused, `${node} lost the maintenance slot at ${last.at}: ${oneLine(last.cancelled)}`, {
      next: 'check its health with `holdfast status`',
    });
  if (held?.node !== node) return printResult(setting, false, `${node} does not have the maintenance slot`);
  if (held.task !== task)
    throw new CliError(EXIT.refused, `${node} has the maintenance slot for another task, ${held.task}`, {
      next: `repeat that work, or abandon it: holdfast node ready ${node}`,
    });
  await slot.release(held.id);
  await slot.returned(held.id);
  printResult(setting, true, `${node} is back, and has returned the maintenance slot`);
}

export const registerSlot: Register = (node, action) => {
  const rebooting = withSlotOptions(node.command('reboot'), '2h')
    .option('--state-dir <dir>', 'state directory of the local node', DEFAULT_STATE_DIR)
    .allowExcessArguments()
    .description('Reboot this node as soon as every group stays served without it')
    .epilogue(`
Waits for the maintenance slot, drains this node and reboots it. The node is made ready when it is back and healthy.
Run it on the node, as root; it needs no token. Exit code 124: the wait has ended, and nothing was rebooted.

Example: test ! -e /run/reboot-required || holdfast node reboot`);
  rebooting.action(action((setting, options: SlotOptions) => reboot(setting, rebooting.args, options)));
  const slot = node
    .command('slot')
    .description('The maintenance slot, for tools that do the work on a node themselves');
  withSlotOptions(slot.command('acquire').argument('<node>', 'its name'))
    .option(...REBOOT_OPTION)
    .option(...TASK_OPTION)
    .description('Wait for the maintenance slot, and until the node is drained with every group served')
    .epilogue('Example: holdfast node slot acquire alice --reboot')
    .action(action(acquire));
  slot
    .command('release')
    .argument('<node>', 'its name')
    .option(...TASK_OPTION)
    .option('--wait <duration>', 'how long to wait for the node', DEFAULT_TIME)
    .description('Wait until the node is back and healthy, which ends its drain and frees the slot')
    .epilogue('Example: holdfast node slot release alice')
    .action(action(release));
};
