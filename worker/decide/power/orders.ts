/** F1–F3: an order to switch a node off, from its issue to the proof of death. */
import { foldSteps } from '../../../schemas/fold-steps.ts';
import { FENCE_TIMEOUT_MS, type FenceOrder } from '../../../schemas/wire/power.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import { timingOf } from '../leases/lease.ts';
import { isGone, liveNode, nodeTimeoutMs } from '../leases/liveness.ts';
import { isOpen, orderValidUntil, reconnectMs } from '../leases/power-off.ts';
import type { Effect, Outcome } from '../model/events.ts';
import { event } from '../model/outcome.ts';
import type { PowerOrder } from '../model/power-state.ts';
import { iso, withVolatile } from '../model/records.ts';
import type { ClusterState, NodeRecord } from '../model/state.ts';
import { freedGroups, withProofOfDeath } from '../reconcile/death.ts';
import {
  demandsOf,
  hasSuccessor,
  isInPeerContact,
  isRejected,
  MAX_ATTEMPTS,
  ordersValidUntil,
  planOf,
  vetoOf,
} from './demand.ts';
import {
  deviceEvents,
  isReporting,
  isVerified,
  nodeClock,
  powerOf,
  unfenceable,
  withDevice,
  withPower,
} from './devices.ts';

interface OpenOrder {
  readonly target: NodeRecord;
  readonly order: PowerOrder;
}

type Ending =
  | { readonly phase: 'proven' | 'unproven' | 'withdrawn' }
  | ({ readonly phase: 'failed' } & Pick<PowerOrder, 'failure' | 'detail'>);

const WITHDRAWN: Ending = { phase: 'withdrawn' };
const STILL_RUNNING: Ending = { phase: 'failed', failure: 'still-running' };

function openOrder({ durable }: ClusterState): OpenOrder | undefined {
  const target = Object.values(durable.nodes).find(({ power }) => isOpen(power?.order));
  return target?.power?.order && { target, order: target.power.order };
}

export function beginOrder(
  state: ClusterState,
  node: string,
  begun: Pick<PowerOrder, 'id' | 'via' | 'cause'>,
  now: number,
): Outcome {
  const { via, cause } = begun;
  const { devices, incarnations } = powerOf(state, node);
  // an operator's order may replace one on which another executor can still act
  const remainingMs = orderValidUntil(state, node) - now;
  const order: PowerOrder = {
    ...begun,
    instance: state.volatile.instance,
    entry: devices[via]?.entry ?? '',
    incarnations,
    wasReporting: isReporting(state, node, now),
    phase: 'ordered',
    orderedAt: now,
    since: now,
    holdMs: Math.max(timingOf(state).takeoverMs, remainingMs),
  };
  const groups = demandsOf(state, now).flatMap((one) => (one.node === node ? one.groups.map(({ name }) => name) : []));
  return {
    state: withPower(state, node, { order }),
    effects: [event(now, 'node.fencing', { node, via, cause, groups }), { kind: 'nudge', node: via }],
  };
}

/** F1: a node that joins again keeps its last order, as an ended one, because the executor may still act on it. */
export function inheritOrder(before: ClusterState, joined: ClusterState, node: string, now: number): Outcome {
  const { order } = powerOf(before, node);
  const state = order === undefined ? joined : withPower(joined, node, { order });
  const open = isOpen(order) ? openOrder(state) : undefined;
  return open ? endOrder(state, open, WITHDRAWN, now) : { state, effects: [] };
}

/** Ends the open order if it is due, or else issues the next. */
export function followOrders(before: ClusterState, now: number): Outcome {
  const state = withLongestHold(before); // mutant: hold-length/longest
  const open = openOrder(state);
  const ending = open && endingOf(state, open, now);
  if (open !== undefined && ending !== undefined) return endOrder(state, open, ending, now);
  for (const demand of demandsOf(state, now)) {
    const plan = planOf(state, demand, now);
    if ('blocker' in plan || now < plan.notBefore) continue;
    const { instance, orderCount = 0 } = state.volatile;
    const begun = { id: `${instance.slice(0, 36)}-${orderCount}`, via: plan.via, cause: demand.cause };
    return beginOrder(withVolatile(state, { orderCount: orderCount + 1 }), demand.node, begun, now);
  }
  return { state, effects: [] };
}

/** F1: the order is sent with the lease length in force, which may be shortened again. */
function withLongestHold(state: ClusterState): ClusterState {
  const open = openOrder(state);
  if (open === undefined) return state;
  const holdMs = Math.max(open.order.holdMs, timingOf(state).takeoverMs);
  return withPower(state, open.target.name, { order: { ...open.order, holdMs } });
}

/** May be in the past, because a routine report can remove a blocker without running the controllers. */
export function orderTimes(state: ClusterState, now: number): number[] {
  const open = openOrder(state);
  if (open !== undefined) return [endingOf(state, open, now) ? now : open.order.orderedAt + FENCE_TIMEOUT_MS];
  const plans = demandsOf(state, now).map((demand) => planOf(state, demand, now));
  const expiry = [ordersValidUntil(state)].filter((at) => at > now);
  return [...expiry, ...plans.flatMap((plan) => ('via' in plan ? plan.notBefore : []))];
}

function endingOf(state: ClusterState, { target, order }: OpenOrder, now: number): Ending | undefined {
  const { name } = target;
  if (target.removed || powerOf(state, name).devices[order.via]?.entry !== order.entry) return WITHDRAWN;
  const live = liveNode(state, name);
  const hasBooted = live !== undefined && !order.incarnations.includes(live.incarnation);
  const isLate = now >= order.orderedAt + FENCE_TIMEOUT_MS;
  if (order.phase === 'off') {
    // a node whose agent has exited is gone at once
    const quietMs = now - (state.volatile.nodes[name]?.lastSeenAt ?? state.volatile.startedAt);
    const isSilent =
      quietMs > nodeTimeoutMs(state, name) && !isInPeerContact(state, name, now) && !isRejected(state, name, now);
    if (!hasBooted && !isSilent) return isLate ? STILL_RUNNING : undefined; // mutant: power/silence
    const counts = isVerified(state, name, order.via) && unfenceable(state, name) === undefined; // mutant: device-verified
    return { phase: counts ? 'proven' : 'unproven' };
  }
  // mutant: report-withdraws
  if (hasBooted || order.instance !== state.volatile.instance || !isWanted(state, name, order, now)) return WITHDRAWN;
  if (isGone(state, order.via, now)) return { phase: 'failed', failure: 'executor-lost' };
  return isLate ? { phase: 'failed', failure: 'timeout' } : undefined;
}

function isWanted(state: ClusterState, node: string, { id, via, cause }: PowerOrder, now: number): boolean {
  if (cause === 'operator') return state.durable.operations[id] !== undefined;
  const demand = demandsOf(state, now).find((one) => one.node === node && one.cause === cause);
  if (demand === undefined || vetoOf(state, demand, now) !== undefined) return false;
  // after a failed stop, the node's other groups fail over during the order, which only delays their dependants
  return isVerified(state, node, via) && (cause === 'stop-failed' || hasSuccessor(state, demand, now));
}

function endOrder(before: ClusterState, { target, order }: OpenOrder, ending: Ending, now: number): Outcome {
  const { name: node } = target;
  const { via, cause, incarnations } = order;
  const isCounted = ending.phase === 'failed' && cause !== 'operator';
  const failures = powerOf(before, node).failures + (isCounted ? 1 : 0);
  const ended = (state: ClusterState, ...effects: Effect[]): Outcome => ({
    state: withPower(state, node, { order: { ...order, ...ending, since: now }, failures }),
    effects: [...effects, { kind: 'nudge', node: via }],
  });
  switch (ending.phase) {
    case 'withdrawn':
      return ended(before, event(now, 'node.fencing/withdrawn', { node, via }));
    case 'unproven':
      return ended(before, event(now, 'node.fenced/unproven', { node, via }));
    case 'failed': {
      const { failure, detail: reason } = ending;
      const attemptsLeft = isCounted ? Math.max(0, MAX_ATTEMPTS - failures) : undefined;
      return ended(before, event(now, 'node.fence-failed', { node, via, failure, reason, attemptsLeft }));
    }
    case 'proven': {
      const fenced = { via, orderedAt: iso(order.orderedAt), provenAt: iso(now) };
      const { state, groups } = withProofOfDeath(before, target, { incarnations, fenced }, now); // mutant: proof-covered
      return ended(
        state,
        event(now, 'node.fenced', { node, via, tookMs: now - order.orderedAt }),
        event(now, 'node.declared-dead/fenced', { node, ...freedGroups(state, groups, now) }),
      );
    }
  }
}

/** The order for this executor's reply. */
export function fenceOrderFor(state: ClusterState, via: string, now: number): FenceOrder | undefined {
  const open = openOrder(state);
  if (open?.order.via !== via || open.order.phase !== 'ordered' || endingOf(state, open, now)) return undefined;
  const { id, entry, cause, incarnations } = open.order;
  const [incarnation = id] = incarnations;
  // a restarted coordinator knows a longer `lease: auto` only once a node has reported it
  const validMs = Math.min(timingOf(state).leaseMs, liveNode(state, via)?.leaseMs ?? Number.POSITIVE_INFINITY);
  return { id, node: open.target.name, incarnation, entry, validMs, evenIfAlive: cause !== 'lost' };
}

/** Applies an executor's result. The result of any other order may predate the incarnations that this one covers. */
export function onFenceResult(before: ClusterState, { node: via, fenced }: Report, now: number): Outcome {
  const open = fenced && openOrder(before);
  if (fenced === undefined || open?.order.phase !== 'ordered') return { state: before, effects: [] };
  const { order, target } = open;
  if (order.id !== fenced.id || order.via !== via) return { state: before, effects: [] }; // mutant: result-id
  if (fenced.outcome === 'failed')
    return endOrder(before, open, { phase: 'failed', failure: 'device', detail: fenced.detail }, now);
  if (fenced.outcome === 'aborted')
    return endOrder(
      before,
      open,
      endingOf(before, open, now) ?? { phase: 'failed', failure: 'executor-lost', detail: fenced.detail },
      now,
    );
  const { name } = target;
  const offAt = nodeClock(before, name, now);
  // without a boot id, a restart of the guard cannot be distinguished from a boot
  const isWitnessed = order.wasReporting && offAt?.machine !== undefined;
  const verifies = fenced.outcome === 'switched-off' && isWitnessed && !isVerified(before, name, via);
  const observed = withDevice(before, name, via, {
    offAt,
    ...(verifies && { evidence: 'pending' }), // mutant: device-verified/witness
  });
  const state = withPower(observed, name, { order: { ...order, phase: 'off', since: now } });
  return { state, effects: deviceEvents(before, state, name, now) };
}

/** F4: refutes the devices that read off although the node has kept running. Rejected reports count too. */
export function refuteDevices(before: ClusterState, report: Report, now: number): Outcome {
  const { node } = report;
  const { devices, order } = powerOf(before, node);
  const wrong = Object.keys(devices).filter((via) => hasOutlived(before, report, via, now)); // mutant: device-verified/refuted
  return foldSteps(before, wrong, (state, via): Outcome => {
    const refuted = withDevice(state, node, via, { evidence: 'refuted', offAt: undefined });
    const open = order?.phase === 'off' && order.via === via ? openOrder(refuted) : undefined;
    const ended = open ? endOrder(refuted, open, STILL_RUNNING, now) : { state: refuted, effects: [] };
    return { state: ended.state, effects: [...deviceEvents(state, refuted, node, now), ...ended.effects] };
  });
}

function hasOutlived(state: ClusterState, report: Report, via: string, now: number): boolean {
  const { node, incarnation, machine, sentMs = 0 } = report;
  const { devices, order } = powerOf(state, node);
  const { offAt } = devices[via] ?? {};
  const marginMs = 2 * reconnectMs(state);
  if (offAt?.incarnation === incarnation) return sentMs > offAt.sentMs + marginMs;
  if (order?.via !== via) return false;
  if (order.incarnations.includes(incarnation)) return order.phase === 'proven' && now > order.since + marginMs;
  // Only its guard has restarted. After a silence the boot id is not compared, because a container's never changes.
  return order.phase === 'off' && offAt?.machine !== undefined && machine === offAt.machine && sentMs > offAt.sentMs;
}
