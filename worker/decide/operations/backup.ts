/**
 * C7 for a backup that an operator restores (decision 0032). The data is known to be old, so no node has to prove that.
 * Nothing is granted until every node has reported.
 */
import { nextTerm } from '../../../schemas/wire/recovery-snapshot.ts';
import { recordCoveredKeys } from '../leases/exclusive-keys.ts';
import { isAwaitingNodes } from '../leases/history.ts';
import { timingOf } from '../leases/lease.ts';
import { freeName, groupOfLease, leaseName } from '../model/group-names.ts';
import { memberSince, newGroup, withDurable, withGroup, withNode, withoutKeys } from '../model/records.ts';
import type { ClusterState, Durable, GroupRecord, Restored } from '../model/state.ts';
import { keepPrerequisites } from '../placement/prerequisites.ts';
import { withoutCoordinatorHost } from '../power/devices.ts';
import { withWriterLost } from './adoption.ts';
import { withBarred } from './node-actions.ts';

/**
 * @param present the coordinator's current data of the same cluster, if any.
 * @param takenAt when the backup was taken.
 * @returns the data to store before the coordinator starts.
 */
export function restoredFrom(backup: ClusterState, present: Durable | null, takenAt: number, now: number): Durable {
  const merged =
    present === null
      ? withoutCoordinatorHost(backup)
      : withLeasesOf(withSlotOf(withMembersOf(backup, present), present), present, now);
  const { durable } = withWriterLost(merged);
  const revision = Math.max(...[backup.durable, present].flatMap(revisionsOf));
  // current data that awaits no node knows every member
  const waits = present?.restored === null ? [] : [backup.durable.restored, present?.restored];
  const unknown = [...new Set(waits.flatMap((wait) => wait?.unknown ?? []))];
  const restored: Restored = {
    since: now,
    reported: [],
    confirmed: false,
    longestLeaseMs: Math.max(timingOf(backup).leaseMs, ...[backup.durable, present].flatMap(leaseTimesOf)),
    ...(revision > durable.revision ? { revision } : {}),
    ...(unknown.length > 0 && { unknown }),
  };
  const generation = Math.max(durable.generation, present?.generation ?? 0);
  if (present !== null && !isAwaitingNodes({ durable: present })) return { ...durable, generation, restored };
  // C9: the backup's coordinator may still serve some nodes. A node with a later recovery snapshot than this version is
  // suggested for `coordinator adopt`.
  const spare = `${backup.durable.generation}.${takenAt}.${'0'.repeat(16)}`;
  return { ...durable, generation: nextTerm(generation), restored: { ...restored, gathers: { spare } } };
}

/** Revisions that nodes may be using. */
const revisionsOf = (durable: Durable | null) => [durable?.revision ?? 0, durable?.restored?.revision ?? 0];

/** Lease durations that owners may be relying on. */
function leaseTimesOf(durable: Durable | null): number[] {
  if (durable === null) return [];
  const leases = Object.values(durable.groups).map(({ lease }) => lease?.leaseMs ?? 0);
  return [durable.config?.timing.leaseMs ?? 0, durable.restored?.longestLeaseMs ?? 0, ...leases];
}

/** Membership is never rolled back: joins, key changes, removals, proofs of death and the verification of devices are kept. */
function withMembersOf(backup: ClusterState, present: Durable): ClusterState {
  let state = backup;
  for (const node of Object.values(present.nodes)) {
    const saved = backup.durable.nodes[node.name];
    if (saved === undefined) state = withNode(state, node);
    else if (memberSince(node) > memberSince(saved)) state = withNode(withBarred(state, node.name), node);
    else {
      const power = memberSince(node) === memberSince(saved) && node.power && { power: node.power };
      // the backup's proof does not cover an incarnation that has reported since
      const hasReturned = node.power?.incarnations.slice(1).includes(saved.declaredDead?.incarnation ?? '');
      const declaredDead = node.declaredDead ?? (hasReturned ? null : saved.declaredDead);
      state = withNode(state, { ...saved, ...power, declaredDead });
    }
  }
  return state;
}

/** The maintenance slot and its drain are never rolled back, because the work on the node continues. */
function withSlotOf(backup: ClusterState, present: Durable): ClusterState {
  const nodes = Object.values(present.nodes);
  // data that was itself just restored may be older than the backup
  if (present.restored !== null && nodes.every(({ slot }) => slot === undefined)) return backup;
  return Object.values(backup.durable.nodes).reduce((state, saved) => {
    const { slot, mode = saved.mode, drainOrder } = present.nodes[saved.name] ?? {};
    if (slot === undefined && saved.slot === undefined) return state;
    return withNode(state, { ...saved, slot, mode, ...(drainOrder && { drainOrder }) });
  }, backup);
}

/**
 * Leases are never rolled back, and no epoch is granted twice. A partitioned owner cannot report its lease, yet may
 * rely on it for a whole pause (O6). Only the current data records that.
 */
function withLeasesOf(backup: ClusterState, present: Durable, now: number): ClusterState {
  const highestEpochs = { ...backup.durable.highestEpochs };
  const raise = (lease: string, epoch: number) => {
    highestEpochs[lease] = Math.max(highestEpochs[lease] ?? 0, epoch);
  };
  for (const [lease, epoch] of Object.entries(present.highestEpochs)) raise(lease, epoch);
  let state = backup;
  for (const group of Object.values(present.groups)) {
    raise(leaseName(group), group.lease?.epoch ?? 0);
    const isHeld = group.lease?.released === false;
    const saved = groupOfLease(state.durable, leaseName(group)) ?? (isHeld ? recordFor(state, group, now) : undefined);
    if (saved === undefined) continue;
    const [before, next] = [{ ...backup, durable: present }, backup.durable.config?.groups[saved.name]];
    const { lease } = keepPrerequisites(before, recordCoveredKeys(before, group, next), next);
    // `shown`: the next change of state must close the incident that the event log has open
    state = withLeaseOf(state, { ...saved, shown: group.shown, since: group.since }, { ...group, lease });
  }
  return withDurable(state, { highestEpochs });
}

/** A record for a group that the backup lacks, as if it had been removed from the document. */
function recordFor({ durable }: ClusterState, group: GroupRecord, now: number): GroupRecord {
  const name = freeName(group.name, new Set(Object.keys(durable.groups)));
  return { ...newGroup(name, now), ...(name === leaseName(group) ? {} : { id: leaseName(group) }) };
}

function withLeaseOf(
  state: ClusterState,
  saved: GroupRecord,
  { lease, run, alone, orphanedOn = [] }: GroupRecord,
): ClusterState {
  const savedEpoch = saved.lease?.epoch ?? 0;
  if (lease === null || lease.epoch < savedEpoch) return withGroup(state, saved); // mutant: backup-drops-leases
  // A move in the backup has long since finished or been cancelled.
  const group: GroupRecord = {
    ...saved,
    lease,
    run,
    ...((saved.orphanedOn ?? orphanedOn[0]) && { orphanedOn }),
    target: null,
    ...(alone === undefined ? {} : { alone }),
  };
  if (lease.released || lease.epoch === savedEpoch) return withGroup(state, group);
  // A group granted after the backup keeps running, as if its owner had reported the lease (history.ts).
  const failures = withoutKeys(saved.failures, [lease.owner]);
  const granted = withGroup(state, { ...group, desired: 'started', pause: null, halt: null, failures });
  const owner = state.durable.nodes[lease.owner];
  return owner === undefined ? granted : withNode(granted, { ...owner, mode: 'ready', maintenance: null });
}
