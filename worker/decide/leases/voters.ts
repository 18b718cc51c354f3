/**
 * The voters of a lease (C3, C6). Their promises let the owner survive a coordinator outage, so only they may take
 * over. Changes are made one at a time; until the owner confirms one, only nodes in both sets may take over.
 */

import type { Reason } from '../../../schemas/api/decisions.ts';
import type { Voters } from '../../../schemas/wire/report.ts';
import { isRefusedBy } from '../model/conditions.ts';
import type { Outcome } from '../model/events.ts';
import { computedOnce } from '../model/memo.ts';
import { peersOf } from '../model/peers.ts';
import { entriesFor, withDurable, withLease } from '../model/records.ts';
import type { ClusterState, Durable, EarlierOwner, GroupRecord, Lease } from '../model/state.ts';
import { inDoubt } from './history.ts';
import { unknownVoters } from './lease.ts';
import { lostSince, ownerReports } from './liveness.ts';
import { voterTimeoutMs } from './outage-windows.ts';

/** C2, C3, C6: the nodes that may take over the lease; null: any node may. */
export function eligibleVoters(lease: Lease | null): readonly string[] | null {
  if (lease === null || lease.released) return null;
  const { voters, pendingVoters } = lease;
  // once the lease is confirmed, no earlier owner relies on a promise (decision 0015)
  const base = lease.confirmedAt === null ? lease.eligibleBase : null;
  const isPresent = (node: string) => !isExcluded(lease, node, voters.version);
  // nor does a dead owner
  if (lease.provenDeadAt !== null) return base?.filter(isPresent) ?? null; // mutant: proof-base
  // mutant: current-voters
  return voters.names.filter(
    // mutant: pending-voters, rejoined-voter, confirm
    (node) => isPresent(node) && pendingVoters?.includes(node) !== false && base?.includes(node) !== false,
  );
}

/** C3, C6: why the node may not take over the lease; undefined: it may. */
export function voterViolation(lease: Lease | null, node: string): Reason | undefined {
  const voters = eligibleVoters(lease);
  if (lease === null || voters === null || voters.includes(node)) return undefined;
  const earlierOwners = lease.provenDeadAt === null ? {} : { earlierOwners: earlierOwnerNames(lease) };
  return { rule: 'not-voter', voters: [...voters], ...earlierOwners };
}

/** C6: the owners of earlier epochs that may still rely on the base of this lease. */
export function earlierOwnersOf(lease: Lease | null): readonly EarlierOwner[] {
  return lease?.confirmedAt === null && !lease.released ? (lease.earlierOwners ?? []) : [];
}

export function earlierOwnerNames(lease: Lease | null): string[] {
  return [...new Set(earlierOwnersOf(lease).map(({ owner }) => owner))];
}

/** C6: the takeover restrictions that the next lease inherits until it is confirmed. */
export function baseAfter(lease: Lease | null): Pick<Lease, 'eligibleBase' | 'earlierOwners'> {
  const eligibleBase = eligibleVoters(lease);
  if (lease === null || eligibleBase === null) return { eligibleBase };
  const isUnrecorded = lease.confirmedAt === null && lease.eligibleBase !== null && lease.earlierOwners === undefined;
  if (isUnrecorded) return { eligibleBase };
  const { owner, incarnation } = lease;
  const earlier = earlierOwnersOf(lease).filter((one) => one.owner !== owner || one.incarnation !== incarnation);
  return { eligibleBase, earlierOwners: lease.provenDeadAt === null ? [...earlier, { owner, incarnation }] : earlier };
}

/** C6: removes earlier owners that are proven dead. The base is dropped with the last of them. */
export function withoutEarlierOwners(
  lease: Lease,
  isDead: (one: EarlierOwner) => boolean,
): Pick<Lease, 'eligibleBase' | 'earlierOwners'> {
  const earlierOwners = earlierOwnersOf(lease).filter((one) => !isDead(one));
  return { earlierOwners, eligibleBase: earlierOwners.length === 0 ? null : lease.eligibleBase };
}

/** The voters that the owner is to use: those of a change under way, if there is one. */
export function newestVoters({ voters, pendingVoters }: Lease): Voters {
  return pendingVoters === null ? voters : { version: voters.version + 1, names: [...pendingVoters] };
}

/** True if a new machine has this name, and the owner may still rely on its predecessor's promise. */
function isExcluded({ barred }: Lease, node: string, version: number): boolean {
  return version <= (barred[node] ?? 0);
}

/** Excludes a voter's name from a takeover, as another machine has joined under it. */
export function excludeVoter(lease: Lease, node: string): Lease['barred'] {
  return { ...lease.barred, [node]: newestVoters(lease).version }; // mutant: rejoined-voter/newest
}

/**
 * C3: a change is complete when the owner reports its version. C7: an unrecorded later version means that a restore
 * lost a change. Those voters are unknown, so only the owner may hold the lease until the next change.
 */
export function withReportedVoters(lease: Lease, version: number | undefined): Pick<Lease, 'voters' | 'pendingVoters'> {
  const { voters, pendingVoters } = lease;
  const newest = newestVoters(lease);
  // mutant: unknown-voters
  if (version !== undefined && version > newest.version) return unknownVoters(lease.owner, version);
  // mutant: change-carried
  return pendingVoters !== null && version === newest.version
    ? { voters: newest, pendingVoters: null }
    : { voters, pendingVoters };
}

/** The voters of a new epoch of this owner. */
export function firstVoters(state: ClusterState, group: GroupRecord, owner: string, now: number): Voters {
  // unless a restart withholds it, the grant comes with the current list
  const certain = inDoubt(state, now) ? [] : unreplacedPeers(state, owner);
  return { version: 1, names: wantedVoters(state, group, { owner, certain }, now) };
}

/** Peers that were never replaced. Known only if `node` first joined this instance: older data may not record it. */
function unreplacedPeers({ durable, volatile }: ClusterState, node: string): string[] {
  const unchanged = Object.values(durable.nodes).filter(({ memberChangedAt }) => memberChangedAt === undefined);
  const isNew = unchanged.some(({ name, joinedAt }) => name === node && joinedAt >= volatile.startedAt);
  return isNew ? unchanged.map(({ name }) => name) : [];
}

/**
 * The owner and the live nodes of `on`, even in standby or after the group failed there. A lost or refusing node stays
 * a voter for a while: a link that is down when the owner dies may be up a moment later.
 * @param certain the nodes that may vote even if the owner's list of peers is outdated.
 */
function wantedVoters(
  state: ClusterState,
  group: GroupRecord,
  { owner, certain }: { readonly owner: string; readonly certain: readonly string[] },
  now: number,
): string[] {
  const { on = [], everywhere } = state.durable.config?.groups[group.name] ?? {};
  // no other node is granted the group, or learns of a lease to promise for
  if (everywhere === true) return [owner];
  // mutant: current-peers
  const candidates = hasCurrentPeers(state, owner) ? on : on.filter((node) => certain.includes(node));
  // mutant: owner-votes
  return [owner, ...candidates.filter((node) => node !== owner && mayVote(state, group, node, now))];
}

/** C3: voters are names. With an outdated peer list the owner could count the promise of a replaced machine. */
export function hasCurrentPeers(state: ClusterState, owner: string): boolean {
  const version = state.volatile.nodes[owner]?.peers;
  return version === undefined || version === peersOf(state, owner).version;
}

function mayVote(state: ClusterState, group: GroupRecord, node: string, now: number): boolean {
  const record = state.durable.nodes[node];
  if (record === undefined || record.removed || record.declaredDead !== null) return false;
  // a voter that goes down together with the coordinator would stop the group
  if (record.slot?.hostsCoordinator === true && record.slot.phase !== 'recovering') return false;
  const timeoutMs = voterTimeoutMs(state);
  const refusesSince = refusalSince(state, group, node);
  if (refusesSince !== undefined && !(votes(group, node) && now < refusesSince + timeoutMs)) return false;
  const live = state.volatile.nodes[node];
  if (live === undefined) return record.agentVersion !== null && now < state.volatile.startedAt + timeoutMs;
  return live.ended === null && !live.leaving && now < live.lastSeenAt + timeoutMs;
}

function votes({ lease }: GroupRecord, node: string): boolean {
  return lease !== null && !lease.released && lease.voters.names.includes(node);
}

function refusalSince(state: ClusterState, { name }: GroupRecord, node: string): number | undefined {
  if (!isRefusedBy(state, node, name)) return undefined;
  return state.volatile.nodes[node]?.refusesSince?.[name] ?? state.volatile.startedAt;
}

const isConfirmed = (lease: Lease) => !lease.released && lease.provenDeadAt === null && lease.confirmedAt !== null;

/** True if the owner is reporting, so it can confirm a change. */
function ownerRenews(state: ClusterState, lease: Lease, now: number): boolean {
  return isConfirmed(lease) && ownerReports(state, lease, now);
}

/** C3: begins a change of voters where nodes have come or gone. */
export function updateVoters(before: ClusterState, now: number): Outcome {
  // C7: an unrecorded reply may still deliver other voters under the same version
  const { restored } = before.durable;
  if (inDoubt(before, now) || (restored !== null && restored.asked === undefined))
    return { state: before, effects: [] }; // mutant: enter-alone/voters
  let state = before;
  for (const group of Object.values(before.durable.groups)) {
    const { lease } = group;
    // a group that was removed, or that its owner may no longer run, is about to be released
    if (!state.durable.config?.groups[group.name]?.on.includes(lease?.owner ?? '')) continue;
    // mutant: one-change
    if (lease === null || lease.pendingVoters !== null || !ownerRenews(state, lease, now)) continue;
    const wanted = wantedVoters(state, group, { owner: lease.owner, certain: lease.voters.names }, now).filter(
      (node) =>
        node === lease.owner || !(lease.voters.names.includes(node) && isExcluded(lease, node, lease.voters.version)),
    );
    if (sameNodes(wanted, lease.voters.names)) continue;
    state = withLease(state, group, { pendingVoters: wanted });
  }
  // C7: stale data has the same epochs, so nodes recognise it by the generation
  // mutant: restored/voters
  if (state !== before) state = withDurable(state, { generation: state.durable.generation + 1 });
  return { state, effects: [] };
}

function sameNodes(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((node) => b.includes(node));
}

/** The confirmed leases without a pending change of voters, by the incarnation that holds them. */
const settledLeases = computedOnce((groups: Durable['groups']) => {
  const leases = Object.values(groups).flatMap(({ lease }) =>
    lease?.pendingVoters === null && isConfirmed(lease) ? lease : [],
  );
  return [...Map.groupBy(leases, ({ owner, incarnation }) => `${owner} ${incarnation}`).values()].flatMap((held) => {
    const voters = new Set(held.flatMap(({ owner, voters }) => voters.names.filter((node) => node !== owner)));
    return held.slice(0, 1).map((lease) => ({ lease, voters }));
  });
});

/** When voters that are lost or refuse the group are dropped. */
export function voterTimes(state: ClusterState, now: number): number[] {
  const { durable, volatile } = state;
  const voters = new Set<string>();
  for (const held of settledLeases(durable.groups))
    if (ownerReports(state, held.lease, now)) for (const node of held.voters) voters.add(node);
  const since = [...voters].map((node) => volatile.nodes[node]?.lastSeenAt ?? volatile.startedAt);
  for (const node of voters)
    for (const { group: name } of durable.nodes[node]?.refusals ?? []) {
      const group = durable.groups[name];
      if (group?.lease?.pendingVoters !== null || group.lease.owner === node || !votes(group, node)) continue;
      const refuses = ownerRenews(state, group.lease, now) ? refusalSince(state, group, node) : undefined;
      if (refuses !== undefined) since.push(refuses);
    }
  const timeoutMs = voterTimeoutMs(state);
  return since.map((at) => at + timeoutMs).filter((at) => at > now);
}

/** True if the owner keeps running the group on promises. A promise can outlast the proof of the owner's death. */
export function isKeptByPromises(state: ClusterState, group: GroupRecord, now: number): boolean {
  return group.lease?.provenDeadAt === null && promisingNodes(state, group, now).length > 0;
}

/** Nodes that report a promise to the group's owner, which then may run the group without the coordinator. */
export function promisingNodes(state: ClusterState, { name, lease }: GroupRecord, now: number): string[] {
  if (lease === null || lease.released) return [];
  return Object.entries(state.volatile.nodes).flatMap(([node, { promised }]) => {
    const hasPromised = entriesFor(promised, name).some(({ epoch }) => epoch === lease.epoch);
    return hasPromised && lostSince(state, node, now) === undefined ? [node] : [];
  });
}
