/**
 * Ids of a disk that are the same on every machine that reaches it: of its file system, its partition and its hardware. Taken from udev's records
 * where there are any, because reading a disk that hangs would block.
 */
import { readFileSync } from 'node:fs';
import { tolerating } from './errors.ts';
import { findDevice, readDevice } from './mounts.ts';
import { GONE } from './processes.ts';

/** Properties of udev, and their names here. A serial number alone is not unique among vendors. */
const PROPERTIES = { ID_FS_UUID: 'fs', ID_PART_ENTRY_UUID: 'partition', DM_UUID: 'dm' };
const HEADER_BYTES = 2_048;

/** @returns none for a device that is missing or has no id. */
export async function diskIds(device: string): Promise<string[]> {
  const found = findDevice(device);
  if (found.is !== 'device') return [];
  const readRecord = () => readFileSync(`/run/udev/data/b${found.number}`, 'utf8');
  const recorded = tolerating([...GONE, 'ENOTDIR'], readRecord, undefined);
  if (recorded !== undefined) return idsOf(recorded);
  const id = fileSystemId(await readDevice(found.path, HEADER_BYTES).catch(() => Buffer.alloc(0)));
  return id === undefined ? [] : [`fs:${id}`];
}

/** @param record a file of /run/udev/data: `E:NAME=value` for each property. */
export function idsOf(record: string): string[] {
  const properties = new Map([...record.matchAll(/^E:([A-Z0-9_]+)=(.+)$/gm)].map(([, name, value]) => [name, value]));
  const ids = Object.entries(PROPERTIES).flatMap(([name, called]) => {
    const value = properties.get(name);
    return value === undefined ? [] : [`${called}:${value.toLowerCase()}`];
  });
  // a partition has the WWN of its disk
  const wwn = properties.get('ID_WWN_WITH_EXTENSION') ?? properties.get('ID_WWN');
  if (wwn !== undefined) ids.push(`wwn:${wwn.toLowerCase()}/${properties.get('ID_PART_ENTRY_NUMBER') ?? 0}`);
  return ids;
}

/**
 * The id that a file system was made with, as blkid(8) and udev write it.
 * Sources: Documentation/filesystems/ext4/super.rst; xfs_dsb, f2fs_super_block and the boot sectors of FAT and exFAT in the kernel's headers.
 */
export function fileSystemId(header: Buffer): string | undefined {
  if (header.length < HEADER_BYTES) return undefined;
  const uuid = (at: number) =>
    header.toString('hex', at, at + 16).replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, '$1-$2-$3-$4-$5');
  const serial = (at: number) =>
    header
      .readUInt32LE(at)
      .toString(16)
      .padStart(8, '0')
      .replace(/^(.{4})/, '$1-');
  if (header.readUInt16LE(1_024 + 0x38) === 0xef53) return uuid(1_024 + 0x68);
  if (header.toString('latin1', 0, 4) === 'XFSB') return uuid(32);
  if (header.readUInt32LE(1_024) === 0xf2f52010) return uuid(1_024 + 108);
  if (header.toString('latin1', 3, 11) === 'EXFAT   ') return serial(100);
  if (header.toString('latin1', 0x52, 0x57) === 'FAT32') return serial(0x43);
  if (header.toString('latin1', 0x36, 0x39) === 'FAT') return serial(0x27);
  return undefined;
}
