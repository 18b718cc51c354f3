/**
 * C7: data that is older than what the nodes have seen. Who holds a lease that it does not know of is entered as its owner; until it is known what
 * else is missing, nothing is granted.
 */

import type { StaleDataEvidence } from '../../../messages/events/cluster.ts';
import type { Reason } from '../../../schemas/api/decisions.ts';
import { inTurn } from '../../../schemas/in-turn.ts';
import { INSTANCE_REPORT_TIMEOUT_MS, takeoverWaitMs } from '../../../schemas/limits.ts';
import { RUNS_EVERYWHERE } from '../../../schemas/wire/abilities.ts';
import type { HeldLease, Report } from '../../../schemas/wire/report.ts';
import { documentRevision } from '../../../schemas/wire/revisions.ts';
import { compareSpares, isLaterSpare } from '../../../schemas/wire/spare.ts';
import type { Effect, Outcome } from '../model/events.ts';
import { asNodesSay, groupOfLease, unknownLease } from '../model/group-names.ts';
import { event } from '../model/outcome.ts';
import { newGroup, supports, withDurable, withGroup, withNode, withoutKeys, withVolatile } from '../model/records.ts';
import type { ClusterState, Durable, GroupRecord, Lease, Restored } from '../model/state.ts';
import { currentOwner, timingOf, unknownVoters } from './lease.ts';
import { liveNode } from './liveness.ts';
import { withoutRestoredRoles } from './role-lifetime.ts';

/**
 * C7: a node that knows another history is a proof of old data, too. It counts once for each node, or one wrong node could hold grants back for ever.
 */
export function otherHistory(before: ClusterState, report: Report, now: number): Outcome {
  const key = `history/${report.node}`;
  if (before.volatile.lastRefusals[key] === report.history) return { state: before, effects: [] };
  const marked = withVolatile(before, {
    lastRefusals: { ...before.volatile.lastRefusals, [key]: report.history ?? '' },
  });
  return olderData(marked, report, { by: 'history', history: report.history }, now); // mutant: history/other
}

/** C7: nothing is granted until all nodes have reported their epochs, or an operator confirms. */
export function olderData(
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
 * C7: a node that has heard of a later generation, or of another instance in this one, proves that the data is an older copy. Epochs alone do not show a lost
 * change of voters.
 */
function learnGeneration(before: ClusterState, report: Report, now: number): Outcome {
  const { coordinator } = report;
  const { generation } = before.durable;
  // mutant: history/generation
  if (coordinator === undefined || coordinator.generation < generation) return { state: before, effects: [] };
  if (coordinator.generation === generation && coordinator.instance === before.volatile.instance)
    return { state: before, effects: [] }; // mutant: history/generation-instance
  const state = withDurable(before, { generation: coordinator.generation + 1 });
  return olderData(state, report, { by: 'generation', generation: coordinator.generation }, now);
}

/**
 * C7: looks in a report for proof that the data is older. Also in refused reports: by old data, the right incarnation of a node may look like a wrong
 * one.
 */
export function learnOfOlder(before: ClusterState, report: Report, now: number): Outcome {
  let state = before;
  const effects: Effect[] = [];
  // an epoch that a node has a lease of counts like one that it remembers
  const told = [
    ...Object.entries(report.epochs ?? {}), // mutant: history/epoch
    // mutant: history/lease
    ...report.leases.map(({ group, epoch }) => [asNodesSay(before.durable, group), epoch] as const),
  ];
  for (const [name, epoch] of told) {
    const known = highestKnown(state, name);
    if (epoch <= known) continue;
    state = withDurable(state, { highestEpochs: { ...state.durable.highestEpochs, [name]: epoch } });
    const held = olderData(state, report, { by: 'epoch', lease: name, seen: epoch, stored: known }, now);
    state = held.state;
    effects.push(...held.effects);
  }
  const later = learnGeneration(state, report, now);
  return { state: later.state, effects: [...effects, ...later.effects] };
}

/** The highest epoch of a lease that was granted by this data or reported by a node. */
function highestKnown({ durable }: ClusterState, lease: string): number {
  return Math.max(groupOfLease(durable, lease)?.lease?.epoch ?? 0, durable.highestEpochs[lease] ?? 0);
}

/** C7: was this lease granted after the data was saved, and has nobody seen a higher epoch? */
export function isLater(state: ClusterState, { group, epoch }: Pick<HeldLease, 'group' | 'epoch'>): boolean {
  const known = highestKnown(state, asNodesSay(state.durable, group));
  return epoch > (state.durable.groups[group]?.lease?.epoch ?? 0) && epoch >= known;
}

/** C7: the same for an accepted report, which also counts as the node's answer after a restore. */
export function learnEpochs(before: ClusterState, report: Report, now: number): Outcome {
  const steps = [learnMembers, learnOfOlder, learnRevision];
  let { state, effects } = inTurn(before, steps, (current, learn) => learn(current, report, now));
  const { restored } = state.durable;
  if (restored === null) return { state, effects };
  // mutant: history/longest-lease
  if (report.leaseMs > restored.longestLeaseMs)
    state = withDurable(state, { restored: { ...unasked(restored), longestLeaseMs: report.leaseMs } });
  else if (answersAsked(state, report) && !restored.reported.includes(report.node))
    state = withDurable(state, { restored: { ...restored, reported: [...restored.reported, report.node] } });
  return { state, effects };
}

/**
 * C7: a node that knows a member which the data lacks proves that the data is older. So does one that knows a member which is removed here, if it has heard of
 * a later start.
 */
function learnMembers(before: ClusterState, report: Report, now: number): Outcome {
  const { nodes } = before.durable;
  const isLater = learnGeneration(before, report, now).state !== before;
  const isNews = (name: string) => nodes[name] === undefined || (isLater && nodes[name].removed);
  const told = (report.members ?? []).filter((name) => name !== report.node && isNews(name));
  if (told.every((name) => before.durable.restored?.unknown?.includes(name))) return { state: before, effects: [] };
  const { state, effects } = olderData(before, report, { by: 'members', members: told }, now);
  const { restored } = state.durable;
  if (restored === null) return { state, effects };
  const unknown = [...new Set([...(restored.unknown ?? []), ...told])];
  return { state: withDurable(state, { restored: { ...restored, unknown } }), effects };
}

/** C7: members that this data lacks, and that have not proved yet that they are some (recall.ts). */
export function unknownMembers({ durable: { restored, nodes } }: ClusterState): string[] {
  return (restored?.unknown ?? []).filter((name) => nodes[name]?.removed !== false);
}

/** C7: a later document than the stored one proves that the data is older, too. */
function learnRevision(before: ClusterState, report: Report, now: number): Outcome {
  const { node } = report;
  const revision = documentRevision(report.revision);
  const ours = before.durable.revision;
  if (revision <= Math.max(ours, before.durable.restored?.revision ?? 0)) return { state: before, effects: [] };
  const { state, effects } = olderData(before, report, { by: 'revision', seen: revision, stored: ours }, now);
  const { restored } = state.durable;
  if (restored === null) return { state, effects };
  const older = withDurable(state, { restored: { ...restored, revision } });
  if (hasOlderConfig(state)) return { state: older, effects };
  const told = event(now, 'coordinator.restored/stale-config', { node, seen: revision, stored: ours });
  return { state: older, effects: [...effects, told] };
}

/** Was the report composed after the node was asked? It names the generation in which all nodes are asked, so it was, however late it arrives. */
function answersAsked({ durable, volatile }: ClusterState, { epochs, coordinator }: Report): boolean {
  const asked = durable.restored?.asked;
  if (asked === undefined || epochs === undefined || coordinator === undefined) return false;
  return coordinator.generation >= asked && coordinator.instance === volatile.instance; // mutant: told-late/asked
}

/** Every node has to be asked again. */
export function unasked({ asked: _asked, ...restored }: Restored): Restored {
  return { ...restored, reported: [] };
}

/** Is the node to report its epochs? */
export function mustTellEpochs(state: ClusterState, { node, newestOnly }: Report, now: number): boolean {
  const live = state.volatile.nodes[node];
  if (live?.epochsKnown === false || live?.hasTold === false) return true;
  // its agent has just started, and had not heard this instance when it reported them
  if (inDoubt(state, now) && newestOnly === true && live?.newestOnly !== true) return true;
  return state.durable.restored?.asked !== undefined && yetToReport(state).includes(node);
}

/**
 * C7: a node with a lease that the data does not know is entered as the owner, unless somebody has seen a higher epoch. Its voters are not known, so only
 * itself may have the lease next. Older decisions about the group are dropped.
 */
export function enterOwner(before: ClusterState, report: Report, held: HeldLease, now: number): Outcome {
  if (!isLater(before, held)) return { state: before, effects: [] };
  const known = before.durable.groups[held.group];
  // the owner on record has renewed in this instance, so there cannot be a later one, unless another coordinator goes on
  const heard = !gathers(before) && known !== undefined && before.volatile.renewals[held.group] !== undefined;
  // mutant: enter-owner/heard
  if (heard && currentOwner(before, known, now) !== undefined) return { state: before, effects: [] };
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
  // a spare is as new as the grant: what was paused stays so
  const isSpare = before.durable.restored?.gathers !== undefined;
  const forgotten = { target: null, pause: isSpare ? group.pause : null, halt: null, run: null };
  const entered: GroupRecord = { ...group, ...forgotten, desired: 'started', failures, lease };
  let state = withGroup(before, entered);
  const record = state.durable.nodes[node];
  // it was ready when it was granted the group
  if (!isSpare && record !== undefined && (record.mode === 'standby' || record.maintenance !== null))
    state = withNode(state, { ...record, mode: 'ready', maintenance: null });
  const about = { node, group: group.name, epoch: held.epoch };
  return { state, effects: [event(now, 'coordinator.restored/unknown-owner', about)] };
}

/**
 * C7: do nodes have a later configuration than this data? They keep it, and nothing is granted until somebody applies the newest document or confirms the
 * old one: groups may have other names and resources by now.
 */
export function hasOlderConfig({ durable }: ClusterState): boolean {
  return (durable.restored?.revision ?? 0) > durable.revision;
}

interface Missing {
  waitingFor: string[];
  revision?: number;
  gathers?: { later?: string };
}

/** What is missing before anything is granted again. */
export function missingSinceRestore(state: ClusterState): Missing {
  const revision = state.durable.restored?.revision;
  const later = laterSpare(state);
  return {
    waitingFor: [...new Set([...yetToReport(state), ...(gathers(state) ? [] : yetToReportInstances(state))])],
    ...(revision !== undefined && hasOlderConfig(state) ? { revision } : {}),
    ...(gathers(state) ? { gathers: later === undefined ? {} : { later } } : {}),
  };
}

/** The member with the newest spare, if that is later than the one which this coordinator began with. */
function laterSpare({ durable, volatile }: ClusterState): string | undefined {
  const began = durable.restored?.gathers?.spare;
  const [newest] = Object.entries(volatile.nodes)
    .flatMap(([node, { spare }]) => (spare == null || durable.nodes[node]?.removed !== false ? [] : [{ node, spare }]))
    .sort((a, b) => compareSpares(b.spare, a.spare));
  return began !== undefined && newest !== undefined && isLaterSpare(newest.spare, began) ? newest.node : undefined;
}

/** The next revision of the configuration: later than any that a node works by. */
export function nextRevision({ durable }: ClusterState): number {
  return Math.max(durable.revision, durable.restored?.revision ?? 0) + 1;
}

/** Until when a lease may still begin that was granted after the data was saved. */
export function restoredUntil(state: ClusterState): number {
  const { restored } = state.durable;
  if (restored === null) return 0;
  return restored.since + takeoverWaitMs(restored.longestLeaseMs, timingOf(state).coordinatorMarginMs);
}

/** When `endRestore` has to run. That time may have passed while the coordinator gathered. */
export function restoreTimes(state: ClusterState, now: number): number[] {
  const { restored } = state.durable;
  if (restored === null) return [];
  const until = restoredUntil(state);
  return until > now || (restored.asked === undefined && !gathers(state)) ? [until] : [];
}

/** C7: may a grant of an earlier instance, which this data may lack, still be on its way? */
export function inDoubt({ volatile }: ClusterState, now: number): boolean {
  return now < volatile.doubtUntil;
}

/** Whether this instance knows that its data is no older copy: only the report of a node can show that it is. */
export function isVouchedFor(state: ClusterState, now: number): boolean {
  const { durable, volatile } = state;
  const hasRun = Object.values(durable.nodes).some(({ removed, agentVersion }) => !removed && agentVersion !== null);
  const hasHeard = Object.keys(volatile.nodes).length > 0;
  return !hasRun || (hasHeard && unheardInDoubt(state, now).length === 0);
}

/**
 * C7: nodes that may still begin by a grant that the data lacks. Until they have heard this instance, nothing that looks free is granted.
 * @param repeated only a grant of this data is sent again: for that, it is enough that the node has reported its epochs.
 */
export function unheardInDoubt(state: ClusterState, now: number, { repeated = false } = {}): string[] {
  if (!inDoubt(state, now)) return [];
  return Object.values(state.durable.nodes)
    .filter((node) => !node.removed && node.declaredDead === null)
    .map((node) => node.name)
    .filter((name) => {
      const live = state.volatile.nodes[name];
      return live?.epochsKnown !== true || !(repeated || live.newestOnly === true); // mutant: doubt/newest-only
    });
}

/** C7: why nothing new is granted by this data yet; undefined: it is. */
export function oldDataBlocker(state: ClusterState, now: number): Reason | undefined {
  if (state.durable.restored !== null) return { rule: 'restored', ...missingSinceRestore(state) };
  const waitingFor = unheardInDoubt(state, now);
  if (waitingFor.length === 0) return undefined;
  return { rule: 'instance-new', waitingFor, remainingMs: state.volatile.doubtUntil - now };
}

/**
 * C7: the data may itself be a copy that was taken during an earlier restore. So after every start all nodes are asked again, and an operator's word
 * counts no more.
 */
export function restoredAgain(restored: Durable['restored'], now: number): Durable['restored'] {
  return restored === null ? null : { ...unasked(restored), since: now, confirmed: false };
}

/** Does it still learn who is there and what runs, because another coordinator may live on for some nodes? (decision 0028) */
export function gathers({ durable: { restored } }: Pick<ClusterState, 'durable'>): boolean {
  return restored?.gathers !== undefined && !restored.confirmed;
}

/** C7: nodes that have not reported their epochs since the restore. While it gathers: that have not reported since they heard this instance. */
export function yetToReport(state: ClusterState): string[] {
  const reported = state.durable.restored?.reported ?? [];
  const isHere = gathers(state)
    ? (name: string) => state.volatile.nodes[name]?.newestOnly === true
    : (name: string) => reported.includes(name);
  const known = Object.values(state.durable.nodes)
    .filter((node) => !node.removed && !isHere(node.name))
    .map((node) => node.name);
  return [...known, ...unknownMembers(state)]; // mutant: recall/unknown-members
}

/**
 * C7: a group that runs everywhere and that the data has as stopped may have been started since, which only its instances show. An agent reports
 * them after its epochs and a probe. These nodes have yet to. The wait has a limit, as a node may not get its replies, or lack the group.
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

/** From now on it is the only coordinator that any node listens to: it renews. */
function endGathering(before: ClusterState, now: number): Outcome {
  const { gathers: known, ...restored } = before.durable.restored ?? {};
  const isComplete = known !== undefined && laterSpare(before) === undefined && yetToReport(before).length === 0;
  if (!isComplete) return { state: before, effects: [] };
  return {
    state: withDurable(before, { restored: restored as Restored }),
    effects: [event(now, 'coordinator.restored/nodes-switched', {})],
  };
}

/** C7: grants continue when every node has answered: then all owners and the highest epochs are known. */
export function endRestore(before: ClusterState, now: number): Outcome {
  const { restored } = before.durable;
  if (gathers(before)) return endGathering(before, now);
  if (restored === null || now < restoredUntil(before)) return { state: before, effects: [] }; // mutant: told-late
  const generation = before.durable.generation + 1;
  const state =
    restored.asked === undefined
      ? withDurable(before, { generation, restored: { ...restored, asked: generation } })
      : before;
  const complete = yetToReport(state).length === 0 && !hasOlderConfig(state);
  if (!complete && !restored.confirmed) return { state, effects: [] }; // mutant: told-all
  if (yetToReportInstances(state).length > 0) return { state, effects: [] };
  // above that of a node which was away: its later document proves nothing any more
  const revision = hasOlderConfig(state) ? nextRevision(state) : state.durable.revision;
  const ended = withDurable(withoutRestoredRoles(state), { restored: null, revision }); // mutant: promotion/restored
  if (restored.confirmed) return { state: ended, effects: [] };
  return { state: ended, effects: [event(now, 'coordinator.history-confirmed/nodes', {})] };
}
