/**
 * The rules of placement: all that keeps a group from a node, and all that speaks for a node. `scores.ts` ranks the nodes by them. What a group has to
 * wait for on whatever node is in `relations.ts`, when it leaves its node in `../leases/release.ts`.
 */

import { refuses } from '../../../messages/refusals.ts';
import type { Reason } from '../../../schemas/api/decisions.ts';
import type { GroupConfig } from '../../../schemas/document/config.ts';
import { MAX_NODES } from '../../../schemas/limits.ts';
import { missingCapabilities } from '../../../schemas/resources/index.ts';
import { RESETS_ALWAYS } from '../../../schemas/wire/abilities.ts';
import { documentRevision } from '../../../schemas/wire/revisions.ts';
import { canRunEverywhere, instanceOn } from '../instances/instances.ts';
import { inFavourByScore, objectionsByScore } from '../instances/scores.ts';
import { objectionByAbstention } from '../leases/abstentions.ts';
import { inFavourByCopy, objectionsByCopy } from '../leases/copies.ts';
import { currentOwner, ownerNamed } from '../leases/lease.ts';
import { lostSince, unheardYet } from '../leases/liveness.ts';
import { maintenance } from '../leases/maintenance.ts';
import { objectionByDisk } from '../leases/same-disk.ts';
import { runningElsewhere } from '../leases/things.ts';
import { conditionsOf } from '../model/conditions.ts';
import { iso } from '../model/records.ts';
import type { ClusterState, GroupRecord, NodeRecord } from '../model/state.ts';
import { alreadyRunning } from './already-running.ts';
import { inFavourByWay, inTheWayOn, objectionsByApart } from './displacement.ts';
import { failureInForce } from './failure.ts';
import { objectionsByNeeds, wayGiven } from './needs.ts';
import { choosesBefore, precedenceOf } from './precedence.ts';
import { goingTo, leadersOf, type Outlook, relationsOf, steadyNode } from './related.ts';
import { objectionByStray } from './strays.ts';

/** Weights of what speaks for a node. Each is more than all below it together: the owner's grows by that of `near`, and a target has twice the owner's. */
const OWNER = 1_000;
/** For the last entry of `prefer`. Each entry before it adds the same again. */
const PREFERENCE = 100;

export interface Asked {
  /** An operator asks for a move: `failover: manual` does not count then. */
  readonly asked?: boolean;
  /** Where the groups are going that choose before this one (outlook.ts). */
  readonly outlook: Outlook;
}

/** Everything that speaks against a node for this group; empty: it may run it. */
export function objections(
  state: ClusterState,
  group: GroupRecord,
  node: string,
  now: number,
  options: Asked,
): Reason[] {
  return [...objectionsOfNode(state, group, node, now), ...objectionsByGroups(state, group, node, now, options)];
}

/** Those that have nothing to do with other groups. */
export function objectionsOfNode(state: ClusterState, group: GroupRecord, node: string, now: number): Reason[] {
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
  else if (unheardYet(state, node, now)) against.push({ rule: 'unheard' });
  else if (lost !== undefined)
    against.push({ rule: 'lost', lastSeen: lost.lastSeen === null ? null : iso(lost.lastSeen) });
  if (record.mode === 'standby') against.push({ rule: 'standby' });
  if (live?.ended === null && live.leaving) against.push({ rule: 'leaving' });
  const resting = maintenance(state, node, now);
  if (resting !== null) against.push({ rule: 'maintenance', until: iso(resting.until), detail: resting.reason });
  for (const { code, resource, reason, effect } of conditionsOf(state, node, group.name))
    if (effect === 'blocks') against.push(refuses(code, resource, reason));
  const stray = objectionByStray(state, group, now, node);
  if (stray !== undefined) against.push(stray); // mutant: gone/granted
  const word = objectionByAbstention(state, group, node, now);
  if (word !== undefined) against.push(word);
  const disk = objectionByDisk(state, group, node, now);
  if (disk !== undefined) against.push(disk);
  const config = state.durable.config?.groups[group.name];
  const fence = objectionByFencing(config, record);
  if (fence !== undefined) against.push(fence); // mutant: fence
  const unknown = objectionByAgent(config, record);
  if (unknown !== undefined) against.push(unknown);
  const failure = failureInForce(group, node, now);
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
    if (!live.epochsKnown) against.push({ rule: 'epochs-unreported' });
    against.push(...objectionsByNeeds(state, group, node, now));
  }
  if (config !== undefined) against.push(...objectionsByCopy(state, group, config, node));
  if (config !== undefined) against.push(...objectionsByScore(state, group, config, node, now));
  return against;
}

/** `fence`: what the node reports to have against what the group demands. */
function objectionByFencing(demand: GroupConfig | undefined, { fuse, abilities }: NodeRecord): Reason | undefined {
  if (fuse?.problem !== undefined) return { rule: 'fuse-unfit', detail: fuse.problem };
  if (demand?.fence !== 'watchdog') return undefined;
  if (fuse?.kind !== 'watchdog') return { rule: 'no-watchdog', has: fuse?.kind ?? null };
  // mutant: watchdog/able
  if (demand.resetAlways !== true || abilities?.includes(RESETS_ALWAYS) === true) return undefined;
  const detail =
    abilities === undefined
      ? 'its agent does not know `fence: always`; upgrade it'
      : 'its guard is older than its agent and does not know `fence: always`; replace it while the node is empty (docs/operations.md, Upgrade)';
  return refuses('reset-unsupported', 'fence', detail);
}

/** What the group would lack there, because the agent does not know it and is not told of it (`asKnownBy`, `knowsType`). */
function objectionByAgent(
  config: GroupConfig | undefined,
  { abilities = [], agentVersion }: NodeRecord,
): Reason | undefined {
  if (agentVersion === null) return undefined;
  for (const resource of config?.resources ?? [])
    for (const { refusal } of missingCapabilities(abilities, resource))
      if (refusal !== undefined) return refuses('agent-too-old', resource.id, `its agent knows ${refusal}; upgrade it`);
  return undefined;
}

/** Can `objectionsByGroups` object at all? Most groups have no such rules, and every node is judged for every group. */
export function hasRules(state: ClusterState, name: string): boolean {
  const { with: leaders = [], failover = 'automatic' } = state.durable.config?.groups[name] ?? {};
  return leaders.length > 0 || failover === 'manual' || relationsOf(state, name).apart.length > 0;
}

/** `with`, `apart` and `failover: manual`. */
export function objectionsByGroups(
  state: ClusterState,
  group: GroupRecord,
  node: string,
  now: number,
  { asked = false, outlook }: Asked,
): Reason[] {
  const config = state.durable.config?.groups[group.name];
  if (config === undefined) return [];
  const against: Reason[] = [];
  for (const leader of leadersOf(state, group.name)) {
    const owner = ownerNamed(state, leader, now);
    if (owner !== node) against.push({ rule: 'not-with', group: leader, owner: owner ?? null });
  }
  against.push(...objectionsByApart(state, group, node, now, outlook));
  if (config.failover === 'manual' && !asked && group.target?.node !== node && !mayTakeUnasked(group, node))
    against.push({ rule: 'manual-failover' });
  return against;
}

/** `failover: manual`: the last owner may take the group, and any node if the owner gave it back in order. */
function mayTakeUnasked({ lease }: GroupRecord, node: string): boolean {
  if (lease === null || lease.owner === node) return true;
  return lease.released && lease.forced !== true && lease.failed !== true;
}

/**
 * What speaks for a node, each with its weight.
 * @param position of the node in the `on` list, from 1.
 */
export function merits(
  state: ClusterState,
  group: GroupRecord,
  node: string,
  position: number,
  now: number,
  { outlook }: Asked,
): Reason[] {
  const { name, lease, target } = group;
  const config = state.durable.config?.groups[name];
  // every node is judged for every group with each report, and most groups have no `near` and nothing that gives way
  const isNear = config?.near !== undefined;
  const ofOwner = isNear ? OWNER + mostByNear(state, name) : OWNER;
  const ofTarget = 2 * ofOwner;
  const found: Reason[] = [];
  if (target?.node === node) found.push({ rule: 'target', operation: target.operation, weight: ofTarget });
  if (lease !== null && wayGiven(state, group)?.to === node)
    found.push({ rule: 'target', operation: 'needs', weight: ofTarget, unmetBy: lease.owner });
  // having had it last is no reason to drive out another group
  const isBack =
    node === lease?.owner &&
    (currentOwner(state, group, now) === node || inTheWayOn(state, name, node, now, outlook).length === 0);
  if (isBack) found.push({ rule: 'owner', weight: ofOwner });
  const runs =
    lease === null ? [...alreadyRunning(state, group, node, now), ...runningElsewhere(state, group, node, now)] : [];
  // the group never had an owner, and this node counts like one
  if (runs.length > 0) found.push({ rule: 'owner', weight: ofOwner, runs }); // mutant: first-owner/runs
  if (isNear) found.push(...inFavourByNear(state, name, node, now, outlook));
  if (precedenceOf(state).order.length > 0) found.push(...inFavourByWay(state, name, node, now, outlook));
  const preferred = config === undefined ? undefined : preference(state, config, node);
  if (preferred !== undefined) found.push(preferred);
  const copy = config === undefined ? undefined : inFavourByCopy(state, config, node);
  if (copy !== undefined) found.push(copy);
  const score = config === undefined ? undefined : inFavourByScore(state, group, config, node, now);
  if (score !== undefined) found.push(score);
  found.push({ rule: 'preference', position, weight: MAX_NODES - position + 1 });
  return found;
}

/** The first entry of `prefer` that is the node's name or one of its labels. */
function preference(state: ClusterState, { prefer }: GroupConfig, node: string): Reason | undefined {
  if (prefer.length === 0) return undefined;
  const labels = state.durable.config?.labels[node] ?? [];
  const index = prefer.findIndex((entry) => entry === node || labels.includes(entry));
  const entry = prefer[index];
  return entry === undefined ? undefined : { rule: 'prefer', entry, weight: PREFERENCE * (prefer.length - index) };
}

/** What an operator can do where a rule between groups forbids a move. */
export function adviceFor(reason: Reason, to: string | null): string | undefined {
  switch (reason.rule) {
    case 'not-with':
      return `move ${reason.group} instead, what runs with it follows: \`holdfast move ${reason.group}${to === null ? '' : ` --to ${to}`}\``;
    case 'not-apart':
      if (reason.givesWay === 'comes') return `wait until ${reason.group} has started`;
      return `move ${reason.group} away first: \`holdfast move ${reason.group}\``;
    default:
      return undefined;
  }
}

// Rules for everywhere groups.

/** What is against a node that needs no lease: the rest of the rules is about grants. */
const AGAINST: ReadonlySet<Reason['rule']> = new Set([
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
/** An operator has taken the node out of service: it is not missing. */
export const ASIDE: ReadonlySet<Reason['rule']> = new Set(['standby', 'leaving']);

export function against(state: ClusterState, group: GroupRecord, node: string, now: number): Reason[] {
  const found = objectionsOfNode(state, group, node, now).filter(({ rule }) => AGAINST.has(rule));
  const isHere = found.length === 0 || found.every(({ rule }) => ASIDE.has(rule));
  if (isHere && !canRunEverywhere(state, node) && currentOwner(state, group, now) !== node)
    found.push(refuses('agent-too-old', 'everywhere', 'its agent is too old to run it without a lease; upgrade it'));
  return found;
}

/** Is it being started, stopped, or about to be? */
export function isOnItsWay(state: ClusterState, group: string, node: string, now: number): boolean {
  const record = state.durable.groups[group];
  if (record === undefined || against(state, record, node, now).length > 0) return false;
  const told = instanceOn(state, group, node, now);
  return told === undefined || !['failed', 'held'].includes(told.state);
}

// `near`: what speaks for a node because of the groups that run there, or are about to. It never speaks against one.

/** For the last entry: more than `prefer`, a copy and `on` together. Each entry before it adds the same again. */
const NEAR = 1_000;

const entriesOf = ({ durable }: ClusterState, name: string) => durable.config?.groups[name]?.near ?? [];

/** The weight of all entries of the group together. */
function mostByNear(state: ClusterState, name: string): number {
  const { length } = entriesOf(state, name);
  return (NEAR * length * (length + 1)) / 2;
}

function inFavourByNear(state: ClusterState, name: string, node: string, now: number, outlook: Outlook): Reason[] {
  return entriesOf(state, name).flatMap(({ group, not = false }, index, { length }): Reason[] => {
    const nodes = nodesSeen(state, name, group, now, outlook);
    if (nodes.length === 0 || nodes.includes(node) === not) return [];
    const entry = `${not ? 'away from' : 'near'} ${group}`;
    return [{ rule: 'prefer', entry, near: group, weight: NEAR * (length - index) }];
  });
}

function nodesSeen(state: ClusterState, name: string, other: string, now: number, outlook: Outlook): readonly string[] {
  if (choosesBefore(state, other, name)) return goingTo(outlook, other);
  const node = steadyNode(state, other, now);
  return node === undefined ? [] : [node];
}

/** Of an entry that closes a circle. It may keep its group from failing back, but never moves it: the groups would chase each other. */
export function onlyHolds(state: ClusterState, name: string, reason: Reason): boolean {
  return reason.rule === 'prefer' && reason.near !== undefined && !choosesBefore(state, reason.near, name);
}
