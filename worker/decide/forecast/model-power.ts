/** A model agent's part in power fencing. A device responds at once, and fails only if its latest probe did. */
import type { Reply } from '../../../schemas/wire/reply.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import type { ClusterState } from '../model/state.ts';
import { nodeClock, powerOf } from '../power/devices.ts';

export function fenceResult(state: ClusterState, via: string, { fence: order }: Reply): Report['fenced'] {
  if (order === undefined) return undefined;
  const { state: reads, detail } = powerOf(state, order.node).devices[via] ?? {};
  return { id: order.id, outcome: reads === 'failed' ? 'failed' : 'switched-off', detail };
}

/** The node's clock, from which the coordinator infers a recent boot. Undefined if the node has not reported it. */
export function uptimeMs(state: ClusterState, node: string, now: number): number | undefined {
  return state.volatile.nodes[node]?.sentMs ? nodeClock(state, node, now)?.sentMs : undefined;
}
