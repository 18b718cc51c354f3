/** The end of everything that speaks against a node. */

import type { Effect } from './events.ts';
import type { ClusterState } from './state.ts';

/**
 * One event ends the alarm about all that `node.refuses` has told of a node, so it comes when nothing of that is left.
 * @param accepts names the condition that ended last.
 */
export function acceptsAgain(state: ClusterState, node: string, accepts: Effect): Effect[] {
  const { refusals = [], lacks = [], unmet = [], unkept } = state.durable.nodes[node] ?? {};
  const stands = refusals.length + lacks.length + unmet.length > 0 || unkept === true;
  return stands ? [] : [accepts];
}
