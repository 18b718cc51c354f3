/** `virtual_routes` and `virtual_rules`: `route:` and `rule:` of an address where those can say it, else a unit that calls `ip`. */
import ipaddr from 'ipaddr.js';
import { MAX_WAYS } from '../../schemas/limits.ts';
import { readRoute, readRule, routeText, ruleText } from '../../schemas/resources/ways.ts';
import { oneshotUnit, unitLine, unitPath } from '../commands.ts';
import type { DraftResource } from '../draft.ts';
import { type Address, realInterface } from './addresses.ts';
import { byNode, type Context, listed, type Part } from './bundles.ts';
import { after, type Statement } from './syntax.ts';

type Kind = 'route' | 'rule';

interface Way {
  readonly kind: Kind;
  readonly entry: Statement;
  /** As `ip` takes them. */
  readonly words: readonly string[];
}

export interface Ways {
  readonly ofAddress: ReadonlyMap<Address, Readonly<Record<Kind, string[]>>>;
  readonly unit: DraftResource | undefined;
}

const ROUTE_TYPES = /^(unicast|blackhole|unreachable|prohibit|throw|local|broadcast|multicast|nat|anycast)$/;
const isAddress = (text: string) => ipaddr.isValid(text.split('/')[0] ?? '');

/** @returns the words for `ip route` or `ip rule`; undefined: an address in it is malformed, and keepalived skips the entry. */
export function ipWords(kind: Kind, entry: Statement): string[] | undefined {
  const all = [entry.word, ...entry.values];
  const own = /^(no_track|track_group|add|prepend|append|inet6?)$/;
  let words = all
    .filter((word, index) => !own.test(word) && all[index - 1] !== 'track_group')
    .map((word) => (word === 'gw' ? 'via' : word === 'default6' ? '::/0' : word));
  if (words.some((word) => /^\d+\.[\d./]*$/.test(word) && !isAddress(word))) return undefined;
  if (all.includes('inet6') && !words.some((word) => word.includes(':')))
    words = kind === 'rule' ? ['from', '::/0', ...words] : words.map((word) => (word === 'default' ? '::/0' : word));
  if (kind === 'rule') return words;
  // keepalived allows `src` first; `ip` wants the type there
  if (words[0] === 'src') words = [...words.slice(2), ...words.slice(0, 2)];
  if (words[0] === 'to' && ROUTE_TYPES.test(words[1] ?? '')) words = words.slice(1);
  const [first, second, device] = [after(words, 'via'), after(words, 'or'), after(words, 'dev')];
  if (first === undefined || second === undefined) return words;
  const moved = /^(via|or|dev)$/;
  const rest = words.filter((word, index) => !moved.test(word) && !moved.test(words[index - 1] ?? ''));
  const hop = (gateway: string) => ['nexthop', 'via', gateway, ...(device === undefined ? [] : ['dev', device])];
  return [...rest, ...hop(first), ...hop(second)];
}

export const MALFORMED = 'an address in it is malformed, so keepalived skipped it as well';

/** A line of a unit. As with keepalived, a route that cannot be added is logged and stops nothing. */
export function ipLine(kind: Kind | 'address', verb: string, words: readonly string[]): string {
  const isSix = words.some((word) => word.includes(':') && isAddress(word));
  return `-${unitLine(['ip', ...(isSix ? ['-6'] : []), kind, verb, ...words])}`;
}

/** keepalived puts its routes before those of the host. */
export function addLine(kind: Kind, entry: Statement, words: readonly string[]): string {
  const verb = ['add', 'append'].find((word) => entry.values.includes(word)) ?? 'prepend';
  return ipLine(kind, kind === 'rule' ? 'add' : verb, words);
}

/** @param used how many groups so far have each route. Two of them may meet on one node, where their routes must differ. */
export function readWays(context: Context, addresses: readonly Address[], used: Map<string, number>): Ways {
  const { bundle, group, sheet, say } = context;
  const ofPart = new Map(bundle.parts.map((part) => [part, waysOf(part, context)]));
  const ofAddress = new Map<Address, Record<Kind, string[]>>();
  /** What became of each way that all nodes have. */
  const carried = new Map<string, string | undefined>();
  const [first = new Map<string, Way>(), ...others] = ofPart.values();
  for (const [key, way] of first)
    if (others.every((ways) => ways.has(key))) carried.set(key, attach(way, addresses, ofAddress, used, context));
  const unit = `keepalived-${group}-routes`;
  const rest = (part: Part) => [...(ofPart.get(part) ?? [])].flatMap(([key, way]) => (carried.get(key) ? [] : [way]));
  for (const [key, { entry, kind }] of [...ofPart.values()].flatMap((ways) => [...ways])) {
    const what = carried.get(key);
    if (what !== undefined) say(entry, kind === 'rule' ? 'over' : 'differently', what);
    else
      say(
        entry,
        'differently',
        `\`${kind}:\` of an address cannot say it, so the generated unit ${unit} adds and deletes it with \`ip\`; a failure is only logged, nothing puts it back when it is lost, and a node whose agent is gone keeps it`,
      );
  }
  const [one] = bundle.parts.flatMap(rest);
  if (one === undefined) return { ofAddress, unit: undefined };
  const text = (part: Part) =>
    oneshotUnit({
      description: `Routes and rules of the group ${group}`,
      start: rest(part).length > 0 ? rest(part).map(({ kind, entry, words }) => addLine(kind, entry, words)) : ['true'],
      stop: rest(part)
        .toReversed()
        .map(({ kind, words }) => ipLine(kind, 'del', words)),
    });
  sheet.file(unitPath(unit), byNode(context, text));
  return {
    ofAddress,
    unit: {
      written: { service: { unit, acceptRisk: 'may-run-twice' } },
      comment: 'generated; a route that stays on a silent node takes no traffic from the others',
      old: [],
      at: one.entry.at,
    },
  };
}

function waysOf(part: Part, { say }: Context): Map<string, Way> {
  const ways = new Map<string, Way>();
  for (const instance of part.instances)
    for (const kind of ['route', 'rule'] as const)
      for (const entry of listed(instance, `virtual_${kind}s`)) {
        const words = ipWords(kind, entry)?.map((word, index, all) =>
          all[index - 1] === 'dev' ? (realInterface(word, instance) ?? word) : word,
        );
        const key = `${kind} ${words?.join(' ')}`;
        if (words === undefined) say(entry, 'not needed', MALFORMED);
        else if (ways.has(key)) say(entry, 'not needed', 'it stands in the group already');
        else ways.set(key, { kind, entry, words });
      }
  return ways;
}

/** Puts the way to an address. @returns as what; undefined: no address can have it. */
function attach(
  { kind, words }: Way,
  addresses: readonly Address[],
  ofAddress: Map<Address, Record<Kind, string[]>>,
  used: Map<string, number>,
  { sheet }: Context,
): string | undefined {
  const text = words.join(' ');
  const add = (address: Address, written: string) => {
    const own = ofAddress.get(address) ?? { route: [], rule: [] };
    ofAddress.set(address, own);
    own[kind].push(written);
  };
  const withRoom = addresses.filter((address) => (ofAddress.get(address)?.[kind].length ?? 0) < MAX_WAYS);
  if (kind === 'rule') {
    // without a condition `rule:` is for the address alone, and keepalived's for everything
    const whole = words.some((word) => /^(from|to|iif|oif|fwmark)$/.test(word)) ? text : `from all ${text}`;
    const ips = withRoom.map(({ ip }) => ip);
    const read = readRule(whole, ips);
    const address = read.ok ? withRoom.find(({ ip }) => ip === read.source) : undefined;
    if (!read.ok || address === undefined) return undefined;
    const written = ruleText({ from: 'all', ...read.fields });
    add(address, written);
    return `rule: ${written}`;
  }
  const address = carrierOf(words, withRoom);
  const read = address && readRoute(text, [address.ip]);
  if (address === undefined || !read?.ok) return undefined;
  const { to, table = 'main', metric = address.ip.includes(':') ? 1_024 : 0 } = read.fields;
  const place = `${address.ip.includes(':')} ${to} ${table} ${metric}`;
  const before = used.get(place) ?? 0;
  used.set(place, before + 1);
  const written = routeText(before === 0 ? read.fields : { ...read.fields, metric: metric + before });
  add(address, written);
  if (to === 'default' && table === 'main')
    sheet.step(
      `keepalived put its default route before that of the host. Holdfast does not start ${address.ip} beside a default route with the same metric: give that of the host a higher one, such as 2000`,
    );
  const second = before === 0 ? '' : '; it has a metric of its own, because another route leads to the same place';
  return `route: ${written}; its source is now ${address.ip}, and the host must not have the same route${second}`;
}

/** The address whose interface the route uses. keepalived left that to the kernel; `route:` has to know it. */
function carrierOf(words: readonly string[], addresses: readonly Address[]): Address | undefined {
  const [via, device, source] = [after(words, 'via'), after(words, 'dev'), after(words, 'src')];
  const isSix = words.some((word) => word.includes(':'));
  const fitting = addresses.filter(({ ip }) => ip.includes(':') === isSix && (source ?? ip) === ip);
  const interfaceOf = ({ interfaces }: Address) => [...new Set(interfaces?.values())].join();
  if (device !== undefined) return fitting.find((address) => interfaceOf(address) === device);
  if (via === undefined || !ipaddr.isValid(via)) return undefined;
  const gateway = ipaddr.parse(via);
  const isNear = ({ ip, prefix }: Address) => {
    const own = ipaddr.parse(ip);
    // an address without a prefix length says nothing of its subnet, so the usual size is assumed
    const length = prefix < (isSix ? 128 : 32) ? prefix : isSix ? 64 : 24;
    return own.kind() === gateway.kind() && gateway.match(own, length);
  };
  return fitting.find(isNear);
}
