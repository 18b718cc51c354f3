/** Keeps the times of operations right when the coordinator's clock steps back. */

import { trialText } from '../../../messages/operations.ts';
import type { Operation } from '../../../schemas/api/api.ts';
import { iso, withChanged } from './records.ts';
import type { ClusterState } from './state.ts';

/**
 * Keeps trials and the stays of drills as long as they were meant to be. A scheduled time stays what it is.
 * @param backMs by how much, for something that began at this time.
 */
export function shiftOperations(before: ClusterState, backMs: (since: number) => number): ClusterState {
  let state = before;
  for (const operation of Object.values(before.durable.operations)) {
    const moved = shifted(operation, backMs);
    if (moved !== operation) state = withChanged(state, moved);
  }
  return state;
}

function shifted(operation: Operation, backMs: (since: number) => number): Operation {
  const { trial, roundTrip, startedAt } = operation;
  const ms = backMs(Date.parse(roundTrip?.since ?? startedAt));
  const earlier = (time: string) => iso(Date.parse(time) - ms);
  if (ms === 0) return operation;
  if (roundTrip !== undefined) return { ...operation, roundTrip: { ...roundTrip, since: earlier(roundTrip.since) } };
  if (trial === undefined) return operation;
  const moved = { ...trial, until: earlier(trial.until) };
  return { ...operation, trial: moved, startedAt: earlier(startedAt), progress: trialText(moved) };
}
