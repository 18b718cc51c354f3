/** The addresses at which other machines reach this one. Hosts are written as in URLs: IPv6 in brackets. */
import { lookup } from 'node:dns/promises';
import { networkInterfaces } from 'node:os';
import { isLinkLocal, textAt } from '../../node-agent/system/index.ts';

export const isLoopback = (host: string): boolean => /^(localhost|127\.[\d.]+|\[::1\])$/.test(host);
export const isWildcard = (host: string): boolean => ['0.0.0.0', '[::]', '*'].includes(host);
export const bare = (host: string): string => host.replace(/^\[|\]$/g, '');

/** Bridges of containers and virtual machines, which other machines rarely reach. */
const PRIVATE_BRIDGE = /^(docker|br-[0-9a-f]{12}|virbr|lxcbr|lxdbr|podman|cni)/;

/**
 * @param listen the host of `--listen`.
 * @returns the hosts at which such a server is reached, the likeliest first: that of the default route, and IPv4 before IPv6. Loopback if there is no other.
 */
export function hostsOf(listen: string, interfaces = networkInterfaces(), routed = defaultInterface()): string[] {
  if (!isWildcard(listen)) return [listen];
  const found = Object.entries(interfaces).flatMap(([name, addresses = []]) =>
    addresses
      .filter(({ internal, address }) => !internal && !isLinkLocal(address))
      .filter(({ family }) => family === 'IPv4' || listen !== '0.0.0.0')
      .map(({ family, address }) => ({
        host: family === 'IPv4' ? address : `[${address}]`,
        rank: (PRIVATE_BRIDGE.test(name) ? 4 : 0) + (family === 'IPv4' ? 0 : 2) + (name === routed ? 0 : 1),
      })),
  );
  return found.length === 0 ? ['127.0.0.1'] : found.toSorted((a, b) => a.rank - b.rank).map(({ host }) => host);
}

export function ownAddresses(): string[] {
  return Object.values(networkInterfaces()).flatMap((all = []) => all.map(({ address }) => address));
}

/** True if the host resolves only to addresses of this machine. */
export async function isThisMachine(host: string): Promise<boolean> {
  const own = ownAddresses();
  const found = await lookup(bare(host), { all: true }).catch(() => []);
  return found.length > 0 && found.every(({ address }) => isLoopback(address) || own.includes(address));
}

function defaultInterface(): string | undefined {
  // Iface Destination Gateway Flags RefCnt Use Metric Mask; the kernel lists the lowest metric first
  return /^(\S+)\t00000000\t(?:\S+\t){5}00000000\t/m.exec(textAt('/proc/net/route') ?? '')?.[1];
}
