/**
 * Replicated data (DRBD): which nodes have a complete copy, by their reports.
 *
 * The node that was Primary last knows which peers have every write. Its last report counts until another node is Primary, also after its death: a peer that
 * it had lost lacks writes, whatever that peer reports. Where the copy is `guarded`, DRBD writes nothing without a peer before that report is stored here, so
 * the report is never too old.
 */

import type { Reason } from '../../../schemas/api/decisions.ts';
import type { GroupConfig } from '../../../schemas/document/config.ts';
import type { ResourceDeclaration } from '../../../schemas/resources/index.ts';
import { type Copy, diverged, isCurrent, peerOf, wasPrimary } from '../../../schemas/wire/copies.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import type { Effect, Outcome } from '../model/events.ts';
import { computedOnce } from '../model/memo.ts';
import { event } from '../model/outcome.ts';
import { isEqual, withGroup, withNode } from '../model/records.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { isHeldBy } from './lease.ts';

type Replicated = Extract<ResourceDeclaration, { type: 'drbd' }>;

const NONE: readonly Reason[] = [];

/** Weight of a copy with an up-to-date peer: less than an entry of `prefer`, more than a place in `on`. */
const IN_SYNC = 50;

/** The replicated resources of a group. Most have none, and every node is judged for every group. */
const replicatedOf = computedOnce((config: GroupConfig): readonly Replicated[] =>
  config.resources.filter((resource): resource is Replicated => resource.type === 'drbd'),
);

function copyOf(state: ClusterState, node: string, group: string, { id, resource }: Replicated): Copy | undefined {
  const record = state.durable.nodes[node];
  if (record === undefined || record.removed) return undefined;
  return record.copies?.find((copy) => copy.group === group && copy.resource === id && copy.name === resource);
}

/** Why the node's copies do not do. With `target.acceptsLoss` an operator accepts that newer writes are lost. */
export function objectionsByCopy(
  state: ClusterState,
  group: GroupRecord,
  config: GroupConfig,
  node: string,
): readonly Reason[] {
  const replicated = replicatedOf(config);
  if (replicated.length === 0) return NONE;
  const accepted = group.target?.node === node && group.target.acceptsLoss === true;
  return replicated.flatMap((one) => objection(state, group, node, one, accepted) ?? []);
}

function objection(
  state: ClusterState,
  { name: group, writer, writerCopies, alone, writerLost: isWriterLost }: GroupRecord,
  node: string,
  replicated: Replicated,
  accepted: boolean,
): Reason | undefined {
  const resource = replicated.id;
  const copy = copyOf(state, node, group, replicated);
  if (copy === undefined) return { rule: 'copy-unknown', resource };
  const { disk } = copy;
  if (disk !== 'UpToDate' && disk !== 'Consistent')
    return { rule: 'copy-unfit', resource, disk, ...withDetail(copy.problem ?? nextStep(copy, node, writer)) };
  if (accepted) return undefined;
  // whoever wrote last has these too, unless it wrote on without them
  if (isWriterLost && (copy.peers.length === 0 || !copy.peers.every(isCurrent))) {
    const detail =
      'the coordinator that knew who wrote last is lost, so a copy counts only while all its peers are connected and up to date';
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
  const detail = 'it is complete if no peer has gone on without it, which shows when a peer is connected';
  return { rule: 'copy-unfit', resource, disk, ...withDetail(copy.problem ?? detail) };
}

/** The node whose DRBD has written without this copy. It counts where the group's writer has no report on the device, as when that comes from another group. */
function outdatedBy(state: ClusterState, node: string, copy: Copy): string | undefined {
  const outdates = (theirs: Copy) => theirs.name === copy.name && isAhead(theirs, copy) && !isAhead(copy, theirs);
  return Object.values(state.durable.nodes).find(({ name, copies }) => name !== node && copies?.some(outdates))?.name;
}

const isAhead = (one: Copy, other: Copy) => peerOf(one, other.host)?.disk === 'Outdated';

/** This copy writes under its lease, so the stored reports of former writers that call it outdated are superseded. */
function withoutOutdatedMarks(before: ClusterState, node: string, primary: Copy): ClusterState {
  const isSuperseded = (theirs: Copy) =>
    theirs.name === primary.name && theirs.group === primary.group && isAhead(theirs, primary);
  const unmarked = (theirs: Copy): Copy => ({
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

function nextStep({ disk, name, peers }: Copy, node: string, writer: string | null | undefined): string | undefined {
  if (disk === 'Inconsistent' && peers.some(({ disk: theirs }) => theirs === 'UpToDate'))
    return 'it is being synchronised';
  if (disk === 'Inconsistent' && writer != null && writer !== node)
    return `it was being synchronised, and goes on when ${writer} is back, which wrote last`;
  if (disk === 'Inconsistent')
    return `no copy is complete yet; on the node whose data counts, once: \`drbdadm primary --force ${name}\` and \`drbdadm secondary ${name}\``;
  if (disk === 'Outdated') return 'it has missed writes; it catches up when its peer is connected';
  if (disk === 'Diskless' || disk === 'Failed')
    return `its disk is gone; when it is mended: \`drbdadm attach ${name}\``;
  return undefined;
}

/** What speaks for a node: the number of up-to-date peers of its worst copy. */
export function inFavourByCopy(state: ClusterState, config: GroupConfig, node: string): Reason | undefined {
  let worst: Extract<Reason, { rule: 'copy' }> | undefined;
  for (const replicated of replicatedOf(config)) {
    const copy = copyOf(state, node, config.name, replicated);
    if (copy === undefined) continue;
    const replicas = copy.peers.filter(isCurrent).length;
    if (worst !== undefined && worst.replicas <= replicas) continue;
    worst = { rule: 'copy', resource: replicated.id, disk: copy.disk, replicas, weight: replicas > 0 ? IN_SYNC : 0 };
  }
  return worst;
}

/** Are the owner's reports on all copies of the group stored? Then its Primary may go on writing without the peers that it has lost. */
export function copiesStored(state: ClusterState, group: string, node: string): boolean {
  const config = state.durable.config?.groups[group];
  return config !== undefined && replicatedOf(config).length > 0 && !lacksCopy(state, group, node);
}

/** True if no report of this node is stored on some copy of the group. */
export function lacksCopy(state: ClusterState, group: string, node: string): boolean {
  const config = state.durable.config?.groups[group];
  return config === undefined || replicatedOf(config).some((one) => copyOf(state, node, group, one) === undefined);
}

/** The writer's report on this device, whatever group and id it had then. */
function writersReport(
  reported: readonly Copy[] | undefined,
  kept: readonly Copy[] | undefined,
  own: Copy,
): Copy | undefined {
  const isSameDevice = ({ name }: Copy) => name === own.name;
  const last = kept?.find(isSameDevice);
  // the writer wrote nothing without a connected peer, and that one has finished synchronising since
  const hasCaughtUp =
    last !== undefined &&
    peerOf(last, own.host)?.connection === 'Connected' &&
    own.peers.some((peer) => peer.host === last.host && isCurrent(peer));
  return reported?.find(isSameDevice) ?? (hasCaughtUp ? undefined : last);
}

/** Call before a node's copies are replaced by `remaining`: the groups that it wrote last keep the reports that go. */
export function withWriterCopies(before: ClusterState, node: string, remaining: readonly Copy[] = []): ClusterState {
  let state = before;
  for (const copy of before.durable.nodes[node]?.copies ?? []) {
    const group = state.durable.groups[copy.group];
    if (group?.writer !== node || remaining.some(({ name }) => name === copy.name)) continue;
    const others = group.writerCopies?.filter(({ name }) => name !== copy.name) ?? [];
    state = withGroup(state, { ...group, writerCopies: [...others, copy] });
  }
  return state;
}

/** Stores what a node reports of its copies, and who is Primary. */
export function onCopies(before: ClusterState, report: Report, now: number): Outcome {
  const record = before.durable.nodes[report.node];
  if (report.copies === undefined || record === undefined) return { state: before, effects: [] };
  const { incarnation, sentMs } = report;
  const newestMs = record.behindAt?.incarnation === incarnation ? record.behindAt.sentMs : 0;
  if (sentMs !== undefined && sentMs < newestMs) return { state: before, effects: [] };
  const was = record.copies ?? [];
  const copies = isEqual(was, report.copies) ? was : report.copies;
  // stored also if nothing else has changed; agents send copies only with a change, a retry or a question of DRBD
  const isBehind = sentMs !== undefined && copies.some((copy) => writes(copy) && !copy.peers.every(isCurrent));
  const next = { ...record, copies, ...(isBehind ? { behindAt: { incarnation, sentMs } } : {}) };
  let state = copies === was && !isBehind ? before : withNode(withWriterCopies(before, report.node, copies), next);
  const effects: Effect[] = [];
  for (const copy of copies) {
    const group = state.durable.groups[copy.group];
    const owns = isHeldBy(group?.lease ?? null, report);
    if (group !== undefined && owns && writes(copy) && !isKnownWriter(group, report.node)) {
      const { writerLost: _known, writerCopies: _last, alone: _before, ...rest } = group;
      state = withGroup(state, { ...rest, writer: report.node });
    }
    if (owns && writes(copy)) state = withoutOutdatedMarks(state, report.node, copy);
    if (copies !== was) effects.push(...news(before, state, report.node, copy, now));
  }
  return { state, effects };
}

/** Do all copies count by what this node says of them? */
const isKnownWriter = ({ writer, writerLost, alone }: GroupRecord, node: string): boolean =>
  writer === node && writerLost !== true && alone === undefined;

/** `Promoting`: the agent is about to make it Primary, which may happen before the next report. */
const writes = ({ role }: Copy): boolean => role === 'Primary' || role === 'Promoting';

function news(before: ClusterState, after: ClusterState, node: string, copy: Copy, now: number): Effect[] {
  const same = (other: Copy) => other.group === copy.group && other.resource === copy.resource;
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

/** By what DRBD says, or else by the generations of both. Connected copies have not diverged. */
function haveDiverged(one: Copy, other: Copy): boolean {
  const seen = [peerOf(one, other.host), peerOf(other, one.host)];
  if (seen.some((peer) => peer?.connection === 'Connected')) return false;
  return seen.some((peer) => peer?.splitBrain === true) || diverged(one, other) === true;
}

function bothSides(node: string, copy: Copy, other: string, theirs: Copy): string {
  return `${side(node, copy, theirs.host)}; ${side(other, theirs, copy.host)}`;
}

function side(node: string, copy: Copy, other: string): string {
  const behind = peerOf(copy, other)?.behindKiB;
  const generation = copy.generation?.split(':').slice(0, 2).join(':');
  return [
    `${node} is ${copy.role}, ${copy.disk}`,
    ...(wasPrimary(copy) === true && copy.role !== 'Primary' ? ['was Primary when it last wrote'] : []),
    ...(generation === undefined ? [] : [`generation ${generation}`]),
    ...(behind === undefined ? [] : [`${behind} KiB written since they parted`]),
  ].join(', ');
}
