/** `virtual_ipaddress` and `virtual_ipaddress_excluded` as `vip`. */

import { readVirtualAddress } from '../../schemas/resources/address.ts';
import { overUnless } from '../draft.ts';
import type { ByNode } from '../draft-builder.ts';
import type { Span } from '../source.ts';
import { addressesOf, byNode, type Context, isInterfaceName, nameOf, type Part } from './bundles.ts';
import { after, lastOf, type Statement, settingOf } from './syntax.ts';

export interface Address {
  readonly ip: string;
  readonly prefix: number;
  /** Undefined if the files name no interface. */
  readonly interfaces: ByNode | undefined;
  /** True if keepalived kept the address when its link went down. */
  readonly isUntracked: boolean;
  /** The name of the VRRP instance. */
  readonly old: string;
  readonly at: Span;
}

interface Found {
  readonly entry: Statement;
  readonly instance: Statement;
  readonly prefix: number;
  readonly device: string | undefined;
}

/** Resolves a MACVLAN or IPVLAN that keepalived created to its parent, because it disappears with keepalived. */
export function realInterface(name: string | undefined, instance: Statement): string | undefined {
  const own = settingOf(instance.block, 'interface');
  const made = lastOf(instance.block, 'use_vmac') ?? lastOf(instance.block, 'use_ipvlan');
  const madeName = made && (made.values[0] ?? `vrrp.${settingOf(instance.block, 'virtual_router_id')}`);
  return name === undefined || name === madeName ? own : name;
}

/** @param taken the group of each address so far. This group's addresses are added. */
export function readAddresses(context: Context, taken: Map<string, string>): Address[] {
  const { bundle, group, note } = context;
  const found = new Map<string, Map<Part, Found>>();
  for (const part of bundle.parts)
    for (const instance of part.instances)
      for (const entry of addressesOf(instance)) {
        const address = readEntry(entry, context);
        if (address === undefined) continue;
        const { ip, prefix } = address;
        const owner = taken.get(ip) ?? group;
        const device = realInterface(after(entry.values, 'dev'), instance)?.split(':')[0];
        if (owner !== group)
          note(entry, 'not possible', `${ip} belongs to the group ${owner}; keep it in one instance and import again`);
        else if (device !== undefined && !isInterfaceName(device))
          note(entry, 'not possible', `“${device}” is not the name of an interface; correct it and import again`);
        else if (found.get(ip)?.has(part) === true) note(entry, 'not needed', `${ip} is already in the group`);
        else {
          found.set(ip, (found.get(ip) ?? new Map()).set(part, { entry, instance, prefix, device }));
          taken.set(ip, group);
        }
      }
  return [...found].flatMap(([ip, parts]) => merged(ip, parts, context));
}

function readEntry(entry: Statement, { note }: Context) {
  const [ip = '', prefix] = entry.word.split('/');
  const full = ip.includes(':') ? 128 : 32;
  const read = readVirtualAddress(`${ip}/${prefix ?? full}`);
  if (read.ok) return read.address;
  const alone = readVirtualAddress(`${ip}/${full}`);
  if (alone.ok) {
    note(entry, 'differently', `it is written as ${ip}/${full}: ${read.detail}`);
    return alone.address;
  }
  const next = /^fe80:/i.test(ip)
    ? 'if it was there only because VRRP requires one, nothing is lost; hosts that use it as their gateway need another address of the group'
    : 'correct it and import again, or set it up by `onStart` and `onStop`';
  note(entry, 'not possible', `${alone.detail}; ${next}`);
  return undefined;
}

function merged(ip: string, parts: ReadonlyMap<Part, Found>, context: Context): Address[] {
  const [first] = parts.values();
  if (first === undefined) return [];
  const { prefix, instance, entry } = first;
  const interfaces = byNode(context, (part) => {
    const own = settingOf(part.instances[0]?.block, 'interface') ?? '';
    return parts.get(part)?.device ?? (isInterfaceName(own) ? own : first.device) ?? '';
  });
  const without = context.bundle.parts.filter((part) => !parts.has(part)).map(({ machine }) => machine.node);
  for (const one of parts.values()) {
    const differences = [
      without.length > 0 && `the file of ${without.join(', ')} lacks it; now it goes to every node of the group`,
      one.prefix !== prefix && 'the files disagree on its prefix length; the first file wins',
      ...differencesOf(one.entry.values),
    ];
    const as = `vip: ${ip}/${prefix}${one.device === undefined ? '' : ` on ${one.device}`}`;
    context.note(one.entry, ...overUnless(as, differences));
    for (const word of ['label', 'brd', 'broadcast'].filter((word) => one.entry.values.includes(word)))
      context.note(one.entry, 'not needed', 'an address has no label and no broadcast address of its own', word);
    if (one.entry.values.includes('peer'))
      context.note(one.entry, 'not possible', 'a `vip` has no peer; give it a `route:` to that address', 'peer');
  }
  const isPrimary = first.device === settingOf(instance.block, 'interface');
  const isUntracked =
    entry.values.includes('no_track') || (isPrimary && lastOf(instance.block, 'dont_track_primary') !== undefined);
  const named = [...interfaces.values()].includes('') ? undefined : interfaces;
  return [{ ip, prefix, old: nameOf(instance), at: entry.at, interfaces: named, isUntracked }];
}

function differencesOf(words: readonly string[]): (string | false)[] {
  const flags = ['home', '-nodad', 'mngtmpaddr', 'noprefixroute', 'autojoin', 'preferred_lft', 'use_vmac'];
  const dropped = flags.filter((flag) => words.includes(flag));
  return [
    (after(words, 'scope') ?? 'global') !== 'global' && 'its scope is global',
    dropped.length > 0 && `Holdfast sets the flags of an address itself, without ${dropped.join(', ')}`,
    words.includes('no_track') && 'the group keeps it for a day without a link, but does not start without one',
  ];
}
