/** Backoff for a node on which a group has failed, and expiry of such failures. The agent handles local restarts. */

import { isServed } from '../../../messages/takeover.ts';
import type { GroupConfig } from '../../../schemas/document/config.ts';
import { holdsFor } from '../../../schemas/document/relations.ts';
import { FAILURE_WINDOW_MS, RETRY_FORGET_MS, retryMs } from '../../../schemas/limits.ts';
import type { Release, Report } from '../../../schemas/wire/report.ts';
import { isEqual, mapValues, withGroup, withoutKeys } from '../model/records.ts';
import type { ClusterState, Failure, GroupRecord } from '../model/state.ts';

type ReleaseFailure = NonNullable<Release['failure']>;

/** The failure that bans the group from this node; undefined if there is none, or its backoff has ended. */
export function activeFailure(group: GroupRecord, node: string, now: number): Failure | undefined {
  const failure = group.failures[node];
  return failure !== undefined && now < failure.until ? failure : undefined;
}

/** A failure expires an hour after its backoff, or once the group has run there for the failure window. */
function expiresAt(group: GroupRecord, node: string, failure: Failure): number {
  const afterBackoff = failure.until + RETRY_FORGET_MS;
  const { lease } = group;
  const runs = lease !== null && !lease.released && lease.owner === node && isServed(group.shown);
  return runs ? Math.min(afterBackoff, group.since + FAILURE_WINDOW_MS) : afterBackoff;
}

/** Records a failure of the owner. Even a `fatal` one bans only this node: files may differ on the others. */
export function withFailure(
  group: GroupRecord,
  owner: string,
  { resource, severity, reason }: ReleaseFailure,
  now: number,
): GroupRecord['failures'] {
  const before = group.failures[owner];
  const count = before === undefined || now >= expiresAt(group, owner, before) ? 1 : before.count + 1;
  return { ...group.failures, [owner]: { resource, severity, reason, at: now, count, until: now + retryMs(count) } };
}

/** Clears failures of resources whose files have since been changed on that node. */
export function clearRepairedFailures(before: ClusterState, { node, mended = [] }: Report): ClusterState {
  let state = before;
  for (const { group: name, resource } of mended) {
    const group = state.durable.groups[name];
    if (group?.failures[node]?.resource !== resource) continue;
    state = withGroup(state, { ...group, failures: withoutKeys(group.failures, [node]) });
  }
  return state;
}

export function expireFailures(state: ClusterState, group: GroupRecord, now: number): GroupRecord {
  const expired = Object.entries(group.failures)
    .filter(([node, failure]) => now >= expiresAt(group, node, failure))
    .map(([node]) => node);
  const failures = expired.length > 0 ? withoutKeys(group.failures, expired) : group.failures;
  const upSince = dependenciesUpSince(state, group.name);
  const isRepaired = ({ at, until }: Failure) => now < until && at < upSince;
  if (expired.length === 0 && !Object.values(failures).some(isRepaired)) return group;
  const ended = mapValues(failures, (failure) => (isRepaired(failure) ? { ...failure, until: now } : failure));
  return { ...group, failures: ended };
}

/** When the group's last dependency came up. Its absence may have caused earlier failures, so their backoff ends. */
function dependenciesUpSince({ durable }: ClusterState, name: string): number {
  const { after = [], looselyAfter = [], with: leaders = [] } = durable.config?.groups[name] ?? {};
  const loosely = looselyAfter.filter((order) => holdsFor(order, 'start')).map(({ group }) => group);
  const up = [...after, ...loosely, ...leaders].flatMap((other) => {
    const record = durable.groups[other];
    return record !== undefined && isServed(record.shown) ? [record.since] : [];
  });
  return Math.max(0, ...up);
}

/** Clears failures when a new document changes the resources of the group. */
export function clearFailuresIfChanged(group: GroupRecord, before?: GroupConfig, after?: GroupConfig): GroupRecord {
  if (before === undefined || after === undefined || Object.keys(group.failures).length === 0) return group;
  return isEqual(before.resources, after.resources) ? group : { ...group, failures: {} };
}

/** When a backoff ends or a failure expires. */
export function failureTimes(group: GroupRecord, now: number): number[] {
  return Object.entries(group.failures).map(([node, failure]) =>
    now < failure.until ? failure.until : expiresAt(group, node, failure),
  );
}
