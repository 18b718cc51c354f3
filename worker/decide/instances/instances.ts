/**
 * Groups that run everywhere: on each node of `on`, without a lease. Their records have no lease, so nothing that goes by leases concerns them. Here is which
 * nodes may have something of such a group, and how it fares there; whose turn it is to change it, is in `turns.ts`.
 *
 * A node is on record before it is told of the group, and until it has said that nothing of it is left, or is dead. So when the group gets a lease, or one
 * of its things goes to another group, it is known who may still run it.
 */

import { isServed } from '../../../messages/takeover.ts';
import { ordersOf } from '../../../schemas/document/relations.ts';
import { because } from '../../../schemas/phrases.ts';
import { isNeeded } from '../../../schemas/resources/index.ts';
import { RUNS_EVERYWHERE } from '../../../schemas/wire/abilities.ts';
import type { GroupReport, Report, ResourceReport } from '../../../schemas/wire/report.ts';
import { documentRevision } from '../../../schemas/wire/revisions.ts';
import { currentOwner } from '../leases/lease.ts';
import { liveNode, lostSince } from '../leases/liveness.ts';
import { maintenance } from '../leases/maintenance.ts';
import { revisionFor } from '../leases/things.ts';
import { droppedPrimary } from '../model/databases.ts';
import type { Effect, Outcome } from '../model/events.ts';
import { memoized } from '../model/memo.ts';
import { event } from '../model/outcome.ts';
import { isEqual, supports, withGroup, withLive, withoutKeys } from '../model/records.ts';
import type { ClusterState, GroupRecord, Instance, InstanceReport } from '../model/state.ts';

/** Does the document say so? */
export function runsEverywhere({ durable }: ClusterState, group: string): boolean {
  return durable.config?.groups[group]?.everywhere === true;
}

/** Can the agent of this node do it? Others are not told of such groups: they would stop them. */
export function canRunEverywhere({ durable }: ClusterState, node: string): boolean {
  return supports(durable.nodes[node], RUNS_EVERYWHERE);
}

/** The nodes that may have something of the group without a lease. */
export function nodesWith({ everywhere }: GroupRecord): string[] {
  return Object.keys(everywhere?.nodes ?? {});
}

/** What a node that reports says of the group; undefined: nothing yet, or it does not report. */
export function instanceOn(state: ClusterState, group: string, node: string, now: number): InstanceReport | undefined {
  if (!canRunEverywhere(state, node) || lostSince(state, node, now) !== undefined) return undefined;
  return liveNode(state, node)?.instances?.[group];
}

/** How it fares on a node, also on one that still has it by a lease. */
export function runOn(state: ClusterState, group: GroupRecord, node: string, now: number): Reported | undefined {
  const { name, lease, run } = group;
  if (currentOwner(state, group, now) !== node) return instanceOn(state, name, node, now);
  return run !== null && run.epoch === lease?.epoch && lostSince(state, node, now) === undefined ? run : undefined;
}

type Reported = Pick<InstanceReport, 'state'> & { readonly resources: readonly ResourceReport[] };

/** Of `promotable: all`: why the instance takes no writes although it runs. */
export function outsideOfQuorum({ roles }: GroupRecord, node: string): 'partitioned' | 'syncing' | undefined {
  const { probe, role } = roles?.members[node] ?? {};
  if (role !== 'promoted') return undefined;
  return probe?.condition?.kind === 'partitioned' ? 'partitioned' : probe?.isSyncing && 'syncing';
}

function isUp(
  state: ClusterState,
  group: GroupRecord,
  node: string,
  now: number,
  isReady: (resource: ResourceReport) => boolean,
): boolean {
  const told = runOn(state, group, node, now);
  if (told === undefined || !isServed(told.state) || outsideOfQuorum(group, node) !== undefined) return false;
  const { resources = [] } = state.durable.config?.groups[group.name] ?? {};
  const needed = new Set(resources.filter(({ policy }) => isNeeded(policy)).map(({ id }) => id));
  return told.resources.every((resource) => isReady(resource) || !needed.has(resource.id));
}

/** Does the node serve it? A check that fails now and then does not change that before it counts as a failure. */
export function isServedOn(state: ClusterState, group: GroupRecord, node: string, now: number): boolean {
  return isUp(state, group, node, now, ({ check, wasUp }) => check !== 'warming' || wasUp === true);
}

/** Is every check well there, too? Only then may another node be taken down. */
export function isWellOn(state: ClusterState, group: GroupRecord, node: string, now: number): boolean {
  return isUp(state, group, node, now, ({ check = 'well' }) => check === 'well');
}

const IS: Readonly<Record<InstanceReport['state'], string>> = {
  starting: 'is starting',
  running: 'is running',
  degraded: 'is degraded',
  held: 'is on hold',
  stopping: 'is stopping',
  stopped: 'is stopped',
  failed: 'has failed',
};

/** How the group fares on a node, as a predicate of the group: `has failed`. @param where behind the verb, such as ` there`. */
export function instanceStateText({ state, resources }: InstanceReport, where = ''): string {
  const warming = resources.find(({ check }) => check === 'warming');
  if (warming !== undefined) return `waits${where} for the first success of the check of ${warming.id}`;
  return `${IS[state]}${where}${state === 'held' ? ' until `holdfast group cleanup`' : ''}`;
}

/** The same with the reason: `has failed (nginx: exit code 1)`. */
export function instanceText(told: InstanceReport, where = ''): string {
  const culprit = culpritOf(told);
  const why = culprit?.reason === undefined ? told.reason : `${culprit.id}: ${culprit.reason}`;
  return `${instanceStateText(told, where)}${why === undefined ? '' : ` (${why})`}`;
}

/** The same as a sentence, where the node would be taken for what has failed: `nginx failed on alice: exit code 1`. */
export function instanceSentence(node: string, told: InstanceReport): string {
  const culprit = culpritOf(told);
  if (told.state !== 'failed') return `it ${instanceText(told, ` on ${node}`)}`;
  return `${culprit?.id ?? 'it'} failed on ${node}${because(culprit?.reason ?? told.reason)}`;
}

const culpritOf = ({ resources }: InstanceReport) =>
  resources.find((one) => one.state === 'failed') ?? resources.find((one) => one.reason !== undefined);

/** The nodes that serve it, in the order of `on`. */
export const servingNodes = memoized((state, name, now): readonly string[] => {
  const group = state.durable.groups[name];
  const { on = [] } = state.durable.config?.groups[name] ?? {};
  return group === undefined ? [] : on.filter((node) => isServedOn(state, group, node, now));
});

type Told = Pick<GroupReport, 'state' | 'resources'>;

const isAllDown = ({ resources }: Told) =>
  resources.length > 0 && resources.every(({ state }) => state === 'stopped' || state === 'unknown');

/** The state of an instance for the record. An agent calls one that is paused and down `degraded`, which would count as served. */
function stateOnRecord(state: ClusterState, name: string, told: Told): Told['state'] {
  const config = state.durable.config?.groups[name];
  const mayWait = config !== undefined && ordersOf(config).length > 0;
  return mayWait && told.state === 'degraded' && isAllDown(told) ? 'stopped' : told.state;
}

/** Does the node have something of the group that runs, starts or stops? */
export function hasBegun(state: ClusterState, group: GroupRecord, node: string, now: number): boolean {
  const told = instanceOn(state, group.name, node, now);
  if (told === undefined) return currentOwner(state, group, now) === node;
  return told.state !== 'stopped' && told.state !== 'failed' && !isAllDown(told);
}

/** Takes over what a node says of its groups without a lease. */
export function onInstances(state: ClusterState, report: Report, now: number): ClusterState {
  // nothing runs both ways: this agent has yet to start what it has a lease of
  const leased = new Set(report.leases.map(({ group }) => group));
  const told = (report.groups ?? []).filter(({ group, epoch }) => epoch === 0 && !leased.has(group));
  const live = liveNode(state, report.node);
  if (told.length === 0 || live === undefined) return state;
  // C7: after a restore the numbers of revisions repeat
  const isByThisData = report.epochs === undefined && live.hasTold;
  const said = told.map(({ group, epoch: _none, forMs, revision, ...reported }) => {
    const rest = { ...reported, state: stateOnRecord(state, group, reported) };
    const known = live.instances?.[group];
    const by = isByThisData && revision !== undefined ? { revision } : {};
    // a change may have taken it down and up again since the last report
    const isSame = known?.revision === by.revision && known?.restarts === rest.restarts;
    const since = isSame && known?.state === rest.state ? known.since : now - forMs;
    const one: InstanceReport = { ...rest, since, ...by };
    return [group, isEqual(known, one) ? known : one] as const;
  });
  if (said.every(([group, one]) => live.instances?.[group] === one)) return state;
  const instances = { ...live.instances };
  for (const [group, one] of said) if (one !== undefined) instances[group] = one;
  return withLive(state, report.node, { ...live, instances });
}

/** C7: a group that is stopped by restored data, and that a node has started after that stop, was started after the data was saved. */
export function enterStarted(before: ClusterState, report: Report, now: number): Outcome {
  const { node } = report;
  const { restored } = before.durable;
  if (restored === null || maintenance(before, node, now) !== null) return { state: before, effects: [] };
  let state = before;
  const effects: Effect[] = [];
  for (const reported of report.groups ?? []) {
    const { group: name, epoch, forMs } = reported;
    const group = state.durable.groups[name];
    if (epoch !== 0 || group?.desired !== 'stopped' || !runsEverywhere(state, name)) continue;
    const isStoppedSince = (group.stoppedAt ?? 0) >= Math.min(now - forMs, restored.since);
    const isStarted = reported.state === 'starting' || (isServed(reported.state) && !isAllDown(reported));
    if (!isStarted || isStoppedSince) continue;
    state = withGroup(state, { ...group, desired: 'started' });
    effects.push(event(now, 'coordinator.restored/unknown-instance', { node, group: name }));
  }
  return { state, effects };
}

/** Brings the record of who may run what in line with the document and the reports. */
export function updateInstances(before: ClusterState, now: number): Outcome {
  let state = before;
  for (const group of Object.values(before.durable.groups)) {
    const isConcerned = group.everywhere !== undefined || runsEverywhere(before, group.name);
    if (!isConcerned && unknownOn(before, group.name, now).length === 0) continue;
    const wanted = wantedOn(before, group, now);
    const old = group.everywhere?.nodes ?? {};
    const added = [...wanted, ...unknownOn(before, group.name, now)].filter((node) => old[node] === undefined);
    const left = Object.keys(old).filter((node) => !wanted.includes(node) && hasNothing(before, group.name, node, now));
    const current = Object.entries(old).filter(
      ([node, { things }]) => things !== undefined && worksByNewest(before, group.name, node, now),
    );
    if (added.length + left.length + current.length === 0) continue;
    const fresh: Instance = {};
    const nodes = {
      ...old,
      ...Object.fromEntries([...current.map(([node]) => node), ...added].map((node) => [node, fresh])),
    };
    const everywhere = { turn: group.everywhere?.turn ?? null, nodes: withoutKeys(nodes, left) };
    const { everywhere: _over, ...plain } = group;
    const isOver = !runsEverywhere(before, group.name) && Object.keys(everywhere.nodes).length === 0;
    state = withGroup(state, isOver ? plain : { ...group, everywhere });
  }
  return { state, effects: [] };
}

/** The nodes that are told to run it. One that has it by a lease gives that back first. */
function wantedOn(state: ClusterState, group: GroupRecord, now: number): string[] {
  if (!runsEverywhere(state, group.name)) return [];
  const { on = [] } = state.durable.config?.groups[group.name] ?? {};
  const owner = currentOwner(state, group, now);
  return [...on, ...droppedPrimary(state, group)].filter((node) => {
    const record = state.durable.nodes[node];
    if (record === undefined || record.removed || record.declaredDead !== null) return false;
    return node !== owner && canRunEverywhere(state, node);
  });
}

/** C7: nodes that run it without a lease, of which restored data may know nothing. */
function unknownOn(state: ClusterState, group: string, now: number): string[] {
  return Object.entries(state.volatile.nodes).flatMap(([node, { instances }]) => {
    if (instances?.[group] === undefined || state.durable.nodes[node]?.removed !== false) return [];
    const told = instanceOn(state, group, node, now);
    return told === undefined || told.state === 'stopped' ? [] : [node];
  });
}

function worksByNewest(state: ClusterState, group: string, node: string, now: number): boolean {
  return instanceOn(state, group, node, now)?.revision === revisionFor(state, node);
}

/** Does the node report that nothing of the group is left, by the newest configuration? */
function hasNothing(state: ClusterState, group: string, node: string, now: number): boolean {
  if (worksByNewest(state, group, node, now)) return instanceOn(state, group, node, now)?.state === 'stopped';
  // an agent that has gone back to an older version stops what runs without a lease, and tells of what it cannot stop
  const live = liveNode(state, node);
  if (live === undefined || canRunEverywhere(state, node) || lostSince(state, node, now) !== undefined) return false;
  return (
    documentRevision(live.revision) === state.durable.revision && !live.leftovers.some((left) => left.group === group)
  );
}

/** Groups of which the node may have something without a lease. */
export function groupsOn({ durable }: ClusterState, node: string): string[] {
  return Object.values(durable.groups).flatMap((group) => (nodesWith(group).includes(node) ? [group.name] : []));
}

/** The same without for those that it has stopped, as a node in standby does. */
export function instancesOn(state: ClusterState, node: string, now: number): string[] {
  const isDrained = state.durable.nodes[node]?.mode === 'standby';
  return groupsOn(state, node).filter((name) => !isDrained || instanceOn(state, name, node, now)?.state !== 'stopped');
}

/** Nothing of these groups runs on the node any more. */
export function withoutInstances(before: ClusterState, node: string, groups: readonly string[]): ClusterState {
  let state = before;
  for (const name of groups) {
    const group = before.durable.groups[name];
    if (group?.everywhere === undefined) continue;
    const { nodes, turn } = group.everywhere;
    const everywhere = { nodes: withoutKeys(nodes, [node]), turn: turn?.node === node ? null : turn };
    state = withGroup(state, { ...group, everywhere });
  }
  return state;
}
