/**
 * Holdfast's settings for a unit: a drop-in below /run, so that none survives a reboot. The drop-in stays while the
 * configuration names the unit, even when it is stopped. A takeover therefore needs no daemon-reload, and `Restart=` is
 * off however the unit was started.
 */
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import type { DeclaredTimes } from '../../../schemas/resources/index.ts';
import { isTimer, sameNameService } from '../../../schemas/resources/unit-name.ts';
import { Systemd, tolerating, type UnitState } from '../../system/index.ts';
import { isDown } from './state.ts';

export const sharedSystemd = new Systemd();

export const RUN_UNITS = '/run/systemd/system';
/** Sorts after the `override.conf` of `systemctl edit`: the last setting wins. */
const FILE = 'zz-holdfast.conf';
/** Stopped before the unit when the machine goes down, so that the group is taken down in its order. */
export const AGENT_UNIT = 'holdfast.service';
/** Added to systemd's timeouts, so that the agent's timeout, which reports a reason, expires first. */
const TIMEOUT_MARGIN_MS = 5_000;

export const HEADER =
  '# Written by Holdfast, which starts, watches and stops this unit; gone when the cluster’s configuration no longer names it.';

/** See timer-units.ts. */
export const SENTINEL_TEMPLATE = 'holdfast-timer@.service';
export const sentinelOf = (timer: string) => `holdfast-timer@${sameNameService(timer)}`;

/** systemd reads this file at every start, so a new epoch needs no daemon-reload. */
export const ENVIRONMENT_FILE = 'holdfast.env';
const environmentFileOf = (unit: string, root = RUN_UNITS) => join(root, `${unit}.d`, ENVIRONMENT_FILE);

export function writeEnvironment(unit: string, variables: Readonly<Record<string, string>>): void {
  const lines = Object.entries(variables).map(([name, value]) => `${name}=${value}\n`);
  writeIfChanged(environmentFileOf(unit), lines.join(''));
}

/** While this file exists, systemd skips the runs of a timer's job. */
export const skipFileOf = (job: string) => join(RUN_UNITS, `${job}.d`, 'holdfast.skip');

/**
 * @param declared the times that the document gives; the others are the unit's own.
 * @param dependency the lines of the `[Unit]` section.
 */
export function dropInText(unit: string, declared: DeclaredTimes, dependency = `Before=${AGENT_UNIT}`): string {
  const limit = (name: string, ms: number | undefined) =>
    ms === undefined ? [] : [`${name}=${ms + TIMEOUT_MARGIN_MS}ms`];
  return [
    HEADER,
    '[Unit]',
    dependency,
    '[Service]',
    // the path is a glob pattern
    `EnvironmentFile=-${environmentFileOf(unit).replaceAll('\\', '\\\\')}`,
    'Restart=no',
    'RestartForceExitStatus=',
    ...limit('TimeoutStartSec', declared.startMs),
    ...limit('TimeoutStopSec', declared.stopMs),
    '',
  ].join('\n');
}

/** @returns true if the file has changed, which requires a daemon-reload. */
export function writeDropIn(unit: string, text: string, root = RUN_UNITS): boolean {
  return writeIfChanged(join(root, `${unit}.d`, FILE), text);
}

export const writeUnitFile = (unit: string, text: string) => writeIfChanged(join(RUN_UNITS, unit), text);

export function writeIfChanged(path: string, text: string): boolean {
  if (tolerating(['ENOENT'], () => readFileSync(path, 'utf8'), undefined) === text) return false;
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(`${path}.new`, text, { mode: 0o644 });
  renameSync(`${path}.new`, path);
  return true;
}

/** True if systemd's loaded settings match the drop-in. A later drop-in may override them. */
export function dropInInForce(unit: string, declared: DeclaredTimes, state: UnitState, root = RUN_UNITS): boolean {
  const agrees = (found: number, wanted: number | undefined) =>
    wanted === undefined || found === wanted + TIMEOUT_MARGIN_MS;
  return (
    state.dropIns.includes(join(root, `${unit}.d`, FILE)) &&
    state.restart === 'no' &&
    agrees(state.startTimeoutMs, declared.startMs) &&
    agrees(state.stopTimeoutMs, declared.stopMs)
  );
}

export function hasDropIn(unit: string, root = RUN_UNITS): boolean {
  return existsSync(join(root, `${unit}.d`, FILE));
}

/** Units that have a drop-in of Holdfast's. */
export function unitsWithDropIn(root = RUN_UNITS): string[] {
  return tolerating(['ENOENT'], () => readdirSync(root), [])
    .filter((name) => /\.(?:service|timer)\.d$/.test(name))
    .map((directory) => directory.slice(0, -'.d'.length))
    .filter((unit) => hasDropIn(unit, root));
}

export function removeDropIn(unit: string, root = RUN_UNITS): void {
  const directory = join(root, `${unit}.d`);
  for (const path of [join(directory, FILE), environmentFileOf(unit, root)]) rmSync(path, { force: true });
  tolerating(['ENOTEMPTY', 'ENOENT'], () => rmdirSync(directory), undefined);
}

/**
 * Releases the units that the configuration no longer names, restoring their `Restart=` and timeouts. A running unit is
 * skipped, so that it cannot restart while it is being stopped. Contacts systemd only if there are such units.
 * @returns true if all are released.
 */
export async function releaseUnits(kept: ReadonlySet<string>, systemd = sharedSystemd): Promise<boolean> {
  const others = unitsWithDropIn().filter((unit) => !kept.has(unit));
  const activities = await Promise.all(others.map((unit) => systemd.activity(unit)));
  const down = others.filter((_, index) => isDown(activities[index]?.active ?? ''));
  for (const unit of down) removeDropIn(unit);
  if (down.length > 0) await systemd.reload();
  return down.length === others.length;
}

/** Removes the drop-ins of these units, even if they are running. */
export async function unmanageUnits(units: ReadonlySet<string>, systemd: Systemd): Promise<void> {
  const ours = unitsWithDropIn().filter((unit) => units.has(unit));
  for (const unit of ours) removeDropIn(unit);
  if (ours.length > 0) await systemd.reload();
  for (const timer of ours.filter(isTimer)) await systemd.enqueue('StopUnit', sentinelOf(timer));
}
