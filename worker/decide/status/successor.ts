/** The successor of a group whose placement depends on other groups: those on the same owner move as well when that is lost. */
import type { Candidate } from '../../../schemas/api/decisions.ts';
import { currentOwner } from '../leases/lease.ts';
import { memoized } from '../memo.ts';
import { precedenceOf } from '../placement/precedence.ts';
import { chosen, rank } from '../placement/ranking.ts';
import { withVolatile } from '../records.ts';
import type { ClusterState, GroupRecord } from '../state.ts';

/** The state once the node is lost and the promises to it have expired. */
const withLostNode = memoized((state, lost): ClusterState => {
  const nodes = Object.entries(state.volatile.nodes).map(([name, live]) => [
    name,
    name === lost
      ? { ...live, lastSeenAt: 0 }
      : { ...live, promised: live.promised.filter(({ group }) => state.durable.groups[group]?.lease?.owner !== lost) },
  ]);
  return withVolatile(state, { nodes: Object.fromEntries(nodes) });
});

/** @returns nothing if the successor is the first eligible one of `candidates`. */
export function successorOf(
  state: ClusterState,
  group: GroupRecord,
  candidates: readonly Candidate[],
  now: number,
): { successor?: string } {
  const owner = currentOwner(state, group, now);
  if (owner === undefined || !precedenceOf(state).order.includes(group.name)) return {};
  const first = candidates.find(({ node, eligible }) => eligible && node !== owner);
  const successor = chosen(rank(withLostNode(state, owner, now), group, now, { exceptOwner: true }));
  return successor === undefined || successor === first?.node ? {} : { successor };
}
