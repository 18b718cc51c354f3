/**
 * Orphans: resources that are still active on a node without a lease, for example because a stop hangs. They block
 * every grant of the group while that node reports, but not once it is lost.
 */

import { refuses } from '../../../messages/refusals.ts';
import { isServed } from '../../../messages/takeover.ts';
import type { Reason, RefusalReason } from '../../../schemas/api/decisions.ts';
import type { OrphanReport, Report } from '../../../schemas/wire/report.ts';
import { nodesWith, runsEverywhere } from '../instances/instances.ts';
import { incarnationsAlone } from '../leases/abstentions.ts';
import { ownerNamed } from '../leases/lease.ts';
import { isGone, liveNode, lostSince } from '../leases/liveness.ts';
import type { Effect, Outcome } from '../model/events.ts';
import { computedOnce } from '../model/memo.ts';
import { event } from '../model/outcome.ts';
import { unlessEqual, withLive } from '../model/records.ts';
import type { ClusterState, GroupRecord, NodeLive } from '../model/state.ts';
import { alreadyRunning } from './already-running.ts';

type OrphanViolation = RefusalReason & { readonly holder: string };

const NONE: NodeLive['leftovers'] = [];

/** Cached: most clusters have no orphans, and every node is evaluated for every group. */
const nodesWithOrphans = computedOnce((nodes: ClusterState['volatile']['nodes']): readonly string[] =>
  Object.keys(nodes).filter((name) => (nodes[name]?.leftovers.length ?? 0) > 0),
);

/**
 * Blocks every grant of the group while a reporting node has an orphan of it.
 * @param candidate the node being evaluated; by default the node with the orphan.
 */
export function orphanViolation(
  state: ClusterState,
  { name }: GroupRecord,
  now: number,
  candidate?: string,
): OrphanViolation | undefined {
  const former = formerInstanceViolation(state, name, now);
  if (former !== undefined) return former; // mutant: everywhere/former-nodes
  for (const node of nodesWithOrphans(state.volatile.nodes)) {
    const live = liveNode(state, node);
    const orphan = live?.leftovers.find(({ group }) => group === name);
    if (orphan === undefined || lostSince(state, node, now) !== undefined) continue;
    const other = candidate !== undefined && candidate !== node;
    // older agents and tools show this as a refusal by the candidate
    const detail = other ? `${node} still has it without a lease: ${orphan.reason}` : orphan.reason;
    return { ...refuses('orphan', orphan.resource, detail), holder: node };
  }
  return undefined;
}

/**
 * A5: restored data may predate a group's first grant. The owner then keeps the resources for adoption, and cannot confirm
 * the end of its lease. The abstention from that lease lasts until an operator stops them.
 */
export function asOrphanIfRunning(state: ClusterState, group: GroupRecord, abstention: Reason, now: number): Reason {
  const owner = abstention.rule === 'refuses' ? abstention.abstains : undefined;
  const running = owner === undefined ? [] : alreadyRunning(state, group, owner, now);
  if (owner === undefined || running.length === 0) return abstention;
  // another machine may report under the owner's name, while the first still runs the group
  if (incarnationsAlone(state, owner).some((one) => one !== liveNode(state, owner)?.incarnation)) return abstention;
  const detail = `nodes abstain from a lease of ${owner} of which the coordinator has no record`;
  return { ...refuses('orphan', running.join(', '), detail), holder: owner, abstains: owner };
}

/** A former everywhere group is not granted until every node, even a lost one, has reported its instance stopped. */
function formerInstanceViolation(state: ClusterState, name: string, now: number): OrphanViolation | undefined {
  const group = state.durable.groups[name];
  const [holder] = group === undefined || runsEverywhere(state, name) ? [] : nodesWith(group);
  if (holder === undefined) return undefined;
  const [resource] = state.durable.config?.groups[name]?.resources ?? [];
  const detail = isGone(state, holder, now)
    ? 'the group ran everywhere until now, and this lost node may still be running it'
    : 'the group ran everywhere until now, and is being stopped';
  return { ...refuses('orphan', resource?.id ?? name, detail), holder };
}

/** Replaces the node's orphans with those in the report. */
export function onOrphans(before: ClusterState, report: Report, now: number): Outcome {
  const { node } = report;
  const live = liveNode(before, node);
  if (live === undefined) return { state: before, effects: [] };
  const effects: Effect[] = [];
  const leftovers = (report.leftovers ?? NONE).map((orphan) => {
    const old = live.leftovers.find(({ group }) => group === orphan.group);
    const announced = old?.emitted === true ? undefined : orphanEvent(before, node, orphan, now);
    if (announced !== undefined) effects.push(announced);
    const emitted = old?.emitted === true || announced !== undefined;
    const failed = orphan.stopFailed === true && { stopFailedAt: Math.min(old?.stopFailedAt ?? now, now) };
    return unlessEqual(old, { ...orphan, emitted, ...failed });
  });
  for (const { group, resource, emitted } of live.leftovers)
    if (emitted && !leftovers.some((orphan) => orphan.group === group))
      effects.push(event(now, 'node.accepts/orphan-stopped', { node, group, resource }));
  const same =
    leftovers.length === live.leftovers.length && leftovers.every((orphan, index) => orphan === live.leftovers[index]);
  return { state: same ? before : withLive(before, node, { ...live, leftovers }), effects };
}

/**
 * An orphan's event. There is none until the node's lease has ended, because most stop by then; and none during a
 * graceful stop, unless the group runs on its owner too.
 */
function orphanEvent(state: ClusterState, node: string, orphan: OrphanReport, now: number): Effect | undefined {
  const group = state.durable.groups[orphan.group];
  const owner = ownerNamed(state, orphan.group, now);
  const ownerServes = group?.run?.epoch === group?.lease?.epoch && isServed(group?.run?.state);
  if (owner === node || (orphan.graceful === true && !(owner !== undefined && ownerServes))) return undefined;
  const about = { node, group: orphan.group, resource: orphan.resource };
  return event(now, 'resource.stop-failed/orphan', { ...about, reason: orphan.reason, owner, ownerServes });
}
