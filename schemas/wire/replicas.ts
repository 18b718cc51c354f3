/**
 * A node's replica: one DRBD resource of a group, with the states of drbdsetup(8). The worst volume counts.
 * Placement depends on it (worker/decide/leases/replicas.ts).
 */
import * as z from 'zod';
import { MAX_REPLICA_PEERS } from '../limits.ts';
import { nameSchema } from '../names.ts';

/** Any text: newer versions of DRBD have more states, and an unknown one must not make the report invalid. */
const state = z.string().max(24);
const host = z.string().max(64);

const copyPeerSchema = z.object({
  /** By the name that DRBD's configuration has for the machine (`uname -n`). */
  host,
  /** `Connected`, `Connecting`, `StandAlone`, … */
  connection: state,
  /** The peer's role and disk as seen from this node: `Unknown` and `DUnknown` while they are not connected. */
  role: state,
  disk: state,
  /** DRBD reports that the two replicas have diverged. */
  splitBrain: z.boolean().optional(),
  /** KiB that differ, as far as this node knows; only while they are not connected. */
  behindKiB: z.int().nonnegative().optional(),
});
export type ReplicaPeer = z.infer<typeof copyPeerSchema>;

export const drbdReplicaSchema = z.object({
  group: nameSchema,
  /** Id of the resource in its group. */
  resource: nameSchema,
  /** Name of the DRBD resource. */
  name: z.string().max(64),
  /** Name of this machine in DRBD's configuration. */
  host,
  role: state,
  /** `UpToDate`, `Inconsistent`, …; `Unconfigured`: the kernel does not know the resource. */
  disk: state,
  /** Writes wait: for the fence-peer handler, for quorum or for a disk. */
  frozen: z.boolean().optional(),
  /**
   * A Primary that loses a peer writes nothing more before the coordinator knows of it: `fencing resource-and-stonith` in the kernel, and
   * the fence-peer handler is Holdfast's.
   */
  guarded: z.boolean(),
  /** Digests of the parts of the configuration that must be equal on all nodes: one for each of `CONFIG_PARTS`, joined by dots. */
  config: z.string().max(80).optional(),
  /** Data generation while some peer is StandAlone: current, base of the bitmap, two earlier ones, hexadecimal, with colons. */
  generation: z.string().max(100).optional(),
  peers: z.array(copyPeerSchema).max(MAX_REPLICA_PEERS),
  /** Why it is not up and connected, and what to do. */
  problem: z.string().max(400).optional(),
});
export type DrbdReplica = z.infer<typeof drbdReplicaSchema>;

/**
 * The parts of a DRBD resource's configuration that must be equal on all nodes and that DRBD does not compare. `volumes`: the devices. `net`, `disk`
 * and `options`: these sections without the options that are parts of their own.
 */
export const CONFIG_PARTS = [
  'hosts',
  'volumes',
  'protocol',
  'fencing',
  'auto-promote',
  'handlers',
  'net',
  'disk',
  'options',
] as const;
export type ConfigPart = (typeof CONFIG_PARTS)[number];

/** @returns the parts in which two configurations differ; undefined if an agent's version digests other parts. */
export function differingParts(one: string, other: string): readonly ConfigPart[] | undefined {
  const [mine, theirs] = [one.split('.'), other.split('.')];
  if (mine.length !== CONFIG_PARTS.length || theirs.length !== CONFIG_PARTS.length) return undefined;
  return CONFIG_PARTS.filter((_, index) => mine[index] !== theirs[index]);
}

/** The name of the risk that a move can accept: the target's replica may lack the last writes. */
export const NEWER_WRITES_RISK = 'lose-newer-writes';

const PRIMARY_BIT = 1n;

/**
 * Two replicas have diverged if each has a generation that the other does not know (drbd(8), data generation identifiers). The lowest bit only
 * shows whether the node was Primary.
 * @returns undefined if a generation is unknown.
 */
export function diverged(one: DrbdReplica, other: DrbdReplica): boolean | undefined {
  const mine = generations(one.generation);
  const theirs = generations(other.generation);
  if (mine === undefined || theirs === undefined) return undefined;
  const [a = 0n] = mine;
  const [b = 0n] = theirs;
  return a !== b && !theirs.slice(1).includes(a) && !mine.slice(1).includes(b);
}

/** Current, bitmap and history, without the bit for the role; undefined if unknown or malformed. */
function generations(text: string | undefined): bigint[] | undefined {
  const parts = text?.split(':') ?? [];
  if (parts.length < 2 || !parts.every((part) => /^[0-9A-Fa-f]{1,16}$/.test(part))) return undefined;
  return parts.map((part) => BigInt(`0x${part}`) & ~PRIMARY_BIT).filter((value, index) => index === 0 || value !== 0n);
}

/** The lowest bit of the current generation: the node is Primary, or was when it was last in contact. */
export function wasPrimary(copy: Pick<DrbdReplica, 'generation'>): boolean | undefined {
  const current = copy.generation?.split(':')[0];
  if (current === undefined || !/^[0-9A-Fa-f]{1,16}$/.test(current)) return undefined;
  return (BigInt(`0x${current}`) & PRIMARY_BIT) !== 0n;
}

export function peerOf(copy: DrbdReplica, other: string): ReplicaPeer | undefined {
  return copy.peers.find(({ host: name }) => name === other);
}

/** Connected and UpToDate: the two replicas are equal. */
export function isCurrent(peer: ReplicaPeer): boolean {
  return peer.connection === 'Connected' && peer.disk === 'UpToDate';
}
