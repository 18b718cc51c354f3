import { currentOwner } from '../leases/lease.ts';
import type { Effect, Outcome } from '../model/events.ts';
import { event } from '../model/outcome.ts';
import { iso, withGroup } from '../model/records.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { chosen, rank } from '../placement/ranking.ts';
import { groupState } from './group-state.ts';
import { downWhileLeftAlone, lastServed } from './served.ts';

export function updateGroupStates(before: ClusterState, now: number): Outcome {
  let state = before;
  const effects: Effect[] = [];
  for (const group of Object.values(before.durable.groups)) {
    const { state: shown, reason } = groupState(before, group, now);
    const lastServedAt = lastServed(before, group, shown, now);
    if (shown === group.shown && lastServedAt === group.lastServedAt) continue;
    const { lastServedAt: _, lastServedBy = group.lease?.owner, ...known } = group;
    const unserved = lastServedAt === undefined ? {} : { lastServedAt, lastServedBy };
    state = withGroup(state, { ...known, ...unserved, shown, since: shown === group.shown ? group.since : now });
    if (group.shown === 'failed') effects.push(...retried(state, group, now));
    // a degraded group may cease to be served, or be served again, without a change of its state
    if (shown === group.shown && shown !== 'degraded') continue;
    const down = shown === 'degraded' ? downWhileLeftAlone(before, group, now) : [];
    const about = { group: group.name, epoch: group.lease?.epoch };
    const node = group.lease?.owner;
    if (down.length > 0) effects.push(event(now, 'group.degraded/unmanaged', { ...about, node, down }));
    else if (shown === 'running') effects.push(event(now, 'group.running', { ...about, node }));
    else if (shown === 'degraded') effects.push(event(now, 'group.degraded', { ...about, node, reason }));
    else if (shown === 'stopped') effects.push(event(now, 'group.stopped', about));
    // a hold has an event of its own
    else if (shown === 'waiting' || (shown === 'failed' && group.halt?.kind !== 'hold'))
      effects.push(event(now, `group.${shown}`, { ...about, reason }));
  }
  return { state, effects };
}

/** An event for a group that had failed everywhere, when a node may try again. That node may have been granted it in the same step. */
function retried(state: ClusterState, group: GroupRecord, now: number): Effect[] {
  const node = currentOwner(state, group, now) ?? chosen(rank(state, group, now, { exceptOwner: true }));
  const failure = node === undefined ? undefined : group.failures[node];
  if (node === undefined || failure === undefined || now < failure.until) return [];
  const { count, at, reason } = failure;
  return [event(now, 'group.retried', { node, group: group.name, failures: count, failedAt: iso(at), reason })];
}
