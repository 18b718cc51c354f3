/**
 * Control groups: by them every process of a group is found and killed, also one that forked away, and also by the guard when the
 * agent is gone.
 *
 *     <own cgroup>/holdfast-groups/<group>/<resource>     daemons that a resource's start left running
 *     <own cgroup>/holdfast-groups/<group>/.ops/<n>       one running operation (monitor, probe, ip) each
 *     <own cgroup>/holdfast-groups/.stops/<group>/<resource>/.ops/<n>  its stop command, which is not killed with the group
 *     <own cgroup>/holdfast-keepers/…                     the same tree, with the keepers of processes that have left the first one
 *
 * A process that an OCF agent starts may leave the cgroup (`su -` where logind runs). Its keepers (guard/keeper.c) stay, one in the cgroup and
 * one in its mirror: when the first is killed with the cgroup, the second kills that process. So a cgroup is empty when its mirror is, too.
 *
 * Source: Documentation/admin-guide/cgroup-v2.rst (cgroup.events, cgroup.kill). Under systemd the unit needs Delegate=yes.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, watch, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { errnoOf, tolerating } from './errors.ts';
import { type MountEntry, parseMountinfo } from './mounts.ts';

const GROUPS = 'holdfast-groups';
const KEEPERS = 'holdfast-keepers';
/** Beside them: what goes on running after the node has left its cluster. */
export const LEFT_RUNNING = 'left-running';
/** As the guard calls them (guard/keeper.c). */
const KEEPER_NAME = 'holdfast-keeper';
/** How long to wait for killed processes; one in uninterruptible sleep may never end. */
const KILL_WAIT_MS = 1_000;
/** How often to look for processes that were forked while the others were moved. */
const MOVES = 100;
/** What reading a cgroup says that was removed. */
const GONE = ['ENOENT', 'ENODEV'];

/** @returns where cgroup v2 is mounted: `/sys/fs/cgroup`, or `/sys/fs/cgroup/unified` on a hybrid system. */
export function findCgroup2Mount(mountinfo: string): MountEntry | undefined {
  return parseMountinfo(mountinfo).find(({ fstype }) => fstype === 'cgroup2');
}

/**
 * The directory of the cgroup that a process is in, made from its /proc/PID/mountinfo and /proc/PID/cgroup. An agent that was
 * itself started below `holdfast-groups` gets the cgroup above it: trees are not nested.
 */
export function ownCgroup(mountinfo: string, cgroup: string): string | undefined {
  const mount = findCgroup2Mount(mountinfo);
  const line = cgroup.split('\n').find((text) => text.startsWith('0::'));
  if (mount === undefined || line === undefined) return undefined;
  let path = line.slice(3);
  if (mount.root !== '/' && (path === mount.root || path.startsWith(`${mount.root}/`)))
    path = path.slice(mount.root.length);
  const segments = path.split('/').filter((segment) => segment !== '');
  const nested = segments.indexOf(GROUPS);
  return join(mount.mountPoint, ...(nested === -1 ? segments : segments.slice(0, nested)));
}

/** The cgroup that systemd names by its path below the root, e.g. `/system.slice/nginx.service`. @returns undefined without cgroup v2. */
export function cgroupAt(controlGroup: string): Cgroup | undefined {
  const path = ownCgroup(readFileSync('/proc/self/mountinfo', 'utf8'), `0::${controlGroup}`);
  return path === undefined ? undefined : new Cgroup(path);
}

/** Moves all that the agent of this cgroup has started out of its groups, where a later agent would kill it as unknown. */
export function leaveRunning(agent: Cgroup): void {
  const groups = new Cgroup(join(agent.path, GROUPS));
  if (groups.populated()) {
    const left = new Cgroup(join(agent.path, LEFT_RUNNING));
    left.create();
    groups.moveTo(left);
  }
  groups.remove();
}

/** A name as one directory that is neither an interface file of the kernel (`cgroup.procs`, `cpu.stat`) nor `.ops` nor `..`. */
export function cgroupName(name: string): string {
  const safe = name.replace(/[^A-Za-z0-9._:@-]/g, (character) =>
    [...Buffer.from(character)].map((byte) => `%${byte.toString(16).padStart(2, '0')}`).join(''),
  );
  return safe.replace(/^(|cgroup|cpu|cpuset|dmem|hugetlb|io|irq|memory|misc|perf_event|pids|rdma)\./, '$1%2e');
}

/** All groups of this agent. */
export class Cgroups {
  readonly root: string;

  /** @param root directory in a cgroup v2 tree below which the groups are made; created when it is first needed. */
  constructor(root: string) {
    this.root = root;
  }

  /** Is there a hierarchy of cgroup v2? Makes nothing. */
  static mounted(): boolean {
    return findCgroup2Mount(readFileSync('/proc/self/mountinfo', 'utf8')) !== undefined;
  }

  /** The tree below the agent's own cgroup; or why there can be none. */
  static locate(): Cgroups | { readonly problem: string } {
    const own = ownCgroup(readFileSync('/proc/self/mountinfo', 'utf8'), readFileSync('/proc/self/cgroup', 'utf8'));
    if (own === undefined) return { problem: 'no cgroup v2 hierarchy is mounted (mount -t cgroup2)' };
    const root = join(own, GROUPS);
    try {
      mkdirSync(root, { recursive: true });
    } catch (error) {
      return {
        problem: `cannot create ${root} (${errnoOf(error)}); the unit needs Delegate=yes, a container a writable cgroup`,
      };
    }
    return new Cgroups(root);
  }

  /** Everything that this agent's groups run. */
  all(): GroupCgroup {
    return new GroupCgroup(this.root);
  }

  group(name: string): GroupCgroup {
    return new GroupCgroup(join(this.root, cgroupName(name)));
  }
}

/** Counts the operations of this process, so that no two share a cgroup and are killed together. */
let operations = 0;

/** Cgroups of running operations. One that was just created is still empty, and must not be removed. */
const underWay = new Set<string>();

export class Cgroup {
  readonly path: string;

  constructor(path: string) {
    this.path = path;
  }

  /** @throws when the kernel refuses; a cgroup that exists already is fine. */
  create(): void {
    for (const place of placesOf(this.path)) mkdirSync(place, { recursive: true });
  }

  /** Is there a process in it or below, or one that was started there and has left it? A cgroup that does not exist has none. */
  populated(): boolean {
    return placesOf(this.path).some(hasProcesses);
  }

  /** SIGKILLs everything in it. @returns whether it was seen empty within a second. */
  async kill(): Promise<boolean> {
    if (!this.populated()) return true;
    return writeKill(this.path) ? this.waitEmpty(KILL_WAIT_MS) : this.killOneByOne();
  }

  /** For kernels before 5.14. Repeated, because a process may fork between the reading and the signal. */
  async killOneByOne(): Promise<boolean> {
    for (let waited = 0; waited < KILL_WAIT_MS; waited += 20) {
      signalAll(this.path);
      if (await this.waitEmpty(20)) return true;
    }
    return !this.populated();
  }

  /** SIGKILLs everything in it without waiting, as systemd may start new processes in it meanwhile. */
  killNow(): void {
    if (this.populated() && !writeKill(this.path)) signalAll(this.path);
  }

  /** @returns whether it became empty within the time. */
  async waitEmpty(timeoutMs: number, signal?: AbortSignal): Promise<boolean> {
    if (!this.populated()) return true;
    const { promise: over, resolve } = Promise.withResolvers<void>();
    const end = () => resolve();
    const timer = setTimeout(end, timeoutMs);
    signal?.addEventListener('abort', end);
    const unwatch = tolerating(GONE, () => this.watchEmpty(end), end);
    if (signal?.aborted !== true && this.populated()) await over;
    clearTimeout(timer);
    signal?.removeEventListener('abort', end);
    unwatch();
    return !this.populated();
  }

  /**
   * Calls back when the last process of the cgroup is gone; now and then once too often: the kernel merges events less than 10 ms apart, so a short
   * life shows as one event that finds the cgroup empty.
   * @returns a function that ends the watch.
   */
  watchEmpty(emptied: () => void): () => void {
    const populatedBefore = this.populated();
    const look = () => {
      if (!this.populated()) emptied();
    };
    const watchers = placesOf(this.path)
      .filter((place) => place === this.path || existsSync(place))
      .map((place) => watch(join(place, 'cgroup.events'), { persistent: false }, look).on('error', look));
    if (populatedBefore) look(); // Between the first look and the watch something may have happened.
    return () => {
      for (const watcher of watchers) watcher.close();
    };
  }

  /**
   * Moves its processes, and those that keep what has left it. What forks meanwhile is moved by the next pass.
   * @throws when the kernel refuses.
   */
  moveTo(other: Cgroup): void {
    const [places, others] = [placesOf(this.path), placesOf(other.path)];
    for (let pass = 0; pass < MOVES && places.some(hasProcesses); pass++)
      places.forEach((place, index) => {
        const procs = join(others[index] ?? other.path, 'cgroup.procs');
        for (const pid of processesBelow(place)) tolerating(['ESRCH'], () => writeFileSync(procs, `${pid}`), undefined);
      });
  }

  /** Moves a process here; one that has ended is no error. @throws when the kernel refuses. */
  take(pid: number): void {
    tolerating(['ESRCH'], () => writeFileSync(join(this.path, 'cgroup.procs'), `${pid}`), undefined);
  }

  /** Names of the processes in it, and of those that were started there and have left it, for messages. */
  processNames(): string[] {
    const processes = processesBelow(this.path).map((pid) => ({ pid, name: nameOf(pid) }));
    const keepers = processes.filter(({ name }) => name === KEEPER_NAME);
    const kept = keepers.flatMap(({ pid }) => descendantsOf(pid)).map((pid) => ({ pid, name: nameOf(pid) }));
    const all = new Map([...processes, ...kept].map(({ pid, name }) => [pid, name]));
    return [...all]
      .filter(([, name]) => name !== KEEPER_NAME)
      .map(([pid, name]) => (name === undefined ? `${pid}` : `${name} (${pid})`));
  }

  /** Has every process in it one of these names? */
  consistsOf(names: ReadonlySet<string>): boolean {
    return processesBelow(this.path).every((pid) => names.has(nameOf(pid) ?? ''));
  }

  /** @returns whether it is gone; a cgroup with processes stays. */
  remove(): boolean {
    underWay.delete(this.path);
    // the mirror first: it is found by the other one
    return placesOf(this.path).toReversed().every(removeIfEmpty);
  }
}

/** Everything that one group runs: killing this cgroup kills its daemons and its operations. */
export class GroupCgroup extends Cgroup {
  /** Where the daemons of a resource live, from its start to its end. */
  resource(id: string): Cgroup {
    return new Cgroup(join(this.path, cgroupName(id)));
  }

  /**
   * Where a resource's stop command runs, and the monitor after it. Not killed with the group, because only that command may take the rest away.
   */
  stops(id: string): GroupCgroup {
    return new GroupCgroup(join(dirname(this.path), '.stops', basename(this.path), cgroupName(id)));
  }

  /** Creates a cgroup for one operation, and removes those of earlier operations that are empty by now. */
  operation(): Cgroup {
    const directory = join(this.path, '.ops');
    for (const name of subgroups(directory)) {
      const path = join(directory, name);
      if (!underWay.has(path)) new Cgroup(path).remove();
    }
    operations += 1;
    const operation = new Cgroup(join(directory, `${process.pid}-${operations}`));
    underWay.add(operation.path);
    operation.create();
    return operation;
  }

  /** Gives the work a cgroup of its own, so that the guard can end it, and removes it afterwards; one that still has processes is removed later. */
  async operate<T>(work: (cgroup: Cgroup) => Promise<T>): Promise<T> {
    const cgroup = this.operation();
    try {
      return await work(cgroup);
    } finally {
      cgroup.remove();
    }
  }

  /** Kills what the operations of an earlier agent have left running; daemons stay. */
  killOperations(): Promise<boolean> {
    return new Cgroup(join(this.path, '.ops')).kill();
  }
}

/** A cgroup of the agent's with its mirror, where the keepers are; any other cgroup alone. */
function placesOf(path: string): readonly string[] {
  const segments = path.split('/');
  const at = segments.indexOf(GROUPS);
  return at === -1 ? [path] : [path, segments.with(at, KEEPERS).join('/')];
}

function hasProcesses(path: string): boolean {
  return /^populated 1$/m.test(tolerating(GONE, () => readFileSync(join(path, 'cgroup.events'), 'utf8'), ''));
}

function subgroups(path: string): string[] {
  const entries = tolerating(GONE, () => readdirSync(path, { withFileTypes: true }), []);
  return entries.filter((entry) => entry.isDirectory()).map((entry) => entry.name);
}

function processesBelow(path: string): number[] {
  // cgroup.procs of a threaded cgroup is unreadable; its threaded domain lists the processes
  const listed = tolerating([...GONE, 'ENOTSUP'], () => readFileSync(join(path, 'cgroup.procs'), 'utf8'), '');
  const own = listed
    .split('\n')
    .map(Number)
    .filter((pid) => pid > 0);
  return [...own, ...subgroups(path).flatMap((name) => processesBelow(join(path, name)))];
}

/** Undefined when it has ended in the meantime. */
function nameOf(pid: number): string | undefined {
  try {
    return readFileSync(`/proc/${pid}/comm`, 'utf8').trim();
  } catch {
    return undefined;
  }
}

/** For messages: what they fork meanwhile may be missing. */
function descendantsOf(pid: number): number[] {
  try {
    const threads = readdirSync(`/proc/${pid}/task`);
    const children = threads.flatMap((thread) =>
      readFileSync(`/proc/${pid}/task/${thread}/children`, 'utf8').split(' '),
    );
    return children
      .filter((child) => child !== '')
      .flatMap((child) => [Number(child), ...descendantsOf(Number(child))]);
  } catch {
    return []; // It ended in the meantime, or the kernel has no such list.
  }
}

/** @returns false where the kernel does not know it (before 5.14). */
function writeKill(path: string): boolean {
  if (!existsSync(join(path, 'cgroup.kill'))) return false;
  tolerating(GONE, () => writeFileSync(join(path, 'cgroup.kill'), '1'), undefined);
  return true;
}

function signalAll(path: string): void {
  for (const pid of processesBelow(path)) tolerating(['ESRCH'], () => process.kill(pid, 'SIGKILL'), false);
}

function removeIfEmpty(path: string): boolean {
  for (const name of subgroups(path)) removeIfEmpty(join(path, name));
  const remove = () => {
    rmdirSync(path);
    return true;
  };
  return tolerating(['EBUSY', 'ENOTEMPTY'], () => tolerating(GONE, remove, true), false);
}
