/** `status`: is everything served, by whom, and would it survive the next failure? */

import { overviewText } from '../../messages/overview.ts';
import type { Status } from '../../schemas/api/api.ts';
import { formatElapsed } from '../../schemas/duration.ts';
import { namesOffered } from '../../schemas/spelling.ts';
import { Refused } from '../client/client.ts';
import { askLocalAgent, knowsDown, orLocally, outageLines } from '../client/local.ts';
import { CliError, EXIT } from '../exit.ts';
import { NODE_HERE, print, type Register, type Setting } from '../setting.ts';
import { oneLine, table } from '../text/format.ts';
import { checkText, groupText, statusText } from '../text/status.ts';

async function status(
  setting: Setting,
  group: string | undefined,
  options: { readonly check: boolean; readonly all: boolean },
): Promise<void> {
  const { io, json } = setting;
  if (options.check && json)
    throw new CliError(EXIT.usage, '--check prints one line for a monitor, --json one object', {
      next: 'give one of them',
    });
  if (options.all) {
    if (group !== undefined || setting.options.cluster !== undefined)
      throw new CliError(EXIT.usage, '--all shows every cluster, so it takes neither a group nor --cluster', {
        next: 'holdfast status --all',
      });
    return options.check ? checkAll(setting) : statusOfAll(setting);
  }
  if (options.check) return check(setting, group);
  const { value, sent } = await orLocally(setting, (client) => client.call('getStatus'), group);
  if (group === undefined) return print(setting, sent, statusText(value, io));
  const found = value.groups[group] ?? unknownGroup(group, value);
  print(setting, onlyGroup(sent, group), groupText(group, found, value.at, io));
}

const LEVEL_OUTPUT = {
  OK: { colour: 'green', word: 'OK', exit: 0 },
  DEGRADED: { colour: 'yellow', word: 'WARNING', exit: 1 },
  DOWN: { colour: 'red', word: 'CRITICAL', exit: 2 },
  UNKNOWN: { colour: 'red', word: 'UNKNOWN', exit: 3 },
} as const;

/** Replaces advice that does not apply here: a node's key cannot read the overview. */
const fetchOverview = ({ call }: Setting) =>
  call('getOverview').catch((error: unknown) => {
    if (!(error instanceof Refused) || error.problem.code !== 'unauthorized') throw error;
    throw new Refused(
      error.problem,
      error.by,
      'give the administrator’s token or an overview token: --token-file FILE',
    );
  });

async function statusOfAll(setting: Setting): Promise<void> {
  const { value, sent } = await fetchOverview(setting);
  const rows = value.clusters.map(({ name, level, summary, at }) => [
    name,
    setting.io.paint(LEVEL_OUTPUT[level].colour, level),
    at === null ? '-' : formatElapsed(Math.max(0, Date.parse(value.at) - Date.parse(at))),
    oneLine(summary),
  ]);
  const list = rows.length === 0 ? '' : `\n\n${table(['CLUSTER', 'VERDICT', 'AGE', 'SUMMARY'], rows)}`;
  print(setting, sent, `${overviewText(value.clusters)}${list}`);
}

/** The worst cluster decides. No clusters is UNKNOWN: the coordinator may have lost its data. */
async function checkAll(setting: Setting): Promise<void> {
  const report = (level: keyof typeof LEVEL_OUTPUT, text: string) => {
    setting.io.data(`HOLDFAST ${LEVEL_OUTPUT[level].word} - ${text}`);
    setting.io.exit.code = LEVEL_OUTPUT[level].exit;
  };
  try {
    const { clusters } = (await fetchOverview(setting)).value;
    const data = `clusters=${clusters.length} clusters_ok=${clusters.filter(({ level }) => level === 'OK').length}`;
    report(clusters[0]?.level ?? 'UNKNOWN', `${overviewText(clusters)} | ${data}`);
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    report('UNKNOWN', error.message.replaceAll('|', '/'));
  }
}

function onlyGroup(sent: unknown, group: string): unknown {
  const { groups, ...rest } = sent as { groups: Record<string, unknown> };
  return { ...rest, groups: { [group]: groups[group] } };
}

function unknownGroup(group: string, status: Status): never {
  const names = Object.keys(status.groups);
  throw new CliError(EXIT.refused, `no group ${group} in the configuration${namesOffered(group, names)}`, {
    next: names.length === 0 ? 'holdfast apply FILE' : 'holdfast status',
  });
}

/** `--check`, for monitors: always one line on standard output, and the exit codes of Nagios plug-ins. */
async function check({ io, stateDir, connectToRead }: Setting, group: string | undefined): Promise<void> {
  let status: Status;
  try {
    status = (await (await connectToRead()).call('getStatus')).value;
    if (group !== undefined)
      status = { ...status, groups: { [group]: status.groups[group] ?? unknownGroup(group, status) } };
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    const local = error.exit === EXIT.unreachable ? await askLocalAgent(stateDir) : undefined;
    const known = local === undefined ? [] : outageLines(local, group);
    const here = known.length === 0 ? '' : `; by the agent on ${local?.node ?? 'this node'}: ${known.join(', ')}`;
    const isDown = local !== undefined && knowsDown(local, group);
    io.data(`HOLDFAST ${isDown ? 'CRITICAL' : 'UNKNOWN'} - ${error.message}${here}`.replaceAll('|', '/'));
    io.exit.code = isDown ? 2 : 3;
    return;
  }
  const { exit, line } = checkText(status);
  io.data(line);
  io.exit.code = exit;
}

export const registerStatus: Register = (program, action) => {
  program
    .command('status')
    .argument('[group]', 'only this group, with its resources')
    .option('--all', 'the verdict of every cluster of the coordinator, worst first', false)
    .option('--check', 'one line and the exit codes of a Nagios plug-in: 0 ok, 1 warning, 2 critical, 3 unknown', false)
    .option(...NODE_HERE)
    .description('Show whether everything is served, by which node, and which node would take over')
    .epilogue('Example: holdfast status db')
    .action(action(status));
};
