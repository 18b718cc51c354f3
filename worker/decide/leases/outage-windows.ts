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

/** The silence that the node's agent requires before it abstains; null: it does not abstain. */
function requiredSilenceMs(state: ClusterState, node: string): number | null {
  const configured = abstainAfterMs(state);
  if (configured === null || !supports(state.durable.nodes[node], ABSTAINS)) return null;
  return supports(state.durable.nodes[node], DELAYS_ABSTENTION) ? configured : 0;
}

/** How long after the beginning of an outage the node is ready to abstain; null: it does not abstain. */
export function abstentionDelayMs(state: ClusterState, node: string): number | null {
  const silenceMs = requiredSilenceMs(state, node);
  return silenceMs === null ? null : Math.max(noticesOutageMs(timingOf(state)), silenceMs);
}

/** The shortest time from the node's first unanswered report to its abstention, unless its agent exits. */
export function earliestAbstentionMs(state: ClusterState, node: string): number | null {
  const silenceMs = requiredSilenceMs(state, node);
  return silenceMs === null ? null : Math.max(timingOf(state).retryMs, silenceMs);
}
