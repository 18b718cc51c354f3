/**
 * Everywhere groups run on each node of `on`, without a lease, so no lease rule applies to them. This file tracks which
 * nodes may have an instance, and its state. Rollout slots are assigned in reconcile/.
 *
 * A node is recorded before it is sent the group, and until it reports the group stopped or is dead. So when the group
 * gets a lease, or one of its resources moves to another group, the nodes that may still run it are known.
 */

import { isServed } from '../../../messages/takeover.ts';
import { ordersOf } from '../../../schemas/document/relations.ts';
import { because } from '../../../schemas/phrases.ts';
import { isNeeded } from '../../../schemas/resources/index.ts';
import { RUNS_EVERYWHERE } from '../../../schemas/wire/capabilities.ts';
import type { GroupReport, Report, ResourceReport } from '../../../schemas/wire/report.ts';
import { documentRevision } from '../../../schemas/wire/revisions.ts';
import { revisionFor } from '../leases/exclusive-keys.ts';
import { currentOwner } from '../leases/lease.ts';
import { liveNode, lostSince } from '../leases/liveness.ts';
import { maintenance } from '../leases/maintenance.ts';
import { droppedPrimary } from '../model/databases.ts';
import type { Effect, Outcome } from '../model/events.ts';
import { memoizedByGroup } from '../model/memo.ts';
import { event } from '../model/outcome.ts';
import { isEqual, mapGroups, nodesOf, supports, withGroup, withLive, withoutKeys } from '../model/records.ts';
import type { ClusterState, GroupRecord, Instance, InstanceReport } from '../model/state.ts';

/** True if the document declares the group `everywhere`. */
export function runsEverywhere({ durable }: ClusterState, group: string): boolean {
  return durable.config?.groups[group]?.everywhere === true;
}

/** True if the node's agent supports everywhere groups. Other agents would stop them, so they are sent none. */
export function canRunEverywhere({ durable }: ClusterState, node: string): boolean {
  return supports(durable.nodes[node], RUNS_EVERYWHERE);
}

/** The nodes that may run resources of the group without a lease. */
export function nodesWith({ everywhere }: GroupRecord): string[] {
  return Object.keys(everywhere?.nodes ?? {});
}

/** The node's report of its instance; undefined if there is none yet, or the node is lost. */
export function instanceOn(state: ClusterState, group: string, node: string, now: number): InstanceReport | undefined {
  if (!canRunEverywhere(state, node) || lostSince(state, node, now) !== undefined) return undefined;
  return liveNode(state, node)?.instances?.[group];
}

/** The group's state on a node, even if that node still holds a lease of it. */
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
  const instance = runOn(state, group, node, now);
  if (instance === undefined || !isServed(instance.state) || outsideOfQuorum(group, node) !== undefined) return false;
  const { resources = [] } = state.durable.config?.groups[group.name] ?? {};
  const needed = new Set(resources.filter(({ policy }) => isNeeded(policy)).map(({ id }) => id));
  return instance.resources.every((resource) => isReady(resource) || !needed.has(resource.id));
}

/** True if the node serves the group. A failing check does not change that until it counts as a failure. */
export function isServedOn(state: ClusterState, group: GroupRecord, node: string, now: number): boolean {
  return isUp(state, group, node, now, ({ check, wasUp }) => check !== 'warming' || wasUp === true);
}

/** True if the node serves the group and its checks are healthy. Only then may another instance be stopped. */
export function isHealthyOn(state: ClusterState, group: GroupRecord, node: string, now: number): boolean {
  return isUp(state, group, node, now, ({ check = 'well' }) => check === 'well');
}

const STATE_TEXTS: Readonly<Record<InstanceReport['state'], string>> = {
  starting: 'is starting',
  running: 'is running',
  degraded: 'is degraded',
  held: 'is on hold',
  stopping: 'is stopping',
  stopped: 'is stopped',
  failed: 'has failed',
};

/** The instance's state as a predicate: `has failed`. @param where follows the verb, such as ` there`. */
export function instanceStateText({ state, resources }: InstanceReport, where = ''): string {
  const warming = resources.find(({ check }) => check === 'warming');
  if (warming !== undefined) return `waits${where} for the first success of the check of ${warming.id}`;
  return `${STATE_TEXTS[state]}${where}${state === 'held' ? ' until `holdfast group cleanup`' : ''}`;
}

/** The instance's state with its reason: `has failed (nginx: exit code 1)`. */
export function instanceText(instance: InstanceReport, where = ''): string {
  const culprit = culpritOf(instance);
  const why = culprit?.reason === undefined ? instance.reason : `${culprit.id}: ${culprit.reason}`;
  return `${instanceStateText(instance, where)}${why === undefined ? '' : ` (${why})`}`;
}

/** A full sentence, so that the failure is not read as the node's: `nginx failed on alice: exit code 1`. */
export function instanceSentence(node: string, instance: InstanceReport): string {
  const culprit = culpritOf(instance);
  if (instance.state !== 'failed') return `it ${instanceText(instance, ` on ${node}`)}`;
  return `${culprit?.id ?? 'it'} failed on ${node}${because(culprit?.reason ?? instance.reason)}`;
}

const culpritOf = ({ resources }: InstanceReport) =>
  resources.find((one) => one.state === 'failed') ?? resources.find((one) => one.reason !== undefined);

/** The nodes that serve it, in the order of `on`. */
export const servingNodes = memoizedByGroup([], (state, group, now): readonly string[] =>
  nodesOf(state, group.name).filter((node) => isServedOn(state, group, node, now)),
);

type ReportedState = Pick<GroupReport, 'state' | 'resources'>;

const isAllDown = ({ resources }: ReportedState) =>
  resources.length > 0 && resources.every(({ state }) => state === 'stopped' || state === 'unknown');

/** The state to record. An agent reports a paused, stopped instance as `degraded`, which would count as served. */
function stateOnRecord(state: ClusterState, name: string, instance: ReportedState): ReportedState['state'] {
  const config = state.durable.config?.groups[name];
  const mayWait = config !== undefined && ordersOf(config).length > 0;
  return mayWait && instance.state === 'degraded' && isAllDown(instance) ? 'stopped' : instance.state;
}

/** True if a resource of the group is running, starting or stopping on the node. */
export function hasBegun(state: ClusterState, group: GroupRecord, node: string, now: number): boolean {
  const instance = instanceOn(state, group.name, node, now);
  if (instance === undefined) return currentOwner(state, group, now) === node;
  return instance.state !== 'stopped' && instance.state !== 'failed' && !isAllDown(instance);
}

/** Records the node's reports of groups without a lease. */
export function onInstances(state: ClusterState, report: Report, now: number): ClusterState {
  // a group never runs both with and without a lease: the agent has yet to start the leased one
  const leased = new Set(report.leases.map(({ group }) => group));
  const unleased = (report.groups ?? []).filter(({ group, epoch }) => epoch === 0 && !leased.has(group));
  const live = liveNode(state, report.node);
  if (unleased.length === 0 || live === undefined) return state;
  // C7: after a restore the numbers of revisions repeat
  const isByThisData = report.epochs === undefined && live.hasReportedKeys;
  const updates = unleased.map(({ group, epoch: _none, forMs, revision, ...reported }) => {
    const rest = { ...reported, state: stateOnRecord(state, group, reported) };
    const known = live.instances?.[group];
    const by = isByThisData && revision !== undefined ? { revision } : {};
    // a change may have taken it down and up again since the last report
    const isSame = known?.revision === by.revision && known?.restarts === rest.restarts;
    const since = isSame && known?.state === rest.state ? known.since : now - forMs;
    const one: InstanceReport = { ...rest, since, ...by };
    return [group, isEqual(known, one) ? known : one] as const;
  });
  if (updates.every(([group, one]) => live.instances?.[group] === one)) return state;
  const instances = { ...live.instances };
  for (const [group, one] of updates) if (one !== undefined) instances[group] = one;
  return withLive(state, report.node, { ...live, instances });
}

/** C7: marks a group as started if restored data has it stopped, but a node started it after that stop. */
export function recordStartedInstances(before: ClusterState, report: Report, now: number): Outcome {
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

/** Reconciles the recorded instances with the document and the reports. */
export function updateInstances(state: ClusterState, group: GroupRecord, now: number): GroupRecord {
  const isConcerned = group.everywhere !== undefined || runsEverywhere(state, group.name);
  if (!isConcerned && unknownOn(state, group.name, now).length === 0) return group;
  const wanted = wantedOn(state, group, now);
  const old = group.everywhere?.nodes ?? {};
  const added = [...wanted, ...unknownOn(state, group.name, now)].filter((node) => old[node] === undefined);
  const left = Object.keys(old).filter(
    (node) => !wanted.includes(node) && isFullyStopped(state, group.name, node, now),
  );
  const current = Object.entries(old).filter(
    ([node, { things }]) => things !== undefined && hasLatestRevision(state, group.name, node, now),
  );
  if (added.length + left.length + current.length === 0) return group;
  const fresh: Instance = {};
  const nodes = {
    ...old,
    ...Object.fromEntries([...current.map(([node]) => node), ...added].map((node) => [node, fresh])),
  };
  const everywhere = { turn: group.everywhere?.turn ?? null, nodes: withoutKeys(nodes, left) };
  const { everywhere: _over, ...plain } = group;
  const isOver = !runsEverywhere(state, group.name) && Object.keys(everywhere.nodes).length === 0;
  return isOver ? plain : { ...group, everywhere };
}

/** The nodes that must run the group. A node that holds its lease releases that first. */
function wantedOn(state: ClusterState, group: GroupRecord, now: number): string[] {
  if (!runsEverywhere(state, group.name)) return [];
  const owner = currentOwner(state, group, now);
  return [...nodesOf(state, group.name), ...droppedPrimary(state, group)].filter((node) => {
    const record = state.durable.nodes[node];
    if (record === undefined || record.removed || record.declaredDead !== null) return false;
    return node !== owner && canRunEverywhere(state, node);
  });
}

/** C7: nodes that run the group without a lease. Restored data may not record them. */
function unknownOn(state: ClusterState, group: string, now: number): string[] {
  return Object.entries(state.volatile.nodes).flatMap(([node, { instances }]) => {
    if (instances?.[group] === undefined || state.durable.nodes[node]?.removed !== false) return [];
    const instance = instanceOn(state, group, node, now);
    return instance === undefined || instance.state === 'stopped' ? [] : [node];
  });
}

function hasLatestRevision(state: ClusterState, group: string, node: string, now: number): boolean {
  return instanceOn(state, group, node, now)?.revision === revisionFor(state, node);
}

/** True if the node reports the group fully stopped under the latest configuration. */
function isFullyStopped(state: ClusterState, group: string, node: string, now: number): boolean {
  if (hasLatestRevision(state, group, node, now)) return instanceOn(state, group, node, now)?.state === 'stopped';
  // a downgraded agent stops resources without a lease, and reports those that it cannot stop as orphans
  const live = liveNode(state, node);
  if (live === undefined || canRunEverywhere(state, node) || lostSince(state, node, now) !== undefined) return false;
  return (
    documentRevision(live.revision) === state.durable.revision && !live.leftovers.some((left) => left.group === group)
  );
}

/** The groups that the node may run without a lease. */
export function groupsOn({ durable }: ClusterState, node: string): string[] {
  return Object.values(durable.groups).flatMap((group) => (nodesWith(group).includes(node) ? [group.name] : []));
}

/** `groupsOn` without the groups that a drained node has stopped. */
export function instancesOn(state: ClusterState, node: string, now: number): string[] {
  const isDrained = state.durable.nodes[node]?.mode === 'standby';
  return groupsOn(state, node).filter((name) => !isDrained || instanceOn(state, name, node, now)?.state !== 'stopped');
}

/** Records that these groups no longer run on the node. */
export function withoutInstances(before: ClusterState, node: string, groups: readonly string[]): ClusterState {
  return mapGroups(before, (group) => {
    if (group.everywhere === undefined || !groups.includes(group.name)) return group;
    const { nodes, turn } = group.everywhere;
    const everywhere = { nodes: withoutKeys(nodes, [node]), turn: turn?.node === node ? null : turn };
    return { ...group, everywhere };
  });
}
