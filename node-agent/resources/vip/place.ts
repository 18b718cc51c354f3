import ipaddr from 'ipaddr.js';
import {
  fullLength,
  type InterfaceAddress,
  LEASE_METRIC,
  linkNamed,
  type NetworkInterface,
  networkOf,
} from '../../system/index.ts';
import type { Severity } from '../resource.ts';

/** A declared virtual address, validated and in the kernel's notation. */
export interface VipAddress {
  readonly address: string;
  readonly prefixLength: number;
}

/** Where an address goes, and with which prefix length. */
export interface Place {
  readonly interface: string;
  readonly prefixLength: number;
  /** True if conflict probes and announcements can reach other hosts on the segment. */
  readonly neighbours: boolean;
  /** The subnet whose route is added and removed with the address, because a /32 creates none. */
  readonly subnet?: string;
}

export interface NoPlace {
  readonly problem: string;
  readonly severity: Severity;
  /** The interface that would get the address if its link were up. */
  readonly down?: string;
}

/** @returns the address, or why it cannot be a virtual address. */
export function parseVipAddress(text: string): VipAddress | { readonly problem: string } {
  const refuse = (why: string) => ({ problem: `vip ${JSON.stringify(text)}: ${why}` });
  const match = /^([0-9a-fA-F.:]+)\/(\d{1,3})$/.exec(text);
  if (match?.[1] === undefined) return refuse('not an address with a prefix length, such as 192.0.2.10/24');
  const prefixLength = Number(match[2]);
  const six = match[1].includes(':');
  if (six ? !ipaddr.IPv6.isValid(match[1]) : !ipaddr.IPv4.isValidFourPartDecimal(match[1]))
    return refuse(`${match[1]} is not an IP address`);
  if (prefixLength < 1 || prefixLength > (six ? 128 : 32))
    return refuse(`a prefix length of ${prefixLength} does not exist`);
  const address = ipaddr.parse(match[1]);
  const range = address.range();
  const moveable = ['unicast', 'private', 'uniqueLocal', 'carrierGradeNat', 'reserved', 'linkLocal', 'benchmarking'];
  // Documentation addresses count as reserved; 6to4, Teredo and mapped IPv4 would smuggle another address in.
  if (!moveable.includes(range)) return refuse(`${match[1]} is a ${range} address`);
  if (six && match[1].includes('.')) return refuse('write an IPv6 address without an IPv4 part');
  return { address: address.toString(), prefixLength };
}

function contains(network: string, prefixLength: number, address: string): boolean {
  const a = ipaddr.parse(address);
  const n = ipaddr.parse(network);
  return a.kind() === n.kind() && a.match(n, prefixLength);
}

/** True if `other` is in the declared subnet of the virtual address. */
export const isInSubnet = (vip: VipAddress, other: string): boolean => contains(vip.address, vip.prefixLength, other);

/** An interface that currently has the address. */
export interface Holder {
  readonly interface: string;
  readonly up: boolean;
  readonly neighbours: boolean;
  readonly entry: InterfaceAddress;
}

/**
 * @param wanted the interface that is declared, if one is.
 * @returns the interfaces that carry the address now. A loopback one counts only where it is wanted: LVS real servers keep the address there, where
 * it is harmless.
 */
export function holdersOf(
  interfaces: readonly NetworkInterface[],
  address: string,
  wanted: string | undefined,
): Holder[] {
  return interfaces
    .filter((link) => !link.loopback || link.name === wanted)
    .flatMap((link) =>
      link.addresses
        .filter((entry) => entry.address === address)
        .map((entry) => ({ interface: link.name, up: link.up, neighbours: link.neighbours, entry })),
    );
}

/** True if the address belongs to a lease. One from DHCP, a router or an administrator is the host's own. */
export const isLeased = ({ entry }: Pick<Holder, 'entry'>): boolean => entry.finite && entry.marked === true;

/** Describes an address that is present without a lease. */
export function ownText({ interface: name, entry: { address, finite } }: Holder): string {
  if (finite) return `${address} is on ${name} without a lease: it is this node's own address, from DHCP or a router`;
  return `${address} is configured on ${name} permanently: it is this node's own address, or was added by hand or by a program such as keepalived`;
}

export function ownReason(own: Holder): string {
  const { address, prefixLength, finite } = own.entry;
  if (finite) return `${ownText(own)}; name another one in the document`;
  return `${ownText(own)}; if it is its own, name another one in the document; if not, end that program, and give it to the group: ${markCommand(own.interface, address, prefixLength)}`;
}

export const duplicateText = ({ interface: name, entry }: Holder): string =>
  `${entry.address}/${entry.prefixLength} was added on ${name} permanently, beside the leased address`;

/** The command that gives an address to the group in place. The document must be applied within its lifetime. */
export function markCommand(name: string, address: string, prefixLength: number): string {
  return `ip address change ${address}/${prefixLength} dev ${name} metric ${LEASE_METRIC} valid_lft 3600 preferred_lft 3600`;
}

export const linkDownReason = (name: string): string => `the link of ${name} is down`;

export const linkDown = (name: string): NoPlace => ({ severity: 'soft', problem: linkDownReason(name), down: name });

/** Rejects a place whose link has gone down since the address was added. */
export function requireLink(place: Place | NoPlace, interfaces: readonly NetworkInterface[]): Place | NoPlace {
  if ('problem' in place) return place;
  const isDown = interfaces.some(({ name, up }) => name === place.interface && !up);
  return isDown ? linkDown(place.interface) : place;
}

export const misplacedText = (address: string, found: string, expected = 'no interface'): string =>
  `${address} is on ${found}, where Holdfast did not put it (it belongs on ${expected})`;

export function misplacedReason(address: string, found: string, expected: string | undefined): string {
  return `${misplacedText(address, found, expected)}; remove it: ip address delete ${address} dev ${found}`;
}

/** True if an IPv6 address needs a shorter prefix, so that it provides the route to its subnet. */
export function mustProvideRoute(vip: VipAddress, now: { readonly prefixLength: number }, wanted: Place): boolean {
  return vip.address.includes(':') && wanted.prefixLength < now.prefixLength;
}

/** @returns why the address needs the wanted prefix length; undefined if it can stay as it is. */
export function prefixMismatch(
  vip: VipAddress,
  { interface: name, entry }: Pick<Holder, 'interface' | 'entry'>,
  wanted: Place,
  isSource: boolean,
): string | undefined {
  const because = (who: string) =>
    `${vip.address}/${entry.prefixLength}, in whose place ${who} needs ${vip.address}/${wanted.prefixLength}`;
  if (mustProvideRoute(vip, entry, wanted))
    return because(`${name}, where the host has no other address of the subnet any more,`);
  if (entry.family === 6) return undefined;
  if (isSource) return because('heartbeat:IPsrcaddr');
  return entry.secondary === true
    ? undefined
    : because(`${name}, where later addresses of the subnet would go with it,`);
}

/** Finds the interface that had this name: by index, which survives a rename, or else by name. */
export function sameLink(
  links: readonly NetworkInterface[],
  name: string | undefined,
  before: NetworkInterface | undefined,
): NetworkInterface | undefined {
  const known = before?.name === name ? before?.index : undefined;
  const same = known === undefined ? undefined : links.find(({ index }) => index === known);
  return same ?? links.find((link) => link.name === name);
}

/**
 * Finds the leased address together with an unleased duplicate.
 * @param expected the interface of the leased address; undefined: any.
 */
export function duplicateOf(
  holders: readonly Holder[],
  expected: string | undefined,
): { readonly leased: Holder; readonly own: Holder } | undefined {
  const leased = holders.find(
    (holder) => isLeased(holder) && (expected === undefined || holder.interface === expected),
  );
  const own = holders.find((holder) => !isLeased(holder));
  return leased === undefined || own === undefined ? undefined : { leased, own };
}

/**
 * True if deleting the address removes no route and no other address. The subnet's route is removed with its primary
 * address (IPv4), or with the last address of the prefix.
 * @param beside all addresses of the interface.
 */
export function isDispensable(entry: InterfaceAddress, beside: readonly InterfaceAddress[]): boolean {
  if (entry.prefixLength === fullLength(entry.address)) return true;
  if (entry.family === 4) return entry.secondary === true;
  return beside.some(
    ({ address, prefixLength }) =>
      address !== entry.address &&
      prefixLength === entry.prefixLength &&
      contains(entry.address, entry.prefixLength, address),
  );
}

/**
 * Describes a duplicate on this host. It does not affect the service, but would outlive the lease. A permanent
 * duplicate can be removed (`surplus`) if no route and no other address depends on it.
 */
export function duplicateFound(
  own: Holder,
  others: readonly InterfaceAddress[],
  mayRemove: boolean,
): { readonly note: string; readonly surplus?: string } {
  const { interface: name, entry } = own;
  if (entry.finite) return { note: `${ownReason(own)}; it is left when the lease ends` };
  const address = `${entry.address}/${entry.prefixLength}`;
  const what = duplicateText(own);
  if (mayRemove && isDispensable(entry, others)) return { note: what, surplus: what };
  const why = 'the route of the subnet, or other addresses, may go with it, so it is left';
  return { note: `${what}; ${why}: when they are not needed, ip address delete ${address} dev ${name}` };
}

/**
 * Chooses an interface that is up, by name or by subnet. An IPv4 address becomes a /32, because deleting a subnet's
 * primary address deletes the host's own too; it gets a route if the host has no address in the subnet. An IPv6 address
 * becomes a /128 only if the host has another: the kernel keeps the route while any address remains.
 * @param isSource heartbeat:IPsrcaddr makes this the host's source address. It takes every non-secondary address for
 * the host's own and would fail to stop, so the address becomes a secondary in the host's subnet.
 */
export function choosePlace(
  interfaces: readonly NetworkInterface[],
  vip: VipAddress,
  wanted: string | undefined,
  isSource = false,
): Place | NoPlace {
  const full = fullLength(vip.address);
  const others = (link: NetworkInterface) => link.addresses.filter((entry) => entry.address !== vip.address);
  // Match by the interface's own prefixes first, and by the declared prefix only as a fallback.
  const covers = (link: NetworkInterface) =>
    others(link).some((entry) => entry.prefixLength < full && contains(entry.address, entry.prefixLength, vip.address));
  const inside = (link: NetworkInterface) =>
    others(link).some((entry) => contains(vip.address, vip.prefixLength, entry.address));
  const place = (link: NetworkInterface): Place => {
    // ignore other virtual addresses: they may move away first
    const own = { ...link, addresses: link.addresses.filter((entry) => entry.marked !== true) };
    const single = { interface: link.name, prefixLength: full, neighbours: link.neighbours };
    const first = own.addresses.find(
      (entry) =>
        entry.secondary !== true &&
        entry.prefixLength < full &&
        contains(entry.address, entry.prefixLength, vip.address),
    );
    if (isSource && full === 32 && first !== undefined) return { ...single, prefixLength: first.prefixLength };
    if (link.loopback || vip.prefixLength === full || covers(own) || inside(own)) return single;
    return full === 32
      ? { ...single, subnet: networkOf(vip.address, vip.prefixLength) }
      : { ...single, prefixLength: vip.prefixLength };
  };

  if (wanted !== undefined) {
    const link = linkNamed(interfaces, wanted);
    if (link === undefined)
      return {
        severity: 'soft',
        problem: `there is no interface ${wanted} for ${vip.address}; seen: ${namesOf(interfaces)}`,
      };
    return link.up ? place(link) : linkDown(link.name);
  }
  const usable = interfaces.filter((link) => link.up && !link.loopback);
  let candidates = usable.filter(covers);
  if (candidates.length === 0) candidates = usable.filter(inside);
  const [only, second] = candidates;
  if (only === undefined) {
    const down = interfaces.find((link) => !link.up && !link.loopback && (covers(link) || inside(link)));
    if (down !== undefined) return linkDown(down.name);
    const problem = `no interface that is up has an address in the subnet of ${vip.address}/${vip.prefixLength}; seen: ${describe(interfaces)}`;
    return { severity: 'soft', problem };
  }
  if (second !== undefined) {
    const names = candidates.map((link) => link.name).join(' and ');
    return {
      severity: 'hard',
      problem: `${names} are both in the subnet of ${vip.address}/${vip.prefixLength}; name one with interface:`,
    };
  }
  return place(only);
}

/**
 * Where the address is already, unless it has to be elsewhere.
 * @param chosen by `choosePlace`.
 * @param holders of the address; `ours`: those that belong to the lease.
 * @param known the interface where this agent last put it.
 */
export function presentPlace(
  chosen: Place | NoPlace,
  holders: { readonly all: readonly Holder[]; readonly ours: readonly Holder[] },
  interfaces: readonly NetworkInterface[],
  wanted: string | undefined,
  known: string | undefined,
): Place | NoPlace {
  const leased = duplicateOf(holders.all, wanted ?? known)?.leased;
  const [only, second] = leased === undefined ? holders.ours : [leased];
  if (only === undefined || second !== undefined) return chosen;
  const present = { interface: only.interface, prefixLength: only.entry.prefixLength, neighbours: only.neighbours };
  if ('problem' in chosen) return wanted === undefined ? present : chosen;
  // the host may have made the interface a port of a bridge, which has its addresses now
  const master = interfaces.find(({ name }) => name === only.interface)?.master;
  if (wanted === undefined && master === chosen.interface) return present;
  return chosen.interface === only.interface && chosen.prefixLength !== only.entry.prefixLength ? present : chosen;
}

const NONE = 'no interface but loopback';

/** Omits the addresses, so that similar nodes report the same text. */
const namesOf = (interfaces: readonly NetworkInterface[]): string =>
  interfaces.flatMap(({ name, loopback }) => (loopback ? [] : [name])).join(', ') || NONE;

function describe(interfaces: readonly NetworkInterface[]): string {
  const seen = interfaces
    .filter((link) => !link.loopback)
    .map((link) => {
      const list = link.addresses.map((entry) => `${entry.address}/${entry.prefixLength}`).join(', ');
      return `${link.name} (${link.up ? '' : 'down, '}${list || 'no address'})`;
    });
  return seen.join('; ') || NONE;
}
