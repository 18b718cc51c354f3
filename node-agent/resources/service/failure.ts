/** Explains why a unit is down, quoting its output if possible. Pure. Source: systemd.service(5), systemd.exec(5). */
import { constants } from 'node:os';
import { shellWord } from '../../../schemas/phrases.ts';
import { isTimer } from '../../../schemas/resources/unit-name.ts';
import { logLine, type UnitState } from '../../system/index.ts';
import type { Severity } from '../resource.ts';
import { isDown } from './state.ts';

export interface Failure {
  readonly severity: Severity;
  readonly reason: string;
}

/** True if the journal may have the cause. A unit killed by a signal logs none, so its restart need not wait. */
export function mayHaveLoggedCause({ result }: UnitState): boolean {
  return result === 'exit-code' || result === 'protocol' || result === 'resources';
}

/**
 * Explains why a unit that should be running is down.
 * @param starting true right after a start, when systemd has just evaluated the unit's conditions.
 * @param causeLine the line of the unit's output that gives the cause.
 */
export function whyDown(
  unit: string,
  state: UnitState,
  { starting = false, causeLine }: { readonly starting?: boolean; readonly causeLine?: string | undefined } = {},
): Failure {
  const soft = (reason: string): Failure => ({ severity: 'soft', reason });
  const log = `journalctl -u ${shellWord(unit)}`;
  const withCause = (what: string) => soft(causeLine === undefined ? `${what}; ${log}` : `${causeLine} (${what})`);
  const ended = exitText(state);
  if (isTimer(unit)) return soft(`the timer is ${state.active}; systemctl status ${shellWord(unit)}`);
  switch (state.result) {
    case 'success':
      if (starting && !state.conditions)
        return {
          severity: 'hard',
          reason: `a Condition… or Assert… of ${unit} does not hold here, so systemd did not start it; systemctl status ${shellWord(unit)}`,
        };
      return soft(
        `${ended}: somebody has stopped it (systemctl stop), or it ended by itself without an error${
          state.type === 'forking' ? '' : ' (a program that puts itself into the background needs Type=forking)'
        }`,
      );
    case 'protocol':
      return withCause(
        state.type === 'notify' || state.type === 'notify-reload'
          ? `${ended} before it sent READY=1, which Type=${state.type} requires`
          : `it did not keep to Type=${state.type}: its main process could not be found (a wrong PIDFile=, or it does not put itself into the background)`,
      );
    case 'timeout':
      return soft(`systemd gave up waiting for it (a time-out of the unit); ${log}`);
    case 'exit-code': {
      const command = state.starts.find(({ began, succeeded, exitCode = 0 }) => began && !succeeded && exitCode !== 0);
      const code = command?.exitCode ?? (state.exit.how === 'exited' ? state.exit.status : 0);
      const spawn = spawnFailure(unit, code, command?.path);
      if (spawn !== undefined)
        return { ...spawn, reason: causeLine === undefined ? spawn.reason : `${spawn.reason} (${causeLine})` };
      if (code === 0) return withCause('one of its commands failed');
      const isMain = command === undefined || (state.exit.how === 'exited' && state.exit.status === code);
      return withCause(
        isMain ? `its main process ended with exit code ${code}` : `${command.path} ended with exit code ${code}`,
      );
    }
    case 'signal':
    case 'core-dump':
      return soft(ended);
    case 'watchdog':
      return soft('its watchdog (WatchdogSec=) was not fed in time');
    case 'oom-kill':
      return soft('the kernel killed it for lack of memory (oom-kill)');
    case 'start-limit-hit':
      return soft('systemd refuses to start it so often (StartLimitBurst=)');
    case 'resources':
      return withCause('systemd could not set it up');
    default:
      return soft(`systemd says ${state.active}, result ${state.result || 'unknown'}; ${log}`);
  }
}

function exitText({ exit }: UnitState): string {
  switch (exit.how) {
    case 'exited':
      return `its main process ended with exit code ${exit.status}`;
    case 'killed':
      return `its main process was ended by ${signalName(exit.status)}`;
    case 'dumped':
      return `its main process crashed with ${signalName(exit.status)}`;
    case 'unknown':
      return 'its main process ended';
  }
}

function signalName(number: number): string {
  return Object.entries(constants.signals).find(([, value]) => value === number)?.[0] ?? `signal ${number}`;
}

/** The progress of a slow start or stop; empty once it has finished. */
export function progressOf(what: 'start' | 'stop', { active, sub, job, statusText }: UnitState): string {
  const isWaiting = isDown(active) && job;
  if (!isWaiting && active !== 'activating' && active !== 'deactivating') return '';
  const prefix = what === 'start' ? 'it is still starting' : 'it is still stopping';
  if (isWaiting) return `${prefix}: it waits for another unit (systemctl list-jobs)`;
  return statusText === '' ? `${prefix} (systemd: ${active}, ${sub})` : `${prefix}, and says: ${logLine(statusText)}`;
}

/** Why a start took too long. */
export function whyNotActive(state: UnitState, afterMs: number): string {
  const waited = `it did not become active within ${afterMs / 1_000} s (systemd: ${state.active}, ${state.sub})`;
  if (isDown(state.active) && state.job) return `${waited}; its start waits for another unit: systemctl list-jobs`;
  if (state.active !== 'activating') return waited;
  switch (state.type) {
    case 'notify':
    case 'notify-reload':
      return `${waited}; Type=${state.type} waits for READY=1, which it has not sent`;
    case 'forking':
      return `${waited}; Type=forking waits until the program has put itself into the background (and written its PIDFile=, where one is set)`;
    case 'dbus':
      return `${waited}; Type=dbus waits for its BusName=`;
    default:
      return waited;
  }
}

/** Spawn failures by exit code: the step, the problem and the fix. Source: systemd.exec(5), "Process exit codes". */
const SPAWN_STEPS: Readonly<Record<number, readonly [step: string, what: string, fix: string]>> = {
  200: ['CHDIR', 'its working directory is not there, or may not be entered', 'create it, or fix WorkingDirectory='],
  201: ['NICE', 'its priority could not be set', 'check Nice='],
  203: ['EXEC', 'the program is not there, or cannot be executed', 'install it, or fix the path in ExecStart='],
  205: ['LIMITS', 'its limits could not be set', 'check its Limit…= settings'],
  206: ['OOM_ADJUST', 'its OOM score could not be set', 'check OOMScoreAdjust='],
  208: ['STDIN', 'its standard input could not be opened', 'check StandardInput='],
  209: ['STDOUT', 'its standard output could not be opened', 'create the directory that StandardOutput= names'],
  210: ['CHROOT', 'its root directory could not be entered', 'check RootDirectory= and RootImage='],
  214: ['SETSCHEDULER', 'its CPU scheduling could not be set', 'check CPUSchedulingPolicy='],
  215: ['CPUAFFINITY', 'it could not be bound to its processors', 'check CPUAffinity='],
  216: ['GROUP', 'its group does not exist here', 'create it, or fix Group= and SupplementaryGroups='],
  217: ['USER', 'its user does not exist here', 'create it, or fix User='],
  218: ['CAPABILITIES', 'its capabilities could not be set', 'check AmbientCapabilities= and CapabilityBoundingSet='],
  222: ['STDERR', 'its standard error could not be opened', 'create the directory that StandardError= names'],
  224: ['PAM', 'its PAM session could not be set up', 'check PAMName='],
  225: ['NETWORK', 'its network namespace could not be set up', 'check PrivateNetwork= and NetworkNamespacePath='],
  226: [
    'NAMESPACE',
    'its view of the file system could not be set up: most often a directory that it names is not there',
    'create what ReadWritePaths=, BindPaths= and the like name, or put "-" in front of it',
  ],
  228: ['SECCOMP', 'its filter of system calls could not be set', 'check SystemCallFilter='],
  229: ['SELINUX_CONTEXT', 'its SELinux context could not be set', 'check SELinuxContext='],
  231: ['APPARMOR_PROFILE', 'its AppArmor profile could not be set', 'load it, or fix AppArmorProfile='],
  233: ['RUNTIME_DIRECTORY', 'its directory below /run could not be made', 'check RuntimeDirectory='],
  238: ['STATE_DIRECTORY', 'its directory below /var/lib could not be made', 'check StateDirectory='],
  239: ['CACHE_DIRECTORY', 'its directory below /var/cache could not be made', 'check CacheDirectory='],
  240: ['LOGS_DIRECTORY', 'its directory below /var/log could not be made', 'check LogsDirectory='],
  241: ['CONFIGURATION_DIRECTORY', 'its directory below /etc could not be made', 'check ConfigurationDirectory='],
  242: ['NUMA_POLICY', 'its NUMA policy could not be set', 'check NUMAPolicy='],
  243: ['CREDENTIALS', 'its credentials could not be read', 'create the file that LoadCredential= names'],
};

/** Explains a spawn failure. It is `hard`: this node's files are wrong, and a local restart cannot fix that. */
function spawnFailure(unit: string, code: number, program?: string): Failure | undefined {
  const known = SPAWN_STEPS[code];
  if (known === undefined) return undefined;
  const [step, what, fix] = known;
  const of = program === undefined ? '' : ` of ${program}`;
  return { severity: 'hard', reason: `${what} (${code}/${step}${of}); ${fix}: systemctl cat ${shellWord(unit)}` };
}
