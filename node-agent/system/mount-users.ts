/**
 * Finds the processes that use a file system: by working directory, root, program, open and mapped files, and bound sockets. Compares device
 * numbers, not paths, so that no other process is killed (as in resource-agents issues 1304 and 1944).
 */
import { readFileSync, readlinkSync, statSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { errnoOf, ignoring, tolerating } from './errors.ts';
import { deviceNumber, liesOn, readMounts } from './mounts.ts';
import { GONE, listed, processes, statOf } from './processes.ts';

export interface MountUser {
  readonly pid: number;
  /** The start time in kernel ticks, which detects a reused pid. */
  readonly startTicks: string;
  readonly name: string;
  /** How the process uses the file system, for messages: `its working directory /srv/mysql`. */
  readonly what: string;
  /** True for processes that must not be signalled: init, this agent and its guard. */
  readonly spared: boolean;
}

export interface UsedMounts {
  /** Every user of these file systems counts. */
  readonly devices: ReadonlySet<string>;
  /** Their mount points, because sockets are found by path. */
  readonly mountPoints: readonly string[];
  /**
   * Places where another file system is mounted on one of these. Only what is reached through such a place counts: the file system
   * itself may be in use all over the node (a bind mount of `/`).
   */
  readonly nested: readonly string[];
}

/** Fields of /proc/PID/stat, counted from the third. */
const [STATE, FLAGS, START] = [0, 6, 19] as const;
const KERNEL_THREAD = 0x0020_0000; // PF_KTHREAD
/** stat(2) on one of these may hang when its server is gone. None is on a block device, so Holdfast mounts none of them. */
const MAY_HANG = /^(?:nfs4?|cifs|smb3|ceph|9p|afs|glusterfs|lustre|gpfs|fuse(?:\..*)?)$/;
const MAPS_MS = 200;
/** Reads of /proc/PID/maps that hang, because the process holds a lock while it hangs itself. While there is one, no other is started. */
let hungReads = 0;

/** @returns the users that are found quickly; if there are none, those found by a search of all threads. Yields between processes. */
export async function mountUsers(used: UsedMounts): Promise<MountUser[]> {
  const found: MountUser[] = [];
  const scanner = new Scanner(used);
  for (const deep of [false, true]) {
    for (const pid of processes()) {
      const user = await scanner.at(pid, deep);
      if (user !== undefined) found.push(user);
      await new Promise(setImmediate);
    }
    // Few threads have a working directory or files of their own, and the search for them is slow.
    if (found.length > 0) break;
  }
  return found;
}

/** Sends a signal unless the process has ended since it was found. @returns whether it was there. */
export function signalUser(user: MountUser, signal: 'SIGTERM' | 'SIGKILL'): boolean {
  if (user.spared || statOf(user.pid)?.fields[START] !== user.startTicks) return false;
  return tolerating(['ESRCH'], () => process.kill(user.pid, signal), false);
}

export function describeUser({ name, pid, what }: MountUser): string {
  return `${name} (${pid}, ${what})`;
}

class Scanner {
  readonly #used: UsedMounts;
  /** By mount namespace, the mount points below which stat(2) may hang. */
  readonly #hanging = new Map<string, readonly string[]>();
  /** By network namespace: sockets bound to a name on the mounts. */
  readonly #sockets = new Map<string, ReadonlySet<string>>();

  constructor(used: UsedMounts) {
    this.#used = used;
  }

  async at(pid: number, deep: boolean): Promise<MountUser | undefined> {
    try {
      const stat = statOf(pid);
      if (stat === undefined) return undefined;
      const { name, fields } = stat;
      if ((Number(fields[FLAGS]) & KERNEL_THREAD) !== 0 || /[ZX]/.test(fields[STATE] ?? '')) return undefined;
      const what =
        this.#links(`/proc/${pid}`, pid) ?? (await this.#maps(pid)) ?? (deep ? this.#threads(pid) : undefined);
      if (what === undefined) return undefined;
      return { pid, name, startTicks: fields[START] ?? '', what, spared: isSpared(pid, name) };
    } catch (error) {
      if (GONE.includes(errnoOf(error) ?? '')) return undefined;
      throw error;
    }
  }

  #links(directory: string, pid: number): string | undefined {
    const named = { cwd: 'its working directory', root: 'its root', exe: 'its program' } as const;
    for (const [name, what] of Object.entries(named)) {
      const target = this.#uses(`${directory}/${name}`, pid);
      if (target !== undefined) return `${what} ${target}`;
    }
    for (const fd of listed(`${directory}/fd`)) {
      const target = this.#uses(`${directory}/fd/${fd}`, pid);
      if (target !== undefined) return `its open file ${target}`;
    }
    return undefined;
  }

  #threads(pid: number): string | undefined {
    for (const thread of listed(`/proc/${pid}/task`)) {
      const what = thread === String(pid) ? undefined : this.#links(`/proc/${pid}/task/${thread}`, pid);
      if (what !== undefined) return `${what} in a thread`;
    }
    return undefined;
  }

  /** @returns what the link leads to, if that is on the mounts. */
  #uses(link: string, pid: number): string | undefined {
    let target = '';
    try {
      target = readlinkSync(link);
      if (target.startsWith('socket:'))
        return this.#boundSockets(pid).has(target.slice(8, -1)) ? 'a socket' : undefined;
      if (!target.startsWith('/')) return undefined;
      if (liesOn(target, this.#used.nested)) return target;
      if (liesOn(target, this.#hangingAt(pid))) return undefined;
      return this.#used.devices.has(deviceNumber(statSync(link).dev)) ? target : undefined;
    } catch (error) {
      if (GONE.includes(errnoOf(error) ?? '')) return undefined;
      // A file system that was shut down after errors answers no stat(2): go by the path.
      if (errnoOf(error) === 'EIO') return liesOn(target, this.#used.mountPoints) ? target : undefined;
      if (['ESTALE', 'ENOTCONN', 'ETIMEDOUT', 'EHOSTDOWN'].includes(errnoOf(error) ?? '')) return undefined;
      throw error;
    }
  }

  /** Mapped files, also those that are not open any more. The fourth column is the device of the file, in hexadecimal. */
  async #maps(pid: number): Promise<string | undefined> {
    if (hungReads > 0) return undefined;
    const text = await bounded(readFile(`/proc/${pid}/maps`, 'utf8'));
    for (const line of text?.split('\n') ?? []) {
      const [, , , device = '0:0', , ...path] = line.split(/ +/);
      const [major = '0', minor = '0'] = device.split(':');
      const number = `${Number.parseInt(major, 16)}:${Number.parseInt(minor, 16)}`;
      if (this.#used.devices.has(number)) return `its mapped file ${path.join(' ')}`;
    }
    return undefined;
  }

  #hangingAt(pid: number): readonly string[] {
    const namespace = readlinkSync(`/proc/${pid}/ns/mnt`);
    const known = this.#hanging.get(namespace);
    if (known !== undefined) return known;
    const places = readMounts(pid).filter(({ fstype }) => MAY_HANG.test(fstype));
    const directories = places.map(({ mountPoint }) => mountPoint);
    this.#hanging.set(namespace, directories);
    return directories;
  }

  /** proc(5), /proc/net/unix: the seventh column is the inode, the rest the name. A relative name cannot be placed. */
  #boundSockets(pid: number): ReadonlySet<string> {
    const namespace = readlinkSync(`/proc/${pid}/ns/net`);
    const known = this.#sockets.get(namespace);
    if (known !== undefined) return known;
    const places = [...this.#used.mountPoints, ...this.#used.nested];
    const bound = new Set<string>();
    for (const line of readFileSync(`/proc/${pid}/net/unix`, 'utf8').split('\n')) {
      const [, inode, name] = /^\S+ \S+ \S+ \S+ \S+ \S+ +(\d+) (\/.*)$/.exec(line) ?? [];
      if (inode !== undefined && name !== undefined && liesOn(name, places)) bound.add(inode);
    }
    this.#sockets.set(namespace, bound);
    return bound;
  }
}

/** The guard is recognised by its file's name, and only if root runs it. */
function isSpared(pid: number, name: string): boolean {
  return pid === 1 || pid === process.pid || (name === 'holdfast-guard' && statSync(`/proc/${pid}`).uid === 0);
}

async function bounded(reading: Promise<string>): Promise<string | undefined> {
  const { promise: late, resolve } = Promise.withResolvers<undefined>();
  using _timer = setTimeout(() => {
    hungReads += 1;
    void Promise.allSettled([reading]).then(() => hungReads--);
    resolve(undefined);
  }, MAPS_MS);
  return await Promise.race([reading.catch(ignoring(GONE)), late]);
}
