/** Cancels an operation. Completed steps are not undone. */

import { drilledText } from '../../../messages/drill.ts';
import { isUpcoming } from '../../../messages/operations.ts';
import type { Operation } from '../../../schemas/api/api.ts';
import { currentOwner } from '../leases/lease.ts';
import type { Outcome } from '../model/events.ts';
import { refuse } from '../model/outcome.ts';
import { withGroup, withNode } from '../model/records.ts';
import type { ClusterState } from '../model/state.ts';
import { finish } from './operations.ts';

/** @param id of a running operation. The caller looks up those that have ended. */
export function onCancel(state: ClusterState, id: string, now: number): Outcome {
  const operation = state.durable.operations[id];
  if (operation === undefined) return refuse(state, 'operation-unknown', `no operation ${id} is running`);
  const undone = undo(state, operation, now);
  if ('refused' in undone) return refuse(state, 'not-possible', undone.refused);
  return finish(undone.state, { ...operation, state: 'cancelled', progress: undone.progress }, now);
}

type Undone = { readonly state: ClusterState; readonly progress: string } | { readonly refused: string };

function undo(state: ClusterState, operation: Operation, now: number): Undone {
  const { id, kind, group: name, node, drill, roundTrip, trial } = operation;
  if (isUpcoming(operation)) return { state, progress: 'it had not begun; nothing was changed' };
  if (trial !== undefined)
    return {
      refused: `a trial ends by a decision on its document: \`holdfast config confirm\` keeps it, \`holdfast config rollback ${trial.backTo}\` goes back now`,
    };
  if (drill !== undefined) return { state, progress: `it ended early; until then ${drilledText(drill)}` };
  if (operation.fence !== undefined) return { state, progress: `the device may have switched ${node} off already` };
  if (kind === 'standby') {
    const record = state.durable.nodes[node ?? ''];
    if (record === undefined) return { refused: `${node} is no longer a node` };
    return {
      state: withNode(state, { ...record, mode: 'ready' }),
      progress: `${node} may run groups again; groups that have moved away do not return`,
    };
  }
  const group = state.durable.groups[name ?? ''];
  if (group === undefined) return { refused: `${name} is no longer a group` };
  const owner = currentOwner(state, group, now);
  const isMoving = group.target?.operation === id && owner !== node;
  if (roundTrip !== undefined && !isMoving)
    return {
      state,
      progress: `${name} stays on ${owner ?? 'the node that takes it'}; it was on ${roundTrip.home} before`,
    };
  switch (kind) {
    case 'move':
      if (!isMoving)
        return { refused: `${name} has arrived on ${owner ?? node}; \`holdfast move ${name}\` moves it on` };
      return {
        state: withGroup(state, { ...group, target: null }),
        progress: owner === undefined ? 'normal placement chooses its node' : `${owner} keeps it`,
      };
    case 'stop':
      return {
        state: withGroup(state, { ...group, desired: 'started' }),
        progress: owner === undefined ? 'it starts again on the best node' : `${owner} keeps it`,
      };
    case 'start':
      return { refused: `a start cannot be cancelled; \`holdfast group stop ${name}\` stops it` };
    default:
      return kind satisfies never;
  }
}
