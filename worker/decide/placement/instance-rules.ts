import { refuses } from '../../../messages/refusals.ts';
import type { Reason } from '../../../schemas/api/decisions.ts';
import { canRunEverywhere, instanceOn } from '../instances/instances.ts';
import { currentOwner } from '../leases/lease.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { objectionsOfNode } from './rules.ts';

/** What is against a node that needs no lease: the rest of the rules is about grants. */
const AGAINST: ReadonlySet<Reason['rule']> = new Set([
  ...(['not-joined', 'removed', 'declared-dead', 'agent-ended', 'not-started', 'unheard', 'lost'] as const),
  ...(['standby', 'leaving', 'refuses'] as const),
]);
/** An operator has taken the node out of service: it is not missing. */
export const ASIDE: ReadonlySet<Reason['rule']> = new Set(['standby', 'leaving']);

export function against(state: ClusterState, group: GroupRecord, node: string, now: number): Reason[] {
  const found = objectionsOfNode(state, group, node, now).filter(({ rule }) => AGAINST.has(rule));
  const isHere = found.length === 0 || found.every(({ rule }) => ASIDE.has(rule));
  if (isHere && !canRunEverywhere(state, node) && currentOwner(state, group, now) !== node)
    found.push(refuses('agent-too-old', 'everywhere', 'its agent is too old to run it without a lease; upgrade it'));
  return found;
}

/** Is it being started, stopped, or about to be? */
export function isOnItsWay(state: ClusterState, group: string, node: string, now: number): boolean {
  const record = state.durable.groups[group];
  if (record === undefined || against(state, record, node, now).length > 0) return false;
  const told = instanceOn(state, group, node, now);
  return told === undefined || !['failed', 'held'].includes(told.state);
}
