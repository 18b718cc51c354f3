/** The role and the promotion score of each instance of a promotable agent, for people and programs. */
import type { EverywhereShown } from '../../../schemas/api/status.ts';
import { scoreOn } from '../roles/scores.ts';
import type { ClusterState, GroupRecord } from '../state.ts';

export function withRoles(state: ClusterState, { name, roles }: GroupRecord, shown: EverywhereShown): EverywhereShown {
  if (roles === undefined) return shown;
  const nodes = Object.entries(shown.nodes).map(([node, instance]) => {
    const role = instance.state === null ? undefined : roles.members[node]?.role;
    const score = scoreOn(state, name, node);
    return [node, role === undefined ? instance : { ...instance, role, ...(score === undefined ? {} : { score }) }];
  });
  return { ...shown, nodes: Object.fromEntries(nodes) };
}
