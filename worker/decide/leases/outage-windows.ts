/** The two time windows that decide the effect of a node failure around a coordinator outage (A1, C3). */
import type { OutageWindows } from '../../../schemas/api/status.ts';
import { ABSTAIN_AFTER_MS, noticesOutageMs, VOTER_LOST_MS } from '../../../schemas/limits.ts';
import { ABSTAINS, DELAYS_ABSTENTION } from '../../../schemas/wire/capabilities.ts';
import { supports } from '../model/records.ts';
import type { ClusterState, Lease } from '../model/state.ts';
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

/** The worst case among these leases, for each window. */
function outageWindows(state: ClusterState, leases: readonly Lease[]): OutageWindows {
  const configured = abstainAfterMs(state);
  const nodes = new Set(leases.flatMap(({ voters }) => voters.names));
  const unable =
    configured === null ? [] : [...nodes].filter((node) => !supports(state.durable.nodes[node], ABSTAINS)).toSorted();
  // a voter abstains only if its owner asks for that
  const asked = leases.flatMap(({ owner, voters }) =>
    unable.includes(owner) ? [] : voters.names.filter((node) => node !== owner),
  );
  const delayOf = (node: string) => abstentionDelayMs(state, node) ?? Number.POSITIVE_INFINITY;
  const early = [...new Set(asked)].filter((node) => delayOf(node) < (configured ?? 0)).toSorted();
  const finite = (ms: number) => (Number.isFinite(ms) ? ms : null);
  return {
    voterTimeoutMs: voterTimeoutMs(state),
    abstainAfterMs: unable.length > 0 ? null : finite(Math.max(...asked.map(delayOf))),
    failoverWithinMs: finite(Math.min(...asked.map(delayOf))),
    ...(early.length === 0 ? {} : { early }),
    ...(unable.length === 0 ? {} : { unable }),
  };
}

/** The outage windows of these groups' leases that have a voter besides the owner; empty if none has. */
export function windowsOfGroups(state: ClusterState, groups: Iterable<string>): { readonly windows?: OutageWindows } {
  const leases = [...groups].flatMap((name) => {
    const lease = state.durable.groups[name]?.lease;
    return lease == null || lease.released || lease.voters.names.length < 2 ? [] : [lease];
  });
  return leases.length === 0 ? {} : { windows: outageWindows(state, leases) };
}
