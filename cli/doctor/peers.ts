/** Checks that agents can exchange promises (protocol.md O2, P1), so that groups survive a coordinator outage. */

import { readdirSync, readlinkSync } from 'node:fs';
import { isIP } from 'node:net';
import { endianness } from 'node:os';
import { basename } from 'node:path';
import { StateFile } from '../../node-agent/state/index.ts';
import { canonicalAddress, type SeenProcess, textAt, tolerating } from '../../node-agent/system/index.ts';
import type { LanAddress } from '../machine/lan-address.ts';
import { ownAddresses } from '../machine/own-addresses.ts';
import type { Declared } from './declared.ts';
import { type Finding, findingMaker } from './finding.ts';

export interface PeerFacts {
  readonly node: string;
  readonly stateDir: string;
  readonly listen: LanAddress;
  /** True if this machine has the listen address, or none is configured. */
  readonly addressHere: boolean;
  /** The holder of the port. `taken` names another program and its process id. */
  readonly port: 'agent' | 'free' | { readonly taken: string };
  /** True if the agent's socket responds. */
  readonly agentRuns: boolean;
  /** The agent's peers with their endpoints. Undefined if it has received no peer list. */
  readonly known: ReadonlyMap<string, string> | undefined;
  /** Time since the last contact, by peer. Null: none since the agent started. Undefined for an older agent. */
  readonly heardMs: Readonly<Record<string, number | null>> | undefined;
  /** By peer, the groups for which it exchanges promises with this node. */
  readonly exchanges: ReadonlyMap<string, readonly string[]>;
  /** True if the coordinator knows this node's endpoint. Undefined if it was not queried. */
  readonly isEndpointKnown: boolean | undefined;
}

const { ok, warning, error, unknown } = findingMaker('peers');

/** Agents contact each other about every second, even while the coordinator is up. */
const CONTACT_TIMEOUT_MS = 10_000;
const IMPACT = 'groups on this node stop if the coordinator is down for longer than a lease';

/** Groups that require the uplink or can run on no other node need no promises. */
export function peerFindings(facts: PeerFacts, declared: Declared): Finding[] {
  const { node, agentRuns, known } = facts;
  const groups = declared.groups.filter(({ requiresUplink }) => !requiresUplink);
  const others = [...new Set(groups.flatMap(({ on }) => on))].filter((name) => name !== node);
  if (others.length === 0) return ok('peers', 'no group here needs the promise of another node');
  const found = portFindings(facts);
  if (!agentRuns)
    return [...found, ...unknown('peers', 'the agent is not running, so contact with the other nodes is not known')];
  if (known === undefined) {
    const fix = 'check that the agent reaches the coordinator, which sends the list in its first reply';
    return [...found, ...warning('peers', `the agent has received no peer list: ${IMPACT}`, fix)];
  }
  return [...found, ...others.flatMap((peer) => peerFinding(peer, facts, known))];
}

function portFindings({ listen, addressHere, port, agentRuns, stateDir, isEndpointKnown }: PeerFacts): Finding[] {
  const subject = `UDP port ${listen.port}`;
  const file = `${stateDir}/node.json`;
  const restart = 'systemctl restart holdfast';
  if (!addressHere)
    return error(
      subject,
      `is configured for ${listen.address}, which this machine does not have: ${IMPACT}`,
      `give the machine that address, or correct \`lan\` in ${file}; then: ${restart}`,
    );
  if (typeof port === 'object')
    return error(
      subject,
      `${port.taken} uses it, so the agent cannot listen: ${IMPACT}`,
      `stop that program, or give the agent another port, "lan": {"port": ${listen.port + 1}} in ${file}; then: ${restart}`,
    );
  if (port === 'free')
    return agentRuns
      ? error(
          subject,
          `the agent does not listen there: ${IMPACT}`,
          `journalctl -u holdfast says why; then: ${restart}`,
        )
      : ok(subject, 'is free for the agent');
  if (isEndpointKnown === false)
    return warning(
      subject,
      'the agent listens there, and the coordinator does not know it: no peer asks it for promises',
      'check that the agent reaches the coordinator, and that both are of this version or newer',
    );
  return ok(subject, `the agent listens there, at ${listen.address ?? 'every address'}`);
}

function peerFinding(peer: string, { heardMs, exchanges }: PeerFacts, known: ReadonlyMap<string, string>): Finding[] {
  const groups = exchanges.get(peer) ?? [];
  const where = known.get(peer);
  if (where === undefined)
    return warning(
      peer,
      'has not reported its endpoint, so it gives no promises',
      `on ${peer}: holdfast doctor; its agent has to run, be of this version or newer, and listen`,
    );
  if (heardMs === undefined) return unknown(peer, 'the agent does not report its last contact');
  const agoMs = heardMs[peer] ?? null;
  const contact =
    agoMs === null ? 'no contact since the agent started' : `last contact ${(agoMs / 1_000).toFixed(1)} s ago`;
  if (agoMs !== null && agoMs <= CONTACT_TIMEOUT_MS) return ok(peer, contact);
  if (groups.length === 0) return ok(peer, 'no promises are exchanged with it now');
  return warning(
    peer,
    `${contact}: an outage of the coordinator would stop ${groups.join(', ')}`,
    `allow UDP in both directions between the ports of the two nodes (${peer}: ${where}); if an address is wrong, set \`lan\` in node.json there`,
  );
}

export interface PeerCheckInput extends Omit<PeerFacts, 'addressHere' | 'port' | 'known'> {
  readonly agentPid: number | undefined;
  readonly seen: readonly SeenProcess[];
}

export async function readPeers(question: PeerCheckInput): Promise<PeerFacts> {
  const { stateDir, listen } = question;
  const peers = await new StateFile(stateDir).peers();
  return {
    ...question,
    addressHere: listen.address === undefined || isWildcard(listen.address) || isLocalAddress(listen.address),
    port: portHolder(question),
    known: peers && new Map(peers.list.map(({ node: name, addresses, port }) => [name, endpointText(addresses, port)])),
  };
}

function endpointText(addresses: readonly string[], port: number): string {
  return `${addresses.join(' or ') || 'no address'}, UDP port ${port}`;
}

function isLocalAddress(address: string): boolean {
  return ownAddresses().some((own) => canonical(own) === canonical(address));
}

function portHolder({ listen, agentPid, seen }: PeerCheckInput): PeerFacts['port'] {
  const sockets = [...udpSockets(textAt('/proc/net/udp') ?? ''), ...udpSockets(textAt('/proc/net/udp6') ?? '')];
  const conflicts = sockets.filter((socket) => collides(socket, listen));
  if (conflicts.length === 0) return 'free';
  const inodes = new Set(conflicts.map(({ inode }) => inode));
  if (agentPid !== undefined && socketsOf(agentPid).some((inode) => inodes.has(inode))) return 'agent';
  const holder = seen.find(({ pid }) => socketsOf(pid).some((inode) => inodes.has(inode)));
  return { taken: holder === undefined ? 'another program' : `${basename(holder.argv[0] ?? '?')} (${holder.pid})` };
}

interface UdpSocket {
  readonly address: string;
  readonly port: number;
  readonly inode: string;
}

/** True if this socket would prevent the agent from binding. A wildcard socket takes both address families. */
export function collides(socket: UdpSocket, { address, port }: LanAddress): boolean {
  if (socket.port !== port) return false;
  if (address === undefined || isWildcard(address) || isWildcard(socket.address)) return true;
  return canonical(socket.address) === canonical(address);
}

/** Parses /proc/net/udp or udp6, where addresses are 32-bit words in host byte order. Source: proc_pid_net(5). */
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

/** Normalizes an address for comparison. An IPv4-mapped address becomes IPv4. */
function canonical(address: string): string {
  const plain = canonicalAddress(address);
  const mapped = plain.startsWith('::ffff:') ? plain.slice(7) : plain;
  return isIP(mapped) === 4 ? mapped : plain;
}
