/**
 * Resources that would not start on a node, and that their group can do without. They do not keep the group from the node; people are told of them before it
 * has to take the group over.
 */
import { EXAMINES } from '../../../schemas/wire/abilities.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import { acceptsAgain } from '../model/accepts.ts';
import type { Effect, Outcome } from '../model/events.ts';
import { event } from '../model/outcome.ts';
import { withNode } from '../model/records.ts';
import type { ClusterState, NodeRecord } from '../model/state.ts';

type Lack = NonNullable<NodeRecord['lacks']>[number];

const NONE: readonly Lack[] = [];

/** Does the document still ask for it there? */
function isAsked({ durable }: ClusterState, node: string, { group, resource }: Lack): boolean {
  const config = durable.config?.groups[group];
  return config?.on.includes(node) === true && config.resources.some(({ id }) => id === resource);
}

/** The resources of this group that would not start on the node. */
export function lacksOf(state: ClusterState, group: string, node: string): readonly Lack[] {
  const { lacks = NONE } = state.durable.nodes[node] ?? {};
  return lacks.length === 0 ? NONE : lacks.filter((lack) => lack.group === group && isAsked(state, node, lack));
}

/** Is it still so? Not where the document has dropped the resource, or the group runs there with it. */
function stands(state: ClusterState, node: string, lack: Lack): boolean {
  const { lease, run } = state.durable.groups[lack.group] ?? {};
  const isUp = run?.resources.some(({ id, state: is }) => id === lack.resource && is === 'running') === true;
  return isAsked(state, node, lack) && !(isUp && lease?.owner === node && lease.epoch === run?.epoch);
}

/** A report may leave groups out, such as those that the node runs: for them the last report counts. */
export function onLacks(state: ClusterState, { node, lacks: told }: Report, now: number): Outcome {
  const record = state.durable.nodes[node];
  const { lacks: known = NONE, abilities } = record ?? {};
  if (record === undefined || (told === undefined && known.length === 0)) return { state, effects: [] };
  // an agent of an older version does not report them: those of a newer one before it would stay for ever
  const before = told === undefined && abilities?.includes(EXAMINES) !== true ? NONE : known;
  const judged = new Set(told?.map(({ group }) => group));
  const lacks = [
    ...before.filter((lack) => !judged.has(lack.group) && stands(state, node, lack)),
    ...(told ?? [])
      .flatMap(({ group, parts }) => parts.map((part) => ({ group, ...part })))
      .filter((lack) => isAsked(state, node, lack)),
  ];
  if (JSON.stringify(lacks) === JSON.stringify(known)) return { state, effects: [] };
  const wasTold = ({ group, resource }: Lack) =>
    known.some((lack) => lack.group === group && lack.resource === resource);
  const effects: Effect[] = lacks
    .filter((lack) => !wasTold(lack))
    .map(({ group, resource, reason }) => event(now, 'node.refuses/non-critical', { node, group, resource, reason }));
  const after = withNode(state, { ...record, lacks });
  if (lacks.length === 0) effects.push(...acceptsAgain(after, node, event(now, 'node.accepts/non-critical', { node })));
  return { state: after, effects };
}
