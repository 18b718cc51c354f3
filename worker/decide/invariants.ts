/** Checks one coordinator step against the protocol. Only changes are checked, so bad stored data blocks nothing. */
import type { BrokenInvariant } from '../../schemas/invariants.ts';
import type { Report } from '../../schemas/wire/report.ts';
import { coveredElsewhere } from './leases/exclusive-keys.ts';
import { waitOrigin } from './leases/lease.ts';
import type { CoordinatorEvent, Outcome } from './model/events.ts';
import { groupOfLease, leaseName } from './model/group-names.ts';
import type { ClusterState, GroupRecord, Lease } from './model/state.ts';

type Invariant = BrokenInvariant['invariant'];

export function brokenInvariant(
  before: ClusterState,
  happened: CoordinatorEvent,
  { state, verdicts }: Outcome,
  now: number,
): BrokenInvariant | undefined {
  if (state.durable.generation < before.durable.generation) return { invariant: 'generation-rises' };
  if (happened.type === 'report' && verdicts !== undefined) {
    const { report } = happened;
    for (const { verdict, group, epoch } of verdicts.leases)
      if (verdict === 'renewed' && !isOwner(groupOfLease(state.durable, group)?.lease, report, epoch))
        return { invariant: 'renews-the-owner', group };
    for (const { group, epoch } of verdicts.grants) {
      const isRepeated = isOwner(groupOfLease(before.durable, group)?.lease, report, epoch);
      const invariant = isRepeated ? undefined : brokenByGrant(before, state, report, group, epoch, now);
      if (invariant !== undefined) return { invariant, group };
    }
  }
  return state.durable.groups === before.durable.groups ? undefined : brokenByRecords(before, state);
}

function isOwner(lease: Lease | null | undefined, { node, incarnation }: Report, epoch: number): boolean {
  return lease?.owner === node && lease.incarnation === incarnation && lease.epoch === epoch && !lease.released;
}

function brokenByGrant(
  before: ClusterState,
  after: ClusterState,
  report: Report,
  name: string,
  epoch: number,
  now: number,
): Invariant | undefined {
  const [group, granted] = [groupOfLease(before.durable, name), groupOfLease(after.durable, name)];
  if (group === undefined || granted === undefined || !isOwner(granted.lease, report, epoch)) return 'owner-stays';
  const { lease, pause } = group;
  if (epoch <= Math.max(lease?.epoch ?? 0, after.durable.highestEpochs[name] ?? 0)) return 'epoch-rises';
  if (before.durable.restored !== null) return 'restored-grants-nothing';
  if (pause !== null && now < pause.until) return 'paused-stays';
  // a trial that expires in the same step replaces the document by which the claim was judged
  const isSameDocument = after.durable.revision === before.durable.revision;
  if (isSameDocument && coveredElsewhere(after, granted, now, report.node).length > 0) return 'resource-has-one-lease';
  const isReleased = report.releases.some((one) => one.group === name && isOwner(lease, report, one.epoch));
  if (lease === null || lease.released || isReleased) return undefined;
  return brokenByTakeover(before, group, lease, report.node, now);
}

function brokenByTakeover(
  { volatile }: ClusterState,
  { name }: GroupRecord,
  lease: Lease,
  claimant: string,
  now: number,
): Invariant | undefined {
  if (lease.provenDeadAt !== null && lease.confirmedAt !== null) return undefined;
  const reliedOnMs = Math.max(lease.leaseMs, lease.provenDeadAt === null ? (lease.rest?.forMs ?? 0) : 0);
  if (now - (waitOrigin(lease, volatile.renewals[name])?.at ?? now) <= reliedOnMs) return 'lease-is-free';
  const reliedOn = [
    ...(lease.provenDeadAt === null ? [lease.voters.names, lease.pendingVoters] : []),
    lease.confirmedAt === null ? lease.eligibleBase : null,
  ];
  return reliedOn.every((voters) => voters?.includes(claimant) !== false) ? undefined : 'claimant-votes';
}

function brokenByRecords(
  { durable: before }: ClusterState,
  { durable: after }: ClusterState,
): BrokenInvariant | undefined {
  for (const record of Object.values(before.groups)) {
    const group = leaseName(record);
    const [was, lease] = [record.lease, groupOfLease(after, group)?.lease ?? null];
    if (was === null || lease === was) continue;
    const invariant = lease === null ? brokenByRemoval(was, after.highestEpochs[group]) : brokenByChange(was, lease);
    if (invariant !== undefined) return { invariant, group };
  }
  return undefined;
}

function brokenByRemoval({ epoch }: Lease, kept = 0): Invariant | undefined {
  return kept < epoch ? 'epoch-is-kept' : undefined;
}

function brokenByChange(was: Lease, lease: Lease): Invariant | undefined {
  if (lease.epoch < was.epoch) return 'epoch-rises';
  if (hasOwnerAsVoter(was) && !hasOwnerAsVoter(lease)) return 'owner-votes';
  if (lease.epoch > was.epoch) return undefined;
  if (lease.owner !== was.owner || lease.incarnation !== was.incarnation) return 'owner-stays';
  return was.released && !lease.released ? 'release-is-final' : undefined;
}

function hasOwnerAsVoter({ owner, voters, pendingVoters }: Lease): boolean {
  return voters.names.includes(owner) && pendingVoters?.includes(owner) !== false;
}
