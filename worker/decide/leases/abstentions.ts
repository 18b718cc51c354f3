/**
 * Abstentions (A3, A5): a node that could not reach the coordinator has written down that it keeps out of a lease, so its owner may have run the group without any
 * other voter since. The node may take the group when that incarnation of the owner is known to be over.
 */

import { refuses } from '../../../messages/refusals.ts';
import type { Reason } from '../../../schemas/api/decisions.ts';
import { MAX_GROUPS } from '../../../schemas/limits.ts';
import { RELEASES_ON_REQUEST } from '../../../schemas/wire/abilities.ts';
import type { Reply } from '../../../schemas/wire/reply.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import { asNodesSay, groupOfLease, leaseName } from '../model/group-names.ts';
import { computedOnce } from '../model/memo.ts';
import { isDeclaredDead, isEqual, supports, withGroup, withLive } from '../model/records.ts';
import type { ClusterState, GroupRecord, NodeLive } from '../model/state.ts';
import { lacksCopy } from './copies.ts';
import { isHeldBy } from './lease.ts';
import { liveNode, ownerReports } from './liveness.ts';

type Abstained = NonNullable<Report['abstained']>[number];

/** What all nodes say. Every node is judged for every group. */
const abstentionsOf = computedOnce((nodes: ClusterState['volatile']['nodes']) =>
  Object.entries(nodes).flatMap(([by, { ended, abstained = [] }]) =>
    ended === null ? abstained.map((told) => ({ ...told, by })) : [],
  ),
);

/** A5. @param group that has the lease now; undefined: none has, and `told` has the name of the lease. */
function isOver(state: ClusterState, group: GroupRecord | undefined, told: Abstained, now: number): boolean {
  const { owner, incarnation, epoch } = told;
  if (isDeclaredDead(state.durable.nodes[owner], incarnation)) return true;
  if (liveNode(state, owner)?.deadPredecessors?.includes(incarnation) === true) return true;
  const name = group === undefined ? told.group : leaseName(group);
  if (isLetGo(state, name, told)) return true;
  // another machine may have joined under the owner's name; the same one has the epoch on its disk
  const hasEpoch = (liveNode(state, owner)?.epochs?.[name] ?? 0) >= epoch;
  // that the data has no such lease proves nothing: it may be older than the lease (C7)
  if (group === undefined || group.lease === null)
    return hasEpoch && isReplaced(state, group?.name ?? told.group, told, now);
  const { lease } = group;
  if (lease.released && lease.epoch >= epoch) return true;
  // an owner of a later epoch ends it by its own ask, together with the promise
  if (lease.provenDeadAt !== null && (lease.epoch === epoch || (lease.epoch > epoch && lease.confirmedAt !== null)))
    return true; // mutant: followed-confirmed
  // a late report of an earlier incarnation lacks the epoch too
  const isSameMachine = hasEpoch && (lease.incarnation !== incarnation || lease.barred[owner] === undefined);
  return isSameMachine && isReplaced(state, group.name, told, now);
}

/** Has this incarnation of the owner said that the lease is over? */
function isLetGo({ volatile }: ClusterState, lease: string, { owner, incarnation, epoch }: Abstained): boolean {
  const live = volatile.nodes[owner];
  return live?.incarnation === incarnation && live.letGo?.some(isLease(lease, epoch)) === true;
}

const isLease = (group: string, epoch: number) => (one: { readonly group: string; readonly epoch: number }) =>
  one.group === group && one.epoch === epoch; // mutant: let-go-of-that-epoch

/** Does the owner's machine report as another incarnation, which has found nothing left of the group, and whose quarantine is over? */
function isReplaced(state: ClusterState, group: string, { owner, incarnation }: Abstained, now: number): boolean {
  const live = liveNode(state, owner);
  // mutant: over-after-quarantine
  if (live === undefined || live.incarnation === incarnation || live.readyAt > now) return false;
  return !live.leftovers.some((left) => left.group === group);
}

/** The abstentions from leases of this incarnation, one for each lease, by the names that nodes use. */
function abstentionsFor({ durable, volatile }: ClusterState, { node, incarnation }: Report): Abstained[] {
  const its = abstentionsOf(volatile.nodes)
    .filter((told) => told.owner === node && told.incarnation === incarnation)
    .map((told) => ({ ...told, group: asNodesSay(durable, told.group) }));
  return [...new Map(its.map((told) => [`${told.group} ${told.epoch}`, told])).values()];
}

/**
 * A5: asks an owner about leases that it does not name any more, while others still abstain from them. It could not give them back, or the record of that is
 * gone: with a removed group, or with a lost coordinator. O5: asks about its expired leases as well, whose release may have ended with an earlier agent.
 * @param report it names groups by their leases.
 */
export function leasesAwaited(state: ClusterState, report: Report, now: number): Pick<Reply, 'awaited'> {
  const abstainedFrom = abstentionsFor(state, report).filter(
    (told) => !isOver(state, groupOfLease(state.durable, told.group), told, now),
  );
  const expired = expiredLeases(state, report).filter(({ group, epoch }) => !abstainedFrom.some(isLease(group, epoch)));
  const awaited = [...abstainedFrom, ...expired]
    .filter(({ group, epoch }) => !report.leases.some(isLease(group, epoch)))
    .slice(0, MAX_GROUPS)
    .map(({ group, epoch }) => ({ group, epoch }));
  return awaited.length === 0 ? {} : { awaited };
}

function expiredLeases({ durable, volatile }: ClusterState, report: Report): { group: string; epoch: number }[] {
  if (!supports(report, RELEASES_ON_REQUEST)) return [];
  return Object.entries(volatile.expired).flatMap(([name, epoch]) => {
    const lease = durable.groups[name]?.lease ?? null;
    return isHeldBy(lease, report) && lease.epoch === epoch ? [{ group: asNodesSay(durable, name), epoch }] : [];
  });
}

/** Notes the owner's answer to `leasesAwaited`, for the leases from which somebody still abstains. */
export function onLetGo(state: ClusterState, report: Report): ClusterState {
  const live = state.volatile.nodes[report.node];
  if (report.letGo === undefined || live === undefined) return state;
  const said = [...(live.letGo ?? []), ...report.letGo];
  const letGo = abstentionsFor(state, report).flatMap(({ group, epoch }) => said.find(isLease(group, epoch)) ?? []);
  return withLive(state, report.node, { ...live, letGo });
}

/** Incarnations of a node that may run a group without those which say so, also where this data knows of no such lease. */
export function incarnationsAlone({ volatile }: ClusterState, owner: string): string[] {
  const told = abstentionsOf(volatile.nodes).filter((one) => one.owner === owner);
  return [...new Set(told.map(({ incarnation }) => incarnation))];
}

/**
 * C7: lists the groups that a node may run alone by leases which this data does not know. Another machine must not take the node's name meanwhile: it
 * would pass for the owner's next incarnation, and free those that abstain.
 */
export function unknownLeasesOf(state: ClusterState, owner: string, now: number): string[] {
  const told = abstentionsOf(state.volatile.nodes).filter((one) => {
    const group = state.durable.groups[one.group];
    return one.owner === owner && one.epoch > (group?.lease?.epoch ?? 0) && !isOver(state, group, one, now);
  });
  return [...new Set(told.map(({ group }) => group))];
}

/** What the node is told of its abstentions. It names groups by their leases. */
export function abstentionsOver(state: ClusterState, { abstained = [] }: Report, now: number): Pick<Reply, 'over'> {
  const over = abstained
    .filter((told) => isOver(state, groupOfLease(state.durable, told.group), told, now))
    .map(({ group, incarnation }) => ({ group, incarnation }));
  return over.length === 0 ? {} : { over };
}

type Abstaining = Pick<NodeLive, 'abstained' | 'abstainedAt'>;

/** @returns the old values where the node says the same, so that nothing counts as changed. */
export function abstentionsAfter(before: Abstaining | undefined, { abstained }: Abstaining, now: number): Abstaining {
  if (isEqual(before?.abstained, abstained)) return { abstained: before?.abstained, abstainedAt: before?.abstainedAt };
  return { abstained, abstainedAt: abstained === undefined ? undefined : now };
}

/** A3: nodes that abstain from a lease of the group, and so could not take over from its owner before it has reached them (A4, A5). */
export function abstainingNodes(state: ClusterState, group: GroupRecord, now: number): string[] {
  return abstentionsOf(state.volatile.nodes)
    .filter((told) => told.group === group.name && !isOver(state, group, told, now))
    .map(({ by }) => by);
}

/** Why a node does not claim the group, or is not granted it, although its owner is silent (A3). */
export function objectionByAbstention(
  state: ClusterState,
  group: GroupRecord,
  node: string,
  now: number,
): Reason | undefined {
  const told = abstentionsOf(state.volatile.nodes).find(
    // C7: a lease that this data does not know keeps everybody out
    (one) =>
      one.group === group.name &&
      (one.by === node || one.epoch > (group.lease?.epoch ?? 0)) &&
      !isOver(state, group, one, now),
  );
  if (told === undefined) return undefined;
  if (group.lease !== null && ownerReports(state, group.lease, now)) return undefined;
  const { owner } = told;
  const detail = `${owner} may run it alone since the coordinator was away`;
  // a boot of the machine that is known to be the owner's would have ended the abstention
  const isRejoined =
    (isReplaced(state, group.name, told, now) && liveNode(state, owner)?.epochs !== undefined) ||
    (group.lease?.incarnation === told.incarnation && group.lease.barred[owner] !== undefined);
  return { ...refuses(isRejoined ? 'abstains-rejoined' : 'abstains', group.name, detail), abstains: owner };
}

/**
 * Notes that an owner which does not report may have written replicated data without these nodes, until it says itself which of its peers have everything.
 * Placement needs that after the abstention is over.
 */
export function onAbstained(before: ClusterState, report: Report, now: number): ClusterState {
  let state = before;
  for (const { group: name, owner, incarnation } of report.abstained ?? []) {
    const group = state.durable.groups[name];
    if (group === undefined || (group.lease !== null && ownerReports(state, group.lease, now))) continue;
    const { alone } = group;
    const without = alone?.owner === owner ? alone.without : [];
    if (without.includes(report.node)) continue;
    state = withGroup(state, { ...group, alone: { owner, incarnation, without: [...without, report.node] } });
  }
  return endAlone(state, report);
}

/**
 * An owner that went on says with its first report what has changed of its copies. One that has started anew does when it has probed them, which may be
 * before the abstention is reported.
 */
function endAlone(before: ClusterState, { node, incarnation }: Report): ClusterState {
  const hasCopies = before.volatile.nodes[node]?.hasReportedCopies === true;
  let state = before;
  for (const group of Object.values(before.durable.groups)) {
    if (group.alone?.owner !== node) continue;
    if (group.alone.incarnation !== incarnation && (!hasCopies || lacksCopy(before, group.name, node))) continue;
    const { alone: _over, ...known } = group;
    state = withGroup(state, known);
  }
  return state;
}
