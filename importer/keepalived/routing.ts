/** Translates `virtual_routes` and `virtual_rules` into `route:` and `rule:`, or else into a unit that calls `ip`. */
import ipaddr from 'ipaddr.js';
import { MAX_ROUTES_OR_RULES } from '../../schemas/limits.ts';
import { readRoute, readRule, routeText, ruleText } from '../../schemas/resources/routing.ts';
import { memoized, wordSet } from '../collections.ts';
import { oneshotUnit, unitLine, unitPath } from '../commands.ts';
import type { DraftResource } from '../draft.ts';
import { type Address, realInterface } from './addresses.ts';
import { byNode, type Context, listed, type Part } from './bundles.ts';
import { after, type Statement } from './syntax.ts';

type Kind = 'route' | 'rule';

interface IpEntry {
  readonly kind: Kind;
  readonly entry: Statement;
  /** Arguments for `ip`. */
  readonly words: readonly string[];
}

export interface Routing {
  readonly ofAddress: (address: Address) => Record<Kind, string[]>;
  readonly unit: DraftResource | undefined;
}

const ROUTE_TYPES = /^(unicast|blackhole|unreachable|prohibit|throw|local|broadcast|multicast|nat|anycast)$/;
/** The keywords of routes, rules and static addresses, with and without a value. */
const VALUED = wordSet(
  `to from src via or dev table lookup metric priority preference pref order scope protocol proto tos dsfield weight mtu lock advmss
  rtt rttvar reordering window cwnd ssthresh realm realms rto_min hoplimit initcwnd initrwnd features quickack congctl expires
  fastopen_no_cookie fwmark iif oif goto suppress_prefixlength suppress_ifgroup uidrange ipproto sport dport tunnel-id type
  label brd broadcast peer preferred_lft`,
);
const FLAGS = wordSet('default all nexthop onlink not nop l3mdev home -nodad mngtmpaddr noprefixroute autojoin');
const isAddress = (text: string) => ipaddr.isValid(text.split('/')[0] ?? '');

/** @returns arguments for `ip route` or `ip rule`, or undefined for a malformed address or an unknown word. */
export function ipWords(kind: Kind, entry: Statement): string[] | undefined {
  const all = [entry.word, ...entry.values];
  const own = /^(no_track|track_group|add|prepend|append|inet6?)$/;
  let words = all
    .filter((word, index) => !own.test(word) && all[index - 1] !== 'track_group')
    .map((word) => (word === 'gw' ? 'via' : word === 'default6' ? '::/0' : word));
  if (words.some((word) => /^\d+\.[\d./]*$/.test(word) && !isAddress(word))) return undefined;
  if (
    !words.every(
      (word, index) =>
        isAddress(word) ||
        ROUTE_TYPES.test(word) ||
        FLAGS.has(word) ||
        VALUED.has(word) ||
        VALUED.has(words[index - 1] ?? ''),
    )
  )
    return undefined;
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

export const MALFORMED = 'it has a malformed address or an unknown word: correct or remove it';

/** A command for a unit. As in keepalived, a failure to add a route is only logged. */
export function ipLine(kind: Kind | 'address', verb: string, words: readonly string[]): string {
  const isSix = words.some((word) => word.includes(':') && isAddress(word));
  return `-${unitLine(['ip', ...(isSix ? ['-6'] : []), kind, verb, ...words])}`;
}

/** keepalived puts its routes before those of the host. */
export function addLine(kind: Kind, entry: Statement, words: readonly string[]): string {
  const verb = ['add', 'append'].find((word) => entry.values.includes(word)) ?? 'prepend';
  return ipLine(kind, kind === 'rule' ? 'add' : verb, words);
}

/** @param used how many groups have each route so far. Groups may share a node, where their routes must differ. */
export function readRouting(context: Context, addresses: readonly Address[], used: Map<string, number>): Routing {
  const { bundle, group, draft, note } = context;
  const ofPart = new Map(bundle.parts.map((part) => [part, ipEntriesOf(part, context)]));
  const ofAddress: Routing['ofAddress'] = memoized(() => ({ route: [], rule: [] }));
  /** The report text for each route or rule that is attached to an address. */
  const carried = new Map<string, string | undefined>();
  const [first = new Map<string, IpEntry>(), ...others] = ofPart.values();
  for (const [key, ipEntry] of first)
    if (others.every((routing) => routing.has(key)))
      carried.set(key, attach(ipEntry, addresses, ofAddress, used, context));
  const unit = `keepalived-${group}-routes`;
  const rest = (part: Part) =>
    [...(ofPart.get(part) ?? [])].flatMap(([key, ipEntry]) => (carried.get(key) ? [] : [ipEntry]));
  for (const [key, { entry, kind }] of [...ofPart.values()].flatMap((routing) => [...routing])) {
    const what = carried.get(key);
    if (what !== undefined) note(entry, kind === 'rule' ? 'over' : 'differently', what);
    else
      note(
        entry,
        'differently',
        `\`${kind}:\` cannot express it, so the generated unit ${unit} adds and deletes it with \`ip\`; a failure is only logged, a lost entry is not restored, and the entry remains if the agent dies`,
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
  draft.file(unitPath(unit), byNode(context, text));
  return {
    ofAddress,
    unit: {
      written: { service: unit },
      comment: 'generated; its routes stay on a node that loses its lease',
      old: [],
      at: one.entry.at,
    },
  };
}

function ipEntriesOf(part: Part, { note }: Context): Map<string, IpEntry> {
  const routing = new Map<string, IpEntry>();
  for (const instance of part.instances)
    for (const kind of ['route', 'rule'] as const)
      for (const entry of listed(instance, `virtual_${kind}s`)) {
        const words = ipWords(kind, entry)?.map((word, index, all) =>
          all[index - 1] === 'dev' ? (realInterface(word, instance) ?? word) : word,
        );
        const key = `${kind} ${words?.join(' ')}`;
        if (words === undefined) note(entry, 'not possible', MALFORMED);
        else if (routing.has(key)) note(entry, 'not needed', 'it is already in the group');
        else routing.set(key, { kind, entry, words });
      }
  return routing;
}

/** Attaches a route or rule to an address. @returns the report text, or undefined if no address fits. */
function attach(
  { kind, words }: IpEntry,
  addresses: readonly Address[],
  ofAddress: Routing['ofAddress'],
  used: Map<string, number>,
  { draft }: Context,
): string | undefined {
  const text = words.join(' ');
  const withRoom = addresses.filter((address) => ofAddress(address)[kind].length < MAX_ROUTES_OR_RULES);
  if (kind === 'rule') {
    // Without a selector, `rule:` matches only the address, whereas keepalived's rule matches all packets.
    const whole = words.some((word) => /^(from|to|iif|oif|fwmark)$/.test(word)) ? text : `from all ${text}`;
    const ips = withRoom.map(({ ip }) => ip);
    const read = readRule(whole, ips);
    const address = read.ok ? withRoom.find(({ ip }) => ip === read.source) : undefined;
    if (!read.ok || address === undefined) return undefined;
    const written = ruleText({ from: 'all', ...read.fields });
    ofAddress(address).rule.push(written);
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
  ofAddress(address).route.push(written);
  if (to === 'default' && table === 'main')
    draft.step(
      `keepalived put its default route before the host’s. Holdfast does not start ${address.ip} if a default route with the same metric exists: give the host’s route a higher metric, such as 2000`,
    );
  const second = before === 0 ? '' : '; it has its own metric, because another route has the same destination';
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
    // A host prefix does not reveal the subnet, so assume the usual size.
    const length = prefix < (isSix ? 128 : 32) ? prefix : isSix ? 64 : 24;
    return own.kind() === gateway.kind() && gateway.match(own, length);
  };
  return fitting.find(isNear);
}
