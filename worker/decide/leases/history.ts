/**
 * C7: stale data, which is older than the state that the nodes have seen. The holder of an unrecorded lease is recorded
 * as its owner. Nothing is granted until all other gaps are known.
 */

import type { StaleDataEvidence } from '../../../messages/events/cluster.ts';
import type { Reason } from '../../../schemas/api/decisions.ts';
import { foldSteps } from '../../../schemas/fold-steps.ts';
import { takeoverWaitMs } from '../../../schemas/lease-timing.ts';
import { INSTANCE_REPORT_TIMEOUT_MS } from '../../../schemas/limits.ts';
import { RUNS_EVERYWHERE } from '../../../schemas/wire/capabilities.ts';
import { compareSnapshots, isLaterSnapshot } from '../../../schemas/wire/recovery-snapshot.ts';
import type { HeldLease, Report } from '../../../schemas/wire/report.ts';
import { documentRevision } from '../../../schemas/wire/revisions.ts';
import type { Outcome } from '../model/events.ts';
import { groupOfLease, leaseNameOf, unknownLease } from '../model/group-names.ts';
import { event } from '../model/outcome.ts';
import {
  membersOf,
  newGroup,
  supports,
  withDurable,
  withGroup,
  withNode,
  withoutKeys,
  withVolatile,
} from '../model/records.ts';
import type { ClusterState, Durable, GroupRecord, Lease, Restored } from '../model/state.ts';
import { currentOwner, timingOf, unknownVoters } from './lease.ts';
import { liveNode } from './liveness.ts';
import { withoutRestoredRoles } from './role-lifetime.ts';

/** C7: another history proves stale data. It counts once per node, or one wrong node could block grants for ever. */
export function otherHistory(before: ClusterState, report: Report, now: number): Outcome {
  const key = `history/${report.node}`;
  if (before.volatile.lastRefusals[key] === report.history) return { state: before, effects: [] };
  const marked = withVolatile(before, {
    lastRefusals: { ...before.volatile.lastRefusals, [key]: report.history ?? '' },
  });
  return markDataStale(marked, report, { by: 'history', history: report.history }, now); // mutant: history/other
}

/** C7: nothing is granted until all nodes have reported their epochs, or an operator confirms. */
export function markDataStale(
  state: ClusterState,
  report: Pick<Report, 'node' | 'leaseMs'>,
  evidence: StaleDataEvidence,
  now: number,
): Outcome {
  if (state.durable.restored !== null) return { state, effects: [] };
  const longestLeaseMs = Math.max(report.leaseMs, timingOf(state).leaseMs);
  const { node } = report;
  return {
    state: withDurable(state, { restored: { since: now, reported: [], longestLeaseMs, confirmed: false } }),
    effects: [event(now, 'coordinator.restored/stale-data', { node, evidence })],
  };
}

/**
 * C7: a node that has seen a later generation, or another instance in this generation, proves that the data is stale.
 * Epochs alone do not reveal a lost voter change.
 */
function learnGeneration(before: ClusterState, report: Report, now: number): Outcome {
  const { coordinator } = report;
  const { generation } = before.durable;
  // mutant: history/generation
  if (coordinator === undefined || coordinator.generation < generation) return { state: before, effects: [] };
  if (coordinator.generation === generation && coordinator.instance === before.volatile.instance)
    return { state: before, effects: [] }; // mutant: history/generation-instance
  const state = withDurable(before, { generation: coordinator.generation + 1 });
  return markDataStale(state, report, { by: 'generation', generation: coordinator.generation }, now);
}

/**
 * C7: checks a report for proof of stale data. Refused reports count too, because stale data can make a node's current
 * incarnation seem wrong.
 */
export function detectStaleData(before: ClusterState, report: Report, now: number): Outcome {
  // the epoch of a held lease counts like a stored epoch
  const seen = [
    ...Object.entries(report.epochs ?? {}), // mutant: history/epoch
    // mutant: history/lease
    ...report.leases.map(({ group, epoch }) => [leaseNameOf(before.durable, group), epoch] as const),
  ];
  const { state, effects } = foldSteps(before, seen, (current, [name, epoch]): Outcome => {
    const known = highestKnown(current, name);
    if (epoch <= known) return { state: current, effects: [] };
    const raised = withDurable(current, { highestEpochs: { ...current.durable.highestEpochs, [name]: epoch } });
    return markDataStale(raised, report, { by: 'epoch', lease: name, seen: epoch, stored: known }, now);
  });
  const later = learnGeneration(state, report, now);
  return { state: later.state, effects: [...effects, ...later.effects] };
}

/** The highest epoch of a lease that was granted by this data or reported by a node. */
function highestKnown({ durable }: ClusterState, lease: string): number {
  return Math.max(groupOfLease(durable, lease)?.lease?.epoch ?? 0, durable.highestEpochs[lease] ?? 0);
}

/** C7: true if the lease was granted after the data was saved, and no node has seen a higher epoch. */
export function isLater(state: ClusterState, { group, epoch }: Pick<HeldLease, 'group' | 'epoch'>): boolean {
  const known = highestKnown(state, leaseNameOf(state.durable, group));
  return epoch > (state.durable.groups[group]?.lease?.epoch ?? 0) && epoch >= known;
}

/** C7: checks an accepted report for proof of stale data, and counts it as the node's reply after a restore. */
export function learnEpochs(before: ClusterState, report: Report, now: number): Outcome {
  const steps = [learnMembers, detectStaleData, learnRevision];
  let { state, effects } = foldSteps(before, steps, (current, learn) => learn(current, report, now));
  const { restored } = state.durable;
  if (restored === null) return { state, effects };
  // mutant: history/longest-lease
  if (report.leaseMs > restored.longestLeaseMs)
    state = withDurable(state, { restored: { ...withoutEpochRequest(restored), longestLeaseMs: report.leaseMs } });
  else if (answersEpochRequest(state, report) && !restored.reported.includes(report.node))
    state = withDurable(state, { restored: { ...restored, reported: [...restored.reported, report.node] } });
  return { state, effects };
}

/**
 * C7: a node proves that the data is stale if it knows an unrecorded member, or if it has seen a later start and knows
 * a member that is recorded as removed.
 */
function learnMembers(before: ClusterState, report: Report, now: number): Outcome {
  const { nodes } = before.durable;
  const isLater = learnGeneration(before, report, now).state !== before;
  const isUnrecorded = (name: string) => nodes[name] === undefined || (isLater && nodes[name].removed);
  const seen = (report.members ?? []).filter((name) => name !== report.node && isUnrecorded(name));
  if (seen.every((name) => before.durable.restored?.unknown?.includes(name))) return { state: before, effects: [] };
  const { state, effects } = markDataStale(before, report, { by: 'members', members: seen }, now);
  const { restored } = state.durable;
  if (restored === null) return { state, effects };
  const unknown = [...new Set([...(restored.unknown ?? []), ...seen])];
  return { state: withDurable(state, { restored: { ...restored, unknown } }), effects };
}

/** C7: unrecorded members that have not proved their membership yet (recall.ts). */
export function unknownMembers({ durable: { restored, nodes } }: ClusterState): string[] {
  return (restored?.unknown ?? []).filter((name) => nodes[name]?.removed !== false);
}

/** A member that an operator removes is no longer awaited. */
export function withoutUnknownMember(state: ClusterState, node: string): ClusterState {
  const { restored } = state.durable;
  if (restored?.unknown === undefined) return state;
  return withDurable(state, { restored: { ...restored, unknown: restored.unknown.filter((name) => name !== node) } });
}

/** C7: a later document than the stored one also proves that the data is stale. */
function learnRevision(before: ClusterState, report: Report, now: number): Outcome {
  const { node } = report;
  const revision = documentRevision(report.revision);
  const ours = before.durable.revision;
  if (revision <= Math.max(ours, before.durable.restored?.revision ?? 0)) return { state: before, effects: [] };
  const { state, effects } = markDataStale(before, report, { by: 'revision', seen: revision, stored: ours }, now);
  const { restored } = state.durable;
  if (restored === null) return { state, effects };
  const older = withDurable(state, { restored: { ...restored, revision } });
  if (hasOlderConfig(state)) return { state: older, effects };
  const stale = event(now, 'coordinator.restored/stale-config', { node, seen: revision, stored: ours });
  return { state: older, effects: [...effects, stale] };
}

/** True if the report was composed after the request for epochs. Its generation proves that, however late it is. */
function answersEpochRequest({ durable, volatile }: ClusterState, { epochs, coordinator }: Report): boolean {
  const asked = durable.restored?.asked;
  if (asked === undefined || epochs === undefined || coordinator === undefined) return false;
  return coordinator.generation >= asked && coordinator.instance === volatile.instance; // mutant: reported-late/asked
}

/** Every node has to be asked again. */
export function withoutEpochRequest({ asked: _asked, ...restored }: Restored): Restored {
  return { ...restored, reported: [] };
}

/** True if the node must report its epochs. */
export function mustReportEpochs(state: ClusterState, { node, newestOnly }: Report, now: number): boolean {
  const live = state.volatile.nodes[node];
  if (live?.epochsKnown === false || live?.hasReportedKeys === false) return true;
  // the agent has just started, and reported its epochs before its first reply from this instance
  if (inDoubt(state, now) && newestOnly === true && live?.newestOnly !== true) return true;
  return state.durable.restored?.asked !== undefined && yetToReport(state).includes(node);
}

/**
 * C7: records the holder of an unrecorded lease as the owner, unless a node has seen a higher epoch. The voters are
 * unknown, so only this node may hold the next lease. Older decisions about the group are dropped.
 */
export function recordUnknownOwner(before: ClusterState, report: Report, held: HeldLease, now: number): Outcome {
  if (!isLater(before, held)) return { state: before, effects: [] };
  const known = before.durable.groups[held.group];
  // the recorded owner has renewed with this instance, so there is no later one, unless another coordinator runs
  const hasRenewed =
    !isAwaitingNodes(before) && known !== undefined && before.volatile.renewals[held.group] !== undefined;
  // mutant: enter-owner/reported
  if (hasRenewed && currentOwner(before, known, now) !== undefined) return { state: before, effects: [] };
  const { node, incarnation, leaseMs } = report;
  const group = known ?? { ...newGroup(held.group, now), ...unknownLease(before.durable, held.group) };
  const lease: Lease = {
    owner: node,
    incarnation,
    epoch: held.epoch,
    ...unknownVoters(node, held.voters ?? 1), // mutant: enter-alone
    eligibleBase: null,
    barred: {},
    followsRelease: null,
    grantedAt: now,
    leaseMs,
    confirmedAt: now,
    released: false,
    suspectSince: null,
    provenDeadAt: null,
  };
  const failures = withoutKeys(group.failures, [node]);
  // a recovery snapshot is as recent as the grant, so its pauses still apply
  const isAdopted = before.durable.restored?.gathers !== undefined;
  const forgotten = { target: null, pause: isAdopted ? group.pause : null, halt: null, run: null };
  const entered: GroupRecord = { ...group, ...forgotten, desired: 'started', failures, lease };
  let state = withGroup(before, entered);
  const record = state.durable.nodes[node];
  // it was ready when it was granted the group
  if (!isAdopted && record !== undefined && (record.mode === 'standby' || record.maintenance !== null))
    state = withNode(state, { ...record, mode: 'ready', maintenance: null });
  const about = { node, group: group.name, epoch: held.epoch };
  return { state, effects: [event(now, 'coordinator.restored/unknown-owner', about)] };
}

/**
 * C7: true if nodes have a later configuration than this data. They keep it, and nothing is granted until an operator
 * applies the newest document or confirms the old one: group names and resources may have changed.
 */
export function hasOlderConfig({ durable }: ClusterState): boolean {
  return (durable.restored?.revision ?? 0) > durable.revision;
}

/** The conditions that still block grants after a restore. */
export function missingSinceRestore(state: ClusterState) {
  const revision = state.durable.restored?.revision;
  const later = nodeWithLaterSnapshot(state);
  return {
    waitingFor: [...new Set([...yetToReport(state), ...(isAwaitingNodes(state) ? [] : yetToReportInstances(state))])],
    ...(revision !== undefined && hasOlderConfig(state) ? { revision } : {}),
    ...(isAwaitingNodes(state) ? { gathers: later === undefined ? {} : { later } } : {}),
  };
}

/**
 * The member with the newest recovery snapshot, if that is later than the one this coordinator started from. Among
 * equal snapshots, a node that is not lost comes first.
 */
function nodeWithLaterSnapshot({ durable, volatile }: ClusterState): string | undefined {
  const began = durable.restored?.gathers?.spare;
  const lostRank = (node: string) => Number(durable.nodes[node]?.lost);
  const [newest] = Object.entries(volatile.nodes)
    .flatMap(([node, { spare }]) => (spare == null || durable.nodes[node]?.removed !== false ? [] : [{ node, spare }]))
    .sort((a, b) => compareSnapshots(b.spare, a.spare) || lostRank(a.node) - lostRank(b.node));
  return began !== undefined && newest !== undefined && isLaterSnapshot(newest.spare, began) ? newest.node : undefined;
}

/** The next revision of the configuration: higher than any that a node uses. */
export function nextRevision({ durable }: ClusterState): number {
  return Math.max(durable.revision, durable.restored?.revision ?? 0) + 1;
}

/** Until this time, a lease granted after the data was saved may still begin. */
export function restoredUntil(state: ClusterState): number {
  const { restored } = state.durable;
  if (restored === null) return 0;
  return restored.since + takeoverWaitMs(restored.longestLeaseMs, timingOf(state).coordinatorMarginMs);
}

/** When `endRestore` has to run. That time may have passed while the coordinator awaited its nodes. */
export function restoreTimes(state: ClusterState, now: number): number[] {
  const { restored } = state.durable;
  if (restored === null) return [];
  const until = restoredUntil(state);
  return until > now || (restored.asked === undefined && !isAwaitingNodes(state)) ? [until] : [];
}

/** C7: true while an unrecorded grant of an earlier instance may still be in flight. */
export function inDoubt({ volatile }: ClusterState, now: number): boolean {
  return now < volatile.doubtUntil;
}

/** True if this instance knows that its data is current. Only a node's report can reveal stale data. */
export function isDataVerified(state: ClusterState, now: number): boolean {
  const { durable, volatile } = state;
  const hasRun = Object.values(durable.nodes).some(({ removed, agentVersion }) => !removed && agentVersion !== null);
  const hasReports = Object.keys(volatile.nodes).length > 0;
  return !hasRun || (hasReports && unreportedSinceStart(state, now).length === 0);
}

/**
 * C7: nodes that may still accept an unrecorded grant. No lease is granted until they have seen this instance.
 * @param repeated a recorded grant is being resent; then it is enough that the node has reported its epochs.
 */
export function unreportedSinceStart(state: ClusterState, now: number, { repeated = false } = {}): string[] {
  if (!inDoubt(state, now)) return [];
  return Object.values(state.durable.nodes)
    .filter((node) => !node.removed && node.declaredDead === null)
    .map((node) => node.name)
    .filter((name) => {
      const live = state.volatile.nodes[name];
      return live?.epochsKnown !== true || !(repeated || live.newestOnly === true); // mutant: doubt/newest-only
    });
}

/** C7: why this data allows no new grant yet; undefined if it does. */
export function staleDataBlocker(state: ClusterState, now: number): Reason | undefined {
  if (state.durable.restored !== null) return { rule: 'restored', ...missingSinceRestore(state) };
  const waitingFor = unreportedSinceStart(state, now);
  if (waitingFor.length === 0) return undefined;
  return { rule: 'instance-new', waitingFor, remainingMs: state.volatile.doubtUntil - now };
}

/**
 * C7: the data may itself have been saved during an earlier restore. So every start asks all nodes again, and voids an
 * operator's confirmation.
 */
export function restoredAgain(restored: Durable['restored'], now: number): Durable['restored'] {
  return restored === null ? null : { ...withoutEpochRequest(restored), since: now, confirmed: false };
}

/** True while this coordinator awaits its nodes, some of which may still reach the old one (decision 0028). */
export function isAwaitingNodes({ durable: { restored } }: Pick<ClusterState, 'durable'>): boolean {
  return restored?.gathers !== undefined && !restored.confirmed;
}

/** C7: nodes that have not reported their epochs since the restore or, while nodes are awaited, not switched yet. */
export function yetToReport(state: ClusterState): string[] {
  const reported = state.durable.restored?.reported ?? [];
  const isHere = isAwaitingNodes(state)
    ? (name: string) => state.volatile.nodes[name]?.newestOnly === true
    : (name: string) => reported.includes(name);
  const known = Object.values(state.durable.nodes)
    .filter((node) => !node.removed && !isHere(node.name))
    .map((node) => node.name);
  return [...known, ...unknownMembers(state)]; // mutant: recall/unknown-members
}

/**
 * C7: nodes that have yet to report their instance of an everywhere group that is recorded as stopped. It may have been
 * started since, which an agent reports only after its epochs and a probe. The wait is limited, because a node may not
 * receive its replies, or may lack the group.
 */
function yetToReportInstances(state: ClusterState): string[] {
  const { config, groups, nodes } = state.durable;
  const isPending = (group: string, node: string) => {
    const [record, live] = [nodes[node], liveNode(state, node)];
    if (!supports(record, RUNS_EVERYWHERE) || record?.lost !== false || record.removed) return false;
    if (live?.firstSeenAt === undefined || live.instances?.[group] !== undefined) return false;
    return live.lastSeenAt < live.firstSeenAt + INSTANCE_REPORT_TIMEOUT_MS;
  };
  return Object.entries(config?.groups ?? {}).flatMap(([name, { everywhere, on }]) =>
    everywhere && groups[name]?.desired === 'stopped' ? on.filter((node) => isPending(name, node)) : [],
  );
}

/**
 * Once every node has switched to this coordinator, it resumes renewals. If its data has no members, it waits for a
 * first one: nodes may have joined since, and the old coordinator may still serve them.
 */
function endAwaitingNodes(before: ClusterState, now: number): Outcome {
  const { gathers: known, ...restored } = before.durable.restored ?? {};
  const haveSwitched = membersOf(before).length > 0 && yetToReport(before).length === 0;
  const isComplete = known !== undefined && haveSwitched && nodeWithLaterSnapshot(before) === undefined;
  if (!isComplete) return { state: before, effects: [] };
  return {
    state: withDurable(before, { restored: restored as Restored }),
    effects: [event(now, 'coordinator.restored/nodes-switched', {})],
  };
}

/** C7: grants continue when every node has answered: then all owners and the highest epochs are known. */
export function endRestore(before: ClusterState, now: number): Outcome {
  const { restored } = before.durable;
  if (isAwaitingNodes(before)) return endAwaitingNodes(before, now);
  if (restored === null || now < restoredUntil(before)) return { state: before, effects: [] }; // mutant: reported-late
  const generation = before.durable.generation + 1;
  const state =
    restored.asked === undefined
      ? withDurable(before, { generation, restored: { ...restored, asked: generation } })
      : before;
  const complete = yetToReport(state).length === 0 && !hasOlderConfig(state);
  if (!complete && !restored.confirmed) return { state, effects: [] }; // mutant: reported-all
  if (yetToReportInstances(state).length > 0) return { state, effects: [] };
  // exceeds the revision of a node that was absent, so that its later document no longer proves stale data
  const revision = hasOlderConfig(state) ? nextRevision(state) : state.durable.revision;
  const ended = withDurable(withoutRestoredRoles(state), { restored: null, revision }); // mutant: promotion/restored
  if (restored.confirmed) return { state: ended, effects: [] };
  return { state: ended, effects: [event(now, 'coordinator.history-confirmed/nodes', {})] };
}
