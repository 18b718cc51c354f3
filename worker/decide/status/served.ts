/** Whether clients are served, in the cases that the group's state hides: a silent owner, and a pause. */

import { isServed } from '../../../messages/takeover.ts';
import type { GroupState, Status } from '../../../schemas/api/api.ts';
import type { AgentEvent } from '../../../schemas/events.ts';
import { isNeeded } from '../../../schemas/resources/index.ts';
import { lastHeldAt } from '../leases/lease.ts';
import { isSilent, liveNode, lostSince, ownerReports } from '../leases/liveness.ts';
import { frozenUntil } from '../leases/maintenance.ts';
import { whenCutOff } from '../leases/paused.ts';
import { iso, withGroup } from '../model/records.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { ownerOf } from './outage.ts';

type Doubts = Pick<Status['groups'][string], 'unheardMs' | 'down'>;

/** Empty if the group's state is conclusive. */
export function doubtsOf(state: ClusterState, group: GroupRecord, now: number): Doubts {
  const down = downWhileUnmanaged(state, group, now);
  if (down.length > 0) return { down };
  const at = silentSince(state, group, now);
  return at === undefined ? {} : { unheardMs: Math.max(0, now - at) };
}

/**
 * The last contact with a silent owner that may still serve the group: its reports are overdue, or it was lost during a
 * pause (O6). Undefined if the owner reports, or the group is down.
 */
function silentSince(state: ClusterState, group: GroupRecord, now: number): number | undefined {
  const { lease, run } = group;
  const owner = ownerOf(state, group, now);
  if (owner === undefined || lease === null || run?.epoch !== lease.epoch || !isServed(run.state)) return undefined;
  const live = state.volatile.nodes[owner];
  if (isSilent(state, owner, now)) return live?.lastSeenAt ?? state.volatile.startedAt;
  const isGone = (live !== undefined && liveNode(state, owner)?.incarnation !== lease.incarnation) || lease.released;
  if (isGone || lostSince(state, owner, now) === undefined) return undefined;
  if (whenCutOff(state, group, now) !== 'runs-on') return undefined;
  return live?.lastSeenAt ?? lastHeldAt(state, group) ?? undefined;
}

/** Whether the group is not served although it should be. */
function isUnserved(state: ClusterState, group: GroupRecord, shown: GroupState, now: number): boolean {
  if (group.desired === 'stopped' || state.durable.config?.groups[group.name] === undefined) return false;
  return !isServed(shown) || downWhileUnmanaged(state, group, now).length > 0;
}

/**
 * The start of the group's current outage.
 * @param failedAt the start of its open incident: a resource may have failed before the group went down.
 */
export function unservedOf(
  state: ClusterState,
  group: GroupRecord,
  shown: GroupState,
  now: number,
  failedAt: number | undefined,
): Pick<Status['groups'][string], 'unservedSince'> {
  const at = lastServed(state, group, shown, now) ?? failedAt;
  if (at === undefined || !isUnserved(state, group, shown, now)) return {};
  return { unservedSince: iso(Math.min(at, failedAt ?? at)) };
}

/** When the group was last served; undefined: it is served, is not wanted, or never was served. */
export function lastServed(
  state: ClusterState,
  group: GroupRecord,
  shown: GroupState,
  now: number,
): number | undefined {
  if (!isUnserved(state, group, shown, now)) return undefined;
  if (!isServed(group.shown) || group.lastServedAt !== undefined) return group.lastServedAt;
  const { lease } = group;
  // An owner that reports a lost lease stopped serving at some earlier time.
  const isLost = lease !== null && (lease.forced === true || !ownerReports(state, lease, now));
  return (isLost ? lastHeldAt(state, group) : null) ?? now;
}

/** Records when the owner lost its lease, which the coordinator may have missed during an outage. */
export function onLeaseLost(
  state: ClusterState,
  owner: string,
  { group: name = '', epoch }: AgentEvent,
  at: number,
): ClusterState {
  const group = state.durable.groups[name];
  if (group?.lease?.owner !== owner || group.lease.epoch !== epoch) return state;
  const { lastServedAt, lastServedBy = owner } = group;
  if (!isServed(group.shown) && lastServedAt === undefined) return state;
  return withGroup(state, { ...group, lastServedAt: Math.min(at, lastServedAt ?? at), lastServedBy });
}

/** Critical resources that are down while the group is paused, and so are not restarted. */
export function downWhileUnmanaged(state: ClusterState, group: GroupRecord, now: number): string[] {
  const { lease, run } = group;
  if (run?.state !== 'degraded' || run.epoch !== lease?.epoch || frozenUntil(state, group, now) === undefined)
    return [];
  const { resources = [] } = state.durable.config?.groups[group.name] ?? {};
  const needed = resources.filter(({ policy }) => isNeeded(policy));
  const critical = new Set(needed.map(({ id }) => id));
  return run.resources.flatMap(({ id, state: is }) =>
    critical.has(id) && (is === 'stopped' || is === 'failed') ? [id] : [],
  );
}
