/** `virtual_ipaddress` and `virtual_ipaddress_excluded` as `vip`. */

import { readVirtualAddress } from '../../schemas/resources/address.ts';
import { overUnless } from '../draft.ts';
import type { ByNode } from '../sheet.ts';
import type { Place } from '../source.ts';
import { addressesOf, byNode, type Context, isInterfaceName, nameOf, type Part } from './bundles.ts';
import { after, lastOf, type Statement, settingOf } from './syntax.ts';

export interface Address {
  readonly ip: string;
  readonly prefix: number;
  /** Undefined: the files name none. */
  readonly interfaces: ByNode | undefined;
  /** keepalived kept it when its link went down. */
  readonly isUntracked: boolean;
  /** Of its instance. */
  readonly old: string;
  readonly at: Place;
}

interface Found {
  readonly entry: Statement;
  readonly instance: Statement;
  readonly prefix: number;
  readonly device: string | undefined;
}

/** The interface that a name stands for. A MACVLAN or IPVLAN that keepalived made goes with keepalived, so that is the one below it. */
export function realInterface(name: string | undefined, instance: Statement): string | undefined {
  const own = settingOf(instance.block, 'interface');
  const made = lastOf(instance.block, 'use_vmac') ?? lastOf(instance.block, 'use_ipvlan');
  const madeName = made && (made.values[0] ?? `vrrp.${settingOf(instance.block, 'virtual_router_id')}`);
  return name === undefined || name === madeName ? own : name;
}

/** @param taken the group of each address of the document so far; those of this one are added. */
export function readAddresses(context: Context, taken: Map<string, string>): Address[] {
  const { bundle, group, say } = context;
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
          say(entry, 'not possible', `${ip} belongs to the group ${owner}; keep it in one instance and import again`);
        else if (device !== undefined && !isInterfaceName(device))
          say(entry, 'not possible', `“${device}” is not the name of an interface; correct it and import again`);
        else if (found.get(ip)?.has(part) === true) say(entry, 'not needed', `${ip} stands in the group already`);
        else {
          found.set(ip, (found.get(ip) ?? new Map()).set(part, { entry, instance, prefix, device }));
          taken.set(ip, group);
        }
      }
  return [...found].flatMap(([ip, parts]) => merged(ip, parts, context));
}

function readEntry(entry: Statement, { say }: Context) {
  const [ip = '', prefix] = entry.word.split('/');
  const full = ip.includes(':') ? 128 : 32;
  const read = readVirtualAddress(`${ip}/${prefix ?? full}`);
  if (read.ok) return read.address;
  const alone = readVirtualAddress(`${ip}/${full}`);
  if (alone.ok) {
    say(entry, 'differently', `it is written as ${ip}/${full}: ${read.detail}`);
    return alone.address;
  }
  const next = /^fe80:/i.test(ip)
    ? 'if it stood here only because VRRP demands one, nothing is lost; give hosts that use it as their gateway another address of the group'
    : 'correct it and import again, or set it up by `onStart` and `onStop`';
  say(entry, 'not possible', `${alone.detail}; ${next}`);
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
      one.prefix !== prefix && 'the files differ in its prefix length, and the first counts',
      ...differencesOf(one.entry.values),
    ];
    const as = `vip: ${ip}/${prefix}${one.device === undefined ? '' : ` on ${one.device}`}`;
    context.say(one.entry, ...overUnless(as, differences));
    for (const word of ['label', 'brd', 'broadcast'].filter((word) => one.entry.values.includes(word)))
      context.say(one.entry, 'not needed', 'an address has no label and no broadcast address of its own', word);
    if (one.entry.values.includes('peer'))
      context.say(one.entry, 'not possible', 'a `vip` has no peer; give it a `route:` to that address', 'peer');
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
  const second = words.find((word, index) => index === 0 && /^[\d.]+(\/\d+)?$/.test(word));
  return [
    (after(words, 'scope') ?? 'global') !== 'global' && 'its scope is global',
    dropped.length > 0 && `Holdfast sets the flags of an address itself, without ${dropped.join(', ')}`,
    words.includes('no_track') && 'the group keeps it for a day without a link, but does not start without one',
    second !== undefined && `keepalived read one address a line and ignored ${second}; add it if it was meant`,
  ];
}
