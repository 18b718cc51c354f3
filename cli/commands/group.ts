/** `move` and `group`: moves, stops, starts, restarts, pauses and cleans up groups. */

import { formatDuration } from '../../schemas/duration.ts';
import { namesText } from '../../schemas/phrases.ts';
import { NEWER_WRITES_RISK } from '../../schemas/wire/replicas.ts';
import { followStarted } from '../client/operation.ts';
import { CliError, EXIT } from '../exit.ts';
import { AT_OPTION, atOption } from '../moment.ts';
import { DEFAULT_WAIT, durationOption } from '../options.ts';
import { REASON_OPTION, reasonOption } from '../reason.ts';
import { printDone, type Register, type Setting } from '../setting.ts';
import { awaitPauseAck, awaitResumeAck, DEFAULT_FOR, groupsChangedBy, type PauseOptions, pauseBody } from './pause.ts';

interface MoveOptions {
  readonly to?: string;
  readonly acceptRisk?: string;
  readonly at?: string;
  readonly reason?: string;
  readonly wait: string;
}

async function move(setting: Setting, group: string, options: MoveOptions): Promise<void> {
  const { to, acceptRisk, wait } = options;
  if (acceptRisk !== undefined && (acceptRisk !== NEWER_WRITES_RISK || to === undefined))
    throw new CliError(
      EXIT.usage,
      `--accept-risk=${acceptRisk}: the only risk here is ${NEWER_WRITES_RISK}, with --to`,
      {
        next: `holdfast move ${group} --to NODE --accept-risk=${NEWER_WRITES_RISK}`,
      },
    );
  const waitMs = durationOption(wait, '--wait');
  const at = atOption(options.at, setting.io);
  const reason = reasonOption(options.reason);
  const started = await setting.call('moveGroup', { params: { group }, body: { to, acceptRisk, at, reason } });
  await followStarted(setting, started, waitMs);
}

type GroupAction = 'start' | 'cleanup';

interface RestartOptions {
  readonly resource?: string;
  readonly wait: string;
}

async function restart(setting: Setting, group: string, { resource, wait }: RestartOptions): Promise<void> {
  const waitMs = durationOption(wait, '--wait');
  await followStarted(setting, await setting.call('restartGroup', { params: { group }, body: { resource } }), waitMs);
}

async function stop(setting: Setting, group: string, options: Pick<MoveOptions, 'wait' | 'reason'>): Promise<void> {
  const waitMs = durationOption(options.wait, '--wait');
  const body = { reason: reasonOption(options.reason) };
  await followStarted(setting, await setting.call('stopGroup', { params: { group }, body }), waitMs);
}

const change = (what: GroupAction) => async (setting: Setting, group: string, options: { readonly wait: string }) => {
  const waitMs = durationOption(options.wait, '--wait');
  if (what === 'start')
    return await followStarted(setting, await setting.call('startGroup', { params: { group } }), waitMs);
  await setting.call('cleanUpGroup', { params: { group } });
  printDone(setting, `the failures of ${group} are cleared`);
};

const DESCRIPTIONS: Readonly<Record<GroupAction, string>> = {
  start: 'Start a stopped or failed group, and clear the failures that block it',
  cleanup: 'Clear a group’s failures, including those that wait for an operator',
};

/** @throws {CliError} `usage` unless either a group or `--all` is given. */
function targetArgument(group: string | undefined, all: boolean, action: 'pause' | 'resume'): string {
  if ((group !== undefined) !== all) return group ?? '--all';
  throw new CliError(EXIT.usage, `name a group, or --all for every group${all ? ', not both' : ''}`, {
    next: `holdfast group ${action} --help`,
  });
}

const groupsAre = (groups: readonly string[]) => `${namesText(groups)} ${groups.length === 1 ? 'is' : 'are'}`;

async function pause(setting: Setting, group: string | undefined, options: PauseOptions & { readonly all: boolean }) {
  const target = targetArgument(group, options.all, 'pause');
  const body = pauseBody(options, `holdfast group pause ${target}`);
  let groups: string[] | undefined;
  if (group === undefined) await setting.call('pauseCluster', { body });
  else groups = await groupsChangedBy(setting, group, () => setting.call('pauseGroup', { params: { group }, body }));
  const done = `${groupsAre(groups ?? ['every group'])} paused for ${formatDuration(body.forMs)}: nothing is started, stopped or taken over meanwhile; \`holdfast group resume ${target}\` ends it`;
  printDone(setting, done);
  await awaitPauseAck(setting, (name) => groups?.includes(name) ?? true);
}

async function resume(setting: Setting, group: string | undefined, options: { readonly all: boolean }): Promise<void> {
  targetArgument(group, options.all, 'resume');
  let groups: string[] | undefined;
  if (group === undefined) await setting.call('resumeCluster');
  else groups = await groupsChangedBy(setting, group, () => setting.call('resumeGroup', { params: { group } }));
  printDone(setting, groups === undefined ? 'no group is paused any more' : `${groupsAre(groups)} no longer paused`);
  await awaitResumeAck(setting, (name) => groups?.includes(name) ?? true);
}

export const registerGroup: Register = (program, action) => {
  program
    .command('move')
    .argument('<group>', 'the group to move')
    .option('--to <node>', 'the target (default: the best other node)')
    .option(
      '--accept-risk <risk>',
      `${NEWER_WRITES_RISK}: if the group has no owner, accept a replica that may lack the latest writes`,
    )
    .option(...AT_OPTION)
    .option(...REASON_OPTION)
    .option('--wait <duration>', 'how long to wait for the end; 0s: not at all', DEFAULT_WAIT)
    .description('Move a group to another node, in order: stop, release, start')
    .epilogue(
      'Example: holdfast move db --to bob\nExample: holdfast move db --to bob --at "Sun 04:00"   (returns at once)',
    )
    .action(action(move));
  const group = program.command('group').description('Stop, start, restart or pause a group, or clear its failures');
  group
    .command('stop')
    .argument('<group>', 'its name')
    .option(...REASON_OPTION)
    .option('--wait <duration>', 'how long to wait for the end; 0s: not at all', DEFAULT_WAIT)
    .description('Stop a group and the groups that run `with` it, until `group start`')
    .epilogue('Example: holdfast group stop db')
    .action(action(stop));
  for (const what of ['start', 'cleanup'] as const) {
    group
      .command(what)
      .argument('<group>', 'its name')
      .option('--wait <duration>', 'how long to wait for the end; 0s: not at all', DEFAULT_WAIT)
      .description(DESCRIPTIONS[what])
      .epilogue(`Example: holdfast group ${what} db`)
      .action(action(change(what)));
  }
  group
    .command('restart')
    .argument('<group>', 'its name')
    .option('--resource <id>', 'only this resource, and its dependents; `holdfast status GROUP` lists them')
    .option('--wait <duration>', 'how long to wait for the end; 0s: not at all', DEFAULT_WAIT)
    .description('Restart a group where it runs: stop it in order and start it again, without a move')
    .epilogue('Example: holdfast group restart db --resource mariadb')
    .action(action(restart));
  group
    .command('pause')
    .argument('[group]', 'its name')
    .option('--all', 'all groups', false)
    .option('--reason <text>', 'the reason, shown to other operators')
    .option('--for <duration>', 'time until the pause expires', DEFAULT_FOR)
    .description('Leave a group unmanaged: no start, stop, repair or failover')
    .epilogue('Example: holdfast group pause db --reason "resizing the volume" --for 30m')
    .action(action(pause));
  group
    .command('resume')
    .argument('[group]', 'its name')
    .option('--all', 'every group that is paused', false)
    .description('End a pause')
    .epilogue('Example: holdfast group resume db')
    .action(action(resume));
};
