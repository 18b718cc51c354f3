/**
 * Parses the routes and rules of an address from the syntax of `ip route` and `ip rule` into fields. Unknown keywords
 * are rejected, and no raw text reaches a command line.
 */
import ipaddr from 'ipaddr.js';
import * as z from 'zod';
import { definedFields, hasAll, type Refused, refused } from './kind.ts';

const table = z.union([z.int().min(1).max(0xffff_ffff), z.string()]);
const number = z.int().nonnegative().max(0xffff_ffff);

export const routeDeclaration = z.strictObject({
  /** `default`, or a network as `198.51.100.0/24`. */
  to: z.string(),
  via: z.string().optional(),
  /** Default: the interface of the address. */
  dev: z.string().optional(),
  /** Number or name. Default: `main`. */
  table: table.optional(),
  metric: number.optional(),
  /** The gateway is on the link, although it is in none of the link's subnets. */
  onlink: z.literal(true).optional(),
});
export type Route = z.infer<typeof routeDeclaration>;

export const ruleDeclaration = z.strictObject({
  from: z.string().optional(),
  to: z.string().optional(),
  iif: z.string().optional(),
  oif: z.string().optional(),
  /** As `0x1` or `0x1/0xff`. */
  fwmark: z.string().optional(),
  priority: number.optional(),
  table,
});
export type Rule = z.infer<typeof ruleDeclaration>;

/** `source`: the address that the route or rule belongs to. */
export type Read<Fields> = { readonly ok: true; readonly fields: Fields; readonly source: string } | Refused;

/** Accepted synonyms of keywords. */
const ROUTE_SYNONYMS: Readonly<Record<string, string>> = {
  gw: 'via',
  gateway: 'via',
  interface: 'dev',
  oif: 'dev',
  preference: 'metric',
  source: 'src',
};
const RULE_SYNONYMS: Readonly<Record<string, string>> = {
  lookup: 'table',
  pref: 'priority',
  prio: 'priority',
  preference: 'priority',
  order: 'priority',
  dev: 'iif',
  src: 'from',
  dst: 'to',
};
const OTHER_TYPES = /^(blackhole|unreachable|prohibit|throw|local|broadcast|multicast|nat|anycast)$/;

/** Attributes that `ip` adds to its output. They are ignored on input. */
const ROUTE_OUTPUT_ONLY = /\s(?:proto\s+\S+|scope\s+(?:link|global)|pref\s+medium|linkdown)(?=\s|$)/g;
const RULE_OUTPUT_ONLY = /\sproto(?:col)?\s+\S+(?=\s|$)/g;

/** Parses keyword-value pairs. A value without a keyword is assigned to `bareKey`. */
function pairsOf(
  written: string,
  known: readonly string[],
  synonyms: Readonly<Record<string, string>>,
  bareKey: string,
): { readonly ok: true; readonly pairs: ReadonlyMap<string, string> } | Refused {
  const words = written.trim().split(/\s+/);
  const pairs = new Map<string, string>();
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    const key = known.includes(word) ? word : synonyms[word];
    if (key === undefined && (bareKey === '' || pairs.has(bareKey) || /^[a-z]+$/.test(word.replace(/^default$/, '')))) {
      const list = known.map((one) => `\`${one}\``).join(', ');
      return refused(`“${word}” is not understood here; known are ${list}`);
    }
    const value = key === undefined ? word : words.shift();
    if (value === undefined) return refused(`“${word}” needs a value`);
    if (pairs.has(key ?? bareKey)) return refused(`“${key ?? bareKey}” appears twice in “${written.trim()}”`);
    pairs.set(key ?? bareKey, value);
  }
  return { ok: true, pairs };
}

/** @returns the network in the kernel's spelling, or a single address without its length. */
function networkOf(text: string): { readonly six: boolean; readonly name: string } | Refused {
  const [address = '', length, more] = text.split('/');
  const six = address.includes(':');
  const valid = six ? ipaddr.IPv6.isValid(address) : ipaddr.IPv4.isValidFourPartDecimal(address);
  const full = six ? 128 : 32;
  const bits = length === undefined ? full : Number(length);
  if (!valid || more !== undefined || !/^\d{1,3}$/.test(length ?? '0') || bits > full)
    return refused(`“${text}” is neither \`default\` nor a network such as 198.51.100.0/24`);
  const family = six ? ipaddr.IPv6 : ipaddr.IPv4;
  const network = family.networkAddressFromCIDR(`${address}/${bits}`).toString();
  const whole = bits === full ? network : `${network}/${bits}`;
  if (network !== ipaddr.parse(address).toString()) return refused(`${text} is an address in the network ${whole}`);
  return { six, name: bits === 0 ? 'default' : whole };
}

function addressOf(text: string): { readonly six: boolean; readonly name: string } | Refused {
  const found = networkOf(text);
  return 'ok' in found || !/^default$|\//.test(found.name) ? found : refused(`“${text}” is a network, not an address`);
}

/** A table by number, or by its name on the node. */
function tableOf(text: string): number | string | Refused {
  if (/^(local|255|0|unspec|all)$/.test(text)) return refused(`the table ${text} is reserved for the kernel`);
  if (/^\d+$/.test(text))
    return Number(text) <= 0xffff_ffff ? Number(text) : refused(`there is no table ${text}: the last is 4294967295`);
  return /^[A-Za-z_][A-Za-z0-9_.-]*$/.test(text) ? text : refused(`“${text}” cannot be the name of a table`);
}

function numberOf(what: string, text: string): number | Refused {
  return /^\d{1,10}$/.test(text) && Number(text) <= 0xffff_ffff
    ? Number(text)
    : refused(`“${text}” is not a ${what}: a whole number from 0 to 4294967295`);
}

/** The longest interface name in a rule. Routes also accept longer alternative names. */
const MAX_NAME_IN_RULE = 15;
const isInterface = (name: string) => /^[A-Za-z0-9_][A-Za-z0-9_.@-]*$/.test(name) && name.length < 128;

/** @param families the address families in use, true for IPv6. An empty set matches both. */
const fits = (ip: string, families: ReadonlySet<boolean>) => families.size === 0 || families.has(ip.includes(':'));

const isRefused = <Value>(value: Value | Refused): value is Refused =>
  typeof value === 'object' && value !== null && 'ok' in value;

/**
 * Parses `default via 192.0.2.1 table 100`.
 * @param ips the addresses of the resource. The route belongs to its `src`, or else to the first of its family.
 */
export function readRoute(written: string, ips: readonly string[]): Read<Route> {
  const bare = written.trim().replace(/^(ip +(-[46] +)?)?route +(add +)?/, '');
  if (bare !== written.trim()) return refused(`write the route alone, without the command`, bare);
  const [type = ''] = bare.split(/\s/);
  if (OTHER_TYPES.test(type))
    return refused(`a route of the type ${type} needs no address; configure it statically on the host`);
  if (/(^|\s)(nexthop|or)\s/.test(bare)) return refused('a route has one gateway here; make a list of several routes');
  const plain = bare.replaceAll(ROUTE_OUTPUT_ONLY, '').replace(/(\svia\s+fe80:\S*)%(\S+)/i, '$1 dev $2');
  const withoutOnlink = plain.replace(/\sonlink(?=\s|$)/, '');
  const read = pairsOf(withoutOnlink, ['to', 'via', 'dev', 'src', 'table', 'metric'], ROUTE_SYNONYMS, 'to');
  if (!read.ok) return read;
  const { to, via, dev, src, table: inTable, metric } = Object.fromEntries(read.pairs);
  if (to === undefined) return refused(`“${bare}” has no destination: begin with \`default\` or a network`);
  if (withoutOnlink !== plain && via === undefined) return refused('`onlink` needs a gateway: name one with `via`');
  const gateway = via === undefined ? undefined : addressOf(via);
  if (isRefused(gateway)) return gateway;
  const target = to === 'default' ? undefined : networkOf(to);
  if (isRefused(target)) return target;
  const from = src === undefined ? undefined : addressOf(src);
  if (isRefused(from)) return from;
  const families = new Set([gateway, target, from].flatMap((one) => (one === undefined ? [] : [one.six])));
  if (families.size > 1) return refused(`“${bare}” mixes IPv4 and IPv6`);
  const source = ips.find((ip) => (from === undefined ? fits(ip, families) : ip === from.name));
  if (source === undefined)
    return refused(
      from === undefined
        ? `this resource has no ${families.has(true) ? 'IPv6' : 'IPv4'} address for the route`
        : `its source must be an address of this resource: ${ips.join(', ')}`,
    );
  if (dev !== undefined && !isInterface(dev)) return refused(`“${dev}” is not the name of a network interface`);
  const where = inTable === undefined ? undefined : tableOf(inTable);
  if (isRefused(where)) return where;
  const cost = metric === undefined ? undefined : numberOf('metric', metric);
  if (isRefused(cost)) return cost;
  return {
    ok: true,
    source,
    fields: {
      to: target?.name ?? 'default',
      ...definedFields({ via: gateway?.name, dev, table: where, metric: cost }),
      ...(withoutOnlink === plain ? {} : { onlink: true }),
    },
  };
}

/** Parses `from 192.0.2.10 table 100`. A rule without a selector matches traffic from the address. */
export function readRule(written: string, ips: readonly string[]): Read<Rule> {
  const bare = written.trim().replace(/^(ip +(-[46] +)?)?rule +(add +)?/, '');
  if (bare !== written.trim()) return refused(`write the rule alone, without the command`, bare);
  const plain = bare.replaceAll(RULE_OUTPUT_ONLY, '').replace(/^(\d+):\s+(.*)$/, '$2 priority $1');
  const read = pairsOf(plain, ['from', 'to', 'iif', 'oif', 'fwmark', 'priority', 'table'], RULE_SYNONYMS, '');
  if (!read.ok) return read;
  const { from, to, iif, oif, fwmark, priority, table: inTable } = Object.fromEntries(read.pairs);
  if (inTable === undefined) return refused(`“${bare}” names no table; add one: \`… table 100\``);
  const where = tableOf(inTable);
  if (isRefused(where)) return where;
  const [source, target] = [from, to].map((text) =>
    text === undefined || text === 'all' || text === 'default' ? undefined : networkOf(text),
  );
  if (isRefused(source)) return source;
  if (isRefused(target)) return target;
  const isSome = (network: typeof source) => network !== undefined && network.name !== 'default';
  const families = new Set([source, target].flatMap((one) => (one === undefined ? [] : [one.six])));
  if (families.size > 1) return refused(`“${bare}” mixes IPv4 and IPv6`);
  const own = ips.find((ip) => ip === source?.name) ?? ips.find((ip) => fits(ip, families));
  if (own === undefined)
    return refused(`this resource has no ${families.has(true) ? 'IPv6' : 'IPv4'} address for the rule`);
  for (const name of [iif, oif]) {
    if (name === undefined) continue;
    if (!isInterface(name)) return refused(`“${name}” is not the name of a network interface`);
    if (name.length > MAX_NAME_IN_RULE)
      return refused(`“${name}” is too long for a rule, which takes names of up to ${MAX_NAME_IN_RULE} characters`);
  }
  if (fwmark !== undefined && !/^(0x[0-9a-f]{1,8}|\d{1,10})(\/(0x[0-9a-f]{1,8}|\d{1,10}))?$/i.test(fwmark))
    return refused(`“${fwmark}” is not a packet mark, such as 0x1 or 0x1/0xff`);
  const order = priority === undefined ? undefined : numberOf('priority', priority);
  if (isRefused(order)) return order;
  const hasCondition = [from, to, iif, oif, fwmark].some((one) => one !== undefined);
  return {
    ok: true,
    source: own,
    fields: {
      ...(hasCondition ? (isSome(source) ? { from: source?.name } : {}) : { from: own }),
      ...(isSome(target) ? { to: target?.name } : {}),
      ...definedFields({ iif, oif, fwmark, priority: order }),
      table: where,
    },
  };
}

/**
 * Must be called before applying a route from the network, whose strings reach command lines.
 * @param ip the address that the route belongs to.
 * @returns why no valid document can have declared the route.
 */
export function routeDanger(route: Route, ip: string): string | undefined {
  return dangerOf(route, readRoute(routeText(route), [ip]));
}

/** Like `routeDanger`, for a rule. */
export function ruleDanger(rule: Rule, ip: string): string | undefined {
  return dangerOf(rule, readRule(ruleText({ from: 'all', ...rule }), [ip]));
}

function dangerOf<Fields extends Route | Rule>(declared: Fields, read: Read<Fields>): string | undefined {
  if (!read.ok) return read.detail;
  const isSame = hasAll(declared, read.fields) && hasAll(read.fields, declared);
  return isSame ? undefined : `${JSON.stringify(declared)} cannot come from a valid document`;
}

/** As `ip route` writes it. */
export function routeText({ to, ...rest }: Route): string {
  return [to, ...Object.entries(rest).map(([key, value]) => (value === true ? key : `${key} ${value}`))].join(' ');
}

/** As `ip rule` writes it. */
export function ruleText(rule: Rule): string {
  return Object.entries(rule)
    .map(([key, value]) => `${key} ${value}`)
    .join(' ');
}
