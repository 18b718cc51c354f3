/** Runs the commands of drbd-utils, and explains their errors. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { installCommand, type Log, type RunResult, run, textOf, tolerating } from '../../system/index.ts';
import { lastLine } from '../mount/release.ts';
import { type DrbdConfig, parseDrbdConfig } from './config.ts';
import { PendingSteps } from './pending-steps.ts';
import { type DrbdResourceState, type DrbdState, drbdSnapshot, EMPTY_DRBD_STATE } from './state.ts';
import { DrbdWatch } from './watch.ts';

const COMMAND_MS = 20_000;
const MAX_CONFIG_BYTES = 4 * 1024 * 1024;
const MAX_STATE_BYTES = 1024 * 1024;

export interface DrbdPaths {
  /** Directories that are searched for the programs. */
  readonly programs: readonly string[];
  readonly proc: string;
  /** Directory of the {@link PendingSteps}. */
  readonly marks: string;
}

const PATHS: DrbdPaths = { programs: ['/usr/sbin', '/sbin'], proc: '/proc/drbd', marks: '/run/holdfast/drbd' };

/** Limits of a command. Those of a start or stop run in the group's cgroup, where the guard can kill them. */
export interface CommandLimits {
  readonly signal?: AbortSignal | undefined;
  readonly cgroup?: string | undefined;
  readonly timeoutMs?: number;
}

/** `missing`: drbd-utils are not installed. `unreadable`: drbdadm fails on the files, or prints no configuration. */
export type ConfigProblem = { readonly problem: string; readonly missing?: true; readonly unreadable?: true };
export type ReadConfig = { readonly resources: ReadonlyMap<string, DrbdConfig> } | ConfigProblem;

export class Drbd {
  readonly pending: PendingSteps;
  readonly watch: DrbdWatch = new DrbdWatch(this);
  readonly #paths: DrbdPaths;

  constructor(paths: DrbdPaths = PATHS) {
    this.#paths = paths;
    this.pending = new PendingSteps(paths.marks);
  }

  path(program: 'drbdadm' | 'drbdsetup'): string | undefined {
    return this.#paths.programs.map((place) => join(place, program)).find((path) => existsSync(path));
  }

  get env(): Readonly<Record<string, string>> {
    return { LC_ALL: 'C', PATH: [...this.#paths.programs, '/usr/bin', '/bin'].join(':') };
  }

  /** The kernel module's version: `8.4.11`, `9.2.14`. Undefined if the module is not loaded. */
  version(): { readonly text: string; readonly major: number; readonly minor: number } | undefined {
    const text = tolerating(['ENOENT'], () => readFileSync(this.#paths.proc, 'utf8'), '');
    const found = /^version:\s*((\d+)\.(\d+)\S*)/m.exec(text);
    return found?.[1] === undefined ? undefined : { text: found[1], major: Number(found[2]), minor: Number(found[3]) };
  }

  async config(bounds: CommandLimits = {}): Promise<ReadConfig> {
    if (this.path('drbdadm') === undefined || this.path('drbdsetup') === undefined)
      return { problem: `drbd-utils are not installed (${installCommand('drbd-utils')})`, missing: true };
    // without -d drbdadm prints nothing while an address of the configuration is missing, as after a cable was pulled
    const read = await this.#run('drbdadm', ['-d', 'dump-xml'], { ...bounds, stdoutLimit: MAX_CONFIG_BYTES });
    // without any resource drbdadm may fail and print nothing else
    if (read.code !== 0 && /no resources defined/.test(read.output)) return { resources: new Map() };
    if (read.code !== 0)
      return { problem: `the DRBD configuration cannot be read: ${firstLine(read)} (drbdadm dump)`, unreadable: true };
    if (read.truncated) return { problem: 'the DRBD configuration is larger than this agent reads' };
    try {
      return { resources: parseDrbdConfig(read.stdout) };
    } catch (error) {
      return { problem: `the DRBD configuration cannot be read: ${textOf(error)}`, unreadable: true };
    }
  }

  /** Reads the state of all resources, because DRBD versions respond differently to an unknown resource name. */
  async snapshot(bounds: CommandLimits = {}): Promise<{ readonly state: DrbdState } | { readonly problem: string }> {
    // without the module there are no resources, and drbdsetup would try to load it
    if (this.version() === undefined) return { state: { ...EMPTY_DRBD_STATE, complete: true } };
    const read = await this.#run('drbdsetup', ['events2', '--now', '--statistics', 'all'], {
      ...bounds,
      stdoutLimit: MAX_STATE_BYTES,
    });
    const state = drbdSnapshot(read.stdout);
    return state.complete ? { state } : { problem: `drbdsetup events2: ${lastLine(read)}` };
  }

  /** True if losing a peer freezes writes, by the kernel's settings rather than the file's. Undefined on timeout. */
  async freezesWithoutPeer(name: string, bounds: CommandLimits = {}): Promise<boolean | undefined> {
    const read = await this.#run('drbdsetup', ['show', name], { ...bounds, stdoutLimit: MAX_STATE_BYTES });
    if (read.timedOut || read.aborted) return undefined;
    return read.code === 0 && /\bfencing\s+resource-and-stonith\b/.test(read.stdout);
  }

  /** The current, bitmap and history UUIDs of the first volume, in hexadecimal and separated by colons. */
  async generation(name: string, bounds: CommandLimits = {}): Promise<string | undefined> {
    const read = await this.#run('drbdadm', ['get-gi', name], { ...bounds, stdoutLimit: MAX_STATE_BYTES });
    return /\b([0-9A-Fa-f]{16}(?::[0-9A-Fa-f]{16}){1,3})/.exec(read.stdout)?.[1];
  }

  /**
   * `drbdadm up`, recorded in {@link pending}.
   * @param halfUp what an earlier `up` has left. It is taken down first, because DRBD 9 refuses to create a peer twice.
   */
  async up(
    name: string,
    halfUp: DrbdResourceState | undefined,
    log: Log,
    bounds: CommandLimits = {},
  ): Promise<RunResult> {
    return await this.pending.recordUp(name, log, async () => {
      const down = halfUp?.role === 'Secondary' ? await this.setup(['down', name], bounds) : undefined;
      return down !== undefined && down.code !== 0 ? down : await this.adm(['up', name], bounds);
    });
  }

  /** @param args as `drbdadm` takes them, the name of the resource last. */
  async adm(args: readonly string[], bounds: CommandLimits = {}): Promise<RunResult> {
    return await this.#run('drbdadm', args, bounds);
  }

  async setup(args: readonly string[], bounds: CommandLimits = {}): Promise<RunResult> {
    return await this.#run('drbdsetup', args, bounds);
  }

  async #run(
    program: 'drbdadm' | 'drbdsetup',
    args: readonly string[],
    { signal, cgroup, timeoutMs = COMMAND_MS, stdoutLimit }: CommandLimits & { readonly stdoutLimit?: number },
  ): Promise<RunResult> {
    const path = this.path(program) ?? `/usr/sbin/${program}`;
    return await run([path, ...args], { env: this.env, timeoutMs, signal, cgroup, stdoutLimit });
  }
}

const NO_MODULE =
  'the kernel has no drbd module loaded (modprobe drbd; at boot by /etc/modules-load.d; docs/distributions.md#packages)';

/** Explains why a command failed. An unknown error is quoted as printed. */
export function explainDrbdError(
  name: string,
  result: RunResult,
): { readonly reason: string; readonly is: DrbdErrorKind } {
  const text = result.output;
  const known = KNOWN_ERRORS.find(({ pattern }) => pattern.test(text));
  if (known !== undefined) return { is: known.is, reason: known.reason(name) };
  const late = `drbdadm timed out for ${name}; what the kernel waits for: drbdadm status ${name}`;
  return { is: 'other', reason: result.timedOut || result.aborted ? late : `drbdadm: ${firstLine(result)}` };
}

/** True if drbdadm has refused a command because the volume is configured with `disk none` (DRBD 9). */
export function isDisklessClient({ output }: RunResult): boolean {
  return /requires a local disk/.test(output);
}

/** For a promotion that waits for the fence-peer handler. */
export function unfenced(name: string): { readonly reason: string; readonly is: 'unfenced' } {
  const reason = `DRBD does not promote ${name} before its peer is outdated, and the fence-peer handler did not confirm that; handlers { fence-peer "/usr/lib/holdfast/holdfast-drbd fence-peer"; } in its configuration, and the coordinator has to be reached`;
  return { is: 'unfenced', reason };
}

export type DrbdErrorKind =
  'two-primaries' | 'data' | 'unfenced' | 'in-use' | 'transient' | 'no-module' | 'undefined' | 'other';

/** Texts of drbd_strings.c and drbdadm. */
const KNOWN_ERRORS: readonly {
  readonly pattern: RegExp;
  readonly is: DrbdErrorKind;
  readonly reason: (name: string) => string;
}[] = [
  {
    pattern: /Multiple primaries not allowed|Other vol primary on peer/,
    is: 'two-primaries',
    reason: (name) =>
      `${name} is still Primary on a peer, according to DRBD; if it should not be: drbdadm secondary ${name} there`,
  },
  {
    pattern: /Need access to UpToDate data/,
    is: 'data',
    reason: (name) =>
      `${name} has no UpToDate data here; it catches up when its peer is connected: drbdadm status ${name}`,
  },
  {
    pattern: /Refusing to be Primary while peer is not outdated/,
    is: 'unfenced',
    reason: (name) => unfenced(name).reason,
  },
  {
    pattern: /held open by someone/,
    is: 'in-use',
    reason: (name) => `the device of ${name} is held open; lsof $(drbdadm sh-dev ${name}) shows the process`,
  },
  {
    pattern: /In transient state|Concurrent state changes/,
    is: 'transient',
    reason: (name) => `${name} is in the middle of a state change`,
  },
  {
    pattern: /Failed to modprobe|Could not stat \/proc\/drbd|could not connect to 'drbd' generic netlink/i,
    is: 'no-module',
    reason: () => NO_MODULE,
  },
  {
    pattern: /not defined in your config|ignored, since this host/,
    is: 'undefined',
    reason: (name) =>
      `the DRBD configuration has no resource ${name} for this machine; list the resources: drbdadm sh-resources. Its \`on\` sections name machines as \`uname -n\` does`,
  },
  {
    pattern: /IP \S+ not found on this host/,
    is: 'other',
    reason: (name) =>
      `the address that the configuration of ${name} has for this machine is on none of its interfaces: ip -br address; bring that network up, or correct the file`,
  },
  {
    pattern: /No valid meta.?data|no suitable meta.?data|open\(.*\) failed: No such file|Can not open backing device/i,
    is: 'other',
    reason: (name) =>
      `the disk of ${name} is missing or has no DRBD metadata; once, on a new disk: drbdadm create-md ${name}`,
  },
];

/** drbdadm prints its error first, sometimes in two lines, and then its own command lines. */
function firstLine(result: RunResult): string {
  const lines = result.output
    .split('\n')
    .map((text) => text.trim())
    .filter((text) => text !== '' && !/^(sh: |Command ')/.test(text));
  const [first, second] = lines;
  if (first === undefined) return lastLine(result);
  return first.endsWith(':') && second !== undefined ? `${first} ${second}` : first;
}
