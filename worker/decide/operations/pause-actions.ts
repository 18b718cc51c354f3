/** The actions pause, resume and maintenance. */

import { handsOff, inForce, requiredFirst } from '../leases/maintenance.ts';
import { groupsOfDatabase } from '../model/databases.ts';
import type { CoordinatorEvent, Effect, Outcome } from '../model/events.ts';
import { event, refuse, unknownGroup } from '../model/outcome.ts';
import { iso, withGroup, withNode } from '../model/records.ts';
import type { ClusterState, GroupRecord, NodeRecord, Pause } from '../model/state.ts';

type Event<T extends CoordinatorEvent['type']> = Extract<CoordinatorEvent, { type: T }>;

/** A pause that is in force gets a new end and a new reason. */
function renewed(before: Pause | null, { forMs, reason }: { forMs: number; reason: string }, now: number): Pause {
  return { since: inForce(before, now)?.since ?? now, until: now + forMs, reason };
}

/** One group with the rest of its database, or all. Also groups that were removed from the configuration and still run. */
function meant(state: ClusterState, name: string | null): readonly GroupRecord[] {
  const { groups } = state.durable;
  if (name === null) return Object.values(groups);
  // mutant: promotion/pause
  return groups[name] === undefined ? [] : groupsOfDatabase(state, name).flatMap((one) => groups[one] ?? []);
}

export function onPause(before: ClusterState, action: Event<'pause'>, now: number): Outcome {
  const groups = meant(before, action.group);
  if (groups.length === 0)
    return action.group === null
      ? refuse(before, 'not-possible', 'there is no group to pause: none is configured')
      : unknownGroup(before, action.group);
  let state = before;
  const effects: Effect[] = [];
  for (const group of groups) {
    const pause = renewed(group.pause, action, now);
    state = withGroup(state, { ...group, pause });
    effects.push(event(now, 'group.paused', { group: group.name, until: iso(pause.until), reason: pause.reason }));
  }
  return { state, effects };
}

/** Does nothing for groups that are not paused. Refused for one that is kept as it is for another reason. */
export function onResume(before: ClusterState, action: Event<'resume'>, now: number): Outcome {
  const groups = meant(before, action.group);
  if (groups.length === 0 && action.group !== null) return unknownGroup(before, action.group);
  let state = before;
  const effects: Effect[] = [];
  for (const group of groups) {
    if (group.pause === null) continue;
    state = withGroup(state, { ...group, pause: null });
    effects.push(event(now, 'group.resumed', { group: group.name }));
  }
  const [only] = groups;
  if (state !== before || action.group === null || only === undefined) return { state, effects };
  const other = handsOff(before, only, now);
  const first = other === undefined ? undefined : requiredFirst(only.name, other);
  return first === undefined ? { state, effects } : refuse(before, 'not-possible', `it is not paused, but ${first}`);
}

export function onMaintenance(
  before: ClusterState,
  record: NodeRecord,
  action: Event<'node-maintenance'>,
  now: number,
): Outcome {
  const maintenance = renewed(record.maintenance, action, now);
  return {
    state: withNode(before, { ...record, maintenance }),
    effects: [
      event(now, 'node.maintenance', { node: action.node, until: iso(maintenance.until), reason: maintenance.reason }),
    ],
  };
}
