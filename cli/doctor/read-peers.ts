/** Reads the facts for the checks of the LAN between nodes: sockets of the kernel, and the agent's files. */
import { readdirSync, readlinkSync } from 'node:fs';
import { isIP, isIPv6, SocketAddress } from 'node:net';
import { endianness, networkInterfaces } from 'node:os';
import { basename } from 'node:path';
import { StateFile } from '../../node-agent/state/index.ts';
import { errnoOf, type SeenProcess, textAt } from '../../node-agent/system/index.ts';
import type { ListenAt, PeerFacts } from './peers.ts';

export interface PeerQuestion {
  readonly node: string;
  readonly stateDir: string;
  readonly listen: ListenAt;
  readonly agentPid: number | undefined;
  readonly seen: readonly SeenProcess[];
  /** What the agent reports of its peers; undefined where it does not answer. */
  readonly agentSays: Pick<PeerFacts, 'heardMs'> | undefined;
  readonly exchanges: PeerFacts['exchanges'];
  readonly told: PeerFacts['told'];
}

export async function readPeers(question: PeerQuestion): Promise<PeerFacts> {
  const { node, stateDir, listen, agentSays, exchanges, told } = question;
  const peers = await new StateFile(stateDir).peers();
  return {
    node,
    stateDir,
    listen,
    addressHere: listen.address === undefined || isWildcard(listen.address) || isHere(listen.address),
    port: portHolder(question),
    agentRuns: agentSays !== undefined,
    known: peers && new Map(peers.list.map(({ node: name, addresses, port }) => [name, placeText(addresses, port)])),
    heardMs: agentSays?.heardMs,
    exchanges,
    told,
  };
}

function placeText(addresses: readonly string[], port: number): string {
  return `${addresses.join(' or ') || 'no address'}, UDP port ${port}`;
}

function isHere(address: string): boolean {
  const own = Object.values(networkInterfaces()).flatMap((all) => all ?? []);
  return own.some((one) => canonical(one.address) === canonical(address));
}

function portHolder({ listen, agentPid, seen }: PeerQuestion): PeerFacts['port'] {
  const sockets = [...udpSockets(textAt('/proc/net/udp') ?? ''), ...udpSockets(textAt('/proc/net/udp6') ?? '')];
  const inTheWay = sockets.filter((socket) => collides(socket, listen));
  if (inTheWay.length === 0) return 'free';
  const inodes = new Set(inTheWay.map(({ inode }) => inode));
  if (agentPid !== undefined && socketsOf(agentPid).some((inode) => inodes.has(inode))) return 'agent';
  const holder = seen.find(({ pid }) => socketsOf(pid).some((inode) => inodes.has(inode)));
  return { taken: holder === undefined ? 'another program' : `${basename(holder.argv[0] ?? '?')} (${holder.pid})` };
}

interface UdpSocket {
  readonly address: string;
  readonly port: number;
  readonly inode: string;
}

/** Whether this socket would keep the agent from opening its own. A socket without an address takes both families. */
export function collides(socket: UdpSocket, { address, port }: ListenAt): boolean {
  if (socket.port !== port) return false;
  if (address === undefined || isWildcard(address) || isWildcard(socket.address)) return true;
  return canonical(socket.address) === canonical(address);
}

/** `/proc/net/udp`, `/proc/net/udp6`: addresses are 32-bit words in the byte order of the machine. Source: proc_pid_net(5). */
export function udpSockets(text: string): UdpSocket[] {
  return text.split('\n').flatMap((line) => {
    const fields = line.trim().split(/\s+/);
    const [, address, port] = /^([0-9A-F]{8}|[0-9A-F]{32}):([0-9A-F]{4})$/.exec(fields[1] ?? '') ?? [];
    const inode = fields[9];
    if (address === undefined || port === undefined || inode === undefined) return [];
    return [{ address: addressOf(address), port: Number.parseInt(port, 16), inode }];
  });
}

function addressOf(hex: string): string {
  const bytes = Buffer.from(hex, 'hex');
  if (endianness() === 'LE') bytes.swap32();
  if (bytes.length === 4) return bytes.join('.');
  const groups = Array.from({ length: 8 }, (_, index) => bytes.readUInt16BE(2 * index).toString(16));
  return canonical(groups.join(':'));
}

function socketsOf(pid: number): string[] {
  const directory = `/proc/${pid}/fd`;
  const links = readable(() => readdirSync(directory))?.map((fd) => readable(() => readlinkSync(`${directory}/${fd}`)));
  return (links ?? []).flatMap((link) => /^socket:\[(\d+)\]$/.exec(link ?? '')?.[1] ?? []);
}

/** @returns undefined for what has ended meanwhile, or is another user's. */
function readable<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (['ENOENT', 'EACCES', 'EPERM', 'ESRCH'].includes(errnoOf(error) ?? '')) return undefined;
    throw error;
  }
}

function isWildcard(address: string): boolean {
  return address === '0.0.0.0' || canonical(address) === '::';
}

/** @returns the one spelling by which addresses are compared; an IPv4 address in IPv6 form becomes IPv4. */
function canonical(address: string): string {
  const plain = isIPv6(address) ? new SocketAddress({ address, family: 'ipv6' }).address : address;
  const mapped = plain.startsWith('::ffff:') ? plain.slice(7) : plain;
  return isIP(mapped) === 4 ? mapped : plain;
}
