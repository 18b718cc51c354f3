/**
 * When a lease may be renewed, and when it is free to be granted (C1, C2, C4, C5, C7, proof of death).
 *
 * The owner counts L from the moment it sends its report. The coordinator counts T_C > L from when it handles that report, and a claimant counts T_C on
 * its own clock from when it learns of that renewal. A claim is granted when both have passed, so a step of one clock cannot end a lease early.
 */

import type { Cause, Reason } from '../../../schemas/api/decisions.ts';
import { LEASE_PROFILES, type LeaseTiming, takeoverWaitMs } from '../../../schemas/lease-timing.ts';
import type { Claim, Report } from '../../../schemas/wire/report.ts';
import { documentRevision } from '../../../schemas/wire/revisions.ts';
import { leaseName } from '../model/group-names.ts';
import { allGroups } from '../model/records.ts';
import type { ClusterState, GroupRecord, Lease, Renewal } from '../model/state.ts';

/** The timing in force: the document's, or the choice of `lease: auto`. */
export function timingOf({ durable: { config }, volatile }: ClusterState): LeaseTiming {
  return (config?.autoLease && volatile.autoLease?.timing) ?? config?.timing ?? LEASE_PROFILES.default;
}

/** T_C of this lease (I3). A change of the configured timing applies from the owner's next renewal. */
export function takeoverMs(lease: Lease, timing: LeaseTiming): number {
  // a dead owner does not rely on a pause
  const extensionMs = lease.provenDeadAt === null ? (lease.rest?.forMs ?? 0) : 0;
  // mutant: takeover-length/lease, pause-extension/wait
  return takeoverWaitMs(Math.max(lease.leaseMs, extensionMs), timing.coordinatorMarginMs);
}

/**
 * Proof of death frees a lease at once only if its owner had confirmed it. By then the owner had no promise for the group, so no earlier owner relies on it
 * (decision 0015).
 */
function freedByProof(lease: Lease): boolean {
  return lease.provenDeadAt !== null && lease.confirmedAt !== null; // mutant: proof-true/silence, proof-waits
}

/**
 * The event from which T_C counts (C2), with its id: the newest renewal, or else a restart, a clock step or an unconfirmed proof of death. Null: the group
 * never had an owner.
 */
export function waitOrigin(lease: Lease | null, renewal: Renewal | undefined): { id: string; at: number } | null {
  if (lease === null) return null;
  if (lease.provenDeadAt !== null) return { id: `dead-${lease.epoch}-${lease.provenDeadAt}`, at: lease.provenDeadAt };
  if (renewal !== undefined && lease.suspectSince === null) return { id: renewal.id, at: renewal.at };
  if (lease.suspectSince !== null)
    return { id: `suspect-${lease.epoch}-${lease.suspectSince}`, at: lease.suspectSince }; // mutant: suspect-name
  return { id: `granted-${lease.epoch}`, at: lease.grantedAt };
}

/** A lower bound for the owner's last renewal, ignoring restarts of the wait. For reporting only. */
export function lastHeldAt({ volatile }: ClusterState, { name, lease }: GroupRecord): number | null {
  const renewal = volatile.renewals[name];
  const at = waitOrigin(lease, renewal)?.at;
  if (lease === null || at === undefined) return null;
  const known = renewal?.madeAt ?? renewal?.at ?? Math.max(volatile.heldAt ?? at, lease.grantedAt);
  return Math.min(at, known, lease.suspectSince ?? at);
}

/** The oldest of the last renewals of all owners that are not lost. The next instance gets it as `heldAt`. */
export function allHeldAt(state: ClusterState, now: number): number {
  let oldest = now;
  for (const group of allGroups(state)) {
    const { lease } = group;
    if (lease === null || lease.released || lease.expired === true) continue;
    if (state.durable.nodes[lease.owner]?.lost === false) oldest = Math.min(oldest, lastHeldAt(state, group) ?? now);
  }
  return oldest;
}

type Availability = { readonly free: true; readonly cause: Cause } | { readonly free: false; readonly until: number };

/** Whether the lease is free by the coordinator's clock. {@link claimProblem} checks the claimant's clock. */
export function leaseAvailability(
  lease: Lease | null,
  renewal: Renewal | undefined,
  timing: LeaseTiming,
  now: number,
): Availability {
  if (lease === null) return { free: true, cause: 'first-start' };
  if (lease.released) return { free: true, cause: 'released' };
  if (freedByProof(lease)) return { free: true, cause: 'declared-dead' };
  const origin = waitOrigin(lease, renewal);
  const until = (origin?.at ?? lease.grantedAt) + takeoverMs(lease, timing);
  if (now < until) return { free: false, until };
  return { free: true, cause: lease.provenDeadAt === null ? 'lease-expired' : 'declared-dead' };
}

/** The node that has the lease, or may still have it; undefined once it is free. */
export function currentOwner(state: ClusterState, group: GroupRecord, now: number): string | undefined {
  const { lease } = group;
  if (lease === null) return undefined;
  return leaseAvailability(lease, state.volatile.renewals[group.name], timingOf(state), now).free
    ? undefined
    : lease.owner;
}

/** `currentOwner` for a group that may not exist. */
export function ownerNamed(state: ClusterState, name: string, now: number): string | undefined {
  const group = state.durable.groups[name];
  return group === undefined ? undefined : currentOwner(state, group, now);
}

/** True if the reporting incarnation holds this lease and has not released it. */
export function isHeldBy(
  lease: Lease | null,
  { node, incarnation }: Pick<Report, 'node' | 'incarnation'>,
): lease is Lease {
  return lease !== null && !lease.released && lease.owner === node && lease.incarnation === incarnation;
}

/** How long until the lease is free by the coordinator's clock. */
export function remainingMs(state: ClusterState, { name, lease }: GroupRecord, now: number): number {
  const still = leaseAvailability(lease, state.volatile.renewals[name], timingOf(state), now);
  return still.free ? 0 : still.until - now;
}

/** True if the lease is free regardless of the claimant's clock. */
export function freeAtOnce(lease: Lease | null): boolean {
  return lease === null || lease.released || freedByProof(lease);
}

/** @returns why the lease is not free for this claim; undefined: it is. */
export function claimProblem(
  group: GroupRecord,
  renewal: Renewal | undefined,
  claim: Claim,
  timing: LeaseTiming,
  now: number,
): Reason | undefined {
  const { lease } = group;
  if (lease === null || freeAtOnce(lease)) return undefined;
  const origin = waitOrigin(lease, renewal);
  if (claim.renewal !== origin?.id) return { rule: 'renewal-not-newest' }; // mutant: wait-claimant/newest
  const state = leaseAvailability(lease, renewal, timing, now);
  // mutant: wait-coordinator
  if (!state.free)
    return { rule: 'lease-runs', owner: lease.owner, remainingMs: state.until - now, clock: 'coordinator' };
  const needed = takeoverMs(lease, timing);
  // mutant: wait-claimant
  if (claim.seenForMs < needed)
    return { rule: 'lease-runs', owner: lease.owner, remainingMs: needed - claim.seenForMs, clock: 'claimant' };
  return undefined;
}

/** C1. @returns why this report does not renew the lease; undefined: it does. */
export function renewalProblem(
  lease: Lease | null,
  node: string,
  incarnation: string,
  epoch: number,
): string | undefined {
  if (lease === null) return 'the group has no lease';
  // mutant: renew-match
  if (lease.epoch !== epoch) return `epoch ${epoch} is not the current one (${lease.epoch}, ${lease.owner})`;
  if (lease.owner !== node) return `${lease.owner} owns epoch ${lease.epoch}`; // mutant: renew-match/owner
  // mutant: incarnation
  if (lease.incarnation !== incarnation) return 'this incarnation of the agent was not granted the lease';
  if (lease.released) return `epoch ${epoch} was released`; // mutant: renew-match/released
  if (lease.provenDeadAt !== null) return 'this node was declared dead'; // mutant: renew-match/dead
  return undefined;
}

/** C7: true if a node has seen a higher epoch than this lease has, which means that the data was restored. */
export function isSuperseded(state: ClusterState, group: GroupRecord): boolean {
  return group.lease !== null && group.lease.epoch < (state.durable.highestEpochs[leaseName(group)] ?? 0);
}

/** C7: above every epoch that was ever granted, also by data that is lost. */
export function nextEpoch(state: ClusterState, group: GroupRecord): number {
  // mutant: epoch-grows
  return Math.max(group.lease?.epoch ?? 0, state.durable.highestEpochs[leaseName(group)] ?? 0) + 1;
}

/**
 * C7: replaces an unrecorded voter set. The owner must drop all voters before any is added: it may be running without
 * one that abstained (A2), and another machine may have that name by now.
 */
export function unknownVoters(owner: string, version: number): Pick<Lease, 'voters' | 'pendingVoters'> {
  return { voters: { version, names: [owner] }, pendingVoters: [owner] };
}

/** The longest L that the owner may use. A report that may be late, or has another revision, does not shorten L. */
export function countedLeaseMs(state: ClusterState, lease: Lease, report: Report, isOld: boolean): number {
  if (!isOld && documentRevision(report.revision) === state.durable.revision) return report.leaseMs;
  return Math.max(lease.leaseMs, report.leaseMs); // mutant: lease-length/overtaken
}

/** True while the owner has an order to restart the group, and has not reported it done. */
export function isRestarting(state: ClusterState, group: GroupRecord, now: number): boolean {
  return group.restarting?.epoch === group.lease?.epoch && currentOwner(state, group, now) !== undefined;
}

/** The groups that the node owns, or may still own. */
export function ownedGroups(state: ClusterState, node: string, now: number): GroupRecord[] {
  return allGroups(state).filter((group) => currentOwner(state, group, now) === node);
}
