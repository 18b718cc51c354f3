/**
 * Leases below 1.5 s (profile `lan`): which nodes can keep them. A document that asks too much is refused. What becomes too much later runs on, with a
 * warning: a node with a watchdog or an older agent gets longer leases, and is waited for as long as it says (C2).
 */
import type { ProblemError } from '../../../schemas/api/api.ts';
import type { Config } from '../../../schemas/document/config.ts';
import { isShort, LEASE_PROFILES, type LeaseTiming } from '../../../schemas/limits.ts';
import { SHORT_LEASES } from '../../../schemas/wire/abilities.ts';
import { fencingProblem, type HostReset } from '../../../schemas/wire/fencing.ts';
import { acceptsAgain } from '../model/conditions.ts';
import type { Outcome } from '../model/events.ts';
import { event } from '../model/outcome.ts';
import { withNode } from '../model/records.ts';
import type { ClusterState, NodeRecord } from '../model/state.ts';
import { timingOf } from './lease.ts';
import { liveNode } from './liveness.ts';

/** Slow answers count as mended when they take this part of what is allowed: a link at the limit would cause an event each time. */
const MENDED = 0.75;

const resetOf = ({ fuse }: Pick<NodeRecord, 'fuse'>): HostReset => ({
  kind: fuse === undefined || fuse.kind === 'guard' ? 'none' : fuse.kind,
});

const knowsShort = ({ abilities = [] }: Pick<NodeRecord, 'abilities'>) => abilities.includes(SHORT_LEASES);

/** The timing that a node is told: that of the document, or the shortest profile that it can keep. */
export function timingFor(state: ClusterState, node: string): LeaseTiming {
  const timing = timingOf(state);
  const record = state.durable.nodes[node];
  if (!isShort(timing) || record === undefined) return timing;
  const fits = (one: LeaseTiming) =>
    (!isShort(one) || knowsShort(record)) && fencingProblem(one, resetOf(record)) === undefined;
  return [timing, LEASE_PROFILES.fast].find(fits) ?? LEASE_PROFILES.default;
}

/** C7: T_C of the longest lease that a node may have by a grant that this data lacks. */
export function doubtMs(state: ClusterState): number {
  const told = Object.keys(state.durable.nodes).map((node) => timingFor(state, node).takeoverMs);
  return Math.max(timingOf(state).takeoverMs, ...told); // mutant: restart-doubt/longest
}

/** @returns why the node cannot keep leases of this timing, with the sum; undefined: it can, or nothing speaks against it yet. */
function whyNot(state: ClusterState, node: string, timing: LeaseTiming): string | undefined {
  const record = state.durable.nodes[node];
  if (!isShort(timing) || record === undefined || record.removed) return undefined;
  const unfenced = fencingProblem(timing, resetOf(record));
  if (unfenced !== undefined) return unfenced;
  const { answersMs = 0 } = liveNode(state, node) ?? {};
  const allowedMs = timing.retryMs * (record.unkept === true ? MENDED : 1);
  if (answersMs <= allowedMs) return undefined;
  return `the coordinator’s answers usually take ${answersMs} ms, and a renewal is repeated after ${timing.retryMs} ms`;
}

/** What `status` says of it. */
export function unkeptLease(state: ClusterState, node: string): string | undefined {
  const timing = timingOf(state);
  const record = state.durable.nodes[node];
  const why = liveNode(state, node) === undefined ? undefined : whyNot(state, node, timing);
  if (why !== undefined || record === undefined || !isShort(timing) || knowsShort(record)) return why;
  return `its agent is of a version that knows no lease below ${LEASE_PROFILES.fast.leaseMs} ms`;
}

/** Tells once when a node cannot keep the lease in force any more, and when it can again. */
export function judgeLease(state: ClusterState, node: string, now: number): Outcome {
  const timing = timingOf(state);
  const live = liveNode(state, node);
  const record = state.durable.nodes[node];
  if (live === undefined || record === undefined) return { state, effects: [] };
  const { unkept, ...rest } = record;
  const why = whyNot(state, node, timing);
  if ((why !== undefined) === (unkept === true)) return { state, effects: [] };
  // after a restart of the coordinator it may not have said yet how long answers take
  if (why === undefined && isShort(timing) && live.answersMs === undefined) return { state, effects: [] };
  const about = { node, leaseMs: timing.leaseMs };
  const after = withNode(state, why === undefined ? rest : { ...rest, unkept: true });
  if (why === undefined)
    return { state: after, effects: acceptsAgain(after, node, event(now, 'node.accepts/lease', about)) };
  return { state: after, effects: [event(now, 'node.refuses/lease', { ...about, reason: why })] };
}

/**
 * Why a new document cannot have its short lease. One that is in force already is no reason to refuse other changes.
 * @param commitMs how long the coordinator’s disk takes for a write; undefined: not known.
 */
export function shortLeaseErrors(state: ClusterState, config: Config, commitMs: number | undefined): ProblemError[] {
  const { timing } = config;
  const present = state.durable.config?.timing;
  if (!isShort(timing) || (present?.leaseMs === timing.leaseMs && present.renewMs === timing.renewMs)) return [];
  const refused = config.nodes.flatMap((node) => {
    const why = whyNot(state, node, timing);
    return why === undefined ? [] : [`${node} cannot keep a lease of ${timing.leaseMs} ms: ${why}`];
  });
  if (commitMs !== undefined && commitMs > timing.retryMs)
    refused.push(
      `the coordinator’s disk usually takes ${commitMs} ms to write a renewal, which is repeated after ${timing.retryMs} ms: give it a quicker disk`,
    );
  return refused.map((detail) => ({ path: 'lease', detail, suggestion: 'fast' }));
}
