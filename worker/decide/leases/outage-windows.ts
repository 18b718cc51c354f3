/** The two time windows that decide the effect of a node failure around a coordinator outage (A1, C3). */
import { noticesOutageMs } from '../../../schemas/lease-timing.ts';
import { ABSTAIN_AFTER_MS, VOTER_LOST_MS } from '../../../schemas/limits.ts';
import { ABSTAINS, DELAYS_ABSTENTION } from '../../../schemas/wire/capabilities.ts';
import { supports } from '../model/records.ts';
import type { ClusterState } from '../model/state.ts';
import { timingOf } from './lease.ts';

/** `outage.abstainAfter` of the document; null: `never`. */
export function abstainAfterMs({ durable }: ClusterState): number | null {
  const { abstainAfterMs: configured = ABSTAIN_AFTER_MS } = durable.config ?? {};
  return configured;
}

/** How long a silent node stays a voter. A node is never dropped before it counts as lost. */
export function voterTimeoutMs(state: ClusterState): number {
  return Math.max(VOTER_LOST_MS, timingOf(state).leaseMs);
}

/** How long after the beginning of an outage the node has abstained; null: it does not. */
export function abstentionDelayMs(state: ClusterState, node: string): number | null {
  const configured = abstainAfterMs(state);
  if (configured === null || !supports(state.durable.nodes[node], ABSTAINS)) return null;
  return Math.max(
    noticesOutageMs(timingOf(state)),
    supports(state.durable.nodes[node], DELAYS_ABSTENTION) ? configured : 0,
  );
}
