/** The type `mount`, and which mounts the policy allows. */

import type { BareOf, DeclarationOf } from '../../../schemas/resources/index.ts';
import { NO_DEVICES, optionsProblem } from '../../../schemas/resources/mount-fields.ts';
import { isPlainPath, listPermission, matches, pathEntryProblem } from '../permission.ts';
import type { ResourceType } from '../resource.ts';
import { diagnose } from './diagnose.ts';
import { MountResource } from './mount.ts';

export const mount: ResourceType<DeclarationOf<'mount'>> = {
  create: MountResource.create,
  diagnose,
  splitBrainRisk: ({ disk }) => (disk === 'shared' ? 'data' : undefined),
  allowList: {
    option: { value: 'DIRECTORY', hint: 'mount points: mount=/srv/*' },
    meaning: 'Mount points; * stands for one segment of a path. Devices are only taken from /dev.',
    example: 'mount: ["/srv/*"]',
    entryProblem: pathEntryProblem,
  },
  permissions(declared) {
    const { directory } = declared;
    const permission = listPermission('mount', directory, `mount point ${directory}`, (entry) =>
      matches(entry, directory),
    );
    return [{ ...permission, danger: mountDanger(declared) }];
  },
};

const FILE_SYSTEMS = new Set(
  'bcachefs btrfs erofs exfat ext2 ext3 ext4 f2fs gfs2 jfs nilfs2 ntfs3 ocfs2 squashfs vfat xfs'.split(' '),
);

/** @returns why a mount is refused whatever the policy lists. */
function mountDanger(mount: BareOf<'mount'>): string | undefined {
  if (!isPlainPath(mount.directory)) return `${JSON.stringify(mount.directory)} is not a plain absolute path`;
  if (!isPlainPath(mount.device) || !mount.device.startsWith('/dev/') || NO_DEVICES.test(mount.device))
    return `${JSON.stringify(mount.device)} is not a block device under /dev (for a label use /dev/disk/by-label/…)`;
  if (!FILE_SYSTEMS.has(mount.fstype))
    return `file system ${JSON.stringify(mount.fstype)} is none of ${[...FILE_SYSTEMS].join(', ')}`;
  if (mount.options === undefined || mount.options === '') return undefined;
  const refused = mount.options.split(',').find((option) => optionsProblem(option) !== undefined);
  return refused === undefined ? undefined : `the mount option ${JSON.stringify(refused)} is not allowed`;
}
