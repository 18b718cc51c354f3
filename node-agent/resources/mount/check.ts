/** Probes of a device before it is mounted, shared by the start, `blocker` and `holdfast doctor`. */
import { type FoundDevice, type MountTool, otherNamespaces, readMounts } from '../../system/index.ts';

/** The state of an ext2, ext3 or ext4 file system (Documentation/filesystems/ext4, "The Super Block"). */
export interface ExtState {
  /** It was unmounted cleanly, or only its journal has to be replayed. */
  readonly clean: boolean;
  /** The kernel has found damage in it. */
  readonly errors: boolean;
  readonly journal: boolean;
}

export const SUPERBLOCK_BYTES = 2_048;

/** Reads the superblock, which begins 1,024 bytes into the device. @returns undefined if it is not that of an ext file system. */
export function extState(start: Buffer): ExtState | undefined {
  if (start.length < SUPERBLOCK_BYTES || start.readUInt16LE(1_024 + 0x38) !== 0xef53) return undefined;
  const state = start.readUInt16LE(1_024 + 0x3a);
  return {
    clean: (state & 1) !== 0,
    errors: (state & 2) !== 0,
    journal: (start.readUInt32LE(1_024 + 0x5c) & 4) !== 0,
  };
}

/** True for known damage, or after a crash without a journal. The kernel replays a journal itself, and quickly. */
export function needsCheck(state: ExtState): boolean {
  return state.errors || (!state.journal && !state.clean);
}

/** Whether a file system of the type `found` can be mounted as `wanted`. */
export function typeFits(wanted: string, found: string): boolean {
  return wanted === found || (wanted === 'ext4' && (found === 'ext3' || found === 'ext2'));
}

export const REQUIRED_TOOLS = ['mount', 'umount', 'blkid'] as const;
export const packageOf = (tool: MountTool) =>
  tool === 'blkid' ? 'util-linux' : tool === 'e2fsck' ? 'e2fsprogs' : 'mount';
export const blkidArguments = (path: string) => ['-p', '-o', 'value', '-s', 'TYPE', '--', path];

/** Why the name is not that of a block device. */
export function deviceFault(name: string, found: Exclude<FoundDevice, { is: 'device' }>) {
  if (found.is === 'other') return { reason: found.what, fix: 'name a block device under /dev in the document' };
  const fix = 'attach it, or correct the name in the document; list the devices: lsblk -o NAME,FSTYPE,LABEL,PATH';
  return { reason: `the device ${name} is not there`, fix };
}

/** `pid`: set if the mount is in another mount namespace, to a process in that namespace. */
type MountPoint = { readonly path: string; readonly pid?: number };

/** Where a device is mounted, in this mount namespace or another. */
export function mountedAt(number: string): MountPoint | undefined {
  const own = readMounts().find((entry) => entry.device === number);
  if (own !== undefined) return { path: own.mountPoint };
  for (const pid of otherNamespaces()) {
    const other = readMounts(pid).find((entry) => entry.device === number);
    if (other !== undefined) return { path: other.mountPoint, pid };
  }
  return undefined;
}

export const mountPointText = ({ path, pid }: MountPoint) =>
  pid === undefined ? path : `${path} in the mount namespace of process ${pid}`;

export const mountedElsewhere = (device: string, at: MountPoint) =>
  `${device} is mounted already at ${mountPointText(at)}, where Holdfast did not put it`;
