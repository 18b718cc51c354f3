import type { NodeCondition } from '../../../schemas/wire/conditions.ts';
import { conditionsOf, isDeclaredOn } from '../model/conditions.ts';
import type { ClusterState } from '../model/state.ts';

/** The non-critical resources of the group that would not start on the node. They do not affect placement. */
export function lacksOf(state: ClusterState, group: string, node: string): NodeCondition[] {
  return conditionsOf(state, node, group).filter((one) => one.effect === 'degrades' && isDeclaredOn(state, node, one));
}
