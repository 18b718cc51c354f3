/** The successor of a group whose placement depends on other groups: those on the same owner move as well when that is lost. */
import type { Candidate } from '../../../schemas/api/decisions.ts';
import { currentOwner } from '../leases/lease.ts';
import { memoized } from '../memo.ts';
import { precedenceOf } from '../placement/precedence.ts';
import { chosen, rank } from '../placement/ranking.ts';
import { withLive } from '../records.ts';
import type { ClusterState, GroupRecord } from '../state.ts';

const withLostNode = memoized((state, node): ClusterState => {
  const live = state.volatile.nodes[node];
  return live === undefined ? state : withLive(state, node, { ...live, lastSeenAt: 0 });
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
  const [first, second] = candidates.filter(({ node, eligible }) => eligible && node !== owner);
  if (second === undefined) return {};
  const successor = chosen(rank(withLostNode(state, owner, now), group, now, { exceptOwner: true }));
  return successor === undefined || successor === first?.node ? {} : { successor };
}
