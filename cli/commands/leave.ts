/** `leave`: removes this machine from its cluster and leaves its resources running. */

import { existsSync } from 'node:fs';
import { Option } from 'commander';
import { DEFAULT_STATE_DIR, identityFiles } from '../../node-agent/state/index.ts';
import { textOf } from '../../node-agent/system/index.ts';
import { formatDuration } from '../../schemas/duration.ts';
import { TWICE_RISK } from '../../schemas/resources/kind.ts';
import { CliError, EXIT } from '../exit.ts';
import { AGENT_UNIT, failureOf, systemdRuns } from '../machine/packaged.ts';
import { print, type Register, type Setting } from '../setting.ts';

const GUARD_UNIT = 'holdfast-guard.service';
const HOUR_MS = 3_600_000;

async function systemctl(...words: readonly string[]): Promise<void> {
  const why = await failureOf(['/usr/bin/systemctl', '--quiet', ...words]);
  if (why !== undefined) throw new Error(`systemctl ${words.join(' ')}: ${why}`);
}

function failIncomplete(error: unknown): never {
  throw new CliError(EXIT.refused, `this machine has not left completely: ${textOf(error)}`, {
    next: 'fix that, and run holdfast leave again; until then keep the groups paused, as resources here may be unmonitored',
    cause: error,
  });
}

async function leaveCluster(
  setting: Setting,
  { acceptRisk, ifJoined }: { readonly acceptRisk?: string; readonly ifJoined?: boolean },
): Promise<void> {
  const { node } = identityFiles(DEFAULT_STATE_DIR);
  if (process.getuid?.() !== 0) throw new CliError(EXIT.notAllowed, 'leave runs as root');
  const schema = 'holdfast/left/v1';
  const changed = existsSync(node);
  if (!changed && !existsSync(`${node}.left`)) {
    const detail = `this machine is not a node: there is no ${node}`;
    if (ifJoined !== true) throw new CliError(EXIT.refused, detail);
    return print(setting, { schema, groups: [], addresses: [], changed }, detail);
  }
  if (!systemdRuns()) throw new CliError(EXIT.refused, `leave needs systemd, with the agent as ${AGENT_UNIT}`);
  const { leave } = await import('../../node-agent/agent/leave.ts');
  const agent = { stop: () => systemctl('stop', AGENT_UNIT), start: () => systemctl('start', AGENT_UNIT) };
  const left = await leave(DEFAULT_STATE_DIR, agent, acceptRisk === TWICE_RISK).catch(failIncomplete);
  if (left.outcome === 'not-paused')
    throw new CliError(
      EXIT.refused,
      `this node runs ${left.groups.join(', ')} without a pause of more than a day: another node would start a second copy; nothing was changed`,
      {
        next: 'holdfast group pause --all --for 30d --reason leaving, and leave a few seconds later; if holdfast status says that the guard here is of another version, replace it first (docs/operate.md#replace-the-guard)',
      },
    );
  if (left.outcome === 'not-reported')
    throw new CliError(
      EXIT.refused,
      `the coordinator has not acknowledged that ${left.groups.join(', ')} will keep running here (${left.why}): another node would start a second copy when the pause ends; nothing was changed`,
      {
        next: `holdfast leave again when the coordinator answers; if it is permanently gone, holdfast leave --accept-risk=${TWICE_RISK} on every node`,
      },
    );
  if (left.outcome === 'old-guard')
    throw new CliError(EXIT.refused, 'the guard that runs here is too old to leave a group running', {
      next: `systemctl reload ${GUARD_UNIT}, then holdfast leave again`,
    });
  await systemctl('disable', AGENT_UNIT).catch(failIncomplete);
  await systemctl('stop', GUARD_UNIT).catch(failIncomplete);
  const { groups, addresses } = left;
  print(setting, { schema, groups, addresses, changed }, leftText(left));
  if (!setting.json)
    setting.io.note(
      'next: holdfast leave on every other node, then holdfast cluster delete (docs/operate.md#leave-a-cluster)',
    );
}

interface LeftRunning {
  readonly groups: readonly { readonly group: string; readonly pauseLeftMs: number }[];
  readonly addresses: readonly string[];
  readonly reportError?: string;
}

/** Resources may be running even if `groups` is empty: the guard may be gone, or an earlier run released them. */
export function leftText({ groups, addresses, reportError }: LeftRunning): string {
  const why = reportError === undefined ? '' : `the coordinator has not acknowledged this (${reportError}). `;
  return [
    'left: agent and guard have ended, and do not start at boot',
    ...groups.map(
      ({ group, pauseLeftMs }) =>
        `${group} keeps running; its pause ends in ${formatDuration(Math.floor(pauseLeftMs / HOUR_MS) * HOUR_MS)}`,
    ),
    ...addresses.map((address) => `${address} is permanent now`),
    groups.length > 0 && reportError === undefined
      ? 'warning: the cluster considers this node lost. Nodes that have not left may start a second copy of what runs here if you confirm this node dead or let it join again'
      : `warning: ${why}Nodes that have not left may start a second copy of what runs here when its pause ends`,
  ].join('\n');
}

export const registerLeave: Register = (program, action) => {
  program
    .command('leave')
    .addOption(
      new Option('--accept-risk <risk>', 'leave although the coordinator does not acknowledge it').choices([
        TWICE_RISK,
      ]),
    )
    .option('--if-joined', 'succeed without a change if this machine is not a node')
    .description('Remove this machine from its cluster and leave its resources running, for another cluster manager')
    .epilogue(`
Run it on every node, as root, and then delete the cluster. Groups that run here must be paused for more than a day. They are reported to the
coordinator, which grants them to no other node, also after the pause. Agent and guard end and are disabled; addresses become permanent, with the prefix
length of the document; units get their own settings back. Nothing is stopped, and nothing is monitored afterwards.
To take one node out of a cluster that stays in use: holdfast node drain, then holdfast node remove.

Example: holdfast leave`)
    .action(action(leaveCluster));
};
