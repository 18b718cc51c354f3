/**
 * Would a group outlive an outage of the coordinator that begins now (O2), and could another node take it over (C3)? For people and forecasts only.
 */

import type { Outage } from '../../../schemas/api/api.ts';
import { formatDuration } from '../../../schemas/duration.ts';
import { noticesOutageMs } from '../../../schemas/limits.ts';
import { abstainingNodes } from '../leases/abstentions.ts';
import { currentOwner, isSuperseded, timingOf } from '../leases/lease.ts';
import { isGone, isSilent, isSucceeded, liveNode, lostSince, ownerReports } from '../leases/liveness.ts';
import { frozenUntil } from '../leases/maintenance.ts';
import { voterTimeoutMs, windowsOfGroups } from '../leases/outage-windows.ts';
import { isAbandoned } from '../leases/paused.ts';
import { eligibleVoters, hasCurrentPeers, promisingNodes } from '../leases/voters.ts';
import { conditionsOf, isRefusedBy } from '../model/conditions.ts';
import type { ClusterState, GroupRecord, Lease } from '../model/state.ts';

/** The node that has the lease, or runs the group on by promises without reaching the coordinator. */
export function ownerOf(state: ClusterState, group: GroupRecord, now: number): string | undefined {
  return (
    currentOwner(state, group, now) ?? (promisingNodes(state, group, now).length > 0 ? group.lease?.owner : undefined)
  );
}

/** May a silent owner run the group on by promises? */
export function mayLiveOn(state: ClusterState, { name, lease }: GroupRecord): boolean {
  const { durable, volatile } = state;
  if (lease === null || lease.released || lease.provenDeadAt !== null) return false;
  if (durable.config?.groups[name]?.requires === 'uplink') return false;
  if (isSucceeded(state, lease) || (volatile.nodes[lease.owner]?.ended ?? null) !== null) return false;
  return volatile.renewals[name]?.backed ?? true;
}

export function outageOf(state: ClusterState, group: GroupRecord, now: number): Outage {
  const { lease } = group;
  const { on = [], requires = null } = state.durable.config?.groups[group.name] ?? {};
  const uplink = requires === null ? {} : { requires };
  if (lease === null || lease.released || ownerOf(state, group, now) === undefined) {
    const takers = eligibleVoters(lease) ?? on;
    return { survives: false, takeover: takers.length > 1, voters: [], ...uplink, reason: 'nobody runs it' };
  }
  const missing = isLeftAlone(state, group, now)
    ? undefined
    : requires === null
      ? missingFor(state, group, lease, now)
      : 'it is to stop with the contact to the coordinator (`requires: uplink`)';
  const takers = (eligibleVoters(lease) ?? on).filter((node) => node !== lease.owner);
  const abstaining = abstainingNodes(state, group, now).filter((node) => takers.includes(node));
  const takeover = takers.length > abstaining.length && !isAbandoned(lease);
  const young =
    missing !== undefined && requires === null && (isYoung(state, group, lease, now) || hasNewsSoon(state, lease, now));
  const reasons = [missing, takeover ? undefined : whyNoTakeover(state, group, lease, abstaining, now)];
  const settling = young || isSettling(state, group, lease) || isTakenBackSoon(state, abstaining, now);
  const reason = reasons.filter((one) => one !== undefined).join('; ');
  const { windows } = requires === null && !isLeftAlone(state, group, now) ? windowsOfGroups(state, [group.name]) : {};
  return {
    survives: missing === undefined,
    ...(missing === undefined && windows?.abstainAfterMs === noticesOutageMs(timingOf(state)) ? { alone: true } : {}),
    ...(windows === undefined ? {} : { windows }),
    takeover,
    voters: [...lease.voters.names],
    ...(abstaining.length === 0 ? {} : { abstaining }),
    ...uplink,
    ...(settling ? { settling } : {}),
    ...(reason === '' ? {} : { reason }),
  };
}

/** O6: the group is paused, and its owner has confirmed that it goes on without coordinator and voters. */
export function isLeftAlone(state: ClusterState, group: GroupRecord, now: number): boolean {
  const { lease } = group;
  if (lease?.rest?.isKept !== true || frozenUntil(state, group, now) === undefined) return false;
  return ownerReports(state, lease, now);
}

/** Is the answer about to change? */
function isSettling({ volatile }: ClusterState, { name }: GroupRecord, lease: Lease): boolean {
  return lease.confirmedAt === null || lease.pendingVoters !== null || volatile.renewals[name] === undefined;
}

/**
 * Has the owner had no time to report the promises yet? It does so with its second renewal after a grant, a change of voters or a start of the
 * coordinator.
 */
function isYoung({ volatile }: ClusterState, { name }: GroupRecord, lease: Lease, now: number): boolean {
  const votersAt = volatile.renewals[name]?.votersAt ?? 0;
  return now - Math.max(lease.grantedAt, volatile.startedAt, votersAt) <= lease.leaseMs;
}

/** Within this time owners have reached a node again that was away. */
const PEERS_BACK_MS = 8_000;

/** Is a voter silent, which will be back or lost in a moment, or has it just come back, with the owner yet to ask for its promise? */
function hasNewsSoon(state: ClusterState, { owner, voters }: Lease, now: number): boolean {
  return voters.names.some((node) => {
    if (node === owner) return false;
    const live = liveNode(state, node);
    if (live === undefined || isGone(state, node, now)) return false;
    const isBack = live.readyAt > now || (live.backAt !== undefined && now - live.backAt <= PEERS_BACK_MS);
    return isBack || isSilent(state, node, now);
  });
}

/** A4: has one of these voters just said that it abstains? The owner takes it back with its next questions. */
function isTakenBackSoon({ volatile }: ClusterState, abstaining: readonly string[], now: number): boolean {
  return abstaining.some((node) => now - (volatile.nodes[node]?.abstainedAt ?? 0) <= PEERS_BACK_MS);
}

/** @returns why the group would not outlive an outage; undefined: it would. */
function missingFor(state: ClusterState, group: GroupRecord, lease: Lease, now: number): string | undefined {
  // it runs on by promises already
  if (promisingNodes(state, group, now).length > 0) return undefined;
  const renewal = state.volatile.renewals[group.name];
  if (renewal === undefined) return 'not known yet: its owner has not renewed it since the coordinator started';
  if (!ownerReports(state, lease, now)) return `${lease.owner} does not report`;
  return renewal.backed ? undefined : whyUnbacked(state, group, lease, now);
}

/** Only the owner knows which voter has not promised. This names what is known against each. */
function whyUnbacked(state: ClusterState, group: GroupRecord, lease: Lease, now: number): string {
  const others = lease.voters.names.filter((node) => node !== lease.owner);
  const lost = others.filter((node) => isGone(state, node, now));
  const deaf = [lease.owner, ...others].filter(
    (node) => !lost.includes(node) && (state.durable.nodes[node]?.endpoint ?? null) === null,
  );
  const known = [
    ...(lost.length === 0
      ? []
      : [
          `${list(lost)} ${lost.length === 1 ? 'is' : 'are'} lost (after ${formatDuration(voterTimeoutMs(state))} the group does without ${lost.length === 1 ? 'it' : 'them'})`,
        ]),
    ...(deaf.length === 0 ? [] : [`${list(deaf)} ${deaf.length === 1 ? 'listens' : 'listen'} for no peers`]),
  ];
  if (known.length > 0) return known.join('; ');
  // a voter with a full disk cannot store a promise
  const full = others.flatMap((node) => {
    const refusal = conditionsOf(state, node).find(({ code, transient }) => code === 'node-unavailable' && !transient);
    return refusal === undefined ? [] : [`${node} can promise nothing: ${refusal.reason}`];
  });
  if (full.length > 0) return full.join('; ');
  const who = others.length === 1 ? `${list(others)} has not promised` : `not all of ${list(others)} have promised`;
  const superseded = isSuperseded(state, group)
    ? ` A node that has seen a later epoch than ${lease.epoch} promises nothing for it; \`holdfast move ${group.name}\`, or a stop and a start, begins a new one`
    : '';
  return `${who} ${lease.owner} to keep out: do they reach each other?${superseded}`;
}

function whyNoTakeover(
  state: ClusterState,
  group: GroupRecord,
  lease: Lease,
  abstaining: readonly string[],
  now: number,
): string {
  if (isAbandoned(lease))
    return `${lease.owner} has left the cluster; only \`holdfast confirm-dead ${lease.owner}\` frees the group`;
  if (abstaining.length === 0) return whyAlone(state, group, lease, now);
  const [keep, them] = abstaining.length === 1 ? ['keeps', 'it'] : ['keep', 'them'];
  // such an owner asks no voter for anything
  const isMute = state.durable.config?.groups[group.name]?.requires === 'uplink';
  const end = isMute ? 'the group is stopped or moved' : `${lease.owner} reaches ${them}`;
  return `${list(abstaining)} ${keep} out since the coordinator was away, until ${end}`;
}

/** Why the owner is the only voter. */
function whyAlone(state: ClusterState, { name }: GroupRecord, { owner }: Lease, now: number): string {
  const { on = [] } = state.durable.config?.groups[name] ?? {};
  const others = on.filter((node) => node !== owner);
  if (others.length === 0) return `it may run on ${owner} alone, as its \`on\` list says`;
  const outdated =
    state.durable.restored === null
      ? 'has yet to store the current list of peers'
      : 'gets the list of peers after the restore';
  const away = hasCurrentPeers(state, owner)
    ? others.map((node) => `${node} ${absence(state, name, node, now)}`)
    : [`${owner} ${outdated}`];
  return `${owner} is its only voter, so no other node may take it over (${away.join(', ')})`;
}

function absence(state: ClusterState, group: string, node: string, now: number): string {
  const record = state.durable.nodes[node];
  if (record === undefined) return 'has not joined';
  if (record.removed) return 'was removed';
  if (record.agentVersion === null) return 'has not started';
  if (lostSince(state, node, now) !== undefined) return 'is lost';
  if (liveNode(state, node)?.leaving === true) return 'is shutting down';
  return isRefusedBy(state, node, group) ? 'refuses it' : 'votes in a moment';
}

const list = (names: readonly string[]) => names.join(' and ');
