/** Checks the agent, its guard, and the disk that keeps their state. */

import { existsSync, realpathSync } from 'node:fs';
import { realpath, stat, statfs } from 'node:fs/promises';
import { basename, dirname, resolve } from 'node:path';
import { IdentityError, loadIdentity } from '../../node-agent/link/index.ts';
import { AGENT_UNIT, NO_SYSTEMD } from '../../node-agent/resources/index.ts';
import { DEFAULT_STATE_DIR } from '../../node-agent/state/index.ts';
import type { Supervision } from '../../node-agent/system/index.ts';
import {
  type MountEntry,
  protectionsOf,
  readMounts,
  type SeenProcess,
  type Systemd,
  textOf,
  topAt,
  unitOf,
} from '../../node-agent/system/index.ts';
import { orHealthy } from '../../schemas/doctor.ts';
import { AGENT_RESTART_MS, type LeaseTiming, RESTART_SEC_MS, SYSTEMD_ACCURACY_MS } from '../../schemas/lease-timing.ts';
import type { LocalGroup } from '../client/local.ts';
import { type Finding, findingMaker } from './finding.ts';

export interface AgentProcessFacts {
  readonly stateDir: string;
  /** True if the agent's socket responds. */
  readonly answers: boolean;
  readonly pid: number | undefined;
  /** The service unit of its cgroup. */
  readonly unit: string | undefined;
  /** The state of that unit (default: `AGENT_UNIT`), or why systemd could not be queried. */
  readonly supervision: Supervision | { readonly unreadable: string };
  /** True if a declared resource is a systemd service. */
  readonly runsServices: boolean;
}

export async function readAgentProcess(pid: number | undefined, systemd: Systemd | undefined) {
  const unit = pid === undefined ? undefined : unitOf(pid);
  const found = await systemd
    ?.supervision(unit ?? AGENT_UNIT)
    .catch((error: unknown) => ({ unreadable: textOf(error) }));
  return { pid, unit, supervision: found ?? { unreadable: NO_SYSTEMD } };
}

const { ok, warning, error, unknown } = findingMaker('agent');
const UNIT_TEXT = 'see docs/internals/packaging.md#without-packages';

export function agentFindings(facts: AgentProcessFacts, timing: LeaseTiming | undefined): Finding[] {
  const { answers, pid, stateDir } = facts;
  const found = [...unitFindings(facts, timing)];
  if (!answers) {
    const log = `check its log: journalctl -u ${facts.unit ?? AGENT_UNIT}`;
    const running =
      pid === undefined
        ? error('agent', `is not running for ${stateDir}: this node cannot run any group`, startCommand(facts))
        : error('agent', `process ${pid} does not answer on ${stateDir}/agent.sock`, log);
    return [...running, ...found];
  }
  if (found.length > 0) return found;
  return ok('agent', `runs as ${facts.unit}, and is restarted whenever it exits`);
}

/** Reports orphans that the agent does not stop, or has not stopped yet. */
export function orphanFindings(groups: readonly LocalGroup[]): Finding[] {
  return groups.flatMap(({ group, unleased = [] }) =>
    unleased.flatMap(({ resource, reason }) =>
      warning(
        `${group}/${resource}`,
        reason,
        `if it is not meant to run here, stop it; holdfast why ${group} shows where it may run`,
      ),
    ),
  );
}

function startCommand({ supervision }: AgentProcessFacts): string {
  const known = !('unreadable' in supervision) && supervision.load === 'loaded';
  return known ? `systemctl enable --now ${AGENT_UNIT}` : `holdfast agent, or as a unit (${UNIT_TEXT})`;
}

function* unitFindings({ unit, supervision, answers, runsServices }: AgentProcessFacts, timing?: LeaseTiming) {
  if ('unreadable' in supervision)
    return yield* unknown('agent', `its supervisor was not checked: ${supervision.unreadable}`);
  if (unit === undefined || supervision.load !== 'loaded') {
    const fix = `run it as ${AGENT_UNIT} (${UNIT_TEXT})`;
    if (answers) yield* warning('agent', 'does not run in a systemd unit, so it is not restarted when it exits', fix);
    return;
  }
  const set = (setting: string) => dropIn(unit, setting);
  if (supervision.killMode !== 'process')
    yield* error(
      unit,
      `KillMode=${supervision.killMode}: stopping or upgrading the agent kills the guard and every service with it`,
      set('KillMode=process'),
    );
  if (!supervision.delegate)
    yield* warning(
      unit,
      'Delegate= is off: systemd may move the agent’s processes to other cgroups',
      set('Delegate=pids'),
    );
  if (supervision.restart !== 'always')
    yield* warning(unit, `Restart=${supervision.restart}: the agent is not always restarted`, set('Restart=always'));
  const left = timing === undefined ? undefined : timing.leaseMs - timing.stopMs - timing.renewMs;
  if (left !== undefined && supervision.restart !== 'no' && supervision.restartMs + SYSTEMD_ACCURACY_MS >= left)
    yield* warning(
      unit,
      `RestartSec=${supervision.restartMs} ms: an agent that exits may not be back within ${left} ms (lease ${timing?.leaseMs} − forced stop ${timing?.stopMs} − age of the last renewal, up to ${timing?.renewMs}), and its services are taken down`,
      AGENT_RESTART_MS < left ? set(`RestartSec=${RESTART_SEC_MS}ms`) : 'use a longer lease, or lease: auto',
    );
  if (!supervision.file.startsWith('enabled'))
    yield* warning(
      unit,
      `is ${supervision.file || 'not installed'}: it does not start at boot`,
      `systemctl enable ${unit}`,
    );
  if (runsServices && unit !== AGENT_UNIT)
    yield* warning(
      unit,
      `is not called ${AGENT_UNIT}, which services are ordered by: at shutdown they are stopped in parallel with the agent instead of after it`,
      `rename it: mv /etc/systemd/system/${unit} /etc/systemd/system/${AGENT_UNIT}, systemctl daemon-reload, stop the old and enable the new one`,
    );
}

/** Uses one drop-in per setting, so that one fix does not undo another. */
function dropIn(unit: string, setting: string): string {
  const directory = `/etc/systemd/system/${unit}.d`;
  const file = `${directory}/holdfast-${setting.split('=', 1)[0]?.toLowerCase()}.conf`;
  const write = `mkdir -p ${directory} && printf '[Service]\\n%s\\n' ${setting} >${file}`;
  return `${write} && systemctl daemon-reload && systemctl restart ${unit}`;
}

export function readGuard(stateDir: string, seen: readonly SeenProcess[], old: string | undefined) {
  const found = guardProcess(stateDir, seen);
  const protections = found === undefined ? undefined : protectionsOf(found.pid);
  return {
    pid: protections === undefined ? undefined : found?.pid,
    /** This and the next two are read from /proc. */
    locked: (protections?.lockedBytes ?? 0) > 0,
    realtime: protections?.realtime ?? false,
    oomExempt: (protections?.oomScoreAdjust ?? 0) <= -1_000,
    /** Why the running guard differs from the installed build. Undefined if they are the same. */
    old,
  };
}

export type GuardFacts = ReturnType<typeof readGuard>;

export function guardFindings(facts: GuardFacts): Finding[] {
  const report = findingMaker('guard');
  if (facts.pid === undefined)
    return report.unknown('guard', 'is not running, so its protections cannot be checked; the agent starts it');
  const protections = [
    [
      facts.locked,
      'its memory is not locked: it may be late on a machine that swaps',
      'CAP_IPC_LOCK, LimitMEMLOCK=infinity',
    ],
    [
      facts.realtime,
      'it has no real-time priority: it may be late on a loaded machine',
      'CAP_SYS_NICE, LimitRTPRIO=10; on RHEL 8 see docs/distributions.md#real-time-priority',
    ],
    [facts.oomExempt, 'the OOM killer may kill it', 'CAP_SYS_RESOURCE'],
  ] as const;
  const restart = `when this node runs no group, stop the guard (kill ${facts.pid}) and the agent restarts it`;
  const found = protections
    .filter(([has]) => !has)
    .flatMap(([, what, needs]) => report.warning('guard', what, `run the agent as root, with ${needs}; ${restart}`));
  if (facts.old !== undefined) {
    const detail = `is not the same version as the agent, so it lacks the fixes of the upgrade: ${facts.old}`;
    found.push(
      ...report.warning('guard', detail, 'systemctl restart holdfast, which replaces it; resources keep running'),
    );
  }
  return orHealthy(
    found,
    report.ok('guard', 'has its memory locked, real-time priority, and is exempt from the OOM killer'),
  );
}

/** @throws if the directory cannot be read. */
export async function readStateDir(path: string) {
  const [found, space] = await Promise.all([stat(path), statfs(path)]);
  const identityProblem = await loadIdentity(path).then(
    () => undefined,
    (error: unknown) => {
      if (error instanceof IdentityError) return { message: error.message, fix: error.fix };
      throw error;
    },
  );
  const mount = mountOf(await realpath(resolve(path)));
  return {
    path,
    mode: found.mode & 0o7777,
    uid: found.uid,
    /** Why the key cannot be used. */
    identityProblem,
    fileSystem: mount?.fstype ?? 'an unknown file system',
    readOnly: mount?.options.includes('ro') ?? false,
    freeBytes: space.bavail * space.bsize,
    /** Infinity where the file system does not count files. */
    freeFiles: space.files === 0 ? Number.POSITIVE_INFINITY : space.ffree,
  };
}

export type StateDirFacts = Awaited<ReturnType<typeof readStateDir>>;

/** The file system of the directory, or of the nearest one above it that exists. */
function mountOf(path: string): MountEntry | undefined {
  const mounts = readMounts();
  for (let at = path; ; at = dirname(at)) {
    const found = topAt(mounts, at);
    if (found !== undefined || at === '/') return found;
  }
}

/** The state needs a few hundred bytes. The margin leaves about a day to react when another program fills the disk. */
const LOW_BYTES = 64 << 20;
const NO_BYTES = 1 << 20;

export function stateDirFindings(facts: StateDirFacts): Finding[] {
  const files = facts.freeFiles === Number.POSITIVE_INFINITY ? 'no limit of' : facts.freeFiles;
  const free = `${Math.floor(facts.freeBytes / (1 << 20))} MiB and ${files} files are free`;
  const found = [...stateDirProblems(facts, free)];
  return orHealthy(found, findingMaker('state-directory').ok(facts.path, `private, on ${facts.fileSystem}; ${free}`));
}

function* stateDirProblems(facts: StateDirFacts, free: string) {
  const report = findingMaker('state-directory');
  const { path, mode, uid, fileSystem, freeBytes, freeFiles } = facts;
  if (uid !== 0) yield* report.error(path, `belongs to uid ${uid}, who could write the policy`, `chown root ${path}`);
  if ((mode & 0o022) !== 0)
    yield* report.error(path, 'can be written by group or others, who could replace the policy', `chmod go-w ${path}`);
  const { message, fix: remedy = 'holdfast node remove NODE, then join again' } = facts.identityProblem ?? {};
  if (message !== undefined) yield* report.error(path, message, remedy);
  if (fileSystem === 'tmpfs' || fileSystem === 'ramfs')
    yield* report.error(
      path,
      `is on a ${fileSystem}: key and epochs are lost on reboot`,
      'move it to a disk: holdfast join --state-dir',
    );
  if (facts.readOnly)
    yield* report.error(
      path,
      'is on a file system that is read-only',
      'check dmesg for disk errors; mount it writable',
    );
  const fix = `free space there: df -h ${path}; df -i ${path}`;
  if (freeBytes < NO_BYTES || freeFiles < 8)
    yield* report.error(path, `${free}: no epoch can be written, so no group can be started here`, fix);
  else if (freeBytes < LOW_BYTES || freeFiles < 1_000)
    yield* report.warning(path, `${free}: once it is full, no group can be started here`, fix);
}

export function agentProcess(stateDir: string, seen: readonly SeenProcess[]): SeenProcess | undefined {
  return seen.find(({ argv }) => isAgent(argv) && usesDirectory(argv, stateDir, DEFAULT_STATE_DIR));
}

export function guardProcess(stateDir: string, seen: readonly SeenProcess[]): SeenProcess | undefined {
  return seen.find(({ argv }) => basename(argv[0] ?? '') === 'holdfast-guard' && usesDirectory(argv, stateDir, ''));
}

function usesDirectory(argv: readonly string[], stateDir: string, byDefault: string): boolean {
  const dir = optionIn(argv, '--state-dir') ?? byDefault;
  return dir === stateDir || (existsSync(dir) && existsSync(stateDir) && realpathSync(dir) === realpathSync(stateDir));
}

/** `holdfast agent`, or the program run by Node from its source. */
function isAgent(argv: readonly string[]): boolean {
  const at = argv.indexOf('agent');
  return (at === 1 || at === 2) && /^(holdfast|main\.ts)|^agent-.*\.cjs$/.test(basename(argv[at - 1] ?? ''));
}

/** The value of a command-line option. The last occurrence wins. */
export function optionIn(words: readonly string[], name: string): string | undefined {
  const at = words.findLastIndex((word) => word === name || word.startsWith(`${name}=`));
  if (at === -1) return undefined;
  return words[at]?.includes('=') ? words[at].slice(name.length + 1) : words[at + 1];
}
