/** The proof of death, given by an operator or a power device: it ends the leases of a node's incarnations. */
import { unconfirmedText } from '../../../messages/reasons.ts';
import { plainText } from '../../../messages/spans.ts';
import type { Fenced } from '../../../schemas/api/power.ts';
import { groupsOn, withoutInstances } from '../instances/instances.ts';
import { requiredFirst, startBlocker } from '../leases/maintenance.ts';
import { withOrphanOn } from '../leases/power-off.ts';
import { earlierOwnerNames, earlierOwnersOf, eligibleVoters, withoutEarlierOwners } from '../leases/voters.ts';
import { deadIncarnations, mapGroups, withEnded, withLive, withNode } from '../model/records.ts';
import type { ClusterState, EarlierOwner, NodeRecord } from '../model/state.ts';

interface Proof {
  readonly incarnations: readonly string[];
  /** Absent if an operator gives the proof. */
  readonly fenced?: Fenced;
}

/** @returns also the affected groups whose owner is now proven dead. */
export function withProofOfDeath(
  before: ClusterState,
  record: NodeRecord,
  { incarnations, fenced }: Proof,
  now: number,
) {
  const { name } = record;
  const isDead = ({ owner, incarnation }: EarlierOwner) => owner === name && incarnations.includes(incarnation);
  const groups: string[] = [];
  const state = mapGroups(before, (group) => {
    let { lease } = group;
    if (lease === null || lease.released || ![lease, ...earlierOwnersOf(lease)].some(isDead)) return group;
    // a repeated proof does not restart the wait
    if (isDead(lease) && lease.provenDeadAt === null)
      lease = { ...lease, provenDeadAt: now, ...(fenced && { fenced }) };
    if (earlierOwnersOf(lease).some(isDead)) lease = { ...lease, ...withoutEarlierOwners(lease, isDead) };
    if (lease.provenDeadAt !== null) groups.push(group.name);
    return { ...group, lease };
  });
  const live = state.volatile.nodes[name];
  if (live !== undefined && !incarnations.includes(live.incarnation))
    return { state: withLive(state, name, { ...live, deadPredecessors: incarnations }), groups };
  // '' means that no incarnation is known, so any that reports is new
  const [incarnation = '', ...others] = new Set([...incarnations, ...deadIncarnations(record)].filter(Boolean));
  const stopped = mapGroups(state, (group) => withOrphanOn(group, name, false));
  const dead = withNode(withoutInstances(stopped, name, groupsOn(state, name)), {
    ...record,
    lost: !record.removed,
    declaredDead: { incarnation, at: now, ...(others.length === 0 ? {} : { others }) },
  });
  return { state: withEnded(dead, name, 'declared-dead'), groups };
}

/** The groups that are now free, and the blocker of each other: a pause, or the owner before an unconfirmed lease. */
export function freedGroups(state: ClusterState, owned: readonly string[], now: number) {
  const freed: string[] = [];
  const blocked: string[] = [];
  for (const name of owned) {
    const group = state.durable.groups[name];
    const blocker = group === undefined ? undefined : startBlocker(state, group, now);
    const voters = group === undefined ? null : eligibleVoters(group.lease);
    if (blocker !== undefined) blocked.push(requiredFirst(name, blocker) ?? name);
    else if (voters === null) freed.push(name);
    else
      blocked.push(
        `${name} is not free yet: ${plainText(unconfirmedText(voters, earlierOwnerNames(group?.lease ?? null)))}`,
      );
  }
  return { freed, blocked };
}
