/**
 * Host shutdown. The node reports it, and the coordinator orders each group's release in dependency order. If no order
 * arrives in time, the node stops all groups at once, gracefully, while their leases last. Pure, as keeper.ts.
 */
import { foldSteps } from '../../../schemas/fold-steps.ts';
import { LEASE_PROFILES, SUCCESSOR_LEASE_MS } from '../../../schemas/lease-timing.ts';
import { drain } from './orders.ts';
import { reportSoon } from './pace.ts';
import { type KeepOutcome, type KeepState, nothing, type OwnedLease } from './state.ts';

/** How long to wait for the next order of a coordinator that answers, while nothing is being stopped. */
export const ORDER_TIMEOUT_MS = 10_000;

export function onShutdown(state: KeepState, nowMs: number): KeepOutcome {
  if (state.shutdown !== undefined) return nothing(state);
  return { state: reportSoon({ ...state, shutdown: { progressMs: nowMs } }, nowMs), effects: [] };
}

/** Lengthens short leases for the last renewals before the next agent takes over. */
export function untilSuccessor(state: KeepState): KeepState {
  const { timing } = state;
  return { ...state, timing: { ...timing, leaseMs: Math.max(timing.leaseMs, SUCCESSOR_LEASE_MS) } };
}

/** @returns when this node stops all groups without an order, ms; undefined if no such stop is pending. */
export function shutdownStopDue(state: KeepState): number | undefined {
  const { shutdown, unanswered } = state;
  const leases = Object.values(state.leases);
  if (shutdown === undefined || !leases.some(isActive)) return undefined;
  const silentMs = unanswered > 0 ? silentStopDue(state) : Number.POSITIVE_INFINITY;
  const idleMs = leases.every(isActive) ? shutdown.progressMs + ORDER_TIMEOUT_MS : Number.POSITIVE_INFINITY;
  const dueMs = Math.min(silentMs, idleMs);
  return Number.isFinite(dueMs) ? dueMs : undefined;
}

/**
 * One interval after an unanswered report, a lease lasts just long enough for a graceful stop. Promises postpone that up
 * to the interval of `default`, so that one late reply to a short lease does not give up the order of the stops.
 */
function silentStopDue({ unansweredSinceMs, timing, leases }: KeepState): number {
  const { leaseMs, renewMs } = timing;
  const renewedMs = Math.min(...Object.values(leases).map(({ deadlineMs }) => deadlineMs - leaseMs));
  const extendedMs = Math.min(renewedMs + 2 * renewMs, unansweredSinceMs + LEASE_PROFILES.default.renewMs);
  return Math.max(unansweredSinceMs + renewMs, extendedMs);
}

export function stopForShutdown(state: KeepState, nowMs: number): KeepOutcome {
  const dueMs = shutdownStopDue(state);
  if (dueMs === undefined || nowMs < dueMs) return nothing(state);
  return foldSteps(shutdownProgressed(state, nowMs), Object.entries(state.leases), (next, [group, lease]) => {
    if (!isActive(lease)) return nothing(next);
    const why = 'the host is being shut down, and the coordinator has ordered nothing';
    const drained = drain(lease, group, why);
    return { state: { ...next, leases: { ...next.leases, [group]: drained.lease } }, effects: drained.effects };
  });
}

/** A stop was ordered or has ended: the coordinator gets its full time for the next order. */
export function shutdownProgressed(state: KeepState, nowMs: number): KeepState {
  return state.shutdown === undefined ? state : { ...state, shutdown: { progressMs: nowMs } };
}

function isActive({ phase }: OwnedLease): boolean {
  return phase === 'active';
}
