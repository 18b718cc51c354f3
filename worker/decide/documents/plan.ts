/** `plan`: what a new document would do to each group. */

import { reasonText } from '../../../messages/reasons.ts';
import { hasCode, refuses, UNMET } from '../../../messages/refusals.ts';
import type { Plan } from '../../../schemas/api/api.ts';
import type { Reason } from '../../../schemas/api/decisions.ts';
import type { Config, GroupConfig } from '../../../schemas/document/config.ts';
import { formatDuration } from '../../../schemas/duration.ts';
import {
  canChangeGroup,
  exclusiveKeyNames,
  onNode,
  type ResourceDeclaration,
} from '../../../schemas/resources/index.ts';
import { asKnownBy, knowsType, TRANSFERS_RESOURCES } from '../../../schemas/wire/capabilities.ts';
import { declaredKeys } from '../leases/exclusive-keys.ts';
import { hasOlderConfig, missingSinceRestore } from '../leases/history.ts';
import { unmanagedReason } from '../leases/maintenance.ts';
import { newGroup, supports, withDurable } from '../model/records.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { alreadyRunning } from '../placement/already-running.ts';
import { capabilityViolation } from '../placement/capabilities.ts';
import { clearFailuresIfChanged } from '../placement/failure.ts';
import { awaitedGroups } from '../placement/prerequisites.ts';
import { projectionOf } from '../placement/projection.ts';
import { rank } from '../placement/ranking.ts';
import { pendingYieldText } from '../placement/yielding.ts';
import { betterNode } from '../reconcile/failback.ts';
import { reasonToLeave } from '../reconcile/release.ts';
import { violationsText } from '../status/group-state.ts';
import { riskOfNext } from '../status/risks.ts';
import { uncheckedNodes } from '../status/unchecked.ts';
import { areEqual, changedMembers, changeText, isSame, type MemberChange, memberChange } from './members.ts';
import { afterText, effectEverywhere } from './plan-everywhere.ts';
import type { PreflightResults } from './preflight.ts';
import { carryOverGroups, formerNames, type Names } from './successors.ts';

type Effect = Plan['effects'][number];
const order: readonly Effect['effect'][] = ['removed', 'moves', 'restarts', 'created', 'settings', 'unchanged'];

/** `waits`: the change is deferred while the group is paused or on hold. */
type Expected = Effect & { readonly waits?: true };

/** A plan without the text diff, which is too slow for the Durable Object. */
export type PlannedChange = Omit<Plan, 'diff'>;

/**
 * @param current the current document, or '' if there is none. @param next the new one, which parses to `config`.
 * @param preflight the nodes' results for the new document.
 */
export function planChange(
  state: ClusterState,
  current: string,
  next: string,
  config: Config,
  preflight: PreflightResults = new Map(),
): PlannedChange {
  const { revision, config: before } = state.durable;
  const now = state.volatile.lastEventAt;
  const former = formerNames(state, config);
  const heirs = new Map([...former].map(([heir, name]) => [name, heir]));
  const named = carryOverGroups(state, config, now).state;
  const transfers = transfersOf(state, named, config, heirs);
  const states = { state: named, after: withDurable(named, { config }), preflight, transfers };
  const effects: Effect[] = [];
  const risks: NonNullable<Plan['risks']> = {};
  for (const group of Object.values(config.groups)) {
    const name = former.get(group.name);
    const old = name === undefined ? undefined : before?.groups[name];
    const known = old === undefined ? undefined : { ...old, name: group.name };
    const { waits, ...effect } = effectOn(named.durable.groups[group.name], known, group, group.name, states);
    const risk = riskOfNext(named.durable.groups[group.name], old, group);
    if (risk !== undefined) risks[group.name] = risk;
    const notes = [
      ...(old === undefined || old.name === group.name ? [] : [`renamed from ${old.name}`]),
      ...transfers.filter(({ from, to }) => from === old?.name || to === group.name).map(({ text }) => text),
    ];
    const hasOnlyNotes = notes.length > 0 && effect.effect === 'unchanged';
    const rest = hasOnlyNotes ? 'no restart' : effect.detail;
    const late = hasOnlyNotes || waits !== true ? [] : delay(named, group.name, now);
    effects.push({
      ...effect,
      ...(hasOnlyNotes ? { effect: 'settings' } : {}),
      detail: [...notes, rest, ...late].join('; '),
    });
  }
  for (const name of currentGroups(state))
    if (!heirs.has(name)) {
      const old = before?.groups[name];
      const notes = transfers.filter(({ from }) => from === name).map(({ text }) => text);
      const { waits: _, ...effect } = effectOn(state.durable.groups[name], old, undefined, name, states);
      effects.push({ ...effect, detail: [...notes, effect.detail, ...delay(state, name, now)].join('; ') });
    }
  const atNextRenewal = (setting: string) => {
    const detail = `${setting} changes at each node’s next renewal; no restart`;
    effects.push({ group: '*', effect: 'settings', detail });
  };
  const leaseOf = ({ timing, autoLease }: Config) => JSON.stringify([timing, autoLease]);
  if (before !== null && leaseOf(before) !== leaseOf(config)) atNextRenewal('lease timing');
  if (before !== null && before.abstainAfterMs !== config.abstainAfterMs) atNextRenewal('`outage.abstainAfter`');
  const laterRevision = missingSinceRestore(state).revision;
  const unchecked = uncheckedNodes(state, config);
  effects.sort((a, b) => order.indexOf(a.effect) - order.indexOf(b.effect));
  return {
    schema: 'holdfast/plan/v1',
    revision,
    changed: current.trim() !== next.trim(),
    effects,
    ...(Object.keys(risks).length === 0 ? {} : { risks }),
    ...(unchecked.length === 0 ? {} : { unchecked }),
    ...(laterRevision === undefined ? {} : { laterRevision }),
  };
}

/** C7: while the nodes use a later document, they can run groups that the stored one lacks. */
function currentGroups(state: ClusterState): Set<string> {
  const { config, groups } = state.durable;
  const running = hasOlderConfig(state) ? Object.values(groups).filter((group) => ownerNow(group) !== undefined) : [];
  return new Set([...Object.keys(config?.groups ?? {}), ...running.map(({ name }) => name)]);
}

/** Why the change is not made at once: the group is paused or on hold. */
function delay(state: ClusterState, group: string, now: number): string[] {
  const record = state.durable.groups[group];
  if (record === undefined || ownerNow(record) === undefined) return [];
  const kept = unmanagedReason(state, record, now);
  return kept === undefined ? [] : [`not yet: ${reasonText(kept, { group })}`];
}

interface Transfer {
  /** The group's name in the current document. */
  readonly from: string;
  readonly to: string;
  readonly text: string;
  /** The resource's old and new declaration. */
  readonly was: ResourceDeclaration;
  readonly is: ResourceDeclaration;
  /** The node on which the resource keeps running. Undefined if it is stopped. */
  readonly staysOn: string | undefined;
}

/** Resources that change their group. */
function transfersOf(state: ClusterState, named: ClusterState, next: Config, heirs: Names): Transfer[] {
  const homes = new Map(
    Object.values(state.durable.config?.groups ?? {}).flatMap(({ name, resources }) =>
      resources.flatMap((was) => exclusiveKeyNames(was).map((key) => [key, { from: name, was }] as const)),
    ),
  );
  return Object.values(next.groups).flatMap(({ name: to, resources }) =>
    resources.flatMap((resource): Transfer[] => {
      const home = exclusiveKeyNames(resource).flatMap((key) => homes.get(key) ?? [])[0];
      if (home === undefined) return [];
      const { from, was } = home;
      if (heirs.get(from) === to || declares(next.groups[heirs.get(from) ?? ''], resource)) return [];
      const owner = ownerNow(state.durable.groups[from]);
      const taker = named.durable.groups[to];
      const stays =
        owner !== undefined &&
        (owner === ownerNow(taker) || (taker?.lease ?? null) === null) &&
        next.groups[to]?.on.includes(owner) === true &&
        taker?.desired !== 'stopped' &&
        supports(state.durable.nodes[owner], TRANSFERS_RESOURCES) &&
        canChangeGroup(resource) &&
        isSame(was, resource);
      const text = `${resource.id} moves from ${from} to ${to}`;
      return [{ from, to, text, was, is: resource, staysOn: stays ? owner : undefined }];
    }),
  );
}

function ownerNow(record: GroupRecord | undefined): string | undefined {
  const lease = record?.lease ?? null;
  return lease === null || lease.released ? undefined : lease.owner;
}

/** True if the group has this resource, under any id. */
function declares(group: GroupConfig | undefined, resource: ResourceDeclaration): boolean {
  const keys = declaredKeys(group);
  return exclusiveKeyNames(resource).some((key) => keys[key] !== undefined);
}

/** The cluster with the new document, and the preflight results. */
interface Next {
  readonly state: ClusterState;
  readonly after: ClusterState;
  readonly preflight: PreflightResults;
}

function effectOn(
  record: GroupRecord | undefined,
  before: GroupConfig | undefined,
  after: GroupConfig | undefined,
  group: string,
  states: Next & { readonly transfers: readonly Transfer[] },
): Expected {
  const owner = ownerNow(record);
  const everywhere = effectEverywhere(states.state, record, owner, before, after);
  if (everywhere !== undefined) return { group, waits: true, ...everywhere };
  const passed = new Set(
    states.transfers.filter(({ staysOn }) => staysOn !== undefined).flatMap(({ was, is }) => [was, is]),
  );
  const isLeft = (resource: ResourceDeclaration) => !passed.has(resource);
  if (after === undefined) {
    const interrupts = owner !== undefined && (before === undefined || before.resources.some(isLeft));
    const detail = owner === undefined ? 'does not run' : interrupts ? `${owner} stops it` : 'nothing stops';
    return { group, effect: 'removed', detail, interrupts };
  }
  if (before === undefined) {
    const staysOn = states.transfers.find(({ to, staysOn }) => to === group && staysOn !== undefined)?.staysOn;
    const detail = staysOn === undefined ? firstPlace(after, states) : staysText(after, staysOn, isLeft);
    return { group, effect: 'created', detail };
  }
  const moves = (detail: string): Expected => ({ group, effect: 'moves', detail, waits: true });
  const settles = (detail: string): Expected => ({ group, effect: 'settings', detail });
  if (record !== undefined && owner !== undefined && !after.on.includes(owner))
    return moves(
      `${owner} is no longer in its \`on\` list: stops there, ${nextPlace(clearFailuresIfChanged(record, before, after), states)}`,
    );
  const ruled = owner === undefined ? undefined : evictionText(group, owner, states);
  if (ruled !== undefined) return moves(ruled);
  const isEqual = areEqual(before, after);
  const settings = isEqual
    ? ''
    : `${unsupportedText(group, owner, states.after)}${failbackText(record, after, states.after)}${requiresText(before, after)}${stopFailureText(before, after)}${fenceText(before, after, owner, states.after)}`;
  // Compare the owner's view: differences on other nodes do not affect it.
  const sentResources = ({ resources }: GroupConfig) =>
    resources.filter(isLeft).flatMap((one) => (owner === undefined ? one : asRunBy(states.after, owner, one)));
  const [old, now] = [sentResources(before), sentResources(after)];
  const differing = changedMembers(old, now);
  const changed = listed([...differing]);
  if (changed !== '' && record?.desired === 'stopped')
    return settles(`${changed} changed; an operator has stopped the group: it stays down`);
  if (changed !== '' && owner === undefined)
    return settles(`${changed} changed; ${unownedText(record, differing, states.after)}${settings}`);
  const change = owner === undefined ? undefined : memberChange(old, now, states.state.durable.nodes[owner]?.abilities);
  if (owner !== undefined && change !== undefined && (changed !== '' || change.restarts.length > 0))
    return {
      group,
      effect: change.restarts.length > 0 ? 'restarts' : 'settings',
      detail: `${changeText(change, owner)}${deferredText(record, change, states.after)}${settings}`,
      interrupts: change.restarts.length > 0 || change.stops.length > 0,
      waits: true,
    };
  return isEqual ? { group, effect: 'unchanged', detail: 'no change' } : settles(`no restart${settings}`);
}

function deferredText(
  record: GroupRecord | undefined,
  { starts, restarts }: MemberChange,
  after: ClusterState,
): string {
  if (record === undefined || starts.length + restarts.length === 0) return '';
  const awaited = awaitedGroups(after, record, after.volatile.lastEventAt);
  return awaited.length === 0 ? '' : `; starts wait for ${listed(awaited)}`;
}

/** For a group without an owner. If it never had one, running resources are adopted in place. */
function unownedText(record: GroupRecord | undefined, changed: ReadonlySet<string>, after: ClusterState): string {
  const now = after.volatile.lastEventAt;
  const places = record === undefined ? [] : rank(after, record, now);
  for (const { node } of places) {
    const runs = record === undefined ? [] : alreadyRunning(after, record, node, now).filter((id) => !changed.has(id));
    if (runs.length > 0) return `${listed(runs)} of it runs on ${node} already, to be taken over there as it is`;
  }
  return 'it does not run now';
}

/** Where and when a new group would start. */
function firstPlace(group: GroupConfig, next: Next): string {
  const first = afterText(group);
  const { apart, givesWayTo = [] } = group;
  const yielding = givesWayTo.length === 0 ? '' : `, giving way to ${listed(givesWayTo)}`;
  const never = apart.length === 0 ? '' : `, never beside ${apart.join(' or ')}${yielding}`;
  if (group.with.length > 0) return `starts where ${listed(group.with)} runs${never}${first}`;
  const now = next.after.volatile.lastEventAt;
  const { best, against } = placesOf(newGroup(group.name, now), next);
  // A blocked group preempts no other, so the violations of its nodes would name the wrong cause.
  if (best === undefined && projectionOf(next.after, now).heldBack.has(group.name))
    return `cannot start yet; starts later${never}${first}`;
  if (best === undefined) return `cannot start yet: ${against}`;
  return `starts on ${best}, or on the next of its nodes that can${never}${first}`;
}

/** Where a group starts after leaving its node. */
function nextPlace(record: GroupRecord, next: Next): string {
  const { best, against } = placesOf(record, next);
  return best === undefined ? `and cannot start elsewhere yet: ${against}` : `starts on ${best}`;
}

/** The best eligible node, or the violations of all nodes. */
function placesOf(record: GroupRecord, { after, preflight }: Next) {
  const candidates = rank(after, record, after.volatile.lastEventAt).map((candidate) => {
    const checked = preflight.get(candidate.node)?.get(record.name);
    const isAnswered = (reason: Reason) =>
      reason.rule === 'refuses' &&
      (hasCode(reason, 'needs-unknown') || checked?.unmet.some(({ need }) => need === reason.resource) === true);
    const unmet = (checked?.unmet ?? []).map(({ need, reason }) => refuses('need-unmet', need, reason));
    const others = candidate.reasons.filter(
      (reason) => !TRANSIENT.has(reason.rule) && (checked === undefined || !isAnswered(reason)),
    );
    return { ...candidate, reasons: [...unmet, ...others] };
  });
  const able = candidates.filter(({ reasons }) => reasons.every((reason) => 'weight' in reason));
  const [best] = able.toSorted((a, b) => (b.score ?? 0) - (a.score ?? 0));
  if (best !== undefined) return { best: best.node };
  // The plan's warnings already list the unmet needs.
  const isUnmet = candidates.every(({ reasons }) => reasons.some((reason) => hasCode(reason, ...UNMET)));
  return { against: isUnmet ? 'no node meets its needs' : violationsText(candidates, record.name) };
}

/** Violations that end once a node has started or has received the document. */
const TRANSIENT: ReadonlySet<Reason['rule']> = new Set([
  'not-started',
  'unheard',
  'quarantine',
  'outdated-config',
  'epochs-unreported',
  'copy-unknown',
]);

/** For a new group that adopts running resources. */
function staysText(group: GroupConfig, node: string, isLeft: (resource: ResourceDeclaration) => boolean): string {
  const started = group.resources.filter(isLeft).map(({ id }) => id);
  return `keeps running on ${node}${started.length === 0 ? '' : `, which starts ${listed(started)}`}`;
}

const listed = (names: readonly string[]) => names.join(' and ');

/** @returns why a changed rule makes the group leave its node, and where it goes; undefined if none does. */
function evictionText(name: string, owner: string, { state, after }: Next): string | undefined {
  const now = state.volatile.lastEventAt;
  const record = state.durable.groups[name];
  const reasonIn = (one: ClusterState) => reasonToLeave(one, name, now) ?? pendingYieldText(one, name, now);
  const why = reasonIn(after);
  if (record === undefined || why === undefined || reasonIn(state) !== undefined) return undefined;
  const candidates = rank(after, record, now, { asked: true });
  const next = candidates.find(({ node, eligible }) => eligible && node !== owner)?.node;
  return `${why}: stops on ${owner}, ${next === undefined ? 'and waits until it can start elsewhere' : `starts on ${next}`}`;
}

/** The resource as this node would run it; none if its agent is too old for the resource. */
function asRunBy({ durable }: ClusterState, node: string, resource: ResourceDeclaration): ResourceDeclaration[] {
  const { abilities = [] } = durable.nodes[node] ?? {};
  return knowsType(abilities, resource) ? [asKnownBy(abilities, onNode(resource, node))] : [];
}

/** For an owner that keeps the group although its agent is too old for a part of it. */
function unsupportedText(group: string, owner: string | undefined, after: ClusterState): string {
  const violation = owner === undefined ? undefined : capabilityViolation(after, group, owner);
  return violation === undefined ? '' : `; ${owner} ${reasonText(violation, { group })}`;
}

function failbackText(record: GroupRecord | undefined, { failbackMs }: GroupConfig, after: ClusterState): string {
  if (record === undefined || failbackMs === null) return '';
  const node = betterNode(after, record, after.volatile.lastEventAt);
  return node === undefined
    ? ''
    : `; moves to ${node} when that has been able to run it for ${formatDuration(failbackMs)} (failback)`;
}

/** Describes a change of `requires`. */
function requiresText(before: GroupConfig, { requires }: GroupConfig): string {
  if (before.requires === requires) return '';
  return requires === 'uplink'
    ? '; from now on it stops when its node loses the coordinator'
    : '; from now on it keeps running when its node loses the coordinator, while its voters promise not to take over';
}

function stopFailureText(before: GroupConfig, { onStopFailure }: GroupConfig): string {
  if (before.onStopFailure === onStopFailure) return '';
  return `; from now on a node that cannot stop it is ${onStopFailure === undefined ? 'not ' : ''}switched off`;
}

/** Describes a change of `fence`. A group is not stopped because its owner lacks a watchdog. */
function fenceText(
  before: GroupConfig,
  { fence, resetAlways, powerFenced }: GroupConfig,
  owner: string | undefined,
  { durable }: ClusterState,
): string {
  const always =
    before.resetAlways === resetAlways
      ? ''
      : resetAlways === true
        ? '; from now on its node is reset whenever its lease ends without an orderly stop'
        : '; from now on its node is reset only if the guard cannot fence it';
  if (before.fence === fence && before.powerFenced === powerFenced) return always;
  if (powerFenced) return '; from now on a lost owner without a watchdog must be proven off before a takeover';
  if (fence === 'guard') return `; from now on it demands no ${before.powerFenced ? 'power fencing' : 'watchdog'}`;
  const lacks = owner !== undefined && durable.nodes[owner]?.fuse?.kind !== 'watchdog';
  return `; from now on it starts only on nodes with a watchdog${lacks ? `; ${owner}, where it runs, has none: it keeps running there` : ''}${always}`;
}
