/** Reads the facts for the checks of the machine, the agent and the coordinator. */
import { realpath, stat, statfs } from 'node:fs/promises';
import { request as httpRequest } from 'node:http';
import { release } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { IdentityError, loadIdentity } from '../../node-agent/link/index.ts';
import { AGENT_UNIT } from '../../node-agent/resources/index.ts';
import { resetFile } from '../../node-agent/state/index.ts';
import {
  agentFor,
  Cgroups,
  containerKind,
  isByDate,
  type MountEntry,
  machineIdentity,
  namesIn,
  parseJson,
  protectionsOf,
  readAnswer,
  readMounts,
  type SeenProcess,
  type Systemd,
  seenProcesses,
  textAt,
  textOf,
  topAt,
  unitOf,
  unreachableBecause,
  virtualMachine,
  watchdogDevices,
  watchdogHolder,
  withSystemAuthorities,
} from '../../node-agent/system/index.ts';
import { healthSchema, problemSchema } from '../../schemas/api/api.ts';
import type { AgentProcessFacts, GuardFacts, StateDirFacts } from './agent.ts';
import type { CoordinatorFacts } from './coordinator.ts';
import type { MachineFacts } from './machine.ts';
import { NO_SYSTEMD, sameDirectory } from './read-resources.ts';
import type { WatchdogFacts } from './watchdog.ts';

const CLOCK_SOURCES = '/sys/devices/system/clocksource/clocksource0';
/** The default of `maxslewrate`, parts per million. Source: chrony.conf(5). */
const CHRONY_SLEW_PPM = 83_333.333;

export function readMachine(): MachineFacts {
  const cgroup = Cgroups.mounted() ? undefined : 'no cgroup v2 hierarchy is mounted';
  return {
    kernel: release(),
    cgroupProblem: cgroup,
    clockSource: textAt(`${CLOCK_SOURCES}/current_clocksource`),
    clockSources: (textAt(`${CLOCK_SOURCES}/available_clocksource`) ?? '').split(' '),
    chronySlewPpm: seenProcesses().some(({ argv }) => basename(argv[0] ?? '') === 'chronyd') ? chronySlew() : undefined,
    virtual: virtualMachine(),
    container: containerKind(),
  };
}

/** The last file that sets it counts. */
function chronySlew(): number {
  const directory = '/etc/chrony/conf.d';
  const files = [
    '/etc/chrony/chrony.conf',
    '/etc/chrony.conf',
    ...namesIn(directory)
      .filter((name) => name.endsWith('.conf'))
      .toSorted()
      .map((name) => join(directory, name)),
  ];
  return maxSlewPpm(files.map((path) => textAt(path) ?? '')) ?? CHRONY_SLEW_PPM;
}

export function maxSlewPpm(texts: readonly string[]): number | undefined {
  const set = texts.flatMap((text) =>
    [...text.matchAll(/^\s*maxslewrate\s+([\d.]+)/gim)].map(([, value]) => Number(value)),
  );
  return set.at(-1);
}

/** The device is never opened: that alone would arm it. */
export function readWatchdogs(stateDir: string, seen: readonly SeenProcess[]): WatchdogFacts {
  const guard = guardProcess(stateDir, seen);
  const words = guard?.argv ?? (textAt(resetFile(stateDir)) ?? '').split(/[\s"]+/);
  const chosen = optionIn(words, '--reset') ?? 'none';
  return {
    devices: watchdogDevices(),
    holder: watchdogHolder(guard?.pid),
    chosen: chosen === 'watchdog' || chosen === 'sysrq' ? chosen : 'none',
    device: optionIn(words, '--watchdog') ?? '/dev/watchdog',
  };
}

function guardProcess(stateDir: string, seen: readonly SeenProcess[]): SeenProcess | undefined {
  return seen.find(
    ({ argv }) => basename(argv[0] ?? '') === 'holdfast-guard' && sameDirectory(stateDirOf(argv, ''), stateDir),
  );
}

export function readGuard(stateDir: string, seen: readonly SeenProcess[], old: string | undefined): GuardFacts {
  const found = guardProcess(stateDir, seen);
  const protections = found === undefined ? undefined : protectionsOf(found.pid);
  return {
    pid: protections === undefined ? undefined : found?.pid,
    locked: (protections?.lockedBytes ?? 0) > 0,
    realtime: protections?.realtime ?? false,
    spared: (protections?.oomScoreAdjust ?? 0) <= -1_000,
    old,
  };
}

function stateDirOf(argv: readonly string[], otherwise: string): string {
  return optionIn(argv, '--state-dir') ?? otherwise;
}

/** The last one that is given counts. */
function optionIn(words: readonly string[], name: string): string | undefined {
  const at = words.findLastIndex((word) => word === name || word.startsWith(`${name}=`));
  if (at === -1) return undefined;
  return words[at]?.includes('=') ? words[at].slice(name.length + 1) : words[at + 1];
}

export async function readAgentProcess(options: {
  readonly stateDir: string;
  readonly defaultStateDir: string;
  readonly answers: boolean;
  readonly runsServices: boolean;
  readonly seen: readonly SeenProcess[];
  readonly systemd: Systemd | undefined;
}): Promise<AgentProcessFacts> {
  const { stateDir, answers, runsServices, systemd } = options;
  const found = agentProcess(stateDir, options.defaultStateDir, options.seen);
  const unit = found === undefined ? undefined : unitOf(found.pid);
  const supervision =
    systemd === undefined
      ? { unreadable: NO_SYSTEMD }
      : await systemd.supervision(unit ?? AGENT_UNIT).catch((error: unknown) => ({ unreadable: textOf(error) }));
  return { stateDir, answers, pid: found?.pid, unit, supervision, runsServices };
}

export function agentProcess(
  stateDir: string,
  defaultStateDir: string,
  seen: readonly SeenProcess[],
): SeenProcess | undefined {
  return seen.find(({ argv }) => isAgent(argv) && sameDirectory(stateDirOf(argv, defaultStateDir), stateDir));
}

/** `holdfast agent`, or the program run by Node from its source. */
function isAgent(argv: readonly string[]): boolean {
  const at = argv.indexOf('agent');
  return (at === 1 || at === 2) && /^(holdfast|main\.ts)|^agent-.*\.cjs$/.test(basename(argv[at - 1] ?? ''));
}

/** @throws when the directory cannot be looked at. */
export async function readStateDir(path: string): Promise<StateDirFacts> {
  const [found, space] = await Promise.all([stat(path), statfs(path)]);
  const identityProblem = await loadIdentity(path).then(
    () => undefined,
    (error: unknown) => {
      if (error instanceof IdentityError) return error.message;
      throw error;
    },
  );
  const mount = mountOf(await realpath(resolve(path)));
  return {
    path,
    mode: found.mode & 0o7777,
    uid: found.uid,
    identityProblem,
    fileSystem: mount?.fstype ?? 'an unknown file system',
    readOnly: mount?.options.includes('ro') ?? false,
    freeBytes: space.bavail * space.bsize,
    freeFiles: space.files === 0 ? Number.POSITIVE_INFINITY : space.ffree,
  };
}

/** The file system of the directory, or of the nearest one above it that exists. */
function mountOf(path: string): MountEntry | undefined {
  const mounts = readMounts();
  for (let at = path; ; at = dirname(at)) {
    const found = topAt(mounts, at);
    if (found !== undefined || at === '/') return found;
  }
}

const TRIPS = 5;
const TRIP_MS = 5_000;
const MAX_HEALTH_BYTES = 64 * 1024;

/** The coordinator has answered that it has a problem. */
class Ill extends Error {}

/** Times small requests on an open connection, without the time to open it. Needs no token. */
export async function readCoordinator(url: string): Promise<CoordinatorFacts> {
  const target = new URL('healthz', url);
  const agent = agentFor(new URL(url), { keepAlive: true, maxSockets: 1 });
  const once = () =>
    new Promise<string | undefined>((resolve, reject) => {
      const outgoing = httpRequest(target, { agent, signal: AbortSignal.timeout(TRIP_MS) }, (incoming) => {
        readAnswer(incoming, MAX_HEALTH_BYTES).then((bytes) => {
          const said = parseJson(bytes.toString('utf8'));
          if (incoming.statusCode === 200) return resolve(healthSchema.safeParse(said).data?.machine);
          const problem = problemSchema.safeParse(said);
          reject(new Ill(problem.data?.detail ?? `it answered ${incoming.statusCode}`));
        }, reject);
      });
      outgoing.on('error', reject);
      outgoing.end();
    });
  try {
    const machine = await withSystemAuthorities(once);
    const here = machine !== undefined && machine === machineIdentity();
    const trips: number[] = [];
    for (let n = 0; n < TRIPS; n += 1) {
      const before = performance.now();
      await once();
      trips.push(performance.now() - before);
    }
    return { url, trips, ...(here ? { here } : {}) };
  } catch (error) {
    if (error instanceof Ill) return { url, trips: { ill: error.message } };
    return { url, trips: { unreachable: unreachableBecause(error, new URL(url)), byClock: isByDate(error) } };
  } finally {
    agent.destroy();
  }
}

/** How many bytes may be unwritten before writers have to wait. Source: Documentation/admin-guide/sysctl/vm.rst. */
export function readDirtyBytes(): number | undefined {
  const bytes = Number(textAt('/proc/sys/vm/dirty_bytes') ?? Number.NaN);
  if (bytes > 0) return bytes;
  const ratio = Number(textAt('/proc/sys/vm/dirty_ratio') ?? Number.NaN);
  const available = Number(/^MemAvailable:\s+(\d+) kB/m.exec(textAt('/proc/meminfo') ?? '')?.[1] ?? Number.NaN);
  const limit = (available * 1_024 * ratio) / 100;
  return Number.isFinite(limit) ? limit : undefined;
}
