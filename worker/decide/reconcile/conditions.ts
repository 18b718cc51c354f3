/** Stores the conditions that nodes report, and emits `node.refuses` and `node.accepts` when they begin and end. */

import { refusalsShown } from '../../../messages/refusals.ts';
import { foldSteps } from '../../../schemas/fold-steps.ts';
import { MAX_GROUPS, NEEDS_CALM_MS, NEEDS_STEADY_MS, REFUSAL_FORGET_MS } from '../../../schemas/limits.ts';
import { RUNS_PREFLIGHT } from '../../../schemas/wire/capabilities.ts';
import { type NodeCondition, toCondition } from '../../../schemas/wire/conditions.ts';
import type { Refusal, Report } from '../../../schemas/wire/report.ts';
import { lostSince } from '../leases/liveness.ts';
import { acceptsAgain, isDeclaredOn } from '../model/conditions.ts';
import type { Effect, Outcome } from '../model/events.ts';
import { event } from '../model/outcome.ts';
import { isEqual, supports, withLive, withNode, withVolatile } from '../model/records.ts';
import type { ClusterState, NodeRecord } from '../model/state.ts';
import { groupsWithNeeds, isNotLeader, needsStatusOf, unmetText } from '../placement/needs.ts';
import { sharedNodes } from '../placement/related.ts';

export function onConditions(before: ClusterState, report: Report, now: number): Outcome {
  return foldSteps(before, [onRefusals, onMissingResources], (state, step) => step(state, report, now));
}

function refusesEvent(state: ClusterState, node: string, condition: NodeCondition, now: number): Effect {
  const { group, resource, reason, code, effect } = condition;
  if (effect === 'degrades') return event(now, 'node.refuses/non-critical', { node, group, resource, reason });
  if (code !== 'node-unavailable') return event(now, 'node.refuses', { node, group, resource, reason });
  const owned = Object.values(state.durable.groups).filter(({ lease }) => lease?.owner === node && !lease.released);
  return event(now, 'node.refuses/all', { node, reason, running: owned.map(({ name }) => name) });
}

function onRefusals(state: ClusterState, report: Report, now: number): Outcome {
  const record = state.durable.nodes[report.node];
  if (report.refusals === undefined || record === undefined) return { state, effects: [] };
  // agents also report orphans as refusals, for older coordinators
  const isOrphan = ({ group, resource }: Refusal) =>
    resource === group && report.leftovers?.some((left) => left.group === group) === true;
  const refusals = report.refusals.filter((refusal) => !isOrphan(refusal));
  if (isEqual(record.refusals, refusals)) return { state, effects: [] };
  const emitted = recentlyEmitted(state, record, now);
  const effects: Effect[] = refusalsShown(refusals)
    .filter((refusal) => emitted[JSON.stringify(refusal)] === undefined)
    .map((refusal) => refusesEvent(state, report.node, toCondition(refusal, 'refusals'), now));
  const refuses = withRefusesSince(withNode(state, { ...record, refusals }), report.node, refusals, now);
  if (refusals.length === 0)
    effects.push(...acceptsAgain(refuses, report.node, event(now, 'node.accepts', { node: report.node })));
  const current = Object.fromEntries(refusals.map((refusal) => [JSON.stringify(refusal), now]));
  const emittedNow = refusals.length === 0 ? {} : { ...emitted, ...current };
  const emittedRefusals = { ...state.volatile.emittedRefusals, [report.node]: emittedNow };
  return { state: withVolatile(refuses, { emittedRefusals }), effects };
}

function withRefusesSince(state: ClusterState, node: string, refusals: readonly Refusal[], now: number): ClusterState {
  const live = state.volatile.nodes[node];
  if (live === undefined) return state;
  const refusesSince = Object.fromEntries(refusals.map(({ group }) => [group, live.refusesSince?.[group] ?? now]));
  return withLive(state, node, { ...live, refusesSince });
}

/** Refusals with a recent event. Two alternating reasons must not cause an event on every change. */
function recentlyEmitted(state: ClusterState, { name, refusals }: NodeRecord, now: number): Record<string, number> {
  const recent = Object.entries(state.volatile.emittedRefusals[name] ?? {})
    .filter(([, at]) => at <= now && now - at < REFUSAL_FORGET_MS)
    .slice(-MAX_GROUPS);
  return Object.fromEntries([...recent, ...refusals.map((refusal) => [JSON.stringify(refusal), now] as const)]);
}

/** False if the configuration has dropped the resource, or it runs on the node. */
function isStillMissing(state: ClusterState, node: string, missing: Refusal): boolean {
  const { lease, run } = state.durable.groups[missing.group] ?? {};
  const isUp = run?.resources.some(({ id, state: is }) => id === missing.resource && is === 'running') === true;
  return isDeclaredOn(state, node, missing) && !(isUp && lease?.owner === node && lease.epoch === run?.epoch);
}

/** A report may omit groups, such as those that the node runs. Their last reported value is kept. */
function onMissingResources(state: ClusterState, { node, lacks: reported }: Report, now: number): Outcome {
  const record = state.durable.nodes[node];
  const { lacks: known = [] } = record ?? {};
  if (record === undefined || (reported === undefined && known.length === 0)) return { state, effects: [] };
  // an older agent never reports `lacks`, so after a downgrade the stored entries would never clear
  const before = reported === undefined && !supports(record, RUNS_PREFLIGHT) ? [] : known;
  const reportedGroups = new Set(reported?.map(({ group }) => group));
  const lacks = [
    ...before.filter((missing) => !reportedGroups.has(missing.group) && isStillMissing(state, node, missing)),
    ...(reported ?? [])
      .flatMap(({ group, parts }) => parts.map((part) => ({ group, ...part })))
      .filter((missing) => isDeclaredOn(state, node, missing)),
  ];
  if (isEqual(lacks, known)) return { state, effects: [] };
  const wasEmitted = ({ group, resource }: Refusal) =>
    known.some((missing) => missing.group === group && missing.resource === resource);
  const effects: Effect[] = lacks
    .filter((missing) => !wasEmitted(missing))
    .map((missing) => refusesEvent(state, node, toCondition(missing, 'lacks'), now));
  const after = withNode(state, { ...record, lacks });
  if (lacks.length === 0) effects.push(...acceptsAgain(after, node, event(now, 'node.accepts/non-critical', { node })));
  return { state: after, effects };
}

const NONE: readonly string[] = [];

/** The groups with needs that the document allows on the node. */
function groupsWithNeedsOn(state: ClusterState, node: string, now: number): string[] {
  return groupsWithNeeds(state).flatMap(({ name }) => (sharedNodes(state, name, now).includes(node) ? [name] : []));
}

/** When an event about the group's needs on the node is due; undefined if the last event is still accurate. */
function dueAt(state: ClusterState, record: NodeRecord, group: string): number | undefined {
  const { name: node, unmet = NONE, mode, slot } = record;
  const found = needsStatusOf(state, group, node);
  const wasEmitted = unmet.includes(group);
  // a drain stops the instances that a group needs, which must not raise an alert
  if (!wasEmitted && (mode === 'standby' || slot !== undefined)) return undefined;
  // a change that waits for the group to leave is not a fault
  if (found.is === 'unfit' && !wasEmitted)
    return found.foreseen === true || isNotLeader(found) ? undefined : found.since + NEEDS_STEADY_MS;
  return found.is === 'fit' && wasEmitted ? found.since + NEEDS_CALM_MS : undefined;
}

/** Emits events about needs, debounced because a need may flap. Only the fact that an event was emitted is stored. */
export function emitNeedsEvents(before: ClusterState, now: number): Outcome {
  let state = before;
  const effects: Effect[] = [];
  for (const record of Object.values(before.durable.nodes)) {
    const { name: node, unmet = NONE } = record;
    const groups = groupsWithNeedsOn(before, node, now);
    if (groups.length === 0 && unmet.length === 0) continue;
    const isReporting = lostSince(before, node, now) === undefined;
    const due = isReporting
      ? groups.filter((group) => (dueAt(before, record, group) ?? Number.POSITIVE_INFINITY) <= now)
      : [];
    const left = unmet.filter((group) => groups.includes(group) && !due.includes(group));
    const begun = due.filter((group) => !unmet.includes(group));
    if (begun.length === 0 && left.length === unmet.length) continue;
    for (const group of begun) {
      const found = needsStatusOf(before, group, node);
      const needs = found.is === 'unfit' ? unmetText(found.unmet) : undefined;
      effects.push(event(now, 'node.refuses/needs', { node, group, unmet: needs }));
    }
    const still = [...left, ...begun];
    const { unmet: _, ...rest } = record;
    state = withNode(state, still.length === 0 ? rest : { ...rest, unmet: still });
    if (still.length === 0) effects.push(...acceptsAgain(state, node, event(now, 'node.accepts/needs', { node })));
  }
  return { state, effects };
}

/** @returns when the next event is due, ms of the coordinator's clock. */
export function unmetTimes(state: ClusterState, now: number): number[] {
  return Object.values(state.durable.nodes).flatMap((record) => {
    if (lostSince(state, record.name, now) !== undefined) return [];
    return groupsWithNeedsOn(state, record.name, now).flatMap((group) => {
      const found = needsStatusOf(state, group, record.name);
      // from then on its group counts as degraded
      const lasts = found.is === 'unfit' && found.since + NEEDS_STEADY_MS > now ? [found.since + NEEDS_STEADY_MS] : [];
      return [...lasts, ...[dueAt(state, record, group) ?? []].flat()];
    });
  });
}
