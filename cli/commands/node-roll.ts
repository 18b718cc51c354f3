/** `node roll`: runs a command for one node after the other, each under the maintenance slot. */
import { createHash } from 'node:crypto';
import { basename } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { DEFAULT_STATE_DIR } from '../../node-agent/state/index.ts';
import { anySignal } from '../../node-agent/system/index.ts';
import type { Status } from '../../schemas/api/api.ts';
import type { AcquireSlot, SlotView } from '../../schemas/api/slot.ts';
import { ROLL_RESUME_MS } from '../../schemas/limits.ts';
import { nameSchema } from '../../schemas/names.ts';
import { shellWord } from '../../schemas/phrases.ts';
import { namesOffered } from '../../schemas/spelling.ts';
import { readerHere } from '../client/context.ts';
import { SlotClient } from '../client/slot.ts';
import { CliError, EXIT, orUndefined } from '../exit.ts';
import { runInForeground, SIGNALLED } from '../machine/foreground.ts';
import { askToContinue } from '../options.ts';
import { print, type Register, type Setting } from '../setting.ts';
import { REBOOT_OPTION, readSlotOptions, type SlotOptions, withSlotOptions } from './node-slot.ts';

interface RollOptions extends SlotOptions {
  readonly nodes?: readonly string[];
  readonly restart?: boolean;
  readonly yes?: boolean;
}

interface Work {
  readonly command: readonly string[];
  readonly request: Omit<AcquireSlot, 'id'>;
  readonly waitMs: number;
}

const PLACEHOLDER = '{node}';
const EXAMPLE = `holdfast node roll --reboot -- ssh ${PLACEHOLDER} 'apt-get -y upgrade && reboot'`;
/** How long after a cut connection the node must begin to go down. systemd may first wait 90 s for a session. */
const SHUTDOWN_BEGINS_MS = 120_000;
const POLL_MS = 5_000;

async function roll(setting: Setting, command: readonly string[], options: RollOptions): Promise<void> {
  const { io } = setting;
  const { waitMs, request } = readSlotOptions(options);
  if (!command.some((word) => word.includes(PLACEHOLDER)))
    throw new CliError(EXIT.usage, `the command runs on this machine, and has no ${PLACEHOLDER} for the node’s name`, {
      next: EXAMPLE,
    });
  const client = await setting.connect();
  const { value: status } = await client.call('getStatus');
  const nodes = rollOrder(status, options.nodes);
  // the coordinator stores only this hash: the command may contain a secret
  const hash = createHash('sha256').update(JSON.stringify([command, request.reboot]));
  const task = `roll-${hash.digest('hex').slice(0, 16)}`;
  const pending: SlotClient[] = [];
  for (const slot of nodes.map((node) => new SlotClient(client, io, node, waitMs))) {
    const at = completedAt(await slot.view(), task);
    if (at === undefined || options.restart === true) pending.push(slot);
    else io.note(`${slot.node}: skipped, because this roll completed it at ${at}`);
  }
  const rolled = pending.map(({ node }) => node);
  if (request.reboot) await refuseOwnReboot(setting, status.cluster, rolled);
  if (options.yes !== true && rolled.length > 0) {
    const plan = `This drains ${rolled.join(', then ')}, and runs for each: ${commandText(command)}`;
    if (!io.mayAsk)
      throw new CliError(EXIT.refused, 'nothing was changed, because there is no terminal to confirm on', {
        lines: [plan],
        next: 'add --yes before the `--`',
      });
    await askToContinue(io, `${plan}\nContinue?`);
  }
  const clearResults = () => Promise.all(nodes.map((node) => client.call('clearSlotResult', { params: { node } })));
  if (options.restart === true) await clearResults();
  const work = { command, waitMs, request: { ...request, task, reason: request.reason ?? 'node roll' } };
  for (const [index, slot] of pending.entries()) {
    io.note(`${slot.node}: node ${index + 1} of ${pending.length}`);
    await rollNode(setting, slot, work).catch((cause: unknown) => {
      if (!(cause instanceof CliError)) throw cause;
      throw new CliError(cause.exit, cause.message, {
        lines: [`The roll has stopped. Not completed: ${rolled.slice(index).join(', ')}.`],
        next: `check \`holdfast status\` and repair the cause; the same command then continues with ${slot.node}`,
        cause,
      });
    });
    io.note(`${slot.node}: done`);
  }
  await clearResults();
  const skipped = nodes.filter((node) => !rolled.includes(node));
  print(setting, { schema: 'holdfast/rolled/v1', rolled, skipped }, `the roll is complete: ${nodes.join(', ')}`);
}

const commandText = (command: readonly string[]) => command.map(shellWord).join(' ');

/** The holder of the slot first, then standbys before owners. Lost nodes are last, so that they delay no other. */
function rollOrder({ nodes, groups, slot }: Status, chosen: readonly string[] | undefined): string[] {
  // the names become part of a command, so the coordinator is not trusted to have validated them
  const members = Object.keys(nodes).filter((name) => nodes[name]?.joined && nameSchema.safeParse(name).success);
  const unknown = chosen?.find((name) => !members.includes(name));
  if (unknown !== undefined)
    throw new CliError(EXIT.usage, `--nodes: no node “${unknown}” has joined${namesOffered(unknown, members)}`);
  if (members.length === 0) throw new CliError(EXIT.refused, 'no node has joined this cluster');
  const rank = (name: string) => {
    if (slot?.node === name) return -1;
    if (nodes[name]?.state === 'lost') return Number.MAX_SAFE_INTEGER;
    return Object.values(groups).filter(({ owner }) => owner === name).length;
  };
  return members.filter((name) => chosen?.includes(name) !== false).toSorted((a, b) => rank(a) - rank(b));
}

function completedAt({ node, slot, last, at }: SlotView, task: string): string | undefined {
  if (last?.task !== task || last.cancelled !== undefined || (slot?.node === node && slot.task === task))
    return undefined;
  return Date.parse(at) - Date.parse(last.at) < ROLL_RESUME_MS ? last.at : undefined;
}

async function refuseOwnReboot({ stateDir }: Setting, cluster: string, nodes: readonly string[]): Promise<void> {
  const here = await readerHere(stateDir);
  if (typeof here === 'string' || here.identity.cluster !== cluster || !nodes.includes(here.identity.node)) return;
  throw new CliError(EXIT.usage, `this machine is ${here.identity.node}, and its reboot would end the roll`, {
    next: 'run the roll on another machine; or name the other nodes with --nodes, then run `holdfast node reboot` here',
  });
}

async function rollNode(setting: Setting, slot: SlotClient, work: Work): Promise<void> {
  const view = await slot.view();
  if (completedAt(view, work.request.task) !== undefined) return;
  const { slot: earlier } = view;
  const isOwn = earlier?.node === slot.node && earlier.task === work.request.task && earlier.cancelled === undefined;
  const isDone = isOwn && ['returning', 'recovering'].includes(earlier.phase) && earlier.reboot !== 'pending';
  if (isDone) return await slot.returned(earlier.id);
  const id = await slot.acquire(work.request, { isAttended: true });
  await runCommand(setting, slot, id, work);
  await slot.release(id);
  await slot.returned(id);
}

async function runCommand(setting: Setting, slot: SlotClient, id: string, work: Work): Promise<void> {
  const { io } = setting;
  const { reboot } = work.request;
  const command = work.command.map((word) => word.replaceAll(PLACEHOLDER, slot.node));
  io.note(`${slot.node}: running ${commandText(command)}`);
  const ended = new AbortController();
  const [code] = await Promise.all([
    runInForeground(setting, command, anySignal([io.interrupted, ended.signal])).finally(() => ended.abort()),
    attend(slot, ended, isSshToNode(work.command)),
  ]).catch(async (error: unknown) => {
    await slot.abandon(id, 'cancelled');
    throw error;
  });
  // ssh exits with 255 both if the reboot cuts its connection, and if it never had one
  if (code === 0 || (reboot && code > SIGNALLED && (await goesDown(setting, slot)))) return;
  await slot.abandon(id, 'failed');
  throw new CliError(
    EXIT.refused,
    `the command exited with ${code}; ${slot.node} stays drained, and keeps the maintenance slot`,
  );
}

/** The coordinator may reboot with the node, so only its answers count. */
async function goesDown({ io }: Setting, slot: SlotClient): Promise<boolean> {
  const deadline = io.now() + SHUTDOWN_BEGINS_MS;
  let hasBegun = false;
  const probe = async () => {
    hasBegun = (await slot.view()).slot?.reboot !== 'pending';
    return hasBegun || io.now() >= deadline || 'the connection has ended; waiting for the reboot';
  };
  await orUndefined(slot.until(probe));
  return hasBegun;
}

/** The options of ssh(1) that are followed by a value. */
const SSH_OPTION_WITH_VALUE = /^-[46AaCfGgKkMNnqsTtVvXxYy]*[BbcDEeFIiJLlmOoPpQRSWw]$/;

export function isSshToNode([program = '', ...args]: readonly string[]): boolean {
  const destination = args.find((word, at) => !word.startsWith('-') && !SSH_OPTION_WITH_VALUE.test(args[at - 1] ?? ''));
  return basename(program) === 'ssh' && destination?.includes(PLACEHOLDER) === true;
}

/** Polls the slot until the command ends. */
async function attend(slot: SlotClient, command: AbortController, isSsh: boolean): Promise<void> {
  const { signal } = command;
  while (await pause(POLL_MS, true, { signal }).catch(() => !signal.aborted)) {
    const shown = (await orUndefined(slot.view()))?.slot;
    // if the network goes down before sshd, ssh waits for hours on a connection to the previous boot
    if (isSsh && shown?.node === slot.node && shown.reboot === 'done') command.abort();
  }
}

const nodeList = (text: string, before: readonly string[] = []) => [
  ...before,
  ...text.split(',').map((name) => name.trim()),
];

export const registerRoll: Register = (node, action) => {
  withSlotOptions(node.command('roll'))
    .usage('[options] -- <command...>')
    .argument('<command...>', `runs on this machine, without a shell; ${PLACEHOLDER} becomes the node’s name`)
    .option(...REBOOT_OPTION)
    .option('--nodes <names>', 'only these nodes, separated by commas', nodeList)
    .option('--restart', 'begin again instead of continuing a roll that has stopped')
    .option('-y, --yes', 'do not ask')
    .option('--state-dir <dir>', 'state directory of the local node, if this machine is one', DEFAULT_STATE_DIR)
    .description('Patch the nodes one at a time, standbys first, while every group stays served')
    .epilogue(`
For each node: wait for the maintenance slot, drain the node, run the command, wait until the node is back and its replicas are in sync.
The roll stops at the first failure. The same command then continues with that node.

Example: ${EXAMPLE}`)
    .action(action(roll));
};
