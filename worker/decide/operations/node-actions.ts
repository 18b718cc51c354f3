/** Actions on nodes: join, standby, ready, remove, confirm-dead. */

import type { Order } from '../../../schemas/api/order.ts';
import { MAX_NODES } from '../../../schemas/limits.ts';
import { groupsOn, instancesOn, withoutInstances } from '../instances/instances.ts';
import { incarnationsAlone, unknownLeasesOf } from '../leases/abstentions.ts';
import { withoutUnknownMember } from '../leases/history.ts';
import { ownedGroups, remainingMs, timingOf } from '../leases/lease.ts';
import { lostSince } from '../leases/liveness.ts';
import { isAbandoned } from '../leases/paused.ts';
import { withWriterReplicas } from '../leases/replicas.ts';
import { earlierOwnersOf, excludeVoter, newestVoters } from '../leases/voters.ts';
import type { Outcome } from '../model/events.ts';
import { event, refuse, unknownNode } from '../model/outcome.ts';
import {
  iso,
  mapGroups,
  memberSince,
  membersOf,
  newNode,
  withNode,
  withOperation,
  withoutKeys,
  withVolatile,
} from '../model/records.ts';
import type { ClusterState, NodeLive, NodeRecord } from '../model/state.ts';
import { inheritOrder } from '../power/orders.ts';
import { freedGroups, withProofOfDeath } from '../reconcile/death.ts';
import { drainedByOperator, freeSlot } from './slot.ts';

export function onEnrol(state: ClusterState, name: string, publicKey: string, now: number): Outcome {
  const known = state.durable.nodes[name];
  // mutant: one-incarnation/key
  if (
    known !== undefined &&
    !known.removed &&
    known.publicKey !== publicKey &&
    lostSince(state, name, now) === undefined
  )
    return refuse(
      state,
      'node-exists',
      `${name} is joined and alive; \`holdfast node remove ${name}\` first, or join under another name`,
    );
  const alone = known?.publicKey === publicKey ? [] : unknownLeasesOf(state, name, now);
  if (alone.length > 0)
    return refuse(
      state,
      'node-exists',
      `the machine that had the name ${name} may still run ${alone.join(', ')}; if it is off, \`holdfast confirm-dead ${name}\` first, or join under another name`,
    );
  const others = membersOf(state).filter((node) => node !== name);
  if (others.length >= MAX_NODES)
    return refuse(
      state,
      'too-many-nodes',
      `${others.length} nodes are joined, and ${MAX_NODES} is the limit; \`holdfast node remove NODE\` takes out one that is gone`,
    );
  const again = known !== undefined;
  const barred = again && known.publicKey !== publicKey ? withBarred(state, name) : state;
  const changedAt = again ? { memberChangedAt: changedAfter(known, now) } : {};
  // the work may be a new installation
  const kept = known?.slot && { slot: known.slot, mode: known.mode };
  const joined = withNode(withWriterReplicas(barred, name), {
    ...newNode(name, publicKey, now),
    ...changedAt,
    ...kept,
  });
  const inherited = inheritOrder(state, joined, name, now);
  return {
    state: withVolatile(inherited.state, {
      nodes: withoutKeys(joined.volatile.nodes, [name]),
      emittedRefusals: withoutKeys(joined.volatile.emittedRefusals, [name]),
    }),
    effects: [...inherited.effects, event(now, again ? 'node.rejoined' : 'node.joined', { node: name })],
  };
}

/** The node signs with another key from now on. */
export function onRekey(state: ClusterState, node: NodeRecord, publicKey: string, now: number): Outcome {
  return {
    state: withNode(state, { ...node, publicKey, memberChangedAt: changedAfter(node, now) }),
    effects: [event(now, 'node.rekeyed', { node: node.name })],
  };
}

/** C7: the timestamp of a membership change. It always increases, even if the clock has stepped back. */
function changedAfter(node: NodeRecord, now: number): number {
  return Math.max(now, memberSince(node) + 1);
}

/** Excludes the node as a voter: a new machine with this name does not know its predecessor's promises. */
export function withBarred(before: ClusterState, name: string): ClusterState {
  return mapGroups(before, (group) => {
    const { lease } = group;
    if (lease === null || lease.released) return group;
    const base = lease.confirmedAt === null ? (lease.eligibleBase ?? []) : [];
    const isVoter = [...newestVoters(lease).names, ...lease.voters.names, ...base].includes(name);
    return isVoter ? { ...group, lease: { ...lease, barred: excludeVoter(lease, name) } } : group;
  });
}

/** @param order replaces that of an earlier drain. */
export function onStandby(
  state: ClusterState,
  { drainOrder: _, ...record }: NodeRecord,
  id: string,
  now: number,
  order?: Order,
): Outcome {
  const { name } = record;
  const slot = record.slot && { slot: drainedByOperator(record.slot) };
  const standby = withNode(state, { ...record, ...slot, mode: 'standby', ...(order && { drainOrder: order }) });
  const progress = 'its groups are moving away';
  return {
    state: withOperation(standby, { id, kind: 'standby', group: null, node: name, progress, order }, now),
    effects: [event(now, 'node.standby', { node: name, order })],
  };
}

/** Ends the node's drain, maintenance and maintenance slot. */
export function onReady(state: ClusterState, record: NodeRecord, now: number): Outcome {
  const code = record.maintenance === null ? 'node.ready' : 'node.ready/maintenance-ended';
  const ready = withNode(state, { ...record, mode: 'ready', maintenance: null });
  const freed = freeSlot(ready, record.name, now, 'an operator made the node ready');
  return { state: freed.state, effects: [event(now, code, { node: record.name }), ...freed.effects] };
}

/** O6: a removed node cannot report that it has stopped a paused group, so others wait until the pause ends. */
function pausedText(state: ClusterState, owned: readonly string[], now: number): string {
  const paused = Object.values(state.durable.groups).filter(
    ({ name, lease }) => owned.includes(name) && lease?.rest !== undefined,
  );
  if (paused.length === 0) return '';
  if (paused.some(({ lease }) => isAbandoned(lease)))
    return '; groups that it left running, only after `holdfast confirm-dead`';
  const until = now + Math.max(...paused.map((group) => remainingMs(state, group, now)));
  return `; ${paused.map(({ name }) => name).join(', ')} not before ${iso(until)}, because of a pause: end that first`;
}

export function onRemove(state: ClusterState, record: NodeRecord, force: boolean, now: number): Outcome {
  const { name } = record;
  const unleased = instancesOn(state, name, now);
  const runs = lostSince(state, name, now) === undefined ? unleased : [];
  const owned = [...ownedGroups(state, name, now).map((group) => group.name), ...runs];
  if (owned.length > 0 && !force)
    return refuse(
      state,
      'node-owns-groups',
      `${name} runs ${owned.join(', ')}; \`holdfast node drain ${name}\` moves them away first, --force removes it now (its groups move when its leases have expired${pausedText(state, owned, now)})`,
    );
  const forgotten = { maintenance: null, lost: false, refusals: [], lacks: [], copies: [] };
  // Stopped instances need no `confirm-dead`.
  const stopped = Object.keys(state.durable.groups).filter((group) => !unleased.includes(group));
  return {
    state: withNode(withoutInstances(withWriterReplicas(withoutUnknownMember(state, name), name), name, stopped), {
      ...record,
      ...forgotten,
      removed: true,
      memberChangedAt: changedAfter(record, now),
    }),
    effects: [event(now, 'node.removed', { node: name, groups: owned })],
  };
}

/**
 * An operator confirms that a node is off. Refused while the node reports, except for the leases of an earlier
 * incarnation or of a removed node.
 */
export function onConfirmDead(before: ClusterState, record: NodeRecord, now: number): Outcome {
  const { name } = record;
  const live = before.volatile.nodes[name];
  const alive = live !== undefined && !record.removed && isInContact(before, live, now);
  const held = Object.values(before.durable.groups)
    // Includes expired leases, because the owner may have kept running on promises.
    .flatMap(({ lease }) => (lease === null || lease.released ? [] : [lease, ...earlierOwnersOf(lease)]))
    .flatMap(({ owner, incarnation }) => (owner === name ? incarnation : []));
  const holders = [...held, ...incarnationsAlone(before, name)].filter((one) => !alive || one !== live.incarnation);
  if (record.removed && holders.length + groupsOn(before, name).length === 0) return unknownNode(before, name);
  if (alive && holders.length === 0)
    return refuse(
      before,
      'node-alive',
      `${name} reported ${now - live.lastSeenAt} ms ago: it is not off. \`holdfast node drain ${name}\` drains it`,
    );
  const incarnations = alive || live === undefined ? holders : [live.incarnation, ...holders];
  const { state, groups } = withProofOfDeath(before, record, { incarnations }, now);
  const facts = { node: name, earlier: alive || record.removed, ...freedGroups(state, groups, now) };
  return { state, effects: [event(now, 'node.declared-dead', facts)] };
}

/** A placeholder for an unknown node: a lost coordinator may have removed it while others abstain for it (A5). */
export function formerMember(name: string): NodeRecord {
  return { ...newNode(name, '', 0), removed: true };
}

function isInContact(state: ClusterState, { ended, lastSeenAt }: NodeLive, now: number): boolean {
  const { renewMs, retries, retryMs } = timingOf(state);
  return ended === null && now - lastSeenAt <= renewMs + retries * retryMs; // mutant: proof-true
}
