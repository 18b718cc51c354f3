/**
 * Restarts a group in place, or one resource and its dependants. Every renewal repeats the order until the owner
 * reports completion, so it survives an agent restart. It ends with the lease, as the next start counts as a restart.
 */

import { restartScopeText } from '../../../messages/events/groups.ts';
import { namesOffered } from '../../../schemas/spelling.ts';
import { RESTARTS } from '../../../schemas/wire/capabilities.ts';
import type { Restart } from '../../../schemas/wire/reply.ts';
import type { GroupReport } from '../../../schemas/wire/report.ts';
import { canRunEverywhere, instanceOn, instanceSentence, runsEverywhere } from '../instances/instances.ts';
import { currentOwner, isRestarting } from '../leases/lease.ts';
import { actionBlockerText } from '../leases/maintenance.ts';
import type { EventOf, Outcome } from '../model/events.ts';
import { event, failed, type Progress, refuse, running } from '../model/outcome.ts';
import { supports, withGroup, withOperation } from '../model/records.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { successorProblem } from '../reconcile/handover.ts';
import { hasRestarted } from '../reconcile/instance-orders.ts';
import { releaseOrder } from '../reconcile/release.ts';
import { countedNodes } from '../reconcile/rollout.ts';
import { rolloutBlockerText } from '../status/instances.ts';

export function onRestart(
  state: ClusterState,
  group: GroupRecord,
  { resource, operation: id }: EventOf<'group-restart'>,
  now: number,
): Outcome {
  const { name } = group;
  const cannot = (why: string) => refuse(state, 'not-possible', why);
  const ids = (state.durable.config?.groups[name]?.resources ?? []).map((one) => one.id);
  if (resource !== undefined && !ids.includes(resource))
    return cannot(`${name} has no resource ${resource}${namesOffered(resource, ids)}`);
  if (group.desired === 'stopped') return cannot(`${name} is stopped; \`holdfast group start ${name}\` starts it`);
  const blocker = actionBlockerText(state, group, now);
  if (blocker !== undefined) return cannot(blocker);
  const only = resource === undefined ? {} : { resource };
  const restart = { count: nextCount(group, now), ...only };
  const scope = restartScopeText(resource);
  const begin = (record: GroupRecord, progress: string, node?: string): Outcome => {
    const operation = { id, kind: 'start', group: name, node: null, progress, restart: only } as const;
    const effects = [event(now, 'group.start-requested/restart', { group: name, node, only: resource })];
    return { state: withOperation(withGroup(state, record), operation, now), effects };
  };
  // An `everywhere` group restarts one node at a time, like any rollout.
  if (runsEverywhere(state, name)) {
    if (yetToRestart(state, group, now).length > 0)
      return cannot(`${name} is already being restarted, one node after the other`);
    return begin({ ...group, restart }, `each node restarts ${scope}, one after the other`);
  }
  const owner = currentOwner(state, group, now);
  if (owner === undefined || group.lease === null)
    return cannot(`no node has ${name}, so there is nothing to restart; \`holdfast why ${name}\` says why`);
  if (group.target !== null || releaseOrder(state, group, now) !== undefined)
    return cannot(`${name} is leaving ${owner}, and restarts on its next node anyway`);
  if (isRestarting(state, group, now))
    return cannot(`${name} is already being restarted (operation ${group.restarting?.operation})`);
  if (!supports(state.durable.nodes[owner], RESTARTS))
    return cannot(
      `the agent of ${owner} is too old to restart a group in place; upgrade it, or: \`holdfast group stop ${name} && holdfast group start ${name}\``,
    );
  const restarting = { epoch: group.lease.epoch, operation: id };
  return begin({ ...group, restart, restarting }, `${owner} is to restart ${scope}`, owner);
}

/** C7: exceeds every earlier count, even those that restored data lacks. Nodes ignore counts they have already done. */
function nextCount({ restart }: GroupRecord, now: number): number {
  return Math.max((restart?.count ?? 0) + 1, now);
}

/** The restart order in the reply to the owner's renewal. */
export function restartOrderOf({ restart, restarting, lease }: GroupRecord): { readonly restart?: Restart } {
  return restart === undefined || restarting === undefined || restarting.epoch !== lease?.epoch ? {} : { restart };
}

/** @param report from the owner, under the current lease. */
export function withRestartReported(group: GroupRecord, report: GroupReport): GroupRecord {
  const { restarting, ...known } = group;
  if (restarting?.epoch !== report.epoch || (report.restarts ?? 0) < (group.restart?.count ?? 0)) return group;
  return known;
}

/** The nodes that have not restarted the group yet. */
function yetToRestart(state: ClusterState, group: GroupRecord, now: number): string[] {
  return countedNodes(state, group, now).filter(
    (node) =>
      canRunEverywhere(state, node) &&
      !hasRestarted(state, node, group.restart?.count ?? 0, instanceOn(state, group.name, node, now)?.restarts),
  );
}

/** @returns undefined once every available node has restarted the group. */
export function restartProgress(state: ClusterState, group: GroupRecord, now: number): Progress | undefined {
  const left = yetToRestart(state, group, now);
  const node = group.everywhere?.turn?.node;
  const report = node === undefined ? undefined : instanceOn(state, group.name, node, now);
  if (node !== undefined && report !== undefined && (report.state === 'failed' || report.state === 'held'))
    return failed(rolloutBlockerText(state, group, now) ?? `${instanceSentence(node, report)}; no other node waits`);
  const blocked = node === undefined ? undefined : successorProblem(state, group, node, now);
  if (blocked !== undefined)
    return failed(`${blocked}; the instance on ${node} keeps running, and is restarted when a standby can take over`);
  if (left.length === 0 && node === undefined) return undefined;
  const next = node === undefined ? `yet to restart it: ${left.join(', ')}` : `${node} is restarting it`;
  return running(rolloutBlockerText(state, group, now) ?? next);
}
