/** Decides which incarnation may report as a node, and detects reports that arrive out of order. */

import type { Reply } from '../../../schemas/wire/reply.ts';
import {
  FACT_NAMES,
  FACTS,
  type Fact,
  type Facts,
  isSentOnChange,
  type Report,
  versionProblem,
} from '../../../schemas/wire/report.ts';
import { abstentionsAfter } from '../leases/abstentions.ts';
import { detectStaleData, isAwaitingNodes, isLater, otherHistory } from '../leases/history.ts';
import { leaseAvailability, timingOf } from '../leases/lease.ts';
import { liveNode } from '../leases/liveness.ts';
import { withPauseExtension } from '../leases/paused.ts';
import type { Effect, Outcome } from '../model/events.ts';
import { event } from '../model/outcome.ts';
import { deadIncarnations, isDeclaredDead, isEqual, unlessEqual, withLive, withNode } from '../model/records.ts';
import type { ClusterState, Lease, NodeLive, NodeRecord } from '../model/state.ts';
import { foundAfter } from '../placement/already-running.ts';
import { needsStatusesAfter } from '../placement/needs.ts';

/** True if a later report was already handled. Only the leases, releases and claims of this one then count. */
export function isOutOfOrder(before: ClusterState, report: Report): boolean {
  const live = before.volatile.nodes[report.node];
  return live?.incarnation === report.incarnation && report.sentMs !== undefined && report.sentMs < live.sentMs;
}

/** C8: true if the report lists the node's epochs in reply to this instance. Older agents name no instance. */
function reportsCurrentEpochs({ volatile }: ClusterState, { epochs, newestOnly, coordinator }: Report): boolean {
  return epochs !== undefined && (newestOnly !== true || coordinator?.instance === volatile.instance);
}

const NO_PROMISES: NodeLive['promised'] = [];

/** The facts of one storage class that the report changes. @param report undefined if it arrived out of order. */
function changedFacts<Kept extends 'memory' | 'record'>(
  kept: Kept,
  known: { readonly [Name in Fact]?: unknown },
  report: Report | undefined,
): Facts<Kept> {
  const changed = FACT_NAMES.filter((fact) => {
    if (FACTS[fact].kept !== kept || report === undefined) return false;
    return !(report[fact] === undefined && isSentOnChange(fact)) && !isEqual(known[fact], report[fact]);
  });
  return Object.fromEntries(changed.map((fact) => [fact, report?.[fact]])) as Facts<Kept>;
}

interface Identified extends Outcome {
  readonly problem?: NonNullable<Reply['problem']>;
}

/**
 * The only incarnation that may report as this node: the live one, or else the holder of the newest lease that may
 * still be valid. Undefined if any may. C7: a report with a lease newer than this data overrides the stored leases.
 */
function rightfulIncarnation(state: ClusterState, { node, leases }: Report, now: number): string | undefined {
  const timing = timingOf(state);
  const live = liveNode(state, node);
  if (live !== undefined && now - live.lastSeenAt <= timing.leaseMs) return live.incarnation;
  if (leases.some((held) => isLater(state, held))) return undefined; // mutant: enter-owner/incarnation
  let last: Lease | undefined;
  for (const { name, lease } of Object.values(state.durable.groups)) {
    if (lease === null || lease.owner !== node || lease.released || lease.provenDeadAt !== null) continue;
    // a rebooted machine need not wait for the end of a pause
    if (leaseAvailability(withPauseExtension(lease, undefined, false), state.volatile.renewals[name], timing, now).free)
      continue;
    // mutant: one-incarnation/lease, one-incarnation/newest
    if (last === undefined || lease.grantedAt > last.grantedAt) last = lease;
  }
  return last?.incarnation;
}

/** The last reported fencing counts, unless another incarnation or version of the agent reports none. */
function currentFencing(record: NodeRecord, report: Report, incarnation: string | undefined): NodeRecord['fuse'] {
  if (report.fuse !== undefined) return report.fuse;
  const another = incarnation !== undefined && incarnation !== report.incarnation;
  return another || report.agentVersion !== record.agentVersion ? undefined : record.fuse; // mutant: fence/forgotten
}

/** An incarnation that was wrongly confirmed dead and reports again can be granted new leases, which that confirmation must not end. */
function deadPredecessorsOf(
  record: NodeRecord,
  live: NodeLive | undefined,
  report: Report,
): NodeLive['deadPredecessors'] {
  if (record.declaredDead !== null) return deadIncarnations(record);
  return live?.deadPredecessors?.filter((one) => one !== report.incarnation);
}

export function identify(before: ClusterState, report: Report, now: number): Identified {
  const refuse = (
    code: NonNullable<Reply['problem']>['code'],
    detail: string,
    { state, effects }: Outcome = { state: before, effects: [] },
  ): Identified => ({ state, effects, problem: { code, detail } });
  const version = versionProblem(report.version);
  if (version !== undefined) return refuse('version-unsupported', version);
  const record = before.durable.nodes[report.node];
  if (record === undefined)
    return refuse('node-unknown', `no node ${report.node} in cluster ${before.durable.cluster}; join it first`);
  // mutant: member
  if (record.removed) return refuse('node-removed', `${report.node} was removed from the cluster; join it again`);
  // mutant: dead-incarnation
  if (isDeclaredDead(record, report.incarnation))
    return refuse(
      'declared-dead',
      'this node was declared dead; restart the agent’s guard or the machine to return as a new incarnation',
    );
  if (report.history !== null && report.history !== before.durable.history) {
    const mismatch = otherHistory(before, report, now);
    return refuse(
      'history-mismatch',
      `this node belongs to history ${report.history} of the cluster, the coordinator has ${before.durable.history}; join it again`,
      mismatch,
    );
  }
  const live = before.volatile.nodes[report.node];
  /** The live state of the reporting incarnation. */
  const own = live?.incarnation === report.incarnation ? live : undefined;
  const rightful = rightfulIncarnation(before, report, now);
  // mutant: one-incarnation
  if (rightful !== undefined && rightful !== report.incarnation) {
    let state = before;
    if (live?.incarnation === rightful && live.ended === null) {
      const { incarnation } = report;
      const emitted = live.rival?.incarnation === incarnation && live.rival.emitted;
      state = withLive(before, report.node, { ...live, rival: { incarnation, at: now, emitted } });
    }
    const learned = detectStaleData(state, report, now); // mutant: restored/refused
    return refuse(
      'identity-conflict',
      `another incarnation of ${report.node} is alive or may still hold a lease; this incarnation is accepted once that one has ended`,
      learned,
    );
  }

  const effects: Effect[] = [];
  const about = { node: report.node };
  if (live !== own) effects.push(event(now, 'node.new-incarnation', about));
  const rival = own?.rival ?? null;
  if (rival?.emitted === false) effects.push(event(now, 'node.identity-conflict', about));
  const newest = live !== undefined && isOutOfOrder(before, report) ? live : undefined;
  const leaving = newest?.leaving ?? report.leaving === true;
  if (leaving && own?.leaving !== true) effects.push(event(now, 'node.leaving', about));
  const current = newest === undefined ? report : undefined;
  let state = withLive(before, report.node, {
    ...own,
    ...changedFacts('memory', own ?? {}, current),
    incarnation: report.incarnation,
    lastSeenAt: now,
    reportedAt: newest?.reportedAt ?? now,
    firstSeenAt: record.lost || isAwaitingNodes(before) ? now : Math.min(own?.firstSeenAt ?? now, now),
    backAt: record.lost ? now : own?.backAt,
    leaseMs: newest?.leaseMs ?? report.leaseMs,
    answersMs: report.answersMs ?? own?.answersMs,
    ended: newest?.ended ?? null,
    leaving,
    sentMs: newest?.sentMs ?? report.sentMs ?? 0,
    readyAt: newest?.readyAt ?? now + report.quarantineMs,
    revision: newest?.revision ?? report.revision,
    epochsKnown: report.epochs !== undefined || own?.epochsKnown === true,
    epochs: newest?.epochs ?? report.epochs ?? own?.epochs,
    deadPredecessors: deadPredecessorsOf(record, live, report),
    hasReportedKeys: (newest === undefined && reportsCurrentEpochs(before, report)) || own?.hasReportedKeys === true,
    newestOnly:
      (report.newestOnly === true && report.coordinator?.instance === before.volatile.instance) ||
      own?.newestOnly === true,
    promised: newest?.promised ?? unlessEqual(live?.promised, report.promised ?? NO_PROMISES),
    ...abstentionsAfter(live, newest ?? report, now),
    hasReportedReplicas: (newest === undefined && report.copies !== undefined) || own?.hasReportedReplicas === true,
    leftovers: own?.leftovers ?? [],
    found: newest === undefined ? foundAfter(live, report) : newest.found,
    refusesSince: live?.refusesSince,
    standings: newest === undefined ? needsStatusesAfter(live, report, now) : newest.standings,
    rival: rival === null ? null : { ...rival, emitted: true },
  });
  const facts = changedFacts('record', record, current);
  const fuse = newest === undefined ? currentFencing(record, report, live?.incarnation) : record.fuse;
  const { fuse: _before, ...rest } = record;
  const seen: NodeRecord = {
    ...rest,
    ...facts,
    ...(fuse === undefined ? {} : { fuse }),
    lost: false,
    endpoint: facts.endpoint === undefined ? record.endpoint : facts.endpoint,
    agentVersion: report.agentVersion,
    // a new incarnation proves that the one declared dead is gone
    declaredDead: null,
  };
  if (record.lost) effects.push(event(now, 'node.returned', about));
  const renewed = record.agentVersion !== report.agentVersion || record.declaredDead !== null;
  if (record.lost || renewed || Object.keys(facts).length > 0 || !isEqual(fuse, record.fuse))
    state = withNode(state, seen);
  return { state, effects };
}
