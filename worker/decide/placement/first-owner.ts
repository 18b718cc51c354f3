/**
 * Chooses the first owner of a group. If the group already runs on a node, started by hand or by another cluster
 * manager, that node adopts it and no other node is granted it.
 */

import type { Reason } from '../../../schemas/api/decisions.ts';
import { INITIAL_PROBE_TIMEOUT_MS } from '../../../schemas/limits.ts';
import { runsEverywhere } from '../instances/instances.ts';
import { lostSince } from '../leases/liveness.ts';
import { nodesOf } from '../model/records.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { awaitsNeedsReport } from './needs.ts';
import { precedenceOf } from './precedence.ts';
import { isUndecided, projectionOf } from './projection.ts';
import { adoptionBlocker } from './scores.ts';

/** Blocks the first grant if the group already runs, but only on ineligible nodes. */
export function firstOwnerBlocker(state: ClusterState, group: GroupRecord, now: number): Reason | undefined {
  return adoptionBlocker(state, group, now, { projection: projectionOf(state, now) });
}

/**
 * Delays the first grant until the nodes have probed the group and its needs, so that the order of `on` decides and not
 * the fastest probe. Does not wait for lost nodes, or for agents that never probe.
 */
export function initialProbeBlocker(state: ClusterState, group: GroupRecord, now: number): Reason | undefined {
  const remainingMs = group.since + INITIAL_PROBE_TIMEOUT_MS - now;
  if (group.lease !== null || group.target !== null || remainingMs <= 0 || remainingMs > INITIAL_PROBE_TIMEOUT_MS)
    return undefined;
  const waitingFor = nodesOf(state, group.name).filter((node) => {
    const live = state.volatile.nodes[node];
    if (live?.found === undefined || state.durable.nodes[node]?.removed !== false) return false;
    const isProbing = live.found[group.name] === undefined || awaitsNeedsReport(state, group.name, node);
    return isProbing && lostSince(state, node, now) === undefined;
  });
  // mutant: first-owner/probed
  return waitingFor.length === 0 ? undefined : { rule: 'instance-new', waitingFor, remainingMs, looking: true };
}

/** With `near` or `givesWay`, delays the first grant (same timeout) until the preceding groups have a planned node. */
export function precedenceBlocker(state: ClusterState, group: GroupRecord, now: number): Reason | undefined {
  const { near, givesWayTo } = state.durable.config?.groups[group.name] ?? {};
  const isEarly = group.since <= now && now - group.since < INITIAL_PROBE_TIMEOUT_MS;
  if ((near ?? givesWayTo) === undefined || group.lease !== null || group.target !== null || !isEarly) return undefined;
  for (const name of precedenceOf(state).earlier.get(group.name) ?? []) {
    const other = state.durable.groups[name];
    if (other?.desired !== 'started' || runsEverywhere(state, name)) continue;
    if (initialProbeBlocker(state, other, now) !== undefined || isUndecided(state, name, now))
      return { rule: 'waits-for', group: name, state: other.shown, detail: 'it is placed first' };
  }
  return undefined;
}
