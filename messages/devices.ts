/** Power devices as the command line and the dashboard show them. */
import type { Device } from '../schemas/api/power.ts';
import type { GroupStatus, Status } from '../schemas/api/status.ts';
import { verificationText } from './power.ts';

export const isVerified = ({ verification }: Device): boolean =>
  verification === 'identity' || verification === 'fence';

/** True if the group has `fence: power`, and neither a watchdog nor a device could fence its owner. */
export function needsConfirmDead({ powerFenced, owner }: GroupStatus, { nodes }: Status): boolean {
  const { fuse, power } = nodes[owner ?? ''] ?? {};
  if (!powerFenced || power === undefined || fuse?.kind === 'watchdog') return false;
  return power.unfenceable !== undefined || power.devices.filter(isVerified).every(({ state }) => state === 'failed');
}

const PROBES = { on: 'reads on', off: 'reads off', failed: 'failed', unknown: 'not probed yet' };

export const probeText = ({ state }: Device): string => PROBES[state];

export const deviceText = (device: Device): string =>
  `${device.agents.join(' + ')} on ${device.via}: ${probeText(device)}; ${verificationText(device.verification)}`;
