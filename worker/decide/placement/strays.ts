/**
 * Strays: what a node still has of a group without a lease, for example because a stop hangs. While that node reports, nobody is granted the group. A silent
 * node keeps nothing from others.
 */

import { refuses } from '../../../messages/refusals.ts';
import { isServed } from '../../../messages/takeover.ts';
import type { RefusalReason } from '../../../schemas/api/decisions.ts';
import type { Leftover, Report } from '../../../schemas/wire/report.ts';
import { nodesWith, runsEverywhere } from '../instances/instances.ts';
import { ownerNamed } from '../leases/lease.ts';
import { isGone, liveNode, lostSince } from '../leases/liveness.ts';
import type { Effect, Outcome } from '../model/events.ts';
import { computedOnce } from '../model/memo.ts';
import { event } from '../model/outcome.ts';
import { withLive } from '../model/records.ts';
import type { ClusterState, GroupRecord, NodeLive } from '../model/state.ts';

type Waits = RefusalReason & { readonly holder: string };

const NONE: NodeLive['leftovers'] = [];

/** Cached: most clusters have none, and every node is judged for every group. */
const nodesWithSome = computedOnce((nodes: ClusterState['volatile']['nodes']): readonly string[] =>
  Object.keys(nodes).filter((name) => (nodes[name]?.leftovers.length ?? 0) > 0),
);

/**
 * Why nobody is granted this group: a node that reports has a stray of it.
 * @param against the node that is judged. Left out: the one that has the stray.
 */
export function objectionByStray(
  state: ClusterState,
  { name }: GroupRecord,
  now: number,
  against?: string,
): Waits | undefined {
  const former = objectionByInstance(state, name, now);
  if (former !== undefined) return former; // mutant: everywhere/former-nodes
  for (const node of nodesWithSome(state.volatile.nodes)) {
    const live = liveNode(state, node);
    const left = live?.leftovers.find(({ group }) => group === name);
    if (left === undefined || lostSince(state, node, now) !== undefined) continue;
    const other = against !== undefined && against !== node;
    // agents and tools of older versions show it as a refusal of the node that is judged
    const detail = other ? `${node} still has it without a lease: ${left.reason}` : left.reason;
    return { ...refuses('orphan', left.resource, detail), holder: node };
  }
  return undefined;
}

/** The group ran everywhere until now: nobody is granted it before each node has said that nothing is left there, a silent one included. */
function objectionByInstance(state: ClusterState, name: string, now: number): Waits | undefined {
  const group = state.durable.groups[name];
  const [holder] = group === undefined || runsEverywhere(state, name) ? [] : nodesWith(group);
  if (holder === undefined) return undefined;
  const [resource] = state.durable.config?.groups[name]?.resources ?? [];
  const detail = isGone(state, holder, now)
    ? 'it ran everywhere until now, and this node is lost: it may run it on'
    : 'it ran everywhere until now, and is being stopped';
  return { ...refuses('orphan', resource?.id ?? name, detail), holder };
}

/** Takes the strays from a report. Those that it no longer names are gone. */
export function onStrays(before: ClusterState, report: Report, now: number): Outcome {
  const { node } = report;
  const live = liveNode(before, node);
  if (live === undefined) return { state: before, effects: [] };
  const effects: Effect[] = [];
  const leftovers = (report.leftovers ?? NONE).map((left) => {
    const old = live.leftovers.find(({ group }) => group === left.group);
    const told = old?.told === true || tells(before, report, left, now, effects);
    return old !== undefined && old.told === told && old.resource === left.resource && old.reason === left.reason
      ? old
      : { ...left, told };
  });
  for (const { group, resource, told } of live.leftovers)
    if (told && !leftovers.some((left) => left.group === group))
      effects.push(event(now, 'node.accepts/orphan-stopped', { node, group, resource }));
  const same =
    leftovers.length === live.leftovers.length && leftovers.every((left, index) => left === live.leftovers[index]);
  return { state: same ? before : withLive(before, node, { ...live, leftovers }), effects };
}

/** Writes an event about a stray, but not while the node's own lease may run: most are gone by its end. @returns whether it did. */
function tells(state: ClusterState, { node }: Report, left: Leftover, now: number, effects: Effect[]): boolean {
  const group = state.durable.groups[left.group];
  const owner = ownerNamed(state, left.group, now);
  if (owner === node) return false;
  const ownerServes = group?.run?.epoch === group?.lease?.epoch && isServed(group?.run?.state);
  const about = { node, group: left.group, resource: left.resource };
  effects.push(event(now, 'resource.stop-failed/orphan', { ...about, reason: left.reason, owner, ownerServes }));
  return true;
}
