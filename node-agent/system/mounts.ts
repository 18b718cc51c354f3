/**
 * What is mounted where, by /proc/PID/mountinfo (proc(5)). Devices are compared by number, because a device has many names, and a name may lead
 * to another device tomorrow.
 */
import { constants, readdirSync, readFileSync, readlinkSync, realpathSync, statSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { errnoOf, tolerating } from './errors.ts';
import { GONE, listed, processes, procFile } from './processes.ts';

export interface MountEntry {
  readonly id: number;
  readonly parent: number;
  /** `major:minor` of the file system; for those this product mounts it is that of their block device. */
  readonly device: string;
  /** Which directory of the file system is mounted; not `/` for a bind mount of a part of it. */
  readonly root: string;
  readonly mountPoint: string;
  /** Per-mount options. */
  readonly options: readonly string[];
  readonly fstype: string;
  readonly source: string;
  /** Per-superblock options. */
  readonly superOptions: readonly string[];
}

/** Parses a mountinfo file, and skips incomplete lines. A mount comes after the one that it is on. */
export function parseMountinfo(text: string): MountEntry[] {
  return text.split('\n').flatMap((line) => {
    const [before = '', after = ''] = line.split(' - ', 2);
    const [id, parent, device, root, mountPoint, options] = before.split(' ');
    const [fstype, source, superOptions] = after.split(' ');
    if (device === undefined || root === undefined || mountPoint === undefined || options === undefined) return [];
    if (fstype === undefined || source === undefined || superOptions === undefined) return [];
    return {
      id: Number(id),
      parent: Number(parent),
      device,
      root: unescapeOctal(root),
      mountPoint: unescapeOctal(mountPoint),
      options: options.split(','),
      fstype: unescapeOctal(fstype),
      source: unescapeOctal(source),
      superOptions: superOptions.split(','),
    };
  });
}

/** The kernel escapes space, tab, newline and backslash in a path, as in `\040`. Invalid UTF-8 is not preserved. */
export function unescapeOctal(text: string): string {
  return text.replace(/\\([0-7]{3})/g, (_, digits: string) => String.fromCharCode(Number.parseInt(digits, 8)));
}

/** Escapes a path as mountinfo does, so that it stays one field. */
export function escapeOctal(path: string): string {
  return path.replace(/[\\ \t\n]/g, (letter) => `\\${letter.charCodeAt(0).toString(8).padStart(3, '0')}`);
}

export const ownMountinfo = (): string => readFileSync('/proc/self/mountinfo', 'utf8');

/** @returns what is mounted in this process's mount namespace, or in that of another; nothing if that process is gone. */
export function readMounts(pid: number | 'self' = 'self'): MountEntry[] {
  return parseMountinfo(pid === 'self' ? ownMountinfo() : (procFile(pid, 'mountinfo') ?? ''));
}

/** @returns the mounts of a file system and all mounts on top of them. The last one has to be unmounted first. */
export function mountsWithSubmounts(mounts: readonly MountEntry[], device: string): MountEntry[] {
  const byId = new Map(mounts.map((entry) => [entry.id, entry]));
  const found = mounts.flatMap((entry) => {
    let upon = false;
    let depth = 0;
    // Bound the depth: a table that changed during the read may contain a cycle.
    for (let at: MountEntry | undefined = entry; at !== undefined && depth <= mounts.length; at = byId.get(at.parent)) {
      upon ||= at.device === device;
      depth += 1;
    }
    return upon ? [{ entry, depth }] : [];
  });
  return found.toSorted((a, b) => a.depth - b.depth).map(({ entry }) => entry);
}

/** @returns the topmost mount at a mount point. */
export function topAt(mounts: readonly MountEntry[], mountPoint: string): MountEntry | undefined {
  const here = mounts.filter((entry) => entry.mountPoint === mountPoint);
  return here.findLast((entry) => !here.some(({ parent }) => parent === entry.id));
}

/** @returns the id of one process for each other mount namespace, as far as its processes can be seen. */
export function otherNamespaces(): number[] {
  const seen = new Set([readlinkSync('/proc/self/ns/mnt')]);
  return processes().filter((pid) => {
    const namespace = tolerating(GONE, () => readlinkSync(`/proc/${pid}/ns/mnt`), undefined);
    return namespace !== undefined && !seen.has(namespace) && seen.add(namespace);
  });
}

/** `major:minor` of a number as stat(2) gives it (the encoding is that of the GNU C library). */
export function deviceNumber(dev: number): string {
  const major = (dev >>> 8) & 0xfff;
  const minor = (dev & 0xff) | ((dev >>> 12) & 0xfff00);
  return `${major}:${minor}`;
}

export type FoundDevice =
  | { readonly is: 'device'; readonly number: string /** Links followed. */; readonly path: string }
  | { readonly is: 'missing' }
  | { readonly is: 'other'; readonly what: string };

/** Follows links to the block device that a path names now. */
export function findDevice(path: string): FoundDevice {
  try {
    const real = realpathSync(path);
    const found = statSync(real);
    if (!found.isBlockDevice()) return { is: 'other', what: `${real} is not a block device` };
    if (!real.startsWith('/dev/')) return { is: 'other', what: `${path} leads to ${real}, which is not under /dev` };
    return { is: 'device', number: deviceNumber(found.rdev), path: real };
  } catch (error) {
    const code = errnoOf(error);
    if (code === 'ENOENT' || code === 'ENXIO' || code === 'ENODEV') return { is: 'missing' };
    return { is: 'other', what: `${path} cannot be accessed (${code ?? String(error)})` };
  }
}

/**
 * Whether the kernel uses the block device: for a file system that is mounted in any namespace or still being written out, a volume manager, or
 * DRBD. Found by opening it exclusively, which changes nothing.
 */
export async function deviceClaim(path: string): Promise<'free' | 'claimed' | { readonly unknown: string }> {
  try {
    const file = await open(path, constants.O_RDONLY | constants.O_EXCL | constants.O_NONBLOCK);
    await file.close();
    return 'free';
  } catch (error) {
    const code = errnoOf(error);
    return code === 'EBUSY' ? 'claimed' : { unknown: code ?? String(error) };
  }
}

/** @returns the names of devices built on this one (device mapper, RAID, DRBD). */
export function deviceHolders(number: string): string[] {
  return listed(`/sys/dev/block/${number}/holders`);
}

/** @returns the first bytes of a block device. @throws when it cannot be read. */
export async function readDevice(path: string, length: number): Promise<Buffer> {
  await using file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
  const { bytesRead, buffer } = await file.read(Buffer.alloc(length), 0, length, 0);
  return buffer.subarray(0, bytesRead);
}

/** Loop devices backed by a file below these directories. In another mount namespace the path may be another file. */
export function loopsOn(mountPoints: readonly string[]) {
  const loops = readdirSync('/sys/block').filter((block) => block.startsWith('loop'));
  return loops.flatMap((name) => {
    const read = (what: string) =>
      readFileSync(`/sys/block/${name}/${what}`, 'utf8').replace(/ \(deleted\)\n?$|\n$/, '');
    const readLoop = () => ({ path: `/dev/${name}`, file: read('loop/backing_file'), number: read('dev') });
    const loop = tolerating([...GONE, 'ENXIO'], readLoop, undefined); // most have no file behind them
    return loop !== undefined && liesOn(loop.file, mountPoints) ? [loop] : [];
  });
}

/** Swap files in use that lie below one of these directories. */
export function swapsOn(mountPoints: readonly string[]): string[] {
  const lines = readFileSync('/proc/swaps', 'utf8').split('\n').slice(1);
  return lines.map((line) => unescapeOctal(line.split(/\s+/, 1)[0] ?? '')).filter((file) => liesOn(file, mountPoints));
}

export function liesOn(path: string, mountPoints: readonly string[]): boolean {
  return mountPoints.some((directory) => path === directory || path.startsWith(`${directory}/`));
}

/** One read, of about 10 µs, serves all watchers. */
const READ_EVERY_MS = 5_000;

const watchers = new Set<(mounts: readonly MountEntry[]) => void>();
let timer: NodeJS.Timeout | undefined;
let known = '';

/**
 * Passes all mounts to `changed` after a change. Node cannot poll(2) the file, so it is read every few seconds.
 * @returns a function that ends it.
 */
export function watchMounts(changed: (mounts: readonly MountEntry[]) => void): () => void {
  const watcher = (mounts: readonly MountEntry[]) => changed(mounts);
  watchers.add(watcher);
  if (timer === undefined) {
    known = ownMountinfo();
    timer = setInterval(pollMounts, READ_EVERY_MS).unref();
  }
  return () => {
    watchers.delete(watcher);
    if (watchers.size > 0) return;
    clearInterval(timer);
    timer = undefined;
  };
}

function pollMounts(): void {
  const text = ownMountinfo();
  if (text === known) return;
  known = text;
  const mounts = parseMountinfo(text);
  for (const watcher of [...watchers]) watcher(mounts);
}
