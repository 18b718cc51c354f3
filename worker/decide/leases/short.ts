/**
 * Which nodes can sustain leases below 1.5 s (profile `lan`). A document with too short a lease is refused. A later
 * problem only warns: a node with a watchdog or an older agent gets longer leases, and takeovers wait as long (C2).
 */
import type { ProblemError } from '../../../schemas/api/api.ts';
import type { Config } from '../../../schemas/document/config.ts';
import { isShort, LEASE_PROFILES, type LeaseTiming } from '../../../schemas/lease-timing.ts';
import { ADAPTS_LEASE, SHORT_LEASES } from '../../../schemas/wire/capabilities.ts';
import { fencingProblem, hostResetOf } from '../../../schemas/wire/fencing.ts';
import { acceptsAgain } from '../model/conditions.ts';
import type { Outcome } from '../model/events.ts';
import { event } from '../model/outcome.ts';
import { supports, withNode } from '../model/records.ts';
import type { ClusterState } from '../model/state.ts';
import { timingOf } from './lease.ts';
import { liveNode } from './liveness.ts';

/** Hysteresis: latency has recovered at this fraction of the limit, or a link at the limit would flap. */
const RECOVERY_FRACTION = 0.75;

/** The timing to check the nodes against. `lease: auto` adapts instead, and counts as `default`. */
const fixedTiming = ({ durable }: ClusterState): LeaseTiming => durable.config?.timing ?? LEASE_PROFILES.default;

/** The timing sent to a node: the document's, or the shortest profile that the node can sustain. */
export function timingFor(state: ClusterState, node: string): LeaseTiming {
  const timing = timingOf(state);
  const record = state.durable.nodes[node];
  if (state.durable.config?.autoLease === true) return supports(record, ADAPTS_LEASE) ? timing : fixedTiming(state);
  if (!isShort(timing) || record === undefined) return timing;
  const fits = (one: LeaseTiming) =>
    (!isShort(one) || supports(record, SHORT_LEASES)) && fencingProblem(one, hostResetOf(record.fuse)) === undefined;
  return [timing, LEASE_PROFILES.fast].find(fits) ?? LEASE_PROFILES.default;
}

/** C7: T_C of the longest lease that a node may hold under an unrecorded grant. */
export function doubtMs(state: ClusterState): number {
  const waits = Object.keys(state.durable.nodes).map((node) => timingFor(state, node).takeoverMs);
  return Math.max(timingOf(state).takeoverMs, ...waits); // mutant: restart-doubt/longest
}

/** @returns why the node cannot sustain this timing, with the figures; undefined if no problem is known. */
function leaseProblem(state: ClusterState, node: string, timing: LeaseTiming): string | undefined {
  const record = state.durable.nodes[node];
  if (!isShort(timing) || record === undefined || record.removed) return undefined;
  const unfenced = fencingProblem(timing, hostResetOf(record.fuse));
  if (unfenced !== undefined) return unfenced;
  const { answersMs = 0 } = liveNode(state, node) ?? {};
  const allowedMs = timing.retryMs * (record.unkept === true ? RECOVERY_FRACTION : 1);
  if (answersMs <= allowedMs) return undefined;
  return `the coordinator’s replies usually take ${answersMs} ms, and a renewal is repeated after ${timing.retryMs} ms`;
}

/** The node's lease timing problem, as `status` shows it. */
export function unkeptLease(state: ClusterState, node: string): string | undefined {
  const timing = fixedTiming(state);
  const record = state.durable.nodes[node];
  const why = liveNode(state, node) === undefined ? undefined : leaseProblem(state, node, timing);
  if (why !== undefined || record === undefined || !isShort(timing) || supports(record, SHORT_LEASES)) return why;
  return `its agent is too old for leases below ${LEASE_PROFILES.fast.leaseMs} ms`;
}

/** Emits one event when a node can no longer sustain the configured lease, and one when it recovers. */
export function checkLeaseTiming(state: ClusterState, node: string, now: number): Outcome {
  const timing = fixedTiming(state);
  const live = liveNode(state, node);
  const record = state.durable.nodes[node];
  if (live === undefined || record === undefined) return { state, effects: [] };
  const { unkept, ...rest } = record;
  const why = leaseProblem(state, node, timing);
  if ((why !== undefined) === (unkept === true)) return { state, effects: [] };
  // after a coordinator restart the node may not have reported its latency yet
  if (why === undefined && isShort(timing) && live.answersMs === undefined) return { state, effects: [] };
  const about = { node, leaseMs: timing.leaseMs };
  const after = withNode(state, why === undefined ? rest : { ...rest, unkept: true });
  if (why === undefined)
    return { state: after, effects: acceptsAgain(after, node, event(now, 'node.accepts/lease', about)) };
  return { state: after, effects: [event(now, 'node.refuses/lease', { ...about, reason: why })] };
}

/**
 * Why a new document cannot have its short lease. A lease already in force does not block other changes.
 * @param commitMs how long the coordinator’s disk takes for a write; undefined: not known.
 */
export function shortLeaseErrors(state: ClusterState, config: Config, commitMs: number | undefined): ProblemError[] {
  const { timing } = config;
  const present = state.durable.config?.timing;
  if (!isShort(timing) || (present?.leaseMs === timing.leaseMs && present.renewMs === timing.renewMs)) return [];
  const refused = config.nodes.flatMap((node) => {
    const why = leaseProblem(state, node, timing);
    return why === undefined ? [] : [`${node} cannot keep a lease of ${timing.leaseMs} ms: ${why}`];
  });
  if (commitMs !== undefined && commitMs > timing.retryMs)
    refused.push(
      `the coordinator’s disk usually takes ${commitMs} ms to write a renewal, which is repeated after ${timing.retryMs} ms: give it a quicker disk`,
    );
  return refused.map((detail) => ({ path: 'lease', detail, suggestion: 'fast' }));
}
