/**
 * Replicated data (DRBD): which nodes have a complete replica, according to their reports.
 *
 * The last Primary knows which peers have every write. Its last report counts until another node is Primary, even after
 * its death: a peer that it had lost lacks writes, whatever that peer reports. If the replica is `guarded`, DRBD writes
 * nothing without a peer until that report is stored here, so the report is never stale.
 */

import type { Reason } from '../../../schemas/api/decisions.ts';
import type { GroupConfig } from '../../../schemas/document/config.ts';
import type { ResourceDeclaration } from '../../../schemas/resources/index.ts';
import { type DrbdReplica, diverged, isCurrent, peerOf, wasPrimary } from '../../../schemas/wire/replicas.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import type { Effect, Outcome } from '../model/events.ts';
import { computedOnce } from '../model/memo.ts';
import { event } from '../model/outcome.ts';
import { isEqual, withGroup, withNode } from '../model/records.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { isHeldBy } from './lease.ts';

type Replicated = Extract<ResourceDeclaration, { type: 'drbd' }>;

const NONE: readonly Reason[] = [];

/** Weight of a replica with an up-to-date peer: less than an entry of `prefer`, more than a place in `on`. */
const IN_SYNC = 50;

/** The replicated resources of a group. Cached: most have none, and every node is evaluated for every group. */
const replicatedOf = computedOnce((config: GroupConfig): readonly Replicated[] =>
  config.resources.filter((resource): resource is Replicated => resource.type === 'drbd'),
);

function replicaOf(
  state: ClusterState,
  node: string,
  group: string,
  { id, resource }: Replicated,
): DrbdReplica | undefined {
  const record = state.durable.nodes[node];
  if (record === undefined || record.removed) return undefined;
  return record.copies?.find((copy) => copy.group === group && copy.resource === id && copy.name === resource);
}

/** Why the node's replicas rule it out. With `target.acceptsLoss` an operator accepts the loss of newer writes. */
export function replicaViolations(
  state: ClusterState,
  group: GroupRecord,
  config: GroupConfig,
  node: string,
): readonly Reason[] {
  const replicated = replicatedOf(config);
  if (replicated.length === 0) return NONE;
  const accepted = group.target?.node === node && group.target.acceptsLoss === true;
  return replicated.flatMap((one) => replicaViolation(state, group, node, one, accepted) ?? []);
}

function replicaViolation(
  state: ClusterState,
  { name: group, writer, writerCopies, alone, writerLost: isWriterLost }: GroupRecord,
  node: string,
  replicated: Replicated,
  accepted: boolean,
): Reason | undefined {
  const resource = replicated.id;
  const copy = replicaOf(state, node, group, replicated);
  if (copy === undefined) return { rule: 'copy-unknown', resource };
  const { disk } = copy;
  if (disk !== 'UpToDate' && disk !== 'Consistent')
    return { rule: 'copy-unfit', resource, disk, ...withDetail(copy.problem ?? nextStep(copy, node, writer)) };
  if (accepted) return undefined;
  // the last writer is unknown, so only a replica that is in sync with all peers is certain to be complete
  if (isWriterLost && (copy.peers.length === 0 || !copy.peers.every(isCurrent))) {
    const detail =
      'the record of the last Primary was lost with the coordinator, so a replica counts only while all its peers are connected and up to date';
    return { rule: 'copy-unfit', resource, disk, detail };
  }
  const last =
    writer == null || writer === node
      ? undefined
      : writersReport(state.durable.nodes[writer]?.copies, writerCopies, copy);
  if (last !== undefined && writer != null && haveDiverged(copy, last))
    return {
      rule: 'split-brain',
      resource,
      name: copy.name,
      other: writer,
      detail: bothSides(node, copy, writer, last),
    };
  const seen = last === undefined ? undefined : peerOf(last, copy.host);
  if (last !== undefined && writer != null && (seen === undefined || !isCurrent(seen))) {
    const { connection, disk: seenAs } = seen ?? { connection: 'not configured', disk: 'DUnknown' };
    return { rule: 'copy-behind', resource, owner: writer, connection, disk: seenAs };
  }
  const ahead = last === undefined ? outdatedBy(state, node, copy) : undefined;
  if (ahead !== undefined)
    return { rule: 'copy-behind', resource, owner: ahead, connection: 'Unknown', disk: 'Outdated' };
  // mutant: alone-copy-behind
  if (alone?.without.includes(node) === true)
    return { rule: 'copy-behind', resource, owner: alone.owner, connection: 'Unknown', disk: 'DUnknown' };
  if (disk === 'UpToDate' || writer === node || last?.guarded === true) return undefined;
  const detail = 'a peer may have newer writes; this is unknown until a peer connects';
  return { rule: 'copy-unfit', resource, disk, ...withDetail(copy.problem ?? detail) };
}

/** The node whose DRBD has outdated this replica. Used if the writer has no report, as for another group's device. */
function outdatedBy(state: ClusterState, node: string, copy: DrbdReplica): string | undefined {
  const outdates = (theirs: DrbdReplica) =>
    theirs.name === copy.name && isAhead(theirs, copy) && !isAhead(copy, theirs);
  return Object.values(state.durable.nodes).find(({ name, copies }) => name !== node && copies?.some(outdates))?.name;
}

const isAhead = (one: DrbdReplica, other: DrbdReplica) => peerOf(one, other.host)?.disk === 'Outdated';

/** This replica writes under its lease, which supersedes reports of former writers that call it outdated. */
function withoutOutdatedMarks(before: ClusterState, node: string, primary: DrbdReplica): ClusterState {
  const isSuperseded = (theirs: DrbdReplica) =>
    theirs.name === primary.name && theirs.group === primary.group && isAhead(theirs, primary);
  const unmarked = (theirs: DrbdReplica): DrbdReplica => ({
    ...theirs,
    peers: theirs.peers.map((peer) => (peer.host === primary.host ? { ...peer, disk: 'DUnknown' } : peer)),
  });
  let state = before;
  for (const record of Object.values(before.durable.nodes))
    if (record.name !== node && record.copies?.some(isSuperseded) === true)
      state = withNode(state, {
        ...record,
        copies: record.copies.map((one) => (isSuperseded(one) ? unmarked(one) : one)),
      });
  return state;
}

const withDetail = (detail: string | undefined) => (detail === undefined ? {} : { detail });

function nextStep(
  { disk, name, peers }: DrbdReplica,
  node: string,
  writer: string | null | undefined,
): string | undefined {
  if (disk === 'Inconsistent' && peers.some(({ disk: theirs }) => theirs === 'UpToDate'))
    return 'it is being synchronised';
  if (disk === 'Inconsistent' && writer != null && writer !== node)
    return `its resync resumes when ${writer}, the last Primary, is back`;
  if (disk === 'Inconsistent')
    return `no replica is complete yet; run once on the node with the data to keep: \`drbdadm primary --force ${name}\` and \`drbdadm secondary ${name}\``;
  if (disk === 'Outdated') return 'it has missed writes; it catches up when its peer is connected';
  if (disk === 'Diskless' || disk === 'Failed') return `its disk is gone; after the repair: \`drbdadm attach ${name}\``;
  return undefined;
}

/** The node's placement weight, from the number of up-to-date peers of its worst replica. */
export function replicaPreference(state: ClusterState, config: GroupConfig, node: string): Reason | undefined {
  let worst: Extract<Reason, { rule: 'copy' }> | undefined;
  for (const replicated of replicatedOf(config)) {
    const copy = replicaOf(state, node, config.name, replicated);
    if (copy === undefined) continue;
    const replicas = copy.peers.filter(isCurrent).length;
    if (worst !== undefined && worst.replicas <= replicas) continue;
    worst = { rule: 'copy', resource: replicated.id, disk: copy.disk, replicas, weight: replicas > 0 ? IN_SYNC : 0 };
  }
  return worst;
}

/** True if the owner's reports of all replicas are stored. Its Primary may then write without its lost peers. */
export function areReplicasStored(state: ClusterState, group: string, node: string): boolean {
  const config = state.durable.config?.groups[group];
  return config !== undefined && replicatedOf(config).length > 0 && !lacksReplicaReport(state, group, node);
}

/** True if a replica of the group has no stored report from this node. */
export function lacksReplicaReport(state: ClusterState, group: string, node: string): boolean {
  const config = state.durable.config?.groups[group];
  return config === undefined || replicatedOf(config).some((one) => replicaOf(state, node, group, one) === undefined);
}

/** The writer's report on this device, whatever group and id it had then. */
function writersReport(
  reported: readonly DrbdReplica[] | undefined,
  kept: readonly DrbdReplica[] | undefined,
  own: DrbdReplica,
): DrbdReplica | undefined {
  const isSameDevice = ({ name }: DrbdReplica) => name === own.name;
  const last = kept?.find(isSameDevice);
  // the writer wrote nothing without a connected peer, and that one has finished synchronising since
  const hasCaughtUp =
    last !== undefined &&
    peerOf(last, own.host)?.connection === 'Connected' &&
    own.peers.some((peer) => peer.host === last.host && isCurrent(peer));
  return reported?.find(isSameDevice) ?? (hasCaughtUp ? undefined : last);
}

/** Call before `remaining` replaces a node's replicas: groups that it wrote last keep the dropped reports. */
export function withWriterReplicas(
  before: ClusterState,
  node: string,
  remaining: readonly DrbdReplica[] = [],
): ClusterState {
  let state = before;
  for (const copy of before.durable.nodes[node]?.copies ?? []) {
    const group = state.durable.groups[copy.group];
    if (group?.writer !== node || remaining.some(({ name }) => name === copy.name)) continue;
    const others = group.writerCopies?.filter(({ name }) => name !== copy.name) ?? [];
    state = withGroup(state, { ...group, writerCopies: [...others, copy] });
  }
  return state;
}

/** Stores a node's replica reports, and which node is Primary. */
export function onReplicas(before: ClusterState, report: Report, now: number): Outcome {
  const record = before.durable.nodes[report.node];
  if (report.copies === undefined || record === undefined) return { state: before, effects: [] };
  const { incarnation, sentMs } = report;
  const newestMs = record.behindAt?.incarnation === incarnation ? record.behindAt.sentMs : 0;
  if (sentMs !== undefined && sentMs < newestMs) return { state: before, effects: [] };
  const was = record.copies ?? [];
  const copies = isEqual(was, report.copies) ? was : report.copies;
  // stored even if nothing else changed; agents send replicas only on a change, a retry or a request from DRBD
  const isBehind = sentMs !== undefined && copies.some((copy) => writes(copy) && !copy.peers.every(isCurrent));
  const next = { ...record, copies, ...(isBehind ? { behindAt: { incarnation, sentMs } } : {}) };
  let state = copies === was && !isBehind ? before : withNode(withWriterReplicas(before, report.node, copies), next);
  const effects: Effect[] = [];
  for (const copy of copies) {
    const group = state.durable.groups[copy.group];
    const owns = isHeldBy(group?.lease ?? null, report);
    if (group !== undefined && owns && writes(copy) && !isKnownWriter(group, report.node)) {
      const { writerLost: _known, writerCopies: _last, alone: _before, ...rest } = group;
      state = withGroup(state, { ...rest, writer: report.node });
    }
    if (owns && writes(copy)) state = withoutOutdatedMarks(state, report.node, copy);
    if (copies !== was) effects.push(...replicaEvents(before, state, report.node, copy, now));
  }
  return { state, effects };
}

/** True if this node's reports are authoritative for all replicas. */
const isKnownWriter = ({ writer, writerLost, alone }: GroupRecord, node: string): boolean =>
  writer === node && writerLost !== true && alone === undefined;

/** `Promoting`: the agent is about to make it Primary, which may happen before the next report. */
const writes = ({ role }: DrbdReplica): boolean => role === 'Primary' || role === 'Promoting';

function replicaEvents(
  before: ClusterState,
  after: ClusterState,
  node: string,
  copy: DrbdReplica,
  now: number,
): Effect[] {
  const same = (other: DrbdReplica) => other.group === copy.group && other.resource === copy.resource;
  const old = before.durable.nodes[node]?.copies?.find(same);
  const about = { node, group: copy.group, resource: copy.resource };
  const effects: Effect[] = [];
  const { disk } = copy;
  if (disk !== old?.disk && (old !== undefined || disk !== 'UpToDate')) {
    const peers = copy.peers.map(({ host, connection, disk }) => ({ host, connection, disk }));
    const code = disk === 'UpToDate' ? 'copy.current' : 'copy.behind';
    effects.push(event(now, code, { ...about, name: copy.name, disk, was: old?.disk, peers }));
  }
  for (const other of Object.values(after.durable.nodes)) {
    const theirs = other.name === node || other.removed ? undefined : other.copies?.find(same);
    if (theirs === undefined || !haveDiverged(copy, theirs)) continue;
    if (old !== undefined && haveDiverged(old, theirs)) continue;
    const sides = bothSides(node, copy, other.name, theirs);
    effects.push(event(now, 'copy.split-brain', { ...about, name: copy.name, sides }));
  }
  return effects;
}

/** Decided by DRBD's own report, or else by the generations. Connected replicas have not diverged. */
function haveDiverged(one: DrbdReplica, other: DrbdReplica): boolean {
  const seen = [peerOf(one, other.host), peerOf(other, one.host)];
  if (seen.some((peer) => peer?.connection === 'Connected')) return false;
  return seen.some((peer) => peer?.splitBrain === true) || diverged(one, other) === true;
}

function bothSides(node: string, copy: DrbdReplica, other: string, theirs: DrbdReplica): string {
  return `${side(node, copy, theirs.host)}; ${side(other, theirs, copy.host)}`;
}

function side(node: string, copy: DrbdReplica, other: string): string {
  const behind = peerOf(copy, other)?.behindKiB;
  const generation = copy.generation?.split(':').slice(0, 2).join(':');
  return [
    `${node} is ${copy.role}, ${copy.disk}`,
    ...(wasPrimary(copy) === true && copy.role !== 'Primary' ? ['was Primary when it last wrote'] : []),
    ...(generation === undefined ? [] : [`generation ${generation}`]),
    ...(behind === undefined ? [] : [`${behind} KiB written since the split`]),
  ].join(', ');
}
