/** The progress of an operation on an `everywhere` group. */

import { reasonText } from '../../../messages/reasons.ts';
import { isServed } from '../../../messages/takeover.ts';
import type { Operation } from '../../../schemas/api/api.ts';
import { instanceOn, nodesWith, servingNodes } from '../instances/instances.ts';
import { quorumOf } from '../instances/quorum.ts';
import { isGone } from '../leases/liveness.ts';
import { handsOff } from '../leases/maintenance.ts';
import { isDatabase } from '../model/databases.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { everywhereState } from '../status/instances.ts';
import { restartProgress } from './restart.ts';

type Progress = Pick<Operation, 'state' | 'progress'>;

export function progressEverywhere(
  state: ClusterState,
  group: GroupRecord,
  {
    id,
    kind,
    node,
    restart,
  }: Pick<Operation, 'id' | 'node' | 'restart'> & { readonly kind: 'start' | 'stop' | 'move' },
  now: number,
): Progress {
  const ended = (outcome: 'succeeded' | 'failed', progress: string): Progress => ({ state: outcome, progress });
  const kept = handsOff(state, group, now);
  const going = (progress: string): Progress => ({
    state: 'running',
    progress: kept === undefined ? progress : `waiting: ${reasonText(kept, { group: group.name })}`,
  });
  const { state: shown, reason = '' } = everywhereState(state, group, now) ?? { state: group.shown };
  if (kind === 'move') {
    if (group.target?.operation === id) return going(`waiting for ${node} to take writes`);
    const isUp = isDatabase(group) && quorumOf(state, group, now).serving.length > 0;
    return isUp ? ended('succeeded', `takes writes on ${node}`) : ended('failed', `${node} can no longer take it`);
  }
  if (kind === 'start') {
    if (group.desired === 'stopped') return ended('failed', 'the group was stopped again meanwhile');
    const under = restart === undefined ? undefined : restartProgress(state, group, now);
    if (under !== undefined) return under.state === 'running' ? going(under.progress) : under;
    if (isServed(shown)) return ended('succeeded', runsText(state, group, now, reason));
    return shown === 'failed' ? ended('failed', reason) : going(reason || 'starting');
  }
  if (group.desired === 'started') return ended('failed', 'the group was started again meanwhile');
  if (shown === 'stopped') return ended('succeeded', 'stopped on all its nodes');
  const up = nodesWith(group).filter((node) => instanceOn(state, group.name, node, now)?.state !== 'stopped');
  const isUnknown = up.length > 0 && up.every((node) => isGone(state, node, now));
  return isUnknown
    ? ended('failed', `nobody knows whether it is down everywhere: ${reason}`)
    : going(reason || 'stopping');
}

function runsText(state: ClusterState, group: GroupRecord, now: number, reason: string): string {
  const { on = [] } = state.durable.config?.groups[group.name] ?? {};
  const missing = reason === '' ? '' : `: ${reason}`;
  return `runs on ${servingNodes(state, group.name, now).length} of ${on.length} nodes${missing}`;
}
