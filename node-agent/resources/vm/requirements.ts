/** What a domain needs on a node, and whether anything but a lease would start it. */
import { readIfThere } from '../../system/index.ts';
import { sharedSystemd } from '../service/drop-in.ts';

const ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', apos: "'", quot: '"' };

export interface Requirements {
  readonly files: readonly string[];
  readonly bridges: readonly string[];
  readonly networks: readonly string[];
}

/** @param xml as `virsh dumpxml` formats it: each attribute in single quotes. */
export function requirementsOf(xml: string): Requirements {
  const all = (text: string, pattern: RegExp) =>
    [...text.matchAll(pattern)].map(([, value = '']) =>
      value.replaceAll(/&(\w+);/g, (entity, name) => ENTITIES[name] ?? entity),
    );
  const devices = (tag: string) => [...xml.matchAll(new RegExp(`<${tag} .*?</${tag}>`, 'gs'))].map(([text]) => text);
  const storage = [...devices('disk'), ...devices('filesystem')].filter(
    (text) => !/startupPolicy='optional'/.test(text),
  );
  const interfaces = devices('interface').join();
  return {
    files: [
      ...(xml.includes("<domain type='kvm'") ? ['/dev/kvm'] : []),
      ...all(xml, /<(?:emulator|kernel|initrd|loader)\b[^>]*>(\/[^<]*)</g),
      ...all(storage.join(), /<source (?:file|dev|dir)='(\/[^']*)'/g),
    ],
    bridges: all(interfaces, /<source (?:bridge|dev)='([^'/]+)'/g),
    networks: all(interfaces, /<source network='([^']+)'/g),
  };
}

const GUESTS_UNIT = 'libvirt-guests.service';
/** The script with its defaults, then the files that override them. */
const GUESTS_FILES = [
  '/usr/lib/libvirt/libvirt-guests.sh',
  '/usr/lib64/libvirt/libvirt-guests.sh',
  '/usr/libexec/libvirt-guests.sh',
  '/etc/sysconfig/libvirt-guests',
  '/etc/default/libvirt-guests',
];

/** libvirt-guests can start the guests at boot that were running at the shutdown, and resumes their saved memory. */
export async function guestsUnitProblem(): Promise<string | undefined> {
  const settings = (await Promise.all(GUESTS_FILES.map(readIfThere))).join('\n');
  const onBoot = [...settings.matchAll(/^\s*ON_BOOT=["']?(\w*)/gm)].at(-1)?.[1];
  if (onBoot !== 'start' || (await sharedSystemd.origin(GUESTS_UNIT)).file !== 'enabled') return undefined;
  return `${GUESTS_UNIT} would start guests at boot, without a lease; set ON_BOOT=ignore in /etc/default/libvirt-guests (or /etc/sysconfig), or: systemctl disable ${GUESTS_UNIT}`;
}
