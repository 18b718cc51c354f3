/** `drill`: moves a group away and back, or tests whether all groups would survive a coordinator outage. */
import { formatDuration } from '../../schemas/duration.ts';
import { DRILL_MAX_MS, DRILL_STAY_DEFAULT_MS, DRILL_STAY_MAX_MS, DRILL_TIMEOUT_MS } from '../../schemas/limits.ts';
import { followStarted } from '../client/operation.ts';
import { addDefaultChild } from '../completion/index.ts';
import { CliError, EXIT } from '../exit.ts';
import { AT_OPTION, atOption } from '../moment.ts';
import { durationOption } from '../options.ts';
import { printTable, type Register, type Setting } from '../setting.ts';
import { oneLine } from '../text/format.ts';

/** A drill may overrun by this much: agents start with their next report, and the coordinator may be briefly down. */
const SLACK_MS = 60_000;

interface DrillOptions {
  readonly for: string;
  readonly wait?: string;
}

async function drillCoordinator(setting: Setting, { for: text, wait }: DrillOptions): Promise<void> {
  const forMs = durationOption(text, '--for');
  if (forMs === 0 || forMs > DRILL_MAX_MS)
    throw new CliError(EXIT.usage, `--for ${text}: a drill lasts some seconds at least, and 14 days at most`, {
      next: 'for example: --for 2m',
    });
  const waitMs = wait === undefined ? forMs + SLACK_MS : durationOption(wait, '--wait');
  await followStarted(setting, await setting.call('drill', { body: { forMs } }), waitMs);
}

interface GroupDrillOptions {
  readonly to?: string;
  readonly stay: string;
  readonly at?: string;
  readonly wait?: string;
}

async function drillGroup(setting: Setting, group: string, options: GroupDrillOptions): Promise<void> {
  const stayMs = durationOption(options.stay, '--stay');
  if (stayMs > DRILL_STAY_MAX_MS)
    throw new CliError(
      EXIT.usage,
      `--stay ${options.stay}: a drill stays ${formatDuration(DRILL_STAY_MAX_MS)} at most`,
      {
        next: `for longer: holdfast move ${group}, and a move back with --at`,
      },
    );
  const waitMs = options.wait === undefined ? stayMs + 2 * DRILL_TIMEOUT_MS : durationOption(options.wait, '--wait');
  const body = { to: options.to, stayMs, at: atOption(options.at, setting.io) };
  await followStarted(setting, await setting.call('drillGroup', { params: { group }, body }), waitMs);
}

async function listReports(setting: Setting): Promise<void> {
  const { value, sent } = await setting.call('listDrills');
  const rows = value.operations.map(({ id, group, state, finishedAt, progress }) => [
    group ?? '(coordinator)',
    state === 'succeeded' ? 'OK' : 'FAILED',
    finishedAt ?? '-',
    id,
    oneLine(progress),
  ]);
  const header = ['OF', 'RESULT', 'ENDED', 'REPORT', 'FOUND'];
  printTable(setting, sent, header, rows, 'no drill yet; holdfast drill GROUP runs one');
}

export const registerDrill: Register = (program, action) => {
  const drill = program
    .command('drill')
    .usage('[options] <group> | <command>')
    .description('Test the move of a group, or an outage of the coordinator')
    .epilogue('Example: holdfast drill web   (the same as holdfast drill group web)');
  addDefaultChild(drill, 'group')
    .argument('<group>', 'the group to move; the subcommand `group` is optional')
    .option('--to <node>', 'the target (default: the best other node)')
    .option('--stay <duration>', 'how long it has to run there', formatDuration(DRILL_STAY_DEFAULT_MS))
    .option(...AT_OPTION)
    .option('--wait <duration>', 'how long to wait for the report; 0s: print the id at once (default: to the end)')
    .description('Move a group to another node and back, measure both moves, and store the report')
    .epilogue(`
This interrupts the group twice, and the groups that depend on it. The coordinator runs the drill: the group also returns if this command ends.

Exit codes: 0 healthy on both nodes; 3 the drill found a problem; 1 refused or cancelled.

Example: holdfast drill web
Example: holdfast drill web --to bob --stay 5m --at "Sun 04:00"`)
    .action(action(drillGroup));
  drill
    .command('coordinator')
    .option('--for <duration>', 'length of the simulated outage, up to 14d', '2m')
    .option('--wait <duration>', 'how long to wait for the result; 0s: print the id at once (default: to the end)')
    .description('Test whether each group would survive a coordinator outage')
    .epilogue(`
Nothing is interrupted: leases are renewed as usual, and the nodes record which groups they would have stopped.
It ends by itself, also without this command, and at once when something really fails.

Exit codes: 0 all groups would have survived; 3 a group would have stopped; 1 or more than 3: no result.

Example: holdfast drill coordinator --for 10m`)
    .action(action(drillCoordinator));
  drill
    .command('list')
    .description('Show the last drill of each group and of the coordinator')
    .epilogue('Example: holdfast drill list')
    .action(action(listReports));
};
