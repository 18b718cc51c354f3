import { deepEqual, equal } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { fileSystemId, idsOf } from './disk-identity.ts';

const directory = mkdtempSync(join(tmpdir(), 'holdfast-disk-'));
after(() => rmSync(directory, { recursive: true }));

/** Each type with its mkfs command; xfs needs at least 300 MB. */
const FILE_SYSTEMS: readonly (readonly [string, number, readonly string[]])[] = [
  ['ext4', 8, ['-q']],
  ['ext2', 8, ['-q']],
  ['xfs', 320, ['-q']],
  ['vfat', 8, []],
  ['vfat', 64, ['-F', '32']],
  ['f2fs', 64, ['-q']],
  ['exfat', 8, []],
];

describe('the id of a file system is read from its header', () => {
  for (const [type, megabytes, options] of FILE_SYSTEMS) {
    const tool = ['/usr/sbin', '/sbin'].map((path) => `${path}/mkfs.${type}`).find((path) => existsSync(path));
    const skip = tool === undefined ? `mkfs.${type} is not installed` : false;
    test(`${type} of ${megabytes} MB, as blkid writes it`, { skip }, () => {
      const image = join(directory, `${type}-${megabytes}`);
      writeFileSync(image, '');
      execFileSync('truncate', ['-s', `${megabytes}M`, image]);
      execFileSync(tool ?? '', [...options, image], { stdio: 'ignore' });
      const id = execFileSync('/usr/sbin/blkid', ['-p', '-o', 'value', '-s', 'UUID', image], {
        encoding: 'utf8',
      }).trim();
      equal(fileSystemId(readFileSync(image).subarray(0, 2_048))?.toLowerCase(), id.toLowerCase());
    });
  }

  test('other data has no id', () => {
    equal(fileSystemId(Buffer.alloc(2_048)), undefined);
    equal(fileSystemId(Buffer.alloc(0)), undefined);
  });
});

test('the ids of a partition are read from its udev record', () => {
  const record = [
    'S:disk/by-id/wwn-0x5000c500a1b2c3d4-part1',
    'E:ID_WWN=0x5000c500a1b2c3d4',
    'E:ID_FS_UUID=3F2A9C1E-0d4b-4c3f-8a6e-1f2e3d4c5b6a',
    'E:ID_PART_ENTRY_UUID=0a0b0c0d-01',
    'E:ID_PART_ENTRY_NUMBER=1',
    'E:ID_SERIAL=ST1000',
  ].join('\n');
  deepEqual(idsOf(record), [
    'fs:3f2a9c1e-0d4b-4c3f-8a6e-1f2e3d4c5b6a',
    'partition:0a0b0c0d-01',
    'wwn:0x5000c500a1b2c3d4/1',
  ]);
});
