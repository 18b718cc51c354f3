/** Checks that the agents can exchange promises on the LAN (protocol.md O2, P1), so that services go on without the coordinator. */

import { readdirSync, readlinkSync } from 'node:fs';
import { isIP, isIPv6, SocketAddress } from 'node:net';
import { endianness, networkInterfaces } from 'node:os';
import { basename } from 'node:path';
import { StateFile } from '../../node-agent/state/index.ts';
import { type SeenProcess, textAt, tolerating } from '../../node-agent/system/index.ts';
import type { Declared } from './declared.ts';
import { type Finding, sayer } from './finding.ts';

/** Where the agent is to listen; no address: every one. */
export interface ListenAt {
  readonly address?: string | undefined;
  readonly port: number;
}

export interface PeerFacts {
  readonly node: string;
  readonly stateDir: string;
  readonly listen: ListenAt;
  /** The machine has the address; also where none is named. */
  readonly addressHere: boolean;
  /** What listens on the port: the agent, nothing, or another program with its process id. */
  readonly port: 'agent' | 'free' | { readonly taken: string };
  /** It answers on its socket. */
  readonly agentRuns: boolean;
  /** The nodes that the agent knows as peers, and where they listen; undefined: it has not been told of any. */
  readonly known: ReadonlyMap<string, string> | undefined;
  /** By peer, how long ago the agent last heard it; null: not since it started. Undefined for an agent that does not report this. */
  readonly heardMs: Readonly<Record<string, number | null>> | undefined;
  /** By node, the groups for which it exchanges promises with this one. */
  readonly exchanges: ReadonlyMap<string, readonly string[]>;
  /** The coordinator knows where this node listens; undefined: it was not asked. */
  readonly told: boolean | undefined;
}

const { ok, warning, error, unknown } = sayer('peers');

/** Agents ask each other about every second, also while the coordinator answers. */
const HEARD_WITHIN_MS = 10_000;
const AT_STAKE = 'what runs here stops when the coordinator is away for longer than a lease';

/** No finding for a machine whose groups run on no other node: they need no promises. */
export function peerFindings(facts: PeerFacts, declared: Declared): Finding[] {
  const { node, agentRuns, known } = facts;
  const groups = declared.groups.filter(({ requiresUplink }) => !requiresUplink);
  const others = [...new Set(groups.flatMap(({ on }) => on))].filter((name) => name !== node);
  if (others.length === 0) return ok('peers', 'no group here needs the promise of another node');
  const found = portFindings(facts);
  if (!agentRuns)
    return [...found, ...unknown('peers', 'the agent does not run, so whether it hears the other nodes is not known')];
  if (known === undefined) {
    const fix = 'the coordinator tells it with its first answer: see that the agent reaches it';
    return [...found, ...warning('peers', `the agent has not been told of any: ${AT_STAKE}`, fix)];
  }
  return [...found, ...others.flatMap((peer) => peerFinding(peer, facts, known))];
}

function portFindings({ listen, addressHere, port, agentRuns, stateDir, told }: PeerFacts): Finding[] {
  const subject = `UDP port ${listen.port}`;
  const file = `${stateDir}/node.json`;
  const restart = 'systemctl restart holdfast';
  if (!addressHere)
    return error(
      subject,
      `is to be listened on at ${listen.address}, which this machine does not have: ${AT_STAKE}`,
      `give the machine that address, or correct \`lan\` in ${file}; then: ${restart}`,
    );
  if (typeof port === 'object')
    return error(
      subject,
      `${port.taken} has it, so the agent cannot listen: ${AT_STAKE}`,
      `end that program, or give the agent another port, "lan": {"port": ${listen.port + 1}} in ${file}; then: ${restart}`,
    );
  if (port === 'free')
    return agentRuns
      ? error(
          subject,
          `the agent does not listen there: ${AT_STAKE}`,
          `journalctl -u holdfast says why; then: ${restart}`,
        )
      : ok(subject, 'is free for the agent');
  if (told === false)
    return warning(
      subject,
      'the agent listens there, and the coordinator does not know it: nobody asks it for promises',
      'see that the agent reaches the coordinator, and that both are of this version or newer',
    );
  return ok(subject, `the agent listens there, at ${listen.address ?? 'every address'}`);
}

function peerFinding(peer: string, { heardMs, exchanges }: PeerFacts, known: ReadonlyMap<string, string>): Finding[] {
  const groups = exchanges.get(peer) ?? [];
  const where = known.get(peer);
  if (where === undefined)
    return warning(
      peer,
      'has told nobody where it listens, so it promises nothing',
      `on ${peer}: holdfast doctor; its agent has to run, be of this version or newer, and listen`,
    );
  if (heardMs === undefined) return unknown(peer, 'the agent does not say when it was last heard');
  const agoMs = heardMs[peer] ?? null;
  const heard =
    agoMs === null ? 'was not heard since the agent started' : `was heard ${(agoMs / 1_000).toFixed(1)} s ago`;
  if (agoMs !== null && agoMs <= HEARD_WITHIN_MS) return ok(peer, heard);
  if (groups.length === 0) return ok(peer, 'nothing is exchanged with it now');
  return warning(
    peer,
    `${heard}: an outage of the coordinator would stop ${groups.join(', ')}`,
    `let UDP through between the two nodes, both ways, to the port of each (${peer}: ${where}); where an address is not the one to use: \`lan\` in node.json there`,
  );
}

export interface PeerQuestion extends Pick<PeerFacts, 'node' | 'stateDir' | 'listen' | 'exchanges' | 'told'> {
  readonly agentPid: number | undefined;
  readonly seen: readonly SeenProcess[];
  /** What the agent reports of its peers; undefined where it does not answer. */
  readonly agentSays: Pick<PeerFacts, 'heardMs'> | undefined;
}

export async function readPeers(question: PeerQuestion): Promise<PeerFacts> {
  const { stateDir, listen, agentSays } = question;
  const peers = await new StateFile(stateDir).peers();
  return {
    ...question,
    addressHere: listen.address === undefined || isWildcard(listen.address) || isHere(listen.address),
    port: portHolder(question),
    agentRuns: agentSays !== undefined,
    known: peers && new Map(peers.list.map(({ node: name, addresses, port }) => [name, placeText(addresses, port)])),
    heardMs: agentSays?.heardMs,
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
  // the process may have ended, or be another user's
  const readable = <T>(read: () => T) => tolerating(['ENOENT', 'EACCES', 'EPERM', 'ESRCH'], read, undefined);
  const links = readable(() => readdirSync(directory))?.map((fd) => readable(() => readlinkSync(`${directory}/${fd}`)));
  return (links ?? []).flatMap((link) => /^socket:\[(\d+)\]$/.exec(link ?? '')?.[1] ?? []);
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
