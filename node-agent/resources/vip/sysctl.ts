/**
 * The sysctls that a virtual address depends on. The guard sends its own announcements and probes, and IPv6 addresses
 * skip duplicate address detection, so `arp_notify`, `ndisc_notify`, `arp_announce`, `accept_dad` and `arp_accept` do
 * not matter. Source: Documentation/networking/ip-sysctl.rst.
 */
import { type Finding, findingMaker, type Level } from '../../../schemas/doctor.ts';
import { textAt } from '../../system/index.ts';
import { type DiagnosedOf, setSysctls } from '../diagnosis.ts';
import type { Place } from './place.ts';

interface Setting {
  readonly family: 4 | 6;
  readonly key: string;
  /** The one harmful value. Absent: every value but 0. */
  readonly harmful?: number;
  readonly level: Extract<Level, 'warning' | 'error'>;
  readonly why: (address: string, on: string) => string;
}

const announcementsDropped: Setting['why'] = (address, on) =>
  `announcements are dropped on ${on}: after a takeover this node would keep sending to the previous owner of ${address}`;

const SETTINGS: readonly Setting[] = [
  {
    family: 4,
    key: 'arp_ignore',
    harmful: 8,
    level: 'error',
    why: (address, on) => `${on} answers no ARP request at all: nobody would find ${address}`,
  },
  { family: 4, key: 'drop_gratuitous_arp', level: 'warning', why: announcementsDropped },
  {
    family: 6,
    key: 'disable_ipv6',
    level: 'error',
    why: (address, on) => `IPv6 is switched off on ${on}: ${address} cannot be added`,
  },
  { family: 6, key: 'drop_unsolicited_na', level: 'warning', why: announcementsDropped },
];

/** A value of `net.ipv4.conf` or `net.ipv6.conf`; undefined where the kernel has no such setting. */
function readSetting(family: 4 | 6, scope: string, key: string): number | undefined {
  const text = textAt(`/proc/sys/net/ipv${family}/conf/${scope}/${key}`);
  return text === undefined ? undefined : Number(text);
}

export type Placed = { readonly wanted: DiagnosedOf<'vip'>; readonly place: Place };

const report = findingMaker('network-settings');

/** @param places where each address would be put; an address without a place is omitted. */
export function networkSettingFindings(places: readonly Placed[], read = readSetting): Finding[] {
  const found = places.flatMap(({ wanted, place }) => {
    const [address = ''] = wanted.resource.address.split('/');
    const family = address.includes(':') ? 6 : 4;
    return SETTINGS.flatMap((setting) => {
      if (setting.family !== family) return [];
      // for IPv4 the kernel takes the greater of the values of `all` and of the interface
      const scopes = family === 4 ? ['all', place.interface] : [place.interface];
      const values = scopes.map((scope) => ({ scope, value: read(family, scope, setting.key) ?? 0 }));
      const isBad = (value: number) => (setting.harmful === undefined ? value !== 0 : value === setting.harmful);
      if (!isBad(Math.max(...values.map(({ value }) => value)))) return [];
      const wrong = values.filter(({ value }) => isBad(value));
      const names = wrong.map(({ scope }) => `${sysctlName(family, scope, setting.key)}=0`);
      const [first] = wrong;
      const detail = `${sysctlName(family, first?.scope ?? place.interface, setting.key)} is ${first?.value}: ${setting.why(address, place.interface)}`;
      return report[setting.level](wanted.subject, detail, setSysctls(names));
    });
  });
  if (found.length > 0 || places.length === 0) return found;
  return report.ok('sysctl', 'the settings that virtual addresses depend on are as they should be');
}

/** A dot in the name of an interface is written as a slash (sysctl(8)). */
function sysctlName(family: 4 | 6, scope: string, key: string): string {
  return `net.ipv${family}.conf.${scope.replaceAll('.', '/')}.${key}`;
}
