/** An ordered restart of a group that runs everywhere: one node after the other, as any change. */

import { restartScopeText } from '../../../messages/events/groups.ts';
import type { Operation } from '../../../schemas/api/api.ts';
import type { Restart } from '../../../schemas/wire/reply.ts';
import { canRunEverywhere, instanceOn, instanceSentence } from '../instances/instances.ts';
import type { Outcome } from '../model/events.ts';
import { event } from '../model/outcome.ts';
import { withGroup, withOperation } from '../model/records.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { successorProblem } from '../reconcile/handover.ts';
import { hasRestarted } from '../reconcile/instance-orders.ts';
import { countedNodes } from '../reconcile/turns.ts';
import { holdUp } from '../status/instances.ts';

export function restartEverywhere(
  state: ClusterState,
  group: GroupRecord,
  restart: Restart,
  id: string,
  now: number,
): Outcome {
  const { name } = group;
  const { resource } = restart;
  const only = resource === undefined ? {} : { resource };
  const what = restartScopeText(resource);
  const progress = `each node restarts ${what}, one after the other`;
  const begun = { id, kind: 'start', group: name, node: null, progress, restart: only } as const;
  return {
    state: withOperation(withGroup(state, { ...group, restart }), begun, now),
    effects: [event(now, 'group.start-requested/restart', { group: name, only: resource })],
  };
}

/** Nodes that have yet to restart it. */
export function yetToRestart(state: ClusterState, group: GroupRecord, now: number): string[] {
  return countedNodes(state, group, now).filter(
    (node) =>
      canRunEverywhere(state, node) &&
      !hasRestarted(state, node, group.restart?.count ?? 0, instanceOn(state, group.name, node, now)?.restarts),
  );
}

/** @returns undefined: every node that is there has restarted it. */
export function restartProgress(
  state: ClusterState,
  group: GroupRecord,
  now: number,
): Pick<Operation, 'state' | 'progress'> | undefined {
  const left = yetToRestart(state, group, now);
  const node = group.everywhere?.turn?.node;
  const told = node === undefined ? undefined : instanceOn(state, group.name, node, now);
  if (node !== undefined && told !== undefined && (told.state === 'failed' || told.state === 'held'))
    return {
      state: 'failed',
      progress: holdUp(state, group, now) ?? `${instanceSentence(node, told)}; no other node waits`,
    };
  const blocked = node === undefined ? undefined : successorProblem(state, group, node, now);
  if (blocked !== undefined)
    return {
      state: 'failed',
      progress: `${blocked}; the instance on ${node} goes on, and is restarted when a standby can take over`,
    };
  if (left.length === 0 && node === undefined) return undefined;
  const next = node === undefined ? `yet to restart it: ${left.join(', ')}` : `${node} is restarting it`;
  return { state: 'running', progress: holdUp(state, group, now) ?? next };
}
