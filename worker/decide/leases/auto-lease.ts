/** `lease: auto` lengthens the lease at once to the strictest demand, and shortens it one step at a time. */
import type { AutoLeaseShown } from '../../../schemas/api/auto-lease.ts';
import { AUTO_SHORTEN_AFTER_MS, AUTO_TIMINGS, LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import type { Outcome } from '../model/events.ts';
import { event } from '../model/outcome.ts';
import { isEqual, iso, mapGroups, withDurable, withVolatile } from '../model/records.ts';
import type { AutoLease, ClusterState } from '../model/state.ts';
import { activeMembers, type Demand, strictestDemand } from './auto-demand.ts';
import { staleDataBlocker } from './history.ts';
import { liveNode } from './liveness.ts';

const MEASURING: AutoLease = { timing: LEASE_PROFILES.default, cause: { by: 'measuring' } };

/** Runs with every report, so that the reply already carries a longer timing. */
export function adaptLease(before: ClusterState, now: number): Outcome {
  const { config } = before.durable;
  const known = before.volatile.autoLease;
  if (config?.autoLease !== true)
    return { state: known === undefined ? before : withVolatile(before, { autoLease: undefined }), effects: [] };
  const current = known ?? MEASURING;
  const next = choose(before, current, strictestDemand(before, config), now);
  const state = isEqual(next, known) ? before : withVolatile(before, { autoLease: next });
  const { leaseMs } = next.timing;
  if (leaseMs === current.timing.leaseMs) return { state, effects: [] };
  const code = leaseMs > current.timing.leaseMs ? 'lease.lengthened' : 'lease.shortened';
  return { state, effects: [event(now, code, { leaseMs, cause: next.cause })] };
}

function choose(state: ClusterState, current: AutoLease, demand: Demand, now: number): AutoLease {
  if (demand.timing.leaseMs >= current.timing.leaseMs) return demand;
  // C7: the wait after a restore counts by the timing in force
  const mayShorten = () => isMeasured(state) && staleDataBlocker(state, now) === undefined;
  // unlike a delay, another cause does not return by chance
  if (!('ms' in current.cause) && current.cause.by !== 'resumed')
    return mayShorten() ? demand : { ...current, cause: MEASURING.cause };
  // a time in the future was taken before the clock stepped back
  const calmSince = Math.min(current.calmSince ?? now, now);
  if (now < calmSince + AUTO_SHORTEN_AFTER_MS || !mayShorten()) return { ...current, calmSince };
  const timing = AUTO_TIMINGS.findLast(({ leaseMs }) => leaseMs < current.timing.leaseMs) ?? demand.timing;
  return timing === demand.timing ? demand : { timing, cause: current.cause, calmSince: now };
}

function isMeasured(state: ClusterState): boolean {
  return activeMembers(state).every(({ name, lost }) => lost || liveNode(state, name)?.delays !== undefined);
}

/**
 * A new coordinator instance has no measurements. It keeps the longest timing that a node uses, and at least `default`,
 * because nodes take longer to reconnect than the shorter leases last.
 */
export function resumeAutoLease(state: ClusterState): ClusterState {
  if (state.durable.config?.autoLease !== true) return state;
  const used = activeMembers(state).flatMap(({ renewMs, lost }) => (lost ? [] : [renewMs]));
  const isCandidate = (timing: AutoLease['timing']) => timing === MEASURING.timing || used.includes(timing.renewMs);
  const timing = AUTO_TIMINGS.findLast(isCandidate) ?? MEASURING.timing;
  const autoLease: AutoLease = timing === MEASURING.timing ? MEASURING : { timing, cause: { by: 'resumed' } };
  return mapGroups(withVolatile(state, { autoLease }), (group) => {
    const { lease } = group;
    const isShorter = lease !== null && !lease.released && lease.leaseMs < timing.leaseMs;
    return isShorter ? { ...group, lease: { ...lease, leaseMs: timing.leaseMs } } : group;
  });
}

/**
 * C7: raises the generation when an owner first counts by a lease above `default`. A coordinator with older data would
 * wait less long. No later revision reveals that, and only the owner may know the epoch of a new grant.
 * @param beforeMs the recorded length of this epoch's lease; 0 for a new epoch.
 */
export function withCountedLease(state: ClusterState, beforeMs: number, leaseMs: number): ClusterState {
  const { config, generation } = state.durable;
  // mutant: history/auto-lease
  if (config?.autoLease !== true || leaseMs <= Math.max(beforeMs, MEASURING.timing.leaseMs)) return state;
  return withDurable(state, { generation: generation + 1 });
}

/** Undefined without `lease: auto`. */
export function shownAutoLease({ durable, volatile }: ClusterState): AutoLeaseShown | undefined {
  if (durable.config?.autoLease !== true) return undefined;
  const { timing, cause, calmSince } = volatile.autoLease ?? MEASURING;
  const shortens = calmSince !== undefined && { shortensAt: iso(calmSince + AUTO_SHORTEN_AFTER_MS) };
  return { leaseMs: timing.leaseMs, cause, ...shortens };
}
