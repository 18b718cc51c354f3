/**
 * Whether an interface leads out of this machine. The kernel gives a bridge a carrier as soon as one of its ports has one, which may belong to a
 * guest on this host; and a bond without link monitoring (`miimon 0`) always.
 */

/** An interface as `ip -d -j address` describes it. */
export interface Link {
  readonly name: string;
  /** Administratively up and with a carrier, according to the kernel. */
  readonly up: boolean;
  /** `bridge`, `vlan`, `veth` and so on; a real device has none. */
  readonly kind?: string | undefined;
  /** The bridge or bond that it is a port of. */
  readonly master?: string | undefined;
  /** The parent of a VLAN or the peer of a veth, if it is in this network namespace. */
  readonly below?: string | undefined;
}

/** Interfaces on top of another one, whose link they use. */
const ON_ANOTHER = new Set(['vlan', 'macvlan', 'macvtap', 'ipvlan', 'ipvtap', 'macsec']);
/** Interfaces to guests, and those without a link. */
const INWARD = new Set(['tun', 'dummy', 'ifb', 'nlmon']);
/** The uplink of a container is a veth, as the guests of a host are, but it is named like a real device. */
const NAMED_AS_DEVICE = /^(eth|en|host)[a-z]*\d/;

/** Xen's guest interfaces have no kind. */
const XEN_GUEST = /^vif\d+\.\d+/;

function leadsOut({ name, kind, below }: Link): boolean {
  if (kind === 'veth') return below === undefined && NAMED_AS_DEVICE.test(name);
  return kind === undefined ? !XEN_GUEST.test(name) : !INWARD.has(kind);
}

/** @returns the names of the interfaces that are up. A bridge without an uplink is up when the kernel says so. */
export function linksUp(links: readonly Link[]): ReadonlySet<string> {
  const named = new Map(links.map((link) => [link.name, link]));
  const isUp = (link: Link, seen: readonly string[]): boolean => {
    if (!link.up || seen.includes(link.name)) return link.up;
    const path = [...seen, link.name];
    if (link.kind === 'bridge' || link.kind === 'bond' || link.kind === 'team') {
      const uplinks = links.filter((port) => port.master === link.name && leadsOut(port));
      return uplinks.length === 0 || uplinks.some((port) => isUp(port, path));
    }
    const below = ON_ANOTHER.has(link.kind ?? '') ? named.get(link.below ?? '') : undefined;
    return below === undefined || isUp(below, path);
  };
  return new Set(links.filter((link) => isUp(link, [])).map(({ name }) => name));
}
