/** Stores the state of each group when it changes, and writes an event. */
import type { GroupState } from '../../../schemas/api/api.ts';
import { currentOwner } from '../leases/lease.ts';
import type { Effect, NewEvent, Outcome } from '../model/events.ts';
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
    const told = down.length > 0 ? downEvent(group, down) : shownEvent(group, shown, reason);
    if (told !== undefined) effects.push(event(now, { ...told, group: group.name }));
  }
  return { state, effects };
}

/** An event for a group that had failed everywhere, when a node may try again. That node may have been granted it in the same step. */
function retried(state: ClusterState, group: GroupRecord, now: number): Effect[] {
  const node = currentOwner(state, group, now) ?? chosen(rank(state, group, now, { exceptOwner: true }));
  const failure = node === undefined ? undefined : group.failures[node];
  if (node === undefined || failure === undefined || now < failure.until) return [];
  const times = failure.count === 1 ? 'once' : `${failure.count} times`;
  const detail = `${node} may try again; it gave it up ${times}, last at ${iso(failure.at)}: ${failure.reason}`;
  return [event(now, { kind: 'group.retried', node, group: group.name, detail })];
}

/** Of a group that is not served because nobody may start its resources now. */
function downEvent({ lease }: GroupRecord, down: readonly string[]): Omit<NewEvent, 'at' | 'group'> {
  const detail = `not served: ${down.join(', ')} does not run, and nobody starts it meanwhile`;
  return { kind: 'group.degraded', severity: 'error', node: lease?.owner, epoch: lease?.epoch, detail };
}

function shownEvent(
  group: GroupRecord,
  shown: GroupState,
  reason: string | undefined,
): Omit<NewEvent, 'at' | 'group'> | undefined {
  const epoch = group.lease?.epoch;
  const node = group.lease?.owner;
  switch (shown) {
    case 'running':
      return { kind: 'group.running', severity: 'info', node, epoch, detail: 'every resource is up' };
    case 'degraded': {
      const detail = reason ?? 'up without all of its resources';
      return { kind: 'group.degraded', severity: 'warning', node, epoch, detail };
    }
    case 'stopped':
      return { kind: 'group.stopped', severity: 'info', epoch, detail: 'stopped' };
    case 'failed':
      // a hold has an event of its own
      if (group.halt?.kind === 'hold') return undefined;
      return { kind: 'group.failed', severity: 'error', epoch, detail: reason ?? 'no node is left that could run it' };
    case 'waiting':
      return { kind: 'group.waiting', severity: 'warning', epoch, detail: reason ?? 'no node can run it now' };
    case 'starting':
    case 'stopping':
    case 'moving':
      return undefined;
    default:
      return shown satisfies never;
  }
}
