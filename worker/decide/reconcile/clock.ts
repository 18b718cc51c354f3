/** C4: when the coordinator's wall clock steps or its process stalls, the waits measured by that clock restart or are extended. */

import { trialText } from '../../../messages/operations.ts';
import type { Operation } from '../../../schemas/api/api.ts';
import { restoredUntil, withoutEpochRequest } from '../leases/history.ts';
import { timingOf } from '../leases/lease.ts';
import { nodeTimeoutMs } from '../leases/liveness.ts';
import { deviceMayActUntil, isOpen, orderValidUntil, reconnectMs } from '../leases/power-off.ts';
import { doubtMs } from '../leases/short.ts';
import type { Outcome } from '../model/events.ts';
import { event } from '../model/outcome.ts';
import {
  iso,
  mapGroups,
  mapValues,
  withDurable,
  withLease,
  withNode,
  withUpdatedOperation,
  withVolatile,
} from '../model/records.ts';
import type { ClusterState, NodeLive, NodeRecord, Pause } from '../model/state.ts';

/** Steps smaller than this are ordinary slewing and rounding. */
const CLOCK_STEP_MS = 10;

/** Starts T_C of every lease now. @param again also for leases that are already suspect, after a step back. */
export function suspectAll(before: ClusterState, now: number, { again }: { again: boolean }): ClusterState {
  return mapGroups(before, (group) => {
    const { lease } = group;
    if (lease === null || lease.released) return group;
    // a time in the future was written before the clock stepped back, perhaps while no instance ran
    const ahead = lease.provenDeadAt === null ? 0 : lease.provenDeadAt - now;
    const proof = ahead <= 0 ? {} : { provenDeadAt: now };
    const doubted = lease.suspectSince !== null && lease.suspectSince <= now && !again;
    if (doubted && ahead <= 0) return group;
    return { ...group, lease: { ...lease, ...proof, suspectSince: doubted ? lease.suspectSince : now } };
  });
}

/** C7: only this clock measures the wait for leases missing from restored data, so any clock anomaly restarts it. */
function restartRestoreWait(state: ClusterState, now: number): ClusterState {
  const { restored } = state.durable;
  return restored === null ? state : withDurable(state, { restored: { ...withoutEpochRequest(restored), since: now } });
}

/** A restore in the future was recorded before the clock stepped back: its wait begins now. */
function clampRestoreTime(state: ClusterState, now: number): ClusterState {
  return (state.durable.restored?.since ?? now) > now ? restartRestoreWait(state, now) : state;
}

/** Shifts the times of the first report, and of needs and replication probes, by the clock step, to preserve their ages. */
function shiftProbes(live: NodeLive, byMs: number, now: number): NodeLive {
  const shift = <T extends { readonly at: number }>(one: T): T => ({ ...one, at: Math.min(now, one.at + byMs) });
  const standings = live.standings && mapValues(live.standings, shift);
  const replication = live.replication && mapValues(live.replication, (probed) => probed && shift(probed));
  const firstSeenAt = Math.min(now, (live.firstSeenAt ?? now) + byMs);
  // F4: `byMs` may be less than the step, so a device's probe can no longer be dated against `firstSeenAt`
  const devices = live.devices?.map(({ probedMs: _probedMs, ...device }) => device);
  return { ...live, standings, replication, firstSeenAt, ...(devices && { devices }) };
}

/** After a step back, a node's timeout restarts unless it is lost. Its refusals and failed stops keep their ages. */
function stepBack(live: NodeLive, isLost: boolean, backMs: number, now: number): NodeLive {
  const { lastSeenAt, backAt, abstainedAt, refusesSince } = live;
  return {
    ...shiftProbes(live, -backMs, now),
    lastSeenAt: isLost ? lastSeenAt - backMs : Math.min(lastSeenAt, now),
    reportedAt: live.reportedAt - backMs,
    readyAt: Math.max(now, live.readyAt - backMs),
    backAt: backAt && backAt - backMs,
    abstainedAt: abstainedAt && abstainedAt - backMs,
    refusesSince: refusesSince && mapValues(refusesSince, (since) => since - backMs),
    leftovers: live.leftovers.map((orphan) =>
      orphan.stopFailedAt === undefined ? orphan : { ...orphan, stopFailedAt: orphan.stopFailedAt - backMs },
    ),
  };
}

/** Called before every event. After a step back the age of a renewal is unknown, so every wait restarts. */
export function onClock(before: ClusterState, now: number): Outcome {
  const { lastEventAt } = before.volatile;
  if (now >= lastEventAt) return { state: withVolatile(before, { lastEventAt: now }), effects: [] };
  if (lastEventAt - now < CLOCK_STEP_MS) return { state: before, effects: [] };
  // mutant: clock-back, clock-back/again
  const counted = clampRestoreTime(suspectAll(before, now, { again: true }), now);
  const backMs = lastEventAt - now;
  const suspected = shiftTimes(counted, () => backMs);
  const nodes = mapValues(suspected.volatile.nodes, (live, name) =>
    stepBack(live, lastEventAt - live.lastSeenAt > nodeTimeoutMs(before, name), backMs, now),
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
      rejectedAt: mapValues(suspected.volatile.rejectedAt ?? {}, (at) => at - backMs),
    }),
    effects: [event(now, 'coordinator.clock-stepped/back', { byMs: backMs })],
  };
}

/**
 * The process stalled or the clock stepped forward, so silence during that time proves nothing. Timeouts restart for
 * nodes that were not lost and leases that had not expired. Renewals keep their ids, so claimants keep counting.
 */
export function onLate(before: ClusterState, byMs: number, now: number): Outcome {
  const timing = timingOf(before);
  const { volatile, durable } = before;
  // the tick was due then, perhaps to end one of the waits
  const stalledAt = now - byMs;
  const running = (name: string) => durable.groups[name]?.lease?.epoch !== volatile.expired[name];
  const quarantineEnd = ({ readyAt, lastSeenAt }: NodeLive) =>
    stalledAt <= readyAt ? now + Math.max(0, readyAt - lastSeenAt) : readyAt;
  // These waits are long, so even rare stalls would never let them end if they restarted. The added node timeout
  // gives time to detect that the awaited node has died during the stall.
  const extended = ({ node, since }: { node: string; since: number }) => ({
    node,
    since: Math.min(now, since + byMs + nodeTimeoutMs(before, node)),
  });
  let state = withVolatile(before, {
    better: mapValues(volatile.better, extended),
    awaited: mapValues(volatile.awaited, extended),
    startedAt: stalledAt - volatile.startedAt <= timing.leaseMs ? now : volatile.startedAt,
    // mutant: clock-late/doubt
    doubtUntil: stalledAt <= volatile.doubtUntil ? now + doubtMs(before) : volatile.doubtUntil,
    nodes: mapValues(volatile.nodes, (live, name) =>
      live.ended === null && durable.nodes[name]?.lost === false
        ? { ...shiftProbes(live, byMs, now), lastSeenAt: now, readyAt: quarantineEnd(live) }
        : live,
    ),
    rejectedAt: mapValues(volatile.rejectedAt ?? {}, (at) => (stalledAt <= at + reconnectMs(before) ? now : at)),
    // mutant: clock-late
    renewals: mapValues(volatile.renewals, (renewal, name) =>
      running(name) ? { ...renewal, at: now, madeAt: renewal.madeAt ?? renewal.at } : renewal,
    ),
  });
  for (const group of Object.values(durable.groups)) {
    const { lease } = group;
    if (lease === null || lease.released || lease.suspectSince === null || !running(group.name)) continue;
    state = withLease(state, group, { suspectSince: now });
  }
  for (const node of Object.values(durable.nodes)) {
    const validUntil = orderValidUntil(before, node.name);
    if (stalledAt > Math.max(validUntil, deviceMayActUntil(before, node.name))) continue;
    // F1: the hold after an ended order restarts. Otherwise the order keeps its age, or recurring stalls would block fencing.
    const limitMs = stalledAt <= validUntil && !isOpen(node.power?.order) ? Number.POSITIVE_INFINITY : byMs;
    state = withNode(state, { ...node, power: shiftedOrder(node.power, (since) => -Math.min(limitMs, now - since)) });
  }
  if (stalledAt <= restoredUntil(before)) state = restartRestoreWait(state, now); // mutant: clock-late/restored
  return { state, effects: [event(now, 'coordinator.clock-stepped/forward', { byMs })] };
}

/**
 * After a step back of the clock, preserves the durations of pauses, failures, orders, trials and drills. Scheduled times stay.
 * @param backMs gives the shift for a period that began at `since`.
 */
export function shiftTimes(before: ClusterState, backMs: (since: number) => number): ClusterState {
  const moved = (pause: Pause | null): Pause | null => {
    const ms = pause === null ? 0 : backMs(pause.since);
    return pause === null || ms === 0 ? pause : { ...pause, since: pause.since - ms, until: pause.until - ms };
  };
  let state = mapGroups(before, (group) => {
    const pause = moved(group.pause);
    if (pause === group.pause && !Object.values(group.failures).some(({ at }) => backMs(at) > 0)) return group;
    const failures = mapValues(group.failures, (failure) => {
      const ms = backMs(failure.at);
      return ms > 0 ? { ...failure, at: failure.at - ms, until: failure.until - ms } : failure;
    });
    return { ...group, pause, failures };
  });
  for (const node of Object.values(before.durable.nodes)) {
    const maintenance = moved(node.maintenance);
    const power = shiftedOrder(node.power, backMs);
    if (maintenance !== node.maintenance || power !== node.power)
      state = withNode(state, { ...node, maintenance, ...(power && { power }) });
  }
  for (const operation of Object.values(before.durable.operations)) {
    const next = shifted(operation, backMs);
    if (next !== operation) state = withUpdatedOperation(state, next);
  }
  return state;
}

function shiftedOrder(power: NodeRecord['power'], backMs: (since: number) => number): NodeRecord['power'] {
  if (power?.order === undefined) return power;
  const { order } = power;
  const ms = backMs(order.since);
  return ms === 0 ? power : { ...power, order: { ...order, orderedAt: order.orderedAt - ms, since: order.since - ms } };
}

function shifted(operation: Operation, backMs: (since: number) => number): Operation {
  const { trial, roundTrip, startedAt } = operation;
  const ms = backMs(Date.parse(roundTrip?.since ?? startedAt));
  const earlier = (time: string) => iso(Date.parse(time) - ms);
  if (ms === 0) return operation;
  if (roundTrip !== undefined) return { ...operation, roundTrip: { ...roundTrip, since: earlier(roundTrip.since) } };
  if (trial === undefined) return operation;
  const moved = { ...trial, until: earlier(trial.until) };
  return { ...operation, trial: moved, startedAt: earlier(startedAt), progress: trialText(moved) };
}
