/** Builds the reply to a report: verdicts on its leases and claims, other groups, peers and the configuration. */

import type { Config, GroupConfig } from '../../schemas/document/config.ts';
import { promotableOf } from '../../schemas/document/promotion.ts';
import { MIN_RENEW_MS } from '../../schemas/lease-timing.ts';
import { PROTOCOL_MAJOR, PROTOCOL_MINOR } from '../../schemas/limits.ts';
import {
  ABSTAINS,
  ADAPTS_LEASE,
  asKnownBy,
  DEFERS_STARTS,
  DELAYS_ABSTENTION,
  knowsType,
  PROMOTES,
} from '../../schemas/wire/capabilities.ts';
import {
  type NodeConfig,
  type NodeGroup,
  nodeGroups,
  type Observation,
  type Renewals,
  type Reply,
} from '../../schemas/wire/reply.ts';
import type { Report } from '../../schemas/wire/report.ts';
import { documentRevision } from '../../schemas/wire/revisions.ts';
import { dispatch } from '../../schemas/wire/tasks.ts';
import { canRunEverywhere } from './instances/instances.ts';
import { abstentionsOver, leasesAwaited } from './leases/abstentions.ts';
import { defersStarts, isStillLeased, revisionFor, withheldFrom } from './leases/exclusive-keys.ts';
import { inDoubt, isAwaitingNodes, mustReportEpochs, unknownMembers } from './leases/history.ts';
import { isHeldBy, takeoverMs, timingOf, waitOrigin } from './leases/lease.ts';
import { maintenance, unmanagedReason } from './leases/maintenance.ts';
import { abstainAfterMs } from './leases/outage-windows.ts';
import { timingFor } from './leases/short.ts';
import { droppedPrimary } from './model/databases.ts';
import type { Verdicts } from './model/events.ts';
import { leaseName, leaseNameOf } from './model/group-names.ts';
import { computedOnce, memoized } from './model/memo.ts';
import { peersOf } from './model/peers.ts';
import { mapValues, supports } from './model/records.ts';
import type { ClusterState, GroupRecord } from './model/state.ts';
import { drillFor } from './operations/drill.ts';
import { fenceOrderFor } from './power/orders.ts';
import { bestSuccessor, mayClaim } from './reconcile/grant-conditions.ts';
import { ordersFor } from './reconcile/instance-orders.ts';
import { rolesFor } from './reconcile/role-view.ts';

/** Every profile has at least this many renewals per lease period. */
const RENEWALS_IN_A_LEASE = 4;

/** A reply that extends no lease, as to a report that could not be read. */
export function emptyReply(state: ClusterState, id: string): Reply {
  return {
    type: 'reply',
    version: [PROTOCOL_MAJOR, PROTOCOL_MINOR],
    id,
    history: state.durable.history,
    instance: state.volatile.instance,
    generation: state.durable.generation,
    renewInMs: timingOf(state).renewMs,
    leases: [],
    grants: [],
    refused: [],
    observed: [],
  };
}

/** Called after the commit, which may hold several reports: so every node learns of the same renewals. */
export function buildReply(state: ClusterState, report: Report, verdicts: Verdicts, now: number): Reply {
  const reply: Reply = {
    ...emptyReply(state, report.id),
    renewInMs: nextRenewalMs(renewalIntervalMs(state, report), state.durable.history, now),
    leases: [...verdicts.leases],
    grants: [...verdicts.grants],
    refused: [...verdicts.refused],
  };
  if (verdicts.problem !== undefined) return { ...reply, problem: verdicts.problem };
  if (isAwaitingNodes(state)) return { ...reply, tellEpochs: true };
  reply.observed = observations(state, report, now);
  if (supports(report, ABSTAINS))
    Object.assign(reply, abstentionsOver(state, report, now), leasesAwaited(state, report, now));
  if (supports(report, ABSTAINS) && abstainAfterMs(state) !== null) reply.frees = true;
  const everywhere = ordersFor(state, report.node, now);
  if (everywhere !== undefined) reply.everywhere = everywhere;
  Object.assign(reply, rolesFor(state, report, now));
  const { restored, revision } = state.durable;
  // C7: a node keeps a later configuration than the restored one, so it must report as often as that one asks
  // mutant: restored/config
  if (restored !== null && documentRevision(report.revision) > revision)
    reply.renewInMs = Math.min(reply.renewInMs, Math.floor(report.leaseMs / RENEWALS_IN_A_LEASE));
  // C8: only after the node has reported its keys. Also on first contact: revision numbers repeat after a restore
  else if (
    hasReported(state, report) &&
    (report.revision !== revisionFor(state, report.node) || report.epochs !== undefined)
  )
    reply.config = configFor(state, report.node);
  else if (hasReported(state, report) && hasOtherTiming(state, report))
    reply.retime = { revision: report.revision, timing: timingFor(state, report.node) };
  Object.assign(
    reply,
    dispatch(report, {
      drill: () => drillFor(state, report.node, now),
      fence: () => fenceOrderFor(state, report.node, now),
    }),
  );
  const peers = peersOf(state, report.node);
  // C7: a node keeps its peer list, which may have members that this data lacks
  const isOlder = inDoubt(state, now) || unknownMembers(state).length > 0;
  if (report.peers !== peers.version && !(isOlder && typeof report.peers === 'string')) reply.peers = peers;
  // C7; also where a late report of an earlier incarnation has made this one appear new
  if (mustReportEpochs(state, report, now)) reply.tellEpochs = true;
  return reply;
}

/** `lease: auto` changes the timing within a revision. */
function hasOtherTiming(state: ClusterState, { node, renewMs }: Report): boolean {
  return (
    state.durable.config?.autoLease === true && renewMs !== undefined && renewMs !== timingFor(state, node).renewMs
  );
}

/** With `lease: auto`, a node keeps its shorter interval until it has the longer lease. Older agents never get it. */
function renewalIntervalMs(state: ClusterState, report: Report): number {
  const { renewMs } = timingOf(state);
  if (state.durable.config?.autoLease !== true) return renewMs;
  return Math.min(renewMs, Math.max(MIN_RENEW_MS, report.renewMs ?? timingFor(state, report.node).renewMs));
}

function hasReported({ volatile }: ClusterState, { node }: Report): boolean {
  return volatile.nodes[node]?.hasReportedKeys === true; // mutant: old-data/unreported
}

/** The newest renewals of these groups, for a node that might take them over. */
export function newestRenewals(state: ClusterState, groups: readonly string[], node: string): Renewals['renewals'] {
  return groups.flatMap((name) => {
    const lease = state.durable.groups[name]?.lease ?? null;
    const concerned = lease?.owner !== node && (state.durable.config?.groups[name]?.on.includes(node) ?? false);
    const origin = concerned ? waitOrigin(lease, state.volatile.renewals[name]) : null;
    return origin === null ? [] : [{ group: leaseNameOf(state.durable, name), renewal: origin.id }];
  });
}

/**
 * All nodes of a cluster report at the same multiples of the renewal interval, so that one commit holds all reports.
 * Each cluster has its own phase, which spreads the load of many clusters on one machine.
 */
function nextRenewalMs(renewMs: number, history: string, now: number): number {
  const phase = Number.parseInt(history.slice(0, 8), 16) || 0;
  const wait = renewMs - ((now + phase) % renewMs);
  return wait < renewMs / 4 ? wait + renewMs : wait;
}

function configFor(state: ClusterState, node: string): NodeConfig {
  const { durable } = state;
  const missing = withheldFrom(state, node);
  const groups =
    durable.config === null
      ? []
      : nodeGroups(withDroppedPrimaries(state, durable.config), node).flatMap(asSentTo(state, node));
  const { abilities = [] } = durable.nodes[node] ?? {};
  const delayMs = abstainAfterMs(state);
  return {
    revision: revisionFor(state, node),
    timing: timingFor(state, node),
    ...(durable.config?.autoLease && abilities.includes(ADAPTS_LEASE) && { autoLease: true }),
    ...(delayMs !== null && abilities.includes(DELAYS_ABSTENTION) ? { abstainAfterMs: delayMs } : {}),
    groups: groups.map((group) => {
      const name = leaseNameOf(durable, group.name);
      const without = missing.get(group.name);
      // mutant: keys-stay/withheld
      const sent = group.resources.filter((one) => without?.has(one.id) !== true && knowsType(abilities, one));
      const resources = sent.map((resource) => asKnownBy(abilities, resource));
      const label = name === group.name ? {} : { label: group.name };
      const isDeferred = abilities.includes(DEFERS_STARTS) && defersStarts(durable.groups[group.name], node);
      return { ...group, name, ...label, ...(isDeferred ? { startsDeferred: true } : {}), resources };
    }),
  };
}

function withDroppedPrimaries(state: ClusterState, config: Config): Config {
  const groups = mapValues(config.groups, (group) => {
    const record = state.durable.groups[group.name];
    return record === undefined ? group : { ...group, on: [...group.on, ...droppedPrimary(state, record)] };
  });
  return { ...config, groups };
}

/** An everywhere group is sent to capable nodes, and as an ordinary group to a node that still holds its lease. */
function asSentTo(state: ClusterState, node: string): (group: NodeGroup) => NodeGroup[] {
  return (group) => {
    if (group.everywhere !== true) return [group];
    // without its promotable resource the group would pass for running
    if (promotableOf(group) !== undefined && !supports(state.durable.nodes[node], PROMOTES)) return [];
    const record = state.durable.groups[group.name];
    if (record?.everywhere?.nodes[node] !== undefined) return canRunEverywhere(state, node) ? [group] : [];
    const { everywhere: _not, ...plain } = group;
    return record !== undefined && isStillLeased(state, record, node) ? [plain] : [];
  };
}

function observations(state: ClusterState, report: Report, now: number): Observation[] {
  const { node } = report;
  const renewed = new Set(report.leases.map((lease) => lease.group));
  const isOutOfService = maintenance(state, node, now) !== null || state.durable.nodes[node]?.mode === 'standby';
  const seen: Observation[] = [];
  for (const { group, on, best, common } of observedGroups(state, '', now)) {
    if (!on.has(node) || renewed.has(common.group)) continue;
    const claim = mayClaim({ state, group, node, now, best }, report);
    let observation = claim === common.claim ? common : { ...common, claim };
    if (isOutOfService) observation = { ...observation, handsOff: true };
    if (isFirstOwner(group, report)) observation = { ...observation, first: true }; // mutant: first-owner/own
    seen.push(observation);
  }
  return seen;
}

const allowedNodes = computedOnce(({ on }: GroupConfig) => new Set(on));

/** Each leased group with the observation that most nodes get, which the replies of a commit share. */
const observedGroups = memoized((state, _all, now) =>
  Object.values(state.durable.config?.groups ?? {}).flatMap((config) => {
    const { name, everywhere } = config;
    const group = state.durable.groups[name];
    if (group === undefined || everywhere === true) return [];
    const common: Observation = {
      group: leaseName(group),
      renewal: waitOrigin(group.lease, state.volatile.renewals[name])?.id ?? null,
      claim: 'never',
      released: group.lease?.released === true ? group.lease.epoch : null, // mutant: void-by-release/reported
      waitMs: group.lease === null ? 0 : takeoverMs(group.lease, timingOf(state)),
    };
    if (unmanagedReason(state, group, now) !== undefined) common.handsOff = true;
    return { group, on: allowedNodes(config), best: bestSuccessor(state, group, now), common };
  }),
);

/** True if this incarnation is the group's first owner and has not confirmed the grant yet. */
function isFirstOwner({ lease }: GroupRecord, report: Report): boolean {
  return isHeldBy(lease, report) && lease.confirmedAt === null && lease.before === undefined;
}
