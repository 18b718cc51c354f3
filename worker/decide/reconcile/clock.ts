/** What follows when the coordinator's wall clock steps, or its process stands still: waits that counted by it begin anew (C4). */

import { restoredUntil, unasked } from '../leases/history.ts';
import { timingOf } from '../leases/lease.ts';
import { shiftTimes } from '../leases/maintenance.ts';
import { doubtMs } from '../leases/short.ts';
import { shiftOperations } from '../model/clock-shift.ts';
import type { Outcome } from '../model/events.ts';
import { event } from '../model/outcome.ts';
import { withDurable, withLease, withVolatile } from '../model/records.ts';
import type { ClusterState, NodeLive } from '../model/state.ts';
import { standingsMoved } from '../placement/needs.ts';

/** Steps smaller than this are ordinary slewing and rounding. */
const CLOCK_STEP_MS = 10;

/** Lets T_C of every lease count from now. @param again also where it counts from an earlier doubt, because the clock has stepped back since. */
export function suspectAll(before: ClusterState, now: number, { again }: { again: boolean }): ClusterState {
  let state = before;
  for (const group of Object.values(before.durable.groups)) {
    const { lease } = group;
    if (lease === null || lease.released) continue;
    // a time in the future was written before the clock stepped back, perhaps while no instance ran
    const ahead = lease.provenDeadAt === null ? 0 : lease.provenDeadAt - now;
    const proof = ahead <= 0 ? {} : { provenDeadAt: now };
    const doubted = lease.suspectSince !== null && lease.suspectSince <= now && !again;
    if (doubted && ahead <= 0) continue;
    state = withLease(state, group, { ...proof, suspectSince: doubted ? lease.suspectSince : now });
  }
  return state;
}

/** C7: the wait for leases that this data does not know counts by this clock alone, so it begins anew with every doubt about the clock. */
function restoredAnew(state: ClusterState, now: number): ClusterState {
  const { restored } = state.durable;
  return restored === null ? state : withDurable(state, { restored: { ...unasked(restored), since: now } });
}

/** A restore in the future was recorded before the clock stepped back: its wait begins now. */
function restoredNoLater(state: ClusterState, now: number): ClusterState {
  return (state.durable.restored?.since ?? now) > now ? restoredAnew(state, now) : state;
}

/** The replication probes of different nodes are compared by when they were reported. */
function probesMoved({ replication }: NodeLive, byMs: number, now: number): Pick<NodeLive, 'replication'> {
  if (replication === undefined) return {};
  const moved = Object.entries(replication).map(([group, probed]) => [
    group,
    probed && { ...probed, at: Math.min(now, probed.at + byMs) },
  ]);
  return { replication: Object.fromEntries(moved) };
}

/** Called before every event. After a step back nobody knows how long ago a renewal was, so every wait begins anew. */
export function onClock(before: ClusterState, now: number): Outcome {
  const { lastEventAt } = before.volatile;
  if (now >= lastEventAt) return { state: withVolatile(before, { lastEventAt: now }), effects: [] };
  if (lastEventAt - now < CLOCK_STEP_MS) return { state: before, effects: [] };
  // mutant: clock-back, clock-back/again
  const counted = restoredNoLater(suspectAll(before, now, { again: true }), now);
  const backMs = lastEventAt - now;
  const suspected = shiftOperations(
    shiftTimes(counted, () => backMs),
    () => backMs,
  );
  const nodes = Object.fromEntries(
    Object.entries(suspected.volatile.nodes).map(([name, live]) => {
      const readyAt = Math.max(now, live.readyAt - backMs);
      const standings = standingsMoved(live.standings, -backMs, now);
      return [
        name,
        { ...live, lastSeenAt: Math.min(live.lastSeenAt, now), readyAt, standings, ...probesMoved(live, -backMs, now) },
      ];
    }),
  );
  return {
    state: withVolatile(suspected, {
      lastEventAt: now,
      startedAt: Math.min(suspected.volatile.startedAt, now),
      doubtUntil: before.volatile.doubtUntil > lastEventAt ? now + doubtMs(before) : 0,
      nodes,
      better: {},
      awaited: {},
      expired: {},
    }),
    effects: [event(now, 'coordinator.clock-stepped/back', { byMs: backMs })],
  };
}

/**
 * The process stood still, or the clock leapt forward: silence proves nothing for that time. Nodes that were not lost and leases that had not expired get
 * their whole wait again. Renewals keep their ids, so claimants count on.
 */
export function onLate(before: ClusterState, byMs: number, now: number): Outcome {
  const timing = timingOf(before);
  const { volatile, durable } = before;
  const heardAtLast = now - byMs;
  const running = (name: string) => durable.groups[name]?.lease?.epoch !== volatile.expired[name];
  let state = withVolatile(before, {
    better: {},
    awaited: {},
    startedAt: heardAtLast - volatile.startedAt <= timing.leaseMs ? now : volatile.startedAt,
    // mutant: clock-late/doubt
    doubtUntil: heardAtLast < volatile.doubtUntil ? now + doubtMs(before) : volatile.doubtUntil,
    nodes: Object.fromEntries(
      Object.entries(volatile.nodes).map(([name, live]) => [
        name,
        live.ended === null && durable.nodes[name]?.lost === false
          ? {
              ...live,
              lastSeenAt: now,
              standings: standingsMoved(live.standings, byMs, now),
              ...probesMoved(live, byMs, now),
            }
          : live,
      ]),
    ),
    renewals: Object.fromEntries(
      Object.entries(volatile.renewals).map(([name, renewal]) => [
        name,
        running(name) ? { ...renewal, at: now, madeAt: renewal.madeAt ?? renewal.at } : renewal, // mutant: clock-late
      ]),
    ),
  });
  for (const group of Object.values(durable.groups)) {
    const { lease } = group;
    if (lease === null || lease.released || lease.suspectSince === null || !running(group.name)) continue;
    state = withLease(state, group, { suspectSince: now });
  }
  if (heardAtLast < restoredUntil(before)) state = restoredAnew(state, now); // mutant: clock-late/restored
  return { state, effects: [event(now, 'coordinator.clock-stepped/forward', { byMs })] };
}
