/** Whether clients are served, where the state of the group does not say it: while its owner is silent, and in a pause. */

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

/** Empty: the state of the group says it all. */
export function doubtsOf(state: ClusterState, group: GroupRecord, now: number): Doubts {
  const down = downWhileLeftAlone(state, group, now);
  if (down.length > 0) return { down };
  const at = unheardSince(state, group, now);
  return at === undefined ? {} : { unheardMs: Math.max(0, now - at) };
}

/**
 * Since when an owner that served the group has been silent: its reports are overdue, or it is lost in a pause and runs the group on (O6). Undefined: it
 * reports, or the group is down.
 */
function unheardSince(state: ClusterState, group: GroupRecord, now: number): number | undefined {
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
function isMissed(state: ClusterState, group: GroupRecord, shown: GroupState, now: number): boolean {
  if (group.desired === 'stopped' || state.durable.config?.groups[group.name] === undefined) return false;
  return !isServed(shown) || downWhileLeftAlone(state, group, now).length > 0;
}

/**
 * When a group was last served that is not served although it should be.
 * @param failedAt when its open incident began: a resource may have failed before the group went down.
 */
export function unservedOf(
  state: ClusterState,
  group: GroupRecord,
  shown: GroupState,
  now: number,
  failedAt: number | undefined,
): Pick<Status['groups'][string], 'unservedSince'> {
  const at = lastServed(state, group, shown, now) ?? failedAt;
  if (at === undefined || !isMissed(state, group, shown, now)) return {};
  return { unservedSince: iso(Math.min(at, failedAt ?? at)) };
}

/** When the group was last served; undefined: it is served, is not wanted, or never was served. */
export function lastServed(
  state: ClusterState,
  group: GroupRecord,
  shown: GroupState,
  now: number,
): number | undefined {
  if (!isMissed(state, group, shown, now)) return undefined;
  if (!isServed(group.shown) || group.lastServedAt !== undefined) return group.lastServedAt;
  const { lease } = group;
  // who reports, but has lost the lease, ceased to serve it at some time before
  const isLost = lease !== null && (lease.forced === true || !ownerReports(state, lease, now));
  return (isLost ? lastHeldAt(state, group) : null) ?? now;
}

/** Its owner tells when it lost the lease. The coordinator may have been away, and know nothing of that time. */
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

/** Needed resources that do not run while the group is paused, so that nobody starts them. */
export function downWhileLeftAlone(state: ClusterState, group: GroupRecord, now: number): string[] {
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
