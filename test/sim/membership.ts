/**
 * Authentication of machines without real keys and signatures (worker/cluster/authentication.ts): a key is a name, and
 * a signature is valid if the names are equal.
 */
import { type Durable, isNewerProof } from '../../worker/decide/index.ts';
import { memberSince } from '../../worker/decide/model/records.ts';
import type { Coordinator } from './coordinator.ts';
import type { Host } from './host.ts';

export interface Credentials {
  /** The newest first: there are two while the key is being changed. */
  keys: readonly string[];
  /** The cluster's proof of membership: since when the node has been a member with this key. */
  member?: { readonly publicKey: string; readonly since: number; readonly clusterKey: string } | undefined;
}

/** `stranger`: the signature matches no key of the node. `absent`: no instance of the coordinator runs. */
export type Verdict = 'member' | 'removed' | 'stranger' | 'absent';

/** Authenticates a request of this host. A node missing from the data is readmitted by its proof of membership (C7). */
export function authenticate({ node, credentials }: Host, coordinator: Coordinator): Verdict {
  const known = () => coordinator.state?.durable.nodes[node];
  if (coordinator.wake() === undefined) return 'absent';
  const { member, keys } = credentials;
  if (member?.clusterKey === coordinator.clusterKey && keys.includes(member.publicKey) && isNewerProof(known(), member))
    coordinator.act({ type: 'recall', node, publicKey: member.publicKey, since: member.since });
  const record = known();
  if (coordinator.state === undefined) return 'absent';
  if (record === undefined || record.removed) return 'removed';
  const { publicKey } = record;
  if (!keys.includes(publicKey)) return 'stranger';
  if (member?.publicKey !== publicKey || member.clusterKey !== coordinator.clusterKey)
    credentials.member = { publicKey, since: memberSince(record), clusterKey: coordinator.clusterKey };
  return 'member';
}

/** Whether the coordinator's data has this machine as a member. */
export function isMember({ node, credentials }: Host, data: Durable | undefined): boolean {
  const record = data?.nodes[node];
  return record !== undefined && !record.removed && credentials.keys.includes(record.publicKey);
}

/** `holdfast join` with a new key. @returns whether the coordinator has accepted it. */
export function join(host: Host, coordinator: Coordinator): boolean {
  const { node, world } = host;
  const publicKey = `${node}-key-${world.newId()}`;
  if (!coordinator.act({ type: 'enrol', node, publicKey })) return false;
  world.count('joined');
  host.credentials = { keys: [publicKey] };
  host.place = coordinator.place;
  host.hasLeft = false;
  host.hasRejoined = true;
  host.killAgent('it has joined again', false);
  host.startAgent();
  return true;
}

/** `holdfast rekey`. */
export function rekey(host: Host, coordinator: Coordinator): void {
  if (authenticate(host, coordinator) !== 'member') return;
  const { node, world, credentials } = host;
  const present = coordinator.state?.durable.nodes[node]?.publicKey ?? '';
  const publicKey = `${node}-key-${world.newId()}`;
  credentials.keys = [publicKey, present];
  coordinator.act({ type: 'rekey', node, publicKey });
}
