/** Whether a group would survive a coordinator outage (O2) and can fail over (C3). For status and forecasts only. */

import type { Outage } from '../../../schemas/api/api.ts';
import { formatDuration } from '../../../schemas/duration.ts';
import { noticesOutageMs } from '../../../schemas/lease-timing.ts';
import { abstainingNodes } from '../leases/abstentions.ts';
import { currentOwner, isSuperseded, timingOf } from '../leases/lease.ts';
import { hasOwnerRestarted, isGone, isSilent, liveNode, lostSince, ownerReports } from '../leases/liveness.ts';
import { frozenUntil } from '../leases/maintenance.ts';
import { voterTimeoutMs } from '../leases/outage-windows.ts';
import { isAbandoned } from '../leases/paused.ts';
import { eligibleVoters, hasCurrentPeers, isKeptByPromises, promisingNodes } from '../leases/voters.ts';
import { conditionsOf, isRefusedBy } from '../model/conditions.ts';
import { nodesOf } from '../model/records.ts';
import type { ClusterState, GroupRecord, Lease } from '../model/state.ts';
import { windowsOfGroups } from './outage-windows.ts';
import { type OutageCause, outageCause } from './reason-codes.ts';

/** The node that holds the lease, or keeps running the group on promises without reaching the coordinator. */
export function ownerOf(state: ClusterState, group: GroupRecord, now: number): string | undefined {
  return currentOwner(state, group, now) ?? (isKeptByPromises(state, group, now) ? group.lease?.owner : undefined);
}

/** True if a silent owner may keep running the group on promises. */
export function mayRunOnPromises(state: ClusterState, { name, lease }: GroupRecord): boolean {
  const { durable, volatile } = state;
  if (lease === null || lease.released || lease.provenDeadAt !== null) return false;
  if (durable.config?.groups[name]?.requires === 'uplink') return false;
  if (hasOwnerRestarted(state, lease) || (volatile.nodes[lease.owner]?.ended ?? null) !== null) return false;
  return volatile.renewals[name]?.backed ?? true;
}

export function outageOf(state: ClusterState, group: GroupRecord, now: number): Outage {
  const { lease } = group;
  const { on = [], requires = null } = state.durable.config?.groups[group.name] ?? {};
  const uplink = requires === null ? {} : { requires };
  if (lease === null || lease.released || ownerOf(state, group, now) === undefined) {
    const takeover = (eligibleVoters(lease) ?? on).length > 1;
    return { survives: false, takeover, voters: [], ...uplink, ...outageCause('no-owner', 'nobody runs it') };
  }
  const missing = hasConfirmedPause(state, group, now)
    ? undefined
    : requires === null
      ? whyExposed(state, group, lease, now)
      : outageCause('requires-uplink', 'it is configured to stop without the coordinator (`requires: uplink`)');
  const takers = (eligibleVoters(lease) ?? on).filter((node) => node !== lease.owner);
  const abstaining = abstainingNodes(state, group, now).filter((node) => takers.includes(node));
  const takeover = takers.length > abstaining.length && !isAbandoned(lease);
  const young =
    missing !== undefined &&
    requires === null &&
    (isYoung(state, group, lease, now) || hasVoterInFlux(state, lease, now));
  const reasons = [missing, takeover ? undefined : whyNoTakeover(state, group, lease, abstaining, now)];
  const settling = young || isSettling(state, group, lease) || isRevokedSoon(state, abstaining, now);
  const causes = reasons.filter((one) => one !== undefined);
  const { windows } =
    requires === null && !hasConfirmedPause(state, group, now) ? windowsOfGroups(state, [group.name]) : {};
  const timing = timingOf(state);
  const abstainAtOnce = windows?.abstainAfterMs === noticesOutageMs(timing) + timing.leaseMs;
  return {
    survives: missing === undefined,
    ...(missing === undefined && abstainAtOnce ? { alone: true } : {}),
    ...(windows === undefined ? {} : { windows }),
    takeover,
    voters: [...lease.voters.names],
    ...(abstaining.length === 0 ? {} : { abstaining }),
    ...uplink,
    ...(settling ? { settling } : {}),
    ...(causes[0] && outageCause(causes[0].reasonCode, causes.map(({ reason }) => reason).join('; '))),
  };
}

/** O6: true if the group is paused, and its owner has confirmed that it keeps running without coordinator or voters. */
export function hasConfirmedPause(state: ClusterState, group: GroupRecord, now: number): boolean {
  const { lease } = group;
  if (lease?.rest?.isKept !== true || frozenUntil(state, group, now) === undefined) return false;
  return ownerReports(state, lease, now);
}

/** True if the lease is unconfirmed, its voters are changing, or this coordinator has seen no renewal yet. */
function isSettling({ volatile }: ClusterState, { name }: GroupRecord, lease: Lease): boolean {
  return lease.confirmedAt === null || lease.pendingVoters !== null || volatile.renewals[name] === undefined;
}

/**
 * True if the owner has had no time to report its promises. It does so in its second renewal after a grant, a change of
 * voters or a coordinator start. A voter that lost the claim for the group refuses promises for one lease (P1).
 */
function isYoung({ volatile }: ClusterState, { name }: GroupRecord, lease: Lease, now: number): boolean {
  const votersAt = volatile.renewals[name]?.votersAt ?? 0;
  return now - Math.max(lease.grantedAt + lease.leaseMs, volatile.startedAt, votersAt) <= lease.leaseMs;
}

/** The time that owners need to reach a node that has returned. */
const PEERS_BACK_MS = 8_000;

/** True if a voter is silent but not yet lost, or has only just returned and has not been asked for its promise. */
function hasVoterInFlux(state: ClusterState, { owner, voters }: Lease, now: number): boolean {
  return voters.names.some((node) => {
    if (node === owner) return false;
    const live = liveNode(state, node);
    if (live === undefined || isGone(state, node, now)) return false;
    const isBack = live.readyAt > now || (live.backAt !== undefined && now - live.backAt <= PEERS_BACK_MS);
    return isBack || isSilent(state, node, now);
  });
}

/** A4: true if a voter has only just reported its abstention, which the owner's next request revokes. */
function isRevokedSoon({ volatile }: ClusterState, abstaining: readonly string[], now: number): boolean {
  return abstaining.some((node) => now - (volatile.nodes[node]?.abstainedAt ?? 0) <= PEERS_BACK_MS);
}

/** @returns why the group would not survive an outage, or undefined if it would. */
function whyExposed(state: ClusterState, group: GroupRecord, lease: Lease, now: number): OutageCause | undefined {
  // The group already runs on promises.
  if (promisingNodes(state, group, now).length > 0) return undefined;
  const renewal = state.volatile.renewals[group.name];
  if (renewal === undefined)
    return outageCause('not-renewed', 'not known yet: its owner has not renewed it since the coordinator started');
  if (!ownerReports(state, lease, now)) return outageCause('owner-silent', `${lease.owner} does not report`);
  return renewal.backed ? undefined : whyUnbacked(state, group, lease, now);
}

/** Only the owner knows which voter has not promised, so this lists the known problems of all voters. */
function whyUnbacked(state: ClusterState, group: GroupRecord, lease: Lease, now: number): OutageCause {
  const others = lease.voters.names.filter((node) => node !== lease.owner);
  const lost = others.filter((node) => isGone(state, node, now));
  const notListening = [lease.owner, ...others].filter(
    (node) => !lost.includes(node) && (state.durable.nodes[node]?.endpoint ?? null) === null,
  );
  const [are, them] = lost.length === 1 ? ['is', 'it'] : ['are', 'them'];
  const timeout = formatDuration(voterTimeoutMs(state));
  const known =
    lost.length === 0 ? [] : [`${list(lost)} ${are} lost (after ${timeout} the group does without ${them})`];
  if (notListening.length > 0)
    known.push(`${list(notListening)} ${notListening.length === 1 ? 'does' : 'do'} not listen for peers`);
  if (known.length > 0) return outageCause(lost.length > 0 ? 'voter-lost' : 'not-listening', known.join('; '));
  // A voter with a full disk cannot store a promise.
  const full = others.flatMap((node) => {
    const refusal = conditionsOf(state, node).find(({ code, transient }) => code === 'node-unavailable' && !transient);
    return refusal === undefined ? [] : [`${node} cannot store a promise: ${refusal.reason}`];
  });
  if (full.length > 0) return outageCause('voter-unavailable', full.join('; '));
  const who = others.length === 1 ? `${list(others)} has not promised` : `not all of ${list(others)} have promised`;
  const superseded = isSuperseded(state, group)
    ? ` A node that has seen a later epoch than ${lease.epoch} promises nothing for it; \`holdfast move ${group.name}\`, or a stop and a start, begins a new one`
    : '';
  const code = isSuperseded(state, group) ? 'epoch-superseded' : 'not-promised';
  return outageCause(code, `${who} ${lease.owner} not to take over: do they reach each other?${superseded}`);
}

function whyNoTakeover(
  state: ClusterState,
  group: GroupRecord,
  lease: Lease,
  abstaining: readonly string[],
  now: number,
): OutageCause {
  if (isAbandoned(lease)) {
    const fix = `only \`holdfast confirm-dead ${lease.owner}\` frees the group`;
    return outageCause('owner-left', `${lease.owner} has left the cluster; ${fix}`);
  }
  if (abstaining.length === 0) return whyAlone(state, group, lease, now);
  const [abstain, them] = abstaining.length === 1 ? ['abstains', 'it'] : ['abstain', 'them'];
  // With `requires: uplink` the owner never contacts its voters.
  const requiresUplink = state.durable.config?.groups[group.name]?.requires === 'uplink';
  const end = requiresUplink ? 'the group is stopped or moved' : `${lease.owner} reaches ${them}`;
  return outageCause('abstains', `${list(abstaining)} ${abstain} since a coordinator outage, until ${end}`);
}

/** Why the owner is the only voter. */
function whyAlone(state: ClusterState, { name }: GroupRecord, { owner }: Lease, now: number): OutageCause {
  const others = nodesOf(state, name).filter((node) => node !== owner);
  if (others.length === 0) return outageCause('single-node', `it may run on ${owner} alone, as its \`on\` list says`);
  const outdated =
    state.durable.restored === null
      ? 'has yet to store the current list of peers'
      : 'gets the list of peers after the restore';
  const away = hasCurrentPeers(state, owner)
    ? others.map((node) => `${node} ${absence(state, name, node, now)}`)
    : [`${owner} ${outdated}`];
  const reason = `${owner} is its only voter, so no other node may take it over (${away.join(', ')})`;
  return outageCause('only-voter', reason);
}

function absence(state: ClusterState, group: string, node: string, now: number): string {
  const record = state.durable.nodes[node];
  if (record === undefined) return 'has not joined';
  if (record.removed) return 'was removed';
  if (record.agentVersion === null) return 'has not started';
  if (lostSince(state, node, now) !== undefined) return 'is lost';
  if (liveNode(state, node)?.leaving === true) return 'is shutting down';
  if (record.slot?.hostsCoordinator === true) return 'has the maintenance slot';
  return isRefusedBy(state, node, group) ? 'refuses it' : 'votes in a moment';
}

const list = (names: readonly string[]) => names.join(' and ');
