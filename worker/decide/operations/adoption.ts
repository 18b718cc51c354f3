/**
 * Replaces a lost coordinator (decision 0028). The new one starts from a node's recovery snapshot or an older copy of
 * the data, and learns the rest from reports, as after a restore (C7). The old one may still serve some nodes, so
 * nothing is renewed or granted until every node has switched, or an operator has vouched for the missing nodes.
 */

import { restoredWaitsFor } from '../../../messages/restored.ts';
import type { Config } from '../../../schemas/document/config.ts';
import { KEEPS_RECOVERY_SNAPSHOT } from '../../../schemas/wire/capabilities.ts';
import {
  type Adoption,
  isLaterSnapshot,
  nextTerm,
  type RecoverySnapshot,
  readVersion,
  termOf,
} from '../../../schemas/wire/recovery-snapshot.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import { namesAfter, withGroupsCarriedOver, withNewGroups } from '../documents/successors.ts';
import { isAwaitingNodes, missingSinceRestore, unknownMembers } from '../leases/history.ts';
import { timingOf } from '../leases/lease.ts';
import type { Effect, EventOf, Outcome } from '../model/events.ts';
import { groupOfLease } from '../model/group-names.ts';
import { event, refuse } from '../model/outcome.ts';
import { mapValues, memberSince, membersOf, newGroup, newNode, supports, withDurable } from '../model/records.ts';
import type { ClusterState, Durable, NodeRecord } from '../model/state.ts';
import { withoutCoordinatorHost } from '../power/devices.ts';
import { withBarred } from './node-actions.ts';
import { upcoming } from './schedule.ts';
import { onTrial } from './trial.ts';

export function onAdopt(before: ClusterState, { adoption, config }: EventOf<'adopt'>, now: number): Outcome {
  const { spare: snapshot, epochs } = adoption;
  const { durable } = before;
  const kind = classifyAdoption(before, adoption);
  if (kind === 'of-another')
    return refuse(
      before,
      'cluster-exists',
      `another cluster ${durable.cluster} is here already, with ${Object.keys(durable.nodes).length} nodes of its own; nothing was changed. Start the new coordinator with an empty data directory`,
    );
  if (kind === 'here') return { state: before, effects: [] };
  const known = withWriterLost(
    adoptsSnapshot(before, adoption).spare ? withSnapshot(before, snapshot, config, now) : before,
  );
  const unknown = [...new Set([...unknownMembers(before), ...unrecordedMembers(known, snapshot)])];
  const restored = {
    ...(unknown.length > 0 && { unknown }),
    since: now,
    reported: [],
    confirmed: false,
    gathers: { spare: snapshot.version },
    longestLeaseMs: Math.max(durable.restored?.longestLeaseMs ?? 0, timingOf(known).leaseMs),
  };
  const highestEpochs = { ...known.durable.highestEpochs };
  for (const [lease, epoch] of Object.entries(epochs))
    highestEpochs[lease] = Math.max(highestEpochs[lease] ?? 0, epoch);
  const reported = reportedGeneration(adoption);
  const isAhead = termOf(durable.generation) > termOf(reported);
  const generation = isAhead ? durable.generation : nextTerm(Math.max(reported, durable.generation));
  const state = withDurable(withoutCoordinatorHost(known), {
    history: snapshot.history,
    generation,
    highestEpochs,
    restored,
  });
  const webhooksLost = isEmpty(before) && snapshot.webhooks;
  const hasMembers = membersOf(state).length > 0;
  const { waitingFor, gathers } = missingSinceRestore(state);
  const facts = { revision: state.durable.revision, waitingFor, hasMembers, ...gathers, webhooksLost };
  const dropped = lostOperationEvents(snapshot.timed ?? [], durable, now);
  return { state, effects: [event(now, 'coordinator.restored/adopted', facts), ...dropped] };
}

/** The snapshot's members that joined after the coordinator's own data was saved, or joined again after a removal. */
function unrecordedMembers({ durable }: ClusterState, { nodes, version, revision }: RecoverySnapshot): string[] {
  // a standby marks a snapshot that is older than its copy with revision 0, and replaces its version
  if (revision === 0) return [];
  const { generation, at } = readVersion(version);
  const isUnrecorded = (known: NodeRecord | undefined) =>
    known === undefined || (known.removed && (generation > durable.generation || at > memberSince(known)));
  return nodes.map(({ name }) => name).filter((name) => isUnrecorded(durable.nodes[name]));
}

const reportedGeneration = ({ spare: snapshot, coordinator }: Adoption) =>
  Math.max(coordinator?.generation ?? 0, readVersion(snapshot.version).generation);

/**
 * `here`: this coordinator is already in charge. `later`: it still awaits nodes, and started from an earlier snapshot.
 * `new`: it is empty, or has a copy of the data.
 */
function classifyAdoption(state: ClusterState, adoption: Adoption): 'of-another' | 'here' | 'later' | 'new' {
  const { durable, volatile } = state;
  const { spare: snapshot, coordinator } = adoption;
  if (isEmpty(state)) return 'new';
  if (durable.history !== snapshot.history) return 'of-another';
  const began = isAwaitingNodes({ durable }) ? durable.restored?.gathers?.spare : undefined;
  if (began !== undefined && isLaterSnapshot(snapshot.version, began)) return 'later';
  const isKnown = coordinator?.instance === volatile.instance;
  return isKnown || termOf(durable.generation) > termOf(reportedGeneration(adoption)) ? 'here' : 'new';
}

const isEmpty = ({ durable }: ClusterState) => durable.revision === 0 && Object.keys(durable.nodes).length === 0;

/** Whether to adopt the snapshot, and its document. At equal revisions the coordinator's own data may be newer. */
export function adoptsSnapshot(state: ClusterState, adoption: Adoption) {
  const kind = classifyAdoption(state, adoption);
  const { revision } = state.durable;
  const isNewer = (kind === 'new' || kind === 'later') && adoption.spare.revision > revision;
  const isAsNew = adoption.spare.revision === revision && (kind === 'later' || isEmpty(state));
  return { spare: isNewer || isAsNew, document: isNewer };
}

/** The lost coordinator may since have recorded that an owner wrote without its peers (leases/replicas.ts). */
export function withWriterLost(state: ClusterState): ClusterState {
  return withDurable(state, { groups: mapValues(state.durable.groups, (group) => ({ ...group, writerLost: true })) });
}

/** Overwrites the stored state with the snapshot, but keeps the facts that nodes have reported about themselves. */
function withSnapshot(
  stored: ClusterState,
  snapshot: RecoverySnapshot,
  reported: Durable['config'],
  now: number,
): ClusterState {
  const config = snapshot.revision === stored.durable.revision ? stored.durable.config : reported;
  const named = config === null ? stored : withNamesOf(stored, snapshot, config);
  // C3: a different key may be a different machine, which does not know its predecessor's promises.
  const before = snapshot.nodes
    .filter(({ name, publicKey }) => (named.durable.nodes[name]?.publicKey ?? publicKey) !== publicKey)
    .reduce((state, { name }) => withBarred(state, name), named);
  const { durable } = before;
  const nodes: Record<string, NodeRecord> = {};
  const { at } = readVersion(snapshot.version);
  // A node that the snapshot lacks was removed, unless it joined later.
  for (const node of Object.values(durable.nodes))
    nodes[node.name] = { ...node, slot: undefined, removed: node.removed || memberSince(node) <= at };
  for (const { name, publicKey, mode, maintenance = null, slot, endpoint } of snapshot.nodes) {
    const known =
      durable.nodes[name]?.publicKey === publicKey
        ? durable.nodes[name]
        : { ...newNode(name, publicKey, now), memberChangedAt: now };
    nodes[name] = { ...known, removed: false, mode, maintenance, slot, endpoint: known.endpoint ?? endpoint ?? null };
  }
  // Groups that the snapshot lacks keep their records, and their leases end like those of any removed group.
  const groups = { ...durable.groups };
  for (const { name, lease = name, desired, pause = null } of snapshot.groups) {
    if (config?.groups[name] === undefined) continue;
    groups[name] = {
      ...(groups[name] ?? newGroup(name, now)),
      ...(lease === name ? {} : { id: lease }),
      desired,
      pause,
    };
  }
  return withDurable(before, {
    config,
    revision: snapshot.revision,
    nodes,
    groups: withNewGroups(groups, config, now),
  });
}

/** Renames each stored group to the snapshot's name for its lease. Unlisted groups keep their leases. */
function withNamesOf(state: ClusterState, snapshot: RecoverySnapshot, config: Config): ClusterState {
  const heirs = new Map<string, string>();
  for (const { name, lease = name } of snapshot.groups) {
    const known = groupOfLease(state.durable, lease);
    if (known !== undefined && config.groups[name] !== undefined) heirs.set(known.name, name);
  }
  for (const name of Object.keys(state.durable.groups))
    if (!heirs.has(name) && snapshot.groups.every((group) => group.name !== name)) heirs.set(name, name);
  return withGroupsCarriedOver(state, namesAfter(state, heirs, config), config);
}

/** The reply while nodes are awaited. Older agents do not know the problem `gathering`, and get an empty reply. */
export function replyAwaitingNodes(state: ClusterState, report: Report): Outcome {
  const waits = restoredWaitsFor(missingSinceRestore(state));
  const detail = `a new coordinator has taken over, and waits for ${waits}`;
  const problem = supports(report, KEEPS_RECOVERY_SNAPSHOT) ? ({ code: 'gathering', detail } as const) : undefined;
  return { state, effects: [], verdicts: { problem, leases: [], grants: [], refused: [] } };
}

// Replacing the coordinator's data can lose scheduled operations and a pending rollback. Operators are notified.

type Timed = NonNullable<RecoverySnapshot['timed']>;

export function timedOf(durable: Durable): Timed {
  const timed = upcoming(durable).map(({ operation, what, at }) => ({ operation, what: `the ${what} at ${at}` }));
  const tried = onTrial(durable);
  if (tried === undefined) return timed;
  return [...timed, { operation: tried.id, what: `the rollback of the unconfirmed revision ${tried.trial.revision}` }];
}

/** An event for each operation that the data lacks. The others fail by themselves, as after any restore. */
export function lostOperationEvents(timed: Timed, { operations }: Durable, now: number): Effect[] {
  return timed
    .filter(({ operation }) => !Object.hasOwn(operations, operation))
    .map(({ operation, what }) => event(now, 'operation.finished/lost', { id: operation, title: what }));
}
