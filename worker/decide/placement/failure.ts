/**
 * For how long a node does not get a group that it gave up, and when such a failure is forgotten. Restarts on the node itself are the agent's
 * business.
 */

import { isServed } from '../../../messages/takeover.ts';
import type { GroupConfig } from '../../../schemas/document/config.ts';
import { holdsFor } from '../../../schemas/document/relations.ts';
import { FAILURE_WINDOW_MS, RETRY_FORGET_MS, retryMs } from '../../../schemas/limits.ts';
import type { Release, Report } from '../../../schemas/wire/report.ts';
import type { Outcome } from '../model/events.ts';
import { isEqual, withGroup, withoutKeys } from '../model/records.ts';
import type { ClusterState, Failure, GroupRecord } from '../model/state.ts';

type GivenUp = NonNullable<Release['failure']>;

/** The failure that keeps the group from this node; undefined: none, or the wait is over. */
export function failureInForce(group: GroupRecord, node: string, now: number): Failure | undefined {
  const failure = group.failures[node];
  return failure !== undefined && now < failure.until ? failure : undefined;
}

/** When the failure is forgotten: an hour after the wait, or when the group has run there for the failure window. */
function forgottenAt(group: GroupRecord, node: string, failure: Failure): number {
  const inTime = failure.until + RETRY_FORGET_MS;
  const { lease } = group;
  const runs = lease !== null && !lease.released && lease.owner === node && isServed(group.shown);
  return runs ? Math.min(inTime, group.since + FAILURE_WINDOW_MS) : inTime;
}

/** Adds a failure of the owner. It counts for this node alone, also if it is `fatal`: the files of other nodes may differ. */
export function withFailure(
  group: GroupRecord,
  owner: string,
  { resource, severity, reason }: GivenUp,
  now: number,
): GroupRecord['failures'] {
  const before = group.failures[owner];
  const count = before === undefined || now >= forgottenAt(group, owner, before) ? 1 : before.count + 1;
  return { ...group.failures, [owner]: { resource, severity, reason, at: now, count, until: now + retryMs(count) } };
}

/** Forgets failures of resources whose files somebody has changed on that node since. */
export function voidMended(before: ClusterState, { node, mended = [] }: Report): ClusterState {
  let state = before;
  for (const { group: name, resource } of mended) {
    const group = state.durable.groups[name];
    if (group?.failures[node]?.resource !== resource) continue;
    state = withGroup(state, { ...group, failures: withoutKeys(group.failures, [node]) });
  }
  return state;
}

export function forgetFailures(before: ClusterState, now: number): Outcome {
  let state = before;
  for (const group of Object.values(before.durable.groups)) {
    const over = Object.entries(group.failures)
      .filter(([node, failure]) => now >= forgottenAt(group, node, failure))
      .map(([node]) => node);
    const failures = over.length > 0 ? withoutKeys(group.failures, over) : group.failures;
    const upSince = neighbourUpSince(before, group.name);
    const isMended = ({ at, until }: Failure) => now < until && at < upSince;
    if (over.length === 0 && !Object.values(failures).some(isMended)) continue;
    const ended = Object.entries(failures).map(
      ([node, failure]) => [node, isMended(failure) ? { ...failure, until: now } : failure] as const,
    );
    state = withGroup(state, { ...group, failures: Object.fromEntries(ended) });
  }
  return { state, effects: [] };
}

/** When the last group came up that this one depends on: earlier failures may be due to its absence, so they end then. */
function neighbourUpSince({ durable }: ClusterState, name: string): number {
  const { after = [], looselyAfter = [], with: leaders = [] } = durable.config?.groups[name] ?? {};
  const loosely = looselyAfter.filter((order) => holdsFor(order, 'start')).map(({ group }) => group);
  const up = [...after, ...loosely, ...leaders].flatMap((other) => {
    const record = durable.groups[other];
    return record !== undefined && isServed(record.shown) ? [record.since] : [];
  });
  return Math.max(0, ...up);
}

/** Forgets failures when a new document changes the resources of the group. */
export function corrected(group: GroupRecord, before?: GroupConfig, after?: GroupConfig): GroupRecord {
  if (before === undefined || after === undefined || Object.keys(group.failures).length === 0) return group;
  return isEqual(before.resources, after.resources) ? group : { ...group, failures: {} };
}

/** When a wait ends, or a failure is forgotten. */
export function failureTimes(group: GroupRecord, now: number): number[] {
  return Object.entries(group.failures).map(([node, failure]) =>
    now < failure.until ? failure.until : forgottenAt(group, node, failure),
  );
}
