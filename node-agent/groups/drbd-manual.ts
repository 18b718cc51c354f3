/** Manual recovery of this machine's replica after a DRBD split brain. The agent never calls this. */
import { hostname } from 'node:os';
import type { DrbdReplica } from '../../schemas/wire/replicas.ts';
import { Drbd, replicaFrom } from '../resources/index.ts';

export type LocalReplica = Pick<DrbdReplica, 'role' | 'disk' | 'peers' | 'generation'>;

export type LocalReplicaResult = { readonly copy: LocalReplica } | { readonly problem: string; readonly next?: string };

/** Undefined on success, otherwise the last lines of output. */
type FailureOutput = readonly string[] | undefined;

export interface ManualReplica {
  probe(): Promise<LocalReplicaResult>;
  /** Connects the replica and discards its data in favour of the peer's. */
  discard(): Promise<FailureOutput>;
  /** Connects the replica and keeps its data. */
  connect(): Promise<FailureOutput>;
}

/** @param resource the name of the DRBD resource. */
export function manualReplica(resource: string, drbd = new Drbd()): ManualReplica {
  const runAdm = async (args: readonly string[]): Promise<FailureOutput> => {
    const result = await drbd.adm([...args, resource]);
    return result.code === 0 ? undefined : result.output.trim().split('\n').slice(-3);
  };
  return {
    probe: () => probe(resource, drbd),
    async discard() {
      // the disconnect fails if the connection is already down; only the connect matters
      await drbd.adm(['disconnect', resource]);
      return await runAdm(['connect', '--discard-my-data']);
    },
    connect: () => runAdm(['connect']),
  };
}

async function probe(resource: string, drbd: Drbd): Promise<LocalReplicaResult> {
  const read = await drbd.config();
  if ('problem' in read) return read;
  const config = read.resources.get(resource);
  if (config === undefined)
    return {
      problem: `the DRBD configuration of this machine has no resource ${resource}`,
      next: 'drbdadm sh-resources lists them',
    };
  const snapshot = await drbd.snapshot();
  if ('problem' in snapshot) return snapshot;
  const known = snapshot.state.resources[resource];
  if (known === undefined) return { problem: `${resource} is not up on this machine`, next: `drbdadm up ${resource}` };
  const generation = await drbd.generation(resource);
  return { copy: { ...replicaFrom(known, config, hostname()), ...(generation === undefined ? {} : { generation }) } };
}
