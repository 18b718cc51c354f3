/** This machine as a target of fencing: its hardware ids, and whether it can hibernate. */
import { createHash } from 'node:crypto';
import type { Hardware } from '../../schemas/wire/power.ts';
import { flagOf } from '../policy/index.ts';
import { namesIn, textAt, tolerating } from '../system/index.ts';

export const digestOf = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, 32);

/** UUIDs that vendors leave on many boards. */
const PLACEHOLDER = /000700080009$|^12345678|^00112233|^0102030405|^0001020304|^4c4c45440000/;

/** The digest of a UUID or an EC2 instance id. Undefined for a placeholder, or any other text. */
export function hardwareId(text: string): string | undefined {
  if (/^i-[0-9a-f]{8,17}$/.test(text)) return digestOf(text);
  const hex = text.toLowerCase().replaceAll(/[\s{}-]/g, '');
  return /^[0-9a-f]{32}$/.test(hex) && new Set(hex).size > 3 && !PLACEHOLDER.test(hex) ? digestOf(hex) : undefined;
}

/** A UUID as RFC 4122, SMBIOS and IPMI order its bytes. */
function byteOrders(uuid: string): string[] {
  const reversed = (hex: string) => Buffer.from(hex, 'hex').reverse().toString('hex');
  const fields = uuid.split('-');
  return [
    uuid,
    fields.map((field, index) => (index < 3 ? reversed(field) : field)).join(''),
    reversed(fields.join('')),
  ];
}

const read = (path: string) => tolerating(['EACCES', 'EPERM', 'EISDIR', 'ELOOP'], () => textAt(path), undefined);

/** @param root replaces `/` in tests. */
export function readHardware(root = ''): Hardware {
  const uuids = byteOrders(read(`${root}/sys/class/dmi/id/product_uuid`) ?? '').map(hardwareId);
  const tag = read(`${root}/sys/class/dmi/id/board_asset_tag`) ?? '';
  const ids = [...(uuids.includes(undefined) ? [] : uuids), tag.startsWith('i-') ? hardwareId(tag) : undefined];
  return { ids: ids.filter((id) => id !== undefined), ...(canHibernate(root) && { hibernates: true }) };
}

/** The systemd targets that write a hibernation image, with their keys in sleep.conf. */
export const HIBERNATION_TARGETS = {
  'hibernate.target': 'AllowHibernation',
  'hybrid-sleep.target': 'AllowHybridSleep',
  'suspend-then-hibernate.target': 'AllowSuspendThenHibernate',
};

function canHibernate(root: string): boolean {
  if (read(`${root}/sys/power/state`)?.split(' ').includes('disk') !== true) return false;
  // with UEFI, systemd 255 picks a swap device itself, and records it in a firmware variable
  const findsSwap =
    namesIn(`${root}/sys/firmware`).includes('efi') && /^\/(?!dev\/zram)/m.test(read(`${root}/proc/swaps`) ?? '');
  if ((read(`${root}/sys/power/resume`) ?? '0:0') === '0:0' && !findsSwap) return false;
  const settings = sleepSettings(root);
  // a masked unit is empty, or a link to /dev/null
  const isMasked = (unit: string) => ['etc', 'run'].some((top) => read(`${root}/${top}/systemd/system/${unit}`) === '');
  return Object.entries(HIBERNATION_TARGETS).some(
    ([target, key]) => !isMasked(target) && (settings.get(key) ?? settings.get('AllowHibernation') ?? true),
  );
}

/** systemd-sleep.conf(5): drop-ins apply in the order of their names, and /etc overrides a file of the same name. */
function sleepSettings(root: string): Map<string, boolean | undefined> {
  const directories = ['usr/lib', 'usr/local/lib', 'run', 'etc'].map((top) => `${root}/${top}/systemd/sleep.conf.d`);
  const dropIns = new Map(
    directories.flatMap((path) => namesIn(path).map((name) => [name, `${path}/${name}`] as const)),
  );
  const sorted = [...dropIns].filter(([name]) => name.endsWith('.conf')).sort(([a], [b]) => (a < b ? -1 : 1));
  const sections = [`${root}/etc/systemd/sleep.conf`, ...sorted.map(([, path]) => path)].map(
    (path) => /^\[Sleep\].*/ms.exec(read(path) ?? '')?.[0],
  );
  const lines = sections.join('\n').matchAll(/^\s*(Allow\w+) *= *(\w*)/gm);
  return new Map([...lines].map(([, key = '', value = '']) => [key, flagOf(value)]));
}
