/** Typical host network setups: how each gets its addresses and routes, and the resources that interact with them. */

import { until } from '../tools/until.ts';
import type { Host } from './host.ts';
import type { Lab } from './lab.ts';
import { lanMac } from './network.ts';

/** Extra packages: a DHCP client, and a server that also sends router advertisements. */
export const kindPackages = ['isc-dhcp-client', 'dnsmasq-base'] as const;

export interface Kind {
  /** The description used in test titles. */
  readonly has: string;
  /** A script run on the host before any resource starts. `$N` is the last part of the host's addresses. */
  readonly setUp: string;
  /** Matches one of the host's addresses when all of them are there. */
  readonly ready?: RegExp;
  /** Subnets of the virtual addresses, with the interface where it must be named. Default: the LAN's. */
  readonly subnets?: readonly { readonly prefix: string; readonly length: number; readonly interface: string }[];
  /** An address of its own that the host gets while it runs its groups. */
  readonly later?: { readonly address: string; readonly interface: string };
  /** Matches the host's own routes that are replaced while its groups run. */
  readonly replaced?: RegExp;
  /** More resources, which follow the addresses of the first group. */
  readonly behind?: (addresses: readonly string[]) => readonly string[];
}

const lanSubnets = [
  { prefix: '192.0.2.', length: 24, interface: undefined },
  { prefix: '2001:db8:10::', length: 64, interface: undefined },
] as const;

/** The client is there; no host has an address in them. */
const foreignSubnets = [
  { prefix: '203.0.113.', length: 24, interface: 'eth0' },
  { prefix: '2001:db8:30::', length: 64, interface: 'eth0' },
] as const;

/** A default route with a source, as network managers write it, and as heartbeat:IPsrcaddr leaves it. */
const DEFAULT = 'ip route add default via 192.0.2.100 dev eth0 src 192.0.2.$N';

export const ROUTES_UNIT = 'routes.service';

export const kinds = {
  fixed: {
    has: 'fixed addresses, and connections that leave with the virtual one',
    setUp: `${DEFAULT}
ip route add default via 2001:db8:10::100 dev eth0`,
    replaced: /ipv4 route (?:default|192\.0\.2\.0\/24) /,
    behind: ([address]) => [
      `{ ocf: { agent: "heartbeat:IPsrcaddr", params: { ipaddress: "${address}", cidr_netmask: "24" } } }`,
    ],
  },
  dhcp: {
    has: 'an address and a default route by DHCP',
    setUp: `ip -4 address flush dev eth0
dhclient -1 -4 eth0`,
    ready: /eth0 +inet 192\.0\.2\.\d+\/24 .*dynamic/,
  },
  slaac: {
    has: 'an address and a default route by SLAAC',
    // an interface that comes up solicits a router at once
    setUp: `ip -6 address flush dev eth0
ip link set eth0 down
echo 1 >/proc/sys/net/ipv6/conf/eth0/accept_ra
ip link set eth0 up
${DEFAULT}`,
    ready: /eth0 +inet6 2001:db8:10:\S+\/64 .*dynamic/,
  },
  networks: {
    has: 'three networks, routes through each, a second address and rules, and a unit that routes by the virtual address',
    setUp: `ip address add 192.0.2.1$N/24 dev eth0
${DEFAULT}
ip route add 10.50.0.0/16 via 198.51.100.1 dev eth1
ip link add eth2 type veth peer name far2
ip link set far2 up
ip link set eth2 up
ip address add 172.16.5.1/24 dev eth2
ip route add 10.60.0.0/16 via 172.16.5.2 dev eth2 metric 50
ip route add 192.0.2.0/24 dev eth0 src 192.0.2.$N table 100
ip route add default via 192.0.2.100 dev eth0 src 192.0.2.$N table 100
ip rule add from 192.0.2.$N table 100 priority 1000
ip -6 route add 2001:db8:50::/48 via 2001:db8:20::1 dev eth1
ip -6 route add default via 2001:db8:10::100 dev eth0 table 100
ip -6 rule add from 2001:db8:10::$N table 100 priority 1000`,
    behind: () => ['{ service: routes }'],
  },
  bridge: {
    has: 'its addresses on a bridge that the cable is a port of',
    setUp: `ip link add br0 type bridge forward_delay 0
ip address flush dev eth0
ip link set eth0 master br0
ip link set br0 up
ip address add 192.0.2.$N/24 brd + dev br0
ip address add 2001:db8:10::$N/64 dev br0 nodad
ip route add default via 192.0.2.100 dev br0
ip route add default via 2001:db8:10::100 dev br0`,
  },
  outside: {
    has: 'no address in the subnet of the virtual ones',
    setUp: DEFAULT,
    subnets: foreignSubnets,
    // a virtual address must not become the subnet's primary, whose removal also removes the secondaries
    later: { address: '203.0.113.50/24', interface: 'eth0' },
  },
  bare: {
    has: 'no IPv4 address on the interface of the virtual ones, and routes through it',
    setUp: `ip -4 address flush dev eth0
ip route add 10.80.0.0/16 via 203.0.113.100 dev eth0 onlink
ip route add default via 203.0.113.100 dev eth0 onlink table 100
ip rule add from 203.0.113.0/24 table 100 priority 1000`,
    subnets: foreignSubnets,
  },
} as const satisfies Readonly<Record<string, Kind>>;

export type KindName = keyof typeof kinds;

export const kindNames = Object.keys(kinds) as KindName[];

export const kindOf = (name: KindName): Kind => kinds[name];

/** The virtual addresses of a host's first and second group: IPv4 and IPv6 each. */
export function virtualAddresses(name: KindName, group: 'one' | 'two'): string[] {
  const last = (group === 'one' ? 200 : 220) + kindNames.indexOf(name);
  return (kindOf(name).subnets ?? lanSubnets).map(({ prefix }) => `${prefix}${last}`);
}

/** A unit that sets routes whose source is the virtual address of its group. */
export function routesUnit(): string {
  const [four, six] = virtualAddresses('networks', 'one');
  return `[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/sbin/ip route replace 10.77.0.0/16 via 192.0.2.100 src ${four}
ExecStart=/sbin/ip route replace 10.78.0.0/16 via 192.0.2.100 src ${four} table 100
ExecStart=/sbin/ip -6 route replace 2001:db8:77::/48 via 2001:db8:10::100 src ${six}
ExecStop=-/sbin/ip route del 10.77.0.0/16
ExecStop=-/sbin/ip route del 10.78.0.0/16 table 100
ExecStop=-/sbin/ip -6 route del 2001:db8:77::/48
`;
}

/** The document lines of a group's addresses and of the resources that follow them. */
export function resourcesOf(name: KindName, group: 'one' | 'two'): string[] {
  const addresses = virtualAddresses(name, group);
  const subnets = kindOf(name).subnets ?? lanSubnets;
  const vips = subnets.map(({ length, interface: link }, index) => {
    const on = link === undefined ? '' : `, interface: ${link}`;
    return `{ vip: { address: "${addresses[index]}/${length}"${on} } }`;
  });
  return [...vips, ...(group === 'one' ? (kindOf(name).behind?.(addresses) ?? []) : [])];
}

/**
 * Makes the client serve DHCP and router advertisements. Only one host listens; the others are static, as servers are.
 */
export async function serveAddresses(lab: Lab, dhcp: Host): Promise<void> {
  for (const host of [lab.client, ...lab.hosts.values()])
    await host.mustExec(['sh', '-c', 'for i in default eth0; do echo 0 >/proc/sys/net/ipv6/conf/$i/accept_ra; done']);
  // hosts drop a router whose neighbour advertisements lack the router flag
  await lab.client.mustExec(['sh', '-c', 'echo 1 >/proc/sys/net/ipv6/conf/all/forwarding']);
  const options = [
    '--conf-file=/dev/null',
    '--keep-in-foreground',
    '--user=root',
    '--port=0',
    '--interface=eth0',
    '--dhcp-authoritative',
    '--dhcp-leasefile=/run/dnsmasq.leases',
    // two minutes, dnsmasq's minimum, so that the DHCP client renews during a test
    '--dhcp-range=192.0.2.0,static,255.255.255.0,2m',
    `--dhcp-host=${lanMac(dhcp)},${dhcp.address('lan')}`,
    `--dhcp-option=option:router,${lab.client.address('lan')}`,
    '--enable-ra',
    '--dhcp-range=2001:db8:10::,ra-only,64,10m',
  ];
  await lab.client.spawn(['dnsmasq', ...options]);
}

/** Configures a host's network, and waits for all its addresses. */
export async function setUp(host: Host, name: KindName): Promise<void> {
  const { setUp: script, ready = /./ } = kindOf(name);
  await host.mustExec(['sh', '-exc', script], { env: { N: String(host.number) } });
  let shown = '';
  const complete = async () => {
    shown = await host.mustExec(['ip', '-o', 'address', 'show']);
    return ready.test(shown) && !/ tentative\b/.test(shown);
  };
  await until(complete, { deadlineMs: 30_000, everyMs: 100, what: `the addresses of ${name}` });
}
