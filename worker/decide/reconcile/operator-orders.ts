/** Finds the operators' orders behind a group's placement. They explain decisions, and never influence one. */

import type { Order } from '../../../schemas/api/order.ts';
import { memoizedByGroup } from '../model/memo.ts';
import { drainOrderOf, nodesOf } from '../model/records.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { displacedBy } from '../placement/yielding.ts';

const stopOrderOf = ({ desired, stopOrder }: GroupRecord) => (desired === 'stopped' ? stopOrder : undefined);

const moveOrderOf = ({ durable }: ClusterState, { target }: GroupRecord) =>
  target === null ? undefined : durable.operations[target.operation]?.order;

/** The stops and moves of the group, and of the groups that it runs `with`. */
const groupOrders = memoizedByGroup([], (state, group, now): Order[] => {
  const leaders = state.durable.config?.groups[group.name]?.with ?? [];
  const own = stopOrderOf(group) ?? moveOrderOf(state, group);
  return [...new Set([...(own ? [own] : []), ...leaders.flatMap((leader) => groupOrders(state, leader, now))])];
});

/** The orders in force that stop or move the group, or keep it off one of its nodes. */
export function ordersInForce(state: ClusterState, name: string, now: number): Order[] {
  const drains = nodesOf(state, name).flatMap((node) => drainOrderOf(state.durable.nodes[node]) ?? []);
  return [...groupOrders(state, name, now), ...drains];
}

/** The order for which the group leaves its owner, or has left it. It may be that of a leader or a preempting group. */
export function orderBehindRelease(state: ClusterState, name: string, now: number): Order | undefined {
  // a set, because `with` and `givesWay` together can form a cycle
  const causes = new Set([name]);
  for (const cause of causes) {
    const group = state.durable.groups[cause];
    if (group === undefined) continue;
    const { lease } = group;
    const left = lease?.released === false ? drainOrderOf(state.durable.nodes[lease.owner]) : lease?.releasedFor;
    // a past stop does not explain why a group preempts another
    const order = stopOrderOf(group) ?? moveOrderOf(state, group) ?? (left?.action === 'stop' ? undefined : left);
    if (order !== undefined) return order;
    for (const leader of state.durable.config?.groups[cause]?.with ?? []) causes.add(leader);
    causes.add(displacedBy(state, cause, now) ?? cause);
  }
  return undefined;
}

/** The order that led to a grant: a move to that node, or the order for which the last owner released the group. */
export function orderBehindGrant(state: ClusterState, group: GroupRecord, node: string): Order | undefined {
  return (group.target?.node === node ? moveOrderOf(state, group) : undefined) ?? group.lease?.releasedFor;
}
