/**
 * The first owner of a group. If the group runs somewhere already, started by hand or by another cluster manager, that node takes it over as it is, and no
 * other node is granted it.
 */

import type { Reason } from '../../../schemas/api/decisions.ts';
import { FIRST_LOOK_MS } from '../../../schemas/limits.ts';
import { runsEverywhere } from '../instances/instances.ts';
import { lostSince } from '../leases/liveness.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { hasYetToTell } from './needs.ts';
import { isUndecided, outlookOf } from './outlook.ts';
import { precedenceOf } from './precedence.ts';
import { runsWhereItMayNot } from './scores.ts';

/** @returns why nobody is granted the group for the first time: it runs on a node that may not take it. Undefined: it does not. */
export function firstOwnerBlocker(state: ClusterState, group: GroupRecord, now: number): Reason | undefined {
  return runsWhereItMayNot(state, group, now, { outlook: outlookOf(state, now) });
}

/**
 * Why the first grant waits: some nodes have not looked whether the group runs there, or whether they meet its needs, and the first of the `on` list is to
 * have it. Lost nodes, and agents that never look, are not waited for.
 */
export function yetToLook(state: ClusterState, group: GroupRecord, now: number): Reason | undefined {
  const remainingMs = group.since + FIRST_LOOK_MS - now;
  if (group.lease !== null || group.target !== null || remainingMs <= 0 || remainingMs > FIRST_LOOK_MS)
    return undefined;
  const waitingFor = (state.durable.config?.groups[group.name]?.on ?? []).filter((node) => {
    const live = state.volatile.nodes[node];
    if (live?.found === undefined || state.durable.nodes[node]?.removed !== false) return false;
    const isLooking = live.found[group.name] === undefined || hasYetToTell(state, group.name, node);
    return isLooking && lostSince(state, node, now) === undefined;
  });
  // mutant: first-owner/looked
  return waitingFor.length === 0 ? undefined : { rule: 'instance-new', waitingFor, remainingMs, looking: true };
}

/** Why the first grant of a group with `near` or `givesWay` waits, for as long at most: it is not known yet where the groups go that choose before it. */
export function othersYetToChoose(state: ClusterState, group: GroupRecord, now: number): Reason | undefined {
  const { near, givesWayTo } = state.durable.config?.groups[group.name] ?? {};
  const isEarly = group.since <= now && now - group.since < FIRST_LOOK_MS;
  if ((near ?? givesWayTo) === undefined || group.lease !== null || group.target !== null || !isEarly) return undefined;
  for (const name of precedenceOf(state).earlier.get(group.name) ?? []) {
    const other = state.durable.groups[name];
    if (other?.desired !== 'started' || runsEverywhere(state, name)) continue;
    if (yetToLook(state, other, now) !== undefined || isUndecided(state, name, now))
      return { rule: 'waits-for', group: name, state: other.shown, detail: 'it chooses its node first' };
  }
  return undefined;
}
