/**
 * Events about nodes that do not meet the needs of a group. A condition may change every second: an event says so once it has lasted, and that it is over
 * once that has lasted, too. Only these events are stored, no standing is.
 */
import { NEEDS_CALM_MS, NEEDS_STEADY_MS } from '../../../schemas/limits.ts';
import { liveNode, lostSince } from '../leases/liveness.ts';
import { acceptsAgain } from '../model/accepts.ts';
import type { Effect, Outcome } from '../model/events.ts';
import { event } from '../model/outcome.ts';
import { withNode } from '../model/records.ts';
import type { ClusterState, NodeRecord } from '../model/state.ts';
import { fitness, groupsWithNeeds, isNotLeader, unmetText } from '../placement/needs.ts';

const NONE: readonly string[] = [];

/** The groups that may start on the node, where it meets what they need. */
function asked(state: ClusterState, node: string): string[] {
  return groupsWithNeeds(state).flatMap(({ name, on }) => (on.includes(node) ? [name] : []));
}

/** When an event is due about the node and this group; undefined: the last one says how it is. */
function dueAt(state: ClusterState, { name: node, unmet = NONE }: NodeRecord, group: string): number | undefined {
  const found = fitness(state, group, node);
  const isTold = unmet.includes(group);
  // a change that waits for the group to leave is no trouble
  if (found.is === 'unfit' && !isTold)
    return found.foreseen === true || isNotLeader(found) ? undefined : found.since + NEEDS_STEADY_MS;
  return found.is === 'fit' && isTold ? found.since + NEEDS_CALM_MS : undefined;
}

export function tellUnmet(before: ClusterState, now: number): Outcome {
  let state = before;
  const effects: Effect[] = [];
  for (const record of Object.values(before.durable.nodes)) {
    const { name: node, unmet = NONE } = record;
    const groups = asked(before, node);
    if (groups.length === 0 && unmet.length === 0) continue;
    const heard = liveNode(before, node) !== undefined && lostSince(before, node, now) === undefined;
    const due = heard
      ? groups.filter((group) => (dueAt(before, record, group) ?? Number.POSITIVE_INFINITY) <= now)
      : [];
    const left = unmet.filter((group) => groups.includes(group) && !due.includes(group));
    const begun = due.filter((group) => !unmet.includes(group));
    if (begun.length === 0 && left.length === unmet.length) continue;
    for (const group of begun) {
      const found = fitness(before, group, node);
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
    if (liveNode(state, record.name) === undefined || lostSince(state, record.name, now) !== undefined) return [];
    return asked(state, record.name).flatMap((group) => {
      const found = fitness(state, group, record.name);
      // from then on its group counts as degraded
      const lasts = found.is === 'unfit' && found.since + NEEDS_STEADY_MS > now ? [found.since + NEEDS_STEADY_MS] : [];
      return [...lasts, ...[dueAt(state, record, group) ?? []].flat()];
    });
  });
}
