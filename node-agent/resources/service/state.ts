/** What the words of systemd mean for a service that Holdfast runs. Pure. Source: org.freedesktop.systemd1(5), systemd.service(5). */

import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type Systemd, shellWord, type UnitOrigin, type UnitState } from '../../system/index.ts';

/** Up, whatever it is busy with. */
export function isUp(active: string): boolean {
  return active === 'active' || active === 'reloading' || active === 'refreshing';
}

export function isDown(active: string): boolean {
  return active === 'inactive' || active === 'failed';
}

/** May something of it be there without a process, which only its stop commands take away? `processes`: its cgroup has some. */
export function lastsWithoutProcesses(state: UnitState, processes: boolean): boolean {
  if (!state.remainAfterExit || state.stops.length === 0) return false;
  return state.type === 'oneshot' || (isUp(state.active) && !processes);
}

/** Why a unit that lasts without processes is not gone although systemd calls it down, and the way out; undefined: it is gone. */
export function leftBehind(unit: string, state: UnitState): string | undefined {
  const { active, stops } = state;
  // mutant: gone/by-stop-commands
  if (active !== 'failed' || !stops.some(({ began }) => began) || stops.every(({ well }) => well)) return undefined;
  return `its stop commands (ExecStop=) did not end well (journalctl -u ${unit}), so what it has set up may still be there; see to it that it is gone, then: systemctl reset-failed ${shellWord(unit)}`;
}

/** On its way to something else: not a failure, and no answer yet. A restart by hand is down for a moment, with its job still to go. */
export function isSettled(state: Pick<UnitState, 'active' | 'job'>): boolean {
  return !state.job && (isUp(state.active) || isDown(state.active));
}

/** On its way down, and nobody has asked for that: its main process has ended, or systemd ends it for a reason of its own. */
export function isEndingByItself({ active, job }: Pick<UnitState, 'active' | 'job'>): boolean {
  return active === 'deactivating' && !job;
}

/** Why this node may not run a unit, and what to do about it. */
export interface UnitTrouble {
  readonly what: string;
  readonly fix: string;
}

function unitTrouble(unit: string, state: UnitState): UnitTrouble | undefined {
  switch (state.load) {
    case 'loaded':
      break;
    case 'not-found':
      return {
        what: `${unit} does not exist on this node`,
        fix: `install what brings it (systemctl cat ${shellWord(unit)})`,
      };
    case 'masked':
      return { what: `${unit} is masked on this node`, fix: `systemctl unmask ${shellWord(unit)}` };
    default:
      return {
        what: `${unit} cannot be loaded (${state.load}${state.loadError === '' ? '' : `: ${state.loadError}`})`,
        fix: `systemd-analyze verify ${shellWord(unit)}`,
      };
  }
  if (state.id !== unit) return { what: `${unit} is another name of ${state.id}`, fix: 'write that one' };
  if (state.type === 'oneshot' && !state.remainAfterExit)
    return {
      what: `${unit} is Type=oneshot without RemainAfterExit=yes: it is over as soon as it was started, and nothing is left to run here`,
      fix: 'add it, or name another unit',
    };
  return undefined;
}

/** Why it would come up with the machine, and nobody may then have a lease. */
function bootTrouble(unit: string, state: UnitState): UnitTrouble | undefined {
  const starts = 'it would run without a lease after a reboot';
  const disable = `systemctl disable ${shellWord(unit)}`;
  if (state.file === 'enabled') return { what: `${unit} is enabled at boot: ${starts}`, fix: disable };
  const [by] = state.wantedBy.filter(isTarget);
  if (by !== undefined && state.file === 'generated')
    return { what: `${unit} is enabled at boot, as a script in /etc/init.d: ${starts}`, fix: disable };
  if (by !== undefined)
    return {
      what: `${unit} is started by ${by}: ${starts}`,
      fix:
        state.file === 'enabled-runtime'
          ? `systemctl disable --runtime ${shellWord(unit)}`
          : `take it out of Wants= or Requires= there, or remove the link in ${by}.wants (systemctl cat ${by}); then systemctl daemon-reload`,
    };
  return undefined;
}

function isTarget(name: string): boolean {
  return name.endsWith('.target');
}

/** Does it come up with the machine? */
function startsAtBoot({ file, wantedBy }: Pick<UnitOrigin, 'file' | 'wantedBy'>): boolean {
  return file === 'enabled' || wantedBy.some(isTarget);
}

/** Other services that pull the unit in when they start; only news when they start at boot. */
function pullersOf(state: UnitState): readonly string[] {
  return state.wantedBy.filter((name) => name.endsWith('.service'));
}

/**
 * `refused`: a generator has made that of a setting for the unit itself, which says that it is to start at boot. What another service only asks for is
 * stopped again where it has no lease.
 */
function pullerTrouble(unit: string, state: UnitState, by: string): UnitTrouble & { readonly refused: boolean } {
  const what = `${unit} is started by ${by}, which starts at boot: it would run without a lease`;
  if (state.file !== 'enabled-runtime')
    return {
      refused: false,
      what,
      fix: `take it out of Wants= or Requires= there: systemctl edit --full ${shellWord(by)}`,
    };
  const [, version, cluster] = /^postgresql@([^-]+)-(.+)\.service$/.exec(unit) ?? [];
  const fix =
    version === undefined
      ? `systemctl disable ${shellWord(by)}`
      : `echo manual > ${shellWord(`/etc/postgresql/${version}/${cluster}/start.conf`)} && systemctl daemon-reload`;
  return { refused: true, what, fix };
}

/** What else starts the unit whenever it likes; only news when it is active. */
function activatorsOf(state: UnitState): readonly string[] {
  return state.triggeredBy.filter((name) => /\.(socket|timer|path|automount)$/.test(name));
}

function activatorTrouble(unit: string, activator: string): UnitTrouble {
  return {
    what: `${unit} is started by ${activator} whenever that sees fit, without a lease`,
    fix: `systemctl disable --now ${shellWord(activator)}`,
  };
}

export interface Starters {
  /** Sockets, timers and the like that start it and are active. */
  readonly activators: readonly string[];
  /** Services that start at boot and pull it in. */
  readonly pullers: readonly string[];
}

export async function startersOf(state: UnitState, systemd: Systemd): Promise<Starters> {
  const activators: string[] = [];
  for (const name of activatorsOf(state)) if (!isDown((await systemd.activity(name)).active)) activators.push(name);
  const pullers: string[] = [];
  for (const name of pullersOf(state)) if (startsAtBoot(await systemd.origin(name))) pullers.push(name);
  return { activators, pullers };
}

/**
 * `refused`: the node does not run the unit before that is mended.
 * @param everywhere its group needs no lease, so anything may start it.
 */
export function serviceTrouble(
  unit: string,
  state: UnitState,
  { activators, pullers }: Starters,
  everywhere = false,
): (UnitTrouble & { readonly refused: boolean }) | undefined {
  const own = unitTrouble(unit, state) ?? (everywhere ? undefined : bootTrouble(unit, state));
  if (own !== undefined) return { ...own, refused: true };
  if (everywhere) return undefined;
  const [activator] = activators;
  if (activator !== undefined) return { ...activatorTrouble(unit, activator), refused: true };
  const [puller] = pullers;
  return puller === undefined ? undefined : pullerTrouble(unit, state, puller);
}

const CRONTAB = '/etc/crontab';
const CRON = ['/etc/cron.d', '/etc/cron.hourly', '/etc/cron.daily', '/etc/cron.weekly', '/var/spool/cron/crontabs'];

/** What has most likely started a unit that nobody should have: a line of cron that names it, or a service that is up and asks for it. */
export async function probableStarter(unit: string, state: UnitState, systemd: Systemd): Promise<string | undefined> {
  const stem = unit.replace(/\.service$/, '').replaceAll(/[^\w@-]/g, '\\$&');
  const starts = new RegExp(`^(?!\\s*#).*\\b(?:systemctl|service)\\b.*\\s${stem}(?:\\.service)?(?![\\w@.-])`, 'm');
  for (const path of [CRONTAB, ...(await Promise.all(CRON.map(filesIn))).flat()])
    if (starts.test(await readFile(path, 'utf8').catch(() => ''))) return path;
  for (const name of pullersOf(state)) if (!isDown((await systemd.activity(name)).active)) return name;
  return undefined;
}

async function filesIn(directory: string): Promise<string[]> {
  return (await readdir(directory).catch(() => [])).map((name) => join(directory, name));
}
