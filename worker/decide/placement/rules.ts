/**
 * The placement rules: violations that make a node ineligible for a group, and weights that add to its score. See
 * scores.ts for the ranking, relations.ts for waits on other groups, and ../reconcile/release.ts for leaving a node.
 */

import { refuses } from '../../../messages/refusals.ts';
import type { Reason } from '../../../schemas/api/decisions.ts';
import type { GroupConfig } from '../../../schemas/document/config.ts';
import { MAX_NODES } from '../../../schemas/limits.ts';
import { FENCES_POWER, RESETS_ALWAYS } from '../../../schemas/wire/capabilities.ts';
import { documentRevision } from '../../../schemas/wire/revisions.ts';
import { canRunEverywhere, instanceOn } from '../instances/instances.ts';
import { scorePreference, scoreViolations } from '../instances/scores.ts';
import { abstentionViolation } from '../leases/abstentions.ts';
import { runningElsewhere } from '../leases/exclusive-keys.ts';
import { currentOwner, ownerNamed } from '../leases/lease.ts';
import { awaitsFirstReport, lostSince } from '../leases/liveness.ts';
import { maintenance } from '../leases/maintenance.ts';
import { orderValidUntil } from '../leases/power-off.ts';
import { replicaPreference, replicaViolations } from '../leases/replicas.ts';
import { sharedDiskViolation } from '../leases/same-disk.ts';
import { conditionsOf } from '../model/conditions.ts';
import { iso } from '../model/records.ts';
import type { ClusterState, GroupRecord, NodeRecord } from '../model/state.ts';
import { alreadyRunning } from './already-running.ts';
import { capabilityViolation } from './capabilities.ts';
import { apartViolations, preemptionPreference, yieldingOn } from './displacement.ts';
import { activeFailure } from './failure.ts';
import { needsMoveOf, needsViolations } from './needs.ts';
import { asOrphanIfRunning, orphanViolation } from './orphans.ts';
import { isPlacedBefore, precedenceOf } from './precedence.ts';
import { leadersOf, type Projection, plannedNodes, relationsOf, steadyNode } from './related.ts';

/** Stickiness. The highest weight of `near` is added to this, and a target gets double. */
const OWNER = 1_000;
/** For the last entry of `prefer`. Each entry before it adds the same again. */
const PREFERENCE = 100;

export interface PlacementOptions {
  /** True for a move that an operator requests, to which `failover: manual` does not apply. */
  readonly asked?: boolean;
  /** The planned nodes of the groups that are placed before this one (projection.ts). */
  readonly projection: Projection;
}

/** All violations of the node for this group; empty if it is eligible. */
export function placementViolations(
  state: ClusterState,
  group: GroupRecord,
  node: string,
  now: number,
  options: PlacementOptions,
): Reason[] {
  return [...nodeViolations(state, group, node, now), ...constraintViolations(state, group, node, now, options)];
}

/** The violations that do not come from constraints between groups. */
export function nodeViolations(state: ClusterState, group: GroupRecord, node: string, now: number): Reason[] {
  const record = state.durable.nodes[node];
  if (record === undefined) return [{ rule: 'not-joined' }];
  if (record.removed) return [{ rule: 'removed' }];
  const against: Reason[] = [];
  const live = state.volatile.nodes[node];
  const lost = lostSince(state, node, now);
  if (record.declaredDead !== null && (live === undefined || live.incarnation === record.declaredDead.incarnation))
    against.push({ rule: 'declared-dead', since: iso(record.declaredDead.at) });
  else if (live?.ended === 'retired') against.push({ rule: 'agent-ended', since: iso(live.lastSeenAt) });
  else if (live === undefined && record.agentVersion === null) against.push({ rule: 'not-started' });
  else if (awaitsFirstReport(state, node, now)) against.push({ rule: 'unheard' });
  else if (lost !== undefined && state.volatile.assumedDown?.includes(node))
    against.push({ rule: 'lost', lastSeen: iso(lost.lastSeen ?? now), assumed: true });
  else if (lost !== undefined)
    against.push({ rule: 'lost', lastSeen: lost.lastSeen === null ? null : iso(lost.lastSeen) });
  if (record.mode === 'standby') against.push({ rule: 'standby' });
  if (live?.ended === null && live.leaving) against.push({ rule: 'leaving' });
  const inMaintenance = maintenance(state, node, now);
  if (inMaintenance !== null)
    against.push({ rule: 'maintenance', until: iso(inMaintenance.until), detail: inMaintenance.reason });
  for (const { code, resource, reason, effect } of conditionsOf(state, node, group.name))
    if (effect === 'blocks') against.push(refuses(code, resource, reason));
  const orphan = orphanViolation(state, group, now, node);
  if (orphan !== undefined) against.push(orphan); // mutant: gone/granted
  const abstention = abstentionViolation(state, group, node, now);
  if (abstention !== undefined) against.push(asOrphanIfRunning(state, group, abstention, now));
  const disk = sharedDiskViolation(state, group, node, now);
  if (disk !== undefined) against.push(disk);
  const config = state.durable.config?.groups[group.name];
  const fence = fencingViolation(config, record);
  if (fence !== undefined) against.push(fence); // mutant: fence
  const unknown = capabilityViolation(state, group.name, node);
  if (unknown !== undefined) against.push(unknown);
  const failure = activeFailure(group, node, now);
  if (failure !== undefined)
    against.push({
      rule: 'failed-here',
      resource: failure.resource,
      detail: failure.reason,
      since: iso(failure.at),
      until: iso(failure.until),
    });
  if (live !== undefined && lost === undefined) {
    if (live.readyAt > now) against.push({ rule: 'quarantine', remainingMs: live.readyAt - now });
    const revision = documentRevision(live.revision);
    if (revision !== state.durable.revision)
      against.push({ rule: 'outdated-config', revision, wanted: state.durable.revision });
    // mutant: target-no-grant
    if (now < orderValidUntil(state, node) && config?.everywhere !== true && currentOwner(state, group, now) !== node)
      against.push(refuses('being-fenced', 'fence', 'an order to switch it off is still valid'));
    if (!live.epochsKnown) against.push({ rule: 'epochs-unreported' });
    against.push(...needsViolations(state, group, node, now));
  }
  if (config !== undefined) against.push(...replicaViolations(state, group, config, node));
  if (config !== undefined) against.push(...scoreViolations(state, group, config, node, now));
  return against;
}

/** Compares the fencing that the node reports with the group's `fence`. */
function fencingViolation(config: GroupConfig | undefined, { fuse, abilities }: NodeRecord): Reason | undefined {
  if (fuse?.problem !== undefined) return { rule: 'fuse-unfit', detail: fuse.problem };
  if (config?.fence !== 'watchdog') return undefined;
  if (config.powerFenced && abilities?.includes(FENCES_POWER)) return undefined; // mutant: power/able
  if (fuse?.kind !== 'watchdog') return { rule: 'no-watchdog', has: fuse?.kind ?? null };
  // mutant: watchdog/able
  if (config.resetAlways !== true || abilities?.includes(RESETS_ALWAYS) === true) return undefined;
  const detail =
    abilities === undefined
      ? 'its agent does not support `fence: always`; upgrade it'
      : 'its guard is older than its agent and does not support `fence: always`; replace it while the node is empty (docs/operate.md#replace-the-guard)';
  return refuses('reset-unsupported', 'fence', detail);
}

/** False if `constraintViolations` can be skipped. Every node is evaluated for every group, and few have any. */
export function hasConstraints(state: ClusterState, name: string): boolean {
  const { with: leaders = [], failover = 'automatic' } = state.durable.config?.groups[name] ?? {};
  return leaders.length > 0 || failover === 'manual' || relationsOf(state, name).apart.length > 0;
}

/** `with`, `apart` and `failover: manual`. */
export function constraintViolations(
  state: ClusterState,
  group: GroupRecord,
  node: string,
  now: number,
  { asked = false, projection }: PlacementOptions,
): Reason[] {
  const config = state.durable.config?.groups[group.name];
  if (config === undefined) return [];
  const against: Reason[] = [];
  for (const leader of leadersOf(state, group.name)) {
    const owner = ownerNamed(state, leader, now);
    if (owner !== node) against.push({ rule: 'not-with', group: leader, owner: owner ?? null });
  }
  against.push(...apartViolations(state, group, node, now, projection));
  if (config.failover === 'manual' && !asked && group.target?.node !== node && !mayTakeAutomatically(group, node))
    against.push({ rule: 'manual-failover' });
  return against;
}

/** `failover: manual`: the last owner may take the group, and so may any node after a clean release. */
function mayTakeAutomatically({ lease }: GroupRecord, node: string): boolean {
  if (lease === null || lease.owner === node) return true;
  return lease.released && lease.forced !== true && lease.failed !== true;
}

/** @returns a function for the reasons in favour of a node, each with its weight. `position`: in `on`, from 1. */
export function weightedReasons(
  state: ClusterState,
  group: GroupRecord,
  now: number,
  { projection }: PlacementOptions,
): (node: string, position: number) => Reason[] {
  const { name, lease, target } = group;
  const config = state.durable.config?.groups[name];
  // fast paths: every round of reports scores every node for every group, and few groups use these rules
  const isNear = config?.near !== undefined;
  const mayPreempt = precedenceOf(state).order.length > 0;
  const isReplicated = config?.resources.some(({ type }) => type === 'drbd' || type === 'promote') === true;
  const ownerWeight = isNear ? OWNER + maxNearWeight(state, name) : OWNER;
  const targetWeight = 2 * ownerWeight;
  const needsTarget = needsMoveOf(state, group)?.to;
  return (node, position) => {
    const found: Reason[] = [];
    const add = (reason: Reason | undefined) => reason !== undefined && found.push(reason);
    if (target?.node === node) add({ rule: 'target', operation: target.operation, weight: targetWeight });
    if (lease !== null && needsTarget === node)
      add({ rule: 'target', operation: 'needs', weight: targetWeight, unmetBy: lease.owner });
    // a former owner gets no stickiness if that would preempt another group
    const isSticky =
      node === lease?.owner &&
      (currentOwner(state, group, now) === node || yieldingOn(state, name, node, now, projection).length === 0);
    if (isSticky) add({ rule: 'owner', weight: ownerWeight });
    if (lease === null) {
      const runs = [...alreadyRunning(state, group, node, now), ...runningElsewhere(state, group, node, now)];
      // the group never had an owner, so the node that runs it gets the stickiness
      if (runs.length > 0) add({ rule: 'owner', weight: ownerWeight, runs }); // mutant: first-owner/runs
    }
    if (isNear) found.push(...nearWeights(state, name, node, now, projection));
    if (mayPreempt) found.push(...preemptionPreference(state, name, node, now, projection));
    if (config !== undefined) add(preference(state, config, node));
    if (isReplicated) {
      add(replicaPreference(state, config, node));
      add(scorePreference(state, group, config, node, now));
    }
    add({ rule: 'preference', position, weight: MAX_NODES - position + 1 });
    return found;
  };
}

/** The first entry of `prefer` that is the node's name or one of its labels. */
function preference(state: ClusterState, { prefer }: GroupConfig, node: string): Reason | undefined {
  if (prefer.length === 0) return undefined;
  const labels = state.durable.config?.labels[node] ?? [];
  const index = prefer.findIndex((entry) => entry === node || labels.includes(entry));
  const entry = prefer[index];
  return entry === undefined ? undefined : { rule: 'prefer', entry, weight: PREFERENCE * (prefer.length - index) };
}

/** Advice for the operator when a constraint between groups forbids a move. */
export function adviceFor(reason: Reason, to: string | null): string | undefined {
  switch (reason.rule) {
    case 'not-with':
      return `move ${reason.group} instead, and the groups that run with it follow: \`holdfast move ${reason.group}${to === null ? '' : ` --to ${to}`}\``;
    case 'not-apart':
      if (reason.givesWay === 'comes') return `wait until ${reason.group} has started`;
      return `move ${reason.group} away first: \`holdfast move ${reason.group}\``;
    default:
      return undefined;
  }
}

// Rules for everywhere groups.

/** The rules that apply to an instance, which needs no lease. The other rules concern grants. */
const INSTANCE_RULES: ReadonlySet<Reason['rule']> = new Set([
  'not-joined',
  'removed',
  'declared-dead',
  'agent-ended',
  'not-started',
  'unheard',
  'lost',
  'standby',
  'leaving',
  'refuses',
]);
/** An operator has taken the node out of service, so its instance does not count as missing. */
export const OUT_OF_SERVICE: ReadonlySet<Reason['rule']> = new Set(['standby', 'leaving']);

export function instanceViolations(state: ClusterState, group: GroupRecord, node: string, now: number): Reason[] {
  const found = nodeViolations(state, group, node, now).filter(({ rule }) => INSTANCE_RULES.has(rule));
  const isHere = found.every(({ rule }) => OUT_OF_SERVICE.has(rule));
  if (isHere && !canRunEverywhere(state, node) && currentOwner(state, group, now) !== node)
    found.push(refuses('agent-too-old', 'everywhere', 'its agent is too old to run it without a lease; upgrade it'));
  return found;
}

/** True if the node is eligible for an instance, and the instance is neither failed nor held. */
export function canRunInstance(state: ClusterState, group: string, node: string, now: number): boolean {
  const record = state.durable.groups[group];
  if (record === undefined || instanceViolations(state, record, node, now).length > 0) return false;
  const instance = instanceOn(state, group, node, now);
  return instance === undefined || !['failed', 'held'].includes(instance.state);
}

// `near` scores a node by the groups that run there or are about to. It never makes a node ineligible.

/** For the last entry: more than `prefer`, a replica and `on` together. Each earlier entry adds the same again. */
const NEAR = 1_000;

const entriesOf = ({ durable }: ClusterState, name: string) => durable.config?.groups[name]?.near ?? [];

/** The weight of all entries of the group together. */
function maxNearWeight(state: ClusterState, name: string): number {
  const { length } = entriesOf(state, name);
  return (NEAR * length * (length + 1)) / 2;
}

function nearWeights(state: ClusterState, name: string, node: string, now: number, projection: Projection): Reason[] {
  return entriesOf(state, name).flatMap(({ group, not = false }, index, { length }): Reason[] => {
    const nodes = nodesSeen(state, name, group, now, projection);
    if (nodes.length === 0 || nodes.includes(node) === not) return [];
    const entry = `${not ? 'away from' : 'near'} ${group}`;
    return [{ rule: 'prefer', entry, near: group, weight: NEAR * (length - index) }];
  });
}

function nodesSeen(
  state: ClusterState,
  name: string,
  other: string,
  now: number,
  projection: Projection,
): readonly string[] {
  if (isPlacedBefore(state, other, name)) return plannedNodes(projection, other);
  const node = steadyNode(state, other, now);
  return node === undefined ? [] : [node];
}

/** True if the entry closes a cycle. It may prevent a failback but never causes one: the groups would oscillate. */
export function closesNearCycle(state: ClusterState, name: string, reason: Reason): boolean {
  return reason.rule === 'prefer' && reason.near !== undefined && !isPlacedBefore(state, reason.near, name);
}
