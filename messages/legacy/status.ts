/** Facts that a coordinator's answers carry only inside a sentence. */
import type { GroupStatus, NodeStatus } from '../../schemas/api/status.ts';

/** True if the group's `reason` quotes this refusal of the node. */
export function quotesRefusal(group: GroupStatus, node: string, refusal: NodeStatus['refusals'][number]): boolean {
  return group.reason?.includes(`${node} refuses ${refusal.resource}: ${refusal.reason}`) === true;
}
