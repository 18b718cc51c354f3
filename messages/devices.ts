/** Power devices as the command line and the dashboard show them. */
import type { Device } from '../schemas/api/power.ts';
import { verificationText } from './power.ts';

export const isVerified = ({ verification }: Device): boolean =>
  verification === 'identity' || verification === 'fence';

const PROBES = { on: 'reads on', off: 'reads off', failed: 'failed', unknown: 'not probed yet' };

export const probeText = ({ state }: Device): string => PROBES[state];

export const deviceText = (device: Device): string =>
  `${device.agents.join(' + ')} on ${device.via}: ${probeText(device)}; ${verificationText(device.verification)}`;
