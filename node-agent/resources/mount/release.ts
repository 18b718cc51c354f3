/**
 * Unmounts a busy file system. The kernel does not report its users, so they are searched for. They get SIGTERM, then
 * SIGKILL after a grace period; no other process is signalled.
 *
 * A lazy unmount is never used: it removes the name and leaves the writers.
 */
import { MOUNT_RETRY_MS, MOUNT_UNEXPLAINED_MS } from '../../../schemas/limits.ts';
import {
  describeUser,
  deviceClaim,
  deviceHolders,
  type GroupCgroup,
  type Log,
  loopsOn,
  type MountTool,
  type MountUser,
  mountsWithSubmounts,
  mountUsers,
  otherNamespaces,
  pause,
  type RunResult,
  readMounts,
  runMountTool,
  signalUser,
  swapsOn,
} from '../../system/index.ts';
import { fail, type Outcome } from '../resource.ts';

export interface ReleaseMountOptions {
  /** `major:minor`. */
  readonly number: string;
  /** The block device's path, links followed. */
  readonly device: string;
  /** Time between SIGTERM and SIGKILL; 0: SIGKILL at once. */
  readonly termMs: number;
  readonly group: GroupCgroup;
  readonly log: Log;
  /** Names the resource in the log. */
  readonly id: string;
  /** Aborts the retries. */
  readonly signal: AbortSignal;
}

/** How many loop devices on top of each other are followed. */
const MAX_LAYERS = 4;
const TOOL_MS = 120_000;

/**
 * Unmounts the file system everywhere: first what is mounted on it, then bind mounts and mounts in other mount namespaces. Removes loop devices
 * and swap files on it.
 * @returns ok only when the kernel does not use the block device any more.
 */
export async function releaseMount(options: ReleaseMountOptions): Promise<Outcome> {
  const attempt = new Attempt(options);
  const root = mountsWithSubmounts(readMounts(), options.number).find(({ mountPoint }) => mountPoint === '/');
  if (root !== undefined) return fail(`${options.device} has the root of this node; it is left alone`, 'hard');
  for (;;) {
    if (await attempt.dismantle()) return { ok: true };
    if (options.signal.aborted) return fail(attempt.problem());
    if (!(await attempt.signalUsers())) return fail(attempt.problem());
    await pause(MOUNT_RETRY_MS, options.signal); // poll: only the exit of a child process raises an event
  }
}

class Attempt {
  readonly #options: ReleaseMountOptions;
  /** When each user got SIGTERM. */
  readonly #termed = new Map<string, number>();
  readonly #killed = new Set<string>();
  readonly #devices: Set<string>;
  #mountPoints: string[] = [];
  #nested: string[] = [];
  #users: readonly MountUser[] = [];
  #unexplainedSince: number | undefined;
  /** The error message of the last failed program. */
  #lastError = '';

  constructor(options: ReleaseMountOptions) {
    this.#options = options;
    this.#devices = new Set([options.number]);
  }

  /** Unmounts what can be unmounted now. @returns whether the device is free. */
  async dismantle(): Promise<boolean> {
    const { number, signal } = this.#options;
    this.#mountPoints = [];
    this.#nested = [];
    this.#lastError = '';
    await this.#unmountAll(number, 0);
    if (signal.aborted) return this.#isFree();
    if (!readMounts().some((entry) => entry.device === number)) await this.#unmountElsewhere();
    return this.#isFree();
  }

  async #unmountAll(number: string, layer: number): Promise<void> {
    const upon = mountsWithSubmounts(readMounts(), number);
    if (upon.length === 0) return;
    this.#devices.add(number);
    const own = upon.filter((entry) => entry.device === number).map((entry) => entry.mountPoint);
    this.#mountPoints.push(...own);
    this.#nested.push(...upon.filter((entry) => entry.device !== number).map((entry) => entry.mountPoint));
    for (const file of swapsOn(own)) await this.#run('swapoff', ['--', file]);
    for (const loop of layer < MAX_LAYERS ? loopsOn(own) : []) {
      if (!(await this.#isBackedBy(loop.path, number))) continue;
      await this.#unmountAll(loop.number, layer + 1);
      await this.#run('losetup', ['-d', loop.path]);
    }
    for (const entry of upon.toReversed()) {
      if (this.#options.signal.aborted) return;
      if (readMounts().some(({ id }) => id === entry.id)) await this.#run('umount', ['-i', '--', entry.mountPoint]);
    }
  }

  /** A service with a private mount namespace has a mount of its own, which an unmount here does not always reach. */
  async #unmountElsewhere(): Promise<void> {
    for (const pid of otherNamespaces())
      for (const entry of mountsWithSubmounts(readMounts(pid), this.#options.number).toReversed()) {
        if (this.#options.signal.aborted) return;
        if (entry.device === this.#options.number) this.#mountPoints.push(entry.mountPoint);
        await this.#run('umount', ['-i', '-N', `/proc/${pid}/ns/mnt`, '--', entry.mountPoint]);
      }
  }

  async #isFree(): Promise<boolean> {
    const { number, device } = this.#options;
    const isOn = (pid: number | 'self') => readMounts(pid).some((entry) => entry.device === number);
    if (isOn('self') || otherNamespaces().some(isOn)) return false;
    const claim = await deviceClaim(device);
    if (claim === 'claimed') {
      const holders = deviceHolders(number);
      this.#lastError ||=
        holders.length === 0
          ? `it is mounted nowhere, but the kernel still has ${device}: it is being written out, or something keeps it`
          : `${holders.join(', ')} is stacked on it`;
      return false;
    }
    // A device that cannot be opened has no file system in use: it is gone, or Secondary in DRBD.
    return true;
  }

  /** Signals the processes that use the file system. @returns true if a retry may succeed. */
  async signalUsers(): Promise<boolean> {
    const { termMs, log, id } = this.#options;
    this.#users = await mountUsers({ devices: this.#devices, mountPoints: this.#mountPoints, nested: this.#nested });
    const now = performance.now();
    for (const user of this.#users) {
      if (user.spared) continue;
      const key = `${user.pid} ${user.startTicks}`;
      const termedAt = this.#termed.get(key);
      const signal = termMs === 0 || (termedAt !== undefined && now - termedAt >= termMs) ? 'SIGKILL' : 'SIGTERM';
      if (signal === 'SIGTERM' ? termedAt !== undefined : this.#killed.has(key)) continue;
      if (!signalUser(user, signal)) continue;
      log.warn(`${id}: ${signal} to ${describeUser(user)}: it keeps the file system from being unmounted`);
      if (signal === 'SIGTERM') this.#termed.set(key, now);
      else this.#killed.add(key);
    }
    if (this.#users.length > 0) {
      this.#unexplainedSince = undefined;
      return this.#users.some((user) => !user.spared);
    }
    this.#unexplainedSince ??= now;
    return now - this.#unexplainedSince < MOUNT_UNEXPLAINED_MS;
  }

  problem(): string {
    const where = this.#mountPoints.length === 0 ? this.#options.device : this.#mountPoints.join(', ');
    if (this.#users.length > 0) {
      const names = this.#users.map(
        (user) => `${describeUser(user)}${user.spared ? ', which is never signalled' : ''}`,
      );
      return `${where} is still used by ${names.join('; ')}`;
    }
    const why = this.#lastError || 'it is still there after the unmount';
    return `${where} cannot be unmounted: ${why}; no process was found that uses it (an NFS export or an overlay mount shows in no process)`;
  }

  /** True if the loop device reports that its backing file is on this file system. */
  async #isBackedBy(loop: string, number: string): Promise<boolean> {
    const listed = await this.#run('losetup', ['--list', '--noheadings', '-O', 'BACK-MAJ:MIN', loop]);
    return listed.stdout.trim() === number;
  }

  async #run(tool: MountTool, args: readonly string[]): Promise<RunResult> {
    const { group, signal } = this.#options;
    const result = await group.operate(({ path }) =>
      runMountTool(tool, args, { cgroup: path, timeoutMs: TOOL_MS, signal }),
    );
    if (result.code !== 0 && !result.aborted) this.#lastError = lastLine(result);
    return result;
  }
}

/** A program's last line of output, or its exit status. */
export function lastLine(result: RunResult): string {
  if (result.notStarted !== undefined) return result.notStarted;
  const last = result.output
    .trim()
    .split('\n')
    .findLast((line) => !/^\s*dmesg\(1\)/.test(line))
    ?.trim();
  return last || `it ended with ${result.signal ?? `exit code ${result.code}`}`;
}
