/** Validates the fields of a `mount`. The node's policy restricts them further. */
import { nearest } from '../spelling.ts';

/** File systems whose device number is that of their block device, so that their use can be detected reliably. */
export const MOUNT_FILE_SYSTEMS = ['ext4', 'ext3', 'ext2', 'xfs', 'f2fs', 'vfat', 'exfat'] as const;

interface MountFields {
  readonly device: string;
  readonly directory: string;
  readonly fstype: string;
  readonly options?: string | undefined;
}

interface MountProblem {
  readonly part: keyof MountFields;
  readonly detail: string;
  readonly suggestion?: string;
}

/** Converts a tag of fstab(5) or blkid, such as `UUID=…`, to its udev path. */
export function devicePath(written: string): string {
  const [, tag, , value] = /^(UUID|LABEL|PARTUUID|PARTLABEL|ID)=(["']?)([^"']+)\2$/.exec(written) ?? [];
  return tag === undefined ? written : `/dev/disk/by-${tag.toLowerCase()}/${value}`;
}

/** `device directory fstype [options]` */
export const mountLine = ({ device, directory, fstype, options }: MountFields): string =>
  [device, directory, fstype, ...(options === undefined ? [] : [options])].join(' ');

/** The inverse of `mountLine`. @returns the fields, or an error for the whole line. */
export function readMountLine(text: string): MountFields | { readonly detail: string; readonly suggestion?: string } {
  const [device, directory, fstype, options, ...more] = text.trim().split(/\s+/);
  const form = '`device directory fstype [options]`, for example `/dev/drbd0 /srv/mysql ext4`';
  if (device === undefined || directory === undefined || fstype === undefined)
    return { detail: `“${text}” is too short for a mount: write ${form}` };
  const fields = { device, directory, fstype, ...(options === undefined ? {} : { options }) };
  if (more.length === 0) return fields;
  return {
    detail: `“${text}” has more than four fields (no dump and pass numbers as in /etc/fstab): write ${form}`,
    ...(/^\d \d$/.test(more.join(' ')) ? { suggestion: mountLine(fields) } : {}),
  };
}

/** @returns all errors of a mount, each with its field. */
export function mountProblems(mount: MountFields): MountProblem[] {
  const found: (MountProblem | undefined)[] = [
    deviceProblem(mount.device),
    directoryProblem(mount.directory),
    typeProblem(mount.fstype),
    mount.options === undefined ? undefined : optionsProblem(mount.options),
  ];
  return found.filter((problem) => problem !== undefined);
}

/** True if `directory` is strictly below `above`. */
export function isBelow(directory: string, above: string): boolean {
  return directory.startsWith(`${above}/`);
}

/** Like the node's policy, accepts only absolute paths without `.`, `..` or characters that need quoting. */
export function pathProblem(path: string): string | undefined {
  if (!path.startsWith('/')) return 'is not an absolute path';
  const bad = /[^A-Za-z0-9_./:@%+=,-]/.exec(path);
  if (bad !== null)
    return `has ${JSON.stringify(bad[0])} in it; letters, digits and _ . / : @ % + = , - can be in a path`;
  if (path.split('/').some((segment) => segment === '..' || segment === '.')) return 'has . or .. in it';
  if (path.length > MAX_PATH_LENGTH) return `is longer than ${MAX_PATH_LENGTH} characters`;
  return undefined;
}

/** A mount point must fit into one line of the guard's protocol. */
const MAX_PATH_LENGTH = 255;

/** Removes repeated and trailing slashes. */
export const plainPath = (path: string) => path.replaceAll(/\/{2,}/g, '/').replace(/(?<=.)\/$/, '');

/** Paths in /dev that are world-writable or lead to no block device. The node's policy relies on this. */
export const NO_DEVICES = /^\/dev\/(?:shm|fd|mqueue|pts|std(?:in|out|err)|core|char|hugepages|net)(?:\/|$)/;

function deviceProblem(device: string): MountProblem | undefined {
  const problem = (detail: string): MountProblem => ({ part: 'device', detail });
  const path = pathProblem(device);
  if (path !== undefined) return problem(`the device “${device}” ${path}`);
  if (!device.startsWith('/dev/') || NO_DEVICES.test(device))
    return problem(`“${device}” is not a block device below /dev`);
  return undefined;
}

/** System directories, which a mount would hide from all processes. */
const SYSTEM = /^\/(?:bin|boot|dev|etc|lib|lib32|lib64|libx32|proc|run|sbin|sys)(?:\/|$)/;
const SYSTEM_ITSELF = new Set(
  '/ /root /tmp /usr /var /var/cache /var/lib /var/local /var/lock /var/log /var/run /var/spool /var/tmp'.split(' '),
);
const SYSTEM_BELOW = /^\/(?:usr\/(?!local\/.)|var\/lib\/(?:holdfast|dpkg|systemd)(?:\/|$)|var\/run\/|var\/lock\/)/;

function directoryProblem(directory: string): MountProblem | undefined {
  const path = pathProblem(directory);
  if (path !== undefined) return { part: 'directory', detail: `the directory “${directory}” ${path}` };
  if (SYSTEM.test(directory) || SYSTEM_ITSELF.has(directory) || SYSTEM_BELOW.test(directory))
    return {
      part: 'directory',
      detail: `${directory} is a system directory; mount below /srv, /mnt, /home, /opt or a directory of /var/lib`,
    };
  return undefined;
}

/** Why a well-known file system is not among those that can be mounted. */
const NOT_MOUNTED: Readonly<Record<string, string>> = {
  btrfs: 'its device number is not that of its disk, so its use cannot be detected',
  bcachefs: 'its device number is not that of its disk, so its use cannot be detected',
  zfs: 'it is not mounted from a block device',
  gfs2: 'it is mounted on all nodes at once, so it needs no lease',
  ocfs2: 'it is mounted on all nodes at once, so it needs no lease',
  nfs: 'it is not mounted from a block device',
  nfs4: 'it is not mounted from a block device',
  cifs: 'it is not mounted from a block device',
};

function typeProblem(fstype: string): MountProblem | undefined {
  if (MOUNT_FILE_SYSTEMS.some((known) => known === fstype)) return undefined;
  const why = NOT_MOUNTED[fstype];
  const near = why === undefined ? nearest(fstype, MOUNT_FILE_SYSTEMS) : undefined;
  return {
    part: 'fstype',
    detail: `file system “${fstype}” is not supported${why === undefined ? '' : `: ${why}`}; known are ${MOUNT_FILE_SYSTEMS.join(', ')}`,
    ...(near === undefined ? {} : { suggestion: near }),
  };
}

/** Options that change the mount source, run a helper program, or change who may unmount. */
const REFUSED_OPTIONS = new Set(
  'bind rbind move remount loop offset sizelimit helper uhelper shared rshared slave rslave private rprivate unbindable user users owner group'.split(
    ' ',
  ),
);

/** The node's policy relies on this too. */
export function optionsProblem(options: string): MountProblem | undefined {
  const problem = (detail: string): MountProblem => ({ part: 'options', detail });
  for (const option of options.split(',')) {
    const name = option.split('=', 1)[0] ?? '';
    if (!/^[A-Za-z0-9_][A-Za-z0-9_.-]*(?:=[A-Za-z0-9_.:/-]*)?$/.test(option))
      return problem(`“${option}” is not a mount option; write them as in /etc/fstab: noatime,commit=5`);
    if (REFUSED_OPTIONS.has(name) || /^x-/i.test(name))
      return problem(
        `the mount option \`${option}\` is not allowed: it would mount something else, or let others unmount`,
      );
  }
  return undefined;
}
