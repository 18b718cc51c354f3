/** `node fence`: switches a node off by its power device. */
import { deviceText, isVerified } from '../../messages/devices.ts';
import { servedBy } from '../../messages/place.ts';
import type { Status } from '../../schemas/api/api.ts';
import { namesOffered } from '../../schemas/spelling.ts';
import { followStarted } from '../client/operation.ts';
import { CliError, EXIT } from '../exit.ts';
import { askToContinue, DEFAULT_WAIT, durationOption } from '../options.ts';
import type { Register, Setting } from '../setting.ts';
import { oneLine } from '../text/format.ts';

interface Options {
  readonly via?: string;
  readonly yes?: boolean;
  readonly wait: string;
}

async function fence(setting: Setting, node: string, { via, yes, wait }: Options): Promise<void> {
  const waitMs = durationOption(wait, '--wait');
  if (yes !== true) {
    const lines = consequences((await setting.call('getStatus')).value, node, via);
    if (!setting.io.mayAsk)
      throw new CliError(EXIT.refused, 'nothing was changed, because there is no terminal to confirm on', {
        lines,
        next: 'run the same command with --yes',
      });
    await askToContinue(setting.io, `${lines.join('\n')}\nSwitch ${node} off?`);
  }
  await followStarted(setting, await setting.call('fenceNode', { params: { node }, body: { via } }), waitMs);
}

/** @throws {CliError} if there is no device, and so nothing to confirm. */
function consequences({ nodes, groups }: Status, node: string, via: string | undefined): string[] {
  if (!Object.hasOwn(nodes, node))
    throw new CliError(EXIT.refused, `no node ${node}${namesOffered(node, Object.keys(nodes))}`);
  if (nodes[node]?.joined === false)
    throw new CliError(EXIT.refused, `${node} cannot be fenced: it was removed, or has not joined`, {
      next: `if a group waits for it, cut its power and run \`holdfast confirm-dead ${node}\``,
    });
  const all = nodes[node]?.power?.devices ?? [];
  const devices = all.filter((device) => device.via === (via ?? device.via));
  if (devices.length === 0)
    throw new CliError(EXIT.refused, `the coordinator knows no power device for ${node}${via ? ` on ${via}` : ''}`, {
      next: all[0]
        ? `holdfast node fence ${node} --via ${all[0].via}`
        : 'add one (docs/power-fencing.md#set-up-a-device), or upgrade a coordinator or agent older than 0.3.0',
    });
  const runs = Object.entries(groups).flatMap(([name, group]) =>
    group.owner === node || servedBy(group).includes(node) ? name : [],
  );
  // the coordinator prefers these
  const preferred = devices.filter(
    (one) => isVerified(one) && one.state !== 'failed' && nodes[one.via]?.state !== 'lost',
  );
  const candidates = preferred.length > 0 ? preferred : devices;
  const waiting = runs.filter((name) => groups[name]?.powerFenced && !candidates.every(isVerified));
  return [
    `This cuts the power of ${node} without a shutdown. It runs ${runs.join(', ') || 'no group'}.`,
    'Writes that are not yet on disk or replicated can be lost.',
    ...candidates.map((device) => `Device: ${oneLine(deviceText(device))}`),
    ...(candidates.every(isVerified)
      ? []
      : [`An unverified device could switch off another machine, and gives no proof that ${node} is off.`]),
    ...waiting.map(
      (name) => `${name} has \`fence: power\`, and may stay down until ${node} boots: drain ${node} first.`,
    ),
  ];
}

export const registerFence: Register = (node, action) => {
  node
    .command('fence')
    .argument('<node>', 'the node to switch off')
    .option('--via <node>', 'the node whose device is used (default: one with a verified, healthy device, or else any)')
    .option('-y, --yes', 'do not ask')
    .option('--wait <duration>', 'how long to wait until the node is off; 0s: not at all', DEFAULT_WAIT)
    .description('Switch a node off by its power device, without a shutdown')
    .epilogue(`
It also fences a node that is healthy or in maintenance. An unverified device is verified once the node has booted again.
Interrupting the command does not withdraw the order; \`holdfast op cancel\` does.

Example: holdfast node fence alice --via bob`)
    .action(action(fence));
};
