/** `node fence`: an operator's order to switch a node off, whatever it is doing. */
import { attemptText, blockerText, verificationText } from '../../../messages/power.ts';
import type { Operation } from '../../../schemas/api/api.ts';
import { isAwaitingNodes, unreportedSinceStart } from '../leases/history.ts';
import { isOpen, orderValidUntil } from '../leases/power-off.ts';
import type { EventOf, Outcome } from '../model/events.ts';
import { failed, type Progress, refuse, running, succeeded, unknownNode } from '../model/outcome.ts';
import { withOperation } from '../model/records.ts';
import type { ClusterState } from '../model/state.ts';
import { executorsOf, isVerified, powerOf, unfenceable, verificationOf } from '../power/devices.ts';
import { beginOrder } from '../power/orders.ts';

export function onFence(before: ClusterState, action: EventOf<'node-fence'>, now: number): Outcome {
  const { node, operation: id } = action;
  const refused = (why: string) => refuse(before, 'not-possible', `${node} cannot be fenced: ${why}`);
  const record = before.durable.nodes[node];
  if (record === undefined) return unknownNode(before, node);
  if (record.removed)
    return refused(`it was removed; if a group waits for it, cut its power and run \`holdfast confirm-dead ${node}\``);
  const problem = unfenceable(before, node);
  if (problem === 'no-device' || problem === 'hosts-coordinator') return refused(blockerText(problem, node));
  if (isAwaitingNodes(before)) return refused(blockerText('restored', node));
  // C7: this data may lack an order that is still valid
  // mutant: order-after-restore
  if (unreportedSinceStart(before, now).length > 0)
    return refused('the coordinator has just started; retry in a moment');
  const busy = Object.keys(before.durable.nodes).find((one) =>
    one === node ? isOpen(powerOf(before, one).order) : now < orderValidUntil(before, one),
  );
  if (busy !== undefined) return refused(`an order to switch ${busy} off is still valid; retry when it has ended`);
  const via = executorsOf(before, node, now).find((one) => one === (action.via ?? one));
  if (via === undefined) {
    const executors = Object.keys(powerOf(before, node).devices);
    if (action.via !== null && !executors.includes(action.via))
      return refused(`${action.via} has no power device for it; use --via with ${executors.join(' or ')}`);
    return refused(`its power device is on ${action.via ?? executors.join(' and ')}, which must be reporting`);
  }
  const { state, effects } = beginOrder(before, node, { id, via, cause: 'operator' }, now);
  const operation = { id, kind: 'stop', group: null, node, fence: { via }, progress: '' } as const;
  return { state: withOperation(state, operation, now), effects };
}

export function fenceProgress(state: ClusterState, { id, node: target }: Operation): Progress {
  const node = target ?? '';
  const { order } = powerOf(state, node);
  if (order?.id !== id) return failed(`the order to switch ${node} off is no longer on record`);
  const text = attemptText(order, node);
  if (isOpen(order)) return running(text);
  if (order.phase !== 'unproven') return order.phase === 'proven' ? succeeded(text) : failed(text);
  const verification = verificationOf(state, node, order.via);
  if (verification === 'pending')
    return succeeded(`${node} has gone silent; the device on ${order.via} is verified once ${node} has booted again`);
  const problem = isVerified(state, node, order.via) ? unfenceable(state, node) : undefined;
  const why = problem ? blockerText(problem, node) : `the device is ${verificationText(verification)}`;
  return succeeded(`${text}: ${why}`);
}
