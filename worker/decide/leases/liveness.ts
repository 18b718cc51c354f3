/** Which nodes are alive, silent or lost. */

import type { Effect, Outcome } from '../model/events.ts';
import { event } from '../model/outcome.ts';
import { withNode } from '../model/records.ts';
import type { ClusterState, Lease, NodeLive } from '../model/state.ts';
import { timingOf } from './lease.ts';

/** The node's reported state; undefined if it has not reported to this instance, or its incarnation has ended. */
export function liveNode(state: ClusterState, node: string): NodeLive | undefined {
  const live = state.volatile.nodes[node];
  return live?.ended === null ? live : undefined;
}

/**
 * True if the owner's machine reports as another incarnation, so the holder of this lease is gone. Another machine
 * under the same name does not prove that.
 */
export function hasOwnerRestarted(state: ClusterState, { owner, incarnation, barred }: Lease): boolean {
  const live = liveNode(state, owner);
  // mutant: removed-group/rejoined
  return live !== undefined && live.incarnation !== incarnation && barred[owner] === undefined;
}

/** True if the coordinator started too recently for the node to report, so its silence means nothing yet. */
export function awaitsFirstReport(state: ClusterState, node: string, now: number): boolean {
  const record = state.durable.nodes[node];
  if (record === undefined || record.removed || record.lost || record.agentVersion === null) return false;
  return state.volatile.nodes[node] === undefined && now - state.volatile.startedAt <= timingOf(state).leaseMs;
}

/** How long a node may be silent before it is lost: the configured L or its own, whichever is longer. */
export function nodeTimeoutMs(state: ClusterState, node: string): number {
  return Math.max(timingOf(state).leaseMs, state.volatile.nodes[node]?.leaseMs ?? 0);
}

/** A node is lost after more than L without a report, or when its incarnation has ended. Undefined: not lost. */
export function lostSince(state: ClusterState, node: string, now: number): { lastSeen: number | null } | undefined {
  const live = state.volatile.nodes[node];
  if (live === undefined) return { lastSeen: null };
  return live.ended !== null || now - live.lastSeenAt > nodeTimeoutMs(state, node)
    ? { lastSeen: live.lastSeenAt }
    : undefined;
}

/** True if the node is lost, and has had time to report since the coordinator started. */
export function isGone(state: ClusterState, node: string, now: number): boolean {
  return lostSince(state, node, now) !== undefined && !awaitsFirstReport(state, node, now);
}

/** True if the incarnation that holds the lease is reporting. */
export function ownerReports(state: ClusterState, { owner, incarnation }: Lease, now: number): boolean {
  return liveNode(state, owner)?.incarnation === incarnation && lostSince(state, owner, now) === undefined;
}

/**
 * True if a report and all its retries are overdue, but the node is not lost yet. The same timeout applies to the first
 * report after a coordinator start.
 */
export function isSilent(state: ClusterState, node: string, now: number): boolean {
  const live = liveNode(state, node);
  const isExpected = live !== undefined && lostSince(state, node, now) === undefined;
  if (!isExpected && !awaitsFirstReport(state, node, now)) return false;
  const { renewMs, retries, retryMs } = timingOf(state);
  return now - (live?.lastSeenAt ?? state.volatile.startedAt) >= renewMs + retries * retryMs;
}

export function findLost(before: ClusterState, now: number): Outcome {
  let state = before;
  const effects: Effect[] = [];
  for (const node of Object.values(before.durable.nodes)) {
    if (node.removed || node.lost) continue;
    const lost = lostSince(state, node.name, now);
    if (lost === undefined || now - (lost.lastSeen ?? state.volatile.startedAt) <= nodeTimeoutMs(state, node.name))
      continue;
    // a node whose agent never ran is not lost
    if (lost.lastSeen === null && node.agentVersion === null) continue;
    state = withNode(state, { ...node, lost: true });
    effects.push(lostEvent(state, node.name, now));
  }
  return { state, effects };
}

function lostEvent({ volatile }: ClusterState, node: string, now: number): Effect {
  const live = volatile.nodes[node];
  if (live === undefined) return event(now, 'node.lost/never-reported', { node, forMs: now - volatile.startedAt });
  const code = live.ended === 'retired' ? 'node.lost/agent-exited' : 'node.lost';
  return event(now, code, { node, forMs: now - live.lastSeenAt });
}

/** When each node counts as lost unless it reports, and when its quarantine ends. */
export function livenessTimes(state: ClusterState, now: number): number[] {
  return Object.values(state.durable.nodes).flatMap(({ name, removed, lost, agentVersion }) => {
    const live = state.volatile.nodes[name];
    if (removed || lost || (agentVersion === null && live === undefined)) return [];
    const lostAt = (live?.lastSeenAt ?? state.volatile.startedAt) + nodeTimeoutMs(state, name) + 1;
    return live !== undefined && live.readyAt > now ? [lostAt, live.readyAt] : lostAt;
  });
}
