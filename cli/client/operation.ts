/** Follows operations until they end, and shows their progress. An unknown result is never reported as a failure. */
import { setTimeout as pause } from 'node:timers/promises';
import { wouldStop } from '../../messages/drill.ts';
import { scheduleWarningOf } from '../../messages/legacy/problems.ts';
import { isAtWork, isUpcoming, title } from '../../messages/operations.ts';
import type { Drilled, Operation } from '../../schemas/api/api.ts';
import { formatElapsed } from '../../schemas/duration.ts';
import { CliError, EXIT } from '../exit.ts';
import { momentText } from '../moment.ts';
import { DEFAULT_WAIT, durationOption } from '../options.ts';
import { print, printTable, type Register, type Setting } from '../setting.ts';
import { drillText, roundTripText } from '../text/drill.ts';
import { oneLine } from '../text/format.ts';
import type { ApiResponse } from './client.ts';
import { withBackoff } from './retry.ts';

/** Timeout of one long poll, and so the interval at which progress is shown. */
const POLL_SECONDS = 2;
/** For operations that may last for days. */
const SLOW_POLL_SECONDS = 15;

/** A longer timer would fire at once. */
const LONGEST_TIMER_MS = 2 ** 31 - 1;

/** Follows an operation that has just been started, or prints when it is scheduled. */
export async function followStarted(setting: Setting, started: ApiResponse<Operation>, waitMs: number): Promise<void> {
  if (isUpcoming(started.value) && waitMs > 0) printScheduled(setting, started.value, started.sent);
  else await follow(setting, started, waitMs);
}

/** Prints the time in the operator's zone, and the delay by the coordinator's clock, so that a typo is obvious. */
function printScheduled(setting: Setting, operation: Operation, sent: object): void {
  const { io } = setting;
  const at = Date.parse(operation.scheduled?.at ?? '');
  const when = `${momentText(at, io)}, in ${formatElapsed(at - Date.parse(operation.startedAt))}`;
  printOperation(setting, sent, `${title(operation)}: scheduled for ${when} (${operation.id})`);
  const warning = scheduleWarningOf(operation);
  if (warning !== undefined) io.note(`warning: ${oneLine(warning)}`);
  io.note(`to cancel it: holdfast op cancel ${operation.id}`);
}

export function printOperation(setting: Setting, sent: object, text: string): void {
  print(setting, { schema: 'holdfast/operation/v1', ...sent }, text);
}

async function follow(setting: Setting, first: ApiResponse<Operation>, waitMs: number): Promise<void> {
  const { io } = setting;
  if (waitMs === 0) return printOperation(setting, first.sent, first.value.id);
  const until = io.now() + waitMs;
  let { value: operation, sent } = first;
  let shown = '';
  while (operation.state === 'running') {
    const line = `${title(operation)}: still running: ${oneLine(operation.progress)}`;
    if (line !== shown) io.note(line);
    shown = line;
    const left = until - io.now();
    if (left <= 0) {
      if (setting.json) printOperation(setting, sent, line);
      throw stillRunning(operation, waitMs);
    }
    ({ value: operation, sent } = await poll(setting, operation, left));
  }
  if (operation.drill !== undefined) return printDrill(setting, operation, operation.drill, sent);
  if (operation.roundTrip?.home != null && operation.state !== 'cancelled') {
    printOperation(setting, sent, roundTripText(operation, operation.roundTrip, io));
    if (operation.state === 'failed') io.exit.code = EXIT.wouldBeDown;
    return;
  }
  const succeeded = operation.state === 'succeeded';
  if (setting.json || succeeded)
    printOperation(setting, sent, `${title(operation)}: done: ${oneLine(operation.progress)}`);
  if (succeeded) return;
  const how = operation.state === 'failed' ? 'failed' : 'was cancelled';
  throw new CliError(EXIT.refused, `${title(operation)} ${how}: ${oneLine(operation.progress)}`, {
    next: operation.group === null ? 'holdfast status' : `holdfast why ${operation.group}`,
  });
}

/** The drill's result sets the exit code. */
function printDrill(setting: Setting, operation: Operation, drill: Drilled, sent: object): void {
  const { io } = setting;
  const isCancelled = operation.state === 'cancelled';
  printOperation(setting, sent, isCancelled ? `drill: ${oneLine(operation.progress)}` : drillText(drill, io));
  if (wouldStop(drill).length > 0) io.exit.code = EXIT.wouldBeDown;
  else if (operation.state !== 'succeeded') io.exit.code = EXIT.refused;
}

async function poll({ call }: Setting, operation: Operation, leftMs: number): Promise<ApiResponse<Operation>> {
  const isLongRunning = !isAtWork(operation);
  const wait = Math.min(isLongRunning ? SLOW_POLL_SECONDS : POLL_SECONDS, Math.floor(leftMs / 1_000));
  if (wait === 0) await pause(leftMs);
  const ask = () => call('getOperation', { params: { operation: operation.id }, query: { wait } });
  try {
    // the operation survives a restart of the coordinator
    return await (isLongRunning
      ? withBackoff(ask, AbortSignal.timeout(Math.min(leftMs, LONGEST_TIMER_MS)), () => {})
      : ask());
  } catch (error) {
    if (!(error instanceof CliError) || error.exit !== EXIT.unreachable) throw error;
    throw new CliError(
      EXIT.outcomeUnknown,
      `${title(operation)} was still running when the coordinator stopped answering (${error.message})`,
      { next: `the operation continues: holdfast op wait ${operation.id}`, cause: error },
    );
  }
}

function stillRunning(operation: Operation, waitMs: number): CliError {
  const what = `${title(operation)} is still running after ${waitMs / 1_000} s: ${oneLine(operation.progress)}`;
  return new CliError(EXIT.timedOut, what, {
    lines: operation.group === null ? [] : [`-> holdfast why ${operation.group}`],
    next: `the operation continues: holdfast op wait ${operation.id}`,
  });
}

async function listOperations(setting: Setting): Promise<void> {
  const { value, sent } = await setting.call('listOperations');
  const header = ['ID', 'WHAT', 'STATE', 'STARTED', 'PROGRESS'];
  const rows = value.operations.map((one) => [
    one.id,
    title(one),
    stateText(one),
    one.startedAt,
    oneLine(one.progress),
  ]);
  printTable(setting, sent, header, rows, 'no operation yet; move, stop, start, drain and drill make one');
}

const stateText = (operation: Operation): string => (isUpcoming(operation) ? 'scheduled' : operation.state);

async function showOperation(setting: Setting, id: string): Promise<void> {
  const { value, sent } = await setting.call('getOperation', { params: { operation: id } });
  printOperation(setting, sent, operationText(value, setting.io));
}

function operationText(operation: Operation, io: Setting['io']): string {
  const ended = operation.finishedAt === null ? '' : `, ended ${operation.finishedAt}`;
  const { drill, roundTrip } = operation;
  const report = drill ? drillText(drill, io) : roundTrip?.home == null ? '' : roundTripText(operation, roundTrip, io);
  const findings = report === '' || operation.state === 'running' ? '' : `\n${report}`;
  return `${title(operation)} (${operation.id}): ${stateText(operation)}: ${oneLine(operation.progress)}\nstarted ${operation.startedAt}${ended}${findings}`;
}

async function waitFor(setting: Setting, id: string, { wait }: { readonly wait: string }): Promise<void> {
  const waitMs = durationOption(wait, '--wait');
  const first = await setting.call('getOperation', { params: { operation: id } });
  await follow(setting, first, waitMs);
}

async function cancelOperation(setting: Setting, id: string): Promise<void> {
  const { value, sent } = await setting.call('cancelOperation', { params: { operation: id } });
  printOperation(setting, sent, `${title(value)}: cancelled: ${oneLine(value.progress)}`);
}

export const registerOperation: Register = (program, action) => {
  const op = program.command('op').description('Show, wait for or cancel long-running operations');
  op.command('list')
    .description('List recent operations, newest first')
    .epilogue('Example: holdfast op list')
    .action(action(listOperations));
  op.command('show')
    .argument('<id>', 'as printed by the command that started it')
    .description('Show the progress of an operation')
    .epilogue('Example: holdfast op show op_5f0c2b7e91d3a648')
    .action(action(showOperation));
  op.command('wait')
    .argument('<id>', 'as printed by the command that started it')
    .option('--wait <duration>', 'how long to wait', DEFAULT_WAIT)
    .description('Wait for an operation to finish; the exit code is its result')
    .epilogue('Example: holdfast op wait op_5f0c2b7e91d3a648 --wait 5m')
    .action(action(waitFor));
  op.command('cancel')
    .argument('<id>', 'as printed by the command that started it')
    .description('Cancel an operation; completed steps are not undone')
    .epilogue(`
A move: the group stays where it is, or follows normal placement. A stop: the group is meant to run again.
A drain: the node may run groups again. A drill: it ends at once, and its group stays where it is.
A scheduled operation: it never begins. A start is ended by \`holdfast group stop\`.

Example: holdfast op cancel op_5f0c2b7e91d3a648`)
    .action(action(cancelOperation));
};
