/** `status` of the state from which a forecast begins: several of its parts look at it, and in the largest cluster it costs as much as a turn may. */
import type { Status } from '../../../schemas/api/api.ts';
import { statusOf } from '../cluster-status.ts';
import { memoized } from '../model/memo.ts';
import type { ClusterState } from '../model/state.ts';

const known = memoized((state, _all, now) => statusOf(state, now));

export function presentStatus(state: ClusterState, now: number): Status {
  return known(state, '', now);
}
