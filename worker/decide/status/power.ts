/** Power fencing in `status` and `why`. */
import { awaitedText } from '../../../messages/power.ts';
import type { NodePower } from '../../../schemas/api/power.ts';
import { isOpen } from '../leases/power-off.ts';
import { iso, membersOf } from '../model/records.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { type Demand, demandsOf, planOf } from '../power/demand.ts';
import { powerOf, unfenceable, verificationOf } from '../power/devices.ts';

export function powerShown(state: ClusterState, node: string, now: number): NodePower | undefined {
  // A removed node is never fenced, and its device records are no longer updated.
  if (state.durable.nodes[node]?.removed === true) return undefined;
  const { devices, order } = powerOf(state, node);
  const isNeeded = Object.values(state.durable.config?.groups ?? {}).some(
    ({ on, powerFenced, onStopFailure }) => (powerFenced ?? onStopFailure) && on.includes(node),
  );
  const unknownTargets = (state.volatile.nodes[node]?.devices ?? [])
    .map((device) => device.node)
    .filter((name) => !state.durable.config?.nodes.includes(name) && !membersOf(state).includes(name));
  if (Object.keys(devices).length + unknownTargets.length === 0 && !isNeeded) return undefined;
  const demand = demandsOf(state, now).find((one) => one.node === node);
  return {
    devices: Object.entries(devices).map(([via, { agents, state: reads, detail }]) => ({
      via,
      agents,
      state: reads,
      detail,
      verification: verificationOf(state, node, via),
    })),
    unfenceable: unfenceable(state, node),
    unknownTargets: unknownTargets.length === 0 ? undefined : unknownTargets,
    awaited: demand && { groups: demand.groups.map(({ name }) => name), blocker: blockerOf(state, demand, now) },
    attempt: order && {
      via: order.via,
      cause: order.cause,
      phase: order.phase,
      orderedAt: iso(order.orderedAt),
      since: iso(order.since),
      failure: order.failure,
      detail: order.detail,
    },
  };
}

/** True if a device, not an operator, gave the node's proof of death. */
export function isFenced(state: ClusterState, node: string): boolean {
  const { order } = powerOf(state, node);
  return order?.phase === 'proven' && order.incarnations[0] === state.durable.nodes[node]?.declaredDead?.incarnation;
}

function blockerOf(state: ClusterState, demand: Demand, now: number) {
  if (isOpen(powerOf(state, demand.node).order)) return undefined;
  const plan = planOf(state, demand, now);
  return 'blocker' in plan ? plan.blocker : 'delayed';
}

/** The state of the fencing that the group waits for. Undefined if there is none, or it would not start the group. */
export function fencingText(state: ClusterState, { name }: GroupRecord, now: number): string | undefined {
  const texts = demandsOf(state, now).flatMap(({ node, cause, groups }) => {
    const power = groups.some((group) => group.name === name) ? powerShown(state, node, now) : undefined;
    if (power === undefined || power.awaited?.blocker === 'no-successor') return [];
    const { order, failures } = powerOf(state, node);
    return awaitedText(node, cause, power.awaited?.blocker, isOpen(order) || failures > 0 ? power.attempt : undefined);
  });
  return texts.length === 0 ? undefined : texts.join('; ');
}
