/**
 * C7: readmits a member that stale data does not know. The node presents a dated proof of membership, signed with the
 * cluster's key (schemas/wire/session.ts). A recorded removal after that date overrides the proof.
 */
import { MAX_NODES } from '../../../schemas/limits.ts';
import { markDataStale } from '../leases/history.ts';
import { timingOf } from '../leases/lease.ts';
import type { EventOf, Outcome } from '../model/events.ts';
import { event, refuse } from '../model/outcome.ts';
import { memberSince, membersOf, newNode, withNode, withoutKeys, withVolatile } from '../model/records.ts';
import type { ClusterState, NodeRecord } from '../model/state.ts';
import { inheritOrder } from '../power/orders.ts';
import { withBarred } from './node-actions.ts';

type Proof = Omit<EventOf<'recall'>, 'type' | 'node'>;

/** True if the proof is newer than the node's record. */
export function isNewerProof(known: NodeRecord | undefined, { publicKey, since }: Proof): boolean {
  if (known === undefined) return true;
  return (known.removed || known.publicKey !== publicKey) && since > memberSince(known); // mutant: recall/removed-since
}

export function onRecall(before: ClusterState, { node, publicKey, since }: EventOf<'recall'>, now: number): Outcome {
  const known = before.durable.nodes[node];
  if (!isNewerProof(known, { publicKey, since })) return { state: before, effects: [] };
  const others = membersOf(before).filter((name) => name !== node);
  if (others.length >= MAX_NODES)
    return refuse(
      before,
      'too-many-nodes',
      `${node} joined since this data was saved, and ${MAX_NODES} nodes are joined`,
    );
  // The name may have belonged to another machine, whose promises are unknown.
  const state = known === undefined ? before : withBarred(before, node);
  const kept = known?.removed === false && { mode: known.mode, maintenance: known.maintenance, slot: known.slot };
  const declaredDead = known?.declaredDead ?? null;
  const record: NodeRecord = { ...newNode(node, publicKey, since), memberChangedAt: since, ...kept, declaredDead };
  const inherited = inheritOrder(state, withNode(state, record), node, now);
  const joined = withVolatile(inherited.state, { nodes: withoutKeys(state.volatile.nodes, [node]) });
  const held = markDataStale(joined, { node, leaseMs: timingOf(joined).leaseMs }, { by: 'membership' }, now);
  return {
    state: held.state,
    effects: [...inherited.effects, event(now, 'node.rejoined/after-restore', { node }), ...held.effects],
  };
}
