/** For nodes that have the project's units, from a package or from `holdfast units install`: `join` enables and starts the agent. */
import { existsSync } from 'node:fs';
import { isSea } from 'node:sea';
import { DEFAULT_STATE_DIR } from '../../node-agent/state/index.ts';
import { run } from '../../node-agent/system/index.ts';

export const PACKAGED_EXECUTABLE = '/usr/lib/holdfast/holdfast';
/** Where `holdfast units install` puts the units. */
export const LOCAL_UNITS = '/usr/local/lib/systemd/system';
export const AGENT_UNIT = 'holdfast.service';
/** Longer than the unit's TimeoutStartSec= (90 s), so that systemctl can report why a start failed. */
const START_MS = 100_000;

/** sd_booted(3): whether systemd runs this machine. It does not while an image is built. */
export const systemdRuns = (): boolean => existsSync('/run/systemd/system');

/** @returns whether one of the project's units runs the agent of this state directory. */
export function unitsArePackaged(stateDir: string): boolean {
  const installed = process.execPath === PACKAGED_EXECUTABLE || existsSync(`${LOCAL_UNITS}/${AGENT_UNIT}`);
  return isSea() && installed && stateDir === DEFAULT_STATE_DIR;
}

export type UnitStart =
  { readonly outcome: 'started' | 'starts-at-boot' } | { readonly outcome: 'failed'; readonly why: string };

/** Enables a unit, and starts it if systemd runs. */
export async function startUnit(unit = AGENT_UNIT): Promise<UnitStart> {
  const booted = systemdRuns();
  const why = await failureOf(['/usr/bin/systemctl', '--quiet', 'enable', ...(booted ? ['--now'] : []), unit]);
  return why === undefined ? { outcome: booted ? 'started' : 'starts-at-boot' } : { outcome: 'failed', why };
}

/** Runs a program of the system. @returns why it failed; undefined if it did not. */
export async function failureOf(
  command: readonly [string, ...string[]],
  timeoutMs = START_MS,
): Promise<string | undefined> {
  const env = { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', LC_ALL: 'C', SYSTEMD_COLORS: '0' };
  const { notStarted, timedOut, output, code, signal } = await run(command, { env, timeoutMs });
  const program = command[0].replace(/.*\//, '');
  if (code === 0) return undefined;
  if (notStarted !== undefined) return notStarted;
  if (timedOut) return `${program} did not end within ${timeoutMs / 1_000} s`;
  const [first = ''] = output.trim().split('\n');
  return first || `${program} ended with ${code ?? signal}`;
}
