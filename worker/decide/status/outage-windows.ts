/** The outage windows (../leases/outage-windows.ts) as `status`, drills and `simulate` show them. */
import type { OutageWindows } from '../../../schemas/api/status.ts';
import { ABSTAINS } from '../../../schemas/wire/capabilities.ts';
import { timingOf } from '../leases/lease.ts';
import { abstainAfterMs, abstentionDelayMs, earliestAbstentionMs, voterTimeoutMs } from '../leases/outage-windows.ts';
import { supports } from '../model/records.ts';
import type { ClusterState, Lease } from '../model/state.ts';
import { unfenceable } from '../power/devices.ts';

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
  const earliestOf = (node: string) => earliestAbstentionMs(state, node) ?? Number.POSITIVE_INFINITY;
  const early = [...new Set(asked)].filter((node) => delayOf(node) < (configured ?? 0)).toSorted();
  const finite = (ms: number) => (Number.isFinite(ms) ? ms : null);
  return {
    voterTimeoutMs: voterTimeoutMs(state),
    // a voter has to notice the outage first, and abstains only with the owner's next request
    abstainAfterMs: unable.length > 0 ? null : finite(Math.max(...asked.map(delayOf)) + timingOf(state).leaseMs),
    failoverWithinMs: finite(Math.min(...asked.map(earliestOf))),
    ...(leases.every(({ owner }) => unfenceable(state, owner) === undefined) && { fenceable: true }),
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
